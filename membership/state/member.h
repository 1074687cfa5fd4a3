/* membership/state/member.h - what this node believes about one member, and the report of a change.
 *
 * A member changes only through merge.h. All other code only reads it. */
#ifndef MEMBERSHIP_STATE_MEMBER_H
#define MEMBERSHIP_STATE_MEMBER_H

#include "henge/members.h"
#include "membership/state/record.h"
#include <stdbool.h>
#include <stdint.h>

/* One incarnation of a member, and its status. liveness_compare (belief.h) defines the order. */
struct liveness {
    uint64_t generation;
    uint32_t version;
    uint8_t status; /* enum henge_member_status */
};

/* One member. `record` is NULL in an unused slot. */
struct member {
    struct record *record;
    uint32_t version;
    uint32_t status_since; /* in ticks: member_status_since_ns */
    /* The next four fields belong to table.h. */
    uint16_t link;          /* free slot: the next free one */
    uint16_t live_position; /* its index in table.live */
    __extension__ uint8_t slot_use : 2;
    bool is_changed : 1; /* since table_changes_clear */
    uint8_t status;      /* enum henge_member_status */
};

/* Ticks of 17 ms. They wrap round after 2.3 years without a change; the change then seems
 * recent. */
enum { MEMBER_TICK_BITS = 24 };

static inline uint32_t member_tick(uint64_t now_ns) {
    return (uint32_t)(now_ns >> MEMBER_TICK_BITS);
}

/* When the status last changed, rounded down by up to one tick. */
static inline uint64_t member_status_since_ns(const struct member *member, uint64_t now_ns) {
    uint64_t ticks = member_tick(now_ns) - member->status_since;
    return (now_ns >> MEMBER_TICK_BITS << MEMBER_TICK_BITS) - (ticks << MEMBER_TICK_BITS);
}

/* The slot must be in use. */
static inline uint64_t member_generation(const struct member *member) {
    return member->record->held_generation;
}

static inline struct liveness member_liveness(const struct member *member) {
    return (struct liveness){member_generation(member), member->version, member->status};
}

/* The source of a change. */
enum change_origin {
    CHANGE_SELF = 0, /* this node itself, or its operator */
    CHANGE_VERDICT,  /* this node's own judgement of another: accusation or death */
    CHANGE_DIRECT,   /* contact with the member itself */
    CHANGE_REPORTED  /* reported by another node */
};

struct member_change {
    uint32_t slot;
    /* The member that suspected this one first, and the number of accusers (SUSPECT, and DEAD after
     * it). For an eviction: the member on which the operator gave the order. NO_SLOT (UINT32_MAX):
     * none, or not known. */
    uint32_t by;
    uint8_t accusers_count;
    bool is_new; /* the slot was not in use, and the before_* fields mean nothing */
    /* The member is removed from the table, after it was DEAD or LEFT for dead_shown_ns. */
    bool is_forgotten;
    bool payload_changed; /* another record, same name */
    bool generation_changed;
    bool is_evicted; /* LEFT by an operator's verdict */
    uint8_t before_status;
    uint8_t status;
    uint8_t origin; /* enum change_origin */
    uint32_t before_version;
    uint64_t before_generation;
    uint32_t before_payload_version;
    /* The replaced record, valid during this call; NULL: it was not replaced. */
    struct record *before_record;
};

#endif
