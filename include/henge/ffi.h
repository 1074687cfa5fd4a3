/* henge/ffi.h - support for bindings: a whole lookup in one call, and a log without callbacks.
 *
 * In languages such as Python and Go, calling C costs far more than a lookup. Each lookup
 * function takes the latest view, does what henge_view_locate does, and returns only the ID of the
 * endpoint (henge/routing.h). A binding maps that to an object that it has cached. If the result is
 * 0 or is not in its cache, it repeats the lookup with the ordinary functions.
 *
 * The result is 0 if henge_view_locate fails, or if the reader or follower is NULL. It is also 0
 * for a reader that is already in a section, or that this process has inherited through a fork,
 * and for a key if the application hashes the keys itself (henge_ring_has_own_hash).
 * Only one thread at a time may use a reader or a follower, and a reader's node must still exist.
 *
 * The counts are `unsigned`, because some interfaces pass that type without a conversion. */
#ifndef HENGE_FFI_H
#define HENGE_FFI_H

#include <henge/follower.h>
#include <henge/runtime.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Looks up a key, in a section that lasts for the call. [wait-free] */
HENGE_PUBLIC uint64_t henge_reader_locate_key(struct henge_reader *reader, const void *key,
                                              unsigned key_bytes, unsigned replicas);
/* The same for a hash. [wait-free] */
HENGE_PUBLIC uint64_t henge_reader_locate_hash(struct henge_reader *reader, uint64_t hash,
                                               unsigned replicas);

/* Looks up a key in the follower's view, without refreshing it. [wait-free] */
HENGE_PUBLIC uint64_t henge_follower_locate_key(const struct henge_follower *follower,
                                                const void *key, unsigned key_bytes,
                                                unsigned replicas);
/* The same for a hash. [wait-free] */
HENGE_PUBLIC uint64_t henge_follower_locate_hash(const struct henge_follower *follower,
                                                 uint64_t hash, unsigned replicas);

/* In a result for all owners, these take the place of the lowest bits of each ID. */
enum { HENGE_ID_UP = 1 << 0, HENGE_ID_PENDING = 1 << 1 };

/* Looks up a batch in one section. `keys` has the `count` keys one after another, and `sizes` has
 * their sizes. Returns the number of IDs written, or 0 if the lookup fails as above or the sizes do
 * not add up to `keys_bytes`.
 *
 * If `counts_out` is NULL, it writes one ID per key, as henge_view_locate_keys finds them.
 * Otherwise it writes those of henge_view_locate_all_keys, up to 2 * replicas per key, and stores
 * their number for each key. [wait-free] */
HENGE_PUBLIC unsigned henge_reader_locate_keys(struct henge_reader *reader, const void *keys,
                                               unsigned keys_bytes, const unsigned *sizes,
                                               unsigned count, unsigned replicas, uint64_t *ids_out,
                                               uint8_t *counts_out);
/* The same in the follower's view. [wait-free] */
HENGE_PUBLIC unsigned henge_follower_locate_keys(const struct henge_follower *follower,
                                                 const void *keys, unsigned keys_bytes,
                                                 const unsigned *sizes, unsigned count,
                                                 unsigned replicas, uint64_t *ids_out,
                                                 uint8_t *counts_out);

/* A `write` callback for struct henge_log that never waits, unlike one that needs an interpreter's
 * lock or calls the application's logger. `context` is the descriptor of a connected datagram or
 * SOCK_SEQPACKET socket, cast to a pointer. Each message is one byte with the level, followed by
 * the line. If the socket is full, the line is dropped. Any thread. [non-blocking] */
HENGE_PUBLIC void henge_log_to_socket(void *context, enum henge_log_level level, const char *line);
/* Returns how many lines that callback has dropped in this process since the last call. Any thread.
 * [wait-free] */
HENGE_PUBLIC uint64_t henge_log_take_dropped(void);

#ifdef __cplusplus
}
#endif
#endif
