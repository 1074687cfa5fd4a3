/* The tree, in virtual time: what a new record costs, and that it arrives within the bound. */
#include "base/assert.h"
#include "membership/membership_internal.h"
#include "membership/wire/message.h"
#include "tests/sim/stage.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>

enum { ZONES = 3, THIN_LINK = 3000 };

static struct stage stage;

static void form(uint32_t hosts, uint64_t zones, uint64_t seed) {
    stage_init(&stage, hosts, seed);
    stage.settings.zones = zones;
    stage.settings.builds_views = false;
    cr_assert(stage_form(&stage));
    stage_run(&stage, 10 * STAGE_SECOND);
    stage_reset(&stage);
}

static uint64_t bound_ns(void) {
    return membership_dissemination_bound_ns(sim_gossip(stage.sim, 0)->membership);
}

static uint32_t version_at(uint32_t host, uint32_t subject) {
    return sim_look(stage.sim, host, subject)->record->payload_version;
}

/* The running members that lack the subject's latest record. */
static uint32_t lacking(uint32_t subject) {
    uint32_t count = 0;
    for (uint32_t host = 0; host < stage.settings.hosts; host++) {
        count +=
            sim_is_up(stage.sim, host) && version_at(host, subject) != version_at(subject, subject);
    }
    return count;
}

static void update(uint32_t host) {
    stage_act(&stage, SIM_METADATA, host, 1, 0, 0);
}

static struct sim_hosts zone(uint32_t number) {
    return (struct sim_hosts){number, stage.settings.hosts / ZONES, ZONES};
}

static void both_ways(uint8_t kind, struct sim_hosts one, struct sim_hosts other, int64_t amount) {
    sim_act(stage.sim,
            &(struct sim_action){.kind = kind, .who = one, .other = other, .amount = amount});
    sim_act(stage.sim,
            &(struct sim_action){.kind = kind, .who = other, .other = one, .amount = amount});
}

/* The members update in turn. Each one's record must have arrived when the bound has passed,
 * unless either side has crashed. */
static void stream_within_bound(uint32_t updates, uint64_t gap_ns) {
    const uint32_t hosts = stage.settings.hosts, behind = (uint32_t)(bound_ns() / gap_ns);
    uint32_t versions[updates] = {};
    ASSERT(hosts > 0);
    for (uint32_t i = 0; i < updates + behind; i++) {
        for (uint32_t host = 0; host < hosts && i >= behind; host++) {
            const uint32_t origin = (i - behind) % hosts;
            cr_assert(!sim_is_up(stage.sim, host) || !sim_is_up(stage.sim, origin) ||
                          version_at(host, origin) >= versions[i - behind],
                      "update %u at host %u", i - behind, host);
        }
        if (i < updates && sim_is_up(stage.sim, i % hosts)) {
            update(i % hosts);
        }
        stage_run(&stage, gap_ns);
        if (i < updates && sim_is_up(stage.sim, i % hosts)) {
            versions[i] = version_at(i % hosts, i % hosts);
        }
    }
}

static void heal_and_end(void) {
    stage_heal(&stage);
    cr_assert_eq(stage_end(&stage), 0);
}

Test(updating, a_record_costs_two_packets_per_member) {
    enum { HOSTS = 99, UPDATES = 10 };
    form(HOSTS, ZONES, 1);
    for (uint32_t host = 0; host < UPDATES; host++) {
        update(host);
        stage_run(&stage, 5 * STAGE_MS);
        cr_assert_eq(lacking(host), 0);
        stage_run(&stage, STAGE_SECOND);
    }
    cr_assert_eq(stage.tally.packets[MESSAGE_GOSSIP], 0);
    cr_assert_leq((double)stage.tally.packets[MESSAGE_TREE], 2.1 * HOSTS * UPDATES);
    heal_and_end();
}

Test(updating, a_hundred_updates_a_second_meet_the_bound_despite_loss) {
    form(60, ZONES, 1);
    stage_act(&stage, SIM_LOSS, 0, 1, 0, SIM_MILLION / 10);
    stream_within_bound(300, 10 * STAGE_MS);
    heal_and_end();
}

/* Each hop takes as long as the bound assumes. */
Test(updating, a_distant_zone_is_not_mistaken_for_a_thin_link) {
    form(12, ZONES, 1);
    both_ways(SIM_LINK_DELAY, zone(0), zone(2), 50 * STAGE_MS);
    both_ways(SIM_LINK_DELAY, zone(1), zone(2), 50 * STAGE_MS);
    stage_run(&stage, 20 * STAGE_SECOND);
    stream_within_bound(300, 10 * STAGE_MS);
    heal_and_end();
}

/* The crashes come before the update, or while it is at the head, the roots or the delegates. */
Test(updating, crashed_delegates_are_bypassed, TIER_CI) {
    for (uint32_t step = 0; step < 6; step++) {
        form(90, step % 2 == 0 ? ZONES : 0, 1 + step);
        update(0);
        stage_run(&stage, step * STAGE_MS / 4);
        stage_act(&stage, SIM_CRASH, 1 + step * 10, 30, 0, 0);
        stage_run(&stage, bound_ns());
        cr_assert_eq(lacking(0), 0, "step %u", step);
        heal_and_end();
    }
}

/* Half of the batches for a zone of two would go to the dead member, and its repeats would use up
 * the other one's tokens. */
Test(updating, a_crash_in_a_small_zone_delays_no_record_despite_loss, TIER_CI) {
    for (uint32_t seed = 1; seed <= 12; seed++) {
        form(6 + seed % 2 * ZONES, ZONES, seed);
        stage_act(&stage, SIM_LOSS, 0, 1, 0, SIM_MILLION / 10);
        stage_act(&stage, SIM_CRASH, 1 + seed % 5, 1, 0, 0);
        stream_within_bound(150, 10 * STAGE_MS);
        heal_and_end();
    }
}

/* One of the six is the head of the other member of its zone. */
Test(updating, a_record_gets_past_a_stalled_head) {
    form(6, ZONES, 1);
    for (uint32_t stalled = 0; stalled < 6; stalled++) {
        const uint32_t origin = (stalled + ZONES) % 6;
        stage_act(&stage, SIM_STALL_GOSSIP, stalled, 1, 2 * bound_ns(), 0);
        update(origin);
        stage_run(&stage, bound_ns());
        cr_assert_eq(lacking(origin), 1);
        stage_run(&stage, 5 * STAGE_SECOND);
    }
    heal_and_end();
}

Test(updating, relays_bridge_two_zones_that_have_lost_each_other) {
    form(30, ZONES, 1);
    both_ways(SIM_CUT, zone(0), zone(1), 0);
    stream_within_bound(30, 100 * STAGE_MS);
    heal_and_end();
}

Test(updating, relays_bridge_a_cut_within_a_zone) {
    form(30, 0, 1);
    both_ways(SIM_CUT, (struct sim_hosts){0, 10, 1}, (struct sim_hosts){10, 10, 1}, 0);
    stream_within_bound(30, 100 * STAGE_MS);
    heal_and_end();
}

Test(updating, a_member_that_only_other_zones_reach_gets_and_sends_records) {
    form(30, ZONES, 1);
    both_ways(SIM_CUT, (struct sim_hosts){0, 1, 1}, (struct sim_hosts){ZONES, 9, ZONES}, 0);
    stream_within_bound(60, 50 * STAGE_MS);
    heal_and_end();
}

/* Every request is overdue before its answer arrives. Bypassing each of them at full speed would
 * take over a thousand packets per member. */
Test(updating, a_sudden_delay_causes_no_storm) {
    enum { HOSTS = 60 };
    form(HOSTS, ZONES, 1);
    stage_act(&stage, SIM_DELAY, 0, HOSTS, 0, 100 * STAGE_MS);
    update(7);
    stage_run(&stage, 3 * STAGE_SECOND);
    cr_assert_eq(lacking(7), 0);
    cr_assert_leq(stage.tally.packets[MESSAGE_TREE], UINT64_C(100) * HOSTS);
    heal_and_end();
}

Test(updating, members_that_cannot_keep_up_gossip_their_records) {
    enum { HOSTS = 30 };
    form(HOSTS, ZONES, 1);
    stage_act(&stage, SIM_SLOW, 0, HOSTS, 0, 6 * STAGE_MS);
    for (uint32_t i = 0; i < 300; i++) {
        for (uint32_t host = 0; host < HOSTS; host++) {
            membership_backlog(sim_gossip(stage.sim, host)->membership, true);
        }
        update(i % HOSTS);
        stage_run(&stage, 10 * STAGE_MS);
    }
    stage_run(&stage, 3 * STAGE_SECOND);
    cr_assert_eq(stage.tally.packets[MESSAGE_TREE], 0);
    cr_assert_eq(stage.tally.changes[HENGE_SUSPECT], 0);
    heal_and_end();
}

Test(updating, a_slow_member_is_not_mistaken_for_a_queue) {
    form(30, ZONES, 1);
    stage_act(&stage, SIM_DELAY, 1, 1, 0, 80 * STAGE_MS);
    stream_within_bound(300, 20 * STAGE_MS);
    heal_and_end();
}

Test(updating, jitter_is_not_mistaken_for_a_queue) {
    stage_init(&stage, 24, 1);
    stage.settings.zones = ZONES;
    stage.settings.network.delay_random_ns = 8 * STAGE_MS;
    cr_assert(stage_form(&stage));
    stage_run(&stage, 10 * STAGE_SECOND);
    stage_act(&stage, SIM_LOSS, 0, 1, 0, SIM_MILLION / 10);
    stream_within_bound(300, 10 * STAGE_MS);
    heal_and_end();
}

/* No head has measured a round trip yet. */
Test(updating, the_first_records_among_many_small_zones_meet_the_bound_despite_loss, TIER_CI) {
    form(80, 40, 1);
    stage_act(&stage, SIM_LOSS, 0, 1, 0, SIM_MILLION / 10);
    stream_within_bound(40, 50 * STAGE_MS);
    heal_and_end();
}

/* Zone 0 cannot reach zone 2, and crashes before its head has tried a relay. */
Test(updating, a_record_that_has_left_a_crashed_zone_reaches_all_others) {
    enum { HOSTS = 24 };
    form(HOSTS, ZONES, 1);
    both_ways(SIM_CUT, zone(0), zone(2), 0);
    update(0);
    stage_run(&stage, 30 * STAGE_MS);
    const uint32_t version = version_at(0, 0);
    const uint64_t left_ns = bound_ns() - 30 * STAGE_MS;
    cr_assert(version_at(1, 0) == version && version_at(2, 0) < version);
    sim_act(stage.sim, &(struct sim_action){.kind = SIM_CRASH, .who = zone(0)});
    stage_run(&stage, left_ns);
    for (uint32_t host = 2; host < HOSTS; host += ZONES) {
        cr_assert_eq(version_at(host, 0), version, "host %u", host);
    }
    heal_and_end();
}

Test(updating, a_small_burst_does_not_delay_a_single_record) {
    stage_init(&stage, 25, 1);
    stage.settings.config.gossip_burst = 8;
    stage.settings.config.gossip_packets_per_s = 20;
    cr_assert(stage_form(&stage));
    stage_run(&stage, 10 * STAGE_SECOND);
    update(0);
    stage_run(&stage, bound_ns());
    cr_assert_eq(lacking(0), 0);
    heal_and_end();
}

/* The head has tokens for less than half of its batches. One zone also loses a batch. */
Test(updating, a_head_that_is_short_of_tokens_starves_no_zone) {
    enum { HOSTS = 16, MANY_ZONES = 8, GAP_NS = 20 * STAGE_MS };
    stage_init(&stage, HOSTS, 1);
    stage.settings.zones = MANY_ZONES;
    stage.settings.config.gossip_packets_per_s = 100;
    cr_assert(stage_form(&stage));
    stage_run(&stage, 10 * STAGE_SECOND);
    for (uint32_t round = 0; round < 8; round++) {
        if (round == 4) {
            sim_act(stage.sim, &(struct sim_action){.kind = SIM_CUT,
                                                    .who = {0, 2, MANY_ZONES},
                                                    .other = {1, 2, MANY_ZONES},
                                                    .duration_ns = 100 * STAGE_MS});
        }
        const uint32_t version = version_at(0, 0);
        for (uint64_t i = 0; i < bound_ns() / GAP_NS; i++) {
            update(0);
            stage_run(&stage, GAP_NS);
        }
        for (uint32_t host = 0; host < HOSTS; host++) {
            cr_assert_gt(version_at(host, 0), version, "round %u, host %u", round, host);
        }
    }
    heal_and_end();
}

Test(updating, a_burst_reaches_a_zone_with_smaller_datagrams) {
    enum { HOSTS = 60, SMALLEST_PAYLOAD = 524 };
    form(HOSTS, ZONES, 1);
    for (uint32_t host = 2; host < HOSTS; host += ZONES) {
        sim_gossip(stage.sim, host)->membership->state.settings.payload_bytes_max =
            SMALLEST_PAYLOAD;
    }
    stage_act(&stage, SIM_METADATA, 0, HOSTS, 0, 0);
    stage_run(&stage, bound_ns());
    for (uint32_t host = 0; host < HOSTS; host++) {
        cr_assert_eq(lacking(host), 0, "host %u", host);
    }
    heal_and_end();
}

/* The uplink is the thinnest that the manual allows. */
static void flood_thin_link(uint32_t hosts, uint32_t together, uint64_t gap_ns) {
    form(hosts, ZONES, hosts);
    sim_act(stage.sim,
            &(struct sim_action){.kind = SIM_UPLINK, .who = zone(2), .amount = THIN_LINK});
    stage_run(&stage, 10 * STAGE_SECOND);
    for (uint32_t i = 0; i < 10 * STAGE_SECOND / gap_ns; i++) {
        stage_act(&stage, SIM_METADATA, i * together % hosts, together, 0, 0);
        stage_run(&stage, gap_ns);
    }
    stage_run(&stage, 3 * STAGE_SECOND);
    cr_assert_eq(stage.tally.changes[HENGE_SUSPECT], 0, "%u hosts", hosts);
    for (uint32_t host = 0; host < hosts; host++) {
        cr_assert_eq(lacking(host), 0, "%u hosts", hosts);
    }
    heal_and_end();
}

Test(updating, no_rate_of_updates_overflows_a_thin_link, TIER_CI) {
    static const uint32_t sizes[] = {12, 15, 30, 45, 60};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        flood_thin_link(sizes[i], 1, STAGE_SECOND);
        flood_thin_link(sizes[i], 1, 10 * STAGE_MS);
        flood_thin_link(sizes[i], sizes[i], 100 * STAGE_MS);
    }
}
