/* ring_load.h - measures how a ring distributes primaries and replicas over its members.
 *
 * Everything is read from the ring itself, so the result holds whichever settings or application
 * produced it. A member's fair share is its fraction of the ring's points. With partitions, points
 * are unrelated to capacity, so the caller supplies the weights. Any thread. */
#ifndef ADMIN_JSON_RING_LOAD_H
#define ADMIN_JSON_RING_LOAD_H

#include <henge/ring.h>
#include <jansson.h>

/* henge does not know an application's replication factor, so reports assume the common one. */
enum { RING_LOAD_REPLICAS = 3 };

struct slot_load {
    uint32_t points;
    uint32_t capacity;    /* its points or its weight */
    uint32_t peers;       /* other members with which it shares a key */
    double share;         /* fraction of the keys whose primary it is */
    double replica_share; /* fraction of the keys of which it holds a replica, primaries included */
};

struct ring_load {
    const struct henge_ring *ring;
    uint32_t replicas; /* per key: fewer than requested if the ring has fewer members */
    uint32_t slots;
    uint64_t capacity; /* of all members */
    struct slot_load *by_slot;
    uint32_t fullest; /* the slot with the highest replica load; HENGE_NO_SLOT in an empty ring */
};

/* `weights` is {name: weight}, or NULL to use the points. O(points). Call ring_load_release
 * afterwards, whatever the result. */
enum henge_status ring_load_measure(const struct henge_ring *ring, size_t replicas,
                                    const json_t *weights, struct ring_load *load_out);
void ring_load_release(struct ring_load *load);

/* Returns the `weights` of these members. */
json_t *ring_load_weights(const struct henge_ring_member *members, size_t count);

/* All zero for a slot that is not in the ring. */
struct slot_load ring_load_of(const struct ring_load *load, uint32_t slot);

/* The ratio of a fraction of all keys to the slot's fair share; 0 if it has none. */
double ring_load_relative(const struct ring_load *load, uint32_t slot, double share);
/* The ratio of the slot's replicas to its fair share. */
double ring_load_ratio(const struct ring_load *load, uint32_t slot);

/* Adds these fields. `zone` is the name of the fullest member's zone, or NULL if it is unknown.
 * `absent` names a dead member that the ring lacks, or is NULL. The ring is then not the one that
 * the operator has laid out, so the remedy is to settle that first.
 *
 *     replica_balance   the highest ratio
 *     replica_fullest   the member that has it
 *     replica_cause     "uneven zones", "uneven weights", or "" if only token placement matters
 *     replica_note      the cause and its remedy as a sentence, or "" */
void ring_load_put_balance(json_t *object, const struct ring_load *load, const char *zone,
                           const char *absent);

/* Adds "moved", "lists_moved", "copies" and "moves" (ring_plan.h). `owners` must be valid. */
void ring_load_put_moves(json_t *object, const struct henge_ring *from, const struct henge_ring *to,
                         size_t owners);

#endif
