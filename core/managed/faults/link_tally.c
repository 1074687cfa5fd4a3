/* core/managed/faults/link_tally.c - sums up the links that all members report. */
#include "core/managed/faults/observations.h"

/* Returns NULL unless the member is live. */
static const struct record *live_record(const struct membership *membership, uint32_t slot) {
    const struct member *member = membership_member(membership, slot);
    return member->status < HENGE_DEAD ? member->record : NULL;
}

static uint64_t key_of(uint32_t peer_id, bool is_bridged) {
    return (uint64_t)is_bridged << 32 | peer_id;
}

typedef void link_visitor(struct link_tally *tally, struct link_end from, struct link_end to,
                          uint32_t flags);

static void add_to_zones(struct link_tally *tally, struct link_end from, struct link_end to,
                         uint32_t flags) {
    if ((flags & (FAULT_LAGGING | FAULTS_HUNG)) == 0) {
        zone_links_add_failing(&tally->zones, from, to);
    }
}

static void add_reporter(struct link_tally *tally, struct link_end from, struct link_end to,
                         uint32_t flags) {
    const bool is_bridged = zone_links_are_bridged(&tally->zones, from.zone, to.zone);
    (void)flags;
    (void)map_set(&tally->reporters, key_of(to.id, is_bridged),
                  link_tally_reporters(tally, to.id, is_bridged) + 1);
}

/* `zones` has the zone_id of each live member, by fault_peer_id. */
static void visit_links(struct link_tally *tally, const struct membership *membership,
                        const struct map *zones, uint32_t first_slot, link_visitor *visit) {
    for (uint32_t slot = first_slot; slot < membership_slots(membership); slot++) {
        const struct record *record = live_record(membership, slot);
        const struct fault_report report =
            record != NULL ? fault_report_of(record) : (struct fault_report){0};
        for (uint32_t i = 0; i < report.peers_count; i++) {
            const struct link_end from = {fault_peer_id(record->name_hash),
                                          zone_id(record_zone(record))};
            const uint32_t *zone = map_find(zones, report.peers[i]);
            tally->has_links = true;
            if (zone != NULL) {
                visit(tally, from, (struct link_end){report.peers[i], *zone}, report.flags);
            }
        }
    }
}

void link_tally_take(struct link_tally *tally, struct henge_node *node) {
    const struct membership *membership = node->gossip->membership;
    if (tally->is_taken) {
        return;
    }
    struct map zones = map_of(&node->runtime->memory, HENGE_MEMORY_MEMBER);
    tally->reporters = map_of(&node->runtime->memory, HENGE_MEMORY_MEMBER);
    tally->is_taken = true;
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct record *record = live_record(membership, slot);
        if (record == NULL) {
            continue;
        }
        const uint32_t zone = zone_id(record_zone(record));
        (void)map_set(&zones, fault_peer_id(record->name_hash), zone);
        if (record->weight != 0) {
            zone_links_add_owner(&tally->zones, zone);
        }
    }
    visit_links(tally, membership, &zones, 0, add_to_zones);
    visit_links(tally, membership, &zones, 1, add_reporter); /* slot 0 is this node */
    node->faults.has_reported_links = tally->has_links;
    map_deinit(&zones);
}

uint32_t link_tally_reporters(const struct link_tally *tally, uint32_t peer_id, bool is_bridged) {
    const uint32_t *count = map_find(&tally->reporters, key_of(peer_id, is_bridged));
    return count != NULL ? *count : 0;
}

void link_tally_release(struct link_tally *tally) {
    if (tally->is_taken) {
        map_deinit(&tally->reporters);
    }
}
