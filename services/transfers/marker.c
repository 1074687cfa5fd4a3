/* services/transfers/marker.c - see marker.h. */
#include "services/transfers/marker.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void marker_write(const struct marker *marker, char text_out[STORE_MARKER_BYTES]) {
    (void)snprintf(text_out, STORE_MARKER_BYTES,
                   "%" PRIx32 " %" PRIx32 " %" PRIx32 " %08" PRIx32 " %d", marker->role_id,
                   marker->name_id, marker->instance, marker->digest, marker->is_clear);
}

/* Further fields are ignored, so that a later release can add some. */
static bool marker_read(const char *text, struct marker *marker_out) {
    uint64_t fields[5];
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        char *end;
        fields[i] = strtoull(text, &end, 16);
        if (end == text) {
            return false;
        }
        text = end;
    }
    *marker_out = (struct marker){.role_id = (uint32_t)fields[0],
                                  .name_id = (uint32_t)fields[1],
                                  .instance = (uint32_t)fields[2],
                                  .digest = (uint32_t)fields[3],
                                  .is_clear = fields[4] != 0};
    return marker_out->instance != 0;
}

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

const struct marker *markers_pair_by_order(const struct markers *own, uint32_t name_id,
                                           const struct markers *other) {
    const struct marker *self = markers_find(own, name_id);
    return self != NULL && own->count == other->count ? &other->all[self - own->all] : NULL;
}
