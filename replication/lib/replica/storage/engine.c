/* replication/lib/replica/storage/engine.c - calls to the engine (henge/storage.h).
 *
 * A completion only queues the call. Its callback runs later in the poll, so the rest of the layer
 * behaves the same whether the engine completes a call immediately or from another thread.
 *
 * A call that finds damage is parked, and repeated once that range has been listed (damage.h) and
 * discarded. So its caller sees no error, only that a read is incomplete. If the range is kept
 * instead, the call fails. */
#include "replication/lib/replica/storage/engine.h"
#include "base/min_max.h"
#include "replication/lib/replica/state/fence.h"
#include "replication/lib/replica/storage/call_handler.h"
#include "replication/lib/replica/storage/garbage.h"
#include "replication/lib/replica/tasks/offloading.h"
#include "replication/lib/replica/tasks/tasks.h"
#include <inttypes.h>

/* The size of a get's result is unknown in advance. One that exceeds its reservation draws on this
 * fraction of the memory until the call's owner has seen it, and otherwise fails. */
enum { UNRESERVED_DIVISOR = 16, SMALL_RESULT_BYTES = 512 };
#define LOAD_PERIOD_NS (100 * NS_PER_MS)
#define PROBE_NS (2 * NS_PER_S)

/* --- Beginning a call --- */

static struct henge_storage_call *create(struct henge_shard *shard, enum storage_kind kind,
                                         size_t key_bytes, storage_ended *ended, void *owner) {
    struct henge_storage_call *call = blocks_alloc(&shard->blocks, sizeof(*call) + key_bytes);
    if (call != NULL) {
        call->handler = NULL;
        call->shard = shard;
        call->kind = kind;
        call->number = ++shard->storage.calls_begun;
        call->hold = 0;
        call->ended = ended;
        call->owner = owner;
        call->is_repeated = false;
        call->output = (struct byte_buffer){0};
        call->needed_bytes = call->unreserved_bytes = 0;
        call->key = (struct henge_record){.key = call->bytes, .key_bytes = key_bytes};
        list_insert_last(&shard->storage.running, &call->link);
    }
    return call;
}

struct henge_storage_call *storage_begin(struct henge_shard *shard, enum storage_kind kind,
                                         storage_ended *ended, void *owner) {
    return create(shard, kind, 0, ended, owner);
}

/* The hashes that a call reads. */
static struct hash_range range_of(const struct henge_storage_call *call) {
    return call->kind == STORAGE_GET    ? (struct hash_range){call->key.hash, call->key.hash}
           : call->kind == STORAGE_SCAN ? listing_range(call->listing)
                                        : NO_HASHES;
}

SLOW_PATH void storage_issue(struct henge_shard *shard, struct henge_storage_call *call) {
    struct storage *storage = &shard->storage;
    const struct henge_storage *engine = &storage->engine;
    call->status = HENGE_OK;
    call->has_damage = false;
    call->discard_steps = storage->discard_steps;
    call->is_incomplete = damage_overlaps(&storage->damage, range_of(call));
    storage->is_writing |= call->kind >= STORAGE_MERGE;
    switch (call->kind) {
    case STORAGE_GET:
        engine->get(engine->context, call, &call->key);
        break;
    case STORAGE_SCAN:
        listing_issue(call->listing, engine, call);
        break;
    case STORAGE_SYNC:
        engine->sync(engine->context, call);
        break;
    case STORAGE_MERGE:
        /* Relaxed: a stale 0 only withholds the hint. */
        newest_mark(
            &storage->newest,
            atomic_load_explicit(&shard->view->live_status->run_epoch, memory_order_relaxed),
            (struct henge_record *)call->argument, call->count);
        engine->merge(engine->context, call, call->argument, call->count);
        break;
    case STORAGE_REMOVE:
        engine->remove(engine->context, call, call->argument, call->count);
        break;
    case STORAGE_SAVE:
        engine->save(engine->context, call, call->argument);
        break;
    case STORAGE_DISCARD:
        storage->discard = DISCARD_RUNNING;
        engine->discard(engine->context, call, storage->discarded.first, storage->discarded.last);
        break;
    }
}

HOT_PATH struct henge_storage_call *storage_get_with(struct henge_shard *shard,
                                                     const struct henge_record *key, struct get get,
                                                     uint64_t epoch, storage_ended *ended,
                                                     void *owner) {
    struct henge_storage_call *call = create(shard, STORAGE_GET, key->key_bytes, ended, owner);
    if (call != NULL) {
        memcpy(call->bytes, key->key, key->key_bytes);
        call->key.hash = key->hash;
        call->key.version = key->version;
        call->get = get;
        (void)budget_take(&shard->budgets, get.charge);
        shard->storage.gets_running++;
        call->hold = fence_hold(shard, epoch);
        storage_issue(shard, call);
    }
    return call;
}

struct henge_storage_call *storage_scan(struct henge_shard *shard, const struct scan *scan,
                                        uint64_t epoch, storage_ended *ended, void *owner) {
    struct henge_storage_call *call =
        create(shard, STORAGE_SCAN, listing_bytes(scan), ended, owner);
    if (call != NULL) {
        call->listing = listing_init(call->bytes, scan);
        call->listing->scan.records_max =
            min_of(scan->records_max, shard->storage.listed_records_max);
        call->hold = fence_hold(shard, epoch);
        storage_issue(shard, call);
    }
    return call;
}

/* --- The engine's side; any thread --- */

static bool stop_with(struct henge_storage_call *call, enum henge_status status) {
    call->status = status;
    return false;
}

SLOW_PATH static bool yield_to_scan(struct henge_storage_call *call,
                                    const struct henge_record *record) {
    const enum henge_status status =
        listing_yield(call->listing, &call->shard->blocks, &call->output, record);
    return status == HENGE_OK || stop_with(call, status == HENGE_STOPPED ? HENGE_OK : status);
}

static bool yield_to_get(struct henge_storage_call *call, struct henge_record record) {
    struct blocks *blocks = &call->shard->blocks;
    if (call->get.wants_newer_only &&
        !henge_record_version_is_newer(record.version, call->key.version)) {
        record.value_bytes = 0;
    }
    call->needed_bytes =
        wire_record_bytes(record.key_bytes, record.is_deleted ? 0 : record.value_bytes);
    if (call->needed_bytes > max_of(call->get.reserved_bytes, SMALL_RESULT_BYTES)) {
        _Atomic uint64_t *total = &call->shard->storage.unreserved_bytes;
        if (atomic_fetch_add_explicit(total, call->needed_bytes, memory_order_relaxed) >=
            blocks->bytes_max / UNRESERVED_DIVISOR) {
            atomic_fetch_sub_explicit(total, call->needed_bytes, memory_order_relaxed);
            return stop_with(call, HENGE_NO_MEMORY);
        }
        call->unreserved_bytes += call->needed_bytes;
    }
    return stop_with(call,
                     wire_put_record(blocks, &call->output, &record) ? HENGE_OK : HENGE_NO_MEMORY);
}

HOT_PATH bool henge_storage_yield(struct henge_storage_call *call,
                                  const struct henge_record *record) {
    if (call_handler_of(call) != NULL) {
        return call_handler_of(call)->yield(call, record);
    }
    if (call->status != HENGE_OK || call->has_damage) {
        return false;
    }
    if (call->kind == STORAGE_SCAN) {
        return yield_to_scan(call, record);
    }
    if (call->kind != STORAGE_GET || call->output.size > 0 ||
        !record_has_key(record, call->key.key, call->key.key_bytes)) {
        return stop_with(call, HENGE_CORRUPT);
    }
    return yield_to_get(call, *record);
}

static void note_damage(struct henge_storage_call *call, uint64_t first, uint64_t last,
                        bool spares_intact) {
    const struct call_handler *handler = call_handler_of(call);
    if (handler != NULL) {
        if (handler->damaged != NULL) {
            handler->damaged(call, first, last);
        }
    } else if (call->shard->storage.engine.discard == NULL || call->kind == STORAGE_DISCARD ||
               first > last) {
        call->status = HENGE_SYSTEM;
    } else if (!call->has_damage) {
        call->has_damage = true;
        call->spares_intact = spares_intact;
        call->damaged = (struct hash_range){first, last};
    }
}

/* One hash stands for the damaged record alone. */
void henge_storage_damaged(struct henge_storage_call *call, uint64_t first, uint64_t last) {
    note_damage(call, first, last, first == last);
}

void henge_storage_lost(struct henge_storage_call *call, uint64_t first, uint64_t last) {
    note_damage(call, first, last, true);
}

void henge_storage_done(struct henge_storage_call *call, enum henge_status status) {
    if (call_handler_of(call) != NULL) {
        call_handler_of(call)->done(call, status);
        return;
    }
    struct henge_shard *shard = call->shard;
    if (status != HENGE_OK) {
        call->status = status == HENGE_FULL ? HENGE_FULL : HENGE_SYSTEM;
    }
    if (blocks_is_owner(&shard->blocks)) {
        list_insert_last(&shard->storage.completed, &call->completed);
        return;
    }
    mailbox_post(&shard->storage.completed_elsewhere, &call->mail);
    shard_notify(shard);
}

/* --- Completing --- */

static void collect(struct storage *storage) {
    if (mailbox_is_empty(&storage->completed_elsewhere)) {
        return;
    }
    for (struct mail *mail = mailbox_take_all(&storage->completed_elsewhere); mail != NULL;
         mail = mail_next(mail)) {
        list_insert_last(&storage->completed,
                         &LIST_ITEM(mail, struct henge_storage_call, mail)->completed);
    }
}

SLOW_PATH static void report_error(struct henge_shard *shard,
                                   const struct henge_storage_call *call) {
    static const char *const names[] = {"get",   "scan",  "sync",   "write",
                                        "write", "write", "discard"};
    const char *cause =
        call->status == HENGE_FULL ? "there is no space; free some"
        : call->status == HENGE_CORRUPT
            ? "it yielded a wrong or misordered record; test it with henge_storage_check"
            : "check the disk, and the engine's log";
    uint32_t withheld;
    COUNT(shard, storage_errors, 1);
    counter_set(&shard->replica->storage_status, call->status);
    if (log_pace_is_due(&shard->storage.error_log, cause, shard->now_ns, &withheld)) {
        log_write(shard->replica->env->log, HENGE_LOG_ERROR,
                  "%s: a %s of shard %u's storage failed: %s",
                  henge_node_name(shard->replica->node), names[call->kind], shard->index, cause);
    }
}

/* A member that is set aside gets few reads, so the absence of read errors would not show that it
 * has recovered. It therefore retries a key that it could not read. */
static void probe_ended(struct henge_shard *shard, struct henge_storage_call *call) {
    if (call->status == HENGE_OK) {
        byte_buffer_free(&shard->blocks, &shard->storage.unreadable);
    } else {
        task_schedule(shard, &shard->storage.probe, shard->now_ns + PROBE_NS);
    }
}

static void probe(struct henge_shard *shard, struct task *task) {
    struct henge_record key = {.key = shard->storage.unreadable.bytes,
                               .key_bytes = shard->storage.unreadable.size};
    key.hash = key_hash(shard, &key);
    if (storage_get(shard, &key, 0, probe_ended, shard) == NULL) {
        task_schedule(shard, task, shard->now_ns + PROBE_NS);
    }
}

SLOW_PATH static void probe_begin(struct henge_shard *shard, const struct henge_record *key) {
    struct storage *storage = &shard->storage;
    if (storage->unreadable.bytes == NULL &&
        byte_buffer_append(&shard->blocks, &storage->unreadable, key->key, key->key_bytes)) {
        task_init(&storage->probe, probe);
        task_schedule(shard, &storage->probe, shard->now_ns + PROBE_NS);
    }
}

/* The task is in shard.c. */
SLOW_PATH static void write_probe_begin(struct henge_shard *shard) {
    struct storage *storage = &shard->storage;
    if (!task_is_scheduled(&storage->write_probe)) {
        task_schedule(shard, &storage->write_probe, shard->now_ns + PROBE_NS);
    }
}

static void free_results(struct henge_shard *shard, struct henge_storage_call *call) {
    byte_buffer_free(&shard->blocks, &call->output);
    if (call->kind == STORAGE_SCAN) {
        byte_buffer_free(&shard->blocks, &call->listing->rest);
    }
}

static void call_free(struct henge_shard *shard, struct henge_storage_call *call) {
    list_remove(&call->link);
    if (call->unreserved_bytes > 0) {
        atomic_fetch_sub_explicit(&shard->storage.unreserved_bytes, call->unreserved_bytes,
                                  memory_order_relaxed);
    }
    free_results(shard, call);
    blocks_release(&shard->blocks, call, sizeof(*call) + call->key.key_bytes);
}

/* A queue inside the engine cannot drop what has expired, delays the syncs and pins the view, so an
 * overloaded member would look hung. A primary therefore starts a load only while the engine has
 * little more than it has completed in the last period or two. If it keeps up, each completion
 * admits two loads, as in TCP's slow start.
 *
 * Other gets never wait, because they mostly finish work that has begun. They take the place of
 * loads, except for one. */
static void adjust_loads(struct henge_shard *shard, struct henge_storage_call *ended) {
    struct storage *storage = &shard->storage;
    struct budget *loads = &shard->budgets.of[BUDGET_LOADS];
    const uint64_t period = shard->now_ns / LOAD_PERIOD_NS;
    if (period != storage->load_period) {
        storage->gets_done[1] = period == storage->load_period + 1 ? storage->gets_done[0] : 0;
        storage->gets_done[0] = 0;
        storage->load_period = period;
    }
    storage->gets_done[0]++;
    storage->gets_running--;
    budget_release(&shard->budgets, &ended->get.charge);
    const uint64_t window = LOADS_MIN + storage->gets_done[0] + storage->gets_done[1];
    loads->user_max = MUTANT(LOADS_UNLIMITED)
                          ? UINT64_MAX
                          : window - min_of(storage->gets_running - loads->used, window - 1);
    shard->budgets.has_released = true;
}

static void finish(struct henge_shard *shard, struct henge_storage_call *call) {
    if (call->kind >= STORAGE_SYNC && call->status != HENGE_OK) {
        garbage_mark_all(shard); /* the engine may have rolled its removals back */
    } else if (call->kind == STORAGE_MERGE) {
        garbage_note_merge(shard, call->argument, call->count);
    }
    if (call->status != HENGE_OK && call->status != HENGE_NO_MEMORY) {
        report_error(shard, call);
        if (call->kind == STORAGE_GET) {
            probe_begin(shard, &call->key);
        } else if (call->kind >= STORAGE_SYNC && call->status != HENGE_FULL) {
            write_probe_begin(shard); /* a full member stays an owner, and keeps getting writes */
        }
    }
    if (call->kind == STORAGE_SCAN) {
        listing_end(call->listing);
    }
    if (call->kind == STORAGE_GET) {
        lag_note_read(&shard->lag);
        adjust_loads(shard, call);
    }
    if (call->owner != NULL) {
        call->ended(shard, call);
    }
    fence_release(shard, call->hold);
    call_free(shard, call);
}

/* --- Damage --- */

/* Returns whether a discard could erase intact records that no other member has. Without a
 * data_dir, the operator could not give a range up. */
static bool must_keep(const struct henge_shard *shard, struct hash_range range) {
    const struct henge_config *config = shard->replica->env->config;
    if (config->data_dir[0] == '\0' || MUTANT(ONLY_COPY_DISCARDED)) {
        return false;
    }
    if (shard->view->topology == NULL) {
        return config->topology_replicas == 1;
    }
    const struct pieces pieces = current_pieces(shard->view);
    for (uint64_t hash = range.first;; hash = pieces_last(pieces, hash) + 1) {
        const struct henge_route route = current_owners(shard->view, hash);
        const bool is_alone = route.owners_count == 1 && henge_route_has(&route, shard->self);
        if (is_alone || pieces_last(pieces, hash) >= range.last) {
            return is_alone;
        }
    }
}

/* Lists the range. Its discard becomes due once the list is durable. Fails if it is kept. */
static enum henge_status list_damage(struct henge_shard *shard,
                                     const struct henge_storage_call *report) {
    const struct hash_range range = report->damaged;
    struct storage *storage = &shard->storage;
    const struct henge_replica *replica = shard->replica;
    struct damage *kept = &storage->damage_file.kept;
    const bool keeps = !report->spares_intact && must_keep(shard, range);
    if (keeps && damage_contains(kept, range) && damage_contains(&storage->damage, range) &&
        storage->damage_file.status == HENGE_OK) {
        return HENGE_SYSTEM;
    }
    uint32_t withheld;
    COUNT(shard, damage_reports, 1);
    if (log_pace_is_due(&storage->damage_log, "damage", shard->now_ns, &withheld)) {
        log_write(
            replica->env->log, HENGE_LOG_ERROR,
            "%s: shard %u's storage is damaged between hashes %016" PRIx64 " and %016" PRIx64
            ". %s",
            henge_node_name(replica->node), shard->index, range.first, range.last,
            current_owners(shard->view, range.first).owners_count == 1 || keeps
                ? "No other member has that range; see docs/replication/README.md#damage-to-the-only-copy"
                : "The range will be restored from the other owners; check the disk");
    }
    if (!damage_add(&shard->blocks, &storage->damage, range)) {
        return HENGE_SYSTEM;
    }
    storage->damage_sequence = shard->sequence;
    if (ranges_overlap(storage->restoring, range)) {
        storage->restoring = NO_HASHES;
    }
    LIST_FOR_EACH(link, &storage->running) {
        struct henge_storage_call *call = LIST_ITEM(link, struct henge_storage_call, link);
        call->is_incomplete |= ranges_overlap(range_of(call), range);
    }
    storage->damage_file.is_outdated |= !MUTANT(DAMAGE_NOT_SAVED);
    if (keeps) {
        (void)damage_add(&shard->blocks, kept, range); /* otherwise the next report adds it */
        return HENGE_SYSTEM;
    }
    storage->discard = DISCARD_SAVING;
    storage->discarded = range;
    storage->discard_steps++;
    return HENGE_OK;
}

static void repeat(struct henge_shard *shard, struct henge_storage_call *call) {
    free_results(shard, call);
    call->is_repeated = true;
    storage_issue(shard, call);
}

/* A call that has overlapped a discard may have found what that one erases, so its report is
 * ignored. The engine repeats it if the damage is still there. */
SLOW_PATH static void take_report(struct henge_shard *shard, struct henge_storage_call *call) {
    struct storage *storage = &shard->storage;
    if (storage->discard == DISCARD_NONE && call->discard_steps != storage->discard_steps) {
        repeat(shard, call);
        return;
    }
    if (storage->discard == DISCARD_NONE) {
        const bool has_survived = call->is_repeated &&
                                  call->damaged.first == storage->discarded.first &&
                                  call->damaged.last == storage->discarded.last;
        call->status = has_survived ? HENGE_SYSTEM : list_damage(shard, call);
    }
    if (call->status == HENGE_OK) {
        list_insert_last(&storage->parked, &call->completed);
    } else {
        finish(shard, call);
    }
}

static void discard_given_up(struct henge_shard *shard) {
    struct storage *storage = &shard->storage;
    const struct hash_range *next = damage_next(&storage->given_up, 0);
    if (next != NULL) {
        storage->discard = DISCARD_DUE;
        storage->discarded = *next;
        storage->discard_steps++;
        (void)damage_remove(&shard->blocks, &storage->given_up, *next);
    }
}

/* `discard` is NULL if the engine was never asked. */
SLOW_PATH static void end_discard(struct henge_shard *shard, struct henge_storage_call *discard,
                                  enum henge_status status) {
    struct storage *storage = &shard->storage;
    struct list_link parked;
    storage->discard = DISCARD_NONE;
    storage->discard_steps++;
    discard_given_up(shard);
    list_take_all(&storage->parked, &parked);
    if (discard != NULL) {
        finish(shard, discard);
    }
    LIST_FOR_EACH(link, &parked) {
        struct henge_storage_call *call = LIST_ITEM(link, struct henge_storage_call, completed);
        call->status = status;
        (status == HENGE_OK ? repeat : finish)(shard, call);
    }
}

static bool has_damage_work(const struct storage *storage) {
    const struct damage_file *file = &storage->damage_file;
    return file->offload.is_pending ? offload_has_finished(&file->offload)
                                    : file->is_outdated || storage->discard == DISCARD_SAVING;
}

SLOW_PATH static void save_damage(struct henge_shard *shard) {
    struct storage *storage = &shard->storage;
    struct damage_file *file = &storage->damage_file;
    if (!damage_file_step(&shard->blocks, file, &storage->damage, shard_offloading(shard)) ||
        storage->discard != DISCARD_SAVING) {
        return;
    }
    if (file->status == HENGE_OK) {
        storage->discard = DISCARD_DUE;
    } else {
        end_discard(shard, NULL, file->status);
    }
}

/* --- Polling --- */

HOT_PATH bool storage_complete(struct henge_shard *shard) {
    struct list_link completed;
    collect(&shard->storage);
    list_take_all(&shard->storage.completed, &completed);
    LIST_FOR_EACH(link, &completed) {
        struct henge_storage_call *call = LIST_ITEM(link, struct henge_storage_call, completed);
        shard->storage.is_writing &= call->kind < STORAGE_MERGE;
        if (call->kind == STORAGE_DISCARD) {
            end_discard(shard, call, call->status);
        } else if (call->has_damage && call->status == HENGE_OK) {
            take_report(shard, call);
        } else if (call->kind == STORAGE_SCAN && call->status == HENGE_OK &&
                   call->listing->needs_slice) {
            free_results(shard, call);
            storage_issue(shard, call);
        } else {
            finish(shard, call);
        }
    }
    const bool had_damage_work = has_damage_work(&shard->storage);
    if (had_damage_work) {
        save_damage(shard);
    }
    return !list_is_empty(&completed) || had_damage_work;
}

bool storage_has_completions(const struct henge_shard *shard) {
    return !list_is_empty(&shard->storage.completed) || has_damage_work(&shard->storage) ||
           !mailbox_is_empty(&shard->storage.completed_elsewhere);
}

/* A read or a write that never completes is as bad as a hung sync, which commit.c times. */
void storage_watch(struct henge_shard *shard) {
    struct storage *storage = &shard->storage;
    uint64_t oldest = 0;
    for (struct list_link *link = storage->running.next; link != &storage->running && oldest == 0;
         link = link->next) {
        const struct henge_storage_call *call = LIST_ITEM(link, struct henge_storage_call, link);
        oldest = call->kind == STORAGE_SYNC ? 0 : call->number;
    }
    if (oldest != storage->watched_call) {
        henge_watchdog_sync_end(storage->watchdog);
        if (oldest != 0) {
            henge_watchdog_sync_begin(storage->watchdog);
        }
        storage->watched_call = oldest;
    }
    henge_watchdog_progress(storage->watchdog); /* the thread is not blocked in that call */
}

void storage_begin_restore(struct storage *storage, struct hash_range piece) {
    storage->restoring = piece;
}

void storage_init(struct henge_shard *shard, const struct henge_storage *engine) {
    shard->storage.engine = *engine;
    shard->storage.listed_records_max = UINT32_MAX;
    shard->storage.damage_file =
        (struct damage_file){.config = shard->replica->env->config, .shard = shard->index};
    list_init(&shard->storage.running);
    list_init(&shard->storage.completed);
    list_init(&shard->storage.parked);
}

bool storage_load_damage(struct henge_shard *shard) {
    struct storage *storage = &shard->storage;
    const bool is_loaded =
        damage_load(&shard->blocks, &storage->damage_file, &storage->damage, &storage->given_up);
    discard_given_up(shard);
    return is_loaded;
}

void storage_free(struct henge_shard *shard) {
    damage_file_close(&shard->blocks, &shard->storage.damage_file);
    byte_buffer_free(&shard->blocks, &shard->storage.unreadable);
    byte_buffer_free(&shard->blocks, &shard->storage.damage.ranges);
    byte_buffer_free(&shard->blocks, &shard->storage.given_up.ranges);
    LIST_FOR_EACH(link, &shard->storage.running) {
        call_free(shard, LIST_ITEM(link, struct henge_storage_call, link));
    }
}
