/* config.c - `henge config` and `henge reload`: the settings of the daemon, and how they change
 * without a restart. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/cli/verbs.h"

#include <string.h>

enum { VALUE_SHOWN = 60 };

/* Pairs of `meta` are lines. */
static void value_cell(struct table *table, const char *value) {
    char text[VALUE_SHOWN + 4];
    const bool is_cut = strlen(value) > VALUE_SHOWN;
    snprintf(text, sizeof(text), "%.*s%s", VALUE_SHOWN, value, is_cut ? "..." : "");
    for (char *at = text; *at != '\0'; at++) {
        *at = *at == '\n' ? ' ' : *at;
    }
    table_cell(table, "%s", text[0] != '\0' ? text : "-");
}

static void rows_add(struct table *table, const json_t *settings, bool are_defaults) {
    size_t index;
    json_t *setting;
    json_array_foreach((json_t *)(uintptr_t)settings, index, setting) {
        const char *source = json_text(setting, "source", "?");
        const char *from = json_text(setting, "from", "");
        if ((strcmp(source, "default") == 0) == are_defaults) {
            table_cell(table, "%s", json_text(setting, "key", "?"));
            value_cell(table, json_text(setting, "value", ""));
            table_cell(table, "%s", json_text(setting, "changes_by", "?"));
            table_cell(table, "%s", from[0] != '\0' ? from : source);
        }
    }
}

void show_config(const json_t *document, FILE *out) {
    static const char *const headings[] = {"SETTING", "VALUE", "CHANGES BY", "FROM", NULL};
    struct table *table = table_create(headings);
    const json_t *settings = json_object_get(document, "settings");
    rows_add(table, settings, false);
    rows_add(table, settings, true);
    (void)table_finish(table, out);
}

void show_reload(const json_t *document, FILE *out) {
    const json_t *changed = json_object_get(document, "changed");
    const json_t *needs_restart = json_object_get(document, "needs_restart");
    size_t index;
    json_t *entry;
    json_array_foreach((json_t *)(uintptr_t)changed, index, entry) {
        const char *before = json_text(entry, "before", "");
        const char *after = json_text(entry, "after", "");
        fprintf(out, "%s: %s -> %s\n", json_text(entry, "key", "?"),
                before[0] != '\0' ? before : "(empty)", after[0] != '\0' ? after : "(empty)");
    }
    json_array_foreach((json_t *)(uintptr_t)needs_restart, index, entry) {
        fprintf(out, "%s\n", json_string_value(entry));
    }
    if (json_array_size(changed) == 0 && json_array_size(needs_restart) == 0) {
        fputs("nothing has changed\n", out);
    }
}

int verb_config(int argc, char **argv) {
    static const struct argp argp = {
        .doc = "Shows the effective settings and the source of each: a line in the config file, "
               "an environment variable, a flag, a command such as set-weight, the preset or the "
               "default. Explicitly configured settings are listed first, and secrets are "
               "hidden.",
        .children = common_options_child};
    command_parse(&argp, argc, argv, NULL);
    return command_ask_and_show(command_request("config"), COMMAND_ASK_MS, show_config);
}

int verb_reload(int argc, char **argv) {
    static const struct argp argp = {
        .doc = "Reloads the daemon's settings, and reports which ones changed and which require "
               "a restart. If any setting is invalid, none is applied. SIGHUP has the same "
               "effect, but reports the result only in the daemon's log.",
        .children = common_options_child};
    command_parse(&argp, argc, argv, NULL);
    return command_ask_and_show(command_request("reload"), COMMAND_ASK_MS, show_reload);
}
