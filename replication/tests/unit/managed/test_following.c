/* replication/tests/unit/managed/test_following.c - sessions and messages that follow a key's
 * primary. */
#include "replication/tests/unit/managed/fleet.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>

TestSuite(managed_following, .timeout = 240);

static uint32_t primary_of(struct fleet *fleet, uint32_t key) {
    const struct henge_view *view;
    henge_reader_begin(fleet->members[0].reader, &view);
    const uint32_t slot = henge_view_primary(view, fleet->hashes[key], NULL);
    henge_reader_end(fleet->members[0].reader);
    return slot;
}

static uint32_t count_routes_avoiding_primary(struct fleet *fleet, size_t replicas) {
    const struct henge_view *view;
    struct henge_route route;
    uint32_t count = 0;
    henge_reader_begin(fleet->members[0].reader, &view);
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        cr_assert_eq(henge_view_route(view, fleet->hashes[key], replicas, &route), HENGE_OK);
        cr_assert_eq(route.owners[0].slot, henge_view_primary(view, fleet->hashes[key], NULL));
        count += (route.owners[0].flags & HENGE_OWNER_UP) == 0;
    }
    henge_reader_end(fleet->members[0].reader);
    return count;
}

Test(managed_following, a_member_that_is_not_serving_stays_the_primary, TIER_CI) {
    for (int placement = HENGE_PLACEMENT_RING; placement <= HENGE_PLACEMENT_PARTITIONS;
         placement++) {
        struct fleet *fleet = fleet_create(1, NULL);
        fleet->config.topology_placement = (enum henge_placement)placement;
        const uint64_t epoch = fleet_status(fleet_form(fleet, 4), 0).epoch;
        cr_assert_eq(henge_node_set_serving(fleet->members[3].node, false), HENGE_OK);
        fleet_run(fleet, 20000);
        cr_expect_gt(count_routes_avoiding_primary(fleet, 3), 0);
        cr_expect_eq(count_routes_avoiding_primary(fleet, 1), 0, "there is no other owner");
        cr_expect_eq(fleet_status(fleet, 0).epoch, epoch);
        cr_expect_eq(fleet_write(fleet, 1), FLEET_KEYS);
        fleet_destroy(fleet);
    }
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

struct delivery {
    enum henge_status status;
    uint32_t receiver; /* the index of the member that has answered */
};

static struct delivery await_delivery(struct fleet *fleet, struct henge_messenger *messengers[],
                                      const struct henge_message *message) {
    struct delivery delivery = {.receiver = FLEET_MEMBERS};
    struct henge_message_event event;
    uint64_t next_ns;
    for (uint32_t round = 0; round < 1000; round++) {
        for (uint32_t i = 0; i < FLEET_MEMBERS && messengers[i] != NULL; i++) {
            cr_assert_eq(henge_messenger_poll(messengers[i], fleet->now_ns, &next_ns), HENGE_OK);
            while (henge_messenger_next(messengers[i], &event) == HENGE_OK) {
                if (event.type == HENGE_REQUEST_ENDED) {
                    return (struct delivery){event.status, delivery.receiver};
                }
                cr_assert(event.type == HENGE_REQUEST_RECEIVED && event.hash == message->hash);
                cr_assert_eq(henge_reply(messengers[i], event.id, NULL, 0), HENGE_OK);
                delivery.receiver = i;
            }
        }
        fleet_run(fleet, 10);
    }
    return (struct delivery){.status = HENGE_TIMEOUT};
}

static struct delivery deliver(struct fleet *fleet, struct henge_messenger *messengers[],
                               const struct henge_message *message) {
    uint64_t id;
    const enum henge_status status = henge_request(messengers[0], message, &id);
    return status == HENGE_OK ? await_delivery(fleet, messengers, message)
                              : (struct delivery){.status = status};
}

static void expect_delivery_to_primary(struct fleet *fleet, struct henge_messenger *messengers[],
                                       uint32_t key) {
    const struct henge_message message = {
        .size_bytes = sizeof(message), .target = HENGE_TO_PRIMARY, .hash = fleet->hashes[key]};
    const struct delivery delivery = deliver(fleet, messengers, &message);
    cr_assert_eq(delivery.status, HENGE_OK);
    /* NOLINTNEXTLINE(*ArrayBound): a failed cr_assert does not return */
    cr_assert(fleet->members[delivery.receiver].tokens[key] != 0, "key %u went astray", key);
}

Test(managed_following, messages_fail_over_only_if_they_are_for_the_primary) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_messenger *messengers[FLEET_MEMBERS] = {NULL};
    uint32_t stranded = 0;
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(henge_messenger_create(fleet->members[i].node, NULL, &messengers[i]),
                     HENGE_OK);
    }
    fleet_kill(fleet, 3);
    fleet_run(fleet, 20000);
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        const struct henge_message message = {.size_bytes = sizeof(message),
                                              .hash = fleet->hashes[key]};
        stranded += deliver(fleet, messengers, &message).status == HENGE_GONE;
        expect_delivery_to_primary(fleet, messengers, key);
    }
    cr_expect(stranded > 0);
    for (uint32_t i = 0; i < 3; i++) {
        henge_messenger_destroy(messengers[i]);
    }
    fleet_destroy(fleet);
}

Test(managed_following, a_deposed_primary_redirects_a_message_that_was_in_flight) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_messenger *messengers[FLEET_MEMBERS] = {NULL};
    uint32_t key = 0;
    uint64_t id;
    for (uint32_t i = 0; i < 4; i++) {
        cr_assert_eq(henge_messenger_create(fleet->members[i].node, NULL, &messengers[i]),
                     HENGE_OK);
    }
    while (fleet->members[3].tokens[key] == 0) {
        key++;
    }
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_PRIMARY,
                                          .hash = fleet->hashes[key],
                                          .timeout_ms = 60000};
    cr_assert_eq(deliver(fleet, messengers, &message).receiver, 3);
    cr_assert_eq(henge_node_set_health(fleet->members[3].node, HENGE_FAILING), HENGE_OK);
    fleet_run(fleet, 1500);
    cr_assert(fleet->members[3].tokens[key] != 0);
    cr_assert_eq(henge_request(messengers[0], &message, &id), HENGE_OK);
    FLEET_AWAIT(fleet, fleet->members[3].tokens[key] == 0);
    const struct delivery delivery = await_delivery(fleet, messengers, &message);
    cr_assert(delivery.status == HENGE_OK && delivery.receiver != 3);
    cr_expect(fleet->members[delivery.receiver].tokens[key] != 0);
    for (uint32_t i = 0; i < 4; i++) {
        henge_messenger_destroy(messengers[i]);
    }
    fleet_destroy(fleet);
}
