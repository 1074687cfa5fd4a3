/* base/file_replace.h - replaces a file atomically and durably: readers, and a restart after a
 * crash, find either the old content or the new. Header-only, because the executables also use it
 * and cannot link the library's internal functions. Any thread. On failure, errno has the cause. */
#ifndef BASE_FILE_REPLACE_H
#define BASE_FILE_REPLACE_H

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

static inline bool file_write_all(int fd, const char *bytes, size_t size) {
    while (size > 0) {
        const ssize_t written = write(fd, bytes, size);
        if (written < 0 && errno != EINTR) {
            return false;
        }
        bytes += written > 0 ? written : 0;
        size -= written > 0 ? (size_t)written : 0;
    }
    return true;
}

/* Always closes the descriptor. errno reflects the first failure. */
static inline bool file_close_after(int fd, bool is_good) {
    const int reason = errno;
    if (close(fd) != 0 && is_good) {
        return false;
    }
    errno = reason;
    return is_good;
}

/* Syncs the directory of `path`. Without this, a power failure may undo a rename. */
static inline bool file_sync_directory(const char *path) {
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", path);
    const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno == EACCES; /* the directory is writable, but not readable */
    }
    /* EINVAL: the file system cannot sync directories. */
    return file_close_after(fd, fsync(fd) == 0 || errno == EINVAL);
}

/* Removes a temporary file after a failure, keeping errno. Always returns false. */
static inline bool file_discard(const char *temporary) {
    const int reason = errno;
    (void)unlink(temporary);
    errno = reason;
    return false;
}

/* `fd` is the empty file `temporary`, in the directory of `path`; the caller has chosen its name
 * and permissions. Writes, syncs and closes it, then renames it to `path` or removes it. */
static inline bool file_replace(int fd, const char *temporary, const char *path, const char *bytes,
                                size_t size) {
    if (!file_close_after(fd, file_write_all(fd, bytes, size) && fsync(fd) == 0) ||
        rename(temporary, path) != 0) {
        return file_discard(temporary);
    }
    return file_sync_directory(path);
}

#endif
