/* operation_terms.h - the terms of an operation (struct henge_terms), and whether the cluster can
 * store an expiry time. Only the shard's thread may call these.
 *
 * A forwarded operation's terms follow its argument, and its `info` follows the result's value:
 *
 *     terms   u64 flags, u64 if_version.high, u64 if_version.low, u64 ttl_ms, u64 expires_ms
 *     info    u64 version.high, u64 version.low, u64 expires_ms, u64 now_ms
 *
 * The flags are 1 for is_conditional and 2 for tracks_absence. An operation with a flag that its
 * primary does not know fails with HENGE_UNSUPPORTED. */
#ifndef REPLICATION_LIB_REPLICA_REQUESTS_OPERATION_TERMS_H
#define REPLICATION_LIB_REPLICA_REQUESTS_OPERATION_TERMS_H

#include "replication/lib/replica/state/state.h"

enum { TERMS_BYTES = 40, INFO_BYTES = 32 };

/* Stored behind the operation's argument. */
struct terms {
    struct henge_terms given;
    struct henge_key_info info; /* belongs to the operation's result */
};

static inline bool terms_have_expiry(const struct henge_terms *terms) {
    return terms->ttl_ms != 0 || terms->expires_ms != 0;
}

void terms_write(const struct henge_terms *terms, uint8_t bytes_out[TERMS_BYTES]);
void info_write(const struct henge_key_info *info, uint8_t bytes_out[INFO_BYTES]);
/* These remove what they read from the end of the value, and return false if that is too short. */
bool terms_take(struct henge_record *record, struct henge_terms *terms_out);
bool info_take(struct henge_record *record, struct henge_key_info *info_out);

static inline bool expiry_is_enabled(const struct henge_shard *shard) {
    return shard->view->topology != NULL && shard->view->topology->record.has_expiry;
}
/* Returns false if some member is known to keep the cluster from enabling expiry. */
bool expiry_is_possible(struct henge_shard *shard);
/* Asks the coordinators for an epoch that enables it. */
void expiry_request(struct henge_shard *shard);

#endif
