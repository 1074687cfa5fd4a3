/* replication/tests/oracle/data/replica/expiry.h - expiry, versions and conditional writes, under
 * wall clocks that disagree and jump.
 *
 * In the history, the expiry of a value is a deletion in doubt that finds only that value. It
 * begins when clocks.h first allows it. So a key that expires earlier, or that returns after it was
 * absent, is not linearizable. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_EXPIRY_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_EXPIRY_H

#include "tests/oracle/data/directed.h"
#include "replication/tests/oracle/data/managed/history.h"

extern const struct directed expiry_scenarios[];

/* Decides whether the seed uses any of this, and from when on. */
void expiry_choose(const struct directed *directed, bool is_eligible);
void expiry_tick(void);
/* In a directed or a restoring seed, sets the lifetime of the following puts. 0: none. */
void expiry_set_lifetime(uint64_t ttl_ms);

/* Returns the terms of an operation that has begun, or NULL. A conditional one's action becomes the
 * update that it amounts to, and `seen` the value that it must find. */
const struct henge_terms *expiry_terms(struct client_operation *operation);
/* The update function calls this when it sets `value`. */
void expiry_update(const struct client_operation *operation, struct henge_update *update,
                   uint32_t value);
/* Checks the `info` of an operation that has ended. */
void expiry_check_result(struct client_operation *operation, enum henge_status status);
/* Returns whether the terms allow a failure with this status even in a healthy cluster. */
bool expiry_excuses(const struct client_operation *operation, enum henge_status status);

/* These translate between a storage's copy and the value of its record. */
void expiry_decode(uint32_t member, uint32_t key, struct henge_record record, struct copy *copy);
void expiry_encode(struct copy copy, struct henge_record *record);
bool expiry_is_allowed(uint32_t member); /* by its engine */

/* Returns false while some primary has a key that expires. */
bool expiry_is_reclaimed(void);

#endif
