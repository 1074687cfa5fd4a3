/* membership/wire/byte_delta.h - encodes a byte string as its difference from another, the base.
 *
 * A delta is a sequence of instructions, whose numbers are unsigned LEB128:
 *
 *     n, then n bytes    append these bytes
 *     length, offset     append this range of the base
 *
 * The encoder matches blocks of the base greedily (Bentley and McIlroy, "Data Compression Using
 * Long Common Strings", 1999, section 3). Any thread. */
#ifndef MEMBERSHIP_WIRE_BYTE_DELTA_H
#define MEMBERSHIP_WIRE_BYTE_DELTA_H

#include "base/bytes.h"
#include "base/memory.h"

/* Both sizes must be below 2^28. Fails the writer if the delta does not fit or allocation fails. */
void byte_delta_encode(struct memory *memory, const uint8_t *base, size_t base_size,
                       const uint8_t *target, size_t target_size, struct bytes_writer *writer);
/* Applies an untrusted delta. Returns false if it is malformed or does not yield target_size
 * bytes. */
bool byte_delta_apply(struct bytes_reader delta, const uint8_t *base, size_t base_size,
                      uint8_t *target_out, size_t target_size);

#endif
