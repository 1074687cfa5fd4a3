/* base/epoch.c - see epoch.h.
 *
 * The domain has a counter, the epoch. A reader announces the epoch in which its section starts.
 * The writer stamps a retired object with the current epoch and increments the counter. The object
 * can be released once no reader announces that epoch or an older one.
 *
 *     reader: announced = epoch;  (fence);  load the pointer ...       announced = 0
 *     writer: replace the pointer;  epoch++;  (fence);  read what all readers announce;  release
 *
 * Either the writer sees the section, or the section sees the new pointer. That requires a full
 * fence on both sides. Sections are frequent and retirements are rare, so the writer pays for both
 * if the kernel has membarrier(PRIVATE_EXPEDITED). That call makes every running thread of the
 * process execute a full barrier, so readers need only a compiler barrier (asymmetric fences: Dice,
 * Huang and Yang, 2001; liburcu's "memb" flavor). Without membarrier, each reader executes a full
 * fence itself. One barrier covers all objects that were retired before it. */
#include "base/epoch.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/sanitizer.h"
#include <errno.h>
#include <linux/membarrier.h>
#include <stdalign.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { LINE_BYTES = EPOCH_LINE_BYTES, OUTSIDE = EPOCH_OUTSIDE };

enum slot_state { SLOT_FREE = 0, SLOT_USED };

struct epoch_domain {
    _Atomic uint64_t epoch; /* read by all readers, so it has a dedicated cache line */
    alignas(LINE_BYTES) struct memory *memory;
    uint32_t readers_max;
    uint32_t pending;
    struct epoch_entry *oldest, *newest; /* retired, in order */
    bool is_asymmetric;
    bool is_barrier_due;            /* an object has been retired since the last barrier */
    _Atomic uint32_t readers_count; /* records in use or being claimed; at most readers_max */
    alignas(LINE_BYTES) struct epoch_reader readers[];
};

static size_t domain_bytes(uint32_t readers_max) {
    return sizeof(struct epoch_domain) + (size_t)readers_max * sizeof(struct epoch_reader);
}

static bool membarrier(int command) {
    return syscall(SYS_membarrier, command, 0, 0) == 0;
}

struct epoch_domain *epoch_domain_create(struct memory *memory, uint32_t readers_max) {
    struct epoch_domain *domain = memory_alloc_aligned(
        memory, domain_bytes(readers_max), alignof(struct epoch_domain), HENGE_MEMORY_CORE);
    if (domain == NULL) {
        return NULL;
    }
    memset(domain, 0, domain_bytes(readers_max));
    domain->memory = memory;
    domain->readers_max = readers_max;
    domain->is_asymmetric = membarrier(MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED);
    atomic_init(&domain->epoch, 1);
    atomic_init(&domain->readers_count, 0);
    for (uint32_t i = 0; i < readers_max; i++) {
        atomic_init(&domain->readers[i].announced, OUTSIDE);
        atomic_init(&domain->readers[i].state, SLOT_FREE);
        domain->readers[i].needs_fence = !domain->is_asymmetric;
        domain->readers[i].domain = domain;
        domain->readers[i].epoch = &domain->epoch;
    }
    return domain;
}

void epoch_domain_fence(struct epoch_domain *domain) {
    domain->is_asymmetric = false;
    for (uint32_t i = 0; i < domain->readers_max; i++) {
        domain->readers[i].needs_fence = true;
    }
}

bool epoch_reader_is_inside(const struct epoch_reader *reader) {
    const uint64_t announced = atomic_load_explicit(&reader->announced, memory_order_acquire);
    return announced != OUTSIDE && announced != EPOCH_DISABLED;
}

bool epoch_reader_disable(struct epoch_reader *reader) {
    uint64_t announced = OUTSIDE;
    return atomic_compare_exchange_strong_explicit(&reader->announced, &announced, EPOCH_DISABLED,
                                                   memory_order_relaxed, memory_order_relaxed) ||
           announced == EPOCH_DISABLED;
}

/* No reader is inside a section, so a poll releases everything. It is repeated because a release
 * callback may retire more objects. */
void epoch_domain_destroy(struct epoch_domain *domain) {
    if (domain == NULL) {
        return;
    }
    for (uint32_t i = 0; i < domain->readers_max; i++) {
        ASSERT(!epoch_reader_is_inside(&domain->readers[i]));
    }
    domain->is_asymmetric = false; /* there are no readers left to fence */
    while (domain->pending > 0) {
        epoch_poll(domain);
    }
    memory_release(domain->memory, domain, domain_bytes(domain->readers_max), HENGE_MEMORY_CORE);
}

/* The acquire pairs with the release in epoch_reader_destroy, so the new owner sees the record as
 * the previous one left it. */
static bool claim(struct epoch_reader *reader) {
    uint32_t wanted = SLOT_FREE;
    return atomic_load_explicit(&reader->state, memory_order_relaxed) == wanted &&
           atomic_compare_exchange_strong_explicit(&reader->state, &wanted, SLOT_USED,
                                                   memory_order_acquire, memory_order_relaxed);
}

static struct epoch_reader *claim_any(struct epoch_domain *domain) {
    for (uint32_t i = 0; i < domain->readers_max; i++) {
        if (claim(&domain->readers[i])) {
            return &domain->readers[i];
        }
    }
    return NULL;
}

/* Takes a reservation in readers_count, and then claims a free record. This is lock-free: a record
 * is freed before its reservation is, so a free one always exists, and the scan misses it only if
 * another thread claims one concurrently.
 *
 * The acquire pairs with the release on readers_count in epoch_reader_destroy, so a thread that
 * sees the returned reservation also sees the free record. */
struct epoch_reader *epoch_reader_create(struct epoch_domain *domain) {
    uint32_t readers = atomic_load_explicit(&domain->readers_count, memory_order_relaxed);
    do {
        if (readers == domain->readers_max) {
            return NULL;
        }
    } while (!atomic_compare_exchange_weak_explicit(&domain->readers_count, &readers, readers + 1,
                                                    memory_order_acquire, memory_order_relaxed));
    struct epoch_reader *reader = NULL;
    while (reader == NULL) {
        reader = claim_any(domain);
    }
    return reader;
}

void epoch_reader_destroy(struct epoch_reader *reader) {
    if (reader == NULL) {
        return;
    }
    ASSERT(!epoch_reader_is_inside(reader) && "henge_reader_destroy: called inside a section; call "
                                              "henge_reader_end first");
    struct epoch_domain *domain = reader->domain;
    atomic_store_explicit(&reader->announced, OUTSIDE, memory_order_relaxed);
    atomic_store_explicit(&reader->state, SLOT_FREE, memory_order_release);
    atomic_fetch_sub_explicit(&domain->readers_count, 1, memory_order_release);
}

void epoch_retire(struct epoch_domain *domain, struct epoch_entry *entry,
                  void (*release)(struct epoch_entry *entry)) {
    uint64_t epoch = atomic_load_explicit(&domain->epoch, memory_order_relaxed);
    *entry = (struct epoch_entry){.epoch = epoch, .release = release};
    if (domain->newest != NULL) {
        domain->newest->next = entry;
    } else {
        domain->oldest = entry;
    }
    domain->newest = entry;
    domain->pending++;
    domain->is_barrier_due = true;
    /* The release pairs with the acquire in epoch_begin (epoch.h). */
    atomic_store_explicit(&domain->epoch, epoch + 1, memory_order_release);
}

/* Returns the oldest announced epoch, or TIME_NEVER if no reader is inside a section. The acquire
 * pairs with the releases in epoch_begin and epoch_end. */
static uint64_t oldest_announced(const struct epoch_domain *domain) {
    uint64_t oldest = TIME_NEVER;
    for (uint32_t i = 0; i < domain->readers_max; i++) {
        uint64_t announced =
            atomic_load_explicit(&domain->readers[i].announced, memory_order_acquire);
        oldest = announced != OUTSIDE && announced < oldest ? announced : oldest;
    }
    return oldest;
}

/* The writer's full fence, which also replaces the readers' fences if the kernel has membarrier.
 * Returns false if the kernel is temporarily out of memory. */
static bool barrier(struct epoch_domain *domain) {
    if (!domain->is_barrier_due) {
        return true;
    }
    SANITIZER_FENCE();
    if (domain->is_asymmetric && !membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED)) {
        ASSERT(errno == ENOMEM && "a process that has registered is not refused");
        return false;
    }
    domain->is_barrier_due = false;
    return true;
}

uint32_t epoch_poll(struct epoch_domain *domain) {
    if (domain->pending == 0 || !barrier(domain)) {
        return domain->pending;
    }
    uint64_t oldest = oldest_announced(domain);
    uint64_t last = atomic_load_explicit(&domain->epoch, memory_order_relaxed);
    while (domain->oldest != NULL && domain->oldest->epoch < oldest &&
           domain->oldest->epoch < last) { /* skip objects retired during this loop */
        struct epoch_entry *entry = domain->oldest;
        domain->oldest = entry->next;
        domain->newest = domain->oldest != NULL ? domain->newest : NULL;
        domain->pending--;
        entry->release(entry);
    }
    return domain->pending;
}

uint32_t epoch_pending(const struct epoch_domain *domain) {
    return domain->pending;
}
