/* base/plain_text.h - normalizes text files saved by editors on any system.
 *
 * Use it for every hand-edited file that henge reads. Any thread. */
#ifndef BASE_PLAIN_TEXT_H
#define BASE_PLAIN_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* Converts ASCII text from UTF-16, removes the byte-order mark from the start of each line (a
 * concatenated file has several), and converts line endings (CR LF and CR) to '\n', in place.
 * Updates *size and sets bytes[*size] to NUL, so the buffer needs one spare byte.
 *
 * Returns NULL, or an error that completes a sentence: "is UTF-16: save it as UTF-8". */
const char *plain_text_make(char *bytes, size_t *size);

/* The part of plain_text_make that is safe for secrets, which may contain any byte. It converts
 * from UTF-16, and converts CR only in a text file that has no other line endings. */
const char *plain_text_decode(char *bytes, size_t *size);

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
