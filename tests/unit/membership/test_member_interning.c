/* Members that the nodes of one store share, and the packed snapshots that hold them. */
#include "membership/membership_internal.h"
#include "membership/state/suspicion.h"
#include "membership/protocol/exchange/packed_snapshot.h"
#include "tests/support/cluster.h"
#include <criterion/criterion.h>

enum { NODES = 40 };

static struct cluster *cluster;
static struct membership *first;

static void begin(void) {
    cluster = cluster_create(1);
    cluster_form(cluster, NODES);
    first = cluster->nodes[0].membership;
}

static void end(void) {
    for (uint32_t i = 0; i < NODES; i++) {
        if (cluster->nodes[i].membership != NULL) {
            cluster_kill(cluster, i);
        }
    }
    cr_assert_eq(cluster->record_pool->members.used, 0);
    cluster_destroy(cluster);
}

TestSuite(member_interning, .init = begin, .fini = end);

static void first_believes(uint32_t subject, uint32_t version, uint8_t status) {
    const struct member *member = cluster_look(cluster, 0, subject);
    const struct update update = {
        .name_hash = member->record->name_hash,
        .liveness = {member_generation(member), version, .status = status},
        .reporters_count = status == HENGE_SUSPECT,
        .reporters = {first->state.name_hash}};
    cr_assert_eq(membership_merge(first, &update, MERGE_DETECTED).outcome, MERGE_CHANGED);
}

Test(member_interning, equal_members_are_one_and_a_change_is_one_nodes_own) {
    cr_assert_eq(cluster->record_pool->members.used, NODES);
    cr_assert_eq(cluster_look(cluster, 0, 5), cluster_look(cluster, 1, 5));
    first_believes(5, 7, HENGE_SUSPECT);
    cr_assert_eq(cluster->record_pool->members.used, NODES + 1);
    cr_assert_eq(cluster_look(cluster, 0, 5)->status, HENGE_SUSPECT);
    cr_assert_eq(cluster_look(cluster, 1, 5)->status, HENGE_ALIVE);
    first_believes(5, 8, HENGE_ALIVE);
    cr_assert_eq(cluster->record_pool->members.used, NODES + 1);
    cr_assert_eq(cluster_look(cluster, 1, 5)->version, 0);
}

/* Other nodes take all room in the store, and the next allocation fails. */
static void use_up_memory(void) {
    const struct member_interning *members = &cluster->record_pool->members;
    for (uint32_t version = 1; MEMBER_ID_FIRST + members->used < members->capacity; version++) {
        first_believes(version, version, HENGE_ALIVE);
    }
    memory_fail_after(&cluster->memory, 0);
}

static uint8_t *no_buffer(void *context, size_t *capacity_out) {
    (void)context;
    *capacity_out = 0;
    return NULL;
}

Test(member_interning, a_verdict_without_memory_comes_a_moment_later) {
    const uint64_t late_ns = cluster->now_ns + 100 * NS_PER_S;
    struct outbox outbox = {.begin = no_buffer};
    first_believes(NODES - 1, 0, HENGE_SUSPECT);
    suspicion_challenged(&first->state, cluster_slot(cluster, 0, NODES - 1));
    use_up_memory();
    membership_step(first, late_ns, late_ns, &outbox);
    cr_assert_eq(cluster_look(cluster, 0, NODES - 1)->status, HENGE_SUSPECT);
    cr_assert_eq(first->state.suspicions.next_ns, late_ns + RETRY_NS);
    membership_step(first, late_ns + RETRY_NS, late_ns + RETRY_NS, &outbox);
    cr_assert_eq(cluster_look(cluster, 0, NODES - 1)->status, HENGE_DEAD);
}

Test(member_interning, an_eviction_without_memory_says_so) {
    const uint32_t slot = cluster_slot(cluster, 0, NODES - 1);
    use_up_memory();
    cr_assert_eq(membership_evict(first, slot, cluster->now_ns), HENGE_NO_MEMORY);
    cr_assert_eq(membership_member(first, slot)->status, HENGE_ALIVE);
    cr_assert_eq(membership_evict(first, slot, cluster->now_ns), HENGE_OK);
}

Test(member_interning, a_packed_snapshot_is_the_table_as_it_was) {
    enum { BYTES = 16 * 1024 };
    static uint8_t packed[BYTES], expected[BYTES], unpacked[BYTES];
    const struct sub_buckets all = sub_buckets_of(BUCKETS_ALL);
    struct bytes_writer writer = bytes_writer_of(packed, BYTES);
    struct snapshot snapshot;
    size_t expected_bytes = 0;
    uint16_t parts = 0;
    first_believes(3, 0, HENGE_SUSPECT);
    first_believes(4, 0, HENGE_DEAD);
    cr_assert_eq(membership_evict(first, cluster_slot(cluster, 0, 5), cluster->now_ns), HENGE_OK);
    first_believes(6, 1, HENGE_ALIVE);
    for (snapshot_start(&snapshot, &first->state, &all, false); snapshot.has_next; parts++) {
        expected_bytes +=
            snapshot_message(&snapshot, expected + expected_bytes, MESSAGE_BYTES_MAX, 0, parts);
    }
    packed_header_put(&writer, &first->state);
    for (snapshot_start(&snapshot, &first->state, &all, false); snapshot.has_next;) {
        packed_message_put(&writer, &snapshot);
    }
    const size_t packed_bytes = bytes_written(&writer);
    cr_assert_gt(parts, 2);
    cr_assert_lt(packed_bytes, expected_bytes / 4);
    cr_assert_eq(packed_stream_bytes(packed, packed_bytes), expected_bytes + (size_t)2 * parts);

    first_believes(6, 2, HENGE_DEAD); /* only the snapshot holds version 1 now */
    first_believes(7, 9, HENGE_ALIVE);
    struct packed_reader reader = packed_reader_of(packed, packed_bytes);
    writer = bytes_writer_of(unpacked, BYTES);
    while (packed_next_bytes(&reader) > 0) {
        const size_t after = bytes_written(&writer) + packed_next_bytes(&reader);
        packed_unpack(&reader, cluster->record_pool, &writer);
        cr_assert_eq(bytes_written(&writer), after);
    }
    cr_assert_eq(bytes_written(&writer), expected_bytes);
    cr_assert_arr_eq(unpacked, expected, expected_bytes);
    packed_release(packed, packed_bytes, cluster->record_pool);
}
