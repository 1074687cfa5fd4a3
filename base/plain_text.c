/* base/plain_text.c - see plain_text.h. */
#include "base/plain_text.h"
#include <stdint.h>
#include <string.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define UTF16_PROBLEM "is UTF-16: save it as UTF-8"

static bool begins_with(const char *bytes, size_t size, const char *mark, size_t mark_size) {
    return size >= mark_size && memcmp(bytes, mark, mark_size) == 0;
}

/* Without a byte-order mark, ASCII letters in UTF-16 have a NUL in every second byte. */
static bool is_utf16(const char *bytes, size_t size) {
    return begins_with(bytes, size, "\xff\xfe", 2) || begins_with(bytes, size, "\xfe\xff", 2) ||
           (size >= 4 && (bytes[0] == '\0') != (bytes[1] == '\0') &&
            (bytes[0] == '\0') == (bytes[2] == '\0') && (bytes[1] == '\0') == (bytes[3] == '\0'));
}

/* Windows PowerShell redirects output as UTF-16. Returns false, and changes nothing, unless all of
 * the text is ASCII, which can be converted in place. */
static bool narrow_utf16(char *bytes, size_t *size) {
    const size_t first = (uint8_t)bytes[0] >= 0xfe ? 2 : 0;
    const size_t low = bytes[0] == '\xfe' || bytes[0] == '\0' ? 1 : 0;
    for (size_t at = first; at < *size; at += 2) {
        if (at + 1 == *size || bytes[at + 1 - low] != '\0' || (uint8_t)bytes[at + low] > 0x7f) {
            return false;
        }
    }
    *size = (*size - first) / 2;
    for (size_t i = 0; i < *size; i++) {
        bytes[i] = bytes[first + 2 * i + low];
    }
    bytes[*size] = '\0';
    return true;
}

static bool has_only_cr_endings(const char *bytes, size_t size) {
    return size > 0 && bytes[size - 1] == '\r' && memchr(bytes, '\n', size) == NULL &&
           plain_text_is_utf8(bytes, size);
}

const char *plain_text_decode(char *bytes, size_t *size) {
    /* Without a NUL, it may be a binary secret that happens to start like UTF-16. */
    if (is_utf16(bytes, *size) && !narrow_utf16(bytes, size) && memchr(bytes, '\0', *size)) {
        return UTF16_PROBLEM;
    }
    if (has_only_cr_endings(bytes, *size)) {
        for (size_t i = 0; i < *size; i++) {
            bytes[i] = bytes[i] == '\r' ? '\n' : bytes[i];
        }
    }
    return NULL;
}

const char *plain_text_make(char *bytes, size_t *size) {
    if (is_utf16(bytes, *size) && !narrow_utf16(bytes, size)) {
        return UTF16_PROBLEM;
    }
    if (memchr(bytes, '\0', *size) != NULL) {
        return "is not a text file: it has a NUL byte";
    }
    size_t to = 0;
    for (size_t from = 0; from < *size; from++) {
        const bool starts_line = to == 0 || bytes[to - 1] == '\n';
        if (starts_line && begins_with(bytes + from, *size - from, BYTE_ORDER_MARK, 3)) {
            from += 2;
        } else if (bytes[from] != '\r') {
            bytes[to++] = bytes[from];
        } else if (from + 1 == *size || bytes[from + 1] != '\n') {
            bytes[to++] = '\n';
        }
    }
    bytes[to] = '\0';
    *size = to;
    return NULL;
}

/* Returns the length of the invisible character at the start or the end of the text, or 0. */
static size_t invisible_bytes(struct plain_span text, bool is_at_end) {
    static const char *const invisible[] = {
        " ", "\t", "\n", "\v", "\f", "\r", "\x1a", "\xc2\xa0", "\xe2\x80\x8b", BYTE_ORDER_MARK};
    for (size_t i = 0; i < sizeof(invisible) / sizeof(invisible[0]); i++) {
        const size_t size = strlen(invisible[i]);
        if (size <= text.size &&
            memcmp(text.bytes + (is_at_end ? text.size - size : 0), invisible[i], size) == 0) {
            return size;
        }
    }
    return 0;
}

struct plain_span plain_text_trim(const char *bytes, size_t size) {
    struct plain_span text = {bytes, size};
    for (size_t skipped; (skipped = invisible_bytes(text, false)) > 0; text.size -= skipped) {
        text.bytes += skipped;
    }
    for (size_t skipped; (skipped = invisible_bytes(text, true)) > 0;) {
        text.size -= skipped;
    }
    return text;
}

/* Returns the length of the UTF-8 character, or 0 if it is invalid (RFC 3629, section 4). */
static size_t character_bytes(const uint8_t *at, size_t size) {
    static const struct {
        uint8_t first_min, first_max, second_min, second_max, bytes;
    } forms[] = {
        {0x00, 0x7f, 0x00, 0xff, 1}, {0xc2, 0xdf, 0x80, 0xbf, 2}, {0xe0, 0xe0, 0xa0, 0xbf, 3},
        {0xe1, 0xec, 0x80, 0xbf, 3}, {0xed, 0xed, 0x80, 0x9f, 3}, {0xee, 0xef, 0x80, 0xbf, 3},
        {0xf0, 0xf0, 0x90, 0xbf, 4}, {0xf1, 0xf3, 0x80, 0xbf, 4}, {0xf4, 0xf4, 0x80, 0x8f, 4}};
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        if (at[0] < forms[i].first_min || at[0] > forms[i].first_max) {
            continue;
        }
        size_t bytes = forms[i].bytes;
        if (bytes > size ||
            (bytes > 1 && (at[1] < forms[i].second_min || at[1] > forms[i].second_max))) {
            return 0;
        }
        for (size_t next = 2; next < bytes; next++) {
            if ((at[next] & 0xc0) != 0x80) {
                return 0;
            }
        }
        return bytes;
    }
    return 0;
}

bool plain_text_is_utf8(const char *text, size_t size) {
    const uint8_t *bytes = (const uint8_t *)text;
    for (size_t at = 0; at < size;) {
        size_t character = character_bytes(bytes + at, size - at);
        if (character == 0) {
            return false;
        }
        at += character;
    }
    return true;
}

void plain_text_copy_line(char *line_out, size_t line_bytes, const char *text) {
    const uint8_t *bytes = (const uint8_t *)text;
    const size_t size = strlen(text);
    size_t at = 0;
    while (at < size) {
        const size_t character = character_bytes(bytes + at, size - at);
        if (at + (character > 0 ? character : 1) >= line_bytes) {
            break;
        }
        if (character == 0) {
            line_out[at++] = '?';
        } else if (bytes[at] < ' ' || bytes[at] == 0x7f) {
            line_out[at++] = ' ';
        } else {
            memcpy(line_out + at, text + at, character);
            at += character;
        }
    }
    line_out[at] = '\0';
}
