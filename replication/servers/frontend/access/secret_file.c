/* secret_file.c - see secret_file.h. */
#include "replication/servers/frontend/access/secret_file.h"

#include "base/plain_text.h"

#include <errno.h>
#include <henge/secrets.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns an error number. */
static int read_all(int fd, size_t bytes_max, struct secret_file *out) {
    struct stat status;
    if (fstat(fd, &status) != 0) {
        return errno;
    }
    /* A pipe has no size. */
    const bool has_size = status.st_size > 0 && (size_t)status.st_size < bytes_max;
    const size_t size_max = has_size ? (size_t)status.st_size : bytes_max;
    out->capacity = PLAIN_TEXT_CAPACITY(size_max);
    out->bytes = malloc(out->capacity);
    if (out->bytes == NULL) {
        return ENOMEM;
    }
    for (ssize_t count = 1; count > 0 && out->size <= size_max; out->size += (size_t)count) {
        count = read(fd, out->bytes + out->size, size_max + 1 - out->size);
        if (count < 0) {
            return errno;
        }
    }
    if (out->size > size_max) {
        return has_size ? EAGAIN : EFBIG; /* the former if it is still being written */
    }
    return 0;
}

bool secret_file_read(const char *setting, const char *path, enum if_exposed if_exposed,
                      size_t bytes_max, struct secret_file *out, char *reason) {
    *out = (struct secret_file){};
    const int fd = henge_secret_open(setting, path, 0, reason, HENGE_REASON_BYTES);
    if (fd >= 0 && reason[0] != '\0' && if_exposed == REFUSE_IF_EXPOSED) {
        close(fd);
        return false;
    }
    reason[0] = '\0';
    const int error = fd >= 0 ? read_all(fd, bytes_max, out) : errno;
    if (fd >= 0) {
        close(fd);
    }
    if (error != 0) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot read %s %s: %s", setting, path,
                 strerror(error));
        secret_file_free(out);
    }
    return error == 0;
}

void secret_file_free(struct secret_file *file) {
    if (file->bytes != NULL) {
        explicit_bzero(file->bytes, file->capacity);
        free(file->bytes);
    }
    *file = (struct secret_file){0};
}
