/* bench/cluster/scenario/plan.c - see plan.h. */
#include "bench/cluster/scenario/plan.h"
#include "base/hash.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/scenario/engine_rules.h"
#include "tools/sim/command.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/impact/member_set.h"
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static const bool is_supported[SIM_ACTION_KINDS] = {
    [SIM_START] = true, [SIM_CRASH] = true,    [SIM_RESTART] = true,    [SIM_LEAVE] = true,
    [SIM_JOIN] = true,  [SIM_METADATA] = true, [SIM_HINT] = true,       [SIM_PAUSE] = true,
    [SIM_DEAF] = true,  [SIM_LOSS] = true,     [SIM_LOSS_IN] = true,    [SIM_LOSS_OUT] = true,
    [SIM_CUT] = true,   [SIM_DELAY] = true,    [SIM_LINK_DELAY] = true, [SIM_HEAL] = true};

static struct command command;
static struct scenario scenario;
static bool is_loaded;

bool plan_add_variable(const char *pair) {
    const char *equals = strchr(pair, '=');
    if (equals == NULL || command.pairs_count == COMMAND_PAIRS_MAX) {
        return false;
    }
    command.pairs[command.pairs_count++] = (struct command_pair){
        .text = pair, .name_bytes = (size_t)(equals - pair), .is_variable = true};
    return true;
}

/* Returns the first action or setting that real nodes do not support, or NULL. */
static const char *find_unsupported(void) {
    for (size_t i = 0; i < scenario.count; i++) {
        const struct sim_action *action = &scenario.actions[i];
        if (!is_supported[action->kind]) {
            return scenario_verb_name(action->kind);
        }
        if (action->kind == SIM_RESTART && (action->flag & SIM_RESTART_OTHER_ADDRESS)) {
            return "restart ... elsewhere";
        }
    }
    return scenario.settings.topology_stores > 0         ? "stores"
           : scenario.settings.network.duplicate_ppm > 0 ? "duplicate"
           : scenario.settings.network.replay_ppm > 0    ? "replay"
                                                         : NULL;
}

static bool check_scenario(void) {
    const struct options *options = &cluster.options;
    const char *unsupported = find_unsupported();
    if (unsupported != NULL) {
        return scenario_fail(
            &scenario, "\"%s\" is not supported on real nodes; run this scenario with henge sim",
            unsupported);
    }
    if (scenario.settings.hosts < 2 || scenario.settings.hosts > NODES_MAX) {
        return scenario_fail(&scenario, "nodes must be from 2 to %d", NODES_MAX);
    }
    if (options->config.transport == HENGE_TRANSPORT_TCP ||
        options->config.transport == HENGE_TRANSPORT_MEMORY) {
        return scenario_fail(&scenario, "the transport must be auto, io_uring or epoll");
    }
    if (options->clock == CLOCK_MODE_SLOWED_BOOTSTRAP && !plan_needs_bootstrap()) {
        return scenario_fail(
            &scenario,
            "there is no bootstrap to slow, because this scenario starts its nodes itself; "
            "use --clock slowed");
    }
    if (options->outside > 0 && !plan_needs_bootstrap()) {
        return scenario_fail(
            &scenario,
            "--outside needs a cluster to join, but this scenario starts its nodes itself");
    }
    return true;
}

bool plan_add_settings(struct command *target) {
    static const char option[] = "--set=";
    json_t *argument;
    size_t i;
    json_array_foreach(results_request.arguments, i, argument) {
        const char *text = json_string_value(argument);
        if (strncmp(text, option, strlen(option)) != 0) {
            continue;
        }
        if (target->pairs_count == COMMAND_PAIRS_MAX) {
            return request_error("too many settings and variables");
        }
        text += strlen(option);
        target->pairs[target->pairs_count++] =
            (struct command_pair){.text = text, .name_bytes = strcspn(text, "=")};
    }
    return true;
}

void plan_clamp_timeouts(struct henge_config *config) {
    config->probe_timeout_max_ms = min_of(config->probe_timeout_max_ms, config->probe_period_ms);
    config->probe_timeout_min_ms = min_of(config->probe_timeout_min_ms, config->probe_period_ms);
}

/* command_scenario cannot do this, because it rejects the settings that only real nodes have. */
static bool apply_settings(const struct command *given, struct henge_config *config) {
    char key[FLAG_BYTES], reason[HENGE_REASON_BYTES];
    for (size_t i = 0; i < given->pairs_count; i++) {
        const struct command_pair *pair = &given->pairs[i];
        snprintf(key, sizeof(key), "%.*s", (int)pair->name_bytes, pair->text);
        if (henge_config_set(config, key, pair->text + pair->name_bytes + 1, reason,
                             sizeof(reason)) != HENGE_OK) {
            return request_error("--set: %s", reason);
        }
    }
    return true;
}

/* Applies --set on top of the file, as a simulated run does, and passes on what differs from --set
 * alone. A preset has already been expanded. */
static bool pass_settings(const struct sim_settings *defaults,
                          bool (*set)(const char *key, const char *value)) {
    const struct henge_config_key *key;
    struct henge_config base;
    char value[SCENARIO_LINE_BYTES], base_value[SCENARIO_LINE_BYTES];
    struct command given = {0};
    henge_config_init(&base, HENGE_PRESET_LAN);
    base.members_max = defaults->config.members_max; /* too tight for outside members */
    if (!plan_add_settings(&given) || !apply_settings(&given, &base) ||
        !apply_settings(&given, &scenario.settings.config)) {
        return false;
    }
    plan_clamp_timeouts(&scenario.settings.config);
    cluster.options.config.preset = scenario.settings.config.preset;
    for (size_t i = 0; (key = henge_config_describe(i)) != NULL; i++) {
        if (strcmp(key->key, "preset") != 0 &&
            henge_config_get(&scenario.settings.config, key->key, value, sizeof(value)) ==
                HENGE_OK &&
            henge_config_get(&base, key->key, base_value, sizeof(base_value)) == HENGE_OK &&
            strcmp(value, base_value) != 0 && !set(key->key, value)) {
            return false;
        }
    }
    return scenario.settings.profile == defaults->profile ||
           set("profile", scenario.settings.profile->name);
}

static void configure(uint32_t host, struct henge_config *config) {
    if (scenario.settings.zones > 0) {
        snprintf(config->zone, sizeof(config->zone), "z%u",
                 (unsigned)(host % scenario.settings.zones));
    }
    if (!plan_is_owner(host)) {
        config->weight = 0;
    }
}

bool plan_load(bool has_nodes, bool (*set)(const char *key, const char *value)) {
    struct options *options = &cluster.options;
    if (options->scenario == NULL) {
        const bool is_unused =
            command.pairs_count == 0 && options->seed == 0 && options->outside == 0;
        if (!is_unused) {
            fail("--var, --seed and --outside", "these options need --scenario");
        }
        return is_unused;
    }
    command.scenario = options->scenario;
    command.profile = &profile_henge;
    command.nodes = has_nodes ? options->nodes : 0;
    command.fixed =
        (has_nodes ? SCENARIO_FIXED_NODES : 0U) | (options->seed != 0 ? SCENARIO_FIXED_SEED : 0U);
    if (!command_scenario(&command, options->seed != 0 ? options->seed : 1, &scenario) ||
        !check_scenario()) {
        fail("--scenario", scenario.reason);
        return false;
    }
    struct sim_settings defaults;
    struct sim_network *network = &scenario.settings.network;
    sim_settings_init(&defaults, scenario.settings.hosts, scenario.settings.seed);
    /* The default latency stands in for the kernel and the wire, which are real here. */
    if (network->delay_ns == defaults.network.delay_ns &&
        network->delay_random_ns == defaults.network.delay_random_ns) {
        network->delay_ns = network->delay_random_ns = 0;
    }
    if (options->engine != NULL) {
        if (!engine_rules_check(&scenario)) {
            fail("--scenario", scenario.reason);
            return false;
        }
        options->servers = scenario.settings.hosts - scenario.settings.routers.count;
    }
    options->nodes = scenario.settings.hosts;
    options->configure = configure;
    is_loaded = true;
    return pass_settings(&defaults, set);
}

const struct scenario *plan_scenario(void) {
    return is_loaded ? &scenario : NULL;
}

bool plan_file_hash(const char *path, uint64_t *hash_out) {
    struct stat status;
    char block[4096];
    uint64_t hash = 0;
    const bool is_hashable =
        stat(path, &status) == 0 && S_ISREG(status.st_mode) && status.st_size <= SCENARIO_BYTES_MAX;
    FILE *file = is_hashable ? fopen(path, "re") : NULL;
    if (file == NULL) {
        return false;
    }
    while (!feof(file) && !ferror(file)) {
        hash = hash64_seeded(block, fread(block, 1, sizeof(block), file), hash);
    }
    fclose(file);
    *hash_out = hash;
    return true;
}

uint64_t plan_hash(void) {
    char *text = NULL;
    size_t bytes = 0;
    if (!is_loaded) {
        return 0;
    }
    FILE *out = open_memstream(&text, &bytes);
    if (out == NULL) {
        sim_no_memory();
    }
    scenario_write(&scenario, out);
    if (fclose(out) != 0) {
        sim_no_memory();
    }
    const uint64_t hash = hash64_seeded(text, bytes, 0);
    free(text);
    return hash;
}

bool plan_needs_bootstrap(void) {
    return scenario.has_implicit_starts;
}

bool plan_is_owner(uint32_t host) {
    return cluster.options.config.weight > 0 && !sim_hosts_has(&scenario.settings.routers, host);
}

void plan_owners(uint64_t *set_out) {
    for (uint32_t host = 0; host < scenario.settings.hosts; host++) {
        member_set_put(set_out, host, plan_is_owner(host));
    }
}

bool plan_is_server(uint32_t host) {
    return host != SIM_NOBODY && host >= own_nodes();
}

bool plan_has_other_processes(void) {
    return cluster.options.outside > 0 || cluster.options.servers > 0;
}

uint32_t plan_host_named(const char *name) {
    if (name[0] != 'n' || name[1] == '\0' || (name[1] == '0' && name[2] != '\0')) {
        return SIM_NOBODY;
    }
    uint32_t host = 0;
    for (const char *at = name + 1; *at != '\0'; at++) {
        host = 10 * host + (uint32_t)(*at - '0');
        if (*at < '0' || *at > '9' || host >= scenario.settings.hosts) {
            return SIM_NOBODY;
        }
    }
    return host;
}

uint64_t plan_now_ns(void) {
    return (uint64_t)(now_s() * (double)NS_PER_S);
}
