/* readiness.c - see readiness.h. */
#include "tools/http/readiness.h"
#include "admin/common/health.h"
#include "admin/common/json_tools.h"

#include <henge/conditions.h>
#include <string.h>

/* For `include`. Unlike the condition members_not_serving, it concerns only this node. */
static const char NOT_SERVING[] = "not_serving";

/* Finds the next item of a comma-separated list and advances *list past it. Returns its length; 0
 * at the end. */
static size_t next_item(const char **list, const char **item_out) {
    *item_out = *list + strspn(*list, ",");
    const size_t length = strcspn(*item_out, ",");
    *list = *item_out + length;
    return length;
}

static bool is_item(const char *item, size_t length, const char *name) {
    return strlen(name) == length && memcmp(item, name, length) == 0;
}

static bool is_listed(const char *list, const char *name) {
    const char *item;
    for (size_t length; list != NULL && (length = next_item(&list, &item)) > 0;) {
        if (is_item(item, length, name)) {
            return true;
        }
    }
    return false;
}

static bool is_condition(const json_t *info, const char *item, size_t length) {
    size_t index;
    const json_t *name;
    json_array_foreach(json_object_get(info, "application_conditions"), index, name) {
        if (json_is_string(name) && is_item(item, length, json_string_value(name))) {
            return true;
        }
    }
    struct henge_condition_state known = {.size_bytes = sizeof(known)};
    for (size_t i = 0; henge_condition_catalog_at(i, &known) == HENGE_OK; i++) {
        if (is_item(item, length, known.name)) {
            return true;
        }
    }
    return is_item(item, length, HEALTH_APPLICATION_NOT_READY) ||
           is_item(item, length, NOT_SERVING);
}

/* A misspelled name would silently weaken the probe. */
static bool has_only_conditions(const json_t *info, const char *list) {
    const char *item;
    for (size_t length; list != NULL && (length = next_item(&list, &item)) > 0;) {
        if (!is_condition(info, item, length)) {
            return false;
        }
    }
    return true;
}

/* Excluding not_joined is how a deployment says that its members start in order. A member must then
 * not wait for others at all, because those start only once it is ready. */
static bool is_excluded(const json_t *condition, const char *exclude) {
    return is_listed(exclude, json_text(condition, "name", "")) ||
           (is_listed(exclude, "not_joined") && json_flag(condition, HEALTH_ONLY_AWAITS_OWNERS));
}

static void condition_print(const json_t *condition, FILE *out) {
    const char *remedy = json_text(condition, "remedy", "");
    fprintf(out, "%s: %s%s%s\n", json_text(condition, "name", "?"),
            json_text(condition, "cause", "?"), remedy[0] != '\0' ? "; " : "", remedy);
}

enum readiness readiness_of(const json_t *info, const char *include, const char *exclude,
                            FILE *out) {
    if (!has_only_conditions(info, include) || !has_only_conditions(info, exclude)) {
        fputs("unknown condition: include and exclude take comma-separated condition names, such "
              "as no_majority or not_joined\n",
              out);
        return READINESS_BAD_QUERY;
    }
    json_t *conditions = health_conditions(info);
    bool is_ready = true;
    size_t index;
    const json_t *condition;
    json_array_foreach(conditions, index, condition) {
        const char *name = json_text(condition, "name", "");
        if ((json_flag(condition, "blocks_readiness") || is_listed(include, name)) &&
            !is_excluded(condition, exclude)) {
            is_ready = false;
            condition_print(condition, out);
        }
    }
    if (strcmp(json_text(info, "ring_state", ""), "draining") == 0) {
        is_ready = false;
        fputs("this node is draining: it is handing off its keys and will leave\n", out);
    }
    if (is_listed(include, NOT_SERVING) && !is_listed(exclude, NOT_SERVING) &&
        json_is_false(json_object_get(info, "is_serving"))) {
        is_ready = false;
        fprintf(out, "%s: this node reports that it is not serving, so routes skip it\n",
                NOT_SERVING);
    }
    if (is_ready) {
        fputs("ready\n", out);
        json_array_foreach(conditions, index, condition) {
            if (health_condition_level(condition) == HEALTH_CRITICAL) {
                condition_print(condition, out);
            }
        }
    }
    json_decref(conditions);
    return is_ready ? READINESS_READY : READINESS_UNREADY;
}
