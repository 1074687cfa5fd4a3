/* replicated.c - translates between the front end and henge/replica.h. */
#include "examples/frontend/replicated.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { DIGITS_BYTES = 24 };

/* The codes of an update. They are sent between members, and so is its command, which is the
 * operation's kind minus SET_NX. */
enum { CODE_OK = 0, CODE_NOT_AN_INTEGER, CODE_WOULD_OVERFLOW, CODE_UNKNOWN_COMMAND };

/* --- The update function, which runs on the key's primary --- */
static uint32_t increment(struct henge_update *update, int64_t amount) {
    char digits[DIGITS_BYTES];
    int64_t number = 0;
    if (update->value != NULL &&
        !resp_parse_integer((struct slice){update->value, update->value_bytes}, &number)) {
        return CODE_NOT_AN_INTEGER;
    }
    if (__builtin_add_overflow(number, amount, &number)) {
        return CODE_WOULD_OVERFLOW;
    }
    const size_t size = (size_t)snprintf(digits, sizeof(digits), "%" PRId64, number);
    henge_update_set(update, digits, size);
    henge_update_reply(update, digits, size);
    return CODE_OK;
}

uint32_t replicated_update(void *context, struct henge_update *update) {
    const struct slice argument = {update->argument, update->argument_bytes};
    int64_t amount;
    (void)context;
    switch (update->command) {
    case 0: /* SET_NX */
        if (update->value == NULL) {
            henge_update_set(update, argument.bytes, argument.size);
        }
        return CODE_OK;
    case INCR - SET_NX:
        return increment(update, 1);
    case INCR_BY - SET_NX:
        return resp_parse_integer(argument, &amount) ? increment(update, amount)
                                                     : CODE_NOT_AN_INTEGER;
    default:
        return CODE_UNKNOWN_COMMAND;
    }
}

/* --- Submitting --- */
static enum outcome outcome_of(enum operation_kind kind, const struct henge_result *result) {
    if (result->outcome == HENGE_IN_DOUBT) {
        return result->status == HENGE_FULL ? FULL_IN_DOUBT : IN_DOUBT;
    }
    if (result->outcome == HENGE_NOT_EXECUTED) {
        return result->status == HENGE_FULL ? FULL : UNAVAILABLE;
    }
    if (result->code == CODE_NOT_AN_INTEGER || result->code == CODE_WOULD_OVERFLOW) {
        return result->code == CODE_NOT_AN_INTEGER ? NOT_AN_INTEGER : WOULD_OVERFLOW;
    }
    /* A primary that predates INCR_BY skips it, and reports success without a value. */
    return result->code != CODE_OK || (kind == INCR_BY && result->value == NULL) ? NEEDS_UPGRADE
                                                                                 : SUCCEEDED;
}

static _Thread_local size_t in_flight; /* on this thread's shard */

static void completed(void *context, const struct henge_result *result) {
    struct submission *submission = context;
    submission->ticket = NULL;
    in_flight--;
    submission->done(submission, &(struct result){.outcome = outcome_of(submission->kind, result),
                                                  .existed = result->existed,
                                                  .value = {result->value, result->value_bytes}});
}

enum admission replicated_execute(struct henge_shard *shard, struct submission *submission,
                                  struct slice key, struct slice value, struct time_limits limits) {
    static const enum henge_operation_kind kinds[] = {[GET] = HENGE_OP_GET,
                                                      [EXISTS] = HENGE_OP_EXISTS,
                                                      [SET] = HENGE_OP_PUT,
                                                      [DELETE] = HENGE_OP_DELETE};
    const bool is_update = submission->kind >= SET_NX;
    const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                              .kind = is_update ? HENGE_OP_UPDATE
                                                                : kinds[submission->kind],
                                              .command = is_update ? submission->kind - SET_NX : 0,
                                              .key = key.bytes,
                                              .key_bytes = key.size,
                                              .value = value.bytes,
                                              .value_bytes = value.size,
                                              .timeout_ms = limits.timeout_ms,
                                              .done = completed,
                                              .context = submission,
                                              .delay_ms_max = limits.delay_ms_max,
                                              .ticket_out = &submission->ticket};
    const enum henge_status status = henge_shard_submit(shard, &operation);
    /* With nothing in flight, HENGE_FULL means that an allocation has failed. */
    if ((status == HENGE_FULL && in_flight > 0) || status == HENGE_BUSY) {
        return status == HENGE_FULL ? MUST_WAIT : OVERLOADED;
    }
    in_flight++;
    if (status != HENGE_OK) {
        completed(submission,
                  &(struct henge_result){.outcome = HENGE_NOT_EXECUTED, .status = status});
    }
    return STARTED;
}

/* --- Administration --- */
static const char needs_topology[] = "-ERR this command needs a managed topology";

static struct henge_replica_stats stats_of(const struct henge_replica *replica) {
    struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
    if (replica != NULL) {
        henge_replica_stats(replica, &stats);
    }
    return stats;
}

static void append_number(struct buffer *text, uint64_t number) {
    text->end +=
        (size_t)snprintf(buffer_reserve(text, DIGITS_BYTES), DIGITS_BYTES, "%" PRIu64, number);
}

void replicated_describe(const struct henge_replica *replica, struct buffer *text) {
    static const char title[] = "# Replication\r\n";
    const struct henge_replica_stats stats = stats_of(replica);
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {{"operations_done", stats.operations_done},
                  {"operations_not_executed", stats.operations_not_executed},
                  {"operations_in_doubt", stats.operations_in_doubt},
                  {"operations_rejected", stats.operations_rejected},
                  {"operations_forwarded", stats.operations_forwarded},
                  {"write_rounds", stats.write_rounds},
                  {"read_rounds", stats.read_rounds},
                  {"barrier_rounds", stats.barrier_rounds},
                  {"leased_reads", stats.leased_reads},
                  {"rounds_failed", stats.rounds_failed},
                  {"writes_missed", stats.writes_missed},
                  {"syncs", stats.syncs},
                  {"sync_ns", stats.sync_ns},
                  {"storage_errors", stats.storage_errors},
                  {"fetches_full", stats.fetches_full},
                  {"fetches_missed", stats.fetches_catching_up},
                  {"fetches_running", stats.fetches_running},
                  {"keys_copied", stats.records_fetched},
                  {"keys_dropped", stats.records_dropped},
                  {"ranges_deleted", stats.ranges_dropped},
                  {"stream_bytes_sent", stats.stream_bytes_sent},
                  {"stream_bytes_received", stats.stream_bytes_received},
                  {"stream_bytes_per_s", stats.stream_bytes_per_s},
                  {"repair_passes", stats.repair_passes},
                  {"repairs_pending", stats.repairs_pending},
                  {"repair_failures", stats.repair_failures},
                  {"keys_repaired", stats.records_repaired},
                  {"keys_unsettled", stats.keys_unsettled},
                  {"rescans_pending", stats.rescans_pending},
                  {"records_verified", stats.records_verified},
                  {"damage_reports", stats.damage_reports},
                  {"ranges_damaged", stats.ranges_damaged},
                  {"ranges_unrecoverable", stats.ranges_unrecoverable},
                  {"tombstones_collected", stats.tombstones_collected},
                  {"replica_memory_bytes", stats.memory_bytes}};
    buffer_append(text, title, strlen(title));
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        buffer_append(text, fields[i].name, strlen(fields[i].name));
        buffer_append(text, ":", 1);
        append_number(text, fields[i].value);
        buffer_append(text, "\r\n", 2);
    }
}

void replicated_config_get(const struct henge_replica *replica, struct slice name,
                           struct buffer *value) {
    if (replica != NULL && resp_is_word(name, "stream_mb")) {
        append_number(value, stats_of(replica).stream_bytes_per_s >> 20);
    }
}

const char *replicated_config_set(struct henge_replica *replica, struct slice name,
                                  struct slice value) {
    int64_t mb;
    if (!resp_is_word(name, "stream_mb")) {
        return "-ERR only stream_mb can be set";
    }
    if (!resp_parse_integer(value, &mb) || mb < 1 || mb > STREAM_MB_MAX) {
        return "-ERR stream_mb must be a number from 1 to 1000000000";
    }
    if (replica == NULL) {
        return needs_topology;
    }
    henge_replica_set_stream_rate(replica, (uint64_t)mb << 20);
    return "+OK";
}

const char *replicated_repair(struct henge_replica *replica) {
    if (replica == NULL) {
        return needs_topology;
    }
    henge_replica_repair(replica);
    return "+OK";
}
