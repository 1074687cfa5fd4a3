/* core/storage/ring_tally.c - see ring_tally.h. The counts are little-endian. */
#include "core/storage/ring_tally.h"
#include "base/detached.h"
#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

enum { PUBLISHED = 0, SAVED, COUNTS };

static_assert(sizeof(uintptr_t) >= 8, "a thread's argument holds a descriptor and a count");

static bool put(int fd, int which, uint32_t count) {
    const uint32_t bytes = htole32(count);
    return pwrite(fd, &bytes, sizeof(bytes), which * (off_t)sizeof(bytes)) == sizeof(bytes);
}

int ring_tally_open(const char *path, bool *was_even_out) {
    uint32_t counts[COUNTS];
    const int fd = open(path, O_RDWR | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0666);
    *was_even_out = fd >= 0 && pread(fd, counts, sizeof(counts), 0) == sizeof(counts) &&
                    counts[PUBLISHED] == counts[SAVED];
    if (fd >= 0 && !(put(fd, SAVED, 0) && put(fd, PUBLISHED, 1) && fdatasync(fd) == 0)) {
        close(fd);
        *was_even_out = false;
        return -1;
    }
    return fd;
}

/* Owns a duplicate of the descriptor, so it may outlive the store. */
static void *put_synced(void *argument) {
    const int fd = (int)((uintptr_t)argument >> 32);
    if (put(fd, PUBLISHED, (uint32_t)(uintptr_t)argument)) {
        (void)fdatasync(fd);
    }
    close(fd);
    return NULL;
}

void ring_tally_published(int fd, uint32_t count, bool in_thread) {
    const int copy = in_thread ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (copy >= 0 && detached_start(NULL, put_synced, (void *)((uintptr_t)copy << 32 | count))) {
        return;
    }
    if (copy >= 0) {
        close(copy);
    }
    (void)put(fd, PUBLISHED, count);
}

void ring_tally_saved(int fd, uint32_t count) {
    (void)put(fd, SAVED, count);
}

void ring_tally_void(const char *path) {
    (void)!truncate(path, SAVED * (off_t)sizeof(uint32_t));
}
