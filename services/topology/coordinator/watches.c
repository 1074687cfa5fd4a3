/* services/topology/coordinator/watches.c - per-member timers, flap counts and gainers. */
#include "services/topology/coordinator/watches.h"
#include "base/clock.h"
#include "services/topology/coordinator/ring_pair.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The third down mark in quick succession delays a promotion by 1 s, and each further one doubles
 * the delay, up to 16 s. One mark is forgotten every FLAP_DECAY_NS. */
enum { FLAPS_FREE = 2, FLAPS_MAX = 7 };
#define FLAP_DECAY_NS (30 * NS_PER_S)
/* The delay before a return is reversed. It doubles with each further down mark, up to 16 s. */
#define REVERSAL_NS (2 * NS_PER_S)
enum { REVERSAL_DOUBLINGS_MAX = 3 };
/* How long a member must have been back before a change depends on it. This doubles with each
 * further setback, up to 320 s. Setbacks are forgotten after SETBACK_MEMORY_NS without one. */
#define PROBATION_NS (5 * NS_PER_S)
#define SETBACK_MEMORY_NS (900 * NS_PER_S)
enum { SETBACKS_MAX = 7 };
/* How long a member that was set aside must be healthy. This doubles with each relapse, up to 64 s.
 * Relapses are forgotten after RELAPSE_MEMORY_NS of health. */
#define BACKOFF_NS (2 * NS_PER_S)
#define RELAPSE_MEMORY_NS (300 * NS_PER_S)
enum { RELAPSES_MAX = 6 };
/* How long silence reports are ignored once a member that was marked down has turned out to be
 * running. This applies to all members, because the cause may be an overloaded cluster. It doubles
 * each time, up to 16 minutes, and starts over once reports have counted for CAUTION_MEMORY_NS. */
#define CAUTION_NS (30 * NS_PER_S)
#define CAUTION_MEMORY_NS (1800 * NS_PER_S)
enum { WRONG_MARKS_MAX = 6 };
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
                                     .failing_ns = TIME_NEVER,
                                     .blamed_ns = TIME_NEVER,
                                     .return_ns = TIME_NEVER,
                                     .status_ns = now_ns,
                                     .run = record->members[i].run,
                                     .status = record->members[i].status};
        (void)snprintf(next.all[i].name, HENGE_NAME_BYTES, "%s", record->members[i].name);
    }
    watches_release(watches, memory);
    *watches = next;
    return true;
}

static void count_setbacks(struct watch *watch, const struct topology_member *member,
                           bool is_gaining, uint64_t now_ns) {
    if (is_gaining && member->status == TOPOLOGY_DOWN && watch->status != TOPOLOGY_DOWN) {
        watch->setbacks = watch->setbacks < SETBACKS_MAX ? watch->setbacks + 1 : SETBACKS_MAX;
        watch->setback_ns = now_ns;
    } else if (now_ns - watch->setback_ns >= SETBACK_MEMORY_NS) {
        watch->setbacks = 0;
    }
}

/* A member that catches up without having restarted was marked down, even if this coordinator has
 * missed that epoch. */
static void count_wrong_marks(struct watches *watches, struct watch *watch,
                              const struct topology_member *member, uint64_t now_ns) {
    const bool has_returned = member->run == watch->run && member->status != TOPOLOGY_DOWN &&
                              member->status != watch->status &&
                              watch->status != TOPOLOGY_CATCHING_UP;
    watch->run = member->run;
    if (!has_returned || now_ns < watches->cautious_ns) {
        return;
    }
    if (now_ns - watches->cautious_ns >= CAUTION_MEMORY_NS) {
        watches->wrong_marks = 0;
    }
    watches->wrong_marks += watches->wrong_marks < WRONG_MARKS_MAX;
    watches->cautious_ns = now_ns + (CAUTION_NS << (watches->wrong_marks - 1));
}

static void observe_blame(struct watch *watch, const struct topology_member *member,
                          const struct peer *peer, uint64_t now_ns) {
    const bool was_blamed = watch->blamed_ns != TIME_NEVER;
    if (was_blamed && member->status == TOPOLOGY_DOWN && watch->status != TOPOLOGY_DOWN) {
        watch->relapses = watch->relapses < RELAPSES_MAX ? watch->relapses + 1 : RELAPSES_MAX;
    }
    if (peer != NULL && peer->blame != BLAME_NONE) {
        watch->blamed_ns = time_earlier(watch->blamed_ns, now_ns);
    } else if (was_blamed) {
        watch->blamed_ns = TIME_NEVER;
        watch->cleared_ns = now_ns;
    } else if (now_ns - watch->cleared_ns >= RELAPSE_MEMORY_NS) {
        watch->relapses = 0;
    }
}

static void observe(struct watch *watch, const struct topology_member *member,
                    const struct peer *peer, uint64_t now_ns) {
    const bool is_down = member->status == TOPOLOGY_DOWN;
    observe_blame(watch, member, peer, now_ns);
    for (; watch->flaps > 0 && now_ns - watch->flap_ns >= FLAP_DECAY_NS; watch->flaps--) {
        watch->flap_ns += FLAP_DECAY_NS;
    }
    if (member->status != watch->status) {
        if (watch->status == TOPOLOGY_DOWN) {
            watch->return_ns = now_ns;
        }
        watch->status = member->status;
        watch->status_ns = now_ns;
        if (is_down) {
            watch->flaps = watch->flaps < FLAPS_MAX ? watch->flaps + 1 : FLAPS_MAX;
            watch->flap_ns = now_ns;
        }
    }
    const bool is_recorded = peer_is_recorded(peer, member);
    if (is_recorded && peer_is_alive(peer)) {
        watch->alive_ns = now_ns;
    }
    if (is_recorded && peer->report.synced_epoch > watch->synced_epoch) {
        watch->synced_epoch = peer->report.synced_epoch;
    }
    watch->missing_ns =
        is_recorded || is_down ? TIME_NEVER : time_earlier(watch->missing_ns, now_ns);
    watch->failing_ns = peer != NULL && peer->gossip.is_failing
                            ? time_earlier(watch->failing_ns, now_ns)
                            : TIME_NEVER;
    /* Aborting a member's removal restarts the full delay. A member that is marked down but running
     * has only been set aside: it still has its data, and would rejoin as soon as it was
     * removed. */
    const bool is_gone = is_down && !(is_recorded && peer_is_live(peer));
    watch->down_ns =
        is_gone && member->next_weight != 0 ? time_earlier(watch->down_ns, now_ns) : TIME_NEVER;
}

bool watches_update(struct watches *watches, const struct survey *survey,
                    const struct topology_record *record, uint64_t now_ns) {
    if ((watches->epoch != record->epoch || watches->count != record->members_count) &&
        !follow_roster(watches, survey->memory, record, now_ns)) {
        return false;
    }
    if (now_ns - watches->updated_ns > PAUSE_NS) {
        watches_restart_out_delay(watches);
    }
    watches->updated_ns = now_ns;
    for (uint32_t i = 0; i < watches->count; i++) {
        const struct topology_member *member = &record->members[i];
        const bool is_gaining = record->change_epoch != 0 && watches->all[i].is_gainer;
        count_setbacks(&watches->all[i], member, is_gaining, now_ns);
        count_wrong_marks(watches, &watches->all[i], member, now_ns);
        observe(&watches->all[i], member, survey_find(survey, member->name), now_ns);
    }
    return true;
}

uint64_t watch_promotion_ns(const struct watch *watch) {
    return watch->flaps <= FLAPS_FREE
               ? 0
               : watch->status_ns + (NS_PER_S << (watch->flaps - FLAPS_FREE - 1));
}

uint64_t watch_backoff_ns(const struct watch *watch) {
    return watch->relapses == 0 ? 0 : watch->cleared_ns + (BACKOFF_NS << (watch->relapses - 1));
}

uint64_t watch_reversal_ns(const struct watch *watch) {
    const unsigned repeats = watch->flaps > 0 ? watch->flaps - 1U : 0;
    const unsigned doublings = repeats < REVERSAL_DOUBLINGS_MAX ? repeats : REVERSAL_DOUBLINGS_MAX;
    return watch->return_ns == TIME_NEVER ? 0 : watch->return_ns + (REVERSAL_NS << doublings);
}

uint64_t watch_reliable_ns(const struct watch *watch) {
    return watch->setbacks == 0 || watch->return_ns == TIME_NEVER
               ? 0
               : watch->return_ns + (PROBATION_NS << (watch->setbacks - 1));
}

bool watches_find_gainers(struct watches *watches, const struct survey *survey,
                          const struct topology_record *record) {
    if (record->change_epoch == 0 || record->change_epoch == watches->gainers_epoch) {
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
