/* tools/sim/engine/actions.c - the actions of a scenario: requests to nodes, faults of hosts and of
 * the network. */
#include "base/assert.h"
#include "base/hash.h"
#include "core/node/own_record.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "ring/member_list.h"
#include "tools/sim/engine/engine.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdio.h>
#include <stdlib.h>

enum { RELEASE_EVERY = 10 }; /* versions */

/* A request to a stalled node is repeated. */
#define REQUEST_RETRY_NS (100 * NS_PER_MS)
/* Until everybody has resolved a name to its new address: as often as henged resolves its seeds. */
#define RESOLVE_NS (60 * NS_PER_S)

void sim_hosts_trim(struct sim_hosts *set, uint32_t hosts) {
    uint32_t step = set->step > 0 ? set->step : 1;
    uint32_t there = set->first < hosts ? (hosts - 1 - set->first) / step + 1 : 0;
    set->count = set->count < there ? set->count : there;
    set->step = set->count > 1 ? step : 1;
}

static struct host *host_in(struct sim *sim, const struct sim_hosts *set, uint32_t index) {
    return &sim->hosts[set->first + index * set->step];
}

/* Requests to nodes. */

static void set_metadata(struct host *host, uint64_t now_ns) {
    struct membership *membership = host->gossip->membership;
    struct record_fields fields;
    char value[16];
    snprintf(value, sizeof(value), "%u", ++host->metadata_sets);
    record_fields_of(membership_member(membership, 0)->record, &fields);
    if (own_record_set_pair(&fields, SIM_METADATA_KEY, value) == HENGE_OK &&
        membership_set_payload(membership, &fields, now_ns) == HENGE_OK) {
        gossip_node_publish_ordered(host->gossip, now_ns);
    }
}

static void evict(struct host *host, int64_t whom, uint64_t now_ns) {
    struct sim *sim = host->sim;
    struct membership *membership = host->gossip->membership;
    if (whom >= 0 && whom < sim->settings.hosts && whom != host->number) {
        uint32_t slot = table_find(&membership->state.table, sim->hosts[whom].name_hash);
        if (slot != NO_SLOT && membership_evict(membership, slot, now_ns) == HENGE_OK) {
            gossip_node_publish_ordered(host->gossip, now_ns);
        }
    }
}

static void broadcast(struct host *host, int64_t bytes, uint64_t now_ns) {
    static const uint8_t payload[BROADCAST_BYTES_MAX];
    const size_t most = sizeof(payload);
    (void)membership_broadcast(host->gossip->membership, payload,
                               (size_t)bytes < most ? (size_t)bytes : most, now_ns);
}

/* The content follows from the version, as the entries of a log do: which host installs it does not
 * matter. */
static void install(struct host *host, int64_t version, uint64_t now_ns) {
    const struct sim *sim = host->sim;
    struct memory *memory = &host->sim->memory;
    const uint32_t hosts = sim->settings.hosts;
    const bool is_release = version % RELEASE_EVERY == 0;
    struct henge_ring_member *members = sim_zeroed(hosts, sizeof(*members));
    char(*names)[16] = sim_zeroed(hosts, sizeof(*names));
    uint32_t count = 0;
    for (uint32_t i = 0; i < hosts && !is_release; i++) {
        const uint64_t lot = hash64_pair((uint64_t)version, i);
        snprintf(names[count], sizeof(names[count]), "n%u", i);
        members[count] = (struct henge_ring_member){.size_bytes = sizeof(*members),
                                                    .name = names[count],
                                                    .vnodes = 1,
                                                    .weight = 1,
                                                    .ring_state = HENGE_RING_ACTIVE};
        count += i == 0 || lot % 4 != 0;
    }
    uint8_t *bytes = NULL;
    size_t size = 0;
    char reason[HENGE_REASON_BYTES];
    const enum henge_status status =
        member_list_write(memory, members, count, &bytes, &size, reason, sizeof(reason));
    ASSERT(status == HENGE_OK);
    if (gossip_node_install_ring(host->gossip, (uint64_t)version, bytes, size, now_ns) ==
        HENGE_OK) {
        gossip_node_publish_ordered(host->gossip, now_ns);
    }
    memory_release(memory, bytes, size, HENGE_MEMORY_RING);
    free(members);
    free(names);
}

void action_request(struct host *host, const struct scheduled *scheduled) {
    struct sim *sim = host->sim;
    uint64_t now_ns = host_node_ns(host, sim->now_ns);
    if (!host->is_up) {
        return;
    }
    if (scheduler_is_stalled(host, HOST_GOSSIP)) {
        sim_push(sim, sim->now_ns + REQUEST_RETRY_NS, EVENT_REQUEST, host->number,
                 (void *)(uintptr_t)scheduled);
        return;
    }
    host->gossip->now_ns = now_ns;
    switch (scheduled->action.kind) {
    case SIM_LEAVE:
        host->is_leaving = true;
        membership_leave(host->gossip->membership, now_ns, now_ns + SIM_LEAVE_NS);
        break;
    case SIM_JOIN:
        host_join(host, scheduled->action.amount, now_ns);
        break;
    case SIM_METADATA:
        set_metadata(host, now_ns);
        break;
    case SIM_EVICT:
        evict(host, scheduled->action.amount, now_ns);
        break;
    case SIM_BROADCAST:
        broadcast(host, scheduled->action.amount, now_ns);
        break;
    case SIM_INSTALL:
        install(host, scheduled->action.amount, now_ns);
        break;
    default:
        break;
    }
    host->roles[HOST_GOSSIP].is_dirty = true;
    scheduler_touch(host);
}

void action_restart(struct host *host, const struct scheduled *scheduled) {
    const struct sim_action *action = &scheduled->action;
    if (host->is_up) {
        return;
    }
    if (action->flag & SIM_RESTART_FORGETS) {
        host->generation_kept = 0;
        host->peers_kept_count = 0;
        host_ring_forget(host);
        host_topology_forget(host);
    }
    if (action->flag & SIM_RESTART_OTHER_ADDRESS) {
        host_move(host);
        sim_push(host->sim, host->sim->now_ns + RESOLVE_NS, EVENT_RESOLVED, host->number, NULL);
    }
    host->awaits_data = (action->flag & SIM_RESTART_AWAITS_DATA) != 0;
    host_boot(host, action->amount);
    host->awaits_data = false;
}

static void act_on_host(struct host *host, const struct scheduled *scheduled) {
    const struct sim_action *action = &scheduled->action;
    struct sim *sim = host->sim;
    switch (action->kind) {
    case SIM_START:
        if (!host->is_up) {
            host_boot(host, action->amount);
        }
        break;
    case SIM_CRASH:
    case SIM_RESTART:
        if (host->is_up) {
            host_end(host);
        }
        if (action->kind == SIM_RESTART) {
            sim_push(sim, sim->now_ns + action->duration_ns, EVENT_RESTART, host->number,
                     (void *)(uintptr_t)scheduled);
        } else if (action->flag & SIM_CRASH_PROCESS) {
            host->is_machine_down = false;
        }
        break;
    case SIM_HINT:
        hints_give(host, action->amount);
        break;
    default:
        action_request(host, scheduled);
    }
}

/* Faults of hosts. */

static void fault_ended(struct host *host, enum sim_action_kind kind) {
    host->faults[kind] = (struct fault){0};
    switch (kind) {
    case SIM_PAUSE:
        scheduler_resume(host);
        /* The threads of a process that goes on do so in any order: its roles may look at their
         * deadlines before io has read what has come meanwhile. */
        if (random_below(&host->sim->random, 2) == 0) {
            scheduler_run(host);
        }
        inbox_resume(host);
        break;
    case SIM_STALL_GOSSIP:
    case SIM_STALL_DETECTOR:
        scheduler_resume(host);
        break;
    case SIM_DEAF:
        inbox_release_held(host);
        break;
    case SIM_SLOW:
        inbox_resume(host);
        break;
    case SIM_CAPACITY:
        host->link_free_ns = 0;
        break;
    case SIM_UPLINK:
        host->uplink = NULL;
        break;
    case SIM_CLOCK_DRIFT:
        host_drift_set(host, 0);
        scheduler_resume(host);
        break;
    default:
        break;
    }
}

static void fault_begins(struct host *host, const struct scheduled *scheduled) {
    const struct sim_action *action = &scheduled->action;
    if (sim_is_of_links(action->kind)) {
        links_fault_begins(host, scheduled);
        return;
    }
    if (action->kind == SIM_CLOCK_STEP) { /* for good */
        host->wall_step_ms += action->amount;
        return;
    }
    host->faults[action->kind] = (struct fault){action->amount, scheduled->number};
    if (action->kind == SIM_CLOCK_DRIFT) {
        host_drift_set(host, action->amount);
        scheduler_resume(host);
    } else if (action->kind == SIM_HIDDEN || action->kind == SIM_TWO_ADDRESSES) {
        host_add_address(host);
    }
}

/* Faults of the network: its settings, replaced. */

static uint64_t *network_rate(struct sim_network *network, enum sim_action_kind kind) {
    return kind == SIM_DUPLICATE ? &network->duplicate_ppm
           : kind == SIM_REPLAY  ? &network->replay_ppm
                                 : &network->loss_ppm;
}

static void network_set(struct sim *sim, enum sim_action_kind kind, struct fault fault) {
    sim->network_faults[kind] = fault;
    *network_rate(&sim->network, kind) =
        fault.action != 0 ? (uint64_t)fault.amount : *network_rate(&sim->settings.network, kind);
}

static void heal(struct sim *sim, const struct sim_hosts *who) {
    for (uint32_t i = 0; i < who->count; i++) {
        struct host *host = host_in(sim, who, i);
        for (int kind = SIM_PAUSE; kind < SIM_ACTION_KINDS; kind++) {
            if (host->faults[kind].action != 0) {
                fault_ended(host, (enum sim_action_kind)kind);
            }
        }
    }
    for (uint32_t i = 0; i < who->count; i++) {
        links_fault_ends(host_in(sim, who, i), 0);
    }
    if (who->count == sim->settings.hosts) {
        network_set(sim, SIM_DUPLICATE, (struct fault){0});
        network_set(sim, SIM_REPLAY, (struct fault){0});
        network_set(sim, SIM_LOSS, (struct fault){0});
    }
}

void action_begin(struct sim *sim, const struct scheduled *scheduled) {
    const struct sim_action *action = &scheduled->action;
    enum sim_action_kind kind = (enum sim_action_kind)action->kind;
    trace_action(sim, action, false);
    if (kind == SIM_HEAL) {
        heal(sim, &action->who);
        return;
    }
    if (kind == SIM_UPLINK) {
        uplinks_add(sim, action);
    }
    if (sim_is_of_network(action->kind)) {
        network_set(sim, kind, (struct fault){action->amount, scheduled->number});
    } else {
        for (uint32_t i = 0; i < action->who.count; i++) {
            struct host *host = host_in(sim, &action->who, i);
            (sim_is_request(action->kind) ? act_on_host : fault_begins)(host, scheduled);
        }
    }
    if (sim_is_fault(action->kind) && action->duration_ns > 0) {
        sim_push(sim, sim->now_ns + action->duration_ns, EVENT_ACTION_ENDS, 0,
                 (void *)(uintptr_t)scheduled);
    }
}

void action_end(struct sim *sim, const struct scheduled *scheduled) {
    const struct sim_action *action = &scheduled->action;
    enum sim_action_kind kind = (enum sim_action_kind)action->kind;
    if (sim->network_faults[kind].action == scheduled->number) {
        network_set(sim, kind, (struct fault){0});
    }
    for (uint32_t i = 0; i < action->who.count; i++) {
        struct host *host = host_in(sim, &action->who, i);
        links_fault_ends(host, scheduled->number);
        if (host->faults[kind].action == scheduled->number) {
            fault_ended(host, kind);
        }
    }
    trace_action(sim, action, true);
}
