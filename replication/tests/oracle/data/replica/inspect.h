/* replication/tests/oracle/data/replica/inspect.h - the only part of the oracle that looks inside
 * the library. It is separate because the library's internal names collide with the oracle's. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_INSPECT_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_INSPECT_H

#include "henge/replica.h"

struct list_summary {
    uint32_t entries, entries_max;
    bool is_complete, has_gap;
};

struct list_summary inspect_list(const struct henge_shard *shard);
void inspect_limit_list(struct henge_shard *shard, uint32_t entries);
/* Makes the shard too busy to review its list, so that it neither reports nor checks an entry. */
void inspect_hold_reviews(struct henge_shard *shard, bool holds);
bool inspect_is_verified(const struct henge_shard *shard);
/* Makes a shard that has just started take its storage for verified. */
void inspect_skip_verification(struct henge_shard *shard);
/* Makes the member forward as it would in a large cluster. */
void inspect_share_connections(struct henge_replica *replica);
/* Delays the next step of its rescan. */
void inspect_delay_rescan(struct henge_shard *shard, uint64_t until_ns);
/* Whether the key's entry says that the record's version may be unsettled. */
bool inspect_is_listed(const struct henge_shard *shard, const struct henge_record *record);
bool inspect_is_in_gap(const struct henge_shard *shard, struct henge_record_version version);
/* Whether a start with this state would take the version for settled. */
bool inspect_is_below_floor(const struct henge_shard *shard,
                            const struct henge_storage_state *state,
                            struct henge_record_version version);
/* Makes the index of garbage list only about this many keys. */
void inspect_limit_garbage(struct henge_shard *shard, uint32_t keys);
void inspect_limit_listings(struct henge_shard *shard, uint32_t records);

/* Sets about how many tombstones a shard keeps. With 0, even inherited ones are under pressure. */
void inspect_limit_tombstones(struct henge_replica *replica, uint32_t count);
bool inspect_is_reclaiming(const struct henge_replica *replica);
/* Whether a read would wait for that member. */
bool inspect_is_available(struct henge_shard *shard, const char *name);

#endif
