/* core/managed/faults/probe_evidence.c - faults that show in the membership's probes, but do not
 * make the faulty member a suspect, or not yet. */
#include "base/hash.h"
#include "base/log.h"
#include "core/managed/faults/fault_detector.h"
#include "core/managed/faults/observations.h"

enum { ISOLATED_PROBES = 4 };           /* failed ones, of the last 8 */
#define MISSED_OWNER_NS (60 * NS_PER_S) /* how long one is reported after its last ping */
/* A silent member is reported for at most this many probe periods. By then it is suspected. */
enum { SILENT_PERIODS_MAX = 5 };
#define SILENT_STEP_NS (25 * NS_PER_MS) /* in which a report reaches most members */

/* --- Owners that probe this node, although it cannot probe them ---
 *
 * Such a node misses restarts and epochs, and sends no requests to members that it considers dead,
 * so no link need fail. To the others it looks healthy, because it answers their probes. */

/* Returns the name hash of the owner with this ID, or 0. */
static uint64_t owner_with(const struct topology_record *record, uint32_t peer_id) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        const uint64_t name_hash = hash64_text(record->members[i].name);
        if (record->members[i].weight != 0 && fault_peer_id(name_hash) == peer_id) {
            return name_hash;
        }
    }
    return 0;
}

void fault_detector_unexpected_ping(struct henge_node *node, const struct detector_report *report,
                                    uint64_t now_ns) {
    const uint64_t name_hash = node->gossip->topology != NULL
                                   ? owner_with(&node->gossip->topology->record, report->number)
                                   : 0;
    struct missed_owner *entry = NULL;
    for (uint32_t i = 0; i < MISSED_OWNERS_MAX && name_hash != 0; i++) {
        struct missed_owner *other = &node->faults.missed[i];
        if (other->name_hash == name_hash || (other->name_hash == 0 && entry == NULL)) {
            entry = other;
        }
    }
    if (entry != NULL) {
        *entry = (struct missed_owner){.name_hash = name_hash,
                                       .generation = report->generation,
                                       .first_ns = entry->name_hash != 0 ? entry->first_ns : now_ns,
                                       .last_ns = now_ns};
    }
}

void missed_owners_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns) {
    const struct membership *membership = node->gossip->membership;
    /* A refutation can arrive with a ping, so it does not show that this node's probes work. */
    const bool reaches_others = membership_failed_probes(membership) < ISOLATED_PROBES;
    for (uint32_t i = 0; i < MISSED_OWNERS_MAX; i++) {
        struct missed_owner *owner = &node->faults.missed[i];
        if (owner->name_hash == 0) {
            continue;
        }
        const uint32_t slot = membership_find(membership, owner->name_hash);
        const struct member *member =
            slot < membership_slots(membership) ? membership_member(membership, slot) : NULL;
        const bool is_known = member != NULL && member_generation(member) >= owner->generation;
        /* A suspect may have crashed since, so only a later ping shows that this node is wrong. */
        const bool has_lasted =
            is_known ? owner->last_ns >= owner->first_ns + node->env.evidence.stall_ns
                     : has_stalled(node, owner->first_ns, now_ns);
        const uint32_t id = fault_peer_id(owner->name_hash);
        if (now_ns > owner->last_ns + MISSED_OWNER_NS ||
            (is_known &&
             ((member->status == HENGE_ALIVE && reaches_others) || member->status == HENGE_LEFT))) {
            owner->name_hash = 0;
        } else if (has_lasted && report->peers_count < FAULT_PEERS_MAX &&
                   !fault_report_names(report, id)) {
            report->peers[report->peers_count++] = id;
            report->flags |= FAULT_NO_CONTACT; /* the fault is on this side */
        }
    }
}

/* --- A silent member --- */

/* Returns NULL if there is none, or it has shown a sign of life, or gossip has taken over. */
static const struct record *silent_record(const struct henge_node *node, uint64_t now_ns) {
    const struct silent_peer *silent = &node->faults.silent;
    const struct membership *membership = node->gossip->membership;
    if (silent->slot == 0 || silent->slot >= membership_slots(membership) ||
        now_ns >
            silent->failed_ns + node->config.probe_period_ms * NS_PER_MS * SILENT_PERIODS_MAX) {
        return NULL;
    }
    const struct member *member = membership_member(membership, silent->slot);
    const bool is_silent =
        member->record != NULL && member->status < HENGE_DEAD &&
        member_generation(member) == silent->generation && member->version == silent->version &&
        live_status_read(&node->live_status, silent->slot).last_seen_ns < silent->since_ns;
    return is_silent ? member->record : NULL;
}

/* A node reports one member at a time. Several silent members suggest a wider problem. */
void fault_detector_peer_silent(struct henge_node *node, const struct detector_report *report,
                                uint64_t now_ns) {
    if (silent_record(node, now_ns) == NULL) {
        node->faults.silent = (struct silent_peer){.slot = report->slot,
                                                   .version = report->version,
                                                   .generation = report->generation,
                                                   .since_ns = report->time_ns,
                                                   .failed_ns = now_ns};
        node->faults.due_ns = now_ns;
    }
}

static bool names_as_silent(const struct fault_report *report, uint32_t peer_id) {
    return report->silent_peer == peer_id;
}

void silence_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    struct silent_peer *silent = &detector->silent;
    const struct record *peer = silent_record(node, now_ns);
    if (peer == NULL ||
        (!silent->is_reported && has_enough_reporters(node, peer, names_as_silent))) {
        silent->slot = 0;
        return;
    }
    const uint64_t report_ns = silent->failed_ns + suppression_ns(node, peer, SILENT_STEP_NS);
    if (!silent->is_reported && now_ns >= report_ns) {
        silent->is_reported = true;
        log_write(&node->runtime->log, HENGE_LOG_INFO,
                  "%s: %s has stopped sending and does not answer probes; reporting it to the "
                  "coordinators",
                  node->config.name, peer->name);
    }
    report->silent_peer = silent->is_reported ? fault_peer_id(peer->name_hash) : 0;
    detector->due_ns = silent->is_reported ? now_ns + FAULT_SAMPLE_NS : report_ns;
}
