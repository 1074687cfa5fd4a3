/* replication/bench/store/clients.c - see clients.h. */
#include "replication/bench/store/clients.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "replication/bench/store/observer.h"
#include "replication/bench/store/process.h"
#include "services/simulation/array.h"
#include <stdio.h>
#include <string.h>

enum { SMALL_VALUE_BYTES = 16, LARGE_WRITES_SHARE = 32, WRONG_READS_SHOWN = 5 };
#define RETRY_NS (20 * NS_PER_MS)
#define AUDIT_NS (100 * NS_PER_MS)

/* --- Values --- */

/* A value is the number of its write, and then a pattern that depends on that and on the key. */
static const uint8_t *value_of(const struct key *key, uint32_t write) {
    const struct clients *clients = key->clients;
    const uint64_t pattern = hash64_pair(key->id, write);
    memset(clients->value, (uint8_t)pattern, key->value_bytes);
    memcpy(clients->value, &write, sizeof(write));
    memcpy(clients->value + sizeof(write), &pattern, sizeof(pattern));
    return clients->value;
}

static uint32_t write_in_flight(const struct key *key) {
    return key->kind == HENGE_OP_PUT ? key->writes : 0;
}

static void doubt(struct key *key) {
    if (key->kind != HENGE_OP_GET) {
        key->doubts = array_grow(key->doubts, key->doubts_count, sizeof(*key->doubts));
        key->doubts[key->doubts_count++] = write_in_flight(key);
    }
}

static void check_read(struct key *key, const struct henge_result *result) {
    struct clients *clients = key->clients;
    const size_t bytes = key->value_bytes;
    uint32_t write = 0;
    bool is_intact = result->value == NULL;
    if (result->value != NULL && result->value_bytes == bytes) {
        memcpy(&write, result->value, sizeof(write));
        is_intact = memcmp(result->value, value_of(key, write), bytes) == 0;
    }
    bool is_expected = write == key->acknowledged;
    for (uint32_t i = 0; i < key->doubts_count; i++) {
        is_expected |= write == key->doubts[i];
    }
    if ((!is_intact || !is_expected) && clients->wrong_reads++ < WRONG_READS_SHOWN) {
        fprintf(stderr,
                "henge bench store: lost write at %.3f s: key %llu should have write %u, but has "
                "%s %u (0 means absent)\n",
                (double)clients->cluster->now_ns / NS_PER_S, (unsigned long long)key->id,
                key->acknowledged, is_intact ? "write" : "a corrupt copy of write", write);
    }
}

/* --- One operation --- */

static bool is_idle(const struct key *key) {
    return list_is_empty(&key->link);
}

static void begin(struct key *key, enum henge_operation_kind kind) {
    key->kind = key->is_deleted && kind == HENGE_OP_PUT ? HENGE_OP_GET : kind;
    key->is_deleted |= kind == HENGE_OP_DELETE;
    key->since_ns = 0;
    key->is_unavailable = false;
    list_insert_last(&key->clients->waiting, &key->link);
}

static void begin_probe(struct key *key) {
    key->needs_probe = false;
    key->is_probing = true;
    begin(key, key->probe_kind);
}

static void retry(struct key *key) {
    key->retry_ns = key->clients->cluster->now_ns + RETRY_NS;
    list_remove(&key->link);
    list_insert_last(&key->clients->retrying, &key->link);
}

static void note_outage(struct key *key) {
    struct client_counts *counts = &key->clients->counts;
    const uint64_t outage_ns = key->clients->cluster->now_ns - key->since_ns;
    counts->longest_outage_ns = max_of(counts->longest_outage_ns, outage_ns);
    if (outage_ns >= UNAVAILABLE_NS && !key->is_unavailable) {
        key->is_unavailable = true;
        counts->unavailable++;
        cluster_log(key->clients->cluster, "key %llu (hash %016llx) is unavailable",
                    (unsigned long long)key->id, (unsigned long long)key->hash);
    }
}

static void succeed(struct key *key, const struct henge_result *result) {
    struct clients *clients = key->clients;
    if (key->kind == HENGE_OP_GET) {
        check_read(key, result);
    } else {
        key->acknowledged = write_in_flight(key);
        clients->writes_acknowledged++;
    }
    clients->counts.done++;
    clients->counts.latency_ns += clients->cluster->now_ns - key->since_ns;
    note_outage(key);
    clients->probes -= key->is_probing;
    key->is_probing = false;
    list_remove(&key->link);
    if (key->needs_probe) {
        begin_probe(key);
    }
}

static void on_result(void *context, const struct henge_result *result) {
    struct key *key = context;
    struct clients *clients = key->clients;
    clients->in_flight_count--;
    if (result->outcome == HENGE_DONE) {
        succeed(key, result);
        return;
    }
    if (result->outcome == HENGE_IN_DOUBT) {
        doubt(key);
    }
    clients->counts.failed++;
    clients->counts.last_failure_ns = clients->cluster->now_ns;
    retry(key);
}

/* Like a load balancer, the clients skip the gateways that are down. */
static struct member *pick_gateway(struct clients *clients) {
    struct cluster *cluster = clients->cluster;
    const uint64_t first = random_below(&cluster->random, clients->gateways);
    for (uint32_t i = 0; i < cluster->count; i++) {
        struct member *member = &cluster->members[(first + i) % cluster->count];
        if (member_is_serving(member) && member->is_ready && !member->is_retired) {
            return member;
        }
    }
    return cluster_pick(cluster, ZONES);
}

static void submit(struct key *key) {
    struct clients *clients = key->clients;
    struct cluster *cluster = clients->cluster;
    const uint32_t shard = (uint32_t)random_below(&cluster->random, cluster->options->shards);
    struct henge_operation operation = {.size_bytes = sizeof(operation),
                                        .kind = key->kind,
                                        .key = &key->id,
                                        .key_bytes = sizeof(key->id),
                                        .done = on_result,
                                        .context = key};
    if (key->kind == HENGE_OP_PUT) {
        operation.value = value_of(key, ++key->writes);
        operation.value_bytes = key->value_bytes;
    }
    key->since_ns = key->since_ns != 0 ? key->since_ns : cluster->now_ns + cluster->tick_ns;
    key->gateway = pick_gateway(clients);
    member_enter(key->gateway);
    if (henge_shard_submit(henge_replica_shard(key->gateway->replica, shard), &operation) !=
        HENGE_OK) {
        retry(key);
        return;
    }
    list_remove(&key->link);
    list_insert_last(&clients->in_flight, &key->link);
    clients->in_flight_count++;
    key->gateway->shards_ns[shard] = 0;
    member_wake(key->gateway, 0);
}

void clients_probe(struct clients *clients, struct key *key, enum henge_operation_kind kind) {
    if (!key->needs_probe || kind == HENGE_OP_DELETE) {
        clients->probes += !key->needs_probe;
        key->needs_probe = true;
        key->probe_kind = kind;
    }
    if (is_idle(key)) {
        begin_probe(key);
    }
}

void clients_probe_from(struct clients *clients, uint32_t first, enum henge_operation_kind kind) {
    for (uint32_t i = first; i < clients->keys_count; i++) {
        clients_probe(clients, &clients->keys[i], kind);
    }
}

/* --- All operations --- */

/* A process that exits completes none of its operations. */
static void abandon_orphans(struct clients *clients) {
    for (struct list_link *link = clients->in_flight.next; link != &clients->in_flight;) {
        struct key *key = LIST_ITEM(link, struct key, link);
        link = link->next;
        if (key->gateway->runtime == NULL) {
            clients->in_flight_count--;
            doubt(key);
            retry(key);
        }
    }
}

static void audit(struct clients *clients, const struct list_link *keys) {
    const uint64_t now_ns = clients->cluster->now_ns;
    for (const struct list_link *link = keys->next; link != keys; link = link->next) {
        struct key *key = LIST_ITEM(link, struct key, link);
        if (key->since_ns + AUDIT_NS > now_ns) {
            continue;
        }
        if (observer_owners_down(clients->cluster, key->hash) >= 2) {
            key->since_ns = now_ns;
        }
        note_outage(key);
    }
}

static void generate(struct clients *clients) {
    struct random *random = &clients->cluster->random;
    clients->credit += clients->rate * clients->cluster->options->latency_ms;
    for (; clients->credit >= 1000; clients->credit -= 1000) {
        const bool writes = random_below(random, 2) == 0;
        const uint32_t first =
            writes && random_below(random, LARGE_WRITES_SHARE) != 0 ? clients->large_count : 0;
        struct key *key = &clients->keys[first + random_below(random, clients->keys_count - first)];
        if (is_idle(key)) {
            begin(key, writes ? HENGE_OP_PUT : HENGE_OP_GET);
        }
    }
}

void clients_step(struct clients *clients) {
    const struct cluster *cluster = clients->cluster;
    if (clients->exits_seen != cluster->exits) {
        clients->exits_seen = cluster->exits;
        abandon_orphans(clients);
    }
    if (cluster->now_ns >= clients->audit_ns) {
        clients->audit_ns = cluster->now_ns + AUDIT_NS;
        audit(clients, &clients->in_flight);
        audit(clients, &clients->retrying);
    }
    generate(clients);
    while (!list_is_empty(&clients->retrying)) {
        struct key *key = LIST_ITEM(clients->retrying.next, struct key, link);
        if (key->retry_ns > cluster->now_ns) {
            break;
        }
        submit(key);
    }
    while (!list_is_empty(&clients->waiting) && clients->in_flight_count < clients->in_flight_max) {
        submit(LIST_ITEM(clients->waiting.next, struct key, link));
    }
}

void clients_init(struct clients *clients, struct cluster *cluster) {
    const struct options *options = cluster->options;
    *clients = (struct clients){.cluster = cluster,
                                .gateways = options->gateways,
                                .in_flight_max = UINT32_MAX,
                                .value = process_allocate(options->value_bytes, 1)};
    list_init(&clients->waiting);
    list_init(&clients->retrying);
    list_init(&clients->in_flight);
}

static void key_init(struct clients *clients, struct key *key, uint64_t id, uint32_t value_bytes) {
    *key = (struct key){.clients = clients,
                        .id = id,
                        .hash = henge_ring_hash(&id, sizeof(id)),
                        .value_bytes = value_bytes};
    list_init(&key->link);
}

/* A real partition has so many keys that all are about equally large. A few random keys would make
 * some much larger, so each key gets its own part of the hash space. Returns the next unused ID. */
static uint64_t create_evenly(struct clients *clients, struct key *keys, uint32_t count,
                              uint64_t id, uint32_t value_bytes) {
    bool *is_taken = process_allocate(count, sizeof(bool));
    for (uint32_t created = 0; created < count; id++) {
        const uint64_t part = (henge_ring_hash(&id, sizeof(id)) >> 32) * count >> 32;
        if (!is_taken[part]) {
            is_taken[part] = true;
            key_init(clients, &keys[created++], id, value_bytes);
        }
    }
    free(is_taken);
    return id;
}

void clients_create_keys(struct clients *clients, uint32_t partitions) {
    const struct options *options = clients->cluster->options;
    clients->large_count = options->members * options->keys;
    clients->keys_count = clients->large_count + partitions;
    clients->keys = process_allocate(clients->keys_count, sizeof(struct key));
    const uint64_t id =
        create_evenly(clients, clients->keys, clients->large_count, 0, options->value_bytes);
    (void)create_evenly(clients, clients->keys + clients->large_count, partitions, id,
                        SMALL_VALUE_BYTES);
}

void clients_deinit(struct clients *clients) {
    for (uint32_t i = 0; i < clients->keys_count; i++) {
        free(clients->keys[i].doubts);
    }
    free(clients->keys);
    free(clients->value);
}
