/* atomic_file.c - see atomic_file.h. */
#include "admin/common/atomic_file.h"
#include "base/file_replace.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NEW_FILE_MODE = 0666 /* minus the umask */ };

/* The descriptor that a path such as /dev/fd/3 names, or -1. Opening the path again would write to
 * the file from its beginning, and fails for a socket. */
static int descriptor_named(const char *path) {
    static const char *const names[] = {"/dev/fd/", "/proc/self/fd/"};
    if (strcmp(path, "/dev/stdout") == 0 || strcmp(path, "/dev/stderr") == 0) {
        return path[strlen("/dev/std")] == 'o' ? STDOUT_FILENO : STDERR_FILENO;
    }
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *digits = path + strlen(names[i]);
        if (strncmp(path, names[i], strlen(names[i])) == 0 && *digits != '\0' &&
            digits[strspn(digits, "0123456789")] == '\0') {
            return (int)strtol(digits, NULL, 10);
        }
    }
    return -1;
}

bool atomic_file_is_stdout(const char *path) {
    return descriptor_named(path) == STDOUT_FILENO;
}

static bool write_into(const char *path, const char *bytes, size_t size) {
    const int fd = open(path, O_WRONLY | O_CREAT | O_NOCTTY | O_CLOEXEC, NEW_FILE_MODE);
    return fd >= 0 && file_close_after(fd, file_write_all(fd, bytes, size));
}

/* `old`: the attributes of the present file; NULL if there is none. */
static bool replace(const char *path, const struct stat *old, const char *bytes, size_t size) {
    char part[PATH_MAX + sizeof(".part")];
    snprintf(part, sizeof(part), "%s.part", path);
    const int fd = open(part, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, NEW_FILE_MODE);
    if (fd < 0) {
        return false;
    }
    if (old != NULL && fchmod(fd, old->st_mode & 07777) != 0) {
        (void)file_close_after(fd, false);
        return file_discard(part);
    }
    return file_replace(fd, part, path, bytes, size);
}

bool atomic_file_write(const char *path, const char *bytes, size_t size) {
    char target[PATH_MAX];
    struct stat info;
    const int fd = descriptor_named(path);
    if (fd >= 0) {
        return fflush(NULL) == 0 && file_write_all(fd, bytes, size);
    }
    if (lstat(path, &info) != 0) {
        return errno == ENOENT && replace(path, NULL, bytes, size);
    }
    /* A link to a file that does not exist: nothing can be lost. */
    if (stat(path, &info) != 0 || !S_ISREG(info.st_mode)) {
        return write_into(path, bytes, size);
    }
    return realpath(path, target) != NULL && replace(target, &info, bytes, size);
}
