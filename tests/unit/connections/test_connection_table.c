/* The table of connections on the views of one gossip half, in virtual time: a thousand members
 * change their metadata a thousand times a second. */
#include "base/random.h"
#include "services/connections/connection_table.h"
#include "tests/support/tier.h"
#include "tests/unit/runtime/gossip_world.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { MEMBERS = 1000, CONNECTIONS = 2000, CHANGES = 10000, KEYS = 4, VALUES = 3 };

static const char *const keys[KEYS] = {"role", "zone", "disk", "rack"};
static const char *const values[VALUES] = {"", "a", "b"};

/* What this test has told the node about a member. */
struct known {
    char name[16];
    uint32_t version;
    uint64_t generation;
    uint8_t boot;
    uint8_t status;
    uint8_t tags[KEYS]; /* index into values; 0: the member does not have it */
};

/* Stands for a connection of the program. */
struct link {
    uint32_t slot;
    uint64_t generation;
    const struct record *record; /* that the last event told of; kept by its member's version */
    uint32_t version;
    uint32_t events;
    bool is_attached;
};

static struct known members[MEMBERS];
static struct link links[CONNECTIONS];
static struct connection_table table;
static struct random dice;

static void set_label(const char **text, uint8_t *bytes, const char *value) {
    *text = value;
    *bytes = (uint8_t)strlen(value);
}

static void tell_node(const struct known *known) {
    struct record_fields fields =
        fields_of(known->name, known->generation, (uint16_t)(2000 + (known - members)));
    fields.payload_version = known->version;
    fields.boot_id[0] = known->boot;
    set_label(&fields.role, &fields.role_bytes, values[known->tags[0]]);
    set_label(&fields.zone, &fields.zone_bytes, values[known->tags[1]]);
    for (size_t i = 2; i < KEYS; i++) {
        if (known->tags[i] != 0) {
            fields.metadata[fields.metadata_count++] = (struct record_pair){
                .key = keys[i], .value = values[known->tags[i]], .key_bytes = 4, .value_bytes = 1};
        }
    }
    hear_member(&fields, known->version, known->status);
}

static void change_tag(struct known *known) {
    known->tags[random_below(&dice, KEYS)] = (uint8_t)random_below(&dice, VALUES);
    known->version++;
    tell_node(known);
}

static void begin(void) {
    dice = random_of_seed(1);
    world_begin();
    cr_assert(connection_table_init(&table, &world.memory, CONNECTIONS));
    for (size_t i = 0; i < MEMBERS; i++) {
        struct known *known = &members[i];
        snprintf(known->name, sizeof(known->name), "m%zu", i);
        known->generation = GENERATION;
        known->boot = 1;
        for (size_t j = 0; j < KEYS; j++) {
            known->tags[j] = (uint8_t)random_below(&dice, VALUES);
        }
        tell_node(known);
    }
    step(NS_PER_S);
    cr_assert_eq(henge_members_count(view()), MEMBERS + 1);
}

static void end(void) {
    connection_table_deinit(&table);
    world_end();
}

TestSuite(connection_table, .init = begin, .fini = end, .timeout = 200);

static struct henge_member member_of(const char *name) {
    struct henge_member member;
    cr_assert_eq(henge_members_find(view(), name, &member), HENGE_OK);
    return member;
}

/* Attaches a connection, to the member with this name or to any. */
static struct link *attach(const char *name) {
    struct link *link = links;
    while (link->is_attached) {
        link++;
    }
    const struct henge_member member =
        member_of(name != NULL ? name : members[random_below(&dice, MEMBERS)].name);
    cr_assert_eq(connection_table_attach(&table, view(), member.slot, member.generation, link),
                 HENGE_OK);
    *link = (struct link){.slot = member.slot,
                          .generation = member.generation,
                          .version = ((const struct record *)member.record)->payload_version,
                          .is_attached = true};
    return link;
}

static enum henge_connection_event_type next_event(const struct link *of) {
    struct henge_connection_event event;
    cr_assert_eq(connection_table_next(&table, &event), HENGE_OK);
    cr_expect_eq(event.context, of);
    return event.type;
}

static bool is_silent(void) {
    struct henge_connection_event event;
    return connection_table_next(&table, &event) == HENGE_EMPTY;
}

/* ---- look-ups against a scan ---- */

/* What the public functions show about the member, without selections. */
static const char *scanned_value(const struct henge_member *member, size_t key) {
    const char *found_key, *value;
    if (key < 2) {
        return key == 0 ? member->role : member->zone;
    }
    for (uint32_t i = 0; henge_member_metadata(member, i, &found_key, &value) == HENGE_OK; i++) {
        if (strcmp(found_key, keys[key]) == 0) {
            return value;
        }
    }
    return "";
}

/* Compares one random selection of two conditions. Returns how many connections it found. */
static size_t compare_with_scan(void) {
    static void *found[CONNECTIONS];
    static bool is_found[CONNECTIONS];
    struct henge_selection selection;
    struct henge_member member;
    char text[64];
    size_t key[2], value[2], expected = 0;
    bool is_not[2];
    for (size_t i = 0; i < 2; i++) {
        key[i] = random_below(&dice, KEYS);
        value[i] = random_below(&dice, VALUES);
        is_not[i] = random_below(&dice, 2) == 1;
    }
    snprintf(text, sizeof(text), "%s%s'%s' %s%s'%s'", keys[key[0]], is_not[0] ? "!=" : "=",
             values[value[0]], keys[key[1]], is_not[1] ? "!=" : "=", values[value[1]]);
    cr_assert_eq(henge_selection_parse(text, &selection, NULL, 0), HENGE_OK);
    const size_t count = connection_table_find(&table, view(), &selection, found, CONNECTIONS);
    memset(is_found, 0, sizeof(is_found));
    for (size_t i = 0; i < count; i++) {
        is_found[(struct link *)found[i] - links] = true;
    }
    for (size_t i = 0; i < CONNECTIONS; i++) {
        bool matches = links[i].is_attached;
        if (matches) {
            cr_assert_eq(henge_members_by_slot(view(), links[i].slot, &member), HENGE_OK);
        }
        for (size_t j = 0; matches && j < 2; j++) {
            matches = is_not[j] ^ (strcmp(scanned_value(&member, key[j]), values[value[j]]) == 0);
        }
        cr_assert_eq(is_found[i], matches, "%s: connection %zu to %s", text, i, member.name);
        expected += matches;
    }
    cr_assert_eq(count, expected, "%s finds a connection twice", text);
    return count;
}

/* Each connection has one event if its member has another record than at the last one. */
static size_t take_events(void) {
    struct henge_connection_event event;
    struct henge_member member;
    size_t count = 0;
    connection_table_update(&table, view());
    while (connection_table_next(&table, &event) == HENGE_OK) {
        cr_assert_eq(event.type, HENGE_CONNECTION_CHANGED);
        ((struct link *)event.context)->events++;
        count++;
    }
    for (size_t i = 0; i < CONNECTIONS; i++) {
        if (links[i].is_attached) {
            cr_assert_eq(henge_members_by_slot(view(), links[i].slot, &member), HENGE_OK);
            const uint32_t version = ((const struct record *)member.record)->payload_version;
            cr_assert_eq(links[i].events, version != links[i].version);
            links[i].version = version;
            links[i].events = 0;
        }
    }
    return count;
}

/* One change each virtual millisecond, and look-ups after each. */
Test(connection_table, each_look_up_equals_a_scan_during_a_thousand_changes_a_second,
     TIER_CI_SANITIZED_LONG) {
    size_t lookups = 0, found = 0, events = 0, views = 0;
    uint64_t number = henge_view_number(view());
    for (size_t i = 0; i < CONNECTIONS; i++) {
        attach(NULL);
    }
    for (size_t i = 0; i < CHANGES; i++) {
        change_tag(&members[random_below(&dice, MEMBERS)]);
        step(MS);
        if (henge_view_number(view()) != number) {
            number = henge_view_number(view());
            views++;
            for (int j = 0; j < 20; j++) {
                found += compare_with_scan();
                lookups++;
            }
            events += take_events();
            struct link *moved = &links[random_below(&dice, CONNECTIONS)];
            connection_table_detach(&table, moved);
            moved->is_attached = false;
            attach(NULL);
        }
    }
    cr_assert_gt(views, CHANGES / 200, "too few views have been compared");
    cr_assert_gt(events, 0);
    printf("%d members, %d connections, %d changes in %d virtual seconds: %zu views, %zu look-ups "
           "that found %zu connections, %zu events\n",
           MEMBERS, CONNECTIONS, CHANGES, CHANGES / 1000, views, lookups, found, events);
}

/* ---- events ---- */

Test(connection_table, a_change_is_one_event_for_each_connection) {
    struct link *one = attach("m1");
    struct link *two = attach("m1");
    (void)attach("m2");
    connection_table_update(&table, view());
    cr_assert(is_silent());
    for (int i = 0; i < 3; i++) {
        change_tag(&members[1]);
        step(NS_PER_S);
        connection_table_update(&table, view());
    }
    cr_expect_eq(next_event(one), HENGE_CONNECTION_CHANGED);
    cr_expect_eq(next_event(two), HENGE_CONNECTION_CHANGED);
    cr_expect(is_silent());
    connection_table_update(&table, view());
    cr_expect(is_silent());
}

Test(connection_table, a_restart_ends_the_connections_of_the_old_process) {
    void *found[4];
    const struct henge_selection all = {0};
    struct link *old = attach("m1");
    const uint64_t generation = old->generation;
    members[1].generation++;
    members[1].boot++;
    tell_node(&members[1]);
    step(NS_PER_S);
    cr_expect_eq(connection_table_attach(&table, view(), old->slot, generation, &members[0]),
                 HENGE_NOT_FOUND, "that process is gone");
    cr_expect_eq(connection_table_find(&table, view(), &all, found, 4), 0,
                 "a look-up does not wait for the update");
    struct link *new = attach("m1");
    connection_table_update(&table, view());
    cr_expect_eq(next_event(old), HENGE_CONNECTION_RESTARTED);
    cr_expect(is_silent());
    cr_assert_eq(connection_table_find(&table, view(), &all, found, 4), 1);
    cr_expect_eq(found[0], new);
}

/* Only another boot id is another process. */
Test(connection_table, a_new_generation_of_the_same_process_is_a_change) {
    struct link *link = attach("m1");
    members[1].generation++;
    tell_node(&members[1]);
    step(NS_PER_S);
    connection_table_update(&table, view());
    cr_expect_eq(next_event(link), HENGE_CONNECTION_CHANGED);
    cr_expect(is_silent());
}

Test(connection_table, the_connections_of_a_member_that_is_gone_end) {
    void *found[4];
    const struct henge_selection all = {0};
    struct link *link = attach("m1");
    struct link *closed = attach("m1");
    change_tag(&members[1]);
    step(NS_PER_S);
    connection_table_update(&table, view());
    members[1].status = HENGE_DEAD;
    members[1].version++;
    tell_node(&members[1]);
    step(NS_PER_S);
    cr_expect_eq(connection_table_find(&table, view(), &all, found, 4), 0);
    connection_table_update(&table, view());
    connection_table_detach(&table, closed); /* its event must not come any more */
    cr_expect_eq(next_event(link), HENGE_CONNECTION_GONE, "it replaces the event of the change");
    cr_expect(is_silent());
    connection_table_detach(&table, link);
    cr_expect_eq(connection_table_attach(&table, view(), link->slot, link->generation, link),
                 HENGE_NOT_FOUND);
}

Test(connection_table, refuses_what_it_cannot_hold) {
    const struct henge_member member = member_of("m1");
    cr_expect_eq(connection_table_attach(&table, view(), member.slot, member.generation, NULL),
                 HENGE_INVALID);
    cr_expect_eq(connection_table_attach(&table, view(), UINT32_MAX, member.generation, links),
                 HENGE_NOT_FOUND);
    for (size_t i = 0; i < CONNECTIONS; i++) {
        attach("m1");
    }
    cr_expect_eq(connection_table_attach(&table, view(), member.slot, member.generation, links),
                 HENGE_INVALID, "it is there already");
    cr_expect_eq(connection_table_attach(&table, view(), member.slot, member.generation, members),
                 HENGE_FULL);
    connection_table_detach(&table, &links[7]);
    connection_table_detach(&table, &links[7]);
    cr_expect_eq(connection_table_attach(&table, view(), member.slot, member.generation, members),
                 HENGE_OK);
}
