/* core/health/fault_detector.c - see fault_detector.h. */
#include "core/health/fault_detector.h"
#include "core/node/own_record.h"
#include "base/hash.h"
#include "base/log.h"
#include "ring/space_report.h"
#include <string.h>

#define SAMPLE_NS (250 * NS_PER_MS) /* the interval while a fault is suspected */
/* Samples are at most a second apart. After a longer gap, the whole process was paused or starved,
 * which says nothing about the application. */
#define PAUSE_NS (2 * NS_PER_S)
/* A topology asks to be polled every second. */
#define POLL_PERIOD_NS NS_PER_S
#define PUNCTUAL_NS (2 * POLL_PERIOD_NS + SAMPLE_NS)
enum { PUNCTUAL_POLLS_MIN = 3 };
#define SLOW_DISK_HOLD_NS (30 * NS_PER_S)
/* Links that failed together recover one by one, as TCP retries each of them. */
#define MANY_LINKS_HOLD_NS (15 * NS_PER_S)
/* Under heavy packet loss, a link that works can look cut for about this long. */
#define LOSSY_SILENCE_NS (12 * NS_PER_S)
/* Relays must have worked for this long before an earlier lack of one is forgotten. */
#define UNRELAYED_HOLD_NS (3 * NS_PER_S)
enum { REPORTERS_MAX = 3 }; /* further reports about the same member would add nothing */
enum { SMALL_CLUSTER = 64 };
/* A silent member is reported for at most this many probe periods. By then it is suspected. */
enum { SILENT_PERIODS_MAX = 5 };
enum { MANY_PROBES = 3, ISOLATED_PROBES = 4 }; /* failed ones, of the last 8 */
#define MISSED_OWNER_NS (60 * NS_PER_S)        /* how long one is reported after its last ping */
#define SILENT_STEP_NS (25 * NS_PER_MS)        /* in which a report reaches most members */
#define OPERATIONS_NS (8 * NS_PER_S)           /* longer than one failure counts as a problem */

/* --- The node itself --- */

/* Returns whether a state that began at since_ns has lasted too long. */
static bool has_stalled(struct henge_node *node, uint64_t since_ns, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    since_ns = time_later(since_ns, detector->resumed_ns);
    const uint64_t due_ns = since_ns + node->evidence.stall_ns;
    if (now_ns < due_ns && now_ns + POLL_PERIOD_NS > due_ns) {
        detector->due_ns = now_ns + SAMPLE_NS;
    }
    return now_ns >= due_ns;
}

/* Returns the cause of an overdue sync. A thread that has made progress since the sync began is not
 * blocked in it. If that thread has stopped as well, it may just have missed the completion,
 * unless it has stopped while saving the topology. */
static uint32_t overdue_sync_fault(const struct henge_watchdog *watchdog, uint64_t now_ns) {
    const bool is_asynchronous =
        (uint32_t)watchdog->seen_progress !=
        atomic_load_explicit(&watchdog->sync_progress, memory_order_relaxed);
    const bool has_stopped = watchdog->seen_progress % 2 != 0 &&
                             now_ns >= watchdog->seen_ns + watchdog->evidence->stall_ns / 2;
    const bool is_saving = counter_get(&watchdog->evidence->own.sync_ns) != 0;
    return is_asynchronous && has_stopped && !is_saving ? FAULT_STALLED : FAULT_DISK_HUNG;
}

static uint32_t watchdog_faults(struct henge_node *node, struct henge_watchdog *watchdog,
                                uint64_t now_ns) {
    const uint64_t progress = counter_get(&watchdog->progress);
    const uint64_t sync_ns = counter_get(&watchdog->sync_ns);
    const uint64_t slow_ns = counter_get(&watchdog->slow_ns);
    if (progress != watchdog->seen_progress) {
        watchdog->seen_progress = progress;
        watchdog->seen_ns = now_ns;
    }
    const bool is_overdue = sync_ns != 0 && has_stalled(node, sync_ns, now_ns);
    return (progress % 2 != 0 && has_stalled(node, watchdog->seen_ns, now_ns) ? FAULT_STALLED
                                                                              : 0u) |
           (is_overdue ? overdue_sync_fault(watchdog, now_ns) : 0u) |
           (slow_ns != 0 && now_ns < slow_ns + SLOW_DISK_HOLD_NS ? FAULT_DISK_SLOW : 0u);
}

/* An application may poll rarely by design. Unless it has a watchdog, a late poll therefore counts
 * as a fault only after a series of timely polls. */
static uint32_t topology_faults(struct henge_node *node, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    struct henge_watchdog *own = &node->evidence.own;
    const uint64_t seen_ns = own->seen_ns;
    const uint32_t faults = watchdog_faults(node, own, now_ns);
    if (own->seen_ns != seen_ns) {
        detector->punctual_polls =
            now_ns - seen_ns <= PUNCTUAL_NS ? detector->punctual_polls + 1 : 0;
    }
    const bool is_punctual = detector->punctual_polls >= PUNCTUAL_POLLS_MIN ||
                             evidence_watchdogs(&node->evidence) != NULL;
    return is_punctual ? faults : faults & ~(uint32_t)FAULT_STALLED;
}

static bool is_view_pinned(struct henge_node *node, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    const struct gossip_node *gossip = node->gossip;
    const uint64_t epoch =
        atomic_load_explicit(&gossip->view, memory_order_relaxed)->primaries.epoch;
    const uint64_t oldest = gossip->retired_count > 0 ? gossip->retired[0]->primaries.epoch : epoch;
    if (oldest == epoch || oldest != detector->oldest_epoch || detector->oldest_ns == 0) {
        detector->oldest_epoch = oldest;
        detector->oldest_ns = oldest < epoch ? now_ns : 0;
    }
    return oldest < epoch && has_stalled(node, detector->oldest_ns, now_ns);
}

static uint32_t own_faults(struct henge_node *node, uint64_t now_ns) {
    uint32_t faults = topology_faults(node, now_ns);
    for (struct henge_watchdog *watchdog = evidence_watchdogs(&node->evidence); watchdog != NULL;
         watchdog = watchdog->next) {
        faults |= watchdog_faults(node, watchdog, now_ns);
    }
    return faults | (is_view_pinned(node, now_ns) ? FAULT_VIEW_PINNED : 0u);
}

/* Storage errors are not inferred from timing, so they are reported even if topology.stall_ms is
 * 0. */
static uint32_t storage_faults(const struct henge_node *node) {
    const uint64_t problems = counter_get(&node->conditions.replica.problems);
    return ((problems & REPLICA_STORAGE_FULL) != 0 ? FAULT_STORAGE_FULL : 0u) |
           ((problems & REPLICA_STORAGE_ERROR) != 0 ? FAULT_STORAGE_ERROR : 0u) |
           ((problems & REPLICA_DAMAGED) != 0 ? FAULT_DAMAGED : 0u) |
           ((problems & REPLICA_WAS_DAMAGED) != 0 ? FAULT_WAS_DAMAGED : 0u) |
           ((problems & REPLICA_UNRECOVERABLE) != 0 ? FAULT_UNRECOVERABLE : 0u) |
           (uint32_t)counter_get(&node->conditions.replica.space_faults) |
           (counter_get(&node->conditions.topology.lacks_data_dir) != 0 ? FAULT_NO_DATA_DIR : 0u);
}

/* --- Links --- */

/* All members may lose the same peer at the same moment. Each waits for a time whose distribution
 * doubles the number of reporters per step, so that the first few reports suppress the rest
 * (Nonnenmacher and Biersack, "Scalable Feedback for Large Groups"). */
static uint64_t suppression_ns(const struct henge_node *node, const struct record *peer,
                               uint64_t step_ns) {
    const struct membership *membership = node->gossip->membership;
    const uint64_t hash =
        hash64_pair(membership_member(membership, 0)->record->name_hash, peer->name_hash);
    uint64_t delay_ns = 0;
    for (uint64_t rank = hash % membership_slots(membership) / 8; rank > 0; rank /= 2) {
        delay_ns += step_ns;
    }
    return delay_ns;
}

static uint64_t report_delay_ns(const struct henge_node *node, const struct record *peer) {
    return evidence_link_ns(&node->evidence) + suppression_ns(node, peer, SAMPLE_NS);
}

static bool has_enough_reporters(const struct henge_node *node, const struct record *peer,
                                 bool (*names)(const struct fault_report *, uint32_t peer_id)) {
    const struct membership *membership = node->gossip->membership;
    uint32_t count = 0;
    for (uint32_t slot = 1; slot < membership_slots(membership) && count < REPORTERS_MAX; slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status < HENGE_DEAD) {
            const struct fault_report report = fault_report_of(member->record);
            count += names(&report, fault_peer_id(peer->name_hash));
        }
    }
    return count == REPORTERS_MAX;
}

/* Returns the peer of a failing link, or NULL if something else explains the failures. */
static const struct record *peer_of(const struct henge_node *node, const struct link_watch *watch) {
    const struct henge_view *view = atomic_load_explicit(&node->gossip->view, memory_order_relaxed);
    if (!watch->is_active || watch->slot >= view->slots || watch->slot == view->self_slot ||
        view->index_by_slot[watch->slot] == 0) {
        return NULL;
    }
    const struct view_member *peer = view_member_at(view, view->index_by_slot[watch->slot] - 1U);
    const struct live_status_entry live = live_status_read(view->live_status, peer->slot);
    const int status = live_status_is_of(live.state, peer->record->held_generation)
                           ? (int)live_status_status(live.state)
                           : (int)peer->status;
    if (status > (watch->is_reported ? HENGE_SUSPECT : HENGE_ALIVE)) {
        return NULL;
    }
    return (fault_report_of(peer->record).flags & FAULTS_HUNG) == 0 ? peer->record : NULL;
}

/* Like peer_of, for a series that has no watch. The peer may be a suspect. */
static const struct record *live_peer_of(const struct henge_node *node, struct failing_link link) {
    const struct link_watch watch = {
        .slot = (uint16_t)link.slot, .is_active = link.slot != HENGE_NO_SLOT, .is_reported = true};
    return peer_of(node, &watch);
}

/* `has_contact`: some member has answered since the previous sample. */
static void link_follow(struct link_watch *watch, struct failing_link link, bool has_contact) {
    if (watch->is_active && watch->slot == link.slot && watch->series == link.series) {
        watch->has_contact |= has_contact;
    } else {
        *watch = (struct link_watch){.series = link.series,
                                     .slot = (uint16_t)link.slot,
                                     .is_active = link.slot != HENGE_NO_SLOT};
    }
}

static bool is_marked_down(const struct henge_node *node, const struct record *peer) {
    const struct topology_member *member =
        topology_record_find(&node->gossip->topology->record, peer->name);
    return member != NULL && member->status == TOPOLOGY_DOWN;
}

/* Returns the number of links to live members that have recently stalled and recovered. Those to a
 * member that lags or is marked down are not reported, because this node would look faulty. */
static uint32_t lossy_links_sample(struct henge_node *node, struct fault_report *report) {
    struct fault_detector *detector = &node->faults;
    uint32_t count = 0;
    for (uint32_t i = 0; i < EVIDENCE_LINKS; i++) {
        const struct failing_link link = evidence_series_at(&node->evidence, LINK_LOSSY, i);
        const struct record *peer = live_peer_of(node, link);
        if (peer == NULL) {
            continue;
        }
        count++;
        if (link.span_ns >= 2 * node->evidence.stall_ns && !is_marked_down(node, peer) &&
            !evidence_has_series(&node->evidence, LINK_LAGGING, link.slot) &&
            detector->lossy_count < FAULT_PEERS_MAX) {
            detector->lossy_slots[detector->lossy_count++] = (uint16_t)link.slot;
            report->flags |= FAULT_LOSSY_LINKS;
        }
    }
    return count;
}

/* Returns the flags that say how a link is failing. */
static uint32_t link_flags(struct evidence *evidence, uint32_t slot) {
    const uint32_t index = slot % EVIDENCE_LINKS;
    const struct failing_link hole = evidence_series_at(evidence, LINK_BLACK_HOLE, index);
    const struct failing_link connects = evidence_series_at(evidence, LINK_CONNECT_FAILS, index);
    const bool is_hole = hole.slot == slot && hole.span_ns >= evidence_link_ns(evidence);
    const bool is_blocked = connects.slot == slot &&
                            connects.span_ns >= evidence_link_ns(evidence) &&
                            !evidence_has_connected_since(evidence, connects);
    return (is_hole ? FAULT_BLACK_HOLE : 0u) | (is_blocked ? FAULT_NO_CONNECTS : 0u);
}

/* A peer learns only from this report that large replies do not reach it, and then uses a relay. In
 * a large cluster, that is not worth a report from every member. */
static bool is_redundant(struct henge_node *node, const struct record *peer, uint32_t slot) {
    const bool is_for_peer = (link_flags(&node->evidence, slot) & FAULT_BLACK_HOLE) != 0 &&
                             membership_slots(node->gossip->membership) <= SMALL_CLUSTER;
    return !is_for_peer && has_enough_reporters(node, peer, fault_report_names);
}

static void relays_sample(struct henge_node *node, struct fault_report *report) {
    struct evidence *evidence = &node->evidence;
    const uint64_t unrelayed_ns = counter_get(&evidence->unrelayed_ns);
    const bool lacks_relay =
        unrelayed_ns != 0 && counter_get(&evidence->relayed_ns) < unrelayed_ns + UNRELAYED_HOLD_NS;
    if (lacks_relay && !evidence_has_link_failures(evidence)) {
        counter_set(&evidence->unrelayed_ns, 0);
    }
    if (report->peers_count > 0 && (report->flags & FAULT_NO_CONTACT) == 0 && !lacks_relay &&
        counter_get(&node->conditions.replica.shards) > 0) {
        report->flags |= FAULT_RELAYED;
    }
}

static void links_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    struct evidence *evidence = &node->evidence;
    const bool has_contact = atomic_load_explicit(&evidence->has_contact, memory_order_relaxed);
    const bool is_lossy = lossy_links_sample(node, report) > 1;
    uint32_t active = 0, failing = 0;
    for (uint32_t i = 0; i < EVIDENCE_LINKS; i++) {
        struct link_watch *watch = &detector->links[i];
        const struct failing_link link = evidence_link_at(evidence, i);
        link_follow(watch, link, has_contact);
        const struct record *peer = peer_of(node, watch);
        active += watch->is_active;
        failing += peer != NULL && link.span_ns >= evidence->stall_ns / 3;
        watch->is_reported = peer != NULL && report->peers_count < FAULT_PEERS_MAX &&
                             (watch->is_reported || (link.span_ns >= report_delay_ns(node, peer) &&
                                                     !is_redundant(node, peer, link.slot)));
        if (watch->is_reported) {
            report->peers[report->peers_count++] = fault_peer_id(peer->name_hash);
            report->flags |= watch->has_contact ? 0u : FAULT_NO_CONTACT;
            report->flags |= is_lossy && link.span_ns < LOSSY_SILENCE_NS ? FAULT_MANY_LINKS : 0u;
            report->flags |= link_flags(evidence, link.slot);
        }
    }
    if (active > 0) {
        atomic_store_explicit(&evidence->has_contact, false, memory_order_relaxed);
        detector->due_ns = now_ns + SAMPLE_NS;
    }
    if (failing > 1) {
        detector->many_links_ns = now_ns + MANY_LINKS_HOLD_NS;
    }
    /* Links to suspects are not watched, so only the probes show that those fail too. */
    if (report->peers_count > 0 &&
        (now_ns < detector->many_links_ns ||
         membership_failed_probes(node->gossip->membership) >= MANY_PROBES)) {
        report->flags |= FAULT_MANY_LINKS;
    }
}

/* One flag describes all peers of a report, so links that get no answer take precedence. */
static void lagging_links_sample(struct henge_node *node, struct fault_report *report,
                                 const struct fault_report *previous, uint64_t now_ns) {
    if (report->peers_count > 0) {
        return;
    }
    for (uint32_t i = 0; i < EVIDENCE_LINKS && report->peers_count < FAULT_PEERS_MAX; i++) {
        const struct failing_link link = evidence_series_at(&node->evidence, LINK_LAGGING, i);
        const struct record *peer = live_peer_of(node, link);
        if (peer == NULL) {
            continue;
        }
        const uint32_t id = fault_peer_id(peer->name_hash);
        if (fault_report_names(previous, id) ||
            (link.span_ns >= suppression_ns(node, peer, SAMPLE_NS) &&
             !has_enough_reporters(node, peer, fault_report_names))) {
            report->peers[report->peers_count++] = id;
            report->flags |= FAULT_LAGGING;
        }
        node->faults.due_ns = now_ns + SAMPLE_NS;
    }
}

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

static void missed_owners_sample(struct henge_node *node, struct fault_report *report,
                                 uint64_t now_ns) {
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
        const bool has_lasted = is_known
                                    ? owner->last_ns >= owner->first_ns + node->evidence.stall_ns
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

static void silence_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns) {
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
    detector->due_ns = silent->is_reported ? now_ns + SAMPLE_NS : report_ns;
}

/* --- Operations that fail --- */

static bool has_failing_operations(const struct fault_report *report, uint32_t peer_id) {
    (void)peer_id;
    return (report->flags & FAULT_OPERATIONS) != 0;
}

/* This shows an outage on every node, even if no other evidence explains it. */
static uint32_t operations_fault(struct henge_node *node, const struct fault_report *previous,
                                 uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    const struct record *self = membership_member(node->gossip->membership, 0)->record;
    if ((counter_get(&node->conditions.replica.problems) & REPLICA_OPERATIONS_FAIL) == 0) {
        detector->operations_ns = 0;
        return 0;
    }
    detector->operations_ns = detector->operations_ns != 0 ? detector->operations_ns : now_ns;
    const uint64_t due_ns =
        detector->operations_ns + OPERATIONS_NS + suppression_ns(node, self, NS_PER_S);
    return has_failing_operations(previous, 0) ||
                   (now_ns >= due_ns && !has_enough_reporters(node, self, has_failing_operations))
               ? FAULT_OPERATIONS
               : 0u;
}

/* --- The report --- */

static bool put_report(struct membership *membership, const char *text, bool drops_space,
                       uint64_t now_ns) {
    struct record_fields fields;
    membership_own_fields(membership, &fields);
    return (!drops_space || own_record_set_pair(&fields, SPACE_REPORT_KEY, NULL) == HENGE_OK) &&
           own_record_set_pair(&fields, FAULT_REPORT_KEY, text[0] != '\0' ? text : NULL) ==
               HENGE_OK &&
           record_fields_check(&fields) == NULL &&
           membership_set_payload(membership, &fields, now_ns) == HENGE_OK;
}

static bool advertise(struct henge_node *node, const struct fault_report *report, uint64_t now_ns) {
    struct membership *membership = node->gossip->membership;
    const char *current =
        record_metadata_get(membership_member(membership, 0)->record, FAULT_REPORT_KEY);
    char text[FAULT_REPORT_BYTES];
    fault_report_write(report, text);
    return strcmp(text, current != NULL ? current : "") == 0 ||
           put_report(membership, text, false, now_ns) ||
           put_report(membership, text, true, now_ns);
}

void fault_detector_step(struct henge_node *node, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    const bool is_watching = node->evidence.stall_ns != 0 && node->gossip->topology != NULL &&
                             evidence_is_watched(&node->evidence);
    const uint32_t storage = storage_faults(node);
    const bool has_report =
        (detector->report.flags | storage) != 0 || detector->report.peers_count > 0;
    /* Until the primaries know that this disk is full, their puts use up its reserve. */
    const bool is_urgent = (storage & ~detector->report.flags & FAULT_SPACE_FULL) != 0;
    if (!is_urgent &&
        ((!is_watching && !has_report && detector->due_ns == 0) ||
         now_ns < time_earlier(node->conditions.tick_ns, fault_detector_deadline(node)))) {
        return;
    }
    if (now_ns > detector->sampled_ns + PAUSE_NS && (detector->report.flags & FAULTS_HUNG) == 0) {
        detector->resumed_ns = now_ns;
    }
    detector->sampled_ns = now_ns;
    detector->due_ns = 0;
    detector->lossy_count = 0;
    const struct fault_report previous = detector->report;
    detector->report = (struct fault_report){.flags = storage};
    if (is_watching) {
        detector->report.flags |= own_faults(node, now_ns);
        detector->report.flags |= operations_fault(node, &previous, now_ns);
        links_sample(node, &detector->report, now_ns);
        missed_owners_sample(node, &detector->report, now_ns);
        lagging_links_sample(node, &detector->report, &previous, now_ns);
        relays_sample(node, &detector->report);
        silence_sample(node, &detector->report, now_ns);
    }
    node->conditions.inputs.has_unscanned_changes |= detector->is_unpublished;
    detector->is_unpublished = !advertise(node, &detector->report, now_ns);
    if (detector->is_unpublished) {
        detector->due_ns = now_ns + POLL_PERIOD_NS;
    }
}
