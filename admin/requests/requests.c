/* requests.c - answers the requests of `henge`; control/protocol.h has their format.
 *
 * A request that only reads is answered here, on the server's thread. One that changes the node may
 * block: it goes to the worker's thread, which runs the function in node_changes.c, and server.c
 * sends the reply to the client later. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/common/member_words.h"
#include "admin/common/ring_text.h"
#include "admin/requests/member_stores.h"
#include "admin/requests/state.h"
#include "admin/json/json_conditions.h"
#include "admin/json/json_view.h"
#include "admin/requests/metrics_text.h"
#include "admin/requests/node_changes.h"
#include "admin/requests/ring_requests.h"
#include "admin/requests/transfers_drain.h"
#include "admin/requests/stop_request.h"
#include "admin/requests/transfers_give_up.h"
#include "admin/requests/transfers_init.h"
#include "admin/requests/transfers_metric.h"
#include "admin/requests/unreachable_metric.h"
#include "admin/json/ring_load.h"
#include "admin/json/ring_report.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static read_function read_members, read_info, read_lookup, read_ring, read_events, read_metrics,
    evict_check;
static amend_function info_amend, ring_amend, metrics_amend;
static answer_function move_report, ok_to_stop;

static const struct request_verb verbs[] = {
    {"members", .read = read_members, .with_hint = true},
    {"info", .read = read_info, .amend = info_amend, .with_hint = true},
    {"lookup", .read = read_lookup, .with_hint = true, .needs_replicas = true},
    {"ring", .read = read_ring, .amend = ring_amend, .with_hint = true, .needs_replicas = true,
     .needs_weights = true},
    {"plan", .read = ring_plan_request},
    {"ring check", .read = ring_check_request},
    {"ring install", .change = ring_install_request},
    {"ring export", .read = ring_export_request},
    {"ring download", .read = ring_download_request},
    {"move report", .answer = move_report},
    {"events", .read = read_events},
    {"metrics", .read = read_metrics, .amend = metrics_amend},
    {"broadcast", .read = broadcast_request, .acts = true},
    {"join", .change = change_join, .is_local = true}, /* a seed can name a program to run */
    {"init", .change = transfers_init_command},
    {"leave", .change = change_leave, .is_applications = true},
    {"set-meta", .change = change_set_meta},
    {"set-weight", .change = transfers_weight_command},
    {"set-health", .change = change_set_health},
    {"set-serving", .change = change_set_serving},
    {"report-check", .change = change_report_check},
    {"evict", .read = evict_check, .change = change_evict},
    {"give-up", .change = transfers_give_up_command},
    {"drain", .change = change_drain, .is_applications = true},
    {"activate", .change = change_activate, .is_applications = true},
    {"config", .read = config_request},
    {"reload", .change = change_reload},
    {"keys", .read = keys_request},
    {"keys install", .change = change_keys, .is_local = true},
    {"keys use", .change = change_keys, .is_local = true},
    {"keys remove", .change = change_keys, .is_local = true},
    {"topology ok-to-stop", .answer = ok_to_stop, .with_hint = true},
    {0}};

static const struct request_verb *verb_find(const struct request_verb *table, const char *name) {
    for (const struct request_verb *verb = table; verb->name != NULL; verb++) {
        if (strcmp(verb->name, name) == 0) {
            return verb;
        }
    }
    return NULL;
}

/* Why another member may not ask this; NULL: it may. */
static json_t *remote_refusal(const struct henge_admin *admin, const struct request_verb *verb,
                              const json_t *request) {
    const char *refused = henge_status_text(HENGE_REFUSED);
    const char *own = henge_node_name(admin->node);
    const bool is_change = verb->change != NULL || verb->acts;
    if (verb->is_local || json_flag(request, "follow")) {
        return control_error(refused,
                             "this command does not work with --on; run it on the host of %s", own);
    }
    if (admin->options->remote == REMOTE_NONE ||
        (is_change && admin->options->remote != REMOTE_CHANGE)) {
        return control_error(
            refused, "%s does not allow this from other members; set 'remote = %s' there and %s",
            own, is_change ? "change" : "read",
            admin->options->is_embedded ? "restart it (an application reads HENGE_REMOTE)"
                                        : "reload");
    }
    return NULL;
}

static json_t *read_run(struct henge_admin *admin, const struct request_verb *verb,
                        const json_t *request) {
    const struct henge_view *view;
    if (verb->needs_replicas) {
        admin->roster = admin_hooks.roster(admin, verb->needs_weights);
    }
    henge_reader_begin(admin->reader, &view);
    json_t *reply = verb->read(admin, view, request);
    henge_reader_end(admin->reader);
    if (verb->amend != NULL && reply != NULL && json_object_get(reply, "error") == NULL) {
        verb->amend(admin, request, reply);
    }
    return reply;
}

static enum control_next own_request_handle(struct henge_admin *admin, uint64_t client,
                                            const json_t *request, json_t **reply_out) {
    const char *name = json_text(request, "verb", "");
    const struct request_verb *verb = verb_find(verbs, name);
    verb = verb != NULL ? verb : verb_find(admin_hooks.verbs, name);
    if (verb == NULL) {
        *reply_out = control_error("invalid", "henged %s does not support the command \"%.64s\"",
                                   henge_version_text(), name);
        return CONTROL_ANSWER;
    }
    json_t *reply = (client & REMOTE_CLIENT) != 0 ? remote_refusal(admin, verb, request) : NULL;
    if (reply == NULL && verb->read != NULL) {
        reply = read_run(admin, verb, request);
    }
    if (reply == NULL && verb->answer != NULL) {
        reply = verb->answer(admin, client, request);
        if (reply == NULL) {
            return CONTROL_LATER;
        }
    }
    if (reply == NULL && verb->change != NULL) {
        const bool is_applications = verb->is_applications && admin->application != NULL;
        if (worker_submit(admin->worker, client,
                          is_applications ? application_command : verb->change, request)) {
            return CONTROL_LATER;
        }
        reply =
            control_error(henge_status_text(HENGE_FULL),
                          "%d control calls are already pending; try again later", WORKER_JOBS_MAX);
    }
    if (json_object_get(reply, "error") == NULL) {
        if (verb->with_hint) {
            json_put_hint(reply, admin->node);
        }
        json_put_bool(reply, "ok", true);
    }
    *reply_out = reply;
    return json_flag(reply, "following") ? CONTROL_FOLLOW : CONTROL_ANSWER;
}

enum control_next request_handle(void *context, uint64_t client, const json_t *request,
                                 json_t **reply_out) {
    enum { TIMEOUT_MS = 10000, TIMEOUT_MAX_MS = 120000 };
    struct henge_admin *admin = context;
    if ((client & REMOTE_CLIENT) != 0 || strcmp(json_text(request, "verb", ""), "on") != 0) {
        return own_request_handle(admin, client, request, reply_out);
    }
    const char *member = json_text(request, "member", "");
    const json_t *inner = json_object_get(request, "request");
    const int64_t timeout_ms = json_number(request, "timeout_ms", TIMEOUT_MS);
    if (!json_is_object(inner) || timeout_ms < 1 || timeout_ms > TIMEOUT_MAX_MS) {
        *reply_out = control_error(
            "invalid", "\"on\" requires a request and a timeout_ms from 1 to %d", TIMEOUT_MAX_MS);
        return CONTROL_ANSWER;
    }
    if (strcmp(member, henge_node_name(admin->node)) == 0) {
        return own_request_handle(admin, client, inner, reply_out);
    }
    *reply_out = remote_call(&admin->remote, client, member, inner, (unsigned)timeout_ms);
    return *reply_out != NULL ? CONTROL_ANSWER : CONTROL_LATER;
}

/* ---- requests that only read ---- */

static json_t *failed(const char *verb, enum henge_status status) {
    const char *text = henge_status_text(status);
    return control_error(text, "%s: %s", verb, text);
}

/* Adds what each record means. A joining member owns nothing, so it lacks no data. */
static void members_explain(json_t *members, const struct henge_view *view) {
    size_t index;
    json_t *entry;
    json_array_foreach(members, index, entry) {
        struct henge_member member;
        if (henge_members_find(view, json_text(entry, "name", ""), &member) == HENGE_OK &&
            member.status < HENGE_DEAD && member.ring_state != HENGE_RING_JOINING &&
            henge_view_epoch(view) == 0 && member_has_transfers(&member)) {
            json_put_u64(entry, "data_percent", member_data_percent(&member));
        }
        member_put_words(entry);
    }
}

static json_t *read_members(struct henge_admin *admin, const struct henge_view *view,
                            const json_t *request) {
    const char *where = json_text(request, "where", NULL);
    struct henge_selection selection;
    char reason[HENGE_REASON_BYTES];
    if (henge_selection_parse(where != NULL ? where : "", &selection, reason, sizeof(reason)) !=
        HENGE_OK) {
        return control_error("invalid", "--where: %s", reason);
    }
    json_t *document = json_members(view, &selection);
    if (where != NULL) {
        json_put_text(document, "where", where);
    } else {
        json_put(document, "former",
                 former_members_report(&admin->former, admin->node, view, time_now_ms()));
        ring_report_kept_keys(json_object_get(document, "former"), view,
                              admin->options->config.ring_removal_delay_ms);
    }
    members_explain(json_object_get(document, "members"), view);
    members_explain(json_object_get(document, "former"), view);
    return document;
}

/* How long ago the last event was: agreement takes some seconds after a change. */
static void unchanged_put(json_t *document, const struct event_history *history) {
    const uint64_t now_ms = time_now_ms();
    if (history->last_ms != 0) {
        const uint64_t last_ms = history->last_ms;
        json_put_u64(document, "unchanged_ms", now_ms > last_ms ? now_ms - last_ms : 0);
    }
}

static void handlers_put(json_t *document, const struct handlers *handlers) {
    const struct handler_counts counts = handlers_counts(handlers);
    json_put_u64(document, "handler_runs", counts.runs);
    json_put_u64(document, "handler_failures", counts.failures);
    json_put_u64(document, "handler_timeouts", counts.timeouts);
    json_put_u64(document, "handler_events_dropped", counts.dropped);
    json_put_u64(document, "handler_events_queued", counts.queued);
}

static json_t *read_info(struct henge_admin *admin, const struct henge_view *view,
                         const json_t *request) {
    (void)request;
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    enum henge_status status = henge_stats_get(admin->node, &stats);
    if (status != HENGE_OK) {
        return failed("info", status);
    }
    json_t *document = json_info(admin->node, view, &admin->options->config, &stats);
    status = json_put_conditions(document, admin->node);
    if (status != HENGE_OK) {
        json_decref(document);
        return failed("info", status);
    }
    unchanged_put(document, &admin->history);
    handlers_put(document, &admin->handlers);
    json_put_bool(document, "is_alone", henge_condition_is_active(admin->node, "not_joined"));
    return document;
}

static void info_amend(struct henge_admin *admin, const json_t *request, json_t *reply) {
    if (json_flag(request, "brief")) { /* a liveness probe must not wait for the application */
        return;
    }
    admin_hooks.amend_info(admin, request, reply);
    move_survey_amend(&admin->moves, admin->node, admin->reader, request, reply, clock_ms());
    if (admin->application != NULL) {
        json_put_text(reply, "application", program_invocation_short_name);
        application_put_condition(admin->application, admin_hooks.standing(admin), reply);
    }
}

static json_t *move_report(struct henge_admin *admin, uint64_t, const json_t *) {
    return move_report_json(admin->node);
}

/* Under a managed topology, replicas and loads would be wrong if they came from the defaults. */
static bool lacks_roster(const struct henge_admin *admin, const struct henge_view *view) {
    return henge_view_epoch(view) != 0 && admin->roster.refuse != NULL;
}

static uint32_t replicas_of(const struct henge_admin *admin, const struct henge_view *view,
                            uint32_t otherwise) {
    const uint32_t replicas =
        henge_view_epoch(view) != 0 ? admin->roster.replicas : stores_replicas(view);
    return replicas != 0 ? replicas : otherwise;
}

/* A replica with its own key hash advertises it, and all owners must have the same. */
static bool uses_own_hash(const struct henge_view *view, const struct henge_route *route) {
    struct henge_member owner;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        if (henge_members_by_slot(view, route->owners[i].slot, &owner) == HENGE_OK &&
            henge_member_metadata_get(&owner, "henge.hash") != NULL) {
            return true;
        }
    }
    return false;
}

/* Adds "epoch", "fencing_token" and "primary", which is null if no owner can be the primary, to the
 * reply to "lookup". Adds nothing in gossip mode. */
static void primary_put(json_t *lookup, const struct henge_view *view, uint64_t hash) {
    uint64_t since_epoch = 0;
    if (henge_view_epoch(view) == 0) {
        return;
    }
    const uint32_t slot = henge_view_primary(view, hash, &since_epoch);
    const char *name = slot != HENGE_NO_SLOT
                           ? henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT), slot)
                           : NULL;
    json_put_u64(lookup, "epoch", henge_view_epoch(view));
    json_put_u64(lookup, "fencing_token", since_epoch);
    json_put(lookup, "primary", name != NULL ? json_string(name) : json_null());
}

static json_t *read_lookup(struct henge_admin *admin, const struct henge_view *view,
                           const json_t *request) {
    const char *key = json_text(request, "key", NULL);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    uint64_t hash = 0;
    int64_t count = json_number(request, "count", 1);
    if (json_flag(request, "all_replicas")) {
        if (lacks_roster(admin, view)) {
            return admin->roster.refuse(admin, CONTROL_NO_CLIENT, request);
        }
        count = replicas_of(admin, view, (uint32_t)count);
    }
    if (key != NULL) {
        hash = henge_ring_hash(key, strlen(key));
    } else if (!hash_parse(json_text(request, "hash", ""), &hash)) {
        return control_error("invalid", "the key to look up is missing or is not a string");
    }
    if (count < 1 || count > HENGE_ROUTE_OWNERS_MAX) {
        return control_error("invalid", "the number of owners, %lld, is out of range: 1 to %d",
                             (long long)count, HENGE_ROUTE_OWNERS_MAX);
    }
    struct henge_route route = {.hash = hash};
    enum henge_status status = henge_view_route(view, hash, (size_t)count, &route);
    if (status != HENGE_OK && status != HENGE_EMPTY) { /* EMPTY: the ring has no member */
        return failed("lookup", status);
    }
    route.owners_count = status == HENGE_OK ? route.owners_count : 0;
    if (key != NULL && (henge_ring_has_own_hash(ring) || uses_own_hash(view, &route))) {
        return control_error(
            henge_status_text(HENGE_UNSUPPORTED),
            "the application hashes keys with its own function, so henge cannot "
            "find their owners; ask the application (in kv: PRIMARY key), or pass the hash to 'henge lookup --hash'");
    }
    json_t *document = json_lookup(view, key != NULL ? key : "", hash, &route);
    if (key == NULL) {
        (void)json_object_del(document, "key");
    }
    primary_put(document, view, hash);
    if (json_flag(request, "explain")) {
        json_t *explain = json_explain(view, &route);
        if (henge_ring_partitions(ring) != 0 && henge_view_epoch(view) == 0) {
            json_put(explain, "walk", json_array()); /* the table lists the owners */
            json_put_bool(explain, "is_cut", false);
        }
        json_put(document, "explain", explain);
        ring_report_key(document, view, &admin->options->config, hash, (size_t)count);
    }
    return document;
}

/* Returns the name of a dead member that has lost its place in the ring, or NULL. */
static const char *absent_owner(const struct henge_admin *admin, const struct henge_view *view) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    for (size_t i = 0; i < admin->former.count; i++) {
        const struct former_member *member = &admin->former.members[i];
        if (strcmp(member->status, "DEAD") == 0 && !member->is_unlisted && !member->owns_nothing &&
            henge_ring_slot_of(ring, member->name) == HENGE_NO_SLOT) {
            return member->name;
        }
    }
    return NULL;
}

static json_t *read_ring(struct henge_admin *admin, const struct henge_view *view,
                         const json_t *request) {
    enum henge_status status = HENGE_OK;
    const char *member = json_text(request, "placement_of", NULL);
    /* A client that only routes by the saved ring does not need the loads. */
    if (lacks_roster(admin, view) && !json_flag(request, "saved")) {
        return admin->roster.refuse(admin, CONTROL_NO_CLIENT, request);
    }
    json_t *document = json_ring(view, json_flag(request, "ranges"), &status);
    if (status == HENGE_OK && !lacks_roster(admin, view) &&
        ring_report_load(document, view, replicas_of(admin, view, RING_LOAD_REPLICAS),
                         admin->roster.weights, absent_owner(admin, view)) != HENGE_OK) {
        json_decref(document);
        return failed("ring", HENGE_NO_MEMORY);
    }
    if (status == HENGE_OK && member != NULL) {
        json_put(document, "placement", ring_report_member(view, &admin->options->config, member));
    }
    if (status == HENGE_OK && henge_view_epoch(view) != 0) {
        json_put_u64(document, "epoch", henge_view_epoch(view));
    }
    if (status == HENGE_OK && json_flag(request, "saved")) {
        ring_put_saved(document, "saved", henge_view_ring(view, HENGE_RING_CURRENT));
    }
    if (status == HENGE_FULL) {
        return control_error(henge_status_text(status),
                             "the ring has more than the %d ranges that a reply can list; omit "
                             "--ranges, or use 'henge ring --save'",
                             JSON_RANGES_MAX);
    }
    return status == HENGE_OK ? document : failed("ring", status);
}

static void ring_amend(struct henge_admin *admin, const json_t *request, json_t *reply) {
    admin_hooks.amend_ring(admin, request, reply);
}

static json_t *read_events(struct henge_admin *admin, const struct henge_view *view,
                           const json_t *request) {
    json_t *document = json_object();
    (void)view;
    if (json_flag(request, "follow")) {
        json_put_bool(document, "following", true);
        return document;
    }
    const struct event_history *history = &admin->history;
    const int64_t asked = json_number(request, "count", HISTORY_EVENTS);
    const size_t first =
        asked >= 0 && (uint64_t)asked < history->count ? history->count - (size_t)asked : 0;
    json_t *list = json_array();
    for (size_t i = 0, offset = 0; i < history->count; i++) {
        const struct history_entry entry = event_history_read(history, &offset);
        if (i >= first) {
            (void)json_array_append_new(list, history_entry_json(&entry));
        }
    }
    json_put(document, "events", list);
    return document;
}

static json_t *read_metrics(struct henge_admin *admin, const struct henge_view *view,
                            const json_t *request) {
    (void)request;
    char *text, *all = NULL;
    size_t bytes;
    const enum henge_status status = metrics_text(admin->node, &text);
    if (status != HENGE_OK) {
        return failed("metrics", status);
    }
    FILE *out = open_memstream(&all, &bytes);
    if (out != NULL) {
        fputs(text, out);
        unreachable_metric_print(henge_node_name(admin->node), view, out);
    }
    json_t *document = json_object();
    json_put_text(document, "text", out != NULL && fclose(out) == 0 ? all : text);
    free(all);
    free(text);
    return document;
}

static void metrics_amend(struct henge_admin *admin, const json_t *request, json_t *reply) {
    char *all = NULL;
    size_t bytes;
    FILE *out = open_memstream(&all, &bytes);
    (void)request;
    if (out == NULL) {
        return;
    }
    fputs(json_text(reply, "text", ""), out);
    handlers_print_metrics(&admin->handlers, henge_node_name(admin->node), out);
    admin_hooks.print_metrics(admin, out);
    transfers_metric_print(admin->node, out);
    if (admin->application != NULL) {
        application_print_metrics(admin->application, admin_hooks.standing(admin).problem, out);
    }
    if (fclose(out) == 0 && all != NULL) {
        json_put_text(reply, "text", all);
    }
    free(all);
}

/* Returns NULL if the worker may go on with the eviction. */
static json_t *evict_check(struct henge_admin *admin, const struct henge_view *view,
                           const json_t *request) {
    struct henge_member self, member;
    if (json_flag(request, "if_dead") &&
        henge_members_find(view, json_text(request, "name", ""), &member) == HENGE_OK &&
        member.status < HENGE_DEAD) {
        return control_error(henge_status_text(HENGE_REFUSED),
                             "%s has returned, so it was not evicted", member.name);
    }
    if (henge_members_by_slot(view, henge_view_self(view), &self) != HENGE_OK ||
        self.status != HENGE_LEFT) {
        return NULL;
    }
    return control_error(henge_status_text(HENGE_REFUSED),
                         "%s is not a member of the cluster and cannot evict others; run this on "
                         "a member, or run 'henge join HOST:PORT' first",
                         henge_node_name(admin->node));
}

/* ---- whether members may stop ---- */

static enum henge_status gossip_check(void *context, const struct henge_stop_query *query,
                                      uint64_t *ticket, struct henge_stop_report *report_out,
                                      char reason_out[HENGE_REASON_BYTES]) {
    struct henge_admin *admin = context;
    return gossip_stop_check(&admin->gossip_stop, admin->node, query, ticket, report_out,
                             reason_out);
}

static json_t *ok_to_stop(struct henge_admin *admin, uint64_t client, const json_t *request) {
    const struct stop_checker checker = {gossip_check, admin, .is_managed = false};
    return admin_is_managed(admin) ? admin_hooks.ok_to_stop(admin, client, request)
                                   : stop_request(&checker, request);
}
