/* circle.c - see circle.h. */
#include "tools/http/circle.h"
#include "admin/common/json_tools.h"

#include <henge/ring.h>

#include <stdlib.h>

/* The owner of the hash in the middle of each part. */
static json_t *parts_json(const struct henge_ring *ring) {
    const uint64_t width = UINT64_MAX / CIRCLE_PARTS;
    json_t *parts = json_array();
    for (uint64_t i = 0; i < CIRCLE_PARTS; i++) {
        const uint32_t slot = henge_ring_owner_hash(ring, i * width + width / 2);
        (void)json_array_append_new(parts, json_integer(slot == HENGE_NO_SLOT ? -1 : (int)slot));
    }
    return parts;
}

/* A loaded ring has its members in slots 0, 1, 2... */
static json_t *members_json(const struct henge_ring *ring) {
    json_t *members = json_array();
    for (uint32_t slot = 0; slot < henge_ring_members_count(ring); slot++) {
        json_append_text(members, henge_ring_name(ring, slot));
    }
    return members;
}

json_t *circle_json(const json_t *reply) {
    size_t count = 0;
    uint8_t *bytes = json_bytes(reply, "saved", &count);
    struct henge_ring *ring = NULL;
    json_t *document = NULL;
    if (bytes != NULL && henge_ring_load(NULL, bytes, count, &ring) == HENGE_OK) {
        document = json_object();
        json_put_hex(document, "ring_fingerprint", henge_ring_fingerprint(ring));
        json_put(document, "members", members_json(ring));
        json_put(document, "parts", parts_json(ring));
        henge_ring_destroy(ring);
    }
    free(bytes);
    return document;
}
