/* tests/unit/membership/test_lazy_push.c - crowds of new members: offers, their pulls, and the
 * pause of anti-entropy. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/wire/message.h"
#include "tests/support/cluster.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>

enum { OLD = 24, ALL = 120, HELD = ALL - OLD - JOIN_BURST_MEMBERS };

static uint64_t sent(const struct cluster *cluster, enum message_type type) {
    uint64_t packets = 0;
    for (uint32_t i = 0; i < ALL; i++) {
        packets += cluster->nodes[i].packets_by_type[type];
    }
    return packets;
}

static uint64_t wall_ms(const struct cluster *cluster) {
    return node_state_wall_ms(&cluster->nodes[0].membership->state);
}

static void start_and_join(struct cluster *cluster, uint32_t from, uint32_t until,
                           uint64_t now_ms) {
    for (uint32_t i = from; i < until; i++) {
        cluster_start(cluster, i, 0, now_ms);
        cluster_join(cluster, i, 0);
    }
}

static struct cluster *old_members(uint64_t seed) {
    struct cluster *cluster = cluster_create(seed);
    cluster->settings.tombstone_ns = 60 * NS_PER_S;
    cluster_form(cluster, OLD);
    cluster_reset_counts(cluster);
    return cluster;
}

static uint64_t received(const struct cluster *cluster, uint32_t node) {
    const struct membership_counters counters = cluster_counters(cluster, node);
    return counters.records_received + counters.updates_received;
}

static bool drop_repairs(struct cluster *cluster, uint32_t from, uint32_t to, uint8_t *message,
                         size_t bytes) {
    (void)cluster, (void)from, (void)to, (void)bytes;
    return message[0] != MESSAGE_SYNC;
}

static bool drop_offers(struct cluster *cluster, uint32_t from, uint32_t to, uint8_t *message,
                        size_t bytes) {
    (void)cluster, (void)from, (void)to, (void)bytes;
    return message[0] != MESSAGE_OFFER;
}

/* Returns whether the seed of a cluster of this size batches ten joins a second. */
static bool is_trickle_batched(uint32_t members) {
    struct cluster *cluster = old_members(1);
    struct node_state state = cluster->nodes[0].membership->state;
    struct lazy_push push;
    bool is_held = false;
    lazy_push_init(&push);
    state.table.statuses[HENGE_ALIVE] = members;
    for (int i = 0; i < 100; i++) {
        state.now_ns += NS_PER_S / 10;
        is_held = lazy_push_holds_back(&push, &state);
    }
    cluster_destroy(cluster);
    return is_held;
}

Test(lazy_push, a_lower_rate_of_joins_is_a_burst_in_a_large_cluster) {
    cr_expect_not(is_trickle_batched(1000));
    cr_expect(is_trickle_batched(10000));
}

/* The members that the seed still gossips come first, so that the rest can be counted alone. */
static struct cluster *before_a_crowd(uint64_t seed) {
    struct cluster *cluster = old_members(seed);
    cluster->filter = drop_repairs;
    start_and_join(cluster, OLD, OLD + JOIN_BURST_MEMBERS, wall_ms(cluster));
    cr_assert(cluster_run_until(cluster, NS_PER_S, cluster_all_joined));
    cr_assert_eq(sent(cluster, MESSAGE_OFFER), 0);
    return cluster;
}

Test(lazy_push, a_crowd_reaches_every_member_without_repairs_and_the_offers_end) {
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct cluster *cluster = old_members(seed);
        cluster->filter = drop_repairs;
        start_and_join(cluster, OLD, ALL, wall_ms(cluster));
        cr_assert(cluster_run_until(cluster, NS_PER_S, cluster_agrees), "seed %lu", seed);
        for (uint32_t i = 1; i < OLD; i++) {
            const uint64_t pulled = cluster_counters(cluster, i).records_received;
            cr_assert_geq(pulled, HELD, "they were not gossiped");
        }
        cluster_run(cluster, 2 * NS_PER_S);
        cr_assert_leq(sent(cluster, MESSAGE_OFFER), 2 * ALL * 2 * cluster->settings.fanout);
        cluster_reset_counts(cluster);
        cluster_run(cluster, 10 * NS_PER_S);
        cr_assert_eq(sent(cluster, MESSAGE_OFFER), 0);
        cluster_destroy(cluster);
    }
}

Test(lazy_push, members_that_come_one_by_one_are_gossiped_also_after_a_crowd,
     TIER_CI_SANITIZED_LONG) {
    struct cluster *cluster = cluster_create(6);
    cluster_form(cluster, 2 * JOIN_BURST_MEMBERS);
    cr_assert_gt(sent(cluster, MESSAGE_OFFER), 0);
    cluster_reset_counts(cluster);
    for (uint32_t i = 2 * JOIN_BURST_MEMBERS; i < ALL; i++) {
        start_and_join(cluster, i, i + 1, wall_ms(cluster));
        cluster_run(cluster, NS_PER_S / 10);
        cr_assert_not_null(cluster_look(cluster, 1, i));
    }
    cr_assert_eq(sent(cluster, MESSAGE_OFFER), 0);
    cluster_destroy(cluster);
}

Test(lazy_push, anti_entropy_brings_the_crowd_where_no_offer_arrives) {
    struct cluster *cluster = old_members(7);
    cluster->filter = drop_offers;
    cluster->probes = true;
    start_and_join(cluster, OLD, ALL, wall_ms(cluster));
    cr_assert(cluster_run_until(cluster, 15 * NS_PER_S, cluster_agrees));
    cluster_destroy(cluster);
}

Test(lazy_push, old_members_take_a_crowd_from_its_own_members) {
    struct cluster *cluster = old_members(8);
    cluster_run(cluster, 2 * cluster->settings.tombstone_ns);
    cluster->filter = drop_repairs;
    start_and_join(cluster, OLD, ALL, wall_ms(cluster));
    cr_assert(cluster_run_until(cluster, NS_PER_S, cluster_agrees));
    for (uint32_t i = 0; i < OLD; i++) {
        cr_assert_eq(cluster_counters(cluster, i).stale_peer_check_asked, 0);
    }
    cluster_destroy(cluster);
}

Test(lazy_push, an_overloaded_seed_waits_longer_but_not_for_ever) {
    struct cluster *cluster = before_a_crowd(9);
    membership_overloaded(cluster->nodes[0].membership, true);
    const uint64_t hold_ns = lazy_push_pause_ns(&cluster->nodes[0].membership->state, ALL) / 2;
    uint32_t next = OLD + JOIN_BURST_MEMBERS;
    const uint64_t begin_ns = cluster->now_ns;
    for (; next < ALL && sent(cluster, MESSAGE_OFFER) == 0; next++) {
        start_and_join(cluster, next, next + 1, wall_ms(cluster));
        cluster_run(cluster, hold_ns / 6);
    }
    cr_assert_lt(next, ALL, "the crowd has not paused, and is offered");
    cr_assert_gt(cluster->now_ns - begin_ns, OVERLOAD_FACTOR / 2 * hold_ns);
    cluster_destroy(cluster);
}

static void offer(struct cluster *cluster, uint32_t to, uint32_t from, struct wire_offer body) {
    uint8_t message[64];
    struct bytes_writer writer = bytes_writer_of(message, sizeof(message));
    const struct message_header head =
        message_own_header(&cluster->nodes[from].membership->state, MESSAGE_OFFER);
    message_header_put(&writer, &head);
    wire_offer_put(&writer, &body);
    cluster_inject(cluster, to, from, message, bytes_written(&writer));
}

Test(lazy_push, an_offer_that_cannot_be_met_costs_three_small_pulls) {
    struct cluster *cluster = old_members(10);
    const uint64_t before = received(cluster, 1);
    offer(cluster, 1, 2, (struct wire_offer){cluster->settings.ring_parameters, OLD + 1});
    cluster_run(cluster, 30 * NS_PER_S);
    cr_assert_eq(cluster->nodes[1].streams, 3);
    cr_assert_eq(received(cluster, 1), before);
    cr_assert_leq(sent(cluster, MESSAGE_OFFER), OLD * 2 * cluster->settings.fanout);
    cluster_destroy(cluster);
}

Test(lazy_push, a_pull_waits_until_the_process_has_room_for_it) {
    struct cluster *cluster = old_members(14);
    struct membership *membership = cluster->nodes[1].membership;
    membership_offers_wait(membership, true);
    offer(cluster, 1, 2, (struct wire_offer){cluster->settings.ring_parameters, OLD + 1});
    cluster_run(cluster, 5 * NS_PER_S);
    cr_assert_eq(cluster->nodes[1].streams, 0);
    membership_offers_wait(membership, false);
    cluster_run(cluster, cluster->settings.gossip_tick_ns);
    cr_assert_gt(cluster->nodes[1].streams, 0);
    cluster_destroy(cluster);
}

Test(lazy_push, offers_of_another_cluster_or_of_too_many_members_are_dropped) {
    struct cluster *cluster = old_members(11);
    offer(cluster, 1, 2, (struct wire_offer){cluster->settings.ring_parameters + 1, ALL});
    offer(cluster, 1, 2, (struct wire_offer){cluster->settings.ring_parameters, 1 << 16});
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 1).misdirected, 1);
    cr_assert_eq(cluster_counters(cluster, 1).malformed, 1);
    cr_assert_eq(cluster->nodes[1].streams, 0);
    cluster_destroy(cluster);
}

Test(lazy_push, a_node_starts_no_sync_until_the_next_round_is_overdue) {
    struct cluster *cluster = old_members(12);
    struct membership *membership = cluster->nodes[1].membership;
    const uint64_t pause_ns = lazy_push_pause_ns(&membership->state, OLD);
    offer(cluster, 1, 2, (struct wire_offer){cluster->settings.ring_parameters, OLD});
    membership->anti_entropy.wanted_slot = 1;
    cluster_run(cluster, pause_ns * 9 / 10);
    cr_assert_eq(cluster->nodes[1].packets_by_type[MESSAGE_SYNC], 0);
    cluster_run(cluster, pause_ns * 2 / 10);
    cr_assert_gt(cluster->nodes[1].packets_by_type[MESSAGE_SYNC], 0);
    cluster_destroy(cluster);
}

/* A table of members that differ in nothing but name hash and share. */
enum { LARGE = 6000 };

static struct table table_of(struct slot *slots, struct record *records) {
    static struct interned_member members[LARGE];
    static struct record_pool pool = {.members.all = members};
    struct random random = random_of_seed(13);
    for (uint32_t i = 0; i < LARGE; i++) {
        records[i].name_hash = random_u64(&random);
        records[i].share = random_u64(&random);
        members[i].member.record = i != MEMBER_ID_NONE ? &records[i] : NULL;
        slots[i].member = i & MEMBER_ID_MAX;
    }
    return (struct table){
        .record_pool = &pool, .own.record = records, .slots = slots, .count = LARGE};
}

Test(lazy_push, a_pull_for_an_offer_brings_little_more_than_what_is_lacking) {
    enum { KNOWN = LARGE / 2, MISSED_SLOT = 100, SALT = 1 };
    static struct slot slots[LARGE];
    static struct record records[LARGE];
    const struct table table = table_of(slots, records);
    struct table earlier = table;
    struct sub_bucket_sums digests;
    earlier.count = KNOWN;
    slots[MISSED_SLOT].member = MEMBER_ID_NONE;
    sub_buckets_sum(&earlier, BUCKETS_ALL, SALT, &digests);
    slots[MISSED_SLOT].member = MISSED_SLOT;
    const struct sub_buckets lacking = sub_buckets_lacking(&table, SALT, &digests);
    uint32_t needless = 0;
    for (uint32_t slot = 0; slot < LARGE; slot++) {
        const bool is_sent =
            slot >= lacking.from_slot || sub_buckets_have(&lacking, records[slot].name_hash);
        const bool is_lacking = slot >= KNOWN || slot == MISSED_SLOT;
        cr_assert(is_sent || !is_lacking, "slot %u", slot);
        needless += is_sent && !is_lacking;
    }
    cr_assert_lt(needless, 20);
}
