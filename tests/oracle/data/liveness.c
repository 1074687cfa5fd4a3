/* tests/oracle/data/liveness.c - see liveness.h. */
#include "tests/oracle/data/liveness.h"
#include "tests/oracle/data/application.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"
#include <inttypes.h>
#include <string.h>

enum { CHECK_MS = 1000, OPERATOR_MS = 60000, DEADLINE_MS = 300000 };

/* The conditions are polled. Only past the deadline is one that does not hold a failure. */
static bool is_overdue;
#define UNMET(report) (is_overdue ? (report) : (void)0, false)

static bool has_key(const struct member *member, uint32_t key) {
    return henge_transfers_has(member->engine.transfers, world.keys[key].hash - 1,
                               world.keys[key].hash);
}

static bool sees_roster(const struct member *member, member_set roster) {
    if (member->state != MEMBER_SERVING) {
        return UNMET(fail(FAILURE_MEMBERSHIP, "%s is not serving", member->name));
    }
    const member_set alive = view_statuses(member).alive & (set_of(STORES_MAX) - 1);
    return alive == roster ||
           UNMET(fail(FAILURE_MEMBERSHIP, "%s sees %s ALIVE instead of %s", member->name,
                      text_of_set(alive).chars, text_of_set(roster).chars));
}

static bool has_no_fetch(const struct member *member, member_set roster) {
    (void)roster;
    const struct henge_transfer_event *event = &member->engine.fetches[0].sources.event;
    return member->engine.fetches_count == 0 ||
           UNMET(fail(FAILURE_STUCK,
                      "%s cannot finish #%" PRIu64 " (%08" PRIx64 ", %08" PRIx64
                      "]: %u sources, %u down",
                      member->name, event->id, event->after >> 32, event->until >> 32,
                      event->sources_count, event->sources_down));
}

static bool is_active(const struct member *member, member_set roster) {
    const struct statuses statuses = view_statuses(member);
    uint16_t slot = HENGE_NO_SLOT;
    const size_t count = henge_transfers_waits_for(member->engine.transfers, &slot, 1);
    if (count > 0 || member->should_drain || (roster & ~statuses.active) != 0) {
        const struct member *first = count > 0 ? view_member(member, slot) : NULL;
        return UNMET(fail(FAILURE_STUCK, "%s is %s, sees %s not ACTIVE and waits for %zu (%s)",
                          member->name, henge_ring_state_text(statuses.own_state),
                          text_of_set(roster & ~statuses.active).chars, count,
                          first != NULL ? first->name : "-"));
    }
    return true;
}

static bool holds_for_all(bool (*condition)(const struct member *, member_set), member_set roster) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(roster, i) && !condition(&world.members[i], roster)) {
            return false;
        }
    }
    return true;
}

/* Compares owners, not fingerprints, which weight-0 clients keep changing. */
static bool agrees_on_key(const struct member *member, uint32_t key, member_set owners) {
    const struct owner_sets own = view_owners(member, key);
    if (own.current != owners || own.next != owners || own.alive != owners || owners == 0) {
        return UNMET(fail(FAILURE_MEMBERSHIP, "key %u has the owners %s, but %s (next %s) on %s",
                          key, text_of_set(owners).chars, text_of_set(own.current).chars,
                          text_of_set(own.next).chars, member->name));
    }
    return !set_has(owners, member->index) || has_key(member, key) ||
           UNMET(fail(FAILURE_STUCK, "%s owns key %u, but henge_transfers_has is false",
                      member->name, key));
}

/* A disk that was given up took a copy with it, and only a new owner replaces that. */
static uint32_t copies_needed(uint32_t owners) {
    bool lacks_successor = false;
    for (uint32_t i = 0; i < world.stores_used && owners < world.parameters.replicas; i++) {
        lacks_successor |= world.members[i].has_old_disk;
    }
    if (lacks_successor && owners > 1) {
        return owners - 1;
    }
    return world.parameters.uses_quorums && writes_quorum() < owners ? writes_quorum() : owners;
}

static bool is_on_owners(uint32_t key, member_set owners) {
    const uint32_t needed = copies_needed(set_count(owners));
    write_set on_at_least[HENGE_ROUTE_OWNERS_MAX + 1] = {UINT64_MAX};
    for (uint32_t i = 0; i < world.stores_used; i++) {
        for (uint32_t copies = needed; copies > 0 && set_has(owners, i); copies--) {
            on_at_least[copies] |= on_at_least[copies - 1] & world.members[i].rows[key].records;
        }
    }
    const write_set missing =
        world.keys[key].acknowledged & ~world.keys[key].lone & ~on_at_least[needed];
    return missing == 0 ||
           UNMET(fail_writes(FAILURE_MISSING, key, missing,
                             "fewer than %u of the owners %s have an acknowledged write", needed,
                             text_of_set(owners).chars));
}

static bool is_only_on_owners(uint32_t key, member_set owners) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const write_set surplus = world.members[i].rows[key].records & world.keys[key].acknowledged;
        if (surplus != 0 && !set_has(owners, i) && !world.members[i].has_old_disk) {
            return UNMET(fail_writes(FAILURE_SURPLUS, key, surplus,
                                     "%s keeps a write although the owners are %s",
                                     world.members[i].name, text_of_set(owners).chars));
        }
    }
    return true;
}

static bool is_data_in_place(member_set roster) {
    member_set owners[KEYS];
    const struct member *first = &world.members[__builtin_ctz(roster)];
    bool is_in_place = true;
    for (uint32_t key = 0; key < KEYS && (is_in_place || is_overdue); key++) {
        owners[key] = view_owners(first, key).current;
        is_in_place &= is_on_owners(key, owners[key]) && is_only_on_owners(key, owners[key]);
    }
    for (uint32_t i = 0; i < world.stores_used && (is_in_place || is_overdue); i++) {
        for (uint32_t key = 0; key < KEYS && set_has(roster, i); key++) {
            if (!agrees_on_key(&world.members[i], key, owners[key])) {
                return false;
            }
        }
    }
    return is_in_place;
}

static bool is_converged(void) {
    const member_set roster = world_roster();
    return holds_for_all(sees_roster, roster) && holds_for_all(has_no_fetch, roster) &&
           holds_for_all(is_active, roster) && is_data_in_place(roster);
}

static bool names(const struct member *member, const char *condition, const struct member *holder) {
    static struct henge_condition_state active[HENGE_CONDITIONS_MAX];
    size_t count;
    active[0].size_bytes = sizeof(active[0]);
    require(henge_conditions_get(member->machine.node, active, HENGE_CONDITIONS_MAX, &count),
            "henge_conditions_get");
    for (size_t i = 0; i < count; i++) {
        if (strcmp(active[i].name, condition) == 0) {
            return strstr(active[i].cause, holder->name) != NULL;
        }
    }
    return false;
}

/* Unless all members declare their quorum, one that was given up is a holder until it is evicted.
 * If they do, it may still be needed because other copies have lapsed too, but then henge must name
 * it. */
static bool needs_eviction(const struct member *dead) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct henge_stats stats = {.size_bytes = sizeof(stats)};
        if (world.members[i].state == MEMBER_SERVING &&
            henge_stats_get(world.members[i].machine.node, &stats) == HENGE_OK &&
            stats.transfers_is_blocked && strcmp(stats.transfers_waiting_for, dead->name) == 0) {
            return true;
        }
        if (world.members[i].state == MEMBER_SERVING &&
            names(&world.members[i], "holders_missing", dead)) {
            return true;
        }
    }
    return world.parameters.declarers != DECLARERS_ALL;
}

/* If every node that saw a member leave has restarted, they can all take it for a dead owner, which
 * the storage policy keeps. Only an operator knows better. Nodes that disagree get no such help. */
static void evict_retired_owners(void) {
    const member_set roster = world_roster();
    member_set kept = ~roster;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(roster, i)) {
            const struct member *member = &world.members[i];
            kept &= member->state == MEMBER_SERVING ? view_ring_members(member) : 0;
        }
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const bool is_holder = world.members[i].has_old_disk && needs_eviction(&world.members[i]);
        if (set_has(kept, i) || is_holder) {
            struct member *member = &world.members[__builtin_ctz(roster)];
            tally("members", is_holder ? "evicted as a holder" : "evicted after a forgotten leave");
            trace(member, "evicts %s", world.members[i].name);
            member_enter(member);
            const enum henge_status status =
                henge_node_evict(member->machine.node, world.members[i].name);
            require(is_holder && status == HENGE_NOT_FOUND ? HENGE_OK : status, "henge_node_evict");
        }
    }
}

/* A member that has lost its data_dir cannot answer for its previous disk. An operator who keeps
 * the rules of quorum writes loses one disk at a time, which must never need this if all members
 * declare them. */
static void give_up_disks(void) {
    const bool may_need_it = !world_keeps_quorums() || world.parameters.declarers != DECLARERS_ALL;
    for (uint32_t i = 0; i < world.stores_used && may_need_it; i++) {
        struct member *member = &world.members[i];
        const char *const name = member->name;
        bool is_named = false;
        for (uint32_t k = 0; k < world.stores_used && member->state == MEMBER_SERVING; k++) {
            is_named |= world.members[k].state == MEMBER_SERVING &&
                        names(&world.members[k], "disks_missing", member);
        }
        if (is_named) {
            tally("disks", "given up");
            trace(member, "gives up its previous disk");
            member_enter(member);
            const enum henge_status status =
                henge_node_give_up_disks(member->machine.node, &name, 1);
            require(status == HENGE_NOT_FOUND ? HENGE_OK : status, "henge_node_give_up_disks");
        }
    }
}

/* The operator runs `henge init` once all members have met, and again if all have lost their
 * data_dir. Otherwise that fails harmlessly. A quorum store must never need it twice. */
static void initialize_store(void) {
    const member_set roster = world_roster();
    struct member *member = &world.members[__builtin_ctz(roster)];
    if ((world.acknowledged > 0 && world_keeps_quorums()) || is_overdue ||
        !holds_for_all(sees_roster, roster)) {
        return;
    }
    member_enter(member);
    if (henge_transfers_initialize(member->engine.transfers) == HENGE_OK) {
        trace(member, "initializes the store");
    }
    member->poll_due_ns = 0;
}

bool liveness_converge(uint64_t quiet_ms) {
    const uint64_t ranges = (uint64_t)world.stores_used * world.parameters.vnodes * WEIGHT_MAX;
    /* At worst every member hands every range to each owner and fills it, and does so again after
 * the ring has changed for the last time. */
    const uint64_t fetches_max =
        set_count(world_roster()) * ranges * 2 * (world.parameters.replicas + 1);
    const uint64_t start_ms = world.now_ms, fetches_before = world.fetches;
    for (is_overdue = false; !is_overdue;) {
        world_run(CHECK_MS);
        is_overdue = world.now_ms - start_ms >= DEADLINE_MS;
        if (world.parameters.has_storage_policy && (world.now_ms - start_ms) % OPERATOR_MS == 0) {
            evict_retired_owners();
        }
        give_up_disks();
        initialize_store();
        if (is_converged()) {
            const uint64_t converged_ms = world.now_ms;
            world_run(quiet_ms);
            if (world.last_fetch_ms <= converged_ms && is_converged()) {
                break;
            }
            if (is_overdue) {
                fail(FAILURE_FETCHES, "the cluster converges, but does not stay idle");
            }
        }
        if (world.fetches - fetches_before > fetches_max) {
            break;
        }
    }
    if (world.fetches - fetches_before > fetches_max) {
        fail(FAILURE_FETCHES, "more than %" PRIu64 " fetches since the faults stopped at %.2f s",
             fetches_max, (double)start_ms / 1000);
    }
    return failures >> FAILURE_REREPLICATION == 0;
}

static bool has_own_keys(const struct member *member, member_set survivors) {
    for (uint32_t key = 0; key < KEYS; key++) {
        const struct key *state = &world.keys[key];
        const member_set owners = view_owners(member, key).current;
        if ((owners & ~survivors) != 0) {
            return UNMET(fail(FAILURE_REREPLICATION, "a dead member still owns key %u on %s", key,
                              member->name));
        }
        /* With weight-0 members, the dead one may have been the only owner. If the surviving owners
 * have lost the range as well, the data must arrive, but no source can vouch for it. */
        const bool has_complete_source = (state->settled_owners & owners) != 0;
        if (set_has(owners, member->index) && (state->settled_owners & survivors) != 0 &&
            ((has_complete_source && !has_key(member, key)) ||
             (state->settled & ~member->rows[key].records) != 0)) {
            return UNMET(fail(FAILURE_REREPLICATION, "%s has not restored key %u from %s",
                              member->name, key,
                              text_of_set(state->settled_owners & survivors).chars));
        }
    }
    return true;
}

bool liveness_rereplicate(const struct member *dead) {
    const uint64_t start_ms = world.now_ms;
    for (is_overdue = false; !is_overdue;) {
        world_run(CHECK_MS);
        is_overdue = world.now_ms - start_ms >= DEADLINE_MS;
        if (holds_for_all(has_own_keys, world_roster() & ~set_of(dead->index))) {
            return true;
        }
    }
    return false;
}
