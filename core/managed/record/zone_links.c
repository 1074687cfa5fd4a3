/* core/managed/record/zone_links.c - see zone_links.h. */
#include "core/managed/record/zone_links.h"
#include "base/hash.h"

uint32_t zone_id(const char *zone) {
    return (uint32_t)hash64_text(zone != NULL ? zone : "");
}

/* Returns zones_count if the zone is unknown. */
static uint32_t index_of(const struct zone_links *links, uint32_t zone) {
    uint32_t index = 0;
    while (index < links->zones_count && links->zones[index].id != zone) {
        index++;
    }
    return index;
}

void zone_links_add_owner(struct zone_links *links, uint32_t zone) {
    const uint32_t index = index_of(links, zone);
    if (index < LINKED_ZONES_MAX) {
        links->zones_count += index == links->zones_count;
        links->zones[index].id = zone;
        links->zones[index].owners += links->zones[index].owners < PARTITION_LINKS;
    }
}

/* Returns NULL if there are too many. */
static struct zone_pair *pair_of(struct zone_links *links, uint32_t zones) {
    for (uint32_t i = 0; i < links->pairs_count; i++) {
        if (links->pairs[i].zones == zones) {
            return &links->pairs[i];
        }
    }
    if (links->pairs_count == sizeof(links->pairs) / sizeof(*links->pairs)) {
        links->has_overflowed = true;
        return NULL;
    }
    links->pairs[links->pairs_count].zones = zones;
    return &links->pairs[links->pairs_count++];
}

void zone_links_add_failing(struct zone_links *links, struct link_end from, struct link_end to) {
    const uint32_t one = index_of(links, from.zone), other = index_of(links, to.zone);
    if (one == other || one == links->zones_count || other == links->zones_count) {
        return;
    }
    struct zone_pair *pair = pair_of(links, 1U << one | 1U << other);
    if (pair == NULL || pair->ends_count == 2 * PARTITION_LINKS) {
        return;
    }
    for (uint32_t i = 0; i < pair->ends_count; i++) {
        if (pair->ends[i] == from.id || pair->ends[i] == to.id) {
            return;
        }
    }
    pair->ends[pair->ends_count++] = from.id;
    pair->ends[pair->ends_count++] = to.id;
    if (pair->ends_count == 2 * PARTITION_LINKS) {
        links->zones[one].partitioned |= 1U << other;
        links->zones[other].partitioned |= 1U << one;
    }
}

bool zone_links_are_bridged(const struct zone_links *links, uint32_t zone, uint32_t other_zone) {
    const uint32_t one = index_of(links, zone), other = index_of(links, other_zone);
    if (one == links->zones_count || other == links->zones_count || links->has_overflowed ||
        (links->zones[one].partitioned >> other & 1) == 0) {
        return false;
    }
    /* This includes both zones, since each is partitioned from the other. */
    const uint32_t excluded = links->zones[one].partitioned | links->zones[other].partitioned;
    for (uint32_t i = 0; i < links->zones_count; i++) {
        /* A smaller zone would never count as partitioned. */
        if ((excluded >> i & 1) == 0 && links->zones[i].owners == PARTITION_LINKS) {
            return true;
        }
    }
    return false;
}
