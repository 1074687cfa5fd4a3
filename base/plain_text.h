/* base/plain_text.h - turns the bytes of a hand-edited file into text.
 *
 * Text is UTF-8, with an optional byte-order mark and CR LF, or UTF-16 with a byte-order mark. Any
 * thread. */
#ifndef BASE_PLAIN_TEXT_H
#define BASE_PLAIN_TEXT_H

#include <stddef.h>

/* A buffer of this size holds a file of `size` bytes after any conversion, a newline and a NUL. */
#define PLAIN_TEXT_CAPACITY(size) ((size) + (size) / 2 + 2)

/* Errors that complete a sentence about a file. */
#define PLAIN_TEXT_NOT_UTF8                                                                        \
    "is not UTF-8; convert the file, as in: iconv -f WINDOWS-1252 -t UTF-8 FILE"
#define PLAIN_TEXT_HAS_NUL                                                                         \
    "has a NUL byte, so it is not UTF-8 text; convert it, as in: iconv -f UTF-16LE -t UTF-8 FILE"
#define PLAIN_TEXT_HAS_CR "has lines that end in CR alone; convert it with: tr '\\r' '\\n' <FILE"

/* If the bytes start with the mark of UTF-16, converts them to UTF-8 in place and updates *size,
 * which stays below `capacity`. Returns NULL, or an error that completes a sentence. */
const char *plain_text_decode(char *bytes, size_t *size, size_t capacity);

/* The same, and then converts CR LF to '\n', removes the byte-order mark from the start of each
 * line (a concatenated file has several) and appends a NUL. It does not validate UTF-8, because a
 * comment may be in any encoding. The text is unchanged if it has a NUL or a CR within a line. */
const char *plain_text_make(char *bytes, size_t *size, size_t capacity);

struct plain_span {
    const char *bytes;
    size_t size;
};

/* Returns the text without the characters at its ends that an editor does not show: white space,
 * byte-order marks, no-break and zero-width spaces, and the end-of-file mark of DOS. */
struct plain_span plain_text_trim(const char *bytes, size_t size);

bool plain_text_is_utf8(const char *text, size_t size);

/* Copies as many whole characters as fit, and a NUL. Control characters become spaces, and bytes
 * that are not UTF-8 become question marks. */
void plain_text_copy_line(char *line_out, size_t line_bytes, const char *text);

#endif
