/* bench/common/labels.c - see labels.h. */
#include "bench/common/labels.h"
#include <stdio.h>
#include <string.h>

/* Writes what the pattern's `*` stands for to `rest`, which is then shorter than the name. */
static bool matches(const char *pattern, const char *name, char rest[ROW_LABEL_BYTES]) {
    const char *star = strchr(pattern, '*');
    rest[0] = '\0';
    if (star == NULL) {
        return strcmp(pattern, name) == 0;
    }
    const size_t before = (size_t)(star - pattern), after = strlen(star + 1), length = strlen(name);
    if (before + after == 0 || length < before + after || strncmp(name, pattern, before) != 0 ||
        strcmp(name + length - after, star + 1) != 0) {
        return false;
    }
    snprintf(rest, ROW_LABEL_BYTES, "%.*s", (int)(length - before - after), name + before);
    return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): each call has a shorter name, of less than ROW_LABEL_BYTES */
const char *label_of(const struct label *labels, const char *name, char text[ROW_LABEL_BYTES]) {
    char rest[ROW_LABEL_BYTES], translated[ROW_LABEL_BYTES];
    const struct label *label = labels;
    while (label != NULL && label->name != NULL && !matches(label->name, name, rest)) {
        label++;
    }
    const bool is_found = label != NULL && label->name != NULL;
    const char *star = is_found ? strchr(label->text, '*') : NULL;
    if (star == NULL) {
        snprintf(text, ROW_LABEL_BYTES, "%s", is_found ? label->text : name);
    } else {
        snprintf(text, ROW_LABEL_BYTES, "%.*s%s%s", (int)(star - label->text), label->text,
                 label_of(labels, rest, translated), star + 1);
    }
    return text;
}
