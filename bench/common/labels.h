/* bench/common/labels.h - translates the name of a result into a label for people. Stateless.
 *
 * The names in JSON and CSV are released and cannot change, whereas labels may be reworded. */
#ifndef BENCH_COMMON_LABELS_H
#define BENCH_COMMON_LABELS_H

enum { ROW_LABEL_BYTES = 160 };

/* A name may contain one `*`, which matches any text. That text is translated in turn, and replaces
 * the `*` of the label. */
struct label {
    const char *name; /* NULL after the last */
    const char *text;
};

/* Writes the first label that matches, or else the name itself, and returns `text`. `labels` may be
 * NULL. */
const char *label_of(const struct label *labels, const char *name, char text[ROW_LABEL_BYTES]);

#endif
