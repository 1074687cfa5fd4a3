/* core/storage/placement_file.h - NAME.placement in data_dir, which holds the values that decide
 * which keys a member owns. With the storage policy, a restart keeps them (kept_placement.h).
 *
 *     # henge placement
 *     version = 0
 *     salt_hash = 1234567890123456789
 *     even_zones = 0
 *     vnodes = 256
 *     choices = 3a01
 *     role = db
 *     region = west
 *     zone = a
 *
 * `version` is the highest ring.placement_version that the member has had. A member without keys to
 * keep saves nothing else. Later releases may append lines. See data_file.h for the threads. */
#ifndef CORE_STORAGE_PLACEMENT_FILE_H
#define CORE_STORAGE_PLACEMENT_FILE_H

#include "core/storage/data_file.h"

/* Start with all zero. */
struct saved_placement {
    bool exists;
    uint32_t version;
    bool has_place; /* the fields below are valid */
    uint64_t salt_hash;
    bool has_even_zones;
    uint16_t vnodes;
    struct tokens tokens;
    char role[HENGE_LABEL_BYTES], region[HENGE_LABEL_BYTES], zone[HENGE_LABEL_BYTES];
};

/* A missing file reads as all zero. So does a malformed one, which gives HENGE_CORRUPT. */
enum henge_status placement_file_read(const struct data_file *file,
                                      struct saved_placement *placement_out);
enum henge_status placement_file_write(const struct data_file *file,
                                       const struct saved_placement *placement);
bool saved_placements_are_equal(const struct saved_placement *one,
                                const struct saved_placement *other);

#endif
