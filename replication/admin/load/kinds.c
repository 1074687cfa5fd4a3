/* kinds.c - see kinds.h. */
#include "replication/admin/load/kinds.h"
#include "admin/common/json_tools.h"

const struct load_kind load_kinds[LOAD_KINDS] = {
    [HENGE_LOAD_GET] = {"get", LOAD_READS},        [HENGE_LOAD_EXISTS] = {"exists", LOAD_READS},
    [HENGE_LOAD_PUT] = {"put", LOAD_WRITES},       [HENGE_LOAD_DELETE] = {"delete", LOAD_WRITES},
    [HENGE_LOAD_UPDATE] = {"update", LOAD_WRITES}, [HENGE_LOAD_SCAN] = {"scan", LOAD_READS}};

/* Keeps absurd reports from overflowing a conversion. */
static json_int_t rounded(double value) {
    const double largest = 1e18;
    return (json_int_t)(value < largest ? value + 0.5 : largest);
}

json_t *load_histogram_json(const struct henge_durations *histogram, uint64_t failures) {
    size_t buckets = HENGE_DURATION_BUCKETS;
    while (buckets > 0 && histogram->counts[buckets - 1] == 0) {
        buckets--;
    }
    json_t *list = json_pack("[II]", (json_int_t)histogram->sum_ns, (json_int_t)failures);
    for (size_t i = 0; i < buckets; i++) {
        (void)json_array_append_new(list, json_integer((json_int_t)histogram->counts[i]));
    }
    return list;
}

void load_rates_add(struct load_rates *rates, const json_t *histogram, double period_ms) {
    for (size_t i = 0; i < 2 + HENGE_DURATION_BUCKETS && period_ms > 0; i++) {
        const json_int_t count = json_integer_value(json_array_get(histogram, i));
        if (count > 0) {
            double *rate = i == 0   ? &rates->ns_per_s
                           : i == 1 ? &rates->failed_per_s
                                    : &rates->per_s[i - 2];
            *rate += (double)count * 1000 / period_ms;
        }
    }
}

double load_rates_total(const struct load_rates *rates) {
    double total = 0;
    for (size_t i = 0; i < HENGE_DURATION_BUCKETS; i++) {
        total += rates->per_s[i];
    }
    return total;
}

double load_rates_succeeded(const struct load_rates *rates) {
    const double per_s = load_rates_total(rates) - rates->failed_per_s;
    /* The two are not read atomically, and their sums are rounded. */
    return per_s > 1e-6 ? per_s : 0;
}

json_t *load_rates_quantile_us(const struct load_rates *rates, double quantile) {
    static const double bounds_us[HENGE_DURATION_BUCKETS] = {0, HENGE_DURATION_BOUNDS_US};
    double rest = quantile * load_rates_total(rates);
    if (rest <= 0) {
        return json_null();
    }
    for (size_t i = 0; i < HENGE_DURATION_BUCKETS - 1; i++) {
        if (rest <= rates->per_s[i]) {
            const double width_us = bounds_us[i + 1] - bounds_us[i];
            return json_integer(rounded(bounds_us[i] + width_us * rest / rates->per_s[i]));
        }
        rest -= rates->per_s[i];
    }
    return json_string("Infinity");
}

json_t *load_rate_json(double per_s) {
    return per_s >= 10 || per_s <= 0 ? json_integer(rounded(per_s > 0 ? per_s : 0))
                                     : json_real((double)rounded(100 * per_s) / 100);
}

json_t *load_rates_json(const struct load_rates *rates) {
    const double total = load_rates_total(rates);
    json_t *object = json_object();
    json_put(object, "per_s", load_rate_json(load_rates_succeeded(rates)));
    json_put(object, "failed_per_s", load_rate_json(rates->failed_per_s));
    json_put(object, "mean_us",
             total > 0 ? json_integer(rounded(rates->ns_per_s / total / 1000)) : json_null());
    json_put(object, "p50_us", load_rates_quantile_us(rates, 0.5));
    json_put(object, "p99_us", load_rates_quantile_us(rates, 0.99));
    return object;
}
