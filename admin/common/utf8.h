/* utf8.h - makes text from other programs valid UTF-8 and safe to print on a terminal. */
#ifndef ADMIN_COMMON_UTF8_H
#define ADMIN_COMMON_UTF8_H

#include <jansson.h>

/* A copy in which bytes that are not UTF-8 are written as "\xf6". Free it; NULL without memory. */
char *utf8_escape_invalid(const char *text);

/* A copy in which characters that control a terminal, or hide or reorder other characters, are
 * written as "\x1b" or "\u202e". Free it; NULL without memory. */
char *utf8_printable(const char *text);

/* Does the same in place, for every text and key of a document. */
void utf8_make_printable(json_t *document);

/* True if the text has such a character, or an unusual space such as a no-break space. */
bool utf8_has_invisible(const char *text);
/* Like utf8_printable, but also escapes unusual spaces. */
char *utf8_reveal(const char *text);

#endif
