/* member_file.h - NAME.topology in data_dir: the identity of this member's disk,
 * and the last epoch that it has synced. Any thread; blocks for the disk.
 *
 * Without a data_dir, there is never a file and saving always succeeds. */
#ifndef REPLICATION_LIB_TOPOLOGY_MEMBER_MEMBER_FILE_H
#define REPLICATION_LIB_TOPOLOGY_MEMBER_MEMBER_FILE_H

#include "base/memory.h"
#include "base/parent_only.h"
#include "core/storage/data_file.h"

enum { MEMBER_RUNS_MAX = 32 };

struct disk_identity {
    uint64_t disk_id;
    uint64_t recorded_run;          /* the last of its runs that an epoch has named */
    uint64_t runs[MEMBER_RUNS_MAX]; /* the latest runs on this disk, newest first; 0: unused */
};

struct member_file {
    struct disk_identity identity;
    const uint8_t *record; /* points into `block` */
    size_t record_bytes;   /* 0: the member was in gossip mode */
    uint8_t *block;
    size_t block_bytes;
};

struct data_file member_file_of(const struct henge_config *config);
/* Release the result even after a failure. Fails with HENGE_NOT_FOUND, HENGE_CORRUPT,
 * HENGE_UNSUPPORTED (for a later format), HENGE_NO_MEMORY, or HENGE_SYSTEM and errno. */
enum henge_status member_file_load(struct memory *memory, const struct data_file *file,
                                   struct member_file *content_out);
void member_file_release(struct memory *memory, struct member_file *content);
/* Fills in the identity and the block, which is the file's content. Release the result. Returns
 * false if out of memory. */
bool member_file_encode(struct memory *memory, const struct disk_identity *identity,
                        const void *record, size_t record_bytes, struct member_file *content_out);
/* Replaces the file atomically and syncs it. On failure, errno has the cause. */
bool member_file_save(struct memory *memory, const struct data_file *file,
                      const struct disk_identity *identity, const void *record,
                      size_t record_bytes);

/* Marks the file's directory as in use until the result is closed. Any number of
 * members may do so. It is not open if there is no data_dir, or if that cannot be locked. */
struct lock_file member_directory_hold(const struct data_file *file);
bool member_directory_is_held(int directory_fd);

#endif
