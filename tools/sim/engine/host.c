/* tools/sim/engine/host.c - a host: its addresses, and the start and the end of its node. */
#include "base/assert.h"
#include "base/hash.h"
#include "core/node/node_halves.h"
#include "core/node/own_record.h"
#include "base/prefetch.h"
#include "membership/state/record_marks.h"
#include "membership/state/saved_owners.h"
#include "tools/sim/engine/engine.h"
#include "tools/sim/engine/sim_memory.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* What the seed is spread over: each use has its own numbers. */
enum seed_use {
    SEED_GOSSIP = 1,
    SEED_DETECTOR,
    SEED_BOOT, /* and the next one: 16 bytes */
    SEED_LEAVE = SEED_BOOT + 2,
    SEED_MACHINE = SEED_LEAVE + 2
};

/* Addresses. */

struct henge_address host_address_of(uint32_t number) {
    struct henge_address address = {.family = 4, .port = SIM_PORT};
    address.bytes[0] = 10;
    address.bytes[1] = (uint8_t)(number >> 16);
    address.bytes[2] = (uint8_t)(number >> 8);
    address.bytes[3] = (uint8_t)number;
    return address;
}

/* UINT32_MAX: there is no such address. */
static uint32_t number_of(const struct sim *sim, const struct henge_address *address) {
    const uint8_t *bytes = address->bytes;
    uint32_t number = (uint32_t)bytes[1] << 16 | (uint32_t)bytes[2] << 8 | bytes[3];
    bool is_there = address->family == 4 && bytes[0] == 10 && address->port == SIM_PORT &&
                    number < sim->addresses_count;
    return is_there ? number : UINT32_MAX;
}

uint32_t host_at(const struct sim *sim, const struct henge_address *address,
                 uint32_t *address_out) {
    *address_out = number_of(sim, address);
    return *address_out == UINT32_MAX ? SIM_NOBODY : host_reached_at(sim, *address_out);
}

bool sim_is_at(const struct sim *sim, uint32_t host, const struct henge_address *address) {
    uint32_t number = number_of(sim, address);
    return number != UINT32_MAX && sim->residents[number] == host;
}

uint32_t host_reached_at(const struct sim *sim, uint32_t address) {
    uint32_t number = sim->residents[address];
    if (number == SIM_NOBODY) {
        return SIM_NOBODY;
    }
    const struct host *host = &sim->hosts[number];
    return host_has(host, SIM_HIDDEN) && address == host->address ? SIM_NOBODY : number;
}

uint32_t host_source_address(const struct host *host) {
    bool is_elsewhere = host_has(host, SIM_HIDDEN) || host_has(host, SIM_TWO_ADDRESSES);
    return is_elsewhere && host->second_address != UINT32_MAX ? host->second_address
                                                              : host->address;
}

static uint32_t address_new(struct sim *sim) {
    if (sim->addresses_count == SIM_ADDRESSES_MAX) {
        return UINT32_MAX;
    }
    sim->residents = sim_reserve_one(sim->residents, sim->addresses_count, &sim->addresses_capacity,
                                     sizeof(*sim->residents));
    return (uint32_t)sim->addresses_count++;
}

void host_add_address(struct host *host) {
    if (host->second_address == UINT32_MAX) {
        host->second_address = address_new(host->sim);
    }
    if (host->second_address != UINT32_MAX) {
        host->sim->residents[host->second_address] = host->number;
    }
}

/* Every second time to an address that another host has given up: an address may change its host.
 */
void host_move(struct host *host) {
    struct sim *sim = host->sim;
    uint32_t address = UINT32_MAX;
    if (sim->free_addresses_count > 0 && random_below(&sim->random, 2) == 0) {
        uint32_t pick = (uint32_t)random_below(&sim->random, sim->free_addresses_count);
        address = sim->free_addresses[pick];
        sim->free_addresses[pick] = sim->free_addresses[--sim->free_addresses_count];
    } else {
        address = address_new(sim);
    }
    if (address == UINT32_MAX) {
        return;
    }
    sim->free_addresses =
        sim_reserve_one(sim->free_addresses, sim->free_addresses_count,
                        &sim->free_addresses_capacity, sizeof(*sim->free_addresses));
    sim->free_addresses[sim->free_addresses_count++] = host->address;
    sim->residents[host->address] = SIM_NOBODY;
    sim->residents[address] = host->number;
    host->address = address;
}

/* The node. */

static uint64_t seed_of(const struct host *host, uint64_t use) {
    uint64_t who = (uint64_t)host->number << 32 | host->boots;
    return hash64_pair(host->sim->settings.seed, hash64_pair(who, use));
}

static void bytes_of_seed(const struct host *host, uint64_t use, uint8_t out[16]) {
    for (uint32_t i = 0; i < 16; i++) {
        out[i] = (uint8_t)(seed_of(host, use + i / 8) >> 8 * (i % 8));
    }
}

/* No simulated node forges proofs, so this function need not be hard to invert. */
static void one_way(const uint8_t secret[RECORD_PROOF_BYTES], uint8_t out[RECORD_PROOF_BYTES]) {
    for (uint32_t i = 0; i < RECORD_PROOF_BYTES; i++) {
        out[i] = (uint8_t)hash64_seeded(secret, RECORD_PROOF_BYTES, i + 1);
    }
}

static void config_of(const struct host *host, struct henge_config *config) {
    const struct sim_settings *settings = &host->sim->settings;
    *config = settings->config;
    snprintf(config->name, sizeof(config->name), "n%u", host->number);
    if (sim_hosts_has(&settings->routers, host->number)) {
        config->weight = 0;
    }
    if (settings->zones > 0) {
        snprintf(config->zone, sizeof(config->zone), "z%" PRIu64, host->number % settings->zones);
    }
}

/* A coordinator needs the ring to initialize the topology. */
static bool builds_views(const struct host *host) {
    return host->sim->settings.builds_views || host_has_store(host);
}

static void settings_complete(const struct host *host, const struct henge_config *config,
                              const struct record_fields *self, struct node_start *start) {
    const struct sim_settings *settings = &host->sim->settings;
    struct membership_settings *membership = &start->gossip.membership;
    node_settings_gossip(config, SIM_PACKET_OVERHEAD, &start->gossip);
    node_settings_detector(config, &start->detector);
    start->gossip.id = host->number;
    start->gossip.is_unread = !builds_views(host);
    start->detector.random_seed = seed_of(host, SEED_DETECTOR);
    start->detector.slots_expected = membership->slots_expected = settings->hosts;
    membership->random_seed = seed_of(host, SEED_GOSSIP);
    membership->self = self;
    membership->former = host->peers_kept;
    membership->former_count = host->peers_kept_count;
    membership->wall_ms = host_wall_ms(host);
    membership->one_way = one_way;
    bytes_of_seed(host, SEED_LEAVE, membership->leave_secret);
    if (settings->profile != NULL) {
        start->detector.profile = membership->profile = settings->profile;
    }
}

static void peers_changed(void *context) {
    struct host *host = context;
    if (host->managed != NULL) {
        sim_hooks.peers_changed(host);
    }
}

static void member_changed(void *host, const struct member_change *change) {
    peers_changed(host);
    trace_change(host, change);
}

static void halves_create(struct host *host, const struct henge_config *config, uint64_t now_ns) {
    struct sim *sim = host->sim;
    const struct gossip_commons commons = {.memory = &sim->nodes_memory,
                                           .record_pool = sim->record_pool,
                                           .rings = sim->rings,
                                           .epochs = sim->epochs};
    struct record_fields self;
    struct node_start start = {
        .gossip_hooks = {.context = host,
                         .to_detector = scheduler_to_detector,
                         .on_event = trace_event,
                         .on_change = member_changed,
                         .on_path_change = trace_path,
                         .on_firm_suspicion = peers_changed,
                         .on_broadcast = trace_broadcast},
        .detector_hooks = {.context = host, .to_gossip = scheduler_to_gossip},
        .live_status = &host->live_status,
        .commons = &commons,
        .peer_interning = sim->peer_interning,
    };
    bool done = own_record_fields(config, &self) == HENGE_OK;
    ASSERT(done); /* sim_create has checked the config */
    self.generation = host->generation_kept;
    self.ring_state = host->awaits_data ? HENGE_RING_JOINING : HENGE_RING_ACTIVE;
    self.address = host_address_of(host->address);
    bytes_of_seed(host, SEED_BOOT, self.boot_id);
    boot_id_mark(self.boot_id, &own_version);
    settings_complete(host, config, &self, &start);
    done = node_halves_create(&start, now_ns, &host->gossip, &host->detector);
    ASSERT(done); /* sim_memory.h */
}

/* The installed ring and the owners that a restart finds in its data_dir. */
static void ring_restore(struct host *host, uint64_t now_ns) {
    const struct installed_ring *ring = host->ring_kept;
    if (ring != NULL) {
        const enum henge_status status = gossip_node_install_ring(host->gossip, ring->id.version,
                                                                  ring->bytes, ring->size, now_ns);
        ASSERT(status == HENGE_OK);
    }
    if (host->owners_kept != NULL) {
        (void)gossip_node_restore_owners(host->gossip, host->owners_kept, now_ns);
    }
}

static void ring_keep(struct host *host) {
    const struct installed_ring *ring = membership_installed_ring(host->gossip->membership);
    host_ring_forget(host);
    host->owners_kept = membership_save_owners(host->gossip->membership, &host->sim->memory);
    if (ring != NULL) {
        host->ring_kept =
            installed_ring_create(&host->sim->memory, ring->id.version, ring->bytes, ring->size);
    }
}

void host_ring_forget(struct host *host) {
    installed_ring_release(&host->sim->memory, host->ring_kept);
    host->ring_kept = NULL;
    saved_owners_destroy(&host->sim->memory, host->owners_kept);
    host->owners_kept = NULL;
}

void host_topology_forget(struct host *host) {
    topology_blob_release(host->topology_kept);
    host->topology_kept = NULL;
    host->disk_id = 0;
}

static void generation_choose(struct host *host) {
    uint64_t wall_ms = host_wall_ms(host);
    host->generation_kept = wall_ms > host->generation_kept ? wall_ms : host->generation_kept + 1;
}

void host_boot(struct host *host, int64_t join_through) {
    struct sim *sim = host->sim;
    uint64_t now_ns = host_node_ns(host, sim->now_ns);
    struct henge_config config;
    config_of(host, &config);
    generation_choose(host);
    for (uint32_t role = 0; role < HOST_ROLES; role++) {
        host->roles[role] = (struct role){.deadline_ns = TIME_NEVER, .is_dirty = true};
    }
    bool done = live_status_init(&host->live_status, &sim->nodes_memory,
                                 builds_views(host) ? config.members_max : 0);
    ASSERT(done);
    halves_create(host, &config, now_ns);
    ring_restore(host, now_ns);
    if (host->sim->settings.topology_stores > 0) {
        sim_hooks.boot(host);
    }
    host->is_up = true;
    host->is_leaving = false;
    host->is_machine_down = false;
    host->booted_ns = sim->now_ns;
    host->boots++;
    trace_boot(host, false);
    host->seed_host = SIM_NOBODY;
    host->gossip->now_ns = now_ns;
    if (host->managed != NULL) {
        sim_hooks.start(host);
    }
    host_join(host, join_through, now_ns);
    scheduler_touch(host);
}

void host_join(struct host *host, int64_t through, uint64_t now_ns) {
    struct sim *sim = host->sim;
    if (through >= 0 && through < sim->settings.hosts && through != host->number) {
        struct henge_address seed = host_address_of(sim->hosts[through].address);
        host->seed_host = (uint32_t)through;
        membership_join(host->gossip->membership, &seed, 1, now_ns);
    }
}

void host_seed_moved(struct sim *sim, uint32_t moved) {
    struct henge_address seed = host_address_of(sim->hosts[moved].address);
    for (uint32_t number = 0; number < sim->settings.hosts; number++) {
        struct host *host = &sim->hosts[number];
        if (host->is_up && host->seed_host == moved) {
            membership_seeds_set(host->gossip->membership, &seed, 1);
            host->roles[HOST_GOSSIP].is_dirty = true;
            scheduler_touch(host);
        }
    }
}

void host_end(struct host *host) {
    trace_boot(host, true);
    /* The peers that a restart would find in its data_dir. */
    host->peers_kept_count =
        membership_former_addresses(host->gossip->membership, host->peers_kept, SIM_PEERS_KEPT);
    ring_keep(host);
    host_destroy_node(host);
}

void host_destroy_node(struct host *host) {
    struct sim *sim = host->sim;
    if (host->managed != NULL) {
        sim_hooks.end(host);
    }
    host->is_up = false;
    host->is_machine_down = seed_of(host, SEED_MACHINE) % 2 == 0;
    stream_host_gone(host);
    inbox_clear(host);
    scheduler_clear(host);
    epoch_poll(sim->epochs);
    detector_node_destroy(host->detector);
    gossip_node_destroy(host->gossip);
    live_status_deinit(&host->live_status, &sim->nodes_memory);
    host->detector = NULL;
    host->gossip = NULL;
}

/* With thousands of nodes, the next frame is for one that is not in the cache. */
void host_prefetch(const struct host *host, uint32_t stage) {
    if (stage == 0) {
        PREFETCH_FIELDS(host, sim, generation_kept);
        PREFETCH_FIELDS(host, ring_kept, traffic);
    } else if (host->is_up && stage == 1) {
        prefetch_bytes(host->gossip, sizeof(*host->gossip));
        prefetch_bytes(host->detector, sizeof(*host->detector));
    } else if (host->is_up) {
        membership_prefetch(host->gossip->membership, NULL, 0);
        (void)detector_prefetch(host->detector->detector, 0, 0);
    }
}
