/* absences.c - see absences.h. The cache is set-associative, with LRU eviction. Keys that have the
 * same hash share an entry, which a deletion of either one invalidates. */
#include "replication/lib/replica/requests/absences.h"

enum { SETS = 1024, WAYS = 8 };

struct absence {
    uint64_t hash;
    struct henge_record_version version;
};

struct absences {
    struct absence sets[SETS][WAYS]; /* each begins with its most recently used entry */
};

/* The key's own hash may be that of a whole group, and some of its bits select the shard. */
static uint64_t hash_of(const struct key_queue *queue) {
    return hash64_pair(hash64(queue->key, queue->key_bytes), queue->hash);
}

static struct absence *entry_of(const struct henge_shard *shard, const struct key_queue *queue) {
    if (shard->queues.absences == NULL) {
        return NULL;
    }
    const uint64_t hash = hash_of(queue);
    struct absence *set = shard->queues.absences->sets[hash % SETS];
    for (size_t i = 0; i < WAYS; i++) {
        if (set[i].hash == hash) {
            return &set[i];
        }
    }
    return NULL;
}

struct henge_record_version absence_find(const struct henge_shard *shard,
                                         const struct key_queue *queue) {
    const struct absence *entry = entry_of(shard, queue);
    return entry != NULL && version_epoch(entry->version) >= queue->quorum.since_epoch
               ? entry->version
               : (struct henge_record_version){0};
}

void absence_remember(struct henge_shard *shard, const struct key_queue *queue,
                      struct henge_record_version version) {
    struct queues *queues = &shard->queues;
    if (queues->absences == NULL) {
        queues->absences = blocks_alloc(&shard->blocks, sizeof(struct absences));
        if (queues->absences == NULL) {
            return;
        }
        memset(queues->absences, 0, sizeof(struct absences));
    }
    const uint64_t hash = hash_of(queue);
    const struct absence *entry = entry_of(shard, queue);
    struct absence *set = queues->absences->sets[hash % SETS];
    memmove(set + 1, set, (entry != NULL ? (size_t)(entry - set) : WAYS - 1) * sizeof(*set));
    set[0] = (struct absence){hash, version};
}

void absence_forget(struct henge_shard *shard, const struct key_queue *queue) {
    struct absence *entry = entry_of(shard, queue);
    if (entry != NULL) {
        entry->version = (struct henge_record_version){0};
    }
}

void absences_free(struct henge_shard *shard) {
    blocks_release(&shard->blocks, shard->queues.absences, sizeof(struct absences));
}
