/* command.c - see command.h. */
#include "tools/henge/cli/command.h"
#include "admin/common/json_tools.h"

#include <henge/config.h>

#include <errno.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

enum { KEY_ON = 0x1000 };

struct common_options common_options;

/* ---- options ---- */

static error_t common_parse(int key, char *argument, struct argp_state *state) {
    switch (key) {
    case 's':
        if (snprintf(common_options.control, sizeof(common_options.control), "%s", argument) >=
            (int)sizeof(common_options.control)) {
            argp_error(state, "the control socket path is longer than %zu bytes",
                       sizeof(common_options.control) - 1);
        }
        common_options.is_control_given = true;
        return 0;
    case 'j':
        common_options.as_json = true;
        return 0;
    case KEY_ON:
        common_options.member = argument;
        return 0;
    case 'h':
        argp_state_help(state, state->out_stream, ARGP_HELP_STD_HELP);
        return 0;
    case ARGP_KEY_ARG: /* the command itself has not taken it */
        argp_error(state, "unexpected argument: %s", argument);
        return EINVAL;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_option common_list[] = {
    {"control", 's', "PATH", 0,
     "Control socket of the daemon (default: $HENGE_CONTROL, then the daemon named "
     "after this host, then the only running daemon)",
     -2},
    {"on", KEY_ON, "NAME", 0, "Run the command on member NAME, forwarded by the local daemon", -2},
    {"json", 'j', NULL, 0, "Print JSON", -2},
    {NULL, 'h', NULL, OPTION_HIDDEN, NULL, -2}, /* argp itself knows -? */
    {0}};
static const struct argp common_argp = {.options = common_list, .parser = common_parse};
const struct argp_child common_options_child[2] = {{.argp = &common_argp}, {0}};

void command_parse(const struct argp *argp, int argc, char **argv, void *input) {
    static char name[64];
    snprintf(name, sizeof(name), "henge %s", argv[0]);
    argv[0] = name;
    error_t error = argp_parse(argp, argc, argv, 0, NULL, input);
    if (error != 0) {
        (void)command_fail("%s", strerror(error));
        exit(COMMAND_USAGE);
    }
}

long command_parse_number(struct argp_state *state, const char *what, const char *text, long min,
                          long max) {
    char *end;
    errno = 0;
    long number = strtol(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || number < min || number > max) {
        argp_error(state, "%s must be a number from %ld to %ld, not \"%s\"", what, min, max, text);
        return min;
    }
    return number;
}

long command_parse_seconds(struct argp_state *state, const char *what, const char *text,
                           long max_s) {
    char *end;
    uint64_t ms;
    long seconds = strtol(text, &end, 10);
    if (*end != '\0') {
        const bool is_whole = henge_duration_parse(text, &ms) == HENGE_OK && ms % 1000 == 0;
        seconds = is_whole && ms / 1000 <= (uint64_t)max_s ? (long)(ms / 1000) : 0;
    }
    if (seconds < 1 || seconds > max_s) {
        argp_error(state,
                   "%s must be 1 to %ld whole seconds, written like 30, 30s or 1m30s, not \"%s\"",
                   what, max_s, text);
        return 1;
    }
    return seconds;
}

/* ---- output ---- */

static char failure[1024]; /* cut, if need be */

int command_fail(const char *format, ...) {
    va_list arguments;
    fflush(stdout);
    va_start(arguments, format);
    vsnprintf(failure, sizeof(failure), format, arguments);
    va_end(arguments);
    fputs("henge: ", stderr);
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    return COMMAND_FAILURE;
}

const char *command_failure(void) {
    return failure;
}

/* A background job would be stopped by reading from its terminal. */
static bool is_interactive(void) {
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return !common_options.as_json && isatty(STDIN_FILENO) && isatty(STDERR_FILENO) &&
           (foreground <= 0 || foreground == getpgrp());
}

bool command_confirm(const char *format, ...) {
    char answer[64] = "";
    if (!is_interactive()) {
        return true;
    }
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputs(" [y/N] ", stderr);
    if (fgets(answer, sizeof(answer), stdin) == NULL) {
        fputc('\n', stderr);
        return false;
    }
    answer[strcspn(answer, "\r\n")] = '\0';
    return strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0;
}

int command_fail_output(void) {
    return command_fail("cannot write to standard output: %s", strerror(errno));
}

/* One line per element, so that grep and diff can tell members apart. */
static void list_print(const json_t *list) {
    size_t index;
    json_t *element;
    fputs("[", stdout);
    json_array_foreach(list, index, element) {
        fputs(index == 0 ? "\n" : ",\n", stdout);
        (void)json_dumpf(element, stdout, JSON_ENCODE_ANY);
    }
    fputs("]", stdout);
}

int command_print_json(const json_t *document) {
    const char *key;
    json_t *value;
    const char *separator = "{";
    json_object_foreach((json_t *)(uintptr_t)document, key, value) {
        json_t *name = json_string(key);
        fputs(separator, stdout);
        (void)json_dumpf(name, stdout, JSON_ENCODE_ANY);
        json_decref(name);
        fputs(": ", stdout);
        separator = ", ";
        if (strcmp(key, "members") == 0 && json_is_array(value)) {
            list_print(value);
        } else {
            (void)json_dumpf(value, stdout, JSON_ENCODE_ANY);
        }
    }
    fputs(json_object_size(document) == 0 ? "{}\n" : "}\n", stdout);
    return fflush(stdout) == 0 && ferror(stdout) == 0 ? COMMAND_OK : command_fail_output();
}

void command_print_remarks(const json_t *document) {
    static const char *const keys[] = {"warning", "hint"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        const char *text = json_text(document, keys[i], "");
        if (text[0] != '\0') {
            (void)command_fail("%s", text);
        }
    }
}

int command_show(const json_t *document, void (*show)(const json_t *document, FILE *out)) {
    if (common_options.as_json) {
        return command_print_json(document);
    }
    show(document, stdout);
    command_print_remarks(document);
    return COMMAND_OK;
}
