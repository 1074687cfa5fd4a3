/* words.c - the words of a ring file, and their quoting. See ring_file.h. */
#include "admin/ring_file/ring_file.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

const char *const ring_file_states[] = {[HENGE_RING_JOINING] = "joining",
                                        [HENGE_RING_ACTIVE] = "active",
                                        [HENGE_RING_DRAINING] = "draining"};

bool ring_file_hex_byte(const char *text, uint8_t *byte_out) {
    if (!isxdigit((unsigned char)text[0]) || !isxdigit((unsigned char)text[1])) {
        return false;
    }
    *byte_out = (uint8_t)strtoul((char[]){text[0], text[1], '\0'}, NULL, 16);
    return true;
}

static bool is_blank(char character) {
    return character == ' ' || character == '\t';
}

char *ring_file_take_word(char **rest, const char **problem) {
    char *const word = *rest + strspn(*rest, " \t");
    char *from = word, *to = word;
    bool is_quoted = false;
    if (*word == '\0' || *word == '#') {
        return NULL;
    }
    for (; *from != '\0' && (is_quoted || !is_blank(*from)); from++) {
        uint8_t byte = 0;
        if (*from == '"') {
            is_quoted = !is_quoted;
        } else if (!is_quoted && ((unsigned char)*from < ' ' || (unsigned char)*from > '~' ||
                                  strchr(",;'#", *from) != NULL)) {
            /* It would silently become part of a name. */
            *problem = "separate words with plain spaces, and put double quotes around a word "
                       "that has one of , ; ' # or a character other than printable ASCII";
            return NULL;
        } else if (*from != '\\') {
            *to++ = *from;
        } else if (from[1] == 'x' && ring_file_hex_byte(from + 2, &byte) && byte != 0) {
            *to++ = (char)byte;
            from += 3;
        } else {
            *problem = "a backslash must start an escape from \\x01 to \\xff";
            return NULL;
        }
    }
    if (is_quoted) {
        *problem = "a closing double quote is missing";
        return NULL;
    }
    *rest = from + (*from != '\0');
    *to = '\0';
    return word;
}

/* The file stays ASCII, so it survives any editor and is safe to print. */
void ring_file_put_word(const char *word, FILE *out) {
    const bool needs_quotes = strpbrk(word, " ,;'#") != NULL;
    fputs(needs_quotes ? "\"" : "", out);
    for (const unsigned char *at = (const unsigned char *)word; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\') {
            fprintf(out, "\\x%02x", *at);
        } else {
            fputc(*at, out);
        }
    }
    fputs(needs_quotes ? "\"" : "", out);
}
