/* checkpoint.c - raises the floor and advances the serial (rules 5, 9 and 10).
 *
 * Checkpoints follow writes, so an idle shard has none. While writes continue, their syncs cover
 * the saves, and only the checkpoint that finds no more writes has a sync of its own. */
#include "replication/lib/replica/recovery/recovery.h"

#define PERIOD_NS (1500 * NS_PER_MS)
enum { SERIAL_MS = 5000, WITNESSES = 8 };

/* --- Serials --- */

/* A power failure could take back a later serial, which would look like a restored copy. */
static uint64_t synced_serial(const struct floor *floor) {
    return MUTANT(SERIAL_SENT_UNSYNCED) ? floor->serial : floor->durable.serial;
}

static bool must_advertise(const struct henge_shard *shard) {
    return continuity_may_advertise(&shard->continuity) &&
           synced_serial(&shard->floor) > shard->checkpoint.advertised;
}

/* A catch-up asks all shards that share keys with this one, so a few of them are enough. */
static void advertise(struct henge_shard *shard) {
    struct checkpoint *checkpoint = &shard->checkpoint;
    const struct request request = {.kind = REQUEST_SERIAL,
                                    .token = synced_serial(&shard->floor),
                                    .flags = shard->index,
                                    .timeout_ms = SERIAL_MS};
    for (uint32_t i = 0, sent = 0; i < shard->peers.links_count && sent < WITNESSES; i++) {
        struct peer_link *link =
            shard->peers.links[checkpoint->next_link++ % shard->peers.links_count];
        sent += link->slot != shard->self &&
                (link->served_ns != 0 || link->lists.answered_epoch != 0) &&
                call_send(shard, link, &request, NULL, NULL) != NULL;
    }
    checkpoint->advertised = request.token;
}

void serial_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id) {
    struct peer_link *link = link_at(shard, sender, request->flags);
    if (link != NULL && (request->token > link->floor.serial ||
                         serial_stamp(request->token) != serial_stamp(link->floor.serial))) {
        link->floor.serial = request->token;
    }
    respond_with(shard, (struct respondent){.id = id}, ANSWER_DONE);
}

bool serial_verify(struct henge_shard *shard, uint64_t remembered) {
    const enum continuity_action action =
        continuity_note_witness(&shard->continuity, shard->floor.serial, remembered);
    if (action == CONTINUITY_FAIL) {
        replica_refuse_disk(shard->replica);
    } else if (action == CONTINUITY_COMPARE) {
        log_write(shard->replica->env->log, HENGE_LOG_WARN,
                  "%s: the storage of shard %u lacks writes that it had synced, so its keys are "
                  "compared with the other owners. Unless it was restored from a snapshot, check "
                  "that its disk honors syncs",
                  henge_node_name(shard->replica->node), shard->index);
    }
    return action != CONTINUITY_FAIL;
}

/* --- Checkpoints --- */

/* A parked entry holds the floor down for long, and finding that out would take a walk. */
static bool may_rise(const struct henge_shard *shard) {
    return floor_may_rise(&shard->floor, gap_is_open(&shard->gap)) &&
           list_is_empty(&shard->unsettled.lines[LINE_PARKED]);
}

static void run(struct henge_shard *shard, struct task *task) {
    struct checkpoint *checkpoint = LIST_ITEM(task, struct checkpoint, task);
    struct floor *floor = &shard->floor;
    const struct henge_record_version now = {VERSION_MANAGED | shard->epoch,
                                             shard_steady_ns(shard)};
    if (must_advertise(shard)) {
        advertise(shard);
    }
    const bool has_risen =
        may_rise(shard) && floor_raise(floor, unsettled_oldest(&shard->unsettled));
    const bool has_advanced =
        continuity_may_advance_serial(&shard->continuity) && floor_advance_serial(floor);
    if (has_risen || has_advanced) {
        checkpoint->is_unsynced = commit_save(shard, false) != NULL;
    }
    if (checkpoint->is_unsynced && !floor->has_changes) {
        checkpoint->is_unsynced = commit_open(shard, BATCH_WAIT, 0) == NULL;
    }
    floor_checkpoint_ended(floor, now);
}

void checkpoint_step(struct henge_shard *shard) {
    struct checkpoint *checkpoint = &shard->checkpoint;
    /* A peer may have restarted, and forgotten the serial. */
    if (checkpoint->epoch != shard->epoch) {
        checkpoint->epoch = shard->epoch;
        checkpoint->advertised = 0;
    }
    if (continuity_awaits_up(&shard->continuity) && is_up_since_start(shard)) {
        floor_restore_serial(&shard->floor, continuity_note_up(&shard->continuity));
    }
    if (!task_is_scheduled(&checkpoint->task) && shard->is_open &&
        (shard->floor.has_changes || checkpoint->is_unsynced || may_rise(shard) ||
         must_advertise(shard))) {
        task_schedule(shard, &checkpoint->task, shard->now_ns + PERIOD_NS);
    }
}

/* --- Starting and stopping --- */

/* The infinite floor of a graceful stop does not say when that was, but the saved epoch bounds
 * it. */
static uint64_t finite_floor(const struct henge_shard *shard) {
    const struct henge_record_version saved = {VERSION_MANAGED | shard->storage.engine.state.epoch,
                                               0};
    return shard->floor.value != FLOOR_INFINITE || MUTANT(STOPPED_COPY_HAS_NO_AGE)
               ? shard->floor.value
               : floor_of(saved);
}

void checkpoint_init(struct henge_shard *shard, uint32_t stamp, struct topology_runs runs) {
    struct floor *floor = &shard->floor;
    const bool is_inherited = runs.previous != 0;
    const uint64_t *words = shard->storage.engine.state.unused;
    floor_load(floor, is_inherited ? words[WORD_FLOOR] : 0,
               is_inherited ? words[WORD_SERIAL] : (uint64_t)stamp << 32);
    const uint64_t floor_ms = ((floor->value & UINT32_MAX) << FLOOR_SHIFT) / NS_PER_MS;
    const bool predates_tombstones =
        floor_ms + shard->replica->options.tombstone_age_s * UINT64_C(1000) <=
        env_wall_ms(shard->replica->env);
    continuity_init(&shard->continuity,
                    (struct continuity_start){.is_new = shard->storage.engine.state.disk_id == 0,
                                              .is_inherited = is_inherited});
    gap_init(&shard->gap, floor->value);
    if (damage_count(&shard->storage.damage) > 0) {
        gap_inherit_damage(&shard->gap);
    }
    shard->checkpoint = (struct checkpoint){.first_floor = finite_floor(shard),
                                            .predates_tombstones = predates_tombstones,
                                            .run = runs.current,
                                            .previous_run = runs.previous};
    task_init(&shard->checkpoint.task, run);
}

/* After a failure, the next start has a gap and is unverified. */
static void closed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct checkpoint *checkpoint = owner;
    checkpoint->is_closed = true;
    checkpoint->is_sealed =
        answer->status == ANSWER_DONE &&
        (!continuity_may_be_outdated(&shard->continuity) || MUTANT(STOP_SEALS_UNVERIFIED));
}

/* A snapshot may have any of the unsynced writes, so the seal follows a sync. */
static void save_last(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct checkpoint *checkpoint = owner;
    (void)answer; /* the writes that have failed were not acknowledged */
    if (!gap_is_open(&shard->gap) && (shard->unsettled.count == 0 || MUTANT(STOP_IGNORES_LIST))) {
        floor_close(&shard->floor);
    }
    floor_seal(&shard->floor);
    checkpoint->is_closed =
        commit_call(shard, commit_save(shard, true), closed, checkpoint) == NULL;
}

bool checkpoint_close(struct henge_shard *shard) {
    struct checkpoint *checkpoint = &shard->checkpoint;
    if (checkpoint->closing_ns == 0) {
        checkpoint->closing_ns = shard->now_ns;
        shard->is_open = false;
        /* With a gap, there will be no list file to vouch for the seal. */
        checkpoint->is_closed =
            gap_is_open(&shard->gap) ||
            commit_call(shard, commit_open(shard, BATCH_WAIT, 0), save_last, checkpoint) == NULL;
    }
    return checkpoint->is_closed || shard->now_ns >= checkpoint->closing_ns + CLOSE_WAIT_NS;
}
