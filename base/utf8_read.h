/* base/utf8_read.h - decodes UTF-8, whatever the locale. Any thread. */
#ifndef BASE_UTF8_READ_H
#define BASE_UTF8_READ_H

#include <stddef.h>
#include <stdint.h>

/* Reads the first character of `size` bytes, where size is at least 1. Returns its length, or 0 if
 * it is invalid (RFC 3629). It reads nothing past a NUL, so a string may pass SIZE_MAX. */
static inline size_t utf8_read(const char *text, size_t size, uint32_t *code_out) {
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000}; /* less is an overlong form */
    const unsigned char first = (unsigned char)text[0];
    const size_t bytes = first < 0x80             ? 1
                         : (first & 0xe0) == 0xc0 ? 2
                         : (first & 0xf0) == 0xe0 ? 3
                         : (first & 0xf8) == 0xf0 ? 4
                                                  : 0;
    if (bytes < 2) {
        *code_out = first;
        return bytes;
    }
    uint32_t code = first & (0x7fu >> bytes);
    for (size_t i = 1; i < bytes; i++) {
        if (i == size || (text[i] & 0xc0) != 0x80) {
            return 0;
        }
        code = code << 6 | ((unsigned char)text[i] & 0x3fu);
    }
    *code_out = code;
    const bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
    return code >= least[bytes] && code <= 0x10ffff && !is_surrogate ? bytes : 0;
}

#endif
