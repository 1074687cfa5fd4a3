/* services/transfers/marker.c - see marker.h. */
#include "services/transfers/marker.h"
#include <string.h>

static void markers_add(struct markers *markers, const char *text, uint32_t role_id) {
    struct marker *marker = &markers->all[markers->count];
    markers->count += marker_read(text, marker) && marker->role_id == role_id;
}

bool markers_read(const struct henge_member *member, uint32_t role_id,
                  struct markers *markers_out) {
    const char *key;
    const char *value;
    bool has_any = false;
    markers_out->count = 0;
    for (uint32_t i = 0; markers_out->count < STORE_LINKS_MAX &&
                         henge_member_metadata(member, i, &key, &value) == HENGE_OK;
         i++) {
        if (strncmp(key, STORE_MARKER_PREFIX, sizeof(STORE_MARKER_PREFIX) - 1) == 0) {
            markers_add(markers_out, value, role_id);
            has_any = true;
        }
    }
    return has_any;
}

void markers_read_unlisted(const struct store_unlisted *unlisted, uint32_t role_id,
                           struct markers *markers_out) {
    markers_out->count = 0;
    for (uint32_t i = 0; i < unlisted->count; i++) {
        markers_add(markers_out, unlisted->markers[i], role_id);
    }
}

const struct marker *markers_find(const struct markers *markers, uint32_t name_id) {
    for (uint32_t i = 0; i < markers->count; i++) {
        if (markers->all[i].name_id == name_id) {
            return &markers->all[i];
        }
    }
    return NULL;
}
