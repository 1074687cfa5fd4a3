/* tools/sim/history/cluster/daemon.c - see daemon.h. */
#include "tools/sim/history/cluster/daemon.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "tools/sim/history/cluster/inspection.h"
#include "tools/sim/history/cluster/member_files.h"
#include <string.h>

enum { POLLS_PER_VERIFICATION = 16 };

static void configure(const struct server *server, struct henge_config *config) {
    const struct fleet *fleet = server->machine.fleet;
    *config = fleet->config;
    machine_configure(&server->machine, config);
    (void)snprintf(config->label, sizeof(config->label), "%s", server->label);
    (void)snprintf(config->role, sizeof(config->role), "%s", server->role_name);
    (void)snprintf(config->zone, sizeof(config->zone), "%s", server->zone);
    if (server->wrong_data_dir != nullptr) {
        (void)snprintf(config->data_dir, sizeof(config->data_dir), "%s", server->wrong_data_dir);
    }
    config->weight = server->weight;
    config->vnodes = server->vnodes != 0 ? server->vnodes : config->vnodes;
    const uint64_t started_ns =
        server->machine.node != nullptr ? server->machine.started_ns : fleet->now_ns;
    config->random_seed = hash64_pair(fleet->options.seed, started_ns) | 1;
}

static void maintain(struct server *server) {
    server->owners_digest = inspect_saved_digest(server->machine.node);
    const enum henge_status status = henge_node_maintain(machine_node(&server->machine));
    ASSERT(status == HENGE_OK || status == HENGE_CONFLICT); /* it has lost its name */
}

/* Only the saved owners depend on when they are written. The other files can wait until the process
 * ends or its directory is copied. */
uint64_t daemon_poll(struct machine *machine) {
    struct server *server = server_on(machine);
    inspect_verify(machine->node, ++server->polls % POLLS_PER_VERIFICATION == 0);
    if (machine->data_dir[0] != '\0' && machine->fleet->now_ns >= server->maintain_ns) {
        server->maintain_ns = machine->fleet->now_ns + NS_PER_S;
        if (inspect_saved_digest(machine->node) != server->owners_digest) {
            maintain(server);
        }
    }
    return TIME_NEVER;
}

void daemon_start(struct server *server) {
    struct machine *machine = &server->machine;
    const struct cluster *cluster = cluster_on(machine->fleet);
    struct henge_config config;
    ASSERT(machine->fleet->processes_count < CLUSTER_PROCESSES_MAX);
    server->owners_digest = 0;
    configure(server, &config);
    machine_start(machine, &config);
    member_files_load(&config, machine->node);
    if (cluster->start_application != nullptr) {
        cluster->start_application(server);
    }
    if (machine->seeds.count > 0) {
        machine_join(machine);
    }
}

void daemon_set_seeds(struct server *server, const struct machine_seeds *seeds) {
    struct machine *machine = &server->machine;
    const bool are_new = memcmp(seeds, &machine->seeds, sizeof(*seeds)) != 0;
    machine->seeds = *seeds;
    if (are_new && machine->node != nullptr) {
        struct henge_config config;
        configure(server, &config);
        const enum henge_status status =
            henge_node_reconfigure(machine_node(machine), &config, nullptr, 0);
        ASSERT(status == HENGE_OK);
        maintain(server);
    }
}

void daemon_save(struct server *server) {
    const struct machine *machine = &server->machine;
    struct henge_config config;
    if (machine->data_dir[0] != '\0' && server->wrong_data_dir == nullptr) {
        configure(server, &config);
        maintain(server);
        member_files_save(&config, machine->node, machine->reader,
                          fleet_wall_ms(machine->fleet) + (uint64_t)machine->clock_error_ms,
                          (machine->fleet->now_ns - machine->started_ns) / NS_PER_MS);
    }
}

void daemon_stop(struct server *server, enum machine_state state) {
    daemon_save(server);
    (void)machine_node(&server->machine);
    machine_stop(&server->machine, state);
}
