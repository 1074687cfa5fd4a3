/* services/connections/connection_table.c - see connection_table.h. */
#include "services/connections/connection_table.h"
#include "base/assert.h"
#include "services/connections/selection.h"
#include <string.h>

struct connection_entry {
    struct list_link link;       /* in `connected` or `unused` */
    struct list_link event_link; /* in `events` */
    void *context;
    uint64_t generation;
    uint64_t name_hash;
    uint64_t record_digest; /* of the record reported by the last event */
    uint8_t boot_id[RECORD_BOOT_BYTES];
    uint32_t slot;
    enum henge_connection_event_type event;
};

bool connection_table_init(struct connection_table *table, struct memory *memory,
                           uint32_t connections_max) {
    *table = (struct connection_table){.memory = memory, .connections_max = connections_max};
    list_init(&table->unused);
    list_init(&table->connected);
    list_init(&table->events);
    table->connections = memory_alloc_array(memory, connections_max,
                                            sizeof(struct connection_entry), HENGE_MEMORY_CORE);
    if (table->connections == NULL ||
        !map_init(&table->by_context, memory, connections_max, HENGE_MEMORY_CORE)) {
        connection_table_deinit(table);
        return false;
    }
    for (uint32_t i = 0; i < connections_max; i++) {
        list_init(&table->connections[i].event_link);
        list_insert_last(&table->unused, &table->connections[i].link);
    }
    return true;
}

void connection_table_deinit(struct connection_table *table) {
    map_deinit(&table->by_context);
    memory_release(table->memory, table->connections,
                   table->connections_max * sizeof(struct connection_entry), HENGE_MEMORY_CORE);
    *table = (struct connection_table){0};
}

/* Returns the member in this slot if it is ALIVE or SUSPECT, and NULL otherwise. */
static const struct view_member *live_member(const struct henge_view *view, uint32_t slot) {
    if (slot >= view->slots || view->index_by_slot[slot] == 0) {
        return NULL;
    }
    const struct view_member *member = view_member_at(view, view->index_by_slot[slot] - 1U);
    return member->status == HENGE_ALIVE || member->status == HENGE_SUSPECT ? member : NULL;
}

/* A process keeps its boot ID when it gets a new generation, for example by leaving and rejoining.
 * Its connections remain valid. */
static bool is_same_process(const struct connection_entry *connection,
                            const struct view_member *member) {
    return memcmp(connection->boot_id, record_boot_id(member->record), RECORD_BOOT_BYTES) == 0;
}

enum henge_status connection_table_attach(struct connection_table *table,
                                          const struct henge_view *view, uint32_t slot,
                                          uint64_t generation, void *context) {
    const struct view_member *member = live_member(view, slot);
    const uint64_t key = (uintptr_t)context;
    if (context == NULL || map_find(&table->by_context, key) != NULL) {
        return HENGE_INVALID;
    }
    if (member == NULL || member->record->held_generation != generation) {
        return HENGE_NOT_FOUND;
    }
    if (list_is_empty(&table->unused)) {
        return HENGE_FULL;
    }
    struct connection_entry *connection =
        LIST_ITEM(table->unused.next, struct connection_entry, link);
    const bool is_added =
        map_set(&table->by_context, key, (uint32_t)(connection - table->connections));
    ASSERT(is_added); /* the map is sized for all connections */
    connection->context = context;
    connection->slot = slot;
    connection->generation = generation;
    connection->name_hash = member->record->name_hash;
    connection->record_digest = member->record->digest;
    memcpy(connection->boot_id, record_boot_id(member->record), RECORD_BOOT_BYTES);
    list_remove(&connection->link);
    list_insert_last(&table->connected, &connection->link);
    return HENGE_OK;
}

/* Removes the connection and its pending event from the table. */
static void forget(struct connection_table *table, struct connection_entry *connection) {
    (void)map_remove(&table->by_context, (uintptr_t)connection->context);
    list_remove(&connection->event_link);
    list_remove(&connection->link);
    list_insert_last(&table->unused, &connection->link);
}

void connection_table_detach(struct connection_table *table, void *context) {
    const uint32_t *index = map_find(&table->by_context, (uintptr_t)context);
    if (index != NULL) {
        forget(table, &table->connections[*index]);
    }
}

size_t connection_table_find(const struct connection_table *table, const struct henge_view *view,
                             const struct henge_selection *selection, void **contexts_out,
                             size_t capacity) {
    size_t count = 0;
    for (const struct list_link *link = table->connected.next; link != &table->connected;
         link = link->next) {
        const struct connection_entry *connection =
            LIST_ITEM(link, const struct connection_entry, link);
        const struct view_member *member = live_member(view, connection->slot);
        if (member != NULL && is_same_process(connection, member) &&
            selection_matches(selection, member->record)) {
            if (count < capacity) {
                contexts_out[count] = connection->context;
            }
            count++;
        }
    }
    return count;
}

/* Replaces any pending event, so the application sees only the latest. */
static void queue_event(struct connection_table *table, struct connection_entry *connection,
                        enum henge_connection_event_type event) {
    connection->event = event;
    if (event != HENGE_CONNECTION_CHANGED) {
        list_remove(&connection->link);
    }
    if (list_is_empty(&connection->event_link)) {
        list_insert_last(&table->events, &connection->event_link);
    }
}

static void compare(struct connection_table *table, struct connection_entry *connection,
                    const struct view_member *member) {
    if (member == NULL || member->record->name_hash != connection->name_hash) {
        queue_event(table, connection, HENGE_CONNECTION_GONE);
        return;
    }
    connection->generation = member->record->held_generation;
    if (!is_same_process(connection, member)) {
        queue_event(table, connection, HENGE_CONNECTION_RESTARTED);
    } else if (member->record->digest != connection->record_digest) {
        connection->record_digest = member->record->digest;
        queue_event(table, connection, HENGE_CONNECTION_CHANGED);
    }
}

void connection_table_update(struct connection_table *table, const struct henge_view *view) {
    if (view->number == table->view_number) {
        return;
    }
    table->view_number = view->number;
    struct list_link *next;
    for (struct list_link *link = table->connected.next; link != &table->connected; link = next) {
        struct connection_entry *connection = LIST_ITEM(link, struct connection_entry, link);
        next = link->next; /* the connection may leave the list */
        compare(table, connection, live_member(view, connection->slot));
    }
}

enum henge_status connection_table_next(struct connection_table *table,
                                        struct henge_connection_event *event_out) {
    if (list_is_empty(&table->events)) {
        return HENGE_EMPTY;
    }
    struct connection_entry *connection =
        LIST_ITEM(table->events.next, struct connection_entry, event_link);
    *event_out = (struct henge_connection_event){.type = connection->event,
                                                 .slot = connection->slot,
                                                 .generation = connection->generation,
                                                 .context = connection->context};
    list_remove(&connection->event_link);
    if (connection->event != HENGE_CONNECTION_CHANGED) {
        forget(table, connection);
    }
    return HENGE_OK;
}
