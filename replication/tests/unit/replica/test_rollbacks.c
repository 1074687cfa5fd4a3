/* A storage that may have been rolled back: rule 10 of replication/tests/model/recovery/README.md.
 * CMakeLists.txt names the mutant that each case catches. */
#include "henge/scan.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/network/relay.h"
#include "replication/tests/unit/replica/members.h"
#include <string.h>

TestSuite(rollbacks, .init = replicas_begin, .fini = replicas_end);

/* All three own every key. The holder keeps the writes that the victim has lost. */
enum { PRIMARY, VICTIM, HOLDER, JOINER };
enum { KEYS = 60, MOMENT_MS = 100, CHECKPOINTS_MS = 8000 };

static uint32_t in_flight, found;

/* --- Operations --- */

static void note_result(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    found += result->existed;
    in_flight--;
}

static void submit(enum henge_operation_kind kind, uint32_t key) {
    in_flight++;
    submit_to(PRIMARY,
              (struct henge_operation){
                  .kind = kind, .key = &key, .key_bytes = sizeof(key), .done = note_result});
}

/* Returns how many of the keys existed. */
static uint32_t execute(enum henge_operation_kind kind, uint32_t first, uint32_t count) {
    found = 0;
    for (uint32_t key = first; key < first + count; key++) {
        submit(kind, key);
    }
    REPLICAS_AWAIT(in_flight == 0);
    return found;
}

/* --- Members --- */

static struct henge_shard *shard_of(uint32_t member) {
    return henge_replica_shard(replicas.members[member].replica, 0);
}

static struct table *table_of(uint32_t member) {
    return replicas.members[member].tables;
}

static bool is_verified(uint32_t member) {
    return continuity_is_verified(&shard_of(member)->continuity);
}

/* As if a read never ended. */
static void keep_unverified(uint32_t member) {
    shard_of(member)->continuity.verification = VERIFICATION_DRAINING;
    shard_of(member)->continuity.last_call = UINT64_MAX;
}

static void lose(uint32_t member, uint32_t first, uint32_t count) {
    for (uint32_t key = first; key < first + count; key++) {
        replicas_lose(member, &key, sizeof(key));
    }
}

/* Stores KEYS keys, and returns one whose primary is PRIMARY. */
static uint32_t form(void) {
    uint32_t key = 0;
    replicas.options.repair_interval_s = UINT32_MAX;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    (void)execute(HENGE_OP_PUT, 0, KEYS);
    replicas_run(CHECKPOINTS_MS);
    while (replicas_primary(&key, sizeof(key)) != PRIMARY) {
        key++;
    }
    cr_assert_lt(key, KEYS);
    return key;
}

static void stop_victim(void) {
    struct replica_member *victim = &replicas.members[VICTIM];
    victim->may_end = true;
    henge_replica_stop(victim->replica, 10000);
    REPLICAS_AWAIT(victim->status == HENGE_STOPPED);
    replicas_close(victim);
}

static void start_victim(void) {
    struct replica_member *victim = &replicas.members[VICTIM];
    cr_assert_eq(replicas_open(victim, 1), HENGE_OK, "%s", victim->reason);
    replicas_run(10);
}

/* Lets the primary and the victim answer what is in flight before the holder does. */
static void await_slow_holder(void) {
    found = 0;
    replicas.members[HOLDER].is_blocked = true;
    replicas_run(MOMENT_MS);
    replicas.members[HOLDER].is_blocked = false;
    REPLICAS_AWAIT(in_flight == 0);
}

/* --- As a primary --- */

Test(rollbacks, a_primary_finds_the_settled_writes_that_it_has_lost) {
    replicas.has_checksums = true;
    (void)form();
    (void)execute(HENGE_OP_PUT, KEYS, KEYS);
    replicas_run(CHECKPOINTS_MS);
    keep_unverified(VICTIM);
    lose(VICTIM, KEYS, KEYS);
    const uint64_t writes = replicas_stats(VICTIM).write_rounds;
    cr_expect_eq(execute(HENGE_OP_GET, 0, KEYS), KEYS);
    cr_expect_eq(replicas_stats(VICTIM).write_rounds, writes, "intact keys are not rewritten");
    cr_expect_eq(execute(HENGE_OP_GET, KEYS, KEYS), KEYS);
}

/* --- As a mere owner. The engines have no `discard`, so a get of a lost key reads a quorum. --- */

Test(rollbacks, a_read_waits_for_the_other_owner) {
    const uint32_t key = form();
    keep_unverified(VICTIM);
    lose(PRIMARY, key, 1);
    lose(VICTIM, key, 1);
    submit(HENGE_OP_GET, key);
    await_slow_holder();
    cr_expect_eq(found, 1);
}

Test(rollbacks, a_read_ignores_a_record_that_a_verified_quorum_lacks) {
    const uint32_t key = form();
    keep_unverified(VICTIM);
    lose(PRIMARY, key, 1);
    lose(HOLDER, key, 1);
    submit(HENGE_OP_GET, key);
    await_slow_holder();
    cr_expect_eq(found, 0);
}

Test(rollbacks, a_read_does_not_wait_for_an_owner_that_is_down) {
    const uint32_t key = form();
    keep_unverified(VICTIM);
    lose(PRIMARY, key, 1);
    replicas_close(&replicas.members[HOLDER]);
    cr_expect_eq(execute(HENGE_OP_GET, 0, KEYS), KEYS);
}

/* The two others are a healthy majority. */
Test(rollbacks, a_read_gives_up_on_an_owner_that_stalls) {
    const uint32_t key = form();
    keep_unverified(VICTIM);
    lose(PRIMARY, key, 1);
    table_of(HOLDER)->load_ms = 60000;
    found = 0;
    submit(HENGE_OP_GET, key);
    replicas_run(1000);
    cr_assert_eq(status_of(PRIMARY).down, 0);
    cr_expect(in_flight == 0 && found == 1);
}

static bool is_ready(uint32_t key) {
    const uint64_t hash = henge_ring_hash(&key, sizeof(key));
    struct henge_quorum quorum;
    cr_assert_eq(henge_quorum_begin(shard_of(PRIMARY)->view, hash, &quorum), HENGE_OK);
    return is_ready_for(shard_of(PRIMARY), &quorum, hash);
}

static void collect_only_the_victims_list(void) {
    keep_unverified(VICTIM);
    shard_of(HOLDER)->gap.is_list_complete = false;
    trust_forget(shard_of(PRIMARY));
    replicas_run(CHECKPOINTS_MS);
}

Test(rollbacks, a_list_counts_once_its_sender_is_verified) {
    const uint32_t key = form();
    collect_only_the_victims_list();
    cr_assert_not(is_ready(key));
    shard_of(VICTIM)->continuity.verification = VERIFICATION_DUE;
    REPLICAS_AWAIT(is_ready(key));
}

/* Its catch-up would otherwise have to compare all keys. */
Test(rollbacks, a_primary_is_ready_without_the_list_of_an_owner_that_has_crashed_too) {
    const uint32_t key = form();
    keep_unverified(HOLDER);
    collect_only_the_victims_list();
    cr_expect(is_ready(key));
}

static void note_page(void *context, const struct henge_page *page) {
    (void)context;
    cr_assert_eq(page->status, HENGE_OK);
    found += (uint32_t)page->count;
    in_flight--;
}

static void scan_key(uint32_t key) {
    const uint64_t hash = henge_ring_hash(&key, sizeof(key));
    const struct henge_scan scan = {
        .size_bytes = sizeof(scan), .hash = hash, .until_hash = hash + 1, .done = note_page};
    cr_assert_eq(henge_shard_scan(shard_of(PRIMARY), &scan), HENGE_OK);
    in_flight++;
    found = 0;
}

Test(rollbacks, a_scan_waits_for_the_other_owner) {
    const uint32_t key = form();
    collect_only_the_victims_list();
    lose(PRIMARY, key, 1);
    lose(VICTIM, key, 1);
    scan_key(key);
    await_slow_holder();
    cr_expect_eq(found, 1);
}

Test(rollbacks, a_scan_does_not_wait_for_an_owner_whose_storage_fails) {
    const uint32_t key = form();
    collect_only_the_victims_list();
    table_of(HOLDER)->fails_scans = true;
    scan_key(key);
    replicas_run(MOMENT_MS);
    cr_expect(in_flight == 0 && found == 1);
}

Test(rollbacks, a_joiner_copies_from_the_other_owner_too) {
    (void)form();
    keep_unverified(VICTIM);
    lose(PRIMARY, 0, KEYS);
    lose(VICTIM, 0, KEYS);
    cr_assert_eq(replicas_open(replicas_add(JOINER, 1), 1), HENGE_OK);
    REPLICAS_AWAIT(replicas_count(JOINER) > 0 && replicas_are_settled());
    const struct henge_shard *joiner = shard_of(JOINER);
    for (uint32_t key = 0; key < KEYS; key++) {
        const uint64_t hash = henge_ring_hash(&key, sizeof(key));
        cr_assert_eq(replicas_find(JOINER, &key, sizeof(key)) != NULL,
                     ring_has_owner(joiner->view, HENGE_RING_CURRENT, hash, joiner->self));
    }
}

Test(rollbacks, a_tombstone_stays_until_the_owner_has_it_again) {
    replicas.options.tombstone_age_s = 2;
    const uint32_t key = form();
    keep_unverified(VICTIM);
    (void)execute(HENGE_OP_DELETE, key, 1);
    replicas_run(MOMENT_MS);
    lose(VICTIM, key, 1);
    table_of(VICTIM)->is_full = true;
    replicas_run(4000);
    cr_assert_not_null(replicas_find(HOLDER, &key, sizeof(key)));
    table_of(VICTIM)->is_full = false;
    REPLICAS_AWAIT(replicas_find(HOLDER, &key, sizeof(key)) == NULL);
}

/* --- Verification --- */

Test(rollbacks, the_comparison_skips_an_owner_that_is_down) {
    (void)form();
    replicas_close(&replicas.members[HOLDER]);
    REPLICAS_AWAIT(status_of(PRIMARY).down == 1);
    replicas_close(&replicas.members[VICTIM]);
    lose(VICTIM, 0, KEYS);
    start_victim();
    cr_assert_eq(replicas_stats(VICTIM).storages_unverified, 1);
    REPLICAS_AWAIT(replicas_stats(VICTIM).storages_unverified == 0);
    cr_expect_eq(replicas_count(VICTIM), KEYS);
}

Test(rollbacks, the_comparison_is_repeated_when_a_skipped_owner_returns) {
    (void)form();
    replicas_close(&replicas.members[HOLDER]);
    REPLICAS_AWAIT(status_of(VICTIM).down == 1);
    lose(PRIMARY, 0, KEYS);
    lose(VICTIM, 0, KEYS);
    shard_of(VICTIM)->continuity.verification = VERIFICATION_DUE;
    REPLICAS_AWAIT(is_verified(VICTIM));
    cr_assert_eq(replicas_open(&replicas.members[HOLDER], 1), HENGE_OK);
    REPLICAS_AWAIT(status_of(VICTIM).down == 0);
    replicas_run(20);
    cr_expect_not(is_verified(VICTIM), "reads must consult the owner that has returned");
    replicas_run(UINT64_C(2) * CHECKPOINTS_MS);
    cr_expect_eq(replicas_count(VICTIM), KEYS);
}

Test(rollbacks, the_comparison_needs_some_other_owner) {
    replicas.copies = 2;
    (void)form();
    replicas_close(&replicas.members[HOLDER]);
    REPLICAS_AWAIT(status_of(VICTIM).down == 1);
    shard_of(VICTIM)->continuity.verification = VERIFICATION_DUE;
    replicas_run(CHECKPOINTS_MS);
    cr_assert_not(is_verified(VICTIM));
    cr_assert_eq(replicas_open(&replicas.members[HOLDER], 1), HENGE_OK);
    REPLICAS_AWAIT(is_verified(VICTIM));
}

Test(rollbacks, a_graceful_stop_seals_only_a_verified_storage) {
    (void)form();
    stop_victim();
    start_victim();
    cr_expect(is_verified(VICTIM));
    REPLICAS_AWAIT(replicas_are_settled());
    keep_unverified(VICTIM);
    stop_victim();
    start_victim();
    cr_expect_not(is_verified(VICTIM));
    cr_expect_eq(replicas_stats(VICTIM).rescans_pending, 0);
}

Test(rollbacks, a_copy_from_just_before_a_graceful_stop_is_unverified) {
    (void)form();
    const struct henge_storage_state snapshot = table_of(VICTIM)->state;
    (void)execute(HENGE_OP_PUT, KEYS, KEYS);
    stop_victim();
    memcpy(table_of(VICTIM)->state.unused, snapshot.unused, sizeof(snapshot.unused));
    start_victim();
    cr_expect_not(is_verified(VICTIM));
}

/* --- Copies that have no history. test_receipts.c has the others. --- */

/* A member that is short of space collects tombstones long before tombstone_age_s. */
Test(rollbacks, a_copy_that_predates_an_early_collection_is_refused) {
    const uint32_t key = form();
    const struct henge_storage_state snapshot = table_of(VICTIM)->state;
    (void)execute(HENGE_OP_DELETE, key, 1);
    replicas_run(CHECKPOINTS_MS);
    relay_note_forget(shard_of(HOLDER), 0, replicas_find(HOLDER, &key, sizeof(key))->version);
    replicas_close(&replicas.members[VICTIM]);
    remove_history(VICTIM, 0);
    table_of(VICTIM)->state = snapshot;
    replicas.members[VICTIM].may_end = true;
    for (uint32_t starts = 0; starts < 2; starts++) {
        start_victim();
        replicas_run(CHECKPOINTS_MS);
        cr_expect_eq(replicas.members[VICTIM].status, HENGE_CONFLICT);
        replicas_close(&replicas.members[VICTIM]);
    }
}

/* Only the holder remembers the victim's serial, and it answers last. */
Test(rollbacks, a_refused_copy_brings_no_key_back) {
    const uint32_t key = form();
    const struct henge_storage_state snapshot = table_of(VICTIM)->state;
    struct henge_record old = *replicas_find(VICTIM, &key, sizeof(key));
    old.key = &key;
    old.value = NULL;
    shard_of(PRIMARY)->garbage.pressure.bytes_max = 0;
    (void)execute(HENGE_OP_DELETE, key, 1);
    REPLICAS_AWAIT(replicas_find(HOLDER, &key, sizeof(key)) == NULL);
    replicas_close(&replicas.members[VICTIM]);
    remove_history(VICTIM, 0);
    table_of(VICTIM)->state = snapshot;
    replicas_store(VICTIM, old);
    replicas_run(CHECKPOINTS_MS);
    for (uint32_t i = 0; i < shard_of(PRIMARY)->peers.links_count; i++) {
        shard_of(PRIMARY)->peers.links[i]->floor.serial = 0;
    }
    keep_unverified(PRIMARY);
    replicas.members[VICTIM].may_end = true;
    replicas.members[HOLDER].is_blocked = true;
    start_victim();
    for (uint32_t i = 0; i < 10; i++) {
        submit(HENGE_OP_GET, key);
        replicas_run(MOMENT_MS / 10);
    }
    await_slow_holder();
    REPLICAS_AWAIT(replicas.members[VICTIM].status == HENGE_CONFLICT);
    replicas_close(&replicas.members[VICTIM]);
    cr_expect_eq(found, 0);
    cr_expect_eq(execute(HENGE_OP_GET, key, 1), 0);
}

/* The floor of a storage that was stopped gracefully is infinite. */
Test(rollbacks, a_cold_backup_that_predates_a_collection_is_refused) {
    replicas.options.tombstone_age_s = 2;
    const uint32_t key = form();
    stop_victim();
    const struct henge_storage_state backup = table_of(VICTIM)->state;
    cr_assert_eq(backup.unused[WORD_FLOOR], FLOOR_INFINITE);
    start_victim();
    REPLICAS_AWAIT(replicas_are_settled());
    (void)execute(HENGE_OP_DELETE, key, 1);
    REPLICAS_AWAIT(replicas_find(HOLDER, &key, sizeof(key)) == NULL);
    replicas_run(CHECKPOINTS_MS);
    replicas_close(&replicas.members[VICTIM]);
    remove_history(VICTIM, 0);
    memcpy(table_of(VICTIM)->state.unused, backup.unused, sizeof(backup.unused));
    start_victim();
    replicas_run(CHECKPOINTS_MS);
    cr_expect_eq(replicas.members[VICTIM].status, HENGE_CONFLICT);
}
