/* tests/compat/mixed/member.c - see member.h. */
#include "tests/compat/mixed/member.h"
#include "base/assert.h"
#include "base/hash.h"
#include "core/node/views/view.h"
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { EVENTS_CAPACITY = 4096, RECEIVE_BUFFERS = 256, VALUE_BYTES = 4096 };

#define CALL(member, name) MACHINE_CALL(&(member)->machine, name)

static void require(enum henge_status status, const char *what) {
    if (status != HENGE_OK) {
        errx(2, "cannot start a member: %s (%s)", what, henge_status_text(status));
    }
}

/* Each release keeps its own defaults for whatever the scenario does not set. */
static void copy_settings(const struct mixed_member *member, const struct henge_config *from,
                          struct henge_config *to) {
    struct henge_config defaults;
    const struct henge_config_key *key;
    char value[VALUE_BYTES], default_value[VALUE_BYTES];
    henge_config_init(&defaults, HENGE_PRESET_LAN);
    CALL(member, config_init_sized)(to, sizeof(*to), HENGE_PRESET_LAN);
    for (size_t i = 0; (key = henge_config_describe(i)) != NULL; i++) {
        if (henge_config_get(from, key->key, value, sizeof(value)) == HENGE_OK &&
            henge_config_get(&defaults, key->key, default_value, sizeof(default_value)) ==
                HENGE_OK &&
            strcmp(value, default_value) != 0) {
            require(CALL(member, config_set)(to, key->key, value, NULL, 0), key->key);
        }
    }
}

static void configure(const struct mixed_member *member, const struct sim_settings *settings,
                      struct henge_config *config) {
    const uint32_t number = member->machine.host;
    copy_settings(member, &settings->config, config);
    require(CALL(member, config_set)(config, "profile", settings->profile->name, NULL, 0),
            "profile");
    machine_configure(&member->machine, config);
    if (settings->zones > 0) {
        snprintf(config->zone, sizeof(config->zone), "z%u", number % (uint32_t)settings->zones);
    }
    if (sim_hosts_has(&settings->routers, number)) {
        config->weight = 0;
    }
    config->insecure = true;
    config->nodes_max = 1;
    config->readers_max = 8;
    config->receive_buffers = RECEIVE_BUFFERS;
    config->random_seed = hash64_pair(settings->seed, number);
}

void mixed_member_start(struct mixed_member *member, struct mixed_world *world, int64_t through) {
    struct machine *machine = &member->machine;
    struct henge_config config = {0};
    *member = (struct mixed_member){.machine = *machine};
    world->started_ms[machine->host] = fleet_wall_ms(&world->fleet);
    configure(member, world->settings, &config);
    machine_start(machine, &config);
    require(CALL(member, events_subscribe)(machine->node, HENGE_EVENTS_ALL, EVENTS_CAPACITY,
                                           &member->events),
            "events");
    if (through >= 0) {
        machine_join_through(machine, (uint32_t)through);
    }
}

void mixed_member_stop(struct mixed_member *member, struct mixed_world *world,
                       enum machine_state state) {
    if (member->machine.node != NULL) {
        updates_stop(&world->updates, member->machine.host, world->now_ns);
        CALL(member, events_unsubscribe)(member->events);
        machine_stop(&member->machine, state);
    }
}

static uint32_t number_of(const char *name) {
    return (uint32_t)strtoul(name + 1, NULL, 10);
}

/* What a member's view shows of another one. All zero: it is not there. */
struct listing {
    bool is_alive;
    uint64_t generation;
    uint32_t update;
};

static struct listing listing_of(const struct mixed_member *member, const char *name) {
    struct listing listing = {};
    const struct henge_view *view;
    struct henge_member found;
    CALL(member, reader_begin)(member->machine.reader, &view);
    if (CALL(member, members_find)(view, name, &found) == HENGE_OK) {
        const char *value = CALL(member, member_metadata_get)(&found, SIM_METADATA_KEY);
        listing.is_alive = found.status == HENGE_ALIVE;
        listing.generation = found.generation;
        listing.update = value != NULL ? (uint32_t)strtoul(value, NULL, 10) : 0;
    }
    CALL(member, reader_end)(member->machine.reader);
    return listing;
}

bool mixed_member_is_current(const struct mixed_member *member, const struct mixed_member *subject,
                             const struct mixed_world *world) {
    const struct listing listing = listing_of(member, subject->machine.name);
    return listing.is_alive && listing.generation >= world->started_ms[subject->machine.host] &&
           listing.update == subject->update;
}

void mixed_member_update(struct mixed_member *member, struct mixed_world *world) {
    struct delivery delivery = {.number = ++world->updates.count,
                                .origin = member->machine.host,
                                .since_ns = world->now_ns};
    char value[16];
    snprintf(value, sizeof(value), "%u", delivery.number);
    struct henge_node *node = machine_node(&member->machine);
    if (CALL(member, node_set_metadata)(node, SIM_METADATA_KEY, value) != HENGE_OK) {
        errx(2, "%s cannot change its metadata", member->machine.name);
    }
    member->update = delivery.number;
    for (uint32_t i = 0; i < world->fleet.processes_count; i++) {
        delivery.observer = world->fleet.processes[i]->host;
        if (delivery.observer != delivery.origin) {
            updates_expect(&world->updates, delivery);
        }
    }
}

static void observe_events(struct mixed_member *member, struct mixed_world *world) {
    struct impact *impact = world->impact;
    struct henge_event event;
    while (CALL(member, events_next)(member->events, &event) == HENGE_OK) {
        const bool is_up =
            event.type == HENGE_MEMBER_JOINED || event.type == HENGE_MEMBER_RECOVERED;
        const bool is_dead = event.type == HENGE_MEMBER_FAILED;
        ASSERT(event.type != HENGE_RESYNC);
        if (is_up || is_dead || event.type == HENGE_MEMBER_SUSPECTED) {
            member_set_put(member->alive, number_of(event.name), is_up);
            impact_flag(impact, member->machine.host, number_of(event.name), !is_up);
        }
        if (is_up || event.type == HENGE_MEMBER_UPDATED) {
            updates_seen(&world->updates, member->machine.host, number_of(event.name),
                         listing_of(member, event.name).update, world->now_ns);
        }
        /* The death of an earlier process does not make the current one absent. */
        if (is_dead && event.generation >= world->started_ms[number_of(event.name)]) {
            impact_death(impact, member->machine.host, number_of(event.name));
        }
    }
}

static void observe_ring(struct mixed_member *member, const struct henge_ring *ring,
                         struct impact *impact) {
    uint64_t owners[SIM_HOSTS_MAX / 64 + 1] = {0};
    size_t left = CALL(member, ring_members_count)(ring);
    for (uint32_t slot = 0; slot < HENGE_NO_SLOT && left > 0; slot++) {
        const char *name = CALL(member, ring_name)(ring, slot);
        if (name != NULL) {
            member_set_put(owners, number_of(name), true);
            left--;
        }
    }
    (member->ring_version == 0 ? impact_start : impact_ring)(impact, member->machine.host, owners);
    member->ring_version = CALL(member, ring_version)(ring);
}

/* The count is not public. The two fields after it show whether the release keeps it in the same
 * place. */
static uint32_t absences_in(const struct mixed_member *member, const struct henge_view *view) {
    uint32_t fields[3];
    memcpy(fields, (const char *)view + offsetof(struct henge_view, absences), sizeof(fields));
    if (fields[1] != CALL(member, members_count)(view) ||
        fields[2] != CALL(member, view_self)(view)) {
        errx(2, "a release has another struct henge_view; add its layout to absences_in");
    }
    return fields[0];
}

void mixed_member_poll(struct mixed_member *member, struct mixed_world *world) {
    const struct henge_view *view;
    (void)machine_poll(&member->machine, 1);
    CALL(member, reader_begin)(member->machine.reader, &view);
    const struct henge_ring *ring = CALL(member, view_ring)(view, HENGE_RING_CURRENT);
    if (CALL(member, ring_version)(ring) != member->ring_version) {
        observe_ring(member, ring, world->impact);
    }
    if (absences_in(member, view) != member->absences) {
        member->absences = absences_in(member, view);
        impact_absence(world->impact, member->machine.host);
    }
    CALL(member, reader_end)(member->machine.reader);
    observe_events(member, world);
}

void mixed_member_hint(struct mixed_member *member, uint32_t subject) {
    char name[HENGE_NAME_BYTES];
    snprintf(name, sizeof(name), "n%u", subject);
    CALL(member, node_hint_failure)(machine_node(&member->machine), name);
}
