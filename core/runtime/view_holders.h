/* core/runtime/view_holders.h - finds the readers and pins that keep a node's views alive. */
#ifndef CORE_RUNTIME_VIEW_HOLDERS_H
#define CORE_RUNTIME_VIEW_HOLDERS_H

#include "core/runtime/runtime_internal.h"

static inline struct epoch_reader *epoch_of(const struct henge_reader *reader) {
    return atomic_load_explicit(&reader->epoch, memory_order_relaxed);
}

/* Copies the reader's name, and returns name_out. Any thread. */
const char *reader_name(const struct henge_reader *reader, char name_out[READER_NAME_BYTES]);

/* Returns the node's next reader from `index` on, or NULL. Any thread. */
struct henge_reader *node_next_reader(const struct henge_node *node, uint32_t *index);
/* The same, but only for readers whose open section holds the view at this address. */
const struct henge_reader *node_next_holder(const struct henge_node *node, uintptr_t view,
                                            uint32_t *index);
/* Returns a reader of the node that is in a read-side critical section, or NULL. Any thread. */
const struct henge_reader *node_reader_inside(const struct henge_node *node);
/* Returns whether the application still holds a view. Gossip thread, or any thread after that one
 * has exited. */
bool node_is_held(const struct henge_node *node);

#endif
