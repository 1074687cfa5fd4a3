/* ranking.h - picks each key's highest-ranking entry from a stream that can be read twice. It keeps
 * only a 128-bit fingerprint of a key. One thread at a time. */
#ifndef REPLICATION_SERVERS_FRONTEND_SALVAGE_RANKING_H
#define REPLICATION_SERVERS_FRONTEND_SALVAGE_RANKING_H

#include "replication/servers/frontend/frontend.h"

#include <henge/storage.h>

/* Starts out as all zeros. */
struct ranking {
    struct ranked *slots;
    size_t count, capacity;
    struct buffer scratch;
};

struct ranked {
    uint64_t fingerprint[2]; /* the first word is 0 in an empty slot */
    struct henge_record_version rank;
    bool is_marked; /* for the caller */
};

void ranking_note(struct ranking *ranking, struct slice key, struct henge_record_version rank);
/* Returns NULL unless this is the highest rank that was noted for the key. */
struct ranked *ranking_find(struct ranking *ranking, struct slice key,
                            struct henge_record_version rank);
bool ranking_has_higher(struct ranking *ranking, struct slice key,
                        struct henge_record_version rank);
void ranking_free(struct ranking *ranking);

#endif
