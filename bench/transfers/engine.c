/* bench/transfers/engine.c - see engine.h. */
#include "bench/transfers/engine.h"
#include "base/min_max.h"
#include "bench/transfers/require.h"

struct key_run {
    uint32_t first, count; /* it wraps around after the last key */
};

static uint32_t keys_up_to(uint64_t hash, uint32_t keys) {
    return (uint32_t)min_of(hash / key_hash(1, keys) + 1, (uint64_t)keys);
}

static struct key_run keys_in(const struct henge_transfer_event *event, uint32_t keys) {
    const uint32_t first = keys_up_to(event->after, keys), end = keys_up_to(event->until, keys);
    return (struct key_run){first, event->after < event->until ? end - first : keys - first + end};
}

static bool is_accepted(const struct engine *engine) {
    return engine->transfers != NULL &&
           henge_transfers_get_state(engine->transfers) >= HENGE_TRANSFERS_INCOMPLETE;
}

bool engine_serves(const struct engine *engine) {
    return is_accepted(engine) && !engine->is_drained &&
           henge_transfers_sees_majority(engine->transfers);
}

/* --- Fetches --- */

static void read_source(struct engine *engine, struct henge_fetch *fetch,
                        const struct engine *source) {
    const struct key_run run = keys_in(&fetch->event, engine->keys);
    for (uint32_t i = 0; i < run.count; i++) {
        const uint32_t key = (run.first + i) % engine->keys;
        engine->versions[key] = max_of(engine->versions[key], source->versions[key]);
    }
    henge_fetch_source_read(
        fetch, henge_transfers_has(source->transfers, fetch->event.after, fetch->event.until));
}

/* Returns whether the fetch goes on. */
static bool fetch_step(struct engine *engine, struct henge_fetch *fetch, engine_finder *find) {
    uint32_t slot;
    enum henge_status status;
    while ((status = henge_fetch_next(fetch, engine->transfers, &slot)) == HENGE_OK) {
        const struct henge_view *view;
        henge_reader_begin(engine->reader, &view);
        const struct engine *source = find(view, slot);
        henge_reader_end(engine->reader);
        if (is_accepted(source)) {
            read_source(engine, fetch, source);
        }
    }
    return status == HENGE_BUSY;
}

static void fetch_end(struct engine *engine, uint64_t id) {
    for (uint32_t i = 0; i < engine->fetches_count; i++) {
        if (engine->fetches[i].event.id == id) {
            engine->fetches[i] = engine->fetches[--engine->fetches_count];
            return;
        }
    }
}

/* --- Events --- */

static void delete_range(struct engine *engine, const struct henge_transfer_event *event) {
    const struct key_run run = keys_in(event, engine->keys);
    for (uint32_t i = 0; i < run.count; i++) {
        engine->versions[(run.first + i) % engine->keys] = 0;
    }
}

static void carry_out(struct engine *engine, const struct henge_transfer_event *event) {
    switch (event->type) {
    case HENGE_TRANSFER_FETCH:
        require(engine->fetches_count < ENGINE_FETCHES_MAX, "there are more than fetches_max");
        henge_fetch_begin(&engine->fetches[engine->fetches_count++], event);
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

uint32_t engine_step(struct engine *engine, uint64_t now_ns, engine_finder *find) {
    struct henge_transfer_event event;
    uint32_t started = 0;
    uint64_t due_ns;
    for (uint32_t i = engine->fetches_count; i-- > 0;) {
        if (!fetch_step(engine, &engine->fetches[i], find)) {
            fetch_end(engine, engine->fetches[i].event.id);
        }
    }
    REQUIRE_OK(henge_transfers_poll(engine->transfers, now_ns, &due_ns));
    while (henge_transfers_next(engine->transfers, &event) == HENGE_OK) {
        carry_out(engine, &event);
        started += event.type == HENGE_TRANSFER_FETCH;
    }
    return started;
}

/* --- The process --- */

void engine_start(struct engine *engine, struct henge_node *node, struct henge_reader *reader,
                  uint32_t keys) {
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = ENGINE_REPLICAS,
                                                    .fetches_max = ENGINE_FETCHES_MAX,
                                                    .is_empty = engine->versions == NULL,
                                                    .has_quorum_writes = true};
    uint32_t *versions = options.is_empty ? calloc(keys, sizeof(*versions)) : engine->versions;
    require(versions != NULL, "out of memory");
    *engine = (struct engine){.keys = keys, .versions = versions, .reader = reader};
    REQUIRE_OK(henge_transfers_create(node, &options, &engine->transfers));
}

void engine_stop(struct engine *engine) {
    henge_transfers_destroy(engine->transfers);
    engine->transfers = NULL;
}

void engine_erase(struct engine *engine) {
    free(engine->versions);
    engine->versions = NULL;
}
