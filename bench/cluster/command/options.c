/* bench/cluster/command/options.c - the command line of bench_cluster; see cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/scenario/plan.h"
#include <errno.h>
#include <getopt.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { DAY_S = 86400, FIRST_WORD = 256, SHARED_RUNTIME_MAX = 500, SEED_NEIGHBORS_MAX = 2500 };

/* The salt is fixed, so that every run has the same ring. */
static const char salt[] = "000102030405060708090a0b0c0d0e0f";

static const char *const phase_names[PHASES] = {"idle",    "single", "update", "crash", "join",
                                                "restart", "kill",   "churn",  "hint",  "flood"};

static const char help[] =
    "usage: henge bench cluster [OPTIONS]\n\n"
    "Runs N complete nodes over loopback, in this process or in one process each, and measures\n"
    "their resource usage and how quickly they detect changes. The results are explained in\n"
    "docs/benchmarking/README.md.\n\n"
    "  --nodes N        number of nodes, 2..10000 (100)\n"
    "  --processes      run each node as a henged process, at most 1000; cannot be combined\n"
    "                   with --runtimes or --no-readers\n"
    "  --bind NETWORK   listen on this host's IPv4 address on an interface or in a subnet,\n"
    "                   such as eth0 or 10.0.0.0/24 (loopback). Under MPICH's mpirun, the\n"
    "                   nodes are divided among the ranks, which may be on different hosts\n"
    "  --port P         with --bind, node i listens on port P + i (20000)\n"
    "  --threads N      threads per runtime, 1..3 (3)\n"
    "  --runtimes R     runtimes to spread the nodes over, 1..64 (1; with 500 nodes or more\n"
    "                   and no --threads, one single-threaded runtime per CPU; more if\n"
    "                   their file descriptors would exceed the limit, and one for the seed\n"
    "                   if they have over 2500 nodes each)\n"
    "  --clock CLOCK    real (the default); slowed, which waits while the CPUs are saturated;\n"
    "                   or slowed-bootstrap, which continues in real time after the bootstrap\n"
    "  --phases LIST    any of idle,single,update,crash,join,restart,kill,churn,hint,\n"
    "                   flood (all; a cluster that outgrows the default members_max omits\n"
    "                   restart, kill and flood, which need many more CPUs)\n"
    "  --scenario NAME  run a scenario of the simulator instead of the phases: a file, or a\n"
    "                   name from henge sim --list. It also sets the default for --nodes\n"
    "  --var NAME=VALUE override a variable of the scenario\n"
    "  --seed S         seed for the scenario's random choices of hosts (the scenario's)\n"
    "  --outside N      wait until N of your own processes have joined, 0..1000 (0), and then\n"
    "                   start the scenario\n"
    "  --outside-dir D  directory in which to write their settings and key (henge-bench)\n"
    "  --idle S         duration of the idle phase, and of each part of the flood phase, in\n"
    "                   seconds, 1..86400 (30)\n"
    "  --updates N      updates in the update phase, 1..1000 (10)\n"
    "  --crashes N      crashes in the crash and hint phases, 1..16 (3)\n"
    "  --changes N      joins and leaves in the join phase, 1..16 (3)\n"
    "  --restart-s S    restart all nodes within S seconds (60)\n"
    "  --churn R        joins and leaves per second in the churn phase (0: no churn)\n"
    "  --duration S     duration of the churn phase in seconds, 1..86400 (60)\n"
    "  --loss P         percentage of IP packets to drop, 0..50 (0)\n"
    "  --busy N         CPU-bound processes to run after the bootstrap, 0..256 (0)\n"
    "  --limit S        timeout of each wait in seconds, 1..86400 (120; more with over\n"
    "                   4000 nodes)\n"
    "  --no-readers     create no readers, so that nodes build no views or rings\n"
    "  --set KEY=VALUE  apply any setting except name, bind and join to all nodes\n"
    "  --help           show this help\n";

static const char results_help[] =
    "\nExperiments:\n"
    "  --sweep NAME=A,B run once for each value of an option (no,yes for a switch), a setting\n"
    "                   or a scenario variable; several sweeps run every combination\n"
    "  --repeat N       run everything N times, 1..1000 (1); scenarios get consecutive seeds\n"
    "  --simulate       run the scenario in the simulator instead of on real nodes\n"
    "  --dry-run        only check the options, and that the nodes fit on this machine\n"
    "  --read FILE...   merge and show saved results, without running anything\n"
    "  --compare A B    compare two files of saved results\n"
    "\nOutput:\n"
    "  --json           print one JSON object instead of the report\n"
    "  --output FILE    save that JSON object\n"
    "  --csv FILE       save every result with its settings, one per line\n"
    "  --html FILE      write a page with scaling curves, distributions and timelines\n"
    "  --svg FILE       write one chart: a run's timeline, or a sweep's first metric\n"
    "  --metric TEXT    in reports and charts, show the results with TEXT in their names\n"
    "                   or, failing that, their labels (the main results)\n"
    "  --all            show every result; the same as --metric all\n";

static bool has_threads; /* --threads or --set threads was given */
static bool has_members_max, has_phases, has_nodes, has_preset;

static bool refuse(const char *name, const char *text) {
    fprintf(stderr, "henge bench cluster: --%s: invalid value '%s'; see --help\n", name, text);
    return false;
}

static int format_flag(char flag[FLAG_BYTES], const char *name, const char *value) {
    const int length = snprintf(flag, FLAG_BYTES, "--%s=%s", name, value);
    for (char *at = flag; *at != '='; at++) {
        *at = *at == '.' || *at == '_' ? '-' : *at;
    }
    return length;
}

/* Keeps the setting as a flag of henged: "--probe-period-ms=200". */
static bool add_flag(const char *name, const char *value) {
    struct options *options = &cluster.options;
    if (options->flags_count == FLAGS_MAX) {
        return refuse("set", "(too many settings)");
    }
    const int length = format_flag(options->flags[options->flags_count++], name, value);
    return length < FLAG_BYTES || refuse("set", value);
}

/* A preset only provides defaults, as it does for henged, so earlier settings are applied again. */
static bool config_set(const char *name, const char *value, char reason[HENGE_REASON_BYTES]) {
    static json_t *given; /* in the order of their last assignment */
    struct henge_config *config = &cluster.options.config;
    bool is_set = henge_config_set(config, name, value, reason, HENGE_REASON_BYTES) == HENGE_OK;
    const char *key;
    json_t *text;
    given = given != NULL ? given : json_object();
    if (strcmp(name, "preset") != 0) {
        json_object_del(given, name);
        json_put(given, name, json_string_nocheck(value));
        return is_set;
    }
    json_object_foreach(given, key, text) {
        is_set = is_set && henge_config_set(config, key, json_string_value(text), reason,
                                            HENGE_REASON_BYTES) == HENGE_OK;
    }
    return is_set;
}

static bool take_setting(const char *name, const char *value) {
    char reason[HENGE_REASON_BYTES];
    if (strcmp(name, "name") == 0 || strcmp(name, "bind") == 0 || strcmp(name, "join") == 0) {
        fprintf(stderr,
                "henge bench cluster: --set: %s cannot be set, because it differs for "
                "each node\n",
                name);
        return false;
    }
    if (!config_set(name, value, reason)) {
        fprintf(stderr, "henge bench cluster: %s\n", reason);
        return false;
    }
    has_threads |= strcmp(name, "threads") == 0;
    has_preset |= strcmp(name, "preset") == 0;
    has_members_max |= strcmp(name, "members_max") == 0;
    return add_flag(name, value);
}

static bool take_pair(const char *pair) {
    char name[64];
    const char *value = strchr(pair, '=');
    if (value == NULL || (size_t)(value - pair) >= sizeof(name)) {
        return refuse("set", pair);
    }
    snprintf(name, sizeof(name), "%.*s", (int)(value - pair), pair);
    return take_setting(name, value + 1);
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
        ALL_METRICS,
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
             {"outside", NUMBER, &cluster.options.outside, 0, PROCESSES_MAX},
             {"outside-dir", TEXT, &cluster.options.outside_dir, 0, 0},
             {"simulate", ON, &results_request.is_simulated, 0, 0},
             /* The options from here on do not describe a run: see describes_run. */
             {"sweep", SWEEP, NULL, 0, 0},
             {"repeat", NUMBER, &results_request.repeat, 1, RUNS_MAX},
             {"dry-run", ON, &results_request.is_dry_run, 0, 0},
             {"read", ON, &results_request.is_reading, 0, 0},
             {"compare", ON, &results_request.is_comparing, 0, 0},
             {"json", ON, &results_request.is_json, 0, 0},
             {"output", TEXT, &results_request.paths[FORMAT_JSON], 0, 0},
             {"csv", TEXT, &results_request.paths[FORMAT_CSV], 0, 0},
             {"html", TEXT, &results_request.paths[FORMAT_HTML], 0, 0},
             {"svg", TEXT, &results_request.paths[FORMAT_SVG], 0, 0},
             {"metric", TEXT, &results_request.metric, 0, 0},
             {"all", ALL_METRICS, NULL, 0, 0},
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
        return take_setting("threads", text);
    case PHASE_LIST:
        has_phases = true;
        return take_phases(text);
    case CLOCK:
        return clock_mode_parse(text, &cluster.options.clock) || refuse(word->name, text);
    case SETTING:
        return take_pair(text);
    case VARIABLE:
        return plan_add_variable(text) || refuse(word->name, text);
    case SWEEP:
        request_add_sweep(text);
        return true;
    case ALL_METRICS:
        results_request.metric = "all";
        return true;
    case HELP:
        break;
    }
    return false;
}

/* With --bind, other hosts can reach the nodes, so the cluster key must be a secret. */
static bool take_random_key(void) {
    uint8_t key[sizeof(cluster.options.config.key)];
    char text[2 * sizeof(key) + 1];
    if (getentropy(key, sizeof(key)) != 0) {
        fail("cannot generate a cluster key", strerror(errno));
        return false;
    }
    for (size_t i = 0; i < sizeof(key); i++) {
        snprintf(&text[2 * i], sizeof("ff"), "%02x", key[i]);
    }
    return take_setting("key", text);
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
    henge_config_init(&cluster.options.config, HENGE_PRESET_LAN);
    return take_random_key() && take_setting("ring_salt", salt) && take_setting("label", "bench");
}

/* Applies a setting unless --set has given it. */
static bool take_default(const char *name, const char *value) {
    char prefix[FLAG_BYTES];
    const size_t length = (size_t)format_flag(prefix, name, "");
    for (uint32_t i = 0; i < cluster.options.flags_count; i++) {
        if (strncmp(cluster.options.flags[i], prefix, length) == 0) {
            return true;
        }
    }
    return take_setting(name, value);
}

static bool lower_default(const char *name, uint32_t value, uint32_t limit) {
    char text[16];
    snprintf(text, sizeof(text), "%u", limit);
    return value <= limit || take_default(name, text);
}

/* --set overrides a preset, so the preset's other values must not exceed what it has given. */
static bool fit_preset(void) {
    const struct henge_config *config = &cluster.options.config;
    return lower_default("probe.timeout_max_ms", config->probe_timeout_max_ms,
                         config->probe_period_ms) &&
           lower_default("probe.timeout_min_ms", config->probe_timeout_min_ms,
                         config->probe_timeout_max_ms) &&
           lower_default("publish.window_ms", config->publish_window_ms,
                         config->publish_window_max_ms);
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
    } else if (has_preset && !fit_preset()) {
        return false;
    }
    return plan_load(has_nodes, take_default);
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
    if (has_threads || options->has_processes || options->nodes < SHARED_RUNTIME_MAX) {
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
    return take_setting("threads", "1");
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
    if (has_members_max ||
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
    return take_setting("members_max", members_max);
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
    case ALL_METRICS:
    case HELP:
        break;
    }
    return NULL;
}

/* Checks the options of a run on real nodes, and derives the defaults that depend on others. */
static bool complete(void) {
    if (!load_scenario() || !check() || !choose_runtimes() || !scale_defaults()) {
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
        const bool is_alone = words[i].kind == ON || words[i].kind == OFF ||
                              words[i].kind == ALL_METRICS || words[i].kind == HELP;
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
            fputs(help, stdout);
            fputs(results_help, stdout);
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
