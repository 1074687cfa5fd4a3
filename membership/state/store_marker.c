/* membership/state/store_marker.c - see store_marker.h. */
#include "membership/state/store_marker.h"
#include "base/min_max.h"
#include "henge/ring.h"
#include "membership/state/record.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    ROLE,
    NAME,
    INSTANCE,
    DIGEST,
    CLEAR,
    REPLICAS,
    PERCENT,
    BLOCKER,
    MISSING,
    DISK,
    STATE,
    EXTENT,
    FIELDS
};
enum { STATE_STANDING = 7, STATE_COVERED = 1 << 3, STATE_TIDY = 1 << 4, STATE_RESTORED = 1 << 16 };
enum { STATE_NEWCOMER = 1 << 17, STATE_AWAITS_DISK = 1 << 18 };
enum { STATE_IN_MEMORY = 1 << 19, STATE_EXPENDABLE = 1 << 20, STATE_BEGAN_EMPTY = 1 << 21 };
/* These bits make a member of 0.8.0 advertise every fetch, as this release does. */
enum { STATE_ADVERTISE_ALL = 7 << 5 };
enum { STATE_CHECKS_SHIFT = 8 };

/* A code is a small floating-point number. 1 stands for 0, and 255 for 7/8 and more. */
enum { SHARE_NONE = 1, SHARE_STEPS = 4 /* per power of two */ };

uint8_t marker_share_code(double share) {
    if (share < 0x1p-60) {
        return SHARE_NONE;
    }
    int code = UINT8_MAX + 1 - SHARE_STEPS; /* stands for 1/2 */
    while (share < 0.5) {
        share *= 2;
        code -= SHARE_STEPS;
    }
    return (uint8_t)(code + min_of((int)((2 * share - 1) * SHARE_STEPS), SHARE_STEPS - 1));
}

double marker_share_of(uint8_t code) {
    const double mantissa = 1 + (code % SHARE_STEPS + 0.5) / SHARE_STEPS;
    const uint64_t power = UINT64_C(1) << code / SHARE_STEPS;
    return code <= SHARE_NONE ? 0 : mantissa * (double)power / 0x1p64;
}

void marker_write_key(uint32_t index, char key_out[STORE_MARKER_KEY_BYTES]) {
    (void)snprintf(key_out, STORE_MARKER_KEY_BYTES, STORE_MARKER_PREFIX "%02" PRIu32,
                   index % STORE_LINKS_MAX);
}

/* Only a marker without a disk has the space for these. */
static unsigned diskless_state_of(const struct marker *marker) {
    return (marker->is_in_memory ? STATE_IN_MEMORY : 0U) |
           (marker->is_expendable ? STATE_EXPENDABLE : 0U) |
           (marker->began_empty ? STATE_BEGAN_EMPTY : 0U);
}

void marker_write(const struct marker *marker, char text_out[STORE_MARKER_BYTES]) {
    const int used = snprintf(text_out, STORE_MARKER_BYTES,
                              "%" PRIx32 " %" PRIx32 " %" PRIx32 " %08" PRIx32 " %d %x %x",
                              marker->role_id, marker->name_id, marker->instance, marker->digest,
                              marker->is_clear, marker->replicas, marker->percent);
    const unsigned diskless = marker->disk == 0 ? diskless_state_of(marker) : 0;
    if (marker->disk != 0 || marker->is_newcomer || diskless != 0) {
        const unsigned state =
            marker->standing | diskless | (marker->is_covered ? STATE_COVERED : 0U) |
            (marker->is_tidy ? STATE_TIDY : 0U) | (marker->is_restored ? STATE_RESTORED : 0U) |
            (marker->is_newcomer ? STATE_NEWCOMER : 0U) |
            (marker->awaits_disk ? STATE_AWAITS_DISK : 0U) | STATE_ADVERTISE_ALL |
            (unsigned)marker->checks << STATE_CHECKS_SHIFT;
        (void)snprintf(text_out + used, STORE_MARKER_BYTES - (size_t)used,
                       " %" PRIx32 " %x %" PRIx64 " %x", marker->blocker, marker->missing,
                       marker->disk, state);
        if (marker->extent != 0) {
            const size_t end = strlen(text_out);
            (void)snprintf(text_out + end, STORE_MARKER_BYTES - end, " %" PRIx32, marker->extent);
        }
    } else if (marker->missing != 0) {
        (void)snprintf(text_out + used, STORE_MARKER_BYTES - (size_t)used, " %" PRIx32 " %x",
                       marker->blocker, marker->missing);
    } else if (marker->blocker != 0) {
        (void)snprintf(text_out + used, STORE_MARKER_BYTES - (size_t)used, " %" PRIx32,
                       marker->blocker);
    }
    const size_t length = strlen(text_out);
    const char *asterisk = marker->is_established ? "*" : "";
    if (marker->unavailable != 0) {
        (void)snprintf(text_out + length, STORE_MARKER_BYTES - length, "/%" PRIx64 "%s %x",
                       marker->origin, asterisk, marker->unavailable);
    } else {
        (void)snprintf(text_out + length, STORE_MARKER_BYTES - length, "/%" PRIx64 "%s",
                       marker->origin, asterisk);
    }
}

/* Further fields are ignored, so that a later release can add some. */
bool marker_read(const char *text, struct marker *marker_out) {
    uint64_t fields[FIELDS] = {0};
    const char *origin = strchr(text, '/');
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
    marker_out->origin = ORIGIN_UNNAMED;
    if (origin != nullptr) {
        char *end;
        marker_out->origin = strtoull(origin + 1, &end, 16);
        marker_out->is_established = *end == '*';
        marker_out->unavailable = (uint8_t)strtoul(end + marker_out->is_established, nullptr, 16);
    }
    if (count > PERCENT && fields[REPLICAS] <= HENGE_ROUTE_OWNERS_MAX && fields[PERCENT] <= 100) {
        marker_out->replicas = (uint8_t)fields[REPLICAS];
        marker_out->percent = (uint8_t)fields[PERCENT];
        marker_out->blocker = (uint32_t)fields[BLOCKER];
        marker_out->missing = (uint8_t)min_of(fields[MISSING], (uint64_t)MARKER_NO_MAJORITY);
    }
    marker_out->is_newcomer = (fields[STATE] & STATE_NEWCOMER) != 0;
    marker_out->awaits_disk = (fields[STATE] & STATE_AWAITS_DISK) != 0;
    marker_out->is_in_memory = (fields[STATE] & STATE_IN_MEMORY) != 0;
    marker_out->is_expendable = (fields[STATE] & STATE_EXPENDABLE) != 0;
    marker_out->began_empty = (fields[STATE] & STATE_BEGAN_EMPTY) != 0;
    if (count > STATE && fields[DISK] != 0 &&
        (fields[STATE] & STATE_STANDING) <= STANDING_TRUSTED) {
        marker_out->disk = fields[DISK];
        marker_out->standing = (enum standing)(fields[STATE] & STATE_STANDING);
        marker_out->is_covered = (fields[STATE] & STATE_COVERED) != 0;
        marker_out->is_tidy = (fields[STATE] & STATE_TIDY) != 0;
        marker_out->is_restored = (fields[STATE] & STATE_RESTORED) != 0;
        marker_out->extent = (uint32_t)fields[EXTENT];
        marker_out->checks = (uint8_t)(fields[STATE] >> STATE_CHECKS_SHIFT);
    }
    return count > CLEAR && marker_out->instance != 0;
}

void markers_parse(const struct record_fields *fields, struct markers *markers_out) {
    const size_t prefix_bytes = sizeof(STORE_MARKER_PREFIX) - 1;
    char text[HENGE_METADATA_BYTES];
    markers_out->count = 0;
    for (uint32_t i = 0; i < fields->metadata_count && markers_out->count < STORE_LINKS_MAX; i++) {
        const struct record_pair *pair = &fields->metadata[i];
        if (pair->key_bytes >= prefix_bytes && pair->value_bytes > 0 &&
            memcmp(pair->key, STORE_MARKER_PREFIX, prefix_bytes) == 0) {
            (void)snprintf(text, sizeof(text), "%.*s", pair->value_bytes, pair->value);
            markers_out->count += marker_read(text, &markers_out->all[markers_out->count]);
        }
    }
}

void record_markers(const struct record *record, struct markers *markers_out) {
    const struct marker *marker =
        (const void *)(record_metadata(record) + 2 * (size_t)record->metadata_count);
    for (markers_out->count = 0; (const uint8_t *)marker != record->encoded; marker++) {
        markers_out->all[markers_out->count++] = *marker;
    }
}

bool record_has_stalled_store(const struct record *record) {
    const char *arrived = record_metadata_get(record, STORE_ARRIVED_KEY);
    return arrived != NULL && strcmp(arrived, STORE_STALLED_VALUE) == 0;
}

bool record_lacks_markers(const struct record *record) {
    struct markers markers;
    record_markers(record, &markers);
    return markers.count == 0 && record_metadata_get(record, STORE_ARRIVED_KEY) != nullptr;
}

bool record_is_before_0_9(const struct record *record) {
    struct henge_version version;
    return !boot_id_version(record_boot_id(record), &version) ||
           (version.major == 0 && version.minor < 9);
}

bool record_may_hide_markers(const struct record *record) {
    return record_lacks_markers(record) && record_is_before_0_9(record);
}
