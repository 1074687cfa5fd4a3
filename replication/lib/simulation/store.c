/* replication/lib/simulation/store.c - see store.h. */
#include "replication/lib/simulation/store.h"
#include "base/clock.h"
#include "services/simulation/array.h"
#include <stdio.h>
#include <string.h>

#define NO_CLIENT UINT32_MAX
#define FOREIGN_REVISION UINT32_MAX

struct simstore_client {
    struct simstore *store;
    uint32_t index;
    bool is_waiting;
    uint32_t known; /* the revision in its request */
    uint32_t swap;  /* 0: a read */
    struct simstore_fate fate;
    uint64_t reply_due_ns;
};

struct simstore_fate simstore_rejection(enum henge_status error) {
    return (struct simstore_fate){.error = error, .effect_ns = TIME_NEVER};
}

/* --- Swaps --- */

struct simstore_swap simstore_swap_at(const struct simstore *store, uint32_t swap) {
    ASSERT(swap <= store->swaps_count);
    return swap != 0 ? store->swaps[swap - 1] : (struct simstore_swap){.client = NO_CLIENT};
}

static void set_record(struct simstore_swap *swap, const void *record, size_t record_bytes) {
    uint8_t *copy = malloc(record_bytes + 1);
    ASSERT(copy != NULL);
    memcpy(copy, record, record_bytes);
    free(swap->record);
    swap->record = copy;
    swap->record_bytes = record_bytes;
}

static uint32_t add_swap(struct simstore *store, struct simstore_swap swap) {
    store->swaps = array_grow(store->swaps, store->swaps_count, sizeof(swap));
    store->swaps[store->swaps_count++] = swap;
    return store->swaps_count;
}

void simstore_set_time(struct simstore *store, uint64_t now_ns) {
    store->now_ns = now_ns;
    for (uint32_t i = store->swaps_ended; i < store->swaps_count; i++) {
        struct simstore_swap *swap = &store->swaps[i];
        const bool arrives = swap->due_ns <= now_ns;
        if (arrives) {
            swap->due_ns = TIME_NEVER;
            swap->is_applied = swap->base == store->revision;
            store->revision = swap->is_applied ? i + 1 : store->revision;
        }
        store->swaps_ended += i == store->swaps_ended && swap->due_ns == TIME_NEVER;
        if (arrives && store->on_arrival != NULL) {
            store->on_arrival(store->context, i + 1);
        }
    }
}

void simstore_overwrite(struct simstore *store, const void *record, size_t record_bytes) {
    if (store->revision == 0) {
        store->revision = add_swap(
            store,
            (struct simstore_swap){.client = NO_CLIENT, .due_ns = TIME_NEVER, .is_applied = true});
    }
    set_record(&store->swaps[store->revision - 1], record, record_bytes);
}

void simstore_roll_back(struct simstore *store, uint32_t revision) {
    ASSERT(revision == 0 || simstore_swap_at(store, revision).is_applied);
    store->revision = revision;
    for (; store->swaps_ended < store->swaps_count; store->swaps_ended++) {
        store->swaps[store->swaps_ended].due_ns = TIME_NEVER;
    }
    for (uint32_t i = 0; i < store->clients_count; i++) {
        simstore_lose_reply(store, i);
    }
}

void simstore_clear(struct simstore *store) {
    for (uint32_t i = 0; i < store->swaps_count; i++) {
        free(store->swaps[i].record);
    }
    for (uint32_t i = 0; i < store->clients_count; i++) {
        free(store->clients[i]);
    }
    free(store->swaps);
    free(store->clients);
    *store = (struct simstore){.context = store->context,
                               .fate = store->fate,
                               .on_arrival = store->on_arrival,
                               .now_ns = store->now_ns};
}

/* --- Clients --- */

static uint32_t revision_of(const char *text) {
    char *end;
    const unsigned long long number = strtoull(text, &end, 10);
    const bool is_own = *end == '\0' && number < FOREIGN_REVISION && (number != 0 || end == text);
    return is_own ? (uint32_t)number : FOREIGN_REVISION;
}

static void begin(void *context, const struct henge_store_request *request) {
    struct simstore_client *client = context;
    struct simstore *store = client->store;
    struct simstore_fate fate = {0};
    ASSERT(!client->is_waiting);
    if (request->is_swap && request->record_bytes > HENGE_TOPOLOGY_RECORD_BYTES_MAX) {
        fate = simstore_rejection(HENGE_FULL);
    } else if (store->fate != NULL) {
        fate = store->fate(store->context, client->index, request);
    }
    ASSERT(fate.error != HENGE_OK || fate.effect_ns <= fate.reply_ns);
    client->is_waiting = true;
    client->known = revision_of(request->revision);
    client->swap = 0;
    client->fate = fate;
    client->reply_due_ns = store->now_ns + fate.reply_ns;
    if (request->is_swap && fate.effect_ns != TIME_NEVER) {
        struct simstore_swap swap = {.client = client->index,
                                     .base = client->known,
                                     .due_ns = store->now_ns + fate.effect_ns};
        set_record(&swap, request->record, request->record_bytes);
        client->swap = add_swap(store, swap);
        simstore_set_time(store, store->now_ns);
    }
}

static bool take_result(void *context, struct henge_store_result *result_out) {
    struct simstore_client *client = context;
    const struct simstore *store = client->store;
    ASSERT(client->is_waiting);
    if (client->reply_due_ns > store->now_ns) {
        return false;
    }
    const uint32_t revision = client->swap != 0 ? client->swap : store->revision;
    const struct simstore_swap swap = simstore_swap_at(store, revision);
    client->is_waiting = false;
    *result_out = (struct henge_store_result){.status = client->fate.error};
    if (result_out->status == HENGE_TIMEOUT) {
        (void)snprintf(result_out->reason, sizeof(result_out->reason), "no answer");
    } else if (result_out->status == HENGE_OK && !swap.is_applied) {
        result_out->status = revision == 0 ? HENGE_NOT_FOUND : HENGE_STALE;
    } else if (result_out->status == HENGE_OK) {
        (void)snprintf(result_out->revision, sizeof(result_out->revision), "%u", revision);
        if (client->swap == 0 && (revision != client->known || client->fate.repeats_record)) {
            result_out->record = swap.record;
            result_out->record_bytes = swap.record_bytes;
        }
    }
    return true;
}

void simstore_lose_reply(struct simstore *store, uint32_t client) {
    if (client < store->clients_count) {
        store->clients[client]->fate.error = HENGE_TIMEOUT;
    }
}

struct henge_topology_store simstore_connect(struct simstore *store, uint32_t client) {
    while (store->clients_count <= client) {
        struct simstore_client *added = malloc(sizeof(*added));
        ASSERT(added != NULL);
        *added = (struct simstore_client){.store = store, .index = store->clients_count};
        store->clients =
            array_grow(store->clients, store->clients_count, sizeof(struct simstore_client *));
        store->clients[store->clients_count++] = added;
    }
    store->clients[client]->is_waiting = false;
    return (struct henge_topology_store){.size_bytes = sizeof(struct henge_topology_store),
                                         .context = store->clients[client],
                                         .name = "memory",
                                         .fd = -1,
                                         .begin = begin,
                                         .take_result = take_result};
}
