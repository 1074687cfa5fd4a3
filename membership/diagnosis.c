/* membership/diagnosis.c - gathers the findings of state/diagnosis.h. */
#include "membership/membership.h"
#include "membership/membership_internal.h"

/* A node without peers sends no probes, so its findings are out of date. */
static enum link_fault_kind link_fault_of(const struct membership *membership) {
    const unsigned findings =
        membership->state.table.live_count > 0 ? membership->link_findings : 0;
    if (node_state_is_shut_out(&membership->state)) {
        return LINK_FAULT_DEAD;
    }
    if ((findings & LINK_STREAMED) != 0) {
        return LINK_FAULT_STREAMS;
    }
    return (findings & LINK_LOSSY) != 0 ? LINK_FAULT_RETRIES : LINK_FAULT_NONE;
}

void membership_diagnose(const struct membership *membership, struct diagnosis *diagnosis_out) {
    const struct node_state *state = &membership->state;
    const struct join *join = &membership->join;
    *diagnosis_out = (struct diagnosis){.members_known = table_size(&state->table)};
    if (!node_state_is_active(state)) {
        return;
    }
    if (state->is_udp_blocked && state->table.live_count > 0) {
        diagnosis_out->udp = UDP_BLOCKED_PROBES;
    } else if (join->state == JOIN_IN_PROGRESS &&
               seed_locator_is_stream_only(&membership->seed_locator, state)) {
        diagnosis_out->udp = UDP_BLOCKED_JOIN;
    }
    diagnosis_out->link = link_fault_of(membership);
    if (join_is_stalled(join, state) && membership->store_check.disputed_seeds == 0) {
        diagnosis_out->members_expected = join_progress_expected(&join->progress, state);
        diagnosis_out->join =
            diagnosis_out->members_expected > 0 ? JOIN_FAULT_STREAM : JOIN_FAULT_REPLY;
        diagnosis_out->join_source = join->progress.source;
    }
    comparison_diagnose(&membership->comparison, state, diagnosis_out);
}

const struct cluster_merge *membership_last_merge(const struct membership *membership) {
    return &membership->state.last_merge;
}

const struct store_ids *membership_stores(const struct membership *membership) {
    return &membership->state.stores;
}

const struct store_conflict *membership_store_conflict(const struct membership *membership) {
    return &membership->store_check.conflict;
}

const struct refusals *membership_refusals(const struct membership *membership) {
    return membership->release_check.refusals;
}

/* The table of a node that has withdrawn never changes. */
const struct record *membership_unsupported_member(const struct membership *membership) {
    const uint32_t slot = membership->release_check.unsupported_slot;
    return slot != 0 ? member_at(&membership->state, slot)->record : NULL;
}
