/* tools/sim/report/measures.c - collects the measurements of measures.h while the simulator runs,
 * and summarizes them. */
#include "tools/sim/report/measures.h"
#include "base/clock.h"
#include "tools/sim/impact/distinct.h"
#include "tools/sim/report/detection.h"
#include "tools/sim/report/update_measures.h"
#include "tools/sim/engine/sim_memory.h"
#include <math.h>
#include <stdlib.h>

struct host_watch {
    uint64_t ring_version_marked;
    uint64_t ring_fingerprint; /* published last */
    struct sim_traffic marked; /* until the mark */
    uint64_t bytes_second;     /* a second ago */
};

struct measures {
    struct sim *sim;
    const struct checkers *checkers;
    struct update_measures *updates;
    struct broadcast_measures *broadcasts;
    struct epoch_measures *epochs;
    struct impact_measures *impact;
    struct detection *detection;
    struct host_watch *hosts;
    uint32_t count;
    bool is_marked;
    uint64_t marked_ns;
    uint64_t bytes_max;
    uint64_t seconds, host_seconds; /* since the mark; of hosts that were up */
    struct distinct views;
    struct datagram_counts datagrams;
};

static void on_step(void *context, struct sim *sim, uint32_t host) {
    struct measures *measures = context;
    if (!sim_is_up(sim, host)) {
        return;
    }
    const struct gossip_node *node = sim_gossip(sim, host);
    struct host_watch *watch = &measures->hosts[host];
    if (node->rings.fingerprint != watch->ring_fingerprint) {
        watch->ring_fingerprint = node->rings.fingerprint;
        if (measures->is_marked) {
            distinct_note(&measures->views, node->rings.fingerprint);
        }
    }
}

static void on_change(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change) {
    struct measures *measures = context;
    const struct gossip_node *node = sim_gossip(sim, host);
    if (!measures->is_marked || node == NULL || change->is_forgotten) {
        return;
    }
    const struct member *member = membership_member(node->membership, change->slot);
    const uint8_t changes = detection_changes_of(change, member->record, SIM_METADATA_KEY);
    if (changes == 0) {
        return;
    }
    uint32_t subject = sim_host_of_name_hash(sim, member->record->name_hash);
    if (subject != SIM_NOBODY && subject != host) {
        detection_change(measures->detection, host, subject, changes, sim_now_ns(sim));
    }
}

static void on_action(void *context, struct sim *sim, const struct sim_action *action,
                      bool is_end) {
    struct measures *measures = context;
    if (measures->is_marked) {
        detection_action(measures->detection, action, is_end, sim_now_ns(sim));
    }
}

static void on_boot(void *context, struct sim *sim, uint32_t host, bool is_end) {
    struct measures *measures = context;
    (void)sim;
    detection_boot(measures->detection, host, is_end);
    if (!is_end) {
        measures->hosts[host].ring_version_marked = 0;
    }
}

static bool is_up(const void *context, uint32_t host) {
    const struct measures *measures = context;
    return sim_is_up(measures->sim, host);
}

static bool was_faulty(const void *context, uint32_t host) {
    const struct measures *measures = context;
    return checkers_was_faulty(measures->checkers, host);
}

static bool considers_live(const void *context, uint32_t host, uint32_t subject) {
    const struct measures *measures = context;
    const struct member *member = sim_look(measures->sim, host, subject);
    return member != NULL && member->status < HENGE_DEAD;
}

struct measures *measures_create(struct sim *sim, const struct checkers *checkers) {
    struct measures *measures = sim_zeroed(1, sizeof(*measures));
    uint32_t count = sim_settings(sim)->hosts;
    measures->sim = sim;
    measures->checkers = checkers;
    measures->count = count;
    measures->hosts = sim_zeroed(count, sizeof(*measures->hosts));
    if (!distinct_init(&measures->views)) {
        sim_no_memory();
    }
    const struct detection_truth truth = {measures, is_up, was_faulty, considers_live};
    measures->detection = detection_create(count, &truth);
    struct sim_observer observer = {.context = measures,
                                    .on_change = on_change,
                                    .on_step = on_step,
                                    .on_action = on_action,
                                    .on_boot = on_boot};
    sim_observe(sim, &observer);
    measures->updates = update_measures_create(sim);
    measures->broadcasts = broadcast_measures_create(sim);
    measures->epochs = epoch_measures_create(sim, checkers);
    measures->impact = impact_measures_create(sim);
    return measures;
}

void measures_destroy(struct measures *measures) {
    detection_destroy(measures->detection);
    impact_measures_destroy(measures->impact);
    epoch_measures_destroy(measures->epochs);
    broadcast_measures_destroy(measures->broadcasts);
    update_measures_destroy(measures->updates);
    distinct_deinit(&measures->views);
    free(measures->hosts);
    free(measures);
}

void measures_mark(struct measures *measures) {
    measures->is_marked = true;
    measures->marked_ns = sim_now_ns(measures->sim);
    impact_measures_mark(measures->impact);
    epoch_measures_mark(measures->epochs);
    broadcast_measures_mark(measures->broadcasts);
    update_measures_mark(measures->updates);
    datagram_measures_start(measures->sim, &measures->datagrams);
    for (uint32_t i = 0; i < measures->count; i++) {
        struct host_watch *watch = &measures->hosts[i];
        const struct sim_traffic *traffic = sim_traffic(measures->sim, i);
        watch->marked = *traffic;
        watch->bytes_second = traffic->bytes + traffic->stream_bytes;
        if (sim_is_up(measures->sim, i)) {
            watch->ring_version_marked = sim_gossip(measures->sim, i)->rings.version;
        }
    }
}

void measures_second(struct measures *measures) {
    measures->seconds += measures->is_marked;
    for (uint32_t i = 0; i < measures->count; i++) {
        struct host_watch *watch = &measures->hosts[i];
        const struct sim_traffic *traffic = sim_traffic(measures->sim, i);
        uint64_t bytes = traffic->bytes + traffic->stream_bytes;
        if (measures->is_marked && bytes - watch->bytes_second > measures->bytes_max) {
            measures->bytes_max = bytes - watch->bytes_second;
        }
        measures->host_seconds += measures->is_marked && sim_is_up(measures->sim, i);
        watch->bytes_second = bytes;
    }
}

struct request_shares measures_take_worst_requests(struct measures *measures) {
    return impact_measures_take_worst(measures->impact);
}

/* The results. */

static uint64_t views_of_now(const struct measures *measures) {
    struct samples views = {0};
    uint64_t distinct = 0;
    for (uint32_t i = 0; i < measures->count; i++) {
        if (sim_is_up(measures->sim, i)) {
            samples_add(&views, membership_fingerprint(sim_gossip(measures->sim, i)->membership));
        }
    }
    samples_sort(&views);
    for (size_t i = 0; i < views.count; i++) {
        distinct += i == 0 || views.values[i] != views.values[i - 1];
    }
    free(views.values);
    return distinct;
}

static void get_traffic(const struct measures *measures, struct figures *out) {
    uint64_t elapsed_ms = (sim_now_ns(measures->sim) - measures->marked_ns) / NS_PER_MS;
    uint64_t packets = 0;
    uint64_t bytes = 0;
    uint64_t up = 0;
    for (uint32_t i = 0; i < measures->count; i++) {
        const struct sim_traffic *traffic = sim_traffic(measures->sim, i);
        const struct sim_traffic *marked = &measures->hosts[i].marked;
        packets += traffic->packets - marked->packets;
        bytes += traffic->bytes - marked->bytes;
        out->stream_bytes += traffic->stream_bytes - marked->stream_bytes;
        up += sim_is_up(measures->sim, i);
    }
    bytes += out->stream_bytes;
    out->memory_bytes = sim_memory_bytes(measures->sim);
    if (up > 0) {
        out->bytes_per_member = out->memory_bytes / up / up;
    }
    /* Per second that a host was up, not by those who are left. */
    double up_mean = measures->seconds > 0
                         ? (double)measures->host_seconds / (double)measures->seconds
                         : (double)up;
    if (up_mean > 0 && elapsed_ms > 0) {
        double node_s = up_mean * (double)elapsed_ms / 1000;
        out->packets_per_node_s_milli = (uint64_t)((double)packets * 1000 / node_s);
        out->bytes_per_node_s_mean = (uint64_t)((double)bytes / node_s);
    }
    out->bytes_per_node_s_max = measures->bytes_max;
}

static bool is_owner(const struct member *member) {
    return member != NULL && (member->status == HENGE_ALIVE || member->status == HENGE_SUSPECT) &&
           member->record->ring_state != HENGE_RING_JOINING;
}

static uint64_t faulty_owners(const struct measures *measures) {
    uint64_t most = 0;
    for (uint32_t at = 0; at < measures->count; at++) {
        if (!sim_is_up(measures->sim, at) || checkers_was_faulty(measures->checkers, at)) {
            continue;
        }
        uint64_t owners = 0;
        for (uint32_t i = 0; i < measures->count; i++) {
            owners += sim_is_up(measures->sim, i) && checkers_was_faulty(measures->checkers, i) &&
                      is_owner(sim_look(measures->sim, at, i));
        }
        most = owners > most ? owners : most;
    }
    return most;
}

static void get_ring_versions(struct measures *measures, struct figures *out) {
    for (uint32_t i = 0; i < measures->count; i++) {
        struct host_watch *watch = &measures->hosts[i];
        if (measures->is_marked && sim_is_up(measures->sim, i)) {
            uint64_t versions =
                sim_gossip(measures->sim, i)->rings.version - watch->ring_version_marked;
            uint64_t *max = checkers_was_faulty(measures->checkers, i)
                                ? &out->ring_versions_max_faulty
                                : &out->ring_versions_max;
            *max = versions > *max ? versions : *max;
        }
    }
}

void measures_get(struct measures *measures, struct figures *out) {
    struct samples *broadcast_delays, *epoch_delays;
    *out = (struct figures){.views_distinct = distinct_count(&measures->views)};
    detection_finish(measures->detection, out);
    get_ring_versions(measures, out);
    broadcast_measures_get(measures->broadcasts, &out->broadcasts, &broadcast_delays);
    out->broadcast = samples_spread(broadcast_delays);
    epoch_measures_get(measures->epochs, &out->topology, &epoch_delays);
    out->epoch_reach = samples_spread(epoch_delays);
    out->update_bytes =
        out->updates > 0 ? update_measures_bytes(measures->updates) / out->updates : UINT64_MAX;
    out->views_at_end = views_of_now(measures);
    out->faulty_owners = faulty_owners(measures);
    out->has_impact = impact_measures_get(measures->impact, &out->impact, &out->copies);
    out->failed_ppm = out->diverted_ppm = UINT64_MAX;
    if (out->has_impact) {
        out->failed_ppm = (uint64_t)ceil(out->impact.requests.failed.mean * SIM_MILLION);
        out->diverted_ppm = (uint64_t)ceil(out->impact.requests.diverted.mean * SIM_MILLION);
    }
    out->datagrams = measures->datagrams;
    get_traffic(measures, out);
}
