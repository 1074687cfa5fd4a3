/* core/managed/record/topology_member.h - a member's entry in the roster, and the states that it
 * can be in.
 *
 * A member has three states, each with one transition function:
 *
 *     status  whether it serves requests
 *     disk    whether it has the writes that it has acknowledged
 *     role    which rings it is in
 *
 * The coordinator decides when a transition happens. Everything else only reads the states.
 * docs/replication/topology.md has diagrams. Any thread. */
#ifndef CORE_MANAGED_RECORD_TOPOLOGY_MEMBER_H
#define CORE_MANAGED_RECORD_TOPOLOGY_MEMBER_H

#include "ring/ring.h"

/* The values of enum henge_roster_status. */
enum topology_status {
    TOPOLOGY_UP = 0,      /* it has every write of its ranges, and can be a primary */
    TOPOLOGY_CATCHING_UP, /* it is fetching what it missed, and is a primary only as a last resort */
    TOPOLOGY_DOWN         /* it has failed or was set aside, and is never a primary */
};

/* A member whose disk is MISSING, WIPED or LOST_EMPTY is "empty": it runs on a new disk, cannot
 * vote or be a source, and is never UP. Fetches do not wait for one that is LOST or LOST_EMPTY. */
enum topology_disk_state {
    /* The recorded disk has every write that the member has acknowledged. */
    TOPOLOGY_DISK_INTACT = 0,
    /* The disk with its data may only be unmounted. The member has not voted since, so that disk
     * is still complete if it returns. former_disk_id names it. */
    TOPOLOGY_DISK_MISSING,
    /* It restarted without a data_dir, so there is no disk that could return. */
    TOPOLOGY_DISK_WIPED,
    /* The recorded disk was declared lost. That is revoked if the member returns with it. */
    TOPOLOGY_DISK_LOST,
    /* Its data was declared lost, and it has a new disk. */
    TOPOLOGY_DISK_LOST_EMPTY
};

/* In the last three roles the member is "excluded": an operator has removed it, so the weight that
 * it asks for is ignored. */
enum topology_role {
    TOPOLOGY_ROLE_STANDBY = 0, /* in neither ring; it joins when it asks for a weight */
    TOPOLOGY_ROLE_JOINING,     /* only in the next ring */
    TOPOLOGY_ROLE_OWNER,       /* in both rings, possibly with different weights */
    TOPOLOGY_ROLE_LEAVING,     /* only in the current ring: it asked to drain, or stayed down */
    TOPOLOGY_ROLE_CONDEMNED,   /* declared lost, but still in the next ring */
    TOPOLOGY_ROLE_EVICTING,    /* only in the current ring */
    TOPOLOGY_ROLE_REMOVED      /* in neither ring, until an operator adds it again */
};

/* Why a change that runs in steps is not finished with a member. */
enum topology_transit {
    TRANSIT_NONE = 0,
    TRANSIT_JOINING,  /* it is in the current ring too once a step has given it partitions */
    TRANSIT_RESIZING, /* its weight changes, or it gets back what an undone change has taken */
    TRANSIT_LEAVING   /* it stays in each step's next ring, although its next_weight is 0 */
};

struct topology_member {
    const char *name, *zone, *region, *role; /* `role` is the application's label */
    const char *token_name; /* from which its tokens are derived; usually its name */
    const uint8_t *choices;
    uint8_t choices_bytes;
    uint16_t vnodes;
    uint16_t table_id; /* its ID in the tables; unique if is_partitioned */

    /* These determine member_role. */
    uint16_t weight, next_weight; /* now, and after the change in progress; 0: not in the ring */
    uint8_t transit;              /* enum topology_transit */
    bool is_withdrawn;            /* it is TRANSIT_LEAVING, and its join has never ended */
    bool is_excluded;
    uint16_t asked_weight; /* its last request that was granted or overruled */

    uint8_t status;        /* enum topology_status */
    uint8_t disk;          /* enum topology_disk_state */
    uint64_t up_epoch;     /* when its status last changed to or from UP, or it was declared lost */
    uint64_t status_epoch; /* when its status, disk or run last changed */
    uint64_t missed_since; /* unless it is UP: the first epoch whose writes it may lack */

    uint64_t disk_id, run;
    uint64_t former_disk_id, former_run; /* of a MISSING disk; otherwise 0 */
    uint64_t disk_epoch;                 /* when disk_id was recorded */
    uint64_t synced_epoch;               /* an epoch that it has reported as synced, or 0 */
    /* What a coordinator of 0.2.0 wrote in place of synced_epoch. Only the encoder reads it. */
    uint64_t legacy_timestamp;
};

/* --- Status --- */

/* Sets the status in `epoch`. Setting the same one again also renews the fencing tokens that depend
 * on it. `missed_since` is used only if the member has been UP until now. */
void member_change_status(struct topology_member *member, enum topology_status status,
                          uint64_t epoch, uint64_t missed_since);

/* --- Disk --- */

enum disk_event {
    DISK_REPLACED,     /* the member has started on an unknown disk, which is not recorded yet */
    DISK_HAS_DATA,     /* it was refilled, has returned with its data, or holds the last copy */
    DISK_DECLARED_LOST /* by an operator or, if no copy can exist, by a coordinator */
};

void member_change_disk(struct topology_member *member, enum disk_event event);

static inline bool member_is_empty(const struct topology_member *member) {
    return member->disk != TOPOLOGY_DISK_INTACT && member->disk != TOPOLOGY_DISK_LOST;
}

static inline bool member_is_lost(const struct topology_member *member) {
    return member->disk == TOPOLOGY_DISK_LOST || member->disk == TOPOLOGY_DISK_LOST_EMPTY;
}

/* These bits are all set in the disk ID of a member without a data_dir, and in no other. Such a
 * "disk" disappears with its process, so it cannot return. */
#define VOLATILE_DISK_BITS (UINT64_C(0xffff) << 48)

static inline bool disk_is_volatile(uint64_t disk_id) {
    return (disk_id & VOLATILE_DISK_BITS) == VOLATILE_DISK_BITS;
}

/* A disk that is found to be rolled back gets a new ID, but keeps these bits of the old one. That
 * distinguishes it from an empty disk, even after a restart. */
#define DISK_ORIGIN_MASK (UINT64_C(0xffffffff) << 32)

/* What a disk is to a member's entry. */
enum disk_match {
    DISK_IS_UNKNOWN = 0,
    DISK_IS_RECORDED,
    DISK_IS_FORMER,     /* the one that is MISSING */
    DISK_IS_ROLLED_BACK /* an outdated copy of the recorded one, which counts as empty */
};

/* `member` may be NULL, and `disk_id` 0. */
enum disk_match member_match_disk(const struct topology_member *member, uint64_t disk_id);

/* --- Role --- */

enum role_event {
    ROLE_ADMIT,       /* it gets `weight` in the next ring, and is no longer excluded */
    ROLE_REWEIGHT,    /* it gets `weight` in the next ring; with 0, it leaves */
    ROLE_EVICT,       /* an operator has removed it from the next ring */
    ROLE_CONDEMN,     /* it was declared lost while it was down */
    ROLE_PARDON,      /* it has returned, which undoes ROLE_CONDEMN unless it is already leaving */
    ROLE_BEGIN_STEPS, /* a step is published toward its next weight, if that differs */
    ROLE_SWITCH_STEP, /* a step has given it partitions */
    ROLE_SWITCH       /* its change has ended, so its next weight becomes the current one */
};

/* Only the first two events use `weight`. */
void member_change_role(struct topology_member *member, enum role_event event, uint16_t weight);

static inline enum topology_role member_role(const struct topology_member *member) {
    if (member->is_excluded) {
        return member->next_weight != 0 ? TOPOLOGY_ROLE_CONDEMNED
               : member->weight != 0    ? TOPOLOGY_ROLE_EVICTING
                                        : TOPOLOGY_ROLE_REMOVED;
    }
    if (member->weight == 0) {
        return member->next_weight != 0 ? TOPOLOGY_ROLE_JOINING : TOPOLOGY_ROLE_STANDBY;
    }
    return member->next_weight != 0 ? TOPOLOGY_ROLE_OWNER : TOPOLOGY_ROLE_LEAVING;
}

static inline bool member_is_excluded(const struct topology_member *member) {
    return member_role(member) >= TOPOLOGY_ROLE_CONDEMNED;
}

/* Roster entries that are in neither ring only describe former members. */
static inline bool member_is_in_a_ring(const struct topology_member *member) {
    return member->weight != 0 || member->next_weight != 0;
}

/* Returns whether the member, which may be NULL, is expected to serve keys again if it is down. */
static inline bool member_may_return(const struct topology_member *member) {
    return member != NULL && member_is_in_a_ring(member) && !member_is_lost(member);
}

static inline bool member_is_changing(const struct topology_member *member) {
    return member->weight != member->next_weight || member->transit != TRANSIT_NONE;
}

/* Also true after a step has put the joiner in the current ring. */
static inline bool member_is_joining(const struct topology_member *member) {
    return (member->weight == 0 && member->next_weight != 0) || member->transit == TRANSIT_JOINING;
}

/* Returns its weight in one of the two rings that serve requests. */
static inline uint16_t topology_member_weight(const struct topology_member *member,
                                              enum henge_ring_which which) {
    return which == HENGE_RING_CURRENT || member->transit == TRANSIT_LEAVING ? member->weight
                                                                             : member->next_weight;
}

#endif
