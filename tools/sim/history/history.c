/* tools/sim/history/history.c - see history.h. */
#include "tools/sim/history/history.h"
#include "tools/sim/history/judge/judge.h"
#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/operator/episodes.h"
#include "tools/sim/history/settings.h"
#include "tools/sim/history/store/growth.h"
#include "tools/sim/history/store/outages.h"
#include "tools/sim/history/store/procedures.h"

enum {
    REPAIR_PERCENT = 25,
    WARM_UP_PERIODS = 32, /* every key gets a write that may miss a replica */
    /* More names and addresses than any episode uses. */
    EPISODE_SERVERS_MAX = 8 * CLUSTER_MEMBERS_MAX
};

static void describe(const struct cluster *cluster) {
    const struct cluster_shape *shape = &cluster->shape;
    cluster_note(cluster, "%s policy%s, %s data_dir, %u zones, %u seeds, probe period %u ms",
                 shape->is_storage ? "storage" : "cache",
                 shape->forgets_dead ? " that forgets its dead" : "",
                 shape->has_data_dirs ? "with" : "no", shape->zones, shape->seeds,
                 shape->period_ms);
}

static bool has_room(const struct cluster *cluster) {
    return cluster->servers_count + EPISODE_SERVERS_MAX < CLUSTER_SERVERS_MAX &&
           cluster->hosts_count + EPISODE_SERVERS_MAX < CLUSTER_HOSTS_MAX;
}

static bool goes_on(const struct cluster *cluster, const struct history_options *options,
                    uint64_t end_ns) {
    return cluster->fleet.now_ns < end_ns && has_room(cluster) &&
           (options->is_stopped == NULL || options->is_stopped() == 0);
}

static void run_episodes(struct cluster *cluster, const struct history_options *options,
                         uint64_t end_ns) {
    do {
        episode_run(cluster);
        judge_review(cluster);
        if (cluster_count(cluster, FATE_AWAY) + cluster_count(cluster, FATE_LOST) > 0 &&
            chance(&cluster->random, REPAIR_PERCENT)) {
            episode_repair(cluster);
        }
    } while (goes_on(cluster, options, end_ns));
}

static void run_plain(struct cluster *cluster, const struct history_options *options,
                      uint64_t end_ns) {
    act_found(cluster);
    judge_review(cluster);
    if (options->script != NULL) {
        options->script->run(cluster);
        judge_review(cluster);
    } else {
        run_episodes(cluster, options, end_ns);
    }
    episode_repair(cluster);
    judge_growth(cluster);
}

/* Every procedure assumes a sound cluster, so the first finding ends the history. */
static void run_with_store(struct store *store, const struct history_options *options,
                           uint64_t end_ns) {
    struct cluster *cluster = store->cluster;
    void (*const draw)(struct cluster *) =
        options->declarers != NO_QUORUM_STORE ? outage_run_any : procedure_run_any;
    /* A script also shows what goes wrong without the option. */
    store->is_strict |= options->script != NULL && options->declarers == DECLARERS_NONE;
    store_found(store);
    growth_measure(store);
    if (options->declarers != NO_QUORUM_STORE) {
        cluster_wait(cluster, WARM_UP_PERIODS);
    }
    while (cluster->findings.mask == 0) {
        (options->script != NULL ? options->script->run : draw)(cluster);
        store_review(store);
        if (options->script != NULL || !goes_on(cluster, options, end_ns) ||
            !store_has_capacity(store)) {
            growth_judge(store);
            return;
        }
    }
}

static struct cluster_shape shape_of(const struct history_options *options,
                                     uint64_t *duration_ns_out) {
    struct cluster_shape shape = options->script != NULL
                                     ? options->script->shape
                                     : (options->has_store ? random_store_shape : random_shape)(
                                           options->seed, options->members, duration_ns_out);
    shape.declarers = options->declarers;
    *duration_ns_out *= options->declarers != NO_QUORUM_STORE ? 3 : 1; /* outages are long */
    return shape;
}

bool history_run(const struct history_options *options, struct history_result *result_out) {
    struct henge_config config;
    struct store store = {0};
    uint64_t duration_ns = 0;
    struct cluster_shape shape = shape_of(options, &duration_ns);
    if (!history_configure(options->settings, options->settings_count, &shape, &config,
                           result_out->problem)) {
        return false;
    }
    struct cluster *cluster =
        cluster_create(&shape, &config, options->seed, options->story, options->log);
    cluster->fleet.options.poll = daemon_poll;
    const uint64_t begun_ns = cluster->fleet.now_ns;
    const uint64_t end_ns =
        begun_ns + (options->duration_ns != 0 ? options->duration_ns : duration_ns);
    describe(cluster);
    if (shape.has_store) {
        store_init(&store, cluster);
        run_with_store(&store, options, end_ns);
    } else {
        run_plain(cluster, options, end_ns);
    }
    *result_out = (struct history_result){.findings = cluster->findings,
                                          .duration_ns = cluster->fleet.now_ns - begun_ns,
                                          .starts = cluster->fleet.starts,
                                          .trace_hash = cluster->fleet.trace_hash,
                                          .store = store.counts};
    cluster_destroy(cluster);
    return true;
}
