/* membership/membership.h - a node's view of its cluster, and the protocol that maintains it:
 * gossip, anti-entropy, join, leave and suspicions. Probing is in detector/detector.h.
 *
 *     packets, time, detector reports -> membership -> messages (outbox), changes (observer)
 *
 * The module is a sans-I/O state machine: it opens no sockets, reads no clocks and starts no
 * threads. Nothing is allocated per packet. Memory use is bounded, and grows only when members join
 * or a rarely used feature is first needed. All calls on a struct membership must come from one
 * thread (the gossip thread, in the runtime), and `now_ns` must be monotonic.
 *
 * The *receive watermark* is the time up to which all received packets have been delivered to this
 * module. A suspect is declared dead only once the watermark (the watermark_ns argument of
 * membership_step) has passed the suspicion's deadline. */
#ifndef MEMBERSHIP_MEMBERSHIP_H
#define MEMBERSHIP_MEMBERSHIP_H

#include "base/memory.h"
#include "henge/config.h"
#include "henge/health.h"
#include "henge/members.h"
#include "membership/detector/detector_types.h"
#include "membership/rules/majority.h"
#include "membership/rules/removal_limits.h"
#include "membership/state/diagnosis.h"
#include "membership/state/installed_ring.h"
#include "membership/state/member.h"
#include "membership/state/settings.h"
#include "membership/state/topology_blob.h"
#include "membership/wire/outbox.h"
#include <stdint.h>

struct membership;
struct owner_list;

/* Returns NULL if out of memory, or if `self` exceeds a limit or does not fit in one datagram. */
struct membership *membership_create(const struct membership_settings *settings,
                                     const struct membership_observer *observer,
                                     struct record_pool *pool, struct memory *memory,
                                     uint64_t now_ns);
void membership_destroy(struct membership *membership);

/* Applies the settings that can change at run time: the gossip rate, and how long members are
 * suspected, held out of the ring, displayed and remembered. */
void membership_reconfigure(struct membership *membership,
                            const struct membership_settings *settings, uint64_t now_ns);

/* Updates the wall clock, which may have been set after the node was created. Generations are
 * derived from wall clocks, and are accepted up to a year ahead of this one. */
void membership_wall_set(struct membership *membership, uint64_t wall_ms, uint64_t now_ns);

/* The three entry points: handle a packet, run expired timers, and get the next deadline.
 * membership_receive returns false if the packet calls for no step before the current deadline. */
bool membership_receive(struct membership *membership, const uint8_t *message, size_t bytes,
                        const struct packet_source *source, uint64_t now_ns, struct outbox *outbox);
void membership_step(struct membership *membership, uint64_t now_ns, uint64_t watermark_ns,
                     struct outbox *outbox);
uint64_t membership_deadline(const struct membership *membership);
/* Set while packets arrive faster than this process can read or handle them. Retransmissions of
 * updates are deferred meanwhile, and new records are gossiped. */
void membership_backlog(struct membership *membership, bool has_backlog);
/* Set while this process is under sustained overload. A join burst is then disseminated in fewer,
 * larger rounds (lazy_push.h). */
void membership_overloaded(struct membership *membership, bool is_overloaded);
bool membership_is_overloaded(const struct membership *membership);
/* Set while this process has too many offer pulls in flight for this node to start another. */
void membership_offers_wait(struct membership *membership, bool must_wait);
bool membership_is_pulling_offer(const struct membership *membership);
/* True while this process is overloaded and is fetching a table with many new members. */
bool membership_is_catching_up(const struct membership *membership);
/* True if an expired suspicion is waiting for the watermark. The caller should then advance the
 * watermark to the current time. */
bool membership_wants_watermark(const struct membership *membership);

/* Reports that this process was paused for gap_ns, which extends all suspicion deadlines. A process
 * that took this node's name meanwhile may keep it. The gossip and detector threads both report a
 * pause; the overlap counts once. */
void membership_paused(struct membership *membership, uint64_t gap_ns, uint64_t now_ns);

/* Handles a detector report, ignoring it if it concerns an old generation or version. Returns true
 * if a step may have work to do. A peer's fingerprint usually needs no step, because that peer
 * still agrees or all peers do. */
bool membership_report(struct membership *membership, const struct detector_report *report,
                       uint64_t now_ns);
/* Runs one prefetch stage (base/prefetch.h) for this report, or for a step if it is NULL. */
void membership_prefetch(const struct membership *membership, const struct detector_report *report,
                         uint32_t stage);
/* False while no pings arrive at this node's advertised address. The node then stays out of the
 * ring (flap_damping.h). */
bool membership_is_self_reachable(const struct membership *membership);

/* True if this node has lost its name because the cluster had replaced it (succession.h). */
bool membership_was_replaced(const struct membership *membership);

/* Counts how often this node has learned that it may have missed writes, because another member
 * declared it dead while it was not with a strict majority (absence.h). Independent of the
 * ring state. */
uint32_t membership_absences(const struct membership *membership);

/* The pauses of this process that were longer than the shortest suspicion. */
struct pause_counts {
    uint32_t all;
    uint32_t untolerated; /* the others may have declared this node dead meanwhile */
};
struct pause_counts membership_pauses(const struct membership *membership);

/* The list of owners (owner_list.h). */

/* Whether this node reaches a majority of the owners (own_side.h). False once it has left. */
bool membership_has_majority(const struct membership *membership);
/* The same among the owners that have this node's role. */
bool membership_has_role_majority(const struct membership *membership);
/* True if it claims a majority, but seems to reach less than three fifths while others are silent.
 * A quorum check's sample cannot decide that, so its suspicions must not wait for any budget. */
bool membership_majority_is_in_doubt(const struct membership *membership);
/* The numbers behind membership_has_majority, for people. */
struct head_count membership_head_count(const struct membership *membership);
const struct owner_list *membership_owner_list(const struct membership *membership);
/* Returns which invariant of the list is violated, or NULL. O(members). */
const char *membership_verify_owners(const struct membership *membership);
/* Call this when the ring's source has changed. With `is_placed`, the observer's is_placed_owner
 * names the owners from now on. O(members). */
void membership_owners_changed(struct membership *membership, bool is_placed);
/* The application has created transfers, so no dead owner may be forgotten any more. With
 * `is_restored`, the node ignores saved addresses, and takes its store from its seeds. */
void membership_back_transfers(struct membership *membership, bool is_restored);
/* Adds a member from a saved list, unless this node knows better. Returns false if out of
 * memory. */
bool membership_restore_missing(struct membership *membership, const struct missing_member *member,
                                uint64_t now_ns);
/* Turns the members that are still MISSING_AWAITED into MISSING_DEAD. */
void membership_stop_awaiting(struct membership *membership, uint64_t wall_ms);

/* Streams. */
void membership_stream_payload_done(struct membership *membership, uint64_t stream_payload_token);
void membership_stream_ended(struct membership *membership, uint64_t request_token, bool failed,
                             uint64_t now_ns);

/* Commands. */

/* Contacts all seeds concurrently, and retries at least once a second until the node has joined.
 * The seeds are kept for partition healing. If count is 0, the previous seeds are used. After a
 * leave, this starts a new generation. */
void membership_join(struct membership *membership, const struct henge_address *seeds, size_t count,
                     uint64_t now_ns);
/* Replaces the seeds after their names have been re-resolved. Does nothing if count is 0. */
void membership_seeds_set(struct membership *membership, const struct henge_address *seeds,
                          size_t count);
/* Clears the seeds. Has no effect during a join. */
void membership_seeds_forget(struct membership *membership);
/* Writes up to `max` distinct addresses for the owner to save and pass as `former` after a restart,
 * and returns their number. Up to half belong to absent members, the rest to live ones. */
uint32_t membership_former_addresses(const struct membership *membership,
                                     struct former_peer *peers_out, uint32_t max);
enum membership_join_state membership_join_state(const struct membership *membership);
/* True while a join has reached a cluster but has not yet fetched its member list. */
bool membership_join_is_incomplete(const struct membership *membership);
/* Until this time only a seed's reply completes the join, because a caller is waiting for the seeds
 * specifically. */
void membership_join_seeds_only(struct membership *membership, uint64_t until_ns);
/* Writes why the join was rejected, if not by a seed, and otherwise an empty string. Returns its
 * length, as snprintf does. */
int membership_join_reason(const struct membership *membership, char *text, size_t capacity);
/* True until it is clear that this node will not withdraw because of a member's release. */
bool membership_is_first_start(const struct membership *membership);
/* The replies to this join so far, as a bit mask of 1 << enum seed_outcome. */
uint32_t membership_join_outcomes(const struct membership *membership);
/* Describes the reply of the seed at `index`, and what the operator can do about it. Returns false
 * if the index is out of range. */
bool membership_join_report(const struct membership *membership, uint32_t index, char *text,
                            size_t capacity);

void membership_leave(struct membership *membership, uint64_t now_ns, uint64_t deadline_ns);
enum membership_leave_state membership_leave_state(const struct membership *membership);
/* The number of distinct members that have acknowledged the leave. */
uint32_t membership_leave_acks(const struct membership *membership);

/* Evicts a member on the operator's behalf: its current generation becomes LEFT, irrefutably, and
 * it stops participating until an explicit join. Returns HENGE_NOT_FOUND if the slot has no member
 * to evict, or HENGE_NO_MEMORY. */
enum henge_status membership_evict(struct membership *membership, uint32_t slot, uint64_t now_ns);
/* Evicts a member that is not in the table, in the latest generation that this node knows. Returns
 * HENGE_NOT_FOUND if the member has already left, or is unknown. */
enum henge_status membership_evict_forgotten(struct membership *membership, uint64_t name_hash,
                                             uint64_t now_ns);
/* True if the member is LEFT because it was evicted. */
bool membership_is_evicted(const struct membership *membership, uint32_t slot);
/* Returns the generation in which the member was evicted, or 0 if this node knows of none. */
uint64_t membership_evicted_generation(const struct membership *membership, uint64_t name_hash);

/* Sends up to BROADCAST_BYTES_MAX bytes to the applications of all live members, including this one
 * (broadcast.h). The next step sends the first copies. Returns false if out of memory. */
bool membership_broadcast(struct membership *membership, const void *payload, size_t payload_bytes,
                          uint64_t now_ns);

/* Updates this node's record, keeping its name and generation and raising its payload version. The
 * ring state is unchanged, except that ACTIVE completes token selection. Returns HENGE_INVALID for
 * a bad field (record_fields_check names it), or HENGE_FULL if the record does not fit in one
 * datagram, or takes reserved space (metadata_space.h). */
enum henge_status membership_set_payload(struct membership *membership,
                                         const struct record_fields *fields, uint64_t now_ns);

/* Like membership_set_payload, for a record that reports a failure. That is gossiped like a change
 * of liveness, because the tree would have to wait for the very members that have failed. */
enum henge_status membership_report_failure(struct membership *membership,
                                            const struct record_fields *fields, uint64_t now_ns);

/* Notes that the owner has set these labels (enum record_label) since the node started, so that a
 * predecessor's do not replace them. */
void membership_claim_labels(struct membership *membership, uint32_t labels);
uint32_t membership_claimed_labels(const struct membership *membership);

/* Returns the fields of this node's record as a starting point for membership_set_payload. The
 * weight, vnodes and token choices are those that the owner set, even if the record hides them. */
void membership_own_fields(const struct membership *membership, struct record_fields *fields_out);
/* Sets the health that the application reports (load_shedding.h). */
enum henge_status membership_set_health(struct membership *membership, enum henge_health health,
                                        uint64_t now_ns);
/* Advertises whether this node accepts requests. The protocol itself ignores that. */
enum henge_status membership_set_serving(struct membership *membership, bool is_serving,
                                         uint64_t now_ns);
/* Returns the last generation whose eviction this node has undone (rejoins_after_eviction), or 0.
 * `evictor_out` receives the name hash of the evicting member, or 0. */
uint64_t membership_eviction_undone(const struct membership *membership, uint64_t *evictor_out);

/* Sets the ring state requested by the operator. It applies until the next such call. */
enum henge_status membership_set_ring_state(struct membership *membership,
                                            enum henge_ring_state state, uint64_t now_ns);
/* Sets whether the node must stay JOINING until its application has the data that it will own.
 * Other reasons for that state are unaffected, and the next step updates the record. The flag
 * starts out set if the node's first record is JOINING, and membership_set_ring_state clears it. */
void membership_await_data(struct membership *membership, bool awaits_data);
bool membership_is_awaiting_data(const struct membership *membership);
/* Sets whether the application fetches its data whenever the node is JOINING, and then clears that
 * flag. If so, a node that has lost its place in the ring awaits its data again (place.h). */
void membership_can_refill(struct membership *membership, bool can_refill);
/* True while a node that is joining its first cluster stays JOINING because its owner has not yet
 * chosen its tokens. Cleared by membership_set_payload with ACTIVE, or by
 * membership_set_ring_state. */
bool membership_is_choosing_tokens(const struct membership *membership);

/* Sets the fingerprint of the owner's ring, for comparison with those of other members. */
void membership_ring_changed(struct membership *membership, uint64_t fingerprint, uint64_t now_ns);
/* A hash of the cluster-wide settings. */
uint64_t membership_shared_settings(const struct membership *membership);

/* The storage policy. */

struct saved_owners;

/* What keeps dead owners in the ring beyond their delay. */
enum removal_limit membership_removal_limit(const struct membership *membership);
/* Changes when the saved owners would give another ring, and is 0 if there are none. O(members). */
uint64_t membership_owners_digest(const struct membership *membership);
/* Returns NULL if out of memory. */
struct saved_owners *membership_save_owners(const struct membership *membership,
                                            struct memory *memory);
/* Call this before joining. Returns HENGE_CORRUPT or, for another cluster's ring, HENGE_CONFLICT,
 * and then restores nothing. Returns HENGE_FULL if some owners do not fit. */
enum henge_status membership_restore_owners(struct membership *membership,
                                            const struct saved_owners *saved, uint64_t now_ns);

/* Installs a ring on all members, under a version chosen by the application. The bytes are copied.
 * See ring_spread.h for the return values. */
enum henge_status membership_install_ring(struct membership *membership, uint64_t version,
                                          const void *bytes, size_t size, uint64_t now_ns);
/* The newest installed ring, or NULL if there is none. */
const struct installed_ring *membership_installed_ring(const struct membership *membership);

/* Adopts a committed topology record, which the next step pushes to the other members
 * (topology_spread.h). The bytes are copied. From then on, installed rings are refused.
 *
 *   HENGE_OK        It was adopted, or was held already.
 *   HENGE_STALE     A later epoch is held.
 *   HENGE_CONFLICT  A record of another cluster is held.
 *   HENGE_REFUSED   This epoch is held with different bytes.
 *   HENGE_INVALID   The cluster ID, epoch or size is 0.
 *
 * Otherwise HENGE_FULL if it is too large, HENGE_NO_MEMORY, or the observer's result. */
enum henge_status membership_install_topology(struct membership *membership, uint64_t cluster_id,
                                              uint64_t epoch, const void *bytes, size_t size,
                                              uint64_t now_ns);
/* Notes that the record that has just been installed came from data_dir. Members without a record
 * do not get it until a peer has confirmed its cluster ID, or a later epoch has been installed. */
void membership_topology_restored(struct membership *membership);
/* The latest topology record, or NULL in gossip mode. */
const struct topology_blob *membership_topology(const struct membership *membership);
/* Never NULL. */
const struct topology_diagnosis *membership_topology_diagnosis(const struct membership *membership);

/* From the next step until membership_census_end, asks the listed members which record they hold
 * (census.h). on_answer is called at most once for each index. Returns HENGE_BUSY if an earlier
 * census has not been ended. May also return HENGE_NO_MEMORY. */
enum henge_status membership_census_begin(struct membership *membership, enum census_kind kind,
                                          const uint64_t *name_hashes, uint32_t count,
                                          census_answer_function *on_answer, void *context,
                                          uint64_t now_ns);
void membership_census_end(struct membership *membership);

struct table;

/* Queries. Slots run from 0 to membership_slots - 1. Slot 0 is this node. */
uint32_t membership_slots(const struct membership *membership);
/* The expected number of slots, or 0 if unknown. */
uint32_t membership_slots_expected(const struct membership *membership);
const struct member *membership_member(const struct membership *membership, uint32_t slot);
/* The whole table, for fast scans. Valid until the next mutating call. */
const struct table *membership_table(const struct membership *membership);
/* How many of this node's last 8 periodic probes have failed. */
uint32_t membership_failed_probes(const struct membership *membership);
/* Returns UINT32_MAX if no member has this name. */
uint32_t membership_find(const struct membership *membership, uint64_t name_hash);
/* The slot of the member that points to this record, or NO_SLOT. */
uint32_t membership_find_record(const struct membership *membership, const struct record *record);
uint64_t membership_fingerprint(const struct membership *membership);
/* When the fingerprint last changed. */
uint64_t membership_fingerprint_since(const struct membership *membership);
/* True while any suspicion or deferred report is pending. Ring publication waits for the
 * outcome. */
bool membership_is_suspecting(const struct membership *membership);
/* Until this time, members are returning from a partition or ending their rejoin holds. */
uint64_t membership_healing_until(const struct membership *membership);
/* False if no member is left that could return or end a hold. */
bool membership_awaits_members(const struct membership *membership);
/* D: the time for an update to reach all members with probability 1 - 10^-6 at 10% packet loss. */
uint64_t membership_dissemination_bound_ns(const struct membership *membership);
/* The minimum suspicion timeout at the current cluster size. */
uint64_t membership_suspicion_min_ns(const struct membership *membership);

/* Releases a forgotten slot for reuse. Call it once no view refers to the slot. */
void membership_slot_free(struct membership *membership, uint32_t slot);
/* Releases all forgotten slots, for an owner without views. O(slots). */
void membership_slots_free(struct membership *membership);

void membership_diagnose(const struct membership *membership, struct diagnosis *diagnosis_out);
const struct cluster_merge *membership_last_merge(const struct membership *membership);
const struct store_ids *membership_stores(const struct membership *membership);
const struct store_conflict *membership_store_conflict(const struct membership *membership);
/* NULL if there has been none. */
const struct refusals *membership_refusals(const struct membership *membership);
/* The member because of whose release this node has withdrawn, or NULL. */
const struct record *membership_unsupported_member(const struct membership *membership);
void membership_counters_get(struct membership *membership, struct membership_counters *out);

#endif
