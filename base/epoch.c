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
 * fence itself. One barrier covers all objects that were retired before it.
 *
 * A hazard pointer uses the same fences. The reader loads the root, stores it in its record, and
 * loads it again. If it is unchanged, the writer will see the hazard pointer before it frees that
 * root. Otherwise the classic algorithm retries, which is not wait-free. Here the reader opens a
 * request instead, which the writer answers with the current root:
 *
 *     reader: open a request;  (fence);  root = *source;  (fence);  if answered, root = answer
 *     writer: replace *source;  (fence);  answer all open requests;  (fence);  read all roots
 *
 * If the writer misses the request, the reader loads the new root. If it answers, then either it
 * sees the reader's root, or the reader sees the answer and discards the root that it loaded. So
 * wherever a reader stalls, it retains one root, or two while it has an open request.
 * tests/model/reclamation.pml checks this. */
#include "base/epoch.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/sanitizer.h"
#include <errno.h>
#include <linux/membarrier.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { LINE_BYTES = EPOCH_LINE_BYTES, OUTSIDE = EPOCH_OUTSIDE, HAZARDS_PER_READER = 2 };

enum slot_state { SLOT_FREE = 0, SLOT_USED };

struct epoch_domain {
    _Atomic uint64_t epoch; /* read by all readers, so it has a dedicated cache line */
    alignas(LINE_BYTES) struct memory *memory;
    uint32_t readers_max;
    uint32_t pending;
    struct epoch_entry *oldest, *newest;    /* retired, in order */
    struct epoch_entry *roots, **roots_end; /* likewise */
    const void **hazards;                   /* scratch space for a poll; follows `readers` */
    bool is_asymmetric;
    bool is_barrier_due;            /* there was a retirement or an answer since the last one */
    _Atomic uint32_t readers_count; /* records in use or being claimed; at most readers_max */
    alignas(LINE_BYTES) struct epoch_reader readers[];
};

static size_t domain_bytes(uint32_t readers_max) {
    const size_t reader_bytes = sizeof(struct epoch_reader) + HAZARDS_PER_READER * sizeof(void *);
    const size_t lines = (readers_max * reader_bytes + LINE_BYTES - 1) / LINE_BYTES;
    return sizeof(struct epoch_domain) + lines * LINE_BYTES;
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
    domain->roots_end = &domain->roots;
    domain->hazards = (const void **)(void *)&domain->readers[readers_max];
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

const void *epoch_reader_root(const struct epoch_reader *reader) {
    return epoch_reader_is_inside(reader)
               ? atomic_load_explicit(&reader->root, memory_order_relaxed)
               : NULL;
}

/* The releases pair with the acquires in answer_requests and scan_readers. The first acquire pairs
 * with the store that publishes the root, and the second with the release in answer_requests. */
const void *epoch_request_root(struct epoch_reader *reader, const epoch_source *source) {
    const uint64_t request = atomic_load_explicit(&reader->request, memory_order_relaxed) + 1;
    atomic_store_explicit(&reader->source, source, memory_order_release);
    atomic_store_explicit(&reader->request, request, memory_order_release);
    epoch_reader_fence(reader);
    const void *root = atomic_load_explicit(source, memory_order_acquire);
    atomic_store_explicit(&reader->root, root, memory_order_release);
    epoch_reader_fence(reader);
    if (atomic_load_explicit(&reader->answered, memory_order_acquire) == request) {
        root = atomic_load_explicit(&reader->answer, memory_order_relaxed);
        atomic_store_explicit(&reader->root, root, memory_order_release);
    }
    atomic_store_explicit(&reader->request, request + 1, memory_order_release);
    return root;
}

/* The acquire pairs with the release store that publishes the root. */
const void *epoch_begin_root(struct epoch_reader *reader, const epoch_source *source) {
    epoch_assert_outside(reader);
    const void *expected = epoch_announce_root(reader, source);
    epoch_reader_fence(reader);
    const void *root = atomic_load_explicit(source, memory_order_acquire);
    return root == expected ? root : epoch_request_root(reader, source);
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
    /* The release pairs with the acquire in epoch_announce (epoch.h). */
    atomic_store_explicit(&domain->epoch, epoch + 1, memory_order_release);
}

static void append_root(struct epoch_domain *domain, struct epoch_entry *entry) {
    entry->next = NULL;
    *domain->roots_end = entry;
    domain->roots_end = &entry->next;
}

void epoch_retire_root(struct epoch_domain *domain, const void *root, struct epoch_entry *entry,
                       void (*release)(struct epoch_entry *entry)) {
    *entry = (struct epoch_entry){.root = root, .release = release};
    append_root(domain, entry);
    domain->pending++;
    domain->is_barrier_due = true;
}

/* Each request is answered only once, because its reader may already have read the answer. The
 * acquires and the release pair with epoch_request_root. */
static void answer_requests(struct epoch_domain *domain) {
    for (uint32_t i = 0; i < domain->readers_max; i++) {
        struct epoch_reader *reader = &domain->readers[i];
        const uint64_t request = atomic_load_explicit(&reader->request, memory_order_acquire);
        if (request % 2 == 0 ||
            request == atomic_load_explicit(&reader->answered, memory_order_relaxed)) {
            continue;
        }
        const epoch_source *source = atomic_load_explicit(&reader->source, memory_order_acquire);
        const void *current = atomic_load_explicit(source, memory_order_relaxed);
        atomic_store_explicit(&reader->answer, current, memory_order_relaxed);
        atomic_store_explicit(&reader->answered, request, memory_order_release);
        domain->is_barrier_due = true;
    }
}

/* What the open sections protect. */
struct protection {
    uint64_t oldest_epoch; /* TIME_NEVER if no section is open */
    const void **hazards;
    uint32_t hazards_count;
};

/* A reader copies an answer to its root before it closes the request, so the request must be read
 * first. The acquires pair with the reader's release stores to the same fields. */
static struct protection scan_readers(struct epoch_domain *domain) {
    struct protection found = {.oldest_epoch = TIME_NEVER, .hazards = domain->hazards};
    for (uint32_t i = 0; i < domain->readers_max; i++) {
        const struct epoch_reader *reader = &domain->readers[i];
        const uint64_t announced = atomic_load_explicit(&reader->announced, memory_order_acquire);
        if (announced == OUTSIDE || announced == EPOCH_DISABLED) {
            continue;
        }
        found.oldest_epoch = announced < found.oldest_epoch ? announced : found.oldest_epoch;
        const uint64_t request = atomic_load_explicit(&reader->request, memory_order_acquire);
        if (request % 2 == 1 &&
            request == atomic_load_explicit(&reader->answered, memory_order_relaxed)) {
            found.hazards[found.hazards_count++] =
                atomic_load_explicit(&reader->answer, memory_order_relaxed);
        }
        found.hazards[found.hazards_count++] =
            atomic_load_explicit(&reader->root, memory_order_acquire);
    }
    return found;
}

/* A process that was restored from a checkpoint may have lost its registration, as with CRIU 3.17.
 * Registering again is enough, because nothing is released until a barrier has succeeded. */
static bool fence_all_threads(void) {
    return membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED) ||
           (errno == EPERM && membarrier(MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED) &&
            membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED));
}

/* The writer's full fence, which also replaces the readers' fences if the kernel has membarrier.
 * Returns false if the kernel is temporarily out of memory. */
static bool barrier(struct epoch_domain *domain) {
    if (!domain->is_barrier_due) {
        return true;
    }
    SANITIZER_FENCE();
    if (domain->is_asymmetric && !fence_all_threads()) {
        ASSERT(errno == ENOMEM && "membarrier is now denied; allow it in the seccomp filter");
        return false;
    }
    domain->is_barrier_due = false;
    return true;
}

static bool is_hazard(const struct protection *protection, const void *root) {
    for (uint32_t i = 0; i < protection->hazards_count; i++) {
        if (protection->hazards[i] == root) {
            return true;
        }
    }
    return false;
}

/* The list is detached first, so roots that a callback retires wait for the next poll. */
static void release_roots(struct epoch_domain *domain, const struct protection *protection) {
    struct epoch_entry *next = domain->roots;
    domain->roots = NULL;
    domain->roots_end = &domain->roots;
    while (next != NULL) {
        struct epoch_entry *entry = next;
        next = entry->next;
        entry->is_held = is_hazard(protection, entry->root);
        if (entry->is_held) {
            append_root(domain, entry);
        } else {
            domain->pending--;
            entry->release(entry);
        }
    }
}

static void release_before(struct epoch_domain *domain, uint64_t epoch) {
    while (domain->oldest != NULL && domain->oldest->epoch < epoch) {
        struct epoch_entry *entry = domain->oldest;
        domain->oldest = entry->next;
        domain->newest = domain->oldest != NULL ? domain->newest : NULL;
        domain->pending--;
        entry->release(entry);
    }
}

uint32_t epoch_poll(struct epoch_domain *domain) {
    if (domain->pending == 0 || !barrier(domain)) {
        return domain->pending;
    }
    answer_requests(domain);
    if (!barrier(domain)) {
        return domain->pending;
    }
    const struct protection protection = scan_readers(domain);
    /* The barrier does not cover the objects that the callbacks retire, from this epoch on. */
    const uint64_t epoch = atomic_load_explicit(&domain->epoch, memory_order_relaxed);
    release_roots(domain, &protection);
    release_before(domain, protection.oldest_epoch < epoch ? protection.oldest_epoch : epoch);
    return domain->pending;
}

uint32_t epoch_pending(const struct epoch_domain *domain) {
    return domain->pending;
}
