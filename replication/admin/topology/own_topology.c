/* own_topology.c - see own_topology.h. */
#include "replication/admin/topology/own_topology.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "replication/admin/topology/standing.h"
#include "admin/control/server.h"
#include "replication/admin/topology/json_topology.h"
#include "admin/support/log.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { NS_PER_MS = 1000000, RETRY_MS = 100, TIMEOUT_MAX_MS = 60000 };

enum {
    CALL_MS = 1000,        /* for the application to poll its topology */
    STALLED_CALL_MS = 100, /* once it has failed to, so that probes are still answered */
    CHANGE_CHECK_MS = 20,
    /* After a call, the next one waits this many times as long, within these bounds. However many
     * requests arrive, they take only a small share of the application's thread. */
    REST_FACTOR = 20,
    REST_MIN_MS = 2,
    REST_MAX_MS = 200
};

/* ---- life cycle ---- */

void own_topology_init(struct own_topology *own, struct henge_node *node,
                       struct henge_topology *topology, bool is_applications) {
    *own = (struct own_topology){.node = node,
                                 .topology = topology,
                                 .is_borrowed = topology != NULL && is_applications,
                                 .due_ms = topology != NULL ? 0 : UINT64_MAX};
}

void own_topology_close(struct own_topology *own) {
    if (own->topology != NULL && !own->is_borrowed) {
        henge_topology_destroy(own->topology);
    }
    json_decref(own->reply);
    json_decref(own->summary);
    json_decref(own->weights);
    *own = (struct own_topology){.due_ms = UINT64_MAX};
}

void own_topology_observe(struct own_topology *own) {
    static const struct henge_topology_options options = {.size_bytes = sizeof(options),
                                                          .is_observer = true};
    char reason[HENGE_REASON_BYTES] = "";
    if (own->topology != NULL) {
        return;
    }
    const enum henge_status status =
        henge_topology_create(own->node, &options, &own->topology, reason, sizeof(reason));
    if (status == HENGE_OK) {
        (void)own_topology_turn(own, clock_ms()); /* an observer has no change to answer */
    } else {
        own->topology = NULL;
        if (!own->has_observer_failed) {
            admin_log(HENGE_LOG_WARN, "cannot observe the topology: %s: %s%s",
                      henge_status_text(status), reason,
                      status == HENGE_INVALID ? "; pass it to henge_admin_open" : "");
        }
    }
    own->has_observer_failed = status != HENGE_OK;
}

int own_topology_fd(const struct own_topology *own) {
    return own->topology != NULL && !own->is_borrowed ? henge_topology_fd(own->topology) : -1;
}

/* ---- running functions ---- */

struct call {
    struct own_topology *own;
    topology_function *function;
    uint64_t client;
    const json_t *request;
    const struct henge_log *log;
    json_t *result;
    uint64_t took_ms;
};

/* Runs on the application's thread, while the server's waits. */
static void call_run(void *context, struct henge_topology *topology) {
    struct call *call = context;
    const uint64_t begin_ms = clock_ms();
    const struct henge_log *log = admin_log_bind(call->log);
    (void)topology;
    call->result = call->function(call->own, call->client, call->request);
    admin_log_bind(log);
    call->took_ms = clock_ms() - begin_ms;
}

static const char not_polled[] = "the application is not polling its topology, so its state is "
                                 "unknown; check whether its thread or its disk has stalled";

json_t *own_topology_run(struct own_topology *own, topology_function *function, uint64_t client,
                         const json_t *request) {
    if (!own->is_borrowed) {
        return function(own, client, request);
    }
    struct call call = {own, function, client, request, .log = admin_log_bound()};
    const uint64_t now_ms = clock_ms();
    if (now_ms < own->rest_ms) {
        sleep_ms((unsigned)(own->rest_ms - now_ms));
    }
    const unsigned timeout_ms = own->is_stalled ? STALLED_CALL_MS : CALL_MS;
    const uint64_t until_ms = clock_ms() + timeout_ms;
    enum henge_status status;
    while ((status = henge_topology_call(own->topology, call_run, &call, timeout_ms)) ==
               HENGE_BUSY &&
           clock_ms() < until_ms) {
        sleep_ms(1); /* one of the application's threads is making a call */
    }
    const uint64_t rest_ms = REST_MIN_MS + REST_FACTOR * call.took_ms;
    own->rest_ms = clock_ms() + (rest_ms < REST_MAX_MS ? rest_ms : REST_MAX_MS);
    own->is_stalled = status != HENGE_OK;
    own->awaits_owners &= !own->is_stalled;
    return status == HENGE_OK ? call.result
                              : control_error(henge_status_text(status), "%s", not_polled);
}

static json_t *replicas_read(struct own_topology *own, uint64_t client, const json_t *request) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    (void)client;
    (void)request;
    henge_topology_status(own->topology, &status);
    own->replicas = status.epoch != 0 ? status.replicas : 0;
    return NULL;
}

void own_topology_learn_replicas(struct own_topology *own) {
    if (own->topology != NULL && own->replicas == 0) {
        json_decref(own_topology_run(own, replicas_read, CONTROL_NO_CLIENT, NULL));
    }
}

static json_t *weights_read(struct own_topology *own, uint64_t client, const json_t *request) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    (void)client;
    (void)request;
    json_decref(own->weights);
    own->weights = json_object();
    for (size_t i = 0; henge_topology_member_at(own->topology, i, &member) == HENGE_OK; i++) {
        /* Steps put a joiner in the ring before it has its weight. */
        json_put_u64(own->weights, member.name,
                     member.weight != 0 ? member.weight : member.next_weight);
    }
    return NULL;
}

void own_topology_learn_weights(struct own_topology *own) {
    if (own->topology != NULL) {
        json_decref(own_topology_run(own, weights_read, CONTROL_NO_CLIENT, NULL));
    }
}

const char *own_topology_problem(const struct own_topology *own) {
    if (own->is_stalled) {
        return "it is not polling its topology; it has stalled, or its replica has stopped";
    }
    if (own->awaits_owners) {
        return "it has not caught up yet, and other owners have to start first";
    }
    return own->is_behind ? "it is marked down or has not caught up yet" : NULL;
}

const char *own_topology_remedy(const struct own_topology *own) {
    if (own->is_stalled) {
        return "check the application's log and its disk, and restart it if it has stopped";
    }
    return own->awaits_owners
               ? "start the other owners; 'henge topology show' lists those that are down"
               : "wait for it; 'henge topology show' has its progress, and any step that is needed";
}

static json_t *standing_read(struct own_topology *own, uint64_t client, const json_t *request) {
    (void)client;
    (void)request;
    own->is_behind =
        own->is_borrowed && member_is_behind(own->topology, henge_node_name(own->node));
    own->awaits_owners = own->is_behind && cluster_awaits_owners(own->node, own->topology);
    return NULL;
}

void own_topology_recheck(struct own_topology *own) {
    if (own->is_borrowed) {
        json_decref(own_topology_run(own, standing_read, CONTROL_NO_CLIENT, NULL));
    }
}

static json_t *summary_read(struct own_topology *own, uint64_t client, const json_t *request) {
    (void)standing_read(own, client, request);
    json_t *summary = json_topology_summary(own->topology);
    json_put(summary, "self", json_topology_member(own->topology, henge_node_name(own->node)));
    return summary;
}

json_t *own_topology_summary(struct own_topology *own, bool is_managed) {
    json_t *summary =
        own->topology != NULL ? own_topology_run(own, summary_read, CONTROL_NO_CLIENT, NULL) : NULL;
    if (!own->is_borrowed) {
        return summary;
    }
    if (!own->is_stalled) {
        json_decref(own->summary);
        own->summary = json_incref(summary);
        return summary;
    }
    /* Nothing must conclude from an old summary that it is safe to stop another member. */
    json_decref(summary);
    summary = own->summary != NULL ? json_copy(own->summary) : json_object();
    json_put_bool(summary, "is_managed", is_managed);
    json_put_bool(summary, "is_ready", false);
    json_put_bool(summary, "is_settled", false);
    json_put_text(summary, "advice", not_polled);
    return summary;
}

/* ---- changes ---- */

struct change_list {
    struct henge_change changes[CONTROL_CHANGES_MAX];
    size_t count;
    bool is_init;
};

static bool kind_parse(const char *text, enum henge_change_kind *kind_out) {
    static const char *const kinds[] = {
        [HENGE_CHANGE_INIT] = "init",       [HENGE_CHANGE_JOIN] = "in",
        [HENGE_CHANGE_DRAIN] = "drain",     [HENGE_CHANGE_WEIGHT] = "weight",
        [HENGE_CHANGE_OUT] = "out",         [HENGE_CHANGE_REPLACE] = "replace",
        [HENGE_CHANGE_ABORT] = "abort",     [HENGE_CHANGE_HOLD] = "hold",
        [HENGE_CHANGE_RELEASE] = "release", [HENGE_CHANGE_RECOVER] = "recover",
        [HENGE_CHANGE_LOST] = "lost",       [HENGE_CHANGE_PARTITION] = "partition",
        [HENGE_CHANGE_PAUSE] = "pause",     [HENGE_CHANGE_REBALANCE] = "rebalance"};
    for (size_t kind = 0; kind < sizeof(kinds) / sizeof(kinds[0]); kind++) {
        if (strcmp(kinds[kind], text) == 0) {
            *kind_out = (enum henge_change_kind)kind;
            return true;
        }
    }
    return false;
}

/* Returns an error, or NULL. The names point into the request. */
static json_t *changes_parse(const json_t *request, struct change_list *list) {
    const json_t *changes = json_object_get(request, "changes");
    const json_t *if_epoch = json_object_get(request, "if_epoch");
    list->count = json_array_size(changes);
    if (list->count == 0 || list->count > CONTROL_CHANGES_MAX) {
        return control_error("invalid", "changes must be a list of 1 to %d objects",
                             CONTROL_CHANGES_MAX);
    }
    /* Ignoring it would make the change unconditional. */
    if (if_epoch != NULL && json_integer_value(if_epoch) < 1) {
        return control_error("invalid", "if_epoch must be a positive integer");
    }
    for (size_t i = 0; i < list->count; i++) {
        const json_t *object = json_array_get(changes, i);
        const int64_t weight = json_number(object, "weight", -1);
        struct henge_change *change = &list->changes[i];
        *change = (struct henge_change){.size_bytes = sizeof(*change),
                                        .name = json_text(object, "name", NULL),
                                        .new_name = json_text(object, "new_name", NULL)};
        if (!kind_parse(json_text(object, "kind", ""), &change->kind)) {
            return control_error("invalid", "change %zu has an unknown kind", i + 1);
        }
        if (change->kind == HENGE_CHANGE_WEIGHT && (weight < 0 || weight > UINT16_MAX)) {
            return control_error("invalid", "change %zu has no valid weight", i + 1);
        }
        change->weight = change->kind == HENGE_CHANGE_WEIGHT ? (uint32_t)weight : 0;
    }
    list->is_init = list->count == 1 && list->changes[0].kind == HENGE_CHANGE_INIT;
    return NULL;
}

static json_t *failure(enum henge_status status, const char *reason) {
    const char *text = henge_status_text(status);
    return control_error(text, "%s", reason[0] != '\0' ? reason : text);
}

/* Marks the refusal of an init on a member that has a topology, which is at this epoch. */
static json_t *init_failure(enum henge_status status, const char *reason, uint64_t epoch) {
    json_t *error = failure(status, reason);
    if (status == HENGE_REFUSED && epoch != 0) {
        json_put_bool(error, "already_exists", true);
    }
    return error;
}

/* What the operator must still do after a change that succeeds. */
static json_t *note_json(const char *reason) {
    return reason[0] != '\0' ? json_string(reason) : json_null();
}

/* Returns {"epoch","plan","note"}, or an error. `if_epoch` may be 0. */
static json_t *plan_reply(struct own_topology *own, const struct change_list *list,
                          uint64_t if_epoch) {
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    char reason[HENGE_REASON_BYTES] = "";
    const struct henge_view *view;
    henge_reader_begin(own->reader, &view);
    henge_view_pin(view);
    henge_reader_end(own->reader);
    enum henge_status status = HENGE_STALE;
    if (if_epoch != 0 && if_epoch != henge_view_epoch(view)) {
        snprintf(reason, sizeof(reason),
                 "the epoch is %" PRIu64 ", not %" PRIu64
                 "; 'henge topology history' shows what has changed",
                 henge_view_epoch(view), if_epoch);
    } else {
        status = henge_topology_plan_view(own->topology, view, list->changes, list->count, &plan,
                                          reason, sizeof(reason));
    }
    const uint64_t epoch = henge_view_epoch(view);
    henge_view_unpin(view);
    if (status != HENGE_OK) {
        return list->is_init ? init_failure(status, reason, epoch) : failure(status, reason);
    }
    return json_pack("{sI s{sI sI sf sI sf sf sb} so}", "epoch", (json_int_t)plan.epoch, "plan",
                     "epoch", (json_int_t)plan.epoch, "ranges", (json_int_t)plan.ranges, "copies",
                     plan.copies, "receivers", (json_int_t)plan.receivers, "may_lose_writes",
                     plan.may_lose_writes, "loses_all_data", plan.loses_all_data,
                     "may_be_rolled_back", plan.may_be_rolled_back, "note", note_json(reason));
}

json_t *own_topology_plan(struct own_topology *own, uint64_t client, const json_t *request) {
    struct change_list list = {};
    json_t *error = changes_parse(request, &list);
    (void)client;
    return error != NULL ? error
                         : plan_reply(own, &list, (uint64_t)json_number(request, "if_epoch", 0));
}

static json_t *no_store_error(const struct own_topology *own) {
    char names[STORE_MEMBERS_MAX * (HENGE_NAME_BYTES + 2)] = "";
    json_t *members = json_topology_store_members(own->topology);
    for (size_t i = 0; i < json_array_size(members); i++) {
        const size_t used = strlen(names);
        snprintf(names + used, sizeof(names) - used, "%s%s", i > 0 ? ", " : "",
                 json_string_value(json_array_get(members, i)));
    }
    json_t *error = control_error(
        henge_status_text(HENGE_UNSUPPORTED),
        "%s has no topology store, so it cannot make changes; %s%s", henge_node_name(own->node),
        names[0] != '\0' ? "set topology.store here, or run this on a member that has one. Members "
                           "with a store: "
                         : "no live member has one. Set topology.store and restart this one",
        names);
    json_put(error, "store_members", members);
    return error;
}

static json_t *change_start(struct own_topology *own, uint64_t client, const json_t *request) {
    struct change_list list = {};
    char reason[HENGE_REASON_BYTES] = "";
    const int64_t timeout_ms = json_number(request, "timeout_ms", 0);
    json_t *error = changes_parse(request, &list);
    if (error != NULL) {
        return error;
    }
    if (timeout_ms < 0 || timeout_ms > TIMEOUT_MAX_MS) {
        return control_error("invalid", "timeout_ms must be at most %d", TIMEOUT_MAX_MS);
    }
    if (own->change_id != 0) {
        return failure(HENGE_BUSY, "an earlier request has not ended; try again shortly");
    }
    const enum henge_status status = henge_topology_change(
        own->topology, (uint64_t)json_number(request, "if_epoch", 0), list.changes, list.count,
        (uint32_t)timeout_ms, &own->change_id, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return status == HENGE_UNSUPPORTED ? no_store_error(own) : failure(status, reason);
    }
    char *text = json_dumps(request, JSON_COMPACT | JSON_ENSURE_ASCII);
    admin_log(HENGE_LOG_INFO, "control call %.400s: started",
              text != NULL ? text : "topology change");
    free(text);
    own->client = client;
    own->is_init = list.is_init;
    own->due_ms = 0;
    return NULL;
}

/* The plan comes first, because it must not see the change. */
json_t *own_topology_change(struct own_topology *own, uint64_t client, const json_t *request) {
    struct change_list list = {};
    json_t *error = changes_parse(request, &list);
    if (error != NULL) {
        return error;
    }
    json_t *plan = plan_reply(own, &list, 0);
    error = own_topology_run(own, change_start, client, request);
    if (error != NULL) {
        json_decref(plan);
        return error;
    }
    /* The store decides, so a plan that fails on this node's epoch is only left out. */
    if (json_object_get(plan, "error") != NULL) {
        (void)json_object_clear(plan);
    }
    own->reply = plan;
    return NULL;
}

static json_t *change_end(struct own_topology *own, const struct henge_topology_event *event) {
    json_t *reply = own->reply;
    own->reply = NULL;
    own->change_id = 0;
    if (event->status != HENGE_OK) {
        struct henge_topology_status now = {.size_bytes = sizeof(now)};
        henge_topology_status(own->topology, &now);
        json_decref(reply);
        reply = own->is_init ? init_failure(event->status, event->reason, now.epoch)
                             : failure(event->status, event->reason);
        admin_log(HENGE_LOG_WARN, "topology change: %s", json_text(reply, "error", "failed"));
        return reply;
    }
    json_put_u64(reply, "epoch", event->epoch);
    json_put(reply, "note", note_json(event->reason));
    json_put_bool(reply, "ok", true);
    return reply;
}

static json_t *change_collect(struct own_topology *own, uint64_t client, const json_t *request) {
    struct henge_topology_event event;
    (void)client;
    (void)request;
    return henge_topology_next(own->topology, &event) == HENGE_OK && event.id == own->change_id
               ? change_end(own, &event)
               : NULL;
}

static json_t *borrowed_turn(struct own_topology *own) {
    json_t *reply = own->change_id != 0 ? own_topology_run(own, change_collect, 0, NULL) : NULL;
    if (own->change_id != 0) { /* a stall does not end the change */
        json_decref(reply);
        own->due_ms = clock_ms() + (own->is_stalled ? CALL_MS : CHANGE_CHECK_MS);
        return NULL;
    }
    return reply;
}

json_t *own_topology_turn(struct own_topology *own, uint64_t now_ms) {
    struct henge_topology_event event;
    json_t *reply = NULL;
    uint64_t next_ns;
    own->due_ms = UINT64_MAX;
    if (own->topology == NULL) {
        return NULL;
    }
    if (own->is_borrowed) {
        return borrowed_turn(own);
    }
    if (henge_topology_poll(own->topology, now_ms * NS_PER_MS, &next_ns) != HENGE_OK) {
        own->due_ms = now_ms + RETRY_MS;
        return NULL;
    }
    /* Rounded up, or the loop would spin for the rest of the millisecond. */
    own->due_ms = next_ns / NS_PER_MS + (next_ns % NS_PER_MS != 0);
    while (henge_topology_next(own->topology, &event) == HENGE_OK) {
        if (event.type == HENGE_TOPOLOGY_CHANGE_ENDED) {
            reply = change_end(own, &event);
        } else if (event.type == HENGE_TOPOLOGY_DRAINED) {
            admin_log(HENGE_LOG_INFO, "drained: this member owns no keys and can be stopped");
        }
    }
    return reply;
}
