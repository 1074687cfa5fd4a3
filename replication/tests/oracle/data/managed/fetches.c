/* replication/tests/oracle/data/managed/fetches.c - see fetches.h. */
#include "replication/tests/oracle/data/managed/fetches.h"
#include "tests/oracle/data/tally.h"
#include <inttypes.h>
#include <string.h>

enum { RETRY_MS = 500 };

struct transfer {
    uint64_t id; /* of its messages; 0: the entry is free */
    struct henge_topology_event event;
    uint32_t sources[HENGE_ROUTE_OWNERS_MAX];
    uint32_t parts[STORES_MAX]; /* read from each member */
    uint32_t cursor, sources_read;
    uint64_t due_ms;
};

static struct transfer transfers[STORES_MAX][FETCHES_MAX];

uint32_t fetches_count(const struct member *member) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < FETCHES_MAX; i++) {
        count += transfers[member->index][i].id != 0;
    }
    return count;
}

void fetches_close(const struct member *member) {
    memset(transfers[member->index], 0, sizeof(transfers[0]));
}

static struct transfer *find(const struct member *member, uint64_t id) {
    for (uint32_t i = 0; i < FETCHES_MAX; i++) {
        if (transfers[member->index][i].id == id) {
            return &transfers[member->index][i];
        }
    }
    return NULL;
}

void fetches_begin(struct member *member, const struct henge_topology_event *event) {
    const struct henge_view *view;
    member_set sources = 0;
    if (fetches_count(member) >= world.parameters.fetches_max) {
        fail(FAILURE_API, "%s has more than fetches_max fetches in flight", member->name);
        return;
    }
    struct transfer *transfer = find(member, 0);
    *transfer = (struct transfer){.id = messages_new_id(), .event = *event};
    henge_reader_begin(member->machine.reader, &view);
    for (uint32_t i = 0; i < event->sources_count; i++) {
        transfer->sources[i] = model_owner_at(view, event->sources[i]);
        sources |= set_of(transfer->sources[i]);
    }
    henge_reader_end(member->machine.reader);
    if (set_has(sources, member->index) || set_count(sources) != event->sources_count) {
        fail(FAILURE_API, "a FETCH on %s lists itself, or a source twice", member->name);
    }
    for (uint32_t key = 0; key < MANAGED_KEYS && event->drop_before != 0; key++) {
        if (key_is_in(key, event->after, event->until)) {
            host_drop(host_of(member), key, event->drop_before);
        }
    }
    trace_range(member, event->after, event->until,
                "#%" PRIu64 " FETCH from %u of %s in epoch %" PRIu64 ", missed since %" PRIu64,
                event->id, event->sources_needed, text_of_set(sources).chars, event->epoch,
                event->missed_since);
    tally("events", event->missed_since == 0 ? "full fetches" : "fetches of missed writes");
    host_of(member)->full_fetches += event->missed_since == 0;
    world.fetches++;
}

void fetches_cancel(const struct member *member, uint64_t id) {
    for (uint32_t i = 0; i < FETCHES_MAX; i++) {
        struct transfer *transfer = &transfers[member->index][i];
        if (transfer->id != 0 && transfer->event.id == id) {
            trace_range(member, transfer->event.after, transfer->event.until,
                        "#%" PRIu64 " CANCELLED", id);
            tally("events", "fetches cancelled");
            transfer->id = 0;
        }
    }
}

static void request_part(struct member *member, const struct transfer *transfer, uint32_t source) {
    messages_send(&(struct message){.type = MESSAGE_FETCH,
                                    .from = member,
                                    .to = &world.members[source],
                                    .id = transfer->id,
                                    .epoch = transfer->event.epoch,
                                    .key = transfer->parts[source] * PART_KEYS,
                                    .after = transfer->event.after,
                                    .until = transfer->event.until,
                                    .missed_since = transfer->event.missed_since});
}

void fetches_on_part(const struct message *part) {
    struct member *member = part->to;
    struct transfer *transfer = find(member, part->id);
    const uint32_t source = part->from->index;
    if (transfer == NULL || !part->is_admitted ||
        part->key != transfer->parts[source] * PART_KEYS) {
        return;
    }
    for (uint32_t i = 0; i < PART_KEYS; i++) {
        copy_merge(&host_of(member)->disk[part->key + i], part->copies[i]);
    }
    if (++transfer->parts[source] < PARTS) {
        request_part(member, transfer, source);
    } else if (++transfer->sources_read >= transfer->event.sources_needed) {
        transfer->due_ms = member->copy_due_ms = 0;
    }
}

static void report_arrival(struct member *member, const struct henge_topology_event *event) {
    struct host *host = host_of(member);
    const enum henge_status status = henge_topology_arrived(host->topology, event->id);
    require(status == HENGE_NOT_FOUND ? HENGE_OK : status, "henge_topology_arrived");
    trace_range(member, event->after, event->until, "#%" PRIu64 " arrived", event->id);
    for (uint32_t key = 0; key < MANAGED_KEYS && event->missed_since == 0; key++) {
        if (key_is_in(key, event->after, event->until) && event->epoch > host->fetched[key]) {
            host->fetched[key] = event->epoch;
        }
    }
    member->poll_due_ns = 0;
}

static void advance(struct member *member, struct transfer *transfer) {
    const struct henge_topology_event *event = &transfer->event;
    if (transfer->sources_read >= event->sources_needed) {
        report_arrival(member, event);
        transfer->id = 0;
        return;
    }
    uint32_t wanted = event->sources_needed - transfer->sources_read;
    for (uint32_t i = 0; i < event->sources_count && wanted > 0; i++) {
        const uint32_t source = transfer->sources[transfer->cursor++ % event->sources_count];
        if (transfer->parts[source] < PARTS) {
            request_part(member, transfer, source);
            wanted--;
        }
    }
    transfer->due_ms = world.now_ms + RETRY_MS;
}

void fetches_run(struct member *member) {
    member->copy_due_ms = NEVER;
    for (uint32_t i = 0; i < FETCHES_MAX; i++) {
        struct transfer *transfer = &transfers[member->index][i];
        if (transfer->id != 0 && transfer->due_ms <= world.now_ms) {
            advance(member, transfer);
        }
        if (transfer->id != 0 && transfer->due_ms < member->copy_due_ms) {
            member->copy_due_ms = transfer->due_ms;
        }
    }
}
