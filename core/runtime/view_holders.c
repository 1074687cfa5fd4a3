/* core/runtime/view_holders.c - see view_holders.h. */
#include "core/runtime/view_holders.h"
#include <string.h>

const char *reader_name(const struct henge_reader *reader, char name_out[READER_NAME_BYTES]) {
    uint64_t words[4];
    for (int index = 0; index < 4; index++) {
        words[index] = atomic_load_explicit(&reader->name_words[index], memory_order_relaxed);
    }
    memcpy(name_out, words, sizeof(words));
    return name_out;
}

/* Acquire: pairs with reader_bind. */
struct henge_reader *node_next_reader(const struct henge_node *node, uint32_t *index) {
    const struct henge_runtime *runtime = node->runtime;
    while (*index < runtime->config.readers_max) {
        struct henge_reader *reader = &runtime->readers[(*index)++];
        if (atomic_load_explicit(&reader->node, memory_order_acquire) == node) {
            return reader;
        }
    }
    return NULL;
}

const struct henge_reader *node_next_holder(const struct henge_node *node, uintptr_t view,
                                            uint32_t *index) {
    const struct henge_reader *reader = node_next_reader(node, index);
    while (reader != NULL && (uintptr_t)epoch_reader_root(epoch_of(reader)) != view) {
        reader = node_next_reader(node, index);
    }
    return reader;
}

const struct henge_reader *node_reader_inside(const struct henge_node *node) {
    uint32_t index = 0;
    const struct henge_reader *reader = node_next_reader(node, &index);
    while (reader != NULL && !epoch_reader_is_inside(epoch_of(reader))) {
        reader = node_next_reader(node, &index);
    }
    return reader;
}

/* Acquire: pairs with henge_view_unpin, so that thread's reads have completed. */
static bool is_pinned(const struct henge_view *view) {
    return view != NULL && atomic_load_explicit(&view->pins, memory_order_acquire) > 0;
}

bool node_is_held(const struct henge_node *node) {
    const struct gossip_node *gossip = node->gossip;
    if (node_reader_inside(node) != NULL) {
        return true;
    }
    bool is_held = gossip != NULL && is_pinned(view_set_current(&gossip->views));
    for (uint32_t i = 0; gossip != NULL && i < gossip->views.retired_count; i++) {
        is_held |= is_pinned(gossip->views.retired[i]);
    }
    return is_held;
}
