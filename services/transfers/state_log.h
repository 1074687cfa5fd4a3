/* services/transfers/state_log.h - keeps tables of rows in the state file, and saves only the rows
 * that have changed. state_rows.h says what they contain. It belongs to the thread of the store.
 *
 *     4    "HSTO"
 *     u32  format: 3
 *     u64  the committed size of the file
 *     u64  checksum of the rows: hash64_pair of the previous value, at first 0, and each row's XXH3
 *     u64  XXH3 (64 bits, seed 0) of the preceding 24 bytes
 *     rows, up to the committed size; each replaces any earlier one with its table and index:
 *          u8 table, u32 index, u32 size, and that many bytes. An absent row is empty.
 *
 * A later format must also have that XXH3 at offset 24, so that it can be told from damage.
 *
 * An older state could vouch for data that is gone, so a reader must never fall back to one. A log
 * that ends at its first invalid record would, because damage to its last record looks like a torn
 * write. Here the header decides. A save appends its rows and syncs them, and only then overwrites
 * the header and syncs that. So everything below the committed size was durable, and any defect in
 * it is damage. Nothing beyond it has been relied on. The header lies within one sector, which a
 * disk writes atomically; on one that does not, the file counts as damaged.
 *
 * The file is instead replaced as a whole by the first save of a process, after any failure, when
 * it would grow to twice its size after the last replacement, and if it is not as the last save
 * left it. */
#ifndef SERVICES_TRANSFERS_STATE_LOG_H
#define SERVICES_TRANSFERS_STATE_LOG_H

#include "base/bytes.h"
#include "base/memory.h"
#include "core/storage/data_file.h"

enum { STATE_MAGIC = 0x4f545348 /* "HSTO" */, STATE_FORMAT_LOG = 3, STATE_LOG_HEADER_BYTES = 32 };
enum { STATE_TABLES = 10, STATE_ROWS_MAX = 1 << 20 /* in each table */ };

/* --- Writing --- */

/* What the file contains. All zero: unknown, so the next save replaces it. */
struct state_log {
    uint64_t size, checksum; /* as in the header */
    uint64_t replaced_size;
    struct {
        uint64_t *all; /* the hash of each row; 0: it is empty */
        uint32_t capacity;
    } hashes[STATE_TABLES];
};

/* One save. A row that it does not write keeps its content. */
struct state_batch {
    struct state_log *log;
    struct memory *memory;
    uint8_t *bytes; /* space for the header, and the rows that have changed */
    size_t size, capacity;
    uint64_t checksum;
    struct bytes_writer row;
    bool has_failed; /* out of memory */
};

static inline bool state_log_can_append(const struct state_log *log) {
    return log->size != 0;
}

/* Forgets what the file contains, and frees the memory. */
void state_log_reset(struct state_log *log, struct memory *memory);

struct state_batch state_batch_of(struct state_log *log, struct memory *memory);
/* Returns the writer for a row's content, which is valid until state_batch_end_row. */
struct bytes_writer *state_batch_begin_row(struct state_batch *batch, size_t bytes_max);
/* Drops the row if the file already has it. */
void state_batch_end_row(struct state_batch *batch, unsigned table, uint32_t index);
/* Empties the rows from this index on. */
void state_batch_truncate(struct state_batch *batch, unsigned table, uint32_t index);
/* Makes the rows durable, all or none, and frees the batch. Returns 0, or an errno value after
 * resetting the log. A batch that began with state_log_can_append also fails if the file has to be
 * replaced, which the next one does. Blocks. */
int state_batch_commit(struct state_batch *batch, const struct data_file *file);
/* Instead of a commit, when the log is empty: turns the batch's bytes into a whole file, which the
 * caller must free, even if this returns false for lack of memory. The log stays empty. */
bool state_batch_seal(struct state_batch *batch);

/* --- Reading --- */

/* The latest content of each row, which points into the file's bytes. */
struct state_tables {
    struct {
        struct bytes_reader *all;
        uint32_t count, capacity;
    } rows[STATE_TABLES];
};

/* Fails with HENGE_NOT_FOUND if the bytes do not begin with an intact header, HENGE_UNSUPPORTED if
 * that is of a later format, HENGE_CORRUPT or HENGE_NO_MEMORY. Release the tables even then. */
enum henge_status state_log_replay(struct memory *memory, const uint8_t *bytes, size_t size,
                                   struct state_tables *tables_out);
struct bytes_reader state_tables_row(const struct state_tables *tables, unsigned table,
                                     uint32_t index);
void state_tables_release(struct memory *memory, const struct state_tables *tables);

#endif
