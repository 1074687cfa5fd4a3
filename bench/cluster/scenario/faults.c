/* bench/cluster/scenario/faults.c - see faults.h. */
#include "bench/cluster/scenario/faults.h"
#include "base/hash.h"
#include "base/map.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/scenario/plan.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/scenario/scenario.h"

enum { EVERY_FAULT = 0 }; /* instead of a fault's number */

struct fault {
    struct sim_action action;
    uint32_t number;
};

struct fault_list {
    struct fault *faults;
    size_t count, capacity;
};

struct host_faults {
    enum { NEVER_STARTED, RUNNING, PROCESS_DOWN, MACHINE_DOWN } state;
    _Atomic bool is_frozen;
    struct fault_list list; /* a link's faults belong to its sender */
};

static struct {
    _Atomic uint64_t version;
    struct host_faults hosts[NODES_MAX];
    struct fault_list network;
    struct memory memory;
    struct map addresses; /* to hosts; each machine is also listed with port 0 */
} table;

/* Busy I/O threads must not keep a fault from starting. */
static pthread_rwlock_t lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static uint64_t key_of(struct henge_address address, uint16_t port) {
    address.port = port;
    return hash64_seeded(&address, sizeof(address), 0);
}

static struct fault *find(const struct fault_list *list, uint8_t kind) {
    for (size_t i = 0; i < list->count; i++) {
        if (list->faults[i].action.kind == kind) {
            return &list->faults[i];
        }
    }
    return NULL;
}

/* Changes. */

static void remove_fault(struct fault_list *list, uint32_t number) {
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (number != EVERY_FAULT && list->faults[i].number != number) {
            list->faults[kept++] = list->faults[i];
        }
    }
    list->count = kept;
}

static void change_list(struct fault_list *list, const struct site_command *command) {
    const uint8_t kind = command->action.kind;
    if (kind == SIM_HEAL || command->kind == SITE_FAULT_END) {
        remove_fault(list, kind == SIM_HEAL ? EVERY_FAULT : command->number);
        return;
    }
    /* Faults of links add up. Any other replaces an earlier one of its kind. */
    struct fault *fault = sim_is_of_links(kind) ? NULL : find(list, kind);
    if (fault == NULL) {
        list->faults = sim_reserve_one(list->faults, list->count, &list->capacity, sizeof(*fault));
        fault = &list->faults[list->count++];
    }
    *fault = (struct fault){command->action, command->number};
}

static void update_frozen(struct host_faults *host) {
    host->is_frozen = host->state >= PROCESS_DOWN || find(&host->list, SIM_PAUSE) != NULL;
}

static void change_faults(const struct site_command *command) {
    const struct sim_action *action = &command->action;
    const bool heals_all = action->kind == SIM_HEAL && action->who.count == cluster.options.nodes;
    if (sim_is_of_network(action->kind) || heals_all) {
        change_list(&table.network, command);
    }
    for (uint32_t i = 0; i < action->who.count && !sim_is_of_network(action->kind); i++) {
        struct host_faults *host = &table.hosts[action->who.first + i * action->who.step];
        change_list(&host->list, command);
        update_frozen(host);
    }
}

static void add_address(uint32_t host, const struct henge_address *address) {
    if (table.addresses.count == 0) {
        memory_init(&table.memory, NULL);
        table.addresses = map_of(&table.memory, HENGE_MEMORY_CORE);
    }
    if (!map_set(&table.addresses, key_of(*address, address->port), host) ||
        (!plan_is_server(host) && !map_set(&table.addresses, key_of(*address, 0), host))) {
        sim_no_memory();
    }
}

static void apply(const struct site_command *command) {
    struct host_faults *host = &table.hosts[command->host];
    /* This comes first, so that a node that resumes finds its held packets released. */
    table.version += command->kind != SITE_HINT;
    switch (command->kind) {
    case SITE_HOST_UP:
        add_address(command->host, &command->address);
        host->state = RUNNING;
        update_frozen(host);
        break;
    case SITE_PROCESS_DOWN:
    case SITE_MACHINE_DOWN:
        host->state = command->kind == SITE_PROCESS_DOWN ? PROCESS_DOWN : MACHINE_DOWN;
        update_frozen(host);
        break;
    case SITE_FAULT_BEGIN:
    case SITE_FAULT_END:
        change_faults(command);
        break;
    default:
        break;
    }
}

void faults_apply(const struct site_command *commands, size_t count) {
    pthread_rwlock_wrlock(&lock);
    for (size_t i = 0; i < count; i++) {
        apply(&commands[i]);
    }
    pthread_rwlock_unlock(&lock);
}

/* Queries. */

uint64_t faults_version(void) {
    return table.version;
}

bool faults_is_frozen(uint32_t host) {
    return host != SIM_NOBODY && table.hosts[host].is_frozen;
}

void faults_lock(void) {
    pthread_rwlock_rdlock(&lock);
}

void faults_unlock(void) {
    pthread_rwlock_unlock(&lock);
}

static uint32_t host_of(uint64_t key) {
    const uint32_t *host = table.addresses.count > 0 ? map_find(&table.addresses, key) : NULL;
    return host != NULL ? *host : SIM_NOBODY;
}

uint32_t faults_host_at(const struct henge_address *address) {
    return host_of(key_of(*address, address->port));
}

bool faults_knows_machine(const struct henge_address *address) {
    return host_of(key_of(*address, 0)) != SIM_NOBODY;
}

bool faults_is_up(uint32_t host) {
    return table.hosts[host].state == RUNNING;
}

bool faults_has(uint32_t host, enum sim_action_kind kind) {
    return host != SIM_NOBODY && find(&table.hosts[host].list, (uint8_t)kind) != NULL;
}

bool faults_is_receiving(uint32_t host) {
    return !faults_has(host, SIM_PAUSE) && !faults_has(host, SIM_DEAF);
}

static uint64_t amount_of(uint32_t host, uint8_t kind) {
    const struct fault *fault = host != SIM_NOBODY ? find(&table.hosts[host].list, kind) : NULL;
    return fault != NULL ? (uint64_t)fault->action.amount : 0;
}

uint64_t faults_network_loss_ppm(void) {
    const struct fault *loss = find(&table.network, SIM_LOSS);
    return loss != NULL ? (uint64_t)loss->action.amount
                        : plan_scenario()->settings.network.loss_ppm;
}

static uint64_t loss_ppm(uint32_t from, uint32_t to) {
    uint64_t passing_ppm = SIM_MILLION - faults_network_loss_ppm();
    passing_ppm -= passing_ppm * amount_of(from, SIM_LOSS_OUT) / SIM_MILLION;
    passing_ppm -= passing_ppm * amount_of(to, SIM_LOSS_IN) / SIM_MILLION;
    return SIM_MILLION - passing_ppm;
}

static struct path link_path(uint32_t from, uint32_t to) {
    const uint32_t stand_in = cluster.options.servers > 0 ? own_nodes() : 0;
    const struct fault_list *list = &table.hosts[from != SIM_NOBODY ? from : stand_in].list;
    struct path path = {0};
    for (size_t i = 0; i < list->count; i++) {
        const struct sim_action *action = &list->faults[i].action;
        if (sim_is_of_links(action->kind) &&
            sim_hosts_has(&action->other, to != SIM_NOBODY ? to : stand_in)) {
            path.is_cut |= action->kind == SIM_CUT;
            path.delay_ns = max_of(path.delay_ns, (uint64_t)action->amount);
        }
    }
    path.delay_ns += amount_of(from, SIM_DELAY);
    return path;
}

struct path faults_path(uint32_t from, uint32_t to) {
    struct path path = link_path(from, to);
    path.is_cut |= to != SIM_NOBODY && table.hosts[to].state == MACHINE_DOWN;
    path.loss_ppm = loss_ppm(from, to);
    path.delay_ns += plan_scenario()->settings.network.delay_ns;
    return path;
}

bool faults_delivers(uint32_t from, uint32_t to) {
    const struct path path = link_path(from, to);
    return !path.is_cut && path.delay_ns < cluster.options.config.probe_period_ms * NS_PER_MS / 2;
}
