/* reload.c - see reload.h. */
#include "admin/requests/reload.h"
#include "admin/support/log.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"

#include <stdlib.h>
#include <string.h>

const struct henge_config *reload_init(struct reload *reload, const struct admin_options *options) {
    pthread_mutex_init(&reload->lock, NULL);
    reload->in_force = *options;
    return &reload->in_force.config;
}

void reload_take(struct reload *reload, struct admin_options *options) {
    pthread_mutex_lock(&reload->lock);
    if (reload->is_new) {
        *options = reload->in_force;
        reload->is_new = false;
    }
    pthread_mutex_unlock(&reload->lock);
}

/* The lines as a list, and each in the log. */
static json_t *lines_log(enum henge_log_level level, char *lines) {
    json_t *list = json_array();
    for (char *rest = lines, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] != '\0') {
            admin_log(level, "settings: %s", line);
            json_append_text(list, line);
        }
    }
    return list;
}

json_t *reload_refusal(char *reasons) {
    json_t *error = control_error("invalid", "the settings are invalid; nothing has changed");
    json_put(error, "details", lines_log(HENGE_LOG_ERROR, reasons));
    admin_log(HENGE_LOG_ERROR, "settings: nothing has changed");
    return error;
}

static const char *shown(const char *value) {
    return value[0] != '\0' ? value : "(empty)";
}

/* Adds the setting to one of the lists if its value differs. What the library does not change it
 * has reported itself. */
static void compare(const struct admin_options *in_force, const struct admin_options *fresh,
                    const char *key, json_t *changed, json_t *needs_restart) {
    char before[OPTION_BYTES];
    char after[OPTION_BYTES];
    char line[256];
    admin_option_get(in_force, key, before);
    admin_option_get(fresh, key, after);
    if (strcmp(before, after) == 0) {
        return;
    }
    if (admin_option_can_change(key)) {
        json_t *change = json_object();
        json_put_text(change, "key", key);
        json_put_text(change, "before", before);
        json_put_text(change, "after", after);
        (void)json_array_append_new(changed, change);
        admin_log(HENGE_LOG_INFO, "settings: %s: %s -> %s", key, shown(before), shown(after));
    } else if (strcmp(key, "control") == 0 || strcmp(key, "http") == 0) {
        snprintf(line, sizeof(line), "%s: %.100s -> %.100s needs a restart", key, shown(before),
                 shown(after));
        admin_log(HENGE_LOG_WARN, "settings: %s", line);
        json_append_text(needs_restart, line);
    }
}

/* The node has not joined yet: perhaps for lack of the right seeds. */
static void join_again(struct worker_context *context) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    if (!context->has_left && henge_stats_get(context->node, &stats) == HENGE_OK &&
        stats.is_joined == 0 && context->join.config->seeds_count > 0) {
        background_join_begin(&context->join, NULL);
    }
    const enum henge_status status = henge_node_maintain(context->node);
    (void)status; /* the next one makes the seeds known */
}

static bool is_changed(const json_t *changed, const char *key) {
    size_t index;
    json_t *change;
    json_array_foreach((json_t *)(uintptr_t)changed, index, change) {
        if (strcmp(json_text(change, "key", ""), key) == 0) {
            return true;
        }
    }
    return false;
}

static json_t *apply(struct worker_context *context, const struct admin_options *fresh) {
    struct reload *reload = context->parts.reload;
    const struct henge_config_key *row;
    char reasons[8192] = "";
    const enum henge_status status =
        henge_node_reconfigure(context->node, &fresh->config, reasons, sizeof(reasons));
    if (status == HENGE_INVALID) {
        return reload_refusal(reasons);
    }
    if (status != HENGE_OK) {
        return control_error(henge_status_text(status), "reload: %s", henge_status_text(status));
    }
    json_t *reply = json_object();
    json_t *changed = json_array();
    json_t *needs_restart = lines_log(HENGE_LOG_WARN, reasons);
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        compare(&reload->in_force, fresh, row->key, changed, needs_restart);
    }
    if (json_array_size(changed) == 0 && json_array_size(needs_restart) == 0) {
        admin_log(HENGE_LOG_INFO, "settings: nothing has changed");
    }
    pthread_mutex_lock(&reload->lock);
    admin_options_adopt(&reload->in_force, fresh);
    reload->is_new = true;
    pthread_mutex_unlock(&reload->lock);
    if (!fresh->is_embedded) {
        admin_log_change(fresh->log_level, fresh->log_as_json);
    }
    if (is_changed(changed, "join")) {
        join_again(context);
    }
    json_put_bool(reply, "ok", true);
    json_put_text(reply, "name", henge_node_name(context->node));
    json_put(reply, "changed", changed);
    json_put(reply, "needs_restart", needs_restart);
    return reply;
}

json_t *change_reload(struct worker_context *context, const json_t *request) {
    const struct reload *reload = context->parts.reload;
    struct admin_options *fresh = calloc(1, sizeof(*fresh));
    (void)request;
    if (fresh == NULL) {
        return control_error(henge_status_text(HENGE_NO_MEMORY), "reload: out of memory");
    }
    json_t *reply = reload->source(reload->context, &reload->in_force, fresh);
    if (reply == NULL) {
        reply = apply(context, fresh);
    }
    explicit_bzero(fresh, sizeof(*fresh)); /* it has a copy of the key */
    free(fresh);
    return reply;
}
