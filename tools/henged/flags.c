/* flags.c - see flags.h. */
#include "tools/henged/flags.h"

#include <argp.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    KEY_CONFIG = 256,
    KEY_READY_FD,
    KEY_CONFLICT_CODE,
    KEY_PRINT_CONFIG,
    KEY_VALIDATE,
    KEY_HELP_ALL,
    KEY_SETTING = 512
};

/* The sections of the help, in order. The short help has those up to GROUP_OPERATION. */
enum {
    GROUP_IDENTITY = 1,
    GROUP_NETWORK,
    GROUP_SECURITY,
    GROUP_OPERATION,
    GROUP_HANDLERS,
    GROUP_DETECTION,
    GROUP_GOSSIP,
    GROUP_RING,
    GROUP_HEALTH,
    GROUP_TOPOLOGY,
    GROUP_RESOURCES,
    GROUP_END
};

/* What argp knows: a table that exists while the command line is read. The flag with the key
 * KEY_SETTING + i sets settings[i]. */
static struct flag_table {
    struct argp_option options[FLAGS_MAX + GROUP_END]; /* ends with an all-zero entry */
    const struct henge_config_key *settings[FLAGS_MAX];
    char names[FLAGS_MAX][FLAG_NAME_BYTES];
    size_t options_count, settings_count;
} * table;

/* --insecure may stand alone. */
static bool is_switch(const struct henge_config_key *setting) {
    return strcmp(setting->key, "insecure") == 0;
}

/* `flags` lists a section's flags, where a trailing dash matches any flag with that prefix. The
 * first match wins. henged's unlisted options go under Operation, and the library's go last. */
static const struct {
    const char *heading, *flags;
} sections[GROUP_END] = {
    [GROUP_IDENTITY] = {"Identity:", "name zone region role meta label data-dir"},
    [GROUP_NETWORK] = {"Network:", "bind advertise join networks datagram-bytes transport"},
    [GROUP_SECURITY] = {"Security:", "key key-file insecure ring-salt exchange-keys verify- "
                                     "require-replay-protection rejoin-after-eviction"},
    [GROUP_OPERATION] = {"Operation:", ""},
    [GROUP_HANDLERS] = {"Event handlers:", "on- handler-"},
    [GROUP_DETECTION] = {"Failure detection:", "preset profile probe- suspicion-"},
    [GROUP_GOSSIP] = {"Gossip and membership:", "gossip- tombstone- dead-shown-s"},
    [GROUP_RING] = {"Ring:", "vnodes weight ring- publish-"},
    [GROUP_HEALTH] = {"Member health:", "health-"},
    [GROUP_TOPOLOGY] = {"Managed topology and replication:", "topology- replica-"},
    [GROUP_RESOURCES] = {"Threads and limits:", ""}};

static const char short_help_flags[] =
    "name zone data-dir bind advertise join key-file insecure config validate http log-level help-all";

static bool is_listed(const char *flag, const char *list) {
    while (*list != '\0') {
        const size_t bytes = strcspn(list, " ");
        if (strncmp(flag, list, bytes) == 0 && (flag[bytes] == '\0' || list[bytes - 1] == '-')) {
            return true;
        }
        list += bytes + (list[bytes] == ' ');
    }
    return false;
}

static int group_of(const char *flag, int otherwise) {
    for (int group = GROUP_IDENTITY; group < GROUP_END; group++) {
        if (is_listed(flag, sections[group].flags)) {
            return group;
        }
    }
    return otherwise;
}

/* Adds the section headings, which have no name, so nothing may search the table afterwards. */
static void help_arrange(bool is_short) {
    const int last = is_short ? GROUP_OPERATION : GROUP_END - 1;
    for (size_t i = 0; i < table->options_count; i++) {
        struct argp_option *option = &table->options[i];
        option->group = group_of(option->name, option->group);
        option->flags |= is_short && !is_listed(option->name, short_help_flags) ? OPTION_HIDDEN : 0;
    }
    for (int group = GROUP_IDENTITY; group <= last; group++) {
        table->options[table->options_count++] =
            (struct argp_option){.doc = sections[group].heading, .group = group};
    }
}

static void table_add(const struct henge_config_key *setting, int group) {
    const size_t index = table->settings_count;
    if (index == FLAGS_MAX || table->options_count == FLAGS_MAX) {
        fputs("henged: FLAGS_MAX is smaller than the table of settings\n", stderr);
        abort();
    }
    admin_flag_name(setting->key, table->names[index]);
    table->settings[index] = setting;
    table->settings_count++;
    table->options[table->options_count++] =
        (struct argp_option){.name = table->names[index],
                             .key = KEY_SETTING + (int)index,
                             .arg = "VALUE",
                             .flags = is_switch(setting) ? OPTION_ARG_OPTIONAL : 0,
                             .doc = setting->description,
                             .group = group};
}

static void table_make(const struct henge_config_key *own) {
    static const struct argp_option others[] = {
        {"config", KEY_CONFIG, "FILE", 0,
         "Read settings from FILE; the environment and flags override them", GROUP_OPERATION},
        {"ready-fd", KEY_READY_FD, "N", 0,
         "Write \"ready\\n\" to descriptor N once the node has started", GROUP_OPERATION},
        {"exit-code-on-conflict", KEY_CONFLICT_CODE, "N", 0,
         "Exit with N instead of 1 after a name conflict, so that a supervisor does not restart henged (1..125)",
         GROUP_OPERATION},
        {"print-config", KEY_PRINT_CONFIG, NULL, 0,
         "Print the effective settings as a config file and exit; use --validate to check them",
         GROUP_OPERATION},
        {"validate", KEY_VALIDATE, NULL, 0,
         "Run the startup checks without binding sockets or writing files, then exit",
         GROUP_OPERATION},
        {"help-all", KEY_HELP_ALL, NULL, 0, "List every option and setting", -1},
    };
    const struct henge_config_key *setting;
    table = calloc(1, sizeof(*table));
    if (table == NULL) {
        fputs("henged: out of memory\n", stderr);
        exit(1);
    }
    for (; own->key != NULL; own++) {
        table_add(own, GROUP_OPERATION);
    }
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        table->options[table->options_count++] = others[i];
    }
    for (size_t i = 0; (setting = henge_config_describe(i)) != NULL; i++) {
        table_add(setting, GROUP_RESOURCES);
    }
}

/* ---- what argp calls ---- */

/* Adds the values and the default to the help of a setting: "... (1..1000; default 100)". argp
 * frees the text. */
static char *help_filter(int key, const char *text, void *input) {
    char value[HENGE_ENDPOINT_BYTES] = "";
    struct henge_config defaults;
    char *help;
    (void)input;
    if (key < KEY_SETTING || key >= KEY_SETTING + (int)table->settings_count) {
        return (char *)(uintptr_t)text;
    }
    const struct henge_config_key *setting = table->settings[key - KEY_SETTING];
    admin_daemon_defaults(&defaults);
    const bool has_default =
        henge_config_get(&defaults, setting->key, value, sizeof(value)) == HENGE_OK &&
        value[0] != '\0' && strcmp(value, "unset") != 0;
    const int length =
        asprintf(&help, "%s (%s%s%s%s)", text, setting->value_form, has_default ? "; default " : "",
                 has_default ? value : "", henge_config_can_change(setting->key) ? "; reload" : "");
    return length < 0 ? (char *)(uintptr_t)text : help;
}

/* --insecure stands alone, or with =yes, or with a yes or no after it. henged takes no other
 * arguments, so a word there can mean nothing else. */
static char *switch_value(char *argument, struct argp_state *state) {
    static const char *const words[] = {"yes", "no", "true", "false", "on", "off", "1", "0"};
    static char yes[] = "yes";
    if (argument != NULL) {
        return argument;
    }
    char *next = state->next < state->argc ? state->argv[state->next] : NULL;
    for (size_t i = 0; next != NULL && i < sizeof(words) / sizeof(words[0]); i++) {
        if (strcmp(next, words[i]) == 0) {
            state->next++;
            return next;
        }
    }
    return yes;
}

static void setting_add(struct henged_flags *flags, const struct henge_config_key *setting,
                        char *argument, struct argp_state *state) {
    if (flags->count == FLAGS_MAX) {
        argp_error(state, "more than %d settings", FLAGS_MAX);
        return;
    }
    flags->flags[flags->count++] = (struct henged_flag){
        .key = setting->key,
        .value = is_switch(setting) ? switch_value(argument, state) : argument};
}

/* Of --ready-fd. One that is not open now would be a descriptor of henged's own later. */
static int descriptor_parse(const char *argument, struct argp_state *state) {
    char *end;
    errno = 0;
    const long fd = strtol(argument, &end, 10);
    if (errno != 0 || *end != '\0' || end == argument || fd < 0 || fd > 65535 ||
        fcntl((int)fd, F_GETFD) < 0) {
        argp_error(state, "--ready-fd: not an open descriptor: %s", argument);
    }
    return (int)fd;
}

static int exit_code_parse(const char *argument, struct argp_state *state) {
    char *end;
    const long code = strtol(argument, &end, 10);
    if (*end != '\0' || code < 1 || code > 125) {
        argp_error(state, "--exit-code-on-conflict: '%s' is not a number from 1 to 125", argument);
    }
    return (int)code;
}

static error_t option_parse(int key, char *argument, struct argp_state *state) {
    struct henged_flags *flags = state->input;
    if (key >= KEY_SETTING && key < KEY_SETTING + (int)table->settings_count) {
        setting_add(flags, table->settings[key - KEY_SETTING], argument, state);
        return 0;
    }
    switch (key) {
    case KEY_CONFIG:
        flags->config_path = argument;
        return 0;
    case KEY_READY_FD:
        flags->ready_fd = descriptor_parse(argument, state);
        return 0;
    case KEY_CONFLICT_CODE:
        flags->conflict_exit_code = exit_code_parse(argument, state);
        return 0;
    case KEY_PRINT_CONFIG:
        flags->print_config = true;
        return 0;
    case KEY_VALIDATE:
        flags->validate = true;
        return 0;
    case KEY_HELP_ALL:
        argp_state_help(state, state->out_stream, ARGP_HELP_STD_HELP);
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument: %s%s", argument,
                   access(argument, F_OK) == 0 ? " (to read a config file, use --config FILE)"
                                               : "");
        return EINVAL;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* ---- flags as people type them ---- */

/* Where the name of a flag ends. */
static size_t name_bytes(const char *flag) {
    return strcspn(flag, "=");
}

/* In place: small letters and dashes, without "henge-" in front, as the table has the names. */
static void name_tidy(char *flag) {
    static const char prefix[] = "henge-";
    for (size_t i = 0; i < name_bytes(flag); i++) {
        flag[i] = flag[i] == '_' || flag[i] == '.' ? '-' : (char)tolower((unsigned char)flag[i]);
    }
    if (strncmp(flag, prefix, sizeof(prefix) - 1) == 0) {
        memmove(flag, flag + sizeof(prefix) - 1, strlen(flag) - (sizeof(prefix) - 1) + 1);
    }
}

/* Ends the process if a flag is like the unknown one. If none is, argp names the unknown one. */
static void suggest(const char *flag) {
    const char *names[FLAGS_MAX + 3] = {"help", "version"};
    char typed[FLAG_NAME_BYTES];
    for (size_t i = 0; i < table->options_count; i++) {
        names[i + 2] = table->options[i].name;
    }
    snprintf(typed, sizeof(typed), "%.*s", (int)name_bytes(flag), flag);
    const char *nearest = henge_config_suggest(typed, names);
    if (nearest != NULL) {
        fprintf(stderr, "henged: unknown flag '--%s'; did you mean '--%s'?\n", typed, nearest);
        exit(2);
    }
}

/* Whether the next argument is the flag's value. Ends the process if there is no such flag. argp
 * also takes the beginning of a name. */
static bool takes_next(const char *flag) {
    static const char *const of_argp[] = {"help", "usage", "version"};
    const size_t bytes = name_bytes(flag);
    for (size_t i = 0; i < table->options_count; i++) {
        const struct argp_option *option = &table->options[i];
        if (strncmp(option->name, flag, bytes) == 0) {
            return option->arg != NULL && option->flags != OPTION_ARG_OPTIONAL &&
                   flag[bytes] == '\0';
        }
    }
    for (size_t i = 0; i < sizeof(of_argp) / sizeof(of_argp[0]); i++) {
        if (strncmp(of_argp[i], flag, bytes) == 0) {
            return false;
        }
    }
    suggest(flag);
    return false;
}

/* Flags are read as keys of a file are. A value is left alone even if it starts with dashes.
 * Returns true if the short help is requested. */
static bool arguments_tidy(int argc, char **argv) {
    bool wants_help = false;
    static char help[] = "--help", version[] = "--version";
    if (argc > 1 && (strcmp(argv[1], "help") == 0 || strcmp(argv[1], "-h") == 0)) {
        argv[1] = help;
    } else if (argc > 1 && strcmp(argv[1], "version") == 0) {
        argv[1] = version;
    }
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strncmp(argv[i], "--", 2) == 0) {
            name_tidy(argv[i] + 2);
            /* --help-all would make this abbreviation ambiguous. */
            argv[i] = strcmp(argv[i], "--hel") == 0 ? help : argv[i];
            wants_help |= strcmp(argv[i], help) == 0;
            i += takes_next(argv[i] + 2);
        } else {
            wants_help |= strcmp(argv[i], "-?") == 0;
        }
    }
    return wants_help;
}

/* Searches the first `count` options, except those that start with `excluded`. NULL if none or
 * several match. */
static const struct argp_option *only_other_match(const char *prefix, const char *excluded,
                                                  size_t count) {
    const struct argp_option *match = NULL;
    for (const struct argp_option *at = table->options; at < table->options + count; at++) {
        if (strncmp(at->name, prefix, strlen(prefix)) == 0 &&
            strncmp(at->name, excluded, strlen(excluded)) != 0) {
            if (match != NULL) {
                return NULL;
            }
            match = at;
        }
    }
    return match;
}

/* A new flag must not make an abbreviation of a released one ambiguous. Each prefix that it shares
 * with exactly one other flag becomes a hidden alias of that flag. */
static void abbreviations_preserve(const char *new_flag) {
    const size_t count = table->options_count;
    for (int bytes = 1; new_flag[bytes] != '\0' && table->options_count < FLAGS_MAX; bytes++) {
        char *prefix = table->names[table->options_count];
        snprintf(prefix, FLAG_NAME_BYTES, "%.*s", bytes, new_flag);
        const struct argp_option *older = only_other_match(prefix, new_flag, count);
        if (older != NULL) {
            struct argp_option *alias = &table->options[table->options_count++];
            *alias = *older;
            alias->name = prefix;
            alias->flags |= OPTION_HIDDEN;
        }
    }
}

#define SUMMARY "Runs one node of a henge cluster in the foreground.\v"

static const char short_help[] = SUMMARY
    "Example:\n"
    "  henge keygen cluster.key\n"
    "  henged --key-file cluster.key --bind eth0 --join 10.0.0.1\n\n"
    "These are the most common options. Run `henged --help-all` for the rest, and for environment "
    "variables, signals and exit codes.";

static const char full_help[] = SUMMARY
    "Every setting can also be given in the config file (probe.period_ms = 1s) or in the "
    "environment (HENGE_PROBE_PERIOD_MS=1s). Flags override the environment, which overrides the "
    "file. HENGE_CONFIG names the config file, and HENGE_CONTROL names the control socket for both "
    "henged and henge. `henge reload` applies settings marked \"reload\" without a restart.\n\n"
    "On SIGTERM or SIGINT, henged leaves the cluster and exits; a second signal exits immediately. "
    "SIGHUP reloads the settings, unless henged's terminal has been closed, in which case it acts "
    "like SIGTERM. SIGINT and SIGHUP stay ignored if they were ignored at startup, as under nohup "
    "or in a script's background job.\n\n"
    "Exit codes: 0 clean exit, 2 invalid usage or configuration, 1 any other failure.";

void henged_flags_parse(int argc, char **argv, const struct henge_config_key *own,
                        struct henged_flags *flags_out) {
    table_make(own);
    const bool is_short = arguments_tidy(argc, argv);
    abbreviations_preserve("exit-code-on-conflict");
    abbreviations_preserve("topology-");
    help_arrange(is_short);
    const struct argp argp = {.options = table->options,
                              .parser = option_parse,
                              .doc = is_short ? short_help : full_help,
                              .help_filter = help_filter};
    *flags_out = (struct henged_flags){.ready_fd = -1, .conflict_exit_code = 1};
    /* Assigned, not defined: a definition of ours would be hidden from libc's argp. */
    argp_program_version = "henged " HENGE_VERSION;
    argp_err_exit_status = 2;
    /* Starts the help text after the longest flag. If a flag is longer than argp's default of 29
     * columns, glibc 2.36 sometimes prints the help before it. */
    (void)setenv("ARGP_HELP_FMT", "opt-doc-col=36", 0);
    const error_t error = argp_parse(&argp, argc, argv, ARGP_IN_ORDER, NULL, flags_out);
    free(table);
    table = NULL;
    if (error != 0) {
        fprintf(stderr, "henged: %s\n", strerror(error));
        exit(2);
    }
}
