/* base/epoch.h - defers freeing an object until no reader can still be using it.
 *
 * A reader accesses objects only within a read-side critical section, or "section" for short. A
 * section protects objects in two ways.
 *
 * The root is the one object that the section starts with, such as a view. A hazard pointer
 * protects it (Michael, Hazard Pointers, IEEE TPDS 2004, section 3), so a stalled reader retains
 * its own root and none of the later ones:
 *
 *     reader: root = epoch_begin_root(); use it; epoch_end();
 *     writer: replace the pointer; epoch_retire_root(old root); periodically epoch_poll();
 *
 * Any other object may be loaded at any time during the section. It is released only after every
 * section that was open when it was retired has ended. This is epoch-based reclamation (Fraser,
 * Practical lock-freedom, 2004):
 *
 *     reader: epoch_begin() or epoch_begin_root(); load the pointer; use the object; epoch_end();
 *     writer: replace the pointer; epoch_retire(old object); periodically epoch_poll();
 *
 * Readers are wait-free, and the writer never waits for a reader. Each reader thread has a
 * dedicated record. There is a single writer thread, and one domain per runtime. */
#ifndef BASE_EPOCH_H
#define BASE_EPOCH_H

#include "base/assert.h"
#include "base/memory.h"
#include "base/sanitizer.h"
#include <stdatomic.h>
#include <stdint.h>

struct epoch_domain;

enum {
    EPOCH_LINE_BYTES = 128,
    EPOCH_OUTSIDE = 0 /* announced outside sections; epochs start at 1 */
};
/* Announced by a reader that must not enter any more sections. */
#define EPOCH_DISABLED UINT64_MAX

/* The pointer through which the writer publishes a root. */
typedef void *_Atomic epoch_source;

/* Exposed only for the inline functions below, and henge/inline.h, which mirrors the first two
 * fields. Otherwise private to epoch.c. */
struct epoch_reader {
    /* EPOCH_OUTSIDE, or the epoch of the open section. Written by the owner, read by the writer. */
    alignas(EPOCH_LINE_BYTES) _Atomic uint64_t announced;
    /* The hazard pointer; likewise. It is meaningless outside a section. Until the owner has
     * validated it, it may point to freed memory, so other threads only compare it. */
    const void *_Atomic root;
    const _Atomic uint64_t *epoch; /* the domain's */
    uint64_t needs_fence; /* 1 without membarrier; a word, to test it together with `announced` */
    struct epoch_domain *domain;
    _Atomic uint32_t state; /* enum slot_state */

    /* For epoch_request_root. The owner writes the first two, and the writer the others. */
    _Atomic uint64_t request; /* odd while a request is open; never repeats */
    const epoch_source *_Atomic source;
    _Atomic uint64_t answered; /* the request that `answer` is for */
    const void *_Atomic answer;
};

/* Embedded in every object that can be retired. */
struct epoch_entry {
    struct epoch_entry *next;
    uint64_t epoch;   /* when it was retired; not for roots */
    const void *root; /* the address that readers hold; only for roots */
    bool is_held;     /* the last poll found this root in a section */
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
/* Returns the root of the open section, or NULL. Any thread; only for diagnostics. */
const void *epoch_reader_root(const struct epoch_reader *reader);

/* The reader's half of the asymmetric fence (epoch.c). */
static inline void epoch_reader_fence(const struct epoch_reader *reader) {
    if (reader->needs_fence) {
        SANITIZER_FENCE();
    } else {
        atomic_signal_fence(memory_order_seq_cst);
    }
}

static inline void epoch_assert_outside(const struct epoch_reader *reader) {
    ASSERT(atomic_load_explicit(&reader->announced, memory_order_relaxed) == EPOCH_OUTSIDE &&
           "henge_reader_begin: called inside a section, or after henge_node_destroy");
}

/* The first step of entering a section.
 *
 * The acquire load pairs with the release in epoch_retire, so a reader that announces an epoch also
 * sees every pointer that was replaced before that epoch started. The epoch may be stale by the
 * time it is announced, which only delays reclamation.
 *
 * The release store pairs with the acquire in scan_readers, so a writer that reads this value
 * also sees that the previous section has ended. */
static inline void epoch_announce(struct epoch_reader *reader) {
    const uint64_t epoch = atomic_load_explicit(reader->epoch, memory_order_acquire);
    atomic_store_explicit(&reader->announced, epoch, memory_order_release);
}

/* Enters a section. Only the reader's owner may call it, and sections do not nest. Wait-free. */
static inline void epoch_begin(struct epoch_reader *reader) {
    epoch_assert_outside(reader);
    epoch_announce(reader);
    epoch_reader_fence(reader);
}

/* Enters a section with a hazard pointer that has yet to be validated, and returns it. The release
 * pairs with the acquire in scan_readers, so a writer that reads this pointer also sees that the
 * previous root is no longer in use. */
static inline const void *epoch_announce_root(struct epoch_reader *reader,
                                              const epoch_source *source) {
    epoch_announce(reader);
    const void *expected = atomic_load_explicit(source, memory_order_relaxed);
    atomic_store_explicit(&reader->root, expected, memory_order_release);
    return expected;
}

/* Like epoch_begin, and returns a root that `source` pointed to at some moment during the call. */
const void *epoch_begin_root(struct epoch_reader *reader, const epoch_source *source);
/* Its slow path, exposed for tests: replaces the root of the open section. Wait-free. */
const void *epoch_request_root(struct epoch_reader *reader, const epoch_source *source);

/* The common case of epoch_begin_root. If it returns false, call that function instead. The acquire
 * pairs with the release store that publishes the root, and the release is that of epoch_end. */
static inline bool epoch_try_begin_root(struct epoch_reader *reader, const epoch_source *source,
                                        const void **root_out) {
    const uint64_t announced = atomic_load_explicit(&reader->announced, memory_order_relaxed);
    if (__builtin_expect((announced | reader->needs_fence) != 0, 0)) {
        return false;
    }
    const void *expected = epoch_announce_root(reader, source);
    atomic_signal_fence(memory_order_seq_cst);
    *root_out = atomic_load_explicit(source, memory_order_acquire);
    if (__builtin_expect(*root_out != expected, 0)) {
        atomic_store_explicit(&reader->announced, EPOCH_OUTSIDE, memory_order_release);
        return false;
    }
    return true;
}

/* Leaves the section. Only the reader's owner may call it. Wait-free. The release pairs with the
 * acquire in scan_readers, so all loads in the section complete before the writer sees its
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
/* The same for a root, which contains `entry`. */
void epoch_retire_root(struct epoch_domain *domain, const void *root, struct epoch_entry *entry,
                       void (*release)(struct epoch_entry *entry));
/* Writer only. Releases the objects that no reader can still use, and returns the number that
 * remain. It never waits. */
uint32_t epoch_poll(struct epoch_domain *domain);
/* Writer only. The number of objects that are retired but not yet released. */
uint32_t epoch_pending(const struct epoch_domain *domain);

#endif
