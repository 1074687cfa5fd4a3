/* Stories of networks as they are, in virtual time: members that advertise an address that nothing
 * reaches, hosts that send from another address than their own, round trips longer than the preset
 * expects. The host in question is the last one. */
#include "core/node/views/live_status.h"
#include "membership/detector/detector_internal.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "tests/sim/stage.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>

static struct stage stage;
static bool tracks_paths = true;

static uint32_t last_host(void) {
    return stage.settings.hosts - 1;
}

/* All start at once, the last one with this fault, for good. */
static void start(uint32_t hosts, uint64_t seed, enum sim_action_kind fault, int64_t amount) {
    stage_init(&stage, hosts, seed);
    stage.settings.config.probe_reachability = tracks_paths;
    stage_open(&stage);
    stage_act(&stage, fault, last_host(), 1, 0, amount);
    stage_act(&stage, SIM_START, 0, 1, 0, -1);
    stage_run(&stage, STAGE_SECOND);
    stage_act(&stage, SIM_START, 1, hosts - 1, 0, 0);
}

/* How many hosts have the last one in their present ring. */
static uint32_t owner_for(const struct stage *play) {
    uint32_t subject = play->settings.hosts - 1, count = 0;
    for (uint32_t host = 0; host < play->settings.hosts; host++) {
        const struct member *member = sim_look(play->sim, host, subject);
        count += member != NULL && member->status < HENGE_DEAD &&
                 member->record->ring_state != HENGE_RING_JOINING;
    }
    return count;
}

static bool owns_nothing(const struct stage *play) {
    return owner_for(play) == 0;
}

static bool owns_keys(const struct stage *play) {
    return owner_for(play) == play->settings.hosts;
}

/* A member that is merely JOINING would own keys in the next ring. */
static bool is_out(const struct stage *play) {
    uint32_t subject = play->settings.hosts - 1;
    return owns_nothing(play) &&
           stage_count(play, subject, HENGE_DEAD) + stage_count(play, subject, -1) == subject;
}

Test(reaching, a_member_with_a_wrong_address_leaves_the_ring_within_half_a_minute, TIER_CI) {
    const uint32_t sizes[] = {2, 3, 4, 5, 8, 40};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        for (uint64_t seed = 1; seed <= 3; seed++) {
            start(sizes[i], seed, SIM_HIDDEN, 0);
            stage_run(&stage, 30 * STAGE_SECOND);
            for (int second = 0; second < 200; second++) {
                stage_run(&stage, STAGE_SECOND);
                cr_assert(is_out(&stage), "%u hosts, seed %d, after %d s more", sizes[i], (int)seed,
                          second);
            }
            cr_assert_not(
                membership_is_self_reachable(sim_gossip(stage.sim, last_host())->membership));
            cr_assert_eq(stage_end(&stage), 0);
        }
    }
}

/* A node of the released version does not find out by itself. It leaves the ring since the others
 * declare it dead, time and again. */
Test(reaching, a_member_unaware_that_it_is_unreachable_owns_no_keys_either, TIER_CI) {
    tracks_paths = false; /* as in that version */
    const uint32_t sizes[] = {2, 3, 4, 5, 8, 40};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        for (uint64_t seed = 1; seed <= 3; seed++) {
            start(sizes[i], seed, SIM_HIDDEN, 0);
            for (int tenth = 0; tenth < 2000; tenth++) {
                stage_run(&stage, 100 * STAGE_MS);
                sim_detector(stage.sim, last_host())->detector->reach = (struct own_reach){0};
                cr_assert(tenth < 300 || owns_nothing(&stage), "%u hosts, seed %d, after %d s",
                          sizes[i], (int)seed, tenth / 10);
            }
            cr_assert_eq(stage_end(&stage), 0);
        }
    }
}

Test(reaching, a_member_that_is_reached_again_gets_its_keys_back) {
    const uint32_t sizes[] = {2, 4, 24};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        start(sizes[i], 1, SIM_HIDDEN, 0);
        cr_assert(stage_run_until(&stage, 30 * STAGE_SECOND, is_out));
        stage_run(&stage, 60 * STAGE_SECOND);
        stage_heal(&stage);
        cr_assert(stage_run_until(&stage, 60 * STAGE_SECOND, owns_keys), "%u hosts", sizes[i]);
        cr_assert_eq(stage_end(&stage), 0);
    }
}

/* Nobody pings it any more, and there is nothing that it would have to refute. */
Test(reaching, a_forgotten_member_that_is_reached_again_gets_its_keys_back) {
    start(8, 1, SIM_HIDDEN, 0);
    cr_assert(stage_run_until(&stage, 30 * STAGE_SECOND, is_out));
    stage_run(&stage, 200 * STAGE_SECOND);
    cr_assert_eq(stage_count(&stage, last_host(), -1), 7);
    stage_heal(&stage);
    cr_assert(stage_run_until(&stage, 660 * STAGE_SECOND, owns_keys));
    (void)stage_end(&stage); /* that is later than the checkers ask for */
}

/* Of those whom somebody reaches, nobody is put out. */
static void expect_all_in(const char *what, uint32_t hosts) {
    for (uint32_t host = 0; host < hosts; host++) {
        const struct gossip_node *node = sim_gossip(stage.sim, host);
        const struct member *self = membership_member(node->membership, 0);
        cr_assert(membership_is_self_reachable(node->membership), "%s: %u of %u", what, host,
                  hosts);
        cr_assert_eq(self->record->ring_state, HENGE_RING_ACTIVE, "%s: %u of %u", what, host,
                     hosts);
    }
    cr_assert_eq(stage.tally.verdicts[HENGE_DEAD], 0, "%s, %u hosts", what, hosts);
}

Test(reaching, packet_loss_makes_nobody_unreachable, TIER_CI) {
    const uint32_t sizes[] = {2, 3, 5, 24};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        stage_init(&stage, sizes[i], 1);
        cr_assert(stage_form(&stage));
        stage_act(&stage, SIM_LOSS, 0, sizes[i], 0, 250000);
        for (int minute = 0; minute < 20; minute++) {
            stage_run(&stage, 60 * STAGE_SECOND);
            expect_all_in("loss", sizes[i]);
        }
        stage_heal(&stage);
        (void)stage_end(&stage);
    }
}

Test(reaching, a_one_way_cut_makes_nobody_unreachable) {
    const uint32_t sizes[] = {3, 4, 24};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        stage_init(&stage, sizes[i], 1);
        cr_assert(stage_form(&stage));
        struct sim_action cut = {.kind = SIM_CUT,
                                 .who = {.first = 0, .count = 1, .step = 1},
                                 .other = {.first = 1, .count = 1, .step = 1}};
        sim_act(stage.sim, &cut);
        stage_run(&stage, 1200 * STAGE_SECOND);
        expect_all_in("cut", sizes[i]);
        stage_heal(&stage);
        cr_assert_eq(stage_end(&stage), 0);
    }
}

static uint32_t round_trip_us(uint32_t at, uint32_t subject) {
    const struct gossip_node *node = sim_gossip(stage.sim, at);
    uint32_t slot = table_find(&node->membership->state.table, sim_name_hash(stage.sim, subject));
    return live_status_read(node->live_status, slot).rtt_us;
}

/* Bound to all its addresses, it answers from another one than that it was asked at. */
Test(reaching, a_member_that_answers_from_a_second_address_is_never_suspected) {
    start(5, 1, SIM_TWO_ADDRESSES, 0);
    stage_run(&stage, 300 * STAGE_SECOND);
    cr_assert_eq(stage.tally.changes[HENGE_SUSPECT], 0);
    for (uint32_t host = 0; host < 4; host++) {
        cr_assert_gt(round_trip_us(host, 4), 0);
        cr_assert_gt(round_trip_us(4, host), 0);
    }
    cr_assert_eq(stage_end(&stage), 0);
}

/* The LAN preset waits for half a second at most. */
Test(reaching, a_steady_distant_peer_is_never_suspected) {
    const int64_t round_trips_ms[] = {300, 340, 500, 700, 1000};
    for (size_t i = 0; i < sizeof(round_trips_ms) / sizeof(round_trips_ms[0]); i++) {
        start(6, 1, SIM_DELAY, round_trips_ms[i] * (int64_t)STAGE_MS);
        stage_run(&stage, 60 * STAGE_SECOND);
        cr_assert_eq(stage.tally.changes[HENGE_DEAD], 0);
        stage_reset(&stage);
        stage_run(&stage, 1200 * STAGE_SECOND);
        cr_assert_eq(stage.tally.changes[HENGE_SUSPECT], 0, "%d ms", (int)round_trips_ms[i]);
        cr_assert_geq(round_trip_us(0, 5) / 1000, round_trips_ms[i]);
        stage_heal(&stage);
        (void)stage_end(&stage);
    }
}
