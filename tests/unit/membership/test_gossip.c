/* tests/unit/membership/test_gossip.c - gossip: whom it reaches, what it costs, its limits, and
 * that it ends. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/dissemination_bound.h"
#include "membership/wire/message.h"
#include "tests/support/cluster.h"
#include "tests/support/reports.h"
#include "tests/unit/membership/cluster_checks.h"
#include <criterion/criterion.h>
#include <math.h>
#include <string.h>

static void set_weight(struct cluster *cluster, uint32_t number, uint16_t weight) {
    struct membership *membership = cluster->nodes[number].membership;
    struct record_fields fields;
    record_fields_of(membership_member(membership, 0)->record, &fields);
    fields.weight = weight;
    cr_assert_eq(membership_set_payload(membership, &fields, cluster->now_ns), HENGE_OK);
    cluster->nodes[number].is_dirty = true;
}

Test(gossip, news_reaches_all_within_the_bound) {
    struct cluster *cluster = cluster_create(70);
    cluster_form(cluster, 50);
    uint64_t bound_ns = membership_dissemination_bound_ns(cluster->nodes[0].membership);
    cr_assert_lt(bound_ns, 2 * NS_PER_S);
    for (uint16_t weight = 2; weight < 22; weight++) {
        set_weight(cluster, weight, weight);
        cluster_run(cluster, bound_ns);
        cr_assert_eq(reached(cluster, 50, weight, weight), 50);
    }
    cluster_destroy(cluster);
}

Test(gossip, the_first_wave_is_not_bound_to_the_tick) {
    struct cluster *cluster = cluster_create(71);
    cluster_form(cluster, 50);
    set_weight(cluster, 3, 9);
    cluster_run(cluster, 60 * NS_PER_MS);
    cr_assert_geq(reached(cluster, 50, 3, 9), 40);
    cluster_destroy(cluster);
}

Test(gossip, with_loss_nothing_stays_missing) {
    struct cluster *cluster = cluster_create(72);
    cluster_form(cluster, 30);
    cluster->probes = true;
    cluster->loss_permille = 200;
    for (uint16_t weight = 2; weight < 30; weight++) {
        set_weight(cluster, weight, weight);
        cluster_run(cluster, NS_PER_S / 2);
    }
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    cluster_destroy(cluster);
}

Test(gossip, an_update_is_sent_to_the_limit_by_each) {
    struct cluster *cluster = cluster_create(73);
    cluster_form(cluster, 50);
    uint64_t before = 0, after = 0;
    for (uint32_t i = 0; i < 50; i++) {
        before += cluster_counters(cluster, i).updates_sent;
    }
    set_weight(cluster, 3, 9);
    cluster_run(cluster, 10 * NS_PER_S);
    for (uint32_t i = 0; i < 50; i++) {
        after += cluster_counters(cluster, i).updates_sent;
    }
    double each = (double)(after - before) / 50;
    cr_assert_geq(each, 9.3, "gossip_limit(50, 4) = 9.53, but was %f", each);
    cr_assert_leq(each, 9.8);
    cluster_destroy(cluster);
}

Test(gossip, the_limit_has_no_steps) {
    cr_assert_lt(fabs(gossip_limit(1000, 4) - gossip_limit(999, 4)), 0.01);
    cr_assert_lt(gossip_limit(65535, 16), TRANSMISSIONS_MAX);
    cr_assert_eq(gossip_limit_stepped(999), 12);
    cr_assert_eq(gossip_limit_stepped(1000), 16);
}

Test(gossip, the_limit_suffices_for_a_millionth) {
    /* A random copy counts 0.39 decimal digits and a copy to a successor a whole one. */
    for (uint32_t size = 10; size <= 10000; size *= 10) {
        double missed = size * exp(-0.9 * 3) * pow(0.1, gossip_limit(size, 4) - 3);
        cr_assert_lt(missed, 1.001e-6, "%u nodes", size);
    }
}

static uint64_t bound_of(uint32_t size, uint32_t fanout, bool is_event_driven) {
    struct gossip_pace pace = {.window_ns = 5 * NS_PER_MS,
                               .tick_ns = 200 * NS_PER_MS,
                               .hop_ns = 50 * NS_PER_MS,
                               .fanout = fanout,
                               .is_event_driven = is_event_driven};
    return dissemination_bound(size, &pace);
}

Test(gossip, the_bound_grows_with_size_and_leaves_the_minimum_at_three_periods) {
    cr_assert_lt(bound_of(5, 4, true), bound_of(5000, 4, true));
    cr_assert_lt(bound_of(50, 4, true), bound_of(50, 1, true));
    cr_assert_lt(2 * bound_of(1000, 4, true), bound_of(1000, 4, false));
    for (uint32_t size = 3; size <= 10000; size++) {
        cr_assert_leq(2 * bound_of(size, 4, true) + NS_PER_S, 3 * NS_PER_S, "%u nodes", size);
    }
}

Test(gossip, what_was_not_sent_does_not_count) {
    struct cluster *cluster = cluster_create(74);
    cluster_form(cluster, 10);
    cluster_reset_counts(cluster);
    uint64_t before = cluster_counters(cluster, 3).updates_sent;
    cluster->no_buffers = true;
    set_weight(cluster, 3, 9);
    cluster_run(cluster, 3 * NS_PER_S);
    cr_assert_eq(cluster_counters(cluster, 3).updates_sent, before);
    cr_assert_lt(cluster->nodes[3].steps, 400);
    cluster->no_buffers = false;
    cluster_run(cluster, 2 * NS_PER_S);
    cr_assert_eq(reached(cluster, 10, 3, 9), 10);
    cluster_destroy(cluster);
}

Test(gossip, a_node_never_exceeds_its_packet_rate) {
    struct cluster *cluster = cluster_create(75);
    cluster_form(cluster, 10);
    cluster_reset_counts(cluster);
    for (uint32_t i = 0; i < 300; i++) {
        set_weight(cluster, 3, (uint16_t)(i % 100));
        cluster_run(cluster, 10 * NS_PER_MS);
    }
    uint64_t packets = cluster->nodes[3].packets_by_type[MESSAGE_GOSSIP];
    cr_assert_leq(packets, 32 + 300 + 1);
    cr_assert_geq(packets, 200, "the rate is used where there is something to say");
    cluster_run(cluster, 3 * NS_PER_S);
    cr_assert_eq(reached(cluster, 10, 3, 299 % 100), 10, "the newest replaces what was not sent");
    cluster_destroy(cluster);
}

Test(gossip, a_burst_shares_packets) {
    struct cluster *cluster = cluster_create(76);
    cluster_form(cluster, 30);
    cluster_reset_counts(cluster);
    struct membership *membership = cluster->nodes[0].membership;
    for (uint32_t slot = 1; slot < 21; slot++) {
        report_not_me(membership, slot, member_generation(membership_member(membership, slot)),
                      cluster->now_ns);
    }
    cluster->nodes[0].is_dirty = true;
    cluster_run(cluster, 6 * NS_PER_MS);
    cr_assert_leq(cluster->nodes[0].packets_by_type[MESSAGE_GOSSIP], 5,
                  "20 verdicts of 24 bytes fit into one packet, to 4 and perhaps to a dead one");
    cr_assert_gt(cluster->nodes[0].packets_by_type[MESSAGE_GOSSIP], 0);
    cluster_destroy(cluster);
}

Test(gossip, an_idle_cluster_is_quiet_and_asleep) {
    struct cluster *cluster = cluster_create(77);
    cluster_form(cluster, 20);
    cluster_run(cluster, 20 * NS_PER_S);
    cluster_reset_counts(cluster);
    cluster_run(cluster, 100 * NS_PER_S);
    for (uint32_t i = 0; i < 20; i++) {
        const struct cluster_node *node = &cluster->nodes[i];
        cr_assert_eq(node->packets_by_type[MESSAGE_GOSSIP], 0);
        cr_assert_leq(node->packets_by_type[MESSAGE_SYNC], 6, "one per 30 periods, and no answer");
        cr_assert_leq(node->packets, 30);
        cr_assert_leq(node->steps, 100, "wakes: syncs, and the healing contact about every 20 s");
    }
    cluster_destroy(cluster);
}

Test(gossip, a_lone_node_keeps_nothing_to_say) {
    struct cluster *cluster = cluster_create(78);
    cluster_start(cluster, 0, 0, 1000);
    set_weight(cluster, 0, 5);
    cluster_run(cluster, NS_PER_S);
    cluster_reset_counts(cluster);
    cluster_run(cluster, 100 * NS_PER_S);
    cr_assert_eq(cluster->nodes[0].steps, 0);
    cr_assert_eq(membership_deadline(cluster->nodes[0].membership), TIME_NEVER);
    cluster_destroy(cluster);
}

Test(gossip, payload_and_liveness_do_not_disturb_each_other) {
    struct cluster *cluster = cluster_create(79);
    cluster_form(cluster, 10);
    struct membership *membership = cluster->nodes[3].membership;
    report_self_version(membership, cluster->nodes[3].generation, 5, cluster->now_ns);
    set_weight(cluster, 3, 9);
    cluster_run(cluster, 3 * NS_PER_S);
    const struct member *seen = cluster_look(cluster, 8, 3);
    cr_assert_eq(seen->version, 5);
    cr_assert_eq(seen->record->weight, 9);
    cr_assert_eq(seen->record->payload_version, MARKS_ALL + 1);
    struct record_fields other;
    record_fields_of(seen->record, &other);
    other.name = "node-x";
    other.name_bytes = 6;
    cr_assert_eq(membership_set_payload(membership, &other, cluster->now_ns), HENGE_INVALID);
    cluster_destroy(cluster);
}

Test(gossip, version_at_its_end_becomes_a_generation) {
    struct cluster *cluster = cluster_create(80);
    cluster_form(cluster, 5);
    uint64_t before = cluster->nodes[3].generation;
    report_self_version(cluster->nodes[3].membership, before, UINT32_C(1) << 31, cluster->now_ns);
    cluster->nodes[3].is_dirty = true;
    cluster_run(cluster, 3 * NS_PER_S);
    cr_assert_eq(member_generation(cluster_look(cluster, 0, 3)), before + 1);
    cr_assert_eq(cluster_look(cluster, 0, 3)->version, 0);
    cluster_destroy(cluster);
}

Test(gossip, small_datagrams_are_kept_to_and_large_records_refused) {
    struct cluster *cluster = cluster_create(81);
    cluster->settings.payload_bytes_max = 524; /* the outbox checks the size */
    cluster->probes = true;
    cluster_form(cluster, 30);
    cr_assert(cluster_run_until(cluster, 30 * NS_PER_S, cluster_agrees));
    struct record_fields fields;
    char value[500];
    memset(value, 'v', sizeof value);
    struct membership *membership = cluster->nodes[3].membership;
    record_fields_of(membership_member(membership, 0)->record, &fields);
    fields.metadata_count = 1;
    fields.metadata[0] = (struct record_pair){"k", value, 1, 300};
    cr_assert_eq(membership_set_payload(membership, &fields, cluster->now_ns), HENGE_OK);
    fields.metadata[0].value_bytes = 500;
    cr_assert_eq(membership_set_payload(membership, &fields, cluster->now_ns), HENGE_FULL);
    cluster->nodes[3].is_dirty = true;
    cluster_run(cluster, 5 * NS_PER_S);
    cr_assert_eq(cluster_look(cluster, 20, 3)->record->metadata_count, 1);
    cluster_destroy(cluster);
}

/* One packet has an outdated verdict on a member, which must be answered with its record, and then
 * a newer record that replaces that one. No other node holds either, so AddressSanitizer detects a
 * late access. */
Test(gossip, an_answer_is_made_when_the_packet_has_been_heard) {
    struct cluster *cluster = cluster_create(230);
    cluster_form(cluster, 4);
    const struct member *member = cluster_look(cluster, 0, 2);
    const struct member *sender = membership_member(cluster->nodes[1].membership, 0);
    const struct message_header head = {MESSAGE_GOSSIP, sender->record->name_hash,
                                        member_generation(sender)};
    struct update stale = {.name_hash = member->record->name_hash,
                           .liveness = {member_generation(member), 1, .status = HENGE_DEAD}};
    uint8_t message[1448];
    struct record_fields fields;
    record_fields_of(member->record, &fields);
    for (uint16_t round = 0; round < 2; round++) {
        struct bytes_writer writer = bytes_writer_of(message, sizeof message);
        message_header_put(&writer, &head);
        bytes_put_u16(&writer, 1 + round);
        if (round == 1) {
            wire_update_put(&writer, &stale);
        }
        fields.payload_version++;
        fields.weight = 5 + round;
        struct record *record = record_pool_get(cluster->record_pool, &fields);
        struct update news = {.name_hash = record->name_hash,
                              .liveness = {record->generation, 3, .status = HENGE_ALIVE},
                              .encoded = record->encoded,
                              .encoded_bytes = record->encoded_bytes};
        wire_update_put(&writer, &news);
        record_release(cluster->record_pool, record);
        cluster_inject(cluster, 0, 1, message, bytes_written(&writer));
        record_fields_of(cluster_look(cluster, 0, 2)->record, &fields);
    }
    cr_assert_eq(cluster_look(cluster, 0, 2)->record->weight, 6);
    cr_assert_eq(cluster_look(cluster, 0, 2)->version, 3);
    cluster_destroy(cluster);
}

/* Returns how many of three late ACKs node 0 reports, if they come from these slots in turn. */
static uint64_t slow_reports_about(const uint32_t slots[3], bool is_congested) {
    struct cluster *cluster = cluster_create(79);
    cluster->zone_every = 1;
    cluster_form(cluster, 5);
    struct membership *membership = cluster->nodes[0].membership;
    if (is_congested) {
        report_about(membership, REPORT_CONGESTED, slots[0], 0, 0, cluster->now_ns);
    }
    for (uint32_t i = 0; i < 3; i++) {
        report_about(membership, REPORT_PEER_SLOW, slots[i], 0, 0, cluster->now_ns);
        cluster->nodes[0].is_dirty = true;
        cluster_run(cluster, 100 * NS_PER_MS);
    }
    const uint64_t reports = cluster->nodes[0].packets_by_type[MESSAGE_SLOW];
    cluster_destroy(cluster);
    return reports;
}

Test(gossip, a_congested_link_does_not_make_its_members_slow) {
    cr_assert_eq(slow_reports_about((const uint32_t[]){1, 2, 3}, false), 3);
    cr_assert_eq(slow_reports_about((const uint32_t[]){1, 2, 3}, true), 0);
    cr_assert_eq(slow_reports_about((const uint32_t[]){1, 1, 1}, true), 2, "but one slow member");
}

/* Returns how many packets node 0 sends to forward an update about each of 20 members of its
 * zone, which raises either the version or the weight. */
static uint64_t packets_forwarded(bool is_congested, bool has_payload) {
    struct cluster *cluster = cluster_create(80);
    cluster->zone_every = 1;
    cluster_form(cluster, 22);
    cluster_reset_counts(cluster);
    struct membership *membership = cluster->nodes[0].membership;
    for (uint32_t number = 2; number < 22; number++) {
        const uint32_t slot = cluster_slot(cluster, 0, number);
        if (is_congested) {
            report_about(membership, REPORT_CONGESTED, slot, 0, 0, cluster->now_ns);
        }
        if (has_payload) {
            set_weight(cluster, number, 9);
        } else {
            const struct member *own = membership_member(cluster->nodes[number].membership, 0);
            report_self_version(cluster->nodes[number].membership, member_generation(own),
                                own->version + 1, cluster->now_ns);
            cluster->nodes[number].is_dirty = true;
        }
        cluster_run(cluster, 250 * NS_PER_MS);
    }
    const uint64_t packets = cluster->nodes[0].packets_by_type[MESSAGE_GOSSIP];
    cluster_destroy(cluster);
    return packets;
}

Test(gossip, within_a_congested_zone_refutations_need_the_budget_but_payloads_do_not) {
    cr_assert_gt(packets_forwarded(false, false), 100);
    cr_assert_leq(packets_forwarded(true, false), BUDGET_WINDOW + 5);
    cr_assert_gt(packets_forwarded(true, true), 100);
}
