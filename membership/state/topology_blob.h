/* membership/state/topology_blob.h - a topology record, or a delta between two, as opaque bytes.
 *
 * A blob is immutable and reference-counted. Nodes that share a record pool also share equal
 * blobs, so a process with many nodes holds each epoch once. Gossip thread only. */
#ifndef MEMBERSHIP_STATE_TOPOLOGY_BLOB_H
#define MEMBERSHIP_STATE_TOPOLOGY_BLOB_H

#include "membership/state/record.h"

/* All zero if there is no record. */
struct topology_id {
    uint64_t cluster_id, epoch;
    uint64_t hash; /* hash64 of the bytes */
};

struct topology_blob {
    struct topology_id id;
    size_t size;
    struct list_link link; /* in the record pool */
    struct memory *memory;
    uint32_t references;
    uint8_t bytes[];
};

static inline bool topology_id_is_equal(const struct topology_id *one,
                                        const struct topology_id *other) {
    return one->cluster_id == other->cluster_id && one->epoch == other->epoch &&
           one->hash == other->hash;
}

/* Returns a new reference to the blob with this ID, or NULL if no node holds it. */
struct topology_blob *topology_blob_find(struct record_pool *pool, const struct topology_id *id);
/* Returns a blob whose bytes the caller must fill in before the next lookup, or NULL if out of
 * memory. */
struct topology_blob *topology_blob_create(struct record_pool *pool, const struct topology_id *id,
                                           size_t size);
/* Finds the blob with these bytes, or copies them into a new one. Returns NULL if out of memory. */
struct topology_blob *topology_blob_get(struct record_pool *pool, uint64_t cluster_id,
                                        uint64_t epoch, const void *bytes, size_t size);
/* Adds a reference. Returns the blob. */
struct topology_blob *topology_blob_retain(struct topology_blob *blob);
/* NULL is ignored. */
void topology_blob_release(struct topology_blob *blob);

#endif
