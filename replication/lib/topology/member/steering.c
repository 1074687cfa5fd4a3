/* steering.c - drives the coordinator of a member that has a store: feeds it the
 * view, store results and census answers, and executes its requests. */
#include "base/min_max.h"
#include "replication/lib/topology/member/extensions.h"
#include "base/hash.h"
#include "core/service/node_census.h"
#include "core/service/node_hints.h"
#include "core/events/subscriptions.h"
#include "io/transport/descriptor_set.h"
#include "core/managed/record/space_report.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <errno.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define STORE_POLL_NS (10 * NS_PER_MS) /* for a store without a descriptor */
#define RETRY_NS (100 * NS_PER_MS)
enum { STEPS_MAX = 8 }; /* per poll */

enum expiry_stance member_expiry_stance(const struct henge_member *member) {
    const char *replica = henge_member_metadata_get(member, REPLICA_METADATA_KEY);
    if (replica != NULL) {
        return strstr(replica, REPLICA_WANTS_EXPIRY) != NULL    ? EXPIRY_WANTED
               : strstr(replica, REPLICA_ALLOWS_EXPIRY) != NULL ? EXPIRY_SUPPORTED
                                                                : EXPIRY_UNSUPPORTED;
    }
    return henge_member_metadata_get(member, TOPOLOGY_REPORT_KEY) != NULL ? EXPIRY_SUPPORTED
                                                                          : EXPIRY_UNCONCERNED;
}

static void peer_at(const void *context, size_t index, struct coordinator_peer *peer_out) {
    struct henge_member member;
    const enum henge_status status = henge_members_at(context, index, &member);
    ASSERT(status == HENGE_OK);
    *peer_out = (struct coordinator_peer){
        .name = member.name,
        .zone = member.zone,
        .region = member.region,
        .role = member.role,
        .report = henge_member_metadata_get(&member, TOPOLOGY_REPORT_KEY),
        .faults = henge_member_metadata_get(&member, FAULT_REPORT_KEY),
        .space = henge_member_metadata_get(&member, SPACE_REPORT_KEY),
        .hash = henge_member_metadata_get(&member, KEY_HASH_METADATA_KEY),
        .choices = member.choices,
        .choices_bytes = (uint8_t)member.choices_bytes,
        .vnodes = (uint16_t)member.vnodes,
        .weight = (uint16_t)member.weight,
        .status = member.status,
        .ring_state = member.ring_state,
        .is_confirmed = member.status == HENGE_SUSPECT && node_suspicion_is_firm(context, index),
        .is_failing = henge_member_health(&member) == HENGE_FAILING,
        .has_replica = henge_member_metadata_get(&member, REPLICA_METADATA_KEY) != NULL,
        .is_reduced = henge_member_is_reduced(&member),
        .expiry = member_expiry_stance(&member)};
    peer_out->has_transfers =
        henge_view_epoch(context) == 0 && placement_marker_digest(&member, &peer_out->digest);
}

struct coordinator_cluster steering_cluster(const struct henge_topology *topology) {
    const struct henge_view *view = topology->view;
    struct coordinator_cluster cluster = {.record = topology->record,
                                          .peers_count = henge_members_count(view),
                                          .peer_at = peer_at,
                                          .context = view,
                                          .peers_version =
                                              topology->peers_version + henge_view_number(view),
                                          .ring = henge_view_ring(view, HENGE_RING_CURRENT),
                                          .installed_version = topology->link.installed_version,
                                          .placement = topology->options.placement,
                                          .partitions_max = topology->options.partitions_max};
    memcpy(cluster.salt, topology->env->config->ring_salt, sizeof(cluster.salt));
    const struct installed_ring *installed = view_installed_ring(view);
    if (topology->record == NULL && installed != NULL) {
        cluster.installed = installed->bytes;
        cluster.installed_bytes = installed->size;
    }
    return cluster;
}

/* --- The census --- */

/* `node` is NULL if it no longer exists, or belongs to the parent process. */
static void census_end(struct henge_topology *topology, struct henge_node *node) {
    struct steering *steering = &topology->steering;
    eventfd_t count;
    node_census_end(node, steering->census);
    if (steering->census != NULL && node != NULL) {
        (void)eventfd_read(steering->census_fd, &count);
    }
    memory_release(&topology->memory, steering->census_names,
                   (size_t)steering->census_count * HENGE_NAME_BYTES, HENGE_MEMORY_CORE);
    steering->census = NULL;
    steering->census_names = NULL;
    steering->census_id = 0;
}

static void census_begin(struct henge_topology *topology, uint64_t id) {
    struct steering *steering = &topology->steering;
    struct memory *memory = &topology->memory;
    const uint32_t count = topology->record->members_count;
    uint64_t *hashes = memory_alloc_array(memory, count, sizeof(*hashes), HENGE_MEMORY_CORE);
    steering->census_names = memory_alloc_array(memory, count, HENGE_NAME_BYTES, HENGE_MEMORY_CORE);
    steering->census_count = count;
    const bool has_memory = hashes != NULL && steering->census_names != NULL;
    for (uint32_t i = 0; has_memory && i < count; i++) {
        const char *name = topology->record->members[i].name;
        hashes[i] = hash64_text(name);
        (void)snprintf(steering->census_names[i], HENGE_NAME_BYTES, "%s", name);
    }
    if (has_memory && node_census_begin(topology->node, CENSUS_PROMPT, hashes, count,
                                        steering->census_fd, &steering->census) == HENGE_OK) {
        steering->census_id = id;
        steering->census_epoch = topology->record->rings_epoch;
    } else {
        census_end(topology, topology->node);
        wake_at(topology, topology->now_ns + RETRY_NS);
    }
    memory_release(memory, hashes, count * sizeof(*hashes), HENGE_MEMORY_CORE);
}

static void census_follow(struct henge_topology *topology, uint64_t id) {
    const struct steering *steering = &topology->steering;
    if (topology->record == NULL || (id == 0 && steering->census_id == 0) ||
        (id == steering->census_id && steering->census_epoch == topology->record->rings_epoch)) {
        return;
    }
    census_end(topology, topology->node);
    if (id != 0) {
        roll_call_cancel(topology, topology->node);
        census_begin(topology, id);
    }
}

static void census_take(struct steering *steering) {
    struct census_answer answer;
    while (steering->census != NULL && node_census_next(steering->census, &answer)) {
        coordinator_census_answer(steering->coordinator, steering->census_id,
                                  steering->census_names[answer.index], answer.id.cluster_id,
                                  answer.id.epoch, answer.id.hash);
    }
}

/* --- Steps --- */

/* Adopting a record waits for the gossip thread to build its rings, so the job does that too. */
static void step_run(struct offload *offload) {
    struct step_job *job = (struct step_job *)offload;
    coordinator_step(job->coordinator, &job->input, &job->output);
    henge_view_unpin(job->view);
    if (job->output.record != NULL) {
        job->adoption =
            node_topology_adopt(job->node, job->output.record, job->output.record_bytes);
    }
}

/* A store with a result is idle until a step has taken it, so no step is using the previous one. */
static void store_take(struct steering *steering) {
    struct henge_store_result *result = &steering->store_result;
    if (!steering->is_store_busy) {
        return;
    }
    *result = (struct henge_store_result){.status = HENGE_TIMEOUT};
    if (steering->store.take_result(steering->store.context, result)) {
        result->revision[sizeof(result->revision) - 1] = '\0';
        result->reason[sizeof(result->reason) - 1] = '\0';
        steering->is_store_busy = false;
        steering->has_store_result = true;
    }
}

static void step_begin(struct henge_topology *topology) {
    struct steering *steering = &topology->steering;
    struct step_job *job = &steering->step;
    job->input = (struct coordinator_input){
        .now_ns = topology->now_ns,
        .wall_ms = env_wall_ms(topology->env),
        .cluster = steering_cluster(topology),
        .store_result = steering->has_store_result ? &steering->store_result : NULL};
    steering->has_store_result = false;
    job->node = topology->node;
    job->coordinator = steering->coordinator;
    job->view = topology->view;
    henge_view_pin(job->view);
    coordinator_start_deferred_change(steering->coordinator);
    census_take(steering);
    const bool has_work = coordinator_has_work(steering->coordinator, &job->input);
    offload_begin(&job->offload, has_work ? topology->offloading : (struct offload_owner){0},
                  step_run);
}

static void follow_adoption(struct henge_topology *topology, enum henge_status status) {
    if (status != HENGE_OK && status != HENGE_STALE && status != HENGE_STOPPED) {
        char text[256];
        (void)snprintf(
            text, sizeof(text), "cannot adopt the epoch that the topology store has: %s",
            status == HENGE_FULL
                ? "it exceeds ring.installed_bytes_max or ring.points_max; raise them on every node"
                : henge_status_text(status));
        log_problem(topology, &topology->steering.adoption_log, HENGE_LOG_ERROR, text);
    }
    view_leave(topology);
    view_enter(topology);
}

static void change_end(struct steering *steering, const struct coordinator_output *output) {
    (void)snprintf(steering->change_reason, sizeof(steering->change_reason), "%s",
                   output->change_reason != NULL ? output->change_reason : "");
    steering->change_ended = (struct henge_topology_event){.type = HENGE_TOPOLOGY_CHANGE_ENDED,
                                                           .status = output->change_status,
                                                           .reason = steering->change_reason,
                                                           .id = steering->change_id,
                                                           .epoch = output->change_epoch};
    steering->has_change_ended = true;
}

/* Returns whether the coordinator may have new input already. */
static bool step_end(struct henge_topology *topology) {
    struct steering *steering = &topology->steering;
    const struct coordinator_output *output = &steering->step.output;
    steering->health = output->store;
    steering->may_propose = output->may_propose;
    topology->report.exceeded = output->exceeded;
    topology->report.lacks_space = output->lacks_space;
    topology->report.fork_epoch = max_of(topology->report.fork_epoch, output->fork_epoch);
    (void)snprintf(steering->store_reason, sizeof(steering->store_reason), "%s",
                   output->store_reason);
    if (output->has_change_ended) {
        change_end(steering, output);
    }
    if (output->record != NULL) {
        follow_adoption(topology, steering->step.adoption);
    }
    if (output->store_request != NULL) {
        steering->store.begin(steering->store.context, output->store_request);
        steering->is_store_busy = true;
    }
    census_follow(topology, output->census_id);
    return output->record != NULL || output->store_request != NULL;
}

/* Returns when to step again. A step that is still running wakes the topology when it ends. */
static uint64_t steps_run(struct henge_topology *topology) {
    struct steering *steering = &topology->steering;
    struct offload *offload = &steering->step.offload;
    for (uint32_t i = 0; i < STEPS_MAX; i++) {
        /* The inputs of a step that began in an earlier poll may have changed since. */
        const bool is_resumed = offload->is_pending;
        /* Neither descriptor may stay readable while a step is running. */
        store_take(steering);
        if (steering->census != NULL) {
            eventfd_t count;
            (void)eventfd_read(steering->census_fd, &count);
        }
        if (!is_resumed) {
            step_begin(topology);
        }
        if (!offload_take(offload)) {
            return TIME_NEVER;
        }
        if (!step_end(topology) && !is_resumed) {
            return steering->step.output.next_ns;
        }
    }
    return topology->now_ns;
}

/* Under light load, only one member may have noticed the silence. A down mark takes two. */
static void check_silence(struct henge_topology *topology, uint32_t peer_id) {
    const struct topology_record *record = topology->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->status == TOPOLOGY_UP && fault_peer_id(hash64_text(member->name)) == peer_id) {
            node_hint_silence(topology->node, member->name);
        }
    }
}

static void probe_suspects(struct henge_topology *topology) {
    struct henge_member member;
    uint32_t checked_id = 0;
    for (size_t i = 0; henge_members_at(topology->view, i, &member) == HENGE_OK; i++) {
        if (peer_needs_probe(member.status, node_suspicion_is_firm(topology->view, i))) {
            node_hint(topology->node, member.name);
        }
        const uint32_t silent_id =
            fault_report_read(henge_member_metadata_get(&member, FAULT_REPORT_KEY)).silent_peer;
        if (silent_id != 0 && silent_id != checked_id) {
            check_silence(topology, silent_id);
            checked_id = silent_id;
        }
    }
}

void steering_step(struct henge_topology *topology) {
    struct steering *steering = &topology->steering;
    const uint64_t next_ns = steering->coordinator != NULL ? steps_run(topology) : TIME_NEVER;
    if (steering->may_propose && topology->record != NULL &&
        steering->probed_version != topology->peers_version) {
        steering->probed_version = topology->peers_version;
        probe_suspects(topology);
    }
    wake_at(topology, next_ns);
    if (steering->is_store_busy && steering->store.fd < 0) {
        wake_at(topology, topology->now_ns + STORE_POLL_NS);
    }
}

enum henge_status steering_open(struct henge_topology *topology, char reason[HENGE_REASON_BYTES]) {
    struct steering *steering = &topology->steering;
    const struct coordinator_options options = {
        .memory = &topology->memory,
        .log = offload_log(henge_node_runtime(topology->node)),
        .name = topology->env->config->name,
        .label = topology->env->config->label,
        .seed = random_id(topology),
        .init_members = topology->options.init_members,
        .replicas = topology->options.replicas,
        .out_after_ms = topology->options.out_after_ms,
        .reuses_names = topology->env->config->topology_reuse_names != 0};
    offload_allow_allocator(&steering->step.offload, henge_node_runtime(topology->node));
    steering->census_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    const int all[] = {henge_events_fd(topology->events), steering->census_fd, steering->store.fd};
    topology->fd =
        steering->census_fd < 0 ? -1 : descriptor_set_open(all, sizeof(all) / sizeof(all[0]));
    if (topology->fd < 0) {
        char cause[128];
        (void)snprintf(reason, HENGE_REASON_BYTES, "cannot poll the topology store: %s",
                       strerror_r(errno, cause, sizeof(cause)));
        return HENGE_SYSTEM;
    }
    atomic_store_explicit(&topology->events->wants_firm_suspicions, true, memory_order_relaxed);
    steering->coordinator = coordinator_create(&options);
    return steering->coordinator != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

void steering_close(struct henge_topology *topology, struct henge_node *node) {
    struct steering *steering = &topology->steering;
    const bool is_intact = offload_close(&steering->step.offload);
    census_end(topology, node);
    if (steering->store.close != NULL) {
        steering->store.close(steering->store.context);
    }
    coordinator_destroy(is_intact ? steering->coordinator : NULL);
    if (steering->census_fd >= 0) {
        close(steering->census_fd);
    }
    if (topology->fd >= 0) {
        close(topology->fd);
    }
}
