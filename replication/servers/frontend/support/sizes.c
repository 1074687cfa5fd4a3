/* sizes.c - see sizes.h. An entry is | fingerprint | size - SIZE_UNKNOWN |, or 0 if it is free. */
#include "replication/servers/frontend/support/sizes.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>

enum { WAYS = 8, SIZE_BITS = 13, SIZE_MASK = (1 << SIZE_BITS) - 1, SETS_MIN = 64 };
/* The average keys per set of a new table, and of one that is replaced by a larger one. */
enum { NEW_LOAD = 3, FULL_LOAD = 6 };
/* Scanning this many records takes about as long as one lookup. A scan is worth its seek once it
 * may visit CREDIT_MIN records, and delays a write by at most CREDIT_MAX. */
enum { CREDIT_PER_RECORD = 32, CREDIT_MIN = 2048, CREDIT_MAX = 16384 };
enum { BYTES_PER_CREDIT = 128 }; /* of a value that the scan has to read, which costs extra */

static_assert(SIZES_VALUE_MAX - SIZE_UNKNOWN == SIZE_MASK, "the sizes fill their field");

struct size_set {
    uint64_t entries[WAYS]; /* one cache line */
};

static uint64_t fold(uint64_t a, uint64_t b) {
    __extension__ const unsigned __int128 product = (unsigned __int128)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* Clients can choose keys with the same hash, so this function has a secret seed. */
static uint64_t fingerprint_of(const struct sizes *sizes, struct slice key) {
    uint64_t state = fold(sizes->seeds[0] ^ key.size, sizes->seeds[1]), word;
    size_t at = 0;
    for (; at + sizeof(word) <= key.size; at += sizeof(word)) {
        memcpy(&word, key.bytes + at, sizeof(word));
        state = fold(state ^ word, sizes->seeds[1]);
    }
    for (word = 0; at < key.size; at++) {
        word = word << 8 | (uint8_t)key.bytes[at];
    }
    return fold(fold(state ^ word, sizes->seeds[1]), sizes->seeds[0] | 1) >> SIZE_BITS;
}

/* The sets are in the order of the hashes, so a scan fills them sequentially. */
static struct size_set *set_of(const struct sizes *sizes, uint64_t hash) {
    return &sizes->sets[(hash >> 32) * sizes->count >> 32];
}

static uint64_t *entry_of(struct size_set *set, uint64_t fingerprint) {
    for (size_t i = 0; i < WAYS; i++) {
        if (set->entries[i] >> SIZE_BITS == fingerprint && set->entries[i] != 0) {
            return &set->entries[i];
        }
    }
    return NULL;
}

int64_t sizes_find(const struct sizes *sizes, uint64_t hash, struct slice key) {
    const uint64_t *entry =
        sizes->count > 0 ? entry_of(set_of(sizes, hash), fingerprint_of(sizes, key)) : NULL;
    return SIZE_UNKNOWN + (entry != NULL ? (int64_t)(*entry & SIZE_MASK) : 0);
}

void sizes_prefetch(const struct sizes *sizes, uint64_t hash) {
    if (sizes->count > 0) {
        prefetch(set_of(sizes, hash));
    }
}

void sizes_note(struct sizes *sizes, uint64_t hash, struct slice key, int64_t size) {
    if (sizes->count == 0) {
        return;
    }
    struct size_set *set = set_of(sizes, hash);
    const uint64_t fingerprint = fingerprint_of(sizes, key);
    uint64_t *entry = entry_of(set, fingerprint);
    if (size == SIZE_UNKNOWN || size > SIZES_VALUE_MAX) {
        if (entry != NULL) {
            *entry = 0;
        }
        return;
    }
    for (size_t i = 0; entry == NULL && i < WAYS; i++) {
        entry = set->entries[i] == 0 ? &set->entries[i] : NULL;
    }
    *(entry != NULL ? entry : &set->entries[fingerprint % WAYS]) =
        fingerprint << SIZE_BITS | (uint64_t)(size - SIZE_UNKNOWN);
}

void sizes_clear(struct sizes *sizes) {
    if (sizes->count > 0) {
        munmap(sizes->sets, sizes->count * sizeof(*sizes->sets));
    }
    *sizes = (struct sizes){.bytes_max = sizes->bytes_max};
}

/* An entry does not have the hash, so a larger table starts empty. */
static void grow(struct sizes *sizes, uint64_t keys) {
    const uint64_t limit = sizes->bytes_max / sizeof(*sizes->sets);
    const uint64_t most = limit < UINT32_MAX ? limit : UINT32_MAX;
    const uint64_t wanted = SETS_MIN + keys / NEW_LOAD, count = wanted < most ? wanted : most;
    if (count <= sizes->count || keys < sizes->count * FULL_LOAD) {
        return;
    }
    const size_t bytes = count * sizeof(*sizes->sets);
    sizes_clear(sizes);
    void *sets = getentropy(sizes->seeds, sizeof(sizes->seeds)) == 0
                     ? mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                     : MAP_FAILED;
    if (sets != MAP_FAILED) {
        (void)madvise(sets, bytes, MADV_HUGEPAGE); /* otherwise each access misses the TLB too */
        sizes->sets = sets;
        sizes->count = count;
        sizes->seeds[1] |= 1;
    }
}

bool sizes_begin_write(struct sizes *sizes, uint64_t keys, size_t records) {
    grow(sizes, keys);
    const uint64_t credit = sizes->credit + (sizes->has_missed ? records * CREDIT_PER_RECORD : 0);
    sizes->credit = credit < CREDIT_MAX ? credit : CREDIT_MAX;
    sizes->has_missed = false;
    /* If the keys do not fit, a scan would only displace those that are in use. */
    return !sizes->is_scanned && sizes->credit >= CREDIT_MIN && keys < sizes->count * WAYS;
}

bool sizes_visit(struct sizes *sizes, uint64_t hash, struct slice key, int64_t size,
                 size_t read_bytes) {
    const uint64_t cost = 1 + read_bytes / BYTES_PER_CREDIT;
    sizes_note(sizes, hash, key, size);
    sizes->cursor = hash + 1;
    sizes->is_scanned = hash == UINT64_MAX;
    sizes->credit -= cost < sizes->credit ? cost : sizes->credit;
    return sizes->credit > 0;
}
