/* bench/cluster/scenario/engine_rules.c - see engine_rules.h. */
#include "bench/cluster/scenario/engine_rules.h"
#include "bench/cluster/engine/servers.h"

static uint32_t servers_among(const struct scenario *scenario, const struct sim_hosts *hosts) {
    uint32_t count = 0;
    for (uint32_t host = scenario->settings.routers.count; host < scenario->settings.hosts;
         host++) {
        count += sim_hosts_has(hosts, host);
    }
    return count;
}

static bool refuse_network_fault(struct scenario *scenario, const char *name) {
    return scenario_fail(scenario,
                         "\"%s\" would affect the traffic between servers, which the benchmark "
                         "cannot reach with --engine; use pause or crash, or run the scenario "
                         "without --engine",
                         name);
}

static bool check_link_fault(struct scenario *scenario, const struct sim_action *action) {
    const char *name = scenario_verb_name(action->kind);
    const uint32_t senders = servers_among(scenario, &action->who);
    const uint32_t receivers = servers_among(scenario, &action->other);
    const uint32_t all = scenario->settings.hosts - scenario->settings.routers.count;
    if (senders > 0 && receivers > 0) {
        return refuse_network_fault(scenario, name);
    }
    return senders + receivers == 0 || senders + receivers == all ||
           scenario_fail(scenario,
                         "with --engine, \"%s\" must name all servers or none, because the "
                         "benchmark cannot tell their TCP connections apart",
                         name);
}

static bool check_action(struct scenario *scenario, const struct sim_action *action) {
    const char *name = scenario_verb_name(action->kind);
    if (sim_is_of_links(action->kind)) {
        return check_link_fault(scenario, action);
    }
    if (servers_among(scenario, &action->who) == 0) {
        return true;
    }
    switch (action->kind) {
    case SIM_START:
    case SIM_CRASH:
    case SIM_RESTART:
    case SIM_PAUSE:
    case SIM_HEAL:
        return true;
    default:
        return sim_is_fault(action->kind)
                   ? refuse_network_fault(scenario, name)
                   : scenario_fail(scenario,
                                   "\"%s\" is a call within the process, so with --engine only "
                                   "routers can make it",
                                   name);
    }
}

static bool check_hosts(struct scenario *scenario) {
    const struct sim_hosts *routers = &scenario->settings.routers;
    const uint32_t servers = scenario->settings.hosts - routers->count;
    if (routers->count == 0 || servers == 0 || routers->first != 0 ||
        (routers->count > 1 && routers->step != 1)) {
        return scenario_fail(scenario, "--engine runs on the last hosts, and the others must be "
                                       "routers; for five servers, write \"routers not last 5\"");
    }
    if (servers > SERVERS_MAX) {
        return scenario_fail(scenario, "--engine can run up to %d servers, not %u; add routers",
                             SERVERS_MAX, servers);
    }
    return scenario->has_implicit_starts ||
           scenario_fail(scenario, "--engine needs a cluster to join, but this scenario starts its "
                                   "nodes itself");
}

bool engine_rules_check(struct scenario *scenario) {
    const struct sim_network *network = &scenario->settings.network;
    if (!check_hosts(scenario)) {
        return false;
    }
    if (network->loss_ppm > 0) {
        return refuse_network_fault(scenario, "loss");
    }
    if (network->delay_ns > 0 || network->delay_random_ns > 0) {
        return refuse_network_fault(scenario, "latency");
    }
    for (size_t i = 0; i < scenario->count; i++) {
        if (!check_action(scenario, &scenario->actions[i])) {
            return false;
        }
    }
    return true;
}
