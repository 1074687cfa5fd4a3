/* base/plain_text.h - accepts text files as editors on any system save them.
 *
 * Use it for every file that people write and henge reads. Any thread may call these functions. */
#ifndef BASE_PLAIN_TEXT_H
#define BASE_PLAIN_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* Removes a byte-order mark, converts ASCII text from UTF-16, and converts line ends (CR LF and CR)
 * to '\n', in place. Updates *size and sets bytes[*size] to NUL, so there must be room for it.
 *
 * Returns NULL, or an error that completes a sentence: "is UTF-16: save it as UTF-8". */
const char *plain_text_make(char *bytes, size_t *size);

bool plain_text_is_utf8(const char *text, size_t size);

#endif
