/* replication/tests/oracle/data/managed/gray.h - faults that leave gossip working.
 *
 * With --replica, they hang real storage calls, shards and streams, and the layer finds the
 * evidence by itself. With --managed, this file decides the fate of the application's requests, and
 * reports it through henge/watchdog.h. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_GRAY_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_GRAY_H

#include "replication/tests/oracle/data/managed/model.h"

enum gray_kind {
    GRAY_DISK_HANGS = 0,
    GRAY_APPLICATION_HANGS,
    GRAY_TCP_BLOCKED,
    GRAY_REACHES_ONE, /* over TCP, the member reaches only one other */
    GRAY_LINK_CUT,
    GRAY_LINK_CUT_ONE_WAY, /* the other member's requests do not reach this one */
    GRAY_VIEW_PINNED,
    GRAY_KINDS
};

extern const char *const gray_names[GRAY_KINDS];

/* Replaces the member's gray failure. A restart also ends it. */
void gray_begin(struct member *member, enum gray_kind kind, const struct member *other,
                uint64_t until_ms);
/* For a table of faults: any kind, for a random time. */
void gray_inject(struct member *member);
void gray_end_all(void);

void gray_open(struct member *member); /* only with --managed */
void gray_close(struct member *member);
void gray_tick(void);

bool gray_is_hung(const struct member *member);
/* Whether a request would reach a thread that handles it. */
bool gray_connects(const struct member *from, const struct member *to);
/* Decides the fate of a request, and gives the sender's watchdog the evidence. `is_delivered` is
 * what the network would do otherwise. */
bool gray_request(const struct member *from, const struct member *to, bool is_write,
                  bool is_delivered);

#endif
