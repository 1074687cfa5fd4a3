/* tests/compat/mixed/releases.c - see releases.h. */
#include "tests/compat/mixed/releases.h"
#include "base/clock.h"
#include "tools/sim/fleet/directories.h"
#include "tools/sim/fleet/fleet.h"
#include <criterion/criterion.h>
#include <stdlib.h>

#define FOR_EACH(host, set)                                                                        \
    for (int host = 0; host < HOSTS_MAX; host++)                                                   \
        if (((set)&HOST(host)) != 0)

#define CALL(host, name) MACHINE_CALL(&mixed.machines[host], name)

enum { HOSTS_MAX = 16, SETTINGS_MAX = 4, WINDOW_BYTES = 1 << 18, STORE_POLL_MS = 100 };

static struct mixed {
    struct fleet fleet;
    struct machine machines[HOSTS_MAX]; /* their applications are transfers */
    void *released;
    unsigned upgraded, stalled, with_disks;
    bool has_stores;
    uint64_t random_seed;
    const char *keys[SETTINGS_MAX], *values[SETTINGS_MAX];
    size_t settings_count;
    char directory[DIRECTORY_ROOT_BYTES];
} mixed;

static unsigned running(void) {
    unsigned set = 0;
    FOR_EACH(host, ~0U) {
        set |= mixed.machines[host].node != NULL ? HOST(host) : 0;
    }
    return set;
}

/* The stores have no keys, so they need no engine. */

static void open_store(int host) {
    struct henge_transfers *transfers;
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .is_empty =
                                                        (mixed.with_disks & HOST(host)) == 0,
                                                    .has_quorum_writes = true};
    cr_assert_eq(
        CALL(host, transfers_create)(machine_node(&mixed.machines[host]), &options, &transfers),
        HENGE_OK);
    if (mixed.with_disks == 0) {
        cr_assert_eq(CALL(host, transfers_initialize)(transfers), HENGE_OK);
    }
    mixed.with_disks |= HOST(host);
    mixed.machines[host].application = transfers;
}

static void poll_store(int host) {
    struct henge_transfers *transfers = mixed.machines[host].application;
    struct henge_transfer_event event;
    uint64_t due_ns;
    cr_assert_eq(CALL(host, node_maintain)(machine_node(&mixed.machines[host])), HENGE_OK);
    cr_assert_eq(CALL(host, transfers_poll)(transfers, mixed.fleet.now_ns, &due_ns), HENGE_OK);
    while (CALL(host, transfers_next)(transfers, &event) == HENGE_OK) {
        if (event.type == HENGE_TRANSFER_FETCH && (mixed.stalled & HOST(host)) == 0) {
            cr_assert_eq(CALL(host, transfers_arrived)(transfers, event.id), HENGE_OK);
        }
    }
}

static void close_store(struct machine *machine) {
    if (machine->application != NULL) {
        MACHINE_CALL(machine, transfers_destroy)(machine->application);
        machine->application = NULL;
    }
}

void mixed_run(uint64_t ms) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += STORE_POLL_MS) {
        fleet_run(&mixed.fleet, STORE_POLL_MS * NS_PER_MS);
        FOR_EACH(host, mixed.has_stores ? running() : 0) {
            poll_store(host);
        }
    }
}

/* Setting up. */

void mixed_begin(unsigned upgraded, uint64_t seed) {
    const char *path = getenv("RELEASED_LIBRARY");
    cr_assert_not_null(path, "set RELEASED_LIBRARY to the path of a libhenge.so");
    mixed = (struct mixed){
        .released = library_load(path), .upgraded = upgraded, .random_seed = seed << 16};
    fleet_init(&mixed.fleet, &(struct fleet_options){.hosts = HOSTS_MAX,
                                                     .window_bytes = WINDOW_BYTES,
                                                     .seed = seed,
                                                     .stop = close_store});
    directory_create_root(mixed.directory);
    FOR_EACH(host, ~0U) {
        struct machine *machine = &mixed.machines[host];
        snprintf(machine->name, sizeof(machine->name), "h%d", host);
        snprintf(machine->data_dir, sizeof(machine->data_dir), "%s/%d", mixed.directory, host);
        directory_clear(machine->data_dir);
        machine_connect(&mixed.fleet, machine, (uint32_t)host);
    }
}

void mixed_end(void) {
    if (mixed.released != NULL) {
        fleet_deinit(&mixed.fleet);
        directory_destroy(mixed.directory);
        mixed.released = NULL;
    }
}

void mixed_set(const char *key, const char *value) {
    cr_assert_lt(mixed.settings_count, SETTINGS_MAX);
    mixed.keys[mixed.settings_count] = key;
    mixed.values[mixed.settings_count++] = value;
}

void mixed_use_stores(void) {
    mixed.has_stores = true;
}

void mixed_stall_fetches(unsigned set) {
    mixed.stalled = set;
}

void mixed_upgrade(unsigned set) {
    mixed.upgraded |= set;
}

/* Starting and stopping. */

static void boot(int host) {
    struct machine *machine = &mixed.machines[host];
    struct henge_config config;
    machine->library = (mixed.upgraded & HOST(host)) != 0 ? NULL : mixed.released;
    CALL(host, config_init_sized)(&config, sizeof(config), HENGE_PRESET_LAN);
    for (size_t i = 0; i < mixed.settings_count; i++) {
        cr_assert_eq(CALL(host, config_set)(&config, mixed.keys[i], mixed.values[i], NULL, 0),
                     HENGE_OK, "%s", mixed.keys[i]);
    }
    machine_configure(machine, &config);
    config.insecure = true;
    config.nodes_max = 1;
    config.members_max = 64;
    config.receive_buffers = 64;
    config.vnodes = 8;
    config.random_seed = ++mixed.random_seed;
    machine_start(machine, &config);
}

void mixed_join(int host, int seed) {
    machine_join_through(&mixed.machines[host], (uint32_t)seed);
}

void mixed_start(unsigned set, int seed) {
    FOR_EACH(host, set) {
        boot(host);
        if (host != seed) {
            mixed_join(host, seed);
        }
        fleet_run(&mixed.fleet, 20 * NS_PER_MS);
        if (mixed.has_stores) {
            open_store(host);
        }
    }
}

void mixed_crash(unsigned set) {
    FOR_EACH(host, set) {
        machine_stop(&mixed.machines[host], MACHINE_OFF);
    }
}

void mixed_move(unsigned set, int side) {
    FOR_EACH(host, set) {
        machine_set_side(&mixed.machines[host], (uint32_t)side);
    }
}

/* Observations. */

unsigned mixed_with_majority(void) {
    unsigned set = 0;
    FOR_EACH(host, running()) {
        set |= CALL(host, node_has_majority)(mixed.machines[host].node) ? HOST(host) : 0;
    }
    return set;
}

static bool has_settled_range(int host) {
    enum { SAMPLES = 200 };
    const struct machine *machine = &mixed.machines[host];
    struct henge_reader *reader = mixed.machines[host].reader;
    const struct henge_view *view;
    bool has_any = false;
    CALL(host, reader_begin)(reader, &view);
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        has_any |=
            CALL(host, transfers_view_is_settled)(machine->application, view, hash - 1, hash);
    }
    CALL(host, reader_end)(reader);
    return has_any;
}

unsigned mixed_with_settled_range(void) {
    unsigned set = 0;
    FOR_EACH(host, running()) {
        set |= has_settled_range(host) ? HOST(host) : 0;
    }
    return set;
}

static unsigned ring_on(int host, enum henge_ring_which which) {
    struct henge_reader *reader = mixed.machines[host].reader;
    const struct henge_view *view;
    unsigned set = 0;
    CALL(host, reader_begin)(reader, &view);
    const struct henge_ring *ring = CALL(host, view_ring)(view, which);
    FOR_EACH(member, ~0U) {
        const char *name = mixed.machines[member].name;
        set |= CALL(host, ring_slot_of)(ring, name) != HENGE_NO_SLOT ? HOST(member) : 0;
    }
    CALL(host, reader_end)(reader);
    return set;
}

unsigned mixed_ring_on(int host) {
    return ring_on(host, HENGE_RING_CURRENT);
}

unsigned mixed_next_ring_on(int host) {
    return ring_on(host, HENGE_RING_NEXT);
}

static unsigned missing_on(int host) {
    struct henge_down_member down[HOSTS_MAX] = {{.size_bytes = sizeof(down[0])}};
    size_t count;
    unsigned set = 0;
    cr_assert_eq(
        CALL(host, down_members_get)(machine_node(&mixed.machines[host]), down, HOSTS_MAX, &count),
        HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        set |= down[i].owns_nothing == 0 ? HOST(strtoul(down[i].name + 1, NULL, 10)) : 0;
    }
    return set;
}

void mixed_expect_missing(unsigned set, unsigned missing) {
    FOR_EACH(host, set) {
        cr_assert_eq(missing_on(host), missing, "h%d misses %#x instead of %#x", host,
                     missing_on(host), missing);
    }
}
