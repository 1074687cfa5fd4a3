/* topology_log.h - the topology record that a node holds, and the deltas that
 * led to it. On the wire, deltas are concatenated, oldest first, and each is:
 *
 *     u32  n
 *     u64  hash of the base record
 *     u64  epoch, u64 hash and u32 size of the resulting record
 *     n    instructions (membership/wire/byte_delta.h)
 *
 * The observer sees each record before it is adopted. The callers check the cluster ID and that the
 * epoch is later than the one held. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PLACEMENT_TOPOLOGY_LOG_H
#define MEMBERSHIP_PROTOCOL_PLACEMENT_TOPOLOGY_LOG_H

#include "membership/state/node_state.h"
#include "membership/state/topology_blob.h"

enum { TOPOLOGY_DELTAS_MAX = 16 };

struct topology_log {
    struct topology_blob *record; /* NULL if none is held */
    /* A chain without gaps that ends at `record`, and is smaller than it. */
    struct topology_blob *deltas[TOPOLOGY_DELTAS_MAX];
    uint32_t count;
};

/* The size of the largest record that this node accepts. */
size_t topology_record_bytes_max(const struct node_state *state);

void topology_log_deinit(struct topology_log *log);

static inline struct topology_id topology_log_id(const struct topology_log *log) {
    return log->record != NULL ? log->record->id : (struct topology_id){0};
}

/* Adopts a whole record and computes its delta. HENGE_NO_MEMORY, or the observer's result. */
enum henge_status topology_log_adopt(struct topology_log *log, const struct node_state *state,
                                     const struct topology_id *id, const void *bytes, size_t size);
/* Adopts the record `id` by applying deltas from any source to the one held. Returns
 * HENGE_NOT_FOUND if they do not lead to that record, and otherwise HENGE_NO_MEMORY or the
 * observer's result. */
enum henge_status topology_log_apply(struct topology_log *log, const struct node_state *state,
                                     const struct topology_id *id, const uint8_t *deltas,
                                     size_t size);

/* The index of the delta whose base has this hash, or `count`. */
uint32_t topology_log_find(const struct topology_log *log, uint64_t base_hash);
/* The size of the deltas from index `first` on, and their bytes. */
size_t topology_log_bytes(const struct topology_log *log, uint32_t first);
void topology_log_put(const struct topology_log *log, uint32_t first, struct bytes_writer *writer);

#endif
