/* tools/sim/scenario/swarm.c - see swarm.h. scenario_add takes the few hundred actions that are
 * drawn. */
#include "tools/sim/scenario/swarm.h"
#include "base/clock.h"
#include "membership/rules/limits.h"
#include "base/hash.h"
#include "tools/sim/scenario/swarm_correlated.h"

enum {
    HOSTS_MIN = 3,
    HOSTS_FEW = 12,
    HOSTS_MAX = 40,
    FAULTS_MAX = 24,
    BOOT_S = 20, /* all are up by then, with time to agree */
    FAULTS_S_MAX = 90,
    FAULT_S_MAX = 30,     /* of one fault */
    INSTALL_S_MAX = 20,   /* from one installed ring to the next */
    DELAY_MS_MAX = 30000, /* of a removal with the storage policy */
    POLICY_STREAM = 100,  /* of random numbers; the others are named by a kind of action */
    BURSTS_MAX = 3,
    BURST_UPDATES_MAX = 30,
    BURST_GAP_MS_MAX = 100,
    BURST_S_MAX = 4,
    TREE_HOPS = 4, /* from an origin to the leaves */
    CORE_S = 2     /* from healing until the core is up again */
};

static uint64_t draw(struct scenario *scenario, uint64_t from, uint64_t to) {
    return from + random_below(&scenario->random, to - from + 1);
}

static bool chance(struct scenario *scenario, uint32_t percent) {
    return random_below(&scenario->random, 100) < percent;
}

static struct sim_hosts draw_hosts(struct scenario *scenario) {
    uint32_t hosts = scenario->settings.hosts;
    if (chance(scenario, 4)) {
        return (struct sim_hosts){0, hosts, 1};
    }
    uint32_t few = hosts / 3 > 1 ? hosts / 3 : 1;
    uint32_t count = chance(scenario, 70) ? 1 : (uint32_t)draw(scenario, 1, few);
    uint32_t step = chance(scenario, 50) ? 1 : (uint32_t)draw(scenario, 1, 3);
    uint32_t first = (uint32_t)random_below(&scenario->random, hosts);
    struct sim_hosts drawn = {first, count, step};
    sim_hosts_trim(&drawn, hosts);
    return drawn;
}

static const uint8_t kinds[] = {
    SIM_CRASH,         SIM_RESTART,         SIM_LEAVE,          SIM_METADATA,
    SIM_PAUSE,         SIM_STALL_GOSSIP,    SIM_STALL_DETECTOR, SIM_DEAF,
    SIM_SLOW,          SIM_LOSS_IN,         SIM_LOSS_OUT,       SIM_CUT,
    SIM_DELAY,         SIM_CAPACITY,        SIM_CLOCK_STEP,     SIM_CLOCK_DRIFT,
    SIM_LATER_VERSION, SIM_DUPLICATE,       SIM_REPLAY,         SIM_LOSS,
    SIM_JOIN,          SIM_EVICT,           SIM_HIDDEN,         SIM_TWO_ADDRESSES,
    SIM_BROADCAST,     SIM_EARLIER_VERSION,
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

static int64_t draw_amount(struct scenario *scenario, uint8_t kind) {
    switch (kind) {
    case SIM_LOSS_IN:
    case SIM_LOSS_OUT:
        return (int64_t)draw(scenario, 10000, chance(scenario, 30) ? 1000000 : 300000);
    case SIM_LOSS:
        return (int64_t)draw(scenario, 10000, 300000);
    case SIM_DUPLICATE:
    case SIM_REPLAY:
        return (int64_t)draw(scenario, 10000, 500000);
    case SIM_SLOW:
        return (int64_t)draw(scenario, 10 * NS_PER_US, 20 * NS_PER_MS);
    case SIM_DELAY:
        return (int64_t)draw(scenario, NS_PER_MS, 100 * NS_PER_MS);
    case SIM_CAPACITY:
        return (int64_t)draw(scenario, 2000, 200000);
    case SIM_CLOCK_STEP:
        return (int64_t)draw(scenario, 0, 7200000) - 3600000;
    case SIM_CLOCK_DRIFT:
        return (int64_t)draw(scenario, 0, 100000) - 50000;
    case SIM_BROADCAST:
        return (int64_t)draw(scenario, 0, BROADCAST_BYTES_MAX);
    default:
        return 0;
    }
}

/* Chooses a seed outside `who`, since those hosts could not find the cluster through each other. */
static int64_t draw_seed(struct scenario *scenario, const struct sim_hosts *who) {
    uint32_t hosts = scenario->settings.hosts;
    uint32_t last = who->first + (who->count - 1) * who->step;
    uint32_t outside = hosts - (last - who->first + 1);
    if (outside == 0) {
        return who->first;
    }
    uint32_t at = (uint32_t)random_below(&scenario->random, outside);
    return at < who->first ? at : at + (last - who->first + 1);
}

/* Members that evict each other during a partition stay apart forever, as requested. To avoid that,
 * the same one of each pair is always the evictor, whichever is drawn first. */
static void order_eviction(struct sim_action *action) {
    const uint32_t drawn = action->who.first;
    if (action->amount < (int64_t)drawn) {
        action->who.first = (uint32_t)action->amount;
        action->amount = drawn;
    }
}

/* Half the time two halves of the cluster, both ways; else some from some, one way. */
static void add_cut(struct scenario *scenario, struct sim_action *action) {
    uint32_t hosts = scenario->settings.hosts;
    action->other = draw_hosts(scenario);
    if (hosts > 1 && chance(scenario, 50)) {
        uint32_t border = (uint32_t)draw(scenario, 1, hosts - 1);
        action->who = (struct sim_hosts){0, border, 1};
        action->other = (struct sim_hosts){border, hosts - border, 1};
        struct sim_action back = *action;
        back.who = action->other;
        back.other = action->who;
        (void)scenario_add(scenario, &back);
    }
    (void)scenario_add(scenario, action);
}

static void add_fault(struct scenario *scenario, uint8_t kind, uint64_t at_ns) {
    uint32_t hosts = scenario->settings.hosts;
    struct sim_action action = {.at_ns = at_ns, .kind = kind, .who = draw_hosts(scenario)};
    uint64_t lasts_ns = draw(scenario, NS_PER_S / 10, FAULT_S_MAX * NS_PER_S);
    action.duration_ns = sim_is_fault(kind) ? lasts_ns : 0;
    action.amount = draw_amount(scenario, kind);
    if (kind == SIM_RESTART) {
        action.amount = draw_seed(scenario, &action.who);
        action.flag = (uint8_t)random_below(&scenario->random, 4);
        action.duration_ns = chance(scenario, 40) ? draw(scenario, 0, NS_PER_S) : lasts_ns;
    }
    if (kind == SIM_JOIN || kind == SIM_EVICT) {
        action.amount = (int64_t)random_below(&scenario->random, hosts);
    }
    if (kind == SIM_EVICT) {
        action.who.count = 1;
        order_eviction(&action);
    }
    if (kind == SIM_CUT) {
        add_cut(scenario, &action);
    } else {
        (void)scenario_add(scenario, &action);
    }
}

static void draw_network(struct scenario *scenario) {
    struct sim_network *network = &scenario->settings.network;
    network->delay_ns = draw(scenario, 50 * NS_PER_US, 2 * NS_PER_MS);
    network->delay_random_ns = draw(scenario, 0, chance(scenario, 20) ? 30 * NS_PER_MS : NS_PER_MS);
    network->loss_ppm = chance(scenario, 30) ? draw(scenario, 0, 50000) : 0;
}

/* A quarter of the clusters runs at another pace. */
static void draw_settings(struct scenario *scenario) {
    static const uint32_t periods_ms[] = {200, 500, 2000};
    scenario->settings.zones = random_below(&scenario->random, 4);
    if (chance(scenario, 25)) {
        scenario->settings.config.probe_period_ms = periods_ms[random_below(&scenario->random, 3)];
    }
    if (chance(scenario, 20)) { /* ownership outlives its member, or its listing */
        scenario->settings.config.ring_removal_delay_ms = (uint32_t)draw(scenario, 1, 40000);
        scenario->settings.config.dead_shown_s = (uint32_t)draw(scenario, 1, 30);
    }
}

/* A member that returns at another address without saved peers can find the others only through its
 * seed, so that host must be up at the end. */
static bool is_needed(const struct scenario *scenario, uint32_t host) {
    for (size_t i = 0; i < scenario->count; i++) {
        const struct sim_action *action = &scenario->actions[i];
        if (action->kind == SIM_RESTART && action->amount == host &&
            action->flag == (SIM_RESTART_OTHER_ADDRESS | SIM_RESTART_FORGETS)) {
            return true;
        }
    }
    return false;
}

static bool is_evicted(const struct scenario *scenario, uint32_t host) {
    for (size_t i = 0; i < scenario->count; i++) {
        if (scenario->actions[i].kind == SIM_EVICT && scenario->actions[i].amount == host) {
            return true;
        }
    }
    return false;
}

/* Everything heals, and a random core of the hosts is up again: those of it that were down, or were
 * evicted and run on in silence, join through one of the core. The others stay as they are. */
static void add_core(struct scenario *scenario, uint64_t at_ns) {
    uint32_t hosts = scenario->settings.hosts;
    uint32_t percent = (uint32_t)draw(scenario, 30, 100);
    uint32_t first = (uint32_t)random_below(&scenario->random, hosts);
    uint32_t second = (first + 1) % hosts;
    struct sim_action action = {.at_ns = at_ns, .kind = SIM_HEAL, .who = {0, hosts, 1}};
    (void)scenario_add(scenario, &action);
    for (uint32_t i = 0; i < hosts; i++) {
        uint32_t host = (first + i) % hosts;
        if (host == first || host == second || chance(scenario, percent) ||
            is_needed(scenario, host)) {
            action = (struct sim_action){.at_ns = at_ns + draw(scenario, 0, NS_PER_S),
                                         .kind = SIM_START,
                                         .amount = host == first ? second : first,
                                         .who = {host, 1, 1}};
            (void)scenario_add(scenario, &action);
            action.kind = SIM_JOIN;
            if (is_evicted(scenario, host)) {
                (void)scenario_add(scenario, &action);
            }
        }
    }
}

/* Returns when they are healed. */
static uint64_t draw_faults(struct scenario *scenario) {
    bool is_in[KINDS];
    uint32_t percent = (uint32_t)draw(scenario, 10, 50);
    uint32_t in = 0;
    for (size_t i = 0; i < KINDS; i++) {
        is_in[i] = chance(scenario, percent);
        in += is_in[i];
    }
    uint64_t faults_ns = draw(scenario, 10, FAULTS_S_MAX) * NS_PER_S;
    uint32_t count = in > 0 ? (uint32_t)draw(scenario, 1, FAULTS_MAX) : 0;
    while (count > 0) {
        size_t kind = random_below(&scenario->random, KINDS);
        if (is_in[kind]) {
            uint64_t at_ns = draw(scenario, BOOT_S * NS_PER_S, BOOT_S * NS_PER_S + faults_ns);
            add_fault(scenario, kinds[kind], at_ns);
            count--;
        }
    }
    uint64_t healed_ns = BOOT_S * NS_PER_S + faults_ns;
    if (!(scenario->fixed & SCENARIO_FIXED_DURATION)) {
        scenario->duration_ns = healed_ns + CORE_S * NS_PER_S;
    }
    add_core(scenario, healed_ns);
    return healed_ns;
}

/* In a third of the clusters rings are installed, each by some hosts. Drawn apart from the faults,
 * so that a seed has the same ones with and without. */
static void draw_installs(struct scenario *scenario) {
    struct random random = random_of_seed(hash64_pair(scenario->settings.seed, SIM_INSTALL));
    const uint32_t hosts = scenario->settings.hosts;
    const uint64_t until_ns = scenario->duration_ns - CORE_S * NS_PER_S;
    uint64_t at_ns = random_below(&random, BOOT_S * NS_PER_S);
    if (random_below(&random, 3) != 0) {
        return;
    }
    for (int64_t version = 1; at_ns < until_ns; version++) {
        struct sim_hosts who = {(uint32_t)random_below(&random, hosts),
                                1 + (uint32_t)random_below(&random, 3), 1};
        sim_hosts_trim(&who, hosts);
        const struct sim_action action = {
            .at_ns = at_ns, .kind = SIM_INSTALL, .who = who, .amount = version};
        (void)scenario_add(scenario, &action);
        at_ns += random_below(&random, INSTALL_S_MAX * NS_PER_S);
    }
}

/* Members update together or in quick succession. Half the time, some crash just after the last
 * update has started, when they may be its head, roots or delegates. */
static void add_burst(struct scenario *scenario, uint64_t at_ns) {
    const uint64_t gap_ns = draw(scenario, 0, BURST_GAP_MS_MAX * NS_PER_MS);
    for (uint64_t left = draw(scenario, 1, BURST_UPDATES_MAX); left > 0; left--) {
        at_ns += gap_ns;
        add_fault(scenario, SIM_METADATA, at_ns);
    }
    const struct sim_network *network = &scenario->settings.network;
    const uint64_t way_ns = TREE_HOPS * (network->delay_ns + network->delay_random_ns);
    if (chance(scenario, 50)) {
        add_fault(scenario, SIM_CRASH, at_ns + draw(scenario, 0, way_ns));
    }
}

/* Half of the clusters have bursts, which are drawn apart from the faults. Each is likely to start
 * soon after some other action, while the members' lists still differ. */
static void draw_bursts(struct scenario *scenario, uint64_t healed_ns) {
    const struct random of_faults = scenario->random;
    const size_t actions = scenario->count;
    const uint64_t first_ns = BOOT_S * NS_PER_S, last_ns = healed_ns - BURST_S_MAX * NS_PER_S;
    scenario->random = random_of_seed(hash64_pair(scenario->settings.seed, SIM_METADATA));
    for (uint64_t left = chance(scenario, 50) ? draw(scenario, 1, BURSTS_MAX) : 0; left > 0;
         left--) {
        const uint64_t after_ns = scenario->actions[draw(scenario, 0, actions - 1)].at_ns +
                                  draw(scenario, 0, BURST_S_MAX * NS_PER_S);
        const bool fits = after_ns >= first_ns && after_ns <= last_ns;
        add_burst(scenario, fits ? after_ns : draw(scenario, first_ns, last_ns));
    }
    scenario->random = of_faults;
}

/* A quarter of the clusters have the storage policy, which is also drawn apart from the faults. The
 * faults are short, so most of them get a delay and a tolerance that let deaths and removals
 * occur. */
static void draw_policy(struct scenario *scenario) {
    struct random random = random_of_seed(hash64_pair(scenario->settings.seed, POLICY_STREAM));
    struct henge_config *config = &scenario->settings.config;
    if (random_below(&random, 4) != 0) {
        return;
    }
    (void)scenario_set_config(scenario, "ring.policy", "storage");
    if (random_below(&random, 10) != 0) {
        config->ring_removal_delay_ms = 1 + (uint32_t)random_below(&random, DELAY_MS_MAX);
    }
    if (random_below(&random, 3) != 0) {
        (void)scenario_set_config(scenario, "suspicion.tolerance_ms", "0");
    }
}

void swarm_draw(struct scenario *scenario, uint32_t hosts) {
    uint32_t most = chance(scenario, 75) ? HOSTS_FEW : HOSTS_MAX;
    uint32_t drawn = (uint32_t)draw(scenario, HOSTS_MIN, most);
    sim_settings_hosts(&scenario->settings, hosts > 0 ? hosts : drawn);
    draw_settings(scenario);
    draw_network(scenario);
    scenario->is_settling = true;
    (void)scenario_complete(scenario);
    const uint64_t healed_ns = draw_faults(scenario);
    draw_bursts(scenario, healed_ns);
    draw_installs(scenario);
    swarm_correlate(scenario, BOOT_S * NS_PER_S, healed_ns);
    draw_policy(scenario);
}
