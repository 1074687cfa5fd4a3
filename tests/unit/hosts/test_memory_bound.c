/* henge_memory_bound holds while everything that can fill is full. A whole node in simulated time;
 * the messages of its members are handed to its gossip half. */
#include "base/hash.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/store_marker.h"
#include "membership/wire/wire.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/hosts.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VIEWS = 4, LIST_BYTES = 1024 };
#define GENERATION UINT64_C(1700000000000)

static uint32_t members_max;
static uint16_t vnodes; /* of each member; the ring has room for all */
static _Atomic uint64_t held_bytes, peak_bytes;

static bool count_allocation(size_t bytes, enum henge_memory_tag tag) {
    (void)tag;
    const uint64_t held = atomic_fetch_add(&held_bytes, bytes) + bytes;
    peak_bytes = held > peak_bytes ? held : peak_bytes;
    return false;
}

static void count_release(const void *block, size_t bytes) {
    (void)block;
    held_bytes -= bytes;
}

static const struct henge_allocator counted =
    HOOKED_ALLOCATOR(.should_fail = count_allocation, .before_release = count_release);

/* An outbox without datagrams, whose streams never end. */

static unsigned streams;

/* The outbox's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static uint8_t *no_room(void *context, size_t *capacity_out) {
    (void)context;
    (void)capacity_out;
    return NULL;
}

static bool keep_payload(void *context, uint32_t stream, const uint8_t *payload, size_t bytes,
                         uint64_t token) {
    (void)context;
    (void)stream;
    (void)payload;
    streams += token != 0 && bytes > (size_t)members_max * 1000;
    return true;
}

static struct bytes_writer message_of(uint8_t message[MESSAGE_BYTES_MAX], enum message_type type) {
    struct bytes_writer writer = bytes_writer_of(message, MESSAGE_BYTES_MAX);
    const struct message_header head = {.type = (uint8_t)type,
                                        .source_name_hash = hash64_text("m1"),
                                        .source_generation = GENERATION};
    message_header_put(&writer, &head);
    return writer;
}

static void receive(const struct bytes_writer *writer, uint32_t stream) {
    static struct outbox outbox = {.begin = no_room, .stream_answer = keep_payload};
    const struct packet_source source = {
        .address = {.family = 4, .bytes = {127, 0, 0, 1}, .port = 1}, .stream = stream};
    cr_assert_not(writer->failed);
    gossip_node_receive(hosts[0].node->gossip, writer->start, bytes_written(writer), &source,
                        runtime_now_ns(hosts[0].runtime), &outbox);
}

static void hear(const struct update *update) {
    uint8_t message[MESSAGE_BYTES_MAX];
    struct bytes_writer writer = message_of(message, MESSAGE_GOSSIP);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, update);
    receive(&writer, 0);
}

/* With 64 pairs, the most markers, and the largest encoding. A few members join or drain, other
 * ones in each round, so that each view has two rings of its own. */
static void hear_largest(uint32_t number, uint32_t round) {
    static const char text[] = "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyzabcdefghijk";
    static const char marker[] = "0 0 1 0 0";
    char name[16], keys[HENGE_METADATA_PAIRS_MAX][16];
    uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
    struct record_fields fields = {
        .name = name,
        .role = text,
        .region = text,
        .zone = text,
        .generation = GENERATION,
        .payload_version = round,
        .address = {.family = 4, .bytes = {127, 0, 0, 1}, .port = (uint16_t)number},
        .weight = 1,
        .vnodes = vnodes,
        .ring_state = number == 1 + round ? HENGE_RING_JOINING : HENGE_RING_ACTIVE,
        .metadata_count = HENGE_METADATA_PAIRS_MAX};
    fields.ring_state = number == 50 + round ? HENGE_RING_DRAINING : fields.ring_state;
    fields.name_bytes = (uint8_t)snprintf(name, sizeof(name), "m%u", number);
    for (unsigned i = 0; i < HENGE_METADATA_PAIRS_MAX; i++) {
        const bool is_marker = i >= HENGE_METADATA_PAIRS_MAX - STORE_LINKS_MAX;
        const int key_bytes =
            snprintf(keys[i], sizeof(keys[i]), "%s%02u", is_marker ? STORE_MARKER_PREFIX : "", i);
        fields.metadata[i] = (struct record_pair){keys[i], marker, (uint8_t)key_bytes,
                                                  is_marker ? sizeof(marker) - 1 : 3};
    }
    fields.zone_bytes = fields.region_bytes = 50;
    fields.role_bytes = (uint8_t)(RECORD_ENCODED_BYTES_MAX - record_encoding_bytes(&fields));
    cr_assert_null(record_fields_check(&fields));
    struct bytes_writer writer = bytes_writer_of(encoded, sizeof(encoded));
    record_encode(&writer, &fields);
    hear(&(struct update){.name_hash = hash64_text(name),
                          .liveness = {GENERATION, round, .status = HENGE_ALIVE},
                          .encoded = encoded,
                          .encoded_bytes = sizeof(encoded)});
}

static const struct record *record_of(const char *name) {
    const struct membership *membership = hosts[0].node->gossip->membership;
    return membership_member(membership, membership_find(membership, hash64_text(name)))->record;
}

static void ask_for_tables(void) {
    for (uint32_t i = 0; i < 2 * STREAM_PAYLOADS_MAX; i++) {
        uint8_t message[MESSAGE_BYTES_MAX];
        struct bytes_writer writer = message_of(message, MESSAGE_PULL);
        wire_pull_put(&writer, &(struct wire_pull){.buckets = ~(UINT64_C(1) << i)});
        receive(&writer, i + 1);
    }
}

static enum henge_status install(int host, uint64_t version, size_t count) {
    static char names[LIST_BYTES][8];
    static struct henge_ring_member members[LIST_BYTES];
    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "%05u", (unsigned)(i % 100000));
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = names[i],
                                                .vnodes = 24,
                                                .weight = 1,
                                                .ring_state = i == 0 ? HENGE_RING_JOINING
                                                                     : HENGE_RING_ACTIVE};
    }
    return henge_node_install_ring(hosts[host].node, version, members, count, NULL, 0);
}

static void begin(uint32_t members, uint16_t vnodes_of_each) {
    members_max = members;
    vnodes = vnodes_of_each;
    hosts_begin(1);
    hosts[0].allocator = &counted;
    hosts[0].config.members_max = members_max;
    hosts[0].config.live_views_max = VIEWS;
    hosts[0].config.ring_points_max = members_max * vnodes;
    hosts[0].config.ring_installed_bytes_max = LIST_BYTES;
}

TestSuite(memory_bound, .fini = hosts_end, .timeout = 120);

static void fill_everything(void) {
    enum { ROUNDS = 3 * VIEWS }; /* more views than fit */
    struct henge_reader *reader;
    const struct henge_view *views[ROUNDS];
    cr_assert_eq(host_start(0), HENGE_OK);
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (uint32_t number = 1; number < 2 * members_max; number++) {
            hear_largest(number, round);
            hear(&(struct update){.name_hash = hash64_pair(round, number),
                                  .liveness = {GENERATION, 0, .status = HENGE_DEAD}});
        }
        cr_assert_eq(henge_node_set_weight(hosts[0].node, 1), HENGE_OK); /* wakes the node */
        hosts_run(2500);
        henge_reader_begin(reader, &views[round]);
        henge_view_pin(views[round]);
        henge_reader_end(reader);
        cr_assert_eq(henge_members_count(views[round]), members_max);
        cr_assert_gt(henge_ring_points_count(henge_view_ring(views[round], HENGE_RING_NEXT)),
                     members_max * vnodes * 9 / 10);
    }
    ask_for_tables();
    cr_assert_eq(install(0, 1, (LIST_BYTES - 5) / 15), HENGE_OK);
    const struct henge_stats stats = host_stats(0);
    cr_assert(stats.members_refused > 0 && stats.views_delayed > 0 &&
              streams == STREAM_PAYLOADS_MAX);
    const uint64_t bound = henge_memory_bound(&hosts[0].config);
    cr_log_info("peak %zu, bound %zu", (size_t)peak_bytes, (size_t)bound);
    cr_assert_leq(peak_bytes, bound);
    cr_assert_gt(peak_bytes, bound / 3, "a bound far above the peak would show nothing");
    for (int i = 0; i < ROUNDS; i++) {
        henge_view_unpin(views[i]);
    }
    henge_reader_destroy(reader);
}

/* With few views, the slack in the bound's other terms would hide a shortfall here. */
Test(memory_bound, reserves_enough_for_the_largest_record) {
    begin(100, 20);
    cr_assert_eq(host_start(0), HENGE_OK);
    hear_largest(1, 0);
    cr_assert_leq(record_of("m1")->block_bytes, VIEW_RECORD_BYTES);
}

Test(memory_bound, holds_with_full_tables_and_the_largest_records, TIER_CI_SANITIZED_LONG) {
    begin(3000, 4);
    fill_everything();
}

/* A few more than 13 * 2^14 points: the cells of these rings are as empty as they can be. */
Test(memory_bound, holds_with_the_largest_rings, TIER_CI_SANITIZED_LONG) {
    begin(218, 1000);
    fill_everything();
}

Test(memory_bound, holds_when_stalled_readers_retain_the_largest_views) {
    enum { READERS = 24 };
    struct henge_reader *readers[READERS];
    const struct henge_view *view;
    begin(100, 500);
    cr_assert_eq(host_start(0), HENGE_OK);
    for (uint32_t round = 0; round < READERS; round++) {
        cr_assert_eq(henge_reader_create(hosts[0].node, "test", &readers[round]), HENGE_OK);
        for (uint32_t number = 1; number < members_max; number++) {
            hear_largest(number, round);
        }
        cr_assert_eq(henge_node_set_weight(hosts[0].node, 1), HENGE_OK); /* wakes the node */
        hosts_run(2500);
        henge_reader_begin(readers[round], &view);
    }
    cr_assert_gt(host_stats(0).views_delayed, 0);
    cr_assert_leq(peak_bytes, henge_memory_bound(&hosts[0].config));
    for (int i = 0; i < READERS; i++) {
        henge_reader_end(readers[i]);
        henge_reader_destroy(readers[i]);
    }
}

Test(memory_bound, rings_beyond_their_limits_are_refused) {
    begin(100, 20);
    cr_assert(host_start(0) == HENGE_OK && host_start(1) == HENGE_OK);
    cr_assert_eq(host_join(1, 0, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert_eq(install(1, 1, 10), HENGE_OK);
    hosts_run(5000);
    cr_assert_eq(install(0, 2, LIST_BYTES / 15 + 1), HENGE_FULL);
    cr_assert_eq(install(1, 2, LIST_BYTES / 15 + 1), HENGE_OK);
    hosts_run(60000);
    cr_assert_eq(host_stats(0).ring_installed_version, 1);
    cr_assert_eq(gossip_node_membership(hosts[0].node->gossip).rings_too_large, 1,
                 "asked for once");
    cr_assert_eq(install(1, 3, 0), HENGE_OK);
    hosts_run(5000);
    cr_assert_eq(host_stats(0).ring_fingerprint, host_stats(1).ring_fingerprint);
    for (uint32_t number = 1; number < members_max - 1; number++) {
        hear_largest(number, 0);
    }
    cr_assert_eq(henge_node_set_weight(hosts[0].node, 100), HENGE_OK);
    hosts_run(100);
    cr_assert(ring_set_is_refused(&hosts[0].node->gossip->rings));
}

/* Here the pools of the runtime are nearly all of the bound. */
Test(memory_bound, holds_for_each_transport) {
    const char *const transports[] = {"auto", "epoll", "tcp", "memory"};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &counted};
    begin(100, 20);
    for (size_t i = 0; i < 8; i++) {
        struct henge_config config = hosts[0].config;
        struct henge_node *node;
        cr_assert_eq(henge_config_set(&config, "transport", transports[i / 2], NULL, 0), HENGE_OK);
        snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
        config.threads = 1;
        config.members_max = config.live_views_max = 2;
        config.ring_points_max = config.ring_installed_bytes_max = 1024;
        config.nodes_max = i % 2 == 0 ? 1 : 300;
        config.readers_max = i % 2 == 0 ? 1 : 3000;
        peak_bytes = 0;
        cr_assert_eq(henge_open(&config, &options, 0, &node, NULL, 0), HENGE_OK);
        henge_close(node, 0);
        cr_log_info("%s: peak %zu, bound %zu", transports[i / 2], (size_t)peak_bytes,
                    (size_t)henge_memory_bound(&config));
        cr_assert_leq(peak_bytes, henge_memory_bound(&config));
    }
    hosts[0].config.members_max = 0;
    cr_assert_eq(henge_memory_bound(&hosts[0].config), 0);
}
