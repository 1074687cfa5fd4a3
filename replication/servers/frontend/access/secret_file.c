/* secret_file.c - see secret_file.h. */
#include "replication/servers/frontend/access/secret_file.h"

#include "base/plain_text.h"

#include <errno.h>
#include <henge/config.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Returns an error number. */
static int read_all(FILE *stream, size_t bytes_max, struct secret_file *out) {
    struct stat status;
    if (fstat(fileno(stream), &status) != 0) {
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
    out->size = fread(out->bytes, 1, size_max + 1, stream);
    if (ferror(stream)) {
        return errno;
    }
    if (out->size > size_max) {
        return has_size ? EAGAIN : EFBIG; /* the former if it is still being written */
    }
    return 0;
}

bool secret_file_read(const char *setting, const char *path, size_t bytes_max,
                      struct secret_file *out, char *reason) {
    *out = (struct secret_file){0};
    FILE *stream = fopen(path, "re");
    const int error = stream != NULL ? read_all(stream, bytes_max, out) : errno;
    if (stream != NULL) {
        fclose(stream);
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
