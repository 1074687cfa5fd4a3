/* base/epoch.h - defers freeing an object until no reader can still be using it.
 *
 * This is epoch-based reclamation (Fraser, Practical lock-freedom, 2004). A reader accesses objects
 * only within a read-side critical section, or "section" for short:
 *
 *     reader: epoch_begin(); load the pointer; use the object; epoch_end();
 *     writer: replace the pointer; epoch_retire(old object); periodically epoch_poll();
 *
 * Invariant: an object is released only after every section that was open when it was retired has
 * ended. Readers are wait-free, and the writer never waits for a reader. Each reader thread has a
 * dedicated record. There is a single writer thread, and one domain per runtime. */
#ifndef BASE_EPOCH_H
#define BASE_EPOCH_H

#include "base/assert.h"
#include "base/memory.h"
#include "base/sanitizer.h"
#include <stdalign.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct epoch_domain;

enum {
    EPOCH_LINE_BYTES = 128,
    EPOCH_OUTSIDE = 0 /* announced outside sections; epochs start at 1 */
};
/* Announced by a reader that must not enter any more sections. */
#define EPOCH_DISABLED UINT64_MAX

/* Exposed only for the two inline functions below. Otherwise private to epoch.c. */
struct epoch_reader {
    /* EPOCH_OUTSIDE, or the epoch of the open section. Written by the owner, read by the writer. */
    alignas(EPOCH_LINE_BYTES) _Atomic uint64_t announced;
    const _Atomic uint64_t *epoch; /* the domain's */
    bool needs_fence;              /* membarrier is unavailable, so epoch_begin needs a fence */
    struct epoch_domain *domain;
    _Atomic uint32_t state; /* enum slot_state */
};

/* Embedded in every object that can be retired. */
struct epoch_entry {
    struct epoch_entry *next;
    uint64_t epoch; /* when it was retired */
    void (*release)(struct epoch_entry *entry);
};

struct epoch_domain *epoch_domain_create(struct memory *memory, uint32_t readers_max);
/* Releases all retired objects. No reader may be inside a section. */
void epoch_domain_destroy(struct epoch_domain *domain);

/* For tests: behave as if membarrier were unavailable. Call before the first section. */
void epoch_domain_fence(struct epoch_domain *domain);

/* Returns NULL if readers_max readers exist. Any thread; not wait-free. */
struct epoch_reader *epoch_reader_create(struct epoch_domain *domain);
void epoch_reader_destroy(struct epoch_reader *reader);
/* Makes the process abort if the reader enters another section, because the objects are about to be
 * freed. Returns false, without disabling it, if the reader is inside a section. Any thread. */
bool epoch_reader_disable(struct epoch_reader *reader);
/* Any thread. The acquire pairs with the release in epoch_end, so if this returns false, all
 * effects of the last section are visible. */
bool epoch_reader_is_inside(const struct epoch_reader *reader);

/* Enters a section. Only the reader's owner may call it, and sections do not nest. Wait-free.
 *
 * The acquire load pairs with the release in epoch_retire, so a reader that announces an epoch also
 * sees every pointer that was replaced before that epoch started. The epoch may be stale by the
 * time it is announced, which only delays reclamation.
 *
 * The release store pairs with the acquire in oldest_announced, so a writer that reads this value
 * also sees that the previous section has ended. */
static inline void epoch_begin(struct epoch_reader *reader) {
    ASSERT(atomic_load_explicit(&reader->announced, memory_order_relaxed) == EPOCH_OUTSIDE &&
           "henge_reader_begin: called inside a section, or after henge_node_destroy");
    const uint64_t epoch = atomic_load_explicit(reader->epoch, memory_order_acquire);
    atomic_store_explicit(&reader->announced, epoch, memory_order_release);
    if (reader->needs_fence) {
        SANITIZER_FENCE();
    } else {
        atomic_signal_fence(memory_order_seq_cst);
    }
}

/* Leaves the section. Only the reader's owner may call it. Wait-free. The release pairs with the
 * acquire in oldest_announced, so all loads in the section complete before the writer sees its
 * end. */
static inline void epoch_end(struct epoch_reader *reader) {
    ASSERT(atomic_load_explicit(&reader->announced, memory_order_relaxed) != EPOCH_OUTSIDE &&
           "henge_reader_end: called without henge_reader_begin");
    atomic_store_explicit(&reader->announced, EPOCH_OUTSIDE, memory_order_release);
}

/* Writer only. The object must already be unreachable from new sections. A later epoch_poll calls
 * `release`. Wait-free. */
void epoch_retire(struct epoch_domain *domain, struct epoch_entry *entry,
                  void (*release)(struct epoch_entry *entry));
/* Writer only. Releases the objects that no reader can still use, and returns the number that
 * remain. It makes one pass over the readers and never waits. */
uint32_t epoch_poll(struct epoch_domain *domain);
/* Writer only. The number of objects that are retired but not yet released. */
uint32_t epoch_pending(const struct epoch_domain *domain);

#endif
