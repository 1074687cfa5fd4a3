/* services/transfers/state_log.c - see state_log.h. */
#include "services/transfers/state_log.h"
#include "base/file_replace.h"
#include "base/hash.h"
#include <sys/stat.h>

enum { HEADER_BYTES = STATE_LOG_HEADER_BYTES, HASHED_HEADER_BYTES = 24, ROW_HEADER_BYTES = 9 };

/* Grows a table's array until it has the index. New elements are zero. */
static bool reach(struct memory *memory, void *array, uint32_t *capacity, uint32_t index,
                  size_t size) {
    while (index >= *capacity) {
        if (!memory_grow_array(memory, array, capacity, *capacity, STATE_ROWS_MAX, size,
                               HENGE_MEMORY_CORE)) {
            return false;
        }
    }
    return true;
}

/* --- Collecting the rows that have changed --- */

void state_log_reset(struct state_log *log, struct memory *memory) {
    for (unsigned table = 0; table < STATE_TABLES; table++) {
        memory_release(memory, log->hashes[table].all,
                       log->hashes[table].capacity * sizeof(uint64_t), HENGE_MEMORY_CORE);
    }
    *log = (struct state_log){0};
}

struct state_batch state_batch_of(struct state_log *log, struct memory *memory) {
    return (struct state_batch){
        .log = log, .memory = memory, .size = HEADER_BYTES, .checksum = log->checksum};
}

static bool reserve(struct state_batch *batch, size_t more) {
    if (!batch->has_failed && batch->size + more > batch->capacity) {
        const size_t capacity = 2 * batch->size + more;
        uint8_t *bytes = memory_resize(batch->memory, batch->bytes, batch->capacity, capacity,
                                       HENGE_MEMORY_CORE);
        batch->has_failed = bytes == NULL;
        if (bytes != NULL) {
            batch->bytes = bytes;
            batch->capacity = capacity;
        }
    }
    return !batch->has_failed;
}

struct bytes_writer *state_batch_begin_row(struct state_batch *batch, size_t bytes_max) {
    batch->row = reserve(batch, ROW_HEADER_BYTES + bytes_max)
                     ? bytes_writer_of(batch->bytes + batch->size + ROW_HEADER_BYTES, bytes_max)
                     : (struct bytes_writer){.failed = true};
    return &batch->row;
}

void state_batch_end_row(struct state_batch *batch, unsigned table, uint32_t index) {
    struct state_log *log = batch->log;
    batch->has_failed |=
        batch->row.failed || !reach(batch->memory, &log->hashes[table].all,
                                    &log->hashes[table].capacity, index, sizeof(uint64_t));
    if (batch->has_failed) {
        return;
    }
    const size_t size = bytes_written(&batch->row);
    struct bytes_writer header = bytes_writer_of(batch->bytes + batch->size, ROW_HEADER_BYTES);
    bytes_put_u8(&header, (uint8_t)table);
    bytes_put_u32(&header, index);
    bytes_put_u32(&header, (uint32_t)size);
    const uint64_t hash = hash64(header.start, ROW_HEADER_BYTES + size);
    const uint64_t noted = size == 0 ? 0 : hash | 1;
    if (log->hashes[table].all[index] != noted) {
        log->hashes[table].all[index] = noted;
        batch->size += ROW_HEADER_BYTES + size;
        batch->checksum = hash64_pair(batch->checksum, hash);
    }
}

void state_batch_truncate(struct state_batch *batch, unsigned table, uint32_t index) {
    for (; index < batch->log->hashes[table].capacity; index++) {
        if (batch->log->hashes[table].all[index] != 0) {
            (void)state_batch_begin_row(batch, 0);
            state_batch_end_row(batch, table, index);
        }
    }
}

/* --- Writing them --- */

static void header_encode(uint64_t size, uint64_t checksum, uint8_t header_out[HEADER_BYTES]) {
    struct bytes_writer writer = bytes_writer_of(header_out, HEADER_BYTES);
    bytes_put_u32(&writer, STATE_MAGIC);
    bytes_put_u32(&writer, STATE_FORMAT_LOG);
    bytes_put_u64(&writer, size);
    bytes_put_u64(&writer, checksum);
    bytes_put_u64(&writer, hash64(header_out, HASHED_HEADER_BYTES));
}

/* A second link may belong to a backup, which must not get ahead of the data that it has. */
static bool is_as_left(int fd, const struct state_log *log) {
    uint8_t expected[HEADER_BYTES], found[HEADER_BYTES];
    struct stat info;
    header_encode(log->size, log->checksum, expected);
    return fstat(fd, &info) == 0 && info.st_nlink == 1 && (uint64_t)info.st_size == log->size &&
           pread(fd, found, HEADER_BYTES, 0) == HEADER_BYTES &&
           memcmp(expected, found, HEADER_BYTES) == 0;
}

static bool write_synced(int fd, uint64_t offset, const uint8_t *bytes, size_t size) {
    return lseek(fd, (off_t)offset, SEEK_SET) >= 0 &&
           file_write_all(fd, (const char *)bytes, size) && fdatasync(fd) == 0;
}

static bool append(const struct state_batch *batch, const struct data_file *file) {
    char path[DATA_PATH_BYTES];
    const size_t rows_bytes = batch->size - HEADER_BYTES;
    const int fd = open(data_file_path(file, path), O_RDWR | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool is_saved =
        is_as_left(fd, batch->log) &&
        (rows_bytes == 0 ||
         (write_synced(fd, batch->log->size, batch->bytes + HEADER_BYTES, rows_bytes) &&
          write_synced(fd, 0, batch->bytes, HEADER_BYTES)));
    return file_close_after(fd, is_saved);
}

/* Returns 0 or an errno value. */
static int write_batch(const struct state_batch *batch, const struct data_file *file) {
    struct state_log *log = batch->log;
    const bool is_append = state_log_can_append(log);
    const uint64_t size = is_append ? log->size + batch->size - HEADER_BYTES : batch->size;
    header_encode(size, batch->checksum, batch->bytes);
    if (is_append && (size >= 2 * log->replaced_size || !append(batch, file))) {
        return EAGAIN;
    }
    if (!is_append && data_file_write(file, (const char *)batch->bytes, batch->size) != HENGE_OK) {
        return errno;
    }
    log->size = size;
    log->checksum = batch->checksum;
    log->replaced_size = is_append ? log->replaced_size : size;
    return 0;
}

int state_batch_commit(struct state_batch *batch, const struct data_file *file) {
    const int reason = reserve(batch, 0) ? write_batch(batch, file) : ENOMEM;
    memory_release(batch->memory, batch->bytes, batch->capacity, HENGE_MEMORY_CORE);
    if (reason != 0) {
        state_log_reset(batch->log, batch->memory);
    }
    return reason;
}

bool state_batch_seal(struct state_batch *batch) {
    state_log_reset(batch->log, batch->memory);
    if (!reserve(batch, 0)) {
        return false;
    }
    header_encode(batch->size, batch->checksum, batch->bytes);
    return true;
}

/* --- Reading --- */

static enum henge_status replay_rows(struct memory *memory, struct bytes_reader reader,
                                     uint64_t expected_checksum, struct state_tables *tables) {
    uint64_t checksum = 0;
    while (bytes_left(&reader) > 0) {
        const uint8_t *start = reader.at;
        const uint8_t table = bytes_get_u8(&reader);
        const uint32_t index = bytes_get_u32(&reader);
        const size_t size = bytes_get_u32(&reader);
        const uint8_t *content = bytes_get(&reader, size);
        if (reader.failed || table >= STATE_TABLES || index >= STATE_ROWS_MAX) {
            return HENGE_CORRUPT;
        }
        if (!reach(memory, &tables->rows[table].all, &tables->rows[table].capacity, index,
                   sizeof(struct bytes_reader))) {
            return HENGE_NO_MEMORY;
        }
        tables->rows[table].all[index] = bytes_reader_of(content, size);
        if (index >= tables->rows[table].count) {
            tables->rows[table].count = index + 1;
        }
        checksum = hash64_pair(checksum, hash64(start, ROW_HEADER_BYTES + size));
    }
    return checksum == expected_checksum ? HENGE_OK : HENGE_CORRUPT;
}

enum henge_status state_log_replay(struct memory *memory, const uint8_t *bytes, size_t size,
                                   struct state_tables *tables_out) {
    struct bytes_reader header = bytes_reader_of(bytes, size);
    const uint32_t magic = bytes_get_u32(&header);
    const uint32_t format = bytes_get_u32(&header);
    const uint64_t committed = bytes_get_u64(&header);
    const uint64_t checksum = bytes_get_u64(&header);
    const uint64_t header_checksum = bytes_get_u64(&header);
    *tables_out = (struct state_tables){0};
    if (header.failed || magic != STATE_MAGIC || format < STATE_FORMAT_LOG ||
        header_checksum != hash64(bytes, HASHED_HEADER_BYTES)) {
        return HENGE_NOT_FOUND;
    }
    if (format > STATE_FORMAT_LOG) {
        return HENGE_UNSUPPORTED;
    }
    if (committed < HEADER_BYTES || committed > size) {
        return HENGE_CORRUPT;
    }
    return replay_rows(memory, bytes_reader_of(header.at, committed - HEADER_BYTES), checksum,
                       tables_out);
}

struct bytes_reader state_tables_row(const struct state_tables *tables, unsigned table,
                                     uint32_t index) {
    const bool exists =
        index < tables->rows[table].count && tables->rows[table].all[index].at != NULL;
    return exists ? tables->rows[table].all[index] : bytes_reader_of("", 0);
}

void state_tables_release(struct memory *memory, const struct state_tables *tables) {
    for (unsigned table = 0; table < STATE_TABLES; table++) {
        memory_release(memory, tables->rows[table].all,
                       tables->rows[table].capacity * sizeof(struct bytes_reader),
                       HENGE_MEMORY_CORE);
    }
}
