/* services/transfers/transfers_internal.h - the state behind henge/transfers.h. One application
 * thread at a time uses it, except for the atomic fields. docs/transfers.md explains the
 * protocol.
 *
 * A store (one struct henge_transfers) plays two parts.
 *
 * As a holder, it owes a range to every owner that may lack one of its writes there: an owner that
 * is new, has restarted or was down, and all owners once it stops owning the range itself. It
 * offers the range, the owner fetches it from this member alone (a handoff), and the owner's
 * receipt cancels the debt. Invariant: DELETE and DRAINED are issued only without debts.
 *
 * As an owner, it fills each range that it does not have completely. It first asks the possible
 * holders what they have (an inquiry). Invariant: a range becomes complete only through a fetch
 * from a complete source, or from all holders.
 *
 * disk.h describes what has_quorum_writes adds.
 *
 * Each file calls only those listed before it:
 *
 *     owners.c         looks up the owners of ranges
 *     debts.c          what each owner has yet to fetch from this member
 *     outgoing.c       builds datagrams
 *     witness.c        what has become of the other members' disks
 *     ownership.c      ring changes: owned ranges, debts and holders
 *     roster.c         membership changes: who is up, restarted or evicted
 *     inquiries.c      finds the sources of missing ranges
 *     fetches.c        FETCH and CANCELLED events, and arrivals
 *     ballot.c         counts what the witnesses say about this member's disk
 *     coverage.c       whether the rules for quorum writes apply to that disk
 *     admission.c      whether this member's disk may be used, and is still complete
 *     retirement.c     when a removed member stops being a holder
 *     settled.c        where no old data can come back
 *     exchange.c       messages to and from other stores
 *     complete.c       publishes the complete ranges to other threads
 *     state_format.c   encodes and decodes what survives a restart
 *     state_file.c     saves that, and resumes from it
 *     shortfall.c      how much of the current ranges is complete
 *     report.c         reports what blocks progress
 *     own_marker.c     advertises that progress in the marker
 *     progress.c       henge_transfers_poll: input, output, drains and deletes
 *     transfers.c      the other public functions
 *
 * Functions that return bool return false when out of memory, unless they say otherwise. */
#ifndef SERVICES_TRANSFERS_TRANSFERS_INTERNAL_H
#define SERVICES_TRANSFERS_TRANSFERS_INTERNAL_H

#include "base/mutant.h"
#include "core/service/service.h"
#include "services/transfers/peer_table.h"
#include "services/transfers/store_wire.h"
#include "henge/reader.h"
#include "henge/transfers.h"

/* How long the leave of a refused member gets, before the application is told to exit. */
enum { WITHDRAWAL_MS = 1000 };
/* Time for a drained member's last marker to spread before it leaves. */
#define CLEAR_SPREADS_NS (250 * NS_PER_MS)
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
    bool is_handoff;  /* its arrival does not make the range complete, as that of a fill does */
    bool is_direct;   /* the first candidate is the only source */
    bool needs_all;   /* no source is complete, so all holders must be read */
    bool has_quorum;  /* this disk is covered, and enough current owners are complete */
    bool is_degraded; /* some holders are down, and fewer than two sources are complete */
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

struct complete_set;

struct henge_transfers {
    struct memory memory;
    struct henge_node *node;
    struct service_env *env;
    struct henge_reader *reader;
    struct henge_events *events;
    struct store_link *link;
    char role[HENGE_LABEL_BYTES]; /* empty: the rings of all members */
    uint32_t replicas, fetches_max;
    uint32_t sources_needed; /* complete copies that together have every acknowledged write */
    uint64_t settle_ns, keep_ns;
    bool omits_arrived;
    uint64_t now_ns; /* of the last poll */
    uint64_t clock;  /* source of serials and rounds */

    /* ownership.c and debts.c */
    struct henge_ring *start_ring;     /* the saved or an empty ring, until there is a newer one */
    struct henge_ring *start_next;     /* the saved next ring, if that was another one */
    const struct henge_ring *rings[2]; /* by enum henge_ring_which; lent by the link */
    struct ranges owns[2];             /* the same */
    struct ranges owned;               /* in either ring */
    struct ranges had;                 /* owned and complete */
    struct ranges stored;              /* everything that the application may store */
    struct ranges uncontested;         /* had, and owed to at most one member */
    struct ranges outdated;            /* their fills must start again, after a ring change */
    bool is_content_unknown;           /* until the first ring: then everything counts as stored */
    bool is_content_restored; /* `stored` rests on the state file, which may be out of date */
    bool is_sweeping;         /* debts for unknown content are being added */
    bool has_new_debts;       /* since `uncontested` was computed */
    uint64_t sweep_ns;        /* when the next batch of them is due */
    uint64_t changed_ns;      /* when a range last changed owners */
    uint64_t fingerprint_ns;  /* when the fingerprint of the next ring last changed */
    uint64_t released_view;   /* the first view without the ranges given up so far */
    bool is_quiesced;         /* no reader uses a view before that */

    /* roster.c */
    struct peer_table peers;
    struct store_peer *self;
    uint64_t view_number; /* of the last scan; 0: scan again */
    uint64_t scans;
    uint64_t own_stores;            /* hash of this node's stores, on which the pairing depends */
    struct store_unlisted unlisted; /* this node's markers, as of the last STORE_TAKE */
    uint32_t absences;
    bool has_shared_names; /* two members have had stores of the same name */
    bool is_pending;       /* a member with a weight is not in the rings yet */
    bool has_outsiders;    /* a store is up on a member that is not in the current ring */
    bool has_legacy;       /* a member that is up predates handoffs */
    bool has_had_peers;    /* another member has been known */
    bool is_departing;     /* it is DRAINING, and outside the next ring */
    bool missing_changed;  /* since they were last reported to the link */
    bool reaches_holders;  /* most of the peers that own or hold a range are ALIVE */
    _Atomic bool sees_majority;
    uint32_t holders_missing; /* those that are down, and in neither ring */

    /* Set when the rings or the holders change, and handled later in the same poll. */
    bool must_replan;
    bool has_newcomer;      /* an owner or holder has come up */
    bool has_missed_writes; /* nothing is complete any more */

    /* inquiries.c */
    struct inquiry inquiries[INQUIRIES_MAX];
    struct ranges begun;   /* had, being filled, inquired about, or deferred until retry_ns */
    struct ranges stalled; /* a fill is not enough: offers for these are fetched as handoffs */
    uint64_t plan_from;    /* all hashes below it are in `begun` */
    bool can_open;         /* the last call left unused inquiries */
    bool is_planned;       /* all hashes are in `begun` */
    uint64_t retry_ns, retry_wait_ns;
    uint64_t blocker; /* a holder that kept a range from being filled; 0: none */

    /* fetches.c */
    struct fetch *fetches;
    bool may_have_work; /* false from an empty search until the next poll or arrival */
    uint64_t last_id;
    uint64_t arrived_ns;  /* of the last arrival */
    uint32_t next_source; /* index of the peer whose offers are next */

    struct own_disk disk;         /* admission.c */
    struct retirement retirement; /* retirement.c */

    /* settled.c */
    struct ranges settled;
    uint64_t situation, situation_due_ns; /* what that rests on, and when it has lasted enough */
    uint64_t tidy_ns;                     /* since when this store is tidy; TIME_NEVER: it is not */

    /* exchange.c */
    struct store_notes outgoing;
    uint64_t missing_ns; /* when to ask about missing members */
    bool is_clear_known; /* a member of the next ring has seen this store's is_clear */

    /* complete.c */
    _Atomic(struct complete_set *) complete;
    _Atomic(enum henge_transfers_state) state;
    struct epoch_entry *retired;
    bool had_grew;     /* which may be published a little later */
    bool must_publish; /* `had` has shrunk, or the rings have changed */
    uint64_t published_ns;

    /* state_file.c */
    uint64_t save_ns;      /* when the file must be written; 0: now; TIME_NEVER: it is current */
    struct ranges deleted; /* recently deleted: the application may still be removing them */
    uint64_t deleted_ns;
    bool has_save_failed;
    int tally; /* ring_tally.h; -1: none */
    uint32_t rings_taken, rings_saved;

    /* report.c */
    uint64_t state_ns, blocked_ns, surplus_ns, minority_ns, checking_ns,
        unsettled_ns;     /* when each is logged next */
    uint64_t unserved_ns; /* since when handoffs of incomplete ranges have been due; 0: none is */
    bool serves_all;      /* an owner has fetched a range that this member does not own */
    char stalled_owners[HENGE_NAME_BYTES + 24]; /* as reported to the node */
    uint8_t reported_percent;                   /* likewise */
    uint64_t reported_blocker;
    uint64_t reported_holders; /* a hash of the cause of holders_missing; 0: it does not hold */
    bool has_reported_refusal, has_reported_discard;

    /* own_marker.c and progress.c */
    bool is_open;           /* henge_transfers_create has succeeded */
    uint64_t polled_clock;  /* inquiries of later rounds have not been sent */
    uint64_t idle_until_ns; /* a poll before then has nothing to do, unless there is input */
    bool must_retake;       /* the last poll ran out of memory */
    uint64_t arrived;       /* as announced */
    bool awaits_data;       /* the node was asked to stay JOINING, or is configured to */
    uint64_t settled_ns;    /* since when no data has to move; TIME_NEVER: some has to */
    uint64_t views_delayed; /* the node's counter at the last poll */
    uint64_t clear_ns;      /* when the marker began to say is_clear */
    uint64_t announced_ns;  /* when the marker last changed */
    bool may_fetch, may_delete;
    enum { DRAIN_NONE = 0, DRAIN_DONE, DRAIN_REPORTED } drain;
};

/* Returns NULL if the node builds no ring for the role. */
static inline const struct henge_ring *ring_of(const struct henge_transfers *transfers,
                                               const struct henge_view *view,
                                               enum henge_ring_which which) {
    return transfers->role[0] == '\0' ? henge_view_ring(view, which)
                                      : henge_view_ring_of_role(view, transfers->role, which);
}

static inline enum henge_status store_call(struct henge_transfers *transfers,
                                           struct store_call *call) {
    struct control control = {.kind = CONTROL_STORE, .store = call};
    call->link = transfers->link;
    return node_call(transfers->node, &control);
}

/* For a change that only costs repeated work if a crash loses it. */
static inline void save_soon(struct henge_transfers *transfers) {
    transfers->save_ns = time_earlier(transfers->save_ns, transfers->now_ns + 2 * NS_PER_S);
}

/* owners.c */
struct store_peer *peer_in(const struct henge_transfers *transfers, const struct henge_ring *ring,
                           uint32_t slot);
/* Adds the first `count` owners of range->first, and shortens the range to where they apply. */
void owners_add(const struct henge_transfers *transfers, const struct henge_ring *ring,
                uint32_t count, struct range *range, struct owners *owners);
/* The same for the owners in either ring. */
struct owners owners_in(const struct henge_transfers *transfers,
                        const struct henge_ring *const rings[2], struct range *range);
/* Visits a set in pieces that have the same owners. `visit` shortens the piece to that end. */
typedef bool piece_visitor(struct henge_transfers *transfers, const void *context,
                           struct range *piece);
bool for_each_piece(struct henge_transfers *transfers, const struct ranges *set,
                    piece_visitor *visit, const void *context);

/* debts.c. The context of the two visitors is the new pair of rings. */
piece_visitor owe_new_owners, owe_all_owners;
void debts_owe_all(struct henge_transfers *transfers, struct store_peer *peer);
/* Treats every range as stored, and as owed to its owners. */
bool debts_assume_the_worst(struct henge_transfers *transfers);
/* Turns is_owed_all into debts for the members that are up. */
bool debts_step(struct henge_transfers *transfers);

/* witness.c */
/* Records that the peer has lost or gained a range of the current ring. */
bool witness_move(struct henge_transfers *transfers, struct store_peer *peer, struct range range,
                  bool is_loss);
/* Records the losses that it ignored while its own disk was being checked, if they still hold. */
void witness_resume(struct henge_transfers *transfers);
/* This store may have missed rings, so it cannot vouch for the peer until it has seen it again. */
void witness_abstain(struct henge_transfers *transfers, struct store_peer *peer);
/* Replaces the record of the peer's disk. */
void witness_adopt(struct henge_transfers *transfers, struct store_peer *peer, uint64_t disk);
/* Advances the fate of the peer's disk, if that is covered. */
void witness_fate(struct henge_transfers *transfers, struct store_peer *peer, enum disk_fate fate);
/* Call this when the peer's marker or status has changed. */
void witness_marker(struct henge_transfers *transfers, struct store_peer *peer, bool is_new_record);
void witness_step(struct henge_transfers *transfers);
void witness_testify(struct henge_transfers *transfers, const struct store_peer *peer,
                     const struct store_header *header, const struct store_entry *entry);

/* ownership.c */
/* Moves on to the next pair of rings. After a failure, call it again with the same pair. */
bool ownership_change(struct henge_transfers *transfers, const struct store_rings *rings);

/* roster.c */
void roster_note(struct henge_transfers *transfers, const struct store_note *note);
bool roster_reaches_owners(const struct henge_transfers *transfers);
/* Updates henge_transfers_sees_majority, which can change without a new view. */
void roster_publish_majority(struct henge_transfers *transfers);
void roster_mark_out(struct henge_transfers *transfers, struct store_peer *peer);
bool roster_scan(struct henge_transfers *transfers, const struct henge_view *view);

/* inquiries.c */
/* Returns the peer, or NULL if it is down or has restarted since it was asked. */
struct store_peer *candidate_peer(const struct henge_transfers *transfers,
                                  const struct candidate *candidate);
void inquiries_step(struct henge_transfers *transfers);
/* Opens inquiries for further missing ranges. */
void inquiries_open(struct henge_transfers *transfers);
void inquiries_answer(struct henge_transfers *transfers, struct store_peer *peer,
                      const struct store_header *header, const struct store_entry *entry);
/* Plans to fetch the offered range from the peer alone, unless that has been done. */
void want_handoff(struct henge_transfers *transfers, struct store_peer *peer, struct range range);

/* fetches.c */
/* Cancels the fetches of ranges that the member does not own. */
void fetches_check_owned(struct henge_transfers *transfers);
void fetches_cancel_fills(struct henge_transfers *transfers, const struct ranges *ranges);
void fetches_cancel_all(struct henge_transfers *transfers);
bool fetches_are_running(const struct henge_transfers *transfers);
/* Cancels the fetches that can no longer achieve anything. */
void fetches_check_sources(struct henge_transfers *transfers);
/* These return false if there is no event. */
bool fetches_next_cancelled(struct henge_transfers *transfers, struct henge_transfer_event *event);
bool fetches_next(struct henge_transfers *transfers, struct henge_transfer_event *event);
/* Returns NULL if there is no such fetch, or it was cancelled. */
struct fetch *fetches_find(const struct henge_transfers *transfers, uint64_t id);
void fetch_describe(struct henge_transfers *transfers, struct fetch *fetch,
                    struct henge_transfer_event *event);
bool fetch_arrived(struct henge_transfers *transfers, struct fetch *fetch);

/* coverage.c */
void coverage_step(struct henge_transfers *transfers);

/* admission.c */
/* Turns the complete ranges into a claim, and begins a check. The caller then clears them. */
void admission_doubt(struct henge_transfers *transfers);
/* Call this when a fetch has arrived. */
void admission_arrived(struct henge_transfers *transfers);
void admission_testimony(struct henge_transfers *transfers, struct store_peer *peer,
                         const struct store_header *header, struct bytes_reader *reader);
/* Returns when the next question is due. */
uint64_t admission_step(struct henge_transfers *transfers);

/* retirement.c */
/* Sends what is known about the member's disk, if it is covered. */
void retirement_share(struct henge_transfers *transfers, const struct store_peer *to,
                      const struct store_peer *member);
void retirement_answer(struct henge_transfers *transfers, const struct store_peer *asker,
                       const struct store_header *header, const struct store_entry *entry);
void retirement_take_fate(struct henge_transfers *transfers, struct store_peer *sender,
                          const struct store_header *header, const struct store_entry *entry);
void retirement_step(struct henge_transfers *transfers);

/* settled.c */
bool settled_is_tidy(const struct henge_transfers *transfers);
/* Returns whether the peer keeps every range from being settled. */
bool settled_waits_for(const struct henge_transfers *transfers, const struct store_peer *peer);
void settled_withdraw(struct henge_transfers *transfers);
void settled_step(struct henge_transfers *transfers);

/* exchange.c */
void exchange_receive(struct henge_transfers *transfers, const struct store_note *note);
/* Queues the datagrams that are due, and returns when the next one is. */
uint64_t exchange_step(struct henge_transfers *transfers);

/* complete.c */
void complete_publish(struct henge_transfers *transfers);
void complete_destroy(struct henge_transfers *transfers);

/* state_file.c */
/* Restores the state of the previous run, if there is a usable file. `generation` is this member's.
 * Fails with HENGE_NO_MEMORY, or HENGE_CONFLICT if the disk has been refused. */
enum henge_status state_file_load(struct henge_transfers *transfers,
                                  const struct henge_transfers_options *options,
                                  uint64_t generation);
/* Writes the file if that is due. */
void state_file_step(struct henge_transfers *transfers);

/* shortfall.c */
struct shortfall {
    uint8_t percent; /* of the ranges in the current ring that are complete; 100 only if all are */
    const struct store_peer *blocker; /* a dead holder that the others wait for, or NULL */
};
struct shortfall shortfall_of(const struct henge_transfers *transfers);

/* report.c */
/* Passes it to the node, if it has changed. */
void report_shortfall(struct henge_transfers *transfers, struct shortfall shortfall);
void report_refusal(const struct henge_transfers *transfers);
void report_step(struct henge_transfers *transfers);

/* own_marker.c */
struct outlook {
    bool is_waiting; /* for any member: see is_waited_for */
    bool is_moving;  /* the same, but not merely for a member's unlisted markers */
    bool is_in_debt; /* to a member of the next ring that can send receipts */
    bool is_steady;  /* the current and the next ring place every range alike */
    bool has_next;   /* the next ring has an owner */
};

enum henge_status own_marker_begin(struct henge_transfers *transfers);
/* Advertises this store's progress. Returns whether the next view will show a change. */
bool own_marker_step(struct henge_transfers *transfers, struct outlook *outlook);
/* Returns how long this member waits after a ring change. A joining member does not. */
uint64_t own_marker_delay_ns(const struct henge_transfers *transfers);
bool own_marker_shows_majority(const struct henge_transfers *transfers);

/* progress.c */
/* Returns whether the last poll has seen every ring and every death. If it has not, the member may
 * already have accepted a write in a range that the poll considered safe to delete. */
bool progress_is_up_to_date(struct henge_transfers *transfers);
/* Saves the state, including the rings that have been published since the last poll. */
void progress_end(struct henge_transfers *transfers);

static inline bool sees_majority(const struct henge_transfers *transfers) {
    return atomic_load_explicit(&transfers->sees_majority, memory_order_relaxed);
}

/* Returns whether the store may serve as a source. Without has_quorum_writes, it always may. */
static inline bool disk_is_admitted(const struct henge_transfers *transfers) {
    return transfers->disk.standing >= STANDING_CLAIMING;
}

/* Returns whether the store may neither use its data nor fetch any. */
static inline bool disk_is_in_doubt(const struct henge_transfers *transfers) {
    return transfers->disk.standing < STANDING_DISCARDING;
}

/* A superseded disk does not leave, because its name is in use. */
static inline bool disk_is_withdrawing(const struct henge_transfers *transfers) {
    return transfers->disk.standing == STANDING_REFUSED && !transfers->disk.is_superseded;
}

static inline bool has_next_ranges(const struct henge_transfers *transfers) {
    struct range missing;
    return !ranges_find_difference(&transfers->owns[HENGE_RING_NEXT], &transfers->had, 0, &missing);
}

static inline bool has_surplus(const struct henge_transfers *transfers) {
    struct range surplus;
    return ranges_find_difference(&transfers->stored, &transfers->owned, 0, &surplus);
}

/* A joining member waits only for the others that are joining. */
static inline bool is_waited_for(const struct henge_transfers *transfers,
                                 const struct store_peer *peer) {
    if (!peer->is_in_ring[HENGE_RING_NEXT]) {
        return false;
    }
    if (transfers->self->state == HENGE_RING_JOINING) {
        return peer->is_up && peer->state == HENGE_RING_JOINING && peer->is_behind;
    }
    return peer->is_behind || (peer_is_owed(peer) && !peer->is_legacy);
}

#endif
