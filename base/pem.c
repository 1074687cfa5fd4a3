/* base/pem.c - see pem.h. */
#include "base/pem.h"

#include "base/plain_text.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NO_BLOCK                                                                                   \
    "contains no PEM block in UTF-8; convert it to PEM with openssl x509, pkey or pkcs12, or "     \
    "decode it with base64 -d"
#define DAMAGED "contains a damaged or truncated block; copy it again"
#define MISPLACED                                                                                  \
    "has other text on a BEGIN or END line; delete any unwanted blocks, and convert it with: "     \
    "sed '/^ *#/d; s/\\\\[nr]/ /g' FILE | grep -aoE -e '-{5}[^-]+-{5}|[A-Za-z0-9+/=]{1,64}'"

static bool is_boundary(const char *line) {
    return fnmatch("-----*-----", line, 0) == 0 && fnmatch("-----*-----?*", line, 0) != 0;
}

static const char *keep_blocks(char *text, size_t *size_out) {
    char *to = text;
    bool is_in_block = false;
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL;) {
        const struct plain_span trimmed = plain_text_trim(line, strlen(line));
        line += trimmed.bytes - line;
        line[trimmed.size] = '\0';
        if (line[0] == '#') {
            continue;
        }
        if ((strstr(line, "-BEGIN ") != NULL || strstr(line, "-END ") != NULL) &&
            !is_boundary(line)) {
            return MISPLACED;
        }
        const bool begins = fnmatch("-----BEGIN *", line, 0) == 0;
        const bool ends = fnmatch("-----END *", line, 0) == 0;
        /* Such a line has the wrong dashes, perhaps because a word processor has replaced them. */
        const bool is_garbled = !ends && strstr(line, "END CERTIFICATE") != NULL;
        if (is_garbled || (is_in_block ? begins : ends)) {
            return DAMAGED;
        }
        if (begins || is_in_block) {
            memmove(to, line, trimmed.size);
            to += trimmed.size;
            *to++ = '\n';
        }
        is_in_block = begins || (is_in_block && !ends);
    }
    *size_out = (size_t)(to - text);
    return is_in_block ? DAMAGED : NULL;
}

const char *pem_extract(char *bytes, size_t *size, size_t capacity) {
    /* The last line may gain a newline, and a NUL follows it. */
    const char *problem = plain_text_make(bytes, size, capacity - 1);
    if (memmem(bytes, *size, "-BEGIN ", strlen("-BEGIN ")) == NULL) {
        return NO_BLOCK;
    }
    problem = problem != NULL ? problem : keep_blocks(bytes, size);
    if (problem == NULL) {
        explicit_bzero(bytes + *size, capacity - *size);
    }
    return problem;
}

static bool has_private_key(int fd) {
    static const char label[] = "PRIVATE KEY-----";
    char bytes[4096];
    size_t matched = 0;
    for (ssize_t count; label[matched] != '\0' && (count = read(fd, bytes, sizeof(bytes))) > 0;) {
        for (ssize_t i = 0; i < count && label[matched] != '\0'; i++) {
            if (bytes[i] == label[matched]) {
                matched++;
            } else if (bytes[i] != '\0') { /* in UTF-16, every other byte is a NUL */
                matched = bytes[i] == label[0] ? 1 : 0;
            }
        }
    }
    explicit_bzero(bytes, sizeof(bytes));
    return label[matched] == '\0';
}

bool pem_file_has_private_key(const char *path) {
    struct stat status;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode)) {
        return false;
    }
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool has_key = has_private_key(fd);
    close(fd);
    return has_key;
}
