/* replication/lib/topology/member/member_file.c - see member_file.h.
 *
 * Format, with little-endian integers:
 *
 *     4        "HTOM"
 *     u32      format: 1
 *     u64      disk ID
 *     u64      recorded run
 *     32 u64   the latest runs
 *     u32      size, then the record (core/managed/record/topology_record.h)
 *     u64      XXH3 (64 bits, seed 0) of all preceding bytes */
#include "replication/lib/topology/member/member_file.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "henge/topology_store.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MAGIC = 0x4d4f5448 /* "HTOM" */, FORMAT = 1, CHECKSUM_BYTES = 8 };
enum { FIXED_BYTES = 4 + 4 + 8 * (2 + MEMBER_RUNS_MAX) + 4 + CHECKSUM_BYTES };

struct data_file member_file_of(const struct henge_config *config) {
    return (struct data_file){
        .directory = config->data_dir, .name = config->name, .suffix = "topology"};
}

static enum henge_status decode(struct member_file *content) {
    const size_t size = content->block_bytes - CHECKSUM_BYTES;
    struct bytes_reader reader = bytes_reader_of(content->block, size);
    struct bytes_reader checksum = bytes_reader_of(content->block + size, CHECKSUM_BYTES);
    if (bytes_get_u64(&checksum) != hash64(content->block, size) ||
        bytes_get_u32(&reader) != MAGIC) {
        return HENGE_CORRUPT;
    }
    if (bytes_get_u32(&reader) != FORMAT) {
        return HENGE_UNSUPPORTED;
    }
    content->identity.disk_id = bytes_get_u64(&reader);
    content->identity.recorded_run = bytes_get_u64(&reader);
    for (uint32_t i = 0; i < MEMBER_RUNS_MAX; i++) {
        content->identity.runs[i] = bytes_get_u64(&reader);
    }
    content->record_bytes = bytes_get_u32(&reader);
    content->record = bytes_get(&reader, content->record_bytes);
    const bool is_valid =
        !reader.failed && bytes_left(&reader) == 0 && content->identity.disk_id != 0;
    return is_valid ? HENGE_OK : HENGE_CORRUPT;
}

enum henge_status member_file_load(struct memory *memory, const struct data_file *file,
                                   struct member_file *content_out) {
    char path[DATA_PATH_BYTES];
    struct stat info;
    *content_out = (struct member_file){.block = NULL};
    if (file->directory[0] == '\0') {
        return HENGE_NOT_FOUND;
    }
    if (stat(data_file_path(file, path), &info) != 0) {
        return errno == ENOENT ? HENGE_NOT_FOUND : HENGE_SYSTEM;
    }
    if (!S_ISREG(info.st_mode) || info.st_size < CHECKSUM_BYTES ||
        info.st_size > FIXED_BYTES + HENGE_TOPOLOGY_RECORD_BYTES_MAX) {
        return HENGE_CORRUPT;
    }
    const size_t size = (size_t)info.st_size;
    content_out->block = memory_alloc(memory, size, HENGE_MEMORY_CORE);
    content_out->block_bytes = size;
    if (content_out->block == NULL) {
        return HENGE_NO_MEMORY;
    }
    FILE *in = fopen(path, "re");
    if (in == NULL) {
        return HENGE_SYSTEM;
    }
    const bool is_read = fread(content_out->block, 1, size, in) == size;
    (void)fclose(in);
    errno = EIO;
    return is_read ? decode(content_out) : HENGE_SYSTEM;
}

void member_file_release(struct memory *memory, struct member_file *content) {
    memory_release(memory, content->block, content->block_bytes, HENGE_MEMORY_CORE);
    *content = (struct member_file){.block = NULL};
}

bool member_file_encode(struct memory *memory, const struct disk_identity *identity,
                        const void *record, size_t record_bytes, struct member_file *content_out) {
    const size_t size = FIXED_BYTES + record_bytes;
    uint8_t *block = memory_alloc(memory, size, HENGE_MEMORY_CORE);
    *content_out = (struct member_file){.identity = *identity, .block = block, .block_bytes = size};
    if (block == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(block, size);
    bytes_put_u32(&writer, MAGIC);
    bytes_put_u32(&writer, FORMAT);
    bytes_put_u64(&writer, identity->disk_id);
    bytes_put_u64(&writer, identity->recorded_run);
    for (uint32_t i = 0; i < MEMBER_RUNS_MAX; i++) {
        bytes_put_u64(&writer, identity->runs[i]);
    }
    bytes_put_u32(&writer, (uint32_t)record_bytes);
    if (record_bytes > 0) {
        bytes_put(&writer, record, record_bytes);
    }
    bytes_put_u64(&writer, hash64(block, size - CHECKSUM_BYTES));
    return true;
}

bool member_file_save(struct memory *memory, const struct data_file *file,
                      const struct disk_identity *identity, const void *record,
                      size_t record_bytes) {
    struct member_file content;
    if (file->directory[0] == '\0') {
        return true;
    }
    if (!member_file_encode(memory, identity, record, record_bytes, &content)) {
        errno = ENOMEM;
        return false;
    }
    const bool is_saved =
        data_file_write(file, (const char *)content.block, content.block_bytes) == HENGE_OK;
    const int reason = errno;
    member_file_release(memory, &content);
    errno = reason;
    return is_saved;
}

/* A record lock, because applications use flock on their directory, and the two do not interact. */
struct lock_file member_directory_hold(const struct data_file *file) {
    const struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    if (file->directory[0] == '\0') {
        return (struct lock_file){.fd = -1};
    }
    struct lock_file directory = lock_file_open(file->directory, O_RDONLY | O_DIRECTORY, 0);
    if (directory.fd >= 0 && fcntl(directory.fd, F_OFD_SETLK, &lock) != 0) {
        lock_file_close(&directory);
    }
    return directory;
}

bool member_directory_is_held(int directory_fd) {
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    return fcntl(directory_fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}
