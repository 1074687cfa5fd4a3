/* replication/lib/replica/check/clients.c - see clients.h. */
#include "replication/lib/replica/check/clients.h"
#include "henge/scan.h"
#include <stdio.h>

/* The search is exponential in the number of operations that overlap or are in doubt. */
enum { UNRESOLVED_MAX = 5, IN_DOUBT_MAX = 3 };
enum { LIFETIME_MS_MAX = 2000 };

uint32_t clients_update(void *context, struct henge_update *update) {
    const struct clients *clients = context;
    struct world *world = clients->world;
    struct history *history = clients->histories;
    while (history != NULL && (strlen(history->key) != update->key_bytes ||
                               memcmp(history->key, update->key, update->key_bytes) != 0)) {
        history = history->next;
    }
    if (history != NULL) {
        struct execution *execution = arena_alloc(&world->arena, sizeof(*execution));
        *execution = (struct execution){history->executions, *update, henge_update_info(update),
                                        henge_update_next_version(update)};
        execution->input.key = history->key;
        execution->input.argument =
            arena_copy(&world->arena, update->argument, update->argument_bytes);
        if (update->value != NULL) {
            execution->input.value = arena_copy(&world->arena, update->value, update->value_bytes);
        }
        history->executions = execution;
    }
    return world->options.update(world->check.context, update);
}

static void check_version(struct entry *entry) {
    struct history *history = entry->history;
    const struct henge_record_version version = entry->info.version;
    const bool is_in_order =
        entry->operation.kind == HENGE_OP_PUT && entry->result.outcome == HENGE_DONE
            ? henge_record_version_is_newer(version, entry->floor)
            : !henge_record_version_is_newer(entry->floor, version);
    if (version.high != 0 && !is_in_order) {
        world_fail(history->world, "not linearizable: the version has not increased in %s",
                   entry_text(entry).chars);
    }
    if (henge_record_version_is_newer(version, history->newest)) {
        history->newest = version;
    }
}

/* A third of the puts and deletes depend on the last get, and a third of the puts expire. */
static void choose_terms(struct entry *entry) {
    struct world *world = entry->history->world;
    const enum henge_operation_kind kind = entry->operation.kind;
    const struct entry *get = entry->history->last_get;
    entry->terms =
        (struct henge_terms){.size_bytes = sizeof(entry->terms), .info_out = &entry->info};
    if ((kind == HENGE_OP_PUT || kind == HENGE_OP_DELETE) && get != NULL &&
        world_draw(world, 3) == 0) {
        entry->basis = get;
        entry->terms.is_conditional = true;
        entry->terms.if_version = get->info.version;
    }
    if (kind == HENGE_OP_PUT && world->allows_expiry && world_draw(world, 3) == 0) {
        entry->terms.expires_ms = world_wall_ms(world) + world_draw(world, LIFETIME_MS_MAX);
    }
}

static void complete(void *context, const struct henge_result *result) {
    struct entry *entry = context;
    struct history *history = entry->history;
    struct world *world = history->world;
    if (entry->ended != 0) {
        world_fail(world, "an operation completed twice: %s", entry_text(entry).chars);
        return;
    }
    entry->ended = ++history->events;
    entry->result = *result;
    if (result->value != NULL) {
        entry->result.value = arena_copy(&world->arena, result->value, result->value_bytes);
    }
    check_version(entry);
    if (result->outcome == HENGE_DONE && entry->operation.kind == HENGE_OP_GET &&
        !entry_is_page(entry)) {
        history->last_get = entry;
    }
    history->in_flight--;
    history->in_doubt += result->outcome == HENGE_IN_DOUBT;
    world->stats.operations_done += result->outcome == HENGE_DONE;
    world->stats.operations_not_executed += result->outcome == HENGE_NOT_EXECUTED;
    world->stats.operations_in_doubt += result->outcome == HENGE_IN_DOUBT;
    world_note(world, "%s", entry_text(entry).chars);
}

/* --- Reading a key with a scan --- */

uint64_t clients_group_hash(const void *key, size_t key_bytes) {
    return hash64_pair(key_bytes > 0 ? ((const uint8_t *)key)[key_bytes - 1] : 0, 0);
}

static bool is_left_to(const struct henge_scan *next, const struct entry *entry) {
    const struct henge_group_range range = {.from = next->from,
                                            .from_bytes = next->from_bytes,
                                            .until = next->until,
                                            .until_bytes = next->until_bytes};
    return next->hash == entry->hash
               ? henge_group_range_has(&range, entry->operation.key, entry->operation.key_bytes)
               : next->hash < entry->hash;
}

static void listed(void *context, const struct henge_page *page) {
    struct entry *entry = context;
    const struct henge_operation *read = &entry->operation;
    struct henge_result result = {.outcome = HENGE_DONE};
    if (page->status == HENGE_SYSTEM) {
        world_fail(entry->history->world, "a scan has yielded a wrong or misordered record");
    }
    if (page->next != NULL && is_left_to(page->next, entry)) {
        result = (struct henge_result){HENGE_NOT_EXECUTED, .status = HENGE_TIMEOUT};
    }
    for (size_t i = 0; i < page->count; i++) {
        const struct henge_entry *found = &page->entries[i];
        if (bytes_equal(found->key, found->key_bytes, read->key, read->key_bytes)) {
            result = (struct henge_result){
                .existed = true, .value = found->value, .value_bytes = found->value_bytes};
        }
    }
    /* A page does not report the primary's time, so assume the one that favors its result. */
    const struct world *world = entry->history->world;
    entry->info.now_ms =
        world_wall_ms(world) - (result.existed ? world->now_ms - entry->submitted_ms : 0);
    complete(entry, &result);
}

static enum henge_status request_page(const struct clients *clients, struct entry *entry,
                                      struct henge_shard *shard) {
    const struct henge_operation *read = &entry->operation;
    struct henge_scan scan = {.size_bytes = sizeof(scan),
                              .wants_values = read->kind == HENGE_OP_GET,
                              .keys_max = 1 + world_draw(clients->world, 8),
                              .done = listed,
                              .context = entry};
    scan.hash = entry->hash =
        (clients->has_groups ? clients_group_hash : henge_ring_hash)(read->key, read->key_bytes);
    if (clients->has_groups && world_draw(clients->world, 4) != 0) {
        scan.kind = HENGE_SCAN_GROUP;
        scan.is_reverse = world_draw(clients->world, 2) == 0;
    }
    if (scan.is_reverse) {
        scan.until = read->key;
        scan.until_bytes = read->key_bytes + 1; /* with its terminator, which includes the key */
    } else {
        scan.from = read->key;
        scan.from_bytes = read->key_bytes - world_draw(clients->world, 2);
    }
    return henge_shard_scan(shard, &scan);
}

/* --- Submitting --- */

static void submit(const struct clients *clients, struct history *history,
                   struct henge_operation operation, struct henge_shard *shard, uint32_t member) {
    struct world *world = history->world;
    struct entry *entry = &history->entries[history->count++];
    operation.size_bytes = sizeof(operation);
    operation.key = history->key;
    operation.key_bytes = strlen(history->key);
    operation.value = arena_copy(&world->arena, operation.value, operation.value_bytes);
    operation.done = complete;
    operation.context = entry;
    *entry = (struct entry){.history = history,
                            .operation = operation,
                            .floor = history->newest,
                            .member = member,
                            .submitted_ms = world->now_ms,
                            .began = ++history->events};
    history->in_flight++;
    const bool is_page =
        operation.kind <= HENGE_OP_EXISTS && !history->has_final_read && world_draw(world, 4) == 0;
    if (!is_page) {
        choose_terms(entry);
    }
    const enum henge_status status =
        is_page ? request_page(clients, entry, shard)
                : henge_shard_submit_with(shard, &operation, &entry->terms);
    if (status != HENGE_OK) {
        history->count--;
        history->in_flight--;
        world_fail(world, "cannot submit an operation: %s", henge_status_text(status));
    }
}

void clients_submit(struct clients *clients, struct henge_shard *shard, uint32_t member) {
    static const enum henge_operation_kind kinds[] = {
        HENGE_OP_GET, HENGE_OP_GET,    HENGE_OP_GET,    HENGE_OP_EXISTS, HENGE_OP_PUT,
        HENGE_OP_PUT, HENGE_OP_DELETE, HENGE_OP_UPDATE, HENGE_OP_UPDATE, HENGE_OP_UPDATE};
    struct world *world = clients->world;
    struct history **active = &clients->active[world_draw(world, ACTIVE_KEYS)];
    /* The last entry is for the final read. */
    if (*active == NULL || (*active)->count == HISTORY_ENTRIES_MAX - 1 ||
        (*active)->in_doubt >= IN_DOUBT_MAX) {
        *active = arena_alloc(&world->arena, sizeof(**active));
        (*active)->next = clients->histories;
        (*active)->world = world;
        (void)snprintf((*active)->key, sizeof((*active)->key), "key%u", clients->keys_created++);
        clients->histories = *active;
    }
    if ((*active)->in_flight + (*active)->in_doubt >= UNRESOLVED_MAX) {
        return;
    }
    char value[16];
    struct henge_operation operation = {
        .size_bytes = sizeof(operation),
        .kind = kinds[world_draw(world, sizeof(kinds) / sizeof(kinds[0]))]};
    if (operation.kind == HENGE_OP_UPDATE && world->options.update == NULL) {
        operation.kind = HENGE_OP_PUT;
    }
    if (operation.kind == HENGE_OP_PUT || operation.kind == HENGE_OP_UPDATE) {
        operation.value = value;
        operation.value_bytes =
            (size_t)snprintf(value, sizeof(value), "%u", ++clients->values_created);
    }
    if (world->options.choose != NULL) {
        world->options.choose(world->check.context, random_u64(&world->random), &operation);
    }
    submit(clients, *active, operation, shard, member);
}

const char *clients_read_all(struct clients *clients, struct henge_shard *shard, uint32_t member) {
    const char *unread = NULL;
    for (struct history *history = clients->histories; history != NULL; history = history->next) {
        if (history->has_final_read && history->in_flight == 0) {
            if (history->entries[history->count - 1].result.outcome == HENGE_DONE) {
                continue;
            }
            history->count--; /* the retry takes its entry */
        }
        if (history->in_flight == 0) {
            history->has_final_read = true;
            submit(clients, history, (struct henge_operation){.kind = HENGE_OP_GET}, shard, member);
        }
        unread = history->key;
    }
    return unread;
}

void clients_abandon(struct clients *clients, uint32_t member) {
    for (struct history *history = clients->histories; history != NULL; history = history->next) {
        for (uint32_t i = 0; i < history->count; i++) {
            struct entry *entry = &history->entries[i];
            const bool is_read = entry->operation.kind <= HENGE_OP_EXISTS;
            if (entry->ended == 0 && entry->member == member) {
                complete(entry, &(struct henge_result){.outcome = is_read ? HENGE_NOT_EXECUTED
                                                                          : HENGE_IN_DOUBT});
            }
        }
    }
}
