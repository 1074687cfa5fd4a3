/* export.c - rocks's part of the salvage command (servers/frontend/salvage/export.h).
 *
 * It reads all tables and WALs of a shard, and ignores the manifest. As in RocksDB, the entry with
 * the highest sequence number wins, unless a later range deletion covers it. Damage can leave a key
 * with entries in both key spaces, and then their versions decide. */
#include "servers/frontend/salvage/export.h"

#include "servers/frontend/salvage/ranking.h"
#include "servers/rocks/format.h"
#include "servers/rocks/logs.h"
#include "servers/rocks/rocks.h"
#include "servers/rocks/tables.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

struct deletion {
    uint64_t sequence;
    struct prefix begin, end;
};

struct shard {
    struct exporter *exporter;
    char directory[PATH_MAX];
    DIR *listing;
    struct ranking entries;
    struct buffer deletions;
};

static void read_files(struct shard *shard, void (*visit)(void *, const struct raw_entry *)) {
    rewinddir(shard->listing);
    for (const struct dirent *entry; (errno = 0, entry = readdir(shard->listing)) != NULL;) {
        const bool is_table = fnmatch("*.sst", entry->d_name, 0) == 0;
        if (is_table || fnmatch("*.log", entry->d_name, 0) == 0) {
            struct file_image file = export_load(shard->exporter, shard->directory, entry->d_name);
            if (!(is_table ? table_read : log_read)(file, (struct raw_visitor){visit, shard})) {
                export_note_damage(shard->exporter, shard->directory, entry->d_name);
            }
            file_image_free(&file);
        }
    }
    if (errno != 0) {
        export_fail(shard->exporter, shard->directory, strerror(errno));
    }
}

static struct prefix padded(struct slice key) {
    struct prefix prefix = {{0}};
    memcpy(prefix.bytes, key.bytes, key.size < PREFIX_BYTES ? key.size : PREFIX_BYTES);
    return prefix;
}

static struct henge_record_version rank_of(const struct raw_entry *entry) {
    return (struct henge_record_version){.low = entry->sequence};
}

static void rank_entry(void *context, const struct raw_entry *entry) {
    struct shard *shard = context;
    if (entry->type == RAW_DELETE_RANGE) {
        const struct deletion deletion = {entry->sequence, padded(entry->key),
                                          padded(entry->value)};
        buffer_append(&shard->deletions, &deletion, sizeof(deletion));
    } else {
        ranking_note(&shard->entries, entry->key, rank_of(entry));
    }
}

/* Only healing deletes ranges, so there are few. */
static bool is_covered(const struct shard *shard, const struct raw_entry *entry) {
    const struct deletion *all = (const void *)buffer_bytes(&shard->deletions);
    for (size_t i = 0; i < buffer_size(&shard->deletions) / sizeof(*all); i++) {
        if (all[i].sequence > entry->sequence &&
            memcmp(all[i].begin.bytes, entry->key.bytes, PREFIX_BYTES) <= 0 &&
            memcmp(entry->key.bytes, all[i].end.bytes, PREFIX_BYTES) < 0) {
            return true;
        }
    }
    return false;
}

static void offer_entry(void *context, const struct raw_entry *entry) {
    struct shard *shard = context;
    struct header header;
    if (entry->type == RAW_PUT && entry->key.size >= PREFIX_BYTES &&
        header_decode(entry->value, &header) &&
        ranking_find(&shard->entries, entry->key, rank_of(entry)) != NULL &&
        !is_covered(shard, entry)) {
        struct henge_record record = record_decode(entry->key, entry->value, &header);
        /* The header of a split record only shows that earlier values are outdated. */
        record.is_deleted |= entry->key.bytes[0] == INDEX && is_split(&header);
        export_offer(shard->exporter, &record, record.version);
    }
}

static void offer_all(void *shard) {
    read_files(shard, offer_entry);
}

static void export_shard(struct shard *shard) {
    const int lock = openat(dirfd(shard->listing), "LOCK", O_RDONLY | O_CLOEXEC);
    if (lock >= 0 && fcntl(lock, F_SETLK, &(struct flock){.l_type = F_RDLCK}) != 0) {
        export_fail(shard->exporter, shard->directory,
                    errno == EAGAIN ? EXPORT_IN_USE : strerror(errno));
    }
    read_files(shard, rank_entry);
    export_records(shard->exporter, offer_all, shard);
    ranking_free(&shard->entries);
    buffer_free(&shard->deletions);
    if (lock >= 0) {
        close(lock);
    }
}

void export_shards(struct exporter *exporter, const char *data_dir) {
    for (uint32_t i = 0; i < HENGE_SHARDS_MAX; i++) {
        struct shard shard = {.exporter = exporter};
        snprintf(shard.directory, sizeof(shard.directory), "%s/shard-%u", data_dir, i);
        shard.listing = opendir(shard.directory);
        if (shard.listing != NULL) {
            export_shard(&shard);
            closedir(shard.listing);
        } else if (errno != ENOENT) {
            export_fail(exporter, shard.directory, strerror(errno));
        }
    }
}
