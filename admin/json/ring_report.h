/* ring_report.h - adds facts about the published rings to the replies of json_view.h.
 *
 * Called by the main thread, inside the read-side critical section that produced the reply. */
#ifndef ADMIN_JSON_RING_REPORT_H
#define ADMIN_JSON_RING_REPORT_H

#include <henge/henge.h>
#include <jansson.h>

/* Extends the reply to `ring` with "installed_version" (0: the ring follows the membership),
 * "replicas" per key, the fields of ring_load_put_balance, and each member's "replica_share" and
 * "replica_load". Under a managed topology, each member also gets "primary_share", which unlike
 * "share" follows failovers, and during a change there is "next_replica_shares", by name.
 *
 * It also adds "placement_kind" ("ring" or "partitions"), "partitions", "primary_balance",
 * "primary_fullest", "peers_max" and "peers_mean", and each member's "primary_load" and "peers".
 * `weights` is as for ring_load_measure, and is used only with partitions. An installed table has
 * its own weights and replicas. "has_own_hash" is henge_ring_has_own_hash. `absent` is as for
 * ring_load_put_balance. */
enum henge_status ring_report_load(json_t *document, const struct henge_view *view,
                                   uint32_t replicas, const json_t *weights, const char *absent);

/* One member's place in the other rings of the view, and its record if the view has one:
 *
 *     {"record","next_share","removal_delay_ms","roles":[{"role","share","next_share"}]} */
json_t *ring_report_member(const struct henge_view *view, const struct henge_config *config,
                           const char *name);

/* Extends the reply to `lookup` with "installed_version" and "roles":[{"role","owners":[name]}]. */
void ring_report_key(json_t *document, const struct henge_view *view,
                     const struct henge_config *config, uint64_t hash, size_t count);

/* Adds "keeps_keys_until_ms" to the dead members in `former` that are still in the ring. A removal
 * can be later than that, but never earlier. */
void ring_report_kept_keys(json_t *former, const struct henge_view *view, uint32_t delay_ms);

#endif
