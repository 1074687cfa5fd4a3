/* bench/packet/wire.c - what does a packet cost in the protocol's code, without network and
 * encryption?
 *
 * Reading the results. Rows are nanoseconds per packet, and per record if a packet has many. Each
 * is compared with a memcpy of the same bytes in the same run, which is the lower bound. The
 * packets cycle through 1000 members, as they would in a cluster of that size. n = bytes of the
 * packet.
 *
 *   decoded    every byte read and checked. A GOSSIP is walked twice, as its receiver does: whole
 *              before anything is applied. "new" records are decoded, known ones only found again
 *   encoded    written from the member table
 *   received   all of membership_receive. "no news" repeats known state, like most gossip;
 *              "all news" changes every member it names, and queues it to be passed on
 *   merged     one word about one member, decoded already: merge_update alone
 *
 * Two kinds of full GOSSIP: with records (a member's payload goes along) and with liveness only.
 * The last row counts allocations during all of this. There must be none, or the exit code is 1.
 * Exit codes: 0 printed, 1 something was allocated or went wrong, 2 usage. */
#include "bench/common/report.h"
#include "bench/packet/wire_world.h"
#include "base/clock.h"
#include "membership/wire/probe_wire.h"
#include "membership/wire/wire.h"
#include <stdio.h>
#include <string.h>

enum {
    ROUNDS = 9,
    PASSES = 20,               /* of a round: each over all packets of a set */
    REPEATS = 8,               /* of a pass that needs no new packets */
    ALLOCATIONS_MAX = 1 << 30, /* counted down by base/memory */
    ROWS_MAX = 32
};

static struct wire_world world;
static struct packet scratch;
static struct {
    size_t failures;
    int64_t allocations;
    struct report_row rows[ROWS_MAX];
    size_t rows_count;
} findings;

static uint8_t *buffer_full(void *context, size_t *capacity_out) {
    (void)context;
    *capacity_out = 0;
    return NULL;
}

static struct outbox silence = {.begin = buffer_full};

static uint32_t probes_decode(const struct packet *set) {
    struct probe_message message;
    for (int i = 0; i < PACKETS; i++) {
        struct bytes_reader reader = bytes_reader_of(set[i].bytes, set[i].size);
        findings.failures += probe_wire_get(&reader, &message) != PROBE_WIRE_OK;
    }
    return PACKETS;
}

static uint32_t probe_encode(const struct packet *set) {
    struct probe_message message;
    struct bytes_reader reader = bytes_reader_of(set[0].bytes, set[0].size);
    findings.failures += probe_wire_get(&reader, &message) != PROBE_WIRE_OK;
    for (uint32_t i = 0; i < PACKETS; i++) {
        struct bytes_writer writer = bytes_writer_of(scratch.bytes, PACKET_BYTES);
        message.sequence = i;
        probe_wire_put(&writer, &message);
        findings.failures += writer.failed;
    }
    return PACKETS;
}

/* As incoming_check and incoming_next do. */
static uint32_t gossip_decode(const struct packet *set, struct record_pool *pool) {
    struct message_header head;
    struct update update;
    struct record_fields fields;
    for (int i = 0; i < PACKETS; i++) {
        struct bytes_reader reader = bytes_reader_of(set[i].bytes, set[i].size);
        (void)message_header_get(&reader, &head);
        const uint16_t count = bytes_get_u16(&reader);
        for (uint16_t at = 0; at < count; at++) {
            findings.failures += !wire_update_check(&reader, pool, &update);
            if (update.encoded != NULL && update.known == NULL) {
                struct bytes_reader record = bytes_reader_of(update.encoded, update.encoded_bytes);
                findings.failures += !record_decode(&record, &fields);
            }
        }
    }
    return PACKETS;
}

static uint32_t gossip_decode_new(const struct packet *set) {
    return gossip_decode(set, NULL);
}

static uint32_t gossip_decode_known(const struct packet *set) {
    return gossip_decode(set, world.record_pool);
}

static uint32_t gossip_encode(bool is_full) {
    uint32_t next = 0;
    for (int i = 0; i < PACKETS; i++) {
        wire_gossip_put(&world, &scratch, is_full, false, &next);
    }
    return PACKETS;
}

static uint32_t records_encode(const struct packet *set) {
    (void)set;
    return gossip_encode(true);
}

static uint32_t liveness_encode(const struct packet *set) {
    (void)set;
    return gossip_encode(false);
}

static uint32_t receive(struct membership *membership, const struct packet *set) {
    const struct packet_source source = {
        .address = {.family = 4, .port = 7000, .bytes = {127, 1, 255, 1}}};
    for (int i = 0; i < PACKETS; i++) {
        membership_receive(membership, set[i].bytes, set[i].size, &source, NS_PER_S, &silence);
    }
    return PACKETS;
}

static uint32_t receive_known(const struct packet *set) {
    return receive(world.quiet, set);
}

static uint32_t receive_updates(const struct packet *set) {
    return receive(world.busy, set);
}

static uint32_t merge(struct membership *membership, enum merge_outcome expected) {
    for (int i = 0; i < MEMBERS; i++) {
        findings.failures +=
            merge_update(&membership->state, &world.words[i], NULL, MERGE_GOSSIP, 1).outcome !=
            expected;
    }
    return MEMBERS;
}

static uint32_t merge_known(const struct packet *set) {
    (void)set;
    return merge(world.quiet, MERGE_SAME);
}

static uint32_t merge_updates(const struct packet *set) {
    (void)set;
    return merge(world.busy, MERGE_CHANGED);
}

static uint32_t copy(const struct packet *set) {
    for (int i = 0; i < PACKETS; i++) {
        memcpy(scratch.bytes, set[i].bytes, set[i].size);
        __asm__ volatile("" ::: "memory"); /* each is done */
    }
    return PACKETS;
}

struct work {
    const char *name, *name_of_one; /* NULL: a packet has one only */
    enum kind kind;
    uint32_t (*run)(const struct packet *set); /* returns how many were done */
    bool is_news;
};

static const struct work works[] = {
    {"PING, decoded", NULL, PINGS, probes_decode, false},
    {"PING, encoded", NULL, PINGS, probe_encode, false},
    {"ACK, decoded", NULL, ACKS, probes_decode, false},
    {"records, decoded, new", "  a record", RECORDS, gossip_decode_new, false},
    {"records, decoded, known", "  a record", RECORDS, gossip_decode_known, false},
    {"records, encoded", "  a record", RECORDS, records_encode, false},
    {"records, received, no news", "  a record", RECORDS, receive_known, false},
    {"records, received, all news", "  a record", RECORDS, receive_updates, true},
    {"liveness, decoded", "  a member", LIVENESS, gossip_decode_known, false},
    {"liveness, encoded", "  a member", LIVENESS, liveness_encode, false},
    {"liveness, received, no news", "  a member", LIVENESS, receive_known, false},
    {"liveness, received, all news", "  a member", LIVENESS, receive_updates, true},
    {"a word merged, no news", NULL, WORDS, merge_known, false},
    {"a word merged, news", NULL, WORDS, merge_updates, true},
};

static double round_of(const struct work *work, uint32_t (*run)(const struct packet *set)) {
    uint64_t spent_ns = 0, done = 0;
    for (int pass = 0; pass < PASSES; pass++) {
        if (work->is_news) {
            wire_set_make(&world, work->kind, true);
        }
        memory_fail_after(&world.memory, ALLOCATIONS_MAX);
        const uint64_t begin_ns = clock_monotonic_ns();
        for (int repeat = 0; repeat < (work->is_news ? 1 : REPEATS); repeat++) {
            done += run(world.sets[work->kind]);
        }
        spent_ns += clock_monotonic_ns() - begin_ns;
        findings.allocations += ALLOCATIONS_MAX - atomic_load(&world.memory.fail_after);
    }
    return (double)spent_ns / (double)done;
}

static void row_add(const char *name, size_t bytes, double samples[2][ROUNDS], double share) {
    struct report_row bare = {0};
    struct report_row *row = &findings.rows[findings.rows_count++];
    *row = (struct report_row){.name = name,
                               .n = bytes,
                               .unit = "ns",
                               .reference = "memcpy",
                               .ratio = REPORT_TIMES_AS_LONG};
    for (int round = 0; round < ROUNDS; round++) {
        samples[0][round] /= share;
        samples[1][round] /= share;
    }
    report_set_samples(row, samples[0], ROUNDS);
    report_set_samples(&bare, samples[1], ROUNDS);
    row->reference_value = bare.value;
}

static void measure(const struct work *work) {
    const struct packet *packet = &world.sets[work->kind][0];
    double samples[2][ROUNDS];
    wire_set_make(&world, work->kind, false);
    const int64_t before = findings.allocations;
    (void)round_of(work, work->run); /* caches, and memory that is taken once */
    findings.allocations = before;
    for (int round = 0; round < ROUNDS; round++) {
        samples[0][round] = round_of(work, work->run);
        samples[1][round] = round_of(work, copy);
    }
    row_add(work->name, packet->size, samples, 1);
    if (work->name_of_one != NULL) {
        row_add(work->name_of_one, packet->size / packet->updates, samples, packet->updates);
    }
}

/* Counts the cases in which updates changed nothing, or known state changed something. */
static size_t surprises(void) {
    struct membership_counters quiet, busy;
    membership_counters_get(world.quiet, &quiet);
    membership_counters_get(world.busy, &busy);
    return quiet.updates_applied + (busy.updates_received - busy.updates_applied) +
           quiet.malformed + busy.malformed;
}

static const char help[] =
    "usage: henge bench wire [--all] [--json]\n\n"
    "Measures the cost of decoding, encoding and merging a packet, compared with copying its\n"
    "bytes. The results are explained at the top of bench/packet/wire.c.\n\n"
    "  --all   show every result, not only the main ones\n"
    "  --json  print one JSON object instead of the table\n"
    "  --help  show this help\n";

static const struct report_headline headlines[] = {
    {"PING, decoded", "Decoding a probe", NULL},
    {"PING, encoded", "Encoding a probe", NULL},
    {"records, received, no news", "Receiving member records, all known", NULL},
    {"records, received, all news", "Receiving member records, all new", NULL},
    {"liveness, received, no news", "Receiving liveness updates, all known", NULL},
    {"liveness, received, all news", "Receiving liveness updates, all new", NULL},
    {"allocations in all of this", "Allocations", NULL},
    {0}};

static const struct label labels[] = {
    {"records, *", "member records, *"},
    {"liveness, *", "liveness updates, *"},
    {"received, *", "received, *"},
    {"a word merged, *", "one update merged, *"},
    {"no news", "already known"},
    {"all news", "new"},
    {"news", "new"},
    {"  a *", "  per *"},
    {"allocations in all of this", "allocations during the run"},
    {0},
};

int main(int argc, char **argv) {
    bool json = false;
    const int exit_code = report_options(argc, argv, "wire", help, NULL, &json);
    if (exit_code != -1) {
        return exit_code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    if (!wire_world_create(&world)) {
        fputs("henge bench wire: out of memory\n", stderr);
        wire_world_destroy(&world);
        return 1;
    }
    report_pin();
    for (size_t at = 0; at < sizeof(works) / sizeof(works[0]); at++) {
        measure(&works[at]);
    }
    findings.rows[findings.rows_count++] = (struct report_row){
        .name = "allocations in all of this", .value = (double)findings.allocations, .unit = ""};
    report_print("wire", "bytes", findings.rows, findings.rows_count, json);
    findings.failures += surprises();
    wire_world_destroy(&world);
    if (findings.failures > 0 || findings.allocations > 0) {
        fprintf(stderr, "henge bench wire: %zu packets failed, %lld allocations\n",
                findings.failures, (long long)findings.allocations);
        return 1;
    }
    return 0;
}
