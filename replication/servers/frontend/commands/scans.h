/* scans.h - SCAN and EXPORT, each of which replies with one page of a scan (henge/scan.h).
 *
 * The cursor is a position in the hash space, so it is valid on every member and after a failover.
 * On the cluster port, that of SCAN also holds its scope: see scans.c. The functions run on the
 * session's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_SCANS_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_SCANS_H

#include "replication/servers/frontend/frontend.h"

#include <henge/scan.h>

/* The value of a SCAN operation, whose key is the pattern. It never leaves the process. */
struct page_request {
    uint64_t hash;           /* the first */
    uint32_t keys_max;       /* of each reply */
    uint32_t pages;          /* the number of replies to read */
    uint64_t options;        /* a digest of all that affects them, other than the hash */
    uint64_t random;         /* chooses the cursors between them */
    uint32_t scope;          /* which slots a SCAN on the cluster port covers; otherwise 0 */
    struct clients *clients; /* outlives the session */
    bool is_export;
    bool is_local;    /* only this member's slots */
    bool wants_other; /* a TYPE other than string, which no key has */
};

void scans_scan(struct session *session, const struct command *command);
void scans_export(struct session *session, const struct command *command);

/* Start with all zero. */
struct page_reply {
    struct buffer text;
    size_t keys;
    struct buffer ahead; /* the replies that follow, for read_ahead_keep */
};

enum page_progress {
    PAGE_COMPLETE,
    PAGE_CONTINUES, /* no cursor can mark its end: add the page at the updated request->hash */
    PAGE_NO_MEMORY,
    PAGE_TOO_SLOW /* to match even its first key against the pattern */
};

enum page_progress scans_add_page(struct page_request *request, struct slice pattern,
                                  const struct henge_page *page, struct page_reply *reply);
#endif
