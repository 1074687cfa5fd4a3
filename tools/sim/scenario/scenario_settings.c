/* tools/sim/scenario/scenario_settings.c - what a scenario says of the whole run: size, seed,
 * network, settings of the nodes, groups; and writing a scenario so that it can be read again. */
#include "core/config/config.h"
#include "tools/sim/scenario/scenario.h"
#include <ctype.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool check_group_name(struct scenario *scenario, const char *name) {
    if (scenario_is_host_word(name)) {
        return scenario_fail(scenario, "\"%s\" is not a valid group name", name);
    }
    if (strlen(name) >= sizeof(scenario->groups[0].name)) {
        return scenario_fail(scenario, "group: the name is longer than %zu bytes",
                             sizeof(scenario->groups[0].name) - 1);
    }
    for (uint32_t i = 0; i < scenario->groups_count; i++) {
        if (strcmp(scenario->groups[i].name, name) == 0) {
            return scenario_fail(scenario, "group: %s is already defined", name);
        }
    }
    return true;
}

static bool read_group(struct scenario *scenario, char **words, uint32_t count) {
    uint32_t used = 0;
    if (!check_group_name(scenario, words[1])) {
        return false;
    }
    if (scenario->groups_count == SCENARIO_GROUPS_MAX) {
        return scenario_fail(scenario, "group: more than %d groups", SCENARIO_GROUPS_MAX);
    }
    struct scenario_group *group = &scenario->groups[scenario->groups_count];
    scenario->is_drawn = true;
    if (!scenario_hosts(scenario, words + 2, count - 2, &group->hosts, &used)) {
        return false;
    }
    snprintf(group->name, sizeof(group->name), "%s", words[1]);
    scenario->groups_count++;
    return count == used + 2 ||
           scenario_fail(scenario, "group: unexpected word \"%s\"", words[used + 2]);
}

static bool read_routers(struct scenario *scenario, char **words, uint32_t count) {
    struct host_list hosts;
    uint32_t used = 0;
    scenario->is_drawn = true;
    if (!scenario_hosts(scenario, words + 1, count - 1, &hosts, &used)) {
        return false;
    }
    if (count > used + 1) {
        return scenario_fail(scenario, "routers: unexpected word \"%s\"", words[used + 1]);
    }
    scenario->settings.routers =
        hosts.count > 0 ? scenario_hosts_run(&hosts, 0) : (struct sim_hosts){0};
    return scenario->settings.routers.count == hosts.count ||
           scenario_fail(
               scenario,
               "routers: the hosts must be evenly spaced, such as 6..21, zone 2 or last 20%%");
}

/* What the engine gives each node or does in its own way: nothing would come of setting it. */
static const struct {
    const char *key, *instead;
} engine_keys[] = {
    {"name", "hosts are named n0, n1, ..."},
    {"bind", "the simulator assigns addresses"},
    {"advertise", "the simulator assigns addresses"},
    {"join", "use \"start HOSTS through HOST\""},
    {"zone", "use \"zones N\""},
    {"data_dir", "storage is simulated; \"restart ... blank\" erases it"},
    {"label", "there is only one cluster"},
    {"key_file", "packets are not encrypted"},
    {"key", "packets are not encrypted"},
    {"ring_salt", "it belongs to an encryption key"},
    {"insecure", "packets are not encrypted"},
    {"transport", "the network is simulated"},
    {"threads", "it is not simulated"},
    {"affinity", "threads are not simulated"},
    {"nodes_max", "use \"nodes N\""},
    {"readers_max", "it is not simulated"},
    {"random_seed", "use \"seed S\""},
    {"profile", "use \"profile NAME\""},
};

bool scenario_set_config(struct scenario *scenario, const char *key, const char *value) {
    char reason[HENGE_REASON_BYTES];
    const char *known = config_key_find(key);
    for (size_t i = 0; i < sizeof(engine_keys) / sizeof(engine_keys[0]); i++) {
        if (known != NULL && strcmp(known, engine_keys[i].key) == 0) {
            return scenario_fail(scenario, "set: %s does not apply to the simulator: %s", key,
                                 engine_keys[i].instead);
        }
    }
    if (henge_config_set(&scenario->settings.config, key, value, reason, sizeof(reason)) ==
        HENGE_OK) {
        return true;
    }
    return scenario_fail(scenario, "set: %.200s", reason);
}

/* One line of one value: what reads it. Each has the keyword for its message. */

static bool read_nodes(struct scenario *scenario, const char *key, const char *value) {
    int64_t hosts;
    if (!scenario_number_in(scenario, key, value, 1, SIM_HOSTS_MAX, &hosts)) {
        return false;
    }
    if (scenario->is_drawn) {
        return scenario_fail(scenario, "nodes: must appear before any line that names hosts");
    }
    if (!(scenario->fixed & SCENARIO_FIXED_NODES)) {
        sim_settings_hosts(&scenario->settings, (uint32_t)hosts);
    }
    return true;
}

static bool read_seed(struct scenario *scenario, const char *key, const char *value) {
    int64_t seed;
    if (!scenario_number_in(scenario, key, value, 0, INT64_MAX, &seed)) {
        return false;
    }
    if (scenario->is_drawn) {
        return scenario_fail(scenario, "seed: must appear before any line that names hosts");
    }
    if (!(scenario->fixed & SCENARIO_FIXED_SEED)) {
        scenario->settings.seed = (uint64_t)seed;
        scenario->random = scenario_random(scenario->settings.seed);
    }
    return true;
}

static bool read_profile(struct scenario *scenario, const char *key, const char *value) {
    const struct profile *profile = profile_of_name(value);
    (void)key;
    if (profile == NULL) {
        return scenario_fail(scenario,
                             "the profile must be henge, lifeguard or classic, not \"%s\"", value);
    }
    if (!(scenario->fixed & SCENARIO_FIXED_PROFILE)) {
        scenario->settings.profile = profile;
    }
    return true;
}

static bool read_duration(struct scenario *scenario, const char *key, const char *value) {
    uint64_t duration_ns;
    if (!scenario_time(scenario, value, &duration_ns)) {
        return false;
    }
    if (!(scenario->fixed & SCENARIO_FIXED_DURATION)) {
        scenario->duration_ns = duration_ns;
    }
    return duration_ns > 0 || scenario_fail(scenario, "%s: must be greater than 0", key);
}

static bool read_period(struct scenario *scenario, const char *key, const char *value) {
    uint64_t ns;
    char text[24];
    if (!scenario_time(scenario, value, &ns)) {
        return false;
    }
    if (ns % NS_PER_MS != 0) {
        return scenario_fail(scenario, "%s: expected whole milliseconds, not %s", key, value);
    }
    snprintf(text, sizeof(text), "%" PRIu64, ns / NS_PER_MS);
    return scenario_set_config(scenario, "probe.period_ms", text);
}

static bool read_hints(struct scenario *scenario, const char *key, const char *value) {
    uint64_t *interval_ns = &scenario->settings.hint_interval_ns;
    if (strcmp(value, "on") == 0 || strcmp(value, "off") == 0) {
        *interval_ns = strcmp(value, "on") == 0 ? SCENARIO_HINT_INTERVAL_NS : 0;
        return true;
    }
    return (scenario_time(scenario, value, interval_ns) && *interval_ns >= NS_PER_MS) ||
           scenario_fail(scenario, "%s: expected on, off or a time of at least 1ms, not \"%s\"",
                         key, value);
}

static bool read_boot(struct scenario *scenario, const char *key, const char *value) {
    scenario->is_booting = true;
    return strcmp(value, "none") == 0 ||
           scenario_fail(scenario, "%s: the only valid value is none, not \"%s\"", key, value);
}

/* In the value of a setting, $00 to $9f stand for one byte each; a letter after $ begins a
 * variable. These bytes would otherwise end the word or the line, or begin a variable. */
static const char escaped_bytes[] = " \t\r#$";

static bool read_set(struct scenario *scenario, const char *key, const char *word) {
    char value[SCENARIO_LINE_BYTES];
    size_t used = 0;
    for (const char *at = word; *at != '\0'; at++) {
        value[used++] = *at;
        if (at[0] == '$' && isdigit((unsigned char)at[1])) {
            const char digits[] = {at[1], at[2], '\0'};
            value[used - 1] = (char)strtoul(digits, NULL, 16);
            if (!isxdigit((unsigned char)at[2]) || value[used - 1] == '\0') {
                return scenario_fail(
                    scenario, "set: $%s is not a valid byte escape; write $20 for a space", digits);
            }
            at += 2;
        }
    }
    value[used] = '\0';
    return scenario_set_config(scenario, key, value);
}

/* Each line of the value is one `set`: only meta has several, and adds them up. */
static void write_set(const char *key, const char *value, FILE *out) {
    fprintf(out, "set %s %s", key, *value == '\0' ? "\"\"" : "");
    for (const char *at = value; *at != '\0'; at++) {
        if (*at == '\n') {
            fprintf(out, "\nset %s ", key);
        } else if (strchr(escaped_bytes, *at) != NULL) {
            fprintf(out, "$%02x", (unsigned)*at);
        } else {
            fputc(*at, out);
        }
    }
    fputc('\n', out);
}

/* Settings that are nothing but a field of 64 bits. */
static const struct plain {
    const char *key;
    size_t offset; /* in struct sim_settings */
    enum { NUMBER, TIME, SHARE } form;
    int64_t min, max; /* of a number */
} plains[] = {{"latency", offsetof(struct sim_settings, network.delay_ns), TIME, 0, 0},
              {"jitter", offsetof(struct sim_settings, network.delay_random_ns), TIME, 0, 0},
              {"loss", offsetof(struct sim_settings, network.loss_ppm), SHARE, 0, 0},
              {"duplicate", offsetof(struct sim_settings, network.duplicate_ppm), SHARE, 0, 0},
              {"replay", offsetof(struct sim_settings, network.replay_ppm), SHARE, 0, 0},
              {"inbox", offsetof(struct sim_settings, inbox_packets), NUMBER, 1, 1 << 20},
              {"zones", offsetof(struct sim_settings, zones), NUMBER, 0, 4096},
              {"stores", offsetof(struct sim_settings, topology_stores), NUMBER, 0, SIM_HOSTS_MAX}};
enum { PLAINS = sizeof(plains) / sizeof(plains[0]) };

static uint64_t *field_of(struct sim_settings *settings, const struct plain *plain) {
    return (uint64_t *)(void *)((char *)settings + plain->offset);
}

static bool read_plain(struct scenario *scenario, const struct plain *plain, const char *word) {
    uint64_t *field = field_of(&scenario->settings, plain);
    switch (plain->form) {
    case TIME:
        return scenario_time(scenario, word, field);
    case SHARE:
        return scenario_share(scenario, word, field);
    default:
        return scenario_number_in(scenario, plain->key, word, plain->min, plain->max,
                                  (int64_t *)field);
    }
}

bool scenario_setting(struct scenario *scenario, char **words, uint32_t count) {
    static const struct {
        const char *key, *form;
        uint32_t words;
        bool (*read)(struct scenario *scenario, const char *key, const char *value);
    } settings[] = {
        {"nodes", "nodes N", 2, read_nodes},
        {"seed", "seed S", 2, read_seed},
        {"profile", "profile NAME", 2, read_profile},
        {"duration", "duration TIME", 2, read_duration},
        {"period", "period TIME", 2, read_period},
        {"hints", "hints on|off|TIME", 2, read_hints},
        {"boot", "boot none", 2, read_boot},
        {"set", "set KEY VALUE", 3, read_set},
        {"var", "var NAME VALUE", 3, scenario_declare_variable},
    };
    static const char *const forms[] = {[NUMBER] = "N", [TIME] = "TIME", [SHARE] = "SHARE"};
    const char *key = words[0];
    if (strcmp(key, "group") == 0) {
        return count >= 3 ? read_group(scenario, words, count)
                          : scenario_fail(scenario, "expected: group NAME HOSTS");
    }
    if (strcmp(key, "routers") == 0) {
        return read_routers(scenario, words, count);
    }
    if (strcmp(key, "settle") == 0) {
        scenario->is_settling |= count == 1;
        return count == 1 || scenario_fail(scenario, "settle takes no arguments");
    }
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (strcmp(key, settings[i].key) == 0) {
            return count == settings[i].words
                       ? settings[i].read(scenario, words[count - 2], words[count - 1])
                       : scenario_fail(scenario, "expected: %s", settings[i].form);
        }
    }
    for (size_t i = 0; i < PLAINS; i++) {
        if (strcmp(key, plains[i].key) == 0) {
            return count == 2
                       ? read_plain(scenario, &plains[i], words[1])
                       : scenario_fail(scenario, "expected: %s %s", key, forms[plains[i].form]);
        }
    }
    return scenario_fail(scenario, "\"%s\" is not a setting; actions start with \"at\"", key);
}

/* `fresh` takes each line as its reader will, because a preset changes other settings too. */
static void write_config(const struct henge_config *config, struct henge_config *fresh, FILE *out) {
    char value[SCENARIO_LINE_BYTES];
    char default_value[SCENARIO_LINE_BYTES];
    const struct henge_config_key *key;
    for (size_t i = 0; (key = henge_config_describe(i)) != NULL; i++) {
        if (henge_config_get(config, key->key, value, sizeof(value)) == HENGE_OK &&
            henge_config_get(fresh, key->key, default_value, sizeof(default_value)) == HENGE_OK &&
            strcmp(value, default_value) != 0) {
            write_set(key->key, value, out);
            (void)!henge_config_set(fresh, key->key, value, NULL, 0);
        }
    }
}

/* Writes what differs from the defaults. */
static void write_settings(struct sim_settings settings, FILE *out) {
    static const char *const units[] = {[NUMBER] = "", [TIME] = "ns", [SHARE] = "ppm"};
    struct sim_settings fresh;
    sim_settings_init(&fresh, settings.hosts, settings.seed);
    for (size_t i = 0; i < PLAINS; i++) {
        uint64_t number = *field_of(&settings, &plains[i]);
        if (number != *field_of(&fresh, &plains[i])) {
            fprintf(out, "%s %" PRIu64 "%s\n", plains[i].key, number, units[plains[i].form]);
        }
    }
    if (settings.hint_interval_ns > 0) {
        fprintf(out, "hints %" PRIu64 "ns\n", settings.hint_interval_ns);
    }
    if (settings.routers.count > 0) {
        fputs("routers", out);
        scenario_hosts_write(&settings.routers, out);
        fputc('\n', out);
    }
    write_config(&settings.config, &fresh.config, out);
    /* ring.policy may have changed a setting that precedes it. */
    write_config(&settings.config, &fresh.config, out);
}

void scenario_write(const struct scenario *scenario, FILE *out) {
    const struct sim_settings *settings = &scenario->settings;
    fprintf(out, "nodes %" PRIu32 "\nseed %" PRIu64 "\nprofile %s\n", settings->hosts,
            settings->seed, settings->profile->name);
    fprintf(out, "duration %" PRIu64 "ns\nboot none\n%s", scenario->duration_ns,
            scenario->is_settling ? "settle\n" : "");
    write_settings(*settings, out);
    if (scenario->mark_ns > 0) {
        fprintf(out, "at %" PRIu64 "ns mark\n", scenario->mark_ns);
    }
    for (size_t i = 0; i < scenario->count; i++) {
        if (scenario->actions[i].at_ns < scenario->duration_ns) {
            scenario_verb_write(&scenario->actions[i], out);
        }
    }
}
