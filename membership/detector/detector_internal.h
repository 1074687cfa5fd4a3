/* membership/detector/detector_internal.h - the state of a detector, private to this directory.
 *
 *     detector.c      create, receive, step, deadline, and the peer list
 *     schedule.c      when probes start, and their timeouts
 *     probe.c         the stages of a probe, up to its result
 *     late_answers.c  pings that outlive their probe
 *     receive.c       message handlers
 *     indirect.c      indirect probes on behalf of other nodes
 *     send.c          outgoing messages, by datagram and by stream
 *     notify.c        reports to the observer, retried until it accepts them
 *     own_liveness.c  this node's version, local health and pauses
 *     datagram_path.c whether this node's datagrams are blocked
 *     link_quality.c  whether it loses many of them, or is dead without knowing
 *     congestion.c    whether the link to a zone is congested
 *     paths.h         which peers answer this node directly
 *
 * Detector thread only. */
#ifndef MEMBERSHIP_DETECTOR_DETECTOR_INTERNAL_H
#define MEMBERSHIP_DETECTOR_DETECTOR_INTERNAL_H

#include "base/random.h"
#include "membership/detector/detector_types.h"
#include "membership/detector/link_state.h"
#include "membership/detector/paths.h"
#include "membership/detector/peers.h"
#include "membership/detector/reachability.h"
#include "membership/detector/sent_times.h"
#include "membership/detector/timeouts.h"
#include "membership/wire/outbox.h"
#include "membership/wire/probe_wire.h"

enum {
    DEAD_PERIODS = 10,  /* periods between pings to DEAD peers */
    RETRY_DIVISOR = 10, /* a failed send or report is retried after period / 10 */
    VERIFICATIONS_MAX = 8,
    PROBES_MAX = 1 + VERIFICATIONS_MAX,
    INDIRECT_PINGS_MAX = 64,
    NACK_PERCENT = 80, /* of the remaining time, so the NACK arrives before the probe ends */
    PENDING_REPORTS_MAX = 64,
    HINTED_PEERS_MAX = 4, /* peers probed on the hints of one source within half a period */
    /* The maximum direct timeout, in periods, for a peer whose round trip takes longer than the
     * settings allow for. */
    FAR_PERIODS = 2,
    HINT_HISTORY_MAX = 16,
    HINT_HISTORY_PERIODS = 4,
    SILENCE_CHECKS_MAX = 4,   /* at a time; they count toward VERIFICATIONS_MAX */
    INDIRECT_PROBERS_MAX = 8, /* the limit of probe.indirect in henge/config.h */
    PROBE_RETRIES_MAX = 5     /* pings after the first: one per timeout until the probe ends */
};

/* One probe (SWIM, DSN 2002, section 3.1): the periodic probe, the verification of a suspect, a
 * hinted probe, or a silence check.
 *
 *   IDLE -> (ASKED ->) UNSENT -> DIRECT -> INDIRECT -> (WAITING ->) failed, IDLE
 *                       ping sent   timeout        end of the probe
 *
 * In ASKED, gossip has requested a verification, which starts at the next step. In WAITING, the
 * probe has timed out but the receive watermark (membership.h) has not yet passed its end, so a
 * reply may still be queued. An ACK completes a probe in any stage. */
enum probe_stage {
    PROBE_IDLE = 0,
    PROBE_ASKED,
    PROBE_UNSENT,
    PROBE_DIRECT,
    PROBE_INDIRECT,
    PROBE_WAITING
};

struct probe_target {
    uint32_t slot;
    uint32_t version; /* at the start of the probe; a failure suspects this version */
    uint64_t name_hash;
    uint64_t generation;
};

struct probe {
    enum probe_stage stage;
    bool reports_failure;  /* a full verification, rather than a single ping */
    bool is_hinted;        /* without reports_failure, it fails only on a closed port */
    bool is_silence_check; /* detector_check_silence; is_hinted is set too */
    bool is_refused;  /* the target's host reported a closed port, so waiting longer is useless */
    bool is_extended; /* the probers have been asked again, over streams */
    struct probe_target target;
    uint64_t end_ns;  /* replies received up to this time count */
    uint64_t next_ns; /* when this stage ends or is retried */
    uint64_t timeout_ns;
    /* Each message has a distinct sequence number; 0 if it was not sent. */
    uint32_t sequence_direct, sequence_indirect, sequence_stream;
    uint32_t retry_sequences[PROBE_RETRIES_MAX];
    uint32_t retries;
    uint64_t direct_sent_ns, retry_sent_ns; /* retry_sent_ns is that of the latest retry */
    uint32_t probers_asked;
    uint32_t nacked;                        /* bit i is set once probers[i] has sent its NACK */
    uint64_t probers[INDIRECT_PROBERS_MAX]; /* name hashes */
};

/* Pings that are answered after their probe has ended.
 *
 * If a peer's round-trip time exceeds the timeout, all its replies are late. If only timely replies
 * were measured, its timeout would never grow and every probe would fail. The first ping of a probe
 * is therefore remembered if it is still unanswered when the probe ends. When its reply arrives,
 * another ping measures the round-trip time, however long that takes. The late reply itself is not
 * measured, because the peer may only have stalled briefly. The list is allocated on first use. */
enum { LATE_PINGS_MAX = 16 }; /* the oldest is replaced first */

struct late_ping {
    uint64_t name_hash; /* of the pinged peer */
    uint64_t generation;
    uint64_t sent_ns;
    uint32_t sequence; /* 0 if unused or answered */
    bool is_measuring; /* sent to measure the round-trip time, not by a probe */
};

struct late_answers {
    struct memory *memory;
    struct late_ping *pings;
    uint32_t capacity; /* up to LATE_PINGS_MAX */
    uint32_t count;
    uint32_t oldest; /* index of the oldest entry, once the list is full */
};

/* An indirect probe that this node performs on behalf of another node, the origin. */
struct indirect_ping {
    uint32_t sequence; /* of this node's ping; 0 if the entry is free */
    uint32_t origin_sequence;
    struct henge_address origin;
    uint64_t origin_generation;
    uint64_t target_name_hash;
    uint64_t target_generation;
    uint64_t next_ns; /* when the NACK is due; after that, when the origin's probe ends */
    uint64_t end_ns;
    uint32_t stream; /* on which the request arrived, or 0 for a datagram */
    bool is_nacked;
};

struct indirect_pings {
    struct memory *memory;
    struct indirect_ping *table;
    uint32_t capacity; /* up to INDIRECT_PINGS_MAX */
    uint32_t count;
};

/* Reports about one peer that the observer has not yet accepted. */
enum { PENDING_FAILED = 1, PENDING_ALIVE = 2, PENDING_NOT_ME = 4, PENDING_ALL = 7 };

struct pending {
    uint64_t alive_generation; /* the generation that PENDING_ALIVE reports */
    uint32_t alive_version;
    uint16_t slot;
    uint8_t reports; /* PENDING_* flags; 0 if the entry can be removed */
};

/* Empty unless the gossip thread is stalled. Reports that do not fit are dropped, since the next
 * probe rediscovers a failure and the next reply a higher version. */
struct pending_reports {
    struct memory *memory;
    struct pending *table;
    uint32_t capacity; /* up to PENDING_REPORTS_MAX */
    uint32_t count;
};

/* Message buffers lent to streams. If all are in use or allocation fails, stream probes are neither
 * sent nor answered. */
struct lent_payload {
    uint8_t bytes[2 + PROBE_WIRE_BYTES_MAX]; /* [u16 bytes][message] */
    bool is_lent;
};

struct datagram_path {
    uint32_t streamed;       /* probes answered over a stream since the last datagram reply */
    uint16_t suspected_slot; /* the last one since then, without asking probers over streams */
    bool is_blocked;
    uint64_t since_ns; /* when the first of them was answered */
};

/* The peers that only streams reach, although datagrams to other peers may work. Indirect probes
 * use streams on those hops as well. */
struct stream_peers {
    uint64_t slots; /* bit slot % 64; a collision costs one stream, or delays the effect */
    /* The stream ping of the last probe whose direct pings went unanswered. */
    uint32_t sequence;
};

struct recent_hint {
    uint64_t name_hash;
    uint64_t until_ns; /* the entry is free after this time */
};

/* Local health returns to `score`, its value before a series of pauses, at `due_ns`. */
struct pause_recovery {
    uint64_t due_ns; /* or TIME_NEVER */
    uint32_t score;
};

struct detector {
    struct detector_settings settings;
    struct detector_observer observer;
    struct memory *memory;
    struct outbox *outbox; /* valid during the current call */
    struct random random;
    struct peers peers;
    struct probe *probes; /* the periodic probe, followed by the verifications */
    uint32_t probes_count;
    struct indirect_pings indirect_pings;
    struct late_answers late_answers;
    struct unanswered_peers unanswered_peers;
    struct paths paths;
    /* Allocated on first use. */
    struct lent_payload *stream_payloads[DETECTOR_STREAM_PAYLOADS_MAX];
    struct detector_counters counters;
    uint64_t now_ns; /* the time of the current call */
    uint32_t sequence;
    struct sent_times sent_times;
    struct rtt rtt_of_all; /* across all peers; used for a peer that has not been measured */
    uint64_t backlog_ns;   /* as capped by detector_backlog */
    uint32_t contact_slot; /* the peer whose message arrived last; 0 before the first */

    /* Schedule. */
    uint64_t next_period_ns;  /* TIME_NEVER if there is no peer to probe */
    uint32_t periods_to_dead; /* periods until the next ping to a DEAD peer */
    bool is_unscheduled;      /* the next step picks a random phase for the first period */

    /* This node. */
    uint64_t generation;
    uint32_t version;
    uint64_t fingerprint;
    uint64_t fingerprint_since_ns;
    uint64_t ring, shared_settings; /* detector_checksums_set */
    struct datagram_path datagram_path;
    struct stream_peers stream_peers;
    struct link_quality link;
    struct local_health health;
    struct own_reach reach;
    uint64_t strained_ns; /* when overload last worsened local health, or 0 */
    /* The length of a detected pause, which the next step handles. */
    uint64_t pause_ns;
    struct pause_recovery recovery;
    uint64_t recent_pause_until_ns; /* a pause that begins before this time is a repeated one */
    uint64_t pausing_until_ns;      /* the same time, once there has been a repeated one */
    bool is_silent;                 /* set by detector_silence */

    /* Reports that the observer has not yet accepted. */
    struct pending_reports pending_reports;
    uint64_t report_retry_ns; /* TIME_NEVER if there are none */
    uint64_t peers_due_ns;    /* when to request all peers again; TIME_NEVER if none is missing */
    uint64_t pause_pending_ns;
    bool is_version_pending;
    bool is_reach_pending;
    bool is_path_pending;
    bool is_probes_pending;
    uint8_t failed_reported;
    uint8_t outcomes; /* one bit for each of the last 8 periodic probes; 1 = failed */

    struct recent_hint hints[HINT_SOURCES][HINTED_PEERS_MAX];
    /* Peers that were probed on the application's hints, for as long as those keep coming. */
    struct recent_hint hint_history[HINT_HISTORY_MAX];
};

/* schedule.c */
void schedule_step(struct detector *detector);
uint64_t schedule_deadline(const struct detector *detector);
void schedule_hint(struct detector *detector, const struct peer *peer, enum hint_source source);
void schedule_silence_check(struct detector *detector, const struct peer *peer);
bool schedule_is_verification_due(const struct detector *detector);
/* The timeout of a probe's direct ping. */
uint64_t schedule_direct_timeout(const struct detector *detector, const struct peer *peer);
/* True if two round trips to this peer exceed the maximum timeout, in which case the operator
 * should change the settings. */
bool schedule_is_far(const struct detector *detector, const struct peer *peer);
/* How long backlogs may delay a reply: this node's backlog, plus as much again at the peer. */
uint64_t schedule_backlogs(const struct detector *detector);
/* The delay before a failed send or report is retried. */
uint64_t schedule_retry(const struct detector *detector);

/* probe.c */
/* Adds at least one probe. Returns false if out of memory or already at PROBES_MAX. */
bool probing_grow(struct detector *detector);
/* Starts a probe of the given duration and sends its first ping. */
void probing_begin(struct detector *detector, struct probe *probe, struct probe_target target,
                   uint64_t length_ns);
/* The target's host has reported a closed port. */
void probing_refused(struct detector *detector, struct probe *probe);
/* Advances the active probes, and concludes those that have timed out. */
void probing_step(struct detector *detector, uint64_t watermark_ns);
uint64_t probing_deadline(const struct detector *detector);
/* The probe that matches this sequence number and incarnation, or NULL. */
struct probe *probing_find(struct detector *detector, uint32_t sequence, uint64_t name_hash,
                           uint64_t generation);
/* Completes a probe on a reply: either the target is alive, or another incarnation answered. */
void probing_answered(struct detector *detector, struct probe *probe, uint32_t sequence);
/* Silence checks do not count, so that they never delay a suspicion. */
bool probing_is_active(const struct detector *detector, uint32_t slot);
/* Abandons the probes of a peer that has changed, since they are now meaningless. */
void probing_abandon(struct detector *detector, uint32_t slot);
/* Ends all probes without a result. */
void probing_end_all(struct detector *detector);

/* When the direct ping with this sequence number was sent, or 0 if there is none or its
 * round trip is not measured. */
uint64_t probe_sent_ns(const struct probe *probe, uint32_t sequence);
/* Counts a prober's NACK, at most once. Returns false if this probe did not ask that prober. */
bool probe_nacked(struct probe *probe, uint32_t sequence, uint64_t prober_name_hash);

/* late_answers.c */
void late_answers_deinit(struct late_answers *answers);
/* Remembers an unanswered ping. */
void late_answers_expect(struct late_answers *answers, const struct late_ping *ping);
/* Removes and returns the ping with this sequence number and incarnation, or returns false. */
bool late_answers_take(struct late_answers *answers, uint32_t sequence, uint64_t name_hash,
                       uint64_t generation, struct late_ping *ping_out);

/* receive.c */
/* The message being handled. */
struct incoming {
    const struct probe_message *message;
    const struct packet_source *source;
    struct peer *peer;    /* the sender if its incarnation is known, otherwise NULL */
    uint64_t received_ns; /* never later than now */
    bool is_direct;       /* it came from the peer's address, or answers a ping to it */
};
void receive_message(struct detector *detector, const struct probe_message *message,
                     const struct packet_source *source);

/* probers.c */
/* Picks up to settings.indirect indirect probers for the peer in this slot. Returns how many. */
uint32_t probers_choose(struct detector *detector, uint32_t target, uint32_t *slots_out);
/* Adds a peer that is likely to be alive to these `count` probers, if a recent probe has failed.
 * `slots` has INDIRECT_PROBERS_MAX entries. Returns the new count. */
uint32_t probers_add_contact(const struct detector *detector, uint32_t target, uint32_t *slots,
                             uint32_t count);

/* indirect.c */
void indirect_ping_req(struct detector *detector, const struct incoming *incoming);
/* Forwards an ACK to the origin. Returns false if it matches no indirect ping. */
bool indirect_ack(struct detector *detector, const struct probe_message *ack);
void indirect_step(struct detector *detector);

void indirect_pings_deinit(struct indirect_pings *pings);
/* Adds an entry, which is valid until the next call. Returns NULL if the table is full or out of
 * memory. */
struct indirect_ping *indirect_pings_add(struct indirect_pings *pings, uint32_t sequence,
                                         uint64_t asked_ns, uint64_t remaining_ns);
void indirect_pings_remove(struct indirect_pings *pings, struct indirect_ping *ping);
/* The entry whose ping matches this sequence number and incarnation, or NULL. */
struct indirect_ping *indirect_pings_find(struct indirect_pings *pings, uint32_t sequence,
                                          uint64_t target_name_hash, uint64_t target_generation);
/* True if this request is already active. The network may duplicate requests. */
bool indirect_pings_has(const struct indirect_pings *pings, const struct henge_address *origin,
                        uint32_t origin_sequence);
/* An entry that is due, or NULL. */
struct indirect_ping *indirect_pings_due(struct indirect_pings *pings, uint64_t now_ns);
uint64_t indirect_pings_deadline(const struct indirect_pings *pings);

/* send.c */
/* Returns the next sequence number. On wraparound it skips 0, which means "not sent". */
uint32_t send_next_sequence(struct detector *detector);
/* Fills in the header and sends the message. Returns false if no buffer is available. */
bool send_message(struct detector *detector, const struct henge_address *address,
                  uint64_t generation, uint8_t type, struct probe_message *message);
/* Like send_message, but over a new stream. */
bool send_message_by_stream(struct detector *detector, const struct henge_address *address,
                            uint64_t generation, uint8_t type, struct probe_message *message);
/* Like send_message, but replies on the stream of a request. */
bool send_stream_answer(struct detector *detector, uint32_t stream, uint8_t type,
                        struct probe_message *message);
/* Like send_message, but replies to the stream or address of the request. */
bool send_answer(struct detector *detector, const struct incoming *question, uint8_t type,
                 struct probe_message *message);
/* If `held` is NULL, the ping carries this node's view of the peer's status. */
bool send_ping(struct detector *detector, const struct peer *peer, uint32_t sequence,
               const struct held *held);
bool send_ping_by_stream(struct detector *detector, const struct peer *peer, uint32_t sequence,
                         const struct held *held);
/* This node's view of the peer's status, in its wire form. */
struct held send_held(const struct detector *detector, const struct peer *peer);
struct vitals send_vitals(const struct detector *detector);
uint8_t send_checksums(const struct detector *detector, uint32_t sequence);
/* The number of streams that have yet to send their message. */
uint32_t send_busy_streams(const struct detector *detector);
void send_deinit(struct detector *detector);

/* notify.c */
/* Passes a report to the observer, and returns false if its queue is full. The functions below
 * retry in that case. */
static inline bool notify(const struct detector *detector, const struct detector_report *report) {
    return detector->observer.on_report(detector->observer.context, report);
}

void notify_failed(struct detector *detector, const struct peer *peer, bool is_port_closed);
void notify_alive(struct detector *detector, const struct peer *peer, uint64_t generation,
                  uint32_t version);
void notify_not_me(struct detector *detector, const struct peer *peer);
void notify_version(struct detector *detector);
void notify_reachable(struct detector *detector);
void notify_datagram_path(struct detector *detector);
void notify_paused(struct detector *detector, uint64_t gap_ns);
/* Records the result of a periodic probe. */
void notify_outcome(struct detector *detector, bool has_failed);
/* Retries the reports that the observer has not accepted. */
void notify_step(struct detector *detector);

void pending_reports_deinit(struct pending_reports *pending_reports);
/* The pending reports about this peer, or NULL. */
struct pending *pending_find(struct pending_reports *pending_reports, uint32_t slot);
/* Adds a report. Returns NULL if the table is full or out of memory. */
struct pending *pending_add(struct pending_reports *pending_reports, uint32_t slot, uint8_t report);
void pending_drop(struct pending_reports *pending_reports, uint32_t slot, uint8_t reports);
void pending_drop_all(struct pending_reports *pending_reports, uint8_t reports);
/* Removes completed entries and returns the number that remain. */
uint32_t pending_compact(struct pending_reports *pending_reports);

/* datagram_path.c */
/* A probe of this peer was answered over a stream but not by datagram. */
void datagram_path_bypassed(struct detector *detector, uint32_t slot);
/* A PING for this node has arrived over a stream. */
void datagram_path_pinged(struct detector *detector, const struct message_header *sender);
/* A reply has arrived by datagram. */
void datagram_path_reset(struct detector *detector);
/* Call it for a peer's own ACK, after probing_answered. */
void datagram_path_acked(struct detector *detector, const struct incoming *ack);
bool datagram_path_needs_stream(const struct detector *detector, uint32_t slot);
/* Call after notify_outcome. */
void datagram_path_probe_failed(struct detector *detector);

/* congestion.c */
/* A periodic probe of this peer starts. */
void congestion_probed(struct detector *detector, const struct peer *peer);
/* Call it for each PING for this incarnation. */
void congestion_pinged(struct detector *detector, const struct incoming *ping);
/* Call it for a known peer's own ACK. Returns true if its zone is to be reported as congested. */
bool congestion_acked(struct detector *detector, const struct incoming *ack);
/* Returns whether the latest answer of the zone with this budget is recent, and was timely. */
bool congestion_is_ruled_out(const struct detector *detector, uint32_t index);
/* The least time before a ping to the peer is repeated, in case its zone's link is thin. */
uint64_t congestion_retry_ns(const struct detector *detector, const struct peer *peer);
/* The timeout that the recent congestion of the peer's zone calls for, or 0. */
uint64_t congestion_timeout_ns(const struct detector *detector, const struct peer *peer);

/* link_quality.c */
/* Call it just before the next periodic probe begins. By then, the replies that lost the race to
 * complete the last one have arrived too. */
void link_quality_sample(struct detector *detector);
/* Call it for each ACK, NACK and PING for this incarnation, before refuting a held status. */
void link_quality_received(struct detector *detector, const struct incoming *incoming);

/* own_liveness.c */
/* Refutes a suspicion with a higher version, unless this node's version is already higher.
 * `reporter` is a name hash, or 0 if unknown. */
void own_refute(struct detector *detector, uint32_t received, uint64_t reporter);
/* A step ran gap_ns late. That counts as a pause if it is long enough and the profile has a pause
 * guard. */
void own_step_late(struct detector *detector, uint64_t gap_ns);
void own_resume(struct detector *detector);
/* True while the packets that it reads may have waited for the end of a pause. */
bool own_has_just_resumed(const struct detector *detector);
void own_recover(struct detector *detector);
/* A ping has reached this node at its advertised address. */
void own_pinged(struct detector *detector);
/* Periodically raises the version of an unreachable node, to prompt a member to ping it. */
void own_announce(struct detector *detector, bool is_contacted);

#endif
