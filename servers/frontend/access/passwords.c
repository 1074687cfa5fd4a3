/* passwords.c - see passwords.h. */
#include "servers/frontend/access/passwords.h"

#include <ctype.h>
#include <errno.h>
#include <henge/config.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FILE_BYTES_MAX = 256 * 1024, LINE_BYTES_MAX = 4096 };

bool passwords_digest(struct slice user, struct slice password,
                      unsigned char digest_out[PASSWORD_DIGEST_BYTES]) {
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const bool is_ok = context != NULL && EVP_DigestInit(context, EVP_sha256()) == 1 &&
                       EVP_DigestUpdate(context, &user.size, sizeof(user.size)) == 1 &&
                       EVP_DigestUpdate(context, user.bytes, user.size) == 1 &&
                       EVP_DigestUpdate(context, password.bytes, password.size) == 1 &&
                       EVP_DigestFinal(context, digest_out, NULL) == 1;
    EVP_MD_CTX_free(context);
    return is_ok;
}

bool passwords_contain(const struct passwords *passwords,
                       const unsigned char digest[PASSWORD_DIGEST_BYTES]) {
    bool is_found = false;
    for (size_t i = 0; i < passwords->count; i++) {
        is_found |= CRYPTO_memcmp(passwords->digests[i], digest, PASSWORD_DIGEST_BYTES) == 0;
    }
    return is_found;
}

static struct slice trimmed(const char *begin, const char *end) {
    while (begin < end && isspace((unsigned char)*begin)) {
        begin++;
    }
    while (begin < end && isspace((unsigned char)end[-1])) {
        end--;
    }
    return (struct slice){begin, (size_t)(end - begin)};
}

/* Returns what is wrong with the line, or NULL. */
static const char *add_line(struct passwords *passwords, struct slice line) {
    if (line.size == 0 || line.bytes[0] == '#') {
        return NULL;
    }
    const char *colon = memchr(line.bytes, ':', line.size);
    const struct slice user = colon != NULL ? trimmed(line.bytes, colon) : DEFAULT_USER;
    const struct slice password = colon != NULL ? trimmed(colon + 1, line.bytes + line.size) : line;
    /* A crash can leave a file full of zeros, which anyone could guess. */
    if (user.size == 0 || password.size == 0 || memchr(line.bytes, '\0', line.size) != NULL) {
        return "expected PASSWORD or USER:PASSWORD";
    }
    if (line.size > LINE_BYTES_MAX || passwords->count == PASSWORDS_MAX) {
        return "the limit is 256 passwords of 4,096 bytes each";
    }
    return passwords_digest(user, password, passwords->digests[passwords->count++])
               ? NULL
               : "OpenSSL cannot compute SHA-256";
}

static bool parse(const char *path, struct slice text, struct passwords *out, char *reason) {
    out->count = 0;
    out->ends_with_newline = text.size > 0 && text.bytes[text.size - 1] == '\n';
    for (size_t at = 0, number = 1; at < text.size; number++) {
        const char *newline = memchr(text.bytes + at, '\n', text.size - at);
        const char *end = newline != NULL ? newline : text.bytes + text.size;
        const char *problem = add_line(out, trimmed(text.bytes + at, end));
        if (problem != NULL) {
            snprintf(reason, HENGE_REASON_BYTES, "password_file %s, line %zu: %s", path, number,
                     problem);
            return false;
        }
        at = (size_t)(end - text.bytes) + 1;
    }
    if (out->count == 0) {
        snprintf(reason, HENGE_REASON_BYTES, "password_file %s contains no password", path);
    }
    return out->count > 0;
}

bool passwords_load(const char *path, struct passwords *out, char *reason) {
    char *text = allocate_uninitialized(FILE_BYTES_MAX + 1);
    FILE *file = fopen(path, "re");
    const size_t size = file != NULL ? fread(text, 1, FILE_BYTES_MAX + 1, file) : 0;
    const bool is_read = file != NULL && !ferror(file) && size <= FILE_BYTES_MAX;
    if (!is_read) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot read password_file %s: %s", path,
                 strerror(size > FILE_BYTES_MAX ? EFBIG : errno));
    }
    const bool is_ok = is_read && parse(path, (struct slice){text, size}, out, reason);
    if (file != NULL) {
        fclose(file);
    }
    explicit_bzero(text, size);
    free(text);
    return is_ok;
}
