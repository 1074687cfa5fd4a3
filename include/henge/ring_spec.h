/* henge/ring_spec.h - installs the placement that a cluster already has.
 *
 * henge_node_install_ring (henge/installed_ring.h) lists only members, and henge derives their
 * tokens. A *spec* can also carry the tokens themselves, or a table of partitions, so a cluster
 * that is already sharded adopts henge without moving a key. This one has four partitions with two
 * owners each, and its application hashes the keys:
 *
 *     const struct henge_ring_member members[] = {
 *         {.size_bytes = sizeof(members[0]), .name = "a", .weight = 1},
 *         {.size_bytes = sizeof(members[0]), .name = "b", .weight = 1},
 *         {.size_bytes = sizeof(members[0]), .name = "c", .weight = 1},
 *     };
 *     const uint16_t table[] = {0, 1, 1, 2, 2, 0, 0, 2};
 *     const struct henge_ring_spec spec = {.size_bytes = sizeof(spec),
 *                                          .members = members,
 *                                          .members_count = 3,
 *                                          .table = table,
 *                                          .partitions = 4,
 *                                          .replicas = 2,
 *                                          .has_own_hash = true};
 *     char reason[HENGE_REASON_BYTES];
 *     if (henge_node_install_ring_spec(node, 1, &spec, reason, sizeof(reason)) != HENGE_OK) {
 *         puts(reason);
 *     }
 *
 * Any application thread may call these functions. docs/installed-rings.md is the guide. */
#ifndef HENGE_RING_SPEC_H
#define HENGE_RING_SPEC_H

#include <henge/installed_ring.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { HENGE_RING_PARTITIONS_MAX = 1 << 16, HENGE_RING_MEMBER_TOKENS_MAX = 0xffff };

/* A token owns the hashes after the previous token, up to and including its own. */
struct henge_ring_token {
    uint64_t hash;   /* only the upper 48 bits count, and no two tokens may have the same */
    uint64_t member; /* an index into `members` */
};

/* It has tokens, a table, or neither, in which case henge derives the tokens. */
struct henge_ring_spec {
    size_t size_bytes;
    const struct henge_ring_member *members; /* as for henge_node_install_ring */
    size_t members_count;

    /* In any order. They replace the members' vnodes, weights and choices, so a member without
     * tokens owns nothing. Ring states and zones apply as usual. */
    const struct henge_ring_token *tokens;
    size_t tokens_count;

    /* `partitions` rows, each with the indexes of `replicas` distinct members in preference order.
     * A lookup returns only these owners, however many it asks for. The members' ring states and
     * vnodes are ignored, and their weights matter only to henge_ring_spec_assign. All owners
     * must have the same role.
     *
     * The top bits of a hash select the row: 14 of them for 16384 partitions. Any other number is
     * padded to the next power of two, and at least to 2, with copies of the last row. */
    const uint16_t *table;
    const uint16_t *next_table; /* the owners once data has moved, of the same size; or NULL */
    uint32_t partitions;        /* 1..HENGE_RING_PARTITIONS_MAX with a table, and otherwise 0 */
    uint32_t replicas;          /* 1..HENGE_ROUTE_OWNERS_MAX with a table, and otherwise 0 */

    bool has_own_hash; /* the application hashes the keys: see henge_ring_has_own_hash */
    uint8_t unused[7]; /* 0 */
};

/* Like henge_node_install_ring, whose rules and results apply. A spec with nothing but members is
 * the same ring as from that call.
 *
 * Any other spec needs HENGE_FEATURE_RING_SPEC (henge/versions.h), because an older member would
 * ignore it and route by another ring. The call fails with HENGE_UNSUPPORTED while a member that
 * has not left lacks that feature, and seeds then refuse such members until the ring is replaced.
 * [may block, for disk writes] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_install_ring_spec(struct henge_node *node, uint64_t version,
                             const struct henge_ring_spec *spec, char *reason_out,
                             size_t reason_bytes);

/* Like henge_ring_build: builds the current or the next ring that nodes would have with this spec,
 * for example to see with henge_ring_diff what it would move. Each member's slot is its index.
 * Returns HENGE_INVALID, with a reason, if the spec is invalid. May also return HENGE_NO_MEMORY.
 * reason_out may be NULL. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_spec_build(const struct henge_ring_parameters *parameters,
                      const struct henge_ring_spec *spec, struct henge_ring **ring_out,
                      char *reason_out, size_t reason_bytes);

/* Computes a table of the same size that is balanced for the members' weights, puts the owners of
 * each partition in distinct zones where possible, and differs little from spec->table. To add a
 * member, append it to the list. To remove one, set its weight to 0. Install the result as
 * next_table. If spec->table is NULL, the result is a first table.
 *
 * A table that is uneven, or that breaks the zone rule, is repaired too. To find out what that
 * alone would move, make the call with the present members.
 *
 * Returns HENGE_INVALID, with a reason, if the spec is invalid, `partitions` is not a power of two,
 * or fewer than `replicas` members have a weight. May also return HENGE_NO_MEMORY. reason_out may
 * be NULL. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_spec_assign(const struct henge_ring_spec *spec, uint16_t *table_out, char *reason_out,
                       size_t reason_bytes);

/* Finds the members of the next ring whose transfers (henge/transfers.h) have not yet reported that
 * they have all of their ranges in it. Make that ring the current one once there are none. Unlike
 * henge_transfers_waits_for, this works on any node. If no member is known to have transfers, it
 * finds those that are down or have never joined.
 *
 * It writes the slots of the first `room` members, and their total number. Fails only with
 * HENGE_NO_MEMORY. O(points). [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_next_owners_waiting(const struct henge_view *view, uint16_t *slots_out, size_t room,
                               size_t *count_out);

/* Copies the spec of the view's installed ring, with the members in name order. It outlives the
 * view; free it with henge_ring_spec_destroy. Returns HENGE_NOT_FOUND if the rings are derived from
 * membership or from a managed topology, and for a follower. May also return HENGE_NO_MEMORY.
 * [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_view_ring_spec(const struct henge_view *view, struct henge_ring_spec **spec_out);
/* Frees a result of henge_view_ring_spec. NULL is ignored. [may block] */
HENGE_PUBLIC void henge_ring_spec_destroy(struct henge_ring_spec *spec);

#ifdef __cplusplus
}
#endif
#endif
