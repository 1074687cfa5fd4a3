/* tests/unit/transfers/test_unavailable.c - keys_unavailable after members have been removed
 * together: whom it names, and how its estimate compares with what the stores really have. */
#include "tests/support/tier.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>
#include <stdlib.h>

TestSuite(unavailable, .init = init, .fini = stores_end, .timeout = STORES_LIMIT_S);

struct shape {
    int members, removed;
    uint32_t replicas, zones;
    bool lacks_quorums;
    bool has_later_failure; /* one more member is down, and keeps its place in the ring */
};

static uint32_t complete_copies(uint64_t hash) {
    uint32_t count = 0;
    for (int i = 0; i < HOSTS_MAX; i++) {
        const struct henge_transfers *transfers = stores[i][0].transfers;
        count += transfers != nullptr && henge_transfers_has(transfers, hash - 1, hash);
    }
    return count;
}

static double true_percent(struct shape shape) {
    enum { HASHES = 20000 };
    const uint32_t needed = shape.lacks_quorums ? 1 : shape.replicas / 2 + 1;
    uint32_t unavailable = 0;
    for (uint64_t hash = 1, i = 0; i < HASHES; i++, hash += UINT64_MAX / HASHES) {
        unavailable += complete_copies(hash) < needed;
    }
    return 100.0 * unavailable / HASHES;
}

static size_t owners_count(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const size_t count = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return count;
}

/* The host after the servers is a router. It needs a reader, or it would build no views. */
static void remove_members(struct shape shape) {
    stores_options.replicas = shape.replicas;
    stores_options.has_quorum_writes = !shape.lacks_quorums;
    for (int i = 0; i < shape.members && shape.zones > 0; i++) {
        hosts[i].config.zone[0] = (char)('a' + (uint32_t)i % shape.zones);
    }
    for (int i = 0; i < shape.members; i++) {
        hosts[i].config.vnodes = 64;
    }
    set_removal_delay(30 * SECOND);
    form(shape.members);
    hosts[shape.members].config.weight = 0;
    cr_assert_eq(host_start(shape.members), HENGE_OK);
    cr_assert_eq(host_join(shape.members, 0, HOSTS_WAIT_MS), HENGE_OK);
    run(5 * SECOND);
    for (int i = shape.members - shape.removed; i < shape.members; i++) {
        stores_stop(i);
    }
    const size_t remaining = (size_t)(shape.members - shape.removed);
    for (int seconds = 0; owners_count(shape.members) > remaining; seconds++) {
        cr_assert_lt(seconds, STORES_LIMIT_S, "the members are not removed");
        run(SECOND);
    }
    run(20 * SECOND);
    if (shape.has_later_failure) {
        stores_stop(1);
        run(25 * SECOND);
    }
}

/* Returns a bit for each host that the cause names. */
static uint64_t named_in(const char *cause) {
    uint64_t named = 0;
    for (const char *at = strrchr(cause, ':'); (at = strstr(at, " h")) != nullptr; at += 2) {
        named |= UINT64_C(1) << strtoul(at + 2, nullptr, 10);
    }
    return named;
}

static void expect_report(int host, struct shape shape, double percent) {
    const struct henge_condition_state *state = condition_of(hosts[host].node, "keys_unavailable");
    cr_assert_not_null(state, "h%d misses %.3g%%", host, percent);
    const double estimate = strtod(strpbrk(state->cause, "0123456789"), nullptr);
    const uint64_t removed = ((UINT64_C(1) << shape.removed) - 1)
                             << (shape.members - shape.removed);
    cr_log_info("%.3g%%: %s", percent, state->cause);
    cr_expect(estimate >= percent / 2 && estimate <= 2 * percent, "%.3g%%, but h%d says: %s",
              percent, host, state->cause);
    cr_expect_eq(named_in(state->cause), removed | (shape.has_later_failure ? 1U << 1 : 0),
                 "h%d says: %s", host, state->cause);
}

static void check(struct shape shape) {
    remove_members(shape);
    const double percent = true_percent(shape);
    cr_assert_gt(percent, 0);
    expect_report(0, shape, percent);
    expect_report(shape.members, shape, percent);
}

Test(unavailable, two_of_eight_until_they_return) {
    const struct shape shape = {.members = 8, .removed = 2, .replicas = 3};
    check(shape);
    start_with_disk(6, 0);
    run(40 * SECOND);
    cr_assert_gt(true_percent(shape), 0);
    expect_report(0, (struct shape){.members = 8, .removed = 1}, true_percent(shape));
    start_with_disk(7, 0);
    run(40 * SECOND);
    cr_expect_eq(true_percent(shape), 0);
    cr_expect_not(has_cause(0, "keys_unavailable", ""));
}

Test(unavailable, two_of_eight_and_a_later_failure) {
    check((struct shape){.members = 8, .removed = 2, .replicas = 3, .has_later_failure = true});
}

Test(unavailable, two_of_eight_with_two_replicas) {
    check((struct shape){.members = 8, .removed = 2, .replicas = 2});
}

Test(unavailable, two_of_nine_in_three_zones) {
    check((struct shape){.members = 9, .removed = 2, .replicas = 3, .zones = 3});
}

Test(unavailable, three_of_twelve) {
    check((struct shape){.members = 12, .removed = 3, .replicas = 3});
}

Test(unavailable, three_of_twelve_with_five_replicas) {
    check((struct shape){.members = 12, .removed = 3, .replicas = 5});
}

Test(unavailable, two_of_sixty) {
    check((struct shape){.members = 60, .removed = 2, .replicas = 3});
}

Test(unavailable, three_of_sixty_with_two_replicas_in_three_zones, TIER_LONG) {
    check((struct shape){.members = 60, .removed = 3, .replicas = 2, .zones = 3});
}

Test(unavailable, without_quorums_both_copies_are_missing) {
    check((struct shape){.members = 8, .removed = 2, .replicas = 2, .lacks_quorums = true});
}

Test(unavailable, without_quorums_one_of_three_copies_is_enough) {
    const struct shape shape = {.members = 8, .removed = 2, .replicas = 3, .lacks_quorums = true};
    remove_members(shape);
    cr_assert_eq(true_percent(shape), 0);
    cr_expect_not(has_cause(0, "keys_unavailable", ""));
}
