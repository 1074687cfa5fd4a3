/* tools/sim/scenario/swarm_correlated.c - see swarm_correlated.h. */
#include "tools/sim/scenario/swarm_correlated.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "tools/sim/scenario/swarm_sequence.h"

enum { RECOVERY_PERIODS = 30, RECOVERY_MIN_S = 20, OVERLAPPING_MAX = 3 };
/* Bytes per host and period: a thin link has a dozen times its idle traffic, or somewhat more. */
enum { THIN_BYTES_MIN = 3000, THIN_BYTES_MAX = 8000, CONGESTED_BYTES_MAX = 300 };
enum { THIN_RECOVERY_PERIODS = 135 }; /* long enough for I34 */

struct drawing {
    struct scenario *scenario;
    struct random random;
    uint32_t hosts;
    uint64_t period_ns;
};

static uint64_t draw(struct drawing *drawing, uint64_t from, uint64_t to) {
    return from + random_below(&drawing->random, to - from + 1);
}

static bool chance(struct drawing *drawing, uint32_t percent) {
    return random_below(&drawing->random, 100) < percent;
}

/* All routers, a zone, or a rack of up to half of the hosts. */
static struct sim_hosts draw_group(struct drawing *drawing) {
    const struct sim_settings *settings = &drawing->scenario->settings;
    if (settings->routers.count > 0 && chance(drawing, 50)) {
        return settings->routers;
    }
    if (settings->zones > 1 && drawing->hosts >= 2 * settings->zones && chance(drawing, 50)) {
        struct sim_hosts zone = {(uint32_t)draw(drawing, 0, settings->zones - 1), drawing->hosts,
                                 (uint32_t)settings->zones};
        sim_hosts_trim(&zone, drawing->hosts);
        return zone;
    }
    const uint32_t count = (uint32_t)draw(drawing, 1, drawing->hosts / 2);
    return (struct sim_hosts){chance(drawing, 50) ? 0 : drawing->hosts - count, count, 1};
}

/* Applies the action between a group and all other hosts, usually in both directions. */
static void add_links(struct drawing *drawing, struct sim_action action) {
    const struct sim_hosts group = draw_group(drawing);
    const int ways = chance(drawing, 70) ? 2 : 1;
    const bool is_outbound = chance(drawing, 50);
    struct host_list others;
    for (others.count = 0; others.count < group.count; others.count++) {
        others.numbers[others.count] = group.first + others.count * group.step;
    }
    scenario_hosts_complement(&drawing->scenario->settings, &others);
    for (uint32_t at = 0; at < others.count;) {
        const struct sim_hosts run = scenario_hosts_run(&others, at);
        for (int way = 0; way < ways; way++) {
            action.who = way != is_outbound ? group : run;
            action.other = way != is_outbound ? run : group;
            (void)scenario_add(drawing->scenario, &action);
        }
        at += run.count;
    }
}

/* A cut is too short for a death, ends while members are being declared dead, or ends later. */
static struct sim_action draw_fault(struct drawing *drawing, uint64_t at_ns) {
    static const uint64_t tenths[][2] = {{5, 20}, {20, 250}, {250, 600}}; /* of a period */
    if (chance(drawing, 25)) {
        return (struct sim_action){.at_ns = at_ns, .kind = SIM_CRASH, .who = draw_group(drawing)};
    }
    const uint64_t *range = tenths[draw(drawing, 0, 2)];
    return (struct sim_action){.at_ns = at_ns,
                               .kind = SIM_CUT,
                               .duration_ns =
                                   draw(drawing, range[0], range[1]) * drawing->period_ns / 10};
}

static void add_fault(struct drawing *drawing, const struct sim_action *fault) {
    if (sim_is_of_links(fault->kind)) {
        add_links(drawing, *fault);
    } else {
        (void)scenario_add(drawing->scenario, fault);
    }
}

/* Delays the first `count` actions, except for the initial starts. */
static void postpone(struct scenario *scenario, size_t count, uint64_t delay_ns) {
    for (size_t i = 0; i < count; i++) {
        scenario->actions[i].at_ns += scenario->actions[i].at_ns > 0 ? delay_ns : 0;
    }
    scenario->duration_ns += delay_ns;
}

/* Afterwards the crashed hosts start again, so that the postponed faults find a whole cluster. */
static void add_incident(struct drawing *drawing, uint64_t at_ns) {
    struct scenario *scenario = drawing->scenario;
    const struct sim_action fault = draw_fault(drawing, at_ns);
    const uint64_t length_ns = fault.duration_ns + time_later(RECOVERY_PERIODS * drawing->period_ns,
                                                              RECOVERY_MIN_S * NS_PER_S);
    postpone(scenario, scenario->count, at_ns + length_ns);
    add_fault(drawing, &fault);
    struct sim_action crash = fault;
    if (fault.kind == SIM_CUT && chance(drawing, 25)) {
        crash = (struct sim_action){.kind = SIM_CRASH,
                                    .who = {(uint32_t)draw(drawing, 0, drawing->hosts - 1), 1, 1}};
        crash.at_ns = at_ns + fault.duration_ns + draw(drawing, 0, drawing->period_ns);
        add_fault(drawing, &crash);
    }
    if (crash.kind == SIM_CRASH) {
        struct sim_action start = {.at_ns = at_ns + length_ns, .kind = SIM_START, .who = crash.who};
        while (sim_hosts_has(&crash.who, (uint32_t)start.amount)) {
            start.amount++;
        }
        (void)scenario_add(scenario, &start);
    }
}

/* All other members repeat their questions to those behind the link. So, as the manual asks, even a
 * small group gets the capacity of a third of the cluster. */
static struct sim_action draw_uplink(struct drawing *drawing, uint64_t at_ns) {
    const uint64_t each = draw(drawing, THIN_BYTES_MIN, THIN_BYTES_MAX);
    const struct sim_hosts who = draw_group(drawing);
    const uint64_t hosts = drawing->scenario->settings.hosts;
    const uint64_t bytes = max_of(each, each * hosts / 3 / who.count);
    return (struct sim_action){
        .at_ns = at_ns,
        .kind = SIM_UPLINK,
        .who = who,
        .amount = (int64_t)(bytes * NS_PER_S / time_earlier(drawing->period_ns, NS_PER_S))};
}

/* A group's thin link fails or is congested, and is still thin while the cluster recovers. */
static void add_thin_link(struct drawing *drawing, uint64_t at_ns) {
    struct scenario *scenario = drawing->scenario;
    const uint64_t fault_ns = draw(drawing, 2, 60) * drawing->period_ns;
    struct sim_action uplink = draw_uplink(drawing, at_ns + fault_ns);
    uplink.duration_ns = THIN_RECOVERY_PERIODS * time_later(drawing->period_ns, NS_PER_S);
    postpone(scenario, scenario->count, uplink.at_ns + uplink.duration_ns);
    (void)scenario_add(scenario, &uplink);
    uplink.at_ns = at_ns;
    uplink.duration_ns = fault_ns;
    uplink.amount = chance(drawing, 50) ? 1 : (int64_t)draw(drawing, 1, CONGESTED_BYTES_MAX);
    (void)scenario_add(scenario, &uplink);
}

void swarm_correlate(struct scenario *scenario, uint64_t from_ns, uint64_t until_ns) {
    struct sim_settings *settings = &scenario->settings;
    struct drawing drawing = {.scenario = scenario,
                              .random = random_of_seed(hash64_pair(settings->seed, SIM_CUT)),
                              .hosts = settings->hosts,
                              .period_ns = settings->config.probe_period_ms * NS_PER_MS};
    if (settings->hosts < 2) {
        return;
    }
    if (chance(&drawing, 30)) {
        settings->hint_interval_ns = draw(&drawing, 50, 500) * NS_PER_MS;
    }
    if (chance(&drawing, 30)) {
        const uint32_t owners = (uint32_t)draw(&drawing, 1, settings->hosts - 1);
        settings->routers = (struct sim_hosts){owners, settings->hosts - owners, 1};
    }
    const uint64_t overlapping = chance(&drawing, 25) ? draw(&drawing, 1, OVERLAPPING_MAX) : 0;
    for (uint64_t i = 0; i < overlapping; i++) {
        struct sim_action fault = draw_fault(&drawing, draw(&drawing, from_ns, until_ns - 1));
        if (fault.kind == SIM_CUT && chance(&drawing, 25)) {
            fault.kind = SIM_LINK_DELAY;
            fault.amount = (int64_t)draw(&drawing, NS_PER_MS, 100 * NS_PER_MS);
        }
        add_fault(&drawing, &fault);
    }
    /* Drawn apart, so that a seed has the same other faults with and without. */
    struct drawing thin = drawing;
    thin.random = random_of_seed(hash64_pair(settings->seed, SIM_UPLINK));
    if (chance(&thin, 10)) {
        const struct sim_action uplink = draw_uplink(&thin, draw(&thin, from_ns, until_ns - 1));
        (void)scenario_add(scenario, &uplink);
    }
    if (scenario->fixed & SCENARIO_FIXED_DURATION) {
        return;
    }
    if (chance(&drawing, 50)) {
        add_incident(&drawing, from_ns);
    } else if (settings->hosts >= SWARM_SEQUENCE_HOSTS_MIN && chance(&drawing, 70)) {
        const size_t count = scenario->count;
        postpone(scenario, count, swarm_sequence(scenario, &drawing.random, from_ns));
    } else if (chance(&thin, 60)) {
        add_thin_link(&thin, from_ns);
    }
}
