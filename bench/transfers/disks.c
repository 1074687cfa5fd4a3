/* bench/transfers/disks.c - see disks.h. */
#include "bench/transfers/disks.h"
#include <sys/stat.h>
#include <unistd.h>

static uint64_t bytes_written;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap chooses these names */
ssize_t __real_write(int fd, const void *bytes, size_t count);
ssize_t __wrap_write(int fd, const void *bytes, size_t count);

ssize_t __wrap_write(int fd, const void *bytes, size_t count) {
    struct stat status;
    const ssize_t written = __real_write(fd, bytes, count);
    if (written > 0 && fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) {
        bytes_written += (uint64_t)written;
    }
    return written;
}
/* NOLINTEND(bugprone-reserved-identifier) */

uint64_t disks_bytes_written(void) {
    return bytes_written;
}
