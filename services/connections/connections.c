/* services/connections/connections.c - a node's connection table: see henge/connections.h. */
#include "base/caller_struct.h"
#include "base/clock.h"
#include "core/service/service.h"
#include "services/connections/connection_table.h"
#include "henge/events.h"
#include "henge/reader.h"

enum { CONNECTIONS_DEFAULT = 4096, EVENTS_KEPT = 256 };

/* An event normally follows the view that shows the change, but it can come first during heavy
 * churn or while the application holds too many views. The view is therefore rechecked at this
 * interval. */
#define RECHECK_NS (1 * NS_PER_S)

static const uint32_t events_mask = 1u << HENGE_MEMBER_UPDATED | 1u << HENGE_MEMBER_LEFT |
                                    1u << HENGE_MEMBER_FAILED | 1u << HENGE_MEMBER_EVICTED;

struct henge_connections {
    struct memory memory; /* separate, because the runtime may be destroyed first */
    struct connection_table table;
    struct henge_reader *reader;
    struct henge_events *events; /* used only as wake-ups; changes are read from the view */
};

static struct henge_connections *allocate(struct henge_node *node, uint32_t capacity) {
    struct memory first;
    memory_init(&first, &node_env(node)->memory->allocator);
    struct henge_connections *connections =
        memory_alloc_zeroed(&first, sizeof(*connections), HENGE_MEMORY_CORE);
    if (connections == NULL) {
        return NULL;
    }
    memory_init(&connections->memory, &first.allocator);
    if (!connection_table_init(&connections->table, &connections->memory, capacity)) {
        henge_connections_destroy(connections);
        return NULL;
    }
    return connections;
}

/* The caller has entered the node. */
static enum henge_status create(struct henge_node *node, uint32_t capacity,
                                struct henge_connections **connections_out) {
    struct henge_connections *connections = allocate(node, capacity);
    if (connections == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = henge_reader_create(node, "connections", &connections->reader);
    if (status == HENGE_OK) {
        status = henge_events_subscribe(node, events_mask, EVENTS_KEPT, &connections->events);
    }
    if (status == HENGE_OK) {
        *connections_out = connections;
    } else {
        henge_connections_destroy(connections);
    }
    return status;
}

enum henge_status henge_connections_create(struct henge_node *node,
                                           const struct henge_connections_options *options,
                                           struct henge_connections **connections_out) {
    struct henge_connections_options own = {0};
    const size_t first_bytes =
        CALLER_STRUCT_FIRST_BYTES(struct henge_connections_options, connections_max);
    if (!caller_struct_read(&own, sizeof(own), first_bytes, options) ||
        own.connections_max > HENGE_CONNECTIONS_MAX) {
        return HENGE_INVALID;
    }
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    const uint32_t capacity = own.connections_max != 0 ? own.connections_max : CONNECTIONS_DEFAULT;
    const enum henge_status status = create(node, capacity, connections_out);
    node_exit(node);
    return status;
}

void henge_connections_destroy(struct henge_connections *connections) {
    struct memory last;
    if (connections->events != NULL) {
        henge_events_unsubscribe(connections->events);
    }
    if (connections->reader != NULL) {
        henge_reader_destroy(connections->reader);
    }
    connection_table_deinit(&connections->table);
    memory_init(&last, &connections->memory.allocator);
    memory_release(&last, connections, sizeof(*connections), HENGE_MEMORY_CORE);
}

enum henge_status henge_connections_attach(struct henge_connections *connections, uint32_t slot,
                                           uint64_t generation, void *context) {
    const struct henge_view *view;
    henge_reader_begin(connections->reader, &view);
    const enum henge_status status =
        connection_table_attach(&connections->table, view, slot, generation, context);
    henge_reader_end(connections->reader);
    return status;
}

void henge_connections_detach(struct henge_connections *connections, void *context) {
    connection_table_detach(&connections->table, context);
}

size_t henge_connections_find(struct henge_connections *connections,
                              const struct henge_selection *selection, void **contexts_out,
                              size_t capacity) {
    const struct henge_view *view;
    henge_reader_begin(connections->reader, &view);
    const size_t count =
        connection_table_find(&connections->table, view, selection, contexts_out, capacity);
    henge_reader_end(connections->reader);
    return count;
}

int henge_connections_fd(const struct henge_connections *connections) {
    return henge_events_fd(connections->events);
}

enum henge_status henge_connections_poll(struct henge_connections *connections, uint64_t now_ns,
                                         uint64_t *next_ns_out) {
    const struct henge_view *view;
    struct henge_event event;
    enum henge_status status;
    do {
        status = henge_events_next(connections->events, &event);
    } while (status == HENGE_OK);
    if (status == HENGE_STOPPED) {
        return HENGE_STOPPED;
    }
    henge_reader_begin(connections->reader, &view);
    connection_table_update(&connections->table, view);
    henge_reader_end(connections->reader);
    *next_ns_out = now_ns + RECHECK_NS;
    return HENGE_OK;
}

enum henge_status henge_connections_next(struct henge_connections *connections,
                                         struct henge_connection_event *event_out) {
    return connection_table_next(&connections->table, event_out);
}
