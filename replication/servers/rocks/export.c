/* export.c - rocks's part of the salvage command (replication/servers/frontend/salvage/export.h).
 *
 * It reads a shard's tables and WALs, and henge's versions decide between the entries of a key.
 * Sequence numbers cannot, because RocksDB sets them to zero in its last level.
 *
 * RocksDB's deletions have no version, so each covers the entries with a lower sequence number.
 * That is right only among live tables. A crash can leave obsolete ones behind, which are skipped
 * as far as the manifest is readable. */
#include "replication/servers/frontend/salvage/export.h"

#include "replication/servers/frontend/salvage/ranking.h"
#include "replication/servers/rocks/format.h"
#include "replication/servers/rocks/logs.h"
#include "replication/servers/rocks/manifest.h"
#include "replication/servers/rocks/rocks.h"
#include "replication/servers/rocks/tables.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct deletion {
    uint64_t sequence;
    struct prefix begin, end;
};

struct shard {
    struct exporter *exporter;
    char directory[PATH_MAX];
    DIR *listing;
    struct table_set obsolete;
    struct ranking deleted_keys;
    struct buffer deletions; /* of ranges */
};

/* Returns NULL after the last one, and then starts over. */
static const char *next_file(struct shard *shard) {
    errno = 0;
    const struct dirent *entry = readdir(shard->listing);
    if (entry != NULL) {
        return entry->d_name;
    }
    if (errno != 0) {
        export_fail(shard->exporter, shard->directory, strerror(errno));
    }
    rewinddir(shard->listing);
    return NULL;
}

static void read_manifests(struct shard *shard) {
    for (const char *name; (name = next_file(shard)) != NULL;) {
        struct file_image file;
        if (fnmatch("MANIFEST-*", name, 0) == 0 && file_image_load(shard->directory, name, &file)) {
            manifest_find_obsolete(file, dirfd(shard->listing), &shard->obsolete);
            file_image_free(&file);
        }
    }
}

static void read_files(struct shard *shard, void (*visit)(void *, const struct raw_entry *)) {
    for (const char *name; (name = next_file(shard)) != NULL;) {
        const bool is_table = fnmatch("*.sst", name, 0) == 0;
        if (is_table ? !table_set_has(&shard->obsolete, strtoull(name, NULL, 10))
                     : fnmatch("*.log", name, 0) == 0) {
            struct file_image file = export_load(shard->exporter, shard->directory, name);
            if (!(is_table ? table_read : log_read)(file, (struct raw_visitor){visit, shard})) {
                export_note_damage(shard->exporter, shard->directory, name);
            }
            file_image_free(&file);
        }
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

static void note_deletion(void *context, const struct raw_entry *entry) {
    struct shard *shard = context;
    if (entry->type == RAW_DELETE_RANGE) {
        const struct deletion deletion = {entry->sequence, padded(entry->key),
                                          padded(entry->value)};
        buffer_append(&shard->deletions, &deletion, sizeof(deletion));
    } else if (entry->type == RAW_DELETE) {
        ranking_note(&shard->deleted_keys, entry->key, rank_of(entry));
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
        !ranking_has_higher(&shard->deleted_keys, entry->key, rank_of(entry)) &&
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
    read_manifests(shard);
    read_files(shard, note_deletion);
    export_records(shard->exporter, offer_all, shard);
    buffer_free(&shard->obsolete.numbers);
    ranking_free(&shard->deleted_keys);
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
