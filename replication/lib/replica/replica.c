/* replication/lib/replica/replica.c - the public functions that take a replica. */
#include "base/caller_struct.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "io/transport/descriptor_set.h"
#include "ring/partitions.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/load/load.h"
#include "replication/lib/replica/recovery/receipts.h"
#include <stdio.h>
#include <unistd.h>

enum { KEY_BYTES_LIMIT = 16 << 20, VALUE_BYTES_LIMIT = 64 << 20 };
/* In the course of a write, a value is copied to the operation, the write, the batch and the
 * answer. */
enum { LARGEST_OPERATIONS = 16, MEMORY_BYTES_MIN = 16 << 20 };

static enum henge_status fail(enum henge_status status, const char *text, char *reason) {
    (void)snprintf(reason, HENGE_REASON_BYTES, "%s", text);
    return status;
}

static uint64_t or_default(uint64_t value, uint64_t fallback) {
    return value != 0 ? value : fallback;
}

/* --- Creation --- */

/* Reads both structs even if it fails, because the caller must then close the topology's store. */
static enum henge_status options_read(const struct henge_replica_options *given,
                                      struct henge_replica_options *options,
                                      struct henge_topology_options *topology, char *reason) {
    const bool is_known = caller_struct_read(
        options, sizeof(*options),
        CALLER_STRUCT_FIRST_BYTES(struct henge_replica_options, message_event), given);
    if (!caller_struct_read(topology, sizeof(*topology),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_topology_options, is_observer),
                            options->topology)) {
        return fail(HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_topology_options"), reason);
    }
    return is_known ? HENGE_OK
                    : fail(HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_replica_options"), reason);
}

static enum henge_status options_complete(struct henge_replica_options *options, char *reason) {
    options->shards = (uint32_t)or_default(options->shards, 1);
    options->key_bytes_max = (uint32_t)or_default(options->key_bytes_max, 64 << 10);
    options->value_bytes_max = (uint32_t)or_default(options->value_bytes_max, 1 << 20);
    options->timeout_ms = (uint32_t)or_default(options->timeout_ms, 10000);
    options->repair_interval_s = (uint32_t)or_default(options->repair_interval_s, 3600);
    options->tombstone_age_s = (uint32_t)or_default(options->tombstone_age_s, 3600);
    const uint64_t largest = (uint64_t)options->key_bytes_max + options->value_bytes_max;
    options->memory_bytes_max = max_of(or_default(options->memory_bytes_max, 256 << 20),
                                       max_of(LARGEST_OPERATIONS * largest, MEMORY_BYTES_MIN));
    if (options->storages == NULL || options->shards > HENGE_SHARDS_MAX) {
        return fail(HENGE_INVALID, "a replica needs between 1 and 128 storages", reason);
    }
    if (options->key_bytes_max > KEY_BYTES_LIMIT || options->value_bytes_max > VALUE_BYTES_LIMIT) {
        return fail(HENGE_INVALID, "keys are limited to 16 MiB, and values to 64 MiB", reason);
    }
    if ((options->hash != NULL) != (options->hash_id != 0) ||
        (options->hash == NULL && options->partitions_max != 0)) {
        return fail(HENGE_INVALID,
                    "hash needs a hash_id, and hash_id and partitions_max need a hash", reason);
    }
    if ((options->partitions_max & (options->partitions_max - 1)) != 0 ||
        options->partitions_max == 1 || options->partitions_max > PARTITIONS_MAX) {
        return fail(HENGE_INVALID, "partitions_max must be a power of two from 2 to 65536", reason);
    }
    options->hash = options->hash != NULL ? options->hash : henge_ring_hash;
    if ((options->messenger == NULL && options->message_event != NULL) ||
        (options->messenger != NULL && options->shards > 1)) {
        return fail(HENGE_INVALID,
                    "message_event needs a shared messenger, which needs a single shard", reason);
    }
    return HENGE_OK;
}

static enum henge_status shards_create(struct henge_replica *replica,
                                       const struct henge_storage *storages, char *reason) {
    enum henge_status status = HENGE_OK;
    for (uint32_t i = 0; status == HENGE_OK && i < replica->options.shards; i++) {
        const size_t first_bytes = CALLER_STRUCT_FIRST_BYTES(struct henge_storage, sync);
        const void *given = (const char *)storages + i * storages->size_bytes;
        struct henge_storage storage = {.size_bytes = sizeof(storage)};
        if (caller_struct_has_size(given, first_bytes) &&
            !caller_struct_read(&storage, sizeof(storage), first_bytes, given)) {
            return fail(HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_storage"), reason);
        }
        if (storage.get == NULL || storage.scan == NULL || storage.merge == NULL ||
            storage.remove == NULL || storage.save == NULL || storage.sync == NULL) {
            return fail(HENGE_INVALID, "every storage needs its size_bytes and all six callbacks",
                        reason);
        }
        replica->allows_expiry = storage.allows_expiry && (i == 0 || replica->allows_expiry);
        status = shard_create(replica, i, &storage);
        if (status == HENGE_OK) {
            messenger_watch_silence(replica->shards[i]->messenger);
        }
    }
    return status != HENGE_FULL
               ? status
               : fail(status,
                      "the node has no capacity for this many shards, each of which needs a "
                      "messenger and two readers; raise readers_max",
                      reason);
}

static enum henge_status advertise(struct henge_replica *replica, char *reason) {
    const enum henge_status status = member_advertise(replica, false);
    replica->is_advertised = status == HENGE_OK;
    return status != HENGE_FULL
               ? status
               : fail(status, "the node's metadata has no space for " REPLICA_METADATA_KEY, reason);
}

/* Clears topology->store once the topology has taken it over. */
static enum henge_status replica_open(struct henge_replica *replica,
                                      const struct henge_replica_options *options,
                                      struct henge_topology_options *topology, char *reason) {
    struct local_member *member = &replica->member;
    enum henge_status status = shards_create(replica, options->storages, reason);
    if (status == HENGE_OK && (topology->is_observer || topology->has_no_data)) {
        status = fail(HENGE_INVALID, "a replica's topology cannot be without data", reason);
    }
    if (status == HENGE_OK) {
        status = identity_check(replica, topology, reason);
    }
    if (status == HENGE_OK) {
        const struct key_hash hash = {replica->options.hash_id, replica->options.partitions_max};
        status = topology_create_with_hash(replica->node, topology, hash, &member->topology, reason,
                                           HENGE_REASON_BYTES);
        topology->store = NULL;
    }
    if (status == HENGE_OK) {
        stamp_open(replica);
        status = receipt_files_open(replica, reason);
    }
    if (status == HENGE_OK) {
        status = lease_file_open(replica, reason);
    }
    if (status == HENGE_OK) {
        status = space_open(replica, options);
    }
    if (status != HENGE_OK) {
        return status;
    }
    const int descriptors[] = {henge_messenger_fd(replica->shards[0]->messenger),
                               henge_topology_fd(member->topology)};
    replica->shards[0]->fd = descriptor_set_open(descriptors, 2);
    return replica->shards[0]->fd >= 0
               ? advertise(replica, reason)
               : fail(HENGE_SYSTEM, "cannot create a descriptor; raise the limit (ulimit -n)",
                      reason);
}

static void store_stream_rate(struct henge_replica *replica, uint64_t bytes_per_s) {
    /* Below this, a single page would take minutes. */
    const uint64_t minimum = (uint64_t)replica->options.shards * PAGE_BYTES_MIN / 4;
    const uint64_t rate = max_of(or_default(bytes_per_s, STREAM_BYTES_PER_S), minimum);
    counter_set(&replica->stream_bytes_per_s, min_of(rate, INT64_MAX));
}

static struct henge_replica *replica_allocate(struct henge_node *node,
                                              const struct henge_replica_options *options) {
    struct memory first;
    memory_init(&first, &node_env(node)->memory->allocator);
    struct henge_replica *replica =
        memory_alloc_aligned(&first, sizeof(*replica), CACHE_LINE_BYTES, HENGE_MEMORY_CORE);
    if (replica != NULL) {
        memset(replica, 0, sizeof(*replica));
        replica->node = node;
        replica->env = node_env(node);
        replica->options = *options;
        replica->options.storages = NULL;
        replica->options.topology = NULL;
        replica->options.directories = NULL;
        replica->direct_members_max = PARTITION_PEERS_MAX;
        replica->first_gateway = (uint16_t)hash64_text(replica->env->config->name);
        store_stream_rate(replica, options->stream_bytes_per_s);
        memory_init(&replica->memory, &first.allocator);
        pthread_mutex_init(&replica->lock, NULL);
        list_init(&replica->orders);
    }
    return replica;
}

enum henge_status henge_replica_create(struct henge_node *node,
                                       const struct henge_replica_options *given,
                                       struct henge_replica **replica_out, char *reason_out,
                                       size_t reason_bytes) {
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_replica_options options = {.size_bytes = sizeof(options)};
    struct henge_topology_options topology = {.size_bytes = sizeof(topology)};
    struct henge_replica *replica = NULL;
    enum henge_status status = options_read(given, &options, &topology, reason);
    const bool has_tombstone_age = options.tombstone_age_s != 0;
    if (status == HENGE_OK) {
        status = options_complete(&options, reason);
    }
    if (status == HENGE_OK && (replica = replica_allocate(node, &options)) == NULL) {
        status = HENGE_NO_MEMORY;
    }
    if (status == HENGE_OK) {
        replica->collects_early = !has_tombstone_age;
        status = replica_open(replica, &options, &topology, reason);
    }
    if (status == HENGE_OK) {
        load_open(replica);
        *replica_out = replica;
    } else if (replica != NULL) {
        henge_replica_destroy(replica);
    }
    if (topology.store != NULL && topology.store->close != NULL) {
        topology.store->close(topology.store->context);
    }
    if (reason_out != NULL && reason_bytes > 0) {
        const char *text = reason[0] != '\0' ? reason : henge_status_text(status);
        (void)snprintf(reason_out, reason_bytes, "%s", status == HENGE_OK ? "" : text);
    }
    return status;
}

void henge_replica_destroy(struct henge_replica *replica) {
    struct memory last;
    load_close(replica);
    space_close(replica);
    (void)offload_close(&replica->member.epoch_job.offload);
    unsaved_files_note(&replica->env->counters->unsaved, &replica->member.is_epoch_failing, 0);
    (void)offload_close(&replica->member.lease_job.offload);
    for (uint32_t i = 0; i < replica->options.shards && replica->shards[i] != NULL; i++) {
        if (replica->shards[i]->fd >= 0) {
            close(replica->shards[i]->fd);
        }
        shard_destroy(replica->shards[i]);
    }
    LIST_FOR_EACH(link, &replica->orders) {
        order_free(replica, LIST_ITEM(link, struct order, link));
    }
    if (replica->is_advertised) {
        monitor_close(replica);
    }
    if (replica->member.topology != NULL) {
        henge_topology_destroy(replica->member.topology);
    }
    /* The pair stays, because it also says whether the engine allows expiry. */
    if (replica->is_advertised &&
        henge_node_set_metadata(replica->node, REPLICA_METADATA_KEY,
                                replica->allows_expiry ? "0" REPLICA_ALLOWS_EXPIRY : "0") ==
            HENGE_NO_MEMORY) {
        log_write(replica->env->log, HENGE_LOG_WARN,
                  "%s: out of memory; the member still advertises its replica",
                  henge_node_name(replica->node));
    }
    pthread_mutex_destroy(&replica->lock);
    memory_init(&last, &replica->memory.allocator);
    memory_release(&last, replica, sizeof(*replica), HENGE_MEMORY_CORE);
}

void henge_replica_close(struct henge_replica *replica) {
    counter_set(&replica->stop_timeout_ms, 1); /* rejects whatever the callbacks submit */
    atomic_store_explicit(&replica->is_released, true, memory_order_relaxed);
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        shard_close(replica->shards[i], HENGE_STOPPED);
    }
    henge_replica_destroy(replica);
}

/* --- Control --- */

void henge_replica_stop(struct henge_replica *replica, uint32_t timeout_ms) {
    counter_set(&replica->stop_timeout_ms, (uint64_t)timeout_ms + 1);
    replica_wake_all(replica);
}

const char *henge_replica_reason(const struct henge_replica *replica) {
    const enum henge_status status = replica_status(replica);
    return status != HENGE_OK && status != HENGE_STOPPED ? replica->reason : "";
}

struct henge_topology *henge_replica_topology(struct henge_replica *replica) {
    return replica->member.topology;
}

struct henge_shard *henge_replica_shard(struct henge_replica *replica, uint32_t index) {
    return index < replica->options.shards ? replica->shards[index] : NULL;
}

void henge_replica_set_stream_rate(struct henge_replica *replica, uint64_t bytes_per_s) {
    store_stream_rate(replica, bytes_per_s);
    replica_wake_all(replica); /* work may be waiting for the old rate */
}

void henge_replica_repair(struct henge_replica *replica) {
    atomic_fetch_add_explicit(&replica->repair_requests, 1, memory_order_relaxed);
    replica_wake_all(replica);
}
