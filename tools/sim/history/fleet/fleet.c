/* tools/sim/history/fleet/fleet.c - see fleet.h. */
#include "tools/sim/history/fleet/fleet.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "core/threads/app_loop.h"
#include "io/crypto/seal.h"
#include "membership/wire/message.h"
#include "services/simulation/network.h"
#include "tools/sim/history/fleet/inspection.h"
#include "tools/sim/history/fleet/member_files.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { ROUNDS_MAX = 100, STREAM_WINDOW_BYTES = 65536, POLLS_PER_VERIFICATION = 16 };

#define START_NS NS_PER_S
#define START_WALL_MS UINT64_C(1767225600000) /* 2026-01-01 */
#define LATENCY_NS NS_PER_MS
#define QUEUE_NS (500 * NS_PER_MS)
#define MAINTAIN_NS NS_PER_S

/* The network. */

static bool is_online(const struct machine *machine) {
    return machine != NULL && (machine->state == MACHINE_IDLE || machine->state == MACHINE_RUNNING);
}

static struct simnet_link link_between(void *context, uint32_t from, uint32_t to) {
    const struct fleet *fleet = context;
    const struct machine *sender = fleet->residents[from], *receiver = fleet->residents[to];
    const bool is_up = is_online(sender) && is_online(receiver) && sender->side == receiver->side;
    const uint64_t gossip_delay_ns = fleet->links.gossip_delay_ms * NS_PER_MS;
    return (struct simnet_link){.faults = is_up ? 0 : SIMNET_DOWN,
                                .loss_percent = fleet->links.loss_percent,
                                .datagram_delay_ns = LATENCY_NS,
                                .stream_delay_ns = LATENCY_NS + gossip_delay_ns,
                                .bytes_per_s = fleet->links.bytes_per_s,
                                .queue_ns = fleet->links.bytes_per_s > 0 ? QUEUE_NS : 0,
                                .gossip_delay_ns = gossip_delay_ns};
}

/* The packets are not encrypted. */
static bool is_gossip(const void *datagram, size_t bytes) {
    const uint8_t type =
        bytes > SEAL_HEADER_BYTES ? ((const uint8_t *)datagram)[SEAL_HEADER_BYTES] : 0;
    return type == MESSAGE_GOSSIP || type == MESSAGE_GOSSIP_REPLY;
}

static void on_input(void *context, uint32_t host, uint64_t at_ns) {
    struct machine *machine = ((struct fleet *)context)->residents[host];
    if (machine != NULL) {
        machine->due_ns = min_of(machine->due_ns, at_ns);
    }
}

void machine_connect(struct fleet *fleet, struct machine *machine) {
    ASSERT(machine->node == NULL && fleet->hosts_count < FLEET_HOSTS_MAX);
    if (machine->fleet != NULL) {
        fleet->residents[machine->host] = NULL;
    }
    machine->fleet = fleet;
    machine->host = fleet->hosts_count++;
    fleet->residents[machine->host] = machine;
}

void machine_set_side(struct machine *machine, uint32_t side) {
    machine->side = side;
    simnet_links_changed(machine->fleet->network);
}

struct machine *machine_reach(const struct machine *from, const struct henge_address *address) {
    struct machine *to = from->fleet->residents[address->port - SIMNET_FIRST_PORT];
    return to != NULL && to->state == MACHINE_RUNNING && to->side == from->side ? to : NULL;
}

static void set_state(struct machine *machine, enum machine_state state) {
    machine->state = state;
    simnet_links_changed(machine->fleet->network);
}

void machine_suspend(struct machine *machine, bool is_suspended) {
    ASSERT(machine->node != NULL);
    set_state(machine, is_suspended ? MACHINE_SUSPENDED : MACHINE_RUNNING);
}

/* Time. */

static uint64_t wall_ms(void *context) {
    const struct machine *machine = context;
    return START_WALL_MS + machine->fleet->now_ns / NS_PER_MS + (uint64_t)machine->clock_error_ms;
}

void fleet_print_time(const struct fleet *fleet, FILE *out) {
    const uint64_t ms = (fleet->now_ns - START_NS) / NS_PER_MS;
    fprintf(out, "%3" PRIu64 ":%02" PRIu64 ":%02" PRIu64 ".%03" PRIu64, ms / 3600000,
            ms / 60000 % 60, ms / 1000 % 60, ms % 1000);
}

/* A blocking call drives all runtimes of its thread, so the thread owns only one at a time. */
static void poll_runtime(struct machine *machine) {
    const struct fleet *fleet = machine->fleet;
    uint64_t next_ns = 0;
    (void)app_loop_switch(machine->loop);
    for (uint32_t round = 0; round < ROUNDS_MAX && next_ns <= fleet->now_ns; round++) {
        const enum henge_status status =
            henge_runtime_poll(machine->runtime, fleet->now_ns, &next_ns);
        ASSERT(status == HENGE_OK);
    }
    machine->due_ns = min_of(next_ns, simnet_input_ns(fleet->network, machine->host));
}

struct henge_node *machine_node(struct machine *machine) {
    ASSERT(machine->state == MACHINE_RUNNING);
    poll_runtime(machine);
    machine->due_ns = machine->fleet->now_ns;
    return machine->node;
}

static void maintain(struct machine *machine) {
    machine->owners_digest = inspect_saved_digest(machine->node);
    const enum henge_status status = henge_node_maintain(machine_node(machine));
    ASSERT(status == HENGE_OK || status == HENGE_CONFLICT); /* it has lost its name */
}

/* Only the saved owners depend on when they are written. The other files can wait until the process
 * ends or its directory is copied. */
static void step(struct machine *machine) {
    struct fleet *fleet = machine->fleet;
    poll_runtime(machine);
    if (machine->application != NULL) {
        const uint64_t due_ns = fleet->application.poll(machine);
        machine->due_ns = min_of(machine->due_ns, due_ns);
    }
    fleet->trace_hash = hash64_pair(fleet->trace_hash, fleet->now_ns + machine->host);
    inspect_verify(machine->node, ++fleet->polls % POLLS_PER_VERIFICATION == 0);
    if (machine->data_dir[0] != '\0' && fleet->now_ns >= machine->maintain_ns) {
        machine->maintain_ns = fleet->now_ns + MAINTAIN_NS;
        if (inspect_saved_digest(machine->node) != machine->owners_digest) {
            maintain(machine);
        }
    }
}

void fleet_run(struct fleet *fleet, uint64_t duration_ns) {
    const uint64_t end_ns = fleet->now_ns + duration_ns;
    while (fleet->now_ns < end_ns) {
        const bool has_clients = fleet->application.tick != NULL;
        uint64_t next_ns = has_clients ? min_of(end_ns, fleet->tick_ns) : end_ns;
        for (uint32_t i = 0; i < fleet->processes_count; i++) {
            if (fleet->processes[i]->state == MACHINE_RUNNING) {
                next_ns = min_of(next_ns, fleet->processes[i]->due_ns);
            }
        }
        /* Whole milliseconds let deadlines that are close together share a poll. */
        fleet->now_ns =
            (max_of(next_ns, fleet->now_ns + 1) + NS_PER_MS - 1) / NS_PER_MS * NS_PER_MS;
        simnet_set_time(fleet->network, fleet->now_ns);
        for (uint32_t i = 0; i < fleet->processes_count; i++) {
            struct machine *machine = fleet->processes[i];
            if (machine->state == MACHINE_RUNNING && machine->due_ns <= fleet->now_ns) {
                step(machine);
            }
        }
        if (has_clients && fleet->tick_ns <= fleet->now_ns) {
            fleet->tick_ns = fleet->application.tick(fleet->application.context);
        }
    }
}

/* Processes. */

static void format_address(uint32_t host, char *text, size_t bytes) {
    snprintf(text, bytes, "127.0.0.1:%u", SIMNET_FIRST_PORT + host);
}

static void config_of(const struct machine *machine, struct henge_config *config) {
    *config = machine->fleet->config;
    snprintf(config->name, sizeof(config->name), "%s", machine->name);
    snprintf(config->label, sizeof(config->label), "%s", machine->label);
    snprintf(config->role, sizeof(config->role), "%s", machine->role);
    snprintf(config->zone, sizeof(config->zone), "%s", machine->zone);
    snprintf(config->data_dir, sizeof(config->data_dir), "%s",
             machine->wrong_data_dir != NULL ? machine->wrong_data_dir : machine->data_dir);
    format_address(machine->host, config->bind, sizeof(config->bind));
    config->weight = machine->weight;
    config->vnodes = machine->vnodes != 0 ? machine->vnodes : config->vnodes;
    config->random_seed = hash64_pair(machine->fleet->seed, machine->started_ns) | 1;
    config->seeds_count = machine->seeds.count;
    for (uint32_t i = 0; i < machine->seeds.count; i++) {
        format_address(machine->seeds.hosts[i], config->seeds[i], sizeof(config->seeds[i]));
    }
}

void machine_set_seeds(struct machine *machine, const struct machine_seeds *seeds) {
    if (memcmp(seeds, &machine->seeds, sizeof(*seeds)) == 0) {
        return;
    }
    machine->seeds = *seeds;
    if (machine->node != NULL) {
        struct henge_config config;
        config_of(machine, &config);
        const enum henge_status status =
            henge_node_reconfigure(machine_node(machine), &config, NULL, 0);
        ASSERT(status == HENGE_OK);
        maintain(machine);
    }
}

static void write_log(void *context, enum henge_log_level level, const char *line) {
    const struct fleet *fleet = context;
    (void)level;
    if (fleet->log != NULL) {
        fleet_print_time(fleet, fleet->log);
        fprintf(fleet->log, "      | %s\n", line);
    }
}

static void require(enum henge_status status, const struct machine *machine, const char *reason) {
    if (status != HENGE_OK) {
        fprintf(stderr, "henge-sim: cannot start %s: %s: %s\n", machine->name,
                henge_status_text(status), reason);
        abort();
    }
}

static void runtime_start(struct machine *machine, const struct henge_config *config) {
    struct fleet *fleet = machine->fleet;
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_transport_adapter adapter = simnet_adapter(fleet->network, machine->host);
    const struct henge_clock clock = {sizeof(clock), machine, wall_ms, true};
    const struct henge_log log = {sizeof(log), fleet,
                                  fleet->log != NULL ? HENGE_LOG_INFO : HENGE_LOG_ERROR, write_log};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .log = &log, .clock = &clock, .transport = &adapter};
    (void)app_loop_switch(NULL);
    require(henge_runtime_create(config, &options, &machine->runtime, reason, sizeof(reason)),
            machine, reason);
    require(henge_runtime_start(machine->runtime), machine, "no runtime");
    machine->loop = app_loop_first();
    poll_runtime(machine);
}

void machine_start(struct machine *machine) {
    struct fleet *fleet = machine->fleet;
    struct henge_config config;
    char reason[HENGE_REASON_BYTES] = "";
    ASSERT(machine->node == NULL && fleet->processes_count < FLEET_PROCESSES_MAX);
    fleet->processes[fleet->processes_count++] = machine;
    fleet->starts++;
    machine->started_ns = fleet->now_ns;
    machine->owners_digest = 0;
    set_state(machine, MACHINE_RUNNING);
    config_of(machine, &config);
    runtime_start(machine, &config);
    require(henge_node_create(machine->runtime, &config, &machine->node, reason, sizeof(reason)),
            machine, reason);
    require(henge_reader_create(machine->node, "history", &machine->reader), machine, "no reader");
    member_files_load(&config, machine->node);
    if (fleet->application.start != NULL) {
        machine->application = fleet->application.start(fleet->application.context, machine);
    }
    if (machine->seeds.count > 0) {
        const enum henge_status status = henge_node_join(machine->node, NULL, 0, 0);
        require(status == HENGE_TIMEOUT ? HENGE_OK : status, machine, "it cannot join");
    }
    machine->due_ns = fleet->now_ns;
}

void machine_save(struct machine *machine) {
    struct fleet *fleet = machine->fleet;
    struct henge_config config;
    if (machine->data_dir[0] != '\0' && machine->wrong_data_dir == NULL) {
        config_of(machine, &config);
        maintain(machine);
        member_files_save(&config, machine->node, machine->reader, wall_ms(machine),
                          (fleet->now_ns - machine->started_ns) / NS_PER_MS);
    }
}

static void process_end(struct machine *machine) {
    struct fleet *fleet = machine->fleet;
    uint32_t index = 0;
    (void)app_loop_switch(machine->loop);
    if (machine->application != NULL) {
        fleet->application.stop(machine);
        machine->application = NULL;
    }
    henge_reader_destroy(machine->reader);
    henge_node_destroy(machine->node);
    henge_runtime_destroy(machine->runtime);
    machine->node = NULL;
    while (fleet->processes[index] != machine) {
        index++;
    }
    for (fleet->processes_count--; index < fleet->processes_count; index++) {
        fleet->processes[index] = fleet->processes[index + 1];
    }
}

void machine_stop(struct machine *machine, enum machine_state state) {
    machine_save(machine);
    (void)machine_node(machine);
    set_state(machine, state);
    process_end(machine);
}

void fleet_init(struct fleet *fleet, const struct henge_config *config, uint64_t seed, FILE *log) {
    const struct simnet_options options = {.hosts = FLEET_HOSTS_MAX,
                                           .window_bytes = STREAM_WINDOW_BYTES,
                                           .seed = seed,
                                           .context = fleet,
                                           .link = link_between,
                                           .on_input = on_input,
                                           .is_gossip = is_gossip,
                                           .reports_closed_ports = true};
    memset(fleet, 0, sizeof(*fleet));
    fleet->config = *config;
    fleet->log = log;
    fleet->seed = seed;
    fleet->now_ns = START_NS;
    fleet->network = simnet_create(&options);
    simnet_set_time(fleet->network, fleet->now_ns);
}

void fleet_deinit(struct fleet *fleet) {
    fleet->log = NULL;
    while (fleet->processes_count > 0) {
        process_end(fleet->processes[0]);
    }
    simnet_destroy(fleet->network);
}
