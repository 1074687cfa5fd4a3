/* replication/tests/oracle/data/replica/damage.h - flipped bits and unreadable ranges.
 *
 * The engine of storage.h has checksums, so it reports a damaged copy instead of yielding it. A key
 * has at most one copy that is damaged or lost, until henge has restored that one. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_DAMAGE_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_DAMAGE_H

#include "replication/tests/oracle/data/replica/storage.h"

/* Damages a random part of a random member's disk, if the limit allows it. */
void damage_inject(void);
/* Notices the members that have been restored. */
void damage_tick(void);
bool damage_is_restored(void);

/* Damages a member's copy of the key of stage.h. */
void damage_key(const struct member *member, enum copy_damage kind);

/* Directed scenarios: see directed.h. */
void damaged_primary(void);
void damaged_voter(void);
void damaged_source(void);
void damage_before_restart(void);
void damaged_acknowledgment(void);
void unread_damage(void);

#endif
