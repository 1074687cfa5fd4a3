/* tests/oracle/messenger/cluster.c - members, the simulated clock and the event loop. */
#include "base/clock.h"
#include "tests/oracle/messenger/oracle.h"
#include <stdio.h>
#include <stdlib.h>

enum { ITERATIONS_MAX = 20000 };

void require(enum henge_status status, const char *what) {
    if (status != HENGE_OK) {
        fprintf(stderr, "messenger_oracle: %s failed: %s\n", what, henge_status_text(status));
        abort();
    }
}

static void close_messenger(struct machine *machine) {
    henge_messenger_destroy(oracle.members[machine->host].messenger);
}

void cluster_create(uint64_t seed) {
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    config.has_key = one_in(8);
    config.insecure = !config.has_key;
    config.key[0] = (uint8_t)config.has_key;
    config.random_seed = seed + 1;
    config.members_max = 64;
    config.readers_max = 2 * MEMBERS_MAX;
    config.vnodes = 8;
    fleet_init(&oracle.fleet, &(struct fleet_options){.kind = FLEET_ONE_RUNTIME,
                                                      .hosts = MEMBERS_MAX,
                                                      .config = &config,
                                                      .stop = close_messenger});
    oracle.now_ms = oracle.fleet.now_ns / NS_PER_MS;
    cluster_run(1);
}

static void messenger_open(struct member *member) {
    require(henge_messenger_create(member->machine.node, &member->options, &member->messenger),
            "messenger creation");
    member->instance++;
    member->open_count = member->held_count = member->awaits_room = 0;
    for (int i = 0; i < MEMBERS_MAX; i++) {
        member->last_delivered[i] = 0;
    }
}

void member_start(struct member *member) {
    struct henge_config config = oracle.fleet.config;
    struct machine *machine = &member->machine;
    snprintf(machine->name, sizeof(machine->name), "%d", number_of(member));
    machine_connect(&oracle.fleet, machine, (uint32_t)number_of(member));
    machine_configure(machine, &config);
    machine_start(machine, &config);
    messenger_open(member);
    if (number_of(member) > 0) {
        machine_join_through(machine, 0);
    }
}

/* A blocking call has advanced the runtime's clock. */
static void clocks_align(void) {
    oracle.now_ms += CLOCK_SLACK_MS;
    (void)fleet_poll(&oracle.fleet, oracle.now_ms * NS_PER_MS);
}

void member_stop(struct member *member) {
    machine_stop(&member->machine, MACHINE_OFF);
    member->is_disturbed = true;
    clocks_align();
}

void member_replace_messenger(struct member *member) {
    henge_messenger_destroy(member->messenger);
    messenger_open(member);
    member->is_disturbed = true;
    clocks_align();
}

bool member_find(const struct member *viewer, int number, struct henge_member *found_out) {
    const struct henge_view *view;
    char name[16];
    snprintf(name, sizeof(name), "%d", number);
    henge_reader_begin(viewer->machine.reader, &view);
    const bool is_listed = henge_members_find(view, name, found_out) == HENGE_OK;
    henge_reader_end(viewer->machine.reader);
    return is_listed;
}

int member_in_slot(const struct member *viewer, uint32_t slot) {
    const struct henge_view *view;
    struct henge_member found;
    henge_reader_begin(viewer->machine.reader, &view);
    const int number = henge_members_by_slot(view, slot, &found) == HENGE_OK
                           ? (int)strtol(found.name, NULL, 10)
                           : NO_MEMBER;
    henge_reader_end(viewer->machine.reader);
    return number;
}

int member_owner(const struct member *viewer, enum henge_ring_which ring, uint64_t hash,
                 uint32_t owner) {
    const struct henge_view *view;
    struct henge_route route;
    henge_reader_begin(viewer->machine.reader, &view);
    const bool is_owned =
        henge_ring_owners(henge_view_ring(view, ring), hash, owner + 1, &route) == HENGE_OK &&
        route.owners_count > owner;
    henge_reader_end(viewer->machine.reader);
    return is_owned ? member_in_slot(viewer, route.owners[owner].slot) : NO_MEMBER;
}

static bool is_responsive(const struct member *member) {
    return member->machine.node != NULL && member->stalled_until_ms <= oracle.now_ms &&
           member->deaf_until_ms <= oracle.now_ms;
}

/* One iteration of the documented loop: the messengers, then the runtime. Returns when the next
 * one is due. */
static uint64_t iterate(void) {
    uint64_t due_ns = TIME_NEVER;
    for (int i = 0; i < oracle.members_count; i++) {
        struct member *member = &oracle.members[i];
        if (member->machine.node != NULL && member->stalled_until_ms <= oracle.now_ms) {
            (void)application_turn(member);
        }
        const uint64_t resume_ms = member->stalled_until_ms > oracle.now_ms
                                       ? member->stalled_until_ms
                                       : member->deaf_until_ms;
        if (member->machine.node != NULL) {
            due_ns = time_earlier(due_ns,
                                  is_responsive(member) ? member->next_ns : resume_ms * NS_PER_MS);
        }
    }
    return time_earlier(due_ns, fleet_poll(&oracle.fleet, oracle.now_ms * NS_PER_MS));
}

/* The loop is about to sleep, so no responsive application may have an event waiting. */
static void check_nothing_is_waiting(void) {
    for (int i = 0; i < oracle.members_count; i++) {
        struct member *member = &oracle.members[i];
        expect(!is_responsive(member) || application_turn(member) == 0, WAKE_UP,
               "member %d has an event, but neither poll call reported work", i);
    }
}

void cluster_run(uint64_t ms) {
    const uint64_t end_ms = oracle.now_ms + ms;
    uint32_t iterations = 0;
    while (oracle.now_ms < end_ms) {
        const uint64_t due_ns = iterate();
        const bool is_due = due_ns <= oracle.now_ms * NS_PER_MS;
        if (is_due && ++iterations < ITERATIONS_MAX) {
            continue;
        }
        expect(!is_due, WAKE_UP, "the event loop spins");
        for (int i = 0; i < oracle.members_count; i++) {
            if (is_responsive(&oracle.members[i])) {
                ledger_check_deadlines(&oracle.members[i]);
            }
        }
        if (one_in(8)) {
            check_nothing_is_waiting();
        }
        const uint64_t due_ms = is_due ? end_ms : (due_ns - 1) / NS_PER_MS + 1;
        oracle.now_ms = due_ms < end_ms ? due_ms : end_ms;
        iterations = 0;
    }
    (void)iterate(); /* so that later calls see the new time */
}
