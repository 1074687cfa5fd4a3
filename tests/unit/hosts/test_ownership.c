/* ring.policy = storage, through the public API and in simulated time: who keeps keys through
 * crashes, partitions and restarts. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECOND UINT64_C(1000)
#define DELAY (60 * SECOND)
#define DEATH (40 * SECOND)

static int count;
static unsigned far_side; /* a bit for each host beyond the partition */
static char directory[] = "/tmp/henge-ownership-XXXXXX";

static bool passes(struct host_datagram *datagram) {
    return (far_side >> datagram->from & 1) == (far_side >> datagram->to & 1);
}

static int route(int from, int to) {
    return (far_side >> from & 1) == (far_side >> to & 1) ? to : HOSTS_MAX - 1; /* never started */
}

static void init(void) {
    hosts_begin(1);
    hosts_tap = passes;
    hosts_stream_route = route;
    cr_assert_not_null(mkdtemp(directory));
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_STORAGE;
        hosts[i].config.ring_removal_delay_ms = DELAY;
    }
}

static int remove_file(const char *path, const struct stat *status, int type, struct FTW *walk) {
    (void)status, (void)type, (void)walk;
    return remove(path);
}

static void fini(void) {
    hosts_end();
    (void)nftw(directory, remove_file, 4, FTW_DEPTH | FTW_PHYS);
}

TestSuite(ownership, .init = init, .fini = fini, .timeout = 240);

static bool is_running(int host) {
    return hosts[host].runtime != NULL;
}

static bool has(int host, const char *condition) {
    return henge_condition_is_active(hosts[host].node, condition);
}

/* A bit for each host in this host's current ring. */
static unsigned ring_of(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    unsigned members = 0;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    for (int i = 0; i < count; i++) {
        members |= (unsigned)(henge_ring_slot_of(ring, hosts[i].config.name) != HENGE_NO_SLOT) << i;
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return members;
}

static unsigned all(void) {
    return (1U << count) - 1;
}

static void expect_rings(unsigned observers, unsigned members) {
    for (int i = 0; i < count; i++) {
        if (is_running(i) && (observers >> i & 1) != 0) {
            cr_assert_eq(ring_of(i), members, "h%d has %#x instead of %#x at %llu ms", i,
                         ring_of(i), members, (unsigned long long)hosts_now_ms());
        }
    }
}

static void run_unchanged(uint64_t ms, unsigned observers, unsigned members) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += SECOND / 2) {
        expect_rings(observers, members);
        hosts_run(SECOND / 2);
    }
}

static void boot(int host, int seed) {
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(seed == host || host_join(host, seed, HOSTS_WAIT_MS) == HENGE_OK);
}

static void set(int host, const char *key, const char *value) {
    cr_assert_eq(henge_config_set(&hosts[host].config, key, value, NULL, 0), HENGE_OK);
}

static void use_data_dirs(void) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        set(i, "data_dir", directory);
    }
}

/* Host i is in zone i % zones. */
static void form(int members, int zones) {
    for (count = 0; count < members; count++) {
        snprintf(hosts[count].config.zone, HENGE_LABEL_BYTES, "z%d", count % zones);
        boot(count, 0);
    }
    hosts_run(30 * SECOND);
    expect_rings(all(), all());
}

static void crash(unsigned members) {
    for (int i = 0; i < count; i++) {
        if ((members >> i & 1) != 0) {
            host_stop(i);
        }
    }
}

static void expect_withheld(int host, const char *reason) {
    struct henge_condition_state conditions[16] = {{.size_bytes = sizeof(conditions[0])}};
    size_t total, i = 0;
    cr_assert_eq(henge_conditions_get(hosts[host].node, conditions, 16, &total), HENGE_OK);
    while (i < total && strcmp(conditions[i].name, "removals_withheld") != 0) {
        i++;
    }
    cr_assert_lt(i, total);
    cr_assert_not_null(strstr(conditions[i].cause, reason), "%s", conditions[i].cause);
    cr_assert_not_null(strstr(conditions[i].remedy, "henge evict --dead"));
}

Test(ownership, members_that_fail_together_are_removed_in_one_ring) {
    form(12, 3);
    crash(0x030);
    const uint64_t version = host_stats(0).ring_version;
    run_unchanged(DELAY, all(), all());
    hosts_run(DEATH);
    expect_rings(all(), all() & ~0x030U);
    cr_assert_eq(host_stats(0).ring_version, version + 1);
    cr_assert_not(has(0, "removals_withheld"));
    boot(4, 0);
    hosts_run(5 * SECOND);
    expect_rings(all(), all() & ~0x020U);
}

Test(ownership, a_minority_removes_no_member) {
    form(9, 3);
    far_side = 0x003;
    run_unchanged(4 * DELAY, far_side, all());
    expect_rings(~far_side, all() & ~far_side);
    expect_withheld(0, "no majority");
    host_stop(8);
    far_side = 0;
    hosts_run(5 * SECOND);
    expect_rings(all(), all());
}

Test(ownership, the_delay_starts_again_when_an_outage_ends) {
    form(9, 1);
    crash(0x1c0);
    run_unchanged(3 * DELAY, all(), all());
    expect_withheld(0, "over a quarter");
    boot(6, 0);
    run_unchanged(DELAY - 2 * SECOND, all(), all());
    hosts_run(10 * SECOND);
    expect_rings(all(), 0x07f);
}

Test(ownership, the_delay_starts_again_when_a_majority_returns) {
    form(6, 1);
    host_stop(5);
    hosts_run(DELAY / 2);
    far_side = 0x003;
    hosts_run(12 * SECOND);
    far_side = 0;
    run_unchanged(DELAY - 2 * SECOND, all(), all());
    hosts_run(20 * SECOND);
    expect_rings(all(), 0x01f);
}

Test(ownership, a_node_that_rejoins_removes_no_member_on_old_evidence) {
    form(6, 1);
    host_stop(5);
    hosts_run(DEATH);
    cr_assert_eq(henge_node_leave(hosts[4].node, HOSTS_WAIT_MS), HENGE_OK);
    hosts_run(2 * DELAY);
    far_side = 0x010;
    (void)host_join(4, 0, 2 * SECOND);
    cr_assert_eq(ring_of(4), all());
}

Test(ownership, a_zone_that_fails_slowly_keeps_enough_members) {
    form(15, 3);
    for (int i = 2; i <= 8; i += 3) {
        host_stop(i);
        hosts_run(DEATH + DELAY);
        for (int other = 0; other <= 1; other++) { /* the bound survives restarts */
            host_stop(other);
            boot(other, 3);
        }
    }
    run_unchanged(2 * DELAY, all(), all() & ~0x024U);
    expect_withheld(0, "twice its share: h8");
    cr_assert_eq(henge_node_evict(hosts[0].node, "h8"), HENGE_OK);
    hosts_run(5 * SECOND);
    expect_rings(all(), all() & ~0x124U);
    cr_assert_not(has(0, "removals_withheld"));
}

Test(ownership, a_replacement_lifts_the_bound) {
    form(12, 3);
    crash(0x024);
    hosts_run(DEATH + DELAY);
    cr_assert_eq(__builtin_popcount(ring_of(0)), 11);
    set(count, "zone", "z2");
    boot(count++, 0);
    hosts_run(20 * SECOND);
    expect_rings(all(), all() & ~0x024U);
}

Test(ownership, replaced_owners_are_no_outage_however_quickly_they_follow_each_other) {
    form(4, 1);
    for (int old = 0; old < 4; old++) {
        set(count, "zone", "z0");
        boot(count++, old);
        hosts_run(2 * SECOND);
        host_stop(old);
        hosts_run(30 * SECOND);
    }
    hosts_run(DEATH + 2 * DELAY);
    expect_rings(all(), 0xf0);
}

Test(ownership, a_member_of_another_role_replaces_no_owner) {
    form(12, 3);
    crash(0x024);
    hosts_run(DEATH + DELAY);
    const unsigned ring = ring_of(0);
    set(count, "role", "web");
    set(count, "zone", "z2");
    boot(count++, 0);
    hosts_run(DEATH + DELAY);
    cr_assert_eq(ring_of(0), ring | 1U << 12);
    cr_assert(has(0, "removals_withheld"));
}

Test(ownership, a_role_keeps_enough_owners) {
    for (int i = 0; i < 3; i++) {
        set(i, "role", "index");
    }
    form(9, 1);
    host_stop(1);
    run_unchanged(DEATH + 2 * DELAY, all(), all());
    expect_withheld(0, "fewer owners");
}

Test(ownership, a_dead_router_is_not_kept) {
    form(4, 1);
    const uint64_t without_router = host_stats(0).ring_fingerprint;
    hosts[4].config.weight = 0;
    boot(4, 0);
    hosts_run(5 * SECOND);
    cr_assert_neq(host_stats(0).ring_fingerprint, without_router);
    host_stop(4);
    hosts_run(DEATH);
    cr_assert_eq(host_stats(0).ring_fingerprint, without_router);
}

Test(ownership, the_dead_outlive_tombstones_and_rolling_restarts, .timeout = 600) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.tombstone_hours = 1;
    }
    form(6, 3);
    crash(0x024);
    hosts_run(4000 * SECOND);
    for (int i = 0; i < count; i += i % 3 == 1 ? 2 : 1) {
        host_stop(i);
        boot(i, i == 0 ? 1 : 0);
        hosts_run(SECOND);
        run_unchanged(3 * SECOND, all(), all());
    }
    run_unchanged(2 * DELAY, all(), all());
}

Test(ownership, a_cluster_restarts_with_its_ring) {
    use_data_dirs();
    form(6, 3);
    crash(all());
    for (int i = 0; i < count; i++) {
        boot(i, 0);
        run_unchanged(5 * SECOND, all(), all());
        cr_assert_eq(has(i, "members_down"), i < count - 1);
        run_unchanged(15 * SECOND, all(), all());
        cr_assert_eq(henge_node_has_majority(hosts[0].node), i >= 3);
    }
    run_unchanged(2 * DELAY, all(), all());
    cr_assert_not(has(0, "members_down"));
}

Test(ownership, a_restart_with_saved_owners_disturbs_no_member) {
    use_data_dirs();
    form(6, 3);
    for (int restart = 0; restart < 2; restart++) {
        size_t down;
        host_stop(2);
        cr_assert_eq(host_start(2), HENGE_OK);
        cr_assert_eq(henge_node_maintain(hosts[2].node), HENGE_OK);
        cr_assert_eq(henge_down_members_get(hosts[2].node, NULL, 0, &down), HENGE_OK);
        cr_assert_eq(down, 0);
        cr_assert_eq(host_join(2, 0, HOSTS_WAIT_MS), HENGE_OK);
    }
    cr_assert(henge_node_has_majority(hosts[2].node));
    run_unchanged(DELAY, all(), all());
    for (int i = 0; i < count; i++) {
        cr_assert_eq(henge_node_absences(hosts[i].node), 0);
        cr_assert_eq(host_stats(i).refutations, 0);
    }
}

Test(ownership, one_saved_list_restores_the_dead_to_a_blank_cluster) {
    set(1, "data_dir", directory);
    form(6, 3);
    hosts_run(DELAY);
    crash(all());
    boot(0, 0);
    boot(3, 0);
    boot(4, 0);
    hosts_run(2 * DELAY);
    boot(1, 0);
    hosts_run(15 * SECOND);
    expect_rings(all(), all());
}

Test(ownership, an_old_data_dir_does_not_bring_back_departed_members) {
    use_data_dirs();
    form(8, 1);
    host_stop(1);
    for (int i = 4; i < count; i++) {
        cr_assert_eq(henge_node_leave(hosts[i].node, HOSTS_WAIT_MS), HENGE_OK);
        host_stop(i);
        hosts_run(10 * SECOND);
    }
    hosts_run(2 * DELAY);
    for (int i = 0; i < 4; i += 1 + (i == 0)) { /* this loses the tombstones */
        host_stop(i);
        boot(i, i == 0 ? 2 : 0);
        hosts_run(5 * SECOND);
    }
    boot(1, 0);
    hosts_run(SECOND);
    run_unchanged(DELAY, 0x00d, 0x00f);
    expect_rings(all(), 0x00f);
    cr_assert(henge_node_has_majority(hosts[1].node));
}

Test(ownership, newer_files_prevail_when_the_whole_cluster_restarts) {
    use_data_dirs();
    form(8, 1);
    hosts_run(DELAY);
    cr_assert_eq(henge_node_maintain(hosts[1].node), HENGE_OK);
    host_stop(1);
    hosts_run(DEATH);
    cr_assert_eq(henge_node_leave(hosts[7].node, HOSTS_WAIT_MS), HENGE_OK);
    hosts_run(5 * SECOND);
    crash(all());
    boot(1, 1);
    for (int i = 0; i < 5; i += 1 + (i == 0)) {
        boot(i, 1);
    }
    hosts_run(10 * SECOND);
    run_unchanged(DELAY / 2, all(), 0x07f);
}

Test(ownership, an_eviction_survives_a_second_power_failure) {
    use_data_dirs();
    form(8, 1);
    hosts_run(DELAY);
    crash(all());
    for (int i = 0; i < 6; i++) {
        boot(i, 0);
    }
    cr_assert_eq(henge_node_evict(hosts[0].node, "h6"), HENGE_OK);
    hosts_run(DELAY / 2);
    crash(all());
    boot(7, 7);
    for (int i = 0; i < 6; i++) {
        boot(i, 7);
    }
    hosts_run(10 * SECOND);
    expect_rings(all(), 0x0bf);
}

Test(ownership, a_late_member_undoes_no_removal_or_eviction) {
    use_data_dirs();
    form(10, 1);
    for (int i = 8; i < count; i++) {
        host_stop(i);
        boot(i, 0);
    }
    hosts_run(5 * SECOND);
    crash(all() & ~0x080U);
    hosts_run(5 * DEATH); /* so the last member saves the others as dead */
    host_stop(7);
    for (int i = 0; i < 7; i++) {
        boot(i, 0);
    }
    cr_assert_eq(henge_node_evict(hosts[0].node, "h9"), HENGE_OK);
    hosts_run(2 * DELAY);
    expect_rings(all(), 0x07f);
    boot(7, 0);
    hosts_run(5 * SECOND);
    run_unchanged(DELAY / 2, all(), 0x0ff);
}

Test(ownership, a_late_member_erases_no_newcomer) {
    use_data_dirs();
    form(8, 1);
    hosts_run(DELAY);
    crash(0x007);
    hosts_run(DEATH); /* so the lists of the others have a later date */
    crash(0x0f8);
    for (int i = 0; i < 3; i++) {
        boot(i, 0);
    }
    boot(count++, 0);
    hosts_run(5 * SECOND);
    host_stop(8);
    hosts_run(DEATH);
    boot(7, 0);
    run_unchanged(DELAY, 0x007, all());
    expect_rings(all(), all());
}

Test(ownership, a_new_cluster_keeps_its_dead_when_it_joins_an_older_one) {
    form(6, 1);
    hosts_run(DELAY);
    for (; count < 10; count++) {
        boot(count, 6);
    }
    hosts_run(2 * SECOND);
    host_stop(9);
    hosts_run(DEATH);
    cr_assert_eq(host_join(6, 0, HOSTS_WAIT_MS), HENGE_OK);
    hosts_run(10 * SECOND);
    expect_rings(all(), all());
}

Test(ownership, a_member_that_joined_a_minority_and_died_is_kept) {
    form(7, 1);
    hosts_run(DELAY);
    far_side = 0x0e0;
    hosts_run(DEATH);
    boot(count++, 6);
    hosts_run(5 * SECOND);
    host_stop(7);
    hosts_run(DEATH / 4);
    far_side = 0;
    run_unchanged(DELAY / 3, 0x060, all());
    expect_rings(all(), all());
}

Test(ownership, routers_that_start_first_take_no_votes_from_the_owners) {
    use_data_dirs();
    form(7, 1);
    hosts_run(DELAY);
    crash(all());
    for (int i = 7; i < 9; i++) {
        hosts[i].config.weight = 0;
        boot(i, 7);
    }
    hosts_run(30 * SECOND);
    for (int i = 0; i < 4; i++) {
        cr_assert_not(henge_node_has_majority(hosts[7].node) && i > 0);
        boot(i, 7);
        hosts_run(4 * SECOND);
    }
    for (int i = 0; i < 9; i++) {
        cr_assert(!is_running(i) || henge_node_has_majority(hosts[i].node), "h%d", i);
    }
    expect_rings(0x18f, all());
}

Test(ownership, restarts_give_a_minority_no_majority) {
    use_data_dirs();
    form(6, 1);
    far_side = 0x078;
    hosts_run(DEATH);
    boot(count++, 3);
    for (int i = 3; i < count; i++) {
        hosts_run(10 * SECOND);
        host_stop(i);
        boot(i, i == 3 ? 4 : 3);
        for (int tick = 0; tick < 30; tick++) {
            hosts_run(SECOND / 10);
            cr_assert_not(henge_node_has_majority(hosts[i].node), "h%d", i);
        }
    }
}

Test(ownership, a_full_table_keeps_its_dead_owners) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.members_max = 8;
    }
    form(8, 1);
    crash(0x0e0);
    hosts_run(DEATH);
    host_stop(2);
    boot(2, 0);
    hosts_run(2 * SECOND);
    expect_rings(all(), all());
}

Test(ownership, a_restarted_node_learns_of_a_leave_that_it_missed) {
    use_data_dirs();
    form(5, 1);
    host_stop(1);
    cr_assert_eq(henge_node_leave(hosts[4].node, HOSTS_WAIT_MS), HENGE_OK);
    host_stop(4);
    boot(1, 0);
    hosts_run(3 * SECOND);
    expect_rings(all(), 0x00f);
}

Test(ownership, a_damaged_file_is_set_aside) {
    use_data_dirs();
    form(3, 1);
    host_stop(1);
    char path[128];
    snprintf(path, sizeof(path), "%s/h1.owners", directory);
    FILE *file = fopen(path, "r+");
    cr_assert(file != NULL && fseek(file, -9, SEEK_END) == 0 && fputs("ffffffff", file) >= 0);
    cr_assert_eq(fclose(file), 0);
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_assert_eq(ring_of(1), 0x002);
    snprintf(path, sizeof(path), "%s/h1.owners.unused", directory);
    cr_assert_eq(access(path, F_OK), 0);
}

Test(ownership, a_node_that_has_left_forgets_the_ring) {
    use_data_dirs();
    form(3, 1);
    cr_assert_eq(henge_node_leave(hosts[1].node, HOSTS_WAIT_MS), HENGE_OK);
    host_stop(1);
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_assert_eq(ring_of(1), 0x002);
}

Test(ownership, a_reload_adopts_the_policy_without_moving_keys) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_CACHE;
        hosts[i].config.ring_removal_delay_ms = 0;
    }
    form(6, 1);
    host_stop(5);
    hosts_run(DEATH);
    for (int i = 0; i < 5; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_STORAGE;
        cr_assert_eq(henge_node_reconfigure(hosts[i].node, &hosts[i].config, NULL, 0), HENGE_OK);
        run_unchanged(10 * SECOND, all(), 0x01f);
        cr_assert(i == 4 || has(4, "settings_differ"));
    }
    host_stop(4);
    run_unchanged(300 * SECOND, all(), 0x01f);
    cr_assert_not(has(0, "settings_differ"));
}
