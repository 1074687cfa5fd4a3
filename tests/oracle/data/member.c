/* tests/oracle/data/member.c - see member.h. */
#include "tests/oracle/data/member.h"
#include "tools/sim/fleet/directories.h"
#include "tests/oracle/data/quorum/copies.h"
#include "tests/oracle/data/view.h"
#include <poll.h>
#include <stdio.h>
#include <string.h>

enum { JOIN_TIMEOUT_MS = 2000, LEAVE_MS = 300, MAINTAIN_MS = 6000, POLLS_MAX = 1000 };

static bool is_client(const struct member *member) {
    return member->index >= STORES_MAX;
}

bool member_is_responsive(const struct member *member) {
    return member->state == MEMBER_SERVING && member->paused_until_ms <= world.now_ms;
}

struct text member_zone(const struct member *member) {
    struct text zone = {""};
    if (world.parameters.zones > 0) {
        text_append(&zone, "z%u", member->zone % world.parameters.zones);
    }
    return zone;
}

struct text member_data_dir(const char *directory, uint32_t index) {
    struct text path = {""};
    text_append(&path, "%s/%u", directory, index);
    return path;
}

void member_add(uint32_t index, uint64_t delay_ms) {
    struct member *member = &world.members[index];
    member->index = member->zone = index;
    member->state = MEMBER_DOWN;
    member->start_ms = world.now_ms + delay_ms;
    snprintf(member->name, sizeof(member->name), "%c%u", is_client(member) ? 'c' : 'm',
             index % MEMBERS_MAX);
    memcpy(member->machine.name, member->name, sizeof(member->name));
    if (!is_client(member)) {
        member->weight = 1;
        member->is_empty = world_keeps_quorums();
        member->keeps_data_dir = draw(DICE_SCHEDULE, 100) < world.parameters.data_dir_percent;
        world.stores_used = index + 1;
    }
}

/* --- Starting --- */

void member_log(const struct machine *machine, const char *line) {
    const struct member *member = member_on(machine);
    if (member->state != MEMBER_DOWN && !is_client(member)) {
        trace(member, "log: %s", line);
    }
}

static void set(struct henge_config *config, const char *key, const char *value) {
    require(henge_config_set(config, key, value, NULL, 0), key);
}

static void set_number(struct henge_config *config, const char *key, uint32_t number) {
    struct text value = {""};
    text_append(&value, "%u", number);
    set(config, key, value.chars);
}

static struct text address_text(uint32_t index) {
    struct text text = {""};
    text_append(&text, "127.0.0.1:%u", SIMNET_FIRST_PORT + index);
    return text;
}

static void configure(const struct member *member, struct henge_config *config) {
    const struct parameters *parameters = &world.parameters;
    henge_config_init(config, HENGE_PRESET_LAN);
    set(config, "name", member->name);
    set(config, "bind", address_text(member->index).chars);
    set(config, "zone", member_zone(member).chars);
    set(config, "insecure", "yes");
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (i != member->index && !world.members[i].is_retired) {
            set(config, "join", address_text(i).chars);
        }
    }
    if (!is_client(member) && !member->omits_data_dir) {
        const struct member *owner = member->lender != NULL ? member->lender : member;
        set(config, "data_dir", member_data_dir(world.directory, owner->index).chars);
    }
    config->random_seed = draw_u64(DICE_APPLICATION) | 1;
    config->threads = 0;
    config->nodes_max = 1;
    config->members_max = 64;
    config->readers_max = 64;
    config->receive_buffers = 64;
    config->probe_timeout_min_ms = 5 * TICK_MS;
    config->suspicion_max_factor = 2;
    config->health_slow_ms = 0;
    config->tombstone_hours = 1;
    config->ring_rejoin_hold_ms = 1000;
    config->weight = member->weight;
    config->topology_lease_ms = member->lease_ms;
    config->vnodes = parameters->vnodes + (member->misconfigured_until_ms > world.now_ms);
    config->ring_salt[0] = member->has_other_salt;
    config->dead_shown_s = parameters->dead_shown_s;
    config->ring_removal_delay_ms = parameters->removal_delay_ms;
    if (parameters->has_storage_policy) {
        set(config, "ring.policy", "storage");
        set_number(config, "ring.removal_delay_ms", parameters->removal_delay_ms);
        set_number(config, "suspicion.tolerance_ms", parameters->tolerance_ms);
        set_number(config, "ring.rejoin_hold_ms", 0);
        set_number(config, "topology.replicas", parameters->replicas);
    }
    if (!is_client(member) && parameters->token_choices > 1) { /* otherwise the default */
        config->ring_token_choices = parameters->token_choices;
    }
    config->ring_await_data = parameters->awaits_data && !is_client(member);
}

static void start(struct member *member) {
    struct machine *machine = &member->machine;
    struct henge_config config;
    member->is_older = member->wants_older;
    machine->library = member->is_older ? older_library : NULL;
    machine->allocator = member->is_older ? &older_allocator : NULL;
    world.fleet.current = machine;
    world.mode->prepare(member);
    world.last_lifecycle_ms = world.now_ms;
    member->starts++;
    member->has_other_salt &= member->misconfigured_until_ms > world.now_ms;
    configure(member, &config);
    member->state = MEMBER_STARTING;
    member->is_powered_off = false;
    member->timeout_ms = world.now_ms + JOIN_TIMEOUT_MS;
    member->maintain_ms = world.now_ms + draw(DICE_APPLICATION, MAINTAIN_MS);
    member->runtime_due_ns = 0;
    machine_start(machine, &config);
    machine_join(machine);
}

/* --- Stopping --- */

static void close_application(struct member *member) {
    if (member->is_open) {
        world.mode->close(member);
        member->is_open = false;
    }
}

static void destroy(struct member *member) {
    world.fleet.current = &member->machine;
    world.last_lifecycle_ms = world.now_ms;
    member->state = MEMBER_DOWN; /* from here on, the network drops what it sends */
    close_application(member);
    machine_stop(&member->machine, MACHINE_IDLE);
}

void member_stop(struct member *member, enum stop stop, uint64_t start_ms) {
    const struct text path = member_data_dir(world.directory, member->index);
    copies_stopping(member, stop);
    member->start_ms = start_ms;
    member->paused_until_ms = member->stalled_until_ms = 0;
    if (stop == STOP_LEAVE) {
        member_enter(member);
        close_application(member);
        const enum henge_status status = henge_node_leave(member->machine.node, 0);
        require(status == HENGE_TIMEOUT ? HENGE_OK : status, "henge_node_leave");
        member->state = MEMBER_LEAVING;
        member->timeout_ms = world.now_ms + LEAVE_MS;
    } else if (stop == STOP_CLOSE || !member->keeps_data_dir) {
        destroy(member);
    } else {
        struct saved_file *files = directory_save(path.chars);
        destroy(member);
        directory_restore_torn(path.chars, files);
    }
    member->is_powered_off = stop == STOP_POWER_LOSS;
}

void member_stop_all(void) {
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (world.members[i].machine.runtime != NULL) {
            member_stop(&world.members[i], STOP_CLOSE, NEVER);
        }
    }
}

/* --- The event loop --- */

static void poll_runtime(struct member *member) {
    /* An application with messengers polls the runtime in its own loop. */
    const uint32_t polls = world.mode->has_messengers && member->is_open ? 1 : POLLS_MAX;
    member->runtime_due_ns = machine_poll(&member->machine, polls);
}

void member_enter(struct member *member) {
    poll_runtime(member);
    member->runtime_due_ns = 0; /* the caller may give it more work */
}

static void check_descriptors(struct member *member) {
    struct pollfd waits[] = {
        {.fd = henge_runtime_fd(member->machine.runtime), .events = POLLIN},
        {.fd = member->is_open ? world.mode->fd(member) : -1, .events = POLLIN}};
    if (poll(waits, 2, 0) > 0) {
        member->runtime_due_ns = waits[0].revents != 0 ? 0 : member->runtime_due_ns;
        member->poll_due_ns = waits[1].revents != 0 ? 0 : member->poll_due_ns;
    }
}

static bool is_application_due(const struct member *member) {
    return member->is_open && member->stalled_until_ms <= world.now_ms &&
           (member->poll_due_ns <= world_now_ns() || member->copy_due_ms <= world.now_ms);
}

/* The store opens once the node has joined or the join has timed out. */
static bool may_open(const struct member *member) {
    return world.parameters.opens_early || member->timeout_ms <= world.now_ms ||
           set_count(view_statuses(member).alive) > 1;
}

/* The application polls only when the API requires it, so that a lost wake-up shows. */
static void run(struct member *member) {
    poll_runtime(member);
    trace_view(member);
    if (member->state == MEMBER_STARTING && may_open(member)) {
        member->state = MEMBER_SERVING;
        member->runtime_due_ns = 0;
        if (!is_client(member)) {
            member->poll_due_ns = 0;
            member->copy_due_ms = NEVER;
            member->is_open = world.mode->open(member);
            if (!member->is_open) {
                member_stop(member, STOP_CLOSE, world.now_ms + JOIN_TIMEOUT_MS);
                return;
            }
        }
    }
    if (member->state != MEMBER_LEAVING && member->maintain_ms <= world.now_ms) {
        member->maintain_ms = world.now_ms + MAINTAIN_MS;
        require(henge_node_maintain(member->machine.node), "henge_node_maintain");
        member->runtime_due_ns = 0;
    }
    if (world.mode->has_messengers) {
        member->poll_due_ns = 0;
    } else {
        check_descriptors(member);
    }
    if (is_application_due(member)) {
        const uint64_t polls = simnet_polls(world.fleet.network, member->index);
        world.mode->run(member);
        if (member->machine.runtime == NULL) {
            return;
        }
        trace_view(member);
        if (world.mode->has_messengers) {
            return;
        }
        check_descriptors(member);
        /* A blocking call has run the runtime, which may now be due earlier. */
        if (simnet_polls(world.fleet.network, member->index) != polls) {
            member->runtime_due_ns = 0;
        }
    }
}

void member_tick(struct member *member) {
    if (member->state == MEMBER_DOWN) {
        if (member->start_ms <= world.now_ms && !member->is_retired) {
            start(member);
        }
    } else if (member->state == MEMBER_LEAVING && member->timeout_ms <= world.now_ms) {
        destroy(member);
    } else if (is_client(member) && member->state == MEMBER_SERVING &&
               draw(DICE_APPLICATION, 1000 / TICK_MS) == 0) {
        trace(member, "client exits");
        member_stop(member, draw(DICE_APPLICATION, 4) == 0 ? STOP_CRASH : STOP_LEAVE,
                    world.now_ms + draw_between(DICE_APPLICATION, 500, 1500));
    } else if (member->paused_until_ms <= world.now_ms &&
               (member->runtime_due_ns <= world_now_ns() ||
                simnet_has_input(world.fleet.network, member->index) ||
                is_application_due(member))) {
        run(member);
    }
}
