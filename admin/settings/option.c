/* option.c - see option.h. */
#include "admin/settings/option.h"
#include "admin/support/log.h"

#include <string.h>
#include <strings.h>

/* ---- henged's own settings ---- */

enum { OWN_SETTINGS = 12 };

static const char *const remote_words[REMOTE_ACCESS_COUNT] = {"read", "change", "none"};

/* These add to the rows of henge_config_describe. own_set parses their values. */
const struct henge_config_key admin_own_settings[OWN_SETTINGS + 1] = {
    {"control", "path; default $XDG_RUNTIME_DIR/henge-NAME.sock, or /tmp/henge-UID/NAME.sock",
     "Unix socket through which the henge command reaches this daemon."},
    {"log_level", "error | warn | info | debug; default info; reload",
     "Minimum severity to log. debug adds routine events, such as ring changes and successful "
     "event handlers, but does not trace the protocol."},
    {"log_format", "text | json; default text; reload",
     "Log line format. Use json for log collectors."},
    {"http", "port | address:port; default none",
     "Address of the read-only status page, /metrics and health endpoints. A bare port listens on 127.0.0.1."},
    {"http_keys", "yes | no; default no; reload",
     "Show the names of all members' hot keys on the status page. They are user data, and the page has no authentication."},
    {"http_ring", "yes | no; default no; reload",
     "Let clients download the ring from /api/ring/saved, so that they can compute the owners of keys. HTTP has no authentication, so anyone who reaches it could then find keys that overload one member."},
    {"remote", "none | read | change; default read; reload",
     "Access granted to 'henge --on' from other members. With change, anyone with the cluster key can drain this node or make it leave."},
    {"on_join", "absolute path and arguments; default none; reload",
     "Command to run, without a shell, when a member joins."},
    {"on_leave", "absolute path and arguments; default none; reload",
     "Command to run when a member leaves or is evicted."},
    {"on_failure", "absolute path and arguments; default none; reload",
     "Command to run when a member is declared dead."},
    {"on_ring_change", "absolute path and arguments; default none; reload",
     "Command to run when the ring changes."},
    {"handler_timeout_ms", "1..86400000; default 30000; reload",
     "Time after which an event handler is terminated. Raise it for slow commands; later events wait meanwhile."},
    {NULL, NULL, NULL}};

const char *admin_own_key_find(const char *typed) {
    const char *keys[OWN_SETTINGS + 1];
    for (size_t i = 0; i <= OWN_SETTINGS; i++) {
        keys[i] = admin_own_settings[i].key;
    }
    const char *nearest = henge_config_suggest(typed, keys);
    for (size_t i = 0; i < OWN_SETTINGS; i++) {
        if (nearest == keys[i]) {
            return nearest;
        }
    }
    return NULL;
}

bool admin_option_is_own(const char *key) {
    const char *own = admin_own_key_find(key);
    return own != NULL && strcmp(own, key) == 0;
}

/* Without the blanks and quotes around it, as the library reads its own settings. */
static void value_tidy(const char *typed, char *out, size_t bytes) {
    static const char blanks[] = " \t\r\n";
    snprintf(out, bytes, "%s", typed + strspn(typed, blanks));
    size_t length = strlen(out);
    while (length > 0 && strchr(blanks, out[length - 1]) != NULL) {
        out[--length] = '\0';
    }
    if (length > 1 && (out[0] == '"' || out[0] == '\'') && out[length - 1] == out[0]) {
        out[length - 1] = '\0';
        memmove(out, out + 1, length - 1);
    }
}

static bool switch_parse(const char *value, bool *is_on_out) {
    static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (strcasecmp(value, words[i]) == 0) {
            *is_on_out = i % 2 == 1;
            return true;
        }
    }
    return false;
}

/* Sets one of henged's own settings. On HENGE_INVALID `reason` says what is wanted. */
static enum henge_status own_set(struct admin_options *options, const char *key, const char *typed,
                                 char *reason, size_t reason_bytes) {
    char value[2 * HANDLER_COMMAND_BYTES]; /* a path that is too long stays so */
    value_tidy(typed, value, sizeof(value));
    if (handler_option_exists(key)) {
        return handler_option_set(&options->handlers, key, value, reason, reason_bytes)
                   ? HENGE_OK
                   : HENGE_INVALID;
    }
    if (strcmp(key, "control") == 0) {
        if (value[0] != '\0' && strlen(value) < sizeof(options->control)) {
            memcpy(options->control, value, strlen(value) + 1);
            return HENGE_OK;
        }
        snprintf(reason, reason_bytes, "control: the path must be 1 to %zu bytes long",
                 sizeof(options->control) - 1);
    } else if (strcmp(key, "log_level") == 0) {
        if (admin_log_level_parse(value, &options->log_level)) {
            return HENGE_OK;
        }
        snprintf(reason, reason_bytes,
                 "log_level: expected error, warn, info or debug, not \"%.64s\"", value);
    } else if (strcmp(key, "http") == 0) {
        if (strlen(value) < sizeof(options->http)) {
            memcpy(options->http, value, strlen(value) + 1);
            return HENGE_OK;
        }
        snprintf(reason, reason_bytes,
                 "http: the value is too long; expected PORT or ADDRESS:PORT");
    } else if (strcmp(key, "http_keys") == 0 || strcmp(key, "http_ring") == 0) {
        if (switch_parse(value, strcmp(key, "http_keys") == 0 ? &options->http_keys
                                                              : &options->http_ring)) {
            return HENGE_OK;
        }
        snprintf(reason, reason_bytes, "%s: expected yes or no, not \"%.64s\"", key, value);
    } else if (strcmp(key, "remote") == 0) {
        for (int access = 0; access < REMOTE_ACCESS_COUNT; access++) {
            if (strcasecmp(value, remote_words[access]) == 0) {
                options->remote = (enum remote_access)access;
                return HENGE_OK;
            }
        }
        snprintf(reason, reason_bytes, "remote: expected none, read or change, not \"%.64s\"",
                 value);
    } else {
        options->log_as_json = strcasecmp(value, "json") == 0;
        if (options->log_as_json || strcasecmp(value, "text") == 0) {
            return HENGE_OK;
        }
        snprintf(reason, reason_bytes, "log_format: expected text or json, not \"%.64s\"", value);
    }
    return HENGE_INVALID;
}

/* ---- any setting ---- */

const struct henge_config_key *admin_option_describe(size_t index) {
    size_t library = 0;
    while (henge_config_describe(library) != NULL) {
        library++;
    }
    if (index < library) {
        return henge_config_describe(index);
    }
    return index - library < OWN_SETTINGS ? &admin_own_settings[index - library] : NULL;
}

bool admin_option_is_secret(const char *key) {
    return strcmp(key, "key") == 0 || strcmp(key, "ring_salt") == 0;
}

bool admin_option_applies(const struct admin_options *options, const char *key) {
    return !options->is_embedded || strncmp(key, "log_", strlen("log_")) != 0;
}

bool admin_option_can_change(const char *key) {
    return strcmp(key, "log_level") == 0 || strcmp(key, "log_format") == 0 ||
           strcmp(key, "http_keys") == 0 || strcmp(key, "http_ring") == 0 ||
           strcmp(key, "remote") == 0 || handler_option_exists(key) || henge_config_can_change(key);
}

enum henge_status admin_option_set(struct admin_options *options, const char *key,
                                   const char *value, char *reason_out, size_t reason_bytes) {
    return admin_option_is_own(key)
               ? own_set(options, key, value, reason_out, reason_bytes)
               : henge_config_set(&options->config, key, value, reason_out, reason_bytes);
}

void admin_option_get(const struct admin_options *options, const char *key,
                      char value_out[OPTION_BYTES]) {
    value_out[0] = '\0';
    if (strcmp(key, "control") == 0) {
        snprintf(value_out, OPTION_BYTES, "%s", options->control);
    } else if (strcmp(key, "log_level") == 0) {
        snprintf(value_out, OPTION_BYTES, "%s", admin_log_level_text(options->log_level));
    } else if (strcmp(key, "log_format") == 0) {
        snprintf(value_out, OPTION_BYTES, "%s", options->log_as_json ? "json" : "text");
    } else if (strcmp(key, "http") == 0) {
        snprintf(value_out, OPTION_BYTES, "%s", options->http);
    } else if (strcmp(key, "http_keys") == 0) {
        snprintf(value_out, OPTION_BYTES, "%s", options->http_keys ? "yes" : "no");
    } else if (strcmp(key, "http_ring") == 0) {
        snprintf(value_out, OPTION_BYTES, "%s", options->http_ring ? "yes" : "no");
    } else if (strcmp(key, "remote") == 0) {
        snprintf(value_out, OPTION_BYTES, "%s", remote_words[options->remote]);
    } else if (handler_option_exists(key)) {
        handler_option_get(&options->handlers, key, value_out, OPTION_BYTES);
    } else if (henge_config_get(&options->config, key, value_out, OPTION_BYTES) != HENGE_OK) {
        value_out[0] = '\0';
    }
}

/* ---- all settings ---- */

void admin_daemon_defaults(struct henge_config *config) {
    henge_config_init(config, HENGE_PRESET_LAN);
    config->threads = 1;
    config->ring_compact = 1;
}

void admin_options_take_config(struct admin_options *options, const struct henge_config *config) {
    const size_t bytes = sizeof(options->config);
    henge_config_init(&options->config, config->preset);
    memcpy(&options->config, config, config->size_bytes < bytes ? config->size_bytes : bytes);
    options->config.size_bytes = bytes;
}

bool admin_options_own_control_dir(const struct admin_options *options) {
    return options->is_control_default && strncmp(options->control, "/tmp/", 5) == 0;
}

/* Seeds add up, so the old ones are taken away first. */
static void value_adopt(struct admin_options *options, const char *key, const char *value) {
    char unused[HENGE_REASON_BYTES];
    if (strcmp(key, "join") == 0) {
        options->config.seeds_count = 0;
    }
    (void)admin_option_set(options, key, value, unused, sizeof(unused)); /* good: `fresh` has it */
}

void admin_options_adopt(struct admin_options *options, const struct admin_options *fresh) {
    const struct henge_config_key *row;
    char value[OPTION_BYTES];
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        if (admin_option_can_change(row->key)) {
            admin_option_get(fresh, row->key, value);
            value_adopt(options, row->key, value);
            options->origins[i] = fresh->origins[i];
        }
    }
}

/* ---- printing ---- */

/* The quotes that keep a comment sign in the value. A value that begins with quotes has them, as
 * henge_config_get gives it. NULL: it has both kinds in it, and no third one helps. */
static const char *quotes_around(const char *value) {
    const bool is_cut = value[0] == '#' || strstr(value, " #") != NULL;
    if (!is_cut || value[0] == '"') {
        return "";
    }
    if (strchr(value, '"') == NULL) {
        return "\"";
    }
    return strchr(value, '\'') == NULL ? "'" : NULL;
}

/* The value of `meta` has one pair per line. In a file, each pair is a separate setting. */
static void setting_print(FILE *out, const char *key, char *value) {
    char *rest = value;
    char *line;
    if (value[0] == '\0') {
        fprintf(out, "# %s =\n", key); /* not given; an empty value would be refused by some */
    }
    while ((line = strsep(&rest, "\n")) != NULL) {
        const char *quotes = quotes_around(line);
        if (line[0] != '\0' && quotes == NULL) {
            fprintf(
                out,
                "# cannot be written in a file because it contains # and both kinds of quotes: %s = %s\n",
                key, line);
        } else if (line[0] != '\0') {
            fprintf(out, "%s = %s%s%s\n", key, quotes, line, quotes);
        }
    }
}

void admin_options_print(const struct admin_options *options, FILE *out) {
    static char value[OPTION_BYTES];
    const struct henge_config_key *row;
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        admin_option_get(options, row->key, value);
        if (admin_option_is_secret(row->key)) {
            fprintf(out, "# %s is %s\n", row->key, value);
        } else {
            setting_print(out, row->key, value);
        }
    }
}
