/* ring/member_list.h - serializes the members of a ring, for transmission and storage.
 *
 *     u8   format: 1
 *     u32  number of members
 *     for each, ascending by name:
 *         name, zone, region, role     each NUL-terminated
 *         u16  vnodes
 *         u16  weight
 *         u8   ring state
 *         u8   n, n bytes              token choices (ring.h); the last byte is not 0
 *
 * The encoding does not depend on the order of the input, so two lists can be compared by their
 * hashes. Any thread. */
#ifndef RING_MEMBER_LIST_H
#define RING_MEMBER_LIST_H

#include "ring/ring.h"

/* Checks each member by itself. Returns false with a reason. */
bool member_list_check(const struct henge_ring_member *members, size_t count, char *reason_out,
                       size_t reason_bytes);
/* Encodes members supplied by the application. The caller owns the result (HENGE_MEMORY_RING).
 * Returns HENGE_INVALID, with a reason that names the member, if one is invalid, a name occurs
 * twice or there are too many. May also return HENGE_NO_MEMORY. */
enum henge_status member_list_write(struct memory *memory, const struct henge_ring_member *members,
                                    size_t count, uint8_t **bytes_out, size_t *size_out,
                                    char *reason_out, size_t reason_bytes);

/* Decodes untrusted bytes. The members' strings and choices point into the bytes, their hashes are
 * set, and their slots are 0. The caller owns the array (HENGE_MEMORY_RING). Returns HENGE_CORRUPT
 * if member_list_write did not produce the bytes, HENGE_UNSUPPORTED for a later format, or
 * HENGE_NO_MEMORY. */
enum henge_status member_list_read(struct memory *memory, const void *bytes, size_t size,
                                   struct ring_member **members_out, uint32_t *count_out);
/* Searches members that are sorted by name. Returns NULL if none has it. */
const struct ring_member *member_list_find(const struct ring_member *members, uint32_t count,
                                           const char *name);

#endif
