/* tools/sim/engine/links.c - cuts and delays between groups of hosts.
 *
 * Both are one-way. Each host has a list of them, so healing a host restores what it sends. */
#include "base/min_max.h"
#include "tools/sim/engine/engine.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

void links_fault_begins(struct host *host, const struct scheduled *scheduled) {
    struct link_fault *fault = sim_zeroed(1, sizeof(*fault));
    *fault = (struct link_fault){.next = host->link_faults, .scheduled = scheduled};
    host->link_faults = fault;
}

void links_fault_ends(struct host *host, uint64_t action) {
    struct link_fault **link = &host->link_faults;
    while (*link) {
        struct link_fault *fault = *link;
        if (action != 0 && fault->scheduled->number != action) {
            link = &fault->next;
        } else {
            *link = fault->next;
            free(fault);
        }
    }
}

bool sim_is_cut(const struct sim *sim, uint32_t from, uint32_t to) {
    for (const struct link_fault *at = sim->hosts[from].link_faults; at; at = at->next) {
        const struct sim_action *action = &at->scheduled->action;
        if (action->kind == SIM_CUT && sim_hosts_has(&action->other, to)) {
            return true;
        }
    }
    return false;
}

uint64_t links_delay_ns(const struct host *from, uint32_t to) {
    uint64_t delay_ns = 0;
    for (const struct link_fault *at = from->link_faults; at; at = at->next) {
        const struct sim_action *action = &at->scheduled->action;
        if (action->kind == SIM_LINK_DELAY && sim_hosts_has(&action->other, to)) {
            delay_ns = max_of(delay_ns, (uint64_t)action->amount);
        }
    }
    return delay_ns + (uint64_t)from->faults[SIM_DELAY].amount;
}

bool sim_delivers(const struct sim *sim, uint32_t from, uint32_t to) {
    const uint64_t period_ns = sim->settings.config.probe_period_ms * NS_PER_MS;
    return !sim_is_cut(sim, from, to) && links_delay_ns(&sim->hosts[from], to) < period_ns / 2;
}
