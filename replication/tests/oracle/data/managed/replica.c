/* replication/tests/oracle/data/managed/replica.c - see replica.h. */
#include "replication/tests/oracle/data/managed/replica.h"
#include "replication/tests/oracle/data/managed/history.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"
#include <inttypes.h>

enum { SLOW_WRITES_MAX = 8 };

static struct slow_write {
    struct message request; /* `to` is NULL if the entry is free */
    const struct henge_view *pinned;
    uint64_t due_ms;
} slow_writes[SLOW_WRITES_MAX];

/* A member with another cluster's data_dir has none of this cluster's data. */
static bool is_admitted(const struct message *request, enum henge_status status) {
    if (status == HENGE_OK && host_of(request->to)->is_foreign) {
        fail(FAILURE_FENCING, "%s admits a request of %s with another cluster's data_dir",
             request->to->name, request->from->name);
    }
    if (status != HENGE_OK) {
        tally("requests rejected", henge_status_text(status));
    }
    return status == HENGE_OK;
}

static void apply(struct message *request) {
    history_check_write(request->to, request->key, request->epoch);
    if (request->copies[0].epoch < host_of(request->to)->dropped[request->key]) {
        fail(FAILURE_API, "%s applies a write of key %u that a late drop would remove",
             request->to->name, request->key);
    }
    copy_merge(&host_of(request->to)->disk[request->key], request->copies[0]);
    if (request->key == tracing.key) {
        trace(request->to, "applies value %u from %s under token %" PRIu64,
              request->copies[0].value, request->from->name, request->epoch);
    }
    messages_reply(request, MESSAGE_REPLY, true);
}

static bool defer(const struct message *request, const struct henge_view *view) {
    struct slow_write *write = &slow_writes[draw(DICE_WRITES, SLOW_WRITES_MAX)];
    if (write->request.to != NULL || !draw_chance(DICE_WRITES, model.slow_percent)) {
        return false;
    }
    *write =
        (struct slow_write){.request = *request, .due_ms = world.now_ms + draw(DICE_WRITES, 2000)};
    if (model.mutant != APPLICATION_WRITE_NOT_PINNED) {
        henge_view_pin(view);
        write->pinned = view;
    }
    tally("operations", "writes under a pinned view");
    return true;
}

static void release(struct slow_write *write) {
    if (write->pinned != NULL) {
        henge_view_unpin(write->pinned);
    }
    write->request.to = NULL;
}

void replica_serve(struct message *request) {
    struct member *replica = request->to;
    const struct henge_view *view;
    henge_reader_begin(replica->machine.reader, &view);
    const enum henge_status status = henge_view_admit(
        view, world.keys[request->key].hash, model_slot_of(view, request->from), request->epoch);
    if (!is_admitted(request, status) &&
        (model.mutant != APPLICATION_NO_FENCING || status != HENGE_STALE)) {
        messages_reply(request, MESSAGE_REPLY, false);
    } else if (request->type != MESSAGE_WRITE) {
        history_promise(replica, request->key, request->epoch);
        request->copies[0] = host_of(replica)->disk[request->key];
        messages_reply(request, MESSAGE_REPLY, true);
    } else if (!defer(request, view)) {
        apply(request);
    }
    henge_reader_end(replica->machine.reader);
}

void replica_serve_fetch(struct message *request) {
    struct member *source = request->to;
    const struct henge_view *view;
    henge_reader_begin(source->machine.reader, &view);
    const enum henge_status status =
        henge_view_admit_fetch(view, request->after, request->until,
                               model.mutant == APPLICATION_SOURCE_NOT_FENCED ? 1 : request->epoch);
    const bool is_served = is_admitted(request, status);
    for (uint32_t i = 0; i < PART_KEYS && is_served; i++) {
        const uint32_t key = request->key + i;
        const struct copy stored = host_of(source)->disk[key];
        if (key_is_in(key, request->after, request->until)) {
            history_promise(source, key, request->epoch);
            request->copies[i] = stored.epoch >= request->missed_since ? stored : (struct copy){0};
        }
    }
    henge_reader_end(source->machine.reader);
    messages_reply(request, MESSAGE_PART, is_served);
}

void replica_tick(void) {
    for (struct slow_write *write = slow_writes; write < slow_writes + SLOW_WRITES_MAX; write++) {
        if (write->request.to != NULL && write->due_ms <= world.now_ms &&
            member_is_responsive(write->request.to)) {
            apply(&write->request);
            release(write);
        }
    }
}

void replica_close(const struct member *member) {
    for (struct slow_write *write = slow_writes; write < slow_writes + SLOW_WRITES_MAX; write++) {
        if (write->request.to == member) {
            release(write);
        }
    }
}
