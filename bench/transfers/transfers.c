/* bench/transfers/transfers.c - what do the creation and the maintenance of a quorum store cost?
 *
 * A simulated cluster (cluster.h) goes through the steps of steps.c twice: without a store, and
 * with one (tools/sim/fleet/engine.h), whose reads are checked (clients.h). The traffic is henge's
 * own, without the keys that an engine copies, and without packet headers or encryption.
 *
 * Exit codes: 0 printed, 1 a read was wrong, a step did not finish or a call failed, 2 usage. */
#include "bench/common/columns.h"
#include "bench/common/quantity.h"
#include "bench/common/report.h"
#include "bench/transfers/steps.h"
#include <inttypes.h>

enum { MEMBERS_MIN = 9, ROWS_PER_STEP = 6, ROW_NAME_BYTES = 48 };

static const char help[] =
    "usage: bench_transfers [--json] [--members N] [--vnodes N] [--joiners N]\n"
    "                       [--dead N] [--seed N]\n"
    "\n"
    "Takes a simulated quorum store in three zones through its creation, a restart, a join, the\n"
    "drain of the restarted member, and the replacement of a rack, which is a fiftieth of the\n"
    "members. Checks its reads, and prints what each step costs the whole cluster.\n"
    "\n"
    "  --json       one JSON object instead of the table\n"
    "  --members N  members at the start, 9..2000 (100)\n"
    "  --vnodes N   virtual nodes per member, 1..1000 (100)\n"
    "  --joiners N  members that join at the same time, 1..200 (1)\n"
    "  --dead N     members that are dead during the drain, and share no range with it (none)\n"
    "  --seed N     of the members and the clients (1)\n"
    "  --help       this text\n";

static json_t *cell(double value, const char *unit) {
    char text[QUANTITY_BYTES];
    return json_string(unit[0] == '\0' ? quantity_number(value, text)
                                       : quantity_text(value, unit, text));
}

static void print_table(const struct cluster_shape *shape, const struct costs *store,
                        const struct costs *bare) {
    char texts[3][QUANTITY_BYTES];
    json_t *lines = json_pack("[[ssssssss]]", "step", "fetches", "traffic", "without a store",
                              "ratio", "state files", "stable", "settled");
    for (enum step step = 0; step < STEPS; step++) {
        const struct step_cost *cost = &store->of[step];
        const double reference = bare->of[step].sent_bytes;
        json_array_append_new(
            lines, json_pack("[sooooooo]", step_name(step), cell(cost->fetches, ""),
                             cell(cost->sent_bytes, "B"), cell(reference, "B"),
                             cell(cost->sent_bytes / reference, ""), cell(cost->written_bytes, "B"),
                             cell(cost->stable_s, "s"), cell(cost->settled_s, "s")));
    }
    report_print_heading("transfers");
    columns_write(stdout, lines, "lrrrrrrr");
    json_decref(lines);
    printf("\n%u members with %u virtual nodes, and %u in the rack. All %" PRIu64
           " reads were right.\n"
           "Not included is what an idle member sends each second, %s (%s without a store), and\n"
           "writes, %s. Times are simulated: a stable store is ready for the next change, and a\n"
           "settled one can drop all tombstones.\n",
           shape->members, shape->vnodes, steps_rack_size(shape->members), store->reads,
           quantity_text(store->idle_sent_bytes / shape->members, "B", texts[0]),
           quantity_text(bare->idle_sent_bytes / shape->members, "B", texts[1]),
           quantity_text(store->idle_written_bytes / shape->members, "B", texts[2]));
}

static void print_json(const struct cluster_shape *shape, const struct costs *store,
                       const struct costs *bare) {
    char names[STEPS * ROWS_PER_STEP][ROW_NAME_BYTES];
    struct report_row rows[STEPS * ROWS_PER_STEP];
    size_t count = 0;
    for (enum step step = 0; step < STEPS; step++) {
        const struct step_cost *cost = &store->of[step];
        const struct report_row own[ROWS_PER_STEP] = {
            {.name = "fetches", .value = cost->fetches, .unit = ""},
            {.name = "traffic",
             .value = cost->sent_bytes,
             .unit = "B",
             .reference = "without a store",
             .reference_value = bare->of[step].sent_bytes,
             .ratio = REPORT_TIMES_AS_LONG},
            {.name = "state files", .value = cost->written_bytes, .unit = "B"},
            {.name = "stable", .value = cost->stable_s, .unit = "s"},
            {.name = "settled", .value = cost->settled_s, .unit = "s"},
            {.name = "CPU time", .value = cost->cpu_s, .unit = "s"}};
        for (size_t i = 0; i < ROWS_PER_STEP; i++, count++) {
            snprintf(names[count], ROW_NAME_BYTES, "%s: %s", step_name(step), own[i].name);
            rows[count] = own[i];
            rows[count].name = names[count];
            rows[count].n = shape->members;
            rows[count].low = rows[count].high = own[i].value;
        }
    }
    report_print("transfers", "members", rows, count, true);
}

int main(int argc, char **argv) {
    size_t members = 100, vnodes = 100, joiners = 1, dead = 0, seed = 1;
    const struct report_number numbers[] = {{"members", &members, CLUSTER_MEMBERS_MAX},
                                            {"vnodes", &vnodes, 1000},
                                            {"joiners", &joiners, CLUSTER_JOINERS_MAX},
                                            {"dead", &dead, CLUSTER_MEMBERS_MAX},
                                            {"seed", &seed, UINT32_MAX},
                                            {0}};
    bool json = false;
    const int code = report_options(argc, argv, "transfers", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    if (members < MEMBERS_MIN) {
        fprintf(stderr, "bench_transfers: --members must be at least %d\n", MEMBERS_MIN);
        return 2;
    }
    struct cluster_shape shape = {.members = (uint32_t)members,
                                  .joiners = (uint32_t)joiners,
                                  .dead = (uint32_t)dead,
                                  .vnodes = (uint32_t)vnodes,
                                  .seed = seed};
    const struct costs bare = steps_run(&shape);
    shape.keys = shape.members * shape.vnodes; /* most ranges then have one */
    const struct costs store = steps_run(&shape);
    (json ? print_json : print_table)(&shape, &store, &bare);
    return 0;
}
