/* receipt_file.c - keeps a shard's history and its co-owners' receipts in NAME.receipts-SHARD.
 *
 * The file is replaced atomically, in the background. Each line is a hexadecimal 64-bit word:
 *
 *     the history's ID and count, and the ID and serial of each of its HISTORY_RUNS runs
 *     for each receipt: the hash of the member's name, the index of its shard, struct receipt
 *     a checksum of the preceding lines
 *
 * The upper half of an index is 0, or the epoch of an announcement (announcements.c).
 *
 * Without the file, the shard starts a new history, to which no earlier receipt applies. */
#include "core/storage/data_file.h"
#include "replication/lib/replica/recovery/receipts.h"
#include "replication/lib/replica/tasks/offloading.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { SUFFIX_BYTES = 24, WORD_BYTES = 8, LINE_BYTES = 17 };
#define RETRY_NS NS_PER_S

struct held {
    uint64_t name_hash, index;
    struct receipt receipt;
};

enum {
    HISTORY_TEXT_BYTES = sizeof(struct disk_history) / WORD_BYTES * LINE_BYTES,
    HELD_TEXT_BYTES = sizeof(struct held) / WORD_BYTES * LINE_BYTES
};

/* --- The contents --- */

static struct held *find(const struct receipt_file *file, uint64_t name_hash, uint32_t index,
                         bool is_announced) {
    struct held *all = (void *)file->held.bytes;
    for (size_t i = 0; i < file->held.size / sizeof(*all); i++) {
        if (all[i].name_hash == name_hash && (uint32_t)all[i].index == index &&
            (all[i].index > UINT32_MAX) == is_announced) {
            return &all[i];
        }
    }
    return NULL;
}

struct receipt receipt_held(const struct henge_shard *shard, uint32_t slot, uint32_t index) {
    const struct topology_member *member = roster_at(shard->view, slot);
    const struct held *held =
        member != NULL ? find(&shard->receipt_file, hash64_text(member->name), index, false) : NULL;
    return held != NULL ? held->receipt : (struct receipt){0};
}

static bool is_in_roster(const struct topology_record *record, uint64_t name_hash) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (hash64_text(record->members[i].name) == name_hash) {
            return true;
        }
    }
    return false;
}

/* A former member can only return empty. The search is slow, so it runs once per doubling. */
static void drop_former_members(struct henge_shard *shard) {
    struct byte_buffer *buffer = &shard->receipt_file.held;
    struct held *all = (void *)buffer->bytes;
    const size_t count = buffer->size / sizeof(*all);
    size_t kept = 0;
    if (__builtin_popcountll(count) != 1) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (is_in_roster(&shard->view->topology->record, all[i].name_hash)) {
            all[kept++] = all[i];
        }
    }
    buffer->size = kept * sizeof(*all);
}

/* The peer has honored the previous receipt, so one of another run supersedes that. */
bool receipt_hold(struct henge_shard *shard, const struct peer_link *link, struct receipt receipt) {
    struct receipt_file *file = &shard->receipt_file;
    const struct topology_member *member = roster_at(shard->view, link->slot);
    if (member == NULL) {
        return false;
    }
    const struct held fresh = {hash64_text(member->name), link->index, receipt};
    struct held *held = find(file, fresh.name_hash, link->index, false);
    if (held == NULL) {
        drop_former_members(shard);
        file->changes++;
        return byte_buffer_append(&shard->blocks, &file->held, &fresh, sizeof(fresh));
    }
    if (receipt.run != held->receipt.run || receipt.serial > held->receipt.serial) {
        *held = fresh;
        file->changes++;
    }
    return true;
}

struct announcement announcement_held(const struct henge_shard *shard, uint32_t slot,
                                      uint32_t index) {
    const struct topology_member *member = roster_at(shard->view, slot);
    const struct held *held =
        member != NULL ? find(&shard->receipt_file, hash64_text(member->name), index, true) : NULL;
    return held != NULL ? (struct announcement){held->receipt, held->index >> 32}
                        : (struct announcement){.epoch = 0};
}

bool announcement_hold(struct henge_shard *shard, uint32_t slot, uint32_t index,
                       struct announcement announcement) {
    struct receipt_file *file = &shard->receipt_file;
    const struct topology_member *member = roster_at(shard->view, slot);
    if (member == NULL) {
        return false;
    }
    const struct held fresh = {hash64_text(member->name),
                               min_of(announcement.epoch, UINT32_MAX) << 32 | index,
                               announcement.receipt};
    struct held *held = find(file, fresh.name_hash, index, true);
    if (held == NULL) {
        drop_former_members(shard);
        return byte_buffer_append(&shard->blocks, &file->held, &fresh, sizeof(fresh));
    }
    *held = fresh;
    return true;
}

void receipt_file_save(struct henge_shard *shard) {
    shard->receipt_file.changes++;
    shard_wake_at(shard, 0);
}

struct receipt receipt_create(struct henge_shard *shard, uint64_t serial) {
    shard->receipt_file.changes++;
    return history_extend(&shard->receipt_file.history, shard->checkpoint.run, serial);
}

bool receipt_honor(struct henge_shard *shard, struct receipt receipt) {
    const bool is_outdated = history_lacks(&shard->receipt_file.history, receipt);
    if (is_outdated) {
        replica_refuse_disk(shard->replica);
    }
    return !is_outdated;
}

/* --- Saving --- */

static struct data_file file_of(const struct receipt_job *job, char suffix[SUFFIX_BYTES]) {
    (void)snprintf(suffix, SUFFIX_BYTES, "receipts-%u", job->index);
    return (struct data_file){
        .directory = job->config->data_dir, .name = job->config->name, .suffix = suffix};
}

static char *put_words(char *text, const void *words, size_t bytes) {
    for (size_t at = 0; at < bytes; at += WORD_BYTES, text += LINE_BYTES) {
        uint64_t word;
        memcpy(&word, (const uint8_t *)words + at, WORD_BYTES);
        (void)snprintf(text, LINE_BYTES, "%016" PRIx64, word);
        text[LINE_BYTES - 1] = '\n';
    }
    return text;
}

/* Returns false if out of memory. */
static bool prepare_save(struct henge_shard *shard) {
    struct receipt_file *file = &shard->receipt_file;
    const size_t size = HISTORY_TEXT_BYTES + file->held.size / WORD_BYTES * LINE_BYTES;
    char *text = (char *)byte_buffer_extend(&shard->blocks, &file->job.text, size + LINE_BYTES);
    if (text == NULL) {
        return false;
    }
    char *end = put_words(text, &file->history, sizeof(file->history));
    end = put_words(end, file->held.bytes, file->held.size);
    const uint64_t checksum = hash64(text, size);
    (void)put_words(end, &checksum, sizeof(checksum));
    file->saving = file->changes;
    return true;
}

static void save(struct offload *offload) {
    struct receipt_job *job = (struct receipt_job *)offload;
    char suffix[SUFFIX_BYTES];
    const struct data_file file = file_of(job, suffix);
    const bool is_saved =
        data_file_write(&file, (const char *)job->text.bytes, job->text.size) == HENGE_OK;
    job->error = is_saved ? 0 : errno != 0 ? errno : EIO;
}

static void end_save(struct henge_shard *shard) {
    struct receipt_file *file = &shard->receipt_file;
    const bool has_failed = file->job.error != 0;
    if (has_failed && file->retry_ns == 0) {
        char suffix[SUFFIX_BYTES], path[DATA_PATH_BYTES], cause[128];
        const struct data_file name = file_of(&file->job, suffix);
        log_write(shard->replica->env->log, HENGE_LOG_WARN,
                  "cannot write %s: %s. Tombstones stay until it can be written, so check the "
                  "disk and its free space",
                  data_file_path(&name, path), strerror_r(file->job.error, cause, sizeof(cause)));
    }
    unsaved_files_note(&shard->replica->env->counters->unsaved, &file->is_failing, file->job.error);
    file->saved = has_failed ? file->saved : file->saving;
    file->retry_ns = has_failed ? shard->now_ns + RETRY_NS : 0;
    byte_buffer_free(&shard->blocks, &file->job.text);
}

void receipt_file_step(struct henge_shard *shard) {
    struct receipt_file *file = &shard->receipt_file;
    struct offload *offload = &file->job.offload;
    if (file->saved == file->changes) {
        return;
    }
    if (file->job.config->data_dir[0] == '\0') {
        file->saved = file->changes;
        return;
    }
    if (!offload->is_pending && shard->now_ns >= file->retry_ns && prepare_save(shard)) {
        offload_begin(offload, shard_offloading(shard), save);
    }
    if (offload_take(offload)) {
        end_save(shard);
    }
    if (!offload->is_pending && file->saved != file->changes) {
        shard_wake_at(shard, time_later(file->retry_ns, shard->now_ns + TICK_NS));
    }
}

void receipt_file_free(struct henge_shard *shard) {
    struct receipt_file *file = &shard->receipt_file;
    (void)offload_close(&file->job.offload);
    unsaved_files_note(&shard->replica->env->counters->unsaved, &file->is_failing, 0);
    byte_buffer_free(&shard->blocks, &file->job.text);
    byte_buffer_free(&shard->blocks, &file->held);
}

/* --- Loading --- */

static void get_words(const char *text, void *words, size_t bytes) {
    for (size_t at = 0; at < bytes; at += WORD_BYTES, text += LINE_BYTES) {
        const uint64_t word = strtoull(text, NULL, 16);
        memcpy((uint8_t *)words + at, &word, WORD_BYTES);
    }
}

static enum henge_status parse(struct henge_shard *shard, const char *text) {
    struct receipt_file *file = &shard->receipt_file;
    const size_t size = strlen(text) - min_of(strlen(text), LINE_BYTES);
    if (size < HISTORY_TEXT_BYTES || (size - HISTORY_TEXT_BYTES) % HELD_TEXT_BYTES != 0 ||
        strtoull(text + size, NULL, 16) != hash64(text, size)) {
        return HENGE_CORRUPT;
    }
    get_words(text, &file->history, sizeof(file->history));
    for (size_t at = HISTORY_TEXT_BYTES; at < size && !MUTANT(RECEIPTS_NOT_LOADED);
         at += HELD_TEXT_BYTES) {
        struct held held;
        get_words(text + at, &held, sizeof(held));
        if (!byte_buffer_append(&shard->blocks, &file->held, &held, sizeof(held))) {
            return HENGE_NO_MEMORY;
        }
    }
    return HENGE_OK;
}

static enum henge_status load(struct henge_shard *shard) {
    char suffix[SUFFIX_BYTES], path[DATA_PATH_BYTES];
    const struct data_file file = file_of(&shard->receipt_file.job, suffix);
    struct byte_buffer buffer = {0};
    if (file.directory[0] == '\0') {
        return HENGE_NOT_FOUND;
    }
    const size_t capacity = min_of(data_file_size(&file), shard->blocks.bytes_max / 4) + 1;
    char *text = (char *)byte_buffer_extend(&shard->blocks, &buffer, capacity);
    enum henge_status status =
        text != NULL ? data_file_read(&file, text, capacity) : HENGE_NO_MEMORY;
    status = status == HENGE_OK ? parse(shard, text) : status;
    byte_buffer_free(&shard->blocks, &buffer);
    if (status == HENGE_CORRUPT || status == HENGE_SYSTEM) {
        log_write(shard->replica->env->log, HENGE_LOG_WARN,
                  "%s is damaged or unreadable, and is replaced. Check the disk, and restore no "
                  "member from an earlier snapshot, because deleted keys could return unnoticed",
                  data_file_path(&file, path));
        (void)data_file_set_aside(&file);
    }
    return status;
}

/* Returns HENGE_SYSTEM if a change that must not be lost cannot be saved. */
static enum henge_status open_shard(struct henge_shard *shard, bool is_accepted) {
    struct receipt_file *file = &shard->receipt_file;
    const struct henge_storage_state *state = &shard->storage.engine.state;
    file->job.config = shard->replica->env->config;
    file->job.index = shard->index;
    const enum henge_status status = load(shard);
    if (status == HENGE_NO_MEMORY) {
        return status;
    }
    file->origin = state->disk_id == 0  ? ORIGIN_NEW
                   : is_accepted        ? ORIGIN_ACCEPTED
                   : status == HENGE_OK ? ORIGIN_RECORDED
                                        : ORIGIN_UNRECORDED;
    if (file->origin != ORIGIN_RECORDED) {
        file->history = (struct disk_history){.id = shard->checkpoint.run | 1};
    } else if (!history_truncate(&file->history, state->unused[WORD_SERIAL])) {
        return HENGE_OK;
    }
    /* A disk without a history gets one only once it is up, or a restart would end its refusal. */
    file->changes += file->origin != ORIGIN_UNRECORDED;
    /* An outdated file has to be replaced before the storage changes. A missing one can wait. */
    if (status != HENGE_OK) {
        return HENGE_OK;
    }
    if (!prepare_save(shard)) {
        return HENGE_NO_MEMORY;
    }
    save(&file->job.offload);
    end_save(shard);
    return file->saved == file->changes ? HENGE_OK : HENGE_SYSTEM;
}

enum henge_status receipt_files_open(struct henge_replica *replica,
                                     char reason[HENGE_REASON_BYTES]) {
    const struct henge_config *config = replica->env->config;
    const struct data_file marker = {
        .directory = config->data_dir, .name = config->name, .suffix = ACCEPTANCE_SUFFIX};
    char path[DATA_PATH_BYTES];
    (void)data_file_path(&marker, path);
    /* The acceptance is used up first, so that it never applies to a later restore. */
    const bool is_accepted =
        config->data_dir[0] != '\0' &&
        (MUTANT(ACCEPTANCE_IS_PERMANENT) ? access(path, F_OK) : unlink(path)) == 0;
    enum henge_status status = HENGE_OK;
    for (uint32_t i = 0; i < replica->options.shards && status == HENGE_OK; i++) {
        status = open_shard(replica->shards[i], is_accepted);
    }
    if (status == HENGE_SYSTEM) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "cannot record in %.200s that the storage was replaced or restored. Check "
                       "the disk and its free space, and restart",
                       config->data_dir);
    } else if (status == HENGE_OK && is_accepted) {
        log_write(replica->env->log, HENGE_LOG_WARN,
                  "found %s, so this disk is accepted even if it is an old copy. Keys that were "
                  "deleted since may return. Repair every member, and then delete them again",
                  path);
    }
    return status;
}
