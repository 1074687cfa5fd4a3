/* saved_votes.h - the part of the list of owners that neither a record nor a struct
 * henge_down_member holds, as bytes for the next start (state/saved_owners.h):
 *
 *     u64  hash of the ring parameters
 *     u64  hash of the label
 *     u8   enum list_kind, plus 128 if the lineage is approximate
 *     u64  lineage
 *     u64  when a majority last confirmed the list, in ms since 1970, or 0
 *     u64  when it last forgot an owner, or 0
 *     u64  when its last break began, u64 when that ended; 0 for none
 *     u32  digest of the voters at its last confirmation, u32 likewise before that break
 *     u64  when it was saved
 *     ...  for each owner, including this node, and each dead member:
 *          u64  name hash
 *          u64  role hash
 *          u8   bit 0: it has a weight; bit 1: it is confirmed; bit 2: it is replaced
 *
 * It adds no member to a list. It completes those that are restored from elsewhere, so that a
 * restart changes no vote. A list that was saved without it has no age, and yields to the
 * majority's, unless that cluster is younger than all of its members and has fewer than a majority
 * of them. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_SAVED_VOTES_H
#define MEMBERSHIP_OWNERS_SAVED_VOTES_H

#include "base/bytes.h"
#include "membership/state/node_state.h"

struct saved_votes {
    struct list_version version;
    uint64_t saved_ms;
    uint32_t unrestored; /* the other owners that have not been completed yet */
    bool is_foreign;     /* it is another cluster's, and has no members */
    struct map by_name;  /* maps a name hash to an index of `members` */
    uint32_t count;
    struct saved_vote {
        uint64_t role_hash;
        uint8_t flags;
    } members[];
};

/* Changes whenever the bytes should be saved again. It is 0 if there is nothing to save, as is the
 * size. */
uint64_t saved_votes_digest(const struct node_state *state);
size_t saved_votes_size(const struct node_state *state);
void saved_votes_put(struct bytes_writer *writer, const struct node_state *state);

/* Fails with HENGE_CORRUPT or HENGE_NO_MEMORY. */
enum henge_status saved_votes_parse(struct bytes_reader reader, const struct node_state *state,
                                    struct saved_votes **saved_out);
/* Also sets *saved to NULL, which it may already be. */
void saved_votes_release(struct saved_votes **saved, const struct node_state *state);

/* Adds the saved role and vote to a restored member. Returns false if it has none. */
bool saved_votes_complete(struct saved_votes *saved, struct missing_member *member);
bool saved_votes_had_vote(const struct saved_votes *saved, uint64_t name_hash);

#endif
