/* core/config/seed_list.h - splits a list of seeds: the value of `join`, or a line of a seed file.
 * Any thread may call these functions. */
#ifndef CORE_CONFIG_SEED_LIST_H
#define CORE_CONFIG_SEED_LIST_H

struct seed_list {
    char *rest;
    bool follows_semicolon; /* a blank and a semicolon have been passed */
    bool follows_path;      /* only blanks lie between a file: or exec: seed and the next item */
};

/* Seeds are separated by blanks, commas or semicolons. They may be quoted, and the list may be in
 * brackets as in JSON, TOML or YAML. The text is modified in place. */
struct seed_list seed_list_begin(char *text);

/* Returns the next item, or NULL at the end. *error_out is NULL for a valid seed, and otherwise a
 * static description of the error. */
const char *seed_list_next(struct seed_list *list, const char **error_out);

#endif
