/* bench/cluster/results/request.c - see request.h. */
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/printable.h"
#include "henge/config.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct results_request results_request;

bool request_error(const char *format, ...) {
    va_list values;
    char *message;
    va_start(values, format);
    const bool is_formatted = vasprintf(&message, format, values) >= 0;
    va_end(values);
    /* The message may quote a damaged file. */
    fprintf(stderr, "henge bench cluster: %s\n",
            is_formatted ? printable(message) : "out of memory");
    free(is_formatted ? message : NULL);
    return false;
}

/* Arguments are kept byte for byte, even if they are not UTF-8. */
static void append(json_t **list, const char *text) {
    if (*list == NULL) {
        *list = json_array();
    }
    json_array_append_new(*list, json_string_nocheck(text));
}

void request_add_sweep(const char *text) {
    append(&results_request.sweeps, text);
}

void request_add_metric(const char *text) {
    if (strcmp(text, "all") == 0) {
        results_request.shows_all = true;
    } else {
        append(&results_request.metrics, text);
    }
}

static bool is_preset(const json_t *argument) {
    static const char prefix[] = "--set=preset=";
    return strncmp(json_string_value(argument), prefix, strlen(prefix)) == 0;
}

/* The simulator applies settings in order, and a preset would reset those before it. */
static void preset_move_forward(json_t *arguments) {
    size_t at = json_array_size(arguments) - 1;
    while (at > 0 && is_preset(json_array_get(arguments, at)) &&
           !is_preset(json_array_get(arguments, at - 1))) {
        json_array_insert(arguments, at - 1, json_array_get(arguments, at));
        json_array_remove(arguments, at + 1);
        at--;
    }
}

void request_add_argument(const char *name, const char *value) {
    char *text;
    if (asprintf(&text, "--%s%s%s", name, value != NULL ? "=" : "", value != NULL ? value : "") >
        0) {
        append(&results_request.arguments, text);
        preset_move_forward(results_request.arguments);
        free(text);
    }
}

/* Returns NULL if the argument is another option. */
static const char *value_of(const json_t *argument, const char *name) {
    const char *text = json_string_value(argument) + strlen("--");
    const size_t length = strlen(name);
    return strncmp(text, name, length) == 0 && text[length] == '=' ? text + length + 1 : NULL;
}

const char *request_argument(const char *name) {
    const char *value = NULL;
    for (size_t i = json_array_size(results_request.arguments); value == NULL && i > 0; i--) {
        value = value_of(json_array_get(results_request.arguments, i - 1), name);
    }
    return value;
}

/* The library shows a secret only as "set" or "unset". */
static bool is_secret(const char *key) {
    struct henge_config config;
    char value[sizeof("unset")];
    henge_config_init(&config, HENGE_PRESET_LAN);
    return henge_config_get(&config, key, value, sizeof(value)) == HENGE_OK &&
           strcmp(value, "unset") == 0;
}

json_t *request_parameters(void) {
    json_t *parameters = json_object(), *options = json_object(), *argument;
    size_t i;
    json_array_foreach(results_request.arguments, i, argument) {
        const char *setting = value_of(argument, "set");
        const char *pair = setting != NULL ? setting : value_of(argument, "var");
        if (pair == NULL) {
            pair = json_string_value(argument) + strlen("--");
        }
        char name[128];
        const size_t length = strcspn(pair, "=");
        snprintf(name, sizeof(name), "%.*s", (int)length, pair);
        const char *value = pair[length] == '=' ? pair + length + 1 : "yes";
        json_put_text(parameters, name, setting != NULL && is_secret(name) ? "set" : value);
        if (value_of(argument, "var") == NULL) {
            json_object_set(options, name, json_object_get(parameters, name));
        }
    }
    /* An option or a setting wins over a variable of its name, which the scenario also records. */
    json_object_update_new(parameters, options);
    return parameters;
}

bool request_is_setting(const char *name) {
    const char *closest = henge_config_suggest(name, NULL);
    return closest != NULL && strcmp(closest, name) == 0;
}

bool request_is_summary(void) {
    return results_request.metrics == NULL && !results_request.shows_all;
}

bool request_is_sweep(void) {
    return results_request.sweeps != NULL || results_request.repeat > 0;
}

bool request_starts_nodes(void) {
    return !request_is_sweep() && !results_request.is_simulated && results_request.files_count == 0;
}

bool request_check(void) {
    const struct results_request *request = &results_request;
    if (request->paths[FORMAT_SVG] != NULL && json_array_size(request->metrics) > 2) {
        return request_error(
            "--svg draws one --metric, or one against another; use --html for more");
    }
    if ((request->is_resuming || request->jobs > 0) && !request_is_sweep()) {
        return request_error("--resume and --jobs need --sweep or --repeat");
    }
    if (request->is_resuming && request->paths[FORMAT_JSON] == NULL) {
        return request_error("--resume needs --output, with the file of the interrupted sweep");
    }
    if (!request->is_reading && !request->is_comparing) {
        return request->files_count == 0 ||
               request_error("'%s' is not an option; see --help", request->files[0]);
    }
    if (request->arguments != NULL || request_is_sweep() || request->is_dry_run ||
        (request->is_reading && request->is_comparing)) {
        return request_error("--read and --compare run nothing, and take only output options");
    }
    if (request->is_comparing) {
        return request->files_count == 2 || request_error("--compare needs two result files");
    }
    return request->files_count > 0 || request_error("--read needs at least one result file");
}
