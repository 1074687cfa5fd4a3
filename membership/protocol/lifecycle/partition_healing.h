/* partition_healing.h - contacts seeds, dead members and former members, so
 * that the sides of a partition find each other again.
 *
 * A contact is a SYNC, which any node with another table answers. A dead member is first sent its
 * own DEAD update, so that it can refute it. The cluster as a whole makes about one attempt per
 * second, indefinitely: each of N nodes waits for an exponentially distributed time with a mean of
 * N seconds. The candidates are seeds, DEAD members, tombstones with an address, and former peers.
 *
 * A restarted node may be the only one that still knows a member's address. At startup it therefore
 * contacts all former peers that are not alive in its table, in two rounds and at two per probe
 * period. After that it chooses at random like every other node.
 *
 * An address may be reassigned to a node of another cluster, so a former peer is kept only while
 * its member is unaccounted for. Once that is live at any address, or has left, the entry goes.
 * A node that may run on a copy of another's disk contacts only its seeds. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_PARTITION_HEALING_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_PARTITION_HEALING_H

#include "membership/protocol/lifecycle/seeds.h"
#include "membership/state/former_peer.h"
#include "membership/state/update.h"

struct node_state;

struct healing_contact {
    struct henge_address address;
    /* The DEAD update that the member is to refute. Its generation is 0 if there is none. */
    struct update death;
};

struct former_entry {
    struct former_peer peer;
    uint32_t startup_left; /* startup contacts that remain */
};

struct partition_healing {
    struct memory *memory;
    struct former_entry *former;
    uint32_t former_count, former_capacity; /* up to FORMER_ADDRESSES_MAX */
    uint64_t due_ns;     /* of the next random contact; TIME_NEVER if there is no candidate */
    uint32_t size_drawn; /* the cluster size for which due_ns was drawn */
    uint64_t startup_ns; /* when the next startup contact is due, or TIME_NEVER */
    uint64_t unnamed_expiry_ns; /* of the former peers without a name */
};

void partition_healing_init(struct partition_healing *healing, struct memory *memory);
void partition_healing_deinit(struct partition_healing *healing);
/* Adds a former peer. An address of family 0 is ignored. */
void partition_healing_former_add(struct partition_healing *healing, struct node_state *state,
                                  const struct former_peer *peer);
/* This member is live at `address`, or has left if that is NULL. */
void partition_healing_forget(struct partition_healing *healing, uint64_t name_hash,
                              const struct henge_address *address);
/* Adds the peers from before the last restart, except this node's own address. */
void partition_healing_remember(struct partition_healing *healing, struct node_state *state,
                                const struct former_peer *peers, uint32_t count);
/* See membership_former_addresses. */
uint32_t partition_healing_known_addresses(const struct partition_healing *healing,
                                           const struct node_state *state,
                                           struct former_peer *peers_out, uint32_t max);
/* Returns the next member to contact, or false if none is due. The caller sends it the DEAD update,
 * if there is one, and then a SYNC. */
bool partition_healing_next(struct partition_healing *healing, struct node_state *state,
                            const struct seeds *seeds, struct healing_contact *out);
void partition_healing_forget_all(struct partition_healing *healing);
uint64_t partition_healing_deadline(const struct partition_healing *healing,
                                    const struct node_state *state);

#endif
