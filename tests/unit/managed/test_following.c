/* tests/unit/managed/test_following.c - sessions and messages that follow a key's primary. */
#include "tests/unit/managed/fleet.h"
#include <criterion/criterion.h>

TestSuite(managed_following, .timeout = 240);

static uint32_t primary_of(struct fleet *fleet, uint32_t key) {
    const struct henge_view *view;
    henge_reader_begin(fleet->members[0].reader, &view);
    const uint32_t slot = henge_view_primary(view, fleet->hashes[key], NULL);
    henge_reader_end(fleet->members[0].reader);
    return slot;
}

struct session_set {
    struct henge_sessions *sessions;
    uint64_t ids[FLEET_KEYS];
    uint32_t moves[HENGE_SESSION_UNOWNED + 1]; /* by cause */
};

static struct session_set open_sessions(struct fleet *fleet, bool follows_primary) {
    const struct henge_sessions_options options = {.size_bytes = sizeof(options),
                                                   .follows_primary = follows_primary};
    struct session_set set = {0};
    cr_assert_eq(henge_sessions_create(fleet->members[0].node, &options, &set.sessions), HENGE_OK);
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        cr_assert_eq(henge_sessions_open(set.sessions, fleet->hashes[key], NULL, &set.ids[key]),
                     HENGE_OK);
    }
    return set;
}

/* Runs for much less than calm_ms. Returns how many sessions are not on their key's primary. */
static uint32_t count_astray(struct fleet *fleet, struct session_set *set) {
    struct henge_session_event event;
    uint64_t next_ns;
    uint32_t count = 0;
    for (uint32_t i = 0; i < 10; i++) {
        fleet_run(fleet, 100);
        cr_assert_eq(henge_sessions_poll(set->sessions, fleet->now_ns, &next_ns), HENGE_OK);
        while (henge_sessions_next(set->sessions, &event) == HENGE_OK) {
            set->moves[event.cause]++;
        }
    }
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        count += henge_sessions_owner(set->sessions, set->ids[key]) != primary_of(fleet, key);
    }
    return count;
}

Test(managed_following, sessions_fail_over_and_back_only_on_request) {
    struct fleet *fleet = fleet_settled(4);
    struct session_set plain = open_sessions(fleet, false), following = open_sessions(fleet, true);
    fleet_kill(fleet, 3);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    struct session_set late = open_sessions(fleet, true);
    cr_expect_eq(count_astray(fleet, &following), 0);
    cr_expect(count_astray(fleet, &late) == 0 && late.moves[HENGE_SESSION_FAILED] == 0);
    const uint32_t stranded = count_astray(fleet, &plain);
    cr_expect(stranded > 0 && following.moves[HENGE_SESSION_FAILED] == stranded);
    fleet_start(fleet, 3);
    fleet_settle(fleet, 4);
    cr_expect_eq(count_astray(fleet, &following), 0);
    cr_expect_eq(following.moves[HENGE_SESSION_REBALANCED], stranded);
    /* A member that is set aside changes nothing but the epoch. */
    cr_assert_eq(henge_node_set_health(fleet->members[3].node, HENGE_FAILING), HENGE_OK);
    cr_expect_eq(count_astray(fleet, &following), 0);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    cr_expect_eq(count_astray(fleet, &following), 0);
    cr_expect_eq(following.moves[HENGE_SESSION_FAILED], 2 * stranded);
    henge_sessions_destroy(plain.sessions);
    henge_sessions_destroy(following.sessions);
    henge_sessions_destroy(late.sessions);
    fleet_destroy(fleet);
}
