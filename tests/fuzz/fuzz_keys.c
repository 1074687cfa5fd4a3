/* Two nodes change their keys. The input says which steps are taken, and changes the KEYS messages
 * and the sets in their sealed boxes. Each node always has between one and four keys. */
#include "io/crypto/seal_session.h"
#include "membership/wire/message.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/meddling.h"

enum { NODES = 2, STEPS_MAX = 6, WAIT_MS = 60 };

typeof(seal_box_open) __real_seal_box_open, __wrap_seal_box_open;
bool __wrap_seal_box_open(const struct seal_offer *offer, const uint8_t *box, uint8_t *text,
                          size_t text_bytes) {
    uint8_t changed[HENGE_DATAGRAM_BYTES] = {0};
    if (!__real_seal_box_open(offer, box, changed, text_bytes)) {
        return false;
    }
    (void)message_change(changed, text_bytes);
    memcpy(text, changed, text_bytes);
    return true;
}

static enum henge_status step(struct henge_node *node, int what, uint64_t number) {
    uint8_t key[32];
    hosts_key(number, key);
    if (what == 0) {
        return henge_keys_install(node, key, WAIT_MS, NULL, 0);
    }
    hosts_run(what == 3 ? 1000 : 0); /* a key is not removed earlier */
    return (what == 1 ? henge_keys_use : henge_keys_remove)(node, henge_key_fingerprint(key),
                                                            WAIT_MS, NULL, 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct henge_keys keys;
    meddling_begin(data, size, NODES, MESSAGE_KEYS);
    ASSERT(host_start(0) == HENGE_OK && host_start(1) == HENGE_OK);
    ASSERT(host_join(0, 1, 1000) == HENGE_OK);
    for (int steps = 1 + script_next() % STEPS_MAX; steps > 0; steps--) {
        const uint8_t byte = script_next();
        struct henge_node *node = hosts[byte % NODES].node;
        (void)step(node, byte / 2 % 4, (byte / 8 + 2u) % 6);
        ASSERT(henge_keys_get(node, &keys) == HENGE_OK);
        ASSERT(keys.count > 0 && keys.count <= HENGE_KEYS_MAX);
    }
    hosts_end();
    return 0;
}
