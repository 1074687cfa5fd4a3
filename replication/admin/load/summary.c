/* summary.c - see summary.h.
 *
 * A member stands out by comparison with the median, so a cluster that is uniformly slow or busy
 * flags none. Means are compared, because the histograms are too coarse for that. */
#include "replication/admin/load/summary.h"
#include "admin/common/json_tools.h"
#include "admin/common/quantities.h"
#include "replication/admin/load/kinds.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HOT_KEYS_MAX = 10 };

/* A member is flagged if its value is `factor` times the median, and exceeds it by `margin`. */
enum measure { MEASURE_READS = 0, MEASURE_WRITES, MEASURE_SYNCS, MEASURE_RATE, MEASURES };
static const struct {
    const char *flag, *what;
    double factor, margin;
} measures[MEASURES] = {[MEASURE_READS] = {"slow", "reads", 3, 2000},
                        [MEASURE_WRITES] = {"slow", "writes", 3, 2000},
                        [MEASURE_SYNCS] = {"slow", "syncs", 3, 2000},
                        [MEASURE_RATE] = {"hot", NULL, 2, 100}};

/* A mean of fewer events is not compared. Nor is the rate of a member that has just started, whose
 * shorter window would exaggerate a burst. */
enum { EVENTS_MIN = 10, WINDOW_MIN_MS = 9000 };
#define NO_VALUE (-1.0)

struct totals {
    struct load_rates kinds[LOAD_KINDS], groups[LOAD_GROUPS];
    json_t *hot_keys;
};

static double number_of(const json_t *object, const char *key) {
    const double value = json_number_value(json_object_get(object, key));
    return value > 0 ? value : 0;
}

/* ---- one member ---- */

static void flag_add(json_t *member, const char *flag, const char *note) {
    json_t *flags = json_object_get(member, "flags");
    const char *last = json_string_value(json_array_get(flags, json_array_size(flags) - 1));
    if (last == NULL || strcmp(last, flag) != 0) {
        json_append_text(flags, flag);
    }
    json_append_text(json_object_get(member, "notes"), note);
}

static void space_put(json_t *member, const json_t *report) {
    static const char *const sizes[] = {"capacity_bytes", "free_bytes", "stored_bytes"};
    const json_t *keys = json_object_get(report, "keys");
    const bool is_counted = strcmp(json_text(report, "key_count", ""), "counted") == 0;
    char free_text[QUANTITY_BYTES], all_text[QUANTITY_BYTES], note[3 * QUANTITY_BYTES];
    json_put(member, "keys",
             json_is_integer(keys) ? json_integer(json_integer_value(keys)) : json_null());
    json_put_text(member, "key_count",
                  !json_is_integer(keys) ? "unknown"
                  : is_counted           ? "counted"
                                         : "estimated");
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        const bool is_known = json_number(report, "capacity_bytes", 0) > 0;
        json_put(member, sizes[i],
                 is_known ? json_integer(json_number(report, sizes[i], 0)) : json_null());
    }
    if (json_flag(report, "is_nearly_full")) {
        snprintf(note, sizeof(note), "%s of %s free",
                 quantity_bytes(number_of(report, "free_bytes"), free_text),
                 quantity_bytes(number_of(report, "capacity_bytes"), all_text));
        flag_add(member, json_flag(report, "is_full") ? "full" : "nearly_full", note);
    }
}

/* Keeps the list in descending order. */
static void hot_key_insert(json_t *list, const json_t *member, const json_t *given) {
    const double per_s = number_of(given, "operations_per_s");
    const double all_per_s = number_of(member, "operations_per_s");
    size_t at = 0;
    while (at < json_array_size(list) &&
           number_of(json_array_get(list, at), "operations_per_s") >= per_s) {
        at++;
    }
    json_t *key = json_object();
    json_put_text(key, "member", json_text(member, "name", ""));
    json_put_text(key, "key", json_text(given, "key", ""));
    json_put(key, "key_bytes", json_integer(json_number(given, "key_bytes", 0)));
    json_put(key, "operations_per_s", load_rate_json(per_s));
    json_put(key, "writes_per_s", load_rate_json(number_of(given, "writes_per_s")));
    /* The two rates cover different periods. */
    json_put_u64(key, "percent", per_s < all_per_s ? (uint64_t)(100 * per_s / all_per_s) : 100);
    (void)json_array_insert_new(list, at, key);
    (void)json_array_remove(list, HOT_KEYS_MAX);
}

static double mean_us(double sum_ns, double events) {
    return events >= EVENTS_MIN ? sum_ns / events / 1000 : NO_VALUE;
}

static void member_fill(json_t *member, const json_t *report, struct totals *totals,
                        double values_out[MEASURES]) {
    const double window_ms = number_of(report, "window_ms"), window_s = window_ms / 1000;
    const double syncs = number_of(report, "syncs"), sync_ns = number_of(report, "sync_ns");
    struct load_rates executed[LOAD_GROUPS] = {0}, submitted = {0};
    for (size_t i = 0; i < LOAD_KINDS; i++) {
        const struct load_kind *kind = &load_kinds[i];
        const json_t *own = json_object_get(json_object_get(report, "submitted"), kind->name);
        load_rates_add(&submitted, own, window_ms);
        load_rates_add(&totals->kinds[i], own, window_ms);
        load_rates_add(&totals->groups[kind->group], own, window_ms);
        load_rates_add(&executed[kind->group],
                       json_object_get(json_object_get(report, "executed"), kind->name), window_ms);
    }
    const double reads = load_rates_total(&executed[LOAD_READS]);
    const double writes = load_rates_total(&executed[LOAD_WRITES]);
    const double succeeded =
        load_rates_succeeded(&executed[LOAD_READS]) + load_rates_succeeded(&executed[LOAD_WRITES]);
    json_put(member, "operations_per_s", load_rate_json(succeeded));
    json_put(member, "reads", load_rates_json(&executed[LOAD_READS]));
    json_put(member, "writes", load_rates_json(&executed[LOAD_WRITES]));
    json_put(member, "submitted_per_s", load_rate_json(load_rates_succeeded(&submitted)));
    json_put(member, "read_bytes_per_s",
             load_rate_json(number_of(report, "read_bytes") / window_s));
    json_put(member, "written_bytes_per_s",
             load_rate_json(number_of(report, "written_bytes") / window_s));
    json_put(member, "sync_us", syncs >= 1 ? load_rate_json(sync_ns / syncs / 1000) : json_null());
    space_put(member, report);
    const json_t *hot_keys = json_object_get(report, "hot_keys");
    for (size_t i = 0; i < json_array_size(hot_keys) && i < HENGE_HOT_KEYS_MAX; i++) {
        hot_key_insert(totals->hot_keys, member, json_array_get(hot_keys, i));
    }
    const double weight = number_of(member, "weight");
    const bool is_primary = weight > 0 && strcmp(json_text(member, "status", ""), "UP") == 0;
    values_out[MEASURE_READS] = mean_us(executed[LOAD_READS].ns_per_s * window_s, reads * window_s);
    values_out[MEASURE_WRITES] =
        mean_us(executed[LOAD_WRITES].ns_per_s * window_s, writes * window_s);
    /* A very slow disk completes only a few syncs in a window. */
    values_out[MEASURE_SYNCS] =
        syncs >= 1 && sync_ns >= 1e9 ? sync_ns / syncs / 1000 : mean_us(sync_ns, syncs);
    values_out[MEASURE_RATE] =
        is_primary && window_ms >= WINDOW_MIN_MS ? succeeded / weight : NO_VALUE;
}

/* ---- comparing them ---- */

static int value_compare(const void *one, const void *other) {
    return (*(const double *)one > *(const double *)other) -
           (*(const double *)one < *(const double *)other);
}

/* Of two values it returns the lower, so that the other can stand out. */
static double median_of(const double *values, size_t count, enum measure measure, double *scratch) {
    size_t known = 0;
    for (size_t i = 0; i < count; i++) {
        if (values[i * MEASURES + measure] >= 0) {
            scratch[known++] = values[i * MEASURES + measure];
        }
    }
    qsort(scratch, known, sizeof(*scratch), value_compare);
    return known > 0 ? scratch[(known - 1) / 2] : NO_VALUE;
}

static void judge(json_t *member, enum measure measure, double value, double median) {
    char own[QUANTITY_BYTES], usual[QUANTITY_BYTES], note[4 * QUANTITY_BYTES];
    const double scale = measure == MEASURE_RATE ? number_of(member, "weight") : 1;
    if (value < 0 || value < measures[measure].factor * median ||
        (value - median) * scale < measures[measure].margin) {
        return;
    }
    if (measure == MEASURE_RATE) {
        snprintf(note, sizeof(note), "%s operations/s (median %s)",
                 quantity_count(value * scale, own), quantity_count(median * scale, usual));
    } else {
        snprintf(note, sizeof(note), "%s take %s (median %s)", measures[measure].what,
                 quantity_duration(value, own), quantity_duration(median, usual));
        json_append_text(json_object_get(member, "slow_at"), measures[measure].what);
    }
    flag_add(member, measures[measure].flag, note);
}

/* ---- the cluster ---- */

/* Returns null if no member has the field. */
static json_t *sum_of(const json_t *members, const char *key) {
    double sum = 0;
    bool is_known = false;
    for (size_t i = 0; i < json_array_size(members); i++) {
        sum += number_of(json_array_get(members, i), key);
        is_known |= json_is_number(json_object_get(json_array_get(members, i), key));
    }
    return is_known ? load_rate_json(sum) : json_null();
}

static json_t *totals_json(json_t *members, size_t reporting, const struct totals *totals) {
    static const char *const sums[] = {"capacity_bytes", "free_bytes", "stored_bytes",
                                       "read_bytes_per_s", "written_bytes_per_s"};
    json_t *summary = json_object(), *operations = json_object();
    json_put_u64(summary, "members_count", json_array_size(members));
    json_put_u64(summary, "reporting", reporting);
    for (size_t i = 0; i < sizeof(sums) / sizeof(sums[0]); i++) {
        json_put(summary, sums[i], sum_of(members, sums[i]));
    }
    json_put(summary, "reads", load_rates_json(&totals->groups[LOAD_READS]));
    json_put(summary, "writes", load_rates_json(&totals->groups[LOAD_WRITES]));
    for (size_t i = 0; i < LOAD_KINDS; i++) {
        json_put(operations, load_kinds[i].name, load_rates_json(&totals->kinds[i]));
    }
    json_put(summary, "operations", operations);
    json_put(summary, "hot_keys", totals->hot_keys);
    json_put(summary, "members", json_incref(members));
    return summary;
}

json_t *load_summary(json_t *members) {
    const size_t count = json_array_size(members);
    double *values = calloc(count + 1, (MEASURES + 1) * sizeof(*values));
    if (values == NULL) {
        return NULL;
    }
    struct totals totals = {.hot_keys = json_array()};
    size_t reporting = 0;
    for (size_t i = 0; i < count; i++) {
        json_t *member = json_array_get(members, i);
        const json_t *report = json_object_get(member, "report");
        const bool has_data = json_number(report, "window_ms", 0) > 0;
        for (size_t j = 0; j < MEASURES; j++) {
            values[i * MEASURES + j] = NO_VALUE;
        }
        json_put(member, "flags", json_array());
        json_put(member, "notes", json_array());
        json_put(member, "slow_at", json_array());
        json_put_bool(member, "has_data", has_data);
        if (has_data) {
            member_fill(member, report, &totals, &values[i * MEASURES]);
            reporting++;
        }
        (void)json_object_del(member, "report");
    }
    for (enum measure measure = MEASURE_READS; measure < MEASURES; measure++) {
        const double median = median_of(values, count, measure, &values[count * MEASURES]);
        for (size_t i = 0; i < count; i++) {
            judge(json_array_get(members, i), measure, values[i * MEASURES + measure], median);
        }
    }
    free(values);
    return totals_json(members, reporting, &totals);
}

void load_summary_count_keys(json_t *summary, double copies, double owners) {
    const json_t *members = json_object_get(summary, "members");
    bool is_counted = copies >= owners;
    double keys = 0;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        keys += number_of(member, "keys");
        is_counted &= strcmp(json_text(member, "key_count", ""), "estimated") != 0;
    }
    /* With fewer copies, too many ranges would be represented by none. */
    const bool is_known = owners > 0 && copies > 0.6 * owners;
    json_put(summary, "keys",
             is_known && keys < 1e18 ? json_integer((json_int_t)(keys / copies + 0.5))
                                     : json_null());
    json_put_text(summary, "key_count",
                  !is_known    ? "unknown"
                  : is_counted ? "counted"
                               : "estimated");
}
