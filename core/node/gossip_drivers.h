/* core/node/gossip_drivers.h - the calls between the gossip_*.c files, which are private to them.
 *
 * The files are listed from the bottom up: each calls only those before it, and gossip_node.c calls
 * all. A function with a `context` is a callback of struct membership_observer. Gossip thread
 * only. */
#ifndef CORE_NODE_GOSSIP_DRIVERS_H
#define CORE_NODE_GOSSIP_DRIVERS_H

#include "membership/membership.h"

struct gossip_node;
struct henge_view;

/* gossip_events.c */

/* Returns false if out of memory, after which gossip_events_deinit is still safe. */
bool gossip_events_init(struct gossip_node *node);
void gossip_events_deinit(struct gossip_node *node);
void gossip_events_member_changed(struct gossip_node *node, const struct member_change *change);
void gossip_events_ring_changed(struct gossip_node *node, uint64_t old_version);
void gossip_events_epoch_changed(struct gossip_node *node, uint64_t old_epoch, uint64_t epoch);
/* Discards the pending events without delivering them. */
void gossip_events_drop(struct gossip_node *node);

/* gossip_detector.c */

/* Sends the outstanding updates. Returns false if some remain. */
bool gossip_detector_flush(struct gossip_node *node);
/* The detector ran out of memory for a peer. It does not say which one. */
void gossip_detector_resend_peers(struct gossip_node *node);
bool gossip_detector_on_suspected(void *context, uint64_t generation, uint32_t version);
void gossip_detector_on_contacted(void *context);
bool gossip_detector_on_verify(void *context, uint32_t slot, bool reports_failure);

/* gossip_placement.c */

bool gossip_placement_is_owner(void *context, const char *name);
enum henge_status gossip_placement_on_ring(void *context, struct installed_ring *ring);
enum henge_status gossip_placement_on_topology(void *context, struct topology_blob *blob);
void gossip_placement_deinit(struct gossip_node *node);

/* gossip_tokens.c */

void gossip_tokens_init(struct gossip_node *node);
/* Chooses the tokens of a joining node when that is due. */
void gossip_tokens_step(struct gossip_node *node, uint64_t now_ns);
void gossip_tokens_rings_published(struct gossip_node *node);

/* gossip_slots.c */

void gossip_slots_member_changed(struct gossip_node *node, const struct member_change *change,
                                 const struct member *member);
/* Handles REPORT_PATH. */
void gossip_slots_path_changed(struct gossip_node *node, const struct detector_report *report);
void gossip_slots_member_forgotten(struct gossip_node *node, uint32_t slot);
/* Gives a shown slot to every member that lacks one. Returns false if out of memory. */
bool gossip_slots_assign(struct gossip_node *node);
/* Marks the ALIVE members of a view that has just been published as up. */
void gossip_slots_mark_up(struct gossip_node *node, const struct henge_view *view);

/* gossip_view.c */

void gossip_view_publish_due(struct gossip_node *node, uint64_t now_ns);
/* See gossip_node_publish_ordered. */
void gossip_view_publish_ordered(struct gossip_node *node, uint64_t now_ns);
/* For a node without readers: advances the numbers and fingerprints as if a view were published. */
void gossip_view_advance(struct gossip_node *node, uint64_t now_ns, bool with_ring);

/* gossip_paths.c */

bool gossip_paths_is_tracked(const struct gossip_node *node, uint32_t slot);
/* Returns true if gossip_paths_is_tracked may have changed for members whose records have not. */
bool gossip_paths_update(struct gossip_node *node);
/* `flags`: enum path_flags. */
void gossip_paths_set(struct gossip_node *node, uint32_t slot, unsigned flags);

#endif
