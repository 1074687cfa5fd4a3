/* tests/compat/mixed/mixed_cluster.c - runs a simulator scenario on the shared libraries of two
 * releases, in simulated time, and prints its impact as JSON. bench/stability/run compares them.
 *
 *     henge sim --scenario rack-returns --actions | mixed_cluster LIBHENGE.SO LIBHENGE.SO
 *
 * The hosts take the libraries in turn, and the seed decides which is first. With --upgrade, all
 * begin with the first library, and take the second when they restart. The network has a delay of
 * 1 ms. The supported actions are start, crash, restart, metadata, pause, loss, cut and link-delay.
 * No host has a data directory, so every restart is blank.
 *
 * Exit codes: 0 printed, 2 invalid usage, library or scenario. */
#include "base/hash.h"
#include "membership/rules/limits.h"
#include "membership/state/dissemination_bound.h"
#include "tests/compat/mixed/member.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/impact/impact_report.h"
#include "tools/sim/scenario/scenario.h"
#include <err.h>
#include <string.h>

#define TICK_NS NS_PER_MS

enum { POLLS_PER_TICK = 100, WINDOW_BYTES = 256 * 1024, PPM_PER_PERCENT = 10000 };

struct mixed_host {
    uint64_t requests_ns; /* when it next sends requests, as in tools/sim/engine/hints.c */
    uint64_t paused_until_ns;
    uint32_t overdue; /* the server that has not answered, or SIM_NOBODY */
    struct mixed_member member;
};

static struct scenario scenario;
static struct mixed_world world;
static struct mixed_host *hosts;
static void *upgrade; /* the library of every restart, or null */

/* The network. */

static bool is_active(const struct sim_action *action) {
    return action->at_ns <= world.now_ns &&
           (action->duration_ns == 0 || world.now_ns < action->at_ns + action->duration_ns);
}

static void degrade(uint32_t from, uint32_t to, struct simnet_link *link) {
    for (size_t i = 0; i < scenario.count; i++) {
        const struct sim_action *action = &scenario.actions[i];
        if (sim_is_of_links(action->kind) && is_active(action) &&
            sim_hosts_has(&action->who, from) && sim_hosts_has(&action->other, to)) {
            link->faults |= action->kind == SIM_CUT ? SIMNET_DOWN : 0;
            link->datagram_delay_ns = link->stream_delay_ns =
                time_later(link->stream_delay_ns, TICK_NS + (uint64_t)action->amount);
        }
    }
}

static uint32_t loss_percent(void) {
    uint32_t percent = 0;
    for (size_t i = 0; i < scenario.count; i++) {
        const struct sim_action *action = &scenario.actions[i];
        if (action->kind == SIM_LOSS && is_active(action)) {
            percent = (uint32_t)(action->amount / PPM_PER_PERCENT);
        }
    }
    return percent;
}

static enum reach_state state_of(const void *context, uint32_t host) {
    (void)context;
    return hosts[host].member.machine.node != NULL ? REACH_WORKING : REACH_DOWN;
}

static bool is_owner(const void *context, uint32_t host) {
    (void)context;
    return scenario.settings.config.weight > 0 && !sim_hosts_has(&scenario.settings.routers, host);
}

static bool delivers(const void *context, uint32_t from, uint32_t to) {
    (void)context;
    return (fleet_link(&world.fleet, from, to).faults & SIMNET_DOWN) == 0;
}

/* The run. */

static bool is_due(uint64_t at_ns) {
    return at_ns <= world.now_ns && world.now_ns < at_ns + TICK_NS;
}

static void act(const struct sim_action *action, struct mixed_host *host) {
    if (action->kind == SIM_START && host->member.machine.node == NULL) {
        mixed_member_start(&host->member, &world, action->amount);
    } else if (action->kind == SIM_PAUSE) {
        host->paused_until_ns = world.now_ns + action->duration_ns;
    } else if (action->kind == SIM_METADATA && host->member.machine.node != NULL) {
        mixed_member_update(&host->member, &world);
    } else if (action->kind == SIM_CRASH || action->kind == SIM_RESTART) {
        const bool is_off = !(action->kind == SIM_CRASH && (action->flag & SIM_CRASH_PROCESS)) &&
                            hash64_pair(host->member.machine.host, scenario.settings.seed) % 2 == 0;
        mixed_member_stop(&host->member, &world, is_off ? MACHINE_OFF : MACHINE_IDLE);
    }
}

static void finish_restart(const struct sim_action *action, struct mixed_member *member) {
    if (member->machine.node == NULL) {
        member->machine.library = upgrade != NULL ? upgrade : member->machine.library;
        mixed_member_start(member, &world, action->amount);
    }
}

static void apply_actions(void) {
    static const struct reach_truth truth = {NULL, state_of, is_owner, delivers};
    bool has_changed = false;
    for (size_t i = 0; i < scenario.count; i++) {
        const struct sim_action *action = &scenario.actions[i];
        const bool begins = is_due(action->at_ns);
        const bool ends = is_due(action->at_ns + action->duration_ns);
        has_changed |= (begins || ends) && action->kind != SIM_METADATA;
        for (uint32_t k = 0; k < action->who.count && (begins || ends); k++) {
            struct mixed_host *host = &hosts[action->who.first + k * action->who.step];
            if (begins) {
                act(action, host);
            }
            if (ends && action->kind == SIM_RESTART) {
                finish_restart(action, &host->member);
            }
        }
    }
    if (has_changed) {
        world.fleet.links.loss_percent = loss_percent();
        simnet_links_changed(world.fleet.network);
        impact_truth(world.impact, &truth);
    }
}

static void send_requests(struct mixed_host *host) {
    const uint32_t client = host->member.machine.host;
    if (host->overdue != SIM_NOBODY) {
        mixed_member_hint(&host->member, host->overdue);
    }
    host->overdue = SIM_NOBODY;
    host->requests_ns = world.now_ns + scenario.settings.hint_interval_ns;
    for (uint32_t i = 0; i < SIM_REQUESTS_PER_INTERVAL && host->overdue == SIM_NOBODY; i++) {
        const uint32_t server = (uint32_t)random_below(&scenario.random, scenario.settings.hosts);
        const bool answers = hosts[server].member.machine.node != NULL &&
                             delivers(NULL, client, server) && delivers(NULL, server, client);
        if (!answers && is_owner(NULL, server) && member_set_has(host->member.alive, server)) {
            host->overdue = server;
        }
    }
}

static void run_host(struct mixed_host *host) {
    if (host->requests_ns <= world.now_ns) {
        send_requests(host);
    }
    for (uint32_t i = 0; i < POLLS_PER_TICK && host->member.machine.due_ns <= world.fleet.now_ns;
         i++) {
        mixed_member_poll(&host->member, &world);
    }
}

static void run(void) {
    const uint64_t start_ns = world.fleet.now_ns;
    for (; world.now_ns < scenario.duration_ns; world.now_ns += TICK_NS) {
        fleet_set_time(&world.fleet, start_ns + world.now_ns);
        impact_advance(world.impact, world.now_ns);
        if (is_due(scenario.mark_ns)) {
            impact_mark(world.impact);
        }
        apply_actions();
        for (uint32_t i = 0; i < scenario.settings.hosts; i++) {
            if (hosts[i].member.machine.node != NULL && hosts[i].paused_until_ns <= world.now_ns) {
                run_host(&hosts[i]);
            }
        }
    }
}

/* Sums over the members that are running at the end. */
static json_t *counters_json(void) {
    json_int_t pauses = 0, unreadable = 0;
    for (uint32_t i = 0; i < scenario.settings.hosts; i++) {
        const struct machine *machine = &hosts[i].member.machine;
        struct henge_stats stats = {.size_bytes = sizeof(stats)};
        if (machine->node != NULL &&
            MACHINE_CALL(machine, stats_get)(machine->node, &stats) != HENGE_OK) {
            errx(2, "%s returns no statistics", machine->name);
        }
        pauses += (json_int_t)stats.pauses;
        unreadable += (json_int_t)(stats.packets_malformed + stats.packets_unknown);
    }
    return json_pack("{s:I,s:I}", "pauses", pauses, "unreadable_packets", unreadable);
}

static uint64_t bound_ns(void) {
    const struct henge_config *config = &scenario.settings.config;
    const struct gossip_pace pace = {.window_ns = config->gossip_window_ms * NS_PER_MS,
                                     .tick_ns = config->gossip_tick_ms * NS_PER_MS,
                                     .hop_ns =
                                         config->probe_period_ms * NS_PER_MS / HOPS_PER_PERIOD,
                                     .fanout = config->gossip_fanout,
                                     .is_event_driven = scenario.settings.profile->is_event_driven};
    return dissemination_bound(scenario.settings.hosts, &pace);
}

/* `outdated` counts the pairs of running members of which one lacks the other's current record. */
static json_t *updates_json(void) {
    json_int_t outdated = 0;
    for (uint32_t i = 0; i < world.fleet.processes_count; i++) {
        const uint32_t host = world.fleet.processes[i]->host;
        for (uint32_t k = 0; k < world.fleet.processes_count; k++) {
            const struct mixed_member *subject = &hosts[world.fleet.processes[k]->host].member;
            outdated += !mixed_member_is_current(&hosts[host].member, subject, &world);
        }
        updates_stop(&world.updates, host, world.now_ns);
    }
    return json_pack("{s:I,s:I,s:I,s:I}", "delivered", (json_int_t)world.updates.delivered,
                     "slowest_ms", (json_int_t)(world.updates.slowest_ns / NS_PER_MS), "bound_ms",
                     (json_int_t)(bound_ns() / NS_PER_MS), "outdated", outdated);
}

/* Setting up. */

static bool is_supported(const struct sim_action *action) {
    switch (action->kind) {
    case SIM_START:
    case SIM_CRASH:
    case SIM_METADATA:
    case SIM_PAUSE:
        return true;
    case SIM_RESTART:
        return (action->flag & SIM_RESTART_OTHER_ADDRESS) == 0;
    case SIM_LOSS:
        return action->amount % PPM_PER_PERCENT == 0;
    default:
        return sim_is_of_links(action->kind);
    }
}

static void read_scenario(void) {
    static char text[SCENARIO_BYTES_MAX + 1];
    struct sim_settings defaults;
    sim_settings_init(&defaults, 5, 1);
    scenario_init(&scenario, &defaults);
    scenario.duration_ns = SCENARIO_DURATION_USUAL_NS;
    if (fread(text, 1, sizeof(text), stdin) == sizeof(text)) {
        errx(2, "the scenario is longer than %d bytes", SCENARIO_BYTES_MAX);
    }
    if (!scenario_read(&scenario, "stdin", text) || !scenario_complete(&scenario)) {
        errx(2, "%s", scenario.reason);
    }
    if (scenario.is_settling || scenario.settings.topology_stores > 0 ||
        memcmp(&scenario.settings.network, &defaults.network, sizeof(defaults.network)) != 0) {
        errx(2, "settle, stores and the settings of the network are not supported");
    }
    for (size_t i = 0; i < scenario.count; i++) {
        if (!is_supported(&scenario.actions[i])) {
            scenario_verb_write(&scenario.actions[i], stderr);
            errx(2, "this action is not supported; use start, crash, restart at the same address, "
                    "metadata, pause, loss in whole percents, cut and link-delay");
        }
    }
}

static void create_world(void *const libraries[2]) {
    const struct sim_settings *settings = &scenario.settings;
    world.settings = settings;
    fleet_init(&world.fleet, &(struct fleet_options){.hosts = settings->hosts,
                                                     .window_bytes = WINDOW_BYTES,
                                                     .seed = settings->seed,
                                                     .degrade = degrade});
    world.impact =
        impact_create(settings->hosts, settings->zones > 0 ? (uint32_t)settings->zones : 1);
    if (world.impact == NULL) {
        sim_no_memory();
    }
    hosts = sim_zeroed(settings->hosts, sizeof(*hosts));
    for (uint32_t i = 0; i < settings->hosts; i++) {
        struct machine *machine = &hosts[i].member.machine;
        snprintf(machine->name, sizeof(machine->name), "n%u", i);
        machine->library = libraries[upgrade != NULL ? 0 : (i + settings->seed) % 2];
        machine_connect(&world.fleet, machine, i);
        hosts[i].overdue = SIM_NOBODY;
        hosts[i].requests_ns = settings->hint_interval_ns > 0
                                   ? random_below(&scenario.random, settings->hint_interval_ns)
                                   : TIME_NEVER;
    }
}

int main(int argc, char **argv) {
    struct impact_result result;
    const bool is_upgrade = argc > 1 && strcmp(argv[1], "--upgrade") == 0;
    if (argc != 3 + is_upgrade) {
        errx(2, "usage: mixed_cluster [--upgrade] LIBHENGE.SO LIBHENGE.SO <SCENARIO");
    }
    void *const libraries[] = {library_load(argv[argc - 2]), library_load(argv[argc - 1])};
    upgrade = is_upgrade ? libraries[1] : NULL;
    read_scenario();
    create_world(libraries);
    run();
    impact_finish(world.impact, &result);
    json_t *report = json_pack("{s:o,s:o,s:o}", "impact", impact_json(&result), "updates",
                               updates_json(), "counters", counters_json());
    return json_dumpf(report, stdout, JSON_COMPACT) == 0 && puts("") >= 0 ? 0 : 2;
}
