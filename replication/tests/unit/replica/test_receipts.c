/* Receipts, which keep a restored disk from undoing a deletion. CMakeLists.txt names the mutants
 * that these cases catch, and the data oracle has the random schedules. */
#include "replication/lib/replica/recovery/receipts.h"
#include "tests/support/tier.h"
#include "tests/unit/condition_lookup.h"
#include "replication/tests/unit/replica/members.h"
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

TestSuite(receipts, .init = replicas_begin, .fini = replicas_end);

enum { PRIMARY, VICTIM, HOLDER, MEMBERS };
enum { AGE_S = 3, WAIT_MS = 8000 };

static struct replica_member *const victim = &replicas.members[VICTIM];
static uint32_t key; /* of PRIMARY */
static struct henge_storage_state snapshot;
static struct henge_record old_record;
static bool is_done, existed;

static void done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    existed = result->existed;
    is_done = true;
}

static bool execute(enum henge_operation_kind kind) {
    is_done = false;
    submit_to(PRIMARY, (struct henge_operation){
                           .kind = kind, .key = &key, .key_bytes = sizeof(key), .done = done});
    REPLICAS_AWAIT(is_done);
    return existed;
}

static struct henge_shard *shard_of(uint32_t member) {
    return henge_replica_shard(replicas.members[member].replica, 0);
}

static struct peer_link *link_between(uint32_t from, uint32_t to) {
    struct henge_member member;
    const char *name = henge_node_name(replicas.members[to].node);
    cr_assert_eq(henge_members_find(shard_of(from)->view, name, &member), HENGE_OK);
    return link_at(shard_of(from), member.slot, 0);
}

static const char *path_of(uint32_t member, const char *suffix) {
    static char path[HENGE_PATH_BYTES];
    const char *name = henge_node_name(replicas.members[member].node);
    (void)snprintf(path, sizeof(path), "%s/%s/%s.%s", replicas_directory(), name, name, suffix);
    return path;
}

static void take_snapshot(void) {
    (void)execute(HENGE_OP_PUT);
    replicas_run(WAIT_MS);
    snapshot = victim->tables->state;
    old_record = *replicas_find(VICTIM, &key, sizeof(key));
    old_record.key = &key;
    old_record.value = NULL;
}

static void form_with_age(uint32_t age_s) {
    replicas.options.tombstone_age_s = age_s;
    replicas.options.repair_interval_s = UINT32_MAX;
    replicas_form(MEMBERS, (uint32_t[]){1, 1, 1});
    while (replicas_primary(&key, sizeof(key)) != PRIMARY) {
        key++;
    }
    victim->may_end = true;
    take_snapshot();
}

static void form(void) {
    form_with_age(AGE_S);
}

static void delete_and_collect(void) {
    (void)execute(HENGE_OP_DELETE);
    REPLICAS_AWAIT(replicas_count(PRIMARY) + replicas_count(VICTIM) + replicas_count(HOLDER) == 0);
}

static void restart(uint32_t member) {
    replicas_close(&replicas.members[member]);
    cr_assert_eq(replicas_open(&replicas.members[member], 1), HENGE_OK);
}

/* Its data_dir stays as it is. */
static void restore_storage(void) {
    victim->tables->state = snapshot;
    replicas_lose_all(VICTIM);
    replicas_store(VICTIM, old_record);
    restart(VICTIM);
}

static void accept_rollback(void) {
    FILE *marker = fopen(path_of(VICTIM, ACCEPTANCE_SUFFIX), "w");
    cr_assert(marker != NULL && fclose(marker) == 0);
}

static enum henge_status victims_fate(void) {
    replicas_run(WAIT_MS);
    return victim->status;
}

Test(receipts, survive_a_restart_of_all_members, TIER_CI) {
    form();
    delete_and_collect();
    restart(PRIMARY);
    restart(HOLDER);
    restore_storage();
    cr_assert_eq(victims_fate(), HENGE_CONFLICT);
    cr_expect_not_null(
        strstr(henge_replica_reason(victim->replica), path_of(VICTIM, ACCEPTANCE_SUFFIX)));
}

Test(receipts, a_copy_from_after_the_deletion_is_repaired, TIER_CI) {
    form();
    delete_and_collect();
    take_snapshot();
    (void)execute(HENGE_OP_PUT);
    replicas_run(WAIT_MS);
    restore_storage();
    cr_expect_eq(victims_fate(), HENGE_OK);
    cr_expect(henge_record_version_is_newer(replicas_find(VICTIM, &key, sizeof(key))->version,
                                            old_record.version));
}

/* As if its requests were lost, and it had given up waiting. */
Test(receipts, no_record_goes_to_an_owner_that_has_not_been_heard, TIER_CI) {
    form();
    delete_and_collect();
    replicas_store(VICTIM, old_record);
    shard_of(VICTIM)->receipt_file.origin = ORIGIN_RECORDED;
    link_between(VICTIM, PRIMARY)->receipts = (struct link_receipts){.ask_ns = TIME_NEVER};
    replicas.members[HOLDER].tables->load_ms = 100;
    cr_expect_not(execute(HENGE_OP_GET));
    henge_replica_repair(replicas.members[PRIMARY].replica);
    replicas_run(WAIT_MS);
    cr_expect_eq(replicas_count(PRIMARY), 0);
}

Test(receipts, an_acceptance_applies_to_one_restore, TIER_CI) {
    form();
    delete_and_collect();
    restore_storage();
    cr_assert_eq(victims_fate(), HENGE_CONFLICT);
    accept_rollback();
    for (uint32_t i = 0; i < 2; i++) {
        restart(VICTIM);
        cr_assert_eq(victims_fate(), HENGE_OK);
        REPLICAS_AWAIT(replicas_are_settled());
    }
    take_snapshot();
    delete_and_collect();
    restore_storage();
    cr_expect_eq(victims_fate(), HENGE_CONFLICT);
}

Test(receipts, a_tombstone_stays_until_they_are_saved, TIER_CI) {
    form();
    (void)execute(HENGE_OP_DELETE);
    replicas_run(AGE_S * 1000 - 500);
    cr_assert_eq(mkdir(path_of(PRIMARY, "receipts-0.new"), 0700), 0);
    replicas_run(WAIT_MS);
    cr_expect_eq(replicas_count(PRIMARY), 1);
    cr_assert_eq(rmdir(path_of(PRIMARY, "receipts-0.new")), 0);
    REPLICAS_AWAIT(replicas_count(PRIMARY) == 0);
}

static bool is_reported_unwritable(uint32_t observer) {
    const struct henge_condition_state *state =
        condition_of(replicas.members[observer].node, "data_dir_unwritable");
    return state != NULL && strstr(state->cause, henge_node_name(victim->node)) != NULL;
}

Test(receipts, a_file_that_cannot_be_saved_is_reported_by_all_members, TIER_CI) {
    form();
    cr_assert_eq(mkdir(path_of(VICTIM, "receipts-0.new"), 0700), 0);
    (void)execute(HENGE_OP_DELETE);
    REPLICAS_AWAIT(is_reported_unwritable(VICTIM) && is_reported_unwritable(HOLDER));
    REPLICAS_AWAIT(replicas_stats(PRIMARY).tombstone_wait_ms > 0);
    cr_assert_eq(rmdir(path_of(VICTIM, "receipts-0.new")), 0);
    REPLICAS_AWAIT(!is_reported_unwritable(HOLDER) && replicas_count(PRIMARY) == 0);
}

Test(receipts, the_files_of_an_epoch_are_reported_likewise, TIER_CI) {
    const char *const suffixes[] = {"storage", "topology.new"};
    form();
    for (size_t i = 0; i < 2; i++) {
        (void)unlink(path_of(VICTIM, suffixes[i]));
        cr_assert_eq(mkdir(path_of(VICTIM, suffixes[i]), 0700), 0);
        restart(HOLDER);
        REPLICAS_AWAIT(is_reported_unwritable(PRIMARY));
        cr_assert_eq(rmdir(path_of(VICTIM, suffixes[i])), 0);
        REPLICAS_AWAIT(!is_reported_unwritable(PRIMARY) && replicas_are_settled());
    }
}

Test(receipts, a_damaged_file_is_replaced, TIER_CI) {
    form();
    delete_and_collect();
    FILE *file = fopen(path_of(VICTIM, "receipts-0"), "r+");
    cr_assert(file != NULL && fputc('x', file) != EOF && fclose(file) == 0);
    restart(VICTIM);
    cr_expect_eq(victims_fate(), HENGE_OK);
    cr_expect_eq(access(path_of(VICTIM, "receipts-0.unused"), F_OK), 0);
    take_snapshot();
    delete_and_collect();
}

/* --- A restored majority --- */

static bool is_loss_logged;

static void note_line(const char *line) {
    is_loss_logged |= strstr(line, "deleted keys may have returned") != NULL;
}

static bool reports_loss(uint32_t member) {
    replicas_run(WAIT_MS);
    const struct henge_condition_state *loss =
        condition_of(replicas.members[HOLDER].node, "deletions_lost");
    return loss != NULL &&
           strstr(loss->cause, henge_node_name(replicas.members[member].node)) != NULL;
}

/* Only HOLDER keeps the tombstone, and it stops right after the deletion. */
static void restore_majority(uint32_t age_s) {
    replicas.log = note_line;
    form_with_age(age_s);
    const struct henge_storage_state state = replicas.members[PRIMARY].tables->state;
    (void)execute(HENGE_OP_DELETE);
    replicas_run(1000);
    replicas_close(&replicas.members[HOLDER]);
    replicas.members[PRIMARY].tables->state = state;
    replicas_lose_all(PRIMARY);
    replicas_store(PRIMARY, old_record);
    restart(PRIMARY);
    restore_storage();
}

Test(receipts, an_overwritten_deletion_is_reported_until_it_is_accepted, TIER_CI) {
    restore_majority(UINT32_MAX);
    REPLICAS_AWAIT(status_of(VICTIM).down == 1);
    replicas_run(WAIT_MS);
    cr_assert(execute(HENGE_OP_GET));
    (void)execute(HENGE_OP_PUT);
    cr_assert_eq(replicas_open(&replicas.members[HOLDER], 1), HENGE_OK);
    cr_expect(reports_loss(PRIMARY) && reports_loss(VICTIM) && !reports_loss(HOLDER));
    cr_expect(is_loss_logged);
    restart(VICTIM);
    cr_expect(reports_loss(VICTIM));
    accept_rollback();
    restart(VICTIM);
    cr_expect_not(reports_loss(VICTIM));
}

Test(receipts, a_deletion_wins_if_its_owner_returns_before_the_clients, TIER_CI) {
    restore_majority(0);
    REPLICAS_AWAIT(status_of(VICTIM).down == 1);
    replicas_run(WAIT_MS);
    cr_assert_eq(replicas_open(&replicas.members[HOLDER], 1), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_not(execute(HENGE_OP_GET));
    (void)execute(HENGE_OP_PUT);
    cr_expect_not(reports_loss(PRIMARY) || reports_loss(VICTIM) || is_loss_logged);
}

/* --- Restarts during a collection --- */

static void note_status(struct henge_shard *shard, void *owner, const struct answer *answer) {
    (void)shard;
    *(uint32_t *)owner = answer->status;
    is_done = true;
}

static void grant(struct henge_shard *shard, const struct forget *forget) {
    respond_with(shard, forget->respondent, ANSWER_DONE);
}

static void begin_removal(uint64_t epoch, uint32_t *status_out) {
    const struct forget forget = {.tombstone = old_record,
                                  .epoch = epoch,
                                  .respondent.call =
                                      call_create(shard_of(HOLDER), note_status, status_out),
                                  .carry_out = grant};
    is_done = false;
    cr_assert(removal_begin(shard_of(HOLDER), &forget));
}

Test(receipts, none_is_issued_for_a_collection_from_before_the_start, TIER_CI) {
    uint32_t status = ANSWER_NONE;
    form();
    const uint64_t epoch = shard_of(PRIMARY)->epoch;
    restart(VICTIM);
    replicas_run(WAIT_MS);
    begin_removal(epoch, &status);
    REPLICAS_AWAIT(is_done);
    cr_expect_eq(status, ANSWER_REJECTED);
    begin_removal(shard_of(PRIMARY)->epoch, &status);
    REPLICAS_AWAIT(is_done);
    cr_expect_eq(status, ANSWER_DONE);
}

Test(receipts, one_that_a_restart_has_overtaken_does_not_count, TIER_CI) {
    uint32_t status = ANSWER_NONE;
    form();
    victim->is_blocked = true;
    begin_removal(shard_of(PRIMARY)->epoch, &status);
    replicas_run(50);
    witness_receive(shard_of(HOLDER), link_between(HOLDER, VICTIM)->slot,
                    &(struct request){.kind = REQUEST_WITNESS, .body = ""}, 0);
    victim->is_blocked = false;
    REPLICAS_AWAIT(is_done);
    cr_expect_eq(status, ANSWER_REJECTED);
}
