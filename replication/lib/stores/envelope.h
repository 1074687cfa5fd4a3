/* replication/lib/stores/envelope.h - the form in which every built-in store keeps a record: one
 * header line, followed by the record.
 *
 *     henge-store-1 NONCE-CHECKSUM\n        32 and 16 hexadecimal digits
 *
 * Each write has a random nonce, which is part of its revision. A store that was deleted or
 * restored from a backup therefore never repeats a revision for a different record. */
#ifndef REPLICATION_LIB_STORES_ENVELOPE_H
#define REPLICATION_LIB_STORES_ENVELOPE_H

#include <stddef.h>

#define ENVELOPE_MAGIC "henge-store-1 "

enum {
    ENVELOPE_NONCE_OFFSET = sizeof(ENVELOPE_MAGIC) - 1,
    ENVELOPE_NONCE_DIGITS = 32,
    ENVELOPE_HEADER_BYTES = ENVELOPE_NONCE_OFFSET + ENVELOPE_NONCE_DIGITS + 1 + 16 + 1
};

/* Fills in the header in front of a record. `bytes` includes the header. Returns false, with errno
 * set, if the system has no random numbers. */
bool envelope_stamp(char *envelope, size_t bytes);

/* Returns NULL if the envelope is intact, or else a phrase that completes a sentence about it. */
const char *envelope_problem(const char *envelope, size_t bytes);

#endif
