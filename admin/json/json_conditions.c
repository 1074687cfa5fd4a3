/* json_conditions.c - see json_conditions.h. */
#include "admin/json/json_conditions.h"
#include "admin/common/json_tools.h"

#include <stdio.h>
#include <string.h>

static json_t *condition_json(const struct henge_condition_state *condition) {
    json_t *object = json_object();
    json_put_text(object, "name", condition->name);
    json_put_text(object, "severity", henge_severity_text(condition->severity));
    json_put_text(object, "cause", condition->cause);
    json_put_text(object, "remedy", condition->remedy);
    json_put_time(object, "since", condition->since_ms);
    json_put_bool(object, "blocks_readiness", condition->blocks_readiness);
    json_put_bool(object, "blocks_stability", condition->blocks_stability);
    return object;
}

static void put_defined_names(json_t *document, const struct henge_node *node) {
    struct henge_condition_state defined = {.size_bytes = sizeof(defined)};
    json_t *names = json_array();
    for (size_t i = 0; henge_condition_defined_at(node, i, &defined) == HENGE_OK; i++) {
        (void)json_array_append_new(names, json_string(defined.name));
    }
    if (json_array_size(names) > 0) {
        json_put(document, "application_conditions", names);
    } else {
        json_decref(names);
    }
}

enum henge_status json_put_conditions(json_t *document, struct henge_node *node) {
    struct henge_condition_state active[HENGE_CONDITIONS_MAX];
    size_t count, down;
    active[0].size_bytes = sizeof(active[0]);
    enum henge_status status = henge_conditions_get(node, active, HENGE_CONDITIONS_MAX, &count);
    if (status == HENGE_OK) {
        status = henge_down_members_get(node, NULL, 0, &down);
    }
    if (status != HENGE_OK) {
        return status;
    }
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(list, condition_json(&active[i]));
    }
    json_put(document, "conditions", list);
    put_defined_names(document, node);
    json_put_u64(document, "members_down", down);
    return HENGE_OK;
}

/* An application's condition, whose name has a dot, says nothing about the node's view. */
static bool deserves_hint(const struct henge_condition_state *condition) {
    return condition->severity == HENGE_SEVERITY_CRITICAL && strchr(condition->name, '.') == NULL &&
           (condition->blocks_readiness || condition->blocks_stability);
}

void json_put_hint(json_t *document, struct henge_node *node) {
    struct henge_condition_state active[HENGE_CONDITIONS_MAX];
    size_t count;
    active[0].size_bytes = sizeof(active[0]);
    if (henge_conditions_get(node, active, HENGE_CONDITIONS_MAX, &count) != HENGE_OK) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (deserves_hint(&active[i])) {
            char text[2 * HENGE_CONDITION_TEXT_BYTES + 2];
            snprintf(text, sizeof(text), "%s; %s", active[i].cause, active[i].remedy);
            json_put_text(document, "hint", text);
            return;
        }
    }
}
