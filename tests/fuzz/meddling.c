/* tests/fuzz/meddling.c - see meddling.h. */
#include "tests/fuzz/meddling.h"
#include "io/crypto/seal.h"
#include "membership/wire/message.h"
#include "tests/fuzz/fuzz.h"

enum { MESSAGE_MAX = 1300 };

static struct bytes_reader rest;
static int nodes;
static uint8_t chosen_type;

uint8_t script_next(void) {
    return bytes_get_u8(&rest);
}

static bool datagram_meddle(struct host_datagram *datagram) {
    enum { LOSE = 1, DOUBLE, MISDIRECT, WAYS = 32 };
    const uint8_t byte = script_next();
    if (byte % WAYS == DOUBLE) {
        hosts_deliver(datagram);
    } else if (byte % WAYS == MISDIRECT) {
        datagram->to = byte / WAYS % nodes;
    }
    return byte % WAYS != LOSE;
}

size_t message_change(uint8_t *message, size_t bytes) {
    enum { SET = 1, ADD, EXTREME, COPY, RESIZE, REPLACE, WAYS = 16 };
    const int way = script_next() % WAYS;
    if (way == 0 || way > REPLACE || bytes == 0 || bytes > MESSAGE_MAX) {
        return bytes;
    }
    const size_t at = bytes_get_u16(&rest) % bytes;
    const uint8_t value = script_next();
    if (way == SET || way == ADD) {
        message[at] = (uint8_t)(value + (way == ADD ? message[at] : 0));
    } else if (way == EXTREME) {
        memset(message + at, value < 128 ? 0 : 0xff, 1u << value % 4);
    } else if (way == COPY) { /* a name hash or a generation in the place of another */
        memmove(message + at, message + value % bytes, 8);
    } else if (way == RESIZE) {
        memset(message + bytes, 0, 64);
        return at + value % 64;
    } else { /* another type, with the head of this one */
        message[0] = (uint8_t)((message[0] & 32) + value % 16);
        for (bytes = MESSAGE_HEADER_BYTES; bytes < MESSAGE_HEADER_BYTES + at; bytes++) {
            message[bytes] = script_next();
        }
    }
    return bytes;
}

/* What a packet says in the clear: a member can seal anything. */
static void envelope_change(struct seal_opened *opened) {
    enum { CHANNEL = 1, RECEIVER, GENERATION, RUN, COUNTER, WAYS = 64 };
    struct seal_envelope *envelope = &opened->envelope;
    const uint8_t byte = script_next(), way = byte % WAYS, value = byte / WAYS;
    if (way == CHANNEL) {
        envelope->channel = script_next() % 8;
    } else if (way == RECEIVER) {
        envelope->receiver *= value;
    } else if (way == GENERATION) {
        envelope->generation *= value;
    } else if (way == RUN) {
        envelope->run = value == 0 ? 0 : envelope->run ^ value;
    } else if (way == COUNTER) {
        opened->counter = value == 3 ? INT64_MAX : opened->counter * value / 4;
    }
}

typeof(seal_open) __real_seal_open, __wrap_seal_open;
bool __wrap_seal_open(const struct seal_keyring *keyring, uint8_t *packet, size_t packet_bytes,
                      struct seal_opened *opened) {
    uint8_t *message = packet + SEAL_HEADER_BYTES;
    if (!__real_seal_open(keyring, packet, packet_bytes, opened)) {
        return false;
    }
    if (chosen_type == EVERY_MESSAGE || message[0] == chosen_type) {
        opened->payload_bytes = message_change(message, opened->payload_bytes);
        envelope_change(opened);
    }
    return true;
}

void meddling_begin(const uint8_t *script, size_t size, int hosts_count, uint8_t type) {
    rest = bytes_reader_of(script, size);
    nodes = hosts_count;
    chosen_type = type;
    hosts_begin(1);
    hosts_tap = type == EVERY_MESSAGE ? datagram_meddle : NULL;
    for (int host = 0; host < nodes; host++) {
        struct henge_config *config = &hosts[host].config;
        ASSERT(henge_config_set(config, "preset", "local", NULL, 0) == HENGE_OK);
        config->members_max = 8;
        config->vnodes = 2;
    }
}
