/* bench/cluster/command/options.c - the command line of bench_cluster; see cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/command/help.h"
#include "bench/cluster/command/node_settings.h"
#include "bench/cluster/results/child.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/scenario/plan.h"
#include <getopt.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DAY_S = 86400, FIRST_WORD = 256, SHARED_RUNTIME_MAX = 500, SEED_NEIGHBORS_MAX = 2500 };

static const char *const phase_names[PHASES] = {"idle",    "single", "update", "crash", "join",
                                                "restart", "kill",   "churn",  "hint",  "flood"};

static bool has_phases, has_nodes;

static bool refuse(const char *name, const char *text) {
    fprintf(stderr, "henge bench cluster: --%s: invalid value '%s'; see --help\n", name, text);
    return false;
}

static bool take_phases(const char *list) {
    bool *has_phase = cluster.options.has_phase;
    memset(has_phase, 0, sizeof(cluster.options.has_phase));
    for (const char *at = list; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        const size_t length = strcspn(at, ",");
        size_t phase = 0;
        while (phase < PHASES && (strlen(phase_names[phase]) != length ||
                                  strncmp(at, phase_names[phase], length) != 0)) {
            phase++;
        }
        if (phase == PHASES) {
            return refuse("phases", list);
        }
        has_phase[phase] = true;
    }
    return true;
}

static const struct word {
    const char *name;
    enum {
        NUMBER,
        SECONDS,
        DECIMAL,
        ON,
        OFF,
        TEXT,
        THREADS,
        PHASE_LIST,
        CLOCK,
        SETTING,
        VARIABLE,
        SWEEP,
        METRIC,
        HELP
    } kind;
    void *value;
    uint32_t low, high;
} words[] = {{"nodes", NUMBER, &cluster.options.nodes, 2, NODES_MAX},
             {"runtimes", NUMBER, &cluster.options.runtimes, 1, RUNTIMES_MAX},
             {"idle", SECONDS, &cluster.options.idle_s, 1, DAY_S},
             {"updates", NUMBER, &cluster.options.updates, 1, 1000},
             {"crashes", NUMBER, &cluster.options.crashes, 1, TURNS_MAX},
             {"changes", NUMBER, &cluster.options.changes, 1, TURNS_MAX},
             {"restart-s", SECONDS, &cluster.options.restart_s, 0, DAY_S},
             {"duration", SECONDS, &cluster.options.churn_s, 1, DAY_S},
             {"limit", SECONDS, &cluster.options.limit_s, 1, DAY_S},
             {"busy", NUMBER, &cluster.options.busy, 0, BUSY_MAX},
             {"churn", DECIMAL, &cluster.options.churn_per_s, 0, 1000},
             {"loss", DECIMAL, &cluster.options.loss_percent, 0, 50},
             {"processes", ON, &cluster.options.has_processes, 0, 0},
             {"no-readers", OFF, &cluster.options.has_readers, 0, 0},
             {"bind", TEXT, &cluster.options.bind, 0, 0},
             {"port", NUMBER, &cluster.options.port, 1024, UINT16_MAX - NODES_MAX - SPARE},
             {"threads", THREADS, NULL, 0, 0},
             {"phases", PHASE_LIST, NULL, 0, 0},
             {"clock", CLOCK, NULL, 0, 0},
             {"set", SETTING, NULL, 0, 0},
             {"scenario", TEXT, &cluster.options.scenario, 0, 0},
             {"var", VARIABLE, NULL, 0, 0},
             {"seed", NUMBER, &cluster.options.seed, 1, UINT32_MAX},
             {"engine", TEXT, &cluster.options.engine, 0, 0},
             {"client", TEXT, &cluster.options.client, 0, 0},
             {"outside", NUMBER, &cluster.options.outside, 0, PROCESSES_MAX},
             {"outside-dir", TEXT, &cluster.options.outside_dir, 0, 0},
             {"simulate", ON, &results_request.is_simulated, 0, 0},
             /* The options from here on do not describe a run: see describes_run. */
             {"sweep", SWEEP, NULL, 0, 0},
             {"repeat", NUMBER, &results_request.repeat, 1, RUNS_MAX},
             {"jobs", NUMBER, &results_request.jobs, 1, CHILDREN_MAX},
             {"resume", ON, &results_request.is_resuming, 0, 0},
             {"dry-run", ON, &results_request.is_dry_run, 0, 0},
             {"read", ON, &results_request.is_reading, 0, 0},
             {"compare", ON, &results_request.is_comparing, 0, 0},
             {"json", ON, &results_request.is_json, 0, 0},
             {"output", TEXT, &results_request.paths[FORMAT_JSON], 0, 0},
             {"csv", TEXT, &results_request.paths[FORMAT_CSV], 0, 0},
             {"html", TEXT, &results_request.paths[FORMAT_HTML], 0, 0},
             {"svg", TEXT, &results_request.paths[FORMAT_SVG], 0, 0},
             {"metric", METRIC, NULL, 0, 0},
             {"all", ON, &results_request.shows_all, 0, 0},
             {"help", HELP, NULL, 0, 0}};
enum { WORDS = sizeof(words) / sizeof(words[0]) };

static bool take_number(const struct word *word, const char *text) {
    char *end = NULL;
    const unsigned long value = strtoul(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || value < word->low || value > word->high) {
        fprintf(stderr, "henge bench cluster: --%s: '%s' is not a number from %u to %u\n",
                word->name, text, word->low, word->high);
        return false;
    }
    *(uint32_t *)word->value = (uint32_t)value;
    return true;
}

static bool take_seconds(const struct word *word, const char *text) {
    uint64_t ms;
    if (henge_duration_parse(text, &ms) != HENGE_OK || ms % 1000 != 0 || ms / 1000 < word->low ||
        ms / 1000 > word->high) {
        return take_number(word, text);
    }
    *(uint32_t *)word->value = (uint32_t)(ms / 1000);
    return true;
}

static bool take_decimal(const struct word *word, const char *text) {
    char *end = NULL;
    const double value = strtod(text, &end);
    *(double *)word->value = value;
    return (end != text && *end == '\0' && value >= word->low && value <= word->high) ||
           refuse(word->name, text);
}

static bool take(const struct word *word, const char *text) {
    switch (word->kind) {
    case NUMBER:
        has_nodes |= word->value == &cluster.options.nodes;
        return take_number(word, text);
    case SECONDS:
        return take_seconds(word, text);
    case DECIMAL:
        return take_decimal(word, text);
    case ON:
    case OFF:
        *(bool *)word->value = word->kind == ON;
        return true;
    case TEXT:
        *(const char **)word->value = text;
        return true;
    case THREADS:
        return node_settings_set("threads", text);
    case PHASE_LIST:
        has_phases = true;
        return take_phases(text);
    case CLOCK:
        return clock_mode_parse(text, &cluster.options.clock) || refuse(word->name, text);
    case SETTING:
        return node_settings_set_pair(text);
    case VARIABLE:
        return plan_add_variable(text) || refuse(word->name, text);
    case SWEEP:
        request_add_sweep(text);
        return true;
    case METRIC:
        request_add_metric(text);
        return true;
    case HELP:
        break;
    }
    return false;
}

static bool set_defaults(void) {
    cluster.options = (struct options){.nodes = 100,
                                       .idle_s = 30,
                                       .updates = 10,
                                       .crashes = 3,
                                       .changes = 3,
                                       .restart_s = 60,
                                       .churn_s = 60,
                                       .port = 20000,
                                       .outside_dir = "henge-bench",
                                       .has_readers = true};
    memset(cluster.options.has_phase, true, sizeof(cluster.options.has_phase));
    return node_settings_init();
}

static bool load_scenario(void) {
    static const char *const of_phases[] = {"updates", "crashes", "changes", "restart-s",
                                            "duration"};
    struct options *options = &cluster.options;
    if (options->scenario != NULL) {
        if (has_phases || options->has_processes || options->churn_per_s > 0) {
            fail("--scenario", "cannot be combined with --phases, --churn or --processes");
            return false;
        }
        for (size_t i = 0; i < sizeof(of_phases) / sizeof(of_phases[0]); i++) {
            if (request_argument(of_phases[i]) != NULL) {
                return request_error("--%s applies only to phases; to change a scenario, edit it "
                                     "or use --var",
                                     of_phases[i]);
            }
        }
        memset(options->has_phase, 0, sizeof(options->has_phase));
        has_phases = true;
    } else if (node_settings_has("preset") && !node_settings_fit_preset()) {
        return false;
    }
    return plan_load(has_nodes, node_settings_set_default);
}

static bool check_engine(void) {
    const struct options *options = &cluster.options;
    if (options->engine == NULL) {
        return options->client == NULL || request_error("--client needs --engine");
    }
    if (options->scenario == NULL) {
        return request_error("--engine needs --scenario");
    }
    if (options->engine[0] == '\0' || (options->client != NULL && options->client[0] == '\0')) {
        return request_error("--engine and --client need a command");
    }
    if (!options->has_readers) {
        return request_error("--engine cannot be combined with --no-readers, because the nodes' "
                             "rings show when the servers are ready");
    }
    return (options->outside == 0 && options->bind == NULL && cluster.ranks == 1) ||
           request_error("--engine runs on loopback, and cannot be combined with --outside, --bind "
                         "or several ranks");
}

static bool check_network(void) {
    const struct options *options = &cluster.options;
    const char *reason = NULL;
    if (options->bind != NULL && options->loss_percent > 0) {
        fail("--bind", "cannot be combined with --loss, which uses a private network");
        return false;
    }
    if (cluster.ranks == 1) {
        return true;
    }
    if (options->has_processes || options->loss_percent > 0 || options->busy > 0) {
        reason = "--processes, --loss and --busy need a single rank; a --scenario can drop packets";
    } else if (options->nodes < 2 * cluster.ranks) {
        reason = "each needs at least two nodes; raise --nodes";
    }
    if (reason != NULL) {
        fail("several ranks", reason);
    }
    return reason == NULL;
}

/* Some options exclude each other. */
static bool check(void) {
    const struct options *options = &cluster.options;
    const char *reason =
        !options->has_processes          ? NULL
        : options->nodes > PROCESSES_MAX ? "--nodes must be at most 1000"
        : options->runtimes != 0 ? "--runtimes is not allowed, because each process has its own "
                                   "runtime"
        : !options->has_readers  ? "--no-readers is not allowed, because henged always has a "
                                   "reader"
                                 : NULL;
    if (reason != NULL) {
        fprintf(stderr, "henge bench cluster: --processes: %s\n", reason);
    }
    return reason == NULL;
}

/* By default all nodes share one runtime, and a large cluster gets one per CPU. Those have one
 * thread each, because passing work between threads would lower their throughput.
 *
 * A saturated runtime serves its sockets in turn, a batch at a time. Among thousands of nodes, the
 * seed's share is less than the joiners send it, and its backlog grows until it is declared dead.
 * So it then gets a dedicated runtime, as it would have a machine. */
static bool choose_runtimes(void) {
    struct options *options = &cluster.options;
    if (options->runtimes != 0) {
        return true;
    }
    options->runtimes = options->has_processes ? 1 : descriptors_runtimes_needed();
    if (node_settings_has("threads") || options->has_processes ||
        options->nodes < SHARED_RUNTIME_MAX) {
        return true;
    }
    cpu_set_t allowed;
    const int cpus = sched_getaffinity(0, sizeof(allowed), &allowed) == 0 ? CPU_COUNT(&allowed) : 1;
    if (options->runtimes < (uint32_t)cpus) {
        options->runtimes = cpus < RUNTIMES_MAX ? (uint32_t)cpus : RUNTIMES_MAX;
    }
    options->has_seed_runtime = nodes_per_rank() > options->runtimes * SEED_NEIGHBORS_MAX &&
                                options->runtimes < RUNTIMES_MAX;
    options->runtimes += options->has_seed_runtime;
    return node_settings_set("threads", "1");
}

/* Adjusts the defaults that a large cluster outgrows. Every node learns of every other, so the time
 * to converge grows with the square of their number. */
static bool scale_defaults(void) {
    enum { LIMIT_S = 120, LIMIT_NODES = 4000 };
    struct options *options = &cluster.options;
    if (options->limit_s == 0) {
        const double ratio = (double)options->nodes / LIMIT_NODES;
        options->limit_s = ratio > 1 ? (uint32_t)(LIMIT_S * ratio * ratio) : LIMIT_S;
    }
    if (node_settings_has("members_max") ||
        options->config.members_max >= options->nodes + options->outside + SPARE) {
        return true;
    }
    if (!has_phases) {
        fputs("henge bench cluster: omitting restart, kill and flood, which can overload the CPUs "
              "with this many nodes; select them with --phases\n",
              stderr);
        (void)take_phases("idle,single,update,crash,join,churn,hint");
    }
    char members_max[16];
    snprintf(members_max, sizeof(members_max), "%u", 2 * options->nodes);
    return node_settings_set("members_max", members_max);
}

/* Such an option is recorded with the results, can be swept, and is passed to a sweep's runs. */
static bool describes_run(const struct word *word) {
    for (const struct word *other = words; other->kind != SWEEP; other++) {
        if (other == word) {
            return true;
        }
    }
    return false;
}

static json_t *phases_json(void) {
    char list[FLAG_BYTES] = "";
    for (size_t i = 0; i < PHASES; i++) {
        const size_t used = strlen(list);
        if (cluster.options.has_phase[i]) {
            snprintf(list + used, sizeof(list) - used, "%s%s", used > 0 ? "," : "", phase_names[i]);
        }
    }
    return json_string(list);
}

/* The value in effect. NULL for --set and --var, whose values are recorded separately. */
static json_t *value_json(const struct word *word) {
    switch (word->kind) {
    case NUMBER:
    case SECONDS:
        return json_sprintf("%u", *(uint32_t *)word->value);
    case DECIMAL:
        return json_sprintf("%g", *(double *)word->value);
    case ON:
    case OFF:
        return json_boolean(*(bool *)word->value == (word->kind == ON));
    case TEXT:
        return json_string(*(const char **)word->value != NULL ? *(const char **)word->value : "");
    case THREADS:
        return json_sprintf("%u", cluster.options.config.threads);
    case PHASE_LIST:
        return phases_json();
    case CLOCK:
        return json_string(clock_mode_name(cluster.options.clock));
    case SETTING:
    case VARIABLE:
    case SWEEP:
    case METRIC:
    case HELP:
        break;
    }
    return NULL;
}

/* Checks the options of a run on real nodes, and derives the defaults that depend on others. */
static bool complete(void) {
    if (!check_engine() || !load_scenario() || !check() || !choose_runtimes() ||
        !scale_defaults()) {
        return false;
    }
    if (!has_phases && cluster.options.churn_per_s <= 0) {
        cluster.options.has_phase[PHASE_CHURN] = false;
    }
    if (cluster.options.churn_per_s > 0 && !cluster.options.has_phase[PHASE_CHURN]) {
        phase_skip("churn", "--churn is given, but --phases does not include it");
    }
    return check_network() && clock_mode_check(has_phases);
}

static void table_fill(struct option table[WORDS]) {
    for (int i = 0; i < WORDS; i++) {
        const bool is_alone = words[i].kind == ON || words[i].kind == OFF || words[i].kind == HELP;
        table[i] = (struct option){words[i].name, is_alone ? no_argument : required_argument, NULL,
                                   FIRST_WORD + i};
    }
}

int options_parse(int count, char **arguments) {
    struct option table[WORDS + 1] = {{0}};
    int code;
    table_fill(table);
    if (!set_defaults()) {
        return 2;
    }
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread exists yet */
    while ((code = getopt_long(count, arguments, "h", table, NULL)) != -1) {
        const struct word *word = code >= FIRST_WORD ? &words[code - FIRST_WORD] : NULL;
        if (code == 'h' || (word != NULL && word->kind == HELP)) {
            help_print();
            return 0;
        }
        if (word == NULL || !take(word, optarg)) {
            return 2;
        }
        if (describes_run(word)) {
            request_add_argument(word->name, optarg);
        }
    }
    results_request.files = &arguments[optind];
    results_request.files_count = count - optind;
    if (!request_check() || (request_starts_nodes() && !complete())) {
        return 2;
    }
    results_request.options = json_object();
    for (const struct word *word = words; describes_run(word); word++) {
        json_put(results_request.options, word->name, value_json(word));
    }
    return -1;
}
