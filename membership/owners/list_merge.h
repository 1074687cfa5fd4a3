/* list_merge.h - merges a peer's list into this node's, according to its rank (rules/list_rank.h).
 *
 *     Rank       Missing owners                   Votes of live owners
 *     Newer      Copied: the other voters go      Copied
 *     Senior     United                           Copied
 *     Equal      United                           United
 *     Junior     United                           Kept
 *     Obsolete   Kept                             Kept
 *
 * Evictions are always united. A list names no live voter, so this node drops an owner or grants a
 * vote only if the list is *comparable*: both nodes know the same live owners. Gossip thread
 * only. */
#ifndef MEMBERSHIP_OWNERS_LIST_MERGE_H
#define MEMBERSHIP_OWNERS_LIST_MERGE_H

#include "membership/owners/host.h"
#include "membership/owners/replacements.h"

struct list_merge {
    struct owner_list *list;
    struct replacements *replacements;
    struct node_state *state;
    const struct owners_host *host;
    const struct incoming_message *incoming; /* the last page */
    struct bytes_reader items;
    enum list_rank rank;
    bool is_comparable;
};

/* Returns false if memory ran out, so that the result may lack owners. */
bool list_merge(const struct list_merge *merge);

#endif
