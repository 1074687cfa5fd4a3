/* bench/ring/balance.c - how evenly does the ring spread keys, and how many of them does a change
 * move?
 *
 * How to read it. Members have 100 virtual nodes per unit of weight, in three zones. Each row is
 * the most loaded member: the share that it owns over the share that its weight entitles it to, as
 * primary of all keys, or as replica within its zone, where each of three zones holds every key.
 * Widths of ranges are added up; no keys are drawn. "plain" rings have one token for each virtual
 * node; "chosen" ones have the best of 16 (ring/token_choice.c).
 *
 * - replaced: a ring of weight 1 in which 300 members left, one after the other, and another joined
 *   the same zone each time; over several such rings
 * - changes: after each of 1000 changes, a member joins any zone, leaves, or gets another weight of
 *   1..3. Zones become unequal. A member that leaves or gets lighter chooses no tokens, so the rest
 *   is uneven until others join
 * - joins, leaves, weights moved: the part of the circle whose owner changed, summed up over those
 *   changes, over the least that any placement must move; in millionths per change
 * - choosing: what a join costs the node that joins
 *
 * Exit codes: 0 printed, 1 no memory, 2 usage. */
#include "bench/ring/ring_churn.h"
#include "bench/common/report.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    REPLACEMENTS = 300,
    REPLACED_MEMBERS = 100,
    REPLACED_RINGS = 5,
    REPLACED_ROWS = 2,
    CHANGES_ROWS = 2 + CHURN_CHANGE_KINDS + 1,
    ROWS_MAX = 2 * (REPLACED_ROWS + 2 * CHANGES_ROWS)
};

struct table {
    struct report_row rows[ROWS_MAX];
    size_t count;
};

static struct report_row *row_add(struct table *table, const char *name, size_t members,
                                  const char *unit, double *samples, size_t count) {
    struct report_row *row = &table->rows[table->count++];
    *row = (struct report_row){.name = name, .n = members, .unit = unit};
    if (count > 0) {
        report_set_samples(row, samples, count);
    }
    return row;
}

static void report_replaced(struct table *table, bool is_chosen) {
    double primaries[REPLACED_RINGS];
    double replicas[REPLACED_RINGS];
    for (size_t ring = 0; ring < REPLACED_RINGS; ring++) {
        struct cluster *cluster =
            cluster_form(REPLACED_MEMBERS, is_chosen ? RING_CANDIDATES : 1, 100 + ring);
        for (size_t i = 0; i < REPLACEMENTS; i++) {
            cluster_replace_one(cluster);
        }
        const struct peaks peaks = cluster_peaks(cluster);
        primaries[ring] = peaks.primaries;
        replicas[ring] = peaks.replicas;
        cluster_disband(cluster);
    }
    struct report_row *row =
        row_add(table, is_chosen ? "replaced: primaries, chosen" : "replaced: primaries, plain",
                REPLACED_MEMBERS, "of due", primaries, REPLACED_RINGS);
    row->goal = is_chosen ? 1.05 : 0;
    row = row_add(table, is_chosen ? "replaced: replicas, chosen" : "replaced: replicas, plain",
                  REPLACED_MEMBERS, "of due", replicas, REPLACED_RINGS);
    row->goal = is_chosen ? 1.05 : 0;
}

static void report_movement(struct table *table, size_t members, bool is_chosen,
                            struct movement *movement, enum churn_change change) {
    static const char *const names[CHURN_CHANGE_KINDS][2] = {
        {"moved by joins, plain", "moved by joins, chosen"},
        {"moved by leaves, plain", "moved by leaves, chosen"},
        {"moved by weights, plain", "moved by weights, chosen"}};
    if (movement->count == 0) {
        return;
    }
    const double count = (double)movement->count;
    struct report_row *row =
        row_add(table, names[change][is_chosen], members, "ppm", movement->moved, movement->count);
    row->value = movement->moved_sum / count; /* the mean: it is what adds up */
    row->reference = "the least that must move";
    row->reference_value = movement->ideal_sum / count;
    row->ratio = REPORT_TIMES_AS_LONG;
    row->goal = is_chosen ? 1.02 : 0;
}

static void report_changes(struct table *table, size_t members, size_t changes, bool is_chosen) {
    struct cluster *cluster = cluster_form(members, is_chosen ? RING_CANDIDATES : 1, members);
    double *samples = calloc((2 + CHURN_CHANGE_KINDS) * changes, sizeof(*samples));
    if (samples == NULL) {
        fputs("henge bench balance: out of memory\n", stderr);
        exit(1);
    }
    struct churn churn = {.primaries = samples, .replicas = samples + changes};
    for (size_t kind = 0; kind < CHURN_CHANGE_KINDS; kind++) {
        churn.movements[kind].moved = samples + (2 + kind) * changes;
    }
    cluster_run(cluster, members, changes, &churn);
    row_add(table, is_chosen ? "changes: primaries, chosen" : "changes: primaries, plain", members,
            "of due", churn.primaries, changes);
    row_add(table, is_chosen ? "changes: replicas, chosen" : "changes: replicas, plain", members,
            "of due", churn.replicas, changes);
    for (size_t kind = 0; kind < CHURN_CHANGE_KINDS; kind++) {
        report_movement(table, members, is_chosen, &churn.movements[kind], (enum churn_change)kind);
    }
    if (cluster->choosing_count > 0) {
        row_add(table, "choosing", members, "ms", cluster->choosing_ms,
                cluster->choosing_count < CHURN_CHOICES_MAX ? cluster->choosing_count
                                                            : CHURN_CHOICES_MAX);
    }
    free(samples);
    cluster_disband(cluster);
}

static const char help[] =
    "usage: henge bench balance [--all] [--json] [--changes N]\n\n"
    "Measures how evenly primaries and replicas are distributed over 100 and 1000 members, with\n"
    "plain and with chosen tokens, and how much of the key space a change moves. The results are\n"
    "explained at the top of bench/ring/balance.c.\n\n"
    "  --all        show every result, not only the main ones\n"
    "  --json       print one JSON object instead of the table\n"
    "  --changes N  random joins, leaves and weight changes, 1..10000 (1000)\n"
    "  --help       show this help\n";

static const struct report_headline headlines[] = {
    {"changes: replicas, plain", "Busiest member, random tokens", NULL},
    {"changes: replicas, chosen", "Busiest member, chosen tokens", NULL},
    {"moved by joins, plain", "Keys moved by a join, random tokens", "the minimum"},
    {"moved by joins, chosen", "Keys moved by a join, chosen tokens", "the minimum"},
    {"choosing", "Choosing the tokens of a new member", NULL},
    {0}};

static const struct label labels[] = {
    {"*, plain", "*, random tokens"},
    {"*, chosen", "*, chosen tokens"},
    {"replaced: *", "* after replacements"},
    {"changes: *", "* during changes"},
    {"primaries", "highest primary load"},
    {"replicas", "highest replica load"},
    {"moved by weights", "keys moved by weight changes"},
    {"moved by *", "keys moved by *"},
    {"the least that must move", "the minimum"},
    {"choosing", "choosing the tokens of a new member"},
    {0},
};

int main(int argc, char **argv) {
    bool json = false;
    size_t changes = 1000;
    const struct report_number numbers[] = {{"changes", &changes, CHURN_CHOICES_MAX}, {0}};
    const int code = report_options(argc, argv, "balance", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    static const size_t sizes[] = {100, 1000};
    static struct table table;
    report_pin();
    for (int is_chosen = 0; is_chosen < 2; is_chosen++) {
        report_replaced(&table, is_chosen != 0);
    }
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        for (int is_chosen = 0; is_chosen < 2; is_chosen++) {
            report_changes(&table, sizes[i], changes, is_chosen != 0);
        }
    }
    report_print("balance", "members", table.rows, table.count, json);
    return 0;
}
