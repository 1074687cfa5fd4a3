/* core/health/down_members.h - the members that were declared dead and have neither returned nor
 * been evicted.
 *
 * The membership table forgets a dead member after dead_shown_s and its tombstone expires later;
 * this list outlives both. It never holds a member that is alive in the table, and holds at most
 * members_max entries. A member that was alive before this node restarted is first "awaited": peers
 * are asked about it, but it is down only once a grace period has passed.
 * Gossip thread only, except for `count`. */
#ifndef CORE_HEALTH_DOWN_MEMBERS_H
#define CORE_HEALTH_DOWN_MEMBERS_H

#include "core/diagnostics/condition_state.h"
#include "henge/conditions.h"
#include "membership/departures.h"

struct down_member {
    struct dead_member_id id;
    uint64_t since_ms;
    uint64_t noted_ns; /* when this process learned of the death; 0 if the entry was restored */
    struct henge_address address;
    uint8_t cause; /* enum henge_event_cause */
    bool is_awaited;
    bool is_owner;      /* by member_is_owner, until it is replaced (replacements.h) */
    bool has_successor; /* with is_owner: it is replaced once its removal delay has passed */
    bool is_expired;    /* it no longer raises a warning */
    char texts[];       /* name and zone, each with its NUL */
};

/* Returns whether the member is an owner in a gossip ring. That includes one that is temporarily
 * without its keys, because it is joining or unhealthy. */
bool member_is_owner(const struct record *record);

void down_members_init(struct henge_node *node);
void down_members_deinit(struct henge_node *node);

/* Call this for every change of the membership table. */
void down_members_note(struct henge_node *node, const struct member_change *change);
/* Removes members that are now known to have left or been evicted, and emits HENGE_MEMBER_REMOVED
 * for each. O(down members) if the membership has accepted an update since the last call. */
void down_members_prune(struct henge_node *node);
/* Once the grace period is over, counts the members that are still awaited as down. */
void down_members_end_grace(struct henge_node *node, uint64_t now_ns);
/* Periodically asks a peer about departures that this node may have missed. */
void down_members_query(struct henge_node *node, uint64_t now_ns, struct outbox *outbox);
/* Evicts a member that the table no longer lists. Returns the same results as henge_node_evict. */
enum henge_status down_members_evict(struct henge_node *node, const char *name, uint64_t now_ns);
enum henge_status down_members_restore(struct henge_node *node,
                                       const struct henge_down_member *member, uint64_t now_ns);

/* Includes awaited members. */
bool down_members_has(const struct down_members *down, uint64_t name_hash);
/* Returns whether the node's kind of ring counts the member as an owner. */
bool down_member_owns_keys(const struct henge_node *node, const struct down_member *member);
/* Sets has_successor for up to `count` more owners that were noted by `until_ns`, oldest first, and
 * returns their number. */
uint32_t down_members_pair(struct henge_node *node, uint32_t count, uint64_t until_ns);
/* Clears is_owner for the members with a successor that died by `until_ms`, and returns their
 * number. */
uint32_t down_members_write_off(struct henge_node *node, uint64_t until_ms);
/* Sets is_expired for exactly the members that own no keys and died before `before_ms`. */
void down_members_expire(struct henge_node *node, uint64_t before_ms);

/* Iterates from the oldest entry, skipping awaited members. Start with *index = 0. Returns NULL at
 * the end. */
const struct down_member *down_members_next(const struct down_members *down, uint32_t *index);
const char *down_member_zone(const struct down_member *member);

#endif
