/* tests/oracle/data/application.c - see application.h. */
#include "tests/oracle/data/application.h"
#include "base/clock.h"
#include "tools/sim/fleet/directories.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/quorum/requests.h"
#include "tests/oracle/data/quorum/copies.h"
#include "tests/oracle/data/quorum/losses.h"
#include "tests/oracle/data/safety.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"
#include <inttypes.h>

enum { RESTART_MS = 500 };

enum stop application_drained_stop = STOP_LEAVE;

static uint64_t polled_view; /* the number of the view with which the current poll began */

/* --- What the judges see of an engine --- */

static member_set sources_of(const struct member *member,
                             const struct henge_transfer_event *event) {
    member_set sources = 0;
    for (uint32_t i = 0; i < event->sources_count; i++) {
        const struct member *source = view_member(member, event->sources[i]);
        sources |= source != NULL ? set_of(source->index) : 0;
    }
    return sources;
}

static bool may_read(const struct engine *engine, const struct engine *source) {
    return writes_can_ask(member_on(engine->machine), member_on(source->machine));
}

static void on_read(struct engine *engine, const struct engine *source,
                    const struct henge_transfer_event *event) {
    struct member *member = member_on(engine->machine);
    const struct member *other = member_on(source->machine);
    for (uint32_t key = 0; key < KEYS; key++) {
        member->is_excused[key] |=
            other->is_excused[key] && key_is_in(key, event->after, event->until);
    }
    trace_range(member, event->after, event->until, "#%" PRIu64 " reads %s, which %s the range",
                event->id, other->name,
                henge_transfers_has(source->transfers, event->after, event->until)
                    ? "has"
                    : "does not have");
}

static bool is_in_flight(const struct engine *engine, uint64_t id) {
    for (uint32_t i = 0; i < engine->fetches_count; i++) {
        if (engine->fetches[i].sources.event.id == id) {
            return true;
        }
    }
    return false;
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
    if (is_in_flight(&member->engine, event->id)) {
        fail(FAILURE_API, "%s got FETCH #%" PRIu64 " twice", member->name, event->id);
    } else if (member->engine.fetches_count >= world.parameters.fetches_max) {
        fail(FAILURE_API, "%s has more than fetches_max fetches in flight", member->name);
    }
}

static void on_cancelled(struct member *member, const struct henge_transfer_event *event) {
    trace_range(member, event->after, event->until, "#%" PRIu64 " CANCELLED", event->id);
    if (!is_in_flight(&member->engine, event->id) && event->id != member->engine.not_found_id) {
        fail(FAILURE_API, "%s got CANCELLED for #%" PRIu64 ", which is not in flight", member->name,
             event->id);
    }
}

static void on_delete(struct member *member, const struct henge_transfer_event *event) {
    /* A view that was published during the poll may not have been taken into account yet. */
    const bool is_same_view = view_statuses(member).view_number == polled_view;
    /* A disk that has stopped being a holder is emptied, even if it owns keys again. */
    const bool is_reset =
        henge_transfers_get_state(member->engine.transfers) == HENGE_TRANSFERS_CHECKING;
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

static void on_event(struct engine *engine, const struct henge_transfer_event *event) {
    struct member *member = member_on(engine->machine);
    if (event->type == HENGE_TRANSFER_FETCH) {
        on_fetch(member, event);
    } else if (event->type == HENGE_TRANSFER_CANCELLED) {
        on_cancelled(member, event);
    } else if (event->type == HENGE_TRANSFER_DELETE) {
        on_delete(member, event);
    }
}

/* --- The process --- */

static void prepare_data_dir(struct member *member) {
    const struct text path = member_data_dir(world.directory, member->index);
    const bool is_wiped = draw(DICE_APPLICATION, 100) < world.parameters.wipe_percent;
    const bool is_kept = member->keeps_data_dir && member->starts > 0 && !is_wiped;
    if (member->index < STORES_MAX && !is_kept) {
        directory_clear(path.chars);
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
    const struct engine_options engine = {.keys = &world.keyspace,
                                          .rows = member->rows,
                                          .seed = draw_u64(DICE_APPLICATION),
                                          .fetch_ms = world.parameters.copy_ms,
                                          .is_naive = world.parameters.is_naive,
                                          .may_read = may_read,
                                          .on_event = on_event,
                                          .on_read = on_read};
    const struct henge_transfers_options options = {.fetches_max = world.parameters.fetches_max,
                                                    .settle_ms = world.parameters.settle_ms,
                                                    .keep_ms = world.parameters.keep_ms,
                                                    .is_empty = member->is_empty,
                                                    .has_quorum_writes = member->declares_quorum,
                                                    .is_restored = member->is_restored};
    trace(member, "creates its transfers");
    engine_init(&member->engine, &member->machine, &engine);
    const enum henge_status status = engine_open(&member->engine, options);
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
    engine_close(&member->engine);
}

static int transfers_fd(const struct member *member) {
    return henge_transfers_fd(member->engine.transfers);
}

static void on_drained(struct member *member) {
    trace(member, "DRAINED");
    member->engine.is_drained = false;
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

/* Careless drains may have taken the last spare member. An operator who then repeated a withdrawn
 * drain would keep the next ring short of owners, so that neither could ever finish. */
static bool competes_with_careless_drain(const struct member *member, member_set active) {
    member_set careless = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        careless |= world.members[i].may_drain && i != member->index ? set_of(i) : 0;
    }
    careless &= faults_staying() & ~active;
    return careless != 0 && set_count(faults_staying() & ~careless) < world.parameters.replicas;
}

static void poll_transfers(struct member *member) {
    struct statuses statuses = view_statuses(member);
    /* The operator repeats the drain after a restart or a withdrawal, once the member is ACTIVE,
     * unless careless drains have left too few others. */
    if (member->should_drain && set_count(faults_staying()) < world.parameters.replicas) {
        member->should_drain = false;
        member->may_drain = true;
    }
    if (member->should_drain && statuses.own_state == HENGE_RING_ACTIVE &&
        !competes_with_careless_drain(member, statuses.active)) {
        trace(member, "starts to drain");
        require(henge_node_set_ring_state(member->machine.node, HENGE_RING_DRAINING),
                "henge_node_set_ring_state");
        require(henge_node_keep_ring_settings(member->machine.node),
                "henge_node_keep_ring_settings");
        statuses = view_statuses(member);
    }
    polled_view = statuses.view_number;
    engine_poll(&member->engine);
    if (member->engine.is_refused) {
        trace(member, "its disk is refused");
        member_stop(member, STOP_CLOSE, world.now_ms + RESTART_MS);
        return; /* its next start fails too, and calls the operator */
    }
    if (member->engine.is_drained) {
        on_drained(member);
    }
    if (member->engine.transfers != NULL) {
        safety_check_has(member);
        safety_polled(member, statuses.alive);
    }
}

/* Advances the fetches, and polls the transfers if they are due. */
static void run(struct member *member) {
    struct engine *engine = &member->engine;
    const uint64_t now_ns = world_now_ns();
    const uint64_t due_ns = engine_advance(engine);
    member->copy_due_ms =
        due_ns == TIME_NEVER ? NEVER : world.now_ms + (due_ns - now_ns) / NS_PER_MS;
    if (member->poll_due_ns <= now_ns || engine->due_ns <= now_ns) {
        poll_transfers(member);
        member->poll_due_ns = engine->due_ns;
        member->copy_due_ms = engine->fetches_count > 0 ? world.now_ms : NEVER;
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
