/* bad_sectors.c - see bad_sectors.h. */
#undef _FORTIFY_SOURCE /* it would define pread too */
#include "replication/tests/integration/rocks/bad_sectors.h"

#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PAGES_MAX = 256 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct bad_page {
    ino_t inode;
    off_t offset;
} pages[PAGES_MAX];
static size_t count;
static unsigned errors_left; /* until the disk fails; 0: it never does */
static bool has_disk_failed;

bool bad_sectors_add(const char *path, size_t offset, size_t bytes) {
    const size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    struct stat file;
    bool is_ok = stat(path, &file) == 0;
    pthread_mutex_lock(&lock);
    for (size_t at = offset - offset % page_bytes; is_ok && at < offset + bytes; at += page_bytes) {
        is_ok = count < PAGES_MAX;
        if (is_ok) {
            pages[count++] = (struct bad_page){file.st_ino, (off_t)at};
        }
    }
    pthread_mutex_unlock(&lock);
    return is_ok;
}

void bad_sectors_fail_disk_after(unsigned errors) {
    pthread_mutex_lock(&lock);
    errors_left = errors;
    pthread_mutex_unlock(&lock);
}

void bad_sectors_clear(void) {
    pthread_mutex_lock(&lock);
    count = 0;
    errors_left = 0;
    has_disk_failed = false;
    pthread_mutex_unlock(&lock);
}

/* Returns how many of these bytes come before the first bad page. A write first heals. */
static size_t usable_bytes(int fd, off_t offset, size_t bytes, bool is_write) {
    const off_t page_bytes = sysconf(_SC_PAGESIZE), end = offset + (off_t)bytes;
    off_t usable_end = end;
    struct stat file;
    if (fstat(fd, &file) != 0) {
        return bytes;
    }
    pthread_mutex_lock(&lock);
    for (size_t i = count; i-- > 0;) {
        const struct bad_page page = pages[i];
        if (page.inode != file.st_ino || page.offset + page_bytes <= offset) {
            continue;
        }
        if (is_write && page.offset >= offset && page.offset + page_bytes <= end) {
            pages[i] = pages[--count];
        } else if (page.offset < usable_end) {
            usable_end = page.offset;
        }
    }
    if (has_disk_failed) {
        usable_end = offset;
    } else if (usable_end <= offset && errors_left > 0) {
        has_disk_failed = --errors_left == 0;
    }
    pthread_mutex_unlock(&lock);
    return usable_end > offset ? (size_t)(usable_end - offset) : 0;
}

static ssize_t transfer(long call, int fd, uintptr_t buffer, size_t bytes, off_t offset) {
    const size_t usable = usable_bytes(fd, offset, bytes, call == SYS_pwrite64);
    if (usable == 0 && bytes > 0) {
        errno = EIO;
        return -1;
    }
    return syscall(call, fd, buffer, usable, offset);
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved. */
__attribute__((visibility("default"))) ssize_t pread(int fd, void *buffer, size_t bytes,
                                                     off_t offset) {
    return transfer(SYS_pread64, fd, (uintptr_t)buffer, bytes, offset);
}

__attribute__((visibility("default"))) ssize_t pwrite(int fd, const void *buffer, size_t bytes,
                                                      off_t offset) {
    return transfer(SYS_pwrite64, fd, (uintptr_t)buffer, bytes, offset);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
