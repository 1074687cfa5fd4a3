/* Members that were declared dead and return: who counts an absence, who rejoins as JOINING, and
 * what the removal delay does to the rings. Every test watches all nodes after every step. */
#include "tests/sim/stage.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <stdlib.h>

enum { SEEDS = 6, HOSTS_MAX = 64, DELAY_S = 120 };

static struct stage stage;
static uint64_t seed;

/* What each host has done since watch_reset. */
static struct watched {
    bool was_joining;
    uint64_t dead_at; /* bit i: host i has considered it dead */
    uint32_t absences_before;
    uint64_t current, next; /* ring fingerprints */
    uint32_t ring_changes;
    uint64_t ring_changed_ns;
} watched[HOSTS_MAX];

static const struct gossip_node *node_of(uint32_t host) {
    return sim_gossip(stage.sim, host);
}

static uint32_t absences_of(uint32_t host) {
    const struct henge_view *view = atomic_load(&node_of(host)->views.current);
    return view->absences - watched[host].absences_before;
}

static void on_step(void *context, struct sim *sim, uint32_t host) {
    (void)context;
    if (!sim_is_up(sim, host)) {
        return;
    }
    struct watched *its = &watched[host];
    const uint64_t current = henge_ring_fingerprint(node_of(host)->rings.current->ring);
    const uint64_t next = henge_ring_fingerprint(node_of(host)->rings.next->ring);
    its->was_joining |= sim_look(sim, host, host)->record->ring_state == HENGE_RING_JOINING;
    if (current != its->current || next != its->next) {
        its->ring_changes++;
        its->ring_changed_ns = sim_now_ns(sim);
    }
    its->current = current;
    its->next = next;
}

static void on_change(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change) {
    (void)context;
    if (change->status == HENGE_DEAD && !change->is_forgotten) {
        const struct member *member = membership_member(node_of(host)->membership, change->slot);
        watched[sim_host_of_name_hash(sim, member->record->name_hash)].dead_at |= UINT64_C(1)
                                                                                  << host;
    }
}

static void watch_reset(void) {
    for (uint32_t host = 0; host < stage.settings.hosts; host++) {
        on_step(NULL, stage.sim, host);
        watched[host].was_joining = false;
        watched[host].ring_changes = 0;
        watched[host].dead_at = 0;
        watched[host].absences_before =
            sim_is_up(stage.sim, host) ? membership_absences(node_of(host)->membership) : 0;
    }
}

static void run_s(uint64_t seconds) {
    stage_run(&stage, seconds * STAGE_SECOND);
}

static struct henge_config *prepare(uint32_t hosts, uint32_t delay_s) {
    stage_init(&stage, hosts, seed);
    stage.settings.config.ring_removal_delay_ms = delay_s * 1000;
    return &stage.settings.config;
}

static void form(void) {
    cr_assert(stage_form(&stage));
    run_s(20);
    sim_observe(stage.sim, &(struct sim_observer){.on_step = on_step, .on_change = on_change});
    watch_reset();
}

static void finish(void) {
    cr_assert_eq(stage_end(&stage), 0, "seed %d", (int)seed);
}

/* Hosts first .. end - 1. */
static void expect(uint32_t first, uint32_t end, bool was_absent, bool was_joining) {
    for (uint32_t host = first; host < end; host++) {
        cr_assert_eq(absences_of(host) > 0, was_absent, "seed %d, host %u of %u", (int)seed, host,
                     stage.settings.hosts);
        cr_assert_leq(absences_of(host), 4, "seed %d, host %u", (int)seed, host);
        cr_assert_eq(watched[host].was_joining, was_joining, "seed %d, host %u of %u", (int)seed,
                     host, stage.settings.hosts);
    }
}

static void expect_one_ring(void) {
    for (uint32_t host = 1; host < stage.settings.hosts; host++) {
        if (sim_is_up(stage.sim, host)) {
            cr_assert(watched[host].current == watched[0].current &&
                          watched[host].next == watched[0].next,
                      "seed %d: host %u has another ring", (int)seed, host);
        }
    }
}

static void expect_no_ring_change(uint32_t first, uint32_t end) {
    for (uint32_t host = first; host < end; host++) {
        cr_assert_eq(watched[host].ring_changes, 0, "seed %d, host %u", (int)seed, host);
    }
    expect_one_ring();
}

/* Partitions the hosts from `border` on. All members change their metadata around the heal, as
 * transfers do, and a short pause makes one member on each side raise its version. */
static void split_busily(uint32_t border, uint64_t seconds) {
    const uint32_t hosts = stage.settings.hosts;
    stage_split(&stage, border, 0);
    run_s(seconds - 8);
    stage_act(&stage, SIM_PAUSE, hosts - 1, 1, 2200 * STAGE_MS, 0);
    stage_act(&stage, SIM_PAUSE, 0, 1, 2200 * STAGE_MS, 0);
    run_s(7);
    for (int round = 0; round < 12; round++) {
        stage_act(&stage, SIM_METADATA, 0, hosts, 0, 0);
        stage_run(&stage, 300 * STAGE_MS);
        if (round == 3) {
            stage_heal(&stage);
        }
    }
    run_s(40);
}

Test(absences, the_minority_rejoins_as_joining_and_the_majority_stays_active, TIER_CI) {
    const uint32_t shapes[][2] = {{3, 2}, {5, 4}, {5, 3}, {7, 4}, {12, 7}, {20, 17}};
    for (seed = 1; seed <= SEEDS; seed++) {
        for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
            prepare(shapes[i][0], 0)->dead_shown_s = seed % 3 == 0 ? 10 : 3600;
            stage.settings.network.loss_ppm = seed % 2 * 50000;
            form();
            split_busily(shapes[i][1], 60);
            expect(0, shapes[i][1], false, false);
            expect(shapes[i][1], shapes[i][0], true, true);
            finish();
        }
    }
}

/* Partitions that heal while members are being declared dead, in quick succession. */
Test(absences, a_member_that_the_majority_declared_dead_finds_out_after_any_partition, TIER_CI) {
    for (seed = 1; seed <= SEEDS; seed++) {
        const uint32_t hosts = 3 + 2 * ((uint32_t)seed % 5), border = hosts / 2 + 1;
        prepare(hosts, 0);
        stage.settings.network.loss_ppm = seed % 2 * 100000;
        form();
        for (uint64_t seconds = 3; seconds < 16; seconds++) {
            watch_reset();
            stage_split(&stage, border, seconds * STAGE_SECOND);
            run_s(seconds);
            stage_act(&stage, SIM_METADATA, 0, hosts, 0, 0);
            run_s(seed % 3 == 0 ? 15 : 70);
            for (uint32_t host = border; host < hosts; host++) {
                const bool was_dead = watched[host].dead_at % (UINT64_C(1) << border) != 0;
                cr_assert(!was_dead || absences_of(host) > 0, "seed %d, host %u, %d s", (int)seed,
                          host, (int)seconds);
            }
        }
        finish();
    }
}

Test(absences, without_a_majority_every_member_was_absent_and_stays_active) {
    for (seed = 1; seed <= SEEDS; seed++) {
        prepare(7, 0);
        form();
        stage_split(&stage, 3, 0);
        split_busily(5, 40);
        expect(0, 7, true, false);
        finish();
    }
}

Test(absences, equal_halves_both_count_an_absence_and_stay_active) {
    for (seed = 1; seed <= SEEDS; seed++) {
        const uint32_t half = 1 + (uint32_t)seed % 3;
        prepare(2 * half, 0);
        form();
        split_busily(half, 40);
        expect(0, 2 * half, true, false);
        finish();
    }
}

Test(absences, a_later_crash_does_not_make_the_minority_a_majority) {
    for (seed = 1; seed <= SEEDS; seed++) {
        prepare(7, 0);
        form();
        stage_split(&stage, 4, 0);
        run_s(90);
        stage_act(&stage, SIM_CRASH, 6, 1, 0, 0);
        run_s(30);
        stage_heal(&stage);
        run_s(40);
        expect(0, 4, false, false);
        expect(4, 6, true, true);
        finish();
    }
}

Test(absences, a_member_that_restarted_in_the_minority_was_absent) {
    for (seed = 1; seed <= SEEDS; seed++) {
        prepare(7, 0);
        form();
        stage_split(&stage, 4, 0);
        run_s(30);
        stage_restart(&stage, 6, STAGE_SECOND, 5, 0);
        stage_restart(&stage, 1, STAGE_SECOND, 0, 0);
        run_s(60);
        stage_heal(&stage);
        run_s(40);
        expect(0, 1, false, false);
        cr_assert_not(watched[1].was_joining); /* it cannot tell which side it was on */
        expect(2, 4, false, false);
        expect(4, 7, true, true);
        finish();
    }
}

Test(absences, an_ordinary_restart_is_no_absence) {
    for (seed = 1; seed <= SEEDS; seed++) {
        prepare(5, 0);
        form();
        stage_restart(&stage, 4, 30 * STAGE_SECOND, 0, 0);
        run_s(60);
        expect(0, 5, false, false);
        finish();
    }
}

Test(absences, a_forgotten_member_finds_out) {
    for (seed = 1; seed <= SEEDS; seed++) {
        struct henge_config *config = prepare(5, 0);
        config->dead_shown_s = 10;
        config->tombstone_hours = 1;
        form();
        if (seed % 2 == 0) {
            split_busily(3, 4000);
        } else {
            stage_act(&stage, SIM_PAUSE, 3, 2, 4000 * STAGE_SECOND, 0);
            run_s(4040);
        }
        expect(0, 3, false, false);
        expect(3, 5, true, true);
        finish();
    }
}

/* It hears of its death immediately, and its hold could end long before it is heard again. */
Test(absences, a_mute_member_counts_an_absence_when_it_is_heard_again) {
    for (seed = 1; seed <= SEEDS; seed++) {
        prepare(5, 0);
        form();
        stage_mute(&stage, 4, 0);
        run_s(200);
        watch_reset();
        stage_heal(&stage);
        run_s(40);
        expect(0, 4, false, false);
        expect(4, 5, true, true);
        finish();
    }
}

Test(absences, an_absence_counts_without_a_hold) {
    for (seed = 1; seed <= SEEDS; seed++) {
        prepare(5, 0)->ring_rejoin_hold_ms = 0;
        form();
        stage_act(&stage, SIM_PAUSE, 4, 1, 30 * STAGE_SECOND, 0);
        run_s(60);
        expect(0, 4, false, false);
        expect(4, 5, true, false);
        finish();
    }
}

/* The delay is longer than dead members are shown. */
static void form_with_delay(uint32_t hosts) {
    struct henge_config *config = prepare(hosts, DELAY_S);
    config->dead_shown_s = 10;
    config->vnodes = 8;
    config->ring_token_choices = seed % 2 == 0 ? 8 : 1;
    stage.settings.network.loss_ppm = seed % 3 == 0 ? 100000 : 0;
    form();
}

Test(absences, no_ring_changes_when_a_member_returns_within_the_delay) {
    for (seed = 1; seed <= SEEDS; seed++) {
        form_with_delay(7);
        stage_act(&stage, SIM_PAUSE, 6, 1, (DELAY_S - 5) * STAGE_SECOND, 0);
        run_s(DELAY_S + 30);
        expect(6, 7, true, false);
        split_busily(4, 90);
        run_s(DELAY_S);
        expect(0, 4, false, false);
        expect(4, 7, true, false);
        expect_no_ring_change(0, 7);
        finish();
    }
}

Test(absences, no_other_ring_changes_after_a_one_way_partition_within_the_delay) {
    for (seed = 1; seed <= SEEDS; seed++) {
        const uint32_t hosts = seed % 4 < 2 ? 5 : 12;
        form_with_delay(hosts);
        stage_mute(&stage, hosts - 1, 60 * STAGE_SECOND);
        run_s(DELAY_S + 30);
        expect(hosts - 1, hosts, true, false);
        watch_reset();
        stage_act(&stage, SIM_LOSS_IN, hosts - 1, 1, 60 * STAGE_SECOND, SIM_MILLION);
        run_s(DELAY_S + 30);
        expect(hosts - 1, hosts, true, false);
        expect_no_ring_change(0, hosts - 1);
        finish();
    }
}

Test(absences, a_member_that_returns_after_the_delay_is_joining) {
    for (seed = 1; seed <= SEEDS; seed++) {
        form_with_delay(7);
        stage_act(&stage, SIM_PAUSE, 3, 1, (DELAY_S + 30) * STAGE_SECOND, 0);
        run_s(DELAY_S + 200);
        expect(3, 4, true, true);
        watch_reset();
        split_busily(4, DELAY_S + 30);
        expect(0, 4, false, false);
        expect(4, 7, true, true);
        finish();
    }
}

/* Hosts 5 and 6 restart together: through a running member, through each other, or without a seed.
 * Only the cluster remembers their tokens. */
Test(absences, no_other_ring_changes_when_members_restart_within_the_delay, TIER_CI) {
    const uint32_t seed_hosts[][2] = {{0, 1}, {6, 5}, {5, 6}};
    for (seed = 1; seed <= SEEDS; seed++) {
        form_with_delay(7);
        for (uint32_t way = 0; way < 12; way++) {
            const uint64_t down_ns = way % 2 == 0 ? 50 * STAGE_MS : 40 * STAGE_SECOND;
            const uint8_t how = SIM_RESTART_AWAITS_DATA | (way / 2 % 2 * SIM_RESTART_FORGETS);
            stage_restart(&stage, 5, down_ns, seed_hosts[way / 4][0], how);
            stage_restart(&stage, 6, down_ns, seed_hosts[way / 4][1], how);
            run_s(DELAY_S + 30);
            cr_assert_eq(sim_look(stage.sim, 0, 5)->record->ring_state, HENGE_RING_ACTIVE);
            expect_no_ring_change(0, 5);
        }
        finish();
    }
}

Test(absences, the_delay_covers_neither_a_leave_nor_a_late_restart) {
    for (seed = 1; seed <= SEEDS; seed++) {
        form_with_delay(7);
        stage_restart(&stage, 5, (DELAY_S + 30) * STAGE_SECOND, 0, SIM_RESTART_AWAITS_DATA);
        stage_act(&stage, SIM_LEAVE, 6, 1, 0, 0);
        run_s(20);
        cr_assert_eq(watched[0].ring_changes, 1);
        stage_restart(&stage, 6, STAGE_SECOND, 0, SIM_RESTART_AWAITS_DATA);
        run_s(DELAY_S + 40);
        cr_assert_eq(sim_look(stage.sim, 0, 5)->record->ring_state, HENGE_RING_JOINING);
        cr_assert_eq(sim_look(stage.sim, 0, 6)->record->ring_state, HENGE_RING_JOINING);
        finish();
    }
}

/* The last host crashes. Hosts 1 to 3 restart during its delay: through a running member, without
 * a seed, and through a member that has only just restarted. Host 4 is paused while it dies, and
 * host 5 is partitioned since long before. */
Test(absences, every_node_drops_a_dead_member_at_the_same_time) {
    for (seed = 1; seed <= SEEDS; seed++) {
        const uint32_t hosts = seed % 4 == 0 ? 40 : 12;
        const struct sim_hosts all = {0, hosts, 1}, lone = {5, 1, 1};
        form_with_delay(hosts);
        sim_act(stage.sim, &(struct sim_action){.kind = SIM_CUT, .who = lone, .other = all});
        sim_act(stage.sim, &(struct sim_action){.kind = SIM_CUT, .who = all, .other = lone});
        run_s(50);
        stage_act(&stage, SIM_PAUSE, 4, 1, 0, 0);
        stage_act(&stage, SIM_CRASH, hosts - 1, 1, 0, 0);
        run_s(30);
        stage_heal(&stage);
        stage_restart(&stage, 1, STAGE_SECOND, 0, SIM_RESTART_FORGETS);
        stage_restart(&stage, 2, STAGE_SECOND, 2, SIM_RESTART_FORGETS);
        stage_restart(&stage, 3, STAGE_SECOND + 10 * STAGE_MS, 2, SIM_RESTART_FORGETS);
        run_s(70);
        expect_no_ring_change(6, hosts - 1);
        watch_reset();
        run_s(60);
        expect_one_ring();
        for (uint32_t host = 0; host < hosts - 1; host++) {
            const int64_t apart_ns =
                (int64_t)(watched[host].ring_changed_ns - watched[0].ring_changed_ns);
            cr_assert_eq(watched[host].ring_changes, 1, "seed %d, host %u", (int)seed, host);
            cr_assert_lt((uint64_t)llabs(apart_ns), 3 * STAGE_SECOND, "seed %d, host %u", (int)seed,
                         host);
        }
        finish();
    }
}

/* The partition heals before the lone host can tell that it was the minority. */
Test(absences, a_short_partition_does_not_shift_the_end_of_a_removal_delay) {
    for (seed = 1; seed <= SEEDS; seed++) {
        const struct sim_hosts all = {0, 6, 1}, lone = {4, 1, 1};
        form_with_delay(6);
        sim_act(stage.sim, &(struct sim_action){.kind = SIM_CUT, .who = lone, .other = all});
        sim_act(stage.sim, &(struct sim_action){.kind = SIM_CUT, .who = all, .other = lone});
        stage_act(&stage, SIM_CRASH, 5, 1, 0, 0);
        run_s(seed % 2 == 0 ? 12 : 19);
        stage_heal(&stage);
        run_s(60);
        watch_reset();
        run_s(120);
        expect_one_ring();
        const int64_t apart_ns = (int64_t)(watched[4].ring_changed_ns - watched[0].ring_changed_ns);
        cr_assert_eq(watched[4].ring_changes, 1, "seed %d", (int)seed);
        cr_assert_lt((uint64_t)llabs(apart_ns), 3 * STAGE_SECOND, "seed %d", (int)seed);
        finish();
    }
}
