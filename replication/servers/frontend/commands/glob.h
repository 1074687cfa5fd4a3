/* glob.h - the patterns of MATCH and KEYS, with *, ?, [a-z], [^a] and \. Any thread.
 *
 * Most patterns take linear time. But wildcards between two stars can take time in proportion to
 * the product of the sizes of the pattern and the key, so the work for one page is limited. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_GLOB_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_GLOB_H

#include "replication/servers/frontend/frontend.h"

#include <henge/scan.h>

#define GLOB_ALL ((struct slice){"*", 1})

/* The part of a page that has been matched. It never ends between two keys with the same hash. */
struct matched_page {
    const struct henge_entry *entries;
    bool *is_selected; /* for each entry: whether the client sees it */
    size_t count;
    bool is_last;
    uint64_t next_hash; /* at which the scan continues, unless is_last */
};

/* Matches as much of the page as the limit allows. Returns false if that is not even the first
 * hash, so that a scan cannot advance and must fail with PATTERN_TOO_SLOW. Otherwise, free the
 * result with matched_page_free. */
bool glob_match_page(struct slice pattern, const struct henge_page *page,
                     struct matched_page *matched_out);
void matched_page_free(struct matched_page *matched);
#endif
