/* The judge of histories must accept sound maintenance, and must report each kind of wrong state.
 * Most of these tests produce one by lying to it about what has happened. */
#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/cluster/inspection.h"
#include "tools/sim/history/judge/checks.h"
#include "tools/sim/history/judge/judge.h"
#include <criterion/criterion.h>
#include <unistd.h>

static const struct cluster_shape cache = {.members[ROLE_PLAIN] = 4, .seeds = 2, .period_ms = 1000};
static const struct cluster_shape storage = {.members = {[ROLE_PLAIN] = 5, [ROLE_ROUTER] = 1},
                                             .seeds = 2,
                                             .period_ms = 1000,
                                             .is_storage = true,
                                             .has_data_dirs = true};

static struct cluster *cluster;
static struct server **servers;

static void found_with(const struct cluster_shape *shape, const struct henge_config *config) {
    cluster = cluster_create(shape, config, 1, NULL, NULL);
    servers = cluster->servers;
    act_found(cluster);
    judge_review(cluster);
    cr_assert_eq(cluster->findings.mask, 0);
}

static void found(const struct cluster_shape *shape) {
    struct henge_config config;
    cluster_configure(shape, &config);
    found_with(shape, &config);
}

static void finish_with(uint32_t mask) {
    const struct findings *findings = &cluster->findings;
    cr_expect_eq(findings->mask, mask, "findings %#x, the first: %s", findings->mask,
                 findings->details[findings->first]);
    cluster_destroy(cluster);
}

Test(history_judge, sound_maintenance_needs_no_remedy) {
    found(&storage);
    act_back_up(cluster, servers[2]);
    for (enum disk disk = DISK_KEPT; disk <= DISK_RESTORED; disk++) {
        act_stop(cluster, servers[2], STOP_TERM);
        act_start(cluster, servers[2], disk);
        judge_review(cluster);
    }
    act_retire(cluster, servers[0], STOP_LEAVE);
    cr_expect_eq(servers[0]->fate, FATE_DEPARTED);
    judge_review(cluster);
    judge_growth(cluster);
    finish_with(0);
}

Test(history_judge, an_eviction_repairs_a_minority) {
    found(&cache);
    for (uint32_t i = 1; i < 4; i++) {
        act_retire(cluster, servers[i], STOP_POWER);
    }
    judge_review(cluster);
    cr_expect_not(henge_node_has_majority(servers[0]->machine.node));
    judge_repair(cluster);
    cr_expect(henge_node_has_majority(servers[0]->machine.node));
    cr_expect_eq(cluster_count(cluster, FATE_DEPARTED), 3);
    finish_with(0);
}

Test(history_judge, only_a_kept_disk_remembers_the_cluster) {
    char root[DIRECTORY_ROOT_BYTES];
    struct cluster_shape shape = cache;
    shape.has_data_dirs = true;
    found(&shape);
    for (uint32_t i = 0; i < 4; i++) {
        act_stop(cluster, servers[i], STOP_POWER);
    }
    act_start(cluster, servers[0], DISK_KEPT);
    cr_expect_eq(inspect_listing(servers[0]->machine.node, "n3"), LISTING_VOTER);
    act_stop(cluster, servers[0], STOP_KILL);
    act_start(cluster, servers[0], DISK_WIPED);
    cr_expect_eq(inspect_listing(servers[0]->machine.node, "n3"), LISTING_NONE);
    memcpy(root, cluster->root, sizeof(root));
    finish_with(0);
    cr_expect_neq(access(root, F_OK), 0);
}

Test(history_judge, newcomers_do_not_make_a_leave_safe) {
    found(&cache);
    act_crash(cluster, servers[2], STOP_POWER);
    act_crash(cluster, servers[3], STOP_POWER);
    for (uint32_t i = 0; i < 3; i++) {
        (void)act_add(cluster, ROLE_PLAIN, "", 0);
    }
    judge_review(cluster);
    act_retire(cluster, servers[1], STOP_LEAVE);
    cr_expect_eq(servers[1]->fate, FATE_LOST);
    finish_with(0);
}

Test(history_judge, tables_differ) {
    found(&cache);
    daemon_stop(servers[3], MACHINE_OFF);
    daemon_set_seeds(servers[3], &(struct machine_seeds){.count = 0});
    cluster_connect(cluster, servers[3]);
    daemon_start(servers[3]);
    judge_review(cluster);
    finish_with(1U << FINDING_TABLES_DIFFER);
}

Test(history_judge, lists_and_rings_differ_until_a_join_has_spread) {
    struct detail detail;
    found(&cache);
    act_set_loss(cluster, 100);
    (void)act_add(cluster, ROLE_PLAIN, "", 0);
    cr_expect_not(check_lists(cluster, &detail));
    cr_expect_str_eq(detail.text, "n0 is a voter on n0, but no owner on n4");
    cr_expect_not(check_rings(cluster, &detail));
    act_set_loss(cluster, 0);
    judge_review(cluster);
    finish_with(0);
}

Test(history_judge, two_majorities) {
    found(&cache);
    const uint64_t begun_ns = cluster->fleet.now_ns;
    act_isolate(cluster, servers[3], false);
    judge_partition(cluster, begun_ns);
    cr_expect_eq(cluster->findings.mask, 0);
    act_evict_dead(cluster, servers[3]);
    judge_partition(cluster, begun_ns);
    finish_with(1U << FINDING_TWO_MAJORITIES);
}

static void misreport_crash_as(enum fate fate) {
    found(&cache);
    act_crash(cluster, servers[3], STOP_POWER);
    servers[3]->fate = fate;
    judge_review(cluster);
}

Test(history_judge, departed_counts_and_needs_remedy) {
    misreport_crash_as(FATE_DEPARTED);
    finish_with(1U << FINDING_DEPARTED_COUNTS | 1U << FINDING_NEEDS_REMEDY);
}

Test(history_judge, foreign_member) {
    misreport_crash_as(FATE_FOREIGN);
    finish_with(1U << FINDING_FOREIGN_MEMBER | 1U << FINDING_NEEDS_REMEDY);
}

Test(history_judge, replaced_kept) {
    misreport_crash_as(FATE_REPLACED);
    finish_with(1U << FINDING_REPLACED_KEPT);
}

Test(history_judge, owner_dropped) {
    found(&cache);
    act_crash(cluster, servers[3], STOP_POWER);
    judge_review(cluster);
    act_evict_dead(cluster, servers[0]);
    judge_review(cluster);
    finish_with(1U << FINDING_OWNER_DROPPED);
}

Test(history_judge, cache_stuck) {
    found(&cache);
    cluster->shape.forgets_dead = true;
    act_retire(cluster, servers[3], STOP_POWER);
    judge_review(cluster);
    finish_with(1U << FINDING_CACHE_STUCK);
}

Test(history_judge, remedy_fails) {
    found(&cache);
    cr_assert_eq(henge_node_set_serving(machine_node(&servers[1]->machine), false), HENGE_OK);
    cluster_wait(cluster, 5);
    judge_repair(cluster);
    finish_with(1U << FINDING_REMEDY_FAILS);
}

Test(history_judge, growth) {
    struct henge_config config;
    cluster_configure(&cache, &config);
    cr_assert_eq(henge_config_set(&config, "dead_shown_s", "86400", NULL, 0), HENGE_OK);
    found_with(&cache, &config);
    act_retire(cluster, servers[3], STOP_LEAVE);
    judge_growth(cluster);
    finish_with(1U << FINDING_GROWTH);
}
