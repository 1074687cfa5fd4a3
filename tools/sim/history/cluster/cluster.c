/* tools/sim/history/cluster/cluster.c - see cluster.h. */
#include "tools/sim/history/cluster/cluster.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "tools/sim/engine/sim_memory.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { SEED_OPERATOR = 1, SEED_FLEET };
/* The table also holds the members that have left recently. */
enum { MEMBERS_MAX = 16 * CLUSTER_MEMBERS_MAX };

static const struct {
    const char *prefix, *role;
} roles[ROLES] = {[ROLE_PLAIN] = {"n", ""},
                  [ROLE_DB] = {"db", "db"},
                  [ROLE_WEB] = {"web", "web"},
                  [ROLE_ROUTER] = {"router", ""}};

static void set_text(struct henge_config *config, const char *key, const char *value) {
    const enum henge_status status = henge_config_set(config, key, value, NULL, 0);
    ASSERT(status == HENGE_OK);
}

static void set_number(struct henge_config *config, const char *key, uint64_t value) {
    char text[24];
    snprintf(text, sizeof(text), "%" PRIu64, value);
    set_text(config, key, text);
}

void cluster_configure(const struct cluster_shape *shape, struct henge_config *config) {
    const uint64_t period_ms = shape->period_ms;
    henge_config_init(config, HENGE_PRESET_LAN);
    config->threads = 0;
    config->insecure = true;
    config->nodes_max = 1;
    config->readers_max = 8;
    config->receive_buffers = 128;
    config->members_max = MEMBERS_MAX;
    config->vnodes = shape->is_storage ? 32 : 4; /* few tokens would forbid most removals */
    set_number(config, "probe.period_ms", period_ms);
    set_number(config, "dead_shown_s", DEAD_SHOWN_PERIODS * period_ms / 1000);
    set_number(config, "health.dead_warning_s", DEAD_WARNING_PERIODS * period_ms / 1000);
    if (shape->members[ROLE_DB] > 0) {
        set_text(config, "ring.roles", "db");
    }
    if (shape->is_storage) {
        set_text(config, "ring.policy", "storage");
        set_number(config, "suspicion.tolerance_ms", TOLERANCE_PERIODS * period_ms);
        set_number(config, "ring.removal_delay_ms", REMOVAL_DELAY_PERIODS * period_ms);
    }
    if (shape->has_store) {
        set_text(config, "ring.await_data", "yes");
    }
    if (shape->declarers != NO_QUORUM_STORE) {
        set_number(config, "tombstone.hours", 1);
    }
    if (shape->forgets_dead) {
        set_number(config, "ring.forget_dead_ms", FORGET_PERIODS * period_ms);
    }
}

static void write_log(const struct machine *machine, const char *line) {
    FILE *log = cluster_on(machine->fleet)->log;
    if (log != NULL) {
        fleet_print_time(machine->fleet, log);
        fprintf(log, "      | %s\n", line);
    }
}

struct cluster *cluster_create(const struct cluster_shape *shape, const struct henge_config *config,
                               uint64_t seed, FILE *story, FILE *log) {
    struct cluster *cluster = sim_zeroed(1, sizeof(*cluster));
    cluster->shape = *shape;
    cluster->random = random_of_seed(hash64_pair(seed, SEED_OPERATOR));
    cluster->story = story;
    cluster->log = log;
    fleet_init(&cluster->fleet, &(struct fleet_options){
                                    .hosts = CLUSTER_HOSTS_MAX,
                                    .seed = hash64_pair(seed, SEED_FLEET),
                                    .config = config,
                                    .log = write_log,
                                    .log_level = log != NULL ? HENGE_LOG_INFO : HENGE_LOG_ERROR});
    if (shape->has_data_dirs) {
        directory_create_root(cluster->root);
    }
    return cluster;
}

void cluster_destroy(struct cluster *cluster) {
    cluster->log = NULL;
    fleet_deinit(&cluster->fleet);
    if (cluster->shape.has_data_dirs) {
        directory_destroy(cluster->root);
    }
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        free(cluster->servers[i]);
    }
    free(cluster);
}

void cluster_connect(struct cluster *cluster, struct server *server) {
    machine_connect(&cluster->fleet, &server->machine, cluster->hosts_count++);
}

struct server *cluster_add(struct cluster *cluster, enum role role, const char *zone) {
    ASSERT(cluster->servers_count < CLUSTER_SERVERS_MAX);
    struct server *server = sim_zeroed(1, sizeof(*server));
    struct machine *machine = &server->machine;
    server->role = role;
    server->disk_ns = cluster->fleet.now_ns;
    snprintf(machine->name, sizeof(machine->name), "%s%u", roles[role].prefix,
             cluster->servers_count);
    server->label = "ours";
    server->role_name = roles[role].role;
    server->zone = zone;
    server->weight = server_is_owner(server);
    if (cluster->shape.has_data_dirs) {
        snprintf(machine->data_dir, sizeof(machine->data_dir), "%s/%u", cluster->root,
                 cluster->servers_count);
        directory_clear(machine->data_dir);
    }
    cluster_connect(cluster, server);
    cluster->servers[cluster->servers_count++] = server;
    return server;
}

void cluster_wait_ms(struct cluster *cluster, uint64_t ms) {
    fleet_run(&cluster->fleet, ms * NS_PER_MS);
}

void cluster_wait(struct cluster *cluster, uint32_t periods) {
    cluster_wait_ms(cluster, (uint64_t)periods * cluster->shape.period_ms);
}

void cluster_note(const struct cluster *cluster, const char *format, ...) {
    va_list arguments;
    if (cluster->story == NULL) {
        return;
    }
    fleet_print_time(&cluster->fleet, cluster->story);
    fputs("  ", cluster->story);
    va_start(arguments, format);
    vfprintf(cluster->story, format, arguments);
    va_end(arguments);
    fputc('\n', cluster->story);
    fflush(cluster->story); /* an assertion may follow */
}

static bool runs_on(const struct server *server, uint32_t side) {
    return server->fate == FATE_MEMBER && server->machine.state == MACHINE_RUNNING &&
           server->machine.side == side;
}

struct servers cluster_side(const struct cluster *cluster, uint32_t side) {
    struct servers found = {.count = 0};
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        if (runs_on(cluster->servers[i], side)) {
            found.all[found.count++] = cluster->servers[i];
        }
    }
    return found;
}

uint32_t cluster_count(const struct cluster *cluster, enum fate fate) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        count += cluster->servers[i]->fate == fate;
    }
    return count;
}

bool cluster_has_namesake(const struct cluster *cluster, const struct server *server) {
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        const struct server *other = cluster->servers[i];
        if (other != server && strcmp(other->machine.name, server->machine.name) == 0) {
            return true;
        }
    }
    return false;
}

/* Assumes the worst: that no dead owner has been replaced unless it must have been. */
bool cluster_keeps_majority(const struct cluster *cluster, uint32_t leaving, uint32_t dying) {
    uint32_t present = 0, absent = 0;
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        const struct server *server = cluster->servers[i];
        if (server_is_owner(server) && server->fate <= FATE_LOST) {
            present += runs_on(server, 0) && !server->may_lack_vote;
            absent += !runs_on(server, 0);
        }
    }
    return present > absent + leaving + 2 * dying;
}
