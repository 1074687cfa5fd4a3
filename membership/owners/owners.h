/* owners.h - the one owner of the list of owners (state/owner_list.h): who counts toward a
 * majority, which side of a partition this node is on, and which dead owners stay in the ring.
 * docs/majority.md explains the rules with examples.
 *
 * An installed ring or a managed topology names its owners. In a gossip ring they are the members
 * with a weight.
 *
 *     joins --> newcomer --confirmed--> voter <--dies, returns--> missing --> replaced or evicted
 *
 * Two invariants govern everything here:
 *
 * A minority cannot turn itself into a majority. A new owner gets its vote, and a dead one is
 * replaced by a new one of its role, only once the voters have shown a majority since
 * (replacements.h). Time takes no owner off the list, unless ring.forget_dead_ms is set (expiry.h).
 *
 * Nodes that know the same live owners soon have the same list. They keep comparing digests, and
 * fetch each other's list when those differ. A list that a majority has confirmed prevails over its
 * own earlier versions, and any other two are united (rules/list_rank.h, list_merge.h). A saved
 * list is ranked like a peer's, unless it has another cluster's label, and is then ignored.
 *
 * With the storage policy, a dead owner also stays in the ring until a majority removes it
 * (owner_removals.h). If it then holds no data, it needs no substitute (vote_release.h).
 *
 * The object takes events, and hands the decisions that change the member table to its host. Other
 * modules read the list through node_state.owners. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_OWNERS_H
#define MEMBERSHIP_OWNERS_OWNERS_H

#include "membership/owners/host.h"
#include "membership/rules/removal_limits.h"
#include "membership/rules/verdict.h"
#include "membership/state/saved_owners.h"

struct owners;

/* Attaches the list to `state`, whose table must still be empty. Returns NULL if out of memory. */
struct owners *owners_create(struct node_state *state, const struct owners_host *host);
/* NULL is ignored. */
void owners_destroy(struct owners *owners);

/* Events. */

void owners_step(struct owners *owners, const struct owners_context *context);
uint64_t owners_deadline(const struct owners *owners);
bool owners_want_watermark(const struct owners *owners);

/* Call this after a merge has changed another member, and all other reactions have run. */
void owners_member_changed(struct owners *owners);
/* Call this for every message. */
void owners_heard(struct owners *owners, uint64_t sender);
/* Call this when the detector has had a ping or an ACK from this member. */
void owners_pinged(struct owners *owners, uint32_t slot);
/* Call this when the answer to a ping has been late. */
void owners_answer_late(struct owners *owners);
/* Handles an OWNERS. */
void owners_receive(struct owners *owners, struct incoming_message *incoming);
void owners_answered(struct owners *owners, const struct identity_answer *answer);
/* The member in `slot` has sent a COMPARE. */
void owners_compared(struct owners *owners, uint32_t slot, const struct compared *compared);
/* Call this for each update from a peer's table. Returns false if it must not be merged. */
bool owners_accept_synced(const struct owners *owners, const struct update *update);
/* A probe has failed in a way that may indicate a partition. */
void owners_probe_failed(struct owners *owners);
/* A member that was ALIVE has been suspected or declared dead, by any node. */
void owners_member_suspected(struct owners *owners);
/* The member in `slot` was unreachable, and has answered a ping. */
void owners_path_restored(struct owners *owners, uint32_t slot);
/* node_state_is_shut_out may have changed. */
void owners_link_changed(struct owners *owners);
/* Contact with running members has been restored. Call this before owners_member_changed. */
void owners_healed(struct owners *owners);
/* This process was paused for long enough to be declared dead. */
void owners_paused(struct owners *owners, uint64_t pause_ns);
/* This node has counted an absence, and can catch up after `delay_ns`. */
void owners_were_absent(struct owners *owners, uint64_t delay_ns);
/* A seed that knows itself to be in a minority has admitted this node. */
void owners_joined_minority(struct owners *owners);
/* This node had left or been evicted, and is joining again. */
void owners_rejoined(struct owners *owners);
/* Call this just before a running node switches to the storage policy. */
void owners_adopt_storage_policy(struct owners *owners);
/* The application has created transfers. */
void owners_back_transfers(struct owners *owners);
/* See membership_owners_changed. */
void owners_source_changed(struct owners *owners, bool is_placed);

/* Saved state. membership.h describes these. */

uint64_t owners_saved_digest(const struct owners *owners);
struct saved_owners *owners_save(const struct owners *owners, struct memory *memory);
enum henge_status owners_restore(struct owners *owners, const struct saved_owners *saved);
bool owners_restore_missing(struct owners *owners, const struct missing_member *member);
void owners_stop_awaiting(struct owners *owners, uint64_t wall_ms);

/* Queries. */

bool owners_have_majority(const struct owners *owners);
bool owners_have_role_majority(const struct owners *owners);
/* True if this node is in a minority, and that is more than a guess. */
bool owners_know_minority(const struct owners *owners);
/* The group in which this node does worst. Members that seem ALIVE but are probably out of reach
 * count as suspects. */
struct head_count owners_head_count(const struct owners *owners);
const struct side_history *owners_side_history(const struct owners *owners);
/* True if this node has merged the list of its cluster, or has found that there is none. */
bool owners_are_informed(const struct owners *owners);
/* True while this node is catching up, after it has met its cluster or been absent. */
bool owners_are_settling(const struct owners *owners);
/* True if the cluster has had time to remove an owner since then. */
bool owners_may_have_removed(const struct owners *owners);
/* What keeps an overdue dead owner in the ring. */
enum removal_limit owners_removal_limit(const struct owners *owners);
/* The generation that an eviction of this member must name, or 0 if it is unknown or has left. */
uint64_t owners_evictable_generation(const struct owners *owners, uint64_t name_hash);

/* Returns which of the list's invariants is violated, or NULL. O(members). */
const char *owners_verify(const struct owners *owners);

#endif
