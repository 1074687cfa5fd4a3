/* services/transfers/marker.c - see marker.h. */
#include "services/transfers/marker.h"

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
