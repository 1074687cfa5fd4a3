/* bench/daemon/metrics.c - what does it cost to watch a node of a large cluster?
 *
 * How to read it. `/metrics` is asked of a henged with --http, on a new connection each time. The
 * lookups are those of a node in this process, while another thread takes
 * the metrics of that node 100 times a second, and in turn while it does not. */
#include "bench/common/report.h"
#include "base/clock.h"
#include "bench/common/crowd.h"
#include "bench/common/daemons.h"
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum { ROUNDS = 41, SECTIONS = 500000, LOOKUPS = 8, SCRAPE_MS = 10, MEMBERS_MAX = 4096 };

static struct henge_node *node;
static _Atomic enum { RESTING, SCRAPING, ENDED } scraper_state;

static void *scrape(void *unused) {
    static char text[1 << 16];
    size_t bytes;
    while (scraper_state != ENDED) {
        if (scraper_state == SCRAPING &&
            henge_stats_prometheus(node, text, sizeof(text), &bytes) != HENGE_OK) {
            abort();
        }
        daemon_sleep_ms(SCRAPE_MS);
    }
    return unused;
}

static double lookup_ns(struct henge_reader *reader) {
    const struct henge_view *view;
    uint64_t hash = 1;
    const uint64_t begin_ns = clock_monotonic_ns();
    for (int section = 0; section < SECTIONS; section++) {
        henge_reader_begin(reader, &view);
        const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
        for (int i = 0; i < LOOKUPS; i++) {
            hash = hash * UINT64_C(6364136223846793005) + 1 + henge_ring_owner_hash(ring, hash);
        }
        henge_reader_end(reader);
    }
    return (double)(clock_monotonic_ns() - begin_ns) / SECTIONS / LOOKUPS;
}

static bool lookups_measure(struct report_row *alone, struct report_row *scraped) {
    double samples[2][ROUNDS];
    struct henge_reader *reader;
    pthread_t scraper;
    if (henge_reader_create(node, "bench", &reader) != HENGE_OK ||
        pthread_create(&scraper, NULL, scrape, NULL) != 0) {
        return false;
    }
    for (int i = 0; i < 2 * ROUNDS; i++) {
        scraper_state = i % 2 == 0 ? RESTING : SCRAPING;
        samples[i % 2][i / 2] = lookup_ns(reader);
    }
    scraper_state = ENDED;
    pthread_join(scraper, NULL);
    henge_reader_destroy(reader);
    report_set_samples(alone, samples[0], ROUNDS);
    report_set_samples(scraped, samples[1], ROUNDS);
    scraped->reference = alone->name;
    scraped->reference_value = alone->value;
    return true;
}

static bool page_measure(const char *directory, struct report_row *size, struct report_row *time) {
    double bytes[ROUNDS], ms[ROUNDS];
    char command[512], said[64], *rest;
    snprintf(command, sizeof(command),
             "curl -sf -o %s/metrics -w '%%{size_download} %%{time_total}' "
             "$(grep -o 'http://[0-9.:]*' %s/watched.log)/metrics",
             directory, directory);
    for (int i = 0; i < ROUNDS; i++) {
        if (daemon_run(command, said, sizeof(said)) != 0) {
            fputs("bench_metrics: curl is missing, or gets no answer\n", stderr);
            return false;
        }
        bytes[i] = strtod(said, &rest);
        ms[i] = strtod(rest, NULL) * 1000;
    }
    report_set_samples(size, bytes, ROUNDS);
    report_set_samples(time, ms, ROUNDS);
    return true;
}

int main(int argc, char **argv) {
    static const char help[] =
        "usage: bench_metrics [--members N] [--json]\n\n"
        "Bytes and time of /metrics among N members (1000), and its effect on lookups.\n"
        "Needs curl.\n";
    struct crowd crowd = {.zones = 3};
    size_t members = 1000;
    bool is_json = false;
    char directory[128];
    struct daemon daemon = {0};
    const struct report_number numbers[] = {{"members", &members, MEMBERS_MAX}, {0}};
    const int code = report_options(argc, argv, "metrics", help, numbers, &is_json);
    if (code >= 0 || !crowd_open(&crowd, members > 1 ? members - 1 : 1)) {
        return code >= 0 ? code : 1;
    }
    struct report_row rows[] = {{.name = "/metrics", .n = members, .unit = "bytes"},
                                {.name = "/metrics", .n = members, .unit = "ms"},
                                {.name = "lookup", .n = members, .unit = "ns"},
                                {.name = "lookup beside metrics",
                                 .n = members,
                                 .unit = "ns",
                                 .ratio = REPORT_TIMES_AS_LONG}};
    const char *const flags[] = {
        "--preset", "lan",   "--http",  "0",           "--join",
        crowd.seed, "--key", crowd_key, "--ring-salt", "00000000000000000000000000000000",
        NULL};
    node = crowd.nodes[0];
    daemons_begin(directory);
    const bool is_done = daemon_start(&daemon, directory, "watched", flags) &&
                         daemon_wait_info(&daemon, "members_alive", crowd.count + 1) &&
                         lookups_measure(&rows[2], &rows[3]) &&
                         page_measure(directory, &rows[0], &rows[1]);
    (void)daemon_stop(&daemon, SIGKILL);
    daemons_end(directory);
    crowd_close(&crowd);
    if (is_done) {
        report_print("metrics", "members", rows, sizeof(rows) / sizeof(rows[0]), is_json);
    }
    return is_done ? 0 : 1;
}
