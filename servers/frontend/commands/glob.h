/* glob.h - the patterns of MATCH and KEYS, with *, ?, [a-z], [^a] and \. Any thread.
 *
 * Most patterns take linear time. But wildcards between two stars can take time in proportion to
 * the product of the sizes of the pattern and the key, so the work for one page is limited. */
#ifndef SERVERS_FRONTEND_COMMANDS_GLOB_H
#define SERVERS_FRONTEND_COMMANDS_GLOB_H

#include "servers/frontend/frontend.h"

/* Use one for each page of keys, and set only the pattern. */
struct glob {
    struct slice pattern;
    size_t steps, key_bytes;
};

/* Whether a client's scan shows this key. */
bool glob_selects(struct glob *glob, struct slice key);
/* If so, the results are incomplete, and the command must fail with PATTERN_TOO_SLOW. */
bool glob_is_exhausted(const struct glob *glob);
#endif
