/* tests/oracle/sessions/links.c - checks henge/connections.h with a table that is polled rarely, so
 * that several changes, and attachments in newer views, fall between two polls. */
#include "tests/oracle/sessions/oracle.h"
#include <stdlib.h>

enum { NO_EVENT = -1 };

void links_create(struct links *links, struct cluster *cluster) {
    const struct henge_connections_options options = {.size_bytes = sizeof(options),
                                                      .connections_max = NAMES};
    *links = (struct links){.cluster = cluster};
    if (henge_connections_create(cluster->machines[0].node, &options, &links->connections) !=
        HENGE_OK) {
        abort();
    }
}

static void attach_all(struct links *links, const struct henge_view *view) {
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        struct link *link = &links->all[cluster_index_of(member.name)];
        if (!link->is_attached) {
            const enum henge_status status =
                henge_connections_attach(links->connections, member.slot, member.generation, link);
            *link =
                (struct link){status == HENGE_OK, member.slot, member.weight, member.generation};
            check(status == (member.status <= HENGE_SUSPECT ? HENGE_OK : HENGE_NOT_FOUND),
                  "connections: attach returned %s", henge_status_text(status));
        }
    }
}

/* Metadata, ring state and address can also cause CHANGED, so that event is always allowed for a
 * live member. A generation can rise without a restart, so RESTARTED is optional. */
static void check_link(struct links *links, const struct henge_view *view, int index, int event) {
    struct link *link = &links->all[index];
    struct henge_member member;
    if (henge_members_by_slot(view, link->slot, &member) != HENGE_OK ||
        cluster_index_of(member.name) != index || member.status > HENGE_SUSPECT) {
        check(event == HENGE_CONNECTION_GONE, "connections: n%d is gone, event %d", index, event);
    } else {
        const bool is_same = member.generation == link->generation;
        check(event != HENGE_CONNECTION_GONE && (!is_same || event != HENGE_CONNECTION_RESTARTED),
              "connections: n%d is alive, event %d", index, event);
        check(event != NO_EVENT || (is_same && member.weight == link->weight),
              "connections: n%d has changed without an event", index);
        link->generation = member.generation;
        link->weight = member.weight;
    }
    link->is_attached = event == NO_EVENT || event == HENGE_CONNECTION_CHANGED;
}

static void poll_and_check(struct links *links, const struct henge_view *view) {
    struct henge_connection_event event;
    struct henge_selection all;
    int events[NAMES];
    size_t attached = 0;
    uint64_t next_ns;
    for (int i = 0; i < NAMES; i++) {
        events[i] = NO_EVENT;
    }
    check(henge_connections_poll(links->connections, now_ns, &next_ns) == HENGE_OK,
          "connections: poll failed");
    while (henge_connections_next(links->connections, &event) == HENGE_OK) {
        const ptrdiff_t index = (struct link *)event.context - links->all;
        check(links->all[index].is_attached && events[index] == NO_EVENT,
              "connections: a repeated event");
        events[index] = (int)event.type;
    }
    for (int i = 0; i < NAMES; i++) {
        if (links->all[i].is_attached) {
            check_link(links, view, i, events[i]);
        }
        attached += links->all[i].is_attached;
    }
    check(henge_selection_parse("", &all, NULL, 0) == HENGE_OK &&
              henge_connections_find(links->connections, &all, NULL, 0) == attached,
          "connections: find does not return all %zu connections", attached);
}

uint64_t links_members_digest(const struct links *links) {
    const struct henge_view *view;
    struct henge_member member;
    uint64_t digest = 0;
    henge_reader_begin(links->cluster->reader, &view);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        const uint64_t state[] = {member.slot, member.generation, member.version, member.status};
        digest += henge_ring_hash(state, sizeof(state));
    }
    henge_reader_end(links->cluster->reader);
    return digest;
}

void links_act(struct links *links) {
    const struct henge_view *view;
    henge_reader_begin(links->cluster->reader, &view);
    if (draw(3) > 0) {
        attach_all(links, view);
    } else {
        poll_and_check(links, view);
    }
    henge_reader_end(links->cluster->reader);
}
