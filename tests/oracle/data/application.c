/* tests/oracle/data/application.c - see application.h. */
#include "tests/oracle/data/application.h"
#include "services/transfers/verify.h"
#include "tests/oracle/data/data_dir.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/quorum/requests.h"
#include "tests/oracle/data/quorum/copies.h"
#include "tests/oracle/data/quorum/losses.h"
#include "tests/oracle/data/safety.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"
#include <inttypes.h>
#include <string.h>

enum { SLOTS = 2 * FETCHES_MAX, RETRY_MS = 500, EVENTS_MAX = 10000 };

enum stop application_drained_stop = STOP_LEAVE;

static void prepare_data_dir(struct member *member) {
    const struct text path = member_data_dir(world.directory, member->index);
    const bool is_wiped = draw(DICE_APPLICATION, 100) < world.parameters.wipe_percent;
    const bool is_kept = member->keeps_data_dir && member->starts > 0 && !is_wiped;
    if (member->index < STORES_MAX && !is_kept) {
        data_dir_reset(path.chars);
    }
    trace(member, "starts with %s data_dir", is_kept ? "its" : "an empty");
    safety_started(member, is_kept && !member->is_empty);
}

static bool open_transfers(struct member *member) {
    const enum declarers declarers = world.parameters.declarers;
    /* A member may gain or lose the option whenever it restarts. */
    member->declares_quorum = declarers == DECLARERS_ALL ||
                              (declarers == DECLARERS_SOME && draw_chance(DICE_APPLICATION, 70));
    member->declares_quorum &= member->keeps_data_dir;
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = world.parameters.replicas,
                                                    .fetches_max = world.parameters.fetches_max,
                                                    .settle_ms = world.parameters.settle_ms,
                                                    .keep_ms = world.parameters.keep_ms,
                                                    .is_empty = member->is_empty,
                                                    .has_quorum_writes = member->declares_quorum,
                                                    .is_restored = member->is_restored};
    trace(member, "creates its transfers");
    const enum henge_status status =
        henge_transfers_create(member->node, &options, &member->transfers);
    if (status == HENGE_CONFLICT || (status == HENGE_INVALID && member->omits_data_dir)) {
        losses_refused(member);
        return false;
    }
    require(status, "henge_transfers_create");
    losses_opened(member);
    member->is_empty = member->is_restored = false;
    return true;
}

static void close_transfers(struct member *member) {
    henge_transfers_destroy(member->transfers);
    member->transfers = NULL;
    memset(member->fetches, 0, sizeof(member->fetches));
}

static int transfers_fd(const struct member *member) {
    return henge_transfers_fd(member->transfers);
}

uint32_t application_fetches(const struct member *member) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < SLOTS; i++) {
        count += member->fetches[i].is_live;
    }
    return count;
}

/* --- Copying --- */

static uint64_t copy_done_ms(void) {
    return world.now_ms + 1 + draw(DICE_APPLICATION, world.parameters.copy_ms);
}

static member_set sources_of(const struct member *member,
                             const struct henge_transfer_event *event) {
    member_set sources = 0;
    for (uint32_t i = 0; i < event->sources_count; i++) {
        const struct member *source = view_member(member, event->sources[i]);
        sources |= source != NULL ? set_of(source->index) : 0;
    }
    return sources;
}

static void read_source(struct member *member, struct fetch *fetch, const struct member *source) {
    const bool is_complete = source->transfers != NULL &&
                             henge_transfers_has(source->transfers, fetch->after, fetch->until);
    for (uint32_t key = 0; key < KEYS; key++) {
        if (key_is_in(key, fetch->after, fetch->until)) {
            member_merge(member, key, source->disk[key], source->tombstones[key]);
            member->is_excused[key] |= source->is_excused[key];
        }
    }
    fetch->read |= set_of(source->index);
    fetch->complete |= is_complete ? set_of(source->index) : 0;
    trace_range(member, fetch->after, fetch->until, "#%" PRIu64 " reads %s, which %s the range",
                fetch->id, source->name, is_complete ? "has" : "does not have");
}

/* Returns false at the end of a pass. The next pass asks the incomplete sources again. */
static bool read_next_source(struct member *member, struct fetch *fetch,
                             const struct henge_transfer_event *event) {
    for (uint32_t i = 0; i < event->sources_count; i++) {
        const struct member *source = view_member(member, event->sources[i]);
        if (source != NULL && !set_has(fetch->tried, source->index)) {
            fetch->tried |= set_of(source->index);
            if (writes_can_ask(member, source)) {
                read_source(member, fetch, source);
                return true;
            }
        }
    }
    fetch->tried = fetch->complete;
    return false;
}

static bool has_arrived(const struct member *member, const struct fetch *fetch,
                        const struct henge_transfer_event *event) {
    const bool has_read_all =
        set_count(sources_of(member, event) & fetch->read) == event->sources_count;
    if (world.parameters.is_naive) {
        return has_read_all;
    }
    return set_count(fetch->complete) >= event->sources_needed ||
           (has_read_all && event->sources_down == 0);
}

static void advance(struct member *member, struct fetch *fetch) {
    struct henge_transfer_event event;
    enum henge_status status = henge_transfers_find(member->transfers, fetch->id, &event);
    if (status == HENGE_OK) {
        const bool has_read = read_next_source(member, fetch, &event);
        if (!has_arrived(member, fetch, &event)) {
            fetch->due_ms = has_read ? copy_done_ms() : world.now_ms + RETRY_MS;
            return;
        }
        if (tracing.is_verbose) {
            trace_range(member, fetch->after, fetch->until,
                        "#%" PRIu64 " arrived; sources %s, %u down", fetch->id,
                        text_of_set(sources_of(member, &event)).chars, event.sources_down);
        }
        status = henge_transfers_arrived(member->transfers, fetch->id);
    }
    require(status == HENGE_NOT_FOUND ? HENGE_OK : status, "henge_transfers_find or _arrived");
    fetch->is_live = false;
    fetch->is_not_found = status == HENGE_NOT_FOUND;
    member->poll_due_ns = 0;
}

/* --- Events --- */

static struct fetch *find_fetch(struct member *member, uint64_t id) {
    for (uint32_t i = 0; i < SLOTS; i++) {
        struct fetch *fetch = &member->fetches[i];
        if (fetch->id == id && (fetch->is_live || fetch->is_not_found)) {
            return fetch;
        }
    }
    return NULL;
}

/* Prefers a slot that does not await CANCELLED. Fewer than FETCHES_MAX are live. */
static struct fetch *free_slot(struct member *member) {
    struct fetch *slot = &member->fetches[0];
    for (uint32_t i = 1; i < SLOTS && (slot->is_live || slot->is_not_found); i++) {
        slot = member->fetches[i].is_live ? slot : &member->fetches[i];
    }
    return slot;
}

static void on_fetch(struct member *member, const struct henge_transfer_event *event) {
    if (tracing.is_verbose) {
        trace_range(member, event->after, event->until, "#%" PRIu64 " FETCH from %s, %u down%s",
                    event->id, text_of_set(sources_of(member, event)).chars, event->sources_down,
                    event->is_owned ? ", owned" : "");
    }
    world.fetches++;
    world.last_fetch_ms = world.now_ms;
    safety_check_sources(member, event);
    if (find_fetch(member, event->id) != NULL) {
        fail(FAILURE_API, "%s got FETCH #%" PRIu64 " twice", member->name, event->id);
    } else if (application_fetches(member) >= world.parameters.fetches_max) {
        fail(FAILURE_API, "%s has more than fetches_max fetches in flight", member->name);
    } else {
        *free_slot(member) = (struct fetch){.id = event->id,
                                            .is_live = true,
                                            .after = event->after,
                                            .until = event->until,
                                            .due_ms = copy_done_ms()};
    }
}

static void on_cancelled(struct member *member, const struct henge_transfer_event *event) {
    struct fetch *fetch = find_fetch(member, event->id);
    trace_range(member, event->after, event->until, "#%" PRIu64 " CANCELLED", event->id);
    if (fetch == NULL) {
        fail(FAILURE_API, "%s got CANCELLED for #%" PRIu64 ", which is not in flight", member->name,
             event->id);
    } else {
        *fetch = (struct fetch){.is_live = false};
    }
}

static void on_delete(struct member *member, const struct henge_transfer_event *event,
                      uint64_t polled_view) {
    /* A view that was published during the poll may not have been taken into account yet. */
    const bool is_same_view = view_statuses(member).view_number == polled_view;
    /* A disk that has stopped being a holder is emptied, even if it owns keys again. */
    const bool is_reset = henge_transfers_get_state(member->transfers) == HENGE_TRANSFERS_CHECKING;
    trace_range(member, event->after, event->until, "DELETE");
    for (uint32_t key = 0; key < KEYS; key++) {
        if (key_is_in(key, event->after, event->until)) {
            if (is_same_view && !is_reset) {
                safety_check_delete(member, key);
            }
            safety_erase(member, key, "DELETE");
        }
    }
}

static void on_drained(struct member *member) {
    trace(member, "DRAINED");
    if (!member->should_drain && !member->may_drain) {
        fail(FAILURE_API, "%s got DRAINED, but is not draining", member->name);
        return;
    }
    for (uint32_t key = 0; key < KEYS; key++) {
        safety_erase(member, key, "DRAINED");
    }
    member->is_retired = member->should_drain = true;
    member->is_witness = false;
    member_stop(member, application_drained_stop, NEVER);
}

static void handle_events(struct member *member, uint64_t polled_view) {
    struct henge_transfer_event event;
    for (int count = 0; count < EVENTS_MAX; count++) {
        if (member->transfers == NULL ||
            henge_transfers_next(member->transfers, &event) != HENGE_OK) {
            return;
        }
        if (event.type == HENGE_TRANSFER_FETCH) {
            on_fetch(member, &event);
        } else if (event.type == HENGE_TRANSFER_CANCELLED) {
            on_cancelled(member, &event);
        } else if (event.type == HENGE_TRANSFER_DELETE) {
            on_delete(member, &event, polled_view);
        } else if (event.type == HENGE_TRANSFER_DRAINED) {
            on_drained(member);
        }
    }
    fail(FAILURE_API, "%s gets events without end", member->name);
}

static void poll_transfers(struct member *member) {
    struct statuses statuses = view_statuses(member);
    /* The operator repeats the drain after a restart or a withdrawal, once the member is ACTIVE,
     * unless careless drains have left too few others. */
    if (member->should_drain && set_count(faults_staying()) < world.parameters.replicas) {
        member->should_drain = false;
        member->may_drain = true;
    }
    if (member->should_drain && statuses.own_state == HENGE_RING_ACTIVE) {
        trace(member, "starts to drain");
        require(henge_node_set_ring_state(member->node, HENGE_RING_DRAINING),
                "henge_node_set_ring_state");
        require(henge_node_keep_ring_settings(member->node), "henge_node_keep_ring_settings");
        statuses = view_statuses(member);
    }
    require(henge_transfers_poll(member->transfers, world_now_ns(), &member->poll_due_ns),
            "henge_transfers_poll");
    transfers_verify(member->transfers);
    if (henge_transfers_get_state(member->transfers) == HENGE_TRANSFERS_REFUSED) {
        trace(member, "its disk is refused");
        member_stop(member, STOP_CLOSE, world.now_ms + RETRY_MS);
        return; /* its next start fails too, and calls the operator */
    }
    handle_events(member, statuses.view_number);
    if (member->transfers != NULL) {
        safety_check_has(member);
        safety_polled(member, statuses.alive);
    }
}

/* Polls the transfers if they are due, handles their events and advances the fetches. */
static void run(struct member *member) {
    for (uint32_t i = 0; i < SLOTS; i++) {
        if (member->fetches[i].is_live && member->fetches[i].due_ms <= world.now_ms) {
            advance(member, &member->fetches[i]);
        }
    }
    if (member->poll_due_ns <= world_now_ns()) {
        poll_transfers(member);
    }
    member->copy_due_ms = NEVER;
    for (uint32_t i = 0; i < SLOTS; i++) {
        if (member->fetches[i].is_live && member->fetches[i].due_ms < member->copy_due_ms) {
            member->copy_due_ms = member->fetches[i].due_ms;
        }
    }
}

static void tick(void) {
    if (world.takes_writes) {
        writes_submit();
    }
    if (world.takes_writes && world_keeps_quorums()) {
        losses_tick();
        copies_track();
        requests_tick();
    }
}

const struct mode gossip_mode = {.prepare = prepare_data_dir,
                                 .open = open_transfers,
                                 .close = close_transfers,
                                 .fd = transfers_fd,
                                 .run = run,
                                 .tick = tick};
