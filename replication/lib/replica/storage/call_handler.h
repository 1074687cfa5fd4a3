/* call_handler.h - lets the checks in check/ call the application without a shard.
 *
 * Every call that an engine receives starts with a pointer to its handler, which is NULL in a
 * shard's own calls. Otherwise henge_storage_yield and henge_storage_done pass the call to it. */
#ifndef REPLICATION_LIB_REPLICA_STORAGE_CALL_HANDLER_H
#define REPLICATION_LIB_REPLICA_STORAGE_CALL_HANDLER_H

#include "henge/replica.h"

struct call_handler {
    bool (*yield)(void *call, const struct henge_record *record);
    void (*done)(void *call, enum henge_status status);
    void (*damaged)(void *call, uint64_t first, uint64_t last); /* NULL: it is ignored */
};

static inline const struct call_handler *call_handler_of(const void *call) {
    return *(const struct call_handler *const *)call;
}

/* The same for the update function. */
enum update_action { UPDATE_SET, UPDATE_DELETE, UPDATE_REPLY };

struct update_call {
    struct henge_update input; /* must be first */
    void (*act)(struct update_call *call, enum update_action action, const void *bytes,
                size_t size);
    struct henge_key_info (*info)(struct update_call *call);
    bool (*has_passed)(struct update_call *call, uint64_t expires_ms);
    struct henge_record_version (*next_version)(struct update_call *call);
    bool is_rejected, is_postponed;
    bool sets_expiry; /* henge_update_expire sets these */
    uint64_t expires_ms;
};

#endif
