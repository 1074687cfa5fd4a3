/* membership/detector/detector.h - the failure detector: probes, round-trip times, local health,
 * and this node's own version.
 *
 *     packets, time  ->  detector  ->  PING, ACK, ... (outbox), reports about peers (observer)
 *
 * The probe is SWIM's (Das, Gupta, Motivala, DSN 2002, section 3), with Lifeguard's local health
 * and NACKs (Dadgar, Phillips, Currey, DSN 2018, sections IV A-C). Like membership.h, this module
 * is a sans-I/O state machine. It keeps its own peer list and shares no state with gossip, so a
 * stalled gossip thread delays the declaration of deaths but the node still answers pings. All
 * calls must come from the thread that owns the detector.
 *
 * A probe cannot fail until the receive watermark (membership.h) has passed its end. A step that
 * runs more than min(period, 500 ms) late indicates that this node was paused, which abandons the
 * active probes and worsens local health. After a pause of two periods or more the other members
 * will suspect this node, so it also raises its version. */
#ifndef MEMBERSHIP_DETECTOR_DETECTOR_H
#define MEMBERSHIP_DETECTOR_DETECTOR_H

#include "base/memory.h"
#include "membership/detector/detector_types.h"
#include "membership/wire/outbox.h"
#include <stddef.h>
#include <stdint.h>

struct detector;
struct peer_interning; /* peer_interning.h */

/* `peer_interning` is shared by the detectors of one thread and must outlive them. */
struct detector *detector_create(const struct detector_settings *settings,
                                 const struct detector_observer *observer,
                                 struct peer_interning *peer_interning, struct memory *memory,
                                 uint64_t now_ns);
/* May be called from a thread other than that of `peer_interning`, provided that the latter has
 * called detector_peers_clear first. */
void detector_destroy(struct detector *detector);

/* The three entry points: handle a packet, run expired timers, and get the next deadline. */
void detector_receive(struct detector *detector, const uint8_t *message, size_t bytes,
                      const struct packet_source *source, uint64_t now_ns, struct outbox *outbox);
void detector_step(struct detector *detector, uint64_t now_ns, uint64_t watermark_ns,
                   struct outbox *outbox);
uint64_t detector_deadline(const struct detector *detector);
/* True if a timed-out probe is waiting for the watermark. */
bool detector_wants_watermark(const struct detector *detector);

/* Runs one prefetch stage (base/prefetch.h) for a packet from this name hash, or for the next probe
 * if it is 0. Returns the peer's likely slot, or UINT32_MAX if that is not yet known. */
enum { DETECTOR_PREFETCH_STAGES = 4 };
uint32_t detector_prefetch(const struct detector *detector, uint64_t sender, uint32_t stage);

/* Input from the runtime. */

/* A stream has finished with its payload (outbox.h). */
void detector_stream_payload_done(struct detector *detector, uint64_t token);
/* The host at this address has reported a closed port (ECONNREFUSED). A probe that is waiting for
 * this peer starts its indirect stage immediately. The error can be forged, so a periodic probe
 * does not fail any sooner, but one prompted by a hint or a suspicion gives the indirect probers
 * only two timeouts. If a refused probe fails, the suspicion timeout is shorter
 * (state/suspicion.h). */
void detector_refused(struct detector *detector, const struct henge_address *address,
                      uint64_t now_ns);
/* Other traffic suggests that this peer has failed, so it is probed immediately. The probe alone
 * decides, and its success does not improve local health. Each source is limited to two hints
 * per peer and eight in total per period; the others are dropped. A hint also starts a check of
 * the direct path (paths.h). */
void detector_hint(struct detector *detector, uint64_t name_hash, enum hint_source source,
                   uint64_t now_ns);
/* This peer's other traffic has stopped, so it is probed immediately. Such a *silence check* has no
 * effect on membership: it starts no suspicion, and changes neither local health nor round-trip
 * estimates. It ends in REPORT_PEER_SILENT only if this node was healthy and on schedule
 * throughout, and a majority of the indirect probers have confirmed the failure with NACKs. A peer
 * whose round-trip time is unknown is not checked. */
void detector_check_silence(struct detector *detector, uint64_t name_hash, uint64_t now_ns);
/* Reports this thread's load since the last call: its scheduling delay, how full its inbox was, and
 * how many packets the socket dropped. Overload worsens local health, by at most one point per
 * period, before any replies are missed. */
void detector_strain(struct detector *detector, uint64_t lateness_ns, uint32_t inbox_permille,
                     uint64_t drops);
/* Reports how long this process has been behind on its input, or 0 if it has caught up. Replies may
 * be delayed by that much, both here and at peers on the same machine, so probes wait longer until
 * the next call. */
void detector_backlog(struct detector *detector, uint64_t backlog_ns);
/* The machine was suspended for gap_ns, which is not reflected in now_ns. A long enough gap counts
 * as a pause. The next step handles it, after the queued packets. */
void detector_suspended(struct detector *detector, uint64_t gap_ns);

/* Input from gossip. */

/* A sizing hint: the number of slots to allocate at the next growth, or 0 if unknown. */
void detector_peers_expect(struct detector *detector, uint32_t slots);
void detector_peer_set(struct detector *detector, uint32_t slot, const struct detector_peer *peer);
void detector_peer_remove(struct detector *detector, uint32_t slot);
/* Removes all peers, before the detector is destroyed. */
void detector_peers_clear(struct detector *detector);
/* Probes this peer immediately, in addition to the periodic probe: a direct ping, then indirect
 * probes and a retry, each with the peer's own timeout. A failure is reported as
 * REPORT_PROBE_FAILED, and a higher version as REPORT_PEER_ALIVE. Has no effect if all verification
 * probes are in use. If local health is poor or `reports_failure` is false, the suspect gets a
 * single ping and no failure is reported. */
void detector_verify(struct detector *detector, uint32_t slot, uint64_t generation,
                     uint32_t version, bool reports_failure);
/* Only suspicions can decide whether this node still has a majority. For two periods, congestion
 * therefore does not hold back verifications. */
void detector_majority_in_doubt(struct detector *detector);
/* Refutes a suspicion in this generation. The new version, max(own, reported) + 1, is reported as
 * REPORT_SELF_VERSION. */
void detector_suspected(struct detector *detector, uint64_t generation, uint32_t version);
/* Another member is trying to contact this node, perhaps without knowing it as a member. Only an
 * unreachable node reacts (reachability.h). */
void detector_contacted(struct detector *detector);
/* Starts a new generation, and undoes detector_silence. */
void detector_generation_set(struct detector *detector, uint64_t generation);
/* This node is no longer a member, so it stops sending and replying. */
void detector_silence(struct detector *detector);
/* Sets the member table fingerprint that PINGs and ACKs carry. */
void detector_fingerprint_set(struct detector *detector, uint64_t fingerprint, uint64_t since_ns);
/* Sets the ring fingerprint and the hash of the cluster-wide settings, which probes compare. */
void detector_checksums_set(struct detector *detector, uint64_t ring, uint64_t shared_settings);

uint32_t detector_version(const struct detector *detector);
uint32_t detector_health(const struct detector *detector); /* 0 (healthy) to 8 */
void detector_counters_get(const struct detector *detector, struct detector_counters *out);

#endif
