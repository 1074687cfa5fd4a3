/* ring/spec.h - serializes an installed ring (henge/ring_spec.h), for transmission and storage.
 *
 * A spec with nothing but members is just their list (member_list.h), which has format 1. Any other
 * is *imported*, and releases without HENGE_FEATURE_RING_SPEC cannot read it:
 *
 *     u8   format: 2
 *     u8   1 if the application hashes the keys, or else 0
 *     u8   enum spec_kind
 *     u32  n, n bytes    the list of members; a member's index in it is its rank
 *     SPEC_TOKENS:       for each member, its vnodes * weight tokens of 6 bytes, ascending
 *     SPEC_TABLE:        u32 partitions, u8 replicas, and then the u16 ranks of the table, and
 *                        those of the next table if that differs
 *
 * The encoding does not depend on the order of the members or the tokens. Any thread. */
#ifndef RING_SPEC_H
#define RING_SPEC_H

#include "henge/ring_spec.h"
#include "ring/ring.h"

enum { SPEC_FORMAT_IMPORTED = 2 };
enum spec_kind { SPEC_DERIVED, SPEC_TOKENS, SPEC_TABLE };

/* A decoded spec. All but the array of members points into the bytes. */
struct ring_spec {
    struct ring_member *members; /* by name */
    uint32_t count;
    enum spec_kind kind;
    bool is_imported, has_own_hash;
    uint32_t partitions, replicas;
    const uint8_t *tables[2]; /* by enum henge_ring_which; the same without a next table */
};

static inline bool ring_spec_is_imported(const uint8_t *bytes, size_t size) {
    return size > 0 && bytes[0] == SPEC_FORMAT_IMPORTED;
}

/* --- spec_write.c --- */

/* Copies an application's spec, whose struct may be of another version, and checks all but the
 * members' names and the tokens. It may have a size without a table. Returns false with a
 * reason. */
bool ring_spec_take(const struct henge_ring_spec *given, struct henge_ring_spec *spec_out,
                    char *reason_out, size_t reason_bytes);
/* As member_list_write, for an application's spec. */
enum henge_status ring_spec_write(struct memory *memory, const struct henge_ring_spec *given,
                                  uint8_t **bytes_out, size_t *size_out, char *reason_out,
                                  size_t reason_bytes);

/* --- spec_read.c --- */

/* As member_list_read. After HENGE_OK, the caller owns the array of members. */
enum henge_status ring_spec_read(struct memory *memory, const void *bytes, size_t size,
                                 struct ring_spec *spec_out);
void ring_spec_release(struct memory *memory, const struct ring_spec *spec);
/* Returns the rank of the member with this name, which must be listed. */
uint32_t ring_spec_rank_of(const struct ring_spec *spec, const char *name);

static inline uint16_t ring_spec_cell(const struct ring_spec *spec, enum henge_ring_which which,
                                      size_t index) {
    return (uint16_t)(spec->tables[which][2 * index] | spec->tables[which][2 * index + 1] << 8);
}

/* Prepares a spec for ring_build, once its members have slots. With a table, it fills both results,
 * and replaces each member's weight and ring state with those that say in which tables it is.
 * Returns false if out of memory. Release both results in any case. */
bool ring_spec_place(struct memory *memory, struct ring_spec *spec,
                     struct ring_partitions partitions_out[2]);

/* --- spec_copy.c --- */

/* Decodes the bytes into the result of henge_view_ring_spec. */
enum henge_status ring_spec_copy(const void *bytes, size_t size, struct henge_ring_spec **spec_out);

#endif
