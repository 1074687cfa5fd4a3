/* tools/sim/fleet/engine.c - see engine.h. */
#include "tools/sim/fleet/engine.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "services/transfers/verify.h"
#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum { RETRY_MS = 500, EVENTS_MAX = 100000 };

static void *zeroed(size_t count, size_t bytes) {
    void *memory = calloc(count + 1, bytes);
    ASSERT(memory != nullptr);
    return memory;
}

static uint64_t now_of(const struct engine *engine) {
    return engine->machine->fleet->now_ns;
}

/* --- Keys --- */

struct keyspace keyspace_spread(uint64_t *hashes, uint32_t count, uint32_t replicas) {
    for (uint32_t key = 0; key < count; key++) {
        hashes[key] = (UINT64_MAX / count * key) + 1;
    }
    return (struct keyspace){count, replicas, hashes};
}

static uint32_t keys_up_to(const struct keyspace *keys, uint64_t hash) {
    uint32_t low = 0;
    for (uint32_t high = keys->count; low < high;) {
        const uint32_t middle = (low + high) / 2;
        if (keys->hashes[middle] <= hash) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct key_run keyspace_run(const struct keyspace *keys, const struct henge_transfer_event *event) {
    const uint32_t first = keys_up_to(keys, event->after);
    const uint32_t end = keys_up_to(keys, event->until);
    return (struct key_run){first, end - first + (event->after < event->until ? 0 : keys->count)};
}

/* --- The disk --- */

static void erase(struct engine *engine, uint32_t key) {
    struct row *row = &engine->rows[key];
    if (row->records != 0) {
        engine->deleted_rows++;
        engine->is_hung |= engine->fatal_delete > 0 && --engine->fatal_delete == 0;
    }
    if ((row->records | row->tombstones) != 0) { /* a large disk stays mostly unmapped */
        *row = (struct row){};
    }
    if (engine->is_doomed[key]) {
        engine->is_doomed[key] = false;
        engine->doomed_count--;
    }
}

void engine_merge(struct engine *engine, uint32_t key, struct row change) {
    if (engine->is_doomed[key]) {
        erase(engine, key);
    }
    row_merge(&engine->rows[key], change);
    henge_transfers_committed(engine->transfers, ++engine->version);
}

static void delete_range(struct engine *engine, const struct henge_transfer_event *event) {
    const struct key_run run = keyspace_run(engine->options.keys, event);
    for (uint32_t i = 0; i < run.count; i++) {
        const uint32_t key = (run.first + i) % engine->options.keys->count;
        if (engine->options.erase_ms == 0) {
            erase(engine, key);
        } else if (!engine->is_doomed[key]) {
            engine->is_doomed[key] = true;
            engine->doomed_count++;
        }
    }
}

static uint64_t advance_deletes(struct engine *engine) {
    if (engine->doomed_count > 0 && engine->erase_ns <= now_of(engine)) {
        uint32_t key = 0;
        while (!engine->is_doomed[key]) {
            key++;
        }
        erase(engine, key);
        engine->erase_ns = now_of(engine) + (engine->options.erase_ms * NS_PER_MS);
    }
    return engine->doomed_count > 0 ? engine->erase_ns : TIME_NEVER;
}

/* --- Fetches --- */

struct engine *engine_reach(const struct engine *from, const struct henge_view *view,
                            uint32_t slot) {
    struct henge_member member;
    if (henge_members_by_slot(view, slot, &member) != HENGE_OK) {
        return nullptr;
    }
    const struct machine *machine = machine_reach(from->machine, &member.address);
    const bool is_meant = machine != nullptr && strcmp(machine->name, member.name) == 0;
    return is_meant && engine_answers(machine->application) ? machine->application : nullptr;
}

static uint64_t after_copying(struct engine *engine) {
    const uint32_t longest_ms = engine->options.fetch_ms;
    const uint64_t ms = longest_ms > 0 ? 1 + random_below(&engine->random, longest_ms) : 0;
    return now_of(engine) + (ms * NS_PER_MS);
}

/* henge/transfers.h lets any source count that has the range, which is more than henge/fetch.h
 * counts by itself. */
static void begin_pass(const struct engine *engine, struct fetch *fetch,
                       struct henge_transfer_event event) {
    event.sources_complete = (uint8_t)event.sources_count;
    if (engine->options.is_naive) {
        event.sources_needed = UINT8_MAX;
        event.sources_down = 0;
    }
    henge_fetch_begin(&fetch->sources, &event);
}

static const struct engine *find_source(struct engine *engine, uint32_t slot) {
    const struct engine_options *options = &engine->options;
    const struct henge_view *view;
    henge_reader_begin(engine->machine->reader, &view);
    const struct engine *source = engine_reach(engine, view, slot);
    henge_reader_end(engine->machine->reader);
    const bool answers = engine_is_accepted(source) &&
                         (options->may_read == nullptr || options->may_read(engine, source));
    return answers && random_below(&engine->random, 100) >= options->timeout_percent ? source
                                                                                     : nullptr;
}

static void read_page(struct engine *engine, struct fetch *fetch, const struct engine *source) {
    const struct henge_transfer_event *event = &fetch->sources.event;
    const struct key_run run = keyspace_run(engine->options.keys, event);
    fetch->page = zeroed(run.count, sizeof(struct row));
    for (uint32_t i = 0; i < run.count; i++) {
        fetch->page[i] = source->rows[(run.first + i) % engine->options.keys->count];
    }
    henge_fetch_source_read(&fetch->sources,
                            henge_transfers_has(source->transfers, event->after, event->until));
    fetch->due_ns = after_copying(engine);
    if (engine->options.on_read != nullptr) {
        engine->options.on_read(engine, source, event);
    }
}

static void store_page(struct engine *engine, struct fetch *fetch) {
    const struct key_run run = keyspace_run(engine->options.keys, &fetch->sources.event);
    for (uint32_t i = 0; i < run.count; i++) {
        engine_merge(engine, (run.first + i) % engine->options.keys->count, fetch->page[i]);
    }
    free(fetch->page);
    fetch->page = nullptr;
}

/* Returns HENGE_OK or HENGE_BUSY while the fetch goes on. */
static enum henge_status fetch_step(struct engine *engine, struct fetch *fetch) {
    struct henge_transfer_event event;
    uint32_t slot;
    if (fetch->page != nullptr) {
        store_page(engine, fetch);
    }
    if (fetch->is_paused) {
        fetch->is_paused = false;
        if (henge_transfers_find(engine->transfers, fetch->sources.event.id, &event) != HENGE_OK) {
            return HENGE_NOT_FOUND;
        }
        begin_pass(engine, fetch, event);
    }
    const enum henge_status status = henge_fetch_next(&fetch->sources, engine->transfers, &slot);
    const struct engine *source = status == HENGE_OK ? find_source(engine, slot) : nullptr;
    if (source != nullptr) {
        read_page(engine, fetch, source);
    } else if (status == HENGE_BUSY) {
        fetch->is_paused = true;
        fetch->due_ns = now_of(engine) + (engine->options.fetch_ms > 0 ? RETRY_MS * NS_PER_MS : 1);
    }
    return status;
}

static void fetch_end(struct engine *engine, uint64_t id) {
    for (uint32_t i = 0; i < engine->fetches_count; i++) {
        if (engine->fetches[i].sources.event.id == id) {
            free(engine->fetches[i].page);
            engine->fetches[i] = engine->fetches[--engine->fetches_count];
            return;
        }
    }
}

/* Returns when it is due again. */
static uint64_t advance_fetch(struct engine *engine, struct fetch *fetch) {
    while (fetch->due_ns <= now_of(engine)) {
        const enum henge_status status = fetch_step(engine, fetch);
        if (status != HENGE_OK && status != HENGE_BUSY) {
            ASSERT(status == HENGE_EMPTY || status == HENGE_NOT_FOUND);
            engine->arrivals += status == HENGE_EMPTY;
            engine->not_found_id =
                status == HENGE_NOT_FOUND ? fetch->sources.event.id : engine->not_found_id;
            engine->due_ns = 0;
            fetch_end(engine, fetch->sources.event.id);
            return TIME_NEVER;
        }
    }
    return fetch->due_ns;
}

uint64_t engine_advance(struct engine *engine) {
    uint64_t next_ns = advance_deletes(engine);
    /* An earlier DELETE must be durable before an arrival. */
    if (engine->doomed_count > 0 || engine->is_hung || engine->is_stuck) {
        return next_ns;
    }
    for (uint32_t i = engine->fetches_count; i-- > 0;) {
        const uint64_t due_ns = advance_fetch(engine, &engine->fetches[i]);
        next_ns = min_of(next_ns, due_ns);
    }
    return next_ns;
}

/* --- Events --- */

static void carry_out(struct engine *engine, const struct henge_transfer_event *event) {
    switch (event->type) {
    case HENGE_TRANSFER_FETCH:
        ASSERT(engine->fetches_count < ENGINE_FETCHES_MAX);
        struct fetch *fetch = &engine->fetches[engine->fetches_count++];
        *fetch = (struct fetch){.due_ns = after_copying(engine)};
        begin_pass(engine, fetch, *event);
        engine->fetches_begun++;
        break;
    case HENGE_TRANSFER_CANCELLED:
        fetch_end(engine, event->id);
        break;
    case HENGE_TRANSFER_DELETE:
        delete_range(engine, event);
        break;
    case HENGE_TRANSFER_DRAINED:
        engine->is_drained = true;
    }
}

void engine_poll(struct engine *engine) {
    struct henge_transfer_event event;
    const enum henge_status status =
        henge_transfers_poll(engine->transfers, now_of(engine), &engine->due_ns);
    ASSERT(status == HENGE_OK);
    if (!engine->options.skips_verification) {
        transfers_verify(engine->transfers);
    }
    engine->is_refused = henge_transfers_get_state(engine->transfers) == HENGE_TRANSFERS_REFUSED;
    for (uint32_t count = 0; henge_transfers_next(engine->transfers, &event) == HENGE_OK; count++) {
        ASSERT(count < EVENTS_MAX);
        if (engine->options.on_event != nullptr) {
            engine->options.on_event(engine, &event);
        }
        carry_out(engine, &event);
    }
}

uint64_t engine_step(struct engine *engine) {
    if (!engine_answers(engine) || engine->is_hung) {
        return TIME_NEVER;
    }
    const uint64_t next_ns = engine_advance(engine);
    struct pollfd descriptor = {.fd = henge_transfers_fd(engine->transfers), .events = POLLIN};
    if (engine->is_hung || (engine->due_ns > now_of(engine) && poll(&descriptor, 1, 0) == 0)) {
        return min_of(next_ns, engine->due_ns);
    }
    engine_poll(engine);
    return now_of(engine); /* the runtime may have messages to send */
}

/* --- The process --- */

void engine_init(struct engine *engine, struct machine *machine,
                 const struct engine_options *options) {
    *engine = (struct engine){.machine = machine,
                              .options = *options,
                              .rows = options->rows,
                              .random = random_of_seed(options->seed)};
    machine->application = engine;
}

enum henge_status engine_open(struct engine *engine, struct henge_transfers_options options) {
    options.size_bytes = sizeof(options);
    options.replicas = engine->options.keys->replicas;
    engine->version = options.data_version;
    const enum henge_status status =
        henge_transfers_create(engine->machine->node, &options, &engine->transfers);
    engine->is_refused = status != HENGE_OK;
    if (status == HENGE_OK) {
        engine->is_doomed = zeroed(engine->options.keys->count, sizeof(bool));
    }
    return status;
}

void engine_close(struct engine *engine) {
    if (engine->transfers != nullptr) {
        henge_transfers_destroy(engine->transfers);
        engine->transfers = nullptr;
        free(engine->is_doomed);
    }
    while (engine->fetches_count > 0) {
        free(engine->fetches[--engine->fetches_count].page);
    }
}
