/* bench/common/report.c - see report.h. */
#include "bench/common/report.h"
#include "base/clock.h"
#include "bench/common/report_text.h"
#include <getopt.h>
#include <math.h>
#include <report_commit.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { MACHINE_BYTES = 160, NUMBERS_MAX = 8, FIRST_NUMBER = 256, DIGITS = 4, EXACT_DIGITS = 15 };

enum { COMMON_OPTIONS = 3, WAITING_PERCENT = 25, WAITING_MS_MIN = 100 };

static int pinned_cpu = -1;
static bool shows_all;
static const struct report_headline *main_results;
static const struct label *row_labels;
static uint64_t begin_ns;

static bool take_number(const char *bench, const struct report_number *number, const char *text) {
    char *end = NULL;
    const size_t value = strtoul(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || value == 0 || value > number->max) {
        fprintf(stderr, "henge bench %s: --%s: '%s' is not a number from 1 to %zu\n", bench,
                number->name, text, number->max);
        return false;
    }
    *number->value = value;
    return true;
}

int report_options(int argc, char **argv, const char *bench, const char *help,
                   const struct report_number *numbers, bool *json_out) {
    struct option words[COMMON_OPTIONS + NUMBERS_MAX + 1] = {{"json", no_argument, NULL, 'j'},
                                                             {"help", no_argument, NULL, 'h'},
                                                             {"all", no_argument, NULL, 'a'}};
    for (int i = 0; numbers != NULL && i < NUMBERS_MAX && numbers[i].name != NULL; i++) {
        words[COMMON_OPTIONS + i] =
            (struct option){numbers[i].name, required_argument, NULL, FIRST_NUMBER + i};
    }
    begin_ns = clock_monotonic_ns();
    *json_out = false;
    int word;
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread exists yet */
    while ((word = getopt_long(argc, argv, "h", words, NULL)) != -1) {
        if (word == 'h') {
            fputs(help, stdout);
            return 0;
        }
        if (word == 'j') {
            *json_out = true;
        } else if (word == 'a') {
            shows_all = true;
        } else if (numbers == NULL || word < FIRST_NUMBER ||
                   !take_number(bench, &numbers[word - FIRST_NUMBER], optarg)) {
            return 2;
        }
    }
    if (optind < argc) {
        fprintf(stderr, "henge bench %s: '%s' is not an option\n", bench, argv[optind]);
        return 2;
    }
    return -1;
}

void report_set_headlines(const struct report_headline *headlines) {
    main_results = headlines;
}

void report_set_labels(const struct label *labels) {
    row_labels = labels;
}

bool report_shows_all(void) {
    return shows_all;
}

void report_pin(void) {
    report_pin_to(sched_getcpu());
}

void report_pin_to(int cpu) {
    cpu_set_t set;
    if (cpu < 0 || cpu >= CPU_SETSIZE) {
        return;
    }
    CPU_ZERO(&set);
    CPU_SET((unsigned)cpu, &set);
    if (sched_setaffinity(0, sizeof(set), &set) == 0) {
        pinned_cpu = cpu;
    }
}

static int compare_doubles(const void *one, const void *other) {
    const double first = *(const double *)one;
    const double second = *(const double *)other;
    return (first > second) - (first < second);
}

void report_set_samples(struct report_row *row, double *samples, size_t count) {
    qsort(samples, count, sizeof(*samples), compare_doubles);
    row->value = samples[count / 2];
    row->low = samples[count / 4];
    row->high = samples[count - 1 - count / 4];
}

double *report_sorted(const json_t *numbers) {
    const size_t count = json_array_size(numbers);
    double *sorted = count > 0 ? calloc(count, sizeof(*sorted)) : NULL;
    if (sorted == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        sorted[i] = json_number_value(json_array_get(numbers, i));
    }
    qsort(sorted, count, sizeof(*sorted), compare_doubles);
    return sorted;
}

/* The processor's name and the number of CPUs. */
static void describe_machine(char machine[MACHINE_BYTES]) {
    char line[256];
    char model[128] = "unknown processor";
    FILE *file = fopen("/proc/cpuinfo", "r");
    while (file != NULL && fgets(line, sizeof(line), file) != NULL) {
        if (sscanf(line, "model name : %127[^\n]", model) == 1) {
            break;
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    snprintf(machine, MACHINE_BYTES, "%s, %ld CPUs", model, sysconf(_SC_NPROCESSORS_ONLN));
}

static const char *build_warning(void) {
#if defined(__OPTIMIZE__)
    return "";
#else
    return " (built without optimization: the results are not meaningful)";
#endif
}

static bool is_met(const struct report_row *row) {
    if (row->reference == NULL) {
        return row->value <= row->goal;
    }
    return row->ratio == REPORT_TIMES_AS_LONG ? report_ratio_of(row) <= row->goal
                                              : report_ratio_of(row) >= row->goal;
}

static const char *kernel_release(struct utsname *system) {
    return uname(system) == 0 ? system->release : "unknown";
}

json_t *report_round(double value, int digits) {
    char text[32];
    if (!isfinite(value)) {
        return json_null();
    }
    snprintf(text, sizeof(text), "%.*g", digits, value);
    return json_loads(text, JSON_DECODE_ANY, NULL);
}

static json_t *row_json(const struct report_row *row) {
    const int digits = row->unit[0] == '\0' ? EXACT_DIGITS : DIGITS; /* a count is exact */
    const bool has_reference = row->reference != NULL, has_goal = row->goal > 0;
    json_t *object = json_pack("{s:s, s:I}", "name", row->name, "n", (json_int_t)row->n);
    json_object_set_new(object, "value", report_round(row->value, digits));
    json_object_set_new(object, "low", report_round(row->low, digits));
    json_object_set_new(object, "high", report_round(row->high, digits));
    json_object_set_new(object, "unit", json_string(row->unit));
    json_object_set_new(object, "reference",
                        has_reference ? json_string(row->reference) : json_null());
    json_object_set_new(object, "reference_value",
                        has_reference ? report_round(row->reference_value, DIGITS) : json_null());
    json_object_set_new(object, "ratio",
                        has_reference ? report_round(report_ratio_of(row), DIGITS) : json_null());
    if (has_reference) {
        const char *formula = row->ratio == REPORT_TIMES_FASTER ? "reference_value / value"
                                                                : "value / reference_value";
        json_object_set_new(object, "ratio_is", json_string(formula));
    }
    json_object_set_new(object, "goal", has_goal ? report_round(row->goal, DIGITS) : json_null());
    json_object_set_new(object, "met", has_goal ? json_boolean(is_met(row)) : json_null());
    return object;
}

json_t *report_to_json(const char *bench, const struct report_row *rows, size_t count) {
    char machine[MACHINE_BYTES];
    struct utsname system;
    json_t *list = json_array();
    describe_machine(machine);
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(list, row_json(&rows[i]));
    }
    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:b, s:o}", "bench", bench, "machine", machine,
                     "kernel", kernel_release(&system), "commit", REPORT_COMMIT, "pinned_cpu",
                     pinned_cpu, "optimised", build_warning()[0] == '\0', "rows", list);
}

/* In ASCII, every control character that a terminal acts on is escaped. */
static void value_write(FILE *out, const json_t *value) {
    const size_t flags =
        JSON_COMPACT | JSON_ENCODE_ANY | JSON_ENSURE_ASCII | JSON_REAL_PRECISION(EXACT_DIGITS);
    if (!json_is_array(value)) {
        json_dumpf(value, out, flags);
        return;
    }
    fputc('[', out);
    for (size_t i = 0; i < json_array_size(value); i++) {
        fputs(i == 0 ? "\n" : ",\n", out);
        json_dumpf(json_array_get(value, i), out, flags);
    }
    fputs("\n]", out);
}

void report_write_json(FILE *out, json_t *report) {
    const char *key, *separator = "";
    json_t *value;
    fputc('{', out);
    json_object_foreach(report, key, value) {
        json_t *name = json_string(key);
        fputs(separator, out);
        value_write(out, name);
        json_decref(name);
        fputc(':', out);
        value_write(out, value);
        separator = ",";
    }
    fputs("}\n", out);
}

void report_print_heading(const char *bench) {
    char machine[MACHINE_BYTES];
    describe_machine(machine);
    printf("%s: %s%s\n\n", bench, machine, build_warning());
}

/* The kernel reports how long the main thread was runnable, but had to wait for a CPU. */
static void print_cpu_warning(void) {
    char line[96] = "", *rest;
    FILE *file = fopen("/proc/self/schedstat", "re");
    if (file == NULL) {
        return;
    }
    const bool is_read = fgets(line, sizeof(line), file) != NULL;
    fclose(file);
    (void)strtoull(line, &rest, 10); /* the time that it ran */
    const uint64_t waiting_ns = strtoull(rest, NULL, 10);
    const uint64_t percent = 100 * waiting_ns / (clock_monotonic_ns() - begin_ns + 1);
    if (is_read && percent >= WAITING_PERCENT && waiting_ns >= WAITING_MS_MIN * NS_PER_MS) {
        printf("\nWarning: the CPUs limited the run, which spent %.1f s waiting for one.\n",
               (double)waiting_ns / NS_PER_S);
    }
}

void report_print(const char *bench, const char *n_name, const struct report_row *rows,
                  size_t count, bool json) {
    if (json) {
        json_t *report = report_to_json(bench, rows, count);
        report_write_json(stdout, report);
        json_decref(report);
        return;
    }
    report_print_heading(bench);
    report_text_print(n_name, rows, count, shows_all ? NULL : main_results, row_labels);
    print_cpu_warning();
}
