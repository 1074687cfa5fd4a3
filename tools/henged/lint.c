/* lint.c - see lint.h. */
#include "tools/henged/lint.h"
#include "admin/common/utf8.h"
#include "admin/support/log.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool matches_any(const char *text, const char *const *patterns) {
    while (*patterns != NULL && fnmatch(*patterns, text, 0) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}

/* ---- values ---- */

/* Returns what looks wrong with a value and how to fix it, or NULL. */
static const char *suspicion_of(const char *value, bool is_from_file) {
    static const char *const comments[] = {"* ;*", "*; *", "*;", ";*", "* //*", NULL};
    static const char *const variables[] = {"*${*}*", "*$(*)*", "*$[A-Z_]*", "*{{*}}*", NULL};
    if (utf8_has_invisible(value)) {
        return "contains an invisible character; retype the value";
    }
    if (matches_any(value, variables)) {
        return "looks like an unexpanded variable, which henged uses literally; substitute it "
               "before henged starts";
    }
    if (matches_any(value, comments)) {
        return "seems to include a comment or terminator, which is part of the value; only '#' "
               "starts a comment";
    }
    /* In a file, a '#' survives only inside quotes, so there it is deliberate. */
    if (!is_from_file && strstr(value, " #") != NULL) {
        return "seems to include a comment, which is part of the value; '#' starts a comment only "
               "in a config file";
    }
    return NULL;
}

static void value_lint(const struct admin_options *options, size_t index, const char *value) {
    char origin[ORIGIN_BYTES];
    const bool is_from_file = (options->origins[index].sources & FROM_FILE) != 0;
    const char *suspicion = suspicion_of(value, is_from_file);
    if (suspicion == NULL) {
        return;
    }
    char *shown = utf8_reveal(value);
    (void)admin_option_origin(options, index, origin);
    admin_log(HENGE_LOG_WARN, "%s: %s: \"%.200s\" %s", origin, admin_option_describe(index)->key,
              shown != NULL ? shown : "", suspicion);
    free(shown);
}

void lint_values(const struct admin_options *options) {
    char value[OPTION_BYTES];
    const struct henge_config_key *row;
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        if (options->origins[i].sources == 0) {
            continue;
        }
        admin_option_get(options, row->key, value); /* "set" or "unset" for a secret */
        for (char *rest = value, *line; (line = strsep(&rest, "\n")) != NULL;) {
            value_lint(options, i, line);
        }
    }
}

/* ---- the environment ---- */

static bool is_used_elsewhere(const char *entry) {
    static const char *const patterns[] = {
        /* henged itself, the bindings, and the project's tools and tests */
        "HENGE_CONFIG=*", "HENGE_LIBRARY=*", "HENGE_ADMIN_LIBRARY=*", "HENGE_BIN=*",
        "HENGE_RELEASED_BIN=*", "HENGE_INSTALLED_BIN=*", "HENGE_USE_SYSTEM=*", "HENGE_SIM=*",
        "HENGE_RESULTS=*", "HENGE_README_WORK=*", "HENGE_PEERS_NAMESPACE=*", "HENGE_DEMO_*",
        "HENGE_TEST_*",
        /* passed to event handlers */
        "HENGE_EVENT=*", "HENGE_SELF=*", "HENGE_MEMBER=*", "HENGE_MEMBER_ADDRESS=*",
        "HENGE_MEMBER_ZONE=*", "HENGE_MEMBER_ROLE=*", "HENGE_REASON=*", "HENGE_RING_FINGERPRINT=*",
        /* set by Kubernetes for a Service whose name starts with "henge" */
        "HENGE*_SERVICE_HOST=*", "HENGE*_SERVICE_PORT*", "HENGE*_PORT_[0-9]*", "HENGE*_PORT=*://*",
        NULL};
    return matches_any(entry, patterns);
}

static bool is_setting(const char *name) {
    char known[FLAG_NAME_BYTES];
    const struct henge_config_key *row;
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        admin_variable_name(row->key, known);
        if (strcmp(name, known) == 0) {
            return true;
        }
    }
    return false;
}

static void variable_warn(const char *name) {
    static const char *const others[] = {"config", NULL};
    char nearest[FLAG_NAME_BYTES] = "";
    const char *key = admin_own_key_find(name);
    key = key != NULL ? key : henge_config_suggest(name, others);
    if (key != NULL) {
        admin_variable_name(key, nearest);
    }
    char *shown = utf8_reveal(name);
    admin_log(HENGE_LOG_WARN, "environment: %s is not a setting and is ignored; %s%s%s",
              shown != NULL ? shown : "", key != NULL ? "did you mean " : "see 'henged --help-all'",
              nearest, key != NULL ? "?" : "");
    free(shown);
}

void lint_environment(void) {
    for (char **entry = environ; entry != NULL && *entry != NULL; entry++) {
        char name[2 * FLAG_NAME_BYTES];
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(*entry, "="), *entry);
        if (strncmp(name, "HENGE_", strlen("HENGE_")) == 0 && !is_used_elsewhere(*entry) &&
            !is_setting(name)) {
            variable_warn(name);
        }
    }
}
