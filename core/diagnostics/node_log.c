/* core/diagnostics/node_log.c - see node_log.h. */
#include "core/diagnostics/node_log.h"
#include "base/clock.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    LAN_ROUND_TRIP_MS =
        250, /* above this, a second ping does not fit in the LAN preset's timeout */
    JOIN_REPORT_BYTES = 512
};

/* This node's membership. */

static void log_table_full(struct node_log *log, const struct gossip_node *node, uint64_t now_ns) {
    const uint64_t refused = gossip_node_membership(node).members_refused;
    const bool is_new = refused != log->members_refused;
    uint32_t withheld;
    log->members_refused = refused;
    if (is_new && log_pace_is_due(&log->full, "full", now_ns, &withheld)) {
        log_write(log->log, HENGE_LOG_ERROR,
                  "%s: member table is full (%u), so this node's member list is incomplete; raise "
                  "members_max on every node",
                  log->config->name, log->config->members_max);
    }
}

/* Two nodes were given different rings with the same version. */
static void log_ring_conflict(struct node_log *log, const struct gossip_node *node,
                              uint64_t now_ns) {
    const uint64_t conflicts = gossip_node_membership(node).ring_conflicts;
    const struct installed_ring *ring = membership_installed_ring(node->membership);
    uint32_t withheld;
    if (conflicts == log->ring_conflicts) {
        return;
    }
    log->ring_conflicts = conflicts;
    if (log_pace_is_due(&log->conflict, "conflict", now_ns, &withheld)) {
        log_write(log->log, HENGE_LOG_ERROR,
                  "%s: two different rings were installed as version %" PRIu64 "; all members will "
                  "converge on one of them. Install the intended ring with a higher version",
                  log->config->name, ring->id.version);
    }
}

/* Shares the pace of ring conflicts, which cannot occur once a topology record is held. */
static void log_topology_problem(struct node_log *log, const struct gossip_node *node,
                                 uint64_t now_ns) {
    const struct topology_diagnosis *diagnosis = membership_topology_diagnosis(node->membership);
    const uint64_t recent_ns = now_ns > NS_PER_S ? now_ns - NS_PER_S : 0;
    uint32_t withheld;
    if (diagnosis->rejected_status != HENGE_OK) {
        if (log_pace_is_due(&log->conflict, "rejected", now_ns, &withheld)) {
            log_write(log->log, HENGE_LOG_ERROR, "%s: cannot adopt topology epoch %" PRIu64 ": %s",
                      log->config->name, diagnosis->rejected_epoch,
                      diagnosis->rejected_status == HENGE_FULL
                          ? "it is too large; raise ring.installed_bytes_max or ring.points_max"
                          : "the record is corrupt or in a newer format; upgrade this node");
        }
    } else if (diagnosis->conflict_ns > recent_ns) {
        if (log_pace_is_due(&log->conflict, "topology", now_ns, &withheld)) {
            log_write(log->log, HENGE_LOG_ERROR,
                      "%s: members hold different topology records for epoch %" PRIu64 "; check "
                      "that all coordinators use one store and that it was not restored",
                      log->config->name, diagnosis->conflict_epoch);
        }
    } else if (diagnosis->foreign_ns > recent_ns &&
               log_pace_is_due(&log->conflict, "topology", now_ns, &withheld)) {
        const uint32_t slot = membership_find(node->membership, diagnosis->foreign_sender);
        log_write(log->log, HENGE_LOG_ERROR,
                  "%s: ignoring the topology of %s, which has another cluster ID (%016" PRIx64
                  "); restart the member that has the wrong data_dir with an empty one",
                  log->config->name,
                  slot != UINT32_MAX ? membership_member(node->membership, slot)->record->name
                                     : "another node",
                  diagnosis->foreign_cluster_id);
    }
}

static void log_ring_refused(struct node_log *log, const struct gossip_node *node) {
    if (log->is_ring_refused == ring_set_is_refused(&node->rings)) {
        return;
    }
    log->is_ring_refused = ring_set_is_refused(&node->rings);
    if (ring_set_is_refused(&node->rings)) {
        log_write(log->log, HENGE_LOG_ERROR,
                  "%s: ring updates are suspended: the ring would have more than %u virtual nodes "
                  "(vnodes * weight); lower vnodes or the weights, or raise ring.points_max",
                  log->config->name, node->settings.ring_points_max);
    } else {
        log_write(log->log, HENGE_LOG_INFO, "%s: ring updates resumed", log->config->name);
    }
}

static void log_evicted(const struct node_log *log, const struct gossip_node *node) {
    const char *by = NULL;
    if (node->evicted_by < membership_slots(node->membership)) {
        const struct record *record = membership_member(node->membership, node->evicted_by)->record;
        by = record != NULL ? record->name : NULL;
    }
    log_write(log->log, HENGE_LOG_ERROR,
              "%s: evicted by an operator%s%s: this node is no longer in the cluster; to rejoin, "
              "run 'henge join HOST:PORT' or call henge_node_join; if it has no control socket, "
              "restart it",
              log->config->name, by != NULL ? " on " : "", by != NULL ? by : "");
}

static void log_eviction_undone(struct node_log *log, const struct gossip_node *node,
                                uint64_t now_ns) {
    uint64_t evictor;
    uint32_t withheld;
    const uint64_t generation = membership_eviction_undone(node->membership, &evictor);
    if (generation == log->evicted_generation) {
        return;
    }
    log->evicted_generation = generation;
    const uint32_t slot = membership_find(node->membership, evictor);
    const char *by = slot != UINT32_MAX ? membership_member(node->membership, slot)->record->name
                                        : "an unknown member";
    if (log_pace_is_due(&log->evicted, by, now_ns, &withheld)) {
        log_write(
            log->log, HENGE_LOG_WARN,
            "%s: evicted on %s; rejoining as a new generation (rejoin_after_eviction). To remove "
            "this node, stop it or make it leave. If no operator ordered the eviction, rotate the "
            "cluster key",
            log->config->name, by);
    }
}

static void log_dispute(struct node_log *log, const struct gossip_node *node, uint64_t now_ns) {
    const uint64_t disputes = gossip_node_membership(node).name_disputes;
    uint32_t withheld;
    if (disputes == log->name_disputes) {
        return;
    }
    log->name_disputes = disputes;
    if (log_pace_is_due(&log->dispute, "", now_ns, &withheld)) {
        log_write(log->log, HENGE_LOG_ERROR,
                  "%s: another process claims this name, and both keep running (verify_members); "
                  "stop one of them. If you did not start the other, rotate the cluster key",
                  log->config->name);
    }
}

static void log_name_taken(const struct node_log *log, const struct gossip_node *node) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    if (membership_was_replaced(node->membership)) {
        log_write(log->log, HENGE_LOG_ERROR,
                  "%s: name conflict: another process at %s has replaced this one while it was "
                  "away, so this node has withdrawn and its data is out of date; do not restart it "
                  "under this name",
                  log->config->name, henge_address_format(&node->name_taken_at, address));
        return;
    }
    log_write(log->log, HENGE_LOG_ERROR,
              "%s: name conflict: another process at %s has this name, so this node is no longer "
              "in the cluster; restart it with a unique name",
              log->config->name, henge_address_format(&node->name_taken_at, address));
}

/* Logs why a node has involuntarily dropped out of its cluster. */
static void log_silent(struct node_log *log, const struct gossip_node *node) {
    if (log->is_silent == node->is_silent) {
        return;
    }
    log->is_silent = node->is_silent;
    if (node->is_silent && node->is_evicted) {
        log_evicted(log, node);
    } else if (counter_get(&node->counters.has_name_conflict) != 0) {
        log_name_taken(log, node);
    }
}

/* The network. */

static void log_self_unreachable(struct node_log *log, const struct gossip_node *node,
                                 uint64_t now_ns) {
    const bool is_reachable = membership_is_self_reachable(node->membership);
    char address[HENGE_ADDRESS_TEXT_BYTES];
    uint32_t withheld = 0;
    if (is_reachable && !log->is_unreachable) {
        return;
    }
    henge_address_format(log->address, address);
    if (is_reachable) {
        log_write(log->log, HENGE_LOG_INFO, "%s: members can reach this node at %s again",
                  log->config->name, address);
        log_pace_end(&log->unreachable);
    } else if (log_pace_is_due(&log->unreachable, address, now_ns, &withheld)) {
        log_write(log->log, HENGE_LOG_ERROR,
                  "%s: no member can reach this node at %s, so it owns no keys; check `advertise` "
                  "and that UDP port %u is open",
                  log->config->name, address, log->address->port);
    }
    log->is_unreachable = !is_reachable;
}

static void log_merge(struct node_log *log, const struct gossip_node *node, uint64_t now_ns) {
    const struct cluster_merge *merge = membership_last_merge(node->membership);
    char address[HENGE_ADDRESS_TEXT_BYTES];
    uint32_t withheld;
    if (merge->number == log->merges) {
        return;
    }
    log->merges = merge->number;
    if (log_pace_is_due(&log->merge, henge_address_format(&merge->via, address), now_ns,
                        &withheld)) {
        log_write(
            log->log, HENGE_LOG_WARN,
            "%s: merging two clusters: this one has %u members, and %s belongs to another with "
            "at least %u; keys may move between them. If that is a mistake, correct the seeds "
            "and restart one cluster with a different `label`",
            log->config->name, merge->own_members, address, merge->other_members);
    }
}

static void log_refused_release(struct node_log *log, const struct gossip_node *node,
                                uint64_t now_ns) {
    const struct refusals *refusals = membership_refusals(node->membership);
    uint32_t withheld;
    if (refusals == NULL || refusals->count == log->refusals) {
        return;
    }
    log->refusals = refusals->count;
    if (log_pace_is_due(&log->refusal, refusals->name, now_ns, &withheld)) {
        log_write(log->log, HENGE_LOG_ERROR, "%s: %s cannot join, because it runs %s, which %s",
                  log->config->name, refusals->name, refusals->release,
                  refusals->is_for_ring
                      ? "cannot follow the installed ring; upgrade it"
                      : "cannot be in one cluster with this release; " UPGRADE_STEP);
    }
}

void node_log_step(struct node_log *log, const struct gossip_node *node, uint64_t now_ns) {
    log_table_full(log, node, now_ns);
    log_ring_refused(log, node);
    log_ring_conflict(log, node, now_ns);
    log_topology_problem(log, node, now_ns);
    log_silent(log, node);
    log_eviction_undone(log, node, now_ns);
    log_dispute(log, node, now_ns);
    log_merge(log, node, now_ns);
    log_refused_release(log, node, now_ns);
    log_self_unreachable(log, node, now_ns);
}

static struct log_pace *pace_of_peer(struct node_log *log, uint64_t name_hash, uint64_t now_ns) {
    struct node_log_peer *oldest = &log->peers[0];
    for (uint32_t i = 0; i < NODE_LOG_PEERS; i++) {
        struct node_log_peer *peer = &log->peers[i];
        if (peer->name_hash == name_hash) {
            peer->logged_ns = now_ns;
            return &peer->pace;
        }
        if (peer->logged_ns < oldest->logged_ns) {
            oldest = peer;
        }
    }
    *oldest = (struct node_log_peer){.name_hash = name_hash, .logged_ns = now_ns};
    return &oldest->pace;
}

static void log_unreachable(struct node_log *log, const struct record *record, uint64_t now_ns) {
    struct log_pace *pace = pace_of_peer(log, record->name_hash, now_ns);
    char address[HENGE_ADDRESS_TEXT_BYTES];
    uint32_t withheld = 0;
    henge_address_format(&record->address, address);
    if (log_pace_is_due(pace, address, now_ns, &withheld)) {
        log_write(log->log, HENGE_LOG_WARN,
                  "%s: %s can reach this node, but is unreachable at %s; check its `advertise` "
                  "and that UDP port %u is open there",
                  log->config->name, record->name, address, record->address.port);
    }
}

static void log_far(struct node_log *log, const struct record *record, uint32_t round_trip_ms,
                    uint64_t now_ns) {
    const enum henge_preset preset = log->config->preset;
    uint32_t withheld = 0;
    if (preset == HENGE_PRESET_WAN || !log_pace_is_due(&log->far, "far", now_ns, &withheld)) {
        return;
    }
    const bool is_lan_enough = preset == HENGE_PRESET_LOCAL && round_trip_ms <= LAN_ROUND_TRIP_MS;
    log_write(log->log, HENGE_LOG_WARN,
              "%s: the round-trip time to %s is %u ms, too long for the "
              "current preset; use preset = %s",
              log->config->name, record->name, round_trip_ms, is_lan_enough ? "lan" : "wan");
}

void node_log_detector_message(struct node_log *log, const struct gossip_node *node,
                               const struct role_message *message, uint64_t now_ns) {
    const struct detector_report *report = &message->as.report;
    const bool is_unreachable = report->kind == REPORT_PROBE_FAILED && report->flag;
    if (message->kind != ROLE_REPORT || (!is_unreachable && report->kind != REPORT_PEER_FAR) ||
        report->slot >= membership_slots(node->membership)) {
        return;
    }
    const struct member *member = membership_member(node->membership, report->slot);
    if (member->record == NULL || member_generation(member) != report->generation) {
        return;
    }
    if (is_unreachable) {
        log_unreachable(log, member->record, now_ns);
    } else {
        log_far(log, member->record, report->number, now_ns);
    }
}

/* Joining. */

/* Logs how each seed has failed, and what to do about it. */
static void log_seeds(const struct node_log *log, const struct gossip_node *node, bool is_refused) {
    const bool is_joined = counter_get(&node->counters.is_joined) != 0;
    char report[JOIN_REPORT_BYTES];
    if (membership_join_reason(node->membership, report, sizeof(report)) > 0) {
        log_write(log->log, HENGE_LOG_ERROR, "%s: join refused: %s", log->config->name, report);
        return;
    }
    for (uint32_t i = 0; membership_join_report(node->membership, i, report, sizeof(report)); i++) {
        log_write(log->log, is_refused ? HENGE_LOG_ERROR : HENGE_LOG_WARN, "%s: %s: %s",
                  log->config->name, is_joined ? "join failed" : "not joined yet", report);
    }
}

/* A daemon whose seeds are down retries every two seconds. The seeds are therefore logged only when
 * one of them fails in a new way, followed by a single line at growing intervals. */
void node_log_not_joined(struct node_log *log, const struct gossip_node *node, bool is_refused,
                         uint64_t now_ns) {
    const uint32_t logged = log->join_outcomes;
    char outcomes[16];
    char report[JOIN_REPORT_BYTES] = "";
    uint32_t withheld;
    log->join_outcomes |= membership_join_outcomes(node->membership);
    snprintf(outcomes, sizeof(outcomes), "%x", log->join_outcomes);
    if (!log_pace_is_due(&log->join, outcomes, now_ns, &withheld)) {
        return;
    }
    if (log->join_outcomes != logged || withheld == 0) {
        log_seeds(log, node, is_refused);
        return;
    }
    (void)membership_join_report(node->membership, 0, report, sizeof(report));
    log_write(log->log, HENGE_LOG_WARN, "%s: not joined after %u more attempts: %s",
              log->config->name, withheld + 1, report);
}

void node_log_joined(struct node_log *log) {
    log_pace_end(&log->join);
    log->join_outcomes = 0;
}

/* Rejected packets. */

#define LINE_COST_NS (60 * NS_PER_S)

/* Returns the entry for this address, or else replaces the least recently heard sender. */
static struct refused_sender *sender_find(struct refusal_log *refusals,
                                          const struct henge_address *address) {
    struct refused_sender *oldest = &refusals->senders[0];
    for (uint32_t i = 0; i < REFUSAL_SENDERS; i++) {
        struct refused_sender *sender = &refusals->senders[i];
        if (memcmp(&sender->address, address, sizeof(*address)) == 0) {
            return sender;
        }
        if (sender->heard_ns < oldest->heard_ns) {
            oldest = sender;
        }
    }
    *oldest = (struct refused_sender){.address = *address};
    return oldest;
}

static const char *host_text(const struct henge_address *address,
                             char text_out[HENGE_ADDRESS_TEXT_BYTES]) {
    henge_address_format(address, text_out);
    char *port = strrchr(text_out, ':');
    if (address->port == 0 && port != NULL) {
        *port = '\0';
    }
    return text_out;
}

void refusal_log_write(struct refusal_log *refusals, const char *node_name,
                       const struct henge_address *sender_address, const char *why,
                       uint64_t now_ns) {
    if (refusals->spent_until_ns > now_ns + (REFUSAL_LINES - 1) * LINE_COST_NS) {
        return;
    }
    struct refused_sender *sender = sender_find(refusals, sender_address);
    uint32_t withheld = 0;
    sender->heard_ns = now_ns;
    if (!log_pace_is_due(&sender->pace, why, now_ns, &withheld)) {
        return;
    }
    refusals->spent_until_ns =
        (refusals->spent_until_ns > now_ns ? refusals->spent_until_ns : now_ns) + LINE_COST_NS;
    char host[HENGE_ADDRESS_TEXT_BYTES], more[48] = "";
    if (withheld > 0) {
        (void)snprintf(more, sizeof(more), " (%u similar messages suppressed)", withheld);
    }
    log_write(refusals->log, HENGE_LOG_WARN, "%s: dropping packets from %s: %s%s", node_name,
              host_text(sender_address, host), why, more);
}
