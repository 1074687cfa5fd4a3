/* tools/sim/scenario/scenario_verbs.c - the verbs of a scenario: words to actions and back.
 *
 *     VERB HOSTS [AMOUNT] [to|from HOSTS] [through HOST] [after TIME] [for TIME]
 *         [elsewhere] [blank|kept] [process]
 *
 * One row of the table says what a verb is and what its amount is. */
#include "membership/rules/limits.h"
#include "tools/sim/scenario/scenario.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum amount { NO_AMOUNT, AMOUNT_SHARE, AMOUNT_TIME, AMOUNT_HOST, AMOUNT_NUMBER };

static const struct verb {
    const char *name;
    enum amount amount;
    int64_t min, max; /* of a number */
} verbs[SIM_ACTION_KINDS] = {
    [SIM_START] = {.name = "start"},
    [SIM_CRASH] = {.name = "crash"},
    [SIM_RESTART] = {.name = "restart"},
    [SIM_LEAVE] = {.name = "leave"},
    [SIM_JOIN] = {.name = "join"},
    [SIM_METADATA] = {.name = "metadata"},
    [SIM_EVICT] = {.name = "evict", .amount = AMOUNT_HOST},
    [SIM_PAUSE] = {.name = "pause"},
    [SIM_STALL_GOSSIP] = {.name = "stall-gossip"},
    [SIM_STALL_DETECTOR] = {.name = "stall-detector"},
    [SIM_DEAF] = {.name = "deaf"},
    [SIM_SLOW] = {.name = "slow", .amount = AMOUNT_TIME},
    [SIM_LOSS_IN] = {.name = "loss-in", .amount = AMOUNT_SHARE},
    [SIM_LOSS_OUT] = {.name = "loss-out", .amount = AMOUNT_SHARE},
    [SIM_CUT] = {.name = "cut"},
    [SIM_DELAY] = {.name = "delay", .amount = AMOUNT_TIME},
    [SIM_CAPACITY] = {"capacity", AMOUNT_NUMBER, 1, INT64_C(1000000000000)}, /* bytes per second */
    /* ms; of a generation that is further ahead all is refused */
    [SIM_CLOCK_STEP] = {"clock-step", AMOUNT_NUMBER, -(int64_t)GENERATION_AHEAD_MAX_MS,
                        (int64_t)GENERATION_AHEAD_MAX_MS},
    [SIM_CLOCK_DRIFT] = {"clock-drift", AMOUNT_NUMBER, -SIM_MILLION / 2, SIM_MILLION / 2}, /* ppm */
    [SIM_LATER_VERSION] = {.name = "later-version"},
    [SIM_HIDDEN] = {.name = "hidden"},
    [SIM_TWO_ADDRESSES] = {.name = "two-addresses"},
    [SIM_DUPLICATE] = {.name = "duplicate", .amount = AMOUNT_SHARE},
    [SIM_REPLAY] = {.name = "replay", .amount = AMOUNT_SHARE},
    [SIM_LOSS] = {.name = "loss", .amount = AMOUNT_SHARE},
    [SIM_HEAL] = {.name = "heal"},
    [SIM_BROADCAST] = {"broadcast", AMOUNT_NUMBER, 0, BROADCAST_BYTES_MAX}, /* bytes */
    [SIM_EARLIER_VERSION] = {.name = "earlier-version"},
    [SIM_INSTALL] = {"install", AMOUNT_NUMBER, 1, INT64_MAX}, /* version */
    [SIM_HINT] = {.name = "hint", .amount = AMOUNT_HOST},
    [SIM_LINK_DELAY] = {.name = "link-delay", .amount = AMOUNT_TIME},
    [SIM_UPLINK] = {"uplink", AMOUNT_NUMBER, 1, INT64_C(1000000000000)}, /* bytes per second */
};

/* 0: no verb has this name. */
static uint8_t kind_named(const char *name) {
    uint8_t kind = SIM_ACTION_KINDS - 1;
    while (kind > 0 && strcmp(name, verbs[kind].name) != 0) {
        kind--;
    }
    return kind;
}

const char *scenario_verb_name(uint8_t kind) {
    return verbs[kind].name;
}

static bool joins(uint8_t kind) {
    return kind == SIM_START || kind == SIM_RESTART || kind == SIM_JOIN;
}

/* What a line says, before it is spread over hosts. */
struct line {
    const struct verb *verb;
    struct sim_action action;
    struct host_list who, other;
    bool has_other;
    bool is_two_way; /* "from": both ways */
};

static bool read_amount(struct scenario *scenario, struct line *line, const char *word) {
    const struct verb *verb = line->verb;
    int64_t *amount = &line->action.amount;
    switch (verb->amount) {
    case AMOUNT_SHARE:
        return scenario_share(scenario, word, (uint64_t *)amount);
    case AMOUNT_TIME:
        return scenario_time(scenario, word, (uint64_t *)amount);
    case AMOUNT_HOST:
        return scenario_number_in(scenario, verb->name, word, 0, scenario->settings.hosts - 1,
                                  amount);
    default:
        return scenario_number_in(scenario, verb->name, word, verb->min, verb->max, amount);
    }
}

static bool read_through(struct scenario *scenario, struct line *line, const char *word) {
    const struct host_list *group = scenario_group_named(scenario, word);
    if (group != NULL && group->count > 0) {
        /* A random host of the group, but a host cannot join through itself. */
        const uint64_t at = random_below(&scenario->random, group->count);
        const bool is_self = line->who.count == 1 && line->who.numbers[0] == group->numbers[at];
        line->action.amount = group->numbers[(at + is_self) % group->count];
        return true;
    }
    if (!scenario_number(scenario, word, &line->action.amount)) {
        return false;
    }
    if (line->action.amount < -1 || line->action.amount >= scenario->settings.hosts) {
        return scenario_fail(scenario, "through %s: hosts are 0..%" PRIu32 ", or -1 for none", word,
                             scenario->settings.hosts - 1);
    }
    return true;
}

/* A word that another one, or hosts, must follow. */
static bool wants_more(const struct line *line, const char *word) {
    const uint8_t kind = line->action.kind;
    return (strcmp(word, "for") == 0 && sim_is_fault(kind)) ||
           (strcmp(word, "after") == 0 && kind == SIM_RESTART) ||
           (strcmp(word, "through") == 0 && joins(kind)) ||
           ((strcmp(word, "to") == 0 || strcmp(word, "from") == 0) && sim_is_of_links(kind) &&
            !line->has_other);
}

/* What comes after such a word; *at goes behind it. */
static bool read_more(struct scenario *scenario, struct line *line, char **words, uint32_t count,
                      uint32_t *at) {
    const char *word = words[*at - 1];
    uint32_t used = 1;
    bool ok;
    if (strcmp(word, "through") == 0) {
        ok = read_through(scenario, line, words[*at]);
    } else if (strcmp(word, "to") == 0 || strcmp(word, "from") == 0) {
        line->has_other = true;
        line->is_two_way = strcmp(word, "from") == 0;
        ok = scenario_hosts(scenario, words + *at, count - *at, &line->other, &used);
    } else {
        ok = scenario_time(scenario, words[*at], &line->action.duration_ns);
        if (ok && line->action.duration_ns == 0 && sim_is_fault(line->action.kind)) {
            return scenario_fail(scenario,
                                 "for 0: the duration must be greater than 0; omit `for` to "
                                 "make the fault permanent");
        }
    }
    *at += used;
    return ok;
}

/* What may follow in any order. */
static bool read_rest(struct scenario *scenario, struct line *line, char **words, uint32_t count,
                      uint32_t at) {
    bool is_restart = line->action.kind == SIM_RESTART;
    while (at < count) {
        const char *word = words[at++];
        if (wants_more(line, word)) {
            if (at == count) {
                return scenario_fail(scenario, "%s: missing value after \"%s\"", line->verb->name,
                                     word);
            }
            if (!read_more(scenario, line, words, count, &at)) {
                return false;
            }
        } else if (strcmp(word, "elsewhere") == 0 && is_restart) {
            line->action.flag |= SIM_RESTART_OTHER_ADDRESS;
        } else if (strcmp(word, "blank") == 0 && is_restart) {
            line->action.flag |= SIM_RESTART_FORGETS;
        } else if (strcmp(word, "kept") == 0 && is_restart) {
            line->action.flag &= (uint8_t)~SIM_RESTART_FORGETS;
        } else if (strcmp(word, "process") == 0 && line->action.kind == SIM_CRASH) {
            line->action.flag |= SIM_CRASH_PROCESS;
        } else {
            return scenario_fail(scenario, "%s: unexpected word \"%s\"", line->verb->name, word);
        }
    }
    return true;
}

static bool spread(struct scenario *scenario, struct line *line) {
    struct sim_action action = line->action;
    if (sim_is_of_network(action.kind)) {
        return scenario_add(scenario, &action);
    }
    if (action.kind == SIM_UPLINK && line->who.count > 0 &&
        scenario_hosts_run(&line->who, 0).count < line->who.count) {
        return scenario_fail(scenario, "uplink: the hosts must be evenly spaced, as in 10..19 or "
                                       "zone 2");
    }
    for (uint32_t at = 0; at < line->who.count; at += action.who.count) {
        action.who = scenario_hosts_run(&line->who, at);
        if (!sim_is_of_links(action.kind)) {
            if (!scenario_add(scenario, &action)) {
                return false;
            }
            continue;
        }
        for (uint32_t i = 0; i < line->other.count; i += action.other.count) {
            struct sim_action back = action;
            action.other = scenario_hosts_run(&line->other, i);
            back.who = action.other;
            back.other = action.who;
            if (!scenario_add(scenario, &action) ||
                (line->is_two_way && !scenario_add(scenario, &back))) {
                return false;
            }
        }
    }
    return true;
}

static bool read_line(struct scenario *scenario, struct line *line, char **words, uint32_t count) {
    static char all[] = "all";
    char *everyone[] = {words[0], all};
    const uint8_t kind = line->action.kind;
    uint32_t at = 1;
    uint32_t used = 0;
    if (kind == SIM_HEAL && count == 1) {
        words = everyone;
        count = 2;
    }
    if (!sim_is_of_network(kind)) {
        if (!scenario_hosts(scenario, words + at, count - at, &line->who, &used)) {
            return false;
        }
        at += used;
    }
    if (line->verb->amount != NO_AMOUNT) {
        if (at >= count) {
            return scenario_fail(scenario, "%s: missing amount", line->verb->name);
        }
        if (!read_amount(scenario, line, words[at++])) {
            return false;
        }
    }
    return read_rest(scenario, line, words, count, at) &&
           (!sim_is_of_links(kind) || line->has_other ||
            scenario_fail(scenario, "%s: missing \"to HOSTS\" or \"from HOSTS\"",
                          line->verb->name));
}

bool scenario_verb(struct scenario *scenario, uint64_t at_ns, char **words, uint32_t count) {
    struct line line; /* not all of it is cleared: its lists are long */
    const uint8_t kind = kind_named(words[0]);
    if (kind == 0) {
        return scenario_fail(scenario, "\"%s\" is not an action", words[0]);
    }
    line.verb = &verbs[kind];
    line.action = (struct sim_action){.at_ns = at_ns, .kind = kind};
    line.other.count = 0;
    line.has_other = false;
    line.is_two_way = false;
    if (at_ns >= scenario->last_ns) {
        scenario->last_ns = at_ns;
        scenario->last_line = scenario->line;
    }
    scenario->is_booting |= kind == SIM_START && at_ns == 0;
    return read_line(scenario, &line, words, count) && spread(scenario, &line);
}

void scenario_verb_write(const struct sim_action *action, FILE *out) {
    static const char *const units[] = {
        [AMOUNT_SHARE] = "ppm", [AMOUNT_TIME] = "ns", [AMOUNT_HOST] = "", [AMOUNT_NUMBER] = ""};
    const struct verb *verb = &verbs[action->kind];
    fprintf(out, "at %" PRIu64 "ns %s", action->at_ns, verb->name);
    if (!sim_is_of_network(action->kind)) {
        scenario_hosts_write(&action->who, out);
    }
    if (verb->amount != NO_AMOUNT) {
        fprintf(out, " %" PRId64 "%s", action->amount, units[verb->amount]);
    }
    if (sim_is_of_links(action->kind)) {
        fputs(" to", out);
        scenario_hosts_write(&action->other, out);
    }
    if (joins(action->kind)) {
        fprintf(out, " through %" PRId64, action->amount);
    }
    if (action->kind == SIM_RESTART) {
        fprintf(out, " after %" PRIu64 "ns%s%s", action->duration_ns,
                action->flag & SIM_RESTART_OTHER_ADDRESS ? " elsewhere" : "",
                action->flag & SIM_RESTART_FORGETS ? " blank" : "");
    } else if (action->kind == SIM_CRASH && (action->flag & SIM_CRASH_PROCESS)) {
        fputs(" process", out);
    } else if (sim_is_fault(action->kind) && action->duration_ns > 0) {
        fprintf(out, " for %" PRIu64 "ns", action->duration_ns);
    }
    fputc('\n', out);
}
