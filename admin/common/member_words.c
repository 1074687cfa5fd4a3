/* member_words.c - see member_words.h. */
#include "admin/common/member_words.h"
#include "admin/common/json_tools.h"

#include <string.h>

enum { PROBLEMS_MAX = 3 };

static bool has_text(const json_t *member, const char *key, const char *text) {
    return strcmp(json_text(member, key, ""), text) == 0;
}

static bool is_not_serving(const json_t *member) {
    return json_is_false(json_object_get(member, "is_serving"));
}

/* Returns their number. */
static size_t problems_of(const json_t *member, const char *problems_out[PROBLEMS_MAX]) {
    const char *reported = json_text(member, "health_state", "healthy");
    size_t count = 0;
    if (json_flag(member, "is_unreachable")) {
        problems_out[count++] = "unreachable";
    }
    if (is_not_serving(member)) {
        problems_out[count++] = "not serving";
    }
    if (strcmp(reported, "healthy") != 0) {
        problems_out[count++] = reported;
    } else if (json_flag(member, "is_found_slow")) {
        problems_out[count++] = "found slow";
    }
    return count;
}

const char *member_health_text(const json_t *member) {
    const char *problems[PROBLEMS_MAX];
    return problems_of(member, problems) > 0 ? problems[0] : "healthy";
}

static const char *live_attention(const json_t *member, size_t problems_count) {
    if (is_not_serving(member) || has_text(member, "health_state", "failing")) {
        return ATTENTION_CRITICAL;
    }
    if (problems_count > 0 || has_text(member, "status", "SUSPECT") ||
        json_number(member, "data_percent", 100) < 100) {
        return ATTENTION_WARNING;
    }
    return has_text(member, "ring_state", "active") ? ATTENTION_OK : ATTENTION_MOVING;
}

void member_put_words(json_t *member) {
    const bool is_live =
        has_text(member, "status", "ALIVE") || has_text(member, "status", "SUSPECT");
    const char *problems[PROBLEMS_MAX];
    const size_t count = is_live ? problems_of(member, problems) : 0;
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        json_append_text(list, problems[i]);
    }
    json_put(member, "problems", list);
    json_put_text(member, "attention",
                  is_live                              ? live_attention(member, count)
                  : has_text(member, "status", "DEAD") ? ATTENTION_CRITICAL
                                                       : ATTENTION_NONE);
}

bool metadata_key_is_internal(const char *key) {
    return strncmp(key, "henge.", strlen("henge.")) == 0;
}
