/* membership/membership_internal.h - the state of one node, shared by the top-level files of
 * membership/.
 *
 *     messages.c     message handlers
 *     reactions.c    merges an update and triggers the reactions to the change
 *     step.c         timers and deadlines
 *     membership.c   creation, commands and queries
 *     reports.c      detector report handlers
 *     returns.c      handles the return of a member that was considered dead
 *     ownership.c    connects the list of owners (owners/owners.h)
 *     diagnosis.c    network faults, and differences between members
 *     topology.c     topology records and the census
 *     own_record.c   this node's own record
 *
 * These files connect the modules in protocol/, which are independent of each other. A struct
 * membership belongs to one thread (the gossip thread, in the runtime). */
#ifndef MEMBERSHIP_MEMBERSHIP_INTERNAL_H
#define MEMBERSHIP_MEMBERSHIP_INTERNAL_H

#include "membership/owners/owners.h"
#include "membership/protocol/dissemination/anti_entropy.h"
#include "membership/protocol/dissemination/broadcast.h"
#include "membership/protocol/liveness/challenge.h"
#include "membership/protocol/dissemination/comparison.h"
#include "membership/protocol/dissemination/death_times.h"
#include "membership/protocol/liveness/flap_damping.h"
#include "membership/protocol/dissemination/gossip.h"
#include "membership/protocol/lifecycle/join.h"
#include "membership/protocol/dissemination/lazy_push.h"
#include "membership/protocol/lifecycle/leave.h"
#include "membership/protocol/liveness/load_shedding.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/protocol/liveness/member_check.h"
#include "membership/protocol/lifecycle/name_conflict.h"
#include "membership/protocol/lifecycle/partition_healing.h"
#include "membership/protocol/lifecycle/place.h"
#include "membership/protocol/lifecycle/predecessors.h"
#include "membership/protocol/liveness/refutation.h"
#include "membership/protocol/lifecycle/release_check.h"
#include "membership/protocol/lifecycle/resumption.h"
#include "membership/protocol/partitions/absence.h"
#include "membership/protocol/partitions/quiet_healing.h"
#include "membership/protocol/partitions/return_notice.h"
#include "membership/protocol/partitions/stale_reports.h"
#include "membership/protocol/placement/ring_spread.h"
#include "membership/protocol/lifecycle/seed_locator.h"
#include "membership/protocol/liveness/slow_reports.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/protocol/liveness/stale_peer_check.h"
#include "membership/protocol/lifecycle/store_check.h"
#include "membership/protocol/liveness/suspicion_check.h"
#include "membership/protocol/placement/topology_spread.h"
#include "membership/protocol/dissemination/tree.h"
#include "membership/state/precedence.h"
#include "membership/state/forgetting.h"
#include "membership/state/leave_proof.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"

/* The last pause of this process, by its own clock. */
struct pause {
    uint64_t from_ns, until_ns;
    uint32_t all, untolerated; /* so far: see membership_pauses */
};

struct membership {
    struct node_state state;
    struct pause pause;
    /* This node's generation was read from its clock, rather than raised above another one. */
    bool is_generation_of_clock;
    bool is_health_dirty; /* load_shedding or slow_reports has changed since the last record */
    bool is_not_serving;
    /* A record with the real token choices while place.h hides them, and otherwise NULL. */
    struct record *hidden_choices;
    uint32_t reserved_markers; /* a bit for each index: metadata_space.h */
    bool is_unreachable;       /* REPORT_REACHABLE */
    uint8_t link_findings;     /* REPORT_LINK */

    struct absence absence;
    struct anti_entropy anti_entropy;
    struct broadcasts broadcasts;
    struct challenges challenges;
    struct comparison comparison;
    struct death_times death_times;
    struct eviction_notice eviction_notice;
    struct flap_damping flap_damping;
    struct gossip gossip;
    struct join join;
    struct lazy_push lazy_push;
    struct leave leave;
    struct load_shedding load_shedding;
    struct name_conflict name_conflict;
    struct predecessors predecessors;
    struct owners *owners;
    struct partition_healing partition_healing;
    struct ring_place place;
    struct recent_returns recent_returns;
    struct quiet_healing quiet_healing;
    struct refutation refutation;
    struct release_check release_check;
    struct return_notices return_notices;
    struct ring_spread ring_spread;
    struct seed_locator seed_locator;
    struct slow_reports slow_reports;
    struct store_check store_check;
    struct identity_queries identity_queries;
    struct suspicion_check suspicion_check;
    struct tree tree;
    struct topology_spread *topology; /* NULL until it is needed */
};

/* reactions.c */

/* Merges a local finding or command, and reacts to the change. */
struct merge_result membership_merge(struct membership *membership, const struct update *update,
                                     enum merge_origin origin);
/* Merges one update from a message, about this node or another, and reacts to the change. `fields`
 * holds the decoded record, or is scratch space if the record is already in the store. */
struct merge_result membership_apply(struct membership *membership, const struct update *update,
                                     struct record_fields *fields, enum merge_origin origin,
                                     const struct incoming_message *incoming);

/* Handles another node's update about this one. */
struct merge_result membership_apply_to_self(struct membership *membership,
                                             const struct update *update,
                                             const struct record_fields *fields,
                                             const struct incoming_message *incoming);

/* Declares a member dead because its suspicion has expired. Returns false if out of memory. */
bool membership_declare_dead(struct membership *membership, uint32_t slot);
/* Removes a DEAD or LEFT member from the table. */
void membership_forget(struct membership *membership, uint32_t slot);

/* returns.c */

/* The history of this node's side, or NULL while it is still learning it. */
const struct side_history *membership_known_side(const struct membership *membership);
/* Reacts to a merge in which another member died, returned or was discovered. */
void returns_react(struct membership *membership, uint32_t slot,
                   const struct member_transition *transition);
/* `sender` considers this node DEAD in its current generation. */
void returns_declared_dead(struct membership *membership, const struct update *death,
                           uint64_t sender);
/* Handles an update that carries a notice. `fields` is its record, or NULL. */
void returns_receive_notice(struct membership *membership, const struct update *update,
                            const struct record_fields *fields,
                            const struct incoming_message *incoming);

/* ownership.c */

/* Creates membership->owners. Returns false if out of memory. */
bool ownership_create(struct membership *membership);
void ownership_step(struct membership *membership, uint64_t watermark_ns);

/* messages.c */

/* Passes the result of the table pull to the join. Does nothing for JOIN_PULL_OPEN. */
void end_join_pull(struct membership *membership, enum join_pull pull);
/* Ends the first start with this release once it has an outcome (release_check.h). */
void settle_first_start(struct membership *membership);
/* Applies the outcome of a conflict over this node's name. */
void settle_name(struct membership *membership, const struct conflict_outcome *outcome,
                 const struct henge_address *address);

/* topology.c */

void topology_receive(struct membership *membership, struct incoming_message *incoming);
void topology_step(struct membership *membership);

/* own_record.c */

/* Creates this node's own member in slot 0. Returns false if out of memory or if a field exceeds a
 * limit. */
bool own_record_create(struct membership *membership, const struct membership_settings *settings);
/* Starts a generation above both `received` and the current one. Returns false if out of memory or
 * if `received` is too far in the future. */
bool own_record_raise_generation(struct membership *membership, uint64_t received);
/* Replaces the current generation with this one, which may be lower only if no member has accepted
 * the current one. Returns false if out of memory. */
bool own_record_begin_generation(struct membership *membership, uint64_t generation);
/* The detector has raised the version. */
void own_record_set_version(struct membership *membership, uint64_t generation, uint32_t version);
enum henge_status own_record_set(struct membership *membership, const struct record_fields *fields);
/* Republishes the record under a higher payload version, with the ring state from place.h. */
enum henge_status own_record_renew(struct membership *membership);
/* Restores the tokens from before a restart, if the node has not chosen any yet. */
void own_record_keep_choices(struct membership *membership, const uint8_t *choices,
                             uint8_t choices_bytes);
/* Replaces a provisional record with a final one, which takes over the predecessor's place in the
 * ring if possible (resumption.h). */
void own_record_resume(struct membership *membership, const struct record_fields *former);
/* The majority reports that the predecessor had no place left to take over. */
void own_record_forgo_place(struct membership *membership);
void own_record_step(struct membership *membership);
uint64_t own_record_deadline(const struct membership *membership);

#endif
