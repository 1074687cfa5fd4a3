/* json_view.h - the library's answers as JSON. Keys have the names of the C fields.
 *
 * Functions that take a view are called inside a reader section. They allocate while it is open:
 * that delays the reclamation of views, but no other thread. All return a new reference, or NULL
 * without memory. */
#ifndef ADMIN_JSON_JSON_VIEW_H
#define ADMIN_JSON_JSON_VIEW_H

#include <henge/henge.h>
#include <jansson.h>

enum {
    JSON_RANGES_MAX = 500000, /* of `ring --ranges`: about 50 MB of text */
    EXPLAIN_STEPS_MAX = 200
};

/* One member, with its metadata. */
json_t *json_member(const struct henge_member *member);

/* "ring_pending" in these documents: the members have changed, and the ring is about to follow. */
/* Of an owner that this node has never seen, in an installed ring, only the name is known: address
 * and zone are "", and the weight is 0. */

/* The selected members: {"members":[...],"view","self","ring_pending"}
 * A live member that does not answer this node directly also has "is_unreachable". */
json_t *json_members(const struct henge_view *view, const struct henge_selection *selection);

/* {"key","hash","ring_version","ring_fingerprint","ring_pending",
 *  "owners":[{"name","address","zone","up","leaving"}],
 *  "pending":[{"name","address","zone","up","replaces"}]}
 * An owner with HENGE_OWNER_NOT_SERVING also has "not_serving", and one with
 * HENGE_OWNER_UNREACHABLE has "unreachable". */
json_t *json_lookup(const struct henge_view *view, const char *key, uint64_t hash,
                    const struct henge_route *route);

/* Why the key has these owners: the walk over the ring, clockwise from the range of the hash to the
 * last owner, or over EXPLAIN_STEPS_MAX ranges.
 *
 *     {"range","ranges_count","after","until","is_cut",
 *      "walk":[{"range","until","name","zone","verdict"}]}
 *
 * A verdict is "owner 1", "owner 2", ..., "again" for a member that is already an owner, or "zone
 * taken" for one that is skipped. */
json_t *json_explain(const struct henge_view *view, const struct henge_route *route);

/* {"view","ring_version","ring_fingerprint","next_fingerprint","ring_pending","members_count",
 *  "points","balance","members":[{"name","zone","weight","points","share"}]}, and with ranges
 * "ranges":[{"after","until","owner"}]. NULL with HENGE_FULL beyond JSON_RANGES_MAX. */
json_t *json_ring(const struct henge_view *view, bool with_ranges, enum henge_status *status_out);

/* This node's own record, its runtime and settings, and all fields of struct henge_stats. */
json_t *json_info(const struct henge_node *node, const struct henge_view *view,
                  const struct henge_config *config, const struct henge_stats *stats);

/* {"event","number","time_ms","time"}, and the fields of this type of event. */
json_t *json_event(const struct henge_event *event);

#endif
