/* base/plain_text.c - see plain_text.h. */
#include "base/plain_text.h"
#include "base/utf8_read.h"
#include <errno.h>
#include <iconv.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define BAD_UTF16 "is UTF-16, but is damaged or too large; save it as UTF-8"
#define MIXED_TEXT "starts as UTF-16, but ends in another encoding; save all of it as UTF-8"

constexpr size_t UTF8_MARK_BYTES = sizeof(PLAIN_TEXT_MARK) - 1;
constexpr size_t UTF16_MARK_BYTES = 2;

static bool is_utf16(struct plain_span start) {
    return start.size >= UTF16_MARK_BYTES &&
           (memcmp(start.bytes, "\xff\xfe", UTF16_MARK_BYTES) == 0 ||
            memcmp(start.bytes, "\xfe\xff", UTF16_MARK_BYTES) == 0);
}

/* Lines of ASCII that were appended to UTF-16LE decode as characters from U+3000 on, and their last
 * line feed as one in U+0Axx (Gurmukhi or Gujarati). Real text does not end in such a pair. */
static bool ends_in_ascii_lines(const char *text, size_t size) {
    const uint8_t *end = (const uint8_t *)text + size;
    return size >= 6 && end[-6] >= 0xe3 && end[-3] == 0xe0 && (end[-2] & 0xfc) == 0xa8;
}

static const char *utf16_convert(iconv_t converter, struct plain_span *input, bool is_last,
                                 char *text, size_t *size, size_t capacity) {
    char *from = (char *)input->bytes, *to = text + *size;
    size_t space = capacity - 1 - *size;
    const bool is_converted = iconv(converter, &from, &input->size, &to, &space) != (size_t)-1;
    input->bytes = from;
    *size = (size_t)(to - text);
    if (is_converted && is_last && ends_in_ascii_lines(text, *size)) {
        return MIXED_TEXT;
    }
    /* EINVAL: the input ends within a character. */
    return is_converted || (errno == EINVAL && !is_last) ? nullptr : BAD_UTF16;
}

const char *plain_decoder_append(struct plain_decoder *decoder, struct plain_span *input,
                                 bool is_last, char *text, size_t *size, size_t capacity) {
    if (!decoder->knows_encoding && input->size < UTF16_MARK_BYTES && !is_last) {
        return nullptr;
    }
    if (!decoder->knows_encoding && is_utf16(*input)) {
        iconv_t converter = iconv_open("UTF-8", "UTF-16");
        if ((intptr_t)converter == -1) {
            return "is UTF-16, which this system cannot read; save it as UTF-8";
        }
        decoder->converter = converter;
    }
    decoder->knows_encoding = true;
    if (decoder->converter != nullptr) {
        return utf16_convert(decoder->converter, input, is_last, text, size, capacity);
    }
    if (input->size >= capacity - *size) {
        return "is too large";
    }
    memcpy(text + *size, input->bytes, input->size);
    *size += input->size;
    *input = (struct plain_span){input->bytes + input->size, 0};
    return nullptr;
}

void plain_decoder_close(struct plain_decoder *decoder) {
    if (decoder->converter != nullptr) {
        iconv_close(decoder->converter);
    }
}

const char *plain_text_decode(char *bytes, size_t *size, size_t capacity) {
    struct plain_span input = {bytes, *size};
    if (!is_utf16(input)) {
        return nullptr;
    }
    char *converted = malloc(capacity);
    if (converted == nullptr) {
        return BAD_UTF16;
    }
    struct plain_decoder decoder = {};
    size_t converted_size = 0;
    const char *problem =
        plain_decoder_append(&decoder, &input, true, converted, &converted_size, capacity);
    plain_decoder_close(&decoder);
    if (problem == nullptr) {
        *size = converted_size;
        memcpy(bytes, converted, converted_size);
    }
    explicit_bzero(converted, converted_size); /* it may be a secret */
    free(converted);
    return problem;
}

const char *plain_text_line(struct plain_span *line) {
    const char *start = line->bytes, *end = start + line->size;
    if (memchr(start, '\0', line->size) != nullptr) {
        return PLAIN_TEXT_HAS_NUL;
    }
    const char *cr = memchr(start, '\r', line->size);
    for (; cr != nullptr && end > cr; end--) {
        if (end[-1] != '\r' && end[-1] != ' ' && end[-1] != '\t') {
            return PLAIN_TEXT_HAS_CR;
        }
    }
    while ((size_t)(end - start) >= UTF8_MARK_BYTES &&
           memcmp(start, PLAIN_TEXT_MARK, UTF8_MARK_BYTES) == 0) {
        start += UTF8_MARK_BYTES;
    }
    *line = (struct plain_span){start, (size_t)(end - start)};
    return nullptr;
}

/* Sets *line_out to the first line of *rest, and advances *rest past it and its line feed. */
static const char *line_take(struct plain_span *rest, struct plain_span *line_out) {
    const char *feed = memchr(rest->bytes, '\n', rest->size);
    const size_t size = feed != nullptr ? (size_t)(feed - rest->bytes) : rest->size;
    const size_t taken = feed != nullptr ? size + 1 : size;
    *line_out = (struct plain_span){rest->bytes, size};
    *rest = (struct plain_span){rest->bytes + taken, rest->size - taken};
    return plain_text_line(line_out);
}

const char *plain_text_make(char *bytes, size_t *size, size_t capacity) {
    const char *problem = plain_text_decode(bytes, size, capacity);
    bytes[*size] = '\0';
    struct plain_span line;
    for (struct plain_span rest = {bytes, *size}; problem == nullptr && rest.size > 0;) {
        problem = line_take(&rest, &line);
    }
    if (problem != nullptr) {
        return problem;
    }
    char *to = bytes;
    for (struct plain_span rest = {bytes, *size}; rest.size > 0;) {
        (void)line_take(&rest, &line);
        const bool has_feed = rest.bytes[-1] == '\n';
        memmove(to, line.bytes, line.size);
        to += line.size;
        if (has_feed) {
            *to++ = '\n';
        }
    }
    *to = '\0';
    *size = (size_t)(to - bytes);
    return nullptr;
}

/* Returns the length of the invisible character at the start or the end of the text, or 0. */
static size_t invisible_bytes(struct plain_span text, bool is_at_end) {
    static const char *const invisible[] = {
        " ", "\t", "\n", "\v", "\f", "\r", "\x1a", "\xc2\xa0", "\xe2\x80\x8b", PLAIN_TEXT_MARK};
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
