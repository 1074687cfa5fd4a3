#include "tools/henge/cli/labeled.h"

#include <string.h>

enum { WIDTH = 80 };

/* A quoted command counts as one word, so that it can be copied from one line. */
static size_t word_length(const char *text) {
    const char *quote =
        strncmp(text, "'henge ", strlen("'henge ")) == 0 ? strchr(text + 1, '\'') : NULL;
    const size_t skipped = quote != NULL ? (size_t)(quote - text) : 0;
    return skipped + strcspn(text + skipped, " ");
}

size_t wrapped_print(const char *text, FILE *out) {
    size_t lines = 1;
    size_t column = LABEL_WIDTH;
    while (*text != '\0') {
        const size_t word = word_length(text);
        const bool is_first = column == LABEL_WIDTH;
        if (!is_first && column + 1 + word > WIDTH) {
            lines++;
            column = LABEL_WIDTH;
            fprintf(out, "\n%*s", LABEL_WIDTH, "");
        } else if (!is_first) {
            column++;
            fputc(' ', out);
        }
        fwrite(text, 1, word, out);
        column += word;
        text += word;
        text += strspn(text, " ");
    }
    fputc('\n', out);
    return lines;
}

void label_print(const char *label, FILE *out) {
    fprintf(out, "%-*s", LABEL_WIDTH, label);
}
