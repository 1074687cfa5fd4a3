/* henge/routing.h - from a key to a connection: endpoints, the first live owner, and batches.
 *
 * These functions are for the request path of an application that has its own network. Any thread
 * may call them while it holds the view (henge/reader.h).
 *
 *     struct henge_endpoint owner;
 *     char text[HENGE_ADDRESS_TEXT_BYTES];
 *     if (henge_view_locate(view, henge_ring_hash(key, key_bytes), 3, &owner) == HENGE_OK) {
 *         printf("send it to %s\n", henge_address_format(&owner.address, text));
 *     }
 *
 * Keep your connections in an array that is indexed by slot, and store with each one the ID of the
 * endpoint for which you opened it. The slot alone is not enough, because a member keeps its slot
 * when it restarts or moves, and the slot of a forgotten member is reused. The ID changes in all of
 * these cases, so reconnect if it differs. docs/embedding.md has an example. */
#ifndef HENGE_ROUTING_H
#define HENGE_ROUTING_H

#include <henge/reader.h>

#ifdef __cplusplus
extern "C" {
#endif

/* One generation of a member at one address. A plain value that may be kept after the section. */
struct henge_endpoint {
    /* A hash of the name, the generation and the address. Changes of status or metadata do not
     * affect it. No member has ID 0, so a zeroed array holds no connections. */
    uint64_t id;
    struct henge_address address; /* as in henge_member, so the port is henge's */
    uint32_t slot;                /* below HENGE_NO_SLOT */
};

/* Returns the endpoint of the member in a slot, whatever its status, or HENGE_NOT_FOUND if the slot
 * is unused in this view. It is much cheaper than henge_members_by_slot. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_endpoint(const struct henge_view *view, uint32_t slot,
                    struct henge_endpoint *endpoint_out);

/* Returns true if the member in this slot is ALIVE, but does not answer this node directly, as
 * when a firewall separates just the two. A follower gets its publisher's result. The result may be
 * more recent than the view. [wait-free] */
HENGE_PUBLIC bool henge_view_is_unreachable(const struct henge_view *view, uint32_t slot);

/* A flag for the `replicas` argument of henge_view_locate, its batch forms and the lookups of
 * henge/ffi.h, as in `3 | HENGE_LOCATE_NEARBY`. The lookup then chooses the first owner that is
 * up, serving and reachable, and advertises the same region and zone as this node. A follower is in
 * its publisher's zone. The flag has no effect if there is no such owner, or this node has no zone.
 *
 * Callers in different zones choose different owners, so use it only for requests that any owner
 * can serve.
 *
 * The first such lookup of three replicas sets a flag in the view. The node or follower then keeps
 * a table for its zone, which makes later ones faster (docs/ring.md). */
enum { HENGE_LOCATE_NEARBY = 1 << 30 };

/* Returns the endpoint of the first owner that is up, among the `replicas` owners that
 * henge_view_route lists for the hash. Pending owners are not considered. An owner that is not
 * serving (henge/health.h) is chosen only if no live owner is.
 *
 * An owner that this node cannot reach is skipped in favor of a later one, which may be SUSPECT if
 * there is no other. If all are unreachable, the first is chosen.
 *
 *   HENGE_INVALID  `replicas`, without HENGE_LOCATE_NEARBY, is 0 or exceeds
 *                  HENGE_ROUTE_OWNERS_MAX.
 *   HENGE_EMPTY    The ring is empty.
 *   HENGE_GONE     None of the owners is up.
 *
 * Nodes can disagree on which owners are up, even under a managed topology. To find the one member
 * that may act as a key's primary, use henge_view_primary. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_locate(const struct henge_view *view, uint64_t hash, size_t replicas,
                  struct henge_endpoint *endpoint_out);

/* A key of a batch. `bytes` may be NULL if the size is 0. */
struct henge_key {
    const void *bytes;
    size_t size;
};

/* Batch form of henge_ring_hash and henge_view_locate. It hashes several keys at a time and
 * overlaps their cache misses, so each key takes a fraction of the time of a single lookup.
 *
 * It writes one endpoint for each of the `count` keys, and their hashes unless `hashes_out` is
 * NULL. If a key has no owner that is up, or the ring is empty, the endpoint has ID 0 and the slot
 * HENGE_NO_SLOT. If it fails, it writes nothing:
 *
 *   HENGE_INVALID      As for henge_view_locate.
 *   HENGE_UNSUPPORTED  The application hashes the keys itself (henge_ring_has_own_hash), so pass
 *                      their hashes to henge_view_locate_many.
 *
 * [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_locate_keys(const struct henge_view *view, const struct henge_key *keys, size_t count,
                       size_t replicas, struct henge_endpoint *endpoints_out, uint64_t *hashes_out);

/* Like henge_view_locate_keys, for an application that already has the hashes. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_locate_many(const struct henge_view *view, const uint64_t *hashes, size_t count,
                       size_t replicas, struct henge_endpoint *endpoints_out);

/* Batch form of henge_view_route, for requests that go to all owners. It writes one route for each
 * of the `count` hashes, or fails as henge_view_route does and writes none. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_route_many(const struct henge_view *view, const uint64_t *hashes, size_t count,
                      size_t replicas, struct henge_route *routes_out);

/* An owner or pending owner of a hash, with all that is needed to send it a request. */
struct henge_owner {
    /* If the view does not list the member, only the slot is set and the ID is 0. Such an owner is
     * never HENGE_OWNER_UP. */
    struct henge_endpoint endpoint;
    uint32_t flags;    /* HENGE_OWNER_*, as in a route */
    uint32_t replaces; /* see henge_route_pending; undefined for a current owner */
};

/* A plain value that may be copied and kept after the section. A batch of 32 takes 20 KiB. */
struct henge_owners {
    uint32_t owners_count;
    uint32_t pending_count;
    /* The current owners in preference order, followed by the pending ones. */
    struct henge_owner owners[2 * HENGE_ROUTE_OWNERS_MAX];
};

/* Finds everyone who must get a write: the owners and pending owners that henge_view_route lists,
 * with their flags and endpoints. It fails as henge_view_route does, and is faster than that
 * followed by henge_view_endpoint, especially for three replicas. It does not accept
 * HENGE_LOCATE_NEARBY. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_locate_all(const struct henge_view *view, uint64_t hash, size_t replicas,
                      struct henge_owners *owners_out);

/* Batch form of henge_ring_hash and henge_view_locate_all. It writes one result for each of the
 * `count` keys, and their hashes unless `hashes_out` is NULL. If it fails, it writes nothing.
 * HENGE_UNSUPPORTED means that the application hashes the keys itself. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_locate_all_keys(const struct henge_view *view, const struct henge_key *keys,
                           size_t count, size_t replicas, struct henge_owners *owners_out,
                           uint64_t *hashes_out);

/* Like henge_view_locate_all_keys, for an application that already has the hashes. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_locate_all_many(const struct henge_view *view, const uint64_t *hashes, size_t count,
                           size_t replicas, struct henge_owners *owners_out);

/* Returns one fingerprint of both the current and the next ring. A route depends on both, but its
 * ring_fingerprint covers only the current one, and so misses a member that has started to join.
 * Send this value with each request of a quorum, and reject a request if the receiver's differs.
 *
 * `role` is NULL for the rings of all members, or as for henge_view_route_of_role. The result is 0
 * for a role that is not in `ring.roles`. Every release computes the same value. [wait-free] */
HENGE_PUBLIC uint64_t henge_view_rings_fingerprint(const struct henge_view *view, const char *role);

#ifdef __cplusplus
}
#endif
#endif
