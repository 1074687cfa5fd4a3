/* replication/lib/topology/coordinator/report.c - the text encoding of a member's report.
 *
 * report.h names the fields. The top 16 bits of DISK are all set if the member has no data_dir.
 * STORE is an enum henge_store_health, and unknown values count as unreachable. A member in the
 * roster that lacks the pair is marked down. The bits of FLAGS are:
 *
 *     0       it has a topology store
 *     1       it may propose
 *     2       its gossip-mode transfers are moving data, or its replica is scanning its storage
 *     3, 4    ignored; 0.8.0 sets them
 *     5..7    the limit that keeps the record from growing
 *     8       it stores no data
 *     9       its disk is new to the topology, but may have old records
 *     10      it holds back a change for lack of disk space
 *     12..15  its number of replicas, in gossip mode
 *     16      it is a replica of a new cluster, and its storage is empty */
#include "replication/lib/topology/coordinator/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FLAG_HAS_STORE = 1, FLAG_MAY_PROPOSE = 2, FLAG_IS_MOVING = 4 };
enum { FLAG_HAS_NO_DATA = 1 << 8, FLAG_HAS_OLD_RECORDS = 1 << 9, FLAG_LACKS_SPACE = 1 << 10 };
enum { FLAG_KNOWS_STEPS = 1 << 11, FLAG_IS_BLANK = 1 << 16 };
enum { EXCEEDED_SHIFT = 5, EXCEEDED_MASK = 7 }; /* of the flags */
enum { REPLICAS_SHIFT = 12, REPLICAS_MASK = 15 };
enum { DIGITS_MAX = 16, PROGRESS_MAX = 100 };

const char *topology_limit_name(enum topology_limit limit) {
    static const char *const names[LIMIT_STORE] = {"", "ring.installed_bytes_max",
                                                   "ring.points_max", "members_max"};
    return limit < LIMIT_STORE ? names[limit] : "";
}

static void limits_append(const uint32_t limits[LIMIT_STORE], char text[TOPOLOGY_REPORT_BYTES]) {
    const size_t used = strlen(text);
    if ((limits[LIMIT_BYTES] | limits[LIMIT_POINTS] | limits[LIMIT_MEMBERS]) != 0 &&
        (size_t)snprintf(text + used, TOPOLOGY_REPORT_BYTES - used, " =%x,%x,%x",
                         limits[LIMIT_BYTES], limits[LIMIT_POINTS],
                         limits[LIMIT_MEMBERS]) >= TOPOLOGY_REPORT_BYTES - used) {
        text[used] = '\0'; /* a truncated number would be a much lower limit */
    }
}

static void limits_read(const char *text, uint32_t limits_out[LIMIT_STORE]) {
    const char *at = strchr(text, '=');
    for (int limit = LIMIT_BYTES; limit < LIMIT_STORE && at != NULL; limit++) {
        char *end;
        limits_out[limit] = (uint32_t)strtoul(at + 1, &end, 16);
        at = *end == ',' ? end : NULL;
    }
}

static void part_append(char mark, uint64_t value, char text[TOPOLOGY_REPORT_BYTES]) {
    const size_t used = strlen(text);
    if (value != 0 && (size_t)snprintf(text + used, TOPOLOGY_REPORT_BYTES - used, " %c%" PRIx64,
                                       mark, value) >= TOPOLOGY_REPORT_BYTES - used) {
        text[used] = '\0';
    }
}

static uint64_t part_read(char mark, const char *text) {
    const char *at = strchr(text, mark);
    return at != NULL ? strtoull(at + 1, NULL, 16) : 0;
}

void topology_report_write(const struct topology_report *report,
                           char text_out[TOPOLOGY_REPORT_BYTES]) {
    const unsigned flags =
        (report->has_store ? FLAG_HAS_STORE : 0u) | (report->may_propose ? FLAG_MAY_PROPOSE : 0u) |
        (report->is_moving ? FLAG_IS_MOVING : 0u) | (unsigned)report->exceeded << EXCEEDED_SHIFT |
        (report->has_no_data ? FLAG_HAS_NO_DATA : 0u) |
        (report->has_old_records ? FLAG_HAS_OLD_RECORDS : 0u) |
        (report->lacks_space ? FLAG_LACKS_SPACE : 0u) |
        (report->knows_steps ? FLAG_KNOWS_STEPS : 0u) | (report->is_blank ? FLAG_IS_BLANK : 0u) |
        (unsigned)report->replicas << REPLICAS_SHIFT;
    char fork[DIGITS_MAX + 2] = "";
    if (report->fork_epoch != 0) {
        (void)snprintf(fork, sizeof(fork), " %" PRIx64, report->fork_epoch);
    }
    (void)snprintf(text_out, TOPOLOGY_REPORT_BYTES,
                   "%" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64
                   " %x %x %x%s",
                   report->cluster_id, report->disk_id, report->run, report->previous_run,
                   report->arrived_epoch, report->caught_up_epoch, (unsigned)report->progress,
                   flags, (unsigned)report->store, fork);
    part_append('+', report->synced_epoch, text_out);
    part_append('#', report->digest, text_out);
    limits_append(report->limits, text_out);
    part_append('&', report->contents, text_out);
    part_append('@', report->balance, text_out);
    part_append('*', report->gained_bytes, text_out);
    part_append('~', report->recovered_bytes, text_out);
}

/* Reads one field and the space after it. */
static bool field_read(const char **text, uint64_t *value_out) {
    const char *at = *text;
    uint64_t value = 0;
    for (; *at != ' ' && *at != '\0'; at++) {
        const bool is_digit = *at >= '0' && *at <= '9';
        if ((!is_digit && (*at < 'a' || *at > 'f')) || at - *text == DIGITS_MAX) {
            return false;
        }
        value = value << 4 | (uint64_t)(is_digit ? *at - '0' : *at - 'a' + 10);
    }
    if (at == *text) {
        return false;
    }
    *text = *at == ' ' ? at + 1 : at;
    *value_out = value;
    return true;
}

bool topology_report_read(const char *text, struct topology_report *report_out) {
    *report_out = (struct topology_report){0};
    struct topology_report report = {0};
    uint64_t progress = 0;
    uint64_t flags = 0;
    uint64_t store = 0;
    if (text == NULL || !field_read(&text, &report.cluster_id) ||
        !field_read(&text, &report.disk_id) || !field_read(&text, &report.run) ||
        !field_read(&text, &report.previous_run) || !field_read(&text, &report.arrived_epoch) ||
        !field_read(&text, &report.caught_up_epoch) || !field_read(&text, &progress) ||
        !field_read(&text, &flags) || !field_read(&text, &store) || report.disk_id == 0 ||
        report.run == 0 || progress > PROGRESS_MAX) {
        return false;
    }
    (void)field_read(&text, &report.fork_epoch); /* optional */
    report.synced_epoch = part_read('+', text);
    report.digest = (uint32_t)part_read('#', text);
    report.contents = part_read('&', text);
    report.balance = part_read('@', text);
    report.gained_bytes = part_read('*', text);
    report.recovered_bytes = part_read('~', text);
    report.replicas = (uint8_t)(flags >> REPLICAS_SHIFT & REPLICAS_MASK);
    limits_read(text, report.limits);
    const uint64_t exceeded = flags >> EXCEEDED_SHIFT & EXCEEDED_MASK;
    report.exceeded = exceeded <= LIMIT_STORE ? (enum topology_limit)exceeded : LIMIT_STORE;
    report.progress = (uint8_t)progress;
    report.is_moving = (flags & FLAG_IS_MOVING) != 0;
    report.has_no_data = (flags & FLAG_HAS_NO_DATA) != 0;
    report.has_old_records = (flags & FLAG_HAS_OLD_RECORDS) != 0;
    report.lacks_space = (flags & FLAG_LACKS_SPACE) != 0;
    report.knows_steps = (flags & FLAG_KNOWS_STEPS) != 0;
    report.is_blank = (flags & FLAG_IS_BLANK) != 0;
    report.has_store = (flags & FLAG_HAS_STORE) != 0;
    report.may_propose = (flags & FLAG_MAY_PROPOSE) != 0;
    /* A later release may know more reasons why a store is unusable. */
    report.store = store <= HENGE_STORE_MISCONFIGURED ? (enum henge_store_health)store
                                                      : HENGE_STORE_UNREACHABLE;
    *report_out = report;
    return true;
}
