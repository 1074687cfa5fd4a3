/* core/managed/record/zone_links.h - finds the pairs of zones that have lost each other, given the
 * failing links in the members' fault reports.
 *
 * Members notice a failing link only when they use it, and report only a few. So the reports of a
 * partition between two zones are a random sample of its links, which says nothing about the
 * members at their ends. Two zones count as *partitioned* if several links between them fail that
 * have no member in common. The partition is *bridged* if a third zone is partitioned from neither.
 * Replicas then relay all requests between the two zones, and coordinators blame no member.
 *
 * Pure. Any thread. */
#ifndef CORE_MANAGED_RECORD_ZONE_LINKS_H
#define CORE_MANAGED_RECORD_ZONE_LINKS_H

#include <stdint.h>

enum {
    PARTITION_LINKS = 4,  /* fewer are more likely the faults of single members */
    LINKED_ZONES_MAX = 32 /* further zones are never partitioned, and bridge nothing */
};

/* Start with zeros. */
struct zone_links {
    struct {
        uint32_t id;
        uint32_t owners;      /* up to PARTITION_LINKS */
        uint32_t partitioned; /* bit i: from zone i */
    } zones[LINKED_ZONES_MAX];
    uint32_t zones_count;
    /* For each pair of zones with failing links, a maximal matching of them. */
    struct zone_pair {
        uint32_t zones; /* two bits */
        uint32_t ends_count;
        uint32_t ends[2 * PARTITION_LINKS];
    } pairs[2 * LINKED_ZONES_MAX];
    uint32_t pairs_count;
    bool has_overflowed; /* nothing then counts as bridged */
};

/* One end of a link. */
struct link_end {
    uint32_t id;   /* fault_peer_id */
    uint32_t zone; /* zone_id */
};

/* NULL is the same as "". */
uint32_t zone_id(const char *zone);

/* Add all live owners first, and then the links. */
void zone_links_add_owner(struct zone_links *links, uint32_t zone);
void zone_links_add_failing(struct zone_links *links, struct link_end from, struct link_end to);

bool zone_links_are_bridged(const struct zone_links *links, uint32_t zone, uint32_t other_zone);

#endif
