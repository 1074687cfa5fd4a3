/* bench/gossip/updates.c - what does an update cost, and how soon do all members have it?
 *
 * Forming a large simulated cluster takes far longer than an update does. So one is formed, and
 * each trial of each case (cases.c) runs in a fork of it.
 *
 * Exit codes: 0 printed, 1 a trial failed or an update never arrived, 2 usage. */
#include "base/min_max.h"
#include "bench/common/columns.h"
#include "bench/common/quantity.h"
#include "bench/common/report.h"
#include "bench/gossip/cases.h"
#include <inttypes.h>
#include <math.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MEMBERS_MIN = 10, MEMBERS_MAX = 9000, FORMATION_SECONDS_MAX = 120, CALM_SECONDS = 10 };

static const char help[] =
    "usage: bench_updates [--json] [--members N] [--small-zone N] [--distance MS]\n"
    "                     [--trials N] [--case N]\n"
    "\n"
    "Changes the metadata of members of a simulated cluster in three zones, with and without\n"
    "faults. Prints what each update costs, and how soon the members have it.\n"
    "\n"
    "  --json          one JSON object instead of the table\n"
    "  --members N     members, 10..9000 (100)\n"
    "  --small-zone N  the third zone has at most this many of them (a third)\n"
    "  --distance MS   one-way delay between the third zone and the others (none)\n"
    "  --trials N      updates in each case that has a single one (10)\n"
    "  --case N        only this row of the table\n"
    "  --help          this text\n";

struct options {
    size_t members, small_zone, distance_ms, trials, only;
};

static bool has_formed(const struct sim *sim, size_t members) {
    for (uint32_t host = 0; host < sim_settings(sim)->hosts; host++) {
        if (sim_is_up(sim, host) &&
            table_size(membership_table(sim_gossip(sim, host)->membership)) < members) {
            return false;
        }
    }
    return true;
}

static void move_third_zone(struct sim *sim, uint64_t distance_ns) {
    const uint32_t hosts = sim_settings(sim)->hosts;
    const struct sim_hosts third = {2, hosts, CASE_ZONES};
    for (uint32_t zone = 0; zone < 2; zone++) {
        const struct sim_hosts near = {zone, hosts, CASE_ZONES};
        struct sim_action delay = {
            .kind = SIM_LINK_DELAY, .who = near, .other = third, .amount = (int64_t)distance_ns};
        sim_act(sim, &delay);
        delay.who = third;
        delay.other = near;
        sim_act(sim, &delay);
    }
}

/* After a burst of joins, records are gossiped for a time that grows with the cluster. */
static uint64_t calm_ns(size_t members) {
    return max_of(CALM_SECONDS * NS_PER_S, members * 3 * NS_PER_MS);
}

/* Host i is in zone i mod 3, so a small zone leaves some hosts unused. Returns NULL on failure. */
static struct sim *form(const struct options *options, uint32_t *first_spare_out) {
    struct sim_settings settings;
    const size_t hosts = options->small_zone < options->members / CASE_ZONES
                             ? options->members * 3 / 2
                             : options->members;
    sim_settings_init(&settings, (uint32_t)(hosts + options->members / 10), 1);
    settings.zones = CASE_ZONES;
    settings.builds_views = false;
    struct sim *sim = sim_create(&settings);
    if (sim != NULL && options->distance_ms > 0) {
        move_third_zone(sim, options->distance_ms * NS_PER_MS);
    }
    uint32_t host = 0;
    for (size_t started = 0; sim != NULL && started < options->members; host++) {
        if (host % CASE_ZONES != 2 || host / CASE_ZONES < options->small_zone) {
            sim_act(sim, &(struct sim_action){
                             .kind = SIM_START, .who = {host, 1, 1}, .amount = host == 0 ? -1 : 0});
            started++;
        }
    }
    *first_spare_out = host;
    for (uint64_t second = 1; sim != NULL && second <= FORMATION_SECONDS_MAX; second++) {
        sim_run(sim, second * NS_PER_S);
        if (has_formed(sim, options->members)) {
            sim_run(sim, second * NS_PER_S + calm_ns(options->members));
            return sim;
        }
    }
    return NULL;
}

static bool run_trial(struct sim *sim, uint32_t first_spare, const struct update_case *wanted,
                      uint64_t seed, struct tally *shared) {
    const pid_t child = fork();
    if (child == 0) {
        struct trial trial = {.random = random_of_seed(seed), .first_spare = first_spare};
        if (!meter_start(&trial.meter, sim, shared)) {
            _exit(1);
        }
        wanted->play(&trial, wanted->amount);
        meter_finish(&trial.meter);
        _exit(trial.meter.missing > 0);
    }
    int status;
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static const struct column {
    const char *heading, *field, *unit;
} COLUMNS[] = {{"packets", "packets_per_member", ""},
               {"bytes", "bytes_per_member", "B"},
               {"between zones", "crossing_bytes", "B"},
               {"p50", "p50_ms", "ms"},
               {"p99", "p99_ms", "ms"},
               {"max", "max_ms", "ms"},
               {"after the bound", "late_deliveries", ""}};
enum { COLUMNS_COUNT = sizeof(COLUMNS) / sizeof(*COLUMNS), PRICE_COLUMNS = 3 };

static json_t *result_of(const struct update_case *measured, const struct tally *tally,
                         size_t members) {
    const double updates = (double)tally->updates;
    const double values[COLUMNS_COUNT] = {(double)tally->packets / updates / (double)members,
                                          (double)tally->bytes / updates / (double)members,
                                          (double)tally->crossing_bytes / updates,
                                          tally_quantile_ms(tally, 0.5),
                                          tally_quantile_ms(tally, 0.99),
                                          tally_quantile_ms(tally, 1),
                                          (double)tally->late};
    json_t *result = json_pack("{ss}", "case", measured->name);
    for (size_t i = 0; i < COLUMNS_COUNT; i++) {
        const bool is_omitted = i < PRICE_COLUMNS ? measured->is_unpriced : measured->is_untimed;
        json_object_set_new(result, COLUMNS[i].field,
                            report_round(is_omitted ? NAN : values[i], 4));
    }
    return result;
}

static void print_table(const json_t *results, size_t members, uint64_t bound_ns) {
    json_t *lines = json_pack("[[s]]", "case");
    for (size_t i = 0; i < COLUMNS_COUNT; i++) {
        json_array_append_new(json_array_get(lines, 0), json_string(COLUMNS[i].heading));
    }
    for (size_t row = 0; row < json_array_size(results); row++) {
        const json_t *result = json_array_get(results, row);
        json_t *line = json_pack("[O]", json_object_get(result, "case"));
        for (size_t i = 0; i < COLUMNS_COUNT; i++) {
            const json_t *value = json_object_get(result, COLUMNS[i].field);
            char text[QUANTITY_BYTES] = "";
            if (json_is_number(value) && COLUMNS[i].unit[0] != '\0') {
                (void)quantity_text(json_number_value(value), COLUMNS[i].unit, text);
            } else if (json_is_number(value)) {
                (void)quantity_number(json_number_value(value), text);
            }
            json_array_append_new(line, json_string(text));
        }
        json_array_append_new(lines, line);
    }
    columns_write(stdout, lines, "lrrrrrrr");
    json_decref(lines);
    printf("\n%zu members, whose bound is %" PRIu64 " ms. Packets and bytes are per update and "
           "member, and\ninclude all headers. The traffic between zones is per update.\n",
           members, bound_ns / NS_PER_MS);
}

/* Returns NULL if a trial has failed. */
static json_t *measure(const struct options *options, struct sim *sim, uint32_t first_spare) {
    struct tally *tally =
        mmap(NULL, sizeof(*tally), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (tally == MAP_FAILED) {
        perror("bench_updates: mmap");
        return NULL;
    }
    json_t *results = json_array();
    for (uint32_t i = 0; i < update_cases_count && results != NULL; i++) {
        const struct update_case *wanted = &update_cases[i];
        if (options->only != 0 && options->only != i + 1) {
            continue;
        }
        *tally = (struct tally){};
        bool has_passed = true;
        for (size_t seed = 1; seed <= (wanted->is_burst ? 1 : options->trials); seed++) {
            has_passed = has_passed && run_trial(sim, first_spare, wanted, seed, tally);
        }
        json_array_append_new(results, result_of(wanted, tally, options->members));
        if (!has_passed) {
            fprintf(stderr, "bench_updates: %s: an update did not reach all members\n",
                    wanted->name);
            json_decref(results);
            results = NULL;
        }
    }
    munmap(tally, sizeof(*tally));
    return results;
}

int main(int argc, char **argv) {
    struct options options = {.members = 100, .small_zone = MEMBERS_MAX, .trials = 10};
    const struct report_number numbers[] = {{"members", &options.members, MEMBERS_MAX},
                                            {"small-zone", &options.small_zone, MEMBERS_MAX},
                                            {"distance", &options.distance_ms, 1000},
                                            {"trials", &options.trials, 100000},
                                            {"case", &options.only, update_cases_count},
                                            {0}};
    bool json = false;
    const int code = report_options(argc, argv, "updates", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    if (options.members < MEMBERS_MIN) {
        fprintf(stderr, "bench_updates: --members must be at least %d\n", MEMBERS_MIN);
        return 2;
    }
    uint32_t first_spare;
    struct sim *sim = form(&options, &first_spare);
    if (sim == NULL) {
        fputs("bench_updates: the cluster did not form\n", stderr);
        return 1;
    }
    json_t *results = measure(&options, sim, first_spare);
    const uint64_t bound_ns = membership_dissemination_bound_ns(sim_gossip(sim, 0)->membership);
    sim_destroy(sim);
    if (results == NULL) {
        return 1;
    }
    if (json) {
        json_t *report = json_pack("{sIsIsO}", "members", (json_int_t)options.members, "bound_ms",
                                   (json_int_t)(bound_ns / NS_PER_MS), "cases", results);
        report_write_json(stdout, report);
        json_decref(report);
    } else {
        print_table(results, options.members, bound_ns);
    }
    json_decref(results);
    return 0;
}
