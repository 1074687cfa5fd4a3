/* services/transfers/disk.h - the state that has_quorum_writes adds to a store. It belongs to the
 * thread of the store. docs/quorums.md has the rules and their assumptions.
 *
 * A name says nothing about data, so each store identifies its *disk*: a number that exceeds those
 * of the name's earlier disks. Every store is a *witness* of the other members' disks. It remembers
 * which ranges each has lost or gained without seeing that itself, and whether the disk still
 * counts. A store that has restarted or been absent asks the witnesses before it uses its data:
 *
 *                 +--> CLAIMING --> TRUSTED     its claim to be complete is confirmed, or given up
 *     CHECKING ---+--> DISCARDING --> TRUSTED   it was retired: it deletes, and gets a new identity
 *                 +--> REFUSED                  it was evicted, superseded or forgotten
 *
 * A new or restored disk is checked too, once it has met a store. If an empty one replaces a
 * holder, it is DISCARDING until it has all of its ranges (takeover.c).
 *
 * A disk that has gone back in time (disk_counter.c) is refused as superseded, even after its
 * check.
 *
 * The rules apply to *covered* disks only, which hold no acknowledged write that a majority of the
 * owners has not had. A disk is uncovered if it had data before the option, or has met a store
 * without it, until it has handed off everything once more. A *restored* disk is covered, but is
 * not retired until it has done the same. */
#ifndef SERVICES_TRANSFERS_DISK_H
#define SERVICES_TRANSFERS_DISK_H

#include "membership/state/store_marker.h"
#include "services/transfers/ranges.h"
#include "services/transfers/schedule.h"

/* What has become of a disk. It only advances, and is part of the wire and file formats. */
enum disk_fate {
    FATE_HOLDER = 0,
    FATE_RETIRING, /* this store has confirmed its refill, so another may have retired it */
    FATE_EVICTED,  /* before the refill */
    FATE_RETIRED   /* its ranges have been refilled from a quorum */
};

/* What a witness says about a disk. Part of the wire format. */
enum finding {
    FINDING_NONE = 0, /* it has not answered */
    FINDING_EMPTY,    /* it does not know the disk, but has no complete copy of anything either */
    FINDING_UNKNOWN,
    FINDING_KNOWN,        /* it cannot say what the disk has owned */
    FINDING_OWNER,        /* of all its ranges throughout, but certainly not of those listed */
    FINDING_OWNER_UNSURE, /* the same, but it may have caught up with those by itself */
    FINDING_ROLLED_BACK,  /* the disk has forgotten one of its runs */
    FINDING_RETIRING,
    FINDING_SUPERSEDED,
    FINDING_EVICTED,
    FINDING_RETIRED
};

/* Another member's disk. Only witness.c writes it. */
struct peer_disk {
    /* What this store has witnessed. These fields are saved. */
    uint64_t id;         /* 0: unknown */
    uint64_t generation; /* in which it was last seen TRUSTED; 0: `lapsed` is a guess */
    uint8_t checks;      /* of the marker at that time */
    uint64_t counter;    /* the highest that it has reported: disk_counter.c */
    uint64_t retired;    /* its predecessor, if its refill has retired that; otherwise 0 */
    enum disk_fate fate;
    bool is_uncovered;    /* known to be, which includes any store without the option */
    bool is_restored;     /* see struct own_disk */
    struct ranges lapsed; /* it may not know that it has not owned these throughout */
    bool missed_lapses;   /* it was down for some of them, while this store had a majority */
    bool is_removed; /* the node's list of owners has accounted for its absence from the ring */

    uint64_t watching_ns; /* since when it has certainly seen the rings for itself */
    bool saw_lapses;      /* it has not been declared dead since the first of them */
    bool is_updated;      /* its record has changed since it last lost a range */
};

/* A witness's answer to this store's check. Only admission.c writes it. */
struct testimony {
    enum finding finding;
    uint64_t heard_from;  /* the first hash that the answer does not cover yet */
    struct ranges doubts; /* the parts of the claim for which it does not vouch */
};

/* This store's disk. Only the transitions below write it, and each schedules the work that it
 * causes. */
struct own_disk {
    struct memory *memory;
    struct schedule *schedule;

    /* These fields are saved. */
    uint64_t id; /* 0: the store does not have the option */
    enum standing standing;
    uint64_t trusted_generation; /* the last one in which it was TRUSTED */
    bool is_covered;
    bool is_restored;   /* it may have writes that no owner has, so it must not be retired */
    bool is_new;        /* it has no old keys, and it may be that no witness knows it yet */
    bool is_newcomer;   /* it has yet to take over its name, even without the option: takeover.c */
    bool was_owner;     /* or may have been, so it may have more than copies of others' keys */
    bool is_superseded; /* REFUSED: another disk, or a later state of this one, has its name */
    /* A holder has been evicted or given up, and the owners may not all have refilled since. So an
     * acknowledged write may be on fewer disks than a quorum. */
    bool knows_loss;
    struct ranges claim; /* complete before the restart or absence, and not confirmed since */

    uint8_t checks;   /* completed by this process; wraps around */
    bool is_covering; /* it has added the debts that hand off everything */
    bool must_delete; /* DISCARDING: the application has yet to take the DELETE */
};

/* What is known at the start of a store with the option. */
struct disk_start {
    uint64_t generation;                   /* of this member */
    bool is_empty, is_restored;            /* as the application has declared */
    bool has_state;                        /* the state file could be read */
    bool has_same_replicas, has_all_rings; /* see struct previous_run */
};

/* Returns the disk of a store without the option, which is always TRUSTED. */
struct own_disk disk_of(struct memory *memory, struct schedule *schedule);
void disk_deinit(struct own_disk *disk);
/* Adopts the saved fields, and takes ownership of the claim. */
void disk_restore(struct own_disk *disk, const struct own_disk *saved);
/* Decides where the disk stands at the start. Returns whether it keeps its identity. */
bool disk_resume(struct own_disk *disk, const struct disk_start *start);

/* Without the option: it starts on a directory that has never been used. */
void disk_start_unfilled(struct own_disk *disk);

/* The member has been absent. Returns whether that begins a check, with a claim to the complete
 * ranges that it owns in the current ring. */
bool disk_doubt(struct own_disk *disk, const struct ranges *complete, const struct ranges *owned);
void disk_admit(struct own_disk *disk);
void disk_trust(struct own_disk *disk, uint64_t generation);
/* Trusts it under a new identity, to which nothing that the witnesses know applies. That is at
 * least the given one. */
void disk_renew(struct own_disk *disk, uint64_t identity, uint64_t generation);
/* A newcomer is to refill its ranges, or a retired disk to replace its own successor. Its
 * identity becomes at least the given one. */
void disk_begin_refill(struct own_disk *disk, uint64_t identity);
/* Trusts a newcomer, under at least the given identity. */
void disk_take_over(struct own_disk *disk, uint64_t identity, uint64_t generation);
/* The member has moved to another store, to which its data is as new as a restored snapshot. */
void disk_change_store(struct own_disk *disk, uint64_t generation);
void disk_begin_discarding(struct own_disk *disk);
void disk_deletion_issued(struct own_disk *disk);
void disk_refuse(struct own_disk *disk, bool is_superseded);

void disk_drop_claim(struct own_disk *disk);
/* Keeps the part that is owned, or nothing if memory runs out. */
void disk_narrow_claim(struct own_disk *disk, const struct ranges *owned);
/* These two return false when out of memory. */
bool disk_deny_claim(struct own_disk *disk, struct range range);
bool disk_lose_ranges(struct own_disk *disk, const struct ranges *lost);

void disk_uncover(struct own_disk *disk);
void disk_begin_covering(struct own_disk *disk);
/* It has handed off everything since disk_begin_covering. */
void disk_cover(struct own_disk *disk);

void disk_note_generation(struct own_disk *disk, uint64_t generation);
void disk_note_ownership(struct own_disk *disk);
void disk_note_arrival(struct own_disk *disk);
void disk_note_loss(struct own_disk *disk);
void disk_forget_loss(struct own_disk *disk);

void disk_verify(const struct own_disk *disk);

/* Returns whether the store may serve as a source. Without has_quorum_writes, it always may. */
static inline bool disk_is_admitted(const struct own_disk *disk) {
    return disk->standing >= STANDING_CLAIMING;
}

/* Returns whether the store may neither use its data nor fetch any. */
static inline bool disk_is_in_doubt(const struct own_disk *disk) {
    return disk->standing < STANDING_DISCARDING;
}

static inline bool disk_is_refilling(const struct own_disk *disk) {
    return disk->is_newcomer && disk->standing == STANDING_DISCARDING;
}

static inline bool disk_is_unfilled(const struct own_disk *disk) {
    return disk->is_newcomer && disk->id == 0;
}

static inline bool disk_is_being_checked(const struct own_disk *disk) {
    return disk->standing == STANDING_CHECKING || disk->standing == STANDING_CLAIMING;
}

/* A superseded disk does not leave, because its name is in use. */
static inline bool disk_is_withdrawing(const struct own_disk *disk) {
    return disk->standing == STANDING_REFUSED && !disk->is_superseded;
}

#endif
