/* replication/lib/topology/coordinator/watches/watches.c - per-member timers, backoffs and
 * gainers. */
#include "replication/lib/topology/coordinator/watches/watches.h"
#include "base/clock.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/rings/ring_pair.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct backoff_policy
    /* Being set aside delays the member's return. */
    relapses = {.first_s = 2, .doublings_max = 5, .memory_s = 300},
    /* A down mark delays the next one after the member has returned, */
    reversals = {.first_s = 2, .doublings_max = 3, .memory_s = 30},
    /* and its promotion to UP. */
    promotions = {.free_strikes = 2, .first_s = 1, .doublings_max = 4, .memory_s = 30},
    /* Failing while it gains ranges delays the next change that depends on it. */
    setbacks = {.first_s = 5, .doublings_max = 6, .memory_s = 900},
    /* After a member has turned out to be running, reports of silence are ignored. */
    wrong_marks = {.first_s = 30, .doublings_max = 5, .memory_s = 1800};

/* Reports of lag come and go on a saturated network, so one counts for this much longer. */
#define LAG_HOLD_NS NS_PER_S
/* After a longer gap between updates, this member was paused and has observed nothing. */
#define PAUSE_NS (10 * NS_PER_S)

static int compare_with_watch(const void *name, const void *watch) {
    return strcmp(name, ((const struct watch *)watch)->name);
}

struct watch *watches_find(const struct watches *watches, const char *name) {
    return watches->count == 0 ? NULL
                               : bsearch(name, watches->all, watches->count, sizeof(*watches->all),
                                         compare_with_watch);
}

void watches_release(struct watches *watches, struct memory *memory) {
    memory_release(memory, watches->all, watches->count * sizeof(*watches->all), HENGE_MEMORY_RING);
    co_owners_release(&watches->co_owners, memory);
    planned_tables_trim(&watches->step_tables[HENGE_RING_CURRENT], memory, 0);
    planned_tables_trim(&watches->step_tables[HENGE_RING_NEXT], memory, 0);
    *watches = (struct watches){0};
}

void watches_restart_out_delay(struct watches *watches) {
    for (uint32_t i = 0; i < watches->count; i++) {
        watches->all[i].down_ns = TIME_NEVER;
    }
}

static bool follow_roster(struct watches *watches, struct memory *memory,
                          const struct topology_record *record, uint64_t now_ns) {
    struct watches next = *watches;
    next.count = record->members_count;
    next.epoch = record->epoch;
    next.all = memory_alloc_array(memory, next.count, sizeof(*next.all), HENGE_MEMORY_RING);
    if (next.all == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < next.count; i++) {
        const struct watch *known = watches_find(watches, record->members[i].name);
        if (known != NULL) {
            next.all[i] = *known;
            continue;
        }
        next.all[i] = (struct watch){.alive_ns = TIME_NEVER,
                                     .missing_ns = TIME_NEVER,
                                     .down_ns = TIME_NEVER,
                                     .blamed_ns = TIME_NEVER,
                                     .return_ns = TIME_NEVER,
                                     .status_ns = now_ns,
                                     .run = record->members[i].run,
                                     .relapse.policy = &relapses,
                                     .reversal.policy = &reversals,
                                     .promotion.policy = &promotions,
                                     .setback.policy = &setbacks,
                                     .wrong_mark.policy = &wrong_marks,
                                     .status = record->members[i].status};
        (void)snprintf(next.all[i].name, HENGE_NAME_BYTES, "%s", record->members[i].name);
    }
    memory_release(memory, watches->all, watches->count * sizeof(*watches->all), HENGE_MEMORY_RING);
    *watches = next;
    return true;
}

static void count_down_mark(struct watch *watch, bool is_changing, uint64_t now_ns) {
    backoff_strike(&watch->reversal, now_ns);
    backoff_strike(&watch->promotion, now_ns);
    if (watch->blamed_ns != TIME_NEVER) {
        backoff_strike(&watch->relapse, now_ns);
    }
    if (is_changing && watch->is_gainer) {
        backoff_strike(&watch->setback, now_ns);
    }
}

/* The cause may be overload, which would affect the member's co-owners too. Further returns during
 * the delay belong to the same incident. */
static void count_wrong_mark(struct watches *watches, uint32_t index, uint64_t now_ns) {
    const struct owner_group group = co_owners_group(&watches->co_owners, index);
    for (uint32_t i = 0; i < group.count; i++) {
        struct watch *watch = &watches->all[group.members[i]];
        if (now_ns >= watch_wrong_mark_ns(watch)) {
            backoff_strike(&watch->wrong_mark, now_ns);
        }
    }
}

static void observe_status(struct watches *watches, const struct topology_record *record,
                           uint32_t index, uint64_t now_ns) {
    const struct topology_member *member = &record->members[index];
    struct watch *watch = &watches->all[index];
    const bool has_restarted = member->run != watch->run;
    watch->run = member->run;
    if (member->status == watch->status) {
        return;
    }
    if (member->status == TOPOLOGY_DOWN) {
        count_down_mark(watch, change_is_in_progress(record), now_ns);
    } else if (!has_restarted && watch->status != TOPOLOGY_CATCHING_UP) {
        /* It was running while marked down, even if this coordinator has missed that epoch. */
        count_wrong_mark(watches, index, now_ns);
    }
    if (watch->status == TOPOLOGY_DOWN) {
        watch->return_ns = now_ns;
    }
    watch->status = member->status;
    watch->status_ns = now_ns;
}

static void observe_faults(struct watch *watch, const struct peer *peer, uint64_t now_ns) {
    const enum blame blame = peer != NULL ? peer->blame : BLAME_NONE;
    const bool is_blamed = blame != BLAME_NONE;
    if (is_blamed || watch->blamed_ns != TIME_NEVER) {
        backoff_hold(&watch->relapse, now_ns);
    }
    watch->blamed_ns = is_blamed ? time_earlier(watch->blamed_ns, now_ns) : TIME_NEVER;
    /* A member can serve for a long time with a mild cause, so that does not count toward the wait
     * for a worse one. */
    if (watch->blame <= BLAME_PINNED && blame > watch->blame) {
        watch->cause_ns = now_ns;
    }
    watch->blame = blame;
    watch->lag_end_ns = peer != NULL && peer->has_backlog
                            ? TIME_NEVER
                            : time_earlier(watch->lag_end_ns, now_ns + LAG_HOLD_NS);
}

static void observe_process(struct watch *watch, const struct topology_member *member,
                            const struct peer *peer, uint64_t now_ns) {
    const bool is_down = member->status == TOPOLOGY_DOWN;
    const bool is_recorded = peer_is_recorded(peer, member);
    if (is_recorded && peer_is_alive(peer)) {
        watch->alive_ns = now_ns;
    }
    if (is_recorded && peer->report.synced_epoch > watch->synced_epoch) {
        watch->synced_epoch = peer->report.synced_epoch;
    }
    watch->missing_ns =
        is_recorded || is_down ? TIME_NEVER : time_earlier(watch->missing_ns, now_ns);
    /* Aborting a member's removal restarts the full delay. A member that is marked down but running
     * has only been set aside, and keeps its ranges for as long as it can store them. */
    const bool is_gone = is_down && (!is_recorded || !peer_is_live(peer) ||
                                     (peer->faults.flags & FAULTS_BROKEN_STORAGE) != 0);
    watch->down_ns =
        is_gone && member->next_weight != 0 ? time_earlier(watch->down_ns, now_ns) : TIME_NEVER;
}

bool watches_update(struct watches *watches, const struct survey *survey,
                    const struct topology_record *record, uint64_t now_ns) {
    if ((watches->epoch != record->epoch || watches->count != record->members_count) &&
        !follow_roster(watches, survey->memory, record, now_ns)) {
        return false;
    }
    if (!co_owners_follow(&watches->co_owners, survey, record)) {
        return false;
    }
    if (now_ns - watches->updated_ns > PAUSE_NS) {
        watches_restart_out_delay(watches);
    }
    watches->updated_ns = now_ns;
    for (uint32_t i = 0; i < watches->count; i++) {
        const struct topology_member *member = &record->members[i];
        const struct peer *peer = survey_find(survey, member->name);
        observe_status(watches, record, i, now_ns);
        observe_faults(&watches->all[i], peer, now_ns);
        observe_process(&watches->all[i], member, peer, now_ns);
    }
    return true;
}

uint64_t watch_promotion_ns(const struct watch *watch) {
    return backoff_end_ns(&watch->promotion, watch->status_ns);
}

/* The backoff is held for as long as the member is blamed. */
uint64_t watch_relapse_ns(const struct watch *watch) {
    return backoff_end_ns(&watch->relapse, watch->relapse.since_ns);
}

/* Gossip needs time to report a return, so the first delay applies even without a strike. */
uint64_t watch_reversal_ns(const struct watch *watch) {
    return watch->return_ns == TIME_NEVER
               ? 0
               : time_later(backoff_end_ns(&watch->reversal, watch->return_ns),
                            watch->return_ns + reversals.first_s * NS_PER_S);
}

uint64_t watch_reliable_ns(const struct watch *watch) {
    return watch->return_ns == TIME_NEVER ? 0 : backoff_end_ns(&watch->setback, watch->return_ns);
}

uint64_t watch_wrong_mark_ns(const struct watch *watch) {
    return backoff_end_ns(&watch->wrong_mark, watch->wrong_mark.since_ns);
}

bool watches_find_gainers(struct watches *watches, const struct survey *survey,
                          const struct topology_record *record) {
    if (!change_has_next_ring(record) || record->change_epoch == watches->gainers_epoch) {
        return true;
    }
    struct ring_pair pair;
    if (!ring_pair_of(&pair, survey, record)) {
        return false;
    }
    for (uint32_t i = 0; i < watches->count; i++) {
        watches->all[i].is_gainer = false;
    }
    struct henge_ring_move move;
    while (henge_ring_diff_next(&pair.moves, &move) == HENGE_OK) {
        for (uint32_t i = 0; i < move.new_count; i++) {
            watches->all[move.new_slots[i]].is_gainer |= (move.gained >> i & 1) != 0;
        }
    }
    ring_pair_release(&pair);
    watches->gainers_epoch = record->change_epoch;
    return true;
}
