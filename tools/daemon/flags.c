/* flags.c - see flags.h. */
#include "tools/daemon/flags.h"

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
    GROUP_PROGRAM = 1,
    GROUP_IDENTITY,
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
    const struct program *program;
    struct admin_options defaults;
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
 * first match wins. The daemon's unlisted options go under Operation, and the library's go last. */
static const struct {
    const char *heading, *flags;
} sections[GROUP_END] = {
    [GROUP_PROGRAM] = {"Server:", ""},
    [GROUP_IDENTITY] = {"Identity:", "name zone region role meta label accept-label data-dir"},
    [GROUP_NETWORK] = {"Network:", "bind advertise join networks datagram-bytes transport"},
    [GROUP_SECURITY] = {"Security:", "key key-file insecure ring-salt exchange-keys verify- "
                                     "require-replay-protection rejoin-after-eviction"},
    [GROUP_OPERATION] = {"Operation:", ""},
    [GROUP_HANDLERS] = {"Event handlers:", "on- handler-"},
    [GROUP_DETECTION] = {"Failure detection:", "preset profile probe- suspicion-"},
    [GROUP_GOSSIP] = {"Gossip and membership:", "gossip- tombstone- dead-shown-s"},
    [GROUP_RING] = {"Ring:", "vnodes weight ring- transfers- publish- view-file"},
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
    const int first = table->program->settings_count > 0 ? GROUP_PROGRAM : GROUP_IDENTITY;
    const int last = is_short ? GROUP_OPERATION : GROUP_END - 1;
    for (size_t i = 0; i < table->options_count; i++) {
        struct argp_option *option = &table->options[i];
        if (option->group != GROUP_PROGRAM) {
            option->group = group_of(option->name, option->group);
            option->flags |=
                is_short && !is_listed(option->name, short_help_flags) ? OPTION_HIDDEN : 0;
        }
    }
    for (int group = first; group <= last; group++) {
        table->options[table->options_count++] =
            (struct argp_option){.doc = sections[group].heading, .group = group};
    }
}

static void table_add(const struct henge_config_key *setting, int group) {
    const size_t index = table->settings_count;
    if (index == FLAGS_MAX || table->options_count == FLAGS_MAX) {
        fputs("FLAGS_MAX is smaller than the table of settings\n", stderr);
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

static bool table_has(const char *name) {
    for (size_t i = 0; i < table->options_count; i++) {
        if (strcmp(table->options[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static void table_make(const struct program *program) {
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
        fprintf(stderr, "%s: out of memory\n", program->name);
        exit(1);
    }
    table->program = program;
    program->defaults(&table->defaults);
    for (size_t i = 0; i < program->settings_count; i++) {
        table_add(&program->settings[i], GROUP_PROGRAM);
    }
    for (setting = admin_own_settings; setting->key != NULL; setting++) {
        table_add(setting, GROUP_OPERATION);
    }
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (!table_has(others[i].name)) { /* a program may make a setting of it */
            table->options[table->options_count++] = others[i];
        }
    }
    for (size_t i = 0; (setting = henge_config_describe(i)) != NULL; i++) {
        table_add(setting, GROUP_RESOURCES);
    }
}

/* ---- what argp calls ---- */

static bool is_of_program(const struct henge_config_key *setting) {
    for (size_t i = 0; i < table->program->settings_count; i++) {
        if (setting == &table->program->settings[i]) {
            return true;
        }
    }
    return false;
}

/* Adds the values and the default to the help of a setting: "... (1..1000; default 100)". argp
 * frees the text. */
static char *help_filter(int key, const char *text, void *input) {
    char value[OPTION_BYTES] = "";
    char *help;
    (void)input;
    if (key < KEY_SETTING || key >= KEY_SETTING + (int)table->settings_count) {
        return (char *)(uintptr_t)text;
    }
    const struct henge_config_key *setting = table->settings[key - KEY_SETTING];
    const bool embeds_admin = table->program->embeds_admin;
    size_t form_bytes = strlen(setting->value_form);
    if (admin_option_is_own(setting->key) && embeds_admin) {
        form_bytes = strcspn(setting->value_form, ";"); /* the rest describes henged */
    }
    if (!is_of_program(setting) && (embeds_admin || !admin_option_is_own(setting->key))) {
        admin_option_get(&table->defaults, setting->key, value);
    }
    const bool has_default = value[0] != '\0' && strcmp(value, "unset") != 0;
    const bool reloads = !embeds_admin && henge_config_can_change(setting->key);
    const int length = asprintf(&help, "%s (%.*s%s%s%s)", text, (int)form_bytes,
                                setting->value_form, has_default ? "; default " : "",
                                has_default ? value : "", reloads ? "; reload" : "");
    return length < 0 ? (char *)(uintptr_t)text : help;
}

/* --insecure stands alone, or with =yes, or with a yes or no after it. A digit after it
 * is a positional argument, if the program takes those. */
static char *switch_value(char *argument, struct argp_state *state) {
    static const char *const words[] = {"yes", "no", "true", "false", "on", "off", "1", "0"};
    static char yes[] = "yes";
    if (argument != NULL) {
        return argument;
    }
    char *next = state->next < state->argc ? state->argv[state->next] : NULL;
    for (size_t i = 0; next != NULL && i < sizeof(words) / sizeof(words[0]); i++) {
        if (strcmp(next, words[i]) == 0 &&
            (table->program->arguments_help == NULL || !isdigit((unsigned char)next[0]))) {
            state->next++;
            return next;
        }
    }
    return yes;
}

static void setting_add(struct daemon_flags *flags, const struct henge_config_key *setting,
                        char *argument, struct argp_state *state) {
    if (flags->count == FLAGS_MAX) {
        argp_error(state, "more than %d settings", FLAGS_MAX);
        return;
    }
    flags->flags[flags->count++] = (struct daemon_flag){
        .key = setting->key,
        .value = is_switch(setting) ? switch_value(argument, state) : argument};
}

/* Of --ready-fd. One that is not open now would be one of the daemon's own descriptors later. */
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
    struct daemon_flags *flags = state->input;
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
        if (table->program->arguments_help != NULL && state->arg_num < PROGRAM_ARGUMENTS_MAX &&
            argument[strspn(argument, " \t+0123456789")] == '\0') {
            flags->arguments[state->arg_num] = argument;
            return 0;
        }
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
        fprintf(stderr, "%s: unknown flag '--%s'; did you mean '--%s'?\n", table->program->name,
                typed, nearest);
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
            wants_help |= strcmp(argv[i], help) == 0;
            i += takes_next(argv[i] + 2);
        } else {
            wants_help |= strcmp(argv[i], "-?") == 0;
        }
    }
    return wants_help;
}

void daemon_flags_parse(const struct program *program, int argc, char **argv,
                        struct daemon_flags *flags_out) {
    static char version[FLAG_NAME_BYTES];
    table_make(program);
    const bool is_short = arguments_tidy(argc, argv);
    help_arrange(is_short);
    const struct argp argp = {.options = table->options,
                              .parser = option_parse,
                              .args_doc = program->arguments_help,
                              .doc = is_short ? program->short_help : program->full_help,
                              .help_filter = help_filter};
    *flags_out = (struct daemon_flags){.ready_fd = -1, .conflict_exit_code = 1};
    snprintf(version, sizeof(version), "%s " HENGE_VERSION, program->name);
    /* Assigned, not defined: a definition of ours would be hidden from libc's argp. */
    argp_program_version = version;
    argp_err_exit_status = 2;
    /* Starts the help text after the longest flag. If a flag is longer than argp's default of 29
     * columns, glibc 2.36 sometimes prints the help before it. */
    (void)setenv("ARGP_HELP_FMT", "opt-doc-col=36", 0);
    const error_t error = argp_parse(&argp, argc, argv, ARGP_IN_ORDER, NULL, flags_out);
    free(table);
    table = NULL;
    if (error != 0) {
        fprintf(stderr, "%s: %s\n", program->name, strerror(error));
        exit(2);
    }
}
