/* tests/oracle/data/quorum/requests.h - with --quorum, the store of gossip mode follows
 * "Quorums" in docs/storage-engines.md, and its clients also read and delete.
 *
 * Each write is a record, which a delete replaces with a tombstone. No quorum of complete owners
 * may lack an acknowledged record, or return a deleted one. */
#ifndef TESTS_ORACLE_DATA_QUORUM_REQUESTS_H
#define TESTS_ORACLE_DATA_QUORUM_REQUESTS_H

#include "tests/oracle/data/world.h"

/* Reads some keys through a random member. Periodically, it also deletes or drops tombstones. */
void requests_tick(void);
/* Judges every quorum that could answer. Returns false if there is none. */
bool requests_read(const struct member *coordinator, uint32_t key);

#endif
