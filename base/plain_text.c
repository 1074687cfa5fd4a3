/* base/plain_text.c - see plain_text.h. */
#include "base/plain_text.h"
#include <stdint.h>
#include <string.h>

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

const char *plain_text_make(char *bytes, size_t *size) {
    if (is_utf16(bytes, *size) && !narrow_utf16(bytes, size)) {
        return "is UTF-16: save it as UTF-8";
    }
    if (memchr(bytes, '\0', *size) != NULL) {
        return "is not a text file: it has a NUL byte";
    }
    size_t from = begins_with(bytes, *size, "\xef\xbb\xbf", 3) ? 3 : 0;
    size_t to = 0;
    for (; from < *size; from++) {
        if (bytes[from] != '\r') {
            bytes[to++] = bytes[from];
        } else if (from + 1 == *size || bytes[from + 1] != '\n') {
            bytes[to++] = '\n';
        }
    }
    bytes[to] = '\0';
    *size = to;
    return NULL;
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
