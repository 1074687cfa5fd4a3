/* core/managed/faults/link_report.c - decides which links a node reports, and how it describes
 * them.
 *
 * A coordinator must tell a faulty peer from a faulty reporter (coordinator/gossip/blame.h), so the
 * flags also say how the node's other links are doing.
 *
 * Limits:
 *
 * - A member reports at most eight failing links. With more unreachable joiners than that, stop
 *   them to restore the quorums.
 * - A link that drops large packets is noticed only once a large message is stuck on it, and only
 *   by the sender. The test uses 10 KB, and needs the built-in transport. A link that needs
 *   tcp_mtu_probing counts as failing.
 * - After a link is repaired, its requests can wait for TCP's next retransmission, even if the
 *   topology has settled. That takes a few seconds, or up to two minutes if only large packets were
 *   dropped. Replication replaces such connections instead.
 * - After a rate limit is lifted, TCP's BBR can keep pacing a connection at the old rate for tens
 *   of seconds. links_failing or links_lossy reports it.
 * - If TCP acknowledges requests but their replies are lost, only replication notices that before
 *   they time out.
 * - With a transport adapter, henge cannot see retransmissions. Unless the adapter fails a
 *   connection that has stalled, only timeouts reveal it, so detection is slower and can blame the
 *   wrong end of a link.
 * - A member needs up to 96 bytes of free metadata to report a gray failure.
 * - The share of the keys in keys_unavailable is only an estimate for failing links. Clients of a
 *   member that is set aside for its links should use another member. */
#include "core/managed/faults/observations.h"

/* Links that failed together recover one by one, as TCP retries each of them. */
#define MANY_LINKS_HOLD_NS (15 * NS_PER_S)
/* Under heavy packet loss, a link that works can look cut for about this long. */
#define LOSSY_SILENCE_NS (12 * NS_PER_S)
/* Relays must have worked for this long before an earlier lack of one is forgotten. */
#define UNRELAYED_HOLD_NS (3 * NS_PER_S)
enum { SMALL_CLUSTER = 64 };
enum { MANY_PROBES = 3 }; /* failed ones, of the last 8 */

/* A link with symptoms that nothing else explains. */
struct observed_link {
    uint32_t slot, id;
    const struct record *peer;
    bool is_suspect;
    struct link_status status;
};

/* What one pass over the link table has found. */
struct link_scan {
    struct link_tally *tally; /* taken on first use */
    struct fault_report failing, lagging;
    uint32_t unhealthy, lossy;
    uint32_t troubled;   /* links on which failures have lasted for a second */
    bool has_recent_cut; /* a reported link has not been failing for longer than loss can explain */
};

/* Returns false if the member is gone or hung, which explains any symptom. */
static bool identify_peer(const struct henge_node *node, struct observed_link *link) {
    const struct henge_view *view = view_set_current(&node->gossip->views);
    const uint32_t slot = link->slot;
    if (slot >= view->slots || slot == view->self_slot || view->index_by_slot[slot] == 0) {
        return false;
    }
    const uint32_t index = view->index_by_slot[slot] - 1U;
    const struct view_member *peer = view_member_at(view, index);
    const struct live_status_entry live =
        live_status_read(view->live_status, view_local_slot(view, index));
    const int status = live_status_is_of(live.state, peer->record->held_generation)
                           ? (int)live_status_status(live.state)
                           : (int)peer->status;
    link->peer = peer->record;
    link->id = fault_peer_id(peer->record->name_hash);
    link->is_suspect = status == HENGE_SUSPECT;
    return status <= HENGE_SUSPECT && (fault_report_of(peer->record).flags & FAULTS_HUNG) == 0;
}

/* Returns the flags that say how a link is failing. */
static uint32_t failure_flags(const struct henge_node *node, const struct link_status *status) {
    const struct link_table *table = &node->env.evidence.links;
    const bool is_hole = status->symptoms[SYMPTOM_BLACK_HOLE].span_ns >= table->failing_ns;
    const bool has_contact = node->faults.contact_ns > status->failures.first_ns + NS_PER_MS;
    return (is_hole ? FAULT_BLACK_HOLE : 0u) | (has_contact ? 0u : FAULT_NO_CONTACT) |
           (link_blocks_all_connects(table, status, table->failing_ns) ? FAULT_NO_CONNECTS : 0u);
}

static bool needs_reporter(struct henge_node *node, const struct observed_link *link,
                           struct link_scan *scan) {
    link_tally_take(scan->tally, node);
    const bool is_bridged = link->status.symptoms[SYMPTOM_PARTITIONED].is_open;
    return link_tally_reporters(scan->tally, link->id, is_bridged) < FAULT_REPORTERS_MAX;
}

static void scan_failures(struct henge_node *node, const struct observed_link *link,
                          struct link_scan *scan) {
    const uint64_t span_ns = link->status.failures.span_ns;
    const bool is_failing = link->status.state == LINK_FAILING;
    const bool was_reported = is_failing && fault_report_names(&node->faults.failing, link->id);
    /* A suspicion explains new failures, but does not show that a link has recovered. */
    if (link->is_suspect && !was_reported) {
        return;
    }
    scan->troubled += span_ns >= node->env.evidence.stall_ns / 3;
    if (!is_failing || scan->failing.peers_count == FAULT_PEERS_MAX) {
        return;
    }
    const uint32_t flags = failure_flags(node, &link->status);
    /* A peer learns only from this report that large replies do not reach it, and then uses a
     * relay. In a large cluster, that is not worth a report from every member. */
    const bool is_for_peer = (flags & FAULT_BLACK_HOLE) != 0 &&
                             membership_slots(node->gossip->membership) <= SMALL_CLUSTER;
    const uint64_t delay_ns = suppression_ns(node, link->peer, FAULT_SAMPLE_NS);
    if (was_reported || (span_ns >= node->env.evidence.links.failing_ns + delay_ns &&
                         (is_for_peer || needs_reporter(node, link, scan)))) {
        scan->failing.peers[scan->failing.peers_count++] = link->id;
        scan->failing.flags |= flags;
        scan->has_recent_cut |= span_ns < LOSSY_SILENCE_NS;
    }
}

static void scan_lag(struct henge_node *node, const struct observed_link *link,
                     struct link_scan *scan) {
    const uint64_t span_ns = link->status.symptoms[SYMPTOM_LAG].span_ns;
    if (scan->lagging.peers_count < FAULT_PEERS_MAX &&
        (fault_report_names(&node->faults.lagging, link->id) ||
         (span_ns >= suppression_ns(node, link->peer, FAULT_SAMPLE_NS) &&
          needs_reporter(node, link, scan)))) {
        scan->lagging.peers[scan->lagging.peers_count++] = link->id;
        /* Requests still get through, with or without a relay, so no key is unavailable. */
        scan->lagging.flags = FAULT_LAGGING | FAULT_RELAYED;
    }
}

/* Loss on the link to a member that lags or is marked down is not reported, because this node would
 * look faulty. */
static void scan_loss(struct henge_node *node, const struct observed_link *link,
                      struct link_scan *scan) {
    struct fault_detector *detector = &node->faults;
    const struct symptom_series *symptoms = link->status.symptoms;
    const struct topology_member *member =
        topology_record_find(&node->gossip->topology->record, link->peer->name);
    scan->lossy++;
    if (symptoms[SYMPTOM_LOSSY].span_ns >= 2 * node->env.evidence.stall_ns &&
        !symptoms[SYMPTOM_LAG].is_open && (member == NULL || member->status != TOPOLOGY_DOWN) &&
        detector->lossy_count < FAULT_PEERS_MAX) {
        detector->lossy_peers[detector->lossy_count++] = link->id;
    }
}

static struct link_scan scan_links(struct henge_node *node, struct link_tally *tally) {
    struct link_table *table = &node->env.evidence.links;
    struct link_scan scan = {.tally = tally};
    for (uint32_t slot = 0; slot < link_table_slots(table); slot++) {
        if (!link_has_symptoms(table, slot)) {
            continue;
        }
        struct observed_link link = {.slot = slot, .status = link_read(table, slot)};
        scan.unhealthy += link.status.state != LINK_HEALTHY;
        if (!identify_peer(node, &link)) {
            continue;
        }
        scan_failures(node, &link, &scan);
        if (link.status.state == LINK_LAGGING) {
            scan_lag(node, &link, &scan);
        }
        if (link.status.symptoms[SYMPTOM_LOSSY].is_open) {
            scan_loss(node, &link, &scan);
        }
    }
    return scan;
}

/* Returns whether the other members have lost this node since the last call. They do not report
 * their links to a member that they consider dead, so it has to count those itself. */
static bool take_unreachability(struct henge_node *node) {
    const struct membership *membership = node->gossip->membership;
    const uint64_t before = node->faults.absences;
    node->faults.absences = membership_absences(membership);
    return node->faults.absences != before || !membership_is_self_reachable(membership);
}

/* Returns whether other links have had trouble too, so that the fault may be on this side. */
static bool has_other_trouble(const struct henge_node *node, const struct link_scan *scan,
                              uint64_t now_ns) {
    /* Links to suspects are not counted, so only the probes show that those fail too. */
    return now_ns < node->faults.many_links_ns || (scan->lossy > 1 && scan->has_recent_cut) ||
           membership_failed_probes(node->gossip->membership) >= MANY_PROBES;
}

static void relays_sample(struct henge_node *node, const struct link_scan *scan,
                          struct fault_report *report) {
    struct evidence *evidence = &node->env.evidence;
    const uint64_t unrelayed_ns = counter_get(&evidence->unrelayed_ns);
    const bool lacks_relay =
        unrelayed_ns != 0 && counter_get(&evidence->relayed_ns) < unrelayed_ns + UNRELAYED_HOLD_NS;
    if (lacks_relay && scan->unhealthy == 0) {
        counter_set(&evidence->unrelayed_ns, 0);
    }
    if (report->peers_count > 0 && (report->flags & FAULT_NO_CONTACT) == 0 && !lacks_relay &&
        counter_get(&node->services.replica.shards) > 0) {
        report->flags |= FAULT_RELAYED;
    }
}

static void add_links(struct fault_report *report, const struct fault_report *links) {
    report->flags |= links->flags;
    for (uint32_t i = 0; i < links->peers_count; i++) {
        report->peers[report->peers_count++] = links->peers[i];
    }
}

void link_report_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    _Atomic bool *has_contact = &node->env.evidence.links.has_contact;
    if (atomic_load_explicit(has_contact, memory_order_relaxed)) {
        detector->contact_ns = detector->cleared_ns;
    }
    struct link_tally tally = {.is_taken = false};
    const struct link_scan scan = scan_links(node, &tally);
    if (detector->has_reported_links) {
        link_tally_take(&tally, node);
    }
    zone_partitions_sample(node, &tally.zones);
    link_tally_release(&tally);
    /* All threads read the flag's cache line, so it is left alone while the links are healthy. */
    if (scan.unhealthy > 0) {
        atomic_store_explicit(has_contact, false, memory_order_relaxed);
        detector->cleared_ns = now_ns;
        detector->due_ns = now_ns + FAULT_SAMPLE_NS;
    }
    const bool was_unreachable = take_unreachability(node);
    if (scan.troubled > 1 || was_unreachable) {
        detector->many_links_ns = now_ns + MANY_LINKS_HOLD_NS;
    }
    detector->failing = scan.failing;
    detector->lagging = scan.lagging;
    report->flags |= detector->lossy_count > 0 ? FAULT_LOSSY_LINKS : 0u;
    add_links(report, &scan.failing);
    if (report->peers_count > 0 && has_other_trouble(node, &scan, now_ns)) {
        report->flags |= FAULT_MANY_LINKS;
    }
    missed_owners_sample(node, report, now_ns);
    /* One flag describes all peers of a report, so links that get no answer take precedence. */
    if (report->peers_count == 0) {
        add_links(report, &scan.lagging);
    }
    relays_sample(node, &scan, report);
}
