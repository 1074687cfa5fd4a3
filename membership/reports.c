/* membership/reports.c - handles detector reports: failed probes, replies, and this node's own
 * state.
 *
 * A report concerns one incarnation, and is ignored if the table already has a newer one. */
#include "base/prefetch.h"
#include "base/mutant.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/reporter_limits.h"
#include "membership/state/suspicion.h"
#include "membership/state/targets.h"

static struct merge_result merge_status(struct membership *membership, const struct member *member,
                                        uint32_t version, uint8_t status,
                                        enum merge_origin origin) {
    struct update update = {.name_hash = member->record->name_hash,
                            .liveness = {member_generation(member), version, .status = status}};
    if (status == HENGE_SUSPECT) {
        update.reporters_count = 1;
        update.reporters[0] = membership->state.name_hash;
    }
    return membership_merge(membership, &update, origin);
}

static void suspect(struct membership *membership, const struct member *member, uint32_t slot) {
    struct node_state *state = &membership->state;
    const bool starts = member->status == HENGE_ALIVE;
    const uint32_t suspicion = suspicion_of(&state->suspicions, slot);
    /* The member is already gone, or this node has already reported it. */
    if (member->status >= HENGE_DEAD || !node_state_is_active(state) ||
        (!starts && suspicion_has(&state->suspicions, suspicion, state->name_hash))) {
        return;
    }
    /* This node has exceeded its suspicion rate limit (suspicion.h). */
    if (!suspicions_spend(state, starts)) {
        return;
    }
    struct merge_result result =
        merge_status(membership, member, member->version + MUTANT(SUSPECTS_AHEAD),
                     MUTANT(MISSED_PING_KILLS) ? HENGE_DEAD : HENGE_SUSPECT, MERGE_DETECTED);
    state->counters.accusations += starts && result.outcome == MERGE_CHANGED;
}

static void note_alive(struct membership *membership, const struct member *member,
                       const struct detector_report *report) {
    membership->state.isolation.received_ns = membership->state.now_ns;
    if (member == NULL) {
        return;
    }
    const uint64_t known = member_generation(member);
    if (report->generation > known) {
        /* A new generation is merged only with its payload, which a SYNC fetches. */
        membership->anti_entropy.wanted_slot = report->slot;
    } else if (report->generation == known && report->version > member->version &&
               member->status != HENGE_LEFT) {
        /* A member that returns probably knows of others. */
        if (member->status == HENGE_DEAD && !membership->state.settings.profile->is_sync_full) {
            membership->anti_entropy.wanted_slot = report->slot;
        }
        /* Pings do not show that a member has left, so LEFT stays valid within its generation. */
        (void)merge_status(membership, member, report->version, HENGE_ALIVE, MERGE_DIRECT);
    }
}

/* Returns true if a step may have work to do. */
static bool handle_mismatches(struct membership *membership, const struct detector_report *report) {
    const struct node_state *state = &membership->state;
    const bool is_ring_mismatch = (report->number & MISMATCH_RING) != 0 &&
                                  comparison_is_ring_settled(&membership->comparison, state);
    const bool differs = is_ring_mismatch || (report->number & MISMATCH_SETTINGS) != 0;
    if (differs) {
        comparison_mismatch(&membership->comparison, state, report->slot, is_ring_mismatch);
    }
    return anti_entropy_peer_ring(&membership->anti_entropy, report->slot, is_ring_mismatch) ||
           differs;
}

/* Anti-entropy may deliver the member list that a join could not fetch. */
static bool completes_list(struct membership *membership, const struct detector_report *report) {
    const struct node_state *state = &membership->state;
    struct join_progress *progress = &membership->join.progress;
    if (!membership_join_is_incomplete(membership) ||
        report->fingerprint != state->table.fingerprint ||
        !join_progress_has_enough(progress, state)) {
        return false;
    }
    progress->is_incomplete = false;
    return true;
}

static bool handle_fingerprint(struct membership *membership, const struct member *member,
                               const struct detector_report *report) {
    struct node_state *state = &membership->state;
    if (member == NULL) {
        return state->isolation.is_isolated;
    }
    const bool is_new = anti_entropy_peer_fingerprint(
        &membership->anti_entropy, state, report->slot, report->fingerprint, report->time_ns);
    const bool differs = handle_mismatches(membership, report);
    return completes_list(membership, report) || is_new || differs || state->isolation.is_isolated;
}

/* `reporter` is NULL if this node does not know the member that has declared it dead. */
static void handle_own_death(struct membership *membership, const struct member *reporter,
                             const struct detector_report *report) {
    if (report->generation == member_generation(member_own(&membership->state))) {
        const struct update death = {
            .liveness = {report->generation, report->version, .status = HENGE_DEAD}};
        returns_declared_dead(membership, &death,
                              reporter != NULL ? reporter->record->name_hash : 0);
    }
}

static void note_unknown(struct anti_entropy *anti_entropy, uint32_t slot,
                         const struct detector_report *report) {
    if (!report->flag) {
        anti_entropy->unknown_slot = slot;
        anti_entropy->unknown_generation = report->generation;
    }
}

/* Many members probe a lone suspect, and their failures say nothing new. */
static bool may_indicate_partition(const struct node_state *state, const struct member *target) {
    return (target != NULL && target->status == HENGE_ALIVE) ||
           state->suspicions.count >= CORRELATED_SUSPECTS;
}

/* Spot checks stand in for the probes that an unhealthy node does not send (path_sweep.c). */
static bool fails_spot_check(const struct member *target, const struct detector_report *report) {
    return report->flag && report->number == PATH_UNREACHABLE && target->status == HENGE_ALIVE;
}

static void note_displaced(struct membership *membership, const struct member *member,
                           uint32_t slot) {
    struct node_state *state = &membership->state;
    /* A forged update may have pushed the member into a generation that is not known here yet. */
    if (state->settings.verifies_deaths) {
        suspect(membership, member, slot);
    } else if (member->status < HENGE_DEAD) {
        state->counters.verdicts +=
            merge_status(membership, member, member->version, HENGE_DEAD, MERGE_DIRECT).outcome ==
            MERGE_CHANGED;
    }
}

/* Handles the reports that concern no peer. Returns false for any other. */
static bool handle_own_state(struct membership *membership, const struct detector_report *report) {
    struct node_state *state = &membership->state;
    switch (report->kind) {
    case REPORT_SELF_VERSION:
        own_record_set_version(membership, report->generation, report->version);
        return true;
    case REPORT_REACHABLE:
        membership->is_unreachable = !report->flag;
        flap_damping_reachable(&membership->flap_damping, state, report->flag);
        return true;
    case REPORT_UDP_BLOCKED:
        state->is_udp_blocked = report->flag;
        return true;
    case REPORT_LINK:
        membership->link_findings = (uint8_t)(report->number & ~(uint32_t)LINK_DECLARED_DEAD);
        state->is_declared_dead = (report->number & LINK_DECLARED_DEAD) != 0;
        owners_link_changed(membership->owners);
        return true;
    case REPORT_PROBES:
        state->isolation.failed = report->number;
        return true;
    case REPORT_ANSWER_LATE:
        owners_answer_late(membership->owners);
        return true;
    case REPORT_PAUSED:
        membership_paused(membership, report->time_ns, state->now_ns);
        return true;
    default: /* handled by the owner */
        return false;
    }
}

bool membership_report(struct membership *membership, const struct detector_report *report,
                       uint64_t now_ns) {
    struct node_state *state = &membership->state;
    const uint32_t slot = report->slot;
    const bool is_member =
        slot > 0 && slot < state->table.count && member_at(state, slot)->record != NULL;
    const struct member *member = is_member ? member_at(state, slot) : NULL;
    /* A fingerprint report has no generation, so avoid the cache miss on the record. */
    const bool is_current = report->kind != REPORT_PEER_FINGERPRINT && is_member &&
                            member_generation(member) == report->generation;
    state->now_ns = now_ns;
    switch (report->kind) {
    case REPORT_PROBE_FAILED:
        if (may_indicate_partition(state, member)) {
            owners_probe_failed(membership->owners);
        }
        if (is_current && member->version == report->version) {
            suspect(membership, member, slot);
            suspicion_probed(state, slot, report->flag, report->is_port_closed);
        }
        return true;
    case REPORT_PATH:
        if (is_current && fails_spot_check(member, report)) {
            owners_probe_failed(membership->owners);
        } else if (is_current && report->number == 0) {
            owners_path_restored(membership->owners, slot);
        }
        return true;
    case REPORT_PEER_ALIVE:
        note_alive(membership, member, report);
        return true;
    case REPORT_NOT_ME:
        if (is_current) {
            note_displaced(membership, member, slot);
        }
        return true;
    case REPORT_PEER_FINGERPRINT:
        state->isolation.received_ns = now_ns;
        if (is_member) {
            owners_pinged(membership->owners, slot);
        }
        return handle_fingerprint(membership, member, report);
    case REPORT_DECLARED_DEAD:
        handle_own_death(membership, member, report);
        return true;
    case REPORT_PEER_SLOW:
        /* With a backlog, the reply may have been delayed in this node's own queue. */
        if (!is_member || membership->gossip.has_backlog) {
            return false;
        }
        slow_reports_note(&membership->slow_reports, state, slot);
        return true;
    case REPORT_PEER_STREAMED:
        membership->anti_entropy.streamed_slot = is_member ? slot : NO_SLOT;
        return true;
    case REPORT_UNEXPECTED_PING:
        note_unknown(&membership->anti_entropy, is_member ? slot : NO_SLOT, report);
        return true;
    case REPORT_CONGESTED:
        if (is_member) {
            repeat_budget_congested(node_state_budget(state, slot), state->settings.probe_period_ns,
                                    now_ns);
        }
        return true;
    default:
        return handle_own_state(membership, report);
    }
}

void membership_prefetch(const struct membership *membership, const struct detector_report *report,
                         uint32_t stage) {
    const struct table *table = &membership->state.table;
    const struct anti_entropy *anti_entropy = &membership->anti_entropy;
    const uint32_t slot = report != NULL ? report->slot : 0;
    if (stage == 0 && report == NULL) {
        prefetch_bytes(membership, sizeof(*membership));
    } else if (stage == 0) { /* nearly all reports are fingerprints */
        PREFETCH_FIELDS(&membership->state, settings, table.count);
        PREFETCH_FIELDS(&membership->state, table.fingerprint, table.fingerprint_since_ns);
        PREFETCH_FIELDS(&membership->state, isolation, isolation);
        PREFETCH_FIELDS(anti_entropy, reports, reports_count);
        PREFETCH_FIELDS(anti_entropy, agreement, agreement);
    } else if (stage == 1 && slot < table->count) {
        prefetch_bytes(&table->slots[slot], sizeof(*table->slots));
        prefetch_bytes(anti_entropy->reports,
                       anti_entropy->reports_count * sizeof(*anti_entropy->reports));
    }
}
