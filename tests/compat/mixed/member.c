/* tests/compat/mixed/member.c - see member.h. */
#include "tests/compat/mixed/member.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { EVENTS_CAPACITY = 4096, RECEIVE_BUFFERS = 256, VALUE_BYTES = 4096 };

#define WALL_START_MS UINT64_C(1767225600000)
#define CLOCK_START_NS NS_PER_S

static void require(enum henge_status status, const char *what) {
    if (status != HENGE_OK) {
        errx(2, "cannot start a member: %s (%s)", what, henge_status_text(status));
    }
}

static uint64_t wall_ms(void *context) {
    const struct mixed_world *world = context;
    return WALL_START_MS + world->now_ns / NS_PER_MS;
}

/* Each release keeps its own defaults for whatever the scenario does not set. */
static void copy_settings(const struct library *library, const struct henge_config *from,
                          struct henge_config *to) {
    struct henge_config defaults;
    const struct henge_config_key *key;
    char value[VALUE_BYTES], default_value[VALUE_BYTES];
    henge_config_init(&defaults, HENGE_PRESET_LAN);
    library->config_init_sized(to, sizeof(*to), HENGE_PRESET_LAN);
    for (size_t i = 0; (key = henge_config_describe(i)) != NULL; i++) {
        if (henge_config_get(from, key->key, value, sizeof(value)) == HENGE_OK &&
            henge_config_get(&defaults, key->key, default_value, sizeof(default_value)) ==
                HENGE_OK &&
            strcmp(value, default_value) != 0) {
            require(library->config_set(to, key->key, value, NULL, 0), key->key);
        }
    }
}

static void configure(const struct mixed_member *member, const struct sim_settings *settings,
                      struct henge_config *config) {
    const uint32_t number = member->number;
    copy_settings(member->library, &settings->config, config);
    require(member->library->config_set(config, "profile", settings->profile->name, NULL, 0),
            "profile");
    snprintf(config->name, sizeof(config->name), "n%u", number);
    snprintf(config->bind, sizeof(config->bind), "127.0.0.1:%u", SIMNET_FIRST_PORT + number);
    if (settings->zones > 0) {
        snprintf(config->zone, sizeof(config->zone), "z%u", number % (uint32_t)settings->zones);
    }
    if (sim_hosts_has(&settings->routers, number)) {
        config->weight = 0;
    }
    config->threads = 0;
    config->insecure = true;
    config->nodes_max = 1;
    config->readers_max = 8;
    config->receive_buffers = RECEIVE_BUFFERS;
    config->random_seed = hash64_pair(settings->seed, number);
}

void mixed_member_start(struct mixed_member *member, struct mixed_world *world, int64_t through) {
    const struct library *library = member->library;
    const struct henge_transport_adapter transport = simnet_adapter(world->network, member->number);
    const struct henge_clock clock = {sizeof(clock), world, wall_ms, true};
    const struct henge_log log = {.size_bytes = sizeof(log)};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .log = &log, .clock = &clock, .transport = &transport};
    struct henge_config config = {0};
    char reason[HENGE_REASON_BYTES] = "";
    uint64_t due_ns;
    *member = (struct mixed_member){.library = library, .number = member->number};
    world->started_ms[member->number] = wall_ms(world);
    configure(member, world->settings, &config);
    require(library->runtime_create(&config, &options, &member->runtime, reason, sizeof(reason)),
            reason);
    require(library->runtime_start(member->runtime), "runtime");
    require(library->runtime_poll(member->runtime, CLOCK_START_NS + world->now_ns, &due_ns),
            "poll");
    require(library->node_create(member->runtime, &config, &member->node, reason, sizeof(reason)),
            reason);
    require(library->reader_create(member->node, "mixed", &member->reader), "reader");
    require(
        library->events_subscribe(member->node, HENGE_EVENTS_ALL, EVENTS_CAPACITY, &member->events),
        "events");
    if (through >= 0) {
        char seed[32];
        snprintf(seed, sizeof(seed), "127.0.0.1:%d", SIMNET_FIRST_PORT + (int)through);
        const enum henge_status status =
            library->node_join(member->node, (const char *[]){seed}, 1, 0);
        require(status == HENGE_TIMEOUT ? HENGE_OK : status, "join");
    }
}

void mixed_member_stop(struct mixed_member *member) {
    if (member->runtime != NULL) {
        member->library->events_unsubscribe(member->events);
        member->library->reader_destroy(member->reader);
        member->library->node_destroy(member->node);
        member->library->runtime_destroy(member->runtime);
        member->runtime = NULL;
    }
}

static uint32_t number_of(const char *name) {
    return (uint32_t)strtoul(name + 1, NULL, 10);
}

static void observe_events(struct mixed_member *member, const struct mixed_world *world) {
    struct impact *impact = world->impact;
    struct henge_event event;
    while (member->library->events_next(member->events, &event) == HENGE_OK) {
        const bool is_up =
            event.type == HENGE_MEMBER_JOINED || event.type == HENGE_MEMBER_RECOVERED;
        const bool is_dead = event.type == HENGE_MEMBER_FAILED;
        ASSERT(event.type != HENGE_RESYNC);
        if (is_up || is_dead || event.type == HENGE_MEMBER_SUSPECTED) {
            member_set_put(member->alive, number_of(event.name), is_up);
            impact_flag(impact, member->number, number_of(event.name), !is_up);
        }
        /* The death of an earlier process does not make the current one absent. */
        if (is_dead && event.generation >= world->started_ms[number_of(event.name)]) {
            impact_death(impact, member->number, number_of(event.name));
        }
    }
}

static void observe_ring(struct mixed_member *member, const struct henge_ring *ring,
                         struct impact *impact) {
    uint64_t owners[SIM_HOSTS_MAX / 64 + 1] = {0};
    size_t left = member->library->ring_members_count(ring);
    for (uint32_t slot = 0; slot < HENGE_NO_SLOT && left > 0; slot++) {
        const char *name = member->library->ring_name(ring, slot);
        if (name != NULL) {
            member_set_put(owners, number_of(name), true);
            left--;
        }
    }
    (member->ring_version == 0 ? impact_start : impact_ring)(impact, member->number, owners);
    member->ring_version = member->library->ring_version(ring);
}

uint64_t mixed_member_poll(struct mixed_member *member, const struct mixed_world *world) {
    const struct library *library = member->library;
    const struct henge_view *view;
    uint64_t due_ns;
    const enum henge_status status =
        library->runtime_poll(member->runtime, CLOCK_START_NS + world->now_ns, &due_ns);
    ASSERT(status == HENGE_OK);
    library->reader_begin(member->reader, &view);
    const struct henge_ring *ring = library->view_ring(view, HENGE_RING_CURRENT);
    if (library->ring_version(ring) != member->ring_version) {
        observe_ring(member, ring, world->impact);
    }
    if (library_absences(library, view) != member->absences) {
        member->absences = library_absences(library, view);
        impact_absence(world->impact, member->number);
    }
    library->reader_end(member->reader);
    observe_events(member, world);
    return time_later(due_ns, CLOCK_START_NS) - CLOCK_START_NS;
}

void mixed_member_hint(const struct mixed_member *member, uint32_t subject) {
    char name[HENGE_NAME_BYTES];
    snprintf(name, sizeof(name), "n%u", subject);
    member->library->node_hint_failure(member->node, name);
}
