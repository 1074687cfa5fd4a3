/* tools/sim/report/measures.c - collects the measurements of measures.h while the simulator runs,
 * and summarizes them. */
#include "tools/sim/report/measures.h"
#include "base/clock.h"
#include "tools/sim/impact/distinct.h"
#include "tools/sim/report/samples.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

/* From here on a loss counts as an outage. */
enum { OUTAGE_LOSS_PPM = SIM_MILLION / 2 };

/* No such time. */
#define NEVER UINT64_MAX

/* Something begins, and becomes known at one node after another. */
struct watched {
    uint64_t begun_ns; /* NEVER: nothing to watch */
    uint64_t first_ns, last_ns;
    uint32_t nodes; /* that know */
};

struct host_watch {
    struct watched crash, outage, update;
    uint64_t flagged_ns;   /* when a node last stopped considering this host ALIVE */
    uint32_t update_nodes; /* that should learn of it */
    uint64_t ring_version_marked;
    uint64_t ring_fingerprint; /* published last */
    struct sim_traffic marked; /* until the mark */
    uint64_t bytes_second;     /* a second ago */
};

struct measures {
    struct sim *sim;
    const struct checkers *checkers;
    struct broadcast_measures *broadcasts;
    struct epoch_measures *epochs;
    struct impact_measures *impact;
    struct host_watch *hosts;
    uint32_t count;
    bool is_marked;
    uint64_t marked_ns;
    uint64_t first_update_ns,
        idle_channel_bytes; /* of the time from the mark to the first update */
    struct samples detect, first, all, flag_all, outage, outage_first, spread;
    uint64_t crashes, outages, updates, undelivered;
    uint64_t dead_seen_healthy, dead_seen_faulty, bytes_max;
    uint64_t seconds, host_seconds; /* since the mark; of hosts that were up */
    struct distinct views;
};

static void begin(struct watched *watched, uint64_t now_ns) {
    *watched = (struct watched){.begun_ns = now_ns};
}

/* One more node knows. */
static void learn(struct watched *watched, uint64_t now_ns, struct samples *samples) {
    if (watched->begun_ns != NEVER) {
        watched->first_ns = watched->nodes == 0 ? now_ns : watched->first_ns;
        watched->last_ns = now_ns;
        watched->nodes++;
        samples_add(samples, now_ns - watched->begun_ns);
    }
}

static void close_crash(struct measures *measures, struct host_watch *watch) {
    struct watched *crash = &watch->crash;
    if (crash->begun_ns != NEVER && crash->nodes > 0) {
        samples_add(&measures->first, crash->first_ns - crash->begun_ns);
        samples_add(&measures->all, crash->last_ns - crash->begun_ns);
    }
    if (crash->begun_ns != NEVER && watch->flagged_ns > crash->begun_ns) {
        samples_add(&measures->flag_all, watch->flagged_ns - crash->begun_ns);
    }
    crash->begun_ns = NEVER;
}

static void close_outage(struct measures *measures, struct host_watch *watch) {
    struct watched *outage = &watch->outage;
    if (outage->begun_ns != NEVER && outage->nodes > 0) {
        samples_add(&measures->outage_first, outage->first_ns - outage->begun_ns);
    }
    outage->begun_ns = NEVER;
}

static void close_update(struct measures *measures, struct host_watch *watch) {
    if (watch->update.begun_ns != NEVER && watch->update.nodes < watch->update_nodes) {
        measures->undelivered += watch->update_nodes - watch->update.nodes;
    }
    watch->update.begun_ns = NEVER;
}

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

static void note_death(struct measures *measures, uint32_t host, uint32_t subject) {
    struct host_watch *watch = &measures->hosts[subject];
    uint64_t now_ns = sim_now_ns(measures->sim);
    if (!sim_is_up(measures->sim, subject)) {
        learn(&watch->crash, now_ns, &measures->detect);
        return;
    }
    if (checkers_was_faulty(measures->checkers, subject)) {
        measures->dead_seen_faulty++;
    } else {
        measures->dead_seen_healthy++;
    }
    if (!checkers_was_faulty(measures->checkers, host)) {
        learn(&watch->outage, now_ns, &measures->outage);
    }
}

static void on_change(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change) {
    struct measures *measures = context;
    if (!measures->is_marked || change->is_forgotten) {
        return;
    }
    bool was_dead =
        !change->is_new && change->before_status == HENGE_DEAD && !change->generation_changed;
    bool is_death = change->status == HENGE_DEAD && !was_dead;
    bool is_flagged =
        !change->is_new && change->before_status == HENGE_ALIVE && change->status != HENGE_ALIVE;
    if (!is_death && !is_flagged && !change->payload_changed) {
        return;
    }
    const struct member *member =
        membership_member(sim_gossip(sim, host)->membership, change->slot);
    uint32_t subject = sim_host_of_name_hash(sim, member->record->name_hash);
    if (subject == SIM_NOBODY || subject == host) {
        return;
    }
    if (is_flagged) {
        measures->hosts[subject].flagged_ns = sim_now_ns(sim);
    }
    if (is_death) {
        note_death(measures, host, subject);
    }
    if (change->payload_changed) {
        learn(&measures->hosts[subject].update, sim_now_ns(sim), &measures->spread);
    }
}

static uint64_t channel_bytes(const struct measures *measures) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < measures->count; i++) {
        const struct sim_traffic *traffic = sim_traffic(measures->sim, i);
        bytes += traffic->bytes_channel[CHANNEL_GOSSIP] -
                 measures->hosts[i].marked.bytes_channel[CHANNEL_GOSSIP];
    }
    return bytes;
}

static uint32_t count_up(const struct measures *measures) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < measures->count; i++) {
        count += sim_is_up(measures->sim, i);
    }
    return count;
}

static void note_update(struct measures *measures, struct host_watch *watch) {
    uint64_t now_ns = sim_now_ns(measures->sim);
    if (measures->updates++ == 0) {
        measures->first_update_ns = now_ns;
        measures->idle_channel_bytes = channel_bytes(measures);
    }
    close_update(measures, watch);
    begin(&watch->update, now_ns);
    watch->update_nodes = count_up(measures) - 1;
}

static bool is_outage(const struct sim_action *action) {
    return action->kind == SIM_PAUSE || action->kind == SIM_DEAF ||
           ((action->kind == SIM_LOSS_IN || action->kind == SIM_LOSS_OUT) &&
            action->amount >= OUTAGE_LOSS_PPM);
}

static void note_action(struct measures *measures, const struct sim_action *action, bool is_end,
                        uint32_t host) {
    struct host_watch *watch = &measures->hosts[host];
    uint64_t now_ns = sim_now_ns(measures->sim);
    if (action->kind == SIM_HEAL || (is_end && is_outage(action))) {
        close_outage(measures, watch);
    } else if (is_end || !sim_is_up(measures->sim, host)) {
        return;
    } else if (action->kind == SIM_CRASH) {
        begin(&watch->crash, now_ns);
        measures->crashes++;
    } else if (action->kind == SIM_METADATA) {
        note_update(measures, watch);
    } else if (is_outage(action) && watch->outage.begun_ns == NEVER) {
        begin(&watch->outage, now_ns);
        measures->outages++;
    }
}

static void on_action(void *context, struct sim *sim, const struct sim_action *action,
                      bool is_end) {
    struct measures *measures = context;
    (void)sim;
    for (uint32_t i = 0; i < action->who.count && measures->is_marked; i++) {
        note_action(measures, action, is_end, action->who.first + i * action->who.step);
    }
}

static void on_boot(void *context, struct sim *sim, uint32_t host, bool is_end) {
    struct measures *measures = context;
    struct host_watch *watch = &measures->hosts[host];
    (void)sim;
    close_update(measures, watch);
    if (is_end) {
        close_outage(measures, watch);
    } else {
        close_crash(measures, watch);
        watch->ring_version_marked = 0;
    }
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
    for (uint32_t i = 0; i < count; i++) {
        struct host_watch *watch = &measures->hosts[i];
        watch->crash.begun_ns = watch->outage.begun_ns = watch->update.begun_ns = NEVER;
    }
    struct sim_observer observer = {.context = measures,
                                    .on_change = on_change,
                                    .on_step = on_step,
                                    .on_action = on_action,
                                    .on_boot = on_boot};
    sim_observe(sim, &observer);
    measures->broadcasts = broadcast_measures_create(sim);
    measures->epochs = epoch_measures_create(sim, checkers);
    measures->impact = impact_measures_create(sim);
    return measures;
}

void measures_destroy(struct measures *measures) {
    struct samples *all[] = {&measures->detect,  &measures->first,        &measures->all,
                             &measures->outage,  &measures->outage_first, &measures->spread,
                             &measures->flag_all};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        free(all[i]->values);
    }
    impact_measures_destroy(measures->impact);
    epoch_measures_destroy(measures->epochs);
    broadcast_measures_destroy(measures->broadcasts);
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

/* The results. */

static struct spread spread_of(struct samples *samples) {
    size_t count = samples->count;
    if (count == 0) {
        return (struct spread){UINT64_MAX, UINT64_MAX, UINT64_MAX, 0};
    }
    samples_sort(samples);
    /* Nearest rank. */
    return (struct spread){samples->values[(count - 1) / 2],
                           samples->values[(count * 99 + 99) / 100 - 1], samples->values[count - 1],
                           count};
}

/* Live nodes that hold the crashed host ALIVE or SUSPECT even now. */
static uint64_t unaware_of(const struct measures *measures, uint32_t subject) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < measures->count; i++) {
        const struct member *member =
            sim_is_up(measures->sim, i) ? sim_look(measures->sim, i, subject) : NULL;
        count += member != NULL && member->status < HENGE_DEAD;
    }
    return count;
}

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

static uint64_t update_bytes(const struct measures *measures) {
    uint64_t bytes = channel_bytes(measures);
    uint64_t idle_ms = (measures->first_update_ns - measures->marked_ns) / NS_PER_MS;
    uint64_t after_ms = (sim_now_ns(measures->sim) - measures->first_update_ns) / NS_PER_MS;
    uint64_t idle_bytes = measures->idle_channel_bytes +
                          (idle_ms > 0 ? measures->idle_channel_bytes * after_ms / idle_ms : 0);
    return bytes > idle_bytes ? (bytes - idle_bytes) / measures->updates : UINT64_MAX;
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

static void close_all(struct measures *measures, struct figures *out) {
    for (uint32_t i = 0; i < measures->count; i++) {
        struct host_watch *watch = &measures->hosts[i];
        if (watch->crash.begun_ns != NEVER) {
            out->undetected += unaware_of(measures, i);
        }
        close_crash(measures, watch);
        close_outage(measures, watch);
        close_update(measures, watch);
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
    *out = (struct figures){.crashes = measures->crashes,
                            .outages = measures->outages,
                            .updates = measures->updates,
                            .views_distinct = distinct_count(&measures->views),
                            .dead_seen_healthy = measures->dead_seen_healthy,
                            .dead_seen_faulty = measures->dead_seen_faulty};
    close_all(measures, out);
    out->undelivered = measures->undelivered;
    out->detect = spread_of(&measures->detect);
    out->detect_first = spread_of(&measures->first);
    out->detect_all = spread_of(&measures->all);
    out->flag_all = spread_of(&measures->flag_all);
    out->outage = spread_of(&measures->outage);
    out->outage_first = spread_of(&measures->outage_first);
    out->dissemination = spread_of(&measures->spread);
    broadcast_measures_get(measures->broadcasts, &out->broadcasts, &broadcast_delays);
    out->broadcast = spread_of(broadcast_delays);
    epoch_measures_get(measures->epochs, &out->topology, &epoch_delays);
    out->epoch_reach = spread_of(epoch_delays);
    out->update_bytes = measures->updates > 0 ? update_bytes(measures) : UINT64_MAX;
    out->views_at_end = views_of_now(measures);
    out->faulty_owners = faulty_owners(measures);
    out->has_impact = impact_measures_get(measures->impact, &out->impact);
    get_traffic(measures, out);
}
