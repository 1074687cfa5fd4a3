/* The decoders of the gossip channel get the input. A record that is accepted is written as the
 * same bytes. */
#include "core/storage/key_set.h"
#include "membership/state/record.h"
#include "membership/wire/owners_wire.h"
#include "membership/wire/ring_wire.h"
#include "membership/wire/tree_wire.h"
#include "membership/wire/wire.h"
#include "tests/fuzz/fuzz.h"

#define DECODE(type)                                                                               \
    do {                                                                                           \
        struct bytes_reader body = bytes_reader_of(data, size);                                    \
        struct type decoded;                                                                       \
        (void)type##_get(&body, &decoded);                                                         \
    } while (0)

static bool get_summary(const uint8_t *data, size_t size, struct list_summary *summary_out) {
    struct bytes_reader reader = bytes_reader_of(data, size);
    struct wire_owners message;
    if (!wire_owners_get(&reader, &message) || message.kind > OWNERS_PAGE) {
        return false;
    }
    *summary_out = message.summary;
    return true;
}

/* The halves of the input come from two nodes, which must rank their lists in opposite ways. */
static void rank_summaries(const uint8_t *data, size_t size) {
    enum { MARGIN_MS = 20000 };
    struct list_summary first, second;
    if (get_summary(data, size / 2, &first) && get_summary(data + size / 2, size / 2, &second)) {
        ASSERT(list_rank_of(&first, &second, MARGIN_MS) ==
               RANK_NEWER - list_rank_of(&second, &first, MARGIN_MS));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct bytes_reader reader = bytes_reader_of(data, size);
    struct record_fields fields;
    struct key_set keys;
    uint8_t again[2048];
    if (record_decode(&reader, &fields)) {
        struct bytes_writer writer = bytes_writer_of(again, sizeof(again));
        record_encode(&writer, &fields);
        ASSERT(!writer.failed && memcmp(again, data, bytes_written(&writer)) == 0);
    }
    if (size >= KEY_SET_BYTES && key_set_read(&keys, data)) {
        ASSERT(keys.keyring.count > 0 && keys.keyring.count <= SEAL_KEYS_MAX);
    }
    DECODE(wire_join);
    DECODE(wire_join_reply);
    DECODE(wire_sync);
    DECODE(wire_pull);
    DECODE(wire_records);
    DECODE(wire_identity_query);
    DECODE(wire_identity_reply);
    DECODE(wire_broadcast);
    DECODE(wire_ring);
    DECODE(wire_offer);
    DECODE(wire_owners);
    DECODE(wire_tree);
    rank_summaries(data, size);
    struct wire_ring topology;
    reader = bytes_reader_of(data, size);
    (void)wire_topology_get(&reader, &topology);
    return 0;
}
