/* The encoding of a topology record, and the rings that it describes. */
#include "henge/topology_store.h"
#include "tests/support/sample_record.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static struct memory memory;
static struct topology_record record;
static struct random generator;
static const uint8_t SALT[16] = {1, 2, 3};

struct encoded {
    uint8_t *bytes;
    size_t size;
};

/* Every field has a value of its own. */
static void begin(void) {
    memory_init(&memory, NULL);
    generator = random_of_seed(1);
    record = sample_record(5, 20);
    record.epoch = 100;
    record.rings_epoch = 91;
    record.change_epoch = 90;
    record.is_held = true;
    record.members[1] = (struct topology_member){.name = "m0001",
                                                 .zone = "z",
                                                 .token_name = "old",
                                                 .choices = (const uint8_t *)"\x21\x03\x00",
                                                 .choices_bytes = 3,
                                                 .vnodes = 7,
                                                 .weight = 2,
                                                 .next_weight = 3,
                                                 .asked_weight = 4,
                                                 .status = TOPOLOGY_DOWN,
                                                 .disk = TOPOLOGY_DISK_WIPED,
                                                 .is_excluded = true,
                                                 .disk_id = UINT64_MAX,
                                                 .run = UINT64_MAX - 1,
                                                 .up_epoch = 11,
                                                 .status_epoch = 12,
                                                 .disk_epoch = 13,
                                                 .missed_since = 14,
                                                 .legacy_timestamp = UINT64_C(1700000000000)};
    record.members[2].disk = TOPOLOGY_DISK_LOST;
    sample_record_fences(&record, 4, &generator);
    record.queue[record.queue_count++] = (struct topology_queued){
        .batch = 95, .kind = 5, .weight = 6, .name = "m0003", .new_name = "n"};
    record.history[record.history_count++] = (struct topology_history){
        .epoch = 99, .time_ms = 7, .proposal = 8, .proposer = "m0000", .summary = "m0001 is down"};
}

static void end(void) {
    cr_expect(memory.held_bytes[HENGE_MEMORY_RING] == 0);
}

TestSuite(topology_record, .init = begin, .fini = end, .timeout = 120);

static struct encoded encode(const struct topology_record *from) {
    struct encoded encoded;
    cr_assert_eq(topology_record_encode(&memory, from, &encoded.bytes, &encoded.size), HENGE_OK);
    return encoded;
}

static void release(struct encoded encoded) {
    memory_release(&memory, encoded.bytes, encoded.size, HENGE_MEMORY_RING);
}

/* Whatever it accepts must encode to the same bytes. */
static enum henge_status decode(const uint8_t *bytes, size_t size) {
    struct topology_record decoded;
    const enum henge_status status = topology_record_decode(&memory, bytes, size, &decoded);
    if (status == HENGE_OK) {
        const struct encoded again = encode(&decoded);
        cr_assert(again.size == size && memcmp(again.bytes, bytes, size) == 0);
        release(again);
        topology_record_release(&memory, &decoded);
    }
    return status;
}

Test(topology_record, every_field_survives_a_round_trip) {
    const struct encoded encoded = encode(&record);
    struct topology_record copy;
    cr_assert_eq(topology_record_decode(&memory, encoded.bytes, encoded.size, &copy), HENGE_OK);
    cr_expect(copy.cluster_id == SAMPLE_CLUSTER_ID && copy.epoch == 100 && copy.rings_epoch == 91 &&
              copy.change_epoch == 90 && copy.replicas == 3 && copy.is_held);
    const struct topology_member *one = topology_record_find(&copy, "m0001");
    cr_assert(one == &copy.members[1] && topology_record_find(&copy, "old") == NULL);
    cr_expect(strcmp(one->zone, "z") == 0 && one->region[0] == '\0' && one->role[0] == '\0');
    cr_expect_str_eq(one->token_name, "old");
    cr_expect_str_eq(copy.members[2].token_name, "m0002");
    cr_expect(one->choices_bytes == 2 && one->choices[0] == 0x21 && one->choices[1] == 3);
    cr_expect(one->vnodes == 7 && one->weight == 2 && one->next_weight == 3 &&
              one->asked_weight == 4);
    cr_expect(one->status == TOPOLOGY_DOWN && member_is_empty(one) && member_is_excluded(one) &&
              !member_is_lost(one));
    cr_expect(member_is_lost(&copy.members[2]) && one->disk_id == UINT64_MAX &&
              one->run == UINT64_MAX - 1);
    cr_expect(one->up_epoch == 11 && one->status_epoch == 12 && one->disk_epoch == 13 &&
              one->missed_since == 14 &&
              one->legacy_timestamp == record.members[1].legacy_timestamp);
    cr_expect(copy.fences_count == 4 &&
              memcmp(copy.fences, record.fences, 4 * sizeof(*copy.fences)) == 0);
    cr_expect(copy.queue->batch == 95 && copy.queue->kind == 5 && copy.queue->weight == 6);
    cr_expect(strcmp(copy.queue->name, "m0003") == 0 && strcmp(copy.queue->new_name, "n") == 0);
    cr_expect(copy.history->epoch == 99 && copy.history->time_ms == 7 &&
              copy.history->proposal == 8);
    cr_expect_str_eq(copy.history->proposer, "m0000");
    cr_expect_str_eq(copy.history->summary, "m0001 is down");
    topology_record_release(&memory, &copy);
    release(encoded);
}

Test(topology_record, epochs_of_every_width_survive) {
    for (unsigned bit = 7; bit < 64; bit++) {
        record.epoch = record.members[4].up_epoch = UINT64_C(1) << bit;
        const struct encoded encoded = encode(&record);
        struct topology_record copy;
        uint64_t cluster_id, epoch;
        cr_assert_eq(topology_record_peek(encoded.bytes, encoded.size, &cluster_id, &epoch),
                     HENGE_OK);
        cr_assert_eq(topology_record_decode(&memory, encoded.bytes, encoded.size, &copy), HENGE_OK);
        cr_expect(cluster_id == SAMPLE_CLUSTER_ID && epoch == record.epoch &&
                  copy.members[4].up_epoch == epoch);
        topology_record_release(&memory, &copy);
        release(encoded);
    }
}

Test(topology_record, damage_is_detected_and_the_encoding_is_canonical) {
    const struct encoded encoded = encode(&record);
    uint8_t bytes[1024] = {0};
    cr_assert(encoded.size < sizeof(bytes));
    for (size_t bit = 0; bit < 8 * encoded.size; bit++) {
        memcpy(bytes, encoded.bytes, encoded.size);
        bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        cr_assert_eq(decode(bytes, encoded.size), HENGE_CORRUPT);
        topology_record_seal(bytes, encoded.size);
        (void)decode(bytes, encoded.size);
    }
    for (size_t size = 0; size <= encoded.size + 1; size++) {
        memcpy(bytes, encoded.bytes, encoded.size);
        topology_record_seal(bytes, size);
        cr_assert(decode(bytes, size) == (size == encoded.size ? HENGE_OK : HENGE_CORRUPT));
    }
    bytes[4] = 3; /* the format */
    topology_record_seal(bytes, encoded.size);
    cr_expect_eq(decode(bytes, encoded.size), HENGE_UNSUPPORTED);
    release(encoded);
}

static void expect_invalid(const char *problem) {
    struct encoded encoded;
    cr_assert_eq(topology_record_encode(&memory, &record, &encoded.bytes, &encoded.size),
                 HENGE_INVALID, "%s", problem);
    cr_expect(strstr(topology_record_problem(&record), problem) != NULL, "%s", problem);
    begin();
}

Test(topology_record, inconsistent_records_are_rejected) {
    record.cluster_id = 0;
    expect_invalid("cluster id");
    record.replicas = HENGE_ROUTE_OWNERS_MAX + 1;
    expect_invalid("replicas");
    record.change_epoch = 0;
    expect_invalid("no change is in progress");
    record.members[3].name = record.members[2].name;
    expect_invalid("twice");
    record.members[0].disk = TOPOLOGY_DISK_WIPED;
    expect_invalid("up and empty");
    record.members[0].up_epoch = record.epoch + 1;
    expect_invalid("future epoch");
    record.members[0].vnodes = record.members[0].next_weight = UINT16_MAX;
    expect_invalid("too many virtual nodes");
    record.fences_count--;
    expect_invalid("every hash");
    record.fences[1].until = record.fences[0].until;
    expect_invalid("out of order");
    record.queue[0].kind = UINT8_MAX;
    expect_invalid("queued");
    record.history[0].epoch = record.epoch + 1;
    expect_invalid("history");
}

Test(topology_record, nothing_leaks_when_memory_runs_out) {
    struct encoded encoded;
    enum henge_status status = HENGE_NO_MEMORY;
    for (int64_t left = 0; status == HENGE_NO_MEMORY && left < 20; left++) {
        memory_fail_after(&memory, left);
        status = topology_record_encode(&memory, &record, &encoded.bytes, &encoded.size);
    }
    cr_assert_eq(status, HENGE_OK);
    struct topology_record copy;
    status = HENGE_NO_MEMORY;
    for (int64_t left = 0; status == HENGE_NO_MEMORY && left < 20; left++) {
        memory_fail_after(&memory, left);
        status = topology_record_decode(&memory, encoded.bytes, encoded.size, &copy);
    }
    cr_assert_eq(status, HENGE_OK);
    topology_record_release(&memory, &copy);
    release(encoded);
}

Test(topology_record, the_largest_cluster_fits_and_a_down_mark_changes_few_bytes) {
    static char names[SAMPLE_MEMBERS_MAX][48], summary[200];
    uint8_t choices[RING_CHOICES_BYTES];
    memset(choices, 0x5a, sizeof(choices));
    memset(summary, 's', sizeof(summary) - 1);
    record = sample_record(SAMPLE_MEMBERS_MAX, 100);
    record.epoch = UINT64_C(1) << 33; /* as after a recovery */
    for (uint32_t i = 0; i < record.members_count; i++) {
        snprintf(names[i], sizeof(names[i]), "store-%04u.eu-central-1.internal", i);
        record.members[i].name = names[i];
        record.members[i].choices = choices;
        record.members[i].choices_bytes = 50;
    }
    sample_record_fences(&record, TOPOLOGY_FENCES_MAX, &generator);
    while (record.history_count < TOPOLOGY_HISTORY_MAX) {
        record.history[record.history_count++] =
            (struct topology_history){.proposer = names[0], .summary = summary};
    }
    while (record.queue_count < TOPOLOGY_QUEUE_MAX) {
        record.queue[record.queue_count++] = (struct topology_queued){.name = names[1]};
    }
    const struct encoded before = encode(&record);
    cr_log_info("%zu bytes", before.size);
    sample_record_set_status(&record, 1234, TOPOLOGY_DOWN, false);
    record.members[1234].legacy_timestamp = UINT64_C(1700000000000);
    struct encoded after = encode(&record);
    cr_assert(after.size == before.size && decode(after.bytes, after.size) == HENGE_OK);
    size_t changed = 0;
    for (size_t i = 0; i < after.size; i++) {
        changed += before.bytes[i] != after.bytes[i];
    }
    cr_expect(changed <= 32, "%zu bytes", changed);
    release(before);
    release(after);
    for (uint32_t i = 0; i < record.members_count; i++) {
        record.members[i].choices_bytes = RING_CHOICES_BYTES;
    }
    cr_expect_eq(topology_record_encode(&memory, &record, &after.bytes, &after.size), HENGE_FULL);
}

Test(topology_record, a_replacement_takes_exactly_the_place_of_the_old_member) {
    for (uint32_t seed = 0; seed < 20; seed++) {
        const uint32_t count = 2 + (uint32_t)random_below(&generator, 30);
        const uint32_t old = (uint32_t)random_below(&generator, count);
        const uint64_t choices = random_u64(&generator);
        record = sample_record(count + 1, 16);
        record.change_epoch = 1;
        record.members[old].choices = (const uint8_t *)&choices;
        record.members[old].choices_bytes = sizeof(choices);
        record.members[count] = record.members[old];
        record.members[count].name = "replacement";
        record.members[count].token_name = record.members[old].name;
        record.members[count].weight = record.members[old].next_weight = 0;
        struct henge_ring *before =
            topology_record_ring(&memory, &record, SALT, HENGE_RING_CURRENT);
        struct henge_ring *after = topology_record_ring(&memory, &record, SALT, HENGE_RING_NEXT);
        cr_assert(henge_ring_points_count(after) == henge_ring_points_count(before));
        struct henge_ring_range was, is;
        for (size_t i = 0; henge_ring_range_at(before, i, &was) == HENGE_OK; i++) {
            uint16_t owners[2][5];
            cr_assert(henge_ring_range_at(after, i, &is) == HENGE_OK && is.until == was.until);
            const size_t found = henge_ring_walk(before, was.until, 5, owners[0]);
            cr_assert(henge_ring_walk(after, was.until, 5, owners[1]) == found);
            for (size_t k = 0; k < found; k++) {
                cr_assert(owners[1][k] == (owners[0][k] == old ? count : owners[0][k]));
            }
        }
        ring_destroy(&memory, before);
        ring_destroy(&memory, after);
    }
}

Test(topology_record, only_another_members_token_name_changes_the_fingerprint) {
    struct ring_member member = topology_ring_member(&record.members[0], HENGE_RING_CURRENT);
    const uint64_t plain = ring_member_hash(&member);
    member.token_name = "m0000";
    cr_expect(ring_member_hash(&member) == plain);
    member.token_name = "other";
    cr_expect(ring_member_hash(&member) != plain);
}
