/* transfers_words.c - see transfers_words.h. */
#include "admin/common/transfers_words.h"
#include "admin/common/json_tools.h"
#include "admin/common/member_words.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { TEXT_BYTES = 320 };

static void movers_append(char text[TEXT_BYTES], int64_t count, const char *movement) {
    const size_t used = strlen(text);
    if (count > 0) {
        snprintf(text + used, TEXT_BYTES - used, "%s%" PRId64 " %s %s", used > 0 ? "; " : "", count,
                 count == 1 ? "member is" : "members are", movement);
    }
}

/* Returns the attention. */
static const char *describe(const json_t *summary, char text_out[TEXT_BYTES]) {
    const int64_t incomplete = json_number(summary, "members_incomplete", 0);
    const int64_t down = json_number(summary, "members_draining_down", 0);
    const bool is_blocked = json_flag(summary, "is_blocked");
    text_out[0] = '\0';
    if (incomplete > 0) {
        snprintf(text_out, TEXT_BYTES,
                 "%" PRId64 " owner%s incomplete; %" PRId64 "%% done; waiting for %s%s", incomplete,
                 incomplete == 1 ? "" : "s", json_number(summary, "progress_percent", 0),
                 json_text(summary, "waiting_for", "?"), is_blocked ? " (blocked)" : "");
    }
    movers_append(text_out, json_number(summary, "members_joining", 0), "still joining");
    movers_append(text_out, json_number(summary, "members_draining", 0), "draining");
    movers_append(text_out, down, "down with an unfinished drain");
    if (text_out[0] == '\0') {
        snprintf(text_out, TEXT_BYTES, "every live owner has its data");
        return ATTENTION_OK;
    }
    if (incomplete > 0 && is_blocked) {
        return ATTENTION_CRITICAL;
    }
    return incomplete > 0 || down > 0 ? ATTENTION_WARNING : ATTENTION_MOVING;
}

json_t *transfers_summary(const json_t *info) {
    static const char prefix[] = "transfers_";
    char text[TEXT_BYTES] = "not initialized";
    const char *key;
    json_t *value;
    if (json_number(info, "transfers_members", 0) == 0) {
        return NULL;
    }
    json_t *summary = json_object();
    json_object_foreach((json_t *)(uintptr_t)info, key, value) {
        if (strncmp(key, prefix, sizeof(prefix) - 1) == 0) {
            json_put(summary, key + sizeof(prefix) - 1, json_incref(value));
        }
    }
    json_put(summary, "members_joining", json_integer(json_number(info, "members_joining", 0)));
    const bool is_initialized =
        json_find_named(json_object_get(info, "conditions"), "data_not_initialized") == NULL;
    json_put_text(summary, "attention",
                  is_initialized ? describe(summary, text) : ATTENTION_CRITICAL);
    json_put_text(summary, "text", text);
    return summary;
}
