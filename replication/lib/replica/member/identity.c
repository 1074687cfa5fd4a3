/* identity.c - ties the storages to the topology's identity of the member's disk,
 * and keeps old records out of a refill (see henge/topology.h).
 *
 * Several storages cannot be updated atomically, so a new identity is saved twice: first without
 * the number of shards, and then with it. No request is admitted before that. A storage that has
 * the number therefore proves that all of them had the identity, and one that lacks it now is
 * missing or misplaced. The storages also save each epoch, in the background: see epoch_file.h. */
#include "base/min_max.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/member/epoch_file.h"
#include "replication/lib/topology/member/extensions.h"
#include <inttypes.h>
#include <stdio.h>

/* An epoch of 0 is that of a new storage, or of an engine whose format has no space for it. */
static enum henge_status check_epochs(struct henge_replica *replica,
                                      char reason[HENGE_REASON_BYTES]) {
    struct henge_storage_state *saved = &replica->member.saved;
    const uint64_t expected = epoch_file_read(replica->env->config, saved->disk_id);
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        const uint64_t epoch = replica->shards[i]->storage.engine.state.epoch;
        if (epoch != 0 && epoch < expected && !MUTANT(STORAGE_EPOCH_IGNORED)) {
            (void)snprintf(
                reason, HENGE_REASON_BYTES,
                "the storage of shard %u is from epoch %" PRIu64 ", but it had reached %" PRIu64
                ", so it is an old copy that lacks writes. Restore the right volume, or move all "
                "of the member's data aside to rejoin as an empty member",
                i, epoch, expected);
            return HENGE_CONFLICT;
        }
        saved->epoch = min_of(saved->epoch, epoch);
    }
    return HENGE_OK;
}

enum henge_status identity_check(struct henge_replica *replica,
                                 struct henge_topology_options *options,
                                 char reason[HENGE_REASON_BYTES]) {
    const uint32_t shards = replica->options.shards;
    struct henge_storage_state *saved = &replica->member.saved;
    uint32_t proof = shards;
    *saved = replica->shards[0]->storage.engine.state;
    for (uint32_t i = 0; i < shards; i++) {
        const struct henge_storage_state *state = &replica->shards[i]->storage.engine.state;
        if (state->shards != 0 && (state->shards != shards || state->shard != i)) {
            (void)snprintf(reason, HENGE_REASON_BYTES,
                           "the storage given for shard %u of %u was written by shard %u of %u. "
                           "Restore the earlier shards, or move all of the member's data aside to "
                           "rejoin as an empty member",
                           i, shards, state->shard, state->shards);
            return HENGE_CONFLICT;
        }
        proof = state->shards != 0 ? i : proof;
        saved->shards = state->shards == saved->shards ? saved->shards : 0;
        saved->refill_epoch = state->refill_epoch == saved->refill_epoch ? saved->refill_epoch : 0;
        saved->disk_id = state->disk_id == saved->disk_id ? saved->disk_id : 0;
    }
    if (proof != shards && saved->disk_id == 0) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "the storages do not belong together: one is new, or from another member or "
                       "time than that of shard %u. Restore the right volumes, or move all of the "
                       "member's data aside to rejoin as an empty member",
                       proof);
        return HENGE_CONFLICT;
    }
    options->disk_id = MUTANT(DISK_ID_IGNORED) ? 0 : saved->disk_id;
    options->is_empty |= saved->disk_id == 0 && !MUTANT(EMPTY_STORAGE_TRUSTED);
    /* A first save by an earlier process may not have been synced everywhere, so it is repeated. */
    saved->disk_id = proof != shards ? saved->disk_id : 0;
    options->confirms_refill = !MUTANT(REFILL_UNCONFIRMED);
    return check_epochs(replica, reason);
}

static void fail(struct henge_replica *replica, enum henge_status status, const char *reason) {
    (void)snprintf(replica->reason, sizeof(replica->reason), "%s", reason);
    log_write(replica->env->log, HENGE_LOG_ERROR, "%s: %s", henge_node_name(replica->node), reason);
    replica_end(replica, status);
}

static void set_open(struct henge_replica *replica, bool is_open) {
    if (atomic_load_explicit(&replica->is_open, memory_order_relaxed) != is_open) {
        atomic_store_explicit(&replica->is_open, is_open, memory_order_relaxed);
        replica_wake_all(replica);
    }
}

static bool serves_in_gossip_mode(const struct henge_replica *replica) {
    return replica->options.message_event != NULL &&
           replica->env->config->topology_init_members == 0;
}

static void issue(struct henge_replica *replica, enum order_kind kind,
                  struct henge_storage_state state) {
    replica->member.identity_order =
        order_issue(replica, &(struct order){.kind = kind, .state = state});
}

/* After a failure, the topology asks again. */
static void take_digest(struct henge_replica *replica, const struct order *order) {
    struct existing_records records = order->question;
    records.contents = atomic_load_explicit(&order->contents, memory_order_relaxed);
    records.balance = atomic_load_explicit(&order->balance, memory_order_relaxed);
    records.is_empty = records.contents == 0;
    records.has_strays = atomic_load_explicit(&order->has_strays, memory_order_relaxed);
    records.is_in_use = serves_in_gossip_mode(replica);
    records.may_be_leftovers = replica->options.messenger != NULL;
    if (!atomic_load_explicit(&order->has_failed, memory_order_relaxed)) {
        topology_describe_records(replica->member.topology, records);
    }
}

/* Returns false while the order is unfinished, or if it has failed. */
static bool take_result(struct henge_replica *replica) {
    struct local_member *member = &replica->member;
    struct order *order = member->identity_order;
    if (order == NULL || !order_is_finished(order)) {
        return order == NULL;
    }
    const bool has_failed = atomic_load_explicit(&order->has_failed, memory_order_relaxed);
    const bool is_epoch =
        order->kind == ORDER_SAVE && order->state.epoch > max_of(member->saved.epoch, 1);
    if (has_failed && order->kind == ORDER_SAVE && !is_epoch) {
        fail(replica, HENGE_SYSTEM,
             "the storage cannot save the member's identity. Check the disk and its free space, "
             "and restart");
        return false;
    }
    if (order->kind == ORDER_SAVE) {
        member->saved = has_failed ? member->saved : order->state;
        member->unwritten_epoch =
            is_epoch && !has_failed ? order->state.epoch : member->unwritten_epoch;
    } else if (order->kind == ORDER_DIGEST) {
        take_digest(replica, order);
    } else {
        member->inspected_refill = order->state.refill_epoch;
        member->has_old_records = atomic_load_explicit(&order->has_records, memory_order_relaxed) &&
                                  !MUTANT(OLD_RECORDS_MERGED);
    }
    order_free(replica, order);
    member->identity_order = NULL;
    return true;
}

/* What the roster says about the other copies of this member's records. */
enum copies { COPIES_REACHABLE, COPIES_UNKNOWN, COPIES_LOST };

static enum copies other_copies(struct henge_topology *topology) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    henge_topology_status(topology, &status);
    /* An epoch that arrived after the poll may have ended the refill, by making these records the
     * last copy. The next poll follows it. */
    if (status.epoch != topology_disk_of(topology).epoch) {
        return COPIES_UNKNOWN;
    }
    bool are_all_lost = true;
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        const bool is_owner = topology_is_owner_at(topology, i);
        const bool is_source = is_owner && !member.is_empty && !member.is_lost;
        if (is_source && member.presence == HENGE_PRESENCE_RECORDED) {
            return COPIES_REACHABLE;
        }
        are_all_lost &= !is_owner || member.is_lost;
    }
    return are_all_lost ? COPIES_LOST : COPIES_UNKNOWN;
}

static void reject_old_records(struct henge_replica *replica) {
    fail(
        replica, HENGE_CONFLICT,
        "cannot refill: the storage has old records, from a backup or a disk that was replaced, "
        "which could bring back deleted keys. Move the member's data aside and restart, unless "
        "you are restoring the whole cluster: then keep it, and follow docs/replication/backup.md");
}

bool identity_allows_fetch(struct henge_replica *replica) {
    const struct local_member *member = &replica->member;
    const uint64_t refill_epoch = topology_disk_of(member->topology).refill_epoch;
    const bool would_mix =
        refill_epoch != 0 && refill_epoch == member->inspected_refill && member->has_old_records;
    if (would_mix && replica_status(replica) == HENGE_OK) {
        reject_old_records(replica);
    }
    return !would_mix;
}

static bool confirm_refill(struct local_member *member, uint64_t refill_epoch) {
    member->confirmed_refill = refill_epoch;
    return henge_topology_confirm_refill(member->topology, refill_epoch) == HENGE_OK;
}

/* A refill is saved only while the storages are empty, so that the records that it fetches are not
 * mistaken for old ones after a restart. */
static bool prepare_refill(struct henge_replica *replica, uint64_t refill_epoch) {
    struct local_member *member = &replica->member;
    struct henge_storage_state state = member->saved;
    state.refill_epoch = refill_epoch;
    if (member->saved.refill_epoch == refill_epoch) {
        return confirm_refill(member, refill_epoch);
    }
    if (member->inspected_refill != refill_epoch) {
        issue(replica, ORDER_INSPECT, state);
    } else if (!member->has_old_records) {
        issue(replica, ORDER_SAVE, state);
    } else if (other_copies(member->topology) == COPIES_REACHABLE) {
        reject_old_records(replica);
    } else if (other_copies(member->topology) == COPIES_LOST) {
        /* The old records are the last copy, and the coordinator did not know of them. With no
         * sources, the refill ends without a fetch. */
        return confirm_refill(member, refill_epoch);
    }
    return false;
}

/* A storage saves epochs only once its records have been accepted. The description also waits for
 * the leases of the previous process, because a joiner must be able to answer. */
static void describe_records(struct henge_replica *replica) {
    struct local_member *member = &replica->member;
    struct order order = {.kind = ORDER_DIGEST};
    if (member->lease_wait_ns != 0 ||
        !topology_asks_for_records(member->topology, &order.question)) {
        return;
    }
    if (member->saved.epoch > 1) {
        topology_describe_records(member->topology, order.question);
    } else {
        member->identity_order = order_issue(replica, &order);
    }
}

bool identity_step(struct henge_replica *replica) {
    const struct topology_disk disk = topology_disk_of(replica->member.topology);
    struct local_member *member = &replica->member;
    const uint32_t shards = replica->options.shards;
    char reason[HENGE_REASON_BYTES];
    if (replica_status(replica) == HENGE_OK &&
        (topology_has_other_hash(member->topology, reason) ||
         topology_rejects_records(member->topology, reason))) {
        fail(replica, HENGE_CONFLICT, reason);
    }
    const bool has_result = take_result(replica);
    epoch_file_step(replica);
    if (!has_result) {
        return false;
    }
    struct henge_storage_state state = member->saved;
    const bool is_new = state.disk_id != disk.disk_id;
    set_open(replica, !is_new && state.shards == shards && member->lease_wait_ns == 0);
    if (is_new || state.shards != shards) {
        state.disk_id = disk.disk_id;
        state.epoch = max_of(state.epoch, 1);
        state.shards = is_new && shards > 1 ? 0 : shards;
        issue(replica, ORDER_SAVE, state);
        return false;
    }
    if (!disk.is_accepted) {
        describe_records(replica);
        return false;
    }
    if (disk.refill_epoch != 0 && disk.refill_epoch != member->confirmed_refill) {
        return prepare_refill(replica, disk.refill_epoch);
    }
    state.epoch = replica->shards[0]->epoch;
    if (state.epoch > max_of(member->saved.epoch, max_of(member->attempted_epoch, 1)) &&
        replica->env->config->data_dir[0] != '\0') {
        member->attempted_epoch = state.epoch;
        issue(replica, ORDER_SAVE, state);
    }
    return false;
}
