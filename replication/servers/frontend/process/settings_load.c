/* settings_load.c - see settings_load.h. It describes the server to the loader, and parses the
 * values. */
#include "replication/servers/frontend/process/settings_load.h"

#include "admin/support/listen.h"
#include "replication/servers/frontend/support/log.h"
#include "replication/servers/frontend/process/settings_table.h"
#include "replication/servers/frontend/process/standalone.h"
#include "tools/daemon/lint.h"
#include "tools/daemon/loader.h"
#include "tools/daemon/startup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SHORT_HELP                                                                                 \
    "Runs one member of a replicated key-value store that speaks the Redis protocol.\v"            \
    "Without settings, it runs alone on 127.0.0.1:6379, and keeps its data in a subdirectory of "  \
    "the current one, or in --data-dir.\n\n"                                                       \
    "These are the most common options. Use --help-all for the rest, and for environment "         \
    "variables, signals and exit codes."
#define FULL_HELP                                                                                               \
    "Runs one member of a replicated key-value store that speaks the Redis protocol.\v"                         \
    "Every setting can also be given in the config file (timeout_ms = 5000) or in the "                         \
    "environment. The variables of the settings under Server start with KV_ (KV_TIMEOUT_MS), and "              \
    "all others with HENGE_ (HENGE_ZONE). Flags override the environment, which overrides the "                 \
    "file. KV_CONFIG names the config file. MEMBERS is the cluster size in gossip mode, which requires it.\n\n" \
    "On SIGINT, the member hands over its primaries and exits. On SIGTERM, it first moves its "                 \
    "keys to the others, unless sigterm is stop. A second signal exits immediately.\n\n"                        \
    "With the arguments 'salvage DATA_DIR FILE', it exports the intact keys of a stopped member "               \
    "for redis-cli --pipe, and exits with 3 if it has met damage.\n\n"                                          \
    "Exit codes: 0 clean exit, 2 invalid usage, config file or KV_ variable, 1 any other failure."

static void defaults_set(struct admin_options *options) {
    *options = (struct admin_options){.log_level = HENGE_LOG_WARN};
    henge_config_init(&options->config, HENGE_PRESET_LAN);
    snprintf(options->config.bind, sizeof(options->config.bind), "127.0.0.1:0");
}

static struct henge_config_key keys[PROGRAM_SETTINGS_MAX];
static const struct setting_row *rows[PROGRAM_SETTINGS_MAX]; /* those of this server */
static struct program program = {.short_help = SHORT_HELP,
                                 .full_help = FULL_HELP,
                                 .arguments_help = "[PORT [MEMBERS]]",
                                 .config_variable = "KV_CONFIG",
                                 .defaults = defaults_set,
                                 .embeds_admin = true,
                                 .settings = keys,
                                 .prefix = "KV_"};
static struct loader loader;
static struct admin_options options;

/* --- The table --- */
static void program_describe(enum server_kind kind) {
    static char forms[PROGRAM_SETTINGS_MAX][128];
    program.name = kind == SERVER_KV ? "henge-kv" : "henge-rocks";
    for (const struct setting_row *row = setting_rows; row->key != NULL; row++) {
        if (row->only != 0 && row->only != kind) {
            continue;
        }
        const size_t i = program.settings_count++;
        char range[48];
        const char *fallback = row->type == SETTING_CHOICE ? row->form : row->fallback;
        snprintf(range, sizeof(range), "%" PRIu64 "..%" PRIu64, row->min, row->max);
        snprintf(
            forms[i], sizeof(forms[i]), "%s%s%.*s", row->type == SETTING_NUMBER ? range : row->form,
            fallback != NULL ? "; default " : "",
            fallback != NULL ? (int)strcspn(fallback, " ") : 0, fallback != NULL ? fallback : "");
        rows[i] = row;
        keys[i] = (struct henge_config_key){row->key, forms[i], row->description};
    }
}

/* --- Values --- */
static bool number_parse(const char *text, uint64_t min, uint64_t max, uint64_t *number_out) {
    char *end;
    *number_out = strtoull(text, &end, 10);
    return *end == '\0' && *number_out >= min && *number_out <= max;
}

static bool is_duration(const struct setting_row *row) {
    const size_t size = strlen(row->key);
    return size > 3 &&
           (strcmp(row->key + size - 3, "_ms") == 0 || strstr(row->key, "_ms_") != NULL);
}

/* Returns the word that henged would take this one for, in a setting that is yes or no. */
static const char *yes_or_no(const char *text) {
    static const char *const words[][2] = {
        {"no", "yes"}, {"false", "true"}, {"off", "on"}, {"n", "y"}, {"0", "1"}};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        for (size_t value = 0; value < 2; value++) {
            if (strcasecmp(text, words[i][value]) == 0) {
                return words[0][value];
            }
        }
    }
    return text;
}

/* Returns the choice among `words`, which have the form "a | b", or NULL. */
static const char *choice_find(const char *text, const char *words, uint64_t *index_out) {
    text =
        strcmp(words, "yes | no") == 0 || strcmp(words, "no | yes") == 0 ? yes_or_no(text) : text;
    for (*index_out = 0; *words != '\0'; ++*index_out) {
        const size_t bytes = strcspn(words, " ");
        if (strlen(text) == bytes && strncasecmp(text, words, bytes) == 0) {
            return words;
        }
        words += bytes + strspn(words + bytes, " |");
    }
    return NULL;
}

/* As with key_file, a relative path in a config file may also be relative to that file. */
static void path_resolve(struct program_value *value) {
    char sibling[sizeof(value->text)];
    const char *slash = options.file != NULL ? strrchr(options.file, '/') : NULL;
    if (slash == NULL || !value->is_from_file || value->text[0] == '\0' || value->text[0] == '/' ||
        access(value->text, F_OK) == 0) {
        return;
    }
    const int size = snprintf(sibling, sizeof(sibling), "%.*s/%s", (int)(slash - options.file),
                              options.file, value->text);
    if (size < (int)sizeof(sibling) && access(sibling, F_OK) == 0) {
        memcpy(value->text, sibling, sizeof(sibling));
    }
}

/* Rewrites the other spellings that henged accepts as the canonical one. */
static void value_normalize(const struct setting_row *row, struct program_value *value) {
    uint64_t number;
    const char *word = row->form != NULL && strchr(row->form, '|') != NULL
                           ? choice_find(value->text, row->form, &number)
                           : NULL;
    if (word != NULL) {
        snprintf(value->text, sizeof(value->text), "%.*s", (int)strcspn(word, " "), word);
    } else if (row->type == SETTING_PATH) {
        path_resolve(value);
    } else if (is_duration(row) && henge_duration_parse(value->text, &number) == HENGE_OK) {
        snprintf(value->text, sizeof(value->text), "%" PRIu64, number);
    }
}

/* Leaves the effective value in `value`, for --print-config. */
static void value_parse(const struct setting_row *row, struct program_value *value,
                        struct server_settings *settings) {
    char *field = (char *)settings + row->offset;
    char reason[ORIGIN_BYTES + 256] = "";
    uint64_t number = SETTING_UNSET;
    const char *text = value->text;
    const char *fallback = row->type == SETTING_CHOICE ? row->form : row->fallback;
    if (text[0] == '\0' && fallback != NULL) {
        snprintf(value->text, sizeof(value->text), "%.*s", (int)strcspn(fallback, " "), fallback);
    }
    value_normalize(row, value);
    if (row->type == SETTING_TEXT || row->type == SETTING_PATH) {
        memcpy(field, (const void *)&text, sizeof(text));
        return;
    }
    if (row->type == SETTING_CHOICE && choice_find(text, row->form, &number) == NULL) {
        snprintf(reason, sizeof(reason), "%s must be one of %s", value->origin, row->form);
    } else if (row->type == SETTING_NUMBER && text[0] != '\0' &&
               !number_parse(text, row->min, row->max, &number)) {
        snprintf(reason, sizeof(reason), "%s must be a number from %" PRIu64 " to %" PRIu64 "%s",
                 value->origin, row->min, row->max,
                 is_duration(row) ? " ms, or a duration such as 5s" : "");
    }
    if (reason[0] != '\0') {
        loader_complain(&loader, "", reason);
    }
    memcpy(field, &number, sizeof(number));
}

/* --validate and --print-config describe a member of a cluster. */
static bool is_standalone(void) {
    const struct daemon_flags *flags = &loader.flags;
    bool is_allowed = options.file == NULL && flags->arguments[1] == NULL && !options.validate &&
                      !options.print_config && loader.preset == NULL &&
                      standalone_allows_environment();
    for (size_t i = 0; i < flags->count; i++) {
        is_allowed &= standalone_allows_flag(flags->flags[i].key);
    }
    return is_allowed;
}

static void arguments_parse(struct server_settings *settings) {
    const char *port = loader.flags.arguments[0], *members = loader.flags.arguments[1];
    struct program_value *value = &loader.values[program_setting_find(&program, "port")];
    uint64_t count = 0;
    if (port != NULL) {
        snprintf(value->text, sizeof(value->text), "%s", port[0] != '\0' ? port : "0");
        snprintf(value->origin, sizeof(value->origin), "PORT");
    } else if (value->text[0] == '\0' && settings->is_standalone) {
        snprintf(value->text, sizeof(value->text), STANDALONE_PORT);
    } else if (value->text[0] == '\0' && (options.validate || !options.print_config)) {
        loader_complain(&loader, "usage",
                        "the client port is missing; give PORT or --config FILE, or see --help");
    }
    if (members != NULL && !number_parse(members, 1, UINT16_MAX, &count)) {
        loader_complain(&loader, "", "MEMBERS must be a number from 1 to 65535");
    }
    settings->members = count;
}

static void announcements_lint(const struct server_settings *settings) {
    if (settings->cluster_port == SETTING_UNSET &&
        (settings->announce_host[0] != '\0' || settings->announce_port != SETTING_UNSET ||
         settings->announce_cluster_port != SETTING_UNSET)) {
        server_log(HENGE_LOG_WARN, "the announce_* settings are ignored without cluster_port");
    }
}

/* --- The operator interface --- */
/* henge_admin_open reads the environment, so it needs only what a file or a flag has set. Its
 * options have no fields for the rest, such as the event handlers. */
static void admin_pass_on(struct server_settings *settings) {
    static char remote[OPTION_BYTES];
    const struct henge_config_key *row;
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        char name[FLAG_NAME_BYTES], value[OPTION_BYTES];
        if ((options.origins[i].sources & (FROM_FILE | FROM_FLAG)) == 0) {
            continue;
        }
        if (strcmp(row->key, "control") == 0) {
            settings->control = options.control;
        } else if (strcmp(row->key, "http") == 0) {
            settings->http = options.http;
        } else if (strcmp(row->key, "remote") == 0) {
            admin_option_get(&options, row->key, remote);
            settings->remote = remote;
        } else if (admin_option_is_own(row->key)) {
            admin_variable_name(row->key, name);
            admin_option_get(&options, row->key, value);
            (void)setenv(name, value, 1);
        }
    }
}

/* --- Loading --- */
static int config_print(void) {
    for (size_t i = 0; i < program.settings_count; i++) {
        const char *text = loader.values[i].text;
        const char *quote = strchr(text, '#') != NULL ? "\"" : "";
        printf("%s%s = %s%s%s\n", text[0] == '\0' ? "# " : "", keys[i].key, quote, text, quote);
    }
    admin_options_print(&options, stdout);
    return fflush(stdout) == 0 ? DAEMON_EXIT_OK : DAEMON_EXIT_FAILURE;
}

void settings_load(enum server_kind kind, int argc, char **argv,
                   struct server_settings *settings_out) {
    program_describe(kind);
    loader.program = &program;
    loader_open(&loader, argc, argv);
    defaults_set(&options);
    loader_read(&loader, &options, NULL, stderr);
    /* A misspelled variable can leave the server unprotected, so log_level does not hide that. */
    server_log_open(HENGE_LOG_WARN, options.log_as_json);
    lint_environment(&program);
    lint_values(&options);
    const struct program_value *client_bind =
        &loader.values[program_setting_find(&program, "client_bind")];
    /* An empty --client-bind is what a unit passes if it has lost its environment file. */
    const bool has_client_bind = client_bind->text[0] != '\0';
    const bool runs_alone = is_standalone() && (has_client_bind || client_bind->origin[0] != '-');
    if (runs_alone && options.config.data_dir[0] == '\0' && !has_client_bind) {
        snprintf(options.config.data_dir, sizeof(options.config.data_dir), "%s-data", program.name);
    }
    *settings_out = (struct server_settings){.shards = 1,
                                             .is_standalone = runs_alone,
                                             .pin = "no",
                                             .config = options.config,
                                             .config_file = options.file,
                                             .ready_fd = options.ready_fd,
                                             .validates = options.validate};
    arguments_parse(settings_out);
    for (size_t i = 0; i < program.settings_count; i++) {
        value_parse(rows[i], &loader.values[i], settings_out);
    }
    announcements_lint(settings_out);
    if (!options.validate || options.log_level > HENGE_LOG_WARN) {
        server_log_set_level(options.log_level, options.log_as_json);
    }
    /* The exit code is 1 if only HENGE_* variables are invalid. */
    if (loader.errors > 0) {
        exit(loader.errors > loader.library_errors || options.validate ? DAEMON_EXIT_USAGE
                                                                       : DAEMON_EXIT_FAILURE);
    }
    if (options.print_config && !options.validate) {
        exit(config_print());
    }
    admin_pass_on(settings_out);
}

int settings_validate(const struct server_settings *settings) {
    struct reason why;
    if (options.http[0] != '\0' && !http_address_check(options.http, &why)) {
        return startup_failed("http", HENGE_INVALID, why.text);
    }
    const int code = startup_validate(&settings->config);
    if (code != DAEMON_GO_ON || options.print_config) {
        return code != DAEMON_GO_ON ? code : config_print();
    }
    return puts("the configuration is valid") >= 0 && fflush(stdout) == 0 ? DAEMON_EXIT_OK
                                                                          : DAEMON_EXIT_FAILURE;
}
