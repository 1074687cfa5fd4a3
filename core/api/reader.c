/* core/api/reader.c - reader handles: registration, and the wait-free read-side critical
 * section. */
#include "base/log.h"
#include "core/runtime/view_holders.h"
#include "core/api/node_internal.h"
#include "core/runtime/registry.h"
#include <stddef.h>
#include <stdio.h>
#include <string.h>

static void name_store(struct henge_reader *reader, const char *name) {
    uint64_t words[4] = {0};
    if (name != NULL) {
        size_t bytes = strlen(name);
        memcpy(words, name, bytes < sizeof(words) - 1 ? bytes : sizeof(words) - 1);
    }
    for (int index = 0; index < 4; index++) {
        atomic_store_explicit(&reader->name_words[index], words[index], memory_order_relaxed);
    }
}

/* Acquire: pairs with the release in reader_release, as for a lock: the previous owner is done. */
static struct henge_reader *reader_take(struct henge_runtime *runtime) {
    for (uint32_t index = 0; index < runtime->config.readers_max; index++) {
        struct henge_reader *reader = &runtime->readers[index];
        if (atomic_exchange_explicit(&reader->in_use, 1, memory_order_acquire) == 0) {
            return reader;
        }
    }
    return NULL;
}

static_assert(offsetof(struct epoch_reader, announced) ==
                      offsetof(struct henge_inline_section, epoch) &&
                  offsetof(struct epoch_reader, root) ==
                      offsetof(struct henge_inline_section, view),
              "henge/inline.h writes them there");

/* Sets up the fields for henge/inline.h. With layout 0, the inline code calls henge_reader_begin,
 * which issues the fence. */
static void header_init(struct henge_reader *reader) {
    struct epoch_reader *epoch = epoch_of(reader);
    reader->header.layout = epoch->needs_fence ? 0 : HENGE_INLINE_READER_LAYOUT;
    reader->header.announced = (struct henge_inline_section *)(void *)epoch;
    reader->header.epoch = (const uint64_t *)epoch->epoch;
    reader->header.view =
        (const struct henge_view *const *)(const void *)&reader->gossip->views.current;
}

/* Returns false if the node is being destroyed, in which case its gossip half must not be
 * accessed. */
static bool reader_bind(struct henge_reader *reader, struct henge_node *node) {
    registry_lock();
    const bool is_bound = !node_is_closing(node);
    if (is_bound) {
        reader->gossip = node->gossip;
        header_init(reader);
        /* Release: pairs with node_next_reader, which then sees the other fields too. */
        atomic_store_explicit(&reader->node, node, memory_order_release);
    }
    registry_unlock();
    return is_bound;
}

/* Requires the registry's lock, unless the reader is not bound to a node yet. */
static void reader_release(struct henge_reader *reader) {
    atomic_store_explicit(&reader->node, NULL, memory_order_relaxed);
    epoch_reader_destroy(epoch_of(reader));
    atomic_store_explicit(&reader->in_use, 0, memory_order_release);
}

/* A node starts building views when it gets its first reader. */
static enum henge_status reader_create(struct henge_node *node, const char *name,
                                       struct henge_reader **reader_out) {
    /* Acquire: pairs with read_begin (gossip_control.c), so that the first view is visible. */
    if (!atomic_load_explicit(&node->is_read, memory_order_acquire)) {
        struct control control = {.kind = CONTROL_READ};
        enum henge_status status = node_control(node, &control);
        if (status != HENGE_OK) {
            return status;
        }
    }
    struct henge_reader *reader = reader_take(node->runtime);
    if (reader == NULL) {
        return HENGE_FULL;
    }
    struct epoch_reader *epoch = epoch_reader_create(node->runtime->epochs);
    if (epoch == NULL) {
        atomic_store_explicit(&reader->in_use, 0, memory_order_release);
        return HENGE_NO_MEMORY;
    }
    atomic_store_explicit(&reader->epoch, epoch, memory_order_relaxed);
    name_store(reader, name);
    if (!reader_bind(reader, node)) {
        reader_release(reader);
        return HENGE_STOPPED;
    }
    *reader_out = reader;
    return HENGE_OK;
}

enum henge_status henge_reader_create(struct henge_node *node, const char *name,
                                      struct henge_reader **reader_out) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    enum henge_status status = reader_create(node, name, reader_out);
    node_exit(node);
    return status;
}

void henge_reader_destroy(struct henge_reader *reader) {
    struct henge_runtime *runtime = runtime_enter_by_reader(reader);
    if (runtime == NULL) {
        return; /* it was freed with its runtime */
    }
    if (atomic_load_explicit(&reader->in_use, memory_order_relaxed) == 0) {
        fatal_misuse("henge_reader_destroy: the reader has already been destroyed");
    }
    registry_lock();
    reader_release(reader);
    registry_unlock();
    runtime_exit(runtime);
}

static const epoch_source *source_of(const struct henge_reader *reader) {
    return (const epoch_source *)reader->header.view;
}

/* Not inlined, so that the common case needs no stack frame. */
__attribute__((noinline)) static void begin_general(struct henge_reader *reader,
                                                    const struct henge_view **view_out) {
    *view_out = epoch_begin_root(epoch_of(reader), source_of(reader));
}

void henge_reader_begin(struct henge_reader *reader, const struct henge_view **view_out) {
    const void *view;
    if (__builtin_expect(epoch_try_begin_root(epoch_of(reader), source_of(reader), &view), 1)) {
        *view_out = view;
    } else {
        begin_general(reader, view_out);
    }
}

void henge_reader_end(struct henge_reader *reader) {
    epoch_end(epoch_of(reader));
}

void node_holder_describe(const struct henge_node *node, char *text, size_t capacity) {
    char name[READER_NAME_BYTES];
    const struct henge_reader *reader = node_reader_inside(node);
    if (reader != NULL) {
        snprintf(text, capacity, "reader '%s' is inside a section (call henge_reader_end)",
                 reader_name(reader, name));
    } else {
        snprintf(text, capacity, "a view is pinned (call henge_view_unpin)");
    }
}

/* Disables a leftover reader and returns true, unless it is in a critical section or belongs to
 * another node by now. */
static bool reader_disable(struct henge_reader *reader, const struct henge_node *node,
                           char name_out[READER_NAME_BYTES]) {
    registry_lock();
    const bool is_disabled = atomic_load_explicit(&reader->node, memory_order_relaxed) == node &&
                             epoch_reader_disable(epoch_of(reader));
    if (is_disabled) {
        atomic_store_explicit(&reader->node, NULL, memory_order_relaxed);
        (void)reader_name(reader, name_out);
    }
    registry_unlock();
    return is_disabled;
}

void node_readers_disable(struct henge_node *node) {
    uint32_t index = 0;
    char name[READER_NAME_BYTES];
    for (struct henge_reader *reader = node_next_reader(node, &index); reader != NULL;
         reader = node_next_reader(node, &index)) {
        if (reader_disable(reader, node, name)) {
            log_write(&node->runtime->log, HENGE_LOG_ERROR,
                      "%s: reader '%s' was not destroyed; call henge_reader_destroy before "
                      "henge_node_destroy",
                      node->config.name, name);
        }
    }
}
