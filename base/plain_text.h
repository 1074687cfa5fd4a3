/* base/plain_text.h - normalizes text files saved by editors on any system.
 *
 * Use it for every hand-edited file that henge reads. Any thread. */
#ifndef BASE_PLAIN_TEXT_H
#define BASE_PLAIN_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* Removes a byte-order mark, converts ASCII text from UTF-16, and converts line endings (CR LF and
 * CR) to '\n', in place. Updates *size and sets bytes[*size] to NUL, so the buffer needs one spare
 * byte.
 *
 * Returns NULL, or an error that completes a sentence: "is UTF-16: save it as UTF-8". */
const char *plain_text_make(char *bytes, size_t *size);

bool plain_text_is_utf8(const char *text, size_t size);

/* Copies as many whole characters as fit, and a NUL. Control characters become spaces, and bytes
 * that are not UTF-8 become question marks. */
void plain_text_copy_line(char *line_out, size_t line_bytes, const char *text);

#endif
