/* tools/sim/checkers/incident.c - see incident.h. */
#include "tools/sim/checkers/incident.h"
#include "base/clock.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/impact/reach.h"
#include <stdlib.h>

bool incident_init(struct incident *incident, uint32_t hosts) {
    *incident = (struct incident){.hosts = hosts, .is_in_majority = calloc(hosts, sizeof(bool))};
    return incident->is_in_majority != NULL;
}

void incident_deinit(struct incident *incident) {
    free(incident->is_in_majority);
}

static enum reach_state state_of(const void *context, uint32_t host) {
    (void)context;
    (void)host;
    return REACH_WORKING;
}

static bool is_owner(const void *context, uint32_t host) {
    return incident_is_owner(context, host);
}

static bool delivers(const void *context, uint32_t from, uint32_t to) {
    const struct incident *incident = context;
    for (uint32_t i = 0; i < incident->cuts_count; i++) {
        if (sim_hosts_has(&incident->cuts[i].who, from) &&
            sim_hosts_has(&incident->cuts[i].other, to)) {
            return false;
        }
    }
    return true;
}

static bool meets_majority(const struct reach *reach, const struct sim_hosts *hosts) {
    bool meets = false;
    for (uint32_t i = 0; i < hosts->count && !meets; i++) {
        meets = reach_in_majority(reach, hosts->first + i * hosts->step);
    }
    return meets;
}

static bool is_two_way(const struct incident *incident) {
    for (uint32_t out = 0; out < incident->hosts; out++) {
        for (uint32_t in = 0; in < incident->hosts && !incident->is_in_majority[out]; in++) {
            if (incident->is_in_majority[in] &&
                (delivers(incident, in, out) || delivers(incident, out, in))) {
                return false;
            }
        }
    }
    return true;
}

static void find_majority(struct incident *incident) {
    struct reach before, reach;
    if (!reach_init(&before, incident->hosts) || !reach_init(&reach, incident->hosts)) {
        sim_no_memory();
    }
    reach_advance(&before, &(struct reach_truth){incident, state_of, is_owner, delivers}, &reach);
    bool is_intact = true;
    for (uint32_t i = 0; i < incident->cuts_count; i++) {
        const struct sim_action *cut = &incident->cuts[i];
        is_intact &= !meets_majority(&reach, &cut->who) || !meets_majority(&reach, &cut->other);
    }
    incident->majority_owners = 0;
    for (uint32_t host = 0; host < incident->hosts; host++) {
        incident->is_in_majority[host] = is_intact && reach_in_majority(&reach, host);
        incident->majority_owners += incident->is_in_majority[host] && is_owner(incident, host);
    }
    incident->is_two_way = incident->majority_owners > 0 && is_two_way(incident);
    reach_deinit(&before);
    reach_deinit(&reach);
}

static uint64_t end_of(const struct sim_action *action, uint64_t now_ns) {
    return action->kind == SIM_CUT && action->duration_ns == 0 ? TIME_NEVER
                                                               : now_ns + action->duration_ns;
}

static bool add_cut(struct incident *incident, const struct sim_action *cut, uint64_t now_ns) {
    if (incident->crashes > 0 || incident->cuts_count == INCIDENT_CUTS_MAX ||
        now_ns != incident->begin_ns || end_of(cut, now_ns) != incident->end_ns) {
        return false;
    }
    incident->cuts[incident->cuts_count++] = *cut;
    find_majority(incident);
    return true;
}

static bool add_crashes(struct incident *incident, const struct sim_hosts *who, uint64_t now_ns) {
    for (uint32_t i = 0; i < who->count; i++) {
        const uint32_t host = who->first + i * who->step;
        incident->crashes++;
        incident->majority_owners -= incident->is_in_majority[host] && is_owner(incident, host);
        incident->is_in_majority[host] = false;
    }
    return incident->kind == INCIDENT_CUT || now_ns == incident->begin_ns;
}

/* Returns whether the incident can still be judged after this action. */
static bool admit(struct incident *incident, const struct sim_action *action, uint64_t now_ns) {
    const bool has_begun = incident->kind != INCIDENT_AWAITED;
    switch (action->kind) {
    case SIM_CUT:
        return has_begun && add_cut(incident, action, now_ns);
    case SIM_CRASH:
        return has_begun && add_crashes(incident, &action->who, now_ns);
    case SIM_HEAL:
        incident->end_ns = time_earlier(incident->end_ns, now_ns);
        return action->who.count == incident->hosts;
    case SIM_START:
        return !has_begun;
    default:
        return action->kind == SIM_HINT || action->kind == SIM_METADATA ||
               action->kind == SIM_BROADCAST;
    }
}

void incident_action(struct incident *incident, const struct sim_action *action, uint64_t now_ns,
                     bool is_settled) {
    if (incident->kind == INCIDENT_AWAITED && is_settled &&
        (action->kind == SIM_CUT || action->kind == SIM_CRASH)) {
        incident->kind = action->kind == SIM_CUT ? INCIDENT_CUT : INCIDENT_CRASH;
        incident->begin_ns = now_ns;
        incident->end_ns = end_of(action, now_ns);
        find_majority(incident);
    }
    if (incident->kind != INCIDENT_UNJUDGED && !admit(incident, action, now_ns)) {
        incident->kind = INCIDENT_UNJUDGED;
    }
}
