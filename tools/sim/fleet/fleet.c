/* tools/sim/fleet/fleet.c - see fleet.h. */
#include "tools/sim/fleet/fleet.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "core/threads/app_loop.h"
#include "io/crypto/seal.h"
#include "membership/wire/message.h"
#include <err.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum { ROUNDS_MAX = 100, WINDOW_BYTES = 65536 };

static constexpr uint64_t START_NS = NS_PER_S;
static constexpr uint64_t START_WALL_MS = 1700000000000;
static constexpr uint64_t LATENCY_NS = NS_PER_MS;
static constexpr uint64_t QUEUE_NS = 500 * NS_PER_MS; /* of a thin link */

static void require(enum henge_status status, const char *name, const char *reason) {
    if (status != HENGE_OK) {
        warnx("cannot run %s: %s: %s", name, henge_status_text(status), reason);
        abort();
    }
}

/* --- The network --- */

static bool is_online(const struct machine *machine) {
    return machine != nullptr &&
           (machine->state == MACHINE_IDLE || machine->state == MACHINE_RUNNING);
}

struct simnet_link fleet_link(const struct fleet *fleet, uint32_t from, uint32_t to) {
    const struct machine *sender = fleet->residents[from];
    const struct machine *receiver = fleet->residents[to];
    const bool is_up = is_online(sender) && is_online(receiver) && sender->side == receiver->side;
    const uint64_t gossip_delay_ns = fleet->links.gossip_delay_ms * NS_PER_MS;
    struct simnet_link link = {.faults = is_up ? 0 : SIMNET_DOWN,
                               .loss_percent = fleet->links.loss_percent,
                               .datagram_delay_ns = LATENCY_NS,
                               .stream_delay_ns = LATENCY_NS + gossip_delay_ns,
                               .bytes_per_s = fleet->links.bytes_per_s,
                               .queue_ns = fleet->links.bytes_per_s > 0 ? QUEUE_NS : 0,
                               .gossip_delay_ns = gossip_delay_ns};
    if (is_up && sender->state == MACHINE_IDLE) {
        link.faults = SIMNET_SENDER_CRASHED;
    }
    if (fleet->options.degrade != nullptr) {
        fleet->options.degrade(from, to, &link);
    }
    return link;
}

static struct simnet_link link_between(void *context, uint32_t from, uint32_t to) {
    return fleet_link(context, from, to);
}

/* This cannot tell in an encrypted packet. */
static bool is_gossip(const void *datagram, size_t bytes) {
    const uint8_t *packet = datagram;
    const uint8_t type = bytes > SEAL_HEADER_BYTES ? packet[SEAL_HEADER_BYTES] : 0;
    return type == MESSAGE_GOSSIP || type == MESSAGE_GOSSIP_REPLY || type == MESSAGE_TREE;
}

static void on_input(void *context, uint32_t host, uint64_t at_ns) {
    struct machine *machine = ((struct fleet *)context)->residents[host];
    if (machine != nullptr) {
        machine->due_ns = min_of(machine->due_ns, at_ns);
    }
}

static bool is_scheduled(void *context, uint32_t host) {
    const struct fleet *fleet = context;
    return fleet->current == fleet->residents[host];
}

static void report_links(const struct fleet *fleet) {
    if (fleet->network != nullptr) {
        simnet_links_changed(fleet->network);
    }
}

void machine_connect(struct fleet *fleet, struct machine *machine, uint32_t host) {
    ASSERT(machine->node == nullptr && host < fleet->options.hosts);
    if (machine->fleet != nullptr) {
        fleet->residents[machine->host] = nullptr;
    }
    machine->fleet = fleet;
    machine->host = host;
    fleet->residents[host] = machine;
}

void machine_set_side(struct machine *machine, uint32_t side) {
    machine->side = side;
    report_links(machine->fleet);
}

struct machine *machine_reach(const struct machine *from, const struct henge_address *address) {
    const struct fleet *fleet = from->fleet;
    struct machine *to = fleet->residents[address->port - SIMNET_FIRST_PORT];
    if (to == nullptr || to->state != MACHINE_RUNNING) {
        return nullptr;
    }
    const uint32_t faults = fleet_link(fleet, from->host, to->host).faults |
                            fleet_link(fleet, to->host, from->host).faults;
    return (faults & SIMNET_DOWN) == 0 ? to : nullptr;
}

static void set_state(struct machine *machine, enum machine_state state) {
    machine->state = state;
    report_links(machine->fleet);
}

void machine_suspend(struct machine *machine, bool is_suspended) {
    ASSERT(machine->node != nullptr);
    set_state(machine, is_suspended ? MACHINE_SUSPENDED : MACHINE_RUNNING);
}

/* --- Time --- */

uint64_t fleet_wall_ms(const struct fleet *fleet) {
    return START_WALL_MS + (fleet->now_ns / NS_PER_MS);
}

static uint64_t shared_wall_ms(void *context) {
    return fleet_wall_ms(context);
}

static uint64_t own_wall_ms(void *context) {
    const struct machine *machine = context;
    return fleet_wall_ms(machine->fleet) + (uint64_t)machine->clock_error_ms;
}

void fleet_print_time(const struct fleet *fleet, FILE *out) {
    const uint64_t ms = (fleet->now_ns - START_NS) / NS_PER_MS;
    (void)fprintf(out, "%3" PRIu64 ":%02" PRIu64 ":%02" PRIu64 ".%03" PRIu64, ms / 3600000,
                  ms / 60000 % 60, ms / 1000 % 60, ms % 1000);
}

void fleet_set_time(struct fleet *fleet, uint64_t now_ns) {
    fleet->now_ns = now_ns;
    if (fleet->network != nullptr) {
        simnet_set_time(fleet->network, now_ns);
    }
}

uint64_t fleet_poll(struct fleet *fleet, uint64_t now_ns) {
    uint64_t next_ns;
    fleet_set_time(fleet, now_ns);
    require(henge_runtime_poll(fleet->runtime, now_ns, &next_ns), "the runtime", "a poll failed");
    return next_ns;
}

/* A blocking call drives all runtimes of its thread, so the thread owns only one at a time. */
static void enter(struct machine *machine) {
    machine->fleet->current = machine;
    if (machine->fleet->options.kind == FLEET_EVENT_DRIVEN) {
        (void)app_loop_switch(machine->loop);
    }
}

uint64_t machine_poll(struct machine *machine, uint32_t rounds) {
    const struct fleet *fleet = machine->fleet;
    uint64_t next_ns = 0;
    enter(machine);
    for (; rounds > 0 && next_ns <= fleet->now_ns; rounds--) {
        require(MACHINE_CALL(machine, runtime_poll)(machine->runtime, fleet->now_ns, &next_ns),
                machine->name, "a poll failed");
    }
    machine->due_ns = min_of(next_ns, simnet_input_ns(fleet->network, machine->host));
    return next_ns;
}

struct henge_node *machine_node(struct machine *machine) {
    ASSERT(machine->state == MACHINE_RUNNING);
    (void)machine_poll(machine, ROUNDS_MAX);
    machine->due_ns = machine->fleet->now_ns;
    return machine->node;
}

static void step(struct machine *machine) {
    struct fleet *fleet = machine->fleet;
    (void)machine_poll(machine, ROUNDS_MAX);
    if (fleet->options.poll != nullptr) {
        const uint64_t due_ns = fleet->options.poll(machine);
        machine->due_ns = min_of(machine->due_ns, due_ns);
    }
    fleet->trace_hash = hash64_pair(fleet->trace_hash, fleet->now_ns + machine->host);
}

void fleet_run(struct fleet *fleet, uint64_t duration_ns) {
    const uint64_t end_ns = fleet->now_ns + duration_ns;
    const bool has_clients = fleet->options.tick != nullptr;
    ASSERT(fleet->options.kind == FLEET_EVENT_DRIVEN);
    while (fleet->now_ns < end_ns) {
        uint64_t next_ns = has_clients ? min_of(end_ns, fleet->tick_ns) : end_ns;
        for (uint32_t i = 0; i < fleet->processes_count; i++) {
            if (fleet->processes[i]->state == MACHINE_RUNNING) {
                next_ns = min_of(next_ns, fleet->processes[i]->due_ns);
            }
        }
        /* Whole milliseconds let deadlines that are close together share a poll. */
        next_ns = max_of(next_ns, fleet->now_ns + 1);
        fleet_set_time(fleet, (next_ns + NS_PER_MS - 1) / NS_PER_MS * NS_PER_MS);
        for (uint32_t i = 0; i < fleet->processes_count; i++) {
            struct machine *machine = fleet->processes[i];
            if (machine->state == MACHINE_RUNNING && machine->due_ns <= fleet->now_ns) {
                step(machine);
            }
        }
        if (has_clients && fleet->tick_ns <= fleet->now_ns) {
            fleet->tick_ns = fleet->options.tick(fleet);
        }
    }
}

/* --- Processes --- */

static void format_address(uint32_t host, char *text, size_t bytes) {
    (void)snprintf(text, bytes, "127.0.0.1:%u", SIMNET_FIRST_PORT + host);
}

void machine_configure(const struct machine *machine, struct henge_config *config) {
    (void)snprintf(config->name, sizeof(config->name), "%s", machine->name);
    (void)snprintf(config->data_dir, sizeof(config->data_dir), "%s", machine->data_dir);
    format_address(machine->host, config->bind, sizeof(config->bind));
    config->seeds_count = machine->seeds.count;
    for (uint32_t i = 0; i < machine->seeds.count; i++) {
        format_address(machine->seeds.hosts[i], config->seeds[i], sizeof(config->seeds[i]));
    }
    config->threads = 0;
}

static void write_log(void *context, enum henge_log_level, const char *line) {
    const struct machine *machine = context;
    machine->fleet->options.log(machine, line);
}

static void start_runtime(struct machine *machine, const struct henge_config *config) {
    const struct fleet *fleet = machine->fleet;
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_transport_adapter adapter = simnet_adapter(fleet->network, machine->host);
    const struct henge_clock clock = {sizeof(clock), machine, own_wall_ms, true};
    const struct henge_log log = {sizeof(log), machine, fleet->options.log_level,
                                  fleet->options.log != nullptr ? write_log : nullptr};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = machine->allocator,
                                                  .log = &log,
                                                  .clock = &clock,
                                                  .transport = &adapter};
    machine->loop = nullptr;
    enter(machine);
    require(MACHINE_CALL(machine, runtime_create)(config, &options, &machine->runtime, reason,
                                                  sizeof(reason)),
            machine->name, reason);
    require(MACHINE_CALL(machine, runtime_start)(machine->runtime), machine->name, "no runtime");
    machine->loop = app_loop_first();
    (void)machine_poll(machine, ROUNDS_MAX);
}

void machine_start(struct machine *machine, const struct henge_config *config) {
    struct fleet *fleet = machine->fleet;
    char reason[HENGE_REASON_BYTES] = "";
    ASSERT(machine->node == nullptr);
    fleet->processes[fleet->processes_count++] = machine;
    fleet->starts++;
    machine->started_ns = fleet->now_ns;
    set_state(machine, MACHINE_RUNNING);
    machine->runtime = fleet->runtime;
    if (machine->runtime == nullptr) {
        start_runtime(machine, config);
    }
    require(MACHINE_CALL(machine, node_create)(machine->runtime, config, &machine->node, reason,
                                               sizeof(reason)),
            machine->name, reason);
    require(MACHINE_CALL(machine, reader_create)(machine->node, "fleet", &machine->reader),
            machine->name, "no reader");
    machine->due_ns = fleet->now_ns;
}

static void join(struct machine *machine, const char *const *seeds, size_t count) {
    enter(machine);
    const enum henge_status status =
        MACHINE_CALL(machine, node_join)(machine->node, seeds, count, 0);
    require(status == HENGE_TIMEOUT ? HENGE_OK : status, machine->name, "it cannot join");
    machine->due_ns = machine->fleet->now_ns;
}

void machine_join(struct machine *machine) {
    join(machine, nullptr, 0);
}

void machine_join_through(struct machine *machine, uint32_t host) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    format_address(host, address, sizeof(address));
    join(machine, (const char *[]){address}, 1);
}

void machine_stop(struct machine *machine, enum machine_state state) {
    struct fleet *fleet = machine->fleet;
    uint32_t index = 0;
    enter(machine);
    set_state(machine, state); /* from here on, the network drops what it sends */
    if (fleet->options.stop != nullptr) {
        fleet->options.stop(machine);
    }
    MACHINE_CALL(machine, reader_destroy)(machine->reader);
    MACHINE_CALL(machine, node_destroy)(machine->node);
    if (machine->runtime != fleet->runtime) {
        MACHINE_CALL(machine, runtime_destroy)(machine->runtime);
    }
    machine->runtime = nullptr;
    machine->node = nullptr;
    machine->reader = nullptr;
    while (fleet->processes[index] != machine) {
        index++;
    }
    for (fleet->processes_count--; index < fleet->processes_count; index++) {
        fleet->processes[index] = fleet->processes[index + 1];
    }
}

/* --- The fleet --- */

/* Each process keeps a few descriptors open. */
static void raise_file_limit() {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static void start_one_runtime(struct fleet *fleet) {
    const struct henge_clock clock = {sizeof(clock), fleet, shared_wall_ms, true};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .clock = &clock};
    char reason[HENGE_REASON_BYTES] = "";
    (void)snprintf(fleet->config.name, sizeof(fleet->config.name), "fleet");
    fleet->config.transport = HENGE_TRANSPORT_MEMORY;
    fleet->config.threads = 0;
    fleet->config.nodes_max = fleet->options.hosts;
    require(henge_runtime_create(&fleet->config, &options, &fleet->runtime, reason, sizeof(reason)),
            "the runtime", reason);
    require(henge_runtime_start(fleet->runtime), "the runtime", "it does not start");
    (void)fleet_poll(fleet, START_NS);
}

static void create_network(struct fleet *fleet) {
    const struct fleet_options *options = &fleet->options;
    const bool is_polled = options->kind == FLEET_POLLED;
    fleet->network = simnet_create(&(struct simnet_options){
        .hosts = options->hosts,
        .window_bytes = options->window_bytes != 0 ? options->window_bytes : WINDOW_BYTES,
        .seed = options->seed,
        .context = fleet,
        .link = link_between,
        .is_scheduled = is_polled ? is_scheduled : nullptr,
        .on_input = is_polled ? nullptr : on_input,
        .is_gossip = is_gossip,
        .reports_closed_ports = !is_polled});
    fleet_set_time(fleet, START_NS);
}

void fleet_init(struct fleet *fleet, const struct fleet_options *options) {
    *fleet = (struct fleet){
        .options = *options,
        .now_ns = START_NS,
        .processes = (struct machine **)calloc(options->hosts, sizeof(struct machine *)),
        .residents = (struct machine **)calloc(options->hosts, sizeof(struct machine *))};
    ASSERT(fleet->processes != nullptr && fleet->residents != nullptr);
    if (options->config != nullptr) {
        fleet->config = *options->config;
    }
    raise_file_limit();
    (options->kind == FLEET_ONE_RUNTIME ? start_one_runtime : create_network)(fleet);
}

void fleet_deinit(struct fleet *fleet) {
    if (fleet->runtime != nullptr) {
        henge_runtime_stop(fleet->runtime); /* or the remaining nodes would detect each failure */
    }
    while (fleet->processes_count > 0) {
        machine_stop(fleet->processes[0], MACHINE_IDLE);
    }
    if (fleet->runtime != nullptr) {
        henge_runtime_destroy(fleet->runtime);
    } else {
        simnet_destroy(fleet->network);
    }
    free((void *)fleet->processes);
    free((void *)fleet->residents);
}
