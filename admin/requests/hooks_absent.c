/* hooks_absent.c - hooks.h for a build without the replication layer. The node may still route
 * under a managed topology, but cannot read its roster or its status. */
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"
#include "admin/requests/state.h"

static json_t *refuse(struct henge_admin *admin, uint64_t client, const json_t *request) {
    (void)client;
    (void)request;
    return control_error(henge_status_text(HENGE_UNSUPPORTED),
                         "%s cannot answer this, because its henge was built without the managed "
                         "topology and replication; ask a member whose build has them",
                         henge_node_name(admin->node));
}

static const struct request_verb verbs[] = {{"load", .answer = refuse},
                                            {"load report", .answer = refuse},
                                            {"topology", .answer = refuse},
                                            {"topology history", .answer = refuse},
                                            {"topology export", .answer = refuse},
                                            {"topology plan", .answer = refuse},
                                            {"topology change", .answer = refuse},
                                            {0}};

/* Without "topology", a client would conclude that the cluster is in gossip mode. */
static void amend_info(struct henge_admin *admin, const json_t *request, json_t *reply) {
    if (admin_is_managed(admin)) {
        json_t *error = refuse(admin, CONTROL_NO_CLIENT, request);
        json_put_text(reply, "topology_error", json_text(error, "error", ""));
        json_decref(error);
    }
}

static bool open_nothing(struct henge_admin *admin, struct henge_topology *topology) {
    (void)admin;
    (void)topology;
    return true;
}

static void do_nothing(struct henge_admin *admin) {
    (void)admin;
}

static struct hook_waits no_waits(const struct henge_admin *admin) {
    (void)admin;
    return (struct hook_waits){.topology_fd = -1, .load_fd = -1, .due_ms = UINT64_MAX};
}

static json_t *no_reply(struct henge_admin *admin, bool is_topology_readable, uint64_t now_ms,
                        uint64_t *client_out) {
    (void)admin;
    (void)is_topology_readable;
    (void)now_ms;
    *client_out = CONTROL_NO_CLIENT;
    return NULL;
}

static void amend_nothing(struct henge_admin *admin, const json_t *request, json_t *reply) {
    (void)admin;
    (void)request;
    (void)reply;
}

static void print_nothing(struct henge_admin *admin, FILE *out) {
    (void)admin;
    (void)out;
}

static struct roster_facts no_roster(struct henge_admin *admin, bool needs_weights) {
    (void)admin;
    (void)needs_weights;
    return (struct roster_facts){.refuse = refuse};
}

static struct topology_standing no_problem(const struct henge_admin *admin) {
    (void)admin;
    return (struct topology_standing){0};
}

const struct admin_hooks admin_hooks = {.open = open_nothing,
                                        .close = do_nothing,
                                        .waits = no_waits,
                                        .turn = no_reply,
                                        .record_load = do_nothing,
                                        .verbs = verbs,
                                        .ok_to_stop = refuse,
                                        .amend_info = amend_info,
                                        .amend_ring = amend_nothing,
                                        .print_metrics = print_nothing,
                                        .roster = no_roster,
                                        .standing = no_problem};
