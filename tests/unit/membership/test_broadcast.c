/* tests/unit/membership/test_broadcast.c - each live member gets a broadcast, and never twice. */
#include "membership/membership_internal.h"
#include "tests/support/cluster.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <string.h>

enum { SENT_MAX = 256 };

/* How often each node has received each number. */
static uint8_t received[CLUSTER_NODES_MAX][SENT_MAX];
static char last[CLUSTER_NODES_MAX][BROADCAST_BYTES_MAX];

static void on_broadcast(struct cluster *cluster, uint32_t to,
                         const struct broadcast_message *message) {
    (void)cluster;
    cr_assert_lt(message->sequence, SENT_MAX);
    received[to][message->sequence]++;
    memcpy(last[to], message->payload, message->payload_bytes);
}

static struct cluster *form(uint64_t seed, uint32_t count) {
    struct cluster *cluster = cluster_create(seed);
    cluster->on_broadcast = on_broadcast;
    cluster_form(cluster, count);
    return cluster;
}

static void broadcast(struct cluster *cluster, uint32_t from, const char *text) {
    cr_assert(membership_broadcast(cluster->nodes[from].membership, text, strlen(text) + 1,
                                   cluster->now_ns));
    cluster->nodes[from].is_dirty = true;
}

static uint32_t count_received(uint32_t count, uint64_t sequence) {
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_leq(received[i][sequence], 1, "node %u has got it %u times", i,
                      received[i][sequence]);
        nodes += received[i][sequence];
    }
    return nodes;
}

/* A message as node `from` would pass it on. */
static void inject(struct cluster *cluster, uint32_t to, uint32_t from,
                   const struct wire_broadcast *broadcasts, uint16_t count) {
    const struct member *sender = membership_member(cluster->nodes[from].membership, 0);
    const struct message_header head = {MESSAGE_BROADCAST, sender->record->name_hash,
                                        member_generation(sender)};
    uint8_t message[1448];
    struct bytes_writer writer = bytes_writer_of(message, sizeof(message));
    message_header_put(&writer, &head);
    bytes_put_u16(&writer, count);
    for (uint32_t i = 0; i < count; i++) {
        wire_broadcast_put(&writer, &broadcasts[i]);
    }
    cluster_inject(cluster, to, from, message, bytes_written(&writer));
}

static struct wire_broadcast of_node(const struct cluster *cluster, uint32_t origin,
                                     uint64_t sequence) {
    const struct member *member = membership_member(cluster->nodes[origin].membership, 0);
    return (struct wire_broadcast){.origin = member->record->name_hash,
                                   .generation = member_generation(member),
                                   .sequence = sequence,
                                   .payload = (const uint8_t *)"x",
                                   .payload_bytes = 1};
}

Test(broadcast, reaches_every_member_once_although_packets_are_lost_and_reordered) {
    struct cluster *cluster = form(900, 60);
    cluster->loss_permille = 100;
    cluster->jitter_ns = 20 * NS_PER_MS;
    for (uint64_t number = 1; number <= 20; number++) {
        broadcast(cluster, 7, "reload the schema");
        cluster_run(cluster, 100 * NS_PER_MS);
    }
    cluster_run(cluster, 5 * NS_PER_S);
    for (uint64_t number = 1; number <= 20; number++) {
        cr_assert_eq(count_received(60, number), 60, "number %lu", (unsigned long)number);
    }
    cr_assert_str_eq(last[59], "reload the schema");
    cr_assert_eq(cluster->nodes[7].membership->broadcasts.count, 0, "nothing is left");
    cluster_destroy(cluster);
}

/* What a node of 0.1.0 does: it skips the type, and passes nothing on. */
static bool is_new_or_other(struct cluster *cluster, uint32_t from, uint32_t to, uint8_t *message,
                            size_t bytes) {
    (void)cluster;
    (void)from;
    (void)bytes;
    return message[0] != MESSAGE_BROADCAST || to % 2 == 0;
}

Test(broadcast, reaches_the_new_half_of_a_cluster_of_two_versions, TIER_CI_SANITIZED_LONG) {
    struct cluster *cluster = form(901, 120);
    cluster->filter = is_new_or_other;
    for (uint64_t number = 1; number <= 30; number++) {
        broadcast(cluster, 0, "flush");
        cluster_run(cluster, NS_PER_S);
    }
    cluster_run(cluster, 5 * NS_PER_S);
    for (uint64_t number = 1; number <= 30; number++) {
        cr_assert_eq(count_received(120, number), 60, "number %lu", (unsigned long)number);
    }
    cluster_destroy(cluster);
}

Test(broadcast, a_single_node_hears_itself_and_sends_nothing) {
    struct cluster *cluster = form(902, 1);
    broadcast(cluster, 0, "alone");
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(received[0][1], 1);
    cr_assert_eq(cluster->nodes[0].packets_by_type[MESSAGE_BROADCAST], 0);
    cr_assert_eq(cluster->nodes[0].membership->broadcasts.count, 0);
    cluster_destroy(cluster);
}

/* Numbers in random order, many of them several times, none more than half a window late. */
Test(broadcast, numbers_in_any_order_are_each_delivered_once) {
    struct cluster *cluster = form(903, 3);
    struct random random = random_of_seed(1);
    for (uint64_t first = 1; first + BROADCAST_WINDOW / 2 < SENT_MAX; first++) {
        for (int copies = 0; copies < 8; copies++) {
            const uint64_t ahead = random_below(&random, BROADCAST_WINDOW / 2);
            const struct wire_broadcast wire = of_node(cluster, 1, first + ahead);
            inject(cluster, 2, 1, &wire, 1);
        }
        const struct wire_broadcast wire = of_node(cluster, 1, first);
        inject(cluster, 2, 1, &wire, 1);
        cr_assert_eq(received[2][first], 1, "number %lu", (unsigned long)first);
    }
    for (uint64_t number = 1; number < SENT_MAX; number++) {
        cr_assert_leq(received[2][number], 1);
    }
    cluster_destroy(cluster);
}

Test(broadcast, a_replay_is_recognized_however_late_it_comes) {
    struct cluster *cluster = form(904, 4);
    struct wire_broadcast old[3];
    for (uint64_t i = 0; i < 3; i++) {
        old[i] = of_node(cluster, 1, i + 1);
    }
    inject(cluster, 2, 1, old, 2); /* the third never comes */
    cr_assert_eq(received[2][1] + received[2][2], 2);
    cluster->probes = true;
    cluster_run(cluster, 600 * NS_PER_S);
    cr_assert_eq(cluster->nodes[2].membership->broadcasts.count, 0);
    inject(cluster, 2, 3, old, 2);
    cr_assert_eq(received[2][1] + received[2][2], 2);

    const struct wire_broadcast later = of_node(cluster, 1, 3 + BROADCAST_WINDOW);
    inject(cluster, 2, 1, &later, 1);
    cr_assert_eq(received[2][later.sequence], 1);
    inject(cluster, 2, 3, old, 3);
    cr_assert_eq(received[2][3], 0, "too old to tell whether it was received");
    cluster_destroy(cluster);
}

Test(broadcast, a_restarted_origin_begins_anew_and_its_old_ones_are_dropped) {
    struct cluster *cluster = form(905, 4);
    cluster->probes = true;
    const struct wire_broadcast unsent = of_node(cluster, 1, 9);
    broadcast(cluster, 1, "one");
    cluster_run(cluster, 5 * NS_PER_S);
    cluster_kill(cluster, 1);
    cluster_start(cluster, 1, unsent.generation + 5000, unsent.generation + 5000);
    cluster_join(cluster, 1, 0);
    cr_assert(cluster_run_until(cluster, 30 * NS_PER_S, cluster_agrees));
    memset(received, 0, sizeof(received));
    broadcast(cluster, 1, "one again");
    cluster_run(cluster, 5 * NS_PER_S);
    cr_assert_eq(count_received(4, 1), 4);
    inject(cluster, 2, 3, &unsent, 1);
    cr_assert_eq(received[2][9], 0);
    cluster_destroy(cluster);
}

Test(broadcast, only_members_can_be_origins) {
    struct cluster *cluster = form(906, 3);
    struct wire_broadcast wire = of_node(cluster, 1, 1);
    wire.origin++;
    inject(cluster, 2, 1, &wire, 1);
    wire = of_node(cluster, 1, 1);
    wire.generation++; /* news of a restart has not come yet */
    inject(cluster, 2, 1, &wire, 1);
    cr_assert_eq(received[2][1], 0);
    cr_assert_eq(cluster->nodes[2].membership->broadcasts.origins_count, 0);
    wire.generation--;
    inject(cluster, 2, 1, &wire, 1);
    cr_assert_eq(received[2][1], 1);
    cluster_destroy(cluster);
}

/* One member sends far more than it may. All of it is delivered, but it takes only its half of what
 * is passed on. */
Test(broadcast, one_origin_cannot_take_all_the_room) {
    struct cluster *cluster = form(907, 5);
    const struct broadcasts *broadcasts = &cluster->nodes[2].membership->broadcasts;
    for (uint64_t number = 1; number <= 200; number++) {
        const struct wire_broadcast wire = of_node(cluster, 1, number);
        inject(cluster, 2, 1, &wire, 1);
    }
    cr_assert_eq(broadcasts->count, BROADCASTS_MAX / 2);
    for (uint64_t number = 1; number <= 200; number++) {
        for (uint32_t origin = 3; origin < 5; origin++) {
            const struct wire_broadcast wire = of_node(cluster, origin, number);
            inject(cluster, 2, 1, &wire, 1);
        }
        cr_assert_eq(received[2][number], 3);
    }
    cr_assert_eq(broadcasts->count, BROADCASTS_MAX);
    cr_assert_eq(broadcasts->origins_count, 3);
    cluster_destroy(cluster);
}

Test(broadcast, the_largest_fits_and_a_larger_one_is_malformed) {
    struct cluster *cluster = form(908, 3);
    static const uint8_t payload[BROADCAST_BYTES_MAX + 1] = {7};
    struct wire_broadcast wire = of_node(cluster, 1, 1);
    wire.payload = payload;
    wire.payload_bytes = BROADCAST_BYTES_MAX + 1;
    const uint64_t before = cluster_counters(cluster, 2).malformed;
    inject(cluster, 2, 1, &wire, 1);
    cr_assert_eq(cluster_counters(cluster, 2).malformed, before + 1);
    cr_assert_eq(received[2][1], 0);
    cr_assert(membership_broadcast(cluster->nodes[1].membership, payload, BROADCAST_BYTES_MAX,
                                   cluster->now_ns));
    cluster->nodes[1].is_dirty = true;
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(count_received(3, 1), 3);
    cluster_destroy(cluster);
}
