/* tests/oracle/data/quorum/copies.c - see copies.h. */
#include "tests/oracle/data/quorum/copies.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/quorum/requests.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"

enum { CHECK_MS = 1000, SETTLE_MS = 5000, DEADLINE_MS = 90000 };

/* Each member's owners of every key, and the rings for which they were looked up. */
static struct owner_sets owners_for[STORES_MAX][KEYS];
/* It has been a pending owner since the key's current and next owners last agreed. */
static bool is_provisional[STORES_MAX][KEYS];
static uint64_t rings_for[STORES_MAX];
static uint64_t polled_rings[STORES_MAX]; /* before its engine stalled */
static member_set given_up_earlier;       /* than this round */

static bool has_majority(const struct member *member) {
    return member_is_responsive(member) && henge_node_has_majority(member->machine.node);
}

static void look_up(const struct member *member, uint32_t key) {
    const struct owner_sets owners = view_owners(member, key);
    const uint32_t i = member->index;
    if (is_provisional[i][key] && owners.next != owners_for[i][key].next) {
        world.keys[key].kept &= ~set_of(i);
    }
    owners_for[i][key] = owners;
    is_provisional[i][key] = set_has(owners.next & ~owners.current, i) ||
                             (is_provisional[i][key] && owners.current != owners.next);
}

/* A member's own ring does not count against it, since it starts as JOINING there. */
static void find_owners(member_set owners_out[KEYS]) {
    for (uint32_t key = 0; key < KEYS; key++) {
        owners_out[key] = UINT32_MAX;
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (!has_majority(member)) {
            continue;
        }
        const bool is_new = rings_for[i] != view_rings(member);
        rings_for[i] = view_rings(member);
        for (uint32_t key = 0; key < KEYS; key++) {
            if (is_new) {
                look_up(member, key);
            }
            owners_out[key] &= owners_for[i][key].current | set_of(i);
        }
    }
}

void copies_begin_round(void) {
    given_up_earlier = ~world_roster() & (set_of(world.stores_used) - 1);
}

void copies_track(void) {
    member_set owners[KEYS], majority = 0;
    find_owners(owners);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        majority |= has_majority(&world.members[i]) ? set_of(i) : 0;
        if (member_is_responsive(&world.members[i]) &&
            world.members[i].stalled_until_ms <= world.now_ms) {
            polled_rings[i] = view_rings(&world.members[i]);
        }
    }
    for (uint32_t key = 0; key < KEYS; key++) {
        struct key *state = &world.keys[key];
        state->kept &= owners[key];
        for (member_set left = owners[key] & majority & ~state->kept; left != 0; left &= left - 1) {
            const uint32_t i = (uint32_t)__builtin_ctz(left);
            if (set_has(owners_for[i][key].current, i) &&
                henge_transfers_has(world.members[i].engine.transfers, state->hash - 1,
                                    state->hash)) {
                state->kept |= set_of(i);
            }
        }
    }
}

void copies_forget(const struct member *member) {
    for (uint32_t key = 0; key < KEYS; key++) {
        world.keys[key].kept &= ~set_of(member->index);
    }
}

void copies_stopping(const struct member *member, enum stop stop) {
    if (member->engine.transfers == NULL) {
        return;
    }
    const bool has_unsaved_ring = stop != STOP_CLOSE && member->stalled_until_ms > world.now_ms &&
                                  view_rings(member) != polled_rings[member->index];
    for (uint32_t key = 0; key < KEYS; key++) {
        if (stop == STOP_LEAVE || has_unsaved_ring || is_provisional[member->index][key]) {
            world.keys[key].kept &= ~set_of(member->index);
        }
    }
}

/* A member that was away must learn from a majority that it has been an owner throughout. Those
 * that have joined or lost their disks since the last settled point cannot tell it. */
static bool has_witnesses(member_set up) {
    member_set members = 0, witnesses = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        members |= !member->is_retired || (member->has_old_disk && !set_has(given_up_earlier, i))
                       ? set_of(i)
                       : 0;
        witnesses |= member->is_witness && set_has(up, i) ? set_of(i) : 0;
    }
    return 2 * set_count(witnesses) > set_count(members);
}

static member_set complete_among(member_set up, uint32_t key) {
    const uint64_t hash = world.keys[key].hash;
    member_set complete = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(up, i) &&
            henge_transfers_has(world.members[i].engine.transfers, hash - 1, hash)) {
            complete |= set_of(i);
        }
    }
    return complete;
}

/* A new disk joins no store whose running members are all still being checked. */
static bool can_know_store(const struct member *member, member_set up) {
    bool can_know = member->is_witness;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *other = &world.members[i];
        can_know |= set_has(up, i) && other->is_witness &&
                    henge_transfers_get_state(other->engine.transfers) != HENGE_TRANSFERS_CHECKING;
    }
    return can_know;
}

static bool can_read_all(const struct member *member, member_set up, bool is_overdue) {
    const bool sees_majority = henge_transfers_sees_majority(member->engine.transfers);
    if (sees_majority != has_majority(member) && (sees_majority || can_know_store(member, up))) {
        if (is_overdue) {
            fail(FAILURE_MAJORITIES, "only the %s of %s has a majority",
                 has_majority(member) ? "node" : "store", member->name);
        }
        return false;
    }
    for (uint32_t key = 0; key < KEYS && has_majority(member) && has_witnesses(up); key++) {
        const struct owner_sets owners = view_owners(member, key);
        const member_set intact = world.keys[key].kept & owners.current & up;
        if (writes_is_acknowledged(&owners, intact | (up & ~owners.current)) &&
            !requests_read(member, key)) {
            if (is_overdue) {
                fail(FAILURE_UNAVAILABLE,
                     "%s cannot read key %u, although %s have kept it; %s are complete",
                     member->name, key, text_of_set(intact).chars,
                     text_of_set(complete_among(up, key)).chars);
            }
            return false;
        }
    }
    return true;
}

static bool is_readable(bool is_overdue) {
    member_set up = 0;
    bool has_any = false, is_fine = true;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        up |= member_is_responsive(&world.members[i]) ? set_of(i) : 0;
        has_any |= has_majority(&world.members[i]);
    }
    for (uint32_t i = 0; i < world.stores_used && is_fine; i++) {
        is_fine = !set_has(up, i) || can_read_all(&world.members[i], up, is_overdue);
    }
    if (is_fine) {
        tally("outages that were judged", !has_any            ? "without a majority"
                                          : has_witnesses(up) ? "in full"
                                                              : "without a majority of witnesses");
    }
    return is_fine;
}

void copies_require_readable(void) {
    trace(NULL, "FAULTS END, but the members that are down stay down");
    world.network_heals_ms = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[i];
        member->paused_until_ms = member->stalled_until_ms = 0;
        /* Some restart, as in the outage of one member during the restart of another. */
        member->start_ms = draw_chance(DICE_SCHEDULE, 50) ? NEVER : world.now_ms;
    }
    world_run(SETTLE_MS);
    for (uint32_t ms = 0; !is_readable(ms >= DEADLINE_MS) && ms < DEADLINE_MS; ms += CHECK_MS) {
        world_run(CHECK_MS);
    }
}
