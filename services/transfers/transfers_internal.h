/* services/transfers/transfers_internal.h - the state behind henge/transfers.h. One application
 * thread at a time uses it, except for the atomic fields. docs/transfers.md explains the
 * protocol.
 *
 * A store (one struct henge_transfers) plays two parts.
 *
 * As a holder, it owes a range to every owner that may lack one of its writes there: an owner that
 * is new, has restarted or was down, and all owners once it stops owning the range itself. It
 * offers the range, the owner fetches it from this member alone (a handoff), and the owner's
 * receipt cancels the debt. Invariant: a range is given up only without debts in it.
 *
 * As an owner, it fills each range that it does not have completely. It first asks the possible
 * holders what they have (an inquiry). Invariant: a range becomes complete only through a fetch
 * from a complete source, or from all holders.
 *
 * origin.h describes how a store begins, disk.h what has_quorum_writes adds, and reunion.c what
 * is_expendable does.
 *
 * Every field has one owner, which alone writes it. The *objects* see nothing but their own state,
 * so each can be read and tested by itself:
 *
 *     schedule.h       the work that is due: scans, saves and other chores
 *     holdings.h       which ranges are owned, stored and complete
 *     origin.h         which store prevails when two meet
 *     disk.h           the identity and standing of this store's disk
 *     release.h        when data may be deleted, and when a drain is done
 *     peer_table.h     the members, and what each may hold
 *     last_scan.h      which members have not changed since the last view
 *     source.h         what one peer has offered, and how much of that has been fetched
 *
 * The other files are *drivers*. Each writes only its own part of state.h, and changes the
 * rest by calling its owner. A driver calls only those listed before it:
 *
 *     owners.c         looks up the owners of ranges
 *     quiet.c          which peers a poll can skip
 *     outgoing.c       builds datagrams
 *     successors.c     which ranges their owners have taken over
 *     debts.c          what each owner has yet to fetch from this member
 *     witness.c        what has become of the other members' disks
 *     disk_counter.c   detects a disk that has gone back in time
 *     database.c       ties the store's files to the engine's database
 *     takeover.c       when a new disk may speak for the data of its name
 *     forgetting.c     which members this store has gone on without
 *     leftovers.c      deletes outdated copies whose newer ones are lost
 *     roster.c         membership changes: who is up, restarted or evicted
 *     creation.c       to which store this member belongs
 *     standby.c        lets a founder ignore the rings while tokens are being chosen
 *     inquiries.c      finds the sources of missing ranges
 *     fetches.c        FETCH and CANCELLED events, and arrivals
 *     reunion.c        who is emptied when a forgotten member returns
 *     vote_tally.c     counts what the witnesses say about this member's disk
 *     coverage.c       whether the rules for quorum writes apply to that disk
 *     admission.c      whether this member's disk may be used, and is still complete
 *     retirement.c     when a removed member stops being a holder
 *     ownership.c      ring changes: owned ranges, debts and holders
 *     tidiness.c       what this store advertises for the collection of tombstones
 *     settled.c        where no old data can come back
 *     exchange.c       messages to and from other stores
 *     complete.c       publishes the complete ranges to other threads
 *     directory.c      makes sure that data_dir belongs to this node
 *     state_format.c   decodes what survives a restart
 *     state_rows.c     encodes it, as the rows of state_log.h
 *     state_file.c     saves that, and resumes from it
 *     shortfall.c      how much of the current ranges is complete
 *     departure.c      whether there are enough successors, and whether the member is to leave
 *     report.c         reports what blocks progress
 *     move_report.c    how far this member's own join or drain is
 *     own_marker.c     advertises that progress in the marker
 *     progress.c       henge_transfers_poll: input, output, drains and deletes
 *     transfers.c      the other public functions
 *     extensions.c     the functions for the copier
 *     verify.c         asserts the invariants, after every simulated poll
 *
 * Functions that return bool return false when out of memory, unless they say otherwise. */
#ifndef SERVICES_TRANSFERS_TRANSFERS_INTERNAL_H
#define SERVICES_TRANSFERS_TRANSFERS_INTERNAL_H

#include "base/mutant.h"
#include "services/transfers/expendable.h"
#include "services/transfers/state.h"
#include "services/transfers/store_wire.h"

/* How long the leave of a refused member gets, before the application is told to exit. */
enum { WITHDRAWAL_MS = 1000 };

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

/* Returns a number for a serial or a round, which is higher than any before it. */
static inline uint64_t clock_advance(struct henge_transfers *transfers) {
    return ++transfers->clock;
}

/* owners.c */
/* Adds the members of the ring to the peer table. Clear the result even after a failure. */
bool ring_peers_find(struct henge_transfers *transfers, const struct henge_ring *ring,
                     struct ring_peers *peers_out);
void ring_peers_clear(struct ring_peers *peers, struct memory *memory);
/* The ring must be one of struct rings. */
struct store_peer *peer_in(const struct henge_transfers *transfers, const struct henge_ring *ring,
                           uint32_t slot);
/* Adds the first `count` owners of range->first, and shortens the range to where they apply. */
void owners_add(const struct henge_transfers *transfers, const struct henge_ring *ring,
                uint32_t count, struct range *range, struct owner_peers *owners);
/* The same for all owners in one of the store's rings, and for those in either of two rings. */
struct owner_peers owners_of(const struct henge_transfers *transfers, enum henge_ring_which which,
                             struct range *range);
struct owner_peers owners_in(const struct henge_transfers *transfers,
                             const struct henge_ring *const rings[2], struct range *range);
/* Visits a set in pieces that have the same owners. `visit` shortens the piece to that end. */
typedef bool piece_visitor(struct henge_transfers *transfers, const void *context,
                           struct range *piece);
bool for_each_piece(struct henge_transfers *transfers, const struct ranges *set,
                    piece_visitor *visit, const void *context);

/* Returns whether joins and drains must keep quorum reads right (tests/model/overlap.pml). An
 * engine may use quorums without declaring them. They need the storage policy, and with up to two
 * replicas a quorum is all owners. */
static inline bool may_use_quorums(const struct henge_transfers *transfers) {
    return transfers->disk.id != 0 || (transfers->replicas > 2 && transfers->has_storage_policy);
}

/* A write needs a quorum of each ring, so it can miss a pending owner and a leaving one. The copies
 * of those two are therefore no quorum for a fill. `owners` are the range's current ones. */
static inline bool may_be_pending(const struct henge_transfers *transfers,
                                  const struct owner_peers *owners, const struct store_peer *peer) {
    return transfers->replicas > 2 && owners->count > 0 && !owners_have(owners, peer) &&
           peer->is_in_ring[HENGE_RING_NEXT] && !peer_is_steady(peer);
}

/* A fill does without such a member if enough current owners have had the range. Otherwise the
 * brief rings of a cold start would make the disks that refill wait for each other. */
static inline bool is_lost_former_owner(const struct owner_peers *owners,
                                        const struct store_peer *peer) {
    return peer_is_refilling(peer) && !owners_have(owners, peer);
}

/* quiet.c */
typedef bool peer_test(const struct henge_transfers *transfers, const struct store_peer *peer);
peer_test peer_is_quiet, peer_is_lagging;
/* Returns whether the test holds for a lagging peer that is not busy. */
bool quiet_any_lagging(const struct henge_transfers *transfers, peer_test *test);
/* Call this at the end of a poll. */
void quiet_step(struct henge_transfers *transfers);

/* Returns whether keep_ms has passed since then, which may be TIME_NEVER. */
static inline bool has_lasted(const struct henge_transfers *transfers, uint64_t since_ns) {
    return since_ns != TIME_NEVER && transfers->now_ns - since_ns >= transfers->release.keep_ns;
}

/* successors.c */
/* The answers so far no longer count. */
void successors_end_round(struct henge_transfers *transfers);
void successors_send_questions(struct henge_transfers *transfers, struct store_peer *peer);
void successors_receive(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct store_header *header, struct bytes_reader *reader);
/* Updates the result in struct successors. Returns when it next has work. */
uint64_t successors_step(struct henge_transfers *transfers);
/* Takes a released range for a DELETE. Also returns false if there is none. */
bool successors_take_deletion(struct henge_transfers *transfers, struct range *range_out);
void successors_deinit(struct henge_transfers *transfers);

/* debts.c. The context of the two visitors is the new pair of rings. */
piece_visitor owe_new_owners, owe_all_owners;
void debts_owe_all(struct henge_transfers *transfers, struct store_peer *peer);
/* The same for all peers, at a pace that a large cluster can bear. */
void debts_owe_everyone(struct henge_transfers *transfers);
/* Treats every range as stored, and as owed to its owners. */
bool debts_assume_the_worst(struct henge_transfers *transfers);
/* Turns is_owed_all into debts for the members that are up. */
bool debts_step(struct henge_transfers *transfers);
bool debts_restore(struct henge_transfers *transfers, struct store_peer *peer,
                   const struct ranges *debt, bool is_owed_all);
/* Call this after an offer. The next one starts at the hash `next_from`. */
void debts_offered(const struct henge_transfers *transfers, struct store_peer *peer,
                   uint64_t next_from);
void debts_take_receipt(struct henge_transfers *transfers, struct store_peer *peer,
                        struct range range);
/* Drops the debts to the peer without a receipt, because they have become meaningless. */
void debts_cancel(struct henge_transfers *transfers, struct store_peer *peer);
void debts_deinit(struct henge_transfers *transfers);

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
/* Adopts the saved record, and takes ownership of its lapses. */
void witness_restore(struct henge_transfers *transfers, struct store_peer *peer,
                     const struct peer_disk *saved);
/* Call this for each peer after a scan, to update is_removed. */
void witness_removal(struct henge_transfers *transfers, struct store_peer *peer, bool is_in_view);
/* Call this when the peer's marker or status has changed. */
void witness_marker(struct henge_transfers *transfers, struct store_peer *peer, bool is_new_record);
/* Keeps the highest counter of the disk that is on record. */
void witness_counter(struct store_peer *peer, uint64_t disk, uint64_t value);
/* The peer has refilled this disk, which replaces the one on record unless that is newer. */
void witness_takeover(struct henge_transfers *transfers, struct store_peer *peer, uint64_t disk);
void witness_step(struct henge_transfers *transfers);
void witness_testify(struct henge_transfers *transfers, const struct store_peer *peer,
                     const struct store_header *header, const struct store_entry *entry);

/* disk_counter.c */
/* Reads only the saved mark, before the state file is loaded. Fails like disk_counter_load. */
enum henge_status disk_counter_peek(struct henge_transfers *transfers, struct data_mark *mark_out);
/* Call this after the state file has been loaded. Fails with HENGE_SYSTEM or HENGE_NO_MEMORY. */
enum henge_status disk_counter_load(struct henge_transfers *transfers,
                                    const struct henge_transfers_options *options);
/* A witness has seen this value on this store's disk. */
void disk_counter_take_evidence(struct henge_transfers *transfers, uint64_t value);
void disk_counter_receive(struct henge_transfers *transfers, struct store_peer *sender,
                          const struct store_header *header, const struct store_entry *entry);
void disk_counter_step(struct henge_transfers *transfers);
/* Saves what this store has witnessed, and withdraws a failed save from the node's health. */
void disk_counter_end(struct henge_transfers *transfers);

static inline bool has_gone_back(const struct henge_transfers *transfers) {
    return transfers->disk.id != 0 && transfers->counter.outdated_disk == transfers->disk.id;
}

static inline struct data_mark data_mark_of(const struct henge_transfers_options *options) {
    return options->has_quorum_writes ? (struct data_mark){options->data_id, options->data_version}
                                      : (struct data_mark){};
}

/* Returns whether the engine claims to have the data of an earlier run, and has marked it. */
static inline bool continues_data(const struct henge_transfers_options *options) {
    return data_mark_of(options).id != 0 && !options->is_empty && !options->is_restored;
}

/* database.c */
/* Makes sure that the store's files are those of the engine's database. Call it before they are
 * loaded. Returns HENGE_CONFLICT, after reporting it and with nothing changed, if there are none
 * for it, or if it has gone back in time. Also fails with HENGE_SYSTEM or HENGE_NO_MEMORY. */
enum henge_status database_check(struct henge_transfers *transfers,
                                 const struct henge_transfers_options *options);
void database_step(struct henge_transfers *transfers);

/* takeover.c */
enum reception { RECEPTION_UNDECIDED, RECEPTION_ACCEPTED, RECEPTION_REFILLED, RECEPTION_REFUSED };

void takeover_take_record(struct henge_transfers *transfers, struct disk_record record);
bool takeover_has_predecessor(const struct henge_transfers *transfers);
/* Returns the lowest identity that a new disk may have. */
uint64_t takeover_identity(const struct henge_transfers *transfers);
/* Returns what becomes of a newcomer, once a majority has answered its check. */
enum reception takeover_reception(const struct henge_transfers *transfers);
/* Returns whether so many copies of a range together have every acknowledged write. */
bool takeover_has_enough(const struct henge_transfers *transfers, uint32_t copies);
/* Returns whether everything that this disk stores can be refilled from members that are up. */
bool takeover_may_delete(struct henge_transfers *transfers);
/* Returns whether this disk must not fill a range from so many complete copies, even if it reads
 * all other holders too. */
bool takeover_needs_more(const struct henge_transfers *transfers, uint32_t complete,
                         bool knows_loss);
/* Records whether an inquiry has found that the range waits for missing disks. */
void takeover_note_inquiry(struct henge_transfers *transfers, struct range range, bool is_blocked);
/* Returns whether one of this member's ranges cannot be filled until missing disks return. */
bool takeover_lacks_disks(const struct henge_transfers *transfers);
/* Trusts this disk. `is_refilled`: it has all that its predecessor had, or there is none. */
void takeover_finish(struct henge_transfers *transfers, bool is_refilled);
/* Returns whether this disk has refilled its ranges, and has yet to take over. */
bool takeover_is_full(const struct henge_transfers *transfers);
/* An operator has given up the previous disk of this member, which may be NULL or its own. */
void takeover_give_up(struct henge_transfers *transfers, struct store_peer *peer);
void takeover_step(struct henge_transfers *transfers);
void takeover_deinit(struct henge_transfers *transfers);

/* roster.c */
struct saved_peer {
    uint64_t generation;
    uint32_t instance;
    bool is_out, had_store, is_clear, is_new_name;
};

void roster_restore(struct store_peer *peer, const struct saved_peer *saved);
void roster_origin_changed(struct henge_transfers *transfers);
/* Looks at the newest view, which no poll need have seen. Fails with HENGE_REFUSED if another
 * member belongs to a store, even if it is dead, and with HENGE_BUSY if that is unknown. */
enum henge_status roster_check_no_store(const struct henge_transfers *transfers);
void roster_rings_changed(struct henge_transfers *transfers);
/* Another store has named this generation of the peer as a holder, or as out. */
void roster_take_holder(struct henge_transfers *transfers, struct store_peer *peer,
                        uint64_t generation);
void roster_take_out(struct henge_transfers *transfers, struct store_peer *peer,
                     uint64_t generation);
/* The peer says that it has data in the range, or another store does. */
bool roster_add_holds(struct henge_transfers *transfers, struct store_peer *peer,
                      struct range range);
/* The peer has handed off the range, or has nothing in it. */
bool roster_remove_holds(struct henge_transfers *transfers, struct store_peer *peer,
                         struct range range);
/* This store is about to announce the digest, or has announced the marker. */
void roster_own_digest(struct henge_transfers *transfers, uint32_t digest);
void roster_own_marker(struct henge_transfers *transfers, const struct marker *marker);
/* With is_expendable, returns an owner that has another number of replicas than this joining store,
 * or nullptr. They would disagree on who must get a write, so the joiner must not fetch. */
const struct store_peer *roster_find_other_replicas(const struct henge_transfers *transfers);
void roster_note(struct henge_transfers *transfers, const struct store_note *note);
bool roster_reaches_owners(const struct henge_transfers *transfers);
/* Updates henge_transfers_sees_majority, which can change without a new view. */
void roster_publish_majority(struct henge_transfers *transfers);
void roster_mark_out(struct henge_transfers *transfers, struct store_peer *peer);
bool roster_scan(struct henge_transfers *transfers, const struct henge_view *view);
/* Call after each input and scan. The argument is that of struct store_call. */
void roster_update_pending(struct henge_transfers *transfers, bool has_tentative_tokens);

/* creation.c */
void creation_restore(struct henge_transfers *transfers, uint64_t origin);
/* Call this after the state file has been loaded. */
void creation_begin(struct henge_transfers *transfers,
                    const struct henge_transfers_options *options);
/* A blank disk is about to move on to rings that follow a gap. */
void creation_skip_rings(struct henge_transfers *transfers);
/* Call this after a scan. `is_requested`: by henge_node_initialize_transfers. */
void creation_step(struct henge_transfers *transfers, bool is_requested);
/* Posts the condition, and answers that request. Call it once the state has been saved. */
void creation_report(struct henge_transfers *transfers);

static inline bool belongs_to_store(const struct henge_transfers *transfers) {
    return transfers->creation.origin != ORIGIN_NONE;
}

/* Such a store has nothing to lose in a restart, and so starts by itself. */
static inline bool is_in_memory(const struct henge_transfers *transfers) {
    return transfers->env->config->data_dir[0] == '\0';
}

/* standby.c */
/* Returns whether the poll may ignore this input, and leave the rings for a later one. */
bool standby_decide(struct henge_transfers *transfers, const struct store_call *input);

/* inquiries.c */
/* Returns the peer, or NULL if it is down or has restarted since it was asked. */
struct store_peer *candidate_peer(const struct henge_transfers *transfers,
                                  const struct candidate *candidate);
void inquiries_step(struct henge_transfers *transfers);
/* Opens inquiries for further missing ranges. */
void inquiries_open(struct henge_transfers *transfers);
void inquiries_answer(struct henge_transfers *transfers, struct store_peer *peer,
                      const struct store_header *header, const struct store_entry *entry);
/* Queues the questions that are due, and returns when the next one is. */
uint64_t inquiries_ask(struct henge_transfers *transfers);
/* A fetch has ended, which may have left a range missing or unblocked another. */
void inquiries_retry_soon(struct henge_transfers *transfers);
/* Ends an inquiry that is ready. */
struct plan inquiry_take_plan(struct inquiry *inquiry);
void inquiries_deinit(struct henge_transfers *transfers);

/* fetches.c */
bool fetches_init(struct henge_transfers *transfers);
void fetches_deinit(struct henge_transfers *transfers);
/* Cancels the fetches of ranges that the member does not own. */
void fetches_check_owned(struct henge_transfers *transfers);
void fetches_cancel_fills(struct henge_transfers *transfers, const struct ranges *ranges);
void fetches_cancel_all(struct henge_transfers *transfers);
bool fetches_are_running(const struct henge_transfers *transfers);
/* Returns the source of a handoff, or NULL for a fill or if that member is forgotten. */
struct store_peer *fetch_only_source(const struct henge_transfers *transfers,
                                     const struct fetch *fetch);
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
/* The testimony so far no longer counts. */
void admission_restart_round(struct henge_transfers *transfers);
/* Call this when a fetch has arrived. */
void admission_arrived(struct henge_transfers *transfers);
void admission_testimony(struct henge_transfers *transfers, struct store_peer *peer,
                         const struct store_header *header, struct bytes_reader *reader);
/* Returns whether other founders are about to be accepted. Each would restart all inquiries. */
bool admission_awaits_founders(const struct henge_transfers *transfers);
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
/* The confirmations so far no longer count. */
void retirement_abandon(struct henge_transfers *transfers);
void retirement_step(struct henge_transfers *transfers);

/* ownership.c */
/* Starts with an empty ring. */
bool ownership_init(struct henge_transfers *transfers);
void ownership_deinit(struct henge_transfers *transfers);
/* Moves on to the saved rings, and owns them on success. `next` is NULL if they are the same. */
bool ownership_restore(struct henge_transfers *transfers, struct henge_ring *current,
                       struct henge_ring *next);
/* Takes a pair of rings from the link. After a failure, call it again with the same pair. */
bool ownership_take(struct henge_transfers *transfers, const struct store_rings *rings,
                    bool is_new);
/* Returns a dead server that holds up a drain in a range that this joiner is to take over, or
 * nullptr. The joiner would own that range provisionally until the server's removal, and would then
 * need its copy to fetch it again. So it waits. */
const struct store_peer *ownership_find_obstacle(struct henge_transfers *transfers);

/* Returns whether a poll has taken a pair of rings. */
static inline bool ownership_has_begun(const struct henge_transfers *transfers) {
    return transfers->rings.start[HENGE_RING_CURRENT] == NULL;
}

/* tidiness.c */
/* Returns whether this store has all of its ranges, and nothing else. */
bool tidiness_has_only_own_ranges(const struct henge_transfers *transfers);
/* These set the marker's is_tidy and extent. The second needs its new digest, and returns whether
 * it must be announced. Good news waits for delay_ns. */
void tidiness_begin(struct henge_transfers *transfers, struct marker *marker);
bool tidiness_mark(struct henge_transfers *transfers, struct marker *marker, uint64_t delay_ns);

/* settled.c */
/* Returns whether the peer keeps every range from being settled. */
bool settled_waits_for(const struct henge_transfers *transfers, const struct store_peer *peer);
/* Nothing is settled for another keep_ms. Call this at the start, too. */
void settled_withdraw(struct henge_transfers *transfers);
void settled_step(struct henge_transfers *transfers);

/* exchange.c */
void exchange_receive(struct henge_transfers *transfers, const struct store_note *note);
/* Asks a next owner about this store's is_clear, once that has had time to spread. */
void exchange_confirm_clear(struct henge_transfers *transfers);
/* Queues the datagrams that are due, and returns when the next one is. */
uint64_t exchange_step(struct henge_transfers *transfers);

/* complete.c */
void complete_begin(struct henge_transfers *transfers);
void complete_publish(struct henge_transfers *transfers);
/* Call this at the end of a poll. Until then, any new alarm makes the answers negative. */
void complete_confirm(struct henge_transfers *transfers);
/* The node has taken the retired sets, except for `remaining`. */
void complete_hand_over(struct henge_transfers *transfers, struct epoch_entry *remaining);
void complete_verify(const struct henge_transfers *transfers);
void complete_destroy(struct henge_transfers *transfers);

/* directory.c */
void directory_init(struct henge_transfers *transfers);
/* Fails with HENGE_INVALID, HENGE_CONFLICT or HENGE_SYSTEM, and reports the reason. */
enum henge_status directory_claim(struct henge_transfers *transfers,
                                  const struct henge_transfers_options *options);
/* Logs why the store cannot be created, and raises transfers_refused. */
void directory_refuse(struct henge_transfers *transfers, struct henge_condition_state *refusal);
void directory_release(struct henge_transfers *transfers);

/* state_file.c */
void state_file_init(struct henge_transfers *transfers);
/* Compacts the file, and withdraws a failed save from the node's health. */
void state_file_detach(struct henge_transfers *transfers);
void state_file_deinit(struct henge_transfers *transfers);
/* Restores the state of the previous run, if there is a usable file. `generation` is this member's.
 * Fails with HENGE_NO_MEMORY, HENGE_UNSUPPORTED if the file is from a later release, or
 * HENGE_CONFLICT if the disk has been refused. */
enum henge_status state_file_load(struct henge_transfers *transfers,
                                  const struct henge_transfers_options *options,
                                  uint64_t generation);
/* Writes the file if that is due. */
void state_file_step(struct henge_transfers *transfers);

/* shortfall.c */
struct shortfall {
    uint8_t percent; /* of the ranges in the current ring that are complete; 100 only if all are */
    const struct store_peer *blocker; /* a dead holder that the others wait for, or NULL */
    /* Its part of the share of all keys that are unavailable because of dead holders. The parts of
     * all members add up to that share. */
    double unavailable;
};
struct shortfall shortfall_of(const struct henge_transfers *transfers);

/* departure.c */
/* Returns whether this member is out of a next ring that cannot spare it. */
bool departure_lacks_successors(const struct henge_transfers *transfers);
/* Call this after release_decide. */
void departure_step(struct henge_transfers *transfers);

/* report.c */
enum { NAMED_MAX = 4, NAMES_BYTES = (NAMED_MAX + 1) * (HENGE_NAME_BYTES + 16) };
/* Writes "n1, n2 (down) and 3 more". Returns how many peers pass the test. */
uint32_t write_names(const struct henge_transfers *transfers, peer_test *test,
                     char text[NAMES_BYTES]);
/* Whether the peer may hold data that this store lacks, and does not answer. */
peer_test blocks_fill;
/* Passes it to the node, if it has changed. */
void report_shortfall(struct henge_transfers *transfers, struct shortfall shortfall);
void report_refusal(const struct henge_transfers *transfers);
void report_step(struct henge_transfers *transfers);

/* move_report.c */
void move_report_step(struct henge_transfers *transfers);

/* own_marker.c */
struct outlook {
    bool is_waiting; /* for any member: see is_waited_for */
    bool is_steady;  /* the current and the next ring place every range alike */
    bool has_next;   /* the next ring has an owner */
};

enum henge_status own_marker_begin(struct henge_transfers *transfers);
/* Advertises this store's progress. Returns whether the next view will show a change. */
bool own_marker_step(struct henge_transfers *transfers, struct outlook *outlook);
/* Returns how long this member waits after a ring change. A joining member does not. */
uint64_t own_marker_delay_ns(const struct henge_transfers *transfers);
/* Returns from when it announces the digest of its next ranges. */
uint64_t own_marker_digest_ns(const struct henge_transfers *transfers);
bool own_marker_shows_majority(const struct henge_transfers *transfers);

/* progress.c */
/* Returns whether the last poll has seen every ring and every death. If it has not, the member may
 * already have accepted a write in a range that the poll considered safe to delete. */
bool progress_is_up_to_date(struct henge_transfers *transfers);
/* Saves the state, including the rings that have been published since the last poll. */
void progress_end(struct henge_transfers *transfers);

static inline bool sees_majority(const struct henge_transfers *transfers) {
    return atomic_load_explicit(&transfers->roster.sees_majority, memory_order_relaxed);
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
    return peer->is_behind || peer_is_owed(peer);
}

/* The same among the owners of the ranges that this store is to give up. */
static inline bool delays_handoff(const struct henge_transfers *transfers,
                                  const struct store_peer *peer) {
    const struct successors *successors = &transfers->successors;
    return peer->review == successors->reviews &&
           (peer->unconfirmed_review == successors->reviews || is_waited_for(transfers, peer));
}

/* The test behind henge_transfers_waits_for. */
static inline bool delays_member(const struct henge_transfers *transfers,
                                 const struct store_peer *peer) {
    return transfers->roster.is_departing ? delays_handoff(transfers, peer)
                                          : is_waited_for(transfers, peer);
}

#endif
