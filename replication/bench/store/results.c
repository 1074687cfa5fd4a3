/* replication/bench/store/results.c - see results.h. */
#include "replication/bench/store/results.h"
#include "base/clock.h"
#include "bench/common/quantity.h"
#include "replication/bench/store/process.h"
#include "services/simulation/array.h"
#include <stdio.h>

enum { NAME_BYTES = 128 };

void results_begin(struct results *results, const struct options *options) {
    *results = (struct results){.options = options};
    if (!options->is_json) {
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
        report_print_heading("store");
        printf(
            "%u members of %u shard%s, %u keys each, %u operations/s, T = %u s, out_after_s = %u, "
            "seed %u\nTimes are simulated, except those of the CPU.\n",
            options->members, options->shards, options->shards == 1 ? "" : "s", options->keys,
            options->rate, options->copy_s, options->out_after_s, options->seed);
        if (options->members >= options->share_from) {
            puts("Members share their tables (--share-from), so a real one needs more CPU and "
                 "memory.");
        }
    }
}

void results_section(struct results *results, const char *name) {
    results->section = name;
    if (!results->options->is_json) {
        printf("\n%s\n", name);
    }
}

static void row_append(struct results *results, const char *name, double value, const char *unit) {
    char *full_name = process_allocate(NAME_BYTES, 1);
    (void)snprintf(full_name, NAME_BYTES, "%s: %s", results->section, name);
    results->rows = array_grow(results->rows, results->count, sizeof(*results->rows));
    results->rows[results->count++] = (struct report_row){.name = full_name,
                                                          .n = results->options->members,
                                                          .value = value,
                                                          .low = value,
                                                          .high = value,
                                                          .unit = unit};
}

void results_add(struct results *results, const char *name, double value, const char *unit) {
    char text[QUANTITY_BYTES];
    row_append(results, name, value, unit);
    if (!results->options->is_json) {
        printf("  %-52s %s\n", name, quantity_text(value, unit, text));
    }
}

void results_add_detail(struct results *results, const char *name, double value, const char *unit) {
    (results->options->shows_all ? results_add : row_append)(results, name, value, unit);
}

void results_add_seconds(struct results *results, const char *name, uint64_t ns) {
    results_add(results, name, (double)ns / NS_PER_S, "s");
}

void results_end(struct results *results) {
    if (results->options->is_json) {
        report_print("store", "members", results->rows, results->count, true);
    }
    for (size_t i = 0; i < results->count; i++) {
        free((void *)(uintptr_t)results->rows[i].name);
    }
    free(results->rows);
}
