/* hot_keys.c - finds the keys that get most of a shard's operations. See load.h.
 *
 * It runs Space-Saving (Metwally, Agrawal and El Abbadi, ICDT 2005, section 3) on a sample. A key
 * that is no candidate replaces the one with the lowest bound, and inherits that bound. So a key
 * with more than 1/HOT_CANDIDATES of the samples is always found. Only what a candidate has
 * received itself is reported, so evenly spread keys never look hot.
 *
 * A window begins by sampling every operation, and halves that rate after each SAMPLES_PER_STRIDE.
 * A quiet shard thus counts exactly, and a busy one takes about 1,000 samples a second. */
#include "base/min_max.h"
#include "replication/lib/replica/load/load.h"

#define WINDOW_NS (5 * NS_PER_S)
/* Only a sample ends a window, so the last result of a shard that has gone idle must expire. */
#define RESULT_NS (2 * WINDOW_NS)
enum { SAMPLES_PER_STRIDE = 512, STRIDE_MAX = 1 << 20 };
enum { HOT_SHARE_DIVISOR = 50, HOT_PER_S_MIN = 10, READ_ATTEMPTS = 100 };
enum { PUBLISHED_WORDS = HENGE_HOT_KEYS_MAX * COUNTERS_OF(struct henge_hot_key) };

/* The list is in descending order, and its unused entries are zero. */
static void insert(struct henge_hot_key list[HENGE_HOT_KEYS_MAX], const struct henge_hot_key *key) {
    for (size_t i = 0; i < HENGE_HOT_KEYS_MAX; i++) {
        if (key->operations_per_s > list[i].operations_per_s) {
            memmove(&list[i + 1], &list[i], (HENGE_HOT_KEYS_MAX - 1 - i) * sizeof(*list));
            list[i] = *key;
            return;
        }
    }
}

/* --- Publishing --- */

static void publish(struct hot_keys *hot, const struct henge_hot_key *list, uint64_t now_ns) {
    uint64_t words[PUBLISHED_WORDS];
    memcpy(words, list, sizeof(words));
    const uint64_t sequence = counter_get(&hot->sequence);
    counter_set(&hot->sequence, sequence + 1);
    /* Release, here and below: pairs with read_published. */
    for (size_t i = 0; i < PUBLISHED_WORDS; i++) {
        atomic_store_explicit(&hot->published[i], words[i], memory_order_release);
    }
    counter_set(&hot->published_ns, now_ns);
    atomic_store_explicit(&hot->sequence, sequence + 2, memory_order_release);
}

/* Returns false if the shard was publishing. */
static bool read_published(const struct hot_keys *hot, struct henge_hot_key *list_out) {
    uint64_t words[PUBLISHED_WORDS] = {0};
    /* Acquire, here and below: pairs with publish. */
    const uint64_t sequence = atomic_load_explicit(&hot->sequence, memory_order_acquire);
    for (size_t i = 0; i < PUBLISHED_WORDS; i++) {
        words[i] = atomic_load_explicit(&hot->published[i], memory_order_acquire);
    }
    memcpy(list_out, words, sizeof(words));
    return sequence % 2 == 0 && counter_get(&hot->sequence) == sequence;
}

void hot_keys_collect(const struct henge_shard *shard, uint64_t now_ns, struct henge_load *load) {
    const struct hot_keys *hot = &shard->load.hot;
    struct henge_hot_key list[HENGE_HOT_KEYS_MAX];
    if (now_ns > counter_get(&hot->published_ns) + RESULT_NS) {
        return;
    }
    for (uint32_t attempts = 1; !read_published(hot, list); attempts++) {
        if (attempts == READ_ATTEMPTS) {
            return;
        }
    }
    for (size_t i = 0; i < HENGE_HOT_KEYS_MAX && list[i].operations_per_s > 0; i++) {
        insert(load->hot_keys, &list[i]);
        load->hot_keys_count += load->hot_keys_count < HENGE_HOT_KEYS_MAX;
    }
}

/* --- Sampling --- */

static void window_end(struct hot_keys *hot, uint64_t now_ns) {
    struct henge_hot_key list[HENGE_HOT_KEYS_MAX] = {0};
    const uint64_t window_ms = (now_ns - hot->began_ns) / NS_PER_MS;
    for (size_t i = 0; i < HOT_CANDIDATES; i++) {
        const struct hot_candidate *candidate = &hot->candidates[i];
        struct henge_hot_key key = {.operations_per_s = candidate->operations * 1000 / window_ms,
                                    .writes_per_s = candidate->writes * 1000 / window_ms,
                                    .key_bytes = candidate->key_bytes};
        if (key.operations_per_s >= HOT_PER_S_MIN &&
            candidate->operations >= hot->operations / HOT_SHARE_DIVISOR) {
            memcpy(key.key, candidate->key, min_of(key.key_bytes, sizeof(key.key)));
            insert(list, &key);
        }
    }
    publish(hot, list, now_ns);
}

static void window_begin(struct hot_keys *hot, uint64_t now_ns) {
    hot->began_ns = now_ns;
    hot->stride = 1;
    hot->samples = 0;
    hot->operations = 0;
    memset(hot->hashes, 0, sizeof(hot->hashes));
    memset(hot->bounds, 0, sizeof(hot->bounds));
    memset(hot->candidates, 0, sizeof(hot->candidates));
}

/* The key's own hash would merge the keys of a group. */
static size_t candidate_for(struct hot_keys *hot, struct key key) {
    const uint64_t hash = hash64(key.bytes, key.size);
    size_t lowest = 0;
    uint64_t lowest_bound = UINT64_MAX;
    for (size_t i = 0; i < HOT_CANDIDATES; i++) {
        if (hot->hashes[i] == hash) {
            return i;
        }
        lowest = hot->bounds[i] < lowest_bound ? i : lowest;
        lowest_bound = min_of(hot->bounds[i], lowest_bound);
    }
    struct hot_candidate *candidate = &hot->candidates[lowest];
    hot->hashes[lowest] = hash;
    candidate->operations = candidate->writes = 0;
    candidate->key_bytes = key.size;
    memcpy(candidate->key, key.bytes, min_of(key.size, sizeof(candidate->key)));
    return lowest;
}

void hot_keys_sample(struct henge_shard *shard, struct key key, bool is_write) {
    struct hot_keys *hot = &shard->load.hot;
    if (hot->stride == 0 || shard->now_ns >= hot->began_ns + WINDOW_NS) {
        /* After a long pause, the window's operations are not recent. */
        if (hot->stride != 0 && shard->now_ns < hot->began_ns + RESULT_NS) {
            window_end(hot, shard->now_ns);
        }
        window_begin(hot, shard->now_ns);
    }
    const size_t index = candidate_for(hot, key);
    hot->operations += hot->stride;
    hot->bounds[index] += hot->stride;
    hot->candidates[index].operations += hot->stride;
    hot->candidates[index].writes += is_write ? hot->stride : 0;
    if (++hot->samples % SAMPLES_PER_STRIDE == 0 && hot->stride < STRIDE_MAX) {
        hot->stride *= 2;
    }
    /* Even gaps could fall in step with a periodic workload. */
    hot->random = hash64_pair(hot->random, hot->samples);
    hot->countdown = (uint32_t)(hot->random % (2 * hot->stride - 1));
}
