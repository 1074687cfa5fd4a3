/* node_changes.c - see node_changes.h. */
#include "admin/requests/node_changes.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"

#include <henge/transfers.h>
#include <stdio.h>
#include <string.h>

enum {
    CALL_MS = 5000, /* unless the request says otherwise */
    CALL_MAX_MS = 60000,
    JOIN_ROUND_MS = 3000, /* as long as a round of the library, which resolves the seeds in each */
    WEIGHT_MAX = 100
};

json_t *change_done(const struct henge_node *node) {
    json_t *reply = json_object();
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    json_put_bool(reply, "ok", true);
    json_put_text(reply, "name", henge_node_name(node));
    if (henge_stats_get(node, &stats) == HENGE_OK) {
        json_put_u64(reply, "generation", stats.generation);
        json_put_u64(reply, "version", stats.version);
        json_put_u64(reply, "members_alive", stats.members_alive);
        if (stats.topology_epoch != 0) {
            json_put_u64(reply, "epoch", stats.topology_epoch);
        }
    }
    return reply;
}

static json_t *failed(const char *verb, enum henge_status status) {
    const char *text = henge_status_text(status);
    switch (status) {
    case HENGE_CONFLICT:
        return control_error(text,
                             "%s: this node is inactive because another live process has its "
                             "name; restart it with a different --name",
                             verb);
    case HENGE_BUSY:
        return control_error(text, "%s: another call is in progress on this node; try again", verb);
    default:
        return control_error(text, "%s: %s", verb, text);
    }
}

static unsigned timeout_of(const json_t *request) {
    int64_t timeout_ms = json_number(request, "timeout_ms", CALL_MS);
    return timeout_ms < 1 ? 1 : timeout_ms > CALL_MAX_MS ? CALL_MAX_MS : (unsigned)timeout_ms;
}

/* ---- join and leave ---- */

/* Joins in short rounds, so that a daemon that is stopping need not wait for the whole timeout. */
static enum henge_status join_rounds(struct worker_context *context, const char *const *seeds,
                                     size_t count, unsigned timeout_ms) {
    const uint64_t until_ms = clock_ms() + timeout_ms;
    uint64_t left_ms = timeout_ms;
    enum henge_status status;
    do {
        unsigned round_ms = left_ms < JOIN_ROUND_MS ? (unsigned)left_ms : JOIN_ROUND_MS;
        status = henge_node_join(context->node, seeds, count, round_ms);
        uint64_t now_ms = clock_ms();
        left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
    } while (status == HENGE_TIMEOUT && left_ms > 0 && !atomic_load(&context->is_stopping));
    return status;
}

/* Seeds that were not asked: this node itself, and names that have no address. */
static void unasked_seeds_append(const struct henge_node *node, const char *const *seeds,
                                 size_t count, json_t *details) {
    const struct henge_address own = henge_node_address(node);
    for (size_t i = 0; i < count; i++) {
        char text[320];
        struct henge_address seed;
        if (henge_address_parse(seeds[i], &seed) != HENGE_OK) {
            snprintf(text, sizeof(text), "%.255s cannot be resolved; check the host name",
                     seeds[i]);
            json_append_text(details, text);
        } else if (memcmp(&seed, &own, sizeof(own)) == 0) {
            snprintf(text, sizeof(text), "%.255s is this node itself; specify another member",
                     seeds[i]);
            json_append_text(details, text);
        }
    }
}

/* The error with "details": a text for each seed. */
static json_t *join_failed(struct henge_node *node, enum henge_status status,
                           const char *const *seeds, size_t count) {
    char report[4096] = "";
    json_t *details = json_array();
    json_t *error = control_error(
        henge_status_text(status),
        status == HENGE_REFUSED ? "all seeds rejected this node; the reasons are also in its log"
                                : "no seed has accepted this node yet; it will keep retrying. "
                                  "See its log for details");
    (void)!henge_node_join_report(node, report, sizeof(report)); /* stays empty on failure */
    for (char *rest = report, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] != '\0') {
            json_append_text(details, line);
        }
    }
    if (json_array_size(details) == 0) {
        unasked_seeds_append(node, seeds, count, details);
    }
    json_put(error, "details", details);
    return error;
}

json_t *change_join(struct worker_context *context, const json_t *request) {
    json_t *addresses = json_object_get(request, "addresses");
    const char *seeds[HENGE_SEEDS_MAX];
    size_t count = json_array_size(addresses);
    if (count == 0 || count > HENGE_SEEDS_MAX) {
        return control_error("invalid", "addresses must be a list of 1 to %d \"host:port\" strings",
                             HENGE_SEEDS_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        seeds[i] = json_string_value(json_array_get(addresses, i));
        if (seeds[i] == NULL) {
            return control_error("invalid", "address %zu is not a \"HOST:PORT\" string", i + 1);
        }
    }
    enum henge_status status = join_rounds(context, seeds, count, timeout_of(request));
    switch (status) {
    case HENGE_OK:
        background_join_end(&context->join);
        context->has_left = false;
        return change_done(context->node);
    case HENGE_TIMEOUT: /* goes on in the background */
        background_join_begin(&context->join, json_deep_copy(addresses));
        context->has_left = false;
        return join_failed(context->node, status, seeds, count);
    case HENGE_REFUSED:
        return join_failed(context->node, status, seeds, count);
    case HENGE_INVALID:
        return control_error(henge_status_text(status),
                             "join: each address must be HOST:PORT, with a port from 1 to 65535 "
                             "([ADDRESS]:PORT for IPv6)");
    default:
        return failed("join", status);
    }
}

json_t *change_leave(struct worker_context *context, const json_t *request) {
    enum henge_status status = henge_node_leave(context->node, timeout_of(request));
    background_join_end(&context->join);
    context->has_left = true;
    if (status == HENGE_TIMEOUT) {
        return control_error(henge_status_text(status),
                             "the node has left, but no member acknowledged it");
    }
    return status == HENGE_OK ? change_done(context->node) : failed("leave", status);
}

json_t *change_evict(struct worker_context *context, const json_t *request) {
    const char *name = json_text(request, "name", "");
    if (name[0] == '\0') {
        return control_error("invalid", "the name of the member to evict is missing");
    }
    if (strcmp(name, henge_node_name(context->node)) == 0) {
        return control_error("invalid", "%s is this node itself: use 'henge leave'", name);
    }
    enum henge_status status = henge_node_evict(context->node, name);
    if (status == HENGE_NOT_FOUND || status == HENGE_INVALID) { /* INVALID: the name is too long */
        return control_error(henge_status_text(HENGE_NOT_FOUND),
                             "no member is named \"%.64s\", or it has already left; see 'henge "
                             "members'",
                             name);
    }
    return status == HENGE_OK ? change_done(context->node) : failed("evict", status);
}

/* ---- the node's own record ---- */

/* The reply after a change of this node's record. Outside the cluster the node keeps the change,
 * but no member learns of it. */
static json_t *record_changed(const struct worker_context *context) {
    json_t *reply = change_done(context->node);
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    const bool is_evicted =
        henge_stats_get(context->node, &stats) == HENGE_OK && stats.is_evicted != 0;
    if (is_evicted || context->has_left) {
        char text[256];
        snprintf(text, sizeof(text),
                 "%s %s the cluster; other members will not see this change until you run 'henge "
                 "join HOST:PORT'",
                 henge_node_name(context->node), is_evicted ? "was evicted from" : "has left");
        json_put_text(reply, "hint", text);
    }
    return reply;
}

static json_t *pair_failed(struct henge_node *node, const char *key, const char *value,
                           enum henge_status status, size_t done_before) {
    char reason[256];
    const bool is_explained =
        henge_node_check_metadata(node, key, value, reason, sizeof(reason)) == status &&
        reason[0] != '\0';
    return control_error(henge_status_text(status), "set-meta %.64s: %s%s", key,
                         is_explained ? reason : henge_status_text(status),
                         done_before == 0 ? "" : "; the preceding pairs were set");
}

json_t *change_set_meta(struct worker_context *context, const json_t *request) {
    json_t *pairs = json_object_get(request, "pairs");
    const char *key;
    json_t *value;
    size_t done_before = 0;
    if (json_object_size(pairs) == 0) {
        return control_error("invalid", "pairs must be an object of key: value");
    }
    json_object_foreach(pairs, key, value) {
        if (!json_is_string(value) && !json_is_null(value)) {
            return control_error("invalid", "the value of %s must be a string or null", key);
        }
    }
    json_object_foreach(pairs, key, value) {
        enum henge_status status =
            henge_node_set_metadata(context->node, key, json_string_value(value));
        if (status != HENGE_OK && (status != HENGE_NOT_FOUND || !json_is_null(value))) {
            return pair_failed(context->node, key, json_string_value(value), status, done_before);
        }
        done_before++;
    }
    return record_changed(context);
}

/* Saves the setting, so that it survives a restart of the daemon. */
static json_t *ring_setting_changed(const struct worker_context *context) {
    json_t *reply = record_changed(context);
    if (henge_node_keep_ring_settings(context->node) != HENGE_OK) {
        json_put_text(
            reply, "warning",
            "this change may not survive a restart because data_dir is not writable; see the "
            "daemon's log");
    }
    return reply;
}

json_t *change_set_weight(struct worker_context *context, const json_t *request) {
    int64_t weight = json_number(request, "weight", -1);
    if (!json_is_integer(json_object_get(request, "weight"))) {
        return control_error("invalid", "the weight is missing: expected a number from 0 to %d",
                             WEIGHT_MAX);
    }
    if (weight < 0 || weight > WEIGHT_MAX) {
        return control_error("invalid", "weight %lld is out of range: 0 to %d", (long long)weight,
                             WEIGHT_MAX);
    }
    enum henge_status status = henge_node_set_weight(context->node, (unsigned)weight);
    return status == HENGE_OK ? ring_setting_changed(context) : failed("set-weight", status);
}

json_t *change_set_health(struct worker_context *context, const json_t *request) {
    const char *text = json_text(request, "health", "");
    for (int health = HENGE_HEALTHY; health <= HENGE_FAILING; health++) {
        if (strcmp(text, henge_health_text((enum henge_health)health)) == 0) {
            enum henge_status status =
                henge_node_set_health(context->node, (enum henge_health)health);
            return status == HENGE_OK ? record_changed(context) : failed("set-health", status);
        }
    }
    return control_error("invalid", "the health must be healthy, slow or failing");
}

json_t *change_set_serving(struct worker_context *context, const json_t *request) {
    if (!json_is_boolean(json_object_get(request, "is_serving"))) {
        return control_error("invalid", "is_serving must be true or false");
    }
    enum henge_status status =
        henge_node_set_serving(context->node, json_flag(request, "is_serving"));
    return status == HENGE_OK ? record_changed(context) : failed("set-serving", status);
}

json_t *change_report_check(struct worker_context *context, const json_t *request) {
    const int64_t ttl_ms = json_number(request, "ttl_ms", -1);
    if (!json_is_boolean(json_object_get(request, "has_passed"))) {
        return control_error("invalid", "has_passed must be true or false");
    }
    if (ttl_ms < 0 || ttl_ms > UINT32_MAX) {
        return control_error("invalid", "ttl_ms must be a number from 0 to 4294967295");
    }
    enum henge_status status =
        henge_node_report_check(context->node, json_flag(request, "has_passed"), (unsigned)ttl_ms);
    return status == HENGE_OK ? record_changed(context) : failed("report-check", status);
}

json_t *change_drain(struct worker_context *context, const json_t *request) {
    const enum henge_status status =
        json_flag(request, "force") ? henge_node_force_drain(context->node)
                                    : henge_node_set_ring_state(context->node, HENGE_RING_DRAINING);
    if (status != HENGE_OK) {
        return failed("drain", status);
    }
    json_t *reply = ring_setting_changed(context);
    json_put_bool(reply, "must_be_stopped", context->parts.application == NULL);
    return reply;
}

json_t *change_activate(struct worker_context *context, const json_t *request) {
    (void)request;
    enum henge_status status = henge_node_set_ring_state(context->node, HENGE_RING_ACTIVE);
    return status == HENGE_OK ? ring_setting_changed(context) : failed("activate", status);
}
