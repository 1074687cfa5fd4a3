/* core/node/stores/store_marker.c - see store_marker.h. */
#include "core/node/stores/store_marker.h"
#include "base/min_max.h"
#include "henge/ring.h"
#include "membership/state/record.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROLE, NAME, INSTANCE, DIGEST, CLEAR, REPLICAS, PERCENT, BLOCKER, MISSING, FIELDS };

void marker_write(const struct marker *marker, char text_out[STORE_MARKER_BYTES]) {
    const int used = snprintf(text_out, STORE_MARKER_BYTES,
                              "%" PRIx32 " %" PRIx32 " %" PRIx32 " %08" PRIx32 " %d %x %x",
                              marker->role_id, marker->name_id, marker->instance, marker->digest,
                              marker->is_clear, marker->replicas, marker->percent);
    if (marker->missing != 0) {
        (void)snprintf(text_out + used, STORE_MARKER_BYTES - (size_t)used, " %" PRIx32 " %x",
                       marker->blocker, marker->missing);
    } else if (marker->blocker != 0) {
        (void)snprintf(text_out + used, STORE_MARKER_BYTES - (size_t)used, " %" PRIx32,
                       marker->blocker);
    }
}

/* Further fields are ignored, so that a later release can add some. */
bool marker_read(const char *text, struct marker *marker_out) {
    uint64_t fields[FIELDS] = {0};
    size_t count = 0;
    for (char *end; count < FIELDS; count++, text = end) {
        fields[count] = strtoull(text, &end, 16);
        if (end == text) {
            break;
        }
    }
    *marker_out = (struct marker){.role_id = (uint32_t)fields[ROLE],
                                  .name_id = (uint32_t)fields[NAME],
                                  .instance = (uint32_t)fields[INSTANCE],
                                  .digest = (uint32_t)fields[DIGEST],
                                  .is_clear = fields[CLEAR] != 0};
    if (count > PERCENT && fields[REPLICAS] <= HENGE_ROUTE_OWNERS_MAX && fields[PERCENT] <= 100) {
        marker_out->replicas = (uint8_t)fields[REPLICAS];
        marker_out->percent = (uint8_t)fields[PERCENT];
        marker_out->blocker = (uint32_t)fields[BLOCKER];
        marker_out->missing = (uint8_t)min_of(fields[MISSING], (uint64_t)MARKER_NO_MAJORITY);
    }
    return count > CLEAR && marker_out->instance != 0;
}

void record_markers(const struct record *record, struct markers *markers_out) {
    markers_out->count = 0;
    for (uint32_t i = 0; i < record->metadata_count && markers_out->count < STORE_LINKS_MAX; i++) {
        const char *const *pair = &record_metadata(record)[(size_t)2 * i];
        if (strncmp(pair[0], STORE_MARKER_PREFIX, sizeof(STORE_MARKER_PREFIX) - 1) == 0) {
            markers_out->count += marker_read(pair[1], &markers_out->all[markers_out->count]);
        }
    }
}
