/* services/transfers/directory.c - makes sure that data_dir is fit for a store, and belongs to this
 * node, before the store is attached.
 *
 * henge's files have the member's name, but the storage engine's do not. Two members on the same
 * files would delete each other's ranges, and a disk under a new name would escape all that the
 * witnesses know about it. */
#include "base/hash.h"
#include "base/log.h"
#include "core/diagnostics/condition_text.h"
#include "membership/state/record.h"
#include "services/transfers/store_files.h"
#include "services/transfers/transfers_internal.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

static enum henge_status fail(const struct henge_transfers *transfers, const char *action,
                              struct henge_condition_state *refusal) {
    char text[128];
    CONDITION_CAUSE(refusal, "cannot %s the data_dir %.100s: %s", action,
                    transfers->env->config->data_dir, strerror_r(errno, text, sizeof(text)));
    CONDITION_REMEDY(refusal, "use a writable directory on a file system that supports locks");
    return HENGE_SYSTEM;
}

/* --- Settings --- */

static enum henge_status check_settings(const struct henge_config *config,
                                        const struct henge_transfers_options *options,
                                        struct henge_condition_state *refusal) {
    if (options->is_expendable && options->has_quorum_writes) {
        CONDITION_CAUSE(refusal,
                        "the application sets both is_expendable, which gives up keys, and "
                        "has_quorum_writes, which promises to keep them");
        CONDITION_REMEDY(refusal, "set only one of them");
        return HENGE_INVALID;
    }
    if (config->data_dir[0] == '\0' && (options->has_quorum_writes || !options->is_empty) &&
        !MUTANT(DATA_DIR_OPTIONAL)) {
        CONDITION_CAUSE(refusal, "data_dir is not set, so after a restart this member would not "
                                 "know which members hold data");
        CONDITION_REMEDY(refusal, "set data_dir to a directory on the volume that has the data%s",
                         options->has_quorum_writes ? "" : "; only a store in memory needs none");
        return HENGE_INVALID;
    }
    if (options->has_quorum_writes && config->ring_policy != HENGE_RING_POLICY_STORAGE) {
        CONDITION_CAUSE(refusal, "the application writes with quorums, which is unsafe if a "
                                 "minority can change the ring");
        CONDITION_REMEDY(refusal, "set ring.policy = storage on all members");
        return HENGE_INVALID;
    }
    if ((options->data_id == 0) != (options->data_version == 0)) {
        CONDITION_CAUSE(refusal, "the application passes only one of data_id and data_version, "
                                 "but versions can be compared only within one database");
        CONDITION_REMEDY(refusal,
                         "pass both, or neither; a database without commits has version 1");
        return HENGE_INVALID;
    }
    return HENGE_OK;
}

/* --- The lock --- */

/* Returns a positive offset that differs between nodes, even if they have the same name. */
static off_t own_offset(const struct henge_transfers *transfers) {
    const struct henge_view *view;
    struct henge_member self;
    uint64_t hash = hash64_text(transfers->env->config->name);
    henge_reader_begin(transfers->reader, &view);
    if (henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK) {
        hash = hash64_pair(hash, hash64(record_boot_id(self.record), RECORD_BOOT_BYTES));
    }
    henge_reader_end(transfers->reader);
    return (off_t)(hash >> 2) + 1;
}

/* Each store takes a shared lock on its node's byte of the file, and then looks for a lock on any
 * other. So the stores of one node can coexist, and of two nodes, at least one sees the other. */
static enum henge_status lock(struct henge_transfers *transfers,
                              struct henge_condition_state *refusal) {
    const char *directory = transfers->env->config->data_dir;
    const off_t offset = own_offset(transfers);
    struct flock own = {.l_type = F_RDLCK, .l_start = offset, .l_len = 1};
    struct flock below = {.l_type = F_WRLCK, .l_len = offset};
    struct flock above = {.l_type = F_WRLCK, .l_start = offset + 1};
    char path[DATA_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/stores.lock", directory);
    transfers->directory.lock = lock_file_open(path, O_RDONLY | O_CREAT | O_NONBLOCK, 0666);
    const int fd = transfers->directory.lock.fd;
    if (fd < 0 || fcntl(fd, F_OFD_SETLK, &own) != 0 || fcntl(fd, F_OFD_GETLK, &below) != 0 ||
        fcntl(fd, F_OFD_GETLK, &above) != 0) {
        return fail(transfers, "lock", refusal);
    }
    if ((below.l_type == F_UNLCK && above.l_type == F_UNLCK) || MUTANT(DIRECTORY_SHARED)) {
        return HENGE_OK;
    }
    lock_file_close(&transfers->directory.lock);
    CONDITION_CAUSE(refusal,
                    "another node keeps its data in the data_dir %.100s, and the two would delete "
                    "each other's keys",
                    directory);
    CONDITION_REMEDY(refusal, "give each member its own data_dir, or stop the other process");
    return HENGE_CONFLICT;
}

/* --- Whose state it has --- */

/* Returns the name of the next state file, or NULL. *is_own_out: it has this member's name. */
static const char *next_state_file(DIR *directory, const char *name, bool *is_own_out) {
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread has this stream */
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        const size_t bytes = store_file_owner_bytes(entry->d_name);
        if (bytes > 0) {
            *is_own_out = bytes == strlen(name) && memcmp(entry->d_name, name, bytes) == 0;
            return entry->d_name;
        }
    }
    return NULL;
}

/* Returns whether the directory has another member's state, and none of this one's. */
static bool find_previous_owner(DIR *directory, const char *name,
                                char owner_out[HENGE_NAME_BYTES]) {
    bool is_own = false;
    owner_out[0] = '\0';
    for (const char *file; !is_own && (file = next_state_file(directory, name, &is_own)) != NULL;) {
        (void)snprintf(owner_out, HENGE_NAME_BYTES, "%.*s", (int)store_file_owner_bytes(file),
                       file);
    }
    return !is_own && owner_out[0] != '\0';
}

/* The state of the previous owner will not describe the data any more, so it must not return to it.
 * The first save syncs the directory. */
static bool take_over(DIR *directory, const char *name) {
    bool is_own;
    rewinddir(directory);
    for (const char *file; (file = next_state_file(directory, name, &is_own)) != NULL;) {
        char aside[DATA_PATH_BYTES];
        (void)snprintf(aside, sizeof(aside), "%s.unused", file);
        if (renameat(dirfd(directory), file, dirfd(directory), aside) != 0) {
            return false;
        }
    }
    return true;
}

static enum henge_status check_owner(struct henge_transfers *transfers, bool is_restored,
                                     struct henge_condition_state *refusal) {
    const struct henge_config *config = transfers->env->config;
    char owner[HENGE_NAME_BYTES];
    DIR *directory = opendir(config->data_dir);
    if (directory == NULL) {
        return fail(transfers, "list", refusal);
    }
    enum henge_status status = HENGE_OK;
    const bool is_foreign =
        find_previous_owner(directory, config->name, owner) && !MUTANT(RENAMED_DISK_ACCEPTED);
    if (is_foreign && !is_restored) {
        CONDITION_CAUSE(refusal,
                        "the data_dir %.70s belongs to the member %s, so its keys could undo "
                        "deletions. Nothing has been deleted",
                        config->data_dir, owner);
        CONDITION_REMEDY(
            refusal, "start under that name, or with an empty data_dir; or, to merge its keys "
                     "anyway, start once as restored, in the way that the application provides");
        transfers->directory.is_foreign = true;
        status = HENGE_CONFLICT;
    } else if (is_foreign && !take_over(directory, config->name)) {
        status = fail(transfers, "rename files in", refusal);
    }
    (void)closedir(directory);
    return status;
}

void directory_init(struct henge_transfers *transfers) {
    transfers->directory.lock.fd = -1;
}

void directory_refuse(struct henge_transfers *transfers, struct henge_condition_state *refusal) {
    /* The application may exit before the condition is logged. */
    log_write(transfers->env->log, HENGE_LOG_ERROR, "%s cannot store data: %s; %s",
              transfers->env->config->name, refusal->cause, refusal->remedy);
    (void)store_call(transfers, &(struct store_call){.operation = STORE_REFUSE, .texts = refusal});
}

enum henge_status directory_claim(struct henge_transfers *transfers,
                                  const struct henge_transfers_options *options) {
    const struct henge_config *config = transfers->env->config;
    struct henge_condition_state refusal = {0};
    enum henge_status status = check_settings(config, options, &refusal);
    if (status == HENGE_OK && config->data_dir[0] != '\0') {
        status = lock(transfers, &refusal);
        status =
            status == HENGE_OK ? check_owner(transfers, options->is_restored, &refusal) : status;
    }
    if (status != HENGE_OK) {
        directory_refuse(transfers, &refusal);
    }
    return status;
}

void directory_release(struct henge_transfers *transfers) {
    lock_file_close(&transfers->directory.lock);
}
