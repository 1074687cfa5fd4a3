/* base/queue.h - a single-producer, single-consumer queue between two threads.
 *
 * Push and pop are both wait-free. Elements have a fixed size, and are copied in and out.
 * Everything that the producer wrote before a push is visible to the consumer after the pop.
 *
 * A queue holds capacity - 1 elements, because ck_ring keeps one slot free. It does not wake a
 * sleeping consumer: core/threads/waker.h does. Only queue.c includes ck_ring. */
#ifndef BASE_QUEUE_H
#define BASE_QUEUE_H

#include "base/memory.h"
#include <stdint.h>

struct queue; /* opaque */

/* `capacity` must be a power of two, and at least 4. Returns NULL if out of memory. */
struct queue *queue_create(struct memory *memory, uint32_t capacity, uint32_t element_bytes);
void queue_destroy(struct queue *queue);

/* Producer only. Returns false if the queue is full. */
bool queue_push(struct queue *queue, const void *element);
/* Consumer only. Returns false if the queue is empty. */
bool queue_pop(struct queue *queue, void *element_out);
/* Consumer only. Copies the element at `index`, counted from the front, without removing it.
 * Returns false if there is no such element. */
bool queue_peek(struct queue *queue, uint32_t index, void *element_out);
/* Producer only. Returns a lower bound on the number of pushes that will succeed. */
uint32_t queue_free_slots(const struct queue *queue);
/* Producer or consumer. Returns the number of queued elements. To check the queue before it sleeps,
 * the consumer must first announce the sleep with a seq_cst store (see queue_count in queue.c). */
uint32_t queue_count(const struct queue *queue);
/* Producer only; call it every few seconds. Elements cycle through all slots, so even a nearly
 * empty queue eventually has all its pages resident. If the queue is empty, this returns the used
 * pages to the kernel. */
void queue_trim(struct queue *queue);

#endif
