/* replicated.c - translates between the front end and henge/replica.h. */
#include "replication/servers/frontend/commands/replicated.h"

#include "replication/servers/frontend/commands/scans.h"
#include "replication/servers/frontend/updates/block.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DIGITS_BYTES = 24 };

/* --- Results --- */
static enum outcome outcome_of_failure(enum henge_status status) {
    return status == HENGE_FULL          ? FULL
           : status == HENGE_UNSUPPORTED ? NEEDS_UPGRADE
           : status == HENGE_STOPPED     ? STOPPING
           : status == HENGE_SYSTEM      ? STORAGE_FAILED
                                         : UNAVAILABLE;
}

static struct result result_of(enum operation_kind kind, const struct henge_result *result) {
    if (result->outcome == HENGE_IN_DOUBT) {
        return (struct result){.outcome = result->status == HENGE_FULL ? FULL_IN_DOUBT : IN_DOUBT};
    }
    if (kind == WATCHED_BLOCK && result->status == HENGE_STALE) {
        return (struct result){.outcome = SUCCEEDED, .is_applied = false};
    }
    if (result->outcome == HENGE_NOT_EXECUTED) {
        return (struct result){.outcome = outcome_of_failure(result->status)};
    }
    return (struct result){.outcome = kind >= SET_NX ? change_outcome(result->code) : SUCCEEDED,
                           .existed = result->existed,
                           .is_applied =
                               kind == SET_NX ? !result->existed : result->code == CODE_OK,
                           .value = {result->value, result->value_bytes}};
}

static thread_local size_t in_flight; /* on this thread's shard */

static void finish(struct submission *submission, const struct result *result) {
    submission->ticket = NULL;
    in_flight--;
    submission->done(submission, result);
}

static void completed(void *context, const struct henge_result *result) {
    struct submission *submission = context;
    const struct result own = result_of(submission->kind, result);
    finish(submission, &own);
}

/* --- Expiry times and versions --- */
struct expiry_read {
    struct submission *submission;
    struct henge_key_info info;
};

static void expiry_read_completed(void *context, const struct henge_result *result) {
    struct expiry_read *read = context;
    struct result own = result_of(GET_EXPIRY, result);
    own.expires_ms = read->info.expires_ms;
    own.now_ms = read->info.now_ms;
    own.version = &read->info.version;
    finish(read->submission, &own);
    free(read);
}

static enum henge_status read_expiry(struct henge_shard *shard, struct henge_operation *operation) {
    struct expiry_read *read = allocate(sizeof(*read));
    read->submission = operation->context;
    const struct henge_terms terms = {.size_bytes = sizeof(terms),
                                      .info_out = &read->info,
                                      .tracks_absence = read->submission->kind == GET_VERSION};
    operation->done = expiry_read_completed;
    operation->context = read;
    const enum henge_status status = henge_shard_submit_with(shard, operation, &terms);
    if (status != HENGE_OK) {
        free(read);
    }
    return status;
}

static enum henge_status submit_change(struct henge_shard *shard,
                                       struct henge_operation *operation) {
    struct henge_terms terms = {.size_bytes = sizeof(terms)};
    struct change change;
    /* A put is faster than an update, because it need not read the key first. */
    if (change_decode((struct slice){operation->value, operation->value_bytes}, &change) &&
        change.action == SET_VALUE && change.conditions == 0 && !change.returns_value &&
        change.expiry != KEEP_EXPIRY) {
        operation->kind = HENGE_OP_PUT;
        operation->command = 0;
        operation->value = change.value.bytes;
        operation->value_bytes = change.value.size;
        terms.ttl_ms = change.expiry == EXPIRE_IN ? (uint64_t)change.time_ms : 0;
        terms.expires_ms = change.expiry == EXPIRE_AT ? (uint64_t)change.time_ms : 0;
    }
    return henge_shard_submit_with(shard, operation, &terms);
}

/* --- Blocks --- */
static void reading_block_completed(void *context, const struct henge_result *result) {
    const struct submission *submission = context;
    struct result own = result_of(submission->kind, result);
    own.outcome = result->outcome == HENGE_IN_DOUBT ? UNAVAILABLE : own.outcome;
    finish(context, &own);
}

static enum henge_status submit_block(struct henge_shard *shard, enum operation_kind kind,
                                      struct henge_operation *operation) {
    struct henge_terms terms = {.size_bytes = sizeof(terms)};
    if (kind == WATCHED_BLOCK) {
        operation->command = BLOCK - SET_NX;
        operation->value_bytes -= sizeof(terms.if_version);
        terms.is_conditional = true;
        memcpy(&terms.if_version, (const char *)operation->value + operation->value_bytes,
               sizeof(terms.if_version));
    }
    if (block_only_reads(operation->value)) {
        operation->done = reading_block_completed;
    }
    return henge_shard_submit_with(shard, operation, &terms);
}

/* --- Scans --- */
static enum outcome outcome_of_page(enum henge_status status) {
    return status == HENGE_OK     ? SUCCEEDED
           : status == HENGE_FULL ? NO_MEMORY
                                  : outcome_of_failure(status);
}

static void listed(void *context, const struct henge_page *page) {
    finish(context, &(struct result){.outcome = outcome_of_page(page->status), .page = page});
}

static enum henge_status list(struct henge_shard *shard, const struct henge_operation *operation) {
    struct henge_scan scan;
    memcpy(&scan, operation->value, sizeof(scan));
    scan.timeout_ms = operation->timeout_ms;
    scan.done = listed;
    scan.context = operation->context;
    return henge_shard_scan(shard, &scan);
}

struct page_read {
    struct henge_shard *shard;
    struct submission *submission;
    struct page_request request;
    struct henge_scan scan;
    struct buffer pattern;
    struct page_reply reply;
};

static void page_read_free(struct page_read *read) {
    buffer_free(&read->pattern);
    buffer_free(&read->reply.text);
    buffer_free(&read->reply.ahead);
    free(read);
}

static void page_read_completed(void *context, const struct henge_page *page) {
    struct page_read *read = context;
    const struct slice pattern = {buffer_bytes(&read->pattern), buffer_size(&read->pattern)};
    enum henge_status status = page->status;
    if (status == HENGE_OK) {
        switch (scans_add_page(&read->request, pattern, page, &read->reply)) {
        case PAGE_COMPLETE:
            break;
        case PAGE_CONTINUES:
            read->scan.hash = read->request.hash;
            status = henge_shard_scan(read->shard, &read->scan);
            if (status == HENGE_OK) {
                return;
            }
            break;
        case PAGE_NO_MEMORY:
            status = HENGE_FULL;
            break;
        case PAGE_TOO_SLOW:
            finish(read->submission, &(struct result){.outcome = PATTERN_TOO_SLOW});
            page_read_free(read);
            return;
        }
    }
    struct result result = {0};
    if (status == HENGE_OK) {
        result.value =
            (struct slice){buffer_bytes(&read->reply.text), buffer_size(&read->reply.text)};
        result.read_ahead = &read->reply.ahead;
    } else {
        result.outcome = outcome_of_page(status);
    }
    finish(read->submission, &result);
    page_read_free(read);
}

static enum henge_status read_page(struct henge_shard *shard,
                                   const struct henge_operation *operation) {
    struct page_read *read = allocate(sizeof(*read));
    read->shard = shard;
    read->submission = operation->context;
    memcpy(&read->request, operation->value, sizeof(read->request));
    buffer_append(&read->pattern, operation->key, operation->key_bytes);
    read->scan = (struct henge_scan){.size_bytes = sizeof(read->scan),
                                     .hash = read->request.hash,
                                     .wants_values = read->request.is_export,
                                     .keeps_groups_whole = true,
                                     .is_local = read->request.is_local,
                                     .keys_max = read->request.keys_max * read->request.pages,
                                     .timeout_ms = operation->timeout_ms,
                                     .done = page_read_completed,
                                     .context = read};
    const enum henge_status status = henge_shard_scan(shard, &read->scan);
    if (status != HENGE_OK) {
        page_read_free(read);
    }
    return status;
}

/* --- Submitting --- */
static enum henge_status submit(struct henge_shard *shard, enum operation_kind kind,
                                struct henge_operation *operation) {
    switch (kind) {
    case GET_EXPIRY:
    case GET_VERSION:
        return read_expiry(shard, operation);
    case SCAN:
        return read_page(shard, operation);
    case LIST:
        return list(shard, operation);
    case BLOCK:
    case WATCHED_BLOCK:
        return submit_block(shard, kind, operation);
    case CHANGE:
        return submit_change(shard, operation);
    default:
        return henge_shard_submit(shard, operation);
    }
}

enum admission replicated_execute(struct henge_shard *shard, struct submission *submission,
                                  struct slice key, struct slice value, struct time_limits limits) {
    static const enum henge_operation_kind kinds[] = {
        [GET] = HENGE_OP_GET,           [EXISTS] = HENGE_OP_EXISTS,
        [GET_EXPIRY] = HENGE_OP_EXISTS, [GET_VERSION] = HENGE_OP_EXISTS,
        [SET] = HENGE_OP_PUT,           [DELETE] = HENGE_OP_DELETE};
    const bool is_update = submission->kind >= SET_NX;
    struct henge_operation operation = {.size_bytes = sizeof(operation),
                                        .kind =
                                            is_update ? HENGE_OP_UPDATE : kinds[submission->kind],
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
    const enum henge_status status = submit(shard, submission->kind, &operation);
    /* With nothing in flight, HENGE_FULL means that an allocation has failed. */
    if ((status == HENGE_FULL && in_flight > 0) || status == HENGE_BUSY) {
        return status == HENGE_FULL ? MUST_WAIT : OVERLOADED;
    }
    in_flight++;
    if (status != HENGE_OK) {
        finish(submission, &(struct result){.outcome = outcome_of_failure(status)});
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
    /* Some clients connect only to a master. Every member accepts writes. */
    static const char title[] = "# Replication\r\nrole:master\r\n";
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
                  {"storages_unverified", stats.storages_unverified},
                  {"clock_offset_ms", stats.clock_offset_ms},
                  {"tombstones_collected", stats.tombstones_collected},
                  {"tombstone_wait_ms", stats.tombstone_wait_ms},
                  {"garbage_lag_ms", stats.garbage_lag_ms},
                  {"shards_limiting_writes", stats.shards_limiting_writes},
                  {"drops_pending", stats.drops_pending},
                  {"scans_pending", stats.scans_pending},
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
