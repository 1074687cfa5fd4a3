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

void printable_write(FILE *out, const char *text, size_t bytes) {
    for (const char *end = text + bytes; text < end;) {
        const size_t length = strcspn(text, "\t\r\n"), left = (size_t)(end - text);
        if (length == 0) {
            fputc(*text++, out);
            continue;
        }
        char *part = strndup(text, length < left ? length : left);
        fputs(part != NULL ? printable(part) : "?", out);
        free(part);
        text += length;
    }
}
