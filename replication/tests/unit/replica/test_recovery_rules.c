/* The rules of replication/tests/model/recovery/README.md whose violation takes several more faults
 * to show in a history. Each case creates the state that one rule is about, and checks the shard's
 * next step. CMakeLists.txt names the mutant that it catches. */
#include "replication/lib/replica/background/background.h"
#include "replication/tests/unit/replica/members.h"

/* The owners of all keys, in order. The third has two shards, and its last one stores the keys. */
enum { FIRST, SECOND, THIRD, MEMBERS };
/* All but NEW_KEY are stored and settled when a case begins. */
enum { KEY, OTHER_KEY, EVICTING_KEY, NEW_KEY, KEYS };
/* A moment is enough for any exchange of messages, and too short for the review of an entry. */
enum { MOMENT_MS = 100, TIMEOUT_MS = 300, CHECKPOINTS_MS = 5000, FOREVER_MS = 60000 };

static uint32_t keys[KEYS];
static uint32_t in_flight;
static enum henge_outcome last_outcome;
static struct answer last_answer;

/* --- Looking at a member --- */

static struct henge_shard *shard_of(uint32_t member) {
    return henge_replica_shard(replicas.members[member].replica, member == THIRD);
}

static struct table *table_of(uint32_t member) {
    return &replicas.members[member].tables[member == THIRD];
}

static uint64_t hash_of(uint32_t key) {
    return henge_ring_hash(&keys[key], sizeof(keys[key]));
}

/* Returns the member's stored version of the key, without its value. */
static struct henge_record copy_of(uint32_t member, uint32_t key) {
    const struct henge_record *stored = replicas_find(member, &keys[key], sizeof(keys[key]));
    cr_assert_not_null(stored);
    return (struct henge_record){.hash = stored->hash,
                                 .version = stored->version,
                                 .key = &keys[key],
                                 .key_bytes = sizeof(keys[key]),
                                 .is_deleted = true};
}

static bool has_newer(uint32_t member, struct henge_record record) {
    return henge_record_version_is_newer(
        replicas_find(member, record.key, record.key_bytes)->version, record.version);
}

static bool is_listed(uint32_t member, struct henge_record record) {
    const struct henge_shard *shard = shard_of(member);
    const struct entry *entry = unsettled_find(&shard->unsettled, &record);
    return entry != NULL && !henge_record_version_is_newer(entry->oldest, record.version);
}

static bool has_gap(uint32_t member) {
    const struct henge_shard *shard = shard_of(member);
    return gap_is_open(&shard->gap);
}

static bool is_ready(uint32_t primary) {
    struct henge_quorum quorum;
    cr_assert_eq(henge_quorum_begin(shard_of(primary)->view, hash_of(KEY), &quorum), HENGE_OK);
    return is_ready_for(shard_of(primary), &quorum, hash_of(KEY));
}

static bool is_recovered(void) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        if (has_gap(i) || shard_of(i)->unsettled.count > 0) {
            return false;
        }
    }
    return is_ready(FIRST);
}

/* --- Operations and requests, all from the first owner --- */

static void note_result(void *context, const struct henge_result *result) {
    (void)context;
    last_outcome = result->outcome;
    in_flight--;
}

static void submit(enum henge_operation_kind kind, uint32_t key, uint32_t timeout_ms) {
    in_flight++;
    submit_to(FIRST, (struct henge_operation){.kind = kind,
                                              .key = &keys[key],
                                              .key_bytes = sizeof(keys[key]),
                                              .timeout_ms = timeout_ms,
                                              .done = note_result});
}

static enum henge_outcome execute(enum henge_operation_kind kind, uint32_t key) {
    submit(kind, key, TIMEOUT_MS);
    REPLICAS_AWAIT(in_flight == 0);
    return last_outcome;
}

static struct henge_record put(uint32_t key) {
    submit(HENGE_OP_PUT, key, FOREVER_MS);
    REPLICAS_AWAIT(in_flight == 0);
    cr_assert_eq(last_outcome, HENGE_DONE);
    return copy_of(FIRST, key);
}

static void note_answer(struct henge_shard *shard, void *owner, const struct answer *answer) {
    (void)shard;
    *(struct answer *)owner = *answer;
    in_flight--;
}

/* Sends a READ, CHECK or COPY of the record to the second owner. */
static void ask(enum request_kind kind, struct henge_record record) {
    struct henge_shard *shard = shard_of(FIRST);
    const struct page page = {record.hash, record.hash, LANE_ALL, .bytes_max = PAGE_BYTES_MIN};
    struct request request = {.kind = kind, .token = shard->epoch, .timeout_ms = FOREVER_MS};
    struct byte_buffer body = {0};
    if (kind == REQUEST_COPY) {
        cr_assert(wire_put_page(&shard->blocks, &body, &page));
    } else {
        (void)henge_view_primary(shard->view, record.hash, &request.token);
    }
    cr_assert(wire_put_record(&shard->blocks, &body, &record));
    request.body = body.bytes;
    request.body_bytes = body.size;
    struct peer_link *link =
        link_at(shard, current_owners(shard->view, record.hash).owners[SECOND].slot, 0);
    cr_assert_not_null(call_send(shard, link, &request, note_answer, &last_answer));
    in_flight++;
    byte_buffer_free(&shard->blocks, &body);
}

static uint32_t await_answer(void) {
    REPLICAS_AWAIT(in_flight == 0);
    return last_answer.status;
}

/* --- Faults --- */

/* Lists a settled key again, as a late duplicate of its write would. */
static void list_again(uint32_t member, uint32_t key) {
    const struct henge_record record = copy_of(member, key);
    cr_assert_not_null(track_version(shard_of(member), &record, LINE_WAITING));
}

static void evict_all(uint32_t member) {
    struct unsettled *list = &shard_of(member)->unsettled;
    const uint64_t bytes_max = list->bytes_max;
    cr_assert_gt(list->count, 0);
    list->bytes_max = 1;
    list_again(member, EVICTING_KEY);
    list->bytes_max = bytes_max;
    cr_assert(has_gap(member));
}

/* The rescan gets past its first flush, and then fails until the scans work again. */
static void open_lasting_gap(uint32_t member) {
    table_of(member)->fails_scans = true;
    list_again(member, OTHER_KEY);
    evict_all(member);
    replicas_run(MOMENT_MS);
}

/* All owners store and acknowledge the write, but the primary does so only after its timeout. */
static struct henge_record abandon_put(uint32_t key) {
    const struct henge_record old = copy_of(FIRST, key);
    table_of(FIRST)->holds_syncs = true;
    cr_assert_eq(execute(HENGE_OP_PUT, key), HENGE_IN_DOUBT);
    table_of(FIRST)->holds_syncs = false;
    replicas_run(MOMENT_MS);
    cr_assert(has_newer(FIRST, old) && has_newer(SECOND, old) && has_newer(THIRD, old));
    return copy_of(FIRST, key);
}

static void fail_over(void) {
    replicas_close(&replicas.members[FIRST]);
    REPLICAS_AWAIT(replicas_primary(&keys[KEY], sizeof(keys[KEY])) == SECOND);
    replicas_run(1000);
}

/* --- The cluster --- */

static bool has_owners_in_order(uint64_t hash) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        const struct henge_shard *shard = shard_of(i);
        if (current_owners(shard->view, hash).owners[i].slot != shard->self ||
            !shard_has(shard, hash)) {
            return false;
        }
    }
    return true;
}

static void begin(void) {
    replicas_begin();
    replicas.config.topology_stall_ms = 0; /* a slow or failing disk moves no primary */
    replicas.options.repair_interval_s = replicas.options.tombstone_age_s = UINT32_MAX;
    replicas_form(MEMBERS, (const uint32_t[]){1, 1, 2});
    replicas_run(MOMENT_MS);
    for (uint32_t key = 0, candidate = 0; key < KEYS; candidate++) {
        replicas_require(candidate < 100000, "some keys have their owners in order");
        keys[key] = candidate;
        key += has_owners_in_order(hash_of(key));
    }
    for (uint32_t key = 0; key < NEW_KEY; key++) {
        (void)put(key);
    }
    replicas_run(CHECKPOINTS_MS);
    REPLICAS_AWAIT(is_recovered());
}

TestSuite(recovery_rules, .init = begin, .fini = replicas_end);

/* --- Rule 1: list a version before it can be stored --- */

Test(recovery_rules, a_primary_lists_a_write_that_only_the_others_store) {
    const struct henge_record old = copy_of(FIRST, KEY);
    table_of(FIRST)->is_full = true;
    cr_assert_eq(execute(HENGE_OP_PUT, KEY), HENGE_IN_DOUBT);
    replicas_run(MOMENT_MS);
    cr_assert(has_newer(SECOND, old) && !has_newer(FIRST, old));
    cr_expect(is_listed(FIRST, copy_of(SECOND, KEY)));
}

static void expect_record_only_after_sync(enum request_kind kind) {
    const struct henge_record old = copy_of(SECOND, KEY);
    table_of(SECOND)->holds_syncs = true;
    (void)put(KEY);
    REPLICAS_AWAIT(has_newer(SECOND, old));
    ask(kind, old);
    replicas_run(MOMENT_MS);
    cr_expect_eq(in_flight, 1, "the owner has revealed a record that it could still lose");
    table_of(SECOND)->holds_syncs = false;
    cr_expect_eq(await_answer(), ANSWER_DONE);
    cr_expect_gt(last_answer.body_bytes, 0);
}

Test(recovery_rules, a_copy_reveals_only_synced_records) {
    expect_record_only_after_sync(REQUEST_COPY);
}

Test(recovery_rules, a_read_reveals_only_synced_records) {
    expect_record_only_after_sync(REQUEST_READ);
}

/* --- Rule 2: trust a copy that is committed here, or settled --- */

Test(recovery_rules, a_settled_key_is_trusted_despite_an_evicted_failure) {
    (void)abandon_put(OTHER_KEY);
    evict_all(FIRST);
    REPLICAS_AWAIT(is_recovered());
    const uint64_t read_rounds = replicas_stats(FIRST).read_rounds;
    cr_assert_eq(execute(HENGE_OP_GET, KEY), HENGE_DONE);
    cr_expect_eq(replicas_stats(FIRST).read_rounds, read_rounds);
}

Test(recovery_rules, a_load_is_repeated_after_a_storage_failure) {
    struct table *table = table_of(FIRST);
    table->reads = 0;
    table->load_ms = 2 * MOMENT_MS;
    submit(HENGE_OP_GET, KEY, FOREVER_MS);
    replicas_run(MOMENT_MS);
    cr_assert_eq(table->reads, 1);
    table->is_full = true;
    submit(HENGE_OP_PUT, OTHER_KEY, TIMEOUT_MS);
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect_eq(last_outcome, HENGE_DONE);
    cr_expect_eq(table->reads, 2);
}

/* --- Rule 3: only the primary settles a key --- */

Test(recovery_rules, acknowledgments_do_not_settle_an_abandoned_write) {
    cr_expect(is_listed(FIRST, abandon_put(KEY)));
}

/* Otherwise a key that always has a write in flight would hold the floor down. */
Test(recovery_rules, acknowledgments_settle_a_write_that_is_not_the_newest) {
    table_of(THIRD)->holds_syncs = true;
    const struct henge_record older = put(KEY);
    REPLICAS_AWAIT(table_of(THIRD)->held_sync != NULL);
    const struct henge_record newer = put(KEY);
    table_of(THIRD)->sync_ms = FOREVER_MS; /* of the next sync */
    table_of(THIRD)->holds_syncs = false;
    replicas_run(MOMENT_MS);
    cr_expect_not(is_listed(FIRST, older));
    cr_expect(is_listed(FIRST, newer));
}

Test(recovery_rules, a_failed_write_is_rewritten_even_if_all_owners_agree) {
    const struct henge_record failed = abandon_put(KEY);
    REPLICAS_AWAIT(is_recovered());
    cr_expect(has_newer(FIRST, failed));
}

Test(recovery_rules, an_evicted_failure_is_rewritten_too) {
    const struct henge_record failed = abandon_put(KEY);
    evict_all(FIRST);
    REPLICAS_AWAIT(is_recovered());
    cr_expect(has_newer(FIRST, failed));
}

Test(recovery_rules, a_check_is_rejected_while_the_key_is_being_pulled) {
    replicas_lose(SECOND, &keys[KEY], sizeof(keys[KEY]));
    table_of(FIRST)->load_ms = table_of(THIRD)->load_ms = TIMEOUT_MS;
    scrub_repair_soon(shard_of(SECOND), hash_of(KEY), hash_of(KEY));
    REPLICAS_AWAIT(!list_is_empty(&shard_of(SECOND)->pulls));
    ask(REQUEST_CHECK, copy_of(FIRST, KEY));
    cr_expect_eq(await_answer(), ANSWER_REJECTED);
    REPLICAS_AWAIT(list_is_empty(&shard_of(SECOND)->pulls));
    ask(REQUEST_CHECK, copy_of(FIRST, KEY));
    cr_expect_eq(await_answer(), ANSWER_DONE);
}

Test(recovery_rules, a_check_sees_the_merges_that_were_queued_before_it) {
    const struct henge_record old = copy_of(SECOND, KEY);
    table_of(SECOND)->merge_ms = TIMEOUT_MS;
    (void)put(KEY);
    cr_assert_not(has_newer(SECOND, old));
    ask(REQUEST_CHECK, old);
    cr_assert_eq(await_answer(), ANSWER_DONE);
    cr_expect_eq(last_answer.next, 1, "the owner has confirmed a version that it was replacing");
}

Test(recovery_rules, an_owner_reports_an_entry_that_the_primary_lacks) {
    list_again(SECOND, KEY);
    replicas_run(CHECKPOINTS_MS);
    cr_expect(is_recovered());
}

/* --- Rule 4: a new primary collects lists --- */

Test(recovery_rules, the_list_of_another_shard_does_not_count) {
    open_lasting_gap(THIRD);
    fail_over();
    cr_expect_not(is_ready(SECOND));
    table_of(THIRD)->fails_scans = false;
    REPLICAS_AWAIT(is_ready(SECOND));
}

Test(recovery_rules, an_owner_sends_no_list_while_it_holds_the_previous_epoch) {
    table_of(THIRD)->merge_ms = FOREVER_MS;
    (void)put(KEY);
    REPLICAS_AWAIT(table_of(THIRD)->held_merge.call != NULL);
    fail_over();
    cr_assert_eq(shard_of(THIRD)->epoch, shard_of(SECOND)->epoch);
    cr_expect_not(is_ready(SECOND));
    table_of(THIRD)->held_merge.due_ms = 0;
    REPLICAS_AWAIT(is_ready(SECOND));
}

/* --- Rule 5: the floor stands in for a lost list --- */

Test(recovery_rules, the_floor_stays_below_the_oldest_unsettled_version) {
    table_of(THIRD)->holds_syncs = true;
    const struct henge_record oldest = put(KEY);
    for (uint32_t i = 0; i < 6; i++) {
        replicas_run(1000);
        (void)put(KEY);
    }
    cr_expect(is_listed(FIRST, oldest));
    cr_expect_not(floor_is_above(table_of(FIRST)->state.unused[WORD_FLOOR], oldest.version));
}

/* --- Rule 6: an eviction opens a gap, and a rescan closes it --- */

Test(recovery_rules, a_transfer_that_overflows_the_list_does_not_count) {
    struct unsettled *list = &shard_of(SECOND)->unsettled;
    const uint64_t bytes_max = list->bytes_max;
    list_again(THIRD, KEY);
    list_again(THIRD, OTHER_KEY);
    list->bytes_max = 1;
    fail_over();
    cr_assert(has_gap(SECOND));
    cr_expect_not(is_ready(SECOND));
    list->bytes_max = bytes_max;
    REPLICAS_AWAIT(is_ready(SECOND));
}

Test(recovery_rules, evicting_a_committed_write_keeps_the_primary_ready) {
    table_of(THIRD)->holds_syncs = true;
    (void)put(KEY);
    evict_all(FIRST);
    cr_expect(is_ready(FIRST));
}

Test(recovery_rules, a_rescan_finds_a_write_that_was_evicted_while_queued) {
    table_of(SECOND)->merge_ms = TIMEOUT_MS;
    (void)put(OTHER_KEY);
    table_of(THIRD)->holds_syncs = true; /* so that the next write stays unsettled */
    submit(HENGE_OP_PUT, NEW_KEY, FOREVER_MS);
    replicas_run(MOMENT_MS);
    cr_assert(is_listed(SECOND, copy_of(FIRST, NEW_KEY)));
    evict_all(SECOND);
    REPLICAS_AWAIT(!has_gap(SECOND));
    cr_expect(is_listed(SECOND, copy_of(SECOND, NEW_KEY)));
}

/* The second owner scans its only page while an unsynced write hides the key's previous record. */
static void rescan_unsynced_page(void) {
    struct table *table = table_of(SECOND);
    open_lasting_gap(SECOND);
    table->holds_syncs = true;
    (void)put(KEY);
    table->scanned = 0;
    table->fails_scans = false;
    REPLICAS_AWAIT(table->scanned > 0);
    replicas_run(MOMENT_MS);
}

Test(recovery_rules, a_rescan_ends_only_when_its_pages_are_durable) {
    rescan_unsynced_page();
    cr_expect(has_gap(SECOND));
    table_of(SECOND)->holds_syncs = false;
    replicas_run(MOMENT_MS);
    cr_expect_not(has_gap(SECOND));
}

Test(recovery_rules, a_rescan_repeats_a_page_after_a_storage_failure) {
    struct table *table = table_of(SECOND);
    rescan_unsynced_page();
    table->fails_syncs = true;
    table->holds_syncs = false;
    replicas_run(MOMENT_MS);
    cr_expect(has_gap(SECOND));
    table->fails_syncs = false;
    REPLICAS_AWAIT(!has_gap(SECOND));
}

/* --- Rule 7: catch up from the primaries' lists --- */

static bool catches_up_by_list(uint32_t member) {
    uint64_t last = hash_of(KEY);
    return catch_up_covers(shard_of(member), last, &last);
}

Test(recovery_rules, an_eviction_voids_the_lists_of_a_catch_up) {
    const uint64_t epoch = shard_of(FIRST)->epoch;
    replicas_close(&replicas.members[SECOND]);
    REPLICAS_AWAIT(shard_of(FIRST)->epoch > epoch);
    const struct henge_record missed = put(KEY);
    table_of(SECOND)->merge_ms = FOREVER_MS; /* so that the catch-up does not end */
    cr_assert_eq(replicas_open(&replicas.members[SECOND], 1), HENGE_OK);
    replicas_run(MOMENT_MS);
    REPLICAS_AWAIT(catches_up_by_list(SECOND));
    evict_all(SECOND);
    cr_assert_not(is_listed(SECOND, missed));
    cr_expect_not(catches_up_by_list(SECOND));
    REPLICAS_AWAIT(catches_up_by_list(SECOND));
    cr_expect(is_listed(SECOND, missed));
}
