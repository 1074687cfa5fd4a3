/* older_lists.h - everything about the list of owners that only members of earlier releases need.
 *
 * Release 0.6 answers a request with its whole list, but without a summary, so one is made up for
 * it. With the storage policy, its COMPARE also dates the list.
 *
 * No earlier release compares lists continually. Instead, a node that misses members asks a peer
 * whether they have departed, and gets the answers of corrections.h:
 *
 *     DEPARTURE_QUERY   u8 count, then for each member: u64 name hash, u64 generation
 *
 * Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_OLDER_LISTS_H
#define MEMBERSHIP_OWNERS_OLDER_LISTS_H

#include "membership/owners/list_fetch.h"
#include "membership/state/dead_owners.h"

/* Whether the member exchanges summaries. */
bool member_compares_lists(const struct member *member);
/* Whether any live member does not. Visits all of them. */
bool has_older_members(const struct node_state *state);

/* The summary of a list that has come without one, from a process of this generation. */
struct list_summary older_list_summary(const struct node_state *state,
                                       const struct fetched_list *fetched, uint64_t generation);
/* Puts the version that a COMPARE implies into a summary. */
void older_list_date(const struct node_state *state, struct list_age age,
                     struct list_summary *summary);

/* Asks about the next few missing members. *index is where the last query has ended. */
void departure_query_send(struct node_state *state, uint32_t slot, uint32_t *index);
void departure_query_receive(struct node_state *state, struct incoming_message *incoming);

#endif
