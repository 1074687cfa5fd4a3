/* services/transfers/last_scan.c - see last_scan.h. */
#include "services/transfers/last_scan.h"
#include "core/node/views/view.h"

void last_scan_clear(struct last_scan *scan, struct memory *memory) {
    memory_release(memory, scan->all, scan->count * sizeof(*scan->all), HENGE_MEMORY_CORE);
    *scan = (struct last_scan){0};
}

bool last_scan_resize(struct last_scan *scan, struct memory *memory, uint32_t count) {
    if (count != scan->count) {
        last_scan_clear(scan, memory);
        scan->all = memory_alloc_array(memory, count, sizeof(*scan->all), HENGE_MEMORY_CORE);
        scan->count = scan->all != NULL ? count : 0;
    }
    return scan->count == count;
}

void last_scan_set(struct last_scan *scan, const struct henge_view *view, uint32_t index,
                   const struct store_peer *peer) {
    const struct record *record = view_member_at(view, index)->record;
    scan->all[index] =
        (struct scanned_member){.id = record->name_hash,
                                .generation = record->held_generation,
                                .payload_version = record->payload_version,
                                .peer_index = peer != NULL ? peer->index : UINT32_MAX};
}

bool last_scan_has_same_members(const struct last_scan *scan, const struct henge_view *view) {
    bool is_same = scan->count == view->count;
    for (uint32_t i = 0; is_same && i < view->count; i++) {
        is_same = scan->all[i].id == view_member_at(view, i)->record->name_hash;
    }
    return is_same;
}

bool last_scan_covers(const struct last_scan *scan, const struct peer_table *peers,
                      const struct henge_view *view, uint32_t index) {
    const struct scanned_member *last = &scan->all[index];
    const struct view_member *member = view_member_at(view, index);
    return last->peer_index != UINT32_MAX && !peer_table_is_busy(peers, last->peer_index) &&
           member->status == HENGE_ALIVE && last->generation == member->record->held_generation &&
           last->payload_version == member->record->payload_version;
}
