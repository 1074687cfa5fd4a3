/* membership/step.c - timers: steps each protocol module in order, and computes the next
 * deadline. */
#include "base/mutant.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/isolation.h"
#include "membership/state/suspicion_scan.h"

/* A suspicion was not confirmed in time, so the suspect is probed again. If this node is the only
 * reporter, it also gossips the suspicion again, which prompts a reply from any member that knows
 * of a refutation. */
static void recheck_suspect(struct membership *membership, uint32_t slot) {
    const struct node_state *state = &membership->state;
    if (!membership->refutation.is_suspected) {
        suspicion_check_repeat(&membership->suspicion_check, &membership->state, slot);
    }
    if (state->suspicions.entries[suspicion_of(&state->suspicions, slot)].reporters_count == 1) {
        gossip_repeat(&membership->gossip, &membership->state, slot);
    }
}

static void check_suspicions(struct membership *membership, uint64_t watermark_ns) {
    struct node_state *state = &membership->state;
    struct suspicion_scan scan;
    if (!suspicions_scan_begin(state, &scan, watermark_ns, isolation_deadline(state))) {
        return;
    }
    uint32_t slot;
    enum suspicion_action action;
    while ((action = suspicions_scan_next(state, &scan, &slot)) != SUSPICION_NO_ACTION) {
        if (action == SUSPICION_EXPIRED) {
            if (!membership_declare_dead(membership, slot)) {
                scan.next_ns = state->now_ns + RETRY_NS;
            }
        } else if (action == SUSPICION_CHALLENGE) {
            if (challenge_send(state, slot, member_at(state, slot)->version)) {
                suspicion_challenged(state, slot);
            }
        } else if (action == SUSPICION_FIRM) {
            state->observer.on_firm_suspicion(state->observer.context, slot);
        } else if (action == SUSPICION_QUERY) {
            member_check_ask(&membership->identity_queries, state, slot);
        } else {
            recheck_suspect(membership, slot);
        }
    }
}

static void accept_deferred_report(void *context, const struct update *suspicion) {
    if (!MUTANT(DEFERRED_REPORTS_DROPPED)) {
        (void)membership_merge(context, suspicion, MERGE_GOSSIP);
    }
}

/* Gossips this node's suspicions again after an isolation, during which no node received them. */
static void repeat_suspicions(struct membership *membership) {
    const struct suspicions *suspicions = &membership->state.suspicions;
    for (uint32_t id = 0; id < suspicions->reached; id++) {
        if (suspicions->entries[id].slot != NO_SLOT &&
            suspicion_has(suspicions, id, membership->state.name_hash)) {
            gossip_repeat(&membership->gossip, &membership->state, suspicions->entries[id].slot);
        }
    }
}

static void forget_members(struct membership *membership) {
    struct node_state *state = &membership->state;
    struct partition_healing *healing = &membership->partition_healing;
    struct forgetting_walk walk = {.slot = 0};
    uint32_t slot;
    while (forgetting_is_due(state, &walk) && (slot = forgetting_next(state, &walk)) != NO_SLOT) {
        membership_forget(membership, slot);
    }
    struct former_peer dropped;
    while (tombstones_expire(&state->tombstones, state->now_ns, &dropped)) {
        partition_healing_former_add(healing, state, &dropped);
    }
}

/* Replaces a generation that is more than a year away from the clock, either because the clock was
 * set after the generation started or because the process is that old. No node has accepted a
 * generation from a clock that was years ahead, so a lower one may follow it. A generation that was
 * raised above an earlier one is kept, since it is then the current clock that is wrong. */
static void renew_generation(struct membership *membership) {
    const uint64_t own = member_generation(member_own(&membership->state));
    const uint64_t wall_ms = node_state_wall_ms(&membership->state);
    if (merge_is_far_behind(own, wall_ms)) {
        /* If out of memory, the next round retries. */
        membership->is_generation_of_clock = own_record_raise_generation(membership, wall_ms);
    } else if (merge_is_far_behind(wall_ms, own) && membership->is_generation_of_clock &&
               !membership->name_conflict.is_settled) {
        (void)own_record_begin_generation(membership, wall_ms);
    }
}

static void step_stores(struct membership *membership) {
    struct node_state *state = &membership->state;
    /* The members that it has met so far have no store, and may be about to adopt another. */
    if (store_check_step(&membership->store_check, state, &membership->join) &&
        state->table.live_count > 0) {
        (void)own_record_raise_generation(membership, member_generation(member_own(state)));
    }
    /* A store that has been converted to a managed topology creates no transfers any more. */
    if (membership_topology(membership) != NULL) {
        state->awaits_store = state->stores.is_restorable = false;
    }
    /* Once a copy misses no member, its saved peers are the last addresses of the original. */
    if (state->stores.is_copy && owners_are_informed(membership->owners) &&
        state->table.statuses[HENGE_DEAD] == 0 && missing_count(&state->owners->missing) == 0) {
        partition_healing_forget_all(&membership->partition_healing);
        state->stores.is_copy = false;
    }
}

static void step_join(struct membership *membership) {
    struct node_state *state = &membership->state;
    struct join *join = &membership->join;
    if (join->state != JOIN_IN_PROGRESS) {
        return;
    }
    const bool is_pulling = pull_is_active(&membership->anti_entropy.pulls, state, PULL_FOR_JOIN);
    if (!is_pulling) {
        join_ask_hints(join, state);
    }
    if (join_is_round_due(join, state) && !is_pulling) {
        renew_generation(membership);
        join_ask_round(join, state);
        /* A seed that has answered from its own address needs no locating. */
        if (join->seeds.has_alias || join_progress_expected(&join->progress, state) == 0) {
            seed_locator_join(&membership->seed_locator, state,
                              &membership->anti_entropy.pulls.payloads, &join->seeds);
        }
    }
}

static void step_names(struct membership *membership) {
    struct node_state *state = &membership->state;
    struct name_conflict *conflict = &membership->name_conflict;
    conflict->is_settled = conflict->is_settled || membership->join.state == JOIN_DONE;
    conflict->is_returning = conflict->is_returning && membership->join.state == JOIN_IN_PROGRESS;
    succession_step(&conflict->succession, state, owners_side_history(membership->owners),
                    owners_head_count(membership->owners));
    const struct conflict_outcome outcome = name_conflict_step(conflict, state);
    settle_name(membership, &outcome, NULL);
    const struct wire_claim claim = name_conflict_claim(conflict, state);
    struct identity_query silent;
    while (identity_queries_step(&membership->identity_queries, state, &claim, &silent)) {
        member_check_ended(state, silent.name_hash, &silent.address, NULL);
    }
}

static void heal_partitions(struct membership *membership) {
    struct node_state *state = &membership->state;
    const struct seeds *seeds = &membership->join.seeds;
    struct healing_contact contact;
    while (partition_healing_next(&membership->partition_healing, state, seeds, &contact)) {
        if (contact.death.liveness.generation != 0) {
            (void)message_send_update(state, &contact.death, &contact.address);
        }
        anti_entropy_send(state, &contact.address, 0, 0);
        anti_entropy_seek_unknown(&membership->anti_entropy, state, &contact.address);
        seed_locator_heal(&membership->seed_locator, state,
                          &membership->anti_entropy.pulls.payloads, seeds, &contact.address);
    }
}

void membership_step(struct membership *membership, uint64_t now_ns, uint64_t watermark_ns,
                     struct outbox *outbox) {
    struct node_state *state = &membership->state;
    state->now_ns = now_ns;
    state->outbox = outbox;
    dissemination_bound_cache(state);
    pulls_step(&membership->anti_entropy.pulls, state);
    settle_first_start(membership);
    if (state->has_withdrawn) {
        return;
    }
    const bool is_gone = membership->leave.state == LEAVE_DONE;
    if (!is_gone) {
        if (isolation_check(state)) {
            repeat_suspicions(membership);
        }
        challenges_step(&membership->challenges, state, watermark_ns,
                        quiet_healing_members(&membership->quiet_healing, state),
                        accept_deferred_report, membership);
        check_suspicions(membership, watermark_ns);
        quiet_healing_step(&membership->quiet_healing, state);
        suspicion_check_step(&membership->suspicion_check, state);
    }
    forget_members(membership);
    own_record_step(membership);
    step_stores(membership);
    step_join(membership);
    leave_step(&membership->leave, state);
    eviction_notice_step(&membership->eviction_notice, state);
    step_names(membership);
    comparison_step(&membership->comparison, state);
    return_notices_step(&membership->return_notices, state);
    if (!is_gone) {
        lazy_push_step(&membership->lazy_push, state, &membership->anti_entropy.pulls,
                       membership->join.state == JOIN_IN_PROGRESS);
        anti_entropy_step(&membership->anti_entropy, state);
        heal_partitions(membership);
        ownership_step(membership, watermark_ns);
        death_times_step(&membership->death_times, state, &membership->anti_entropy.pulls);
        broadcast_step(&membership->broadcasts, state);
        topology_step(membership);
        ring_spread_step(&membership->ring_spread, state);
    }
    membership->gossip.is_majority_in_doubt =
        membership->gossip.queued > 0 && membership_majority_is_in_doubt(membership);
    const uint32_t sync_slot = gossip_step(&membership->gossip, state);
    if (sync_slot != NO_SLOT) {
        membership->anti_entropy.wanted_slot = sync_slot;
    }
    /* Last, so that its repeats cannot take the send buffer that a refutation needs. */
    if (!is_gone) {
        tree_step(&membership->tree, state, membership->gossip.has_backlog);
    }
}

uint64_t membership_deadline(const struct membership *membership) {
    if (membership->state.has_withdrawn) {
        return stream_payloads_deadline(&membership->anti_entropy.pulls.payloads);
    }
    bool is_gone = membership->leave.state == LEAVE_DONE;
    const uint64_t deadlines[] = {
        membership->state.forget_ns,
        tombstones_deadline(&membership->state.tombstones),
        stream_payloads_deadline(&membership->anti_entropy.pulls.payloads),
        own_record_deadline(membership),
        join_deadline(&membership->join),
        store_check_deadline(&membership->store_check, &membership->join),
        leave_deadline(&membership->leave),
        membership->eviction_notice.send_ns,
        name_conflict_deadline(&membership->name_conflict),
        succession_deadline(&membership->name_conflict.succession, &membership->state,
                            owners_side_history(membership->owners)),
        membership->identity_queries.next_ns,
        gossip_deadline(&membership->gossip),
        comparison_deadline(&membership->comparison),
        return_notices_deadline(&membership->return_notices),
        is_gone ? TIME_NEVER : owners_deadline(membership->owners),
        is_gone ? TIME_NEVER : death_times_deadline(&membership->death_times),
        is_gone ? TIME_NEVER : isolation_deadline(&membership->state),
        is_gone ? TIME_NEVER
                : suspicion_check_deadline(&membership->suspicion_check, &membership->state),
        is_gone ? TIME_NEVER : membership->challenges.due_ns,
        is_gone ? TIME_NEVER
                : quiet_healing_deadline(&membership->quiet_healing, &membership->state),
        is_gone ? TIME_NEVER : suspicions_deadline(&membership->state.suspicions),
        is_gone ? TIME_NEVER : lazy_push_deadline(&membership->lazy_push, &membership->state),
        is_gone ? TIME_NEVER : anti_entropy_deadline(&membership->anti_entropy, &membership->state),
        is_gone ? TIME_NEVER : membership->tree.due_ns,
        is_gone ? TIME_NEVER : broadcast_deadline(&membership->broadcasts),
        is_gone ? TIME_NEVER
                : partition_healing_deadline(&membership->partition_healing, &membership->state),
        is_gone ? TIME_NEVER : ring_spread_deadline(&membership->ring_spread),
        is_gone || membership->topology == NULL ? TIME_NEVER
                                                : topology_spread_deadline(membership->topology),
    };
    uint64_t first = TIME_NEVER;
    for (size_t i = 0; i < sizeof(deadlines) / sizeof(deadlines[0]); i++) {
        first = time_earlier(first, deadlines[i]);
    }
    return first;
}
