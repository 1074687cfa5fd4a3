/* replication/tests/unit/replica/traffic.c - see traffic.h. It uses replicas_require, because every
 * Criterion assertion sends a message to the runner, even one that passes. */
#include "replication/tests/unit/replica/traffic.h"
#include "base/assert.h"
#include "base/list.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TICK_MS = 10, CLIENTS_MAX = 18, KEYS_PER_PRIMARY = 1024, DEFAULT_TIMEOUT_MS = 10000 };
enum { DEFAULT_MEMORY_BYTES = 256 * MIB, LARGEST_OPERATIONS = 16, KEY_BYTES_MAX = 64 * KIB };

struct request {
    struct list_link link;
    struct client *client;
    struct henge_ticket *ticket; /* NULL once it has been cancelled */
    uint64_t submitted_ms, deadline_ms;
    uint32_t retries;
};

static struct client clients[CLIENTS_MAX];
static uint32_t clients_count, members_count;
static struct list_link requests = {&requests, &requests};
static uint32_t in_flight[REPLICAS_MEMBERS];
static uint32_t keys[REPLICAS_MEMBERS][KEYS_PER_PRIMARY];
static uint8_t zeros[64 * MIB];

/* --- The cluster --- */

static void find_keys(void) {
    uint32_t found[REPLICAS_MEMBERS] = {0};
    for (uint32_t key = 0, missing = members_count * KEYS_PER_PRIMARY; missing > 0; key++) {
        const uint32_t primary = replicas_primary(&key, sizeof(key));
        replicas_require(key < 100 * KEYS_PER_PRIMARY, "every member is a primary");
        if (found[primary] < KEYS_PER_PRIMARY) {
            keys[primary][found[primary]++] = key;
            missing--;
        }
    }
}

void traffic_form_with_shards(uint32_t members, const uint32_t shards[REPLICAS_MEMBERS]) {
    replicas.init_members = members_count = members;
    for (uint32_t i = 0; i < members; i++) {
        replicas.config.zone[0] = (char)('a' + i % 3);
        struct replica_member *member = replicas_add(i, shards[i] != 0 ? shards[i] : 1);
        replicas_require(replicas_open(member, member->shards) == HENGE_OK, member->reason);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    find_keys();
}

void traffic_form(uint32_t members) {
    traffic_form_with_shards(members, (uint32_t[REPLICAS_MEMBERS]){0});
}

void traffic_end(void) {
    replicas_end();
    for (struct list_link *link = requests.next, *next; link != &requests; link = next) {
        next = link->next;
        free(LIST_ITEM(link, struct request, link));
    }
}

const uint32_t *traffic_key(uint32_t primary, uint32_t index) {
    return &keys[primary][index % KEYS_PER_PRIMARY];
}

void traffic_fill(uint32_t primary, uint32_t count, uint32_t value_bytes) {
    static struct client loader;
    loader = (struct client){
        .member = primary, .primary = primary, .kind = HENGE_OP_PUT, .value_bytes = value_bytes};
    for (uint32_t i = 0; i < count; i++) {
        traffic_burst(&loader, 1);
        traffic_await(&loader);
    }
    replicas_require(loader.counts.done == count, "the keys are filled");
}

void traffic_set_disks(uint32_t sync_ms, uint32_t bytes_per_ms) {
    for (uint32_t i = 0; i < members_count; i++) {
        replicas.members[i].tables[0].sync_ms = sync_ms;
        replicas.members[i].tables[0].bytes_per_ms = bytes_per_ms;
    }
}

static uint64_t memory_limit(void) {
    const struct henge_replica_options *options = &replicas.options;
    const uint64_t least =
        LARGEST_OPERATIONS * (uint64_t)(options->value_bytes_max + KEY_BYTES_MAX);
    const uint64_t limit =
        options->memory_bytes_max != 0 ? options->memory_bytes_max : DEFAULT_MEMORY_BYTES;
    return limit > least ? limit : least;
}

/* --- Operations --- */

static struct henge_shard *shard_of(const struct client *client) {
    return henge_replica_shard(replicas.members[client->member].replica, 0);
}

static void submit(struct client *client, uint32_t retries);

static void done(void *context, const struct henge_result *result) {
    struct request *request = context;
    struct client *client = request->client;
    struct counts *counts = &client->counts;
    const uint64_t bucket = (replicas.now_ms - request->submitted_ms) / TICK_MS;
    const uint32_t retries = request->retries;
    const bool is_cancelled = client->patience_ms != 0 && request->ticket == NULL;
    replicas_require(client->in_flight > 0, "an operation completes once");
    replicas_require((result->outcome == HENGE_DONE) == (result->status == HENGE_OK),
                     "the status matches the outcome");
    client->in_flight--;
    in_flight[client->member]--;
    list_remove(&request->link);
    free(request);
    if (is_cancelled) {
        return;
    }
    if (result->outcome == HENGE_DONE) {
        counts->done++;
        counts->result_bytes += result->value_bytes;
        counts->latencies[bucket < LATENCY_BUCKETS ? bucket : LATENCY_BUCKETS - 1]++;
        return;
    }
    (*(result->outcome == HENGE_IN_DOUBT ? &counts->in_doubt : &counts->not_executed))++;
    if (retries > 0) {
        submit(client, retries - 1);
    }
}

static uint32_t next_timeout_ms(const struct client *client) {
    uint32_t count = 1;
    while (count < 4 && client->timeouts_ms[count] != 0) {
        count++;
    }
    return client->timeouts_ms[client->submitted % count];
}

static void count_rejection(struct client *client, enum henge_status status) {
    replicas_require(status == HENGE_FULL || (status == HENGE_BUSY && client->delay_ms_max != 0),
                     "only a caller with delay_ms_max sees HENGE_BUSY");
    replicas_require(status != HENGE_FULL || in_flight[client->member] > 0,
                     "after HENGE_FULL, there is an operation to wait for");
    (*(status == HENGE_FULL ? &client->counts.full : &client->counts.busy))++;
}

static void submit(struct client *client, uint32_t retries) {
    struct request *request = malloc(sizeof(*request));
    ASSERT(request != NULL);
    const uint32_t timeout_ms = next_timeout_ms(client);
    const uint32_t index = client->keys != 0 ? client->submitted % client->keys : client->submitted;
    *request = (struct request){.client = client,
                                .submitted_ms = replicas.now_ms,
                                .deadline_ms = replicas.now_ms +
                                               (timeout_ms != 0 ? timeout_ms : DEFAULT_TIMEOUT_MS),
                                .retries = retries};
    const struct henge_operation operation = {
        .size_bytes = sizeof(operation),
        .kind = client->kind,
        .key = client->key_list != NULL ? &client->key_list[index]
                                        : traffic_key(client->primary, index),
        .key_bytes = sizeof(uint32_t),
        .value = zeros,
        .value_bytes = client->value_bytes,
        .timeout_ms = timeout_ms,
        .done = done,
        .context = request,
        .delay_ms_max = client->delay_ms_max,
        .ticket_out = client->patience_ms != 0 ? &request->ticket : NULL};
    const enum henge_status status = henge_shard_submit(shard_of(client), &operation);
    client->submitted++;
    if (status != HENGE_OK) {
        free(request);
        count_rejection(client, status);
        return;
    }
    list_insert_last(&requests, &request->link);
    client->in_flight++;
    in_flight[client->member]++;
}

struct client *traffic_add(struct client client) {
    replicas_require(clients_count < CLIENTS_MAX, "another client fits");
    clients[clients_count] = client;
    return &clients[clients_count++];
}

void traffic_burst(struct client *client, uint32_t count) {
    client->counts.offered += count;
    for (uint32_t i = 0; i < count; i++) {
        submit(client, client->retries);
    }
}

/* --- Time --- */

static void watch_requests(void) {
    for (struct list_link *link = requests.next; link != &requests; link = link->next) {
        struct request *request = LIST_ITEM(link, struct request, link);
        struct client *client = request->client;
        replicas_require(replicas.now_ms <= request->deadline_ms ||
                             replicas.members[client->member].is_blocked,
                         "an operation completes within its timeout");
        if (request->ticket != NULL &&
            replicas.now_ms >= request->submitted_ms + client->patience_ms) {
            henge_shard_cancel(shard_of(client), request->ticket);
            request->ticket = NULL;
            client->counts.cancelled++;
            if (request->retries > 0) {
                submit(client, request->retries - 1);
            }
        }
    }
}

static void tick(void) {
    for (struct client *client = clients; client < clients + clients_count; client++) {
        const uint64_t due = (replicas.now_ms + TICK_MS) * client->per_s / 1000;
        traffic_burst(client, (uint32_t)(due - replicas.now_ms * client->per_s / 1000));
    }
    replicas_run(TICK_MS);
    watch_requests();
    for (uint32_t i = 0; i < members_count; i++) {
        replicas_require(replicas.members[i].replica == NULL ||
                             replicas_stats(i).memory_bytes <=
                                 replicas.members[i].shards * memory_limit(),
                         "the memory is bounded");
    }
}

void traffic_run(uint32_t ms) {
    for (uint32_t passed = 0; passed < ms; passed += TICK_MS) {
        tick();
    }
}

void traffic_await(const struct client *client) {
    TRAFFIC_AWAIT(client->in_flight == 0);
}

/* --- Counts --- */

static void counts_add(struct counts *sum, const struct counts *counts) {
    sum->offered += counts->offered;
    sum->done += counts->done;
    sum->not_executed += counts->not_executed;
    sum->in_doubt += counts->in_doubt;
    sum->cancelled += counts->cancelled;
    sum->full += counts->full;
    sum->busy += counts->busy;
    sum->result_bytes += counts->result_bytes;
    for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
        sum->latencies[i] += counts->latencies[i];
    }
}

struct counts traffic_measure(uint32_t ms) {
    struct counts sum = {0};
    for (uint32_t i = 0; i < clients_count; i++) {
        clients[i].counts = sum;
    }
    traffic_run(ms);
    for (uint32_t i = 0; i < clients_count; i++) {
        counts_add(&sum, &clients[i].counts);
    }
    return sum;
}

uint32_t counts_failed(const struct counts *counts) {
    return counts->not_executed + counts->in_doubt + counts->cancelled + counts->full +
           counts->busy;
}

uint32_t counts_p99_ms(const struct counts *counts) {
    uint32_t bucket = 0;
    for (uint32_t seen = counts->latencies[0]; 100 * seen < 99 * counts->done;) {
        seen += counts->latencies[++bucket];
    }
    return bucket * TICK_MS;
}

const char *counts_text(const struct counts *counts) {
    static char text[160];
    snprintf(text, sizeof(text),
             "%u offered, %u done (p99 %u ms), %u not executed, %u in doubt, "
             "%u cancelled, %u full, %u busy",
             counts->offered, counts->done, counts_p99_ms(counts), counts->not_executed,
             counts->in_doubt, counts->cancelled, counts->full, counts->busy);
    return text;
}
