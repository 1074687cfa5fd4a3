/* replication/lib/topology/topology.c - the functions of henge/topology.h, except for the poll,
 * arrivals and the status. */
#include "base/caller_struct.h"
#include "base/hash.h"
#include "ring/partitions.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <stdio.h>

enum { EVENTS_CAPACITY = 16, FETCHES_MAX = 1024, CHANGES_MAX = 65535 };

static const uint32_t events_mask =
    1u << HENGE_EPOCH_CHANGED | 1u << HENGE_RING_CHANGED | 1u << HENGE_MEMBER_JOINED |
    1u << HENGE_MEMBER_UPDATED | 1u << HENGE_MEMBER_LEFT | 1u << HENGE_MEMBER_FAILED |
    1u << HENGE_MEMBER_EVICTED | 1u << HENGE_MEMBER_SUSPECTED | 1u << HENGE_MEMBER_RECOVERED;

static enum henge_status fail(enum henge_status status, const char *text, char *reason) {
    (void)snprintf(reason, HENGE_REASON_BYTES, "%s", text);
    return status;
}

static enum henge_status explain(enum henge_status status, const char *reason, char *reason_out,
                                 size_t reason_bytes) {
    if (reason_out != NULL && reason_bytes > 0) {
        const char *text = reason[0] != '\0' ? reason : henge_status_text(status);
        (void)snprintf(reason_out, reason_bytes, "%s", status == HENGE_OK ? "" : text);
    }
    return status;
}

/* --- Creation --- */

static enum henge_status options_read(const struct henge_topology_options *given,
                                      struct henge_topology_options *options,
                                      struct henge_topology_store *store, char *reason) {
    *options = (struct henge_topology_options){.size_bytes = sizeof(*options)};
    *store = (struct henge_topology_store){.size_bytes = sizeof(*store), .fd = -1};
    /* The store is read even if the options are not known, so that it gets closed. */
    const bool is_known = caller_struct_read(
        options, sizeof(*options),
        CALLER_STRUCT_FIRST_BYTES(struct henge_topology_options, is_observer), given);
    if (!caller_struct_read(store, sizeof(*store),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_topology_store, close),
                            options->store)) {
        return fail(HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_topology_store"), reason);
    }
    if (!is_known) {
        return fail(HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_topology_options"), reason);
    }
    if (options->store != NULL) {
        if (store->begin == NULL || store->take_result == NULL) {
            return fail(HENGE_INVALID, "the store needs `begin` and `take_result`", reason);
        }
        if (options->is_observer) {
            return fail(HENGE_INVALID, "an observer cannot have a store", reason);
        }
    }
    options->store = NULL;
    options->out_after_ms = options->out_after_ms != 0 ? options->out_after_ms : 600000;
    options->fetches_max = options->fetches_max != 0 ? options->fetches_max : 8;
    options->keep_ms = options->keep_ms != 0 ? options->keep_ms : 60000;
    if (options->replicas > HENGE_ROUTE_OWNERS_MAX) {
        return fail(HENGE_INVALID, "replicas must be between 1 and 8", reason);
    }
    if ((unsigned)options->placement > HENGE_PLACEMENT_PARTITIONS) {
        return fail(HENGE_INVALID, "the placement is unknown", reason);
    }
    if (options->partitions_max == 1 || options->partitions_max > PARTITIONS_MAX ||
        (options->partitions_max & (options->partitions_max - 1)) != 0) {
        return fail(HENGE_INVALID, "partitions_max must be a power of two from 2 to 65536", reason);
    }
    return options->fetches_max <= FETCHES_MAX
               ? HENGE_OK
               : fail(HENGE_INVALID, "fetches_max must be between 1 and 1024", reason);
}

static enum henge_status claim_node(struct henge_topology *topology, char *reason) {
    if (!node_topology_claim(topology->node)) {
        return fail(HENGE_INVALID, "the node has a topology already", reason);
    }
    topology->is_claimed = true;
    uint64_t seed;
    const enum henge_status status = node_topology_draw_seed(topology->node, &seed);
    topology->random = random_of_seed(seed);
    return status;
}

static enum henge_status member_open(struct henge_topology *topology, char *reason) {
    topology->fetches = memory_alloc_array(&topology->memory, topology->options.fetches_max,
                                           sizeof(struct fetch), HENGE_MEMORY_CORE);
    /* An earlier run, or gossip mode, may have left keys anywhere. */
    if (topology->fetches == NULL ||
        !ranges_add(&topology->holdings.stored, &topology->memory, RANGE_ALL)) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status =
        topology->steering.store.begin != NULL ? steering_open(topology, reason) : HENGE_OK;
    if (status == HENGE_OK) {
        status = readiness_open(topology, reason);
    }
    if (status == HENGE_OK) {
        status = readiness_ask_node(topology);
    }
    if (status == HENGE_OK) {
        view_enter(topology);
        if (topology->record == NULL) {
            placement_describe(topology);
        } else if (placement_step(topology)) {
            topology->report.cluster_id = topology->record->cluster_id;
            identity_vet(topology);
        }
        view_leave(topology);
        status = placement_advertise_hash(topology);
    }
    if (status == HENGE_OK) {
        status = report_publish(topology);
    }
    return status != HENGE_FULL || reason[0] != '\0'
               ? status
               : fail(status, "the node's metadata has no space for henge.topology", reason);
}

static enum henge_status attach(struct henge_topology *topology, char *reason) {
    enum henge_status status = claim_node(topology, reason);
    if (status == HENGE_OK) {
        status = henge_reader_create(topology->node, "topology", &topology->reader);
    }
    if (status == HENGE_OK) {
        status =
            henge_events_subscribe(topology->node, events_mask, EVENTS_CAPACITY, &topology->events);
    }
    if (status == HENGE_FULL) {
        return fail(status, "the node has no capacity for another reader or subscription", reason);
    }
    return status != HENGE_OK || topology->options.is_observer ? status
                                                               : member_open(topology, reason);
}

static void wake(void *context) {
    const struct henge_topology *topology = context;
    subscription_signal(topology->events);
}

/* `hash` is NULL unless the member is a replica. */
static enum henge_status create(struct henge_node *node, const struct henge_topology_options *given,
                                const struct key_hash *hash, struct henge_topology **topology_out,
                                char *reason_out, size_t reason_bytes) {
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_topology_options options;
    struct henge_topology_store store;
    struct henge_topology *topology = NULL;
    enum henge_status status = options_read(given, &options, &store, reason);
    if (status == HENGE_OK && !node_enter(node)) {
        status = HENGE_STOPPED;
    } else if (status == HENGE_OK) {
        struct memory first;
        memory_init(&first, &node_env(node)->memory->allocator);
        topology = memory_alloc(&first, sizeof(*topology), HENGE_MEMORY_CORE);
        status = HENGE_NO_MEMORY;
        if (topology != NULL) {
            *topology = (struct henge_topology){
                .node = node,
                .env = node_env(node),
                .options = options,
                .offloading = {hash != NULL ? henge_node_runtime(node) : NULL, wake, topology},
                .fd = -1,
                .existing.state = hash != NULL ? EXISTING_UNKNOWN : EXISTING_ACCEPTED,
                .placement.hash = hash != NULL ? *hash : (struct key_hash){0},
                .readiness = {.directory = {.fd = -1}},
                .steering = {.store = store, .census_fd = -1}};
            memory_init(&topology->memory, &first.allocator);
            status = attach(topology, reason);
        }
        node_exit(node);
    }
    if (status == HENGE_OK) {
        *topology_out = topology;
    } else if (topology != NULL) {
        henge_topology_destroy(topology);
    } else if (store.close != NULL) {
        store.close(store.context);
    }
    return explain(status, reason, reason_out, reason_bytes);
}

enum henge_status henge_topology_create(struct henge_node *node,
                                        const struct henge_topology_options *options,
                                        struct henge_topology **topology_out, char *reason_out,
                                        size_t reason_bytes) {
    return create(node, options, NULL, topology_out, reason_out, reason_bytes);
}

enum henge_status topology_create_with_hash(struct henge_node *node,
                                            const struct henge_topology_options *options,
                                            struct key_hash hash,
                                            struct henge_topology **topology_out, char *reason_out,
                                            size_t reason_bytes) {
    return create(node, options, &hash, topology_out, reason_out, reason_bytes);
}

void henge_topology_destroy(struct henge_topology *topology) {
    struct henge_node *node = topology->node;
    struct memory *memory = &topology->memory;
    struct memory last;
    const bool is_entered = (topology->events == NULL || has_node(topology)) && node_enter(node);
    steering_close(topology, is_entered ? node : NULL);
    roll_call_close(topology, is_entered ? node : NULL);
    (void)offload_close(&topology->placement.pin_job.offload);
    readiness_close(topology);
    if (is_entered && topology->is_claimed) {
        node_topology_set_ready_epoch(node, 0);
        node_topology_set_run_epoch(node, 0);
        health_withdraw(topology);
        struct unsaved_files *unsaved = &topology->env->counters->unsaved;
        unsaved_files_note(unsaved, &topology->placement.is_pin_failing, 0);
        unsaved_files_note(unsaved, &topology->readiness.is_save_failing, 0);
        /* Without a report, the member is marked down immediately. */
        if (topology->report_text[0] != '\0' &&
            henge_node_set_metadata(node, TOPOLOGY_REPORT_KEY, NULL) == HENGE_NO_MEMORY) {
            log_write(log_of(topology), HENGE_LOG_WARN,
                      "%s: out of memory; the member stays up in the topology until its node exits",
                      topology->env->config->name);
        }
        node_topology_release(node);
    }
    if (is_entered) {
        node_exit(node);
    }
    if (topology->events != NULL) {
        henge_events_unsubscribe(topology->events);
    }
    if (topology->reader != NULL) {
        henge_reader_destroy(topology->reader);
    }
    for (enum job_kind kind = 0; kind < JOB_COUNT; kind++) {
        ranges_clear(&topology->jobs[kind].done, memory);
    }
    holdings_destroy(topology);
    primaries_clear(&topology->primaries, memory);
    survey_clear(&topology->survey, memory);
    memory_release(memory, topology->fetches, topology->options.fetches_max * sizeof(struct fetch),
                   HENGE_MEMORY_CORE);
    memory_init(&last, &memory->allocator);
    memory_release(&last, topology, sizeof(*topology), HENGE_MEMORY_CORE);
}

int henge_topology_fd(const struct henge_topology *topology) {
    return topology->fd >= 0 ? topology->fd : henge_events_fd(topology->events);
}

/* --- Events --- */

/* With rings that no poll has seen, the member may own a deletable range again. */
static bool are_holdings_current(struct henge_topology *topology) {
    view_enter(topology);
    const bool is_current = topology->record != NULL && topology->followed_epoch != 0 &&
                            topology->record->rings_epoch == topology->holdings.rings_epoch;
    view_leave(topology);
    return is_current;
}

static bool next_release(struct henge_topology *topology, struct henge_topology_event *event_out) {
    if ((topology->holdings.deletable.count == 0 && topology->drained != DRAINED_DUE) ||
        !readiness_allows_moves(&topology->readiness) || !are_holdings_current(topology)) {
        return false;
    }
    if (holdings_next_delete(topology, event_out)) {
        return true;
    }
    topology->drained = DRAINED_REPORTED;
    *event_out = (struct henge_topology_event){.type = HENGE_TOPOLOGY_DRAINED, .reason = ""};
    return true;
}

enum henge_status henge_topology_next(struct henge_topology *topology,
                                      struct henge_topology_event *event_out) {
    struct steering *steering = &topology->steering;
    if (topology->calls.is_running) {
        return calls_next(&topology->calls, event_out);
    }
    if (steering->has_change_ended) {
        *event_out = steering->change_ended;
        steering->has_change_ended = false;
        steering->change_id = 0;
        return HENGE_OK;
    }
    if (topology->options.is_observer || !has_node(topology)) {
        return HENGE_EMPTY;
    }
    const bool has_event = fetches_next_in(topology, FETCH_CANCELLED, event_out) ||
                           primaries_next(topology, event_out) ||
                           next_release(topology, event_out) ||
                           fetches_next_in(topology, FETCH_PLANNED, event_out);
    return has_event ? HENGE_OK : HENGE_EMPTY;
}

/* --- Changes --- */

/* Converts the caller's array, whose elements may be of another version. */
static enum henge_status changes_read(struct henge_topology *topology,
                                      const struct henge_change *given, size_t count,
                                      struct henge_change **changes_out, char *reason) {
    const size_t first_bytes = CALLER_STRUCT_FIRST_BYTES(struct henge_change, new_name);
    *changes_out = NULL;
    if (given == NULL || count == 0 || count > CHANGES_MAX) {
        return fail(HENGE_INVALID, "a request needs between 1 and 65535 changes", reason);
    }
    struct henge_change *changes =
        memory_alloc_array(&topology->memory, count, sizeof(*changes), HENGE_MEMORY_CORE);
    *changes_out = changes;
    for (size_t i = 0; changes != NULL && i < count; i++) {
        const void *element = (const char *)given + i * given->size_bytes;
        if (!caller_struct_has_size(element, first_bytes)) {
            return fail(HENGE_INVALID, "set size_bytes in every struct henge_change", reason);
        }
        changes[i].size_bytes = sizeof(changes[i]);
        if (!caller_struct_read(&changes[i], sizeof(changes[i]), first_bytes, element)) {
            return fail(HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_change"), reason);
        }
    }
    return changes != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

enum henge_status henge_topology_change(struct henge_topology *topology, uint64_t if_epoch,
                                        const struct henge_change *changes, size_t count,
                                        uint32_t timeout_ms, uint64_t *id_out, char *reason_out,
                                        size_t reason_bytes) {
    struct steering *steering = &topology->steering;
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_change *all = NULL;
    enum henge_status status;
    if (!has_node(topology)) {
        status = HENGE_STOPPED;
    } else if (steering->coordinator == NULL) {
        status = fail(HENGE_UNSUPPORTED,
                      "this member has no topology store; ask a member that has one", reason);
    } else if (steering->change_id != 0) {
        status = fail(HENGE_BUSY, "an earlier request has not ended; try again shortly", reason);
    } else {
        status = changes_read(topology, changes, count, &all, reason);
    }
    if (status == HENGE_OK) {
        const struct coordinator_changes request = {
            .all = all, .count = count, .if_epoch = if_epoch, .timeout_ms = timeout_ms};
        status = steering->step.offload.is_pending
                     ? coordinator_defer_change(steering->coordinator, &request, reason)
                     : coordinator_change(steering->coordinator, &request, reason);
    }
    memory_release(&topology->memory, all, count * sizeof(*all), HENGE_MEMORY_CORE);
    if (status == HENGE_OK) {
        steering->change_id = ++topology->last_id;
        if (id_out != NULL) {
            *id_out = steering->change_id;
        }
        wake_now(topology);
    }
    return explain(status, reason, reason_out, reason_bytes);
}

/* Requires a view. */
static enum henge_status plan_changes(struct henge_topology *topology,
                                      const struct henge_change *changes, size_t count,
                                      struct henge_topology_plan *plan_out, char *reason_out,
                                      size_t reason_bytes) {
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    struct henge_change *all = NULL;
    enum henge_status status = changes_read(topology, changes, count, &all, reason);
    if (status == HENGE_OK) {
        const struct coordinator_cluster cluster = steering_cluster(topology);
        struct topology_report acting = topology->report;
        if (topology->steering.coordinator == NULL) {
            (void)coordinator_find(&cluster, &acting); /* another member would make the change */
        }
        const struct coordinator_changes request = {
            .all = all, .count = count, .may_propose = acting.may_propose};
        status = coordinator_plan(&topology->memory, &cluster, &request, &plan, reason);
        if (status == HENGE_OK && topology->record != NULL &&
            !assessment_loss(topology, all, count, &plan)) {
            status = HENGE_NO_MEMORY;
            reason[0] = '\0';
        }
    }
    memory_release(&topology->memory, all, count * sizeof(*all), HENGE_MEMORY_CORE);
    if (status != HENGE_OK) {
        return explain(status, reason, reason_out, reason_bytes);
    }
    caller_struct_write(plan_out, CALLER_STRUCT_FIRST_BYTES(struct henge_topology_plan, receivers),
                        &plan, sizeof(plan));
    if (reason_out != NULL && reason_bytes > 0) {
        (void)snprintf(reason_out, reason_bytes, "%s", reason); /* an abort may have one */
    }
    return HENGE_OK;
}

enum henge_status henge_topology_plan(struct henge_topology *topology,
                                      const struct henge_change *changes, size_t count,
                                      struct henge_topology_plan *plan_out, char *reason_out,
                                      size_t reason_bytes) {
    if (!has_node(topology)) {
        return explain(HENGE_STOPPED, "", reason_out, reason_bytes);
    }
    view_enter(topology);
    const enum henge_status status =
        plan_changes(topology, changes, count, plan_out, reason_out, reason_bytes);
    view_leave(topology);
    return status;
}

/* Plans as a new observer would, and so reads only the fields that are constant. */
enum henge_status henge_topology_plan_view(const struct henge_topology *topology,
                                           const struct henge_view *view,
                                           const struct henge_change *changes, size_t count,
                                           struct henge_topology_plan *plan_out, char *reason_out,
                                           size_t reason_bytes) {
    if (!has_node(topology)) {
        return explain(HENGE_STOPPED, "", reason_out, reason_bytes);
    }
    struct henge_topology observer = {.node = topology->node,
                                      .env = topology->env,
                                      .options = topology->options,
                                      .link.installed_version = view->ring->installed_version};
    memory_init(&observer.memory, &topology->memory.allocator);
    view_use(&observer, view);
    return plan_changes(&observer, changes, count, plan_out, reason_out, reason_bytes);
}
