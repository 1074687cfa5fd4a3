/* base/queue.c - see queue.h.
 *
 * A ck_ring and its slots share one allocation. The consumer and producer write to different cache
 * lines: ck_ring separates their indexes, and the slots start on a new line. */
#include "base/queue.h"
#include "base/assert.h"
#include "base/sanitizer.h"
#include <ck_pr.h>
#include <string.h>

/* ck 0.7 uses a store fence between the copy out of a slot and the store that frees the slot. On
 * ARM64 that orders only stores (dmb ishst), so the producer could overwrite data that is still
 * being loaded. A release fence orders loads too. On x86 neither emits an instruction. */
#define ck_pr_fence_store ck_pr_fence_release
#include <ck_ring.h>

enum { LINE_BYTES = CK_MD_CACHELINE, CAPACITY_MIN = 4 };
/* Smaller amounts are not worth a system call. */
enum { TRIM_BYTES_MIN = 8192 };

struct queue {
    alignas(LINE_BYTES) struct ck_ring ring;
    struct memory *memory;
    size_t allocated_bytes;
    uint32_t element_bytes;
    uint32_t trimmed_tail; /* owned by the producer */
    alignas(LINE_BYTES) uint8_t slots[];
};

static_assert(offsetof(struct ck_ring, p_tail) - offsetof(struct ck_ring, c_head) >= LINE_BYTES,
              "producer and consumer use separate cache lines");

struct queue *queue_create(struct memory *memory, uint32_t capacity, uint32_t element_bytes) {
    ASSERT(capacity >= CAPACITY_MIN && (capacity & (capacity - 1)) == 0);
    /* ck computes slot offsets in 32 bits */
    ASSERT(element_bytes > 0 && element_bytes <= UINT32_MAX / capacity);
    size_t bytes = sizeof(struct queue) + (size_t)capacity * element_bytes;
    struct queue *queue = memory_alloc_discardable(memory, bytes, LINE_BYTES, HENGE_MEMORY_CORE);
    if (queue == NULL) {
        return NULL;
    }
    ck_ring_init(&queue->ring, capacity);
    queue->memory = memory;
    queue->allocated_bytes = bytes;
    queue->element_bytes = element_bytes;
    queue->trimmed_tail = 0;
    return queue;
}

void queue_destroy(struct queue *queue) {
    if (queue != NULL) {
        memory_release_discardable(queue->memory, queue, queue->allocated_bytes, HENGE_MEMORY_CORE);
    }
}

/* The compiler inlines the copy for these two sizes, which are on hot paths: buffer pointers, and
 * messages between the threads of a runtime. */
enum { POINTER_BYTES = sizeof(void *), MESSAGE_BYTES = 64 };

/* Producer only. Wait-free: one load, one copy, one store.
 *
 * Ordering: ck's enqueue has a fence between writing the element and the new tail. It pairs with
 * the load fence in dequeue, between reading the tail and copying the element. Without the pair,
 * the consumer could copy a slot that has not been written yet. */
SANITIZER_BLIND bool queue_push(struct queue *queue, const void *element) {
    SANITIZER_RELEASE(&queue->ring.p_tail);
    SANITIZER_QUIET_BEGIN();
    struct ck_ring *ring = &queue->ring;
    bool pushed;
    switch (queue->element_bytes) {
    case POINTER_BYTES:
        pushed = _ck_ring_enqueue_sp(ring, queue->slots, element, POINTER_BYTES, NULL);
        break;
    case MESSAGE_BYTES:
        pushed = _ck_ring_enqueue_sp(ring, queue->slots, element, MESSAGE_BYTES, NULL);
        break;
    default:
        pushed = _ck_ring_enqueue_sp(ring, queue->slots, element, queue->element_bytes, NULL);
    }
    SANITIZER_QUIET_END();
    return pushed;
}

/* Consumer only. Wait-free.
 *
 * Ordering: the load fence pairs with the one above. In addition, a release fence between the copy
 * and the new head ensures that the slot is freed only after the copy. It pairs with the producer's
 * control dependency: the producer writes to a slot only after it has read a head that frees the
 * slot. */
SANITIZER_BLIND bool queue_pop(struct queue *queue, void *element_out) {
    SANITIZER_QUIET_BEGIN();
    struct ck_ring *ring = &queue->ring;
    bool popped;
    switch (queue->element_bytes) {
    case POINTER_BYTES:
        popped = _ck_ring_dequeue_sc(ring, queue->slots, element_out, POINTER_BYTES);
        break;
    case MESSAGE_BYTES:
        popped = _ck_ring_dequeue_sc(ring, queue->slots, element_out, MESSAGE_BYTES);
        break;
    default:
        popped = _ck_ring_dequeue_sc(ring, queue->slots, element_out, queue->element_bytes);
    }
    SANITIZER_QUIET_END();
    if (popped) {
        SANITIZER_ACQUIRE(&queue->ring.p_tail);
    }
    return popped;
}

/* Consumer only. Wait-free. The load fence serves the same purpose as in queue_pop. */
SANITIZER_BLIND bool queue_peek(struct queue *queue, uint32_t index, void *element_out) {
    const struct ck_ring *ring = &queue->ring;
    if (index >= ck_ring_size(ring)) {
        return false;
    }
    ck_pr_fence_load();
    const size_t slot = (ring->c_head + index) & ring->mask;
    SANITIZER_QUIET_BEGIN();
    memcpy(element_out, queue->slots + slot * queue->element_bytes, queue->element_bytes);
    SANITIZER_QUIET_END();
    SANITIZER_ACQUIRE(&queue->ring.p_tail);
    return true;
}

/* Producer only. Wait-free. The head that it reads may be stale, which only underestimates the free
 * space. */
SANITIZER_BLIND uint32_t queue_free_slots(const struct queue *queue) {
    return ck_ring_capacity(&queue->ring) - 1 - ck_ring_size(&queue->ring);
}

/* Producer or consumer. Wait-free. A third thread could read an inconsistent head and tail.
 *
 * Ordering, when the consumer checks the queue before it sleeps:
 *
 *     consumer: store SLEEPING (seq_cst);  load the tail (here)
 *     producer: push;  fence (seq_cst);    load SLEEPING, and wake the consumer if it is set
 *
 * Either this load sees the push, or the producer sees SLEEPING. If both could miss, a wakeup would
 * be lost. On x86 a seq_cst store is a full barrier. Elsewhere a later plain load may be reordered
 * before it, hence the fence. */
SANITIZER_BLIND uint32_t queue_count(const struct queue *queue) {
#if !defined(CK_MD_TSO)
    ck_pr_fence_memory();
#endif
    return ck_ring_size(&queue->ring);
}

/* Discarding a slot counts as a write, and is safe for the same reason as a push: the producer has
 * read a head that frees the slot, and the consumer reads no slot until the next push. */
SANITIZER_BLIND void queue_trim(struct queue *queue) {
    const uint32_t tail = queue->ring.p_tail;
    const uint64_t used_bytes = (uint64_t)(tail - queue->trimmed_tail) * queue->element_bytes;
    if (used_bytes >= TRIM_BYTES_MIN && ck_ring_size(&queue->ring) == 0) {
        memory_discard(queue->memory, queue->slots, queue->allocated_bytes - sizeof(*queue));
        queue->trimmed_tail = tail;
    }
}
