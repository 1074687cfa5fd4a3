/* replication/lib/topology/maintenance/backup.c - the functions of henge/backup.h.
 *
 * When the record is exported, every acknowledged write is on a quorum of the owners that it names.
 * A later backup of such an owner still has that write or a newer one, provided that it is of the
 * same disk and has not given up the range. The import checks exactly that, so the record's quorums
 * remain valid, whichever epochs the backups have reached.
 *
 * The restored record depends only on the export, the restore ID and the salt, so all members
 * derive the same one. Its new cluster ID keeps it apart from the old cluster, from other restores
 * and from their stores. No write is made in its epoch, because a restarted primary waits for a
 * later one. */
#include "henge/backup.h"
#include "base/caller_struct.h"
#include "base/hash.h"
#include "base/parent_only.h"
#include "replication/lib/topology/coordinator/salt_tag.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* New versions must exceed those in every backup, even if a recovery has followed the export and
 * skipped up to twice RECOVERY_JUMP epochs. All members must use the same value. */
enum { IMPORT_JUMP = 4000000 };
/* The random bits of a cluster ID: see coordinator/salt_tag.h. */
#define RANDOM_ID_MASK (UINT64_C(0xfffffff) << 20)
#define START_EMPTY "Start this member with an empty data_dir instead"

struct import {
    const struct henge_config *config;
    struct memory memory;
    struct data_file file;
    char path[DATA_PATH_BYTES];
    struct member_file content;
    struct topology_record exported, saved;
    uint64_t restore_hash; /* of the export and the restore ID */
    char reason[HENGE_REASON_BYTES];
};

enum henge_status henge_topology_export(const struct henge_view *view, const void **record_out,
                                        size_t *bytes_out) {
    if (view->topology == NULL) {
        return HENGE_NOT_FOUND;
    }
    *record_out = view->topology->blob->bytes;
    *bytes_out = view->topology->blob->size;
    return HENGE_OK;
}

__attribute__((format(printf, 3, 4))) static enum henge_status
fail(struct import *import, enum henge_status status, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(import->reason, sizeof(import->reason), format, arguments);
    va_end(arguments);
    return status;
}

static enum henge_status fail_system(struct import *import, const char *action, const char *path) {
    char cause[128];
    return fail(import, HENGE_SYSTEM, "cannot %s %s: %s", action, path,
                strerror_r(errno, cause, sizeof(cause)));
}

static enum henge_status explain_input(struct import *import, enum henge_status status,
                                       const char *what) {
    switch (status) {
    case HENGE_CORRUPT:
        return fail(import, status, "%s is damaged or is not a topology; copy it again", what);
    case HENGE_UNSUPPORTED:
        return fail(import, status, "%s was written by a later release; import it with that", what);
    case HENGE_NOT_FOUND:
        return fail(import, status, "%s is missing or predates the managed topology. " START_EMPTY,
                    what);
    case HENGE_SYSTEM:
        return fail_system(import, "read", what);
    default:
        return status;
    }
}

/* --- The restored record --- */

static uint64_t restored_cluster_id(const struct import *import) {
    const uint64_t old_id = import->exported.cluster_id;
    const uint64_t change = import->restore_hash & RANDOM_ID_MASK;
    const uint64_t id = old_id ^ (change != 0 ? change : RANDOM_ID_MASK);
    return salt_tag_exists(old_id) ? salt_tag_apply(id, import->config->ring_salt) : id;
}

static enum henge_status restored_encode(struct import *import, uint8_t **bytes_out,
                                         size_t *size_out) {
    const struct topology_record *exported = &import->exported;
    struct topology_record record = *exported;
    record.cluster_id = restored_cluster_id(import);
    record.epoch += IMPORT_JUMP;
    struct topology_fence everything = {.until = UINT64_MAX, .epoch = record.epoch};
    record.fences = &everything;
    record.fences_count = 1;

    struct topology_history history[TOPOLOGY_HISTORY_MAX];
    const uint32_t dropped = record.history_count == TOPOLOGY_HISTORY_MAX;
    const uint32_t kept = record.history_count - dropped;
    for (uint32_t i = 0; i < kept; i++) {
        history[i] = exported->history[i + dropped];
    }
    history[kept] = (struct topology_history){.epoch = record.epoch,
                                              .time_ms = kept > 0 ? history[kept - 1].time_ms : 0,
                                              .proposal = import->restore_hash,
                                              .proposer = "import",
                                              .kind = TOPOLOGY_EPOCH_IMPORT,
                                              .exported_epoch = exported->epoch};
    record.history = history;
    record.history_count = kept + 1;
    return topology_record_encode(&import->memory, &record, bytes_out, size_out);
}

/* --- Checks --- */

static bool owns(const struct topology_record *record, const struct henge_ring *ring,
                 const char *name, uint64_t hash) {
    uint16_t owners[HENGE_ROUTE_OWNERS_MAX];
    bool is_owner = false;
    for (size_t i = henge_ring_walk(ring, hash, record->replicas, owners); i-- > 0;) {
        is_owner |= strcmp(record->members[owners[i]].name, name) == 0;
    }
    return is_owner;
}

/* Ownership changes only at a token of either ring, so it is enough to compare it there. */
static enum henge_status check_ranges(struct import *import) {
    const char *name = import->config->name;
    const uint8_t *salt = import->config->ring_salt;
    struct henge_ring *rings[] = {
        topology_record_ring(&import->memory, &import->exported, salt, HENGE_RING_CURRENT),
        topology_record_ring(&import->memory, &import->saved, salt, HENGE_RING_CURRENT)};
    enum henge_status status = rings[0] != NULL && rings[1] != NULL ? HENGE_OK : HENGE_NO_MEMORY;
    for (size_t which = 0; which < 2; which++) {
        struct henge_ring_range range;
        for (size_t i = 0;
             status == HENGE_OK && henge_ring_range_at(rings[which], i, &range) == HENGE_OK; i++) {
            if (owns(&import->exported, rings[0], name, range.until) &&
                !owns(&import->saved, rings[1], name, range.until)) {
                status = fail(import, HENGE_STALE,
                              "the ring changed between the export (epoch %" PRIu64
                              ") and the backup of %s (epoch %" PRIu64
                              "), which may therefore lack some of its ranges",
                              import->exported.epoch, name, import->saved.epoch);
            }
        }
    }
    ring_destroy(&import->memory, rings[0]);
    ring_destroy(&import->memory, rings[1]);
    return status;
}

static enum henge_status check_identity(struct import *import, const struct topology_member *self) {
    const struct topology_record *exported = &import->exported, *saved = &import->saved;
    const char *name = import->config->name;
    if (saved->cluster_id == restored_cluster_id(import)) {
        return fail(import, HENGE_CONFLICT,
                    "%s has already run in the restored cluster; start it as it is, or copy all "
                    "backups again",
                    name);
    }
    if (saved->cluster_id != exported->cluster_id && record_is_import(saved)) {
        return fail(import, HENGE_CONFLICT,
                    "%s was imported with another restore ID or export; use the same ones, or "
                    "copy its backup again",
                    name);
    }
    if (saved->cluster_id != exported->cluster_id) {
        return fail(import, HENGE_CONFLICT,
                    "the backup of %s belongs to cluster %016" PRIx64
                    ", but the export to cluster %016" PRIx64
                    "; use the export that was taken with it, on a fresh copy",
                    name, saved->cluster_id, exported->cluster_id);
    }
    const enum disk_match match = member_match_disk(self, import->content.identity.disk_id);
    if (self == NULL || (match != DISK_IS_RECORDED && match != DISK_IS_ROLLED_BACK)) {
        return fail(import, HENGE_CONFLICT, "the export %s %s. " START_EMPTY,
                    self == NULL ? "has no member" : "names another disk for", name);
    }
    if (saved->epoch >= exported->epoch + IMPORT_JUMP) {
        return fail(import, HENGE_CONFLICT,
                    "the export (epoch %" PRIu64 ") is too old for the backup of %s (epoch %" PRIu64
                    "); use the one that was taken with it",
                    exported->epoch, name, saved->epoch);
    }
    return HENGE_OK;
}

static enum henge_status check_age(struct import *import, const struct topology_member *self) {
    if (self->disk_id != import->content.identity.disk_id) {
        return fail(import, HENGE_STALE,
                    "%s was started from a backup without an import, so the age of that backup "
                    "can no longer be checked. If it predates the export, it may lack "
                    "acknowledged writes",
                    self->name);
    }
    if (identity_knows_run(&import->content.identity, self->run) &&
        self->synced_epoch <= import->saved.epoch) {
        return HENGE_OK;
    }
    return fail(import, HENGE_STALE,
                "the backup of %s (epoch %" PRIu64 ") is older than the export (epoch %" PRIu64
                "), so it may lack acknowledged writes",
                self->name, import->saved.epoch, import->exported.epoch);
}

/* --- Writing --- */

static enum henge_status save(struct import *import, const uint8_t *bytes, size_t size) {
    char other[DATA_PATH_BYTES];
    struct stat before;
    struct data_file file = import->file;
    /* The addresses could lead a restored member to the original cluster, if that still runs. */
    file.suffix = "peers";
    if (unlink(data_file_path(&file, other)) != 0 && errno != ENOENT) {
        return fail_system(import, "remove", other);
    }
    file.suffix = "topology.before-import";
    if (stat(import->path, &before) != 0 ||
        data_file_write(&file, (const char *)import->content.block, import->content.block_bytes) !=
            HENGE_OK) {
        return fail_system(import, "write", data_file_path(&file, other));
    }
    if (!member_file_save(&import->memory, &import->file, &import->content.identity, bytes, size)) {
        return fail_system(import, "write", import->path);
    }
    /* Needed for an import by root. Any other user already owns the files that it has created. */
    (void)!chown(data_file_path(&file, other), before.st_uid, before.st_gid);
    (void)!chown(import->path, before.st_uid, before.st_gid);
    return HENGE_OK;
}

static enum henge_status apply(struct import *import, const uint8_t *bytes, size_t size,
                               unsigned flags) {
    if (import->content.record_bytes == size && memcmp(import->content.record, bytes, size) == 0) {
        return HENGE_OK; /* imported before */
    }
    const struct topology_member *self =
        topology_record_find(&import->exported, import->config->name);
    enum henge_status status = check_identity(import, self);
    if (status == HENGE_OK && (flags & HENGE_IMPORT_FORCE) == 0) {
        status = check_ranges(import);
        status = status == HENGE_OK ? check_age(import, self) : status;
    }
    if (status != HENGE_OK || (flags & HENGE_IMPORT_DRY_RUN) != 0) {
        return status;
    }
    import->content.identity.disk_id = self->disk_id;
    import->content.identity.recorded_run = self->run;
    return save(import, bytes, size);
}

static enum henge_status import_locked(struct import *import, unsigned flags) {
    struct member_file *content = &import->content;
    enum henge_status status = member_file_load(&import->memory, &import->file, content);
    if (status == HENGE_OK) {
        status = content->record_bytes == 0
                     ? HENGE_NOT_FOUND
                     : topology_record_decode(&import->memory, content->record,
                                              content->record_bytes, &import->saved);
    }
    if (explain_input(import, status, import->path) == HENGE_OK) {
        uint8_t *bytes = NULL;
        size_t size = 0;
        status = restored_encode(import, &bytes, &size);
        if (status == HENGE_OK) {
            status = apply(import, bytes, size, flags);
            memory_release(&import->memory, bytes, size, HENGE_MEMORY_RING);
        }
        topology_record_release(&import->memory, &import->saved);
    }
    member_file_release(&import->memory, content);
    return status;
}

/* The flock detects applications that lock their directory, whichever release they use. */
static enum henge_status import_decoded(struct import *import, unsigned flags) {
    const char *directory = import->config->data_dir;
    if (salt_tag_contradicts(import->exported.cluster_id, import->config->ring_salt)) {
        return fail(import, HENGE_CONFLICT,
                    "the export was made with another ring_salt; use the cluster's key file");
    }
    struct lock_file lock = lock_file_open(directory, O_RDONLY | O_DIRECTORY, 0);
    if (lock.fd < 0) {
        return fail_system(import, "open", directory);
    }
    const bool is_in_use = (flock(lock.fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) ||
                           member_directory_is_held(lock.fd);
    const enum henge_status status =
        is_in_use
            ? fail(import, HENGE_BUSY,
                   "%s is in use; an import is for a backup, not for a running member", directory)
            : import_locked(import, flags);
    lock_file_close(&lock);
    return status;
}

enum henge_status henge_topology_import(const struct henge_config *config, const void *record,
                                        size_t record_bytes, const char *restore_id, unsigned flags,
                                        char *reason_out, size_t reason_bytes) {
    struct import import = {.config = config, .file = member_file_of(config)};
    enum henge_status status;
    restore_id = restore_id != NULL ? restore_id : "";
    memory_init(&import.memory, NULL);
    (void)data_file_path(&import.file, import.path);
    if (!caller_struct_is_known(config, sizeof(*config))) {
        status = fail(&import, HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_config"));
    } else if (config->name[0] == '\0' || config->data_dir[0] == '\0' || record == NULL ||
               (flags & ~(unsigned)(HENGE_IMPORT_DRY_RUN | HENGE_IMPORT_FORCE)) != 0) {
        status = fail(&import, HENGE_INVALID,
                      "an import needs a name, a data_dir, a record and known flags");
    } else if (restore_id[0] == '\0' && (flags & HENGE_IMPORT_DRY_RUN) == 0) {
        status = fail(&import, HENGE_INVALID, "an import needs a restore ID");
    } else {
        status = topology_record_decode(&import.memory, record, record_bytes, &import.exported);
        (void)explain_input(&import, status, "the export");
    }
    if (status == HENGE_OK) {
        import.restore_hash = hash64_pair(hash64(record, record_bytes), hash64_text(restore_id));
        status = import_decoded(&import, flags);
        topology_record_release(&import.memory, &import.exported);
    }
    if (reason_out != NULL && reason_bytes > 0) {
        const char *text = import.reason[0] != '\0' ? import.reason : henge_status_text(status);
        (void)snprintf(reason_out, reason_bytes, "%s", status == HENGE_OK ? "" : text);
    }
    return status;
}
