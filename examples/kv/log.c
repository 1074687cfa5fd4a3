/* log.c - the write-ahead log of disk.c: checksummed batches of records, synced by a thread.
 *
 * Each batch names the checksum of its predecessor, and the first one names a random seed. So the
 * log restarts by changing the seed and overwriting the file, which is faster than extending it.
 *
 * A removal is a tombstone of version zero. The checksum of a batch that has one is inverted, so
 * that versions of kv that predate removals reject the log instead of misreading it.
 *
 * A torn batch looks like a damaged one, so a header records how far the log has been synced. It is
 * written after each sync and before the replies, but left to the kernel to flush. It is therefore
 * exact after a crash of the process, and may lag after one of the machine. It is never ahead. */
#include "examples/kv/kv.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LOG_BYTES_MAX = 64 * 1024 * 1024 }; /* bounds the time of a replay */

enum { HEADER_BYTES = 4096 }; /* a page that the syncs of batches do not touch */

struct header {
    uint64_t checksum; /* of the other fields */
    uint64_t seed, end;
};

struct batch {
    uint64_t checksum; /* of the rest of the batch */
    uint64_t previous;
    uint64_t size; /* including this header, which the records follow */
};

struct log {
    int fd, unsynced_fd, wake_fd;
    uint64_t seed;
    size_t end;         /* of the synced batches */
    uint64_t previous;  /* checksum of the last of them */
    struct buffer open; /* the batch to which records are added */
    bool is_syncing;
    bool has_removals, open_has_removals;
    /* The thread owns these from `start` until `done`. */
    struct buffer syncing;
    int error;
    sem_t start, done;
};

static uint64_t checksum_of(const struct batch *batch) {
    return henge_ring_hash(&batch->previous, batch->size - sizeof(batch->checksum));
}

static bool is_intact(const struct batch *batch) {
    const uint64_t checksum = checksum_of(batch);
    return batch->checksum == checksum || batch->checksum == ~checksum;
}

static struct header header_of(uint64_t seed, uint64_t end) {
    const uint64_t fields[] = {seed, end};
    return (struct header){henge_ring_hash(fields, sizeof(fields)), seed, end};
}

static int write_at(int fd, const void *bytes, size_t size, size_t offset) {
    const ssize_t written = pwrite(fd, bytes, size, (off_t)offset);
    return written < 0 ? errno : (size_t)written < size ? ENOSPC : 0;
}

static int write_header(int fd, uint64_t seed, uint64_t end) {
    const struct header header = header_of(seed, end);
    return write_at(fd, &header, sizeof(header), 0);
}

static void *write_batches(void *context) {
    struct log *log = context;
    for (;;) {
        while (sem_wait(&log->start) != 0) {
        }
        const size_t size = buffer_size(&log->syncing);
        log->error = write_at(log->fd, buffer_bytes(&log->syncing), size, log->end);
        if (log->error == 0) {
            log->error = write_header(log->unsynced_fd, log->seed, log->end + size);
        }
        sem_post(&log->done);
        eventfd_write(log->wake_fd, 1);
    }
    return NULL;
}

struct log *log_open(const char *path, int *wake_fd_out) {
    struct log *log = allocate(sizeof(*log));
    pthread_t thread;
    log->fd = open(path, O_RDWR | O_CREAT | O_DSYNC | O_CLOEXEC, 0600);
    log->unsynced_fd = open(path, O_WRONLY | O_CLOEXEC);
    log->wake_fd = *wake_fd_out = eventfd(0, EFD_CLOEXEC);
    log->end = LOG_BYTES_MAX; /* until log_replay has found it */
    /* The previous process may have been killed before its last batch was synced. */
    if (log->fd < 0 || log->unsynced_fd < 0 || log->wake_fd < 0 || fdatasync(log->fd) != 0 ||
        sem_init(&log->start, 0, 0) != 0 || sem_init(&log->done, 0, 0) != 0 ||
        (errno = pthread_create(&thread, NULL, write_batches, log)) != 0) {
        free(log);
        return NULL;
    }
    return log;
}

/* Returns false if the log has no space for a record of this size. */
static bool open_batch(struct log *log, size_t more) {
    const size_t size = buffer_size(&log->syncing) + buffer_size(&log->open) + sizeof(struct batch);
    if (log->end + size + more > LOG_BYTES_MAX) {
        return false;
    }
    if (buffer_size(&log->open) == 0) {
        buffer_append(&log->open, &(struct batch){0}, sizeof(struct batch));
    }
    return true;
}

bool log_add(struct log *log, const struct record *record) {
    if (!open_batch(log, record_size(record))) {
        return false;
    }
    buffer_append(&log->open, record, record_size(record));
    return true;
}

bool log_add_removal(struct log *log, struct slice key) {
    if (!open_batch(log, record_size(&(struct record){.key_size = (uint32_t)key.size}))) {
        return false;
    }
    record_append(&log->open, 0, 0, key, (struct slice){0});
    log->has_removals = log->open_has_removals = true;
    return true;
}

bool log_has_removals(const struct log *log) {
    return log->has_removals;
}

void log_sync(struct log *log) {
    const struct buffer empty = log->syncing;
    struct batch *batch = (struct batch *)buffer_bytes(&log->open);
    batch->previous = log->previous;
    batch->size = buffer_size(&log->open);
    batch->checksum = log->open_has_removals ? ~checksum_of(batch) : checksum_of(batch);
    log->syncing = log->open;
    log->open = empty;
    log->open_has_removals = false;
    log->is_syncing = true;
    sem_post(&log->start);
}

int log_finish(struct log *log, bool waits) {
    if (!log->is_syncing) {
        return 0;
    }
    while ((waits ? sem_wait(&log->done) : sem_trywait(&log->done)) != 0) {
        if (!waits) {
            return EINPROGRESS;
        }
    }
    if (log->error == 0) {
        log->end += buffer_size(&log->syncing);
        log->previous = ((const struct batch *)buffer_bytes(&log->syncing))->checksum;
    }
    buffer_take(&log->syncing, buffer_size(&log->syncing));
    log->is_syncing = false;
    return log->error;
}

static void rewind_log(struct log *log, uint64_t seed) {
    buffer_take(&log->open, buffer_size(&log->open));
    log->has_removals = log->open_has_removals = false;
    log->end = HEADER_BYTES;
    log->previous = log->seed = seed;
}

int log_restart(struct log *log, uint64_t seed) {
    rewind_log(log, seed);
    return write_header(log->fd, seed, log->end);
}

bool log_is_unused(const struct log *log) {
    struct stat info;
    return fstat(log->fd, &info) == 0 && info.st_size <= HEADER_BYTES;
}

/* Checks the end that a replay has reached against the header, and brings that up to date. */
static int check_end(struct log *log) {
    struct header header = {0};
    if (pread(log->fd, &header, sizeof(header), 0) < 0) {
        return errno;
    }
    const bool is_current = header.seed == log->seed;
    if (header.checksum != header_of(header.seed, header.end).checksum ||
        (is_current && log->end < header.end)) {
        return EBADMSG;
    }
    /* A crash right after a checkpoint leaves the previous seed. */
    if (!is_current && header.seed + 1 != log->seed) {
        return ESTALE;
    }
    return is_current && log->end == header.end ? 0 : write_header(log->fd, log->seed, log->end);
}

int log_replay(struct log *log, uint64_t seed, int (*put)(void *, const struct record *),
               void *context) {
    struct buffer file = {0};
    const char *bytes = buffer_reserve(&file, log->end + 1);
    const ssize_t size = pread(log->fd, file.memory, log->end, 0);
    int error = size < 0 ? errno : 0;
    rewind_log(log, seed);
    while (error == 0 && log->end + sizeof(struct batch) <= (size_t)size) {
        const struct batch *batch = (const struct batch *)(bytes + log->end);
        const struct record *record;
        if (batch->previous != log->previous || batch->size < sizeof(*batch) ||
            batch->size > (size_t)size - log->end || !is_intact(batch)) {
            break; /* torn, damaged, or from before the last restart */
        }
        for (size_t at = sizeof(*batch);
             error == 0 && (record = record_read(bytes + log->end + at, batch->size - at)) != NULL;
             at += record_size(record)) {
            log->has_removals |= log_is_removal(record);
            error = put(context, record);
        }
        log->end += batch->size;
        log->previous = batch->checksum;
    }
    buffer_free(&file);
    return error != 0 ? error : check_end(log);
}
