/* tools/sim/command_scenario.c - the scenario that a command line means, and the command line that
 * repeats one of its seeds. */
#include "base/clock.h"
#include "tools/sim/engine/hooks.h"
#include "base/plain_text.h"
#include "tools/sim/catalog.h"
#include "tools/sim/command.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/scenario/swarm.h"
#include "tools/sim/report/timeline.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { NODES_DEFAULT = 5 };

/* NULL with errno. *bytes_out: there may be a NUL before the one behind the last. */
static char *read_file(const char *path, size_t *bytes_out) {
    FILE *in = fopen(path, "r");
    char *text = in != NULL ? malloc(PLAIN_TEXT_CAPACITY(SCENARIO_BYTES_MAX)) : NULL;
    size_t bytes = text != NULL ? fread(text, 1, SCENARIO_BYTES_MAX + 1, in) : 0;
    int error = in == NULL || text == NULL || ferror(in) ? errno
                : bytes > SCENARIO_BYTES_MAX             ? EFBIG
                                                         : 0;
    if (in != NULL) {
        fclose(in);
    }
    if (error != 0 || text == NULL) {
        free(text);
        errno = error;
        return NULL;
    }
    text[bytes] = '\0';
    *bytes_out = bytes;
    return text;
}

/* As a configuration file is read. */
static bool make_plain(struct scenario *scenario, const char *file, char *text, size_t bytes) {
    const char *problem = plain_text_make(text, &bytes, PLAIN_TEXT_CAPACITY(bytes));
    return problem == NULL || scenario_fail(scenario, "%.60s %s", file, problem);
}

static bool read_scenario(struct scenario *scenario, const struct command *command) {
    for (const struct catalog_entry *entry = catalog; entry->name != NULL; entry++) {
        if (strcmp(entry->name, command->scenario) == 0) {
            return scenario_read(scenario, entry->name, entry->text);
        }
    }
    size_t bytes;
    char *text = read_file(command->scenario, &bytes);
    if (text == NULL) {
        return scenario_fail(scenario,
                             "scenario %s: %s ('henge sim --list' shows the built-in ones)",
                             command->scenario, strerror(errno));
    }
    bool ok = make_plain(scenario, command->scenario, text, bytes) &&
              scenario_read(scenario, command->scenario, text);
    free(text);
    return ok;
}

static bool apply_pairs(struct scenario *scenario, const struct command *command,
                        bool are_variables) {
    for (size_t i = 0; i < command->pairs_count; i++) {
        const struct command_pair *pair = &command->pairs[i];
        char name[64];
        const char *value = pair->text + pair->name_bytes + 1;
        if (pair->is_variable != are_variables) {
            continue;
        }
        if (pair->name_bytes >= sizeof(name)) {
            return scenario_fail(scenario, "\"%.40s...\": the name is too long", pair->text);
        }
        memcpy(name, pair->text, pair->name_bytes);
        name[pair->name_bytes] = '\0';
        if (!(are_variables ? scenario_set_variable : scenario_set_config)(scenario, name, value)) {
            return false;
        }
    }
    return true;
}

/* A misspelt --var would measure something else. */
static bool check_variables(struct scenario *scenario) {
    for (uint32_t i = 0; i < scenario->variables_count; i++) {
        if (!scenario->variables[i].is_declared) {
            return scenario_fail(scenario, "--var %s: the scenario has no such variable",
                                 scenario->variables[i].name);
        }
    }
    return true;
}

/* What would prevent the run. */
static bool check_limits(struct scenario *scenario, const struct command *command) {
    const struct sim_settings *settings = &scenario->settings;
    if (settings->config.members_max < settings->hosts && !scenario->is_booting) {
        return scenario_fail(scenario, "members_max %" PRIu32 " is too small for %" PRIu32 " nodes",
                             settings->config.members_max, settings->hosts);
    }
    if (command->timeline != NULL && settings->hosts > TIMELINE_HOSTS_MAX) {
        return scenario_fail(scenario, "a timeline shows up to %d nodes, not %" PRIu32,
                             TIMELINE_HOSTS_MAX, settings->hosts);
    }
    if (settings->topology_stores > 0 && sim_hooks.boot == NULL) {
        return scenario_fail(scenario,
                             "stores: henge was built without the managed topology and "
                             "replication; remove this setting, or use a build that has them");
    }
    return sim_settings_are_valid(settings) ||
           scenario_fail(scenario, "the node settings are out of range");
}

bool command_scenario(const struct command *command, uint64_t seed, struct scenario *scenario) {
    struct sim_settings settings;
    sim_settings_init(&settings, command->nodes > 0 ? command->nodes : NODES_DEFAULT, seed);
    settings.profile = command->profile;
    scenario_init(scenario, &settings);
    scenario->fixed = command->fixed;
    scenario->duration_ns = command->duration_ns;
    scenario->is_settling = command->is_settling || command->is_swarm;
    bool ok = apply_pairs(scenario, command, true);
    if (ok && command->is_swarm) {
        swarm_draw(scenario, command->nodes);
    } else if (ok && command->scenario != NULL) {
        ok = read_scenario(scenario, command);
    }
    ok = ok && check_variables(scenario) && apply_pairs(scenario, command, false) &&
         check_limits(scenario, command) && scenario_complete(scenario);
    if (scenario->duration_ns == 0) {
        scenario->duration_ns = SCENARIO_DURATION_USUAL_NS;
    }
    return ok;
}

/* " --option value": as one word of a shell, whatever is in it. */
static void put_option(FILE *out, const char *option, const char *value) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "_./=:,+@%-";
    fprintf(out, " --%s ", option);
    if (*value != '\0' && strspn(value, plain) == strlen(value)) {
        fputs(value, out);
        return;
    }
    fputc('\'', out);
    for (const char *at = value; *at != '\0'; at++) {
        if (*at == '\'') {
            fputs("'\\'", out);
        }
        fputc(*at, out);
    }
    fputc('\'', out);
}

char *command_replay(const struct command *command, uint64_t seed) {
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    if (out == NULL) {
        sim_no_memory();
    }
    fprintf(out, "henge sim --seed %" PRIu64, seed);
    if (command->nodes > 0) {
        fprintf(out, " --nodes %" PRIu32, command->nodes);
    }
    if (command->duration_ns > 0) {
        fprintf(out, " --duration %" PRIu64 "ns", command->duration_ns);
    }
    if (command->fixed & SCENARIO_FIXED_PROFILE) {
        put_option(out, "profile", command->profile->name);
    }
    if (command->scenario != NULL) {
        put_option(out, "scenario", command->scenario);
    }
    fputs(command->is_swarm ? " --swarm" : "", out);
    fputs(command->is_history ? " --history" : "", out);
    fputs(command->has_store ? " --store" : "", out);
    if (command->declarers != NO_QUORUM_STORE) {
        put_option(out, "quorum", declarers_name(command->declarers));
    }
    fputs(command->is_settling ? " --settle" : "", out);
    fputs(command->is_unchecked ? " --no-checks" : "", out);
    for (size_t i = 0; i < command->pairs_count; i++) {
        put_option(out, command->pairs[i].is_variable ? "var" : "set", command->pairs[i].text);
    }
    if (fclose(out) != 0) {
        sim_no_memory();
    }
    return text;
}
