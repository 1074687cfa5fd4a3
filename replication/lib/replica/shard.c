/* replication/lib/replica/shard.c - a shard's creation and its poll. */
#include "replication/lib/replica/network/barriers.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/background/reclaim.h"
#include "replication/lib/replica/dispatch/forward.h"
#include "replication/lib/replica/dispatch/parcel_handler.h"
#include "replication/lib/replica/intake.h"
#include "replication/lib/replica/load/load.h"
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/recovery/list_file.h"
#include "replication/lib/replica/recovery/outage.h"
#include "replication/lib/replica/recovery/missed.h"
#include "replication/lib/replica/recovery/receipts.h"
#include "replication/lib/replica/recovery/watch.h"
#include "replication/lib/replica/requests/absences.h"
#include "replication/lib/replica/scans/gather.h"
#include "replication/lib/replica/scans/read_part.h"
#include "replication/lib/replica/scans/survey.h"

/* Work that keeps generating more work, such as a source's reads, continues in the next poll after
 * this many passes. */
enum { ADVANCE_PASSES = 32, BATCH_PASSES = 3 /* that one batch may take */ };
enum { QUEUE_BYTES_MAX = 16 << 20, EARLY_FLUSH_BYTES = 16 << 10 };
/* No member is marked down for a shorter pause. */
#define PAUSE_NS (250 * NS_PER_MS)
#define WITHHOLD_NS (100 * NS_PER_MS)

thread_local bool is_polling_shard;

/* --- Creation --- */

/* A member that was taken out gets no writes at all. So each failed write or sync is followed by a
 * save and a sync, whose failure renews the fault and schedules the next one. */
static void probe_writes(struct henge_shard *shard, struct task *task) {
    if (!shard->is_stopping && (!shard->is_open || commit_save(shard, true) == NULL)) {
        task_schedule(shard, task, shard->now_ns + BACKGROUND_RETRY_NS);
    }
}

/* From the bottom up. None of these can fail. */
static void modules_init(struct henge_shard *shard, const struct henge_storage *storage) {
    tasks_init(shard);
    links_init(shard);
    parcels_init(shard);
    answers_init(shard);
    relay_init(shard);
    garbage_init(shard);
    storage_init(shard, storage);
    task_init(&shard->storage.write_probe, probe_writes);
    commit_init(shard);

    unsettled_init(&shard->unsettled, &shard->blocks, shard_has_groups(shard));
    watches_init(shard);
    missed_init(shard);
    notices_init(shard);
    issuer_init(shard);
    announcements_init(shard);
    removals_init(shard);
    collect_init(shard);
    catch_up_init(shard);

    serve_init(shard);
    rounds_init(shard);
    handover_init(shard);
    clocks_init(shard);
    queues_init(&shard->queues);
    surveyed_init(shard);
    parts_init(shard);
    gathers_init(shard);
    forward_init(shard);

    source_init(shard);
    copies_init(shard);
    jobs_init(shard);
    settle_init(shard);
    reclaims_init(shard);
    memory_init(&shard->handoff.submissions_memory, &shard->replica->memory.allocator);
}

/* Returns false if out of memory. */
static bool drivers_create(struct henge_shard *shard) {
    return rescan_create(shard) && scrub_create(shard) && sweep_create(shard) &&
           key_count_create(shard);
}

enum henge_status shard_create(struct henge_replica *replica, uint32_t index,
                               const struct henge_storage *storage) {
    struct henge_shard *shard =
        memory_alloc_aligned(&replica->memory, sizeof(*shard), CACHE_LINE_BYTES, HENGE_MEMORY_CORE);
    if (shard == NULL) {
        return HENGE_NO_MEMORY;
    }
    memset(shard, 0, sizeof(*shard));
    replica->shards[index] = shard;
    shard->replica = replica;
    shard->index = index;
    shard->fd = -1;
    shard->messenger = replica->options.messenger;
    shard->leases.duration_ms = replica->env->config->topology_lease_ms;
    blocks_init(&shard->blocks, &replica->memory.allocator, replica->options.memory_bytes_max);
    budgets_init(&shard->budgets, replica->options.memory_bytes_max,
                 (uint64_t)MESSENGER_REQUESTS_MAX * CALL_BYTES);
    flows_init(&shard->flows, shard->budgets.of[BUDGET_SUBMITTED].shared / OPERATIONS_MAX,
               replica->options.shards);
    modules_init(shard, storage);
    if (!drivers_create(shard) || !storage_load_damage(shard)) {
        return HENGE_NO_MEMORY;
    }
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .name = "shard messenger",
                                                    .requests_max = MESSENGER_REQUESTS_MAX,
                                                    .message_bytes_max = WIRE_MESSAGE_BYTES_MAX,
                                                    .queue_bytes_max = QUEUE_BYTES_MAX,
                                                    .service = HENGE_SERVICE_SHARDS + index,
                                                    .early_flush_bytes = EARLY_FLUSH_BYTES};
    enum henge_status status = henge_reader_create(replica->node, "shard", &shard->reader);
    if (status == HENGE_OK && shard->messenger == NULL) {
        status = henge_messenger_create(replica->node, &options, &shard->messenger);
    }
    if (status == HENGE_OK) {
        status = henge_watchdog_create(replica->node, &shard->watchdog);
    }
    return status == HENGE_OK ? henge_watchdog_create(replica->node, &shard->storage.watchdog)
                              : status;
}

void shard_close(struct henge_shard *shard, enum henge_status status) {
    if (shard->is_closed) {
        return;
    }
    shard->is_stopping = shard->is_closed = true;
    dispatch_end_all(shard, status);
    gathers_end_all(shard, status);
    intake_close(shard, status);
    fence_close(shard);
    henge_watchdog_destroy(shard->watchdog);
    henge_watchdog_destroy(shard->storage.watchdog);
}

void shard_destroy(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    shard_close(shard, HENGE_OK);
    jobs_free(shard);
    restore_free(shard);
    rescan_free(shard);
    scrub_free(shard);
    sweep_free(shard);
    reclaims_free(shard);
    garbage_index_free(&shard->garbage.index);
    key_count_free(shard);
    source_free(shard);
    parts_free(shard);
    surveyed_free(shard);
    forward_free(shard);
    relay_free(shard);
    absences_free(shard);
    handover_free(shard);
    rounds_free(shard);
    serve_free(shard);
    settle_free(shard);
    removals_free(shard);
    issuer_free(shard);
    receipt_file_free(shard);
    notices_free(shard);
    unsettled_free(&shard->unsettled);
    commit_free(shard);
    storage_free(shard);
    answers_expire(shard, TIME_NEVER);
    parcels_free(shard);
    peers_free(shard);
    blocks_deinit(&shard->blocks);
    ASSERT(blocks_held(&shard->blocks) == 0);
    if (shard->messenger != NULL && shard->messenger != replica->options.messenger) {
        henge_messenger_destroy(shard->messenger);
    }
    if (shard->reader != NULL) {
        henge_reader_destroy(shard->reader);
    }
    memory_release(&replica->memory, shard, sizeof(*shard), HENGE_MEMORY_CORE);
}

int henge_shard_fd(const struct henge_shard *shard) {
    return shard->fd >= 0 ? shard->fd : henge_messenger_fd(shard->messenger);
}

uint32_t henge_shard_of(uint64_t hash, uint32_t shards) {
    return lane_index(hash, shards);
}

/* --- Messages --- */

static void serve(struct henge_shard *shard, const struct henge_message_event *event,
                  struct request request) {
    const struct respondent respondent = {.id = event->id};
    const uint32_t sender =
        request.kind == REQUEST_RELAYED ? relay_unwrap(shard, &request) : event->slot;
    switch (request.kind) {
    case REQUEST_READ:
    case REQUEST_CHECK:
    case REQUEST_WRITE:
    case REQUEST_FORGET:
        serve_received(shard, sender, &request, event->id);
        break;
    case REQUEST_FORWARD:
        forward_receive(
            shard, &request,
            (struct respondent){.id = event->id, .deadline_ns = deadline_of(shard, &request)});
        break;
    case REQUEST_COMPARE:
    case REQUEST_COMPARE_SLICE:
    case REQUEST_COPY:
        source_receive(shard, event->slot, &request, event->id);
        break;
    case REQUEST_BARRIER:
        if (request_is_probe(&request)) {
            lag_receive(shard, sender, &request, event->id);
        } else if ((request.flags & REQUEST_WANTS_TIME) != 0) {
            clocks_receive(shard, event->id);
        } else {
            respond(shard, respondent, &(struct answer){.next = fence_ready_epoch(shard)});
        }
        break;
    case REQUEST_HANDOVER:
        handover_receive(shard, &request, event->id);
        break;
    case REQUEST_LEASE:
        lease_receive(shard, event->slot, &request, event->id);
        break;
    case REQUEST_SERIAL:
        serial_receive(shard, event->slot, &request, event->id);
        break;
    case REQUEST_WITNESS:
        witness_receive(shard, sender, &request, event->id);
        break;
    case REQUEST_RECEIPT:
        issuer_receive(shard, sender, &request, event->id);
        break;
    case REQUEST_RELAY:
        relay_receive(shard, event->slot, &request, event->id);
        break;
    case REQUEST_SETTLED:
    case REQUEST_REPORT:
        notices_receive(shard, &request, event->id);
        break;
    case REQUEST_SURVEY:
        survey_receive(shard, event->slot, &request, event->id);
        break;
    case REQUEST_LIST:
        collect_receive(shard, event->slot, &request, event->id);
        break;
    case REQUEST_RELAYED: /* its envelope is invalid */
        respond_with(shard, respondent, ANSWER_REJECTED);
        break;
    }
}

static void receive(struct henge_shard *shard, const struct henge_message_event *event) {
    struct bytes_reader reader = bytes_reader_of(event->payload, event->payload_bytes);
    struct request request = {.timeout_ms = event->timeout_ms};
    request.token = bytes_get_u64(&reader);
    request.kind = (enum request_kind)bytes_get_u32(&reader);
    request.flags = bytes_get_u32(&reader);
    request.body = reader.at;
    request.body_bytes = bytes_left(&reader);
    if (shard->epoch != 0 && request_is_known(request.kind)) {
        request.shared = messenger_event_buffer(shard->messenger);
        serve(shard, event, request);
    } else {
        respond_with(shard, (struct respondent){.id = event->id}, ANSWER_REJECTED);
    }
}

/* Returns whether there were any events. */
static bool take_events(struct henge_shard *shard) {
    const struct henge_replica_options *options = &shard->replica->options;
    struct henge_message_event event;
    bool had_any = false;
    while (henge_messenger_next(shard->messenger, &event) == HENGE_OK) {
        had_any = true;
        if (event.type == HENGE_REQUEST_ENDED && calls_take(shard, &event)) {
            continue;
        }
        if (event.type == HENGE_MESSAGE_WRITABLE) {
            answers_resend(shard);
            links_unblock(shard, event.slot);
        }
        if (event.type == HENGE_REQUEST_RECEIVED &&
            (shard->epoch != 0 || options->message_event == NULL)) {
            receive(shard, &event);
        } else if (options->message_event != NULL) {
            options->message_event(options->context, &event);
            shard->peers.has_unflushed = true;
        }
    }
    return had_any;
}

/* Sends what is queued, and reads what has arrived. */
static uint64_t exchange(struct henge_shard *shard) {
    uint64_t next_ns = TIME_NEVER;
    parcels_flush(shard);
    shard->peers.has_unflushed = false;
    if (henge_messenger_poll(shard->messenger, shard->now_ns, &next_ns) != HENGE_OK) {
        replica_end(shard->replica, HENGE_STOPPED);
    }
    return next_ns;
}

/* --- Polling --- */

static bool has_down_member(const struct henge_view *view) {
    for (uint32_t i = 0; view->topology != NULL && i < view->topology->record.members_count; i++) {
        if (view->topology->record.members[i].status == TOPOLOGY_DOWN) {
            return true;
        }
    }
    return false;
}

static void follow_view(struct henge_shard *shard) {
    const struct henge_view *view = fence_next_view(shard);
    shard->is_open = atomic_load_explicit(&shard->replica->is_open, memory_order_relaxed) &&
                     shard->checkpoint.closing_ns == 0;
    if (view == NULL) {
        return;
    }
    if (henge_view_epoch(view) != shard->epoch) {
        handover_begin(shard, view);
        leases_end_epoch(shard);
        clocks_end_epoch(shard);
        collect_end_epoch(shard);
        outage_end_epoch(shard, view);
        dispatch_wake_all(shard); /* operations may be waiting for a new primary */
        shard->has_down_member = has_down_member(view);
    }
    fence_switch(shard, view);
}

/* Takes what the member's other threads have posted. */
static void take_mail(struct henge_shard *shard) {
    handoff_receive(shard);
    intake_step(shard);
}

static bool is_poll_late(const struct henge_shard *shard) {
    return env_now_ns(shard->replica->env) > shard->polled_ns + PAUSE_NS;
}

/* A key whose batches need no other member could otherwise keep the shard from all else. */
static void advance(struct henge_shard *shard) {
    bool has_worked = true;
    for (uint32_t i = 0;
         has_worked && i < ADVANCE_PASSES && (i < BATCH_PASSES || !is_poll_late(shard)); i++) {
        has_worked = rounds_unblock(shard);
        has_worked |= dispatch_scheduled(shard);
        has_worked |= storage_complete(shard);
        has_worked |= rounds_complete(shard);
    }
    barriers_send(shard);
    latency_flush(shard);
}

/* A member that was paused during this poll may have been deposed before it sent its writes. They
 * can be withdrawn until they reach the storage, so it gives the owners time to reject them. */
static void commit(struct henge_shard *shard) {
    uint64_t *withheld_ns = &shard->withheld_ns;
    for (uint32_t i = 0;
         i < ADVANCE_PASSES && commit_is_due(shard) && shard->polled_ns >= *withheld_ns; i++) {
        if (*withheld_ns == 0 && is_poll_late(shard)) {
            *withheld_ns = env_now_ns(shard->replica->env) + WITHHOLD_NS;
            return;
        }
        parcels_flush(shard);
        commit_step(shard);
        *withheld_ns = 0;
        if (is_poll_late(shard)) { /* the next poll reads the messages before it starts a write */
            return;
        }
        advance(shard);
    }
}

static bool has_work(const struct henge_shard *shard) {
    const struct henge_replica *replica = shard->replica;
    return shard->peers.has_unflushed || shard->has_job_changes || storage_has_completions(shard) ||
           !list_is_empty(&shard->ended_rounds) || !list_is_empty(&shard->queues.scheduled) ||
           !list_is_empty(&shard->queues.due) || !list_is_empty(&shard->peers.unblocked) ||
           queues_may_unblock(shard) || !mailbox_is_empty(&shard->handoff.parcels) ||
           !mailbox_is_empty(&shard->handoff.submissions) ||
           counter_get(replica->env->gossip.view_number) != shard->view->number ||
           replica_status(replica) != HENGE_OK;
}

static void plan_next_poll(struct henge_shard *shard) {
    const uint32_t stall_ms = shard->replica->env->config->topology_stall_ms;
    shard_wake_at(shard, tasks_end_poll(shard));
    shard_wake_at(shard, barriers_due_ns(shard));
    shard_wake_at(shard, shard->peers.unsent_expiry_ns);
    if (shard->queues.count > 0 || commit_is_due(shard)) {
        shard_wake_at(shard, (shard->queues.tick + 1) * TICK_NS);
    }
    if (stall_ms != 0) { /* the watchdog expects regular progress */
        shard_wake_at(shard, shard->now_ns + stall_ms * NS_PER_MS / 3);
    }
    if (has_work(shard)) {
        shard->next_ns = 0;
    }
}

/* The last exchange consumes the wake-ups of other threads, so what they signal is checked after
 * it. The storage comes after the network, because a sync may block. */
static void work(struct henge_shard *shard, bool may_have_paused) {
    follow_view(shard);
    if (!may_have_paused) { /* otherwise a message may say that the member has been deposed */
        take_mail(shard);
        advance(shard);
    }
    uint64_t messenger_ns = exchange(shard);
    follow_view(shard);
    const bool had_events = take_events(shard);
    handoff_withhold(shard);
    take_mail(shard);
    lag_step(shard);
    dispatch_tick(shard);
    answers_expire(shard, shard->now_ns);
    tasks_run(shard);
    advance(shard);
    if (shard->peers.has_unflushed && commit_is_due(shard)) {
        messenger_ns = exchange(shard);
        follow_view(shard);
    }
    commit(shard);
    handover_step(shard);
    leases_step(shard);
    stop_shard_step(shard);
    if (shard->index == 0) {
        member_step(shard, !had_events);
    }
    if (space_step(shard)) {
        garbage_hasten(shard);
    }
    jobs_step(shard);
    scrub_step(shard);
    collect_step(shard);
    catch_up_step(shard);
    settle_step(shard);
    checkpoint_step(shard);
    announcements_step(shard);
    receipt_file_step(shard);
    issuer_step(shard);
    removals_step(shard);
    rescan_step(shard);
    restore_step(shard);
    sweep_step(shard);
    key_count_step(shard);
    handoff_step(shard);
    latency_flush(shard);
    shard_wake_at(shard, messenger_ns);
}

static enum henge_status poll_shard(struct henge_shard *shard, uint64_t now_ns,
                                    uint64_t *next_ns_out) {
    const enum henge_status status = replica_status(shard->replica);
    *next_ns_out = TIME_NEVER;
    if (status != HENGE_OK) {
        if (!shard->is_closed) {
            if (status == HENGE_STOPPED && shard->is_stopping) {
                list_file_save(shard);
            }
            shard_close(shard, HENGE_STOPPED);
            (void)exchange(shard);
        }
        return status;
    }
    if (shard->now_ns == 0 || MUTANT(VERSION_OF_CLOCK)) {
        shard->wall_offset_ns = env_wall_ms(shard->replica->env) * NS_PER_MS - now_ns;
    }
    const uint64_t previous_ns = shard->polled_ns;
    shard->polled_ns = env_now_ns(shard->replica->env);
    shard->now_ns = time_later(shard->now_ns, time_later(now_ns, 1));
    shard->next_ns = TIME_NEVER;
    shard->submitted_ns = 0;
    henge_watchdog_progress(shard->watchdog);
    atomic_store_explicit(&shard->handoff.is_polling, 1, memory_order_relaxed);
    work(shard, shard->polled_ns > previous_ns + PAUSE_NS);
    /* Pairs with shard_notify, and must precede has_work. */
    (void)atomic_exchange_explicit(&shard->handoff.is_polling, 0, memory_order_acq_rel);
    storage_watch(shard);
    henge_watchdog_progress(shard->watchdog); /* the thread is not blocked in a sync */
    plan_next_poll(shard);
    shard->submitted_ns = 0;
    *next_ns_out = time_later(shard->next_ns, now_ns);
    return HENGE_OK;
}

enum henge_status henge_shard_poll(struct henge_shard *shard, uint64_t now_ns,
                                   uint64_t *next_ns_out) {
    const pthread_t outer = blocks_enter(&shard->blocks);
    is_polling_shard = true;
    const enum henge_status status = poll_shard(shard, now_ns, next_ns_out);
    is_polling_shard = false;
    blocks_leave(&shard->blocks, outer);
    return status;
}
