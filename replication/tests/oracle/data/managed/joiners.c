/* replication/tests/oracle/data/managed/joiners.c - see joiners.h. */
#include "replication/tests/oracle/data/managed/joiners.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"

enum { PUBLICATION_MS = 20000, DETECTION_MS = 60000, RECOVERY_MS = 5000, QUIET_MS = 15000 };

struct joiners {
    uint32_t joining, joined, undetected;
};

static struct joiners count_joiners(uint32_t first) {
    const struct member *informant = operator_informant();
    struct joiners count = {.undetected = informant == NULL};
    for (uint32_t i = first; i < world.stores_used && informant != NULL; i++) {
        const struct henge_roster_member entry = model_roster_entry(informant, &world.members[i]);
        count.joining += entry.next_weight != 0;
        count.joined += entry.weight != 0;
        count.undetected += entry.name != NULL && entry.status != HENGE_ROSTER_DOWN;
    }
    return count;
}

/* Returns false if one of them has become an owner, because then its keys may have to wait. */
static bool crash_while_joining(uint32_t first) {
    for (uint32_t ms = 0; ms < PUBLICATION_MS && count_joiners(first).joining == 0; ms += TICK_MS) {
        world_run(TICK_MS);
    }
    for (uint32_t i = first; i < world.stores_used; i++) {
        trace(&world.members[i], "FAULT crash while joining");
        if (world.members[i].state != MEMBER_DOWN) {
            member_stop(&world.members[i], STOP_CRASH, NEVER);
        }
        world.members[i].start_ms = NEVER;
    }
    for (uint32_t ms = 0; ms < DETECTION_MS && count_joiners(first).undetected > 0; ms += TICK_MS) {
        world_run(TICK_MS);
    }
    world_run(RECOVERY_MS);
    return count_joiners(first).joined == 0;
}

bool managed_survives_dead_joiners(void) {
    const uint32_t first = world.stores_used;
    const uint32_t count = draw_between(DICE_SCHEDULE, 1, 4);
    const bool is_held = draw_chance(DICE_SCHEDULE, 50);
    if (first + count > STORES_MAX) {
        return true;
    }
    if (is_held && !operator_insist(HENGE_CHANGE_HOLD, NULL, NULL)) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        member_add(first + i, 0);
    }
    if (crash_while_joining(first)) {
        tally("checked in a healthy cluster", is_held ? "dead joiners, held" : "dead joiners");
        managed_check_service();
        const uint64_t epoch = epochs_latest();
        world_run(QUIET_MS);
        /* Without a hold, a joiner that does no harm is taken out and forgotten in due course. One
         * may also be forgotten under a hold, if it was to get no range, or a new coordinator has
         * not seen its setback. */
        if (epochs_latest() > epoch + (is_held ? count : 2 * count)) {
            fail(FAILURE_STUCK, "the topology keeps changing while the joiners are down");
        }
    }
    for (uint32_t i = first; i < world.stores_used; i++) {
        world.members[i].start_ms = world.now_ms;
    }
    return managed_converge();
}
