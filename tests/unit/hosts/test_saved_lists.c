/* What a restart from a data_dir does to the list of owners (docs/internals/majority.md), in
 * simulated time. CMakeLists.txt names the mutants that these cases catch. */
#include "base/hash.h"
#include "core/storage/owners_file.h"
#include "tests/unit/hosts/operator.h"
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { PATH_BYTES = 160 };

static void init(void) {
    operator_begin();
    use_data_dirs();
}

TestSuite(saved_lists, .init = init, .fini = operator_end, .timeout = 240);

static void use_storage_policy(void) {
    configure(~0U, "ring.policy", "storage");
}

static void write_part(int host, const char *suffix, const uint8_t *bytes, size_t size) {
    FILE *file = fopen(path_of(host, suffix), "w");
    cr_assert_not_null(file);
    fprintf(file, "# henge owners\nhash = %016" PRIx64 "\nowners = ", hash64(bytes, size));
    for (size_t i = 0; i < size; i++) {
        fprintf(file, "%02x", bytes[i]);
    }
    cr_assert(fputs("\n", file) >= 0 && fclose(file) == 0);
}

/* Rewrites the list of a stopped host as 0.7.0 saves it: NAME.owners and NAME.votes. Without the
 * latter, that is also what 0.6.0 saves, whose hosts date their cluster a little differently. */
static void split_list(int host) {
    enum { BEFORE_HASH = 16, FOUNDING_MS = 600000 };
    static uint8_t bytes[1 << 12];
    const struct henge_config *config = &hosts[host].config;
    const struct data_file file = {
        .directory = config->data_dir, .name = config->name, .suffix = "owners"};
    struct saved_owners *saved;
    struct memory memory;
    bool has_votes;
    memory_init(&memory, NULL);
    cr_assert(owners_file_read(&memory, &file, &saved, &has_votes) == HENGE_OK && has_votes);
    const uint8_t *votes = saved->bytes + saved->ring_size;
    const size_t rest = saved->size - saved->ring_size - BEFORE_HASH;
    if (saved->ring_size > 0) {
        struct bytes_reader version = bytes_reader_of(votes + BEFORE_HASH + 1, rest - 1);
        struct bytes_writer dates = bytes_writer_of(saved->bytes + 8, 16);
        const uint64_t lineage = bytes_get_u64(&version);
        bytes_put_u64(&dates, bytes_get_u64(&version));
        bytes_put_u64(&dates, lineage + FOUNDING_MS + 100U * (uint64_t)host);
    }
    struct bytes_writer writer = bytes_writer_of(bytes, sizeof(bytes));
    bytes_put(&writer, votes, BEFORE_HASH);
    bytes_put_u64(&writer, hash64(saved->bytes, saved->ring_size));
    bytes_put(&writer, votes + BEFORE_HASH, rest);
    write_part(host, "owners", saved->bytes, saved->ring_size);
    write_part(host, "votes", bytes, bytes_written(&writer));
    saved_owners_destroy(&memory, saved);
}

static void remove_votes(int host) {
    split_list(host);
    cr_assert_eq(remove(path_of(host, "votes")), 0);
}

/* Two of five owners gain four more. */
static void grow_minority(void) {
    form(HOSTS(0, 4));
    crash(HOSTS(2, 4));
    settle();
    start(HOSTS(5, 8), 0);
    settle();
}

static void restart_minority(void) {
    const unsigned minority = running();
    cr_assert_eq(with_majority(), 0);
    crash(minority);
    restart(minority, 0);
    settle();
    cr_assert_eq(with_majority(), 0);
    expect_missing(minority, HOSTS(2, 4));
}

Test(saved_lists, newcomers_gain_no_votes_by_restarting) {
    grow_minority();
    restart_minority();
}

Test(saved_lists, storage_servers_gain_no_votes_by_restarting) {
    use_storage_policy();
    grow_minority();
    restart_minority();
}

static void upgrade_minority(void) {
    grow_minority();
    const unsigned minority = running();
    crash(minority);
    for (int host = 0; host < HOSTS_MAX; host++) {
        if ((minority & HOST(host)) != 0) {
            split_list(host);
        }
    }
    restart(minority, 0);
    settle();
    restart_minority();
    cr_assert_neq(access(path_of(0, "votes"), F_OK), 0);
}

Test(saved_lists, separate_votes_of_a_cache_are_converted) {
    upgrade_minority();
}

Test(saved_lists, separate_votes_of_a_storage_server_are_converted) {
    use_storage_policy();
    upgrade_minority();
}

/* h0 has missed a leave, and then the whole cluster is upgraded. */
Test(saved_lists, lists_without_votes_are_ranked_by_their_dates) {
    use_storage_policy();
    form(HOSTS(0, 4));
    run(15 * MINUTE);
    crash(HOST(0));
    settle();
    leave(HOST(4));
    run(5 * MINUTE);
    crash(running());
    for (int host = 0; host <= 3; host++) {
        remove_votes(host);
    }
    start(HOSTS(0, 3), 0);
    settle();
    expect_missing(running(), 0);
}

/* One of four owners gains three more. Long probe periods keep the day cheap. */
Test(saved_lists, a_grown_minority_has_no_majority_after_a_day) {
    configure(~0U, "probe.period_ms", "60s");
    form(HOST(0) | HOSTS(2, 4));
    crash(HOSTS(2, 4));
    settle();
    start(HOSTS(5, 7), 0);
    for (int hour = 0; hour < 25; hour++) {
        run(60 * MINUTE);
        cr_assert_eq(with_majority(), 0, "in hour %d", hour);
    }
    restart_minority();
}

Test(saved_lists, evicted_machines_that_meet_each_other_first_drop_no_owner) {
    use_storage_policy();
    form(HOSTS(0, 2));
    crash(HOSTS(1, 2));
    settle();
    cr_assert_eq(henge_node_evict(hosts[0].node, "h1"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    start(HOSTS(3, 8), 0);
    settle();
    crash(HOSTS(5, 8));
    settle();
    partition(HOSTS(1, 2));
    restart(HOSTS(1, 2), 1);
    settle();
    cr_assert_eq(with_majority(), HOSTS(1, 2));
    partition(0);
    run(3 * MINUTE);
    expect_missing(running(), HOSTS(5, 8));
    cr_assert_eq(with_majority(), 0);
}

static void move_to_another_cluster(void) {
    configure(HOSTS(0, 6), "label", "old");
    configure(HOSTS(7, 9), "label", "new");
    form(HOSTS(0, 6));
    form(HOSTS(7, 9));
    crash(HOSTS(0, 6));
    configure(HOST(0), "label", "new");
    restart(HOST(0), 7);
    settle();
    cr_assert_not(henge_condition_is_active(hosts[0].node, "rings_differ"));
    expect_missing(running(), 0);
    cr_assert_eq(with_majority(), running());
}

Test(saved_lists, a_storage_server_leaves_its_list_behind_when_it_moves) {
    use_storage_policy();
    move_to_another_cluster();
}

Test(saved_lists, a_cache_leaves_its_list_behind_when_it_moves) {
    move_to_another_cluster();
}

Test(saved_lists, a_new_label_keeps_the_list_of_the_accepted_one) {
    use_storage_policy();
    configure(~0U, "label", "old");
    grow_minority();
    const unsigned minority = running();
    crash(minority);
    configure(~0U, "label", "new");
    configure(~0U, "accept_label", "old");
    start(minority, 0);
    settle();
    expect_missing(minority, HOSTS(2, 4));
    cr_assert_eq(with_majority(), 0);
}

Test(saved_lists, a_list_without_an_age_yields_to_the_majority) {
    form(HOSTS(0, 3));
    crash(HOST(0));
    cr_assert_eq(remove(path_of(0, "owners")), 0);
    deploy_twice();
    restart(HOST(0), 9);
    settle();
    expect_missing(running(), 0);
    cr_assert_eq(with_majority(), running());
}

/* Stops the two survivors of five storage servers. */
static void stop_survivors(void) {
    use_storage_policy();
    form(HOSTS(0, 4));
    crash(HOSTS(2, 4));
    settle();
    crash(HOSTS(0, 1));
}

static void expect_owners_restored(void) {
    start(HOSTS(0, 1), 0);
    settle();
    expect_missing(running(), HOSTS(2, 4));
    cr_assert_eq(with_majority(), 0);
    start(HOST(2), 0);
    settle();
    cr_assert_eq(with_majority(), running());
}

Test(saved_lists, the_owners_are_restored_without_their_votes) {
    stop_survivors();
    for (int host = 0; host <= 1; host++) {
        remove_votes(host);
    }
    expect_owners_restored();
}

Test(saved_lists, damaged_votes_are_set_aside) {
    stop_survivors();
    for (int host = 0; host <= 1; host++) {
        split_list(host);
        FILE *file = fopen(path_of(host, "votes"), "r+");
        cr_assert(file != NULL && fseek(file, -9, SEEK_END) == 0 && fputs("ffffffff", file) >= 0);
        cr_assert_eq(fclose(file), 0);
    }
    expect_owners_restored();
    cr_assert_eq(access(path_of(0, "votes.unused"), F_OK), 0);
    cr_assert(has_logged(0, "h0.votes"));
}

Test(saved_lists, a_date_in_the_future_does_not_make_a_list_newer) {
    form(HOSTS(0, 4));
    crash(HOST(0));
    start(HOSTS(5, 6), 1);
    settle();
    crash(HOSTS(1, 2) | HOSTS(5, 6));
    run(2 * MINUTE);
    const unsigned missing = missing_on(3);
    hosts[0].clock_error_ms = -(int64_t)(10 * MINUTE);
    restart(HOST(0), 3);
    run(3 * MINUTE);
    expect_missing(running(), missing);
}

static void kept_path(int host, const char *suffix, char path_out[PATH_BYTES]) {
    snprintf(path_out, PATH_BYTES, "%s.kept", path_of(host, suffix));
}

/* A crash can leave a file as it is now. revert_file brings that back. */
static void keep_file(int host, const char *suffix) {
    char kept[PATH_BYTES];
    kept_path(host, suffix, kept);
    cr_assert_eq(henge_node_maintain(hosts[host].node), HENGE_OK);
    cr_assert_eq(link(path_of(host, suffix), kept), 0);
}

static void revert_file(int host, const char *suffix) {
    char kept[PATH_BYTES];
    kept_path(host, suffix, kept);
    cr_assert_eq(rename(kept, path_of(host, suffix)), 0);
}

Test(saved_lists, newer_votes_do_not_date_an_older_ring) {
    char newer_votes[PATH_BYTES];
    use_storage_policy();
    form(HOSTS(0, 4));
    keep_file(0, "owners");
    start(HOSTS(5, 6), 0);
    settle();
    crash(HOST(1));
    run(30 * SECOND);
    settle();
    crash(running());
    split_list(0);
    kept_path(0, "votes", newer_votes);
    cr_assert_eq(rename(path_of(0, "votes"), newer_votes), 0);
    revert_file(0, "owners");
    split_list(0);
    revert_file(0, "votes");
    start(HOSTS(0, 1), 0);
    run(3 * MINUTE);
    expect_missing(running(), HOSTS(2, 6));
}

Test(saved_lists, an_owner_that_older_votes_lack_is_a_newcomer) {
    form(HOSTS(0, 4));
    crash(HOSTS(2, 4));
    settle();
    keep_file(0, "owners");
    start(HOSTS(5, 8), 0);
    settle();
    const unsigned minority = running();
    crash(minority);
    revert_file(0, "owners");
    restart(minority, 0);
    settle();
    cr_assert_eq(with_majority(), 0);
}

/* h0 has saved the leave of h3 in its votes, but not yet in its members. */
Test(saved_lists, an_owner_that_newer_votes_lack_has_departed) {
    form(HOSTS(0, 3));
    remember_members(0);
    leave(HOST(3));
    run(SECOND);
    host_stop(0);
    settle();
    crash(HOSTS(1, 2));
    restart(HOSTS(1, 2), 1);
    settle();
    restart(HOST(0), 1);
    settle();
    expect_missing(running(), 0);
}

/* Saves the files every second, as a node with threads does. */
static void run_maintained(uint64_t ms) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += SECOND) {
        run(SECOND);
        for (int host = 0; host < HOSTS_MAX; host++) {
            cr_assert(hosts[host].node == NULL ||
                      henge_node_maintain(hosts[host].node) == HENGE_OK);
        }
    }
}

/* Unlike a crash in these tests, it saves nothing. */
static void power_off(int host) {
    keep_file(host, "owners");
    crash(HOST(host));
    revert_file(host, "owners");
}

/* h3 and h4 are evicted soon after h4 has joined, so all lists have changed at about one time. */
Test(saved_lists, a_power_failure_undoes_no_eviction) {
    use_storage_policy();
    form(HOSTS(0, 3));
    start(HOST(4), 0);
    run_maintained(2 * SECOND);
    power_off(3);
    power_off(4);
    run_maintained(15 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h4"), HENGE_OK);
    run_maintained(MINUTE);
    for (int host = 0; host <= 2; host++) {
        power_off(host);
    }
    start(HOSTS(0, 3), 0);
    settle();
    expect_missing(running(), 0);
}

/* The others have saved an earlier date than h0 has, but the same voters. */
Test(saved_lists, a_machine_that_survives_a_power_failure_takes_the_newer_list) {
    use_storage_policy();
    configure(~0U, "tombstone.hours", "1");
    start(HOSTS(0, 3), 0);
    run_maintained(4 * MINUTE);
    for (int host = 1; host <= 3; host++) {
        power_off(host);
    }
    run(40 * SECOND);
    partition(HOST(0));
    start(HOSTS(1, 3), 1);
    settle();
    deploy_twice();
    run(130 * MINUTE);
    partition(0);
    join(0, 9);
    settle();
    expect_missing(running(), 0);
    cr_assert_eq(with_majority(), running());
}
