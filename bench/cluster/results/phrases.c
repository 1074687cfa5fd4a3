/* bench/cluster/results/phrases.c - see phrases.h. */
#include "bench/cluster/results/phrases.h"
#include "bench/cluster/results/request.h"
#include <ctype.h>
#include <limits.h>
#include <math.h>
#include <stdarg.h>
#include <string.h>

/* Appends to `text`, after the separator unless it is empty. */
[[gnu::format(printf, 3, 4)]] static void append(char text[LABEL_BYTES], const char *separator,
                                                 const char *format, ...) {
    va_list values;
    size_t used = strlen(text);
    snprintf(text + used, LABEL_BYTES - used, "%s", used > 0 ? separator : "");
    used = strlen(text);
    va_start(values, format);
    vsnprintf(text + used, LABEL_BYTES - used, format, values);
    va_end(values);
}

/* Parameters. */

static const struct term {
    const char *name, *words, *unit;
} terms[] = {{"nodes", "cluster size", "nodes"}, {"gossip.tick_ms", "gossip interval", "ms"},
             {"loss", "packet loss", "%"},       {"busy", "busy loops", ""},
             {"churn", "churn", "changes/s"},    {"idle", "idle phase", "s"},
             {"duration", "churn phase", "s"},   {"restart-s", "rolling restart", "s"},
             {"runtimes", "runtimes", ""},       {"updates", "updates", ""},
             {"crashes", "crashes", ""},         {"changes", "joins and leaves", ""},
             {"scenario", "scenario", ""},       {"clock", "clock", ""}};

/* The ending of a setting's name gives its unit. */
static const struct term endings[] = {{".packets_per_s", " rate", "packets/s"},
                                      {".mb_per_s", " rate", "MB/s"},
                                      {"_ms", "", "ms"},
                                      {"_s", "", "s"},
                                      {"_bytes", " size", "bytes"},
                                      {"_percent", "", "%"},
                                      {"", "", ""}};

/* Writes the words, and returns the unit. Returns NULL for a name that henge does not define. */
static const char *term_find(const char *name, char words[LABEL_BYTES]) {
    for (size_t i = 0; i < sizeof(terms) / sizeof(terms[0]); i++) {
        if (strcmp(name, terms[i].name) == 0) {
            snprintf(words, LABEL_BYTES, "%s", terms[i].words);
            return terms[i].unit;
        }
    }
    snprintf(words, LABEL_BYTES, "%s", name);
    if (!request_is_setting(name)) {
        return NULL;
    }
    const struct term *ending = endings;
    while (strlen(name) < strlen(ending->name) ||
           strcmp(name + strlen(name) - strlen(ending->name), ending->name) != 0) {
        ending++;
    }
    words[strlen(name) - strlen(ending->name)] = '\0';
    append(words, "", "%s", ending->words);
    for (char *at = words; (at = strpbrk(at, "._")) != NULL;) {
        *at = ' ';
    }
    return ending->unit;
}

const char *phrase_name(const char *parameter, char text[LABEL_BYTES]) {
    (void)term_find(parameter, text);
    return text;
}

const char *phrase_axis(const char *parameter, bool is_numeric, char text[LABEL_BYTES]) {
    const char *unit = term_find(parameter, text);
    if (unit != NULL) {
        text[0] = (char)toupper((unsigned char)text[0]);
    }
    if (unit != NULL && unit[0] != '\0' && is_numeric) {
        append(text, " ", "(%s)", unit);
    }
    return text;
}

/* Appends the size of a cluster, as in "10,000". */
static void size_append(char text[LABEL_BYTES], const char *separator, long nodes) {
    if (nodes >= 1000) {
        append(text, separator, "%ld,%03ld", nodes / 1000, nodes % 1000);
    } else {
        append(text, separator, "%ld", nodes);
    }
}

const char *phrase_value(const json_t *run, const char *parameter, char text[LABEL_BYTES]) {
    const char *unit = term_find(parameter, text), *value = run_parameter(run, parameter);
    text[0] = '\0';
    if (strcmp(parameter, "nodes") == 0 && value[strspn(value, "0123456789")] == '\0') {
        size_append(text, "", strtol(value, NULL, 10));
    } else {
        append(text, "", "%s", value);
    }
    if (unit != NULL && unit[0] != '\0' && value[strspn(value, "0123456789.")] == '\0') {
        append(text, unit[0] == '%' ? "" : " ", "%s", unit);
    }
    return text;
}

static void parameter_append(char text[LABEL_BYTES], const json_t *run, const char *name) {
    char words[LABEL_BYTES], value[LABEL_BYTES];
    const bool is_known = term_find(name, words) != NULL;
    phrase_value(run, name, value);
    if (strcmp(name, "nodes") == 0) {
        append(text, ", ", "%s", value);
    } else {
        append(text, ", ", "%s%s%s", words, is_known ? " " : "=", value);
    }
}

const char *phrase_legend(const struct results *results, const json_t *run, const char *except,
                          char text[LABEL_BYTES]) {
    json_t *names = json_copy(results->axes), *unused;
    const char *name;
    if (results->comparison != NULL) {
        json_object_del(names, "file");
        json_object_update(names, results->comparison->differences);
    }
    text[0] = '\0';
    json_object_foreach(names, name, unused) {
        if (except == NULL || strcmp(name, except) != 0) {
            parameter_append(text, run, name);
        }
    }
    json_decref(names);
    return text;
}

/* Faults. */

static const struct fault {
    const char *verb;
    enum { COUNT, SHARE, UNMEASURED } kind;
    const char *one, *many;
} faults[] = {
    {"crash", COUNT, "crash", "crashes"},
    {"restart", COUNT, "restart", "restarts"},
    {"leave", COUNT, "leave", "leaves"},
    {"evict", UNMEASURED, .many = "evictions"},
    {"cut", UNMEASURED, .many = "a partition"},
    {"loss", SHARE, .many = "packet loss"},
    {"duplicate", SHARE, .many = "duplicated packets"},
    {"replay", SHARE, .many = "replayed packets"},
    {"link-delay", UNMEASURED, .many = "delayed links"},
    {"uplink", UNMEASURED, .many = "a limited uplink"},
    {"pause", COUNT, "paused node", "paused nodes"},
    {"deaf", COUNT, "node that stops receiving", "nodes that stop receiving"},
    {"slow", COUNT, "slow node", "slow nodes"},
    {"stall-gossip", COUNT, "stalled gossip thread", "stalled gossip threads"},
    {"stall-detector", COUNT, "stalled failure detector", "stalled failure detectors"},
    {"loss-in", COUNT, "node with inbound loss", "nodes with inbound loss"},
    {"loss-out", COUNT, "node with outbound loss", "nodes with outbound loss"},
    {"delay", COUNT, "node with delayed packets", "nodes with delayed packets"},
    {"capacity", COUNT, "node with limited bandwidth", "nodes with limited bandwidth"},
    {"clock-step", COUNT, "clock that jumps", "clocks that jump"},
    {"clock-drift", COUNT, "drifting clock", "drifting clocks"},
    {"later-version", COUNT, "node of a later version", "nodes of a later version"},
    {"earlier-version", COUNT, "node of an earlier version", "nodes of an earlier version"},
    {"hidden", COUNT, "node with a wrong address", "nodes with a wrong address"},
    {"two-addresses", COUNT, "node with two addresses", "nodes with two addresses"},
    {"busy", COUNT, "busy loop", "busy loops"}};

static const json_t *scenario_faults(const json_t *run) {
    return json_object_get(json_object_get(run, "scenario"), "faults");
}

/* Includes --loss and --busy. */
static double fault_size(const json_t *run, const char *verb) {
    const double own = json_fraction(scenario_faults(run), verb, 0);
    if (strcmp(verb, "loss") == 0) {
        const double added = strtod(run_parameter(run, "setting: packets lost"), NULL) / 100;
        return own + added - own * added;
    }
    return strcmp(verb, "busy") == 0 ? strtod(run_parameter(run, "setting: busy processes"), NULL)
                                     : own;
}

static void fault_append(char text[LABEL_BYTES], const json_t *runs, const struct fault *fault) {
    const double factor = fault->kind == SHARE ? 100 : 1;
    double least = INFINITY, most = 0;
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const double size = factor * fault_size(json_array_get(runs, i), fault->verb);
        least = fmin(least, size);
        most = fmax(most, size);
    }
    if (most <= 0) {
        return;
    }
    if (fault->kind == UNMEASURED) {
        append(text, ", ", "%s%s", fault->many, least > 0 ? "" : " in some runs");
        return;
    }
    append(text, ", ", "%g", least);
    if (most > least) {
        append(text, " to ", "%g", most);
    }
    append(text, fault->kind == SHARE ? "% " : " ", "%s",
           fault->kind == COUNT && most < 2 ? fault->one : fault->many);
}

/* Earlier releases recorded no faults, and a phase has those that its results are named after. So
 * neither can be said to have none. */
static const char *faults_text(const json_t *runs, char text[LABEL_BYTES]) {
    bool has_lists = true, has_phases = true;
    json_t *run;
    size_t i;
    text[0] = '\0';
    for (i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        fault_append(text, runs, &faults[i]);
    }
    json_array_foreach(runs, i, run) {
        has_lists &=
            json_is_object(scenario_faults(run)) && json_object_size(scenario_faults(run)) == 0;
        has_phases &= json_object_get(run, "scenario") == NULL &&
                      strcmp(run_parameter(run, "setting: packets lost"), "0") == 0;
    }
    if (text[0] == '\0' && (has_lists || has_phases)) {
        append(text, "", "%s", has_lists ? "no faults" : "no packet loss");
    }
    return text;
}

/* The whole setup. */

static void sizes_append(char text[LABEL_BYTES], const json_t *runs) {
    long least = LONG_MAX, most = 0;
    size_t simulated = 0, i;
    json_t *run;
    json_array_foreach(runs, i, run) {
        const long nodes = strtol(run_parameter(run, "nodes"), NULL, 10);
        least = nodes < least ? nodes : least;
        most = nodes > most ? nodes : most;
        simulated += strcmp(run_parameter(run, "clock"), "simulated") == 0;
    }
    if (most > 0) {
        size_append(text, "", least);
    }
    if (most > least) {
        size_append(text, " to ", most);
    }
    append(text, " ", "%s nodes",
           simulated == 0                      ? "real"
           : simulated < json_array_size(runs) ? "real and simulated"
                                               : "simulated");
}

/* The scenario, and the settings and variables that the command line has fixed. */
static const char *fixed_text(const json_t *runs, char text[LABEL_BYTES]) {
    const json_t *first = json_array_get(runs, 0);
    const char *name;
    json_t *unused;
    text[0] = '\0';
    json_object_foreach(json_object_get(first, "parameters"), name, unused) {
        if ((strcmp(name, "scenario") == 0 || request_is_setting(name) ||
             json_object_get(run_variables(first), name) != NULL) &&
            !runs_differ_in(runs, name)) {
            parameter_append(text, first, name);
        }
    }
    return text;
}

const char *phrase_setup(const struct results *results, char text[LABEL_BYTES]) {
    json_t *runs = results_counted_runs(results);
    char part[LABEL_BYTES];
    text[0] = '\0';
    sizes_append(text, runs);
    if (faults_text(runs, part)[0] != '\0') {
        append(text, "; ", "%s", part);
    }
    if (fixed_text(runs, part)[0] != '\0') {
        append(text, "; ", "%s", part);
    }
    json_decref(runs);
    return text;
}
