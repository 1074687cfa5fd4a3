/* core/managed/faults/zones.c - failures that affect a whole zone.
 *
 * Probes and requests find failures one member at a time, so the last of n members that fail
 * together is found about ln n times later than the first. A zone is a failure domain, so the first
 * few failures in it are taken as evidence about the rest.
 *
 * Once two members of a zone are suspected, the members of the other zones divide it among
 * themselves, and each of its members is probed by three of them immediately. Two zones count as
 * partitioned once four links between them fail that have no member in common, and a third zone
 * needs at least four owners to bridge them. */
#include "core/managed/faults/observations.h"
#include "core/service/node_hints.h"
#include <string.h>

/* --- A zone that may have failed --- */

enum {
    ZONE_SUSPECTS_MIN = 2,
    CHECKERS = 3 /* for each member; a firm suspicion needs two */
};

static bool has_several_suspects(const struct membership *membership, const char *zone) {
    uint32_t suspects = 0;
    for (uint32_t slot = 1; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        suspects += member->record != NULL && member->status == HENGE_SUSPECT &&
                    strcmp(record_zone(member->record), zone) == 0;
    }
    return suspects >= ZONE_SUSPECTS_MIN;
}

/* All nodes have the same roster, so those outside the zone can divide its members among themselves
 * without a message. */
static void probe_share_of(struct henge_node *node, const char *zone) {
    const struct topology_record *record = &node->gossip->topology->record;
    uint32_t targets = 0, checkers = 0, rank = UINT32_MAX;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (strcmp(member->zone, zone) == 0) {
            targets++;
        } else if (member->status != TOPOLOGY_DOWN) {
            rank = strcmp(member->name, node->config.name) == 0 ? checkers : rank;
            checkers++;
        }
    }
    if (rank == UINT32_MAX || targets == 0) {
        return;
    }
    const uint32_t first = rank * CHECKERS * targets / checkers;
    const uint32_t count = (rank + 1) * CHECKERS * targets / checkers - first;
    for (uint32_t i = 0, target = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (strcmp(member->zone, zone) == 0 &&
            (target++ + targets - first % targets) % targets < count &&
            member->status != TOPOLOGY_DOWN) {
            node_hint(node, member->name);
        }
    }
}

void zone_check_step(struct henge_node *node, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    const struct membership *membership = node->gossip->membership;
    if (detector->new_suspect == 0 || now_ns < detector->zone_check_ns) {
        return;
    }
    const struct record *suspect =
        detector->new_suspect < membership_slots(membership)
            ? membership_member(membership, detector->new_suspect)->record
            : NULL;
    detector->new_suspect = 0;
    if (suspect != NULL && node->gossip->topology != NULL &&
        has_several_suspects(membership, record_zone(suspect))) {
        detector->zone_check_ns = now_ns + node->config.probe_period_ms * NS_PER_MS / 2;
        probe_share_of(node, record_zone(suspect));
    }
}

/* --- Zones that have lost each other --- */

void zone_partitions_sample(struct henge_node *node, const struct zone_links *zones) {
    struct fault_detector *detector = &node->faults;
    const struct henge_view *view = view_set_current(&node->gossip->views);
    if (zones->pairs_count == 0 && !detector->has_partitioned_links) {
        return;
    }
    const uint32_t own =
        zone_id(record_zone(membership_member(node->gossip->membership, 0)->record));
    detector->has_partitioned_links = false;
    for (uint32_t slot = 0; slot < view->slots; slot++) {
        const uint32_t index = view->index_by_slot[slot];
        if (index != 0 &&
            zone_links_are_bridged(zones, own,
                                   zone_id(record_zone(view_member_at(view, index - 1)->record)))) {
            link_symptom_seen(&node->env.evidence.links, slot, SYMPTOM_PARTITIONED);
            detector->has_partitioned_links = true;
        } else {
            link_symptom_gone(&node->env.evidence.links, slot, SYMPTOM_PARTITIONED);
        }
    }
}
