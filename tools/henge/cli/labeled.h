/* labeled.h - lines that consist of a label and a wrapped text, as in `henge status`. */
#ifndef TOOLS_HENGE_CLI_LABELED_H
#define TOOLS_HENGE_CLI_LABELED_H

#include <stdio.h>

enum { LABEL_WIDTH = 11 };

void label_print(const char *label, FILE *out);
/* Prints the text that follows a label, wrapped at 80 columns. Returns the number of lines. */
size_t wrapped_print(const char *text, FILE *out);

#endif
