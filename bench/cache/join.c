/* bench/cache/join.c - what a join costs a hash table, with the copier and with one scan per event.
 *
 * The members are real, encrypted nodes in this process, and each has the table of examples/cache.
 * One thread runs all of their engines. The baseline follows henge/fetch.h, but scans the source's
 * table directly, so it pays nothing for pages or for the network.
 *
 * Exit codes: 0 printed, 1 a call failed or keys are missing, 2 usage. */
#include "base/clock.h"
#include "base/min_max.h"
#include "bench/common/report.h"
#include "examples/cache/table.h"
#include "henge/henge.h"
#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MEMBERS = 4, COPIES = 2, VALUE_BYTES = 64, SLICES_PER_TASK = 4096, PATIENCE_S = 1800 };

static const char help[] =
    "usage: bench_join [--json] [--keys N] [--baseline-max N]\n"
    "A fourth member joins three that hold keys in two copies. Measures the process's CPU time\n"
    "until the former owners have dropped their ranges, the scans of the busiest table including\n"
    "its drops, and the most memory that henge takes on one member.\n"
    "  --keys N          default: 1000000\n"
    "  --baseline-max N  skip one scan per event above this many keys; default: 1000000\n";

static struct member {
    struct henge_node *node;
    struct henge_transfers *transfers;
    struct henge_copier *copier; /* nullptr in the baseline */
    struct henge_reader *reader;
    struct table *table;
    struct buffer page;
    size_t scans;
} members[MEMBERS];

static size_t copied_records, peak_bytes;

static void check(enum henge_status status) {
    if (status != HENGE_OK) {
        errx(1, "%s", henge_status_text(status));
    }
}

static void start(int index, bool has_copier) {
    const struct henge_transfers_options options = {
        .size_bytes = sizeof(options), .replicas = COPIES, .keep_ms = 1000, .is_empty = true};
    struct member *member = &members[index];
    struct henge_config config;
    char text[HENGE_ADDRESS_TEXT_BYTES];
    henge_config_init(&config, HENGE_PRESET_LAN);
    (void)snprintf(config.name, sizeof(config.name), "n%d", index);
    config.ring_await_data = 1;
    check(henge_config_set(&config, "bind", "127.0.0.1:0", nullptr, 0));
    check(henge_config_set(&config, "affinity", "none", nullptr, 0));
    config.has_key = 1;
    memset(config.key, 7, sizeof(config.key));
    if (index > 0) {
        const struct henge_address seed = henge_node_address(members[0].node);
        check(henge_config_set(&config, "join", henge_address_format(&seed, text), nullptr, 0));
    }
    check(henge_open(&config, nullptr, 60000, &member->node, nullptr, 0));
    check(henge_reader_create(member->node, "bench", &member->reader));
    check(henge_transfers_create(member->node, &options, &member->transfers));
    if (has_copier) {
        check(henge_copier_create(member->transfers, nullptr, &member->copier));
    }
    member->table = table_create(SIZE_MAX);
}

/* --- With the copier --- */

struct visit {
    const struct henge_task *task;
    struct buffer *page;
    struct table *destination; /* of the baseline, which has no pages */
};

static bool visit(void *context, uint64_t hash, const struct record *record) {
    const struct visit *scan = context;
    if (!henge_task_covers(scan->task, hash)) {
        return true;
    }
    if (scan->destination != nullptr) {
        table_merge(scan->destination, hash, record, true);
        copied_records++;
    } else if (scan->task->type == HENGE_TASK_SCAN) {
        buffer_append(scan->page, record, record_size(record));
    }
    return scan->task->type != HENGE_TASK_DROP;
}

static void carry_out(struct member *member, struct henge_task *task) {
    if (task->type == HENGE_TASK_MERGE) {
        const char *at = task->page, *end = at + task->page_bytes;
        for (const struct record *record; (record = record_at(at, (size_t)(end - at))) != nullptr;
             at += record_size(record)) {
            const uint64_t hash = henge_ring_hash(record->bytes, record->key_size);
            table_merge(member->table, hash, record, true);
            copied_records++;
        }
        return;
    }
    struct visit scan = {.task = task, .page = &member->page};
    member->scans += task->cursor[0] == 0;
    member->page.size = 0;
    for (int i = 0;
         i < SLICES_PER_TASK && !task->is_finished && scan.page->size <= task->page_bytes; i++) {
        task->is_finished = !table_scan(member->table, &task->cursor[0], visit, &scan);
    }
    task->page = member->page.bytes;
    task->page_bytes = member->page.size;
}

/* --- With one scan per event --- */

static void scan_range(struct member *source, const struct henge_transfer_event *event,
                       struct table *destination) {
    const struct henge_hash_range range = {event->after + 1, event->until};
    const struct henge_task task = {.type = destination ? HENGE_TASK_SCAN : HENGE_TASK_DROP,
                                    .ranges = &range,
                                    .ranges_count = 1};
    uint64_t cursor = 0;
    source->scans++;
    while (table_scan(source->table, &cursor, visit,
                      &(struct visit){.task = &task, .destination = destination})) {
    }
}

static struct member *member_in(const struct member *observer, uint32_t slot) {
    const struct henge_view *view;
    struct henge_member found;
    henge_reader_begin(observer->reader, &view);
    check(henge_members_by_slot(view, slot, &found));
    struct member *member = &members[found.name[1] - '0'];
    henge_reader_end(observer->reader);
    return member;
}

static bool take_event(struct member *member) {
    struct henge_transfer_event event;
    struct henge_fetch fetch;
    uint64_t next_ns;
    uint32_t slot;
    check(henge_transfers_poll(member->transfers, clock_monotonic_ns(), &next_ns));
    if (henge_transfers_next(member->transfers, &event) != HENGE_OK) {
        return false;
    }
    if (event.type == HENGE_TRANSFER_DELETE) {
        scan_range(member, &event, nullptr);
    } else if (event.type == HENGE_TRANSFER_FETCH) {
        henge_fetch_begin(&fetch, &event);
        while (henge_fetch_next(&fetch, member->transfers, &slot) == HENGE_OK) {
            struct member *source = member_in(member, slot);
            scan_range(source, &event, member->table);
            henge_fetch_source_read(
                &fetch, henge_transfers_has(source->transfers, event.after, event.until));
        }
    }
    return true;
}

/* --- The join --- */

/* Returns whether it had work. */
static bool step(struct member *member) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    struct henge_task *task;
    if (member->copier == nullptr) {
        return take_event(member);
    }
    if (henge_copier_next(member->copier, 0, &task) != HENGE_OK) {
        return false;
    }
    carry_out(member, task);
    check(henge_stats_get(member->node, &stats));
    size_t bytes = 0;
    for (size_t tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        bytes += stats.memory_bytes[tag];
    }
    peak_bytes = max_of(peak_bytes, bytes);
    return true;
}

static bool is_settled(int count, size_t keys) {
    size_t records = 0;
    for (struct member *member = members; member < members + count; member++) {
        records += table_records(member->table);
        if (henge_transfers_get_state(member->transfers) != HENGE_TRANSFERS_COMPLETE ||
            henge_transfers_waits_for(member->transfers, nullptr, 0) > 0) {
            return false;
        }
    }
    return records == COPIES * keys;
}

static void settle(int count, size_t keys, uint64_t least_s) {
    const uint64_t start_ns = clock_monotonic_ns();
    for (bool is_done = false; !is_done;) {
        struct pollfd fds[MEMBERS];
        bool has_worked = false;
        for (int i = 0; i < count; i++) {
            has_worked |= step(&members[i]);
            fds[i] =
                (struct pollfd){.fd = members[i].copier ? henge_copier_fd(members[i].copier)
                                                        : henge_transfers_fd(members[i].transfers),
                                .events = POLLIN};
        }
        const uint64_t elapsed_s = (clock_monotonic_ns() - start_ns) / NS_PER_S;
        if (elapsed_s > PATIENCE_S) {
            errx(1, "the keys are not in place after %d s", PATIENCE_S);
        }
        is_done = !has_worked && poll(fds, (nfds_t)count, 20) == 0 && elapsed_s >= least_s &&
                  is_settled(count, keys);
    }
}

static void fill(size_t keys) {
    static const char value[VALUE_BYTES];
    struct member *by_slot[MEMBERS - 1];
    const struct henge_view *view;
    for (uint32_t slot = 0; slot < MEMBERS - 1; slot++) {
        by_slot[slot] = member_in(members, slot);
    }
    henge_reader_begin(members->reader, &view);
    for (size_t key = 0; key < keys; key++) {
        const struct record header = {
            .version = 1, .key_size = sizeof(key), .value_size = VALUE_BYTES};
        struct record *record = record_create(&header, (const char *)&key, value);
        const uint64_t hash = henge_ring_hash(&key, sizeof(key));
        struct henge_route route;
        check(henge_view_route(view, hash, COPIES, &route));
        for (size_t i = 0; i < COPIES; i++) {
            table_merge(by_slot[route.owners[i].slot]->table, hash, record, true);
        }
        free(record);
    }
    henge_reader_end(members->reader);
}

static void stop(struct member *member) {
    if (member->copier != nullptr) {
        henge_copier_destroy(member->copier);
    }
    henge_transfers_destroy(member->transfers);
    henge_reader_destroy(member->reader);
    henge_close(member->node, 0);
    free(member->page.bytes);
    *member = (struct member){};
}

struct result {
    double cpu_s, scans, copied_per_moved;
};

static struct result measure(size_t keys, bool has_copier) {
    for (int i = 0; i < MEMBERS - 1; i++) {
        start(i, has_copier);
    }
    settle(MEMBERS - 1, 0, 8); /* until the founders' own handoffs and drops are over */
    fill(keys);
    copied_records = 0;
    for (int i = 0; i < MEMBERS - 1; i++) {
        members[i].scans = 0;
    }
    const uint64_t start_ns = read_clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    start(MEMBERS - 1, has_copier);
    settle(MEMBERS, keys, 0);
    struct result result = {
        .cpu_s = (double)(read_clock_ns(CLOCK_PROCESS_CPUTIME_ID) - start_ns) / NS_PER_S,
        .copied_per_moved =
            (double)copied_records / (double)table_records(members[MEMBERS - 1].table)};
    for (int i = 0; i < MEMBERS; i++) {
        result.scans = max_of(result.scans, (double)members[i].scans);
        stop(&members[i]);
    }
    return result;
}

/* A baseline of 0 has not been measured. */
static struct report_row row_of(const char *name, const char *unit, size_t keys, double value,
                                double baseline) {
    return (struct report_row){.name = name,
                               .n = keys,
                               .value = value,
                               .low = value,
                               .high = value,
                               .unit = unit,
                               .reference = baseline > 0 ? "one scan per event" : nullptr,
                               .reference_value = baseline,
                               .ratio = REPORT_TIMES_AS_LONG};
}

int main(int argc, char **argv) {
    size_t keys = 1000000, baseline_max = 1000000;
    const struct report_number numbers[] = {
        {"keys", &keys, 100000000}, {"baseline-max", &baseline_max, 100000000}, {}};
    bool is_json;
    const int code = report_options(argc, argv, "join", help, numbers, &is_json);
    if (code >= 0) {
        return code;
    }
    const struct result copier = measure(keys, true);
    const struct result events = keys <= baseline_max ? measure(keys, false) : (struct result){};
    const struct report_row rows[] = {
        row_of("CPU time", "s", keys, copier.cpu_s, events.cpu_s),
        row_of("scans of the busiest table", "scans", keys, copier.scans, events.scans),
        row_of("records copied per record moved", "records", keys, copier.copied_per_moved,
               events.copied_per_moved),
        row_of("henge's memory on one member", "MiB", keys, (double)peak_bytes / (1 << 20), 0)};
    report_print("join", "keys", rows, sizeof(rows) / sizeof(*rows), is_json);
    return 0;
}
