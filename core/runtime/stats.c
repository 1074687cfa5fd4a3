/* core/runtime/stats.c - the counters of the three roles: gathered, and as Prometheus text. */
#include "henge/stats.h"
#include "core/base/caller_struct.h"
#include "core/base/clock.h"
#include "core/runtime/runtime_internal.h"
#include "core/runtime/subscriptions.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static uint64_t durations_count(const struct henge_durations *durations) {
    uint64_t count = 0;
    for (int bucket = 0; bucket < HENGE_DURATION_BUCKETS; bucket++) {
        count += durations->counts[bucket];
    }
    return count;
}

static void gossip_stats(const struct gossip_node_counters *from,
                         const struct membership_counters *in, struct henge_stats *to) {
    to->view_number = counter_get(&from->view_number);
    to->ring_version = counter_get(&from->ring_version);
    to->ring_fingerprint = counter_get(&from->ring_fingerprint);
    to->is_ring_pending = (uint32_t)counter_get(&from->is_ring_pending);
    to->is_evicted = (uint32_t)counter_get(&from->is_evicted);
    to->ring_installed_version = counter_get(&from->ring_installed_version);
    to->view_fingerprint = counter_get(&from->view_fingerprint);
    to->members_alive = (uint32_t)in->alive;
    to->members_suspect = (uint32_t)in->suspect;
    to->members_dead = (uint32_t)in->dead;
    to->members_left = (uint32_t)in->left;
    to->agreement_permille = (uint32_t)in->agreement_permille;
    to->generation = counter_get(&from->generation);
    to->version = (uint32_t)counter_get(&from->version);
    to->is_joined = (uint32_t)counter_get(&from->is_joined);
    to->is_partitioned = (uint32_t)counter_get(&from->is_partitioned);
    to->has_name_conflict = (uint32_t)counter_get(&from->has_name_conflict);
    to->accusations = in->accusations;
    to->verdicts = in->verdicts;
    to->gossip_updates_sent = in->updates_sent;
    to->gossip_updates_received = in->updates_received;
    to->gossip_updates_news = in->updates_news;
    to->updates_refused = in->updates_refused;
    to->syncs_started = in->syncs_started;
    to->syncs_records_received = in->records_received;
    to->evictions = in->evictions;
    to->leaves_refused = in->leaves_refused;
    to->members_refused = in->members_refused;
    to->views_published = counter_get(&from->views_published);
    to->views_reclaimed = counter_get(&from->views_reclaimed);
    to->views_delayed = counter_get(&from->views_delayed);
    to->rings_refused = counter_get(&from->rings_refused);
    to->rings_put_off = counter_get(&from->rings_put_off);
}

static void detector_stats(const struct detector_counters *from, struct henge_stats *to) {
    to->health = (uint32_t)from->health;
    to->probes_sent = from->probes_sent;
    to->probes_failed = from->probes_failed;
    to->probes_indirect = from->probes_indirect;
    to->acks_sent = from->acks_sent;
    to->nacks_received = from->nacks_received;
    to->refutations = from->refutations;
    to->pauses = from->pauses;
    to->strains = from->strains;
    to->probes_streamed = from->probes_streamed;
    to->probes_refused = from->refused;
    to->relays_dropped = from->relays_dropped;
}

static void durations_stats(const struct henge_node *node, struct henge_stats *to) {
    durations_get(&node->round_trips, &to->round_trip);
    durations_get(&node->convergence, &to->convergence);
    durations_get(&node->members_publication, &to->members_publication);
    durations_get(&node->ring_publication, &to->ring_publication);
    to->round_trips = durations_count(&to->round_trip);
    to->round_trips_us = to->round_trip.sum_ns / NS_PER_US;
}

static void io_stats(const struct io_node_counters *from, struct henge_stats *to) {
    to->packets_received = counter_get(&from->packets_received);
    to->packets_sent = counter_get(&from->packets_sent);
    to->bytes_received = counter_get(&from->bytes_received);
    to->bytes_sent = counter_get(&from->bytes_sent);
    to->packets_refused_foreign = counter_get(&from->refused[SEAL_REFUSED_FOREIGN]);
    to->packets_refused_format = counter_get(&from->refused[SEAL_REFUSED_FORMAT]);
    to->packets_refused_plaintext = counter_get(&from->refused[SEAL_REFUSED_PLAINTEXT]);
    to->packets_refused_encrypted = counter_get(&from->refused[SEAL_REFUSED_ENCRYPTED]);
    to->packets_refused_key = counter_get(&from->refused[SEAL_REFUSED_KEY]);
    to->packets_refused_tag = counter_get(&from->refused[SEAL_REFUSED_TAG]);
    to->packets_forged = to->packets_refused_foreign + to->packets_refused_format +
                         to->packets_refused_plaintext + to->packets_refused_encrypted +
                         to->packets_refused_key + to->packets_refused_tag;
    to->packets_refused_replay = counter_get(&from->refused[SEAL_REFUSED_REPLAY]);
    to->packets_refused_old_version = counter_get(&from->refused[SEAL_REFUSED_OLD_VERSION]);
    to->packets_refused_network = counter_get(&from->refused[SEAL_REFUSED_NETWORK]);
    to->packets_unprotected = counter_get(&from->unprotected);
    to->packets_challenged = counter_get(&from->challenges);
    to->packets_dropped_quota = counter_get(&from->dropped_quota);
    to->packets_dropped_kernel = counter_get(&from->dropped_kernel);
    to->packets_dropped_send = counter_get(&from->dropped_send);
    to->streams_opened = counter_get(&from->streams_opened);
    to->streams_accepted = counter_get(&from->streams_accepted);
    to->streams_failed = counter_get(&from->streams_failed);
}

/* A view without sections and pins is reclaimed sooner. */
#define PIN_SHOWN_NS (500 * NS_PER_MS)

/* The oldest view that was replaced and is still held, and the reader that holds it. */
static void section_stats(const struct henge_node *node, struct henge_stats *to) {
    const struct henge_runtime *runtime = node->runtime;
    uint64_t number = counter_get(&node->gossip->counters.oldest_view_number);
    uint64_t retired_ns = counter_get(&node->gossip->counters.oldest_view_retired_ns);
    uint64_t now_ns = runtime_now_ns(runtime);
    for (uint32_t index = 0; number != 0 && index < runtime->config.readers_max; index++) {
        struct henge_reader *reader = &runtime->readers[index];
        uint64_t held = __atomic_load_n(&reader->head.held_view, __ATOMIC_RELAXED);
        if (held == 0 || held > number ||
            atomic_load_explicit(&reader->node, memory_order_relaxed) != node) {
            continue;
        }
        uint64_t words[4];
        for (int word = 0; word < 4; word++) {
            words[word] = atomic_load_explicit(&reader->name_words[word], memory_order_relaxed);
        }
        memcpy(to->oldest_section_reader, words, sizeof(to->oldest_section_reader));
        to->oldest_section_reader[sizeof(to->oldest_section_reader) - 1] = '\0';
        to->oldest_section_ms = now_ns > retired_ns ? (now_ns - retired_ns) / NS_PER_MS : 0;
        return;
    }
    if (number != 0 && now_ns > retired_ns + PIN_SHOWN_NS) { /* no section, and not just replaced */
        memcpy(to->oldest_section_reader, "(pinned)", sizeof("(pinned)"));
        to->oldest_section_ms = (now_ns - retired_ns) / NS_PER_MS;
    }
}

static void runtime_stats(const struct henge_runtime *runtime, struct henge_stats *to) {
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        to->memory_bytes[tag] = counter_get(&runtime->memory.held_bytes[tag]);
    }
    to->receive_stalls = counter_get(&runtime->receive_stalls);
    to->streams_refused = counter_get(&runtime->streams_refused);
    to->turns_io = counter_get(&runtime->steps[ROLE_IO]);
    to->turns_gossip = counter_get(&runtime->steps[ROLE_GOSSIP]);
    to->turns_detector = counter_get(&runtime->steps[ROLE_DETECTOR]);
    for (uint32_t index = 0; index < runtime->threads.count; index++) {
        to->wakes += counter_get(&runtime->threads.threads[index].waker.wakes);
    }
}

enum henge_status henge_stats_get(const struct henge_node *node, struct henge_stats *stats_out) {
    struct henge_stats all;
    const size_t size_bytes = stats_out->size_bytes;
    if (!caller_struct_has_size(stats_out, sizeof(size_bytes))) {
        return HENGE_INVALID;
    }
    memset(&all, 0, sizeof(all));
    const struct membership_counters gossip = gossip_node_membership(node->gossip);
    const struct detector_counters detector = detector_node_counters(node->detector);
    gossip_stats(&node->gossip->counters, &gossip, &all);
    detector_stats(&detector, &all);
    io_stats(&node->io, &all);
    durations_stats(node, &all);
    all.packets_malformed =
        gossip.malformed + detector.malformed + counter_get(&node->keys_malformed);
    all.packets_unknown =
        gossip.unknown_type + detector.unknown_type + counter_get(&node->io.unknown_channel);
    all.packets_misdirected =
        gossip.misdirected + detector.misdirected + counter_get(&node->io.misdirected);
    all.events_lost = counter_get(&node->subscriptions->lost);
    section_stats(node, &all);
    runtime_stats(node->runtime, &all);
    memset(stats_out, 0, size_bytes); /* a later header has counters that are not known here */
    stats_out->size_bytes = size_bytes;
    caller_struct_write(stats_out, sizeof(size_bytes), &all, sizeof(all));
    return HENGE_OK;
}

/* Prometheus exposition format 0.0.4. */

#define COUNTER(field, help)                                                                       \
    {                                                                                              \
        "henge_" #field "_total", "counter", help, offsetof(struct henge_stats, field),            \
            sizeof(uint64_t)                                                                       \
    }
#define GAUGE(field, help)                                                                         \
    {                                                                                              \
        "henge_" #field, "gauge", help, offsetof(struct henge_stats, field),                       \
            sizeof(((struct henge_stats *)0)->field)                                               \
    }

#define SECTION_HELP "Age of the oldest reader section that holds a replaced view."

static const struct metric {
    const char *name;
    const char *kind;
    const char *help;
    size_t offset;
    size_t bytes;
} metrics[] = {
    GAUGE(members_alive, "Members held ALIVE."),
    GAUGE(members_suspect, "Members held SUSPECT."),
    GAUGE(members_dead, "Members held DEAD and still listed."),
    GAUGE(members_left, "Members held LEFT and still listed."),
    GAUGE(view_number, "Publications of the view on this node."),
    GAUGE(ring_version, "Publications of the ring on this node."),
    GAUGE(ring_installed_version, "Version of the installed ring, 0 without one."),
    GAUGE(is_ring_pending, "1 while members have changed and the ring has not followed yet."),
    GAUGE(is_evicted, "1 after an operator has evicted this node, until it joins again."),
    GAUGE(agreement_permille, "Recently heard peers with the same fingerprint, per mille."),
    GAUGE(health, "Local health: 0 good, 8 worst."),
    GAUGE(is_partitioned, "1 while this node takes itself to be cut off."),
    GAUGE(has_name_conflict, "1 when another live process bears this node's name."),
    GAUGE(oldest_section_ms, SECTION_HELP),
    COUNTER(packets_received, "Datagrams and frames received."),
    COUNTER(packets_sent, "Datagrams sent."),
    COUNTER(bytes_received, "Bytes received."),
    COUNTER(bytes_sent, "Bytes sent."),
    COUNTER(packets_forged, "Packets that were not authentic."),
    COUNTER(packets_malformed, "Authentic packets that were not a message."),
    COUNTER(packets_unknown, "Packets of a later version, skipped whole or in part."),
    COUNTER(packets_misdirected, "Packets for another incarnation or node."),
    COUNTER(packets_dropped_quota, "Packets dropped because their consumer was full."),
    COUNTER(packets_dropped_send, "Packets that could not be sent."),
    COUNTER(packets_dropped_kernel, "Packets that the kernel had no room for."),
    COUNTER(streams_opened, "Streams opened."),
    COUNTER(streams_accepted, "Streams accepted."),
    COUNTER(streams_failed, "Streams that failed."),
    COUNTER(probes_sent, "Direct probes sent."),
    COUNTER(probes_failed, "Probes without an answer, direct or indirect."),
    COUNTER(probes_indirect, "Indirect probes asked for."),
    COUNTER(acks_sent, "Pings answered."),
    COUNTER(nacks_received, "Nacks received."),
    COUNTER(accusations, "Suspicions started by this node."),
    COUNTER(verdicts, "DEAD verdicts by this node."),
    COUNTER(refutations, "Times this node raised its own version."),
    COUNTER(pauses, "Times the pause guard struck."),
    COUNTER(strains, "Times this node saw itself late, flooded or dropping."),
    COUNTER(probes_streamed, "Probes answered over a stream only."),
    COUNTER(probes_refused, "Probes to where nobody listened."),
    COUNTER(relays_dropped, "Requests to ping for others that were dropped."),
    COUNTER(gossip_updates_sent, "Membership updates sent."),
    COUNTER(gossip_updates_received, "Membership updates received."),
    COUNTER(gossip_updates_news, "Membership updates that were news."),
    COUNTER(evictions, "Evictions ordered on this node."),
    COUNTER(leaves_refused, "Leaves without their owner's proof."),
    COUNTER(members_refused, "Times a member found no room: members_max is too small."),
    COUNTER(syncs_started, "Repairs by difference started."),
    COUNTER(syncs_records_received, "Records received by repair or snapshot."),
    COUNTER(updates_refused, "Updates refused by a limit."),
    COUNTER(events_lost, "Events that a full subscription did not take."),
    COUNTER(views_published, "Views published."),
    COUNTER(views_reclaimed, "Views reclaimed."),
    COUNTER(views_delayed, "Publications put off because too many views were held."),
    COUNTER(rings_put_off, "Rings that waited: many nodes of the process build others."),
    COUNTER(rings_refused, "Publications with the ring before: too many points for one."),
    COUNTER(receive_stalls, "Times no buffer was left to receive into."),
    COUNTER(streams_refused, "Streams refused because too many were open."),
    COUNTER(turns_io, "Turns of the io role."),
    COUNTER(turns_gossip, "Turns of the gossip role."),
    COUNTER(turns_detector, "Turns of the detector role."),
    COUNTER(wakes, "System calls made to wake a thread."),
};

static uint64_t metric_value(const struct henge_stats *stats, const struct metric *metric) {
    uint64_t wide = 0;
    uint32_t narrow = 0;
    const uint8_t *at = (const uint8_t *)stats + metric->offset;
    if (metric->bytes == sizeof(narrow)) {
        memcpy(&narrow, at, sizeof(narrow));
        return narrow;
    }
    memcpy(&wide, at, sizeof(wide));
    return wide;
}

static const struct metric admission_metrics[] = {
    COUNTER(packets_unprotected, "Packets accepted without replay protection."),
    COUNTER(packets_challenged, "Packets that named no receiver and were sent back."),
};

#define REASON(reason)                                                                             \
    { #reason, offsetof(struct henge_stats, packets_refused_##reason) }

static const struct reason {
    const char *name;
    size_t offset;
} reasons[] = {REASON(foreign), REASON(format), REASON(plaintext),   REASON(encrypted), REASON(key),
               REASON(tag),     REASON(replay), REASON(old_version), REASON(network)};

#define HISTOGRAM(field, help)                                                                     \
    { "henge_" #field "_seconds", help, offsetof(struct henge_stats, field) }

static const struct histogram_metric {
    const char *name;
    const char *help;
    size_t offset;
} histograms[] = {
    HISTOGRAM(round_trip, "Round trips of probes."),
    HISTOGRAM(convergence, "Time until this node and another have the same members again."),
    HISTOGRAM(members_publication, "Time from a change of the members until readers see it."),
    HISTOGRAM(ring_publication, "Time from a change of the members until the ring follows."),
};

/* The text under way. Once something did not fit, nothing more is added. */
struct text {
    char *start;
    size_t used, room;
    bool is_full;
};

__attribute__((format(printf, 2, 3))) static void text_add(struct text *text, const char *format,
                                                           ...) {
    va_list arguments;
    va_start(arguments, format);
    const size_t room = text->room - text->used;
    const int bytes = vsnprintf(text->start + text->used, room, format, arguments);
    va_end(arguments);
    text->is_full |= bytes < 0 || (size_t)bytes >= room;
    text->used += text->is_full ? 0 : (size_t)bytes;
}

static void metric_head(struct text *text, const char *name, const char *help, const char *kind) {
    text_add(text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind);
}

static void metrics_add(struct text *text, const struct metric *list, size_t count,
                        const struct henge_stats *stats, const char *node) {
    for (const struct metric *metric = list; metric < list + count; metric++) {
        metric_head(text, metric->name, metric->help, metric->kind);
        text_add(text, "%s{node=\"%s\"} %" PRIu64 "\n", metric->name, node,
                 metric_value(stats, metric));
    }
}

static void refusals_add(struct text *text, const struct henge_stats *stats, const char *node) {
    static const char name[] = "henge_packets_refused_total";
    metric_head(text, name, "Packets that were refused, by their reason.", "counter");
    for (size_t index = 0; index < sizeof(reasons) / sizeof(reasons[0]); index++) {
        const struct metric metric = {.offset = reasons[index].offset, .bytes = sizeof(uint64_t)};
        text_add(text, "%s{node=\"%s\",reason=\"%s\"} %" PRIu64 "\n", name, node,
                 reasons[index].name, metric_value(stats, &metric));
    }
}

/* "0.00025", "1", "2.5": printf would write the comma of some locales. */
static const char *seconds_text(uint64_t duration_us, char text_out[32]) {
    int bytes = snprintf(text_out, 32, "%" PRIu64 ".%06" PRIu64, duration_us / 1000000,
                         duration_us % 1000000);
    while (text_out[bytes - 1] == '0') {
        bytes--;
    }
    bytes -= text_out[bytes - 1] == '.';
    text_out[bytes] = '\0';
    return text_out;
}

static void histogram_add(struct text *text, const struct histogram_metric *metric,
                          const struct henge_durations *durations, const char *node) {
    static const uint64_t bounds_us[] = {HENGE_DURATION_BOUNDS_US};
    const char *name = metric->name;
    char seconds[32];
    uint64_t count = 0; /* of all buckets up to this one */
    metric_head(text, name, metric->help, "histogram");
    for (size_t bucket = 0; bucket < HENGE_DURATION_BUCKETS - 1; bucket++) {
        count += durations->counts[bucket];
        text_add(text, "%s_bucket{node=\"%s\",le=\"%s\"} %" PRIu64 "\n", name, node,
                 seconds_text(bounds_us[bucket], seconds), count);
    }
    count += durations->counts[HENGE_DURATION_BUCKETS - 1];
    text_add(text, "%s_bucket{node=\"%s\",le=\"+Inf\"} %" PRIu64 "\n", name, node, count);
    text_add(text, "%s_sum{node=\"%s\"} %s\n", name, node,
             seconds_text(durations->sum_ns / NS_PER_US, seconds));
    text_add(text, "%s_count{node=\"%s\"} %" PRIu64 "\n", name, node, count);
}

enum henge_status henge_stats_prometheus(const struct henge_node *node, char *text_out,
                                         size_t text_bytes, size_t *bytes_out) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    enum henge_status status = henge_stats_get(node, &stats);
    if (status != HENGE_OK) {
        return status;
    }
    static const char section_seconds[] = "henge_oldest_section_seconds";
    char seconds[32];
    const char *name = henge_node_name(node);
    struct text text = {.start = text_out, .room = text_bytes};
    metrics_add(&text, metrics, sizeof(metrics) / sizeof(metrics[0]), &stats, name);
    metric_head(&text, section_seconds, SECTION_HELP, "gauge");
    text_add(&text, "%s{node=\"%s\"} %s\n", section_seconds, name,
             seconds_text(stats.oldest_section_ms * 1000, seconds));
    if (text.is_full) {
        return HENGE_FULL;
    }
    /* Programs of earlier versions may have no room for more. */
    const size_t numbers_bytes = text.used;
    refusals_add(&text, &stats, name);
    metrics_add(&text, admission_metrics, sizeof(admission_metrics) / sizeof(admission_metrics[0]),
                &stats, name);
    for (size_t index = 0; index < sizeof(histograms) / sizeof(histograms[0]); index++) {
        const uint8_t *at = (const uint8_t *)&stats + histograms[index].offset;
        histogram_add(&text, &histograms[index], (const struct henge_durations *)(const void *)at,
                      name);
    }
    text.used = text.is_full ? numbers_bytes : text.used;
    text_out[text.used] = '\0';
    *bytes_out = text.used;
    return HENGE_OK;
}
