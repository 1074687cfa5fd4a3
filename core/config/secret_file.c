/* core/config/secret_file.c - see secret_file.h. */
#include "core/config/secret_file.h"
#include "base/plain_text.h"
#include "henge/secrets.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* ---- where the file is ---- */

/* Finds the absolute path of an open file, without symbolic links. It is empty if unknown. */
static void locate(int fd, const char *path, char place_out[PATH_MAX]) {
    char link[32];
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const ssize_t length = readlink(link, place_out, PATH_MAX - 1);
    if (length > 0) {
        place_out[length] = '\0';
        return;
    }
    /* Without /proc, the path counts only if it still leads to this file. */
    struct stat opened, named;
    if (realpath(path, place_out) == nullptr || fstat(fd, &opened) != 0 ||
        stat(place_out, &named) != 0 || opened.st_dev != named.st_dev ||
        opened.st_ino != named.st_ino) {
        place_out[0] = '\0';
    }
}

/* It starts at the root, because this process may be unable to look into that directory too. */
static bool is_in_private_directory(const char *place) {
    char directory[PATH_MAX];
    for (const char *slash = strchr(place, '/'); slash != nullptr; slash = strchr(slash + 1, '/')) {
        struct stat status;
        snprintf(directory, sizeof(directory), "%.*s", (int)(slash + 1 - place), place);
        if (stat(directory, &status) == 0 && (status.st_mode & S_IXOTH) == 0) {
            return true;
        }
    }
    return false;
}

/* Before Linux 5.8, only a mount of another file system is recognized. */
static bool is_on_other_mount(int fd, const struct stat *file, const char *directory) {
#ifdef STATX_MNT_ID
    struct statx own, other;
    if (statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &own) == 0 &&
        statx(AT_FDCWD, directory, 0, STATX_MNT_ID, &other) == 0 &&
        (own.stx_mask & other.stx_mask & STATX_MNT_ID) != 0) {
        return own.stx_mnt_id != other.stx_mnt_id;
    }
#else
    (void)fd;
#endif
    struct stat status;
    return stat(directory, &status) == 0 && status.st_dev != file->st_dev;
}

/* A mount of /run or / does not count: systemd's ProtectSystem makes those read-only for a service,
 * while the host's users still see the files. */
static bool is_on_secrets_mount(int fd, const struct stat *file, const char *place) {
    static const struct {
        const char *directory, *parent;
    } roots[] = {{"/run/secrets", "/run"}, {"/var/run/secrets", "/var/run"}};
    for (size_t i = 0; i < sizeof(roots) / sizeof(roots[0]); i++) {
        const size_t length = strlen(roots[i].directory);
        if (strncmp(place, roots[i].directory, length) == 0 &&
            (place[length] == '/' || place[length] == '\0')) {
            return is_on_other_mount(fd, file, roots[i].parent);
        }
    }
    return false;
}

/* ---- the rule ---- */

static bool is_open_to_all(const struct stat *file) {
    return S_ISREG(file->st_mode) && file->st_nlink > 0 &&
           (file->st_mode & (S_IROTH | S_IWOTH)) != 0;
}

/* For a file that is open to all. Returns nullptr if its place protects it. */
static const char *find_remedy(int fd, const struct stat *file, const char *place) {
    /* Another hard link may be in any directory. */
    if (file->st_nlink == 1 && is_in_private_directory(place)) {
        return nullptr;
    }
    struct statvfs mount;
    const bool is_read_only = fstatvfs(fd, &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0;
    if (is_on_secrets_mount(fd, file, place)) {
        return is_read_only ? nullptr : "mount it read-only, or give the secret mode 400 or 440";
    }
    if (is_read_only) {
        return "this process sees it on a read-only mount, so give the original mode 600 or 640 "
               "(for a Kubernetes Secret, set defaultMode: 0440 and the pod's fsGroup), or mount "
               "it read-only under /run/secrets";
    }
    return file->st_nlink > 1
               ? "run chmod o-rw on it; no directory protects a file that has several hard links"
               : "run chmod o-rw on it, or move it to a directory that other users cannot enter";
}

/* Returns false and sets errno on failure. */
static bool examine(int fd, const char *path, struct exposure *exposure_out) {
    char place[PATH_MAX];
    struct stat file;
    /* In this order, a file that a rotation deletes meanwhile has either a place or no link. */
    locate(fd, path, place);
    if (fstat(fd, &file) != 0) {
        return false;
    }
    if (is_open_to_all(&file)) {
        *exposure_out =
            (struct exposure){.remedy = find_remedy(fd, &file, place), .mode = file.st_mode & 0777};
    }
    return true;
}

int secret_file_open(const char *path, int flags, struct exposure *exposure_out) {
    *exposure_out = (struct exposure){};
    const int fd = open(path, O_RDONLY | O_CLOEXEC | flags);
    if (fd < 0 || examine(fd, path, exposure_out)) {
        return fd;
    }
    const int error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* The path names a file, so it is not a secret that was pasted by mistake. */
struct exposure_cause exposure_cause(struct exposure exposure, const char *setting,
                                     const char *path) {
    struct exposure_cause cause;
    char shown[200];
    plain_text_copy_line(shown, sizeof(shown), path);
    snprintf(cause.text, sizeof(cause.text),
             "%.64s: \"%s\" holds a secret, but is accessible to every user on this host (mode %o)",
             setting, shown, exposure.mode);
    return cause;
}

int henge_secret_open(const char *setting, const char *path, int flags, char *refusal_out,
                      size_t refusal_bytes) {
    if (setting == nullptr || path == nullptr || refusal_out == nullptr || refusal_bytes < 2 ||
        (flags & (O_ACCMODE | O_CREAT | O_TRUNC)) != 0) {
        errno = EINVAL;
        return -1;
    }
    struct exposure exposure;
    refusal_out[0] = '\0';
    const int fd = secret_file_open(path, flags, &exposure);
    if (exposure.remedy != nullptr) {
        snprintf(refusal_out, refusal_bytes, "%s; %s", exposure_cause(exposure, setting, path).text,
                 exposure.remedy);
    }
    return fd;
}
