/* replication/tools/sim/managed.c - the application of a host under a managed topology.
 *
 * It stands in for struct henge_topology in an application that stores no data: it keeps the record
 * across restarts and reports every fetch as complete. The first hosts also run the real
 * coordinator against the model store. */
#include "base/assert.h"
#include "base/hash.h"
#include "core/node/own_record.h"
#include "core/managed/views/view_topology.h"
#include "membership/rules/limits.h"
#include "replication/lib/topology/coordinator/interface.h"
#include "tools/sim/engine/engine.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdio.h>
#include <stdlib.h>

enum { SEED_RUN = 0x72756e };
#define STORE_ROUND_TRIP_NS (4 * NS_PER_MS)
/* Each pass over the members is O(N), so changes are batched, as views are. */
#define PEERS_BATCH_NS (10 * NS_PER_MS)

struct managed {
    struct topology_report report;
    uint64_t epoch; /* on which the report is based */

    /* Only on hosts that have a store. */
    struct coordinator *coordinator;
    uint64_t coordinator_ns; /* its next step; these times are virtual */
    uint64_t armed_ns;       /* of the last wake-up that was queued */
    uint32_t *peers;         /* slots, in name order */
    uint32_t peers_count;
    uint64_t peers_version, view_number;
    uint64_t probed_version; /* the peers_version whose suspects have been probed */
    bool has_peer_changes;
    uint64_t result_ns; /* TIME_NEVER: no request is in flight */
    struct henge_store_result result;
    struct topology_blob *result_record;
    uint64_t census_id;
    struct topology_blob *census_record; /* the names point into it */
    const char **census_names;
};

static uint64_t node_now_ns(const struct host *host) {
    return host_node_ns(host, host->sim->now_ns);
}

static void gossip_touch(struct host *host) {
    host->roles[HOST_GOSSIP].is_dirty = true;
    host->gossip->now_ns = node_now_ns(host);
}

static const struct topology_record *record_of(const struct host *host) {
    return host->gossip->topology != NULL ? &host->gossip->topology->record : NULL;
}

/* --- The report --- */

static void report_follow_record(struct host *host, struct topology_report *report) {
    const struct topology_record *record = record_of(host);
    const struct topology_member *own =
        topology_record_find(record, membership_member(host->gossip->membership, 0)->record->name);
    report->cluster_id = record->cluster_id;
    if (own != NULL && own->run != report->run) {
        report->previous_run = own->run;
    } else if (own != NULL) {
        if (own->status == TOPOLOGY_CATCHING_UP) {
            report->caught_up_epoch = own->status_epoch;
        }
        if (record->change_epoch != 0) {
            report->arrived_epoch = record->change_epoch;
        }
    }
}

static void report_publish(struct host *host) {
    struct membership *membership = host->gossip->membership;
    const struct record *own = membership_member(membership, 0)->record;
    char text[TOPOLOGY_REPORT_BYTES];
    struct record_fields fields;
    topology_report_write(&host->managed->report, text);
    const char *published = record_metadata_get(own, TOPOLOGY_REPORT_KEY);
    if (published != NULL && strcmp(published, text) == 0) {
        return;
    }
    gossip_touch(host);
    membership_own_fields(membership, &fields);
    if (own_record_set_pair(&fields, TOPOLOGY_REPORT_KEY, text) == HENGE_OK &&
        membership_set_payload(membership, &fields, node_now_ns(host)) == HENGE_OK) {
        gossip_node_publish_ordered(host->gossip, node_now_ns(host));
    }
}

/* --- The coordinator's input --- */

static void peer_at(const void *context, size_t index, struct coordinator_peer *peer_out) {
    const struct host *host = context;
    const uint32_t slot = host->managed->peers[index];
    const struct member *member = membership_member(host->gossip->membership, slot);
    const struct record *record = member->record;
    const bool is_firm = live_status_is_firm(&host->live_status, slot, member_generation(member));
    *peer_out =
        (struct coordinator_peer){.name = record->name,
                                  .zone = record_zone(record),
                                  .region = record_region(record),
                                  .role = record_role(record),
                                  .report = record_metadata_get(record, TOPOLOGY_REPORT_KEY),
                                  .choices = record_choices(record),
                                  .choices_bytes = record->choices_bytes,
                                  .vnodes = record->vnodes,
                                  .weight = record->weight,
                                  .status = (enum henge_member_status)member->status,
                                  .ring_state = (enum henge_ring_state)record->ring_state,
                                  .is_confirmed = is_firm};
}

static struct coordinator_cluster cluster_of(struct host *host) {
    struct managed *managed = host->managed;
    const struct gossip_node *gossip = host->gossip;
    const struct henge_view *view = view_set_current(&gossip->views);
    if (managed->has_peer_changes) {
        const struct list_link *head = record_pool_in_order(host->sim->record_pool);
        managed->peers_count = 0;
        for (const struct list_link *link = head->next; link != head; link = link->next) {
            const uint32_t slot =
                membership_find_record(gossip->membership, LIST_ITEM(link, struct record, order));
            if (slot != NO_SLOT) {
                managed->peers[managed->peers_count++] = slot;
            }
        }
        managed->has_peer_changes = false;
        managed->peers_version++;
    }
    struct coordinator_cluster cluster = {.record = record_of(host),
                                          .peers_count = managed->peers_count,
                                          .peer_at = peer_at,
                                          .context = host,
                                          .peers_version = managed->peers_version,
                                          .ring = view->ring->ring,
                                          .installed_version = view->ring->installed_version,
                                          .placement =
                                              host->sim->settings.config.topology_placement};
    memcpy(cluster.salt, gossip->settings.ring_salt, sizeof(cluster.salt));
    if (cluster.record == NULL && view->ring->installed != NULL) {
        cluster.installed = view->ring->installed->ring->bytes;
        cluster.installed_bytes = view->ring->installed->ring->size;
    }
    return cluster;
}

static void managed_peers_changed(struct host *host) {
    struct managed *managed = host->managed;
    if (managed->coordinator != NULL) {
        managed->has_peer_changes = true;
        managed->coordinator_ns =
            time_earlier(managed->coordinator_ns, host->sim->now_ns + PEERS_BATCH_NS);
    }
}

/* --- The coordinator's output --- */

static void on_census_answer(void *context, uint32_t index, const struct topology_id *id) {
    struct host *host = context;
    struct managed *managed = host->managed;
    coordinator_census_answer(managed->coordinator, managed->census_id,
                              managed->census_names[index], id->cluster_id, id->epoch, id->hash);
    managed->coordinator_ns = host->sim->now_ns;
}

static void census_follow(struct host *host, uint64_t id) {
    struct managed *managed = host->managed;
    const struct topology_record *record = record_of(host);
    if (id == managed->census_id || record == NULL) {
        return;
    }
    membership_census_end(host->gossip->membership);
    topology_blob_release(managed->census_record);
    free((void *)managed->census_names);
    managed->census_record = NULL;
    managed->census_names = NULL;
    managed->census_id = id;
    if (id == 0) {
        return;
    }
    uint64_t *hashes = sim_zeroed(record->members_count, sizeof(*hashes));
    managed->census_record = topology_blob_retain(host->gossip->topology->blob);
    managed->census_names = (const char **)sim_zeroed(record->members_count, sizeof(char *));
    for (uint32_t i = 0; i < record->members_count; i++) {
        managed->census_names[i] = record->members[i].name;
        hashes[i] = hash64_text(record->members[i].name);
    }
    gossip_touch(host);
    const enum henge_status status =
        membership_census_begin(host->gossip->membership, CENSUS_PROMPT, hashes,
                                record->members_count, on_census_answer, host, node_now_ns(host));
    ASSERT(status == HENGE_OK);
    free(hashes);
}

static bool is_lost(struct host *host, enum sim_action_kind direction) {
    struct sim *sim = host->sim;
    return random_below(&sim->random, SIM_MILLION) <
           sim->network.loss_ppm + (uint64_t)host->faults[direction].amount;
}

/* Packet loss also drops requests and replies, so a swap that times out may have succeeded. */
static void store_begin(struct host *host, const struct henge_store_request *request) {
    struct managed *managed = host->managed;
    struct sim *sim = host->sim;
    const bool arrives = !is_lost(host, SIM_LOSS_OUT);
    const size_t commits = sim->topology_store.commits_count;
    sim->topology_store.requests++;
    topology_blob_release(managed->result_record);
    managed->result_record = arrives ? model_store_serve(&sim->topology_store, sim->record_pool,
                                                         request, sim->now_ns, &managed->result)
                                     : NULL;
    if (sim->topology_store.commits_count > commits) {
        trace_commit(host);
    }
    managed->result_ns = sim->now_ns + STORE_ROUND_TRIP_NS;
    if (!arrives || is_lost(host, SIM_LOSS_IN)) {
        managed->result = (struct henge_store_result){.status = HENGE_TIMEOUT};
        managed->result_ns = sim->now_ns + request->timeout_ms * NS_PER_MS;
    }
}

static void probe_suspects(struct host *host) {
    struct managed *managed = host->managed;
    if (!managed->report.may_propose || record_of(host) == NULL ||
        managed->probed_version == managed->peers_version ||
        scheduler_is_stalled(host, HOST_DETECTOR)) {
        return;
    }
    managed->probed_version = managed->peers_version;
    for (uint32_t i = 0; i < managed->peers_count; i++) {
        struct coordinator_peer peer;
        peer_at(host, i, &peer);
        if (peer_needs_probe(peer.status, peer.is_confirmed)) {
            detector_hint(host->detector->detector, hash64_text(peer.name), HINT_FROM_SERVICE,
                          node_now_ns(host));
            host->roles[HOST_DETECTOR].is_dirty = true;
        }
    }
}

static void coordinate(struct host *host) {
    struct managed *managed = host->managed;
    const uint64_t now_ns = host->sim->now_ns;
    struct coordinator_input input = {
        .now_ns = node_now_ns(host), .wall_ms = host_wall_ms(host), .cluster = cluster_of(host)};
    struct coordinator_output output;
    if (now_ns >= managed->result_ns) {
        managed->result_ns = TIME_NEVER;
        input.store_result = &managed->result;
    }
    coordinator_step(managed->coordinator, &input, &output);
    managed->coordinator_ns = host_virtual_ns(host, output.next_ns);
    managed->report.store = output.store;
    managed->report.fork_epoch = output.fork_epoch;
    managed->report.may_propose = output.may_propose;
    if (output.record != NULL) {
        gossip_touch(host);
        /* A record that exceeds the node's limits is not adopted, and the report shows that. */
        (void)gossip_node_adopt_topology(host->gossip, output.record, output.record_bytes,
                                         input.now_ns);
    }
    if (output.store_request != NULL) {
        store_begin(host, output.store_request);
    }
    census_follow(host, output.census_id);
    probe_suspects(host);
}

/* --- The host --- */

/* True if the node has adopted an epoch since the last call. */
static bool follow_record(struct host *host) {
    const struct topology_record *record = record_of(host);
    if (record == NULL || record->epoch == host->managed->epoch) {
        return false;
    }
    host->managed->epoch = record->epoch;
    report_follow_record(host, &host->managed->report);
    return true;
}

static bool managed_step(struct host *host) {
    struct managed *managed = host->managed;
    struct sim *sim = host->sim;
    const bool has_new_epoch = follow_record(host);
    if (managed->coordinator == NULL) {
        if (has_new_epoch) {
            report_publish(host);
        }
        return host->roles[HOST_GOSSIP].is_dirty;
    }
    if (managed->view_number != host->gossip->views.number) {
        managed->view_number = host->gossip->views.number;
        managed_peers_changed(host);
    }
    if (has_new_epoch || sim->now_ns >= time_earlier(managed->coordinator_ns, managed->result_ns)) {
        coordinate(host);
        report_publish(host);
    }
    const uint64_t due_ns = time_earlier(managed->coordinator_ns, managed->result_ns);
    if (due_ns != TIME_NEVER && (due_ns < managed->armed_ns || managed->armed_ns <= sim->now_ns)) {
        managed->armed_ns = due_ns > sim->now_ns ? due_ns : sim->now_ns + SIM_STEP_MIN_NS;
        sim_push(sim, managed->armed_ns, EVENT_WAKE_MANAGED, host->number, NULL);
    }
    return host->roles[HOST_GOSSIP].is_dirty ||
           (host->roles[HOST_DETECTOR].is_dirty && !scheduler_is_stalled(host, HOST_DETECTOR));
}

static uint64_t managed_run(const struct host *host) {
    return host->managed->report.run;
}

static void managed_boot(struct host *host) {
    struct sim *sim = host->sim;
    const uint64_t run = hash64_pair(hash64_pair(sim->settings.seed, SEED_RUN),
                                     hash64_pair(host->number, host->boots)) |
                         1;
    struct managed *managed = host->managed = sim_zeroed(1, sizeof(*managed));
    if (host->disk_id == 0) {
        host->disk_id = run;
    }
    managed->report = (struct topology_report){
        .disk_id = host->disk_id, .run = run, .has_store = host_has_store(host)};
    managed->result_ns = TIME_NEVER;
    if (managed->report.has_store) {
        const struct henge_config *config = &sim->settings.config;
        const struct coordinator_options options = {
            .memory = &sim->memory,
            .name = membership_member(host->gossip->membership, 0)->record->name,
            .seed = run,
            .init_members = config->topology_init_members != 0 ? config->topology_init_members
                                                               : sim->settings.hosts,
            .replicas = config->topology_replicas,
            .out_after_ms = config->topology_out_after_s != 0 ? config->topology_out_after_s * 1000
                                                              : UINT32_MAX};
        managed->coordinator = coordinator_create(&options);
        ASSERT(managed->coordinator != NULL);
        managed->peers = sim_zeroed(sim->settings.hosts, sizeof(*managed->peers));
        managed->has_peer_changes = true;
    }
    if (host->topology_kept != NULL) {
        const enum henge_status status = gossip_node_adopt_topology(
            host->gossip, host->topology_kept->bytes, host->topology_kept->size, node_now_ns(host));
        ASSERT(status == HENGE_OK);
    }
}

static void managed_start(struct host *host) {
    (void)follow_record(host);
    report_publish(host);
}

static void managed_end(struct host *host) {
    struct managed *managed = host->managed;
    if (host->gossip->topology != NULL) {
        topology_blob_release(host->topology_kept);
        host->topology_kept = topology_blob_retain(host->gossip->topology->blob);
    }
    census_follow(host, 0);
    coordinator_destroy(managed->coordinator);
    topology_blob_release(managed->result_record);
    free(managed->peers);
    free(managed);
    host->managed = NULL;
}

const struct sim_hooks sim_hooks = {.boot = managed_boot,
                                    .start = managed_start,
                                    .step = managed_step,
                                    .peers_changed = managed_peers_changed,
                                    .run = managed_run,
                                    .end = managed_end};
