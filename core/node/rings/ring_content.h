/* core/node/rings/ring_content.h - selects the members of a ring, and summarizes them, so that
 * rings can be compared without being built. Gossip thread only.
 *
 * The current ring consists of the ACTIVE and DRAINING members. The next ring consists of the
 * JOINING and ACTIVE ones, each treated as ACTIVE, so it has the fingerprint that the current ring
 * will have once all joins and drains are complete.
 *
 * A JOINING member that comes and goes does not change the current ring. But after a partition, all
 * members may return together, each JOINING for a while (flap_damping.h). If no ACTIVE or DRAINING
 * member has a weight, the JOINING ones therefore own the keys. */
#ifndef CORE_NODE_RINGS_RING_CONTENT_H
#define CORE_NODE_RINGS_RING_CONTENT_H

#include "core/node/rings/installed_members.h"
#include "core/node/rings/slot_map.h"

/* Everything that determines a node's rings at one moment. The pointers are borrowed. */
struct ring_source {
    const struct table *table;
    const struct slot_map *slots;
    struct installed_members *installed; /* replaces the table, unless it is NULL */
    bool is_managed;                     /* `installed` comes from a topology record */
    struct ring_parameters parameters;   /* without a version or partitions */
    uint32_t points_max;
    uint64_t removal_delay_ns;
    uint64_t now_ns;
};

/* Running sums over the other live members in the current ring. They usually spare a node without
 * readers a scan of its table. */
struct live_sums {
    uint64_t hashes, points, count;
    uint64_t owners; /* like `hashes`, for those that own keys */
};

/* Like a ring's fingerprint and slots_sum, but without the members that own nothing. */
struct owners_digest {
    uint64_t members, slots;
};

/* A summary of a ring's members. A table with the same sums has the same members. */
struct ring_content {
    const char *role; /* NULL: all roles */
    enum henge_ring_which which;
    uint64_t sum; /* of the hash of each member */
    uint64_t fingerprint;
    uint64_t slots_sum; /* of the slot of each member, which is not in the fingerprint */
    struct owners_digest owners;
    uint64_t points;
    size_t count;
    bool is_steady;    /* all members are known to be ACTIVE, so the next ring is the same */
    bool is_too_large; /* it exceeds points_max, so the sums are those of an empty ring */
};

/* `sums` may be NULL. They omit the slots, so a content that uses them cannot be built. */
struct ring_content ring_content_of(const struct ring_source *source, enum henge_ring_which which,
                                    const char *role, const struct live_sums *sums);
struct ring_parameters ring_content_parameters(const struct ring_source *source,
                                               const struct ring_content *content,
                                               uint64_t version);
/* Writes the members, with their shown slots, to an array that is sized for the whole source.
 * Returns their number. */
size_t ring_content_gather(const struct ring_source *source, const struct ring_content *content,
                           struct ring_member *members_out);
/* The same for the table's members of all roles, with their local slots. */
size_t ring_source_gather_table(const struct ring_source *source, enum henge_ring_which which,
                                struct ring_member *members_out);

struct ring_member ring_member_of_record(const struct record *record, uint32_t slot);
/* Hashes all fields of a record that affect the ring. Metadata, address and generation do not. */
uint64_t ring_hash_of_record(struct record *record, uint32_t slot);
/* Returns whether the member's new `record` differs from its last in a field that rings use. */
bool ring_fields_changed(const struct member_change *change, struct record *record);

/* `record` is the member's record after the change. */
void live_sums_member_changed(struct live_sums *sums, const struct member_change *change,
                              struct record *record);
/* Returns what the change adds to the sum of the ring hashes of the other live members. */
uint64_t live_hashes_change(const struct member_change *change, struct record *record);
/* Asserts that the sums match the table. O(members). */
void live_sums_verify(const struct live_sums *sums, const struct table *table);

#endif
