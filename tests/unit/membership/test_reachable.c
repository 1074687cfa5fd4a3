/* tests/unit/membership/test_reachable.c - how the gossip half handles members that cannot be
 * reached. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "tests/support/cluster.h"
#include "tests/support/reports.h"
#include <criterion/criterion.h>

/* `by` reports one more failed probe. */
static void miss(struct cluster *cluster, uint32_t by, uint32_t subject, bool is_unreachable) {
    struct membership *membership = cluster->nodes[by].membership;
    const struct liveness held = member_liveness(cluster_look(cluster, by, subject));
    uint32_t slot = cluster_slot(cluster, by, subject);
    report_probe_failed(membership, slot, held.generation, held.version, cluster->now_ns);
    if (is_unreachable) {
        report_unreachable(membership, slot, held.generation, held.version, cluster->now_ns);
    }
    cluster->nodes[by].is_dirty = true;
}

Test(reachable, a_member_that_nobody_reaches_is_dead_at_once) {
    struct cluster *cluster = cluster_create(700);
    cluster_form(cluster, 5);
    cluster_kill(cluster, 4);
    miss(cluster, 0, 4, true);
    miss(cluster, 1, 4, false);
    miss(cluster, 2, 4, false);
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(cluster_look(cluster, 0, 4)->status, HENGE_SUSPECT,
                 "one who might confirm did not");
    miss(cluster, 3, 4, false);
    cluster_run(cluster, NS_PER_S / 2 + NS_PER_S / 4); /* with the final challenge */
    for (uint32_t i = 0; i < 4; i++) {
        cr_assert_eq(cluster_look(cluster, i, 4)->status, HENGE_DEAD);
    }
    cluster_destroy(cluster);
}

Test(reachable, one_node_alone_cannot_declare_a_member_unreachable) {
    struct cluster *cluster = cluster_create(701);
    cluster_form(cluster, 5);
    for (int i = 0; i < 50; i++) {
        miss(cluster, 0, 4, true);
        cluster_run(cluster, NS_PER_S);
    }
    for (uint32_t i = 0; i < 5; i++) {
        cr_assert_eq(cluster_look(cluster, i, 4)->status, HENGE_ALIVE);
        cr_assert_eq(cluster_look(cluster, i, 4)->record->ring_state, HENGE_RING_ACTIVE);
    }
    cluster_destroy(cluster);
}

static void expect_state(const struct cluster *cluster, enum henge_ring_state state) {
    for (uint32_t i = 0; i < 4; i++) {
        cr_assert_eq(cluster_look(cluster, i, 2)->record->ring_state, state);
    }
}

Test(reachable, a_node_that_nobody_reaches_leaves_the_ring_until_somebody_does) {
    struct cluster *cluster = cluster_create(702);
    cluster->settings.rejoin_hold_ns = 5 * NS_PER_S;
    cluster_form(cluster, 4);
    struct membership *membership = cluster->nodes[2].membership;
    cr_assert(membership_is_self_reachable(membership));
    report_self_reachable(membership, false, cluster->now_ns);
    cluster->nodes[2].is_dirty = true;
    cluster_run(cluster, 1000 * NS_PER_S);
    cr_assert_not(membership_is_self_reachable(membership));
    expect_state(cluster, HENGE_RING_JOINING);
    report_self_reachable(membership, true, cluster->now_ns);
    cluster->nodes[2].is_dirty = true;
    cluster_run(cluster, 4 * NS_PER_S);
    expect_state(cluster, HENGE_RING_JOINING);
    cluster_run(cluster, 2 * NS_PER_S);
    expect_state(cluster, HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}

Test(reachable, a_node_without_a_rejoin_hold_still_knows_that_it_is_unreachable) {
    struct cluster *cluster = cluster_create(703);
    cluster->settings.rejoin_hold_ns = 0;
    cluster_form(cluster, 4);
    report_self_reachable(cluster->nodes[2].membership, false, cluster->now_ns);
    cluster->nodes[2].is_dirty = true;
    cluster_run(cluster, 10 * NS_PER_S);
    cr_assert_not(membership_is_self_reachable(cluster->nodes[2].membership));
    expect_state(cluster, HENGE_RING_ACTIVE);
    cluster_destroy(cluster);
}
