/* core/node/views/view_endpoints.c - see view_endpoints.h. */
#include "core/node/views/view_endpoints.h"
#include "base/min_max.h"
#include "core/node/views/view_locate.h"
#include "ring/ring_internal.h"
#include <string.h>

static size_t table_bytes(uint32_t slots) {
    return sizeof(struct endpoint_table) + ((size_t)slots + 1) * sizeof(struct endpoint_entry);
}

/* No entry may straddle two cache lines. An aligned allocation would be slower, because glibc does
 * not reuse a freed block for it, so that each table would fault in new pages. */
static struct endpoint_entry *entries_of(struct endpoint_table *table) {
    char *end = (char *)(table + 1);
    return (void *)(end + (0 - (uintptr_t)end) % sizeof(struct endpoint_entry));
}

static void fill_part(struct endpoint_table *table, const struct henge_view *view, uint32_t first) {
    const struct view_member *members = view_member_at(view, first);
    const uint32_t count = min_of(view->count - first, (uint32_t)VIEW_PART_MEMBERS);
    for (uint32_t i = 0; i < count; i++) {
        endpoint_entry_fill(members[i].record, &table->entries[members[i].shown_slot]);
    }
}

/* If the views have the same members, only the parts that they do not share can differ. */
static void fill(struct endpoint_table *table, const struct henge_view *view,
                 const struct henge_view *before) {
    const bool is_update = before != NULL && before->view_slots == view->view_slots &&
                           before->endpoint_table != NULL &&
                           before->endpoint_table->slots == table->slots;
    const size_t bytes = table->slots * sizeof(*table->entries);
    if (is_update) {
        memcpy(table->entries, before->endpoint_table->entries, bytes);
    } else if (view->count < table->slots) {
        memset(table->entries, 0, bytes);
    }
    for (uint32_t first = 0; first < view->count; first += VIEW_PART_MEMBERS) {
        if (!is_update || view_member_at(view, first) != view_member_at(before, first)) {
            fill_part(table, view, first);
        }
    }
}

static bool table_take(struct memory *memory, struct endpoint_table **tables,
                       struct henge_view *view, const struct henge_view *before) {
    /* An installed or managed ring may have owners that the view does not list. */
    const uint32_t slots = max_of(view->slots, view->ring->ring->slots_count);
    uint32_t count = 0;
    for (struct endpoint_table *table = *tables; table != NULL; table = table->next, count++) {
        if (table->digest == view->endpoints_digest && table->slots >= slots) {
            table->references++;
            view->endpoint_table = table;
            return true;
        }
    }
    if (count == ENDPOINT_TABLES_MAX) {
        return true;
    }
    struct endpoint_table *table = memory_alloc(memory, table_bytes(slots), HENGE_MEMORY_MEMBER);
    if (table == NULL) {
        return false;
    }
    *table = (struct endpoint_table){.next = *tables,
                                     .digest = view->endpoints_digest,
                                     .slots = slots,
                                     .references = 1,
                                     .entries = entries_of(table)};
    fill(table, view, before);
    *tables = view->endpoint_table = table;
    return true;
}

bool view_endpoints_attach(struct memory *memory, struct endpoint_table **tables,
                           struct henge_view *view, const struct henge_view *before,
                           const struct record *caller) {
    if (!table_take(memory, tables, view, before)) {
        return false;
    }
    const bool has_zone = caller != NULL && caller->zone_bytes > 0;
    view_locate_init(view, view->endpoint_table != NULL ? view->endpoint_table->entries : NULL,
                     has_zone ? caller->zone_number : ENDPOINT_NO_ZONE);
    return true;
}

void view_endpoints_detach(struct memory *memory, struct endpoint_table **tables,
                           struct henge_view *view) {
    struct endpoint_table *table = view->endpoint_table;
    view->endpoint_table = NULL;
    if (table == NULL || --table->references > 0) {
        return;
    }
    while (*tables != table) {
        tables = &(*tables)->next;
    }
    *tables = table->next;
    memory_release(memory, table, table_bytes(table->slots), HENGE_MEMORY_MEMBER);
}
