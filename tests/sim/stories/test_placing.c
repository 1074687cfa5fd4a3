/* Stories of choosing a place in the ring, in virtual time: one at a time, all at once, after a
 * restart. */
#include "tests/sim/stage.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct stage stage;

static void configure(uint32_t hosts, uint64_t seed) {
    stage_init(&stage, hosts, seed);
    stage.settings.config.ring_token_choices = 16;
    stage.settings.config.vnodes = 100;
    stage.settings.zones = 3;
}

static void form(uint32_t hosts, uint64_t seed) {
    configure(hosts, seed);
    cr_assert(stage_form(&stage)); /* all others start at one moment */
}

static const struct record *record_at(const struct stage *play, uint32_t at, uint32_t subject) {
    return sim_look(play->sim, at, subject)->record;
}

static bool are_all_active(const struct stage *play) {
    for (uint32_t host = 0; host < play->settings.hosts; host++) {
        if (record_at(play, host, host)->ring_state != HENGE_RING_ACTIVE) {
            return false;
        }
    }
    return stage_agrees(play);
}

static uint32_t count_chosen(void) {
    uint32_t count = 0;
    for (uint32_t host = 0; host < stage.settings.hosts; host++) {
        count += record_at(&stage, host, host)->choices_bytes > 0;
    }
    return count;
}

static const struct henge_ring *ring_of(uint32_t host) {
    return sim_gossip(stage.sim, host)->rings.current->ring;
}

static double peak_of(const struct henge_ring *ring, uint32_t hosts) {
    double peak = 0;
    for (uint32_t slot = 0; slot < hosts; slot++) {
        const double share = henge_ring_ownership(ring, slot) * hosts;
        peak = share > peak ? share : peak;
    }
    return peak;
}

/* Each sees the choices of those before it: side by side, the fullest would hold half as much again
 * as the mean. */
Test(placing, nodes_that_join_together_choose_tokens_in_turn) {
    for (uint64_t seed = 1; seed <= 3; seed++) {
        form(32, seed);
        cr_assert(stage_run_until(&stage, 4 * STAGE_SECOND, are_all_active));
        cr_assert_eq(count_chosen(), 31, "all but the first, who had nobody to choose among");
        stage_run(&stage, 5 * STAGE_SECOND);
        cr_assert_eq(henge_ring_members_count(ring_of(7)), 32);
        cr_assert_lt(peak_of(ring_of(7), 32), 1.03);
        cr_assert_eq(stage_end(&stage), 0);
    }
}

static uint32_t number_from(const char *variable, uint32_t fallback) {
    const char *text = getenv(variable);
    return text != NULL ? (uint32_t)strtoul(text, NULL, 10) : fallback;
}

/* The hosts of a burst publish no views, which would take most of the time. */
static double peak_of_records(void) {
    const uint32_t hosts = stage.settings.hosts;
    const struct gossip_node *node = sim_gossip(stage.sim, 0);
    const struct ring_parameters parameters = gossip_node_ring_source(node, 0).parameters;
    struct ring_member *members = calloc(hosts, sizeof(*members));
    for (uint32_t host = 0; host < hosts; host++) {
        members[host] = ring_member_of_record(record_at(&stage, 0, host), host);
    }
    struct henge_ring *ring;
    cr_assert(ring_build(node->memory, &parameters, members, hosts, &ring) == HENGE_OK);
    const double peak = peak_of(ring, hosts);
    ring_destroy(node->memory, ring);
    free(members);
    return peak;
}

/* BURST_MEMBERS start within BURST_SPREAD_MS of each other. */
Test(placing, a_join_burst_is_balanced, TIER_CI) {
    const uint32_t hosts = number_from("BURST_MEMBERS", 200);
    const uint64_t spread_ns = number_from("BURST_SPREAD_MS", 0) * STAGE_MS;
    configure(hosts, number_from("BURST_SEED", 1));
    stage.settings.builds_views = false;
    stage_open(&stage);
    const uint64_t start_ns = sim_now_ns(stage.sim);
    stage_act(&stage, SIM_START, 0, 1, 0, -1);
    for (uint32_t host = 1; host < hosts; host++) {
        stage_act(&stage, SIM_START, host, 1, 0, 0);
        stage_run(&stage, spread_ns / hosts);
    }
    stage_run(&stage, 100 * STAGE_MS);
    cr_assert(stage_run_until(&stage, 60 * STAGE_SECOND, are_all_active));
    const double peak = peak_of_records();
    printf("%u members: %u have chosen after %.1f s; the busiest has %.3f times its share\n", hosts,
           count_chosen(), (double)(sim_now_ns(stage.sim) - start_ns) / STAGE_SECOND, peak);
    cr_assert_leq(peak, 1.06);
    cr_assert_eq(stage_end(&stage), 0);
}

static bool is_active_everywhere(const struct stage *play) {
    for (uint32_t host = 0; host < play->settings.hosts; host++) {
        if (record_at(play, host, 3)->ring_state != HENGE_RING_ACTIVE) {
            return false;
        }
    }
    return stage_agrees(play);
}

Test(placing, a_node_that_returns_gets_its_former_tokens) {
    form(24, 1);
    cr_assert(stage_run_until(&stage, 4 * STAGE_SECOND, are_all_active));
    stage_run(&stage, 5 * STAGE_SECOND);
    const uint64_t ring = henge_ring_fingerprint(ring_of(7));
    stage_restart(&stage, 3, STAGE_SECOND, 0, SIM_RESTART_FORGETS);
    stage_run(&stage, 1100 * STAGE_MS);
    cr_assert(stage_run_until(&stage, 500 * STAGE_MS, is_active_everywhere),
              "it does not choose anew");
    stage_run(&stage, 5 * STAGE_SECOND);
    cr_assert_eq(henge_ring_fingerprint(ring_of(7)), ring);
    cr_assert_eq(stage_end(&stage), 0);
}

/* The one before it in the row is gone for good, or does not get on: nobody waits for ever. */
Test(placing, a_joiner_that_is_stuck_delays_the_others_only_briefly) {
    stage_init(&stage, 8, 1);
    stage.settings.config.ring_token_choices = 16;
    stage.settings.config.vnodes = 100;
    stage_open(&stage);
    stage_act(&stage, SIM_START, 0, 1, 0, -1);
    stage_act(&stage, SIM_START, 1, 7, 0, 0);
    stage_run(&stage, 100 * STAGE_MS);
    stage_act(&stage, SIM_STALL_GOSSIP, 1, 3, 20 * STAGE_SECOND, 0);
    stage_run(&stage, 12 * STAGE_SECOND);
    for (uint32_t host = 4; host < 8; host++) {
        cr_assert_eq(record_at(&stage, host, host)->ring_state, HENGE_RING_ACTIVE);
    }
    stage_run(&stage, 20 * STAGE_SECOND);
    cr_assert(are_all_active(&stage));
    cr_assert_eq(stage_end(&stage), 0);
}
