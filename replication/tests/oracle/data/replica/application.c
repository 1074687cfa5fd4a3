/* replication/tests/oracle/data/replica/application.c - see application.h. */
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/lib/replica/verify.h"
#include "replication/tests/oracle/data/managed/application.h"
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/damage.h"
#include "replication/tests/oracle/data/replica/expiry.h"
#include "replication/tests/oracle/data/replica/faults.h"
#include "replication/tests/oracle/data/replica/inspect.h"
#include "replication/tests/oracle/data/replica/leases.h"
#include "replication/tests/oracle/data/replica/load.h"
#include "replication/tests/oracle/data/replica/recovery.h"
#include "replication/tests/oracle/data/replica/restores.h"
#include "replication/tests/oracle/data/replica/rollbacks.h"
#include "replication/tests/oracle/data/replica/scans.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <string.h>

enum { ITERATIONS_MAX = 2000, STOP_TIMEOUT_MS = 15000, ALL_SHARDS = (1 << SHARDS_MAX) - 1 };

struct replica_settings replica_settings;
static struct process processes[STORES_MAX];

struct process *process_of(const struct member *member) {
    return &processes[member->index];
}

uint32_t process_shards(const struct member *member) {
    return shape.shards[member->index];
}

bool process_is_polling(const struct member *member, uint32_t shard) {
    return member_is_responsive(member) && member->stalled_until_ms <= world.now_ms &&
           process_of(member)->stalled_until_ms[shard] <= world.now_ms;
}

struct henge_shard *process_enter(struct member *member, uint32_t shard) {
    struct process *process = process_of(member);
    if (process->entered_ms != world.now_ms) { /* sets the runtime's clock */
        process->entered_ms = world.now_ms;
        member_enter(member);
    }
    member->poll_due_ns = process->due_ns[shard] = 0;
    return henge_replica_shard(process->replica, shard);
}

struct henge_replica_stats process_stats(const struct member *member) {
    struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
    henge_replica_stats(process_of(member)->replica, &stats);
    return stats;
}

void process_stop(struct member *member, uint64_t restart_delay_ms) {
    tally("faults", "graceful stop");
    trace(member, "FAULT graceful stop");
    (void)process_enter(member, 0);
    process_of(member)->restart_delay_ms = restart_delay_ms;
    henge_replica_stop(process_of(member)->replica, STOP_TIMEOUT_MS);
}

/* --- Starting and exiting --- */

static void on_event(void *member, const struct henge_topology_event *event) {
    if (event->type == HENGE_TOPOLOGY_CHANGE_ENDED) {
        operator_on_ended(member, event);
    } else {
        managed_on_primary(member, event);
    }
}

static uint32_t update_or_postpone(void *member, struct henge_update *update) {
    if (draw_chance(DICE_APPLICATION, 40)) {
        tally("postponed", "updates");
        henge_update_postpone(update);
    }
    return clients_update(member, update);
}

static bool may_stop(void *member) {
    (void)member;
    const bool agrees = draw_chance(DICE_APPLICATION, 3);
    if (agrees) {
        tally("postponed", "stops");
    }
    return agrees;
}

static bool open_replica(struct member *member) {
    struct process *process = process_of(member);
    struct henge_storage storages[SHARDS_MAX];
    const struct henge_topology_store store = store_open(member);
    const struct henge_topology_options topology = {.size_bytes = sizeof(topology),
                                                    .store =
                                                        model_has_store(member) ? &store : NULL,
                                                    .init_members = model.init_members,
                                                    .placement = model.placement,
                                                    .partitions_max = model.partitions_max,
                                                    .replicas = managed_replicas_of(member),
                                                    .out_after_ms = model.out_after_ms,
                                                    .fetches_max = world.parameters.fetches_max,
                                                    .keep_ms = world.parameters.keep_ms,
                                                    .wants_primaries = true};
    const struct henge_replica_options options = {
        .size_bytes = sizeof(options),
        .storages = storages,
        .shards = process_shards(member),
        .topology = &topology,
        .context = member,
        .update = replica_settings.postpones ? update_or_postpone : clients_update,
        .may_stop = replica_settings.postpones ? may_stop : NULL,
        .value_bytes_max = VALUE_BYTES_MAX,
        .memory_bytes_max = shape.memory_bytes_max,
        .stream_bytes_per_s = replica_settings.stream_bytes_per_s,
        .repair_interval_s = replica_settings.repair_interval_s,
        .tombstone_age_s = replica_settings.tombstone_age_s,
        .topology_event = on_event,
        .lease_clock_ns = leases_clock_ns,
        .measure_space = storage_measure};
    char reason[HENGE_REASON_BYTES] = "";
    *process = (struct process){.restart_delay_ms = NEVER};
    storage_open(member, options.shards, storages);
    const enum henge_status status = henge_replica_create(
        member->machine.node, &options, &process->replica, reason, sizeof(reason));
    trace(member, "creates its %sreplica with %u shards %s", member->is_older ? "older " : "",
          options.shards, reason);
    if (status == HENGE_CONFLICT &&
        (member->has_other_salt || host_of(member)->has_other_storage)) {
        return false;
    }
    require(status, "henge_replica_create");
    if (!member->is_older) {
        inspect_limit_tombstones(process->replica, replica_settings.tombstones_max);
    }
    if (shape.shares_connections && !member->is_older) {
        inspect_share_connections(process->replica);
    }
    host_of(member)->topology = henge_replica_topology(process->replica);
    host_of(member)->has_lost_data = false;
    epochs_started(member);
    recovery_open(member);
    return true;
}

static void close_replica(struct member *member) {
    struct process *process = process_of(member);
    struct host *host = host_of(member);
    const struct henge_replica_stats stats = process_stats(member);
    world.fetches += stats.fetches_full + stats.fetches_catching_up;
    if (stats.leased_reads > 0) {
        tally("leases", "processes that read under one");
    }
    gray_close(member);
    clients_abandon(member);
    scans_abandon(member);
    storage_close(member, process->cache_fate == CACHE_RANDOM ? draw_chance(DICE_APPLICATION, 30)
                                                              : process->cache_fate == CACHE_KEPT);
    henge_replica_destroy(process->replica);
    process->replica = NULL;
    host->topology = NULL;
    memset(host->gained, 0, sizeof(host->gained));
}

/* Does what the status tells an operator to do. */
static void exit_with(struct member *member, enum henge_status status) {
    struct process *process = process_of(member);
    trace(member, "exits: %s %s", henge_status_text(status),
          henge_replica_reason(process->replica));
    tally("exits", henge_status_text(status));
    for (uint32_t i = 0; i < process_shards(member); i++) {
        uint64_t next_ns;
        if (henge_shard_poll(henge_replica_shard(process->replica, i), world_now_ns(), &next_ns) !=
            status) {
            fail(FAILURE_API, "the shards of %s return different statuses", member->name);
        }
    }
    process->has_stopped = true;
    if (status == HENGE_STOPPED && process->restart_delay_ms == NEVER) {
        managed_on_drained(member, true);
    } else if (status == HENGE_STOPPED) {
        member_stop(member, draw_chance(DICE_APPLICATION, 50) ? STOP_CLOSE : STOP_LEAVE,
                    world.now_ms + process->restart_delay_ms);
    } else {
        member_stop(member, STOP_CLOSE, world.now_ms + draw(DICE_APPLICATION, 2000));
    }
    if (status == HENGE_CONFLICT && restores_are_selected()) {
        restores_note_refusal(member);
    } else if (status == HENGE_CONFLICT) {
        if (host_of(member)->disk_changes < 2) {
            fail(FAILURE_API, "%s refuses the only disk that it has ever had", member->name);
        }
        disks_wipe(member, draw_chance(DICE_APPLICATION, 50));
    }
}

/* --- The event loop --- */

static int shard_fd(const struct member *member) {
    return henge_shard_fd(henge_replica_shard(process_of(member)->replica, 0));
}

/* Polls the shards that are due or woken. Returns the first status other than HENGE_OK. */
static enum henge_status poll_shards(struct member *member, uint32_t woken) {
    struct process *process = process_of(member);
    const uint64_t now_ns = world_now_ns();
    enum henge_status status = HENGE_OK;
    member->poll_due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < process_shards(member) && status == HENGE_OK; i++) {
        uint64_t *due_ns = &process->due_ns[i];
        if (process->stalled_until_ms[i] > world.now_ms) {
            *due_ns = now_ns + 1;
        } else if (set_has(woken, i) || *due_ns <= now_ns) {
            struct henge_shard *shard = henge_replica_shard(process->replica, i);
            status = henge_shard_poll(shard, now_ns, due_ns);
            if (!older_owns(shard)) {
                replica_verify(shard);
            }
        }
        member->poll_due_ns = *due_ns < member->poll_due_ns ? *due_ns : member->poll_due_ns;
    }
    return status;
}

static void run(struct member *member) {
    const uint64_t now_ns = world_now_ns();
    uint32_t woken = ALL_SHARDS;
    process_of(member)->entered_ms = world.now_ms;
    if (member->should_drain && view_statuses(member).own_state != HENGE_RING_DRAINING) {
        require(henge_node_set_ring_state(member->machine.node, HENGE_RING_DRAINING),
                "henge_node_set_ring_state");
    }
    (void)storage_run(member);
    for (uint32_t i = 0; woken != 0 || member->poll_due_ns <= now_ns; i++) {
        const enum henge_status status = poll_shards(member, woken);
        if (status != HENGE_OK) {
            exit_with(member, status);
            return;
        }
        if (i == ITERATIONS_MAX) {
            fail(FAILURE_STUCK, "%s is busy without end", member->name);
            break;
        }
        woken = storage_run(member);
        if (woken == 0 && (member->poll_due_ns > now_ns || i % 4 == 3)) {
            require(henge_runtime_poll(member->machine.runtime, now_ns, &member->runtime_due_ns),
                    "henge_runtime_poll");
            woken = member->runtime_due_ns <= now_ns ? ALL_SHARDS : 0;
        }
    }
    if (process_stats(member).memory_bytes > process_shards(member) * shape.memory_bytes_max) {
        fail(FAILURE_MEMORY, "%s exceeds memory_bytes_max", member->name);
    }
    member->copy_due_ms = storage_due_ms(member);
    (void)managed_observe(member);
}

static void tick(void) {
    store_tick();
    clients_check_deadlines();
    scans_tick();
    load_tick();
    leases_tick();
    expiry_tick();
    damage_tick();
    gray_tick(); /* a thread that it releases runs before the deadlines are checked again */
    epochs_audit((uint32_t)(world.now_ms / TICK_MS % MANAGED_KEYS));
    epochs_audit(stage.first != NULL ? STAGE_KEY : (uint32_t)(world.now_ms / TICK_MS % HOT_KEYS));
    if (model.keys > MANAGED_KEYS) {
        epochs_audit((uint32_t)(world.now_ms / TICK_MS % model.keys));
    }
}

static uint32_t fetches_running(const struct member *member) {
    return (uint32_t)process_stats(member).fetches_running;
}

static uint64_t ranges_damaged(void) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        count += member->is_open ? process_stats(member).ranges_damaged : 0;
    }
    return count;
}

static void audit(uint32_t key, member_set owners, member_set voters) {
    voters &= restores_are_selected() ? 0 : ~rollbacks_victims();
    storage_audit(key, owners, voters);
    recovery_audit(key, owners & voters);
}

const struct mode replica_mode = {.prepare = disks_prepare,
                                  .open = open_replica,
                                  .close = close_replica,
                                  .fd = shard_fd,
                                  .run = run,
                                  .tick = tick,
                                  .has_messengers = true};

const struct workload replica_workload = {.preload = clients_preload,
                                          .fetches_count = fetches_running,
                                          .damaged_count = ranges_damaged,
                                          .submit = clients_submit_anywhere,
                                          .succeeded_ms = clients_succeeded_ms,
                                          .audit = audit,
                                          .hang = replica_faults_hang,
                                          .check_throughput = load_check_throughput};
