/* services/transfers/disk.h - the state that has_quorum_writes adds to a store. It belongs to the
 * thread of the store. docs/quorums.md has the rules and their assumptions.
 *
 * A name says nothing about data, so each store identifies its *disk*: the generation in which the
 * data set began. Every store is a *witness* of the other members' disks. It remembers which ranges
 * each has lost or gained without seeing that itself, and whether the disk still counts. A store
 * that has restarted or been absent asks the witnesses before it uses its data:
 *
 *                 +--> CLAIMING --> TRUSTED     its claim to be complete is confirmed, or given up
 *     CHECKING ---+--> DISCARDING --> TRUSTED   it was retired: it deletes, and gets a new identity
 *                 +--> REFUSED                  it was evicted, superseded or forgotten
 *
 * The rules apply to *covered* disks only, which hold no acknowledged write that a majority of the
 * owners has not had. A disk is uncovered if it had data before the option, or has met a store
 * without it, until it has handed off everything once more. A *restored* disk is covered, but is
 * not retired until it has done the same. */
#ifndef SERVICES_TRANSFERS_DISK_H
#define SERVICES_TRANSFERS_DISK_H

#include "core/node/stores/store_marker.h"
#include "services/transfers/ranges.h"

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

struct peer_disk {
    /* What this store has witnessed. These fields are saved. */
    uint64_t id;         /* 0: unknown */
    uint64_t generation; /* in which it was last seen TRUSTED; 0: `lapsed` is a guess */
    uint8_t checks;      /* of the marker at that time */
    enum disk_fate fate;
    bool is_uncovered;    /* known to be, which includes any store without the option */
    bool is_restored;     /* see struct own_disk */
    struct ranges lapsed; /* it may not know that it has not owned these throughout */
    bool missed_lapses;   /* it was down for some of them, while this store had a majority */
    bool is_removed; /* the node's list of owners has accounted for its absence from the ring */

    uint64_t watching_ns;     /* since when it has certainly seen the rings for itself */
    bool saw_lapses;          /* it has not been declared dead since the first of them */
    bool is_updated;          /* its record has changed since it last lost a range */
    enum finding finding;     /* its answer to this store's check */
    uint64_t heard_from;      /* the first hash that this answer does not cover yet */
    struct ranges doubts;     /* the parts of the claim for which that answer does not vouch */
    uint64_t confirmed_round; /* the last retirement that it has confirmed */
};

struct own_disk {
    /* These fields are saved. */
    uint64_t id; /* 0: the store does not have the option */
    enum standing standing;
    uint64_t trusted_generation; /* the last one in which it was TRUSTED */
    bool is_covered;
    bool is_restored;    /* it may have writes that no owner has, so it must not be retired */
    bool is_new;         /* it has no old keys, and it may be that no witness knows it yet */
    bool was_owner;      /* or may have been, so it may have more than copies of others' keys */
    bool is_superseded;  /* REFUSED: its name belongs to another disk */
    struct ranges claim; /* complete before the restart or absence, and not confirmed since */

    uint8_t checks;      /* completed by this process; wraps around */
    uint8_t moves;       /* changes of its current ranges; wraps around */
    bool was_absent;     /* set by a scan, and handled later in the same poll */
    bool is_covering;    /* it has added the debts that hand off everything */
    bool must_delete;    /* DISCARDING: the application has yet to take the DELETE */
    enum finding ruling; /* the gravest finding of this check */
    uint64_t round;      /* of the check; 0: begin another */
    uint64_t round_ns, ask_ns;
    uint64_t left_ns;     /* REFUSED: when the node began to leave; 0: it has not */
    uint64_t majority_ns; /* since when the store has had a majority in this round */
};

/* The attempt to retire one disk. */
struct retirement {
    uint64_t member, disk;
    uint64_t rings;    /* the fingerprint under which the owners confirm it */
    uint64_t round;    /* 0: there is no attempt */
    uint64_t ready_ns; /* since when one could have begun */
    uint64_t ask_ns;
};

#endif
