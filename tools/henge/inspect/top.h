/* top.h - the screen of `henge top`, as text: which members it shows, in which order. top.c has the
 * terminal and the daemon. */
#ifndef TOOLS_HENGE_INSPECT_TOP_H
#define TOOLS_HENGE_INSPECT_TOP_H

#include <jansson.h>
#include <stddef.h>
#include <stdio.h>

struct top {
    /* The daemon's answers; any may be NULL. */
    json_t *health;    /* admin/common/health.h */
    json_t *members;   /* the reply to `members` */
    json_t *ring;      /* the reply to `ring` */
    char problem[512]; /* why these are old, or the filter is not used; "": nothing */

    /* What the user has chosen. */
    char order; /* the key of a column */
    bool is_reversed;
    bool is_typing; /* the filter */
    char filter[128];
    size_t first; /* rows above the screen */
};

/* "role=storage zone=b" is for the daemon, as in --where; other text is looked for in names, zones,
 * roles, addresses and states. */
bool top_is_where(const struct top *top);

/* Handles what was typed: one key, or one escape sequence. False: quit. */
bool top_key(struct top *top, const char *key, size_t bytes);

/* Writes at most `lines` lines, the last without its end. Corrects `first`. */
void top_print(struct top *top, size_t lines, size_t columns, FILE *out);

#endif
