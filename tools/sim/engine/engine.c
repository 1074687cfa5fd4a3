/* tools/sim/engine/engine.c - creates a simulation, runs its events, and answers questions about
 * it. */
#include "tools/sim/engine/sim.h"
#include "base/assert.h"
#include "base/hash.h"
#include "core/node/own_record.h"
#include "membership/detector/peer_interning.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "tools/sim/engine/engine.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    INBOX_DEFAULT = 1024,
    VIEWS_UP_TO_HOSTS = 64,
    MEMBERS_SPARE = 16, /* in addition to the hosts */
    SEED_NETWORK = 0x6e6574
};

/* A host's clock starts within so many of zero, so that no two agree. */
#define CLOCK_START_MAX_NS (3600 * NS_PER_S)

void sim_settings_init(struct sim_settings *settings, uint32_t hosts, uint64_t seed) {
    *settings = (struct sim_settings){
        .seed = seed,
        .profile = &profile_henge,
        .network = {.delay_ns = 250 * NS_PER_US, .delay_random_ns = 50 * NS_PER_US},
        .inbox_packets = INBOX_DEFAULT};
    henge_config_init(&settings->config, HENGE_PRESET_LAN);
    settings->config.vnodes = 1;
    sim_settings_hosts(settings, hosts);
}

void sim_settings_hosts(struct sim_settings *settings, uint32_t hosts) {
    settings->hosts = hosts;
    sim_hosts_trim(&settings->routers, hosts);
    settings->builds_views = hosts <= VIEWS_UP_TO_HOSTS;
    settings->config.members_max = hosts + hosts / 32 + MEMBERS_SPARE;
}

/* Creation. */

bool sim_settings_are_valid(const struct sim_settings *settings) {
    struct record_fields fields;
    const struct henge_config *config = &settings->config;
    return (settings->topology_stores == 0 || sim_hooks.boot != NULL) && settings->hosts > 0 &&
           settings->hosts <= SIM_HOSTS_MAX && config->members_max >= 2 &&
           config->members_max <= UINT16_MAX - 1 && config->datagram_bytes >= 576 &&
           config->datagram_bytes <= 1452 && own_record_fields(config, &fields) == HENGE_OK;
}

static void host_init(struct sim *sim, uint32_t number) {
    struct host *host = &sim->hosts[number];
    char name[HENGE_NAME_BYTES];
    snprintf(name, sizeof(name), "n%u", number);
    host->sim = sim;
    host->number = number;
    host->address = number;
    host->second_address = UINT32_MAX;
    host->name_hash = hash64_text(name);
    host->clock_node_ns = NS_PER_S + hash64_pair(sim->settings.seed, number) % CLOCK_START_MAX_NS;
    sim->residents[number] = number;
    bool is_set = map_set(&sim->names, host->name_hash, number);
    ASSERT(is_set);
}

struct sim *sim_create(const struct sim_settings *settings) {
    if (!sim_settings_are_valid(settings)) {
        return NULL;
    }
    struct sim *sim = sim_zeroed(1, sizeof(*sim));
    uint32_t hosts = settings->hosts;
    sim->settings = *settings;
    sim->network = settings->network;
    memory_init(&sim->memory, &sim_allocator);
    memory_init(&sim->nodes_memory, &sim_allocator);
    sim->random = random_of_seed(hash64_pair(settings->seed, SEED_NETWORK));
    sim->hosts = sim_zeroed(hosts, sizeof(*sim->hosts));
    sim->touched = sim_zeroed(hosts, sizeof(*sim->touched));
    sim->residents = sim_zeroed(hosts, sizeof(*sim->residents));
    sim->addresses_count = sim->addresses_capacity = hosts;
    sim->record_pool = record_pool_create(&sim->nodes_memory);
    sim->peer_interning = peer_interning_create(&sim->nodes_memory);
    sim->rings = ring_cache_create(&sim->nodes_memory);
    sim->epochs = epoch_domain_create(&sim->memory, 1);
    bool has_names = map_init(&sim->names, &sim->memory, hosts, HENGE_MEMORY_CORE);
    ASSERT(sim->record_pool && sim->peer_interning && sim->rings && sim->epochs && has_names);
    for (uint32_t number = 0; number < hosts; number++) {
        host_init(sim, number);
    }
    hints_start(sim);
    return sim;
}

static size_t held_bytes(const struct memory *memory) {
    size_t sum = 0;
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        sum += atomic_load_explicit(&memory->held_bytes[tag], memory_order_relaxed);
    }
    return sum;
}

void sim_destroy(struct sim *sim) {
    if (!sim) {
        return;
    }
    sim->observers_count = 0; /* they may be gone already */
    for (uint32_t number = 0; number < sim->settings.hosts; number++) {
        if (sim->hosts[number].is_up) {
            host_destroy_node(&sim->hosts[number]);
        }
        links_fault_ends(&sim->hosts[number], 0);
        host_ring_forget(&sim->hosts[number]);
        host_topology_forget(&sim->hosts[number]);
    }
    uplinks_destroy(sim);
    model_store_deinit(&sim->topology_store);
    record_pool_destroy(sim->record_pool);
    peer_interning_destroy(sim->peer_interning);
    ring_cache_destroy(sim->rings);
    epoch_domain_destroy(sim->epochs);
    map_deinit(&sim->names);
    ASSERT(held_bytes(&sim->memory) == 0);
    ASSERT(held_bytes(&sim->nodes_memory) == 0);
    for (size_t i = 0; i < sim->queue.count; i++) {
        const struct event *event = &sim->queue.events[i];
        if (event->kind == EVENT_PACKET || event->kind == EVENT_REFUSED) {
            packet_free(event->item);
        }
    }
    while (sim->scheduled) {
        struct scheduled *scheduled = sim->scheduled;
        sim->scheduled = scheduled->next;
        free(scheduled);
    }
    for (size_t slot = 0; slot < sim->streams_count; slot++) {
        free(sim->streams[slot]);
    }
    free(sim->streams);
    free(sim->queue.events);
    free(sim->hosts);
    free(sim->touched);
    free(sim->residents);
    free(sim->free_addresses);
    free(sim);
}

void sim_observe(struct sim *sim, const struct sim_observer *observer) {
    ASSERT(sim->observers_count < SIM_OBSERVERS_MAX);
    sim->observers[sim->observers_count++] = *observer;
}

/* Running. */

static struct scheduled *scheduled_new(struct sim *sim, const struct sim_action *action) {
    struct scheduled *scheduled = sim_zeroed(1, sizeof(*scheduled));
    *scheduled = (struct scheduled){
        .next = sim->scheduled, .number = ++sim->scheduled_count, .action = *action};
    sim_hosts_trim(&scheduled->action.who, sim->settings.hosts);
    sim_hosts_trim(&scheduled->action.other, sim->settings.hosts);
    sim->scheduled = scheduled;
    return scheduled;
}

static bool is_action(const struct sim_action *action) {
    return action->kind > 0 && action->kind < SIM_ACTION_KINDS;
}

void sim_schedule(struct sim *sim, const struct sim_action *actions, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (is_action(&actions[i])) {
            sim_push(sim, actions[i].at_ns, EVENT_ACTION, 0, scheduled_new(sim, &actions[i]));
        }
    }
}

static void run_touched_hosts(struct sim *sim) {
    while (sim->touched_count > 0) {
        struct host *host = &sim->hosts[sim->touched[sim->touched_first]];
        sim->touched_first = (sim->touched_first + 1) % sim->settings.hosts;
        sim->touched_count--;
        scheduler_run(host);
        host->is_touched = false; /* not before: input from its own halves belongs to this step */
    }
}

void sim_act(struct sim *sim, const struct sim_action *action) {
    if (is_action(action)) {
        struct scheduled *scheduled = scheduled_new(sim, action);
        scheduled->action.at_ns = sim->now_ns;
        action_begin(sim, scheduled);
    }
}

static void happen(struct sim *sim, const struct event *event) {
    struct host *host = event->host < sim->settings.hosts ? &sim->hosts[event->host] : NULL;
    switch ((enum sim_event_kind)event->kind) {
    case EVENT_ACTION:
        action_begin(sim, event->item);
        break;
    case EVENT_ACTION_ENDS:
        action_end(sim, event->item);
        break;
    case EVENT_RESTART:
        action_restart(host, event->item);
        break;
    case EVENT_REQUEST:
        action_request(host, event->item);
        break;
    case EVENT_PACKET:
        network_arrive(sim, event->item);
        break;
    case EVENT_REFUSED:
        network_refused(sim, event->item);
        break;
    case EVENT_READ:
        inbox_read_event(host, event->number);
        break;
    case EVENT_WAKE_GOSSIP:
    case EVENT_WAKE_DETECTOR:
        scheduler_wake(host, (enum host_role)(event->kind - EVENT_WAKE_GOSSIP), event->number);
        break;
    case EVENT_RESOLVED:
        host_seed_moved(sim, event->host);
        break;
    case EVENT_WAKE_MANAGED:
        scheduler_touch(host);
        break;
    case EVENT_HINTS:
        hints_event(host, event->item);
        break;
    case EVENT_STREAM:
        stream_event(sim, event);
        break;
    }
}

static void prefetch_next(struct sim *sim, uint32_t stage) {
    if (sim->queue.count > 0 && sim->queue.events[0].kind == EVENT_STREAM) {
        stream_prefetch(sim, &sim->queue.events[0], stage);
    }
}

void sim_run(struct sim *sim, uint64_t until_ns) {
    sim->is_stopped = false;
    while (!sim->is_stopped) {
        uint64_t next_ns = event_queue_time(&sim->queue);
        if (sim->touched_count > 0 && next_ns > sim->now_ns) {
            run_touched_hosts(sim);
            prefetch_next(sim, 2);
            continue;
        }
        if (next_ns > until_ns) {
            break;
        }
        struct event event = event_queue_pop(&sim->queue);
        sim->now_ns = event.time_ns;
        sim->events_done++;
        trace_note(sim, event.kind, event.host, 0);
        prefetch_next(sim, 0);
        happen(sim, &event);
        prefetch_next(sim, 1);
    }
    if (!sim->is_stopped && until_ns > sim->now_ns) {
        sim->now_ns = until_ns;
    }
}

void sim_stop(struct sim *sim) {
    sim->is_stopped = true;
}

/* Questions. */

const struct sim_settings *sim_settings(const struct sim *sim) {
    return &sim->settings;
}

uint64_t sim_now_ns(const struct sim *sim) {
    return sim->now_ns;
}

uint64_t sim_events(const struct sim *sim) {
    return sim->events_done;
}

uint64_t sim_trace_hash(const struct sim *sim) {
    return sim->trace_hash;
}

const struct sim_counts *sim_counts(const struct sim *sim) {
    return &sim->counts;
}

bool sim_is_up(const struct sim *sim, uint32_t host) {
    return sim->hosts[host].is_up;
}

bool sim_is_impaired(const struct sim *sim, uint32_t host) {
    static const enum sim_action_kind kinds[] = {
        SIM_PAUSE,   SIM_STALL_GOSSIP, SIM_STALL_DETECTOR, SIM_DEAF,   SIM_SLOW,
        SIM_LOSS_IN, SIM_LOSS_OUT,     SIM_CAPACITY,       SIM_HIDDEN, SIM_UPLINK};
    bool is_impaired = false;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        is_impaired |= host_has(&sim->hosts[host], kinds[i]);
    }
    return is_impaired;
}

int64_t sim_fault_amount(const struct sim *sim, uint32_t host, uint8_t kind) {
    return sim->hosts[host].faults[kind].amount;
}

bool sim_is_silent(const struct sim *sim, uint32_t host) {
    const struct host *own = &sim->hosts[host];
    return host_has(own, SIM_PAUSE) || host_has(own, SIM_DEAF) || host_has(own, SIM_HIDDEN);
}

bool sim_is_owner(const struct sim *sim, uint32_t host) {
    return sim->settings.config.weight > 0 && !sim_hosts_has(&sim->settings.routers, host);
}

const struct gossip_node *sim_gossip(const struct sim *sim, uint32_t host) {
    return sim->hosts[host].gossip;
}

const struct detector_node *sim_detector(const struct sim *sim, uint32_t host) {
    return sim->hosts[host].detector;
}

uint64_t sim_node_now_ns(const struct sim *sim, uint32_t host) {
    return host_node_ns(&sim->hosts[host], sim->now_ns);
}

uint64_t sim_booted_ns(const struct sim *sim, uint32_t host) {
    return sim->hosts[host].booted_ns;
}

bool sim_knows_broadcasts(const struct sim *sim, uint32_t host) {
    return !host_has(&sim->hosts[host], SIM_EARLIER_VERSION);
}

uint32_t sim_host_of_name_hash(const struct sim *sim, uint64_t name_hash) {
    const uint32_t *host = map_find(&sim->names, name_hash);
    return host ? *host : SIM_NOBODY;
}

uint64_t sim_name_hash(const struct sim *sim, uint32_t host) {
    return sim->hosts[host].name_hash;
}

struct henge_address sim_address(const struct sim *sim, uint32_t host) {
    return host_address_of(sim->hosts[host].address);
}

enum slot_state sim_route_state(const struct sim *sim, uint32_t at, uint32_t subject) {
    const struct gossip_node *node = sim->hosts[at].gossip;
    const uint32_t slot =
        table_find(membership_table(node->membership), sim->hosts[subject].name_hash);
    return slot != NO_SLOT ? gossip_node_slot_state(node, slot) : SLOT_DOWN;
}

const struct member *sim_look(const struct sim *sim, uint32_t at, uint32_t subject) {
    const struct membership *membership = sim->hosts[at].gossip->membership;
    uint32_t slot = table_find(&membership->state.table, sim->hosts[subject].name_hash);
    return slot == NO_SLOT ? NULL : membership_member(membership, slot);
}

struct topology_id sim_topology_id(const struct sim *sim, uint32_t host) {
    const struct topology_blob *record = membership_topology(sim->hosts[host].gossip->membership);
    return record != NULL ? record->id : (struct topology_id){0};
}

uint64_t sim_topology_run(const struct sim *sim, uint32_t host) {
    return sim_hooks.run(&sim->hosts[host]);
}

const struct model_store *sim_topology_store(const struct sim *sim) {
    return &sim->topology_store;
}

const struct sim_traffic *sim_traffic(const struct sim *sim, uint32_t host) {
    return &sim->hosts[host].traffic;
}

size_t sim_memory_bytes(const struct sim *sim) {
    return held_bytes(&sim->nodes_memory);
}
