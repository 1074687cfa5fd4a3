/* bench/ring/placement_lookup.c - see placement_lookup.h.
 *
 * Each hash depends on the previous result, so the loops measure latency. The methods take turns,
 * and each runs twice in a row so that the timed run finds warm caches. */
#include "bench/ring/placement_lookup.h"
#include "base/clock.h"
#include "bench/ring/lookup_view.h"
#include "henge/primary.h"
#include <stdlib.h>

enum { HASHES = 1 << 16, ROUNDS = 31 };
enum method { OWNER_BY_TOKENS, OWNER, PRIMARY_BY_TOKENS, PRIMARY, LOAD, METHODS };

struct subjects {
    struct henge_ring *rings[2]; /* by whether it is partitioned */
    struct managed_node *nodes[2];
    const uint16_t *table;
    int shift;
    uint64_t hashes[HASHES];
};

static volatile uint64_t sink; /* keeps the loops from being optimized away */

static double time_method(const struct subjects *subjects, enum method method) {
    const struct henge_ring *ring = subjects->rings[method == OWNER];
    const struct henge_view *view = managed_node_view(subjects->nodes[method == PRIMARY]);
    const uint64_t start_ns = clock_monotonic_ns();
    uint64_t slot = 0;
    uint64_t since_epoch = 0;
    if (method == LOAD) {
        for (size_t i = 0; i < HASHES; i++) {
            slot = subjects->table[(subjects->hashes[i] ^ slot) >> subjects->shift];
        }
    } else if (method == OWNER || method == OWNER_BY_TOKENS) {
        for (size_t i = 0; i < HASHES; i++) {
            slot = henge_ring_owner_hash(ring, subjects->hashes[i] ^ slot);
        }
    } else {
        for (size_t i = 0; i < HASHES; i++) {
            slot = henge_view_primary(view, subjects->hashes[i] ^ slot, &since_epoch);
        }
    }
    sink = slot;
    return (double)(clock_monotonic_ns() - start_ns) / HASHES;
}

static struct report_row compare(struct report_row row, const char *name, const char *reference,
                                 double reference_value, double goal) {
    row.name = name;
    row.reference = reference;
    row.reference_value = reference_value;
    row.goal = goal;
    return row;
}

void placement_time_lookups(struct fleet *fleet,
                            struct report_row rows_out[PLACEMENT_LOOKUP_ROWS]) {
    struct subjects *subjects = fleet_allocate(1, sizeof(*subjects));
    subjects->table = fleet->table;
    subjects->shift = 64 - __builtin_ctz(fleet->layout.partitions);
    for (size_t i = 0; i < HASHES; i++) {
        subjects->hashes[i] = random_u64(&fleet->random);
    }
    for (size_t i = 0; i < 2; i++) {
        struct topology_record record;
        subjects->rings[i] = fleet_ring(fleet, i == 1, HENGE_RING_NEXT);
        fleet_record(fleet, i == 1, &record);
        subjects->nodes[i] = managed_node_of_record(&record);
        if (subjects->nodes[i] == NULL) {
            fleet_fail("a node cannot adopt the record");
        }
    }
    double samples[METHODS][ROUNDS];
    for (size_t round = 0; round < ROUNDS; round++) {
        for (size_t run = 0; run < (size_t)2 * METHODS; run++) {
            samples[run / 2][round] = time_method(subjects, (enum method)(run / 2));
        }
    }
    struct report_row rows[METHODS];
    for (size_t i = 0; i < METHODS; i++) {
        rows[i] =
            (struct report_row){.n = fleet->size, .unit = "ns", .ratio = REPORT_TIMES_AS_LONG};
        report_set_samples(&rows[i], samples[i], ROUNDS);
    }
    rows_out[0] = compare(rows[OWNER], "lookup", "ring", rows[OWNER_BY_TOKENS].value, 1);
    rows_out[1] = compare(rows[OWNER], "lookup, against one load", "one dependent load",
                          rows[LOAD].value, 1.3);
    rows_out[2] = compare(rows[PRIMARY], "lookup with a fencing token", "ring",
                          rows[PRIMARY_BY_TOKENS].value, 1);
    for (size_t i = 0; i < 2; i++) {
        ring_destroy(&fleet->memory, subjects->rings[i]);
        managed_node_destroy(subjects->nodes[i]);
    }
    free(subjects);
}
