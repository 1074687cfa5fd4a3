/* base/plain_text.h - turns the bytes of a hand-edited file into text.
 *
 * Text is UTF-8, with an optional byte-order mark and CR LF, or UTF-16 with a byte-order mark. Any
 * thread. */
#ifndef BASE_PLAIN_TEXT_H
#define BASE_PLAIN_TEXT_H

#include <stddef.h>

/* A buffer of this size holds a file of `size` bytes after any conversion, a newline and a NUL. */
#define PLAIN_TEXT_CAPACITY(size) ((size) + (size) / 2 + 2)

#define PLAIN_TEXT_MARK "\xef\xbb\xbf" /* the byte-order mark in UTF-8 */

/* Errors that complete a sentence about a file. */
#define PLAIN_TEXT_NOT_UTF8                                                                        \
    "is not UTF-8; convert the file, as in: iconv -f WINDOWS-1252 -t UTF-8 FILE"
#define PLAIN_TEXT_HAS_NUL                                                                         \
    "has a NUL byte, so it is not UTF-8 text; convert it, as in: iconv -f UTF-16LE -t UTF-8 FILE"
#define PLAIN_TEXT_HAS_CR "has lines that end in CR alone; convert it with: tr '\\r' '\\n' <FILE"

/* If the bytes start with the mark of UTF-16, converts them to UTF-8 in place and updates *size,
 * which stays below `capacity`. Returns NULL, or an error that completes a sentence. */
const char *plain_text_decode(char *bytes, size_t *size, size_t capacity);

/* The same, and then applies plain_text_line to each line and appends a NUL. The lines are
 * unchanged if one of them has an error. */
const char *plain_text_make(char *bytes, size_t *size, size_t capacity);

struct plain_span {
    const char *bytes;
    size_t size;
};

/* Decodes text that arrives in pieces. Zero it before the first, and close it after the last. */
struct plain_decoder {
    bool knows_encoding;
    void *converter; /* NULL unless the text is UTF-16 */
};

/* Appends *input to `text` as UTF-8, and updates *size, which stays below `capacity`. The few bytes
 * that cannot be decoded yet remain in *input, and must start the next piece. Returns NULL, or an
 * error that completes a sentence, in which case the text before the error has been appended. */
const char *plain_decoder_append(struct plain_decoder *decoder, struct plain_span *input,
                                 bool is_last, char *text, size_t *size, size_t capacity);
void plain_decoder_close(struct plain_decoder *decoder);

/* Takes a decoded line without its line feed, and removes the CR from its end and byte-order marks
 * from its start (a concatenated file has several). Returns an error if it has a NUL or another CR.
 * It does not validate UTF-8, because a comment may be in any encoding. */
const char *plain_text_line(struct plain_span *line);

/* Returns the text without the characters at its ends that an editor does not show: white space,
 * byte-order marks, no-break and zero-width spaces, and the end-of-file mark of DOS. */
struct plain_span plain_text_trim(const char *bytes, size_t size);

bool plain_text_is_utf8(const char *text, size_t size);

/* Copies as many whole characters as fit, and a NUL. Control characters become spaces, and bytes
 * that are not UTF-8 become question marks. */
void plain_text_copy_line(char *line_out, size_t line_bytes, const char *text);

#endif
