/* log.c - the write-ahead log of disk.c: checksummed batches of records, synced by a thread.
 *
 *     | header | first area: a segment ...        | second area: a segment ...        |
 *
 * A segment is the writes between two checkpoints. Segments alternate between the two areas, so one
 * grows while its predecessor is being checkpointed. Overwriting an area is faster than extending
 * the file. Each batch names the checksum of the one before it, and the first one names the
 * segment's seed, so stale batches are never replayed. A seed derives from the last checksum of the
 * previous segment.
 *
 * A torn batch looks like a damaged one, so the header records how far the log has been synced. It
 * is written after each sync and before the replies, but is itself synced only when a segment
 * begins. It is therefore exact after a crash of the process, and may lag within its segment after
 * one of the machine. It is never ahead.
 *
 * A sync is fastest if it bypasses the page cache and allocates no blocks. So batches are written
 * with O_DIRECT where possible, small ones into space that has been filled with zeros in advance.
 * The thread also assembles the batch and computes its checksum, which spares the event loop.
 *
 * The checksum of a batch with control records is inverted, so that the versions of kv that predate
 * them reject the log instead of misreading it. */
#include "base/min_max.h"
#include "replication/servers/kv/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    HEADER_BYTES = 4096, /* a page that the syncs of batches do not touch */
    FIRST_AREA = HEADER_BYTES,
    SECOND_AREA = FIRST_AREA + LOG_AREA_BYTES,
    BASIC_LOG_BYTES = 64 * 1024 * 1024 /* as far as the first versions of kv read */
};

enum { BLOCK_BYTES = 4096, DIRECT_BYTES = 1024 * 1024 }; /* O_DIRECT's alignment, and its buffer */

enum { PREPARED_BYTES = 256 * 1024 }; /* zeroed at a time, for which a sync has to wait */

struct header {
    uint64_t checksum; /* of the other fields */
    uint64_t seed, end;
};

struct batch {
    uint64_t checksum; /* of the rest of the batch */
    uint64_t previous;
    uint64_t size; /* including this header, which the records follow */
};

struct position {
    uint64_t seed;     /* of the segment */
    uint64_t previous; /* the checksum of its last batch, or the seed */
    size_t start, end;
};

/* A record that is still in a memtable, and belongs at this offset of the copied ones. */
struct reference {
    size_t offset;
    const struct record *record;
};

/* The contents of a batch that has not been written yet. */
struct draft {
    struct buffer records, references;
    size_t bytes;          /* of all its records */
    struct entry *retired; /* a list of those to which it, or an earlier batch, may refer */
    bool has_controls;
};

struct log {
    int fd, unsynced_fd;
    char path[HENGE_PATH_BYTES + 16];
    struct position synced;
    size_t limit;      /* what lies beyond it was not acknowledged; SIZE_MAX during recovery */
    struct draft open; /* the batch to which records are added */
    bool has_controls;
    struct worker worker;
    /* The worker reads these, and `synced`, during a sync. */
    struct draft syncing;
    size_t kept_bytes;
    /* Once the sync has succeeded; equal to `synced` without one. The worker sets the fields that
     * depend on the checksum. */
    struct position next;
    /* Only the worker uses these during a sync. */
    int direct_fd;      /* -1: the file system has no direct I/O */
    char *blocks;       /* DIRECT_BYTES, aligned */
    size_t blocks_end;  /* `blocks` begins with the partial block that ends at this offset; or 0 */
    size_t prepared[2]; /* how far each area is known to have been written */
};

static uint64_t checksum_of(const struct batch *batch) {
    return henge_ring_hash(&batch->previous, batch->size - sizeof(batch->checksum));
}

static struct header header_of(uint64_t seed, uint64_t end) {
    const uint64_t fields[] = {seed, end};
    return (struct header){henge_ring_hash(fields, sizeof(fields)), seed, end};
}

static struct position segment_at(uint64_t seed, size_t start) {
    return (struct position){seed, seed, start, start};
}

static size_t other_area(size_t offset) {
    return offset < SECOND_AREA ? SECOND_AREA : FIRST_AREA;
}

static struct position segment_after(const struct position *position) {
    return segment_at(position->previous * UINT64_C(0x9e3779b97f4a7c15) + 2,
                      other_area(position->start));
}

static int write_at(int fd, const void *bytes, size_t size, size_t offset) {
    const ssize_t written = pwrite(fd, bytes, size, (off_t)offset);
    return written < 0 ? errno : (size_t)written < size ? ENOSPC : 0;
}

static int write_header(int fd, const struct position *position) {
    const struct header header = header_of(position->seed, position->end);
    return write_at(fd, &header, sizeof(header), 0);
}

struct log *log_open(const char *path, int wake_fd) {
    struct log *log = allocate(sizeof(*log));
    snprintf(log->path, sizeof(log->path), "%s", path);
    log->fd = open(path, O_RDWR | O_CREAT | O_DSYNC | O_CLOEXEC, 0600);
    log->unsynced_fd = open(path, O_WRONLY | O_CLOEXEC);
    log->blocks = aligned_alloc(BLOCK_BYTES, DIRECT_BYTES);
    /* The previous process may have been killed before its last batch was synced. */
    if (log->blocks == NULL || log->fd < 0 || log->unsynced_fd < 0 || fdatasync(log->fd) != 0 ||
        (errno = worker_open(&log->worker, log, wake_fd)) != 0) {
        free(log->blocks);
        free(log);
        return NULL;
    }
    log->direct_fd = open(path, O_RDWR | O_DIRECT | O_DSYNC | O_CLOEXEC);
    return log;
}

/* --- Writing --- */
size_t log_bytes(const struct log *log) {
    const size_t open_bytes = log->open.bytes > 0 ? sizeof(struct batch) + log->open.bytes : 0;
    return log->next.end - log->next.start + open_bytes;
}

uint64_t log_seed(const struct log *log) {
    return log->synced.seed;
}

uint64_t log_file_bytes(const struct log *log) {
    struct stat info;
    return fstat(log->fd, &info) == 0 ? (uint64_t)info.st_blocks * 512 : 0;
}

/* There is always space for an empty batch that seals the segment. */
bool log_has_space(const struct log *log, size_t bytes) {
    return log_bytes(log) + bytes + 2 * sizeof(struct batch) < LOG_AREA_BYTES;
}

void log_add(struct log *log, const struct record *record) {
    buffer_append(&log->open.records, record, record_size(record));
    log->open.bytes += record_size(record);
    log->open.has_controls |= record->time == 0;
}

void log_refer(struct log *log, const struct record *record) {
    const struct reference reference = {buffer_size(&log->open.records), record};
    buffer_append(&log->open.references, &reference, sizeof(reference));
    log->open.bytes += record_size(record);
}

void log_retire(struct log *log, struct entry *entry) {
    if (entry != NULL) {
        entry->next = log->open.retired;
        log->open.retired = entry;
    }
}

static void clear_draft(struct draft *draft) {
    while (draft->retired != NULL) {
        struct entry *entry = draft->retired;
        draft->retired = entry->next;
        free(entry);
    }
    /* Unlike buffer_take, this keeps the memory for the next batch. */
    draft->records.end = draft->references.end = draft->bytes = 0;
    draft->has_controls = false;
    if (draft->records.room > DIRECT_BYTES) {
        buffer_free(&draft->records);
    }
}

static char *copy_part(char *out, const struct buffer *records, size_t from, size_t to) {
    return to > from ? mempcpy(out, buffer_bytes(records) + from, to - from) : out;
}

static void assemble(const struct draft *draft, uint64_t previous, struct batch *batch) {
    const struct reference *references = (const void *)buffer_bytes(&draft->references);
    char *out = (char *)(batch + 1);
    size_t offset = 0;
    for (size_t i = 0; i < buffer_size(&draft->references) / sizeof(*references); i++) {
        out = copy_part(out, &draft->records, offset, references[i].offset);
        out = mempcpy(out, references[i].record, record_size(references[i].record));
        offset = references[i].offset;
    }
    copy_part(out, &draft->records, offset, buffer_size(&draft->records));
    batch->previous = previous;
    batch->size = sizeof(*batch) + draft->bytes;
    batch->checksum = draft->has_controls ? ~checksum_of(batch) : checksum_of(batch);
}

static size_t round_up(size_t offset) {
    return (offset + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

/* Allocates the blocks that follow a batch, if they will hold many more of its size. A failure
 * only makes those batches slower. */
static void prepare_space(struct log *log, size_t batch_bytes) {
    static alignas(BLOCK_BYTES) char zeros[PREPARED_BYTES];
    const struct position *at = &log->synced;
    size_t *prepared = &log->prepared[at->start == SECOND_AREA];
    const size_t end = round_up(at->end + batch_bytes);
    const size_t size =
        min_of(min_of(end - at->start, sizeof(zeros)), at->start + LOG_AREA_BYTES - end);
    if (end > *prepared && size >= 8 * batch_bytes) {
        (void)write_at(log->direct_fd, zeros, size, end);
        *prepared = end + size;
    }
}

/* Rewrites the last block of the previous batch, as the page cache would. `blocks` has space for
 * that before the batch, and for padding after it. EINVAL: not possible. */
static int write_directly(struct log *log, char *blocks, size_t size) {
    const size_t offset = log->synced.end, kept = offset % BLOCK_BYTES;
    const size_t used = kept + size, padded = round_up(used);
    const bool has_kept = kept == 0 || log->blocks_end == offset;
    log->blocks_end = 0;
    if (log->direct_fd < 0 ||
        (!has_kept && pread(log->fd, log->blocks, kept, (off_t)(offset - kept)) != (ssize_t)kept)) {
        return EINVAL;
    }
    memmove(blocks, log->blocks, kept);
    memset(blocks + used, 0, padded - used);
    const int error = write_at(log->direct_fd, blocks, padded, offset - kept);
    if (error == 0) {
        memmove(log->blocks, blocks + used - used % BLOCK_BYTES, used % BLOCK_BYTES);
        log->blocks_end = offset + size;
        prepare_space(log, size);
    }
    return error;
}

/* Deallocates the end of an area, where the file system can. */
static void release_space(struct log *log, size_t start, size_t used_end, size_t kept_bytes) {
    size_t *prepared = &log->prepared[start == SECOND_AREA];
    const size_t kept_end = start + kept_bytes;
    const size_t end = round_up(used_end > kept_end ? used_end : kept_end);
    if (end < start + LOG_AREA_BYTES) {
        (void)fallocate(log->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)end,
                        (off_t)(start + LOG_AREA_BYTES - end));
        *prepared = min_of(*prepared, end);
    }
}

static int write_batch(void *context) {
    struct log *log = context;
    const size_t size = sizeof(struct batch) + log->syncing.bytes;
    const size_t kept = log->synced.end % BLOCK_BYTES, padded = round_up(kept + size);
    const bool seals = log->next.start != log->synced.start;
    char *large = padded > DIRECT_BYTES ? aligned_alloc(BLOCK_BYTES, padded) : NULL;
    char *blocks = padded > DIRECT_BYTES ? large : log->blocks;
    if (blocks == NULL) {
        return ENOMEM;
    }
    struct batch *batch = (struct batch *)(blocks + kept);
    assemble(&log->syncing, log->synced.previous, batch);
    log->next.previous = batch->checksum;
    if (seals) {
        log->next.seed = log->next.previous = segment_after(&log->next).seed;
        release_space(log, log->synced.start, log->synced.end + size, log->kept_bytes);
        release_space(log, log->next.start, log->next.start, log->kept_bytes);
    }
    int error = write_directly(log, blocks, size);
    if (error == EINVAL) {
        error = write_at(log->fd, batch, size, log->synced.end);
    }
    free(large);
    return error != 0 ? error : write_header(seals ? log->fd : log->unsynced_fd, &log->next);
}

void log_sync(struct log *log, bool seals, size_t kept_bytes) {
    const struct draft empty = log->syncing;
    log->next.end += sizeof(struct batch) + log->open.bytes;
    if (seals) {
        log->next.start = log->next.end = other_area(log->next.start);
    }
    log->has_controls |= log->open.has_controls;
    log->kept_bytes = kept_bytes;
    log->syncing = log->open;
    log->open = empty;
    worker_start(&log->worker, write_batch);
}

int log_finish(struct log *log, bool waits) {
    const int error = worker_finish(&log->worker, waits);
    if (error != EINPROGRESS) {
        log->synced = log->next = error == 0 ? log->next : log->synced;
        log->limit = log->synced.end;
        clear_draft(&log->syncing);
    }
    return error;
}

int log_restart(struct log *log, uint64_t seed) {
    log->synced = log->next = segment_at(seed, FIRST_AREA);
    log->has_controls = false;
    return write_header(log->fd, &log->synced);
}

bool log_is_unused(const struct log *log) {
    struct stat info;
    return fstat(log->fd, &info) == 0 && info.st_size <= HEADER_BYTES;
}

bool log_is_basic(const struct log *log) {
    return !log->has_controls && log->synced.end <= BASIC_LOG_BYTES;
}

/* --- Reading --- */
/* Returns the batch at log->synced, or NULL if it is torn, damaged or from an earlier segment. */
static const struct batch *read_batch(struct log *log, FILE *file, struct buffer *buffer) {
    const struct position *at = &log->synced;
    const size_t limit =
        log->limit < at->start + LOG_AREA_BYTES ? log->limit : at->start + LOG_AREA_BYTES;
    struct batch header;
    if (at->end >= limit || fread(&header, sizeof(header), 1, file) != 1 ||
        header.previous != at->previous || header.size < sizeof(header) ||
        header.size > limit - at->end) {
        return NULL;
    }
    struct batch *batch = (struct batch *)buffer_reserve(buffer, header.size);
    const size_t size = header.size - sizeof(header);
    *batch = header;
    if (fread(batch + 1, 1, size, file) != size) {
        return NULL;
    }
    const uint64_t checksum = checksum_of(batch);
    log->has_controls |= batch->checksum == ~checksum;
    return batch->checksum == checksum || batch->checksum == ~checksum ? batch : NULL;
}

/* After a failed sync, Linux keeps the batch in its cache, marked as clean, so that no later sync
 * writes it. That can only be the batch that follows the end in the header. */
static bool is_only_cached(struct log *log, const struct header *header,
                           const struct batch *batch) {
    const size_t start = log->synced.end;
    if (header->seed != log->synced.seed || header->end != start || log->direct_fd < 0) {
        return false;
    }
    log->blocks_end = 0;
    for (size_t done = 0, size; done < batch->size; done += size) {
        const size_t skipped = (start + done) % BLOCK_BYTES;
        size = min_of(batch->size - done, DIRECT_BYTES - skipped);
        const ssize_t got = pread(log->direct_fd, log->blocks, round_up(skipped + size),
                                  (off_t)(start + done - skipped));
        if (got < (ssize_t)(skipped + size) ||
            memcmp(log->blocks + skipped, (const char *)batch + done, size) != 0) {
            return got >= 0 || errno != EINVAL;
        }
    }
    return false;
}

static void visit_batch(const struct batch *batch, log_visitor visit, void *context) {
    const struct record *record;
    for (size_t offset = sizeof(*batch);
         (record = record_read((const char *)batch + offset, batch->size - offset)) != NULL;
         offset += record_size(record)) {
        visit(context, record);
    }
}

/* Visits the current segment from its start, and leaves log->synced at its end. */
static int read_segment(struct log *log, const struct header *header, log_visitor visit,
                        void *context) {
    struct position *at = &log->synced;
    struct buffer buffer = {0};
    const struct batch *batch;
    FILE *file = fopen(log->path, "re");
    if (file == NULL) {
        return errno;
    }
    *at = segment_at(at->seed, at->start);
    const bool is_placed = fseeko(file, (off_t)at->start, SEEK_SET) == 0;
    while (is_placed && (batch = read_batch(log, file, &buffer)) != NULL &&
           !is_only_cached(log, header, batch)) {
        visit_batch(batch, visit, context);
        at->end += batch->size;
        at->previous = batch->checksum;
    }
    const int error = is_placed && !ferror(file) ? 0 : EIO;
    fclose(file);
    buffer_free(&buffer);
    log->next = *at;
    return error;
}

static int read_header(const struct log *log, struct header *header) {
    *header = (struct header){0};
    if (pread(log->fd, header, sizeof(*header), 0) < 0) {
        return errno;
    }
    return header->checksum == header_of(header->seed, header->end).checksum ? 0 : EBADMSG;
}

/* Checks the end that a replay has reached, and brings the header up to date. */
static int check_end(struct log *log, const struct header *header, size_t least) {
    const struct position *at = &log->synced;
    log->limit = at->end;
    if (at->end < least) {
        return EBADMSG;
    }
    /* A failed sync can leave blocks that ext4 neither reads nor writes correctly. */
    release_space(log, at->start, at->end, 0);
    /* The header, too, may be only in the cache. A disk that cannot rewrite it still serves reads.
     */
    const int error = write_header(log->fd, at);
    return header->seed == at->seed && header->end == at->end ? 0 : error;
}

int log_replay(struct log *log, log_visitor visit, void *context) {
    struct header header;
    clear_draft(&log->open);
    int error = read_header(log, &header);
    error = error != 0 ? error : read_segment(log, &header, visit, context);
    return error != 0 ? error
                      : check_end(log, &header, log->limit == SIZE_MAX ? header.end : log->limit);
}

int log_recover(struct log *log, uint64_t seed, log_visitor visit, void *context) {
    struct header header;
    int error = read_header(log, &header);
    const size_t other = other_area(header.end);
    /* A crash between a checkpoint and log_restart leaves the seed before it. */
    const bool is_restarted = header.seed + 1 == seed;
    log->limit = SIZE_MAX;
    log->synced = segment_at(seed, is_restarted          ? FIRST_AREA
                                   : header.seed == seed ? other_area(other)
                                                         : other);
    if (error != 0 || (error = read_segment(log, &header, visit, context)) != 0) {
        return error;
    }
    if (header.seed == seed || is_restarted) {
        return check_end(log, &header, is_restarted ? 0 : header.end);
    }
    if (segment_after(&log->synced).seed != header.seed) {
        return log->synced.end > log->synced.start ? EBADMSG : ESTALE;
    }
    log->synced = log->next = segment_after(&log->synced);
    return 0;
}

/* --- Salvaging --- */
/* Returns the batch at this offset if it is intact, whatever its segment. */
static const struct batch *batch_in(struct slice file, size_t offset) {
    if (offset + sizeof(struct batch) > file.size) {
        return NULL;
    }
    const struct batch *batch = (const void *)(file.bytes + offset);
    if (batch->size < sizeof(*batch) || batch->size > file.size - offset ||
        batch->size % sizeof(uint64_t) != 0) {
        return NULL;
    }
    const uint64_t checksum = checksum_of(batch);
    return batch->checksum == checksum || batch->checksum == ~checksum ? batch : NULL;
}

/* Returns a corrected copy of the first batch in `rest`, or NULL unless one bit has flipped. */
static const struct batch *undo_flip(struct slice rest, struct buffer *copy) {
    enum { SEARCHED_BYTES_MAX = 65536 }; /* the search takes quadratic time */
    buffer_append(copy, rest.bytes, min_of(rest.size, SEARCHED_BYTES_MAX));
    uint8_t *bytes = (uint8_t *)buffer_bytes(copy);
    const struct batch *batch = (const void *)bytes;
    const size_t size = max_of(batch->size <= buffer_size(copy) ? batch->size : 0, sizeof(*batch));
    for (size_t bit = 0; bit < 8 * size; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (batch_in((struct slice){buffer_bytes(copy), buffer_size(copy)}, 0) != NULL) {
            return batch;
        }
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    return NULL;
}

/* Skipping a damaged batch would uncover earlier values. So this corrects it and returns true, or
 * else visits a deletion of each key that it still shows, provided that it was synced. */
static bool salvage_batch(struct slice file, struct position *at, bool is_synced, log_visitor visit,
                          void *context) {
    const struct batch *damaged = (const void *)(file.bytes + min_of(at->end, file.size));
    if (at->end + sizeof(*damaged) > file.size || at->previous == 0 ||
        __builtin_popcountll(damaged->previous ^ at->previous) > 1) {
        return false;
    }
    struct slice rest = {file.bytes + at->end, file.size - at->end};
    struct buffer copy = {0};
    const struct batch *batch = undo_flip(rest, &copy);
    const bool is_corrected = batch != NULL;
    if (is_corrected) {
        visit_batch(batch, visit, context);
        at->end += batch->size;
        at->previous = batch->checksum;
    }
    rest.size = is_synced && !is_corrected && damaged->size <= rest.size ? damaged->size : 0;
    const struct record *record;
    for (size_t offset = sizeof(*damaged);
         offset < rest.size &&
         (record = record_read(rest.bytes + offset, rest.size - offset)) != NULL;
         offset += record_size(record)) {
        if (record->time != 0) {
            buffer_take(&copy, buffer_size(&copy));
            record_append(&copy, record->time, record->writer, record_key(record),
                          (struct slice){0});
            visit(context, record_in_buffer(&copy));
        }
    }
    buffer_free(&copy);
    return is_corrected;
}

/* The segment has overwritten its area up to synced_end, so no batch before that is stale. Beyond
 * it, only the chain of checksums shows that. Returns false if it has skipped damage. */
static bool salvage_segment(struct slice file, struct position *at, size_t synced_end,
                            log_visitor visit, void *context) {
    bool is_whole = true;
    for (;;) {
        const struct batch *batch = batch_in(file, at->end);
        if (batch != NULL && (at->end < synced_end || batch->previous == at->previous)) {
            visit_batch(batch, visit, context);
            at->end += batch->size;
            at->previous = batch->checksum;
        } else if (salvage_batch(file, at, at->end < synced_end, visit, context)) {
            is_whole = false;
        } else if (at->end < synced_end) {
            at->end += sizeof(uint64_t);
            is_whole = false;
        } else {
            return is_whole;
        }
    }
}

/* Returns the end of the batch from which the next segment's seed derives, or 0. */
static size_t find_seal(struct slice file, size_t start, uint64_t next_seed) {
    for (size_t end = start; end < min_of(file.size, start + LOG_AREA_BYTES);) {
        const struct batch *batch = batch_in(file, end);
        end += batch != NULL ? batch->size : sizeof(uint64_t);
        if (batch != NULL &&
            segment_after(&(struct position){.previous = batch->checksum}).seed == next_seed) {
            return end;
        }
    }
    return 0;
}

bool log_salvage(struct slice file, uint64_t seed, log_visitor visit, void *context) {
    const struct header *header = (const void *)file.bytes;
    struct position at;
    if (file.size < sizeof(*header) ||
        header->checksum != header_of(header->seed, header->end).checksum) {
        const struct batch *second = batch_in(file, SECOND_AREA);
        at =
            segment_at(seed, second != NULL && second->previous == seed ? SECOND_AREA : FIRST_AREA);
        (void)salvage_segment(file, &at, 0, visit, context);
        at = segment_after(&at);
        (void)salvage_segment(file, &at, 0, visit, context);
        return false;
    }
    const size_t other = other_area(header->end);
    bool is_whole = true;
    if (header->seed != seed && header->seed + 1 != seed) { /* a checkpoint was interrupted */
        const size_t seal = find_seal(file, other, header->seed);
        at = segment_at(seed, other);
        is_whole = salvage_segment(file, &at, seal, visit, context) && (seal != 0 || seed == 0);
    }
    at = segment_at(header->seed, other_area(other));
    return salvage_segment(file, &at, header->end, visit, context) && is_whole;
}
