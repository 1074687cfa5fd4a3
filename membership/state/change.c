/* membership/state/change.c - see change.h. */
#include "membership/state/change.h"
#include "base/assert.h"
#include "membership/state/precedence.h"
#include "membership/state/forgetting.h"
#include "membership/state/known_stores.h"
#include "membership/state/leave_proof.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"
#include "membership/state/targets.h"

/* Within an incarnation the status is monotonic (ALIVE, SUSPECT, DEAD, LEFT), so a dead incarnation
 * stays dead. Only a higher (generation, version) revives the member. */
static bool is_legal(const struct member *member, const struct liveness *after) {
    return after->status >= member->status || after->generation > member_generation(member) ||
           after->version > member->version;
}

/* A suspicion applies to one incarnation, and ends when the member refutes it. A new suspicion
 * starts without reporters. */
static void follow_suspicion(struct node_state *state, uint32_t slot, bool is_same) {
    const uint32_t id = suspicion_of(&state->suspicions, slot);
    const bool is_suspect = member_at(state, slot)->status == HENGE_SUSPECT;
    const bool continues = id != NO_SLOT && is_suspect && is_same;
    if (id != NO_SLOT && !continues) {
        suspicion_end(&state->suspicions, id);
    }
    if (is_suspect && !continues) {
        suspicion_start(&state->suspicions, slot, state->now_ns);
    }
    if (state->suspicions.count > 0) {
        /* A change in the cluster size or in a reporter affects the deadline of every suspicion. */
        state->suspicions.next_ns = 0;
    }
}

static bool is_other_payload(const struct record *left, const struct record *right) {
    struct payload_key left_key = payload_key_of(left), right_key = payload_key_of(right);
    return payload_compare(&left_key, &right_key) != 0;
}

/* Records who caused the change. For a DEAD these are the members that suspected it, not the one
 * that gossiped the death. For an eviction it is the member on which the operator issued the
 * command. */
static void note_reporters(const struct node_state *state, const struct update *received,
                           struct member_change *report) {
    const uint32_t id = suspicion_of(&state->suspicions, report->slot);
    uint64_t by = 0;
    if (report->status == HENGE_DEAD && id != NO_SLOT) {
        by = state->suspicions.entries[id].reporters[0];
        report->reporters_count = state->suspicions.entries[id].reporters_count;
    } else if (report->status == HENGE_SUSPECT && received != NULL &&
               received->reporters_count > 0) {
        by = received->reporters[0];
        report->reporters_count = received->reporters_count;
    } else if (report->is_evicted) {
        by = leave_proof_of(state, report->slot).evictor;
    }
    report->by = by == 0 ? NO_SLOT : table_find(&state->table, by);
}

static void notify_observer(const struct node_state *state, const struct member_change *report) {
    if (state->observer.on_change != NULL) {
        state->observer.on_change(state->observer.context, report);
    }
}

void change_member(struct node_state *state, uint32_t slot, const struct liveness *after,
                   struct record *record, const struct update *received,
                   enum change_origin origin) {
    struct table *table = &state->table;
    const struct member *member = member_at(state, slot);
    struct record *replaced = record != NULL ? record_retain(member->record) : NULL;
    const bool is_new = member->record == NULL;
    const uint64_t fingerprint = table->fingerprint;
    struct member_change report = {.slot = slot,
                                   .is_new = is_new,
                                   .was_removed = member->is_removed,
                                   .is_removed = after->is_removed,
                                   .before_status = member->status,
                                   .status = after->status,
                                   .origin = (uint8_t)origin,
                                   .before_version = member->version,
                                   .before_record = replaced};
    if (!is_new) {
        ASSERT(slot == 0 || is_legal(member, after));
        report.before_generation = member_generation(member);
        report.before_payload_version = member->record->payload_version;
        report.generation_changed = report.before_generation != after->generation;
        report.payload_changed = record != NULL && is_other_payload(record, member->record);
        table_uncount(table, slot);
        state->listener.before_change(state->listener.context, slot);
        targets_remove(state, slot);
    }
    const bool is_same = !is_new && !report.generation_changed && member->version == after->version;
    if (is_new || member->status != after->status || report.generation_changed) {
        table->slots[slot].status_since = table_tick(state->now_ns);
    }
    const struct member changed = {record != NULL ? record : member->record, after->version,
                                   after->status, after->is_removed};
    ASSERT(changed.record != NULL && changed.record->held_generation == after->generation);
    table_member_set(table, slot, &changed);
    record_release(state->record_pool, record);
    report.is_evicted =
        after->status == HENGE_LEFT && leave_proof_of(state, slot).kind == PROOF_EVICTED;
    table_count(table, slot);
    if (slot == 0 && record != NULL) {
        targets_rezone(state);
    } else if (after->status <= HENGE_SUSPECT) {
        targets_add(state, slot);
    }
    if (table->fingerprint != fingerprint) {
        table->fingerprint_since_ns = state->now_ns;
    }
    if (record != NULL && after->status <= HENGE_SUSPECT) {
        known_stores_follow(state, slot);
    }
    note_reporters(state, received, &report);
    state->listener.after_change(state->listener.context, &report);
    follow_suspicion(state, slot, is_same);
    if (is_new || after->status >= HENGE_DEAD) {
        forgetting_plan(state, after->status >= HENGE_DEAD);
    }
    notify_observer(state, &report);
    record_release(state->record_pool, replaced);
}

void change_death_age(struct node_state *state, uint32_t slot, uint64_t age_ns) {
    const struct member *member = member_at(state, slot);
    ASSERT(member->status == HENGE_DEAD);
    const struct member_change report = {.slot = slot,
                                         .by = NO_SLOT,
                                         .is_redated = true,
                                         .before_status = HENGE_DEAD,
                                         .status = HENGE_DEAD,
                                         .origin = CHANGE_REPORTED,
                                         .before_version = member->version,
                                         .before_generation = member_generation(member),
                                         .before_payload_version = member->record->payload_version};
    state->table.slots[slot].status_since = table_tick(state->now_ns - age_ns);
    state->listener.on_redated(state->listener.context, member->record->name_hash, age_ns);
    state->forget_ns = state->now_ns; /* the next pass reschedules its removal */
    notify_observer(state, &report);
}

void change_forget(struct node_state *state, uint32_t slot) {
    const uint8_t status = member_at(state, slot)->status;
    ASSERT(slot != 0 && status >= HENGE_DEAD);
    const struct member_change report = {
        .slot = slot, .is_forgotten = true, .before_status = status, .status = status};
    notify_observer(state, &report);
    state->table.statuses[status]--;
    table_forget(&state->table, slot);
}
