/* tests/unit/membership/test_ring_spread.c - how an installed ring reaches every member. */
#include "base/hash.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/wire/message.h"
#include "membership/wire/ring_wire.h"
#include "tests/support/cluster.h"
#include "tests/support/cluster_network.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(ring_spread, .timeout = 120);

enum { LARGE = 300000 };

static enum henge_status install(struct cluster *cluster, uint32_t number, uint64_t version,
                                 const char *content) {
    struct cluster_node *node = &cluster->nodes[number];
    node->is_dirty = true;
    return membership_install_ring(node->membership, version, content, strlen(content),
                                   cluster->now_ns);
}

static bool has(const struct cluster *cluster, uint32_t number, uint64_t version,
                const char *content) {
    const struct installed_ring *ring =
        membership_installed_ring(cluster->nodes[number].membership);
    return ring != NULL && ring->id.version == version && ring->size == strlen(content) &&
           memcmp(ring->bytes, content, ring->size) == 0;
}

static uint32_t count_with(const struct cluster *cluster, uint64_t version) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        const struct installed_ring *ring =
            cluster->nodes[i].membership != NULL
                ? membership_installed_ring(cluster->nodes[i].membership)
                : NULL;
        count += ring != NULL && ring->id.version == version;
    }
    return count;
}

static uint64_t packets_sent(const struct cluster *cluster) {
    uint64_t packets = 0;
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        packets += cluster->nodes[i].packets_by_type[MESSAGE_RING];
    }
    return packets;
}

Test(ring_spread, reaches_all_members_in_moments) {
    struct cluster *cluster = cluster_create(1);
    cluster_form(cluster, 60);
    cluster_run(cluster, 30 * NS_PER_S);
    cr_expect_eq(packets_sent(cluster), 0, "nothing is said of rings before there is one");
    cr_assert_eq(install(cluster, 7, 17, "seventeen"), HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(count_with(cluster, 17), 60);
    cr_expect(has(cluster, 59, 17, "seventeen"));
    cluster_run(cluster, 10 * NS_PER_S);
    cluster_reset_counts(cluster);
    cluster_run(cluster, 100 * NS_PER_S);
    cr_expect_leq(packets_sent(cluster), 60 * 25, "one now and then: %llu",
                  (unsigned long long)packets_sent(cluster));
    cluster_destroy(cluster);
}

Test(ring_spread, a_large_ring_comes_in_parts) {
    struct cluster *cluster = cluster_create(2);
    char *content = malloc(LARGE + 1);
    for (uint32_t i = 0; i < LARGE; i++) {
        content[i] = (char)('a' + hash64_pair(i, 0) % 26);
    }
    content[LARGE] = '\0';
    cluster_form(cluster, 10);
    cr_assert_eq(install(cluster, 0, 1, content), HENGE_OK);
    cluster_run(cluster, 5 * NS_PER_S);
    for (uint32_t i = 0; i < 10; i++) {
        cr_expect(has(cluster, i, 1, content), "%u", i);
    }
    free(content);
    cluster_destroy(cluster);
}

Test(ring_spread, survives_loss_and_broken_streams) {
    struct cluster *cluster = cluster_create(3);
    cluster_form(cluster, 30);
    cluster->loss_permille = 300;
    cluster->streams_refused = true;
    cr_assert_eq(install(cluster, 3, 5, "five"), HENGE_OK);
    cluster_run(cluster, 3 * NS_PER_S);
    cr_expect_eq(count_with(cluster, 5), 1);
    cluster->streams_refused = false;
    cluster_run(cluster, 40 * NS_PER_S);
    cr_expect_eq(count_with(cluster, 5), 30);
    cluster_destroy(cluster);
}

Test(ring_spread, members_that_join_or_were_away_get_it) {
    struct cluster *cluster = cluster_create(4);
    cluster_form(cluster, 8);
    cluster->nodes[5].side = 1;
    cr_assert_eq(install(cluster, 1, 2, "two"), HENGE_OK);
    cluster_run(cluster, 5 * NS_PER_S);
    cr_expect_eq(count_with(cluster, 2), 7);
    cluster_start(cluster, 8, 0, 1000);
    cluster_join(cluster, 8, 0);
    cluster_run(cluster, NS_PER_S / 2);
    cr_expect(has(cluster, 8, 2, "two"), "a seed tells who joins");
    cluster->nodes[5].side = 0;
    cluster_run(cluster, 60 * NS_PER_S);
    cr_expect_eq(count_with(cluster, 2), 9);
    cluster_destroy(cluster);
}

Test(ring_spread, versions_rise) {
    struct cluster *cluster = cluster_create(5);
    cluster_form(cluster, 3);
    cr_assert_eq(install(cluster, 0, 3, "three"), HENGE_OK);
    cr_expect_eq(install(cluster, 0, 3, "three"), HENGE_OK, "as other members do");
    cr_expect_eq(install(cluster, 0, 3, "another"), HENGE_REFUSED);
    cr_expect_eq(install(cluster, 0, 2, "two"), HENGE_STALE);
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(install(cluster, 2, 2, "two"), HENGE_STALE, "it has come there");
    cr_assert_eq(install(cluster, 2, 9, "nine"), HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(count_with(cluster, 9), 3);
    cluster_destroy(cluster);
}

/* Two programs have broken the rule. All members hold the same one in the end. */
Test(ring_spread, of_two_rings_of_one_version_one_stays) {
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct cluster *cluster = cluster_create(seed);
        cluster_form(cluster, 12);
        cr_assert_eq(install(cluster, 2, 4, "left"), HENGE_OK);
        cr_assert_eq(install(cluster, 9, 4, "right"), HENGE_OK);
        cluster_run(cluster, 30 * NS_PER_S);
        const char *kept = hash64_text("left") > hash64_text("right") ? "left" : "right";
        uint64_t conflicts = 0;
        for (uint32_t i = 0; i < 12; i++) {
            cr_expect(has(cluster, i, 4, kept), "%u", i);
            conflicts += cluster_counters(cluster, i).ring_conflicts;
        }
        cr_expect_gt(conflicts, 0);
        cluster_destroy(cluster);
    }
}

static enum henge_status refuse(void *context, struct installed_ring *ring) {
    (void)ring;
    ++*(uint32_t *)context;
    return HENGE_UNSUPPORTED;
}

Test(ring_spread, a_ring_that_cannot_be_read_is_asked_for_once) {
    struct cluster *cluster = cluster_create(6);
    uint32_t asked = 0;
    cluster_form(cluster, 4);
    struct membership_observer *observer = &cluster->nodes[3].membership->state.observer;
    void *context = observer->context;
    /* Only on_ring is called while nothing else happens. */
    cluster_run(cluster, 5 * NS_PER_S);
    observer->on_ring = refuse;
    observer->context = &asked;
    cr_assert_eq(install(cluster, 0, 1, "of a later format"), HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(asked, 1);
    cr_expect_null(membership_installed_ring(cluster->nodes[3].membership));
    cr_expect_eq(count_with(cluster, 1), 3);
    observer->context = context;
    cluster_destroy(cluster);
}

/* Hands `to` a message of `from`: a datagram, or with a stream one of its answer. */
static void give(struct cluster *cluster, uint32_t to, uint32_t from, uint32_t stream,
                 const struct wire_ring *ring) {
    uint8_t message[MESSAGE_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(message, sizeof(message));
    const struct message_header head =
        message_own_header(&cluster->nodes[from].membership->state, MESSAGE_RING);
    const struct packet_source source = {
        .address = cluster_address(from), .received_ns = cluster->now_ns, .stream = stream};
    struct outbox outbox = cluster_outbox(&cluster->nodes[to]);
    message_header_put(&writer, &head);
    wire_ring_put(&writer, ring);
    membership_receive(cluster->nodes[to].membership, message, bytes_written(&writer), &source,
                       cluster->now_ns, &outbox);
    cluster->nodes[to].is_dirty = true;
}

/* A conflict names the version of the ring that is held, so there must be one. */
Test(ring_spread, no_ring_has_no_hash) {
    struct cluster *cluster = cluster_create(8);
    const struct wire_ring none = {.id = {.version = 0, .hash = 1}};
    cluster_form(cluster, 2);
    cluster_reset_counts(cluster);
    const uint64_t malformed = cluster_counters(cluster, 0).malformed;
    give(cluster, 0, 1, 0, &none);
    cr_expect_eq(cluster_counters(cluster, 0).malformed, malformed + 1);
    cr_expect_eq(cluster_counters(cluster, 0).ring_conflicts, 0);
    cr_expect_eq(cluster->nodes[0].streams, 0, "it is not asked for");
    cluster_destroy(cluster);
}

/* A member that joins fetches the table and the ring of its seed at the same time. */
Test(ring_spread, a_member_that_has_no_room_for_the_ring_does_not_end_a_pull) {
    struct cluster *cluster = cluster_create(10);
    cluster_form(cluster, 2);
    struct pulls *asked = &cluster->nodes[1].membership->anti_entropy.pulls;
    struct pull *pull = &cluster->nodes[0].membership->anti_entropy.pulls.streams[PULL_FOR_JOIN];
    cluster_run(cluster, 10 * NS_PER_S); /* until it lends none */
    while (stream_payload_take(&asked->payloads, 1) != NULL) {
    }
    *pull = (struct pull){.is_active = true,
                          .request_id = 1000,
                          .address = cluster_address(1),
                          .timeout_ns = cluster->now_ns + 10 * NS_PER_S};
    cluster_reset_counts(cluster);
    cr_assert_eq(install(cluster, 1, 1, "one"), HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    cr_expect_gt(cluster->nodes[0].streams, 0, "it has asked for the ring");
    cr_expect(pull->is_active);
    stream_payloads_deinit(&asked->payloads);
    cluster_run(cluster, 60 * NS_PER_S);
    cr_expect(has(cluster, 0, 1, "one"));
    cluster_destroy(cluster);
}

Test(ring_spread, a_slow_stream_is_not_given_up) {
    static const char content[] = "abcdefgh";
    const struct ring_id id = {.version = 3, .hash = hash64(content, 8)};
    const struct wire_ring told = {.id = id};
    struct cluster *cluster = cluster_create(9);
    cluster_form(cluster, 2);
    cluster->nodes[1].no_streams_ns = 1000 * NS_PER_S; /* the test answers in its place */
    give(cluster, 0, 1, 0, &told);
    for (uint32_t i = 0; i < 8; i++) {
        const struct wire_ring part = {.id = id,
                                       .flags = i == 7 ? RING_LAST : 0,
                                       .offset = i,
                                       .part_bytes = 1,
                                       .part = (const uint8_t *)content + i};
        cluster_run(cluster, 4 * NS_PER_S);
        give(cluster, 0, 1, 77, &part);
    }
    cr_expect(has(cluster, 0, 3, content));
    cluster_destroy(cluster);
}

/* Of random bytes, none becomes a ring, and nothing is lost. */
Test(ring_spread, messages_of_any_bytes_do_no_harm) {
    struct cluster *cluster = cluster_create(7);
    struct random random = random_of_seed(7);
    cluster_form(cluster, 3);
    cr_assert_eq(install(cluster, 0, 1, "one"), HENGE_OK);
    cluster_run(cluster, NS_PER_S);
    for (int i = 0; i < 20000; i++) {
        uint8_t message[80];
        struct bytes_writer writer = bytes_writer_of(message, sizeof(message));
        const struct message_header head = {MESSAGE_RING, hash64_text("node-1"), 1000};
        const struct wire_ring ring = {.id = {random_below(&random, 2), random_u64(&random)},
                                       .flags = (uint8_t)random_u64(&random),
                                       .offset = (uint32_t)random_below(&random, 30),
                                       .part_bytes = (uint16_t)random_below(&random, 20),
                                       .part = message};
        message_header_put(&writer, &head);
        wire_ring_put(&writer, &ring);
        cluster_inject(cluster, 0, 1, message,
                       (size_t)random_below(&random, bytes_written(&writer) + 1));
    }
    cluster_run(cluster, 20 * NS_PER_S);
    cr_expect_eq(count_with(cluster, 1), 3);
    cr_expect(has(cluster, 0, 1, "one"));
    cluster_destroy(cluster);
}
