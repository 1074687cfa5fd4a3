/* hooks.c - the replication layer's side of admin/requests/hooks.h. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/requests/stop_request.h"
#include "admin/server.h"
#include "replication/admin/load/load_metrics.h"
#include "replication/admin/load/load_survey.h"
#include "replication/admin/topology/certificate_metric.h"
#include "replication/admin/topology/export_request.h"
#include "replication/admin/topology/json_topology.h"

#include <stdlib.h>

static_assert((int)ADMIN_CHECKS_PERIOD_MS == LOAD_PERIOD_MS, "the checks record the load");

struct admin_replication {
    struct own_topology topology;
    struct load_survey load;
    struct certificate_metric certificates;
};

/* ---- life cycle ---- */

static bool replication_open(struct henge_admin *admin, struct henge_topology *topology) {
    struct own_topology own;
    own_topology_init(&own, admin->node, topology, admin->options->is_embedded);
    admin->replication = malloc(sizeof(*admin->replication));
    if (admin->replication == NULL) {
        own_topology_close(&own);
        return false;
    }
    *admin->replication = (struct admin_replication){.topology = own, .load.node = admin->node};
    return true;
}

static void replication_close(struct henge_admin *admin) {
    if (admin->replication != NULL) {
        own_topology_close(&admin->replication->topology);
        load_survey_close(&admin->replication->load);
        free(admin->replication);
        admin->replication = NULL;
    }
}

/* ---- the loop ---- */

static struct hook_waits waits(const struct henge_admin *admin) {
    const struct admin_replication *state = admin->replication;
    struct hook_waits result = {.topology_fd = own_topology_fd(&state->topology),
                                .load_fd = load_survey_fd(&state->load),
                                .due_ms = state->topology.due_ms};
    if (!admin->has_node_stopped && result.load_fd >= 0 && state->load.due_ms < result.due_ms) {
        result.due_ms = state->load.due_ms;
    }
    return result;
}

/* A node without a topology starts observing as soon as the cluster has an epoch. */
static json_t *turn(struct henge_admin *admin, bool is_topology_readable, uint64_t now_ms,
                    uint64_t *client_out) {
    struct own_topology *own = &admin->replication->topology;
    json_t *reply = NULL;
    if (own->topology == NULL) {
        if (admin_is_managed(admin)) {
            own_topology_observe(own);
        }
    } else if (is_topology_readable || now_ms >= own->due_ms) {
        reply = own_topology_turn(own, now_ms);
    }
    load_survey_turn(&admin->replication->load, clock_ms());
    *client_out = own->client;
    return reply;
}

static void record_load(struct henge_admin *admin) {
    load_recorder_turn(&admin->replication->load.recorder, admin->node, clock_ms());
}

/* ---- requests about the topology ---- */

static const char unobserved[] = "cannot observe the topology; see the daemon's log";

static json_t *refuse(struct henge_admin *admin, uint64_t client, const json_t *request) {
    (void)admin;
    (void)client;
    (void)request;
    return control_error(henge_status_text(HENGE_SYSTEM), "%s", unobserved);
}

/* A function that plans runs on the server's thread, because it would stall an application's. */
static json_t *topology_run(struct henge_admin *admin, topology_function *function, bool plans,
                            uint64_t client, const json_t *request) {
    struct own_topology *own = &admin->replication->topology;
    own_topology_observe(own);
    if (own->topology == NULL) {
        return refuse(admin, client, request);
    }
    own->reader = admin->reader;
    return plans ? function(own, client, request)
                 : own_topology_run(own, function, client, request);
}

static json_t *topology_read(struct own_topology *own, uint64_t client, const json_t *request) {
    (void)client;
    (void)request;
    return json_topology(own->topology);
}

static json_t *history_read(struct own_topology *own, uint64_t client, const json_t *request) {
    (void)client;
    (void)request;
    return json_topology_history(own->topology);
}

static enum henge_status stop_check(void *topology, const struct henge_stop_query *query,
                                    uint64_t *ticket, struct henge_stop_report *report_out,
                                    char reason_out[HENGE_REASON_BYTES]) {
    return henge_topology_check_stop(topology, query, ticket, report_out, reason_out,
                                     HENGE_REASON_BYTES);
}

static json_t *stop_read(struct own_topology *own, uint64_t client, const json_t *request) {
    const struct stop_checker checker = {stop_check, own->topology, .is_managed = true};
    (void)client;
    return stop_request(&checker, request);
}

static json_t *answer_topology(struct henge_admin *admin, uint64_t client, const json_t *request) {
    return topology_run(admin, topology_read, false, client, request);
}

static json_t *answer_history(struct henge_admin *admin, uint64_t client, const json_t *request) {
    return topology_run(admin, history_read, false, client, request);
}

static json_t *answer_stop(struct henge_admin *admin, uint64_t client, const json_t *request) {
    return topology_run(admin, stop_read, false, client, request);
}

static json_t *answer_plan(struct henge_admin *admin, uint64_t client, const json_t *request) {
    return topology_run(admin, own_topology_plan, true, client, request);
}

static json_t *answer_change(struct henge_admin *admin, uint64_t client, const json_t *request) {
    return topology_run(admin, own_topology_change, true, client, request);
}

static json_t *read_export(struct henge_admin *admin, const struct henge_view *view,
                           const json_t *request) {
    (void)admin;
    (void)request;
    return export_request(view);
}

static void amend_export(struct henge_admin *admin, const json_t *request, json_t *reply) {
    (void)request;
    export_amend(&admin->replication->topology, reply);
}

/* ---- requests about the load ---- */

static json_t *answer_load(struct henge_admin *admin, uint64_t client, const json_t *request) {
    struct admin_replication *state = admin->replication;
    json_t *reply = json_object();
    (void)client;
    if (reply == NULL) {
        return control_error(henge_status_text(HENGE_NO_MEMORY), "out of memory");
    }
    state->load.reader = admin->reader;
    load_survey_answer(&state->load, &state->topology, request, admin->options->http_keys, reply);
    return reply;
}

static json_t *read_load_report(struct henge_admin *admin, const struct henge_view *view,
                                const json_t *request) {
    (void)view;
    return load_recorder_report(admin->replication->load.recorder, admin->node, request,
                                clock_ms());
}

static const struct request_verb verbs[] = {
    {"load", .answer = answer_load, .with_hint = true},
    {"load report", .read = read_load_report},
    {"topology", .answer = answer_topology, .with_hint = true},
    {"topology history", .answer = answer_history, .with_hint = true},
    {"topology export", .read = read_export, .amend = amend_export, .with_hint = true},
    {"topology plan", .answer = answer_plan},
    {"topology change", .answer = answer_change, .acts = true},
    {0}};

/* ---- additions to the runtime's requests ---- */

/* In gossip mode there is no "topology", unless the node has topology.store. */
static void amend_info(struct henge_admin *admin, const json_t *request, json_t *reply) {
    struct own_topology *own = &admin->replication->topology;
    const bool has_epoch = admin_is_managed(admin);
    (void)request;
    if (has_epoch && own->has_observer_failed) {
        json_put_text(reply, "topology_error", unobserved);
    } else if (has_epoch || admin->options->config.topology_store[0] != '\0') {
        json_put(reply, "topology", own_topology_summary(own, has_epoch));
    } else {
        own_topology_recheck(own); /* an application may supply its own store */
    }
}

static json_t *roster_put(struct own_topology *own, uint64_t client, const json_t *both) {
    json_t *reply = json_object_get(both, "reply");
    const char *member = json_text(both, "placement_of", NULL);
    (void)client;
    json_put_roster(reply, own->topology);
    if (member != NULL) {
        json_put(json_object_get(reply, "placement"), "roster",
                 json_topology_member(own->topology, member));
    }
    return NULL;
}

static void amend_ring(struct henge_admin *admin, const json_t *request, json_t *reply) {
    struct own_topology *own = &admin->replication->topology;
    if (own->topology == NULL) {
        (void)json_object_del(reply, "epoch"); /* clients would conclude that the roster is empty */
    } else if (json_object_get(reply, "epoch") != NULL) {
        json_t *both = json_pack("{sO sO*}", "reply", reply, "placement_of",
                                 json_object_get(request, "placement_of"));
        json_decref(own_topology_run(own, roster_put, CONTROL_NO_CLIENT, both));
        json_decref(both);
    }
}

static void print_metrics(struct henge_admin *admin, FILE *out) {
    load_metrics_print(admin->node, out);
    certificate_metric_print(&admin->replication->certificates, &admin->options->config, out);
    own_topology_recheck(&admin->replication->topology);
}

static bool is_partitioned(const struct henge_admin *admin) {
    const struct henge_view *view;
    henge_reader_begin(admin->reader, &view);
    const bool has_partitions =
        henge_ring_partitions(henge_view_ring(view, HENGE_RING_CURRENT)) != 0;
    henge_reader_end(admin->reader);
    return has_partitions;
}

static struct roster_facts roster(struct henge_admin *admin, bool needs_weights) {
    struct own_topology *own = &admin->replication->topology;
    if (admin_is_managed(admin)) {
        own_topology_learn_replicas(own);
    }
    if (needs_weights && is_partitioned(admin)) {
        own_topology_learn_weights(own);
    }
    return (struct roster_facts){.replicas = own->replicas,
                                 .weights = own->weights,
                                 .refuse = own->has_observer_failed ? refuse : NULL};
}

static struct topology_standing standing(const struct henge_admin *admin) {
    const struct own_topology *own = &admin->replication->topology;
    return (struct topology_standing){.problem = own_topology_problem(own),
                                      .remedy = own_topology_remedy(own),
                                      .awaits_owners = own->awaits_owners};
}

const struct admin_hooks admin_hooks = {.open = replication_open,
                                        .close = replication_close,
                                        .waits = waits,
                                        .turn = turn,
                                        .record_load = record_load,
                                        .verbs = verbs,
                                        .ok_to_stop = answer_stop,
                                        .amend_info = amend_info,
                                        .amend_ring = amend_ring,
                                        .print_metrics = print_metrics,
                                        .roster = roster,
                                        .standing = standing};
