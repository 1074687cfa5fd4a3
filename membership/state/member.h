/* membership/state/member.h - this node's view of one member, and the report of a change to it.
 *
 * A member is modified only through merge.h. Nodes with the same view share one struct member
 * (member_interning.h), so a pointer to it is valid only until the next merge. The exception is the
 * pointer to a node's own member, which stays valid and reflects its changes. */
#ifndef MEMBERSHIP_STATE_MEMBER_H
#define MEMBERSHIP_STATE_MEMBER_H

#include "henge/events.h"
#include "henge/members.h"
#include "membership/state/record.h"
#include <stdint.h>

/* One incarnation of a member, and its status. liveness_compare (precedence.h) defines the
 * order. */
struct liveness {
    uint64_t generation;
    uint32_t version;
    uint8_t status; /* enum henge_member_status */
    /* Only with DEAD: a majority has taken it out of the ring (owner_removals.h). */
    bool is_removed;
};

/* One member. `record` is NULL in an unused slot. */
struct member {
    struct record *record;
    uint32_t version;
    uint8_t status; /* enum henge_member_status */
    bool is_removed;
};

/* The slot must be in use. */
static inline uint64_t member_generation(const struct member *member) {
    return member->record->held_generation;
}

static inline struct liveness member_liveness(const struct member *member) {
    return (struct liveness){member_generation(member), member->version, member->status,
                             member->is_removed};
}

/* The source of a change. */
enum change_origin {
    CHANGE_SELF = 0, /* this node itself, or its operator */
    CHANGE_DETECTED, /* a suspicion or death detected by this node */
    CHANGE_DIRECT,   /* direct contact with the member */
    CHANGE_REPORTED  /* reported by another node */
};

struct member_change {
    uint32_t slot;
    /* For a SUSPECT, or a DEAD that follows one: the first reporter, and the number of reporters.
     * For an eviction: the member on which the operator issued the command. NO_SLOT (UINT32_MAX) if
     * there is none or it is unknown. */
    uint32_t by;
    uint8_t reporters_count;
    bool is_new; /* the slot was unused, so the before_* fields are meaningless */
    /* The member is being removed from the table, after being DEAD or LEFT for dead_shown_ns. */
    bool is_forgotten;
    bool payload_changed; /* a new record with the same name */
    bool generation_changed;
    bool is_redated; /* a DEAD member's time of death was corrected; nothing else changed */
    bool is_evicted; /* LEFT because an operator evicted it */
    bool was_removed, is_removed; /* as in struct liveness */
    uint8_t before_status;
    uint8_t status;
    uint8_t origin; /* enum change_origin */
    uint32_t before_version;
    uint64_t before_generation;
    uint32_t before_payload_version;
    /* The replaced record, valid during this call, or NULL if it was not replaced. */
    struct record *before_record;
};

/* Why the member of a change to DEAD is considered dead. */
static inline enum henge_event_cause
member_change_failure_cause(const struct member_change *change) {
    if (change->reporters_count > 0) {
        return HENGE_CAUSE_SILENT;
    }
    return change->origin == CHANGE_DIRECT ? HENGE_CAUSE_DISPLACED : HENGE_CAUSE_REPORTED;
}

#endif
