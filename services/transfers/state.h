/* services/transfers/state.h - struct henge_transfers and its parts. The comment on each part names
 * the only file that writes it. transfers_internal.h has the overview. */
#ifndef SERVICES_TRANSFERS_STATE_H
#define SERVICES_TRANSFERS_STATE_H

#include "base/parent_only.h"
#include "core/service/service.h"
#include "services/transfers/holdings.h"
#include "services/transfers/last_scan.h"
#include "services/transfers/peer_table.h"
#include "services/transfers/release.h"
#include "services/transfers/state_log.h"
#include "henge/reader.h"
#include "henge/transfers.h"
#include <stdatomic.h>

enum { CANDIDATES_MAX = 16, INQUIRIES_MAX = 64 };

/* A member that is asked about a range, and its answer. */
struct candidate {
    uint64_t id;
    uint64_t serial;   /* ANSWER_OWED: of the offer */
    uint32_t lifetime; /* of the peer, when it was asked */
    uint8_t flags;     /* ANSWER_* */
    enum { CANDIDATE_UNASKED = 0, CANDIDATE_ASKED, CANDIDATE_ANSWERED } state;
};

/* A range to fetch, and where from. */
struct plan {
    struct range range;
    bool is_handoff; /* its arrival does not make the range complete, as that of a fill does */
    bool is_direct;  /* the first candidate is the only source */
    bool needs_all;  /* no source is complete, so all holders must be read */
    bool has_quorum; /* this disk is covered, and enough current owners are complete */
    bool has_enough_copies; /* enough sources are complete, or claim to be */
    bool is_degraded;       /* some holders are down, and fewer than two sources are complete */
    uint32_t candidates_count;
    struct candidate candidates[CANDIDATES_MAX];
};

struct inquiry {
    struct plan plan;
    enum { INQUIRY_UNUSED = 0, INQUIRY_OPEN, INQUIRY_READY } state;
    bool is_widened; /* to the successors of the owners, and to stores outside the ring */
    uint64_t round;  /* older answers are ignored */
    uint64_t ask_ns; /* when to repeat the question */
};

/* A plan that has been handed to the application. */
struct fetch {
    struct plan plan;
    uint64_t id;       /* 0: unused */
    bool is_cancelled; /* the application has not been notified yet */
    /* What the application may have done, given the sources that it has been shown. */
    bool had_choice;   /* it may have skipped a source */
    bool was_degraded; /* it may have read fewer than two complete sources, and not all */
    bool is_void;      /* it may have read nothing that counts */
};

/* debts.c */
struct debts {
    struct ranges uncontested; /* complete, and owed to at most one member */
    bool is_sweeping;          /* debts for unknown content are being added */
    uint64_t sweep_ns;         /* when the next batch of them is due */
    bool serves_all;           /* an owner has fetched a range that this member does not own */
};

/* successors.c */
struct successors {
    uint64_t reviews;         /* counts them */
    uint64_t round, round_ns; /* 0: nothing has been asked */
    uint64_t ask_ns;
    /* The result of the last review. The flags are false for a member of the next ring. */
    struct ranges released; /* surplus that may be deleted */
    bool has_receipts;      /* for everything that is stored */
    bool has_handed_off;    /* and the answers too */
};

/* roster.c */
struct roster {
    uint64_t scans; /* counts the full ones */
    uint32_t absences;
    bool has_read_markers;     /* if not, the next scan reads those of every member */
    bool is_ring_pending;      /* see henge_view_is_ring_pending */
    bool lacks_member;         /* a member with a weight is not in the rings yet */
    bool has_tentative_tokens; /* this member is in them, but has yet to choose its tokens */
    bool is_pending;           /* either of those */
    bool has_outsiders;        /* a store is up on a member that is not in the current ring */
    bool is_departing;         /* it is DRAINING, and outside the next ring */
    bool reaches_holders;      /* most of the peers that own or hold a range are ALIVE */
    _Atomic bool sees_majority;
    uint64_t foreign_origin;  /* of a member of another store that is up (origin.h), or 0 */
    uint32_t holders_missing; /* those that are down, and in neither ring */
};

/* creation.c */
struct creation {
    uint64_t origin; /* origin.h */
    uint64_t cause;  /* a hash of that of data_not_initialized; 0: it does not hold */
    bool is_established, is_restored;
    bool has_created;  /* this process has initialized the store */
    bool is_outranked; /* it is established, but shares its ring with a store that prevails */
    bool is_blank;     /* the disk began empty, and cannot have accepted a write since */
    bool has_gap;      /* it has skipped rings while blank, and a reader may still use one */
    bool must_answer;
    enum henge_status answer; /* to henge_node_initialize_transfers */
};

/* standby.c */
struct standby {
    bool is_on;            /* the last poll ignored its input */
    uint32_t rings_number; /* of the newest pair that the link has offered */
    uint64_t rings_ns;     /* when the rings were last found to be changing */
};

/* inquiries.c */
struct inquiries {
    struct inquiry all[INQUIRIES_MAX];
    struct ranges begun; /* complete, being filled, inquired about, or deferred until retry_ns */
    uint64_t plan_from;  /* all hashes below it are in `begun` */
    bool can_open;       /* the last call left unused inquiries */
    bool is_planned;     /* all hashes are in `begun` */
    uint64_t retry_ns, retry_wait_ns;
    uint64_t blocker; /* a holder that kept a range from being filled; 0: none */
};

/* fetches.c */
struct fetches {
    struct fetch *all; /* fetches_max of them */
    uint64_t last_id;
    uint64_t arrived_ns;  /* of the last arrival */
    uint32_t next_source; /* index of the peer whose offers are next */
};

/* admission.c: the check of this store's disk. */
struct disk_check {
    enum finding ruling; /* the gravest finding of this check */
    uint64_t round;      /* 0: begin another */
    uint64_t round_ns, ask_ns;
    uint64_t majority_ns; /* since when the store has had a majority in this round */
    uint64_t left_ns;     /* after a refusal: when the node began to leave; 0: it has not */
    uint64_t refused_by;  /* the origin of the other store that has refused the disk, or 0 */
    bool was_away;        /* this process has been absent, or has lacked a majority */
};

/* takeover.c */
struct takeover {
    uint64_t highest;      /* of the other disks that witnesses have on record under this name */
    uint64_t holder, gone; /* the highest of those that are said to be holders, and to be gone */
    bool is_given_up;      /* an operator has given that disk up */
    uint64_t give_up_ns;   /* when to pass on the operator's word about other members */
    struct ranges blocked; /* these cannot be filled until missing disks return or are given up */
    uint64_t blocked_ns;   /* since when there have been any */
};

/* Identifies a state of the engine's database. 0: there is no such number. */
struct data_mark {
    uint64_t id, version;
};

/* disk_counter.c */
struct disk_counter {
    uint64_t saved;         /* the disk has at least this value */
    uint64_t synced;        /* the same, once this process has made it durable; until then 0 */
    uint64_t outdated_disk; /* the identity under which a witness has seen a higher value, or 0 */
    struct data_mark mark;  /* with the version that is saved */
    _Atomic uint64_t committed; /* the highest that the engine has reported in this run */
    uint64_t sync_ns, report_ns;
    uint32_t reports; /* selects the next witness */
    bool has_unsaved_reports, has_failed;
};

/* forgetting.c */
struct forgetting {
    uint64_t lacked_ns;  /* when the node last lacked a majority, or was paused */
    bool lacks_majority; /* at the last poll */
    bool has_begun;
};

/* leftovers.c */
struct leftovers {
    struct ranges ranges;
    struct ranges lost;   /* those that this process has owned, and does not own now */
    struct ranges doomed; /* the application has yet to take their DELETE */
    bool has_overflowed;  /* out of memory, so the store must be emptied instead */
};

/* reunion.c */
struct reunion {
    uint64_t empty_generation; /* it has no keys from an earlier one; 0: it may have any */
    uint64_t emptied_ns;       /* with has_emptied: nor from before this time */
    /* The request for another store's marks. */
    uint64_t round; /* 0: there is none */
    uint64_t from, ask_ns;
    uint64_t informant; /* the member to ask; 0: any */
    bool is_inheriting; /* it is to copy the marks */
    bool is_checking;   /* it may have been forgotten itself */
    bool must_empty;    /* the application has yet to take the DELETE */
    bool has_emptied;
    bool is_suspended; /* its keys are not to be used, because they may be about to go */
};

/* database.c */
struct database {
    bool has_previous; /* NAME.store-ID.previous may exist */
};

/* directory.c */
struct directory {
    struct lock_file lock;
    bool is_foreign; /* it was refused, because it has another member's state */
};

/* retirement.c: the attempt to retire one disk. */
struct retirement {
    uint64_t member, disk;
    uint64_t rings;    /* the fingerprint under which the owners confirm it */
    uint64_t round;    /* 0: there is no attempt */
    uint64_t ready_ns; /* since when one could have begun */
    uint64_t ask_ns;
    uint32_t unnotified; /* the peers below this index have yet to hear that `member` is retired */
};

/* The peers of a ring, by slot (owners.c). A peer is not removed while it is in a ring. */
struct ring_peers {
    const struct henge_ring *ring;
    struct store_peer **by_slot; /* NULL for an unused slot */
    uint32_t slots;
};

/* ownership.c. The arrays are indexed by enum henge_ring_which. */
struct rings {
    const struct henge_ring *of[2]; /* lent by the link, or those of `start` */
    struct ring_peers peers[2];     /* of those */
    struct ring_peers incoming[2];  /* of their successors, during a change */
    /* The saved rings or an empty one, until there are newer ones. The next ring may be NULL. */
    struct henge_ring *start[2];
    uint32_t number;         /* of the last pair that the link has lent */
    uint64_t changed_ns;     /* when a range last changed owners */
    uint64_t fingerprint_ns; /* when the fingerprint of the next ring last changed */
};

/* tidiness.c */
struct tidiness {
    uint64_t tidy_ns; /* since when it is tidy; TIME_NEVER: it is not */
};

/* settled.c */
struct settling {
    struct ranges ranges; /* those that are settled */
    uint64_t until_ns;    /* when they have to be found again; 0: now */
    uint64_t calm_ns;     /* since when only owners pause ranges; TIME_NEVER: all are paused */
};

/* exchange.c */
struct exchange {
    uint64_t missing_ns; /* when to ask about missing members */
};

/* What a poll had seen when it found ranges to be complete. */
struct basis {
    uint64_t ring_version, next_fingerprint;
    uint32_t absences;
    bool needs_next_ring; /* other next owners would make some of them incomplete (ownership.c) */
};

/* complete.c */
struct published {
    struct basis basis; /* of the last poll */
    _Atomic(struct complete_set *) set;
    _Atomic(enum henge_transfers_state) state;
    /* What those two and sees_majority account for: the node's alarms, and the number of a view. */
    _Atomic uint32_t doubts, gaps;
    _Atomic uint64_t view;
    struct epoch_entry *retired;
    uint64_t at_ns;
};

/* state_file.c */
struct saving {
    bool has_failed;
    int tally;             /* ring_tally.h; -1: none */
    uint32_t rings_number; /* of the last pair that the file covers */
    bool may_roll_back;    /* an unsupported release may yet be started on the file */
    struct state_log log;
    uint64_t logged_rings; /* identifies the pair that is in the log */
};

/* report.c */
struct reports {
    enum henge_ring_state ring_state; /* to which state_ns applies */
    /* When each is logged next. */
    uint64_t state_ns, blocked_ns, surplus_ns, minority_ns, checking_ns, unsettled_ns;
    uint64_t names_ns, hidden_ns;
    uint64_t unserved_ns; /* since when handoffs of incomplete ranges have been due; 0: none is */
    /* What has been reported to the node. */
    char stalled_owners[HENGE_NAME_BYTES + 24];
    uint8_t percent;
    uint64_t blocker;
    /* Hashes of the causes of four conditions; 0: it does not hold. */
    uint64_t holders, stores, disks, replicas;
    bool has_refusal, has_discard, has_refill;
};

/* move_report.c: all zero while the member is ACTIVE. */
struct move_progress {
    uint64_t due_ns;
    double most_owed; /* the highest sum of the debts so far in this drain */
};

/* own_marker.c: what has been announced besides the marker itself. */
struct announced {
    uint64_t arrived;
    bool awaits_data; /* the node was asked to stay JOINING, or is configured to */
    bool has_tally;   /* the node has the descriptor of the ring tally */
    uint64_t at_ns;   /* when the marker last changed */
};

/* departure.c: what the node has been told. */
struct store_departure {
    bool has_let_go;
};

/* progress.c: the outcome of the last poll. */
struct progress {
    uint64_t polled_clock;  /* inquiries of later rounds have not been sent */
    uint64_t views_delayed; /* the node's counter */
    uint32_t doubts, gaps;  /* the alarms that it has acted on */
    bool was_idle;          /* it had nothing to do */
    bool has_backlog;       /* the node could not send all of its datagrams */
    bool must_retake;       /* it ran out of memory */
    bool may_fetch;
};

/* key_hash.c */
struct key_hash {
    bool is_own; /* has_own_hash */
    /* Any thread may read it. Relaxed, because nothing else is read through it. */
    _Atomic bool refuses_ring;
};

static inline bool key_hash_refuses_ring(const struct key_hash *hash) {
    return atomic_load_explicit(&hash->refuses_ring, memory_order_relaxed);
}

struct henge_transfers {
    /* transfers.c: these fields are constant once henge_transfers_create has returned. */
    struct memory memory;
    struct henge_node *node;
    struct service_env *env;
    struct henge_reader *reader;
    struct henge_events *events;
    struct store_link *link;
    struct store_peer *self;
    char role[HENGE_LABEL_BYTES]; /* empty: the rings of all members */
    uint32_t replicas, fetches_max;
    uint32_t sources_needed; /* complete copies that together have every acknowledged write */
    uint64_t settle_ns;
    bool has_quorum_writes, is_expendable, maintains_arrived;
    bool has_storage_policy; /* when the store was created; a reload may change the setting */
    bool is_open;            /* henge_transfers_create has succeeded */

    uint64_t now_ns;             /* progress.c: of the last poll */
    struct store_notes outgoing; /* outgoing.c fills it, and the node empties it */
    uint64_t clock;              /* see clock_advance */

    struct schedule schedule;
    struct holdings holdings;
    struct own_disk disk;
    struct release release;
    struct peer_table peers;

    struct successors successors;
    struct debts debts;
    struct last_scan last_scan;
    struct roster roster;
    struct creation creation;
    struct standby standby;
    struct key_hash key_hash;
    struct inquiries inquiries;
    struct fetches fetches;
    struct disk_check admission;
    struct takeover takeover;
    struct disk_counter counter;
    struct database database;
    struct directory directory;
    struct retirement retirement;
    struct forgetting forgetting;
    struct leftovers leftovers;
    struct reunion reunion;
    struct rings rings;
    struct tidiness tidiness;
    struct settling settling;
    struct exchange exchange;
    struct published published;
    struct store_alarms alarms; /* written by the gossip thread */
    struct saving saving;
    struct reports reports;
    struct move_progress move;
    struct announced announced;
    struct store_departure departure;
    struct progress progress;
};

#endif
