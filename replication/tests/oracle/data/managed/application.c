/* replication/tests/oracle/data/managed/application.c - see application.h. */
#include "replication/tests/oracle/data/managed/application.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/fetches.h"
#include "replication/tests/oracle/data/managed/history.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/primary.h"
#include "replication/tests/oracle/data/managed/replica.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>
#include <string.h>

enum { EVENTS_MAX = 10000, HOT_KEYS = 4 };

uint32_t managed_replicas_of(const struct member *member) {
    const uint32_t replicas = world.parameters.replicas;
    return member->misconfigured_until_ms <= world.now_ms ? replicas
           : replicas > 1                                 ? replicas - 1
                                                          : 2;
}

static bool confirms_refill(const struct member *member) {
    return (member->index + world.seed) % 4 != 0;
}

static bool open_topology(struct member *member) {
    struct host *host = host_of(member);
    const struct henge_topology_store store = store_open(member);
    const struct henge_topology_options options = {.size_bytes = sizeof(options),
                                                   .store = model_has_store(member) ? &store : NULL,
                                                   .init_members = model.init_members,
                                                   .placement = model.placement,
                                                   .partitions_max = model.partitions_max,
                                                   .replicas = managed_replicas_of(member),
                                                   .out_after_ms = model.out_after_ms,
                                                   .fetches_max = world.parameters.fetches_max,
                                                   .keep_ms = world.parameters.keep_ms,
                                                   .is_empty =
                                                       host->has_lost_data && !host->is_foreign,
                                                   .wants_primaries = true,
                                                   .confirms_refill = confirms_refill(member)};
    char reason[HENGE_REASON_BYTES] = "";
    const enum henge_status status = henge_topology_create(member->machine.node, &options,
                                                           &host->topology, reason, sizeof(reason));
    trace(member, "creates its topology %s", reason);
    if (status == HENGE_CONFLICT && (host->is_foreign || member->has_other_salt)) {
        return false;
    }
    require(status, "henge_topology_create");
    host->has_lost_data &= host->is_foreign;
    epochs_started(member);
    gray_open(member);
    return true;
}

static void close_topology(struct member *member) {
    struct host *host = host_of(member);
    gray_close(member);
    replica_close(member);
    primary_close(member);
    fetches_close(member);
    henge_topology_destroy(host->topology);
    host->topology = NULL;
    host->confirmed_epoch = 0;
    memset(host->gained, 0, sizeof(host->gained));
    memset(host->dropped, 0, sizeof(host->dropped));
}

static int topology_fd(const struct member *member) {
    return henge_topology_fd(host_of(member)->topology);
}

/* --- Events --- */

static void on_delete(const struct member *member, const struct henge_topology_event *event) {
    struct host *host = host_of(member);
    trace_range(member, event->after, event->until, "DELETE");
    tally("events", "deletes");
    host->deletes++;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        if (key_is_in(key, event->after, event->until)) {
            if (view_is_replica(member, key)) {
                fail(FAILURE_API, "%s got DELETE for key %u, which it owns", member->name, key);
            }
            world.deleted += host->disk[key].counter != 0;
            host_drop(host, key, event->drop_before);
        }
    }
}

void managed_on_drained(struct member *member, bool is_late) {
    trace(member, "DRAINED");
    tally("events", "drained");
    if (!host_of(member)->is_leaving) {
        fail(FAILURE_API, "%s got DRAINED, but is not draining", member->name);
    }
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        if (is_late ? set_has(view_owners(member, key).current, member->index)
                    : view_is_replica(member, key)) {
            fail(FAILURE_API, "%s got DRAINED, but owns key %u", member->name, key);
        }
    }
    member->is_retired = true;
    member_stop(member, STOP_LEAVE, NEVER);
}

void managed_on_primary(const struct member *member, const struct henge_topology_event *event) {
    const bool is_gained = event->type == HENGE_TOPOLOGY_PRIMARY_GAINED;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        uint64_t *gained = &host_of(member)->gained[key];
        if (key_is_in(key, event->after, event->until)) {
            if ((*gained != 0) == is_gained) {
                fail(FAILURE_API, "GAINED and LOST do not alternate for key %u on %s", key,
                     member->name);
            }
            *gained = is_gained ? event->epoch : 0;
        }
    }
}

static void handle_events(struct member *member) {
    struct henge_topology_event event;
    for (int count = 0; count < EVENTS_MAX; count++) {
        if (!member->is_open ||
            henge_topology_next(host_of(member)->topology, &event) != HENGE_OK) {
            return;
        }
        if (host_of(member)->is_foreign) {
            continue;
        }
        if (event.type == HENGE_TOPOLOGY_FETCH) {
            fetches_begin(member, &event);
        } else if (event.type == HENGE_TOPOLOGY_CANCELLED) {
            fetches_cancel(member, event.id);
        } else if (event.type == HENGE_TOPOLOGY_DELETE) {
            on_delete(member, &event);
        } else if (event.type == HENGE_TOPOLOGY_DRAINED) {
            managed_on_drained(member, false);
        } else if (event.type == HENGE_TOPOLOGY_CHANGE_ENDED) {
            operator_on_ended(member, &event);
        } else {
            managed_on_primary(member, &event);
        }
    }
    fail(FAILURE_API, "%s gets events without end", member->name);
}

/* A refill that waits for its confirmation admits nothing, so the old records stay invisible. */
static void follow_refill(struct member *member, uint64_t epoch) {
    struct host *host = host_of(member);
    if (epoch == 0 || (confirms_refill(member) && world.now_ms < host->delays_refill_ms)) {
        return;
    }
    if (epoch != host->refill_epoch) {
        memset(host->disk, 0, sizeof(host->disk));
        host->refill_epoch = epoch;
    }
    if (confirms_refill(member) && host->confirmed_epoch != epoch) {
        require(henge_topology_confirm_refill(host->topology, epoch), "confirm_refill");
        host->confirmed_epoch = epoch;
    }
}

uint64_t managed_observe(const struct member *member) {
    struct host *host = host_of(member);
    const struct henge_topology_status status = model_status(member);
    epochs_observe_view(member);
    epochs_observe_status(member);
    if (host->stale_epoch != NEVER) {
        const struct henge_roster_member own = model_roster_entry(member, member);
        host->stale_epoch =
            own.name != NULL && own.presence == HENGE_PRESENCE_RECORDED ? NEVER : host->stale_epoch;
    }
    if (status.is_ready && host->disk_epoch == NEVER) {
        host->disk_epoch = status.epoch;
    }
    return status.refill_epoch;
}

static void run(struct member *member) {
    fetches_run(member);
    if (member->poll_due_ns > world_now_ns()) {
        return;
    }
    if (member->should_drain && view_statuses(member).own_state != HENGE_RING_DRAINING) {
        require(henge_node_set_ring_state(member->machine.node, HENGE_RING_DRAINING),
                "henge_node_set_ring_state");
    }
    require(henge_topology_poll(host_of(member)->topology, world_now_ns(), &member->poll_due_ns),
            "henge_topology_poll");
    if (!host_of(member)->is_foreign) {
        follow_refill(member, managed_observe(member));
    }
    handle_events(member);
    fetches_run(member);
}

/* --- Clients and worker threads, which keep running while the event loop is stalled --- */

static void deliver(struct message *message) {
    if (message->type == MESSAGE_REPLY) {
        primary_on_reply(message);
    } else if (message->type == MESSAGE_FETCH) {
        replica_serve_fetch(message);
    } else if (message->type == MESSAGE_PART) {
        fetches_on_part(message);
    } else {
        replica_serve(message);
    }
}

static void tick(void) {
    struct message message;
    store_tick();
    gray_tick();
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (model_is_serving(&world.members[i])) {
            epochs_observe_view(&world.members[i]);
        }
    }
    if (world.takes_writes) {
        primary_submit(draw(DICE_WRITES, HOT_KEYS), draw_chance(DICE_WRITES, 50));
        /* Keys that are mostly read stay in the cache of a deposed primary. */
        const uint32_t key = draw(DICE_WRITES, MANAGED_KEYS);
        primary_submit(key, draw_chance(DICE_WRITES, key % 2 == 0 ? 50 : 15));
    }
    replica_tick();
    while (messages_take(&message)) {
        deliver(&message);
    }
    epochs_audit((uint32_t)(world.now_ms / TICK_MS % MANAGED_KEYS));
}

const struct mode managed_mode = {.prepare = disks_prepare,
                                  .open = open_topology,
                                  .close = close_topology,
                                  .fd = topology_fd,
                                  .run = run,
                                  .tick = tick};

static struct copy preload(uint32_t key) {
    struct client_operation *operation = operations_begin(key, ACTION_APPEND);
    const struct copy copy = {.counter = 1, .value = values_make(operation, 0)};
    history_respond(operation, 0, copy.value);
    return copy;
}

const struct workload managed_workload = {.preload = preload,
                                          .fetches_count = fetches_count,
                                          .submit = primary_submit,
                                          .succeeded_ms = primary_succeeded_ms,
                                          .audit = history_audit,
                                          .reports_fetches = true};
