/* tests/compat/mixed/fleet.c - see fleet.h. */
#include "tests/compat/mixed/fleet.h"
#include "base/clock.h"
#include "henge/henge.h"
#include "henge/transfers.h"
#include "services/simulation/network.h"
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FOR_EACH(host, set)                                                                        \
    for (int host = 0; host < HOSTS_MAX; host++)                                                   \
        if (((set)&HOST(host)) != 0)

/* The public function of that name in the host's release. */
#define CALL(host, name)                                                                           \
    (fleet.machines[host].is_upgraded ? henge_##name                                               \
                                      : __extension__(__typeof__(&henge_##name))                   \
                                            dlsym(fleet.released, "henge_" #name))

enum { HOSTS_MAX = 16, SETTINGS_MAX = 4, ADDRESS_BYTES = 32, WINDOW_BYTES = 1 << 18 };
enum { STORE_POLL_MS = 100 };

struct machine {
    struct henge_runtime *runtime; /* NULL while it is off */
    struct henge_node *node;
    struct henge_transfers *transfers;
    uint64_t due_ns;
    int side;
    bool is_upgraded, has_disk;
};

static struct fleet {
    void *released;
    unsigned upgraded, stalled;
    bool has_stores, is_initialized;
    uint64_t now_ns, random_seed;
    struct simnet *network;
    struct machine machines[HOSTS_MAX];
    const char *keys[SETTINGS_MAX], *values[SETTINGS_MAX];
    size_t settings_count;
    char directory[32];
} fleet;

static unsigned running(void) {
    unsigned set = 0;
    FOR_EACH(host, ~0U) {
        set |= fleet.machines[host].runtime != NULL ? HOST(host) : 0;
    }
    return set;
}

/* The network and time. */

static struct simnet_link link_of(void *context, uint32_t from, uint32_t to) {
    const struct machine *sender = &fleet.machines[from], *receiver = &fleet.machines[to];
    const bool is_up =
        sender->runtime != NULL && receiver->runtime != NULL && sender->side == receiver->side;
    (void)context;
    return (struct simnet_link){.faults = is_up ? 0 : SIMNET_DOWN,
                                .datagram_delay_ns = NS_PER_MS,
                                .stream_delay_ns = NS_PER_MS};
}

static void on_input(void *context, uint32_t host, uint64_t at_ns) {
    (void)context;
    fleet.machines[host].due_ns = time_earlier(fleet.machines[host].due_ns, at_ns);
}

static uint64_t wall_ms(void *context) {
    (void)context;
    return UINT64_C(1767225600000) + fleet.now_ns / NS_PER_MS;
}

static void poll_host(int host) {
    struct machine *machine = &fleet.machines[host];
    uint64_t due_ns;
    cr_assert_eq(CALL(host, runtime_poll)(machine->runtime, fleet.now_ns, &due_ns), HENGE_OK);
    machine->due_ns = time_earlier(due_ns, simnet_input_ns(fleet.network, (uint32_t)host));
}

static void run_nodes(uint64_t ms) {
    const uint64_t end_ns = fleet.now_ns + ms * NS_PER_MS;
    const unsigned hosts = running();
    FOR_EACH(host, hosts) {
        poll_host(host);
    }
    while (fleet.now_ns < end_ns) {
        uint64_t next_ns = end_ns;
        FOR_EACH(host, hosts) {
            next_ns = time_earlier(next_ns, fleet.machines[host].due_ns);
        }
        fleet.now_ns = time_later(next_ns, fleet.now_ns + NS_PER_MS / 4);
        simnet_set_time(fleet.network, fleet.now_ns);
        FOR_EACH(host, hosts) {
            if (fleet.machines[host].due_ns <= fleet.now_ns) {
                poll_host(host);
            }
        }
    }
}

static void poll_store(int host) {
    struct machine *machine = &fleet.machines[host];
    struct henge_transfer_event event;
    uint64_t due_ns;
    cr_assert_eq(CALL(host, node_maintain)(machine->node), HENGE_OK);
    cr_assert_eq(CALL(host, transfers_poll)(machine->transfers, fleet.now_ns, &due_ns), HENGE_OK);
    while (CALL(host, transfers_next)(machine->transfers, &event) == HENGE_OK) {
        if (event.type == HENGE_TRANSFER_FETCH && (fleet.stalled & HOST(host)) == 0) {
            cr_assert_eq(CALL(host, transfers_arrived)(machine->transfers, event.id), HENGE_OK);
        }
    }
}

void fleet_run(uint64_t ms) {
    if (!fleet.has_stores) {
        run_nodes(ms);
        return;
    }
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += STORE_POLL_MS) {
        run_nodes(STORE_POLL_MS);
        FOR_EACH(host, running()) {
            poll_store(host);
        }
    }
}

void fleet_move(unsigned set, int side) {
    FOR_EACH(host, set) {
        fleet.machines[host].side = side;
    }
    simnet_links_changed(fleet.network);
}

/* Setting up. */

void fleet_begin(unsigned upgraded, uint64_t seed) {
    const char *path = getenv("RELEASED_LIBRARY");
    cr_assert_not_null(path, "set RELEASED_LIBRARY to the path of a libhenge.so");
    fleet = (struct fleet){.released = dlopen(path, RTLD_NOW | RTLD_LOCAL),
                           .upgraded = upgraded,
                           .now_ns = NS_PER_S,
                           .random_seed = seed << 16,
                           .directory = "/tmp/henge-fleet-XXXXXX"};
    cr_assert_not_null(fleet.released, "%s", dlerror());
    cr_assert_not_null(mkdtemp(fleet.directory));
    fleet.network = simnet_create(&(struct simnet_options){.hosts = HOSTS_MAX,
                                                           .window_bytes = WINDOW_BYTES,
                                                           .seed = seed,
                                                           .link = link_of,
                                                           .on_input = on_input});
    simnet_set_time(fleet.network, fleet.now_ns);
}

static int remove_file(const char *path, const struct stat *status, int type, struct FTW *walk) {
    (void)status, (void)type, (void)walk;
    return remove(path);
}

void fleet_end(void) {
    if (fleet.network != NULL) {
        fleet_crash(running());
        simnet_destroy(fleet.network);
        (void)nftw(fleet.directory, remove_file, 4, FTW_DEPTH | FTW_PHYS);
        fleet.network = NULL;
    }
}

void fleet_set(const char *key, const char *value) {
    cr_assert_lt(fleet.settings_count, SETTINGS_MAX);
    fleet.keys[fleet.settings_count] = key;
    fleet.values[fleet.settings_count++] = value;
}

void fleet_use_stores(void) {
    fleet.has_stores = true;
}

void fleet_stall_fetches(unsigned set) {
    fleet.stalled = set;
}

void fleet_upgrade(unsigned set) {
    fleet.upgraded |= set;
}

/* Starting and stopping. */

static void name_of(int host, char name_out[HENGE_NAME_BYTES]) {
    snprintf(name_out, HENGE_NAME_BYTES, "h%d", host);
}

static void configure(int host, struct henge_config *config) {
    CALL(host, config_init_sized)(config, sizeof(*config), HENGE_PRESET_LAN);
    for (size_t i = 0; i < fleet.settings_count; i++) {
        cr_assert_eq(CALL(host, config_set)(config, fleet.keys[i], fleet.values[i], NULL, 0),
                     HENGE_OK, "%s", fleet.keys[i]);
    }
    name_of(host, config->name);
    snprintf(config->bind, sizeof(config->bind), "127.0.0.1:%d", SIMNET_FIRST_PORT + host);
    snprintf(config->data_dir, sizeof(config->data_dir), "%s/%d", fleet.directory, host);
    (void)mkdir(config->data_dir, S_IRWXU);
    config->threads = 0;
    config->insecure = true;
    config->nodes_max = 1;
    config->members_max = 64;
    config->receive_buffers = 64;
    config->vnodes = 8;
    config->random_seed = ++fleet.random_seed;
}

static void boot(int host) {
    struct machine *machine = &fleet.machines[host];
    const struct henge_transport_adapter transport = simnet_adapter(fleet.network, (uint32_t)host);
    const struct henge_clock clock = {sizeof(clock), NULL, wall_ms, true};
    const struct henge_log log = {.size_bytes = sizeof(log)};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .log = &log, .clock = &clock, .transport = &transport};
    struct henge_config config;
    machine->is_upgraded = (fleet.upgraded & HOST(host)) != 0;
    configure(host, &config);
    cr_assert_eq(CALL(host, runtime_create)(&config, &options, &machine->runtime, NULL, 0),
                 HENGE_OK);
    cr_assert_eq(CALL(host, runtime_start)(machine->runtime), HENGE_OK);
    simnet_links_changed(fleet.network);
    poll_host(host);
    cr_assert_eq(CALL(host, node_create)(machine->runtime, &config, &machine->node, NULL, 0),
                 HENGE_OK);
}

void fleet_join(int host, int seed) {
    char address[ADDRESS_BYTES];
    const char *seeds[] = {address};
    snprintf(address, sizeof(address), "127.0.0.1:%d", SIMNET_FIRST_PORT + seed);
    cr_assert_eq(CALL(host, node_join)(fleet.machines[host].node, seeds, 1, 0), HENGE_TIMEOUT);
}

static void open_store(int host) {
    struct machine *machine = &fleet.machines[host];
    const struct henge_transfers_options options = {
        .size_bytes = sizeof(options), .is_empty = !machine->has_disk, .has_quorum_writes = true};
    cr_assert_eq(CALL(host, transfers_create)(machine->node, &options, &machine->transfers),
                 HENGE_OK);
    machine->has_disk = true;
    if (!fleet.is_initialized) {
        cr_assert_eq(CALL(host, transfers_initialize)(machine->transfers), HENGE_OK);
        fleet.is_initialized = true;
    }
}

void fleet_start(unsigned set, int seed) {
    FOR_EACH(host, set) {
        boot(host);
        if (host != seed) {
            fleet_join(host, seed);
        }
        run_nodes(20);
        if (fleet.has_stores) {
            open_store(host);
        }
    }
}

void fleet_crash(unsigned set) {
    FOR_EACH(host, set) {
        struct machine *machine = &fleet.machines[host];
        struct henge_runtime *runtime = machine->runtime;
        machine->runtime = NULL; /* nothing is sent while it exits */
        if (fleet.has_stores) {
            CALL(host, transfers_destroy)(machine->transfers);
        }
        CALL(host, node_destroy)(machine->node);
        CALL(host, runtime_destroy)(runtime);
    }
}

/* Observations. */

unsigned fleet_with_majority(void) {
    unsigned set = 0;
    FOR_EACH(host, running()) {
        set |= CALL(host, node_has_majority)(fleet.machines[host].node) ? HOST(host) : 0;
    }
    return set;
}

static bool has_settled_range(int host) {
    enum { SAMPLES = 200 };
    const struct machine *machine = &fleet.machines[host];
    struct henge_reader *reader;
    const struct henge_view *view;
    bool has_any = false;
    cr_assert_eq(CALL(host, reader_create)(machine->node, "test", &reader), HENGE_OK);
    CALL(host, reader_begin)(reader, &view);
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        has_any |= CALL(host, transfers_view_is_settled)(machine->transfers, view, hash - 1, hash);
    }
    CALL(host, reader_end)(reader);
    CALL(host, reader_destroy)(reader);
    return has_any;
}

unsigned fleet_with_settled_range(void) {
    unsigned set = 0;
    FOR_EACH(host, running()) {
        set |= has_settled_range(host) ? HOST(host) : 0;
    }
    return set;
}

static unsigned ring_on(int host, enum henge_ring_which which) {
    struct henge_reader *reader;
    const struct henge_view *view;
    char name[HENGE_NAME_BYTES];
    unsigned set = 0;
    cr_assert_eq(CALL(host, reader_create)(fleet.machines[host].node, "test", &reader), HENGE_OK);
    CALL(host, reader_begin)(reader, &view);
    const struct henge_ring *ring = CALL(host, view_ring)(view, which);
    FOR_EACH(member, ~0U) {
        name_of(member, name);
        set |= CALL(host, ring_slot_of)(ring, name) != HENGE_NO_SLOT ? HOST(member) : 0;
    }
    CALL(host, reader_end)(reader);
    CALL(host, reader_destroy)(reader);
    return set;
}

unsigned fleet_ring_on(int host) {
    return ring_on(host, HENGE_RING_CURRENT);
}

unsigned fleet_next_ring_on(int host) {
    return ring_on(host, HENGE_RING_NEXT);
}

static unsigned missing_on(int host) {
    struct henge_down_member down[HOSTS_MAX] = {{.size_bytes = sizeof(down[0])}};
    size_t count;
    unsigned set = 0;
    cr_assert_eq(CALL(host, down_members_get)(fleet.machines[host].node, down, HOSTS_MAX, &count),
                 HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        set |= down[i].owns_nothing == 0 ? HOST(strtoul(down[i].name + 1, NULL, 10)) : 0;
    }
    return set;
}

void fleet_expect_missing(unsigned set, unsigned missing) {
    FOR_EACH(host, set) {
        cr_assert_eq(missing_on(host), missing, "h%d misses %#x instead of %#x", host,
                     missing_on(host), missing);
    }
}
