/* An engine's database that has gone back in time, is another one, or is missing, while henge's own
 * files are current (docs/internals/disks.md). Whole nodes in simulated time. */
#include "base/hash.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>

enum { HOST = 2, REACHED = 100 };
enum { OWN_ID = 1, OTHER_ID, THIRD_ID };

/* For the following starts of any host. */
static void use_database(uint64_t id, uint64_t version) {
    stores_options.data_id = id;
    stores_options.data_version = version;
}

/* HOST runs, and has just reported REACHED. */
static void form_with_version(void) {
    init();
    set_removal_delay(LONG_DELAY);
    use_database(OWN_ID, 1);
    form(3);
    henge_transfers_committed(stores[HOST][0].transfers, REACHED);
}

TestSuite(data_version, .timeout = STORES_LIMIT_S, .init = form_with_version, .fini = stores_end);

/* Returns a hash of the files of HOST's store. */
static uint64_t hash_files(void) {
    static const char *const extensions[] = {"", ".rings", ".counter"};
    static char bytes[1 << 16];
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof(extensions) / sizeof(*extensions); i++) {
        char path[256];
        (void)snprintf(path, sizeof(path), "%s%s", stores_state_file(HOST), extensions[i]);
        FILE *file = fopen(path, "re");
        cr_assert_not_null(file);
        hash = hash64_pair(hash, hash64(bytes, fread(bytes, 1, sizeof(bytes), file)));
        cr_assert_eq(fclose(file), 0);
    }
    return hash;
}

static void join_without_store(void) {
    cr_assert_eq(host_start(HOST), HENGE_OK);
    cr_assert_eq(host_join(HOST, 0, HOSTS_WAIT_MS), HENGE_OK);
}

static void expect_refusal(const char *cause) {
    struct henge_transfers *transfers;
    const uint64_t files = hash_files();
    join_without_store();
    cr_assert_eq(henge_transfers_create(hosts[HOST].node, &stores_options, &transfers),
                 HENGE_CONFLICT);
    run(SECOND);
    cr_expect(has_cause(HOST, "transfers_refused", cause));
    const struct henge_condition_state *state = condition_of(hosts[HOST].node, "transfers_refused");
    cr_expect(state != nullptr && strstr(state->remedy, "ones back"), "the remedy is not cut off");
    host_stop(HOST);
    cr_expect_eq(hash_files(), files);
}

static void expect_refused(uint64_t version) {
    use_database(OWN_ID, version);
    expect_refusal("from version 100 to");
}

static void expect_accepted(uint64_t version) {
    use_database(OWN_ID, version);
    expect_admitted_with_data(HOST);
}

Test(data_version, older_data_is_refused_until_the_newer_is_back) {
    henge_transfers_committed(stores[HOST][0].transfers, REACHED - 1); /* from a slower thread */
    stores_stop(HOST);
    expect_refused(REACHED - 1);
    expect_refused(1);
    run(10 * SECOND);
    cr_expect_eq(henge_transfers_waits_for(stores[0][0].transfers, nullptr, 0), 1,
                 "it has kept its place");

    stores_stop(1); /* so only the witness can make its copy complete */
    expect_accepted(REACHED);
}

Test(data_version, it_is_saved_while_the_member_runs) {
    run(12 * SECOND);
    crash(HOST);
    expect_refused(REACHED - 1);
}

Test(data_version, it_survives_a_run_without_commits) {
    stores_stop(HOST);
    expect_accepted(REACHED);
    stores_stop(HOST);
    expect_refused(REACHED - 1);
}

/* An engine that was killed may find commits that are only in the page cache. */
Test(data_version, the_one_at_the_start_is_not_taken_as_durable) {
    stores_stop(HOST);
    expect_accepted(REACHED + 1);
    crash(HOST);
    expect_accepted(REACHED);
}

/* The crash comes before the first poll. */
Test(data_version, a_start_that_begins_a_new_numbering_forgets_it) {
    enum { EMPTY, RESTORED, NO_NUMBER, NO_QUORUM_WRITES, WAYS };
    const struct henge_transfers_options usual = stores_options;
    for (int way = 0; way < WAYS; way++) {
        henge_transfers_committed(stores[HOST][0].transfers, REACHED);
        stores_stop(HOST);
        stores_options.is_empty = way == EMPTY;
        stores_options.is_restored = way == RESTORED;
        use_database(way == NO_NUMBER ? 0 : OWN_ID, way == NO_NUMBER ? 0 : 1);
        stores_options.has_quorum_writes = way != NO_QUORUM_WRITES;
        start_with_disk(HOST, 0);
        crash(HOST);
        stores_options = usual;
        stores_options.data_version = 2;
        start_with_disk(HOST, 0);
    }
}

Test(data_version, such_a_start_fails_if_it_cannot_forget) {
    struct henge_transfers *transfers;
    struct rlimit limit;
    stores_stop(HOST);
    join_without_store();
    stores_options.is_restored = true;
    cr_assert(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, limit.rlim_max}), 0);
    const enum henge_status status =
        henge_transfers_create(hosts[HOST].node, &stores_options, &transfers);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    cr_expect_eq(status, HENGE_SYSTEM);
}

Test(data_version, one_needs_an_id_and_the_reverse) {
    struct henge_transfers *transfers;
    stores_stop(HOST);
    join_without_store();
    for (uint64_t id = 0; id <= 1; id++) {
        use_database(id, 1 - id);
        cr_expect_eq(henge_transfers_create(hosts[HOST].node, &stores_options, &transfers),
                     HENGE_INVALID);
    }
}

/* --- Another database --- */

static void expect_foreign(uint64_t id) {
    use_database(id, UINT64_C(2) * REACHED);
    expect_refusal("not the one that it last ran with");
}

Test(data_version, another_database_is_refused_although_it_is_newer) {
    crash(HOST);
    expect_foreign(OTHER_ID);
    expect_accepted(REACHED);
}

Test(data_version, a_restored_database_takes_the_files_over) {
    stores_stop(HOST);
    use_database(OTHER_ID, 1);
    stores_options.is_restored = true;
    start_with_disk(HOST, 0);
    stores_options.is_restored = false;
    run(SECOND);
    crash(HOST);
    expect_foreign(OWN_ID);
    use_database(OTHER_ID, 1);
    expect_admitted_with_data(HOST);
}

static void forget_id(int host) {
    use_database(0, 0);
    restart(host, 0);
    run(5 * SECOND);
}

Test(data_version, files_without_an_id_adopt_the_first) {
    forget_id(HOST);
    use_database(OTHER_ID, 1);
    restart(HOST, 0);
    run(SECOND);
    crash(HOST);
    expect_foreign(OWN_ID);
}

/* --- A start without the database --- */

/* With a second member down, it cannot be refilled. */
static void run_empty(uint64_t id) {
    use_database(id, 1);
    start_empty(HOST, 0);
    run(15 * SECOND);
    henge_transfers_committed(stores[HOST][0].transfers, UINT64_C(2) * REACHED);
    cr_assert_eq(state_of(HOST), HENGE_TRANSFERS_CHECKING);
    stores_stop(HOST);
}

Test(data_version, the_real_database_keeps_its_standing) {
    stores_stop(HOST);
    stores_stop(1);
    use_database(OTHER_ID, 1);
    start_empty(HOST, 0);
    crash(HOST); /* before the first poll */
    run_empty(OTHER_ID);
    run_empty(THIRD_ID);
    expect_foreign(OTHER_ID);
    expect_refused(REACHED - 1);
    expect_accepted(REACHED);

    restart(HOST, 0); /* the files are put back only once */
    run(30 * SECOND);
    cr_expect_eq(state_of(HOST), HENGE_TRANSFERS_COMPLETE);
}

Test(data_version, so_does_one_whose_files_have_no_id) {
    forget_id(HOST);
    stores_stop(HOST);
    stores_stop(1);
    run_empty(OTHER_ID);
    use_database(OTHER_ID,
                 UINT64_C(2) * REACHED); /* partly filled, and not to be taken for the real one */
    start_with_disk(HOST, 0);
    run(15 * SECOND);
    cr_expect_eq(state_of(HOST), HENGE_TRANSFERS_CHECKING);
    stores_stop(HOST);
    stores_reset_counts();
    expect_accepted(1);
}

static void replace_database(void) {
    stores_stop(HOST);
    use_database(OTHER_ID, 1);
    start_empty(HOST, 0);
    run(30 * SECOND);
    cr_assert_eq(state_of(HOST), HENGE_TRANSFERS_COMPLETE);
    stores_stop(HOST);
}

Test(data_version, a_replaced_database_returns_as_a_retired_disk) {
    replace_database();
    use_database(OWN_ID, REACHED);
    start_with_disk(HOST, 0);
    run(30 * SECOND);
    cr_expect_eq(state_of(HOST), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(stores[HOST][0].discards, 1);
}

Test(data_version, its_successor_keeps_its_standing_too) {
    replace_database();
    stores_stop(1);
    use_database(OWN_ID, REACHED);
    start_with_disk(HOST, 0);
    run(15 * SECOND);
    cr_expect_eq(state_of(HOST), HENGE_TRANSFERS_CHECKING);
    stores_stop(HOST);
    run_empty(THIRD_ID);
    use_database(OTHER_ID, 1);
    expect_admitted_with_data(HOST);
}
