/* directory.c - see directory.h. */
#include "replication/admin/replica_server/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Syncs the parent too, or a power failure could lose the directory and all that was synced in
 * it. */
int directory_open(const char *path) {
    const bool is_new = mkdir(path, 0700) == 0;
    const int fd = is_new || errno == EEXIST ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    const int parent = fd >= 0 ? openat(fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    const bool is_synced = parent >= 0 && fsync(parent) == 0;
    const int error = errno;
    if (parent >= 0) {
        close(parent);
    }
    if (fd >= 0 && is_new && !is_synced) {
        close(fd);
        (void)rmdir(path); /* or the next start would take it for durable */
        errno = error;
        return -1;
    }
    return fd;
}
