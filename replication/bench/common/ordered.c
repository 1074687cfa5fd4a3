/* replication/bench/common/ordered.c - see ordered.h. */
#include "replication/bench/common/ordered.h"
#include <stdlib.h>

enum { LEVELS = 12 }; /* each has a quarter of the nodes of the one below */

struct node {
    struct henge_record record;
    struct node *previous; /* on the lowest level; the first node's is the head */
    struct node *next[];   /* followed by the key and the value */
};

struct ordered {
    struct henge_storage_state state; /* must be first, for replicas.h */
    struct ordered_counts counts;
    uint64_t random;
    struct node *head;
};

static void *allocate(size_t bytes) {
    void *block = calloc(1, bytes);
    if (block == NULL) {
        abort();
    }
    return block;
}

/* --- The list --- */

static int compare(const struct henge_record *one, const struct henge_record *other) {
    return one->hash != other->hash
               ? (one->hash > other->hash) - (one->hash < other->hash)
               : henge_key_compare(one->key, one->key_bytes, other->key, other->key_bytes);
}

/* Finds the last node before the key on each level, or with `passes_hash` before the next hash.
 * Returns the key's node, or NULL. */
static struct node *seek(const struct ordered *ordered, const struct henge_record *key,
                         bool passes_hash, struct node *before[LEVELS]) {
    struct node *node = ordered->head;
    for (size_t level = LEVELS; level-- > 0; before[level] = node) {
        while (node->next[level] != NULL &&
               (passes_hash ? node->next[level]->record.hash <= key->hash
                            : compare(&node->next[level]->record, key) < 0)) {
            node = node->next[level];
        }
    }
    return node->next[0] != NULL && compare(&node->next[0]->record, key) == 0 ? node->next[0]
                                                                              : NULL;
}

static void unlink_node(struct ordered *ordered, struct node *node, struct node *before[LEVELS]) {
    for (size_t level = 0; level < LEVELS && before[level]->next[level] == node; level++) {
        before[level]->next[level] = node->next[level];
    }
    if (node->next[0] != NULL) {
        node->next[0]->previous = before[0];
    }
    ordered->counts.records--;
    free(node);
}

static void link_node(struct ordered *ordered, const struct henge_record *record,
                      struct node *before[LEVELS]) {
    ordered->random = ordered->random * UINT64_C(6364136223846793005) + 1;
    const size_t levels = 1 + (size_t)__builtin_clzll(ordered->random | UINT64_C(1) << 41) / 2;
    struct node *node = allocate(sizeof(*node) + levels * sizeof(struct node *) +
                                 record->key_bytes + record->value_bytes);
    char *bytes = (char *)&node->next[levels];
    node->record = *record;
    node->record.key = memcpy(bytes, record->key, record->key_bytes);
    node->record.value = memcpy(bytes + record->key_bytes,
                                record->value != NULL ? record->value : "", record->value_bytes);
    node->previous = before[0];
    for (size_t level = 0; level < levels; level++) {
        node->next[level] = before[level]->next[level];
        before[level]->next[level] = node;
    }
    if (node->next[0] != NULL) {
        node->next[0]->previous = node;
    }
    ordered->counts.records++;
}

/* --- The callbacks --- */

static void get(void *ordered, struct henge_storage_call *call, const struct henge_record *key) {
    struct node *before[LEVELS];
    const struct node *node = seek(ordered, key, false, before);
    if (node != NULL) {
        (void)henge_storage_yield(call, &node->record);
    }
    henge_storage_done(call, HENGE_OK);
}

static void yield_from(struct ordered *ordered, struct henge_storage_call *call,
                       const struct node *node, const struct henge_group_range *range,
                       uint64_t last) {
    uint64_t count = 0;
    while (node != NULL && node != ordered->head && node->record.hash >= range->hash &&
           node->record.hash <= last &&
           henge_group_range_has(range, node->record.key, node->record.key_bytes) &&
           henge_storage_yield(call, &node->record)) {
        node = range->is_reverse ? node->previous : node->next[0];
        count++;
    }
    if (count > ordered->counts.longest_scan) {
        ordered->counts.longest_scan = count;
    }
    henge_storage_done(call, HENGE_OK);
}

static void scan(void *ordered, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct node *before[LEVELS];
    (void)seek(ordered, &(struct henge_record){.hash = first}, false, before);
    yield_from(ordered, call, before[0]->next[0], &(struct henge_group_range){.hash = first}, last);
}

static void scan_group(void *ordered, struct henge_storage_call *call,
                       const struct henge_group_range *range) {
    struct node *before[LEVELS];
    const bool is_reverse = range->is_reverse;
    const struct henge_record bound = {.hash = range->hash,
                                       .key = is_reverse ? range->until : range->from,
                                       .key_bytes =
                                           is_reverse ? range->until_bytes : range->from_bytes};
    (void)seek(ordered, &bound, is_reverse && bound.key_bytes == 0, before);
    yield_from(ordered, call, is_reverse ? before[0] : before[0]->next[0], range, range->hash);
}

static void write_records(struct ordered *ordered, struct henge_storage_call *call,
                          const struct henge_record *records, size_t count, bool is_merge) {
    for (size_t i = 0; i < count; i++) {
        struct node *before[LEVELS];
        struct node *old = seek(ordered, &records[i], false, before);
        if (old != NULL && henge_record_version_is_newer(old->record.version, records[i].version)) {
            continue;
        }
        if (old != NULL) {
            unlink_node(ordered, old, before);
        }
        if (is_merge) {
            link_node(ordered, &records[i], before);
        }
    }
    henge_storage_done(call, HENGE_OK);
}

static void merge(void *ordered, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    write_records(ordered, call, records, count, true);
}

static void erase(void *ordered, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    write_records(ordered, call, records, count, false);
}

static void complete(void *ordered, struct henge_storage_call *call) {
    (void)ordered;
    henge_storage_done(call, HENGE_OK);
}

static void save(void *ordered, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    ((struct ordered *)ordered)->state = *state;
    complete(ordered, call);
}

/* Nothing is ever damaged, but repair verifies values only if an engine has this callback. */
static void discard(void *ordered, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    (void)first, (void)last;
    complete(ordered, call);
}

/* --- The object --- */

struct ordered *ordered_create(void) {
    struct ordered *ordered = allocate(sizeof(*ordered));
    ordered->head = allocate(sizeof(struct node) + LEVELS * sizeof(struct node *));
    return ordered;
}

void ordered_destroy(struct ordered *ordered) {
    for (struct node *node = ordered->head, *next; node != NULL; node = next) {
        next = node->next[0];
        free(node);
    }
    free(ordered);
}

struct henge_storage ordered_storage(struct ordered *ordered) {
    return (struct henge_storage){.size_bytes = sizeof(struct henge_storage),
                                  .context = ordered,
                                  .state = ordered->state,
                                  .get = get,
                                  .scan = scan,
                                  .merge = merge,
                                  .remove = erase,
                                  .save = save,
                                  .sync = complete,
                                  .discard = discard,
                                  .allows_expiry = true,
                                  .scan_group = scan_group};
}

struct ordered_counts ordered_counts(const struct ordered *ordered) {
    return ordered->counts;
}

uint64_t ordered_lose(struct ordered *ordered, uint64_t period) {
    uint64_t seen = 0;
    for (struct node *node = ordered->head->next[0], *next; node != NULL; node = next) {
        struct node *before[LEVELS];
        next = node->next[0];
        if (++seen % period == 0) {
            (void)seek(ordered, &node->record, false, before);
            unlink_node(ordered, node, before);
        }
    }
    return seen / period;
}
