/* space.c - divides the disk space of disk.c between the log and the tree.
 *
 * The log, the growth of the tree in a checkpoint, and the pages that its steps copy are each
 * limited to a share of the space that is left. So the log shrinks as the disk fills up, and a
 * checkpoint fits until almost nothing is left. From 2 GiB on, the shares exceed the fixed limits.
 *
 * A record cannot be divided, however. Each area of the log may hold a copy of the largest one, and
 * a change to its predecessor rewrites it, into pages that LMDB reuses only two commits later. So
 * space for those four copies is never reported as free. */
#include "base/min_max.h"
#include "replication/servers/kv/disk.h"

#include <sys/statvfs.h>

enum {
    SEGMENT_BYTES = 64 * 1024 * 1024, /* from which the checkpoint of a small tree begins */
    LIMIT_BYTES_MIN = 64 * 1024,
    LIMITS_PER_SPACE = 8, /* two areas of the log, and two memtables in half-empty pages */
    STEP_BYTES = 8 * 1024 * 1024,
    SHORT_STEP_BYTES = 1024 * 1024,
    HEADROOM_SHARE = 40, /* of the capacity, for the pages that rewrites fragment */
    HEADROOM_BYTES_MAX = 256 * 1024 * 1024,
    RECORD_COPIES = 4,
    REUSE_FACTOR = 16
};

static uint64_t minus(uint64_t a, uint64_t b) {
    return a > b ? a - b : 0;
}

/* Returns the size of the pages that a checkpoint can allocate. */
static uint64_t page_bytes(const struct files *files, uint64_t volume_bytes) {
    const struct tree_space *tree = tree_space(files->tree);
    return min_of(volume_bytes, minus(files->map_bytes, tree->file_bytes)) + tree->usable_bytes;
}

struct budget space_budget(const struct files *files) {
    struct statvfs volume;
    const uint64_t volume_bytes =
        fstatvfs(files->directory_fd, &volume) == 0 && volume.f_blocks > 0
            ? (uint64_t)volume.f_bavail * volume.f_frsize + log_file_bytes(files->log)
            : UINT64_MAX;
    /* The log cannot use the tree's free pages. */
    const uint64_t share = min_of(page_bytes(files, volume_bytes), volume_bytes) / LIMITS_PER_SPACE;
    const size_t limit = share < LIMIT_BYTES_MIN ? LIMIT_BYTES_MIN : min_of(share, LOG_AREA_BYTES);
    return (struct budget){.page_bytes = page_bytes(files, volume_bytes),
                           .limit_bytes = limit,
                           .segment_bytes = min_of(limit / 2, SEGMENT_BYTES),
                           .step_bytes = min_of(limit / 2, STEP_BYTES)};
}

/* A segment has 9/16 of its limit from the start, and earns 5/16 as the checkpoint advances. */
uint64_t space_earned_bytes(const struct budget *budget, size_t buckets_written) {
    const uint64_t part = budget->limit_bytes / 16;
    return 9 * part + 5 * part * buckets_written / STORE_BUCKETS;
}

/* A sync of the log queues behind the pages of a step. Long steps are more efficient, however, so
 * the checkpoint takes them once writes come close to waiting for it. */
size_t space_step_bytes(const struct files *files, const struct budget *budget,
                        size_t buckets_written) {
    const bool is_behind = log_bytes(files->log) + budget->limit_bytes / 8 >
                           space_earned_bytes(budget, buckets_written);
    return is_behind ? budget->step_bytes : min_of(budget->step_bytes, SHORT_STEP_BYTES);
}

void space_note(struct files *files, const struct record *record) {
    files->largest_bytes = max_of(files->largest_bytes, record_size(record));
}

void space_scan(struct files *files) {
    struct statvfs volume;
    struct tree_scan scan = {.last = UINT64_MAX};
    struct damage damage = {0}; /* the read that needs the record reports it */
    const struct record *record;
    const uint64_t capacity_bytes =
        fstatvfs(files->directory_fd, &volume) == 0 && volume.f_blocks > 0
            ? min_of((uint64_t)volume.f_blocks * volume.f_frsize, files->map_bytes)
            : files->map_bytes;
    /* The headroom of a larger volume suffices for any record, so the scan is short. */
    while (capacity_bytes / HEADROOM_SHARE < (uint64_t)RECORD_COPIES * RESP_VALUE_MAX &&
           (record = tree_step(files->tree, &scan, &damage)) != NULL) {
        space_note(files, record);
    }
}

void space_measure(struct files *files, uint64_t record_bytes, struct henge_space *space) {
    const struct tree_space *tree = tree_space(files->tree);
    const uint64_t volume_bytes =
        space->capacity_bytes > 0 ? space->free_bytes + log_file_bytes(files->log) : UINT64_MAX;
    const uint64_t pending = minus(record_bytes, tree->state.bytes) * 2; /* in the memtables */
    if (space->capacity_bytes == 0 || space->capacity_bytes > files->map_bytes) {
        space->capacity_bytes = files->map_bytes;
    }
    files->largest_bytes = min_of(files->largest_bytes, max_of(record_bytes, tree->state.bytes));
    const uint64_t headroom =
        max_of(min_of(space->capacity_bytes / HEADROOM_SHARE, HEADROOM_BYTES_MAX),
               RECORD_COPIES * files->largest_bytes);
    const uint64_t pages = minus(page_bytes(files, volume_bytes), headroom);
    /* Holes are of no use to large records, and free pages are of none to other files. So each kind
     * of space counts only while some of the more general kind is left. */
    const uint64_t general = min_of(pages, volume_bytes);
    space->free_bytes = minus(min_of(pages + tree->hole_bytes, REUSE_FACTOR * general), pending);
    space->free_bytes = min_of(space->free_bytes, space->capacity_bytes);
    space->value_bytes_max = volume_bytes / 2; /* the log's areas cannot use free pages */
    space->stored_bytes = minus(tree->file_bytes, tree->free_bytes + tree->hole_bytes) + pending;
}
