/* bench/gossip/cases.c - see cases.h. */
#include "bench/gossip/cases.h"
#include "base/min_max.h"

enum { BURST_MAX = 1000, STREAM_SECONDS = 3, PPM_PER_PERCENT = 10000, SLOW_MEMBER_MS = 80 };

static struct sim_hosts one(uint32_t host) {
    return (struct sim_hosts){host, 1, 1};
}

static void act(const struct trial *trial, uint8_t kind, struct sim_hosts who, int64_t amount) {
    sim_act(trial->meter.sim, &(struct sim_action){.kind = kind, .who = who, .amount = amount});
}

static void run_us(const struct trial *trial, uint64_t us) {
    sim_run(trial->meter.sim, sim_now_ns(trial->meter.sim) + us * NS_PER_US);
}

static uint32_t members_of(const struct trial *trial) {
    return table_size(membership_table(sim_gossip(trial->meter.sim, 0)->membership));
}

/* A random witness that has made no update yet. Host 0 is left as a seed. */
static uint32_t pick(struct trial *trial) {
    for (;;) {
        const uint32_t host = 1 + (uint32_t)random_below(&trial->random, trial->first_spare - 1);
        if (trial->meter.hosts[host].is_witness && !trial->meter.hosts[host].is_subject) {
            return host;
        }
    }
}

static void update(struct trial *trial, uint32_t host) {
    meter_follow(&trial->meter, host);
    act(trial, SIM_METADATA, one(host), 0);
}

static void update_alone(struct trial *trial, uint32_t host) {
    update(trial, host);
    meter_single_out(&trial->meter, host);
}

static void with_loss(struct trial *trial, uint32_t percent) {
    act(trial, SIM_LOSS, one(0), (int64_t)percent * PPM_PER_PERCENT);
    update_alone(trial, pick(trial));
}

static void doom(struct trial *trial, uint32_t percent) {
    for (uint32_t left = members_of(trial) * percent / 100; left > 0; left--) {
        trial->meter.hosts[pick(trial)].is_witness = false;
    }
}

static void crash_doomed(const struct trial *trial) {
    for (uint32_t host = 0; host < trial->first_spare; host++) {
        if (!trial->meter.hosts[host].is_witness) {
            act(trial, SIM_CRASH, one(host), 0);
        }
    }
}

static void after_crashes(struct trial *trial, uint32_t percent) {
    doom(trial, percent);
    crash_doomed(trial);
    update_alone(trial, pick(trial));
}

/* The crashes come while members hold the update, but have not passed it on to all. */
static void before_crashes(struct trial *trial, uint32_t percent) {
    doom(trial, percent);
    with_loss(trial, 10);
    run_us(trial, 500 + random_below(&trial->random, 10000));
    crash_doomed(trial);
}

/* The joins are spread over 100 ms, and the update comes in the middle. */
static void during_joins(struct trial *trial, uint32_t percent) {
    const uint32_t count = members_of(trial) * percent / 100;
    for (uint32_t i = 0; i < count; i++) {
        trial->meter.hosts[trial->first_spare + i].is_witness = true;
    }
    for (uint32_t i = 0; i < count; i++) {
        act(trial, SIM_START, one(trial->first_spare + i), i % CASE_ZONES);
        if (i == count / 2) {
            update_alone(trial, pick(trial));
        }
        run_us(trial, 100000 / count);
    }
}

static struct sim_hosts zone_of(const struct trial *trial, uint32_t host) {
    const uint32_t zone = host % CASE_ZONES;
    return (struct sim_hosts){zone, (trial->first_spare - zone + CASE_ZONES - 1) / CASE_ZONES,
                              CASE_ZONES};
}

/* The origin's zone and the next one. */
static void with_cut(struct trial *trial, uint32_t) {
    const uint32_t origin = pick(trial);
    for (uint32_t way = 0; way < 2; way++) {
        sim_act(trial->meter.sim, &(struct sim_action){.kind = SIM_CUT,
                                                       .who = zone_of(trial, origin + way),
                                                       .other = zone_of(trial, origin + 1 - way)});
    }
    update_alone(trial, origin);
}

/* Two thirds of each zone lose each other, and the last third reaches both. */
static void with_cut_in_zones(struct trial *trial, uint32_t) {
    const uint32_t third = trial->first_spare / 3;
    for (uint32_t way = 0; way < 2; way++) {
        sim_act(trial->meter.sim, &(struct sim_action){.kind = SIM_CUT,
                                                       .who = {way * third, third, 1},
                                                       .other = {(1 - way) * third, third, 1}});
    }
    update_alone(trial, pick(trial));
}

static void with_isolated_member(struct trial *trial, uint32_t) {
    const uint32_t host = pick(trial);
    const struct sim_hosts ends[] = {one(host), zone_of(trial, host)};
    for (uint32_t way = 0; way < 2; way++) {
        sim_act(trial->meter.sim,
                &(struct sim_action){.kind = SIM_CUT, .who = ends[way], .other = ends[1 - way]});
    }
    update_alone(trial, pick(trial));
}

static void with_lossy_senders(struct trial *trial, uint32_t percent) {
    const uint32_t origin = pick(trial);
    for (uint32_t host = 0; host < trial->first_spare; host++) {
        if (host != origin && random_below(&trial->random, 100) < percent) {
            act(trial, SIM_LOSS_OUT, one(host), INT64_C(80) * PPM_PER_PERCENT);
        }
    }
    update_alone(trial, origin);
}

static void all_together(struct trial *trial, uint32_t) {
    for (uint32_t left = min_of(members_of(trial) - 1, (uint32_t)BURST_MAX); left > 0; left--) {
        update(trial, pick(trial));
    }
}

static void in_a_stream(struct trial *trial, uint32_t per_s) {
    for (uint32_t left = min_of(members_of(trial) - 1, STREAM_SECONDS * per_s); left > 0; left--) {
        update(trial, pick(trial));
        run_us(trial, 1000000 / per_s);
    }
}

static void past_a_slow_member(struct trial *trial, uint32_t per_s) {
    act(trial, SIM_DELAY, one(pick(trial)), SLOW_MEMBER_MS * NS_PER_MS);
    in_a_stream(trial, per_s);
}

static void stop_one(struct trial *trial, uint32_t kind) {
    const uint32_t host = pick(trial);
    meter_follow(&trial->meter, host);
    act(trial, (uint8_t)kind, one(host), 0);
}

const struct update_case update_cases[] = {
    {.name = "no loss", .play = with_loss},
    {.name = "10% loss", .play = with_loss, .amount = 10},
    {.name = "30% loss", .play = with_loss, .amount = 30},
    {.name = "a third have just crashed", .play = after_crashes, .amount = 33},
    {.name = "10% loss, and a tenth crash", .play = before_crashes, .amount = 10},
    {.name = "a tenth are joining", .play = during_joins, .amount = 10, .is_unpriced = true},
    {.name = "two zones lose each other", .play = with_cut},
    {.name = "two racks lose each other", .play = with_cut_in_zones},
    {.name = "a member loses its own zone", .play = with_isolated_member},
    {.name = "a tenth lose 80% of their output", .play = with_lossy_senders, .amount = 10},
    {.name = "all update together", .play = all_together, .is_burst = true},
    {.name = "100 updates a second", .play = in_a_stream, .amount = 100, .is_burst = true},
    {.name = "the same, and one member is slow",
     .play = past_a_slow_member,
     .amount = 100,
     .is_burst = true},
    {.name = "a leave", .play = stop_one, .amount = SIM_LEAVE},
    {.name = "all updates about a crash",
     .play = stop_one,
     .amount = SIM_CRASH,
     .is_untimed = true},
};
const uint32_t update_cases_count = sizeof(update_cases) / sizeof(*update_cases);
