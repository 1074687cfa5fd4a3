/* utf8.h - makes text from other programs valid UTF-8 and safe to print on a terminal. */
#ifndef ADMIN_COMMON_UTF8_H
#define ADMIN_COMMON_UTF8_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Reads the character at `text`. Returns its number of bytes, or 0 if they are not UTF-8. At the
 * end of the text it returns 1 and the code 0. */
size_t utf8_read(const char *text, uint32_t *code_out);

/* A copy in which bytes that are not UTF-8 are read as Latin-1: "J\xf6rg" becomes "Jörg". Free it;
 * NULL without memory. */
char *utf8_repair(const char *text);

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
