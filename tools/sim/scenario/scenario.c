/* tools/sim/scenario/scenario.c - see scenario.h: lines, words and variables. */
#include "tools/sim/scenario/scenario.h"
#include "tools/sim/engine/sim_memory.h"
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REPEATS_MAX = 100000 };

struct random scenario_random(uint64_t seed) {
    return random_of_seed(seed ^ UINT64_C(0x7363656e6172696f));
}

void scenario_init(struct scenario *scenario, const struct sim_settings *settings) {
    *scenario = (struct scenario){.settings = *settings};
    scenario->random = scenario_random(settings->seed);
}

void scenario_deinit(struct scenario *scenario) {
    free(scenario->actions);
    scenario->actions = NULL;
    scenario->count = scenario->capacity = 0;
}

bool scenario_add(struct scenario *scenario, const struct sim_action *action) {
    if (scenario->count == SCENARIO_ACTIONS_MAX) {
        return scenario_fail(scenario, "more than %d actions", SCENARIO_ACTIONS_MAX);
    }
    scenario->actions = sim_reserve_one(scenario->actions, scenario->count, &scenario->capacity,
                                        sizeof(*scenario->actions));
    struct sim_action *added = &scenario->actions[scenario->count++];
    *added = *action;
    /* One way to say it: written and read back, it is the same action. */
    if (sim_is_of_network(action->kind)) {
        added->who = (struct sim_hosts){0, scenario->settings.hosts, 1};
    }
    sim_hosts_trim(&added->who, scenario->settings.hosts);
    sim_hosts_trim(&added->other, scenario->settings.hosts);
    return true;
}

static bool is_letter(char c) {
    return c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* How many of these bytes are a variable's name: a letter, then letters and digits. */
static size_t name_bytes(const char *text, size_t bytes) {
    size_t count = 0;
    while (count < bytes &&
           (is_letter(text[count]) || (count > 0 && text[count] >= '0' && text[count] <= '9'))) {
        count++;
    }
    return count;
}

static struct scenario_pair *variable_named(struct scenario *scenario, const char *name,
                                            size_t bytes) {
    for (uint32_t i = 0; i < scenario->variables_count; i++) {
        struct scenario_pair *pair = &scenario->variables[i];
        if (strlen(pair->name) == bytes && memcmp(pair->name, name, bytes) == 0) {
            return pair;
        }
    }
    return NULL;
}

/* Replaces a value such as "3~100" or "10~40%" with a random integer of that range, and its
 * unit. */
static bool draw_value(struct scenario *scenario, struct scenario_pair *pair) {
    char *end;
    const uint64_t low = strtoull(pair->value, &end, 10);
    if (!isdigit((unsigned char)pair->value[0]) || end[0] != '~' ||
        !isdigit((unsigned char)end[1])) {
        return true;
    }
    const uint64_t high = strtoull(end + 1, &end, 10);
    if (high < low || high > UINT32_MAX || *end == '.') {
        return scenario_fail(
            scenario, "var: %s is not an ascending range of integers, such as 3~100", pair->value);
    }
    char drawn[sizeof(pair->value)];
    snprintf(drawn, sizeof(drawn), "%" PRIu64 "%s",
             low + random_below(&scenario->random, high - low + 1), end);
    snprintf(pair->value, sizeof(pair->value), "%s", drawn);
    scenario->is_drawn = true;
    return true;
}

bool scenario_declare_variable(struct scenario *scenario, const char *name, const char *value) {
    size_t bytes = strlen(name);
    const struct scenario_pair *pair = variable_named(scenario, name, bytes);
    if (bytes == 0 || name_bytes(name, bytes) != bytes) {
        return scenario_fail(scenario,
                             "var: a name must be a letter or _ followed by letters, digits and "
                             "_, not \"%.32s\"",
                             name);
    }
    if (pair != NULL && pair->is_declared) {
        return scenario_fail(scenario, "var: %s is already defined", name);
    }
    if (!scenario_set_variable(scenario, name, value)) {
        return false;
    }
    struct scenario_pair *declared = variable_named(scenario, name, bytes);
    declared->is_declared = true;
    return draw_value(scenario, declared);
}

bool scenario_set_variable(struct scenario *scenario, const char *name, const char *value) {
    struct scenario_pair *pair = variable_named(scenario, name, strlen(name));
    if (pair != NULL) {
        return true; /* said before: the first word counts */
    }
    if (scenario->variables_count == SCENARIO_VARIABLES_MAX) {
        return scenario_fail(scenario, "var: more than %d variables", SCENARIO_VARIABLES_MAX);
    }
    if (strlen(name) >= sizeof(pair->name) || strlen(value) >= sizeof(pair->value)) {
        return scenario_fail(scenario,
                             "var: the name \"%.32s\" is longer than %zu bytes, or its "
                             "value longer than %zu",
                             name, sizeof(pair->name) - 1, sizeof(pair->value) - 1);
    }
    pair = &scenario->variables[scenario->variables_count++];
    snprintf(pair->name, sizeof(pair->name), "%s", name);
    snprintf(pair->value, sizeof(pair->value), "%s", value);
    return true;
}

/* $NAME becomes its value; a # and what follows goes. $ and a digit are left for `set`. */
static bool expand(struct scenario *scenario, const char *line, size_t bytes, char *out,
                   size_t out_bytes) {
    size_t used = 0;
    for (size_t at = 0; at < bytes && line[at] != '#';) {
        const char *from = line + at;
        size_t count = 1;
        if (line[at] == '$' && !isdigit((unsigned char)line[at + 1])) {
            size_t length = name_bytes(from + 1, bytes - at - 1);
            const struct scenario_pair *pair = variable_named(scenario, from + 1, length);
            if (pair == NULL) {
                return scenario_fail(scenario, "undefined variable $%.*s", (int)length, from + 1);
            }
            at += 1 + length;
            from = pair->value;
            count = strlen(pair->value);
        } else {
            at++;
        }
        if (used + count >= out_bytes) {
            return scenario_fail(scenario, "the line is longer than %d bytes",
                                 SCENARIO_LINE_BYTES - 1);
        }
        memcpy(out + used, from, count);
        used += count;
    }
    out[used] = '\0';
    return true;
}

/* Splits a line into words. Returns SCENARIO_WORDS_MAX + 1 if there are too many. */
static uint32_t split(char *line, char **words) {
    static const char blanks[] = " \t\r";
    uint32_t count = 0;
    char *rest;
    for (char *word = strtok_r(line, blanks, &rest); word != NULL && count <= SCENARIO_WORDS_MAX;
         word = strtok_r(NULL, blanks, &rest)) {
        words[count++] = word;
    }
    return count;
}

/* When things happen: once, again and again, to one host after another.
 *
 *     at TIME [every TIME until TIME] [roll HOSTS gap|over TIME] VERB ... */

/* roll HOSTS gap|over TIME VERB [what follows the hosts]: one host after another. */
static bool read_roll(struct scenario *scenario, uint64_t at_ns, char **words, uint32_t count) {
    struct host_list hosts;
    uint32_t used;
    uint64_t time_ns;
    char *line[SCENARIO_WORDS_MAX];
    char number[16];
    if (!scenario_hosts(scenario, words, count, &hosts, &used)) {
        return false;
    }
    bool is_over = count > used && strcmp(words[used], "over") == 0;
    if (count < used + 3 || !(is_over || strcmp(words[used], "gap") == 0)) {
        return scenario_fail(scenario, "expected: at TIME roll HOSTS gap|over TIME VERB ...");
    }
    if (!scenario_time(scenario, words[used + 1], &time_ns)) {
        return false;
    }
    uint32_t rest = count - used - 3;
    for (uint32_t i = 0; i < hosts.count; i++) {
        uint64_t after_ns = is_over ? time_ns / hosts.count * i : time_ns * i;
        snprintf(number, sizeof(number), "%" PRIu32, hosts.numbers[i]);
        line[0] = words[used + 2];
        line[1] = number;
        memcpy(line + 2, words + used + 3, rest * sizeof(*line));
        if (!scenario_verb(scenario, at_ns + after_ns, line, rest + 2)) {
            return false;
        }
    }
    return true;
}

static bool read_what(struct scenario *scenario, uint64_t at_ns, char **words, uint32_t count) {
    return strcmp(words[0], "roll") == 0 ? read_roll(scenario, at_ns, words + 1, count - 1)
                                         : scenario_verb(scenario, at_ns, words, count);
}

static bool read_every(struct scenario *scenario, uint64_t at_ns, char **words, uint32_t count) {
    uint64_t every_ns;
    uint64_t until_ns;
    if (count < 5 || strcmp(words[2], "until") != 0) {
        return scenario_fail(scenario, "expected: at TIME every TIME until TIME VERB ...");
    }
    if (!scenario_time(scenario, words[1], &every_ns) ||
        !scenario_time(scenario, words[3], &until_ns)) {
        return false;
    }
    if (every_ns == 0) {
        return scenario_fail(scenario, "every: the interval must be greater than 0");
    }
    if (until_ns < at_ns) {
        return scenario_fail(scenario, "until %s is before the start time", words[3]);
    }
    if ((until_ns - at_ns) / every_ns > REPEATS_MAX) {
        return scenario_fail(scenario, "every %s until %s: more than %d times", words[1], words[3],
                             REPEATS_MAX);
    }
    for (; at_ns <= until_ns; at_ns += every_ns) {
        if (!read_what(scenario, at_ns, words + 4, count - 4)) {
            return false;
        }
    }
    return true;
}

static bool read_at(struct scenario *scenario, char **words, uint32_t count) {
    uint64_t at_ns;
    if (count < 3) {
        return scenario_fail(scenario, "expected: at TIME VERB ..., or at TIME mark");
    }
    if (!scenario_time(scenario, words[1], &at_ns)) {
        return false;
    }
    if (strcmp(words[2], "mark") == 0 && count == 3) {
        if (scenario->mark_line > 0) {
            return scenario_fail(scenario,
                                 "only one mark is allowed; the first is on line %" PRIu32,
                                 scenario->mark_line);
        }
        scenario->mark_ns = at_ns;
        scenario->mark_line = scenario->line;
        return true;
    }
    scenario->is_drawn = true;
    if (strcmp(words[2], "every") == 0) {
        return read_every(scenario, at_ns, words + 2, count - 2);
    }
    return read_what(scenario, at_ns, words + 2, count - 2);
}

static bool read_line(struct scenario *scenario, const char *line, size_t bytes) {
    char text[SCENARIO_LINE_BYTES];
    char *words[SCENARIO_WORDS_MAX + 1];
    if (!expand(scenario, line, bytes, text, sizeof(text))) {
        return false;
    }
    uint32_t count = split(text, words);
    if (count == 0) {
        return true;
    }
    scenario->has_words = true;
    if (count > SCENARIO_WORDS_MAX) {
        return scenario_fail(scenario, "more than %d words", SCENARIO_WORDS_MAX);
    }
    if (strcmp(words[0], "at") == 0) {
        return read_at(scenario, words, count);
    }
    return scenario_setting(scenario, words, count);
}

static double seconds(uint64_t ns) {
    return (double)ns / (double)NS_PER_S;
}

/* What begins when the run is over would be left out in silence. Only now is its length known. */
static bool check_end(struct scenario *scenario) {
    uint64_t end_ns =
        scenario->duration_ns > 0 ? scenario->duration_ns : SCENARIO_DURATION_USUAL_NS;
    if (scenario->mark_line > 0 && scenario->mark_ns >= end_ns) {
        scenario->line = scenario->mark_line;
        return scenario_fail(scenario, "the mark at %.9g s is not before the end, at %.9g s",
                             seconds(scenario->mark_ns), seconds(end_ns));
    }
    if (scenario->last_line > 0 && scenario->last_ns >= end_ns &&
        !(scenario->fixed & SCENARIO_FIXED_DURATION)) {
        scenario->line = scenario->last_line;
        return scenario_fail(scenario,
                             "the action at %.9g s is not before the end, at %.9g s (duration)",
                             seconds(scenario->last_ns), seconds(end_ns));
    }
    return true;
}

static bool read_lines(struct scenario *scenario, const char *text) {
    for (const char *at = text; *at != '\0';) {
        size_t bytes = strcspn(at, "\n");
        scenario->line++;
        if (!read_line(scenario, at, bytes)) {
            return false;
        }
        at += bytes + (at[bytes] == '\n');
    }
    return true;
}

/* An empty file is a failed export or a wrong name, not a wish for a run in which nothing happens.
 */
static bool check_words(struct scenario *scenario) {
    scenario->line = scenario->line > 0 ? scenario->line : 1;
    return scenario->has_words ||
           scenario_fail(scenario, "the scenario is empty; add an action such as \"at 10 crash "
                                   "1\", or omit --scenario");
}

bool scenario_read(struct scenario *scenario, const char *file, const char *text) {
    scenario->line = 0;
    scenario->has_words = false;
    if (read_lines(scenario, text) && check_words(scenario) && check_end(scenario)) {
        return true;
    }
    char reason[SCENARIO_REASON_BYTES];
    snprintf(reason, sizeof(reason), "%s", scenario->reason);
    return scenario_fail(scenario, "%.60s:%u: %.180s", file, scenario->line, reason);
}

bool scenario_complete(struct scenario *scenario) {
    const uint32_t hosts = scenario->settings.hosts;
    const struct sim_action starts[] = {{.kind = SIM_START, .amount = -1, .who = {0, 1, 1}},
                                        {.kind = SIM_START, .amount = 0, .who = {1, hosts - 1, 1}}};
    const size_t added = hosts > 1 ? 2 : 1;
    if (scenario->is_booting) {
        return true;
    }
    for (size_t i = 0; i < added; i++) {
        if (!scenario_add(scenario, &starts[i])) {
            return false;
        }
    }
    /* Before all else, so in front: actions of one instant happen in the order of the list. */
    memmove(scenario->actions + added, scenario->actions,
            (scenario->count - added) * sizeof(*scenario->actions));
    memcpy(scenario->actions, starts, added * sizeof(*starts));
    scenario->is_booting = true;
    scenario->has_implicit_starts = true;
    return true;
}
