/* henge/follower.h - routing in a process that is not a member of the cluster.
 *
 * A node with the setting `view_file` keeps its view in that file. A follower loads the file into
 * an ordinary struct henge_view, for the lookups of routing.h, reader.h, ring.h and members.h.
 * docs/followers.md has an example, and docs/internals/file-formats.md the file's format.
 *
 * A follower has no thread, socket or cluster key, and holds no descriptor, mapping or lock between
 * calls. It therefore keeps working on both sides of a fork, and nothing that happens to the file
 * can affect a view that it has loaded.
 *
 * One thread at a time may use a follower. Create one per thread, or pin its view and pass that to
 * other threads. */
#ifndef HENGE_FOLLOWER_H
#define HENGE_FOLLOWER_H

#include <henge/reader.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_follower; /* opaque */

enum {
    HENGE_VIEW_FILE_BYTES_MAX = 256 * 1024 * 1024, /* a larger file is neither written nor read */
    HENGE_VIEW_FILE_STALE_MS = 3000                /* six of the publisher's heartbeats */
};

/* Creates a follower of the file at `path`, which need not exist yet. Its view is empty until
 * henge_follower_refresh has loaded one. `allocator` is copied, and may be NULL to use malloc.
 *
 * Returns HENGE_INVALID if the path is NULL, empty or longer than PATH_MAX, and may also return
 * HENGE_NO_MEMORY. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_follower_create(const char *path, const struct henge_allocator *allocator,
                      struct henge_follower **follower_out);

/* Frees the follower and its views. It is fatal if one is still pinned. NULL is ignored.
 * [may block] */
HENGE_PUBLIC void henge_follower_destroy(struct henge_follower *follower);

/* Loads whatever has changed in the file. Nothing else updates the view, so call this before each
 * request. If the file was checked less than interval_ms ago, the call only reads the clock and
 * repeats the last result. That clock advances with the kernel's tick, every 1 to 10 ms. 5 is a
 * good interval, and 0 always checks.
 *
 * With these results, the view is the one in the file:
 *
 *   HENGE_OK           The publisher is running.
 *   HENGE_STOPPED      The publisher has shut down, or has left its cluster.
 *   HENGE_STALE        Its last heartbeat is older than HENGE_VIEW_FILE_STALE_MS: it has crashed,
 *                      is stalled, or cannot write the file.
 *
 * With these, and with HENGE_NO_MEMORY, the previous view stays:
 *
 *   HENGE_NOT_FOUND    The file does not exist.
 *   HENGE_CORRUPT      It is damaged, or is not a view file.
 *   HENGE_UNSUPPORTED  It has a newer format.
 *   HENGE_FULL         It exceeds HENGE_VIEW_FILE_BYTES_MAX.
 *   HENGE_SYSTEM       It cannot be read.
 *
 * No result is final: the follower recovers when the publisher does. reason_out, which may be NULL,
 * explains any result other than HENGE_OK. [may block: reads the file, and allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_follower_refresh(struct henge_follower *follower, unsigned interval_ms, char *reason_out,
                       size_t reason_bytes);

/* Returns whether the view can be trusted, as of the last refresh. Use it in a health check.
 *
 * HENGE_OK from a refresh only means that the publisher is running. If it is partitioned from its
 * cluster, for example, it keeps publishing a ring that no other member has. So this also requires
 * that the publisher has no condition that makes routes wrong or outdated.
 *
 * reason_out, which may be NULL, explains a result of false. [non-blocking] */
HENGE_PUBLIC bool henge_follower_is_healthy(const struct henge_follower *follower, char *reason_out,
                                            size_t reason_bytes);

/* Returns the view, which is never NULL. It is valid until the next henge_follower_refresh, or for
 * as long as it is pinned (henge_view_pin). It differs from a node's view in these ways:
 *
 * - Its liveness is immutable too, so a pinned view does not show later failures.
 * - View numbers and ring versions are the follower's own. The initial, empty view has number 0.
 * - Slots change when the publisher restarts, along with the ring version. Endpoint IDs do not.
 * - henge_view_self is HENGE_NO_SLOT, and members have no round-trip time or last contact.
 * - henge_view_primary works, but the fencing checks of henge/primary.h admit nothing.
 *
 * [wait-free] */
HENGE_PUBLIC const struct henge_view *henge_follower_view(const struct henge_follower *follower);

/* Returns the time since the last heartbeat that the follower has loaded, or UINT64_MAX if there is
 * none. Use it to limit how long you route by an outdated view. Once a heartbeat has been loaded,
 * setting the wall clock does not change its age. [non-blocking] */
HENGE_PUBLIC uint64_t henge_follower_age_ms(const struct henge_follower *follower);

#ifdef __cplusplus
}
#endif
#endif
