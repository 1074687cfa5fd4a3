/* henge/reader.h - wait-free access to the member list and the ring.
 *
 * A node publishes immutable snapshots of its members and rings, called views. As with RCU, a
 * reader enters a read-side critical section ("section" for short) to obtain the latest view, and
 * all lookups until the end of the section see that same view.
 *
 *     const struct henge_view *view;
 *     struct henge_endpoint owner;
 *     henge_reader_begin(reader, &view);
 *     if (henge_view_locate(view, henge_ring_hash(key, key_bytes), 3, &owner) == HENGE_OK) {
 *         ... owner.address is the first live one of the key's 3 owners; `owner` may be kept ...
 *     }
 *     henge_reader_end(reader);
 *
 * henge_view_locate is declared in henge/routing.h, and henge/henge.h says when to use another
 * lookup. Create one reader per thread. Entering a section, looking up keys and leaving it take no
 * locks, allocate no memory, make no system calls and never wait for another thread.
 *
 * A section retains only its own view, so a reader that stalls does not keep the others from seeing
 * new ones. That holds as long as the retained views fit into the memory that henge_memory_bound
 * reserves for them, and their members, including departed ones, fit into members_max.
 *
 * Still, keep sections short, and pin the view for longer work. Whatever needs a grace period has
 * to wait for the old view: henge_node_await_readers, and this node's part in a new topology epoch.
 * About 5 s after its view was replaced, a reader is named in the log and in the warning
 * `reader_stalled` (henge/conditions.h), which does not affect readiness. */
#ifndef HENGE_READER_H
#define HENGE_READER_H

#include <henge/node.h>
#include <henge/ring.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_reader; /* opaque */
struct henge_view;   /* opaque: an immutable snapshot of members and rings */

/* Creates a reader, which may be used by one application thread at a time and never by a henge
 * thread. `name` identifies it if it stalls. It is truncated to 31 bytes, and may be NULL.
 *
 * Views and rings are built only for nodes that have readers, so creating a node's first reader
 * waits for its first view. Returns HENGE_FULL if readers_max readers exist, and may also return
 * HENGE_STOPPED or HENGE_NO_MEMORY. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_reader_create(struct henge_node *node, const char *name, struct henge_reader **reader_out);

/* Frees a reader, which must not be inside a section. Call this before henge_node_destroy, which
 * logs any remaining readers. A reader that outlives its node can still be destroyed, but must not
 * begin a section. [may block] */
HENGE_PUBLIC void henge_reader_destroy(struct henge_reader *reader);

/* Begins a section and returns the latest view, which is valid until henge_reader_end. Sections of
 * the same reader must not nest. [wait-free] */
HENGE_PUBLIC void henge_reader_begin(struct henge_reader *reader,
                                     const struct henge_view **view_out);
/* Ends the section, invalidating the view along with its rings and strings. [wait-free] */
HENGE_PUBLIC void henge_reader_end(struct henge_reader *reader);

/* Pinning keeps a view, its members and its rings valid after the section ends, for example while
 * scanning the ranges that move. Pin a view inside a section or while it is already pinned. Pins
 * are counted: release each one, from any thread, before henge_node_destroy.
 *
 * A storage engine must hold the view in which it accepted a write until that write is stored. That
 * is how henge/transfers.h knows when no more writes can arrive in a range that has moved away. So
 * check the route, pin the view, end the section, and unpin the view after the commit.
 *
 * Pinned views count against the same memory as those of stalled readers. It suffices for at least
 * live_views_max views, and normally for far more. While it is used up, no new view is published,
 * and the node raises the warning `views_blocked`. henge_view_is_up continues to report current
 * liveness for a pinned view. [wait-free] */
HENGE_PUBLIC void henge_view_pin(const struct henge_view *view);
HENGE_PUBLIC void henge_view_unpin(const struct henge_view *view);

/* Waits for a grace period: until no thread in this process holds a view of the node older than
 * `view_number` (henge_view_number), either in a section or through a pin. A store can then delete
 * the keys that it has handed off, because no local thread is still acting on a ring in which it
 * owned them. Must not be called inside a section.
 *
 *   HENGE_TIMEOUT  An older view is still in use. henge_stats.oldest_section_reader names the
 *                  reader.
 *   HENGE_INVALID  No view with this number has been published yet.
 *
 * [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_await_readers(struct henge_node *node, uint64_t view_number, unsigned timeout_ms);

/* Returns one of the view's rings. The view owns it.
 *
 *   HENGE_RING_CURRENT  Current ownership: the ACTIVE and DRAINING members.
 *   HENGE_RING_NEXT     Future ownership: the JOINING and ACTIVE members.
 *
 * If the application has installed a ring, both are built from its member list instead
 * (henge/installed_ring.h).
 *
 * The two are the same object while no member is JOINING or DRAINING. The next ring already has the
 * fingerprint that it will have once it becomes current, but until then it shares the current
 * ring's version.
 *
 * No ring is built while the members have more than ring.points_max virtual nodes in total (2^24 by
 * default and at most). The view then returns the last current ring that could be built as both
 * rings, and that ring may contain members that are gone. This is logged and counted in
 * henge_stats.rings_refused. [wait-free] */
HENGE_PUBLIC const struct henge_ring *henge_view_ring(const struct henge_view *view,
                                                      enum henge_ring_which which);

/* Returns true if membership has changed and this view's ring does not reflect the change yet. To
 * observe ownership after a membership change, wait until this returns false.
 *
 * The first change after a quiet period is applied to the ring immediately, and further changes are
 * batched for publish.window_ms. Removing a dead member is deferred while other members are
 * suspected, so that ten simultaneous crashes produce one new ring instead of ten.
 * henge_stats.is_ring_pending provides the same information without a reader. [wait-free] */
HENGE_PUBLIC bool henge_view_is_ring_pending(const struct henge_view *view);

/* Finds the first `count` owners of a hash in the current ring, like henge_ring_owners and with the
 * same status codes. In addition, it lists the pending owners: members that own the hash in the
 * next ring but not in the current one. Send writes to both sets. henge_view_locate_all
 * (henge/routing.h) also finds their endpoints, so prefer that for requests. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_view_route(const struct henge_view *view,
                                                                 uint64_t hash, size_t count,
                                                                 struct henge_route *route_out);

/* Like henge_view_ring and henge_view_route, but for a ring that contains only the members with one
 * role. These rings exist for the roles listed in `ring.roles`; for any other role, the functions
 * return NULL and HENGE_NOT_FOUND respectively. Each role's ring is versioned separately, and
 * RING_CHANGED events cover only the ring of all members. [wait-free] */
HENGE_PUBLIC const struct henge_ring *henge_view_ring_of_role(const struct henge_view *view,
                                                              const char *role,
                                                              enum henge_ring_which which);
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_route_of_role(const struct henge_view *view, const char *role, uint64_t hash,
                         size_t count, struct henge_route *route_out);

/* Returns the view's sequence number, which increases by 1 with each view that this node publishes.
 * [wait-free] */
HENGE_PUBLIC uint64_t henge_view_number(const struct henge_view *view);

/* Returns a hash of the ALIVE and SUSPECT members. Nodes that agree on them have the same
 * fingerprint. [wait-free] */
HENGE_PUBLIC uint64_t henge_view_fingerprint(const struct henge_view *view);

/* Returns true if the member in this slot is currently ALIVE. The result may be more recent than
 * the view. [wait-free] */
HENGE_PUBLIC bool henge_view_is_up(const struct henge_view *view, uint32_t slot);

/* Like henge_view_is_up, but also false while the member is not serving (henge/health.h).
 * [wait-free] */
HENGE_PUBLIC bool henge_view_is_serving(const struct henge_view *view, uint32_t slot);

/* Returns this node's own slot. [wait-free] */
HENGE_PUBLIC uint32_t henge_view_self(const struct henge_view *view);

#ifdef __cplusplus
}
#endif
#endif
