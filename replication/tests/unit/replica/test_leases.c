/* Read leases in a healthy cluster, and NAME.lease. The data oracle tests them under faults. */
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

TestSuite(leases, .init = replicas_begin, .fini = replicas_end);

enum { KEYS = 32, LEASE_MS = 500 };

static uint32_t first_key, in_flight;

static void done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    in_flight--;
}

static void execute_all(enum henge_operation_kind kind) {
    for (uint32_t key = first_key; key < first_key + KEYS; key++, in_flight++) {
        submit_to(0, (struct henge_operation){
                         .kind = kind, .key = &key, .key_bytes = sizeof(key), .done = done});
    }
    REPLICAS_AWAIT(in_flight == 0);
}

/* Returns how many of KEYS reads were served under a lease. */
static uint64_t leased_reads(void) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < 3; i++) {
        count -= replicas_stats(i).leased_reads;
    }
    execute_all(HENGE_OP_GET);
    for (uint32_t i = 0; i < 3; i++) {
        count += replicas_stats(i).leased_reads;
    }
    return count;
}

static struct replica_member *start(uint32_t index, uint32_t shards, uint32_t lease_ms) {
    replicas.init_members = 3;
    replicas.config.topology_lease_ms = lease_ms;
    struct replica_member *member = replicas_add(index, shards);
    cr_assert_eq(replicas_open(member, shards), HENGE_OK, "%s", member->reason);
    return member;
}

static void form(uint32_t first_ms, uint32_t others_ms) {
    (void)start(0, 3, first_ms);
    (void)start(1, 1, others_ms);
    (void)start(2, 2, others_ms);
    REPLICAS_AWAIT(replicas_are_settled());
    execute_all(HENGE_OP_PUT);
    execute_all(HENGE_OP_GET);
    replicas_run(50);
}

Test(leases, cover_every_shard_until_they_expire) {
    form(LEASE_MS, LEASE_MS);
    cr_expect_eq(leased_reads(), KEYS);
    replicas_run(LEASE_MS);
    cr_expect_eq(leased_reads(), 0);
}

Test(leases, are_not_granted_by_members_that_have_them_off) {
    form(LEASE_MS, 0);
    cr_expect_eq(leased_reads(), 0);
}

Test(leases, cover_absent_keys) {
    form(LEASE_MS, LEASE_MS);
    first_key = KEYS;
    REPLICAS_AWAIT(leased_reads() == KEYS);
}

/* One joiner is new, and two have to wait out the leases of a process that never joined. */
Test(leases, joiners_take_no_ranges_before_they_can_answer) {
    form(1000, 1000);
    (void)start(3, 1, 1000);
    for (uint32_t i = 4; i < 6; i++) {
        struct replica_member *member = start(i, 1, 1000);
        replicas_run(20);
        replicas_close(member);
        cr_assert_eq(replicas_open(member, 1), HENGE_OK, "%s", member->reason);
    }
    while (!replicas_are_settled()) {
        const uint64_t began_ms = replicas.now_ms;
        execute_all(HENGE_OP_PUT);
        cr_assert(replicas.now_ms < began_ms + 200 && replicas.now_ms < 60000);
    }
}

/* --- NAME.lease --- */

static const char *path_of(uint32_t index) {
    static char path[HENGE_PATH_BYTES + 32];
    snprintf(path, sizeof(path), "%s/m%u/m%u.lease", replicas_directory(), index, index);
    return path;
}

static void write_file(uint32_t index, const char *text) {
    FILE *file = fopen(path_of(index), "w");
    cr_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static bool file_has(uint32_t index, const char *text) {
    char found[16] = "";
    FILE *file = fopen(path_of(index), "r");
    cr_assert(file != NULL && fgets(found, sizeof(found), file) != NULL && fclose(file) == 0);
    return strcmp(found, text) == 0;
}

static void reopen_with_file(uint32_t index, const char *text) {
    struct replica_member *member = &replicas.members[index];
    replicas_close(member);
    write_file(index, text);
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK, "%s", member->reason);
}

Test(leases, a_longer_one_stays_on_record_until_it_has_expired) {
    (void)start(0, 1, 100);
    cr_expect(file_has(0, "100\n"));
    reopen_with_file(0, "600\n");
    replicas_run(400);
    cr_expect(file_has(0, "600\n"));
    replicas_run(400);
    cr_expect(file_has(0, "100\n"));
}

Test(leases, a_damaged_file_counts_as_the_longest) {
    static const char *const damaged[] = {"", "1", "0\n", "-5\n", "x\n", "99999999999999999999\n"};
    (void)start(0, 1, 0);
    for (size_t i = 0; i < sizeof(damaged) / sizeof(damaged[0]); i++) {
        cr_expect_neq(access(path_of(0), F_OK), 0);
        reopen_with_file(0, damaged[i]);
        replicas_run(800);
        cr_expect_eq(access(path_of(0), F_OK), 0, "%s", damaged[i]);
        replicas_run(400);
    }
}

Test(leases, need_a_writable_file) {
    char temporary[HENGE_PATH_BYTES + 64];
    replicas.config.topology_lease_ms = LEASE_MS;
    struct replica_member *member = replicas_add(0, 1);
    snprintf(temporary, sizeof(temporary), "%s.new", path_of(0));
    cr_assert_eq(mkdir(temporary, 0700), 0);
    cr_expect_eq(replicas_open(member, 1), HENGE_SYSTEM);
    cr_expect(strstr(member->reason, "m0.lease") != NULL, "%s", member->reason);
}
