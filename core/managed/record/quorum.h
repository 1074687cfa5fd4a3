/* core/managed/record/quorum.h - decides whether a range can be served, and what is lost if it
 * cannot.
 *
 * The status, the advice, `ok-to-stop`, the fetch planner and the coordinator all call
 * quorum_evaluate. They differ only in what they assume about each member (enum owner_state). It is
 * a pure function, so any thread may call it.
 *
 * Invariant: its rules are those by which requests are executed (henge_quorum_begin):
 *
 *   - A request needs the primary that the record names, and the votes of a majority of the owners.
 *     During a change, it needs a majority in each ring.
 *   - An owner votes unless the record says that its disk is empty. It makes no difference whether
 *     it is marked down, is catching up or has been declared lost.
 *   - A copy reads enough sources to overlap every majority. The sources are the current owners
 *     that are neither empty nor lost. */
#ifndef CORE_MANAGED_RECORD_QUORUM_H
#define CORE_MANAGED_RECORD_QUORUM_H

#include "core/managed/record/topology_record.h"

/* What a caller knows or assumes about a member's process. The record always applies in addition,
 * so an array of zeros evaluates a range as recorded. */
enum owner_state {
    OWNER_SERVING = 0, /* it answers, and can act as a primary */
    OWNER_VOTING,      /* it answers from its recorded disk, but cannot act as a primary */
    OWNER_ABSENT       /* it does not answer, or not from that disk */
};

/* A range's owners in one ring, as roster indexes in preference order. */
struct owner_list {
    uint32_t count;
    uint16_t indexes[HENGE_ROUTE_OWNERS_MAX];
};

/* Returns the member's position in the list, or list->count if it is not an owner. */
static inline uint32_t owner_list_find(const struct owner_list *list, uint32_t index) {
    uint32_t place = 0;
    while (place < list->count && list->indexes[place] != index) {
        place++;
    }
    return place;
}

/* What would be lost if the absent owners never returned. */
enum range_loss {
    LOSS_NONE = 0,
    LOSS_LATEST_WRITES, /* too few sources answer to overlap every majority */
    LOSS_ALL_DATA       /* no source answers */
};

/* In the masks, bit i stands for current owner i. */
struct range_service {
    /* By ring: the votes in excess of a majority, which is negative if there is none. */
    int spare_votes[2];
    bool has_quorum; /* in both rings */
    bool is_served;  /* it has a quorum, and its primary is OWNER_SERVING */

    uint32_t primary;    /* a roster index, or HENGE_NO_SLOT */
    uint32_t candidates; /* the owners that are the primary, or could be after a failover */

    uint32_t sources;        /* including those that are absent */
    uint32_t sources_needed; /* for a full copy; exceeds their number if too many are empty */
    enum range_loss loss;
};

static inline uint32_t quorum_majority(uint32_t voters) {
    return voters / 2 + 1;
}

/* Returns the size of the smallest set that intersects every majority. */
static inline uint32_t quorum_overlap(uint32_t voters) {
    return voters - voters / 2;
}

static inline bool quorum_has_vote(const struct topology_member *member, uint8_t state) {
    return state != OWNER_ABSENT && !member_is_empty(member);
}

static inline bool quorum_can_lead(const struct topology_member *member, uint8_t state) {
    return state == OWNER_SERVING && member->status != TOPOLOGY_DOWN && !member_is_empty(member);
}

/* `states` has an enum owner_state for each member of the roster; NULL means that all are serving.
 * `owners` is indexed by enum henge_ring_which. The lists differ only if the range is moving.
 * O(replicas). */
struct range_service quorum_evaluate(const struct topology_record *record, const uint8_t *states,
                                     const struct owner_list owners[2]);

#endif
