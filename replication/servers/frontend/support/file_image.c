/* file_image.c - see file_image.h. */
#include "replication/servers/frontend/support/file_image.h"

#include "base/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096 };

static bool read_pages(int fd, struct file_image *image) {
    static const char zeros[PAGE_BYTES];
    struct stat file;
    if (fstat(fd, &file) != 0) {
        return false;
    }
    char *bytes = mmap(NULL, (size_t)file.st_size + 1, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (bytes == MAP_FAILED) {
        return false;
    }
    *image = (struct file_image){bytes, (size_t)file.st_size};
    for (size_t at = 0; at < image->size; at += PAGE_BYTES) {
        char page[PAGE_BYTES];
        const ssize_t got = pread(fd, page, min_of(PAGE_BYTES, image->size - at), (off_t)at);
        if (got < 0 && errno != EIO) {
            return false;
        }
        if (got > 0 && memcmp(page, zeros, (size_t)got) != 0) {
            memcpy(bytes + at, page, (size_t)got);
        }
    }
    return true;
}

bool file_image_load(const char *directory, const char *name, struct file_image *image_out) {
    char path[PATH_MAX];
    *image_out = (struct file_image){0};
    snprintf(path, sizeof(path), "%s/%s", directory, name);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const int error = read_pages(fd, image_out) ? 0 : errno;
    close(fd);
    if (error != 0) {
        file_image_free(image_out);
    }
    errno = error;
    return error == 0;
}

void file_image_free(struct file_image *image) {
    if (image->bytes != NULL) {
        (void)munmap(image->bytes, image->size + 1);
    }
    *image = (struct file_image){0};
}
