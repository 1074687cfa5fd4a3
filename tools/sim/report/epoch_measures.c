/* tools/sim/report/epoch_measures.c - see epoch_measures.h. */
#include "tools/sim/report/epoch_measures.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "core/managed/record/topology_record.h"
#include "tools/sim/engine/model_store.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

/* What a host had at its last step. */
struct host_progress {
    uint64_t epoch, bytes;
};

/* Only the nodes that were running at the commit count. */
struct epoch_progress {
    uint32_t expected, reached;
};

struct epoch_measures {
    struct sim *sim;
    const struct checkers *checkers;
    bool is_marked;
    uint64_t mark_ns, requests_before, bytes;
    size_t first;                  /* the first commit after the mark */
    struct epoch_progress *epochs; /* of that commit and the later ones */
    size_t epochs_count, epochs_capacity;
    struct host_progress *hosts;
    struct samples delays;
    struct memory memory;
    bool *is_down; /* by host, in the last commit */
    uint64_t down_marks, wrong_marks, wrong_marks_on_healthy;
};

static void note_commits(struct epoch_measures *measures, const struct model_store *store) {
    while (measures->first + measures->epochs_count < store->commits_count) {
        struct epoch_progress progress = {0};
        for (uint32_t host = 0; host < sim_settings(measures->sim)->hosts; host++) {
            progress.expected += sim_is_up(measures->sim, host);
        }
        measures->epochs = sim_reserve_one(measures->epochs, measures->epochs_count,
                                           &measures->epochs_capacity, sizeof(progress));
        measures->epochs[measures->epochs_count++] = progress;
    }
}

/* A node that skips an epoch has its content too. */
static void note_adoption(struct epoch_measures *measures, const struct model_store *store,
                          uint32_t host, uint64_t epoch) {
    for (size_t i = measures->epochs_count; i-- > 0;) {
        const struct sim_commit *commit = &store->commits[measures->first + i];
        struct epoch_progress *progress = &measures->epochs[i];
        if (commit->id.epoch <= measures->hosts[host].epoch ||
            commit->at_ns < sim_booted_ns(measures->sim, host)) {
            return;
        }
        if (commit->id.epoch <= epoch &&
            ++progress->reached == (99 * progress->expected + 99) / 100) {
            samples_add(&measures->delays, sim_now_ns(measures->sim) - commit->at_ns);
        }
    }
}

static void on_step(void *context, struct sim *sim, uint32_t host) {
    struct epoch_measures *measures = context;
    const struct model_store *store = sim_topology_store(sim);
    const struct topology_diagnosis *diagnosis =
        membership_topology_diagnosis(sim_gossip(sim, host)->membership);
    const struct host_progress now = {.epoch = sim_topology_id(sim, host).epoch,
                                      .bytes = diagnosis->bytes_sent +
                                               diagnosis->datagrams_sent * SIM_PACKET_OVERHEAD};
    if (measures->is_marked && store->commits_count > measures->first) {
        note_commits(measures, store);
        note_adoption(measures, store, host, now.epoch);
        if (sim_now_ns(sim) - store->commits[store->commits_count - 1].at_ns < NS_PER_S) {
            measures->bytes += now.bytes - measures->hosts[host].bytes;
        }
    }
    measures->hosts[host] = now;
}

/* A down mark is wrong if the process that it names is still running, and has not left. */
static void note_down_mark(struct epoch_measures *measures, uint32_t host, uint64_t run) {
    const struct sim *sim = measures->sim;
    measures->down_marks++;
    if (sim_is_up(sim, host) && sim_topology_run(sim, host) == run &&
        membership_member(sim_gossip(sim, host)->membership, 0)->status != HENGE_LEFT) {
        measures->wrong_marks++;
        measures->wrong_marks_on_healthy += !checkers_was_faulty(measures->checkers, host);
    }
}

static void on_commit(void *context, struct sim *sim, uint32_t proposer) {
    struct epoch_measures *measures = context;
    const struct topology_blob *blob = sim_topology_store(sim)->record;
    struct topology_record record;
    (void)proposer;
    const enum henge_status status =
        topology_record_decode(&measures->memory, blob->bytes, blob->size, &record);
    ASSERT(status == HENGE_OK);
    for (uint32_t i = 0; i < record.members_count; i++) {
        const struct topology_member *member = &record.members[i];
        const uint32_t host = sim_host_of_name_hash(sim, hash64_text(member->name));
        const bool is_down = member->status == TOPOLOGY_DOWN;
        if (is_down && !measures->is_down[host] && measures->is_marked) {
            note_down_mark(measures, host, member->run);
        }
        measures->is_down[host] = is_down;
    }
    topology_record_release(&measures->memory, &record);
}

static void on_boot(void *context, struct sim *sim, uint32_t host, bool is_end) {
    (void)sim;
    (void)is_end;
    ((struct epoch_measures *)context)->hosts[host] = (struct host_progress){0};
}

struct epoch_measures *epoch_measures_create(struct sim *sim, const struct checkers *checkers) {
    struct epoch_measures *measures = sim_zeroed(1, sizeof(*measures));
    measures->sim = sim;
    measures->checkers = checkers;
    memory_init(&measures->memory, &sim_allocator);
    if (sim_settings(sim)->topology_stores > 0) {
        measures->hosts = sim_zeroed(sim_settings(sim)->hosts, sizeof(*measures->hosts));
        measures->is_down = sim_zeroed(sim_settings(sim)->hosts, sizeof(*measures->is_down));
        sim_observe(sim, &(struct sim_observer){.context = measures,
                                                .on_commit = on_commit,
                                                .on_step = on_step,
                                                .on_boot = on_boot});
    }
    return measures;
}

void epoch_measures_destroy(struct epoch_measures *measures) {
    free(measures->is_down);
    free(measures->epochs);
    free(measures->hosts);
    free(measures->delays.values);
    free(measures);
}

void epoch_measures_mark(struct epoch_measures *measures) {
    const struct model_store *store = sim_topology_store(measures->sim);
    measures->is_marked = true;
    measures->mark_ns = sim_now_ns(measures->sim);
    measures->first = store->commits_count;
    measures->requests_before = store->requests;
}

void epoch_measures_get(struct epoch_measures *measures, struct epoch_counts *out,
                        struct samples **delays_out) {
    const struct sim *sim = measures->sim;
    const struct model_store *store = sim_topology_store(sim);
    const uint64_t elapsed_ms = (sim_now_ns(sim) - measures->mark_ns) / NS_PER_MS;
    *out = (struct epoch_counts){.epochs = measures->epochs_count,
                                 .down_marks = measures->down_marks,
                                 .wrong_marks = measures->wrong_marks,
                                 .wrong_marks_on_healthy = measures->wrong_marks_on_healthy};
    *delays_out = &measures->delays;
    if (measures->is_marked && elapsed_ms > 0) {
        out->store_requests_per_s_milli =
            (store->requests - measures->requests_before) * 1000000 / elapsed_ms;
    }
    if (store->record == NULL) {
        return;
    }
    out->epoch = store->record->id.epoch;
    out->record_bytes = store->record->size;
    out->bytes_per_epoch = out->epochs > 0 ? measures->bytes / out->epochs : 0;
    for (uint32_t host = 0; host < sim_settings(sim)->hosts; host++) {
        out->behind += sim_is_up(sim, host) && sim_topology_id(sim, host).epoch < out->epoch;
    }
}
