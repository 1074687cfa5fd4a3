/* replication/bench/rocks/main.c - the command line of bench_rocks. See dataset.h. */
#include "replication/bench/rocks/dataset.h"

#include "base/clock.h"
#include "replication/servers/frontend/routing/routing.h"
#include "replication/servers/frontend/support/allocator.h"

#include <inttypes.h>
#include <stdio.h>

enum { FIXED_ARGUMENTS = 6, LINE_BYTES = 256, THREADS_MAX = 1024 };

static const char usage[] =
    "usage: bench_rocks load|adopt|serve DIRECTORY ring|slots KEYS VALUE_BYTES [FROM]\n"
    "The scripts in replication/bench/servers call this program. It opens DIRECTORY like a shard of rocks, and\n"
    "obeys KV_CACHE_MB and KV_MEMTABLE_MB.\n"
    "  load   fill a new database with the keys of bench_store_load\n"
    "  adopt  copy a member's identity from its database in FROM\n"
    "  serve  run each line of the input, and print its operations per second:\n"
    "           set MILLISECONDS SEED WRITES_PER_SYNC\n"
    "           get MILLISECONDS SEED THREADS PART PARTS\n";

static void require(bool is_valid) {
    if (!is_valid) {
        fputs(usage, stderr);
        exit(2);
    }
}

static uint64_t number_in(const char *text, uint64_t least, uint64_t most) {
    char *end;
    require(text != NULL);
    const uint64_t number = strtoull(text, &end, 10);
    require(end != text && *end == '\0' && number >= least && number <= most);
    return number;
}

static uint64_t next_number(char **rest, uint64_t least, uint64_t most) {
    return number_in(strsep(rest, " \n"), least, most);
}

static uint64_t run_line(struct dataset *dataset, char *line) {
    const char *operation = strsep(&line, " ");
    struct bare_load load = {.duration_ms = next_number(&line, 1, UINT32_MAX)};
    load.seed = next_number(&line, 0, UINT64_MAX);
    if (strcmp(operation, "set") == 0) {
        load.batch = next_number(&line, 1, UINT32_MAX);
        return bare_write(dataset, &load);
    }
    require(strcmp(operation, "get") == 0);
    load.threads = next_number(&line, 1, THREADS_MAX);
    load.part = next_number(&line, 0, UINT16_MAX);
    load.parts = next_number(&line, load.part + 1, UINT32_MAX);
    return bare_read(dataset, &load);
}

static void serve(struct dataset *dataset) {
    for (char line[LINE_BYTES]; fgets(line, sizeof(line), stdin) != NULL;) {
        const uint64_t start_ns = clock_monotonic_ns();
        const uint64_t count = run_line(dataset, line);
        printf("{\"operations\": %" PRIu64 ", \"per_s\": %.0f}\n", count,
               (double)count * 1e9 / (double)(clock_monotonic_ns() - start_ns));
        fflush(stdout);
    }
}

static uint32_t size_in(const char *variable, uint32_t fallback) {
    const char *text = getenv(variable);
    return text == NULL || *text == '\0' ? fallback : (uint32_t)number_in(text, 1, UINT32_MAX);
}

static void open_or_exit(struct database *database, const char *directory) {
    const struct sizing sizing = {.shards = 1,
                                  .cache_mb = size_in("KV_CACHE_MB", CACHE_MB),
                                  .memtable_mb = size_in("KV_MEMTABLE_MB", MEMTABLE_MB)};
    if (!database_open(database, directory, sizing)) {
        exit(1);
    }
}

int main(int argc, char **argv) {
    static struct dataset dataset;
    require(argc >= FIXED_ARGUMENTS);
    const bool adopts = strcmp(argv[1], "adopt") == 0, loads = strcmp(argv[1], "load") == 0;
    const bool uses_slots = strcmp(argv[3], "slots") == 0;
    require((adopts || loads || strcmp(argv[1], "serve") == 0) &&
            (uses_slots || strcmp(argv[3], "ring") == 0) && argc == FIXED_ARGUMENTS + adopts);
    dataset.hash = uses_slots ? slot_hash : henge_ring_hash;
    dataset.keys = number_in(argv[4], 1, UINT32_MAX);
    dataset.value_bytes = (uint32_t)number_in(argv[5], 1, VALUE_BYTES_MAX);
    values_fill(&dataset.values, dataset.value_bytes);
    allocator_tune();
    open_or_exit(&dataset.database, argv[2]);
    if (adopts) {
        struct database from;
        open_or_exit(&from, argv[FIXED_ARGUMENTS]);
        bulk_adopt_state(&dataset, &from);
        database_close(&from);
    } else {
        (loads ? bulk_load : serve)(&dataset);
    }
    database_close(&dataset.database);
    return 0;
}
