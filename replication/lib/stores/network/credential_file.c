#include "replication/lib/stores/network/credential_file.h"

#include "base/pem.h"
#include "base/plain_text.h"

#include <errno.h>
#include <fcntl.h>
#include <henge/secrets.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 16 << 20, PIPE_BYTES_MAX = 64 << 10 };

struct content {
    char *bytes; /* followed by a NUL */
    size_t size, capacity;
};

static bool explain(char reason_out[HENGE_REASON_BYTES], const char *setting, const char *problem) {
    (void)snprintf(reason_out, HENGE_REASON_BYTES, "the store's %s %s", setting, problem);
    return false;
}

static bool explain_unreadable(char reason_out[HENGE_REASON_BYTES], const char *setting,
                               int error) {
    (void)snprintf(reason_out, HENGE_REASON_BYTES, "cannot read the store's %s: %s", setting,
                   strerror(error));
    return false;
}

static void content_free(const struct content *content) {
    if (content->bytes != NULL) {
        explicit_bzero(content->bytes, content->capacity);
        free(content->bytes);
    }
}

/* Returns an error number. */
static int read_all(int fd, struct content *content) {
    struct stat info;
    if (fstat(fd, &info) != 0) {
        return errno;
    }
    if (info.st_size > FILE_BYTES_MAX) {
        return EFBIG;
    }
    const size_t size_max = info.st_size > 0 ? (size_t)info.st_size : PIPE_BYTES_MAX;
    content->capacity = PLAIN_TEXT_CAPACITY(size_max);
    content->bytes = calloc(1, content->capacity);
    if (content->bytes == NULL) {
        return ENOMEM;
    }
    for (ssize_t count = 1; count > 0; content->size += (size_t)count) {
        count = read(fd, content->bytes + content->size, size_max - content->size);
        if (count < 0) {
            return content->size > 0 && errno == EAGAIN ? 0 : errno;
        }
    }
    return 0;
}

/* Like henge_secret_open. */
static int open_file(const char *setting, const char *path, int flags,
                     char refusal_out[HENGE_REASON_BYTES]) {
    char name[64];
    (void)snprintf(name, sizeof(name), "the store's %s", setting);
    return henge_secret_open(name, path, flags, refusal_out, HENGE_REASON_BYTES);
}

bool credential_is_private(const char *setting, const char *path,
                           char reason_out[HENGE_REASON_BYTES]) {
    const int fd = open_file(setting, path, O_PATH, reason_out);
    if (fd < 0) {
        return explain_unreadable(reason_out, setting, errno);
    }
    (void)close(fd);
    return reason_out[0] == '\0';
}

static bool load(const char *setting, const char *path, bool must_be_private,
                 struct content *content_out, char reason_out[HENGE_REASON_BYTES]) {
    char refusal[HENGE_REASON_BYTES];
    const int fd = open_file(setting, path, O_NONBLOCK, refusal);
    const int error = fd < 0 ? errno : read_all(fd, content_out);
    if (fd >= 0) {
        (void)close(fd);
    }
    if (error != 0 || content_out->bytes == NULL) {
        return explain_unreadable(reason_out, setting, error);
    }
    if (must_be_private && refusal[0] != '\0') {
        memcpy(reason_out, refusal, strlen(refusal) + 1);
        return false;
    }
    return true;
}

/* Returns NULL, or a problem that completes a sentence. */
static const char *take_line(const char *text, char line_out[STORE_SECRET_BYTES]) {
    line_out[0] = '\0';
    while (*text != '\0') {
        const size_t length = strcspn(text, "\n");
        if (plain_text_trim(text, length).size > 0) {
            if (line_out[0] != '\0' || length >= STORE_SECRET_BYTES) {
                return "must contain only one line, of less than 8192 bytes";
            }
            memcpy(line_out, text, length);
            line_out[length] = '\0';
        }
        text += length + (text[length] == '\n' ? 1 : 0);
    }
    for (const char *at = line_out; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' && *at != '\t') {
            return "contains a control character";
        }
    }
    return line_out[0] == '\0' ? "is empty; it must contain one line" : NULL;
}

bool credential_read_line(const char *setting, const char *path, bool must_be_private,
                          char line_out[STORE_SECRET_BYTES], char reason_out[HENGE_REASON_BYTES]) {
    struct content content = {0};
    bool is_read = load(setting, path, must_be_private, &content, reason_out);
    if (is_read) {
        const char *problem = plain_text_make(content.bytes, &content.size, content.capacity);
        problem = problem != NULL ? problem : take_line(content.bytes, line_out);
        is_read = problem == NULL || explain(reason_out, setting, problem);
    }
    if (!is_read) {
        explicit_bzero(line_out, STORE_SECRET_BYTES);
    }
    content_free(&content);
    return is_read;
}

bool credential_trim(char *line) {
    const size_t length = strlen(line);
    struct plain_span text = plain_text_trim(line, length);
    if (text.size > 2 && strchr("\"'", text.bytes[0]) != NULL &&
        text.bytes[text.size - 1] == text.bytes[0]) {
        text = (struct plain_span){text.bytes + 1, text.size - 2};
    }
    memmove(line, text.bytes, text.size);
    line[text.size] = '\0';
    return text.size < length;
}

char *credential_read_pem(const char *setting, const char *path,
                          char reason_out[HENGE_REASON_BYTES]) {
    struct content content = {0};
    if (load(setting, path, false, &content, reason_out)) {
        const char *problem = pem_extract(content.bytes, &content.size, content.capacity);
        if (problem == NULL) {
            return content.bytes;
        }
        (void)explain(reason_out, setting, problem);
    }
    content_free(&content);
    return NULL;
}

void credential_free(char *text) {
    if (text != NULL) {
        explicit_bzero(text, strlen(text));
        free(text);
    }
}
