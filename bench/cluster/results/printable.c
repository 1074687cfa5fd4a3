/* bench/cluster/results/printable.c - see printable.h. */
#include "bench/cluster/results/printable.h"
#include "admin/common/json_tools.h"
#include "admin/common/utf8.h"
#include <stdlib.h>
#include <string.h>

const char *printable(const char *text) {
    static json_t *interned; /* the few texts that needed escaping */
    char *escaped = utf8_printable(text);
    if (escaped == NULL) {
        return "?";
    }
    if (strcmp(escaped, text) != 0) {
        interned = interned != NULL ? interned : json_object();
        if (json_object_get(interned, escaped) == NULL) {
            json_put_text(interned, escaped, escaped);
        }
        text = json_text(interned, escaped, "?");
    }
    free(escaped);
    return text;
}

/* The text may be a small part of a long string, so nothing beyond its end is searched. */
static size_t plain_length(const char *text, const char *end) {
    const char *next = text;
    while (next < end && strchr("\t\r\n", *next) == NULL) {
        next++;
    }
    return (size_t)(next - text);
}

void printable_write(FILE *out, const char *text, size_t bytes) {
    for (const char *end = text + bytes; text < end;) {
        const size_t length = plain_length(text, end);
        if (length == 0) {
            fputc(*text++, out);
            continue;
        }
        char *part = calloc(length + 1, 1);
        fputs(part != NULL ? printable(memcpy(part, text, length)) : "?", out);
        free(part);
        text += length;
    }
}
