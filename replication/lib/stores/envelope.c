#include "replication/lib/stores/envelope.h"

#include "base/hash.h"

#include <henge/topology_store.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void format_header(char header_out[ENVELOPE_HEADER_BYTES + 1], const char *nonce,
                          const char *envelope, size_t bytes) {
    const uint64_t checksum =
        hash64_seeded(envelope + ENVELOPE_HEADER_BYTES, bytes - ENVELOPE_HEADER_BYTES,
                      hash64(nonce, ENVELOPE_NONCE_DIGITS));
    (void)snprintf(header_out, ENVELOPE_HEADER_BYTES + 1, ENVELOPE_MAGIC "%.32s-%016" PRIx64 "\n",
                   nonce, checksum);
}

bool envelope_stamp(char *envelope, size_t bytes) {
    uint64_t random[2];
    if (getentropy(random, sizeof(random)) != 0) {
        return false;
    }
    char nonce[ENVELOPE_NONCE_DIGITS + 1];
    char header[ENVELOPE_HEADER_BYTES + 1];
    (void)snprintf(nonce, sizeof(nonce), "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    format_header(header, nonce, envelope, bytes);
    memcpy(envelope, header, ENVELOPE_HEADER_BYTES);
    return true;
}

const char *envelope_problem(const char *envelope, size_t bytes) {
    if (bytes > ENVELOPE_HEADER_BYTES + HENGE_TOPOLOGY_RECORD_BYTES_MAX) {
        return "is too large to be a topology record";
    }
    if (bytes <= ENVELOPE_HEADER_BYTES ||
        memcmp(envelope, ENVELOPE_MAGIC, ENVELOPE_NONCE_OFFSET) != 0) {
        return "is not a topology record";
    }
    char nonce[ENVELOPE_NONCE_DIGITS + 1] = "";
    char header[ENVELOPE_HEADER_BYTES + 1] = "";
    memcpy(nonce, envelope + ENVELOPE_NONCE_OFFSET, ENVELOPE_NONCE_DIGITS);
    format_header(header, nonce, envelope, bytes);
    return memcmp(header, envelope, ENVELOPE_HEADER_BYTES) == 0 ? NULL
                                                                : "is corrupt (checksum mismatch)";
}
