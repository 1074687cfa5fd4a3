/* services/connections/connection_table.h - maps the application's connections to members, and
 * tracks what happens to those members. A sans-I/O state machine over views; connections.c connects
 * it to a node.
 *
 * A connection stays in `connected` until its member is gone or has restarted. After that it is
 * only in `events`, until its final event is dequeued. A table is owned by one thread. */
#ifndef SERVICES_CONNECTIONS_CONNECTION_TABLE_H
#define SERVICES_CONNECTIONS_CONNECTION_TABLE_H

#include "base/list.h"
#include "base/map.h"
#include "core/node/views/view.h"
#include "henge/connections.h"

struct connection_table {
    struct memory *memory;
    struct connection_entry *connections;
    uint32_t connections_max;
    struct list_link unused;
    struct list_link connected; /* in attachment order */
    struct list_link events;    /* connections with a pending event */
    struct map by_context;      /* index into connections */
    uint64_t view_number;       /* of the last update */
};

/* Returns false if out of memory. */
bool connection_table_init(struct connection_table *table, struct memory *memory,
                           uint32_t connections_max);
void connection_table_deinit(struct connection_table *table);

/* These implement the functions of henge/connections.h against `view`. */
enum henge_status connection_table_attach(struct connection_table *table,
                                          const struct henge_view *view, uint32_t slot,
                                          uint64_t generation, void *context);
void connection_table_detach(struct connection_table *table, void *context);
size_t connection_table_find(const struct connection_table *table, const struct henge_view *view,
                             const struct henge_selection *selection, void **contexts_out,
                             size_t capacity);
/* Queues events for the changes since the last update. */
void connection_table_update(struct connection_table *table, const struct henge_view *view);
enum henge_status connection_table_next(struct connection_table *table,
                                        struct henge_connection_event *event_out);

#endif
