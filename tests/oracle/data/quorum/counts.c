/* tests/oracle/data/quorum/counts.c - directed scenarios of a quorum store, about members that must
 * not count: toward a majority, or as a usable copy. */
#include "henge/maintenance.h"
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/quorum/requests.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"

enum {
    REMOVAL_DELAY_MS = 15000,
    LONG_DELAY_MS = 600000,
    RELEASE_MS = 120000, /* for a removal, the refill and the release of the vote */
    SIDE_MS = 15000,     /* until each side of a partition knows whether it has a majority */
    HANG_MS = 10000
};

/* One more crash must leave every key readable. */
static void crash_another(const struct member *survivor, struct member *victim) {
    writes_run_for(RELEASE_MS);
    faults_crash_until_end(victim);
    writes_run_for(SIDE_MS);
    for (uint32_t key = 0; key < KEYS; key++) {
        if (!requests_read(survivor, key)) {
            fail(FAILURE_UNAVAILABLE, "%s cannot read key %u", survivor->name, key);
            return;
        }
    }
}

static void dead_joiner_then_crash(void) {
    struct member *joiner = &world.members[3];
    member_add(3, 0);
    AWAIT(joiner->is_open);
    joiner->stalled_until_ms = NEVER;
    AWAIT(set_has(view_statuses(&world.members[0]).alive, joiner->index));
    PRECONDITION(view_ring_size(&world.members[0]) == 3);
    faults_crash_until_end(joiner);
    crash_another(&world.members[0], &world.members[1]);
}

static void retired_member_then_crash(void) {
    faults_crash_until_end(&world.members[3]);
    crash_another(&world.members[0], &world.members[1]);
}

static bool may_stop(struct member *asked, const struct member *member) {
    const char *name = member->name;
    const struct henge_stop_query query = {
        .size_bytes = sizeof(query), .members = &name, .members_count = 1};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    struct henge_stop_check *check;
    enum henge_status status;
    member_enter(asked);
    require(henge_stop_check_create(asked->machine.node, &check), "henge_stop_check_create");
    do {
        world_run(TICK_MS);
        member_enter(asked);
        status = henge_stop_check_run(check, &query, &report, NULL, 0);
    } while (status == HENGE_BUSY);
    require(status, "henge_stop_check_run");
    henge_stop_check_destroy(check);
    return report.result == HENGE_STOP_SAFE;
}

static void hung_disk_then_stop(void) {
    struct member *asked = &world.members[0], *hung = &world.members[1], *next = &world.members[2];
    PRECONDITION(may_stop(asked, next));
    trace(hung, "FAULT application stalled");
    hung->stalled_until_ms = NEVER;
    writes_run_for(HANG_MS);
    if (may_stop(asked, next)) {
        fail(FAILURE_UNAVAILABLE, "%s may stop, although the disk of %s hangs", next->name,
             hung->name);
    }
}

/* Two of five members are partitioned, and gain five servers within 5 s. */
static void minority_grows(void) {
    const member_set majority = set_of(0) | set_of(1) | set_of(2);
    faults_split(majority, NEVER);
    writes_run_for(SIDE_MS);
    for (uint32_t i = 5; i < 10; i++) {
        member_add(i, draw(DICE_SCHEDULE, 5000));
    }
    for (uint32_t ms = 0; ms < 2 * SIDE_MS; ms += TICK_MS) {
        writes_run_for(TICK_MS);
        for (uint32_t i = 3; i < world.stores_used; i++) {
            const struct member *member = &world.members[i];
            if (member->machine.node != NULL && henge_node_has_majority(member->machine.node)) {
                fail(FAILURE_MAJORITIES, "%s has a majority on the minority's side", member->name);
                return;
            }
        }
    }
}

#define SCENARIO(name, members, removal_delay_ms)                                                  \
    { #name, name, members, 3, 0, removal_delay_ms }

const struct directed count_scenarios[] = {
    SCENARIO(dead_joiner_then_crash, 3, LONG_DELAY_MS),
    SCENARIO(retired_member_then_crash, 4, REMOVAL_DELAY_MS),
    SCENARIO(hung_disk_then_stop, 3, LONG_DELAY_MS),
    SCENARIO(minority_grows, 5, LONG_DELAY_MS),
    {.name = NULL},
};
