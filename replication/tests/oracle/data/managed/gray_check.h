/* replication/tests/oracle/data/managed/gray_check.h - availability while a gray failure persists.
 *
 *   1. Within a bounded time, every key whose owners include a healthy, connected majority can be
 *      written through every member that is not at fault, and it stays that way.
 *   2. No member is marked down, except those at fault.
 *   3. Every other member has a condition that names the faulty one. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_GRAY_CHECK_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_GRAY_CHECK_H

#include "tests/oracle/data/world.h"

enum firewall_rule { UDP_IN = 1, UDP_OUT = 2, SYN_IN = 4, SYN_OUT = 8, ALL_RULES = 15 };

enum second_fault {
    SECOND_NONE = 0,
    SECOND_DISK_HANGS,
    SECOND_APPLICATION_HANGS,
    SECOND_VICTIM_RESTARTS,
    SECOND_OTHER_RESTARTS,
    SECOND_KINDS
};

struct firewall {
    uint32_t rules;
    struct member *victim; /* NULL: any primary */
    bool resets_streams;
    enum second_fault second_fault;
    bool cuts_link;       /* finally, the victim loses its connections to one member */
    bool has_marked_down; /* a result: the victim was not up at the end */
};

/* Injects one gray failure into a settled cluster, sometimes with a crash, checks the properties,
 * and waits for the cluster to settle again. */
bool gray_check(void);

/* The same for a firewall that drops one member's datagrams or new connections, in any combination
 * of directions, often followed by a restart or a hang. Such a member may keep serving, so only
 * the first two properties apply. Needs --replica, whose requests use real streams. */
bool gray_check_firewall(struct firewall *firewall);
/* The same for many failing links, which spare only those of one member. Every key must be
 * available through every member. Only with --replica. */
bool gray_check_split(void);

#endif
