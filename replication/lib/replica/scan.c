/* replication/lib/replica/scan.c - the public function that requests a page of a scan. */
#include "base/min_max.h"
#include "henge/scan.h"
#include "base/caller_struct.h"
#include "replication/lib/replica/intake.h"
#include "replication/lib/replica/scans/gather.h"

enum { FIRST_BYTES = CALLER_STRUCT_FIRST_BYTES(struct henge_scan, context), PAGE_KEYS = 100 };

static bool is_valid_bound(const struct henge_replica *replica, const void *key, size_t key_bytes) {
    return key_bytes <= replica->options.key_bytes_max && (key != NULL || key_bytes == 0);
}

static bool fits_kind(const struct henge_scan *scan) {
    switch (scan->kind) {
    case HENGE_SCAN_ALL:
        return scan->until_bytes == 0 && !scan->is_reverse;
    case HENGE_SCAN_GROUP:
        return scan->until_hash == 0 && !scan->keeps_groups_whole && !scan->is_local;
    }
    return false;
}

bool scan_read(const struct henge_replica *replica, const struct henge_scan *given,
               struct henge_scan *scan_out) {
    struct henge_scan scan = {.size_bytes = sizeof(scan)};
    if (!caller_struct_has_size(given, FIRST_BYTES) ||
        !caller_struct_read(&scan, sizeof(scan), FIRST_BYTES, given)) {
        return false;
    }
    scan.keys_max = scan.keys_max != 0 ? min_of(scan.keys_max, HENGE_PAGE_KEYS_MAX) : PAGE_KEYS;
    *scan_out = scan;
    return scan.done != NULL && fits_kind(&scan) &&
           is_valid_bound(replica, scan.from, scan.from_bytes) &&
           is_valid_bound(replica, scan.until, scan.until_bytes);
}

enum henge_status scan_start(struct henge_shard *shard, const struct henge_scan *scan,
                             uint64_t submitted_ns) {
    if (shard->is_closed || (shard->is_stopping && !replica_is_stop_held(shard->replica))) {
        return HENGE_STOPPED;
    }
    if (shard->submitted_ns == 0) {
        shard->submitted_ns = env_now_ns(shard->replica->env);
    }
    const pthread_t outer = blocks_enter(&shard->blocks);
    const bool has_begun =
        gather_begin(shard, scan, time_earlier(submitted_ns, shard->submitted_ns));
    blocks_leave(&shard->blocks, outer);
    return has_begun ? HENGE_OK : HENGE_FULL;
}

enum henge_status henge_shard_scan(struct henge_shard *shard, const struct henge_scan *given) {
    struct henge_scan scan;
    if (!scan_read(shard->replica, given, &scan)) {
        return HENGE_INVALID;
    }
    return replica_is_stopping(shard->replica) ? HENGE_STOPPED
                                               : scan_start(shard, &scan, TIME_NEVER);
}
