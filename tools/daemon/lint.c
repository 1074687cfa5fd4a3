/* lint.c - see lint.h. */
#include "tools/daemon/lint.h"
#include "admin/common/utf8.h"
#include "admin/support/log.h"
#include "tools/daemon/loader.h"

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
        return "looks like an unexpanded variable, which is used literally; substitute it "
               "before the daemon starts";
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
        /* the bindings, and the project's tools and tests */
        "HENGE_LIBRARY=*", "HENGE_ADMIN_LIBRARY=*", "HENGE_BIN=*", "HENGE_RELEASED_BIN=*",
        "HENGE_INSTALLED_BIN=*", "HENGE_USE_SYSTEM=*", "HENGE_SIM=*", "HENGE_RESULTS=*",
        "HENGE_README_WORK=*", "HENGE_PEERS_NAMESPACE=*", "HENGE_DEMO_*", "HENGE_TEST_*",
        "KV_PROGRAM=*", "KV_DIRECTORY=*",
        /* passed to event handlers */
        "HENGE_EVENT=*", "HENGE_SELF=*", "HENGE_MEMBER=*", "HENGE_MEMBER_ADDRESS=*",
        "HENGE_MEMBER_ZONE=*", "HENGE_MEMBER_ROLE=*", "HENGE_REASON=*", "HENGE_RING_FINGERPRINT=*",
        /* set by Kubernetes for a Service whose name starts like the variables */
        "*_SERVICE_HOST=*", "*_SERVICE_PORT*", "*_PORT_[0-9]*", "*_PORT=*://*", NULL};
    return matches_any(entry, patterns);
}

/* `key` is a setting's, or "config". */
static void variable_of(const struct program *program, const char *key,
                        char name_out[FLAG_NAME_BYTES]) {
    if (strcmp(key, "config") == 0) {
        snprintf(name_out, FLAG_NAME_BYTES, "%s", program->config_variable);
    } else if (program_setting_find(program, key) >= 0) {
        program_variable_name(program, key, name_out);
    } else {
        admin_variable_name(key, name_out);
    }
}

/* The loader has rejected an invalid value, unless the program embeds the operator interface. */
static void admin_variable_lint(const char *name, const char *key) {
    struct admin_options unused = {0};
    char reason[HENGE_REASON_BYTES];
    const char *value = getenv(name);
    if (value != NULL && value[0] != '\0' &&
        admin_option_set(&unused, key, value, reason, sizeof(reason)) != HENGE_OK) {
        admin_log(HENGE_LOG_WARN, "environment: %s is invalid: %s", name, reason);
    }
}

static void variable_lint(const struct program *program, const char *name, size_t prefix_bytes) {
    char nearest[FLAG_NAME_BYTES] = "";
    char advice[2 * FLAG_NAME_BYTES];
    const char *key = program_key_suggest(program, name + prefix_bytes, "config");
    if (key != NULL) {
        variable_of(program, key, nearest);
    }
    if (key != NULL && strcmp(name, nearest) == 0) {
        if (program->embeds_admin && admin_option_is_own(key)) {
            admin_variable_lint(name, key);
        }
        return;
    }
    snprintf(advice, sizeof(advice), key != NULL ? "did you mean %s?" : "see '%s --help-all'",
             key != NULL ? nearest : program->name);
    char *shown = utf8_reveal(name);
    admin_log(HENGE_LOG_WARN, "environment: %s is not a setting and is ignored; %s",
              shown != NULL ? shown : "", advice);
    free(shown);
}

static bool has_prefix(const char *name, const char *prefix) {
    return prefix != NULL && strncmp(name, prefix, strlen(prefix)) == 0;
}

void lint_environment(const struct program *program) {
    for (char **entry = environ; entry != NULL && *entry != NULL; entry++) {
        char name[2 * FLAG_NAME_BYTES];
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(*entry, "="), *entry);
        const char *prefix = has_prefix(name, "HENGE_") ? "HENGE_" : program->prefix;
        if (has_prefix(name, prefix) && !is_used_elsewhere(*entry)) {
            variable_lint(program, name, strlen(prefix));
        }
    }
}
