/* core/view_file/disk.c - see disk.h. */
#include "core/view_file/disk.h"
#include "base/file_replace.h"
#include "base/min_max.h"
#include <sys/stat.h>

enum { SLICE_BYTES = 16 * 1024, OPEN_FLAGS = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY };
enum { LINKS_MAX = 40 }; /* the kernel's limit */

#define TEMPORARY_SUFFIX ".henge-new"
#define EXTENSION_SUFFIX ".henge-ext"

void view_disk_resolve(const char *path, char resolved_out[PATH_MAX]) {
    const size_t rest = strlen(path) + sizeof(TEMPORARY_SUFFIX);
    size_t at = 0;
    if (path[0] != '/' && rest < PATH_MAX && getcwd(resolved_out, PATH_MAX - rest) != NULL) {
        at = strlen(resolved_out);
        resolved_out[at++] = '/';
    }
    (void)snprintf(resolved_out + at, PATH_MAX - at, "%s", path);
}

static bool write_part(int fd, const struct image_part *part) {
    return file_write_all(fd, (const char *)part->bytes, part->size);
}

/* Separate system calls, so that at most one copy is ever incomplete. */
static bool write_states(int fd, const struct view_image *image) {
    const bool has_first = write_part(fd, &image->state);
    return has_first && write_part(fd, &image->state);
}

static bool write_view(int fd, const struct view_image *image) {
    bool is_written =
        file_write_all(fd, (const char *)image->header_bytes, VIEW_FILE_HEADER_BYTES) &&
        write_states(fd, image);
    for (size_t i = 0; is_written && i < VIEW_FILE_SECTIONS; i++) {
        is_written = write_part(fd, &image->sections[i]);
    }
    return is_written;
}

static bool write_extension(int fd, const struct view_image *image) {
    return file_write_all(fd, (const char *)image->extension.bytes, image->extension_size);
}

static bool replace(const char *view_path, const char *target, const struct view_image *image,
                    bool (*write_to)(int fd, const struct view_image *image)) {
    char temporary[PATH_MAX];
    (void)snprintf(temporary, sizeof(temporary), "%s" TEMPORARY_SUFFIX, view_path);
    (void)unlink(temporary); /* left by a publisher that was killed */
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | OPEN_FLAGS, 0644);
    if (fd < 0) {
        return false;
    }
    if (!file_close_after(fd, write_to(fd, image)) || rename(temporary, target) != 0) {
        return file_discard(temporary);
    }
    return true;
}

bool view_disk_replace(const char *path, const struct view_image *image) {
    return replace(path, path, image, write_view);
}

bool view_disk_extension_path(const char *path, char extension_out[PATH_MAX]) {
    if (snprintf(extension_out, PATH_MAX, "%s" EXTENSION_SUFFIX, path) >= PATH_MAX) {
        errno = ENAMETOOLONG;
        return false;
    }
    return true;
}

/* Directories are left to the kernel. realpath would misread those that only the kernel can
 * resolve, such as /proc/PID/root of a publisher in another container. */
bool view_disk_extension_find(const char *path, char extension_out[PATH_MAX]) {
    char file[PATH_MAX];
    char *target = extension_out; /* scratch space until the end */
    (void)snprintf(file, sizeof(file), "%s", path);
    for (int links = 0; links <= LINKS_MAX; links++) {
        const ssize_t size = readlink(file, target, PATH_MAX);
        if (size < 0) {
            return errno == EINVAL && view_disk_extension_path(file, extension_out);
        }
        const char *slash = strrchr(file, '/');
        const size_t kept = target[0] == '/' || slash == NULL ? 0 : (size_t)(slash + 1 - file);
        if (kept + (size_t)size + sizeof(EXTENSION_SUFFIX) > PATH_MAX) {
            errno = EOVERFLOW; /* unlike with ENAMETOOLONG, the extension may exist */
            return false;
        }
        memcpy(file + kept, target, (size_t)size);
        file[kept + (size_t)size] = '\0';
    }
    errno = ELOOP;
    return false;
}

bool view_disk_replace_extension(const char *path, const struct view_image *image) {
    char extension[PATH_MAX];
    if (!view_disk_extension_path(path, extension)) {
        return false;
    }
    if (image->extension_size == 0) {
        (void)unlink(extension); /* if it remains, its heartbeat is out of date */
        return true;
    }
    return replace(path, extension, image, write_extension);
}

static bool has_bytes(int fd, uint64_t offset, const uint8_t *expected, size_t size) {
    uint8_t found[SLICE_BYTES];
    return pread(fd, found, size, (off_t)offset) == (ssize_t)size &&
           memcmp(found, expected, size) == 0;
}

static bool is_intact(int fd, const struct view_image *image, uint64_t round) {
    struct stat file;
    if (fstat(fd, &file) != 0 ||
        (uint64_t)file.st_size != view_file_offset(&image->header, VIEW_FILE_SECTIONS) ||
        !has_bytes(fd, 0, image->header_bytes, VIEW_FILE_HEADER_BYTES)) {
        return false;
    }
    for (size_t i = 0; i < VIEW_FILE_SECTIONS; i++) {
        const struct image_part *part = &image->sections[i];
        const size_t at = (size_t)(round % (part->size / SLICE_BYTES + 1)) * SLICE_BYTES;
        const size_t size = min_of(part->size - at, (size_t)SLICE_BYTES);
        if (size > 0 &&
            !has_bytes(fd, view_file_offset(&image->header, i) + at, part->bytes + at, size)) {
            return false;
        }
    }
    return true;
}

bool view_disk_update(const char *path, const struct view_image *image, uint64_t round) {
    const int fd = open(path, O_RDWR | OPEN_FLAGS);
    return fd >= 0 && file_close_after(fd, is_intact(fd, image, round) &&
                                               lseek(fd, VIEW_FILE_HEADER_BYTES, SEEK_SET) >= 0 &&
                                               write_states(fd, image));
}

enum view_disk_owner view_disk_owner(const char *path, uint64_t publisher) {
    static const uint8_t zeros[VIEW_FILE_HEADER_BYTES];
    uint8_t bytes[VIEW_FILE_HEADER_BYTES] = {0};
    struct view_file_header header;
    struct stat file;
    if (lstat(path, &file) != 0) {
        return VIEW_DISK_VACANT; /* or else writing it fails too, and reports the cause */
    }
    const int fd = S_ISREG(file.st_mode) ? open(path, O_RDONLY | OPEN_FLAGS) : -1;
    if (fd < 0 || !file_close_after(fd, read(fd, bytes, sizeof(bytes)) >= 0)) {
        return VIEW_DISK_UNRELATED;
    }
    if (view_file_header_decode(bytes, &header) == HENGE_OK) {
        return header.publisher == publisher ? VIEW_DISK_OWN : VIEW_DISK_OTHER;
    }
    /* A power failure can leave a file empty, or filled with zeros. */
    const bool was_view_file = memcmp(bytes, VIEW_FILE_MAGIC, VIEW_FILE_MAGIC_BYTES) == 0 ||
                               memcmp(bytes, zeros, sizeof(zeros)) == 0;
    return was_view_file ? VIEW_DISK_VACANT : VIEW_DISK_UNRELATED;
}
