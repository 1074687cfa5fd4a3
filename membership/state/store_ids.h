/* membership/state/store_ids.h - the stores with data on disk that a node's cluster runs.
 *
 * A node learns them from the markers that are established (known_stores.h), or from its seeds, and
 * keeps them in data_dir. Two nodes that know stores belong to one cluster only if they share one.
 * protocol/lifecycle/store_check.h enforces that. Any thread. */
#ifndef MEMBERSHIP_STATE_STORE_IDS_H
#define MEMBERSHIP_STATE_STORE_IDS_H

#include "base/bytes.h"
#include <stdint.h>

enum { STORE_IDS_MAX = 8, STORE_ID_BYTES = 12 };

struct store_id {
    uint64_t origin;
    uint32_t key; /* a hash of the store's role and name */
};

struct store_ids {
    struct store_id all[STORE_IDS_MAX]; /* the first ones that the node has learned */
    uint8_t count;
    /* The node's own disk may be started with is_restored, because it has had quorum writes. */
    bool is_restorable;
    /* The cluster was restored from a backup, and still misses members. Their addresses may be
     * those of the original, which has the same identity. */
    bool is_copy;
};

bool store_ids_overlap(const struct store_ids *one, const struct store_ids *other);

/* Writes as many as fit, each as a u32 key and a u64 origin. Returns their number. */
uint8_t store_ids_put(struct bytes_writer *writer, const struct store_ids *ids);
/* Reads `count` of them, and keeps the first STORE_IDS_MAX. */
void store_ids_get(struct bytes_reader *reader, uint32_t count, struct store_ids *ids_out);

#endif
