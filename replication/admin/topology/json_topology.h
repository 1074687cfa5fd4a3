/* json_topology.h - a managed topology as JSON, as of its last poll. Main thread only. */
#ifndef REPLICATION_ADMIN_TOPOLOGY_JSON_TOPOLOGY_H
#define REPLICATION_ADMIN_TOPOLOGY_JSON_TOPOLOGY_H

#include <henge/topology.h>
#include <jansson.h>

/* {"is_managed","epoch","cluster_id","replicas","placement","partitions","next_partitions",
 * "members_count","down","catching_up","empty",
 *  "down_members","change","queued","is_held","is_ready","is_settled","store","store_reason",
 *  "coordinator","unrecorded","advice"}
 *
 * "down_members" has the first ten names.
 * "change" is null or {"epoch","progress","waiting_for","description","moved_bytes",
 * "remaining_ms","transfer"}. The quantities are null if unknown; "transfer" has them in words. */
json_t *json_topology_summary(struct henge_topology *topology);

/* The summary with "store_members" and the roster, "members". */
json_t *json_topology(struct henge_topology *topology);

/* {"name","zone","tokens_of","weight","next_weight","owns_keys","status","status_epoch",
 *  "is_empty","is_lost","is_fetching","progress","presence","is_in_other_zone","fetched_bytes",
 *  "lag_seconds","lag_keys","notes","state","attention"},
 * or NULL if the roster has no such member. */
json_t *json_topology_member(struct henge_topology *topology, const char *name);

/* The names of the first few live members that have a store. */
enum { STORE_MEMBERS_MAX = 8 };
json_t *json_topology_store_members(struct henge_topology *topology);

/* Gives the "members" of the reply to "ring" the zone and weight that the roster has for them,
 * which may differ from what they advertise. */
void json_put_roster(json_t *ring, struct henge_topology *topology);

/* {"history": [{"epoch","time","time_ms","proposer","summary","description"}]}, oldest first. */
json_t *json_topology_history(struct henge_topology *topology);

#endif
