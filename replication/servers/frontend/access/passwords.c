/* passwords.c - see passwords.h. */
#include "replication/servers/frontend/access/passwords.h"

#include "base/plain_text.h"
#include "replication/servers/frontend/support/log.h"

#include <ctype.h>
#include <henge/config.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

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
    for (size_t i = 0; i < passwords->digests_count; i++) {
        is_found |= CRYPTO_memcmp(passwords->digests[i], digest, PASSWORD_DIGEST_BYTES) == 0;
    }
    return is_found;
}

/* --- Lines --- */
struct login {
    struct slice user, password;
};

static struct slice without_spaces(const char *begin, const char *end) {
    while (begin < end && isspace((unsigned char)*begin)) {
        begin++;
    }
    while (begin < end && isspace((unsigned char)end[-1])) {
        end--;
    }
    return (struct slice){begin, (size_t)(end - begin)};
}

static struct slice visible(const char *begin, const char *end) {
    const struct plain_span text = plain_text_trim(begin, (size_t)(end - begin));
    return (struct slice){text.bytes, text.size};
}

static struct login login_of(struct slice line,
                             struct slice (*trim)(const char *begin, const char *end)) {
    const char *end = line.bytes + line.size, *colon = memchr(line.bytes, ':', line.size);
    return colon != NULL ? (struct login){trim(line.bytes, colon), trim(colon + 1, end)}
                         : (struct login){DEFAULT_USER, trim(line.bytes, end)};
}

/* --- Lines that were probably not meant as passwords --- */
static bool starts_with(struct slice text, const char *prefix) {
    return text.size >= strlen(prefix) && strncasecmp(text.bytes, prefix, strlen(prefix)) == 0;
}

static bool contains(struct slice text, const char *part) {
    return memmem(text.bytes, text.size, part, strlen(part)) != NULL;
}

static bool is_enclosed(struct slice text, char open, char close) {
    return text.size >= 2 && text.bytes[0] == open && text.bytes[text.size - 1] == close;
}

static bool has_only(struct slice text, int (*is_of_class)(int byte)) {
    for (size_t i = 0; i < text.size; i++) {
        if (!is_of_class((unsigned char)text.bytes[i])) {
            return false;
        }
    }
    return true;
}

static bool looks_like_markup(struct slice line) {
    const char *colon = memchr(line.bytes, ':', line.size);
    const struct slice head = {line.bytes,
                               colon != NULL ? (size_t)(colon - line.bytes) : line.size};
    static const char *const prefixes[] = {";",         "//",        "/*",           "<!--",
                                           "---",       "- ",        "```",          "export ",
                                           "password=", "password:", "requirepass ", "user "};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        if (starts_with(line, prefixes[i])) {
            return true;
        }
    }
    return is_enclosed(line, '[', ']') || has_only(line, ispunct) || contains(head, " = ") ||
           resp_is_word(line, "password") || resp_is_word(line, "user:password");
}

/* The result is logged, so it never quotes the line. */
static const char *doubt_about(struct slice line, struct slice password) {
    if (is_enclosed(password, '"', '"') || is_enclosed(password, '\'', '\'')) {
        return "has quotes, which count as part of the password";
    }
    if (contains(password, " #") || contains(password, "\t#")) {
        return "seems to end with a comment, which counts as part of the password; put a comment on a separate line";
    }
    if (contains(line, "\r")) {
        return "contains a carriage return, which counts as part of the password; end every line with a newline";
    }
    return NULL;
}

void passwords_warn(const char *path, const struct passwords *passwords) {
    for (size_t i = 0; i < passwords->doubts_count; i++) {
        server_log(HENGE_LOG_WARN, "password_file %s: line %zu %s", path, passwords->doubts[i].line,
                   passwords->doubts[i].text);
    }
}

/* --- The file --- */
static bool add_login(struct passwords *passwords, struct login login) {
    return passwords_digest(login.user, login.password,
                            passwords->digests[passwords->digests_count++]);
}

/* Returns what is wrong with the line, or NULL. */
static const char *add_line(struct passwords *passwords, struct slice saved, size_t number) {
    const struct slice line = visible(saved.bytes, saved.bytes + saved.size);
    if (line.size == 0 || line.bytes[0] == '#') {
        return NULL;
    }
    const struct login shown = login_of(line, visible), literal = login_of(saved, without_spaces);
    if (shown.user.size == 0 || shown.password.size == 0) {
        return "expected PASSWORD or USER:PASSWORD";
    }
    if (looks_like_markup(line)) {
        return "it looks like a heading, a comment or a setting, with which anyone could log in; remove it or start it with #, or if it is a password, write it as default:PASSWORD";
    }
    if (line.size > LINE_BYTES_MAX || passwords->count == PASSWORDS_MAX) {
        return "the limit is 256 passwords of 4,096 bytes each";
    }
    passwords->count++;
    const char *doubt = doubt_about(line, shown.password);
    if (doubt != NULL) {
        passwords->doubts[passwords->doubts_count++] = (struct password_doubt){number, doubt};
    }
    /* A client that takes its password from the same file sends the invisible characters too. */
    const bool has_invisible =
        literal.user.size != shown.user.size || literal.password.size != shown.password.size;
    return add_login(passwords, shown) && (!has_invisible || add_login(passwords, literal))
               ? NULL
               : "OpenSSL cannot compute SHA-256";
}

/* A password may be any bytes but NUL, even ones that start like UTF-16 or contain a CR. So this
 * touches only a file that is certainly text. Returns NULL, or an error. */
static const char *decode(struct secret_file *file) {
    if (file->size <= 2 || memchr(file->bytes, '\0', file->size) != NULL) {
        const char *problem = plain_text_decode(file->bytes, &file->size, file->capacity);
        if (problem != NULL || memchr(file->bytes, '\0', file->size) != NULL) {
            return problem != NULL ? problem : PLAIN_TEXT_HAS_NUL;
        }
    }
    const struct slice all = {file->bytes, file->size};
    const bool ends_lines_with_cr = contains(visible(all.bytes, all.bytes + all.size), "\r") &&
                                    all.bytes[all.size - 1] == '\r' && !contains(all, "\n");
    return ends_lines_with_cr && plain_text_is_utf8(all.bytes, all.size) ? PLAIN_TEXT_HAS_CR : NULL;
}

static bool parse(const char *path, struct secret_file *file, struct passwords *out, char *reason) {
    const char *problem = decode(file);
    if (problem != NULL) {
        snprintf(reason, HENGE_REASON_BYTES, "password_file %s %s", path, problem);
        return false;
    }
    out->count = out->digests_count = out->doubts_count = 0;
    out->ends_with_newline = file->size > 0 && file->bytes[file->size - 1] == '\n';
    for (size_t at = 0, number = 1; at < file->size; number++) {
        const char *line = file->bytes + at, *newline = memchr(line, '\n', file->size - at);
        const size_t size = newline != NULL ? (size_t)(newline - line) : file->size - at;
        problem = add_line(out, (struct slice){line, size}, number);
        if (problem != NULL) {
            snprintf(reason, HENGE_REASON_BYTES, "password_file %s, line %zu: %s", path, number,
                     problem);
            return false;
        }
        at += size + 1;
    }
    if (out->count == 0) {
        snprintf(reason, HENGE_REASON_BYTES, "password_file %s contains no password", path);
    }
    return out->count > 0;
}

bool passwords_load(const char *path, enum if_exposed if_exposed, struct passwords *out,
                    char *reason) {
    struct secret_file file;
    const bool is_ok =
        secret_file_read("password_file", path, if_exposed, FILE_BYTES_MAX, &file, reason) &&
        parse(path, &file, out, reason);
    secret_file_free(&file);
    return is_ok;
}
