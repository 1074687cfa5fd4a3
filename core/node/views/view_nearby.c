/* core/node/views/view_nearby.c - see view_nearby.h. */
#include "core/node/views/view_nearby.h"
#include "core/node/views/view_locate.h"
#include "ring/nearby_table.h"

static bool wants_table(const struct henge_view *view) {
    return atomic_load_explicit(&view->endpoints.wants_nearby_table, memory_order_relaxed);
}

void view_nearby_inherit(struct henge_view *view, const struct henge_view *before) {
    atomic_store_explicit(&view->endpoints.wants_nearby_table,
                          before != NULL && wants_table(before), memory_order_relaxed);
}

/* Returns NULL if out of memory. */
static struct shared_nearby_table *find_or_add(struct memory *memory,
                                               struct shared_nearby_table **tables,
                                               const struct endpoint_lookup *lookup) {
    const uint64_t digest = nearby_table_digest(lookup);
    for (struct shared_nearby_table *shared = *tables; shared != NULL; shared = shared->next) {
        if (shared->digest == digest) {
            return shared;
        }
    }
    struct shared_nearby_table *shared = memory_alloc(memory, sizeof(*shared), HENGE_MEMORY_RING);
    struct nearby_table *table = shared != NULL ? nearby_table_build(memory, lookup) : NULL;
    if (table == NULL) {
        memory_release(memory, shared, sizeof(*shared), HENGE_MEMORY_RING);
        return NULL;
    }
    *shared = (struct shared_nearby_table){.next = *tables, .table = table, .digest = digest};
    return *tables = shared;
}

void view_nearby_update(struct memory *memory, struct shared_nearby_table **tables,
                        struct henge_view *view) {
    if (!wants_table(view) || view->has_sought_nearby_table ||
        !view_can_use_nearby_table(&view->endpoints)) {
        return;
    }
    view->has_sought_nearby_table = true;
    struct shared_nearby_table *shared = find_or_add(memory, tables, &view->endpoints);
    if (shared != NULL) {
        shared->references++;
        view->nearby_table = shared;
        /* Release: pairs with the acquire in nearby_table_of (ring/kernel_nearby.h). */
        atomic_store_explicit(&view->endpoints.nearby_table, shared->table, memory_order_release);
    }
}

void view_nearby_detach(struct memory *memory, struct shared_nearby_table **tables,
                        struct henge_view *view) {
    struct shared_nearby_table *shared = view->nearby_table;
    view->nearby_table = NULL;
    atomic_store_explicit(&view->endpoints.nearby_table, NULL, memory_order_relaxed);
    if (shared == NULL || --shared->references > 0) {
        return;
    }
    while (*tables != shared) {
        tables = &(*tables)->next;
    }
    *tables = shared->next;
    nearby_table_destroy(memory, shared->table);
    memory_release(memory, shared, sizeof(*shared), HENGE_MEMORY_RING);
}
