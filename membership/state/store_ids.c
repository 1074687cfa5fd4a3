/* membership/state/store_ids.c - see store_ids.h. */
#include "membership/state/store_ids.h"

bool store_ids_overlap(const struct store_ids *one, const struct store_ids *other) {
    for (uint32_t i = 0; i < one->count; i++) {
        for (uint32_t j = 0; j < other->count; j++) {
            if (one->all[i].origin == other->all[j].origin) {
                return true;
            }
        }
    }
    return false;
}

uint8_t store_ids_put(struct bytes_writer *writer, const struct store_ids *ids) {
    uint8_t count = 0;
    for (; count < ids->count && bytes_available(writer) >= STORE_ID_BYTES; count++) {
        bytes_put_u32(writer, ids->all[count].key);
        bytes_put_u64(writer, ids->all[count].origin);
    }
    return count;
}

void store_ids_get(struct bytes_reader *reader, uint32_t count, struct store_ids *ids_out) {
    *ids_out = (struct store_ids){};
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t key = bytes_get_u32(reader);
        const uint64_t origin = bytes_get_u64(reader);
        if (i < STORE_IDS_MAX) {
            ids_out->all[ids_out->count++] = (struct store_id){.origin = origin, .key = key};
        }
    }
}
