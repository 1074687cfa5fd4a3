/* core/runtime/versions.c - the versions and features that members advertise. */
#include "henge/versions.h"
#include "membership/state/record_marks.h"

/* In the order of their bits. */
static const char *const feature_texts[] = {"broadcast",         "installed-ring", "key-rotation",
                                            "replay-protection", "health",         "handoff",
                                            "topology",          "partitions",     "expiry",
                                            "serving",           "owner-list",     "owner-digest",
                                            "ring-spec",         "update-tree"};
enum { FEATURES = sizeof(feature_texts) / sizeof(feature_texts[0]) };

const char *henge_feature_text(uint32_t feature) {
    for (unsigned bit = 0; bit < FEATURES; bit++) {
        if (feature == 1U << bit) {
            return feature_texts[bit];
        }
    }
    return NULL;
}

enum henge_status henge_member_version(const struct henge_member *member,
                                       struct henge_version *version_out) {
    const struct record *record = member->record;
    return record != NULL && boot_id_version(record_boot_id(record), version_out) ? HENGE_OK
                                                                                  : HENGE_NOT_FOUND;
}
