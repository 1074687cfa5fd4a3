/* base/plain_text.c - see plain_text.h. */
#include "base/plain_text.h"
#include "base/utf8_read.h"
#include <iconv.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

const char *plain_text_decode(char *bytes, size_t *size, size_t capacity) {
    if (*size < 2 || (memcmp(bytes, "\xff\xfe", 2) != 0 && memcmp(bytes, "\xfe\xff", 2) != 0)) {
        return NULL;
    }
    iconv_t converter = iconv_open("UTF-8", "UTF-16");
    if ((intptr_t)converter == -1) {
        return "is UTF-16, which this system cannot read; save it as UTF-8";
    }
    char *converted = malloc(capacity), *from = bytes, *to = converted;
    size_t unread = *size, space = capacity - 1;
    const bool is_converted =
        converted != NULL && iconv(converter, &from, &unread, &to, &space) != (size_t)-1;
    iconv_close(converter);
    if (is_converted) {
        *size = (size_t)(to - converted);
        memcpy(bytes, converted, *size);
    }
    if (converted != NULL) {
        explicit_bzero(converted, (size_t)(to - converted)); /* it may be a secret */
    }
    free(converted);
    return is_converted ? NULL : "is UTF-16, but is damaged or too large; save it as UTF-8";
}

static bool has_cr_within_line(const char *text) {
    while ((text = strchr(text, '\r')) != NULL) {
        text += strspn(text, "\r \t");
        if (*text != '\n' && *text != '\0') {
            return true;
        }
    }
    return false;
}

const char *plain_text_make(char *bytes, size_t *size, size_t capacity) {
    const char *problem = plain_text_decode(bytes, size, capacity);
    bytes[*size] = '\0';
    if (problem != NULL) {
        return problem;
    }
    if (strlen(bytes) < *size) {
        return PLAIN_TEXT_HAS_NUL;
    }
    if (has_cr_within_line(bytes)) {
        return PLAIN_TEXT_HAS_CR;
    }
    char *to = bytes;
    for (const char *from = bytes; *from != '\0'; from++) {
        if ((to == bytes || to[-1] == '\n') && strncmp(from, BYTE_ORDER_MARK, 3) == 0) {
            from += 2;
        } else if (*from != '\r') {
            *to++ = *from;
        } else {
            from += strspn(from, "\r \t") - 1;
        }
    }
    *to = '\0';
    *size = (size_t)(to - bytes);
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

bool plain_text_is_utf8(const char *text, size_t size) {
    uint32_t code;
    for (size_t at = 0, character; at < size; at += character) {
        character = utf8_read(text + at, size - at, &code);
        if (character == 0) {
            return false;
        }
    }
    return true;
}

void plain_text_copy_line(char *line_out, size_t line_bytes, const char *text) {
    size_t at = 0;
    while (text[at] != '\0') {
        uint32_t code;
        const size_t character = utf8_read(text + at, SIZE_MAX, &code);
        if (at + (character > 0 ? character : 1) >= line_bytes) {
            break;
        }
        if (character == 0) {
            line_out[at++] = '?';
        } else if (code < ' ' || code == 0x7f) {
            line_out[at++] = ' ';
        } else {
            memcpy(line_out + at, text + at, character);
            at += character;
        }
    }
    line_out[at] = '\0';
}
