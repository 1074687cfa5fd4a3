/* henge/ffi.h - a whole lookup in one call, for bindings.
 *
 * In languages such as Python and Go, calling C costs far more than a lookup. Each of these
 * functions takes the latest view, does what henge_view_locate does, and returns only the ID of the
 * endpoint (henge/routing.h). A binding maps that to an object that it has cached. If the result is
 * 0 or is not in its cache, it repeats the lookup with the ordinary functions.
 *
 * The result is 0 if henge_view_locate fails, or if the reader or follower is NULL. It is also 0
 * for a reader that is already in a section, or that this process has inherited through a fork.
 * Only one thread at a time may use a reader or a follower, and a reader's node must still exist.
 *
 * The counts are `unsigned`, because some interfaces pass that type without a conversion. */
#ifndef HENGE_FFI_H
#define HENGE_FFI_H

#include <henge/follower.h>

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

#ifdef __cplusplus
}
#endif
#endif
