/* core/health/down_members.h - shows the operator which members are down: those that were declared
 * dead, and have neither returned nor been evicted.
 *
 * They are the MISSING_DEAD entries of the list of owners (membership/state/owner_list.h). A member
 * that was alive before this node restarted is down only once a grace period has passed, and
 * without a member-failed event. Gossip thread only, except for `count`. */
#ifndef CORE_HEALTH_DOWN_MEMBERS_H
#define CORE_HEALTH_DOWN_MEMBERS_H

#include "core/diagnostics/condition_state.h"
#include "henge/conditions.h"
#include "membership/state/missing.h"
#include "membership/state/settings.h"

void down_members_deinit(struct henge_node *node);
/* Call this whenever the list of owners may have changed. O(1). */
void down_members_sample(struct henge_node *node);
/* Ends the grace period, and the warnings about members that do not count. O(down members). */
void down_members_scan(struct henge_node *node, uint64_t now_ns);

/* The hook of struct gossip_node. The HENGE_MEMBER_REMOVED waits for down_members_emit, since it
 * must follow the member's other events. */
void down_members_on_removed(void *context, const struct missing_member *member, bool is_evicted);
void down_members_emit(struct henge_node *node);
/* The hook that logs each change of the list of owners. */
void down_members_on_listed(void *context, const struct listing_change *change);
/* Warns if ring.forget_dead_ms is set, but does not apply to this node. */
void down_members_check_forgetting(const struct henge_node *node,
                                   const struct henge_config *config);

enum henge_status down_members_restore(struct henge_node *node,
                                       const struct henge_down_member *saved, uint64_t now_ns);
/* Returns whether ring.forget_dead_ms is off, but would apply to this node. */
bool down_members_could_be_forgotten(const struct henge_node *node);
/* Returns whether restored members are still in their grace period. */
bool down_members_are_awaited(const struct henge_node *node);
/* Starts the time that the restored members have to show up before they count as dead. */
void down_members_await(struct henge_node *node, uint64_t now_ns);

/* Iterates from the oldest entry. Start with *index = 0. Returns NULL at the end. */
const struct missing_member *down_members_next(const struct henge_node *node, uint32_t *index);
/* Returns whether the member still counts, toward the majority and for its zone. */
bool down_member_counts(const struct henge_node *node, const struct missing_member *member);
/* Returns whether the warning about it had ended at the last scan. */
bool down_member_is_expired(const struct henge_node *node, const struct missing_member *member);

#endif
