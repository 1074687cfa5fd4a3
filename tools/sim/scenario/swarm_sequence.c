/* tools/sim/scenario/swarm_sequence.c - see swarm_sequence.h. */
#include "tools/sim/scenario/swarm_sequence.h"
#include "base/assert.h"

enum { OUTAGES_MAX = 4, REACTIONS_MAX = 3, RECOVERY_PERIODS = 30 };

struct sequence {
    struct scenario *scenario;
    struct random *random;
    uint32_t started;           /* hosts from this one on have yet to start */
    bool is_out[SIM_HOSTS_MAX]; /* crashed or evicted */
};

static uint32_t draw(struct sequence *sequence, uint32_t from, uint32_t to) {
    return from + (uint32_t)random_below(sequence->random, to - from + 1);
}

static uint64_t draw_ns(struct sequence *sequence, uint32_t from_s, uint32_t to_s) {
    return draw(sequence, 1000 * from_s, 1000 * to_s) * NS_PER_MS;
}

static bool is_running(const struct sequence *sequence, uint32_t host) {
    return host < sequence->started && !sequence->is_out[host];
}

/* Returns a running host of the side other than `except`, or SIM_NOBODY. */
static uint32_t draw_host(struct sequence *sequence, struct sim_hosts side, uint32_t except) {
    const uint32_t offset = draw(sequence, 0, side.count - 1);
    for (uint32_t i = 0; i < side.count; i++) {
        const uint32_t host = side.first + (offset + i) % side.count;
        if (host != except && is_running(sequence, host)) {
            return host;
        }
    }
    return SIM_NOBODY;
}

/* Starts or restarts a host through another one of its side, if there is one. */
static bool add_boot(struct sequence *sequence, struct sim_action action, uint32_t host,
                     struct sim_hosts side) {
    action.who = (struct sim_hosts){host, 1, 1};
    action.amount = draw_host(sequence, side, host);
    return action.amount != SIM_NOBODY && scenario_add(sequence->scenario, &action);
}

static void add_rolling_restart(struct sequence *sequence, struct sim_hosts side, uint64_t at_ns,
                                uint64_t length_ns) {
    const uint64_t gap_ns = length_ns / side.count;
    struct sim_action restart = {.kind = SIM_RESTART};
    restart.duration_ns = time_earlier(gap_ns / 4, draw_ns(sequence, 0, 1));
    restart.flag = draw(sequence, 0, 1) == 0 ? SIM_RESTART_FORGETS : 0;
    for (uint32_t i = 0; i < side.count; i++) {
        restart.at_ns = at_ns + i * gap_ns;
        if (is_running(sequence, side.first + i)) {
            add_boot(sequence, restart, side.first + i, side);
        }
    }
}

static void add_growth(struct sequence *sequence, struct sim_hosts side, uint64_t at_ns,
                       uint64_t length_ns) {
    const uint32_t count = sequence->scenario->settings.hosts - sequence->started;
    for (uint32_t i = 0; i < count; i++) {
        const struct sim_action start = {.at_ns = at_ns + i * length_ns / count, .kind = SIM_START};
        sequence->started += add_boot(sequence, start, sequence->started, side);
    }
}

/* A host crashes, or one of `evictors` evicts it. Either way, one of them must remain. */
static void add_loss(struct sequence *sequence, uint8_t kind, struct sim_hosts side,
                     struct sim_hosts evictors, uint64_t at_ns) {
    const uint32_t victim = draw_host(sequence, side, SIM_NOBODY);
    const uint32_t evictor = draw_host(sequence, evictors, victim);
    if (victim != SIM_NOBODY && evictor != SIM_NOBODY) {
        const struct sim_action action = {.at_ns = at_ns,
                                          .kind = kind,
                                          .who = {kind == SIM_EVICT ? evictor : victim, 1, 1},
                                          .amount = kind == SIM_EVICT ? victim : 0};
        sequence->is_out[victim] = scenario_add(sequence->scenario, &action);
    }
}

/* The reactions follow each other. The hosts that have yet to start are on sides[1]. */
static void add_reactions(struct sequence *sequence, const struct sim_hosts sides[2],
                          uint64_t at_ns, uint64_t length_ns) {
    const uint32_t count = draw(sequence, 0, REACTIONS_MAX);
    const uint32_t larger = 2 * sides[0].count < sequence->started;
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t slot_ns = length_ns / count;
        const uint64_t wait_ns = random_below(sequence->random, slot_ns / 2);
        const uint64_t from_ns = at_ns + i * slot_ns + wait_ns;
        const struct sim_hosts side = sides[draw(sequence, 0, 1)];
        const uint32_t lot = draw(sequence, 0, 9);
        if (lot < 5) {
            add_rolling_restart(sequence, side, from_ns, slot_ns - wait_ns);
        } else if (lot < 8) {
            add_growth(sequence, sides[1], from_ns, slot_ns - wait_ns);
        } else if (lot < 9) {
            add_loss(sequence, SIM_CRASH, side, sides[larger], from_ns);
        } else {
            add_loss(sequence, SIM_EVICT, sides[1 - larger], sides[larger], from_ns);
        }
    }
}

/* Most cuts are complete. Of the others, some are one-way, some spare one host, and some separate
 * only a part of each side. */
static void add_cut(struct sequence *sequence, const struct sim_hosts sides[2], uint64_t at_ns,
                    uint64_t length_ns) {
    enum { LEAKY, PARTIAL, PARTIAL_ONE_WAY, ONE_WAY };
    const uint32_t lot = draw(sequence, 0, 9);
    const uint32_t from = draw(sequence, 0, 1);
    struct sim_hosts ends[2] = {sides[from], sides[1 - from]};
    ends[0].count -= lot == LEAKY && ends[0].count > 1;
    if (lot == PARTIAL || lot == PARTIAL_ONE_WAY) {
        ends[0].count = draw(sequence, 1, ends[0].count);
        ends[1].count = draw(sequence, 1, ends[1].count);
    }
    for (uint32_t way = 0; way < (lot == PARTIAL_ONE_WAY || lot == ONE_WAY ? 1 : 2); way++) {
        const struct sim_action cut = {.at_ns = at_ns,
                                       .kind = SIM_CUT,
                                       .duration_ns = length_ns,
                                       .who = ends[way],
                                       .other = ends[1 - way]};
        (void)scenario_add(sequence->scenario, &cut);
    }
}

/* Returns when the cut ends. */
static uint64_t add_outage(struct sequence *sequence, uint64_t at_ns) {
    const uint32_t hosts = sequence->scenario->settings.hosts;
    const uint32_t border = draw(sequence, 1, sequence->started - 1);
    const struct sim_hosts sides[2] = {{0, border, 1}, {border, hosts - border, 1}};
    const uint64_t lead_ns = draw_ns(sequence, 1, 40);
    const uint64_t length_ns = draw_ns(sequence, 3, draw(sequence, 0, 3) == 0 ? 15 : 100);
    if (draw(sequence, 0, 3) == 0) {
        add_reactions(sequence, sides, at_ns, lead_ns);
    }
    add_cut(sequence, sides, at_ns + lead_ns, length_ns);
    add_reactions(sequence, sides, at_ns + lead_ns, length_ns);
    return at_ns + lead_ns + length_ns;
}

uint64_t swarm_sequence(struct scenario *scenario, struct random *random, uint64_t from_ns) {
    const struct sim_hosts all = {0, scenario->settings.hosts, 1};
    const uint64_t period_ns = scenario->settings.config.probe_period_ms * NS_PER_MS;
    struct sequence sequence = {.scenario = scenario, .random = random, .started = all.count};
    ASSERT(scenario->has_implicit_starts && all.count >= SWARM_SEQUENCE_HOSTS_MIN);
    if (draw(&sequence, 0, 1) == 0) {
        sequence.started -= draw(&sequence, 1, all.count / 2);
        scenario->actions[1].who.count = sequence.started - 1;
    }
    uint64_t at_ns = from_ns;
    for (uint32_t outages = draw(&sequence, 1, OUTAGES_MAX); outages > 0; outages--) {
        at_ns = add_outage(&sequence, at_ns);
    }
    at_ns += RECOVERY_PERIODS * time_later(period_ns, NS_PER_S);
    for (uint32_t host = 0; host < all.count; host++) {
        if (!is_running(&sequence, host)) {
            add_boot(&sequence, (struct sim_action){.at_ns = at_ns, .kind = SIM_RESTART}, host,
                     all);
        }
    }
    return at_ns;
}
