/* services/transfers/marker.c - see marker.h. */
#include "services/transfers/marker.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void markers_read(const struct henge_member *member, uint32_t role_id,
                  struct markers *markers_out) {
    uint32_t count = 0;
    record_markers(member->record, markers_out);
    for (uint32_t i = 0; i < markers_out->count; i++) {
        if (markers_out->all[i].role_id == role_id) {
            markers_out->all[count++] = markers_out->all[i];
        }
    }
    markers_out->count = count;
}

const struct marker *markers_find(const struct markers *markers, uint32_t name_id) {
    for (uint32_t i = 0; i < markers->count; i++) {
        if (markers->all[i].name_id == name_id) {
            return &markers->all[i];
        }
    }
    return NULL;
}

void marker_write_closed(const struct store_link *link, char text_out[STORE_MARKER_BYTES]) {
    (void)snprintf(text_out, STORE_MARKER_BYTES, "%" PRIx32 " %" PRIx32 " 0", link->role_id,
                   link->name_id);
}

bool marker_is_closed(const struct henge_member *member, const struct store_link *link) {
    char closed[STORE_MARKER_BYTES], key[STORE_MARKER_KEY_BYTES];
    marker_write_closed(link, closed);
    for (uint32_t index = 0; index < STORE_LINKS_MAX; index++) {
        marker_write_key(index, key);
        const char *text = henge_member_metadata_get(member, key);
        if (text != nullptr && strcmp(text, closed) == 0) {
            return true;
        }
    }
    return false;
}
