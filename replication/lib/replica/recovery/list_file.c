/* list_file.c - see list_file.h. NAME.list-SHARD in data_dir has
 *
 *     u64 the synced serial, records without values, u64 a checksum that is seeded with the run
 *
 * Only the next run accepts it, and only with a storage that has that serial. The checksum is
 * inverted unless the storage was sealed. The file is not synced, because without it the start has
 * a gap, as after a crash. */
#include "replication/lib/replica/recovery/list_file.h"
#include "base/hash.h"
#include "core/storage/data_file.h"
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SUFFIX_BYTES = 20, WORD_BYTES = 8 };

static const char *path_of(const struct henge_shard *shard, char path[DATA_PATH_BYTES]) {
    const struct henge_config *config = shard->replica->env->config;
    char suffix[SUFFIX_BYTES];
    (void)snprintf(suffix, sizeof(suffix), "list-%u", shard->index);
    const struct data_file file = {
        .directory = config->data_dir, .name = config->name, .suffix = suffix};
    return data_file_path(&file, path);
}

static uint64_t checksum_of(const struct henge_shard *shard, const uint8_t *bytes, size_t size,
                            uint64_t run) {
    return hash64_seeded(bytes, size, hash64_pair(run, shard->index));
}

static bool put_word(struct henge_shard *shard, struct byte_buffer *buffer, uint64_t word) {
    word = htole64(word);
    return byte_buffer_append(&shard->blocks, buffer, &word, sizeof(word));
}

/* An entry becomes two records if it has several versions. */
static bool put_entry(struct henge_shard *shard, struct byte_buffer *buffer,
                      const struct entry *entry) {
    struct henge_record oldest = entry_record(entry);
    const struct henge_record newest = oldest;
    oldest.version = entry->oldest;
    return wire_put_record(&shard->blocks, buffer, &newest) &&
           (!henge_record_version_is_newer(newest.version, oldest.version) ||
            wire_put_record(&shard->blocks, buffer, &oldest));
}

void list_file_save(struct henge_shard *shard) {
    struct byte_buffer buffer = {0};
    char path[DATA_PATH_BYTES];
    uint64_t cursor = 0;
    if (gap_is_open(&shard->gap) || shard->replica->env->config->data_dir[0] == '\0') {
        return;
    }
    bool is_ok = put_word(shard, &buffer, shard->floor.durable.serial);
    do {
        for (const struct entry *entry = unsettled_next_bucket(&shard->unsettled, &cursor);
             entry != NULL && is_ok; entry = entry->next_in_bucket) {
            is_ok = MUTANT(STOP_IGNORES_LIST) || put_entry(shard, &buffer, entry);
        }
    } while (cursor != 0);
    if (is_ok) {
        const uint64_t checksum =
            checksum_of(shard, buffer.bytes, buffer.size, shard->checkpoint.run);
        is_ok = put_word(shard, &buffer, shard->checkpoint.is_sealed ? checksum : ~checksum);
    }
    /* It has the application's keys. */
    const int fd =
        is_ok ? open(path_of(shard, path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    if (fd >= 0) {
        if (write(fd, buffer.bytes, buffer.size) != (ssize_t)buffer.size) {
            (void)unlink(path);
        }
        close(fd);
    }
    byte_buffer_free(&shard->blocks, &buffer);
}

/* Reads and deletes the file. Returns false if there is none, or if it cannot be a list. */
static bool take_file(struct henge_shard *shard, struct byte_buffer *buffer) {
    char path[DATA_PATH_BYTES];
    struct stat info;
    const int fd = shard->replica->env->config->data_dir[0] != '\0'
                       ? open(path_of(shard, path), O_RDONLY | O_NONBLOCK | O_CLOEXEC)
                       : -1;
    if (fd < 0) {
        return false;
    }
    const bool is_ok = fstat(fd, &info) == 0 && info.st_size >= (off_t)2 * WORD_BYTES &&
                       (uint64_t)info.st_size <= shard->blocks.bytes_max / 2 &&
                       byte_buffer_extend(&shard->blocks, buffer, (size_t)info.st_size) != NULL &&
                       read(fd, buffer->bytes, buffer->size) == info.st_size;
    close(fd);
    (void)unlink(path);
    return is_ok;
}

bool list_file_load(struct henge_shard *shard, bool *is_sealed_out) {
    const uint64_t previous_run = shard->checkpoint.previous_run;
    struct byte_buffer buffer = {0};
    struct henge_record record;
    bool is_valid = take_file(shard, &buffer) && previous_run != 0;
    if (is_valid) {
        const size_t size = buffer.size - WORD_BYTES;
        struct bytes_reader reader = bytes_reader_of(buffer.bytes, size);
        struct bytes_reader trailer = bytes_reader_of(buffer.bytes + size, WORD_BYTES);
        const uint64_t checksum = checksum_of(shard, buffer.bytes, size, previous_run);
        const uint64_t stored = bytes_get_u64(&trailer);
        *is_sealed_out = stored == checksum;
        is_valid = (stored == checksum || stored == ~checksum) &&
                   bytes_get_u64(&reader) <= shard->floor.serial;
        while (is_valid && wire_get_record(&reader, &record)) {
            record.hash = key_hash(shard, &record);
            (void)track_version(shard, &record, LINE_WAITING);
        }
    }
    byte_buffer_free(&shard->blocks, &buffer);
    return is_valid;
}
