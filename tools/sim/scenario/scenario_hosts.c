/* tools/sim/scenario/scenario_hosts.c - sets of hosts in a scenario's text. */
#include "tools/sim/scenario/scenario.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static bool take_range(struct scenario *scenario, uint64_t first, uint64_t last, uint64_t step,
                       struct host_list *out) {
    uint32_t hosts = scenario->settings.hosts;
    if (last >= hosts) {
        return scenario_fail(scenario, "hosts are 0..%u", hosts - 1);
    }
    if (first > last || step == 0) {
        return scenario_fail(scenario, "no hosts: %s",
                             step == 0 ? "the step is 0"
                                       : "the first host is greater than the last");
    }
    out->count = (uint32_t)((last - first) / step) + 1;
    for (uint32_t i = 0; i < out->count; i++) {
        out->numbers[i] = (uint32_t)(first + i * step);
    }
    return true;
}

static int by_number(const void *left, const void *right) {
    uint32_t a = *(const uint32_t *)left;
    uint32_t b = *(const uint32_t *)right;
    return (a > b) - (a < b);
}

/* `count` of 1..hosts-1: host 0 is the one that others join through. */
static bool take_random(struct scenario *scenario, uint64_t count, struct host_list *out) {
    uint32_t hosts = scenario->settings.hosts;
    if (count == 0 || count >= hosts) {
        return scenario_fail(scenario,
                             "of %u hosts, at most %u can be chosen at random (host 0 never "
                             "is)",
                             hosts, hosts - 1);
    }
    if (!take_range(scenario, 1, hosts - 1, 1, out)) {
        return false;
    }
    random_shuffle_u32(&scenario->random, out->numbers, out->count);
    out->count = (uint32_t)count;
    qsort(out->numbers, out->count, sizeof(*out->numbers), by_number);
    return true;
}

static uint64_t host_number(const char **at) {
    char *end;
    errno = 0;
    unsigned long long number = strtoull(*at, &end, 10);
    bool is_number = **at >= '0' && **at <= '9' && errno == 0;
    *at = end;
    return is_number ? number : UINT64_MAX;
}

static bool take_literal(struct scenario *scenario, const char *word, struct host_list *out) {
    const char *at = word;
    uint64_t first = host_number(&at);
    uint64_t last = first;
    uint64_t step = 1;
    if (strncmp(at, "..", 2) == 0) {
        at += 2;
        last = host_number(&at);
    }
    if (*at == '/') {
        at++;
        step = host_number(&at);
    }
    if (*at != '\0' || first == UINT64_MAX || last == UINT64_MAX || step == UINT64_MAX) {
        return scenario_fail(scenario, "\"%s\" is not a set of hosts", word);
    }
    return take_range(scenario, first, last, step, out);
}

static bool is_word_for_many(const char *word) {
    return strcmp(word, "all") == 0 || strcmp(word, "rest") == 0 || strcmp(word, "lower") == 0 ||
           strcmp(word, "upper") == 0;
}

bool scenario_is_host_word(const char *word) {
    return is_word_for_many(word) || strcmp(word, "random") == 0 || (*word >= '0' && *word <= '9');
}

/* Words for many. "rest" is all but the one that they join through. */
static bool take_word(struct scenario *scenario, const char *word, struct host_list *out) {
    uint32_t hosts = scenario->settings.hosts;
    if (strcmp(word, "all") == 0) {
        return take_range(scenario, 0, hosts - 1, 1, out);
    }
    if (hosts < 2) {
        return scenario_fail(scenario, "\"%s\" needs at least two hosts", word);
    }
    return strcmp(word, "rest") == 0    ? take_range(scenario, 1, hosts - 1, 1, out)
           : strcmp(word, "lower") == 0 ? take_range(scenario, 0, hosts / 2 - 1, 1, out)
                                        : take_range(scenario, hosts / 2, hosts - 1, 1, out);
}

/* A number of hosts, or a percentage of all, which is at least one. */
static bool read_count(struct scenario *scenario, const char *word, uint64_t *count_out) {
    uint64_t ppm = 0;
    int64_t number = 0;
    if (strchr(word, '%') == NULL) {
        const bool ok = scenario_number(scenario, word, &number);
        *count_out = number > 0 ? (uint64_t)number : 0;
        return ok;
    }
    const bool ok = scenario_share(scenario, word, &ppm);
    const uint64_t share = (scenario->settings.hosts * ppm + SIM_MILLION / 2) / SIM_MILLION;
    *count_out = share > 0 ? share : 1;
    return ok;
}

/* `end` is "first" or "last". */
static bool take_end(struct scenario *scenario, const char *end, const char *word,
                     struct host_list *out) {
    const uint32_t hosts = scenario->settings.hosts;
    uint64_t count;
    if (!read_count(scenario, word, &count)) {
        return false;
    }
    if (count == 0 || count > hosts) {
        return scenario_fail(scenario, "%s: expected 1..%u or a percentage, not %s", end, hosts,
                             word);
    }
    const uint64_t first = strcmp(end, "first") == 0 ? 0 : hosts - count;
    return take_range(scenario, first, first + count - 1, 1, out);
}

static bool take_zone(struct scenario *scenario, const char *word, struct host_list *out) {
    const struct sim_settings *settings = &scenario->settings;
    int64_t zone;
    if (settings->zones == 0) {
        return scenario_fail(scenario,
                             "zone %s: there are no zones; put \"zones N\" before this line", word);
    }
    return scenario_number_in(scenario, "zone", word, 0, (int64_t)settings->zones - 1, &zone) &&
           take_range(scenario, (uint64_t)zone, settings->hosts - 1, settings->zones, out);
}

/* The complement of a zone is listed zone by zone, so that it takes few actions. */
void scenario_hosts_complement(const struct sim_settings *settings, struct host_list *list) {
    bool is_listed[SIM_HOSTS_MAX] = {false};
    const bool is_zoned = list->count > 1 && scenario_hosts_run(list, 0).step == settings->zones;
    const uint32_t step = is_zoned ? (uint32_t)settings->zones : 1;
    for (uint32_t i = 0; i < list->count; i++) {
        is_listed[list->numbers[i]] = true;
    }
    list->count = 0;
    for (uint32_t first = 0; first < step; first++) {
        for (uint32_t host = first; host < settings->hosts; host += step) {
            if (!is_listed[host]) {
                list->numbers[list->count++] = host;
            }
        }
    }
}

const struct host_list *scenario_group_named(const struct scenario *scenario, const char *name) {
    for (uint32_t i = 0; i < scenario->groups_count; i++) {
        if (strcmp(name, scenario->groups[i].name) == 0) {
            return &scenario->groups[i].hosts;
        }
    }
    return NULL;
}

/* These keywords are valid group names, and the group takes precedence. */
static bool is_keyword(const struct scenario *scenario, const char *word, const char *keyword) {
    return strcmp(word, keyword) == 0 && scenario_group_named(scenario, word) == NULL;
}

static bool take_set(struct scenario *scenario, char **words, uint32_t count, struct host_list *out,
                     uint32_t *words_out) {
    *words_out = 2;
    if (count > 1 && strcmp(words[1], "random") == 0) {
        uint64_t drawn;
        return read_count(scenario, words[0], &drawn) && take_random(scenario, drawn, out);
    }
    if (count > 1 && is_keyword(scenario, words[0], "zone")) {
        return take_zone(scenario, words[1], out);
    }
    if (count > 1 &&
        (is_keyword(scenario, words[0], "first") || is_keyword(scenario, words[0], "last"))) {
        return take_end(scenario, words[0], words[1], out);
    }
    *words_out = 1;
    const struct host_list *group = scenario_group_named(scenario, words[0]);
    if (group != NULL) {
        *out = *group;
        return true;
    }
    if (strcmp(words[0], "none") == 0) {
        out->count = 0;
        return true;
    }
    return is_word_for_many(words[0]) ? take_word(scenario, words[0], out)
                                      : take_literal(scenario, words[0], out);
}

static void remove_hosts(struct host_list *list, const struct host_list *removed) {
    bool is_removed[SIM_HOSTS_MAX] = {false};
    uint32_t kept = 0;
    for (uint32_t i = 0; i < removed->count; i++) {
        is_removed[removed->numbers[i]] = true;
    }
    for (uint32_t i = 0; i < list->count; i++) {
        if (!is_removed[list->numbers[i]]) {
            list->numbers[kept++] = list->numbers[i];
        }
    }
    list->count = kept;
}

bool scenario_hosts(struct scenario *scenario, char **words, uint32_t count,
                    struct host_list *hosts_out, uint32_t *words_out) {
    const uint32_t negated = count > 0 && is_keyword(scenario, words[0], "not");
    hosts_out->count = 0;
    if (count == negated) {
        return scenario_fail(scenario, "missing hosts: expected, for example, 7, 0..49, all or 10 "
                                       "random");
    }
    if (!take_set(scenario, words + negated, count - negated, hosts_out, words_out)) {
        return false;
    }
    if (negated) {
        scenario_hosts_complement(&scenario->settings, hosts_out);
        ++*words_out;
    }
    while (*words_out + 1 < count && strcmp(words[*words_out], "except") == 0) {
        struct host_list removed = {0};
        const uint32_t at = *words_out + 1;
        if (!take_set(scenario, words + at, count - at, &removed, words_out)) {
            return false;
        }
        remove_hosts(hosts_out, &removed);
        *words_out += at;
    }
    return true;
}

struct sim_hosts scenario_hosts_run(const struct host_list *hosts, uint32_t at) {
    struct sim_hosts run = {.first = hosts->numbers[at], .count = 1, .step = 1};
    if (at + 1 < hosts->count && hosts->numbers[at + 1] > run.first) {
        run.step = hosts->numbers[at + 1] - hosts->numbers[at];
        while (at + run.count < hosts->count &&
               hosts->numbers[at + run.count] == run.first + run.count * run.step) {
            run.count++;
        }
    }
    return run;
}

void scenario_hosts_write(const struct sim_hosts *hosts, FILE *out) {
    fprintf(out, " %u", hosts->first);
    if (hosts->count > 1) {
        fprintf(out, "..%u", hosts->first + (hosts->count - 1) * hosts->step);
    }
    if (hosts->step > 1) {
        fprintf(out, "/%u", hosts->step);
    }
}
