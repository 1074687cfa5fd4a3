/* replication/lib/topology/coordinator/loop/change_request.c - carries out a change request against
 * the store.
 *
 * A request is reported as refused only if none of its swaps has been applied or can still be
 * applied. */
#include "base/clock.h"
#include "replication/lib/topology/coordinator/decisions/first_epoch.h"
#include "replication/lib/topology/coordinator/decisions/operator_requests.h"
#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/failover/checkpoints.h"
#include "replication/lib/topology/coordinator/loop/coordinator_internal.h"
#include "replication/lib/topology/coordinator/recovery_epochs.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 10000 };

enum henge_status coordinator_defer_change(struct coordinator *coordinator,
                                           const struct coordinator_changes *changes,
                                           char reason_out[HENGE_REASON_BYTES]) {
    coordinator->deferred.if_epoch = changes->if_epoch;
    coordinator->deferred.timeout_ms = changes->timeout_ms != 0 ? changes->timeout_ms : TIMEOUT_MS;
    return request_copy_make(coordinator->memory, changes, &coordinator->deferred.copy, reason_out);
}

void coordinator_start_deferred_change(struct coordinator *coordinator) {
    struct change *change = &coordinator->change;
    if (coordinator->deferred.copy.batch.count == 0) {
        return;
    }
    change->copy = coordinator->deferred.copy;
    coordinator->deferred.copy = (struct request_copy){.block = NULL};
    change->if_epoch = coordinator->deferred.if_epoch;
    change->timeout_ms = coordinator->deferred.timeout_ms;
    change->deadline_ns = change->recorded_epoch = 0;
    change->proposal = random_u64(&coordinator->random);
    change->is_recovery = batch_has(change->copy.batch, HENGE_CHANGE_RECOVER, NULL);
    change->is_swapping = change->is_in_doubt = false;
    if (change->is_recovery) {
        coordinator->census.stage = CENSUS_NONE;
    }
    /* Do not evaluate the request against an earlier read of the store, or that read's
     * confirmation. */
    coordinator->census.is_for_swap = false;
    coordinator->session.read_ns = 0;
    coordinator->next_ns = 0;
}

enum henge_status coordinator_change(struct coordinator *coordinator,
                                     const struct coordinator_changes *changes,
                                     char reason_out[HENGE_REASON_BYTES]) {
    if (change_is_pending(&coordinator->change)) {
        (void)snprintf(reason_out, HENGE_REASON_BYTES,
                       "an earlier change request has not ended; try again shortly");
        return HENGE_BUSY;
    }
    const enum henge_status status = coordinator_defer_change(coordinator, changes, reason_out);
    coordinator_start_deferred_change(coordinator);
    return status;
}

__attribute__((format(printf, 2, 3))) static void explain(struct change *change, const char *format,
                                                          ...) {
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(change->reason, sizeof(change->reason), format, arguments);
    va_end(arguments);
}

static void end(struct coordinator *coordinator, const struct round *round,
                enum henge_status status, uint64_t epoch) {
    struct change *change = &coordinator->change;
    if (status != HENGE_OK && (change->is_swapping || change->is_in_doubt)) {
        status = HENGE_TIMEOUT;
        const struct store_session *session = &coordinator->session;
        const char *error = session->write_failures > 0 ? session->write_reason : "";
        explain(change,
                "the store did not confirm the change, which may have been made or may still be; "
                "check `henge topology history` before repeating it%s%s",
                error[0] != '\0' ? ". The last error was: " : "", error);
    }
    round->output->has_change_ended = true;
    round->output->change_status = status;
    round->output->change_epoch = epoch;
    round->output->change_reason = change->reason;
    request_copy_release(coordinator->memory, &change->copy);
    withdrawal_release(&change->withdrawal, coordinator->memory);
    /* A recovery's census does not count for ordinary proposals. */
    if (change->is_recovery) {
        coordinator->census.stage = CENSUS_NONE;
    }
    change->is_swapping = change->is_recovery = false;
}

/* A request has succeeded once it is recorded, except for an abort (withdrawal.h). */
static void settle_recorded(struct coordinator *coordinator, struct round *round,
                            const struct topology_record *stored) {
    struct change *change = &coordinator->change;
    change->is_swapping = change->is_in_doubt = false;
    const enum henge_status status =
        stored != NULL && stored->epoch >= change->recorded_epoch
            ? withdrawal_check(&change->withdrawal, coordinator->memory, stored, change->reason)
            : HENGE_BUSY;
    if (status == HENGE_BUSY && round->situation.now_ns < change->deadline_ns) {
        round->situation.next_ns = time_earlier(round->situation.next_ns, change->deadline_ns);
    } else {
        end(coordinator, round, status == HENGE_OK ? HENGE_OK : HENGE_TIMEOUT,
            change->recorded_epoch);
    }
}

void change_settle(struct coordinator *coordinator, struct round *round) {
    struct change *change = &coordinator->change;
    const struct store_session *session = &coordinator->session;
    if (change->deadline_ns == 0) {
        change->deadline_ns = round->situation.now_ns + change->timeout_ms * NS_PER_MS;
        explain(change, "the store did not answer in time");
    }
    const bool has_swap_ended = change->is_swapping && round->outcome != OUTCOME_NONE;
    if (has_swap_ended) {
        change->is_swapping = false;
        change->is_in_doubt |= round->outcome == OUTCOME_AMBIGUOUS;
    }
    const struct topology_record *stored = store_session_record(session);
    if (change->recorded_epoch == 0 && stored != NULL) {
        change->recorded_epoch = record_epoch_of_proposal(stored, change->proposal);
    }
    if (change->recorded_epoch != 0) {
        settle_recorded(coordinator, round, stored);
        return;
    }
    /* Once the store has moved on, a swap with an unknown outcome can no longer be applied. Whether
     * it was applied is known only if the history reaches back to it. */
    const bool has_moved_on = stored != NULL && stored->epoch > change->doubt_epoch;
    if (has_moved_on && (stored->history_count < TOPOLOGY_HISTORY_MAX ||
                         stored->history[0].epoch <= change->doubt_epoch)) {
        change->is_in_doubt = false;
    }
    if (has_swap_ended && round->outcome == OUTCOME_REJECTED) {
        explain(change, "the store rejected the change: %s", session->reason);
        end(coordinator, round, HENGE_REFUSED, 0);
    } else if (round->situation.now_ns >= change->deadline_ns ||
               (has_moved_on && change->is_in_doubt)) {
        end(coordinator, round, HENGE_REFUSED, 0);
    } else {
        round->situation.next_ns = time_earlier(round->situation.next_ns, change->deadline_ns);
    }
}

enum decision { PROCEED, WAIT, REFUSE };

/* Returns another member that reports a usable store, or NULL. Members that hang or are being
 * declared lost are skipped, because their reports are out of date. */
static const char *find_store_user(const struct change *change, const struct round *round) {
    const struct survey *survey = round->situation.survey;
    for (const struct peer *peer = survey->peers; peer < survey->peers + survey->count; peer++) {
        if (peer_is_live(peer) && peer->report.store == HENGE_STORE_OK &&
            peer->report.cluster_id == round->record->cluster_id &&
            (peer->faults.flags & FAULTS_HUNG) == 0 &&
            strcmp(peer->gossip.name, round->situation.self) != 0 &&
            !batch_has(change->copy.batch, HENGE_CHANGE_LOST, peer->gossip.name)) {
            return peer->gossip.name;
        }
    }
    return NULL;
}

static enum decision check_recovery(struct coordinator *coordinator, const struct round *round) {
    struct change *change = &coordinator->change;
    if (round->awaited != NULL) {
        const struct peer *peer = survey_find(round->situation.survey, round->awaited);
        if (peer_is_live(peer) && peer_lacks_expiry(&peer->gossip, round->record)) {
            explain(change, "the storage engine of %s lacks expiry; upgrade it", round->awaited);
        } else if (peer_is_live(peer) && peer_is_foreign(peer, round->record)) {
            explain(change,
                    "%s and %s hold the topologies of different clusters; correct the data_dir of "
                    "the one that reports foreign_topology. In a restore, stop it and run `henge "
                    "topology import` for it, with the same restore ID as for the others",
                    round->awaited, round->situation.self);
        } else {
            explain(change,
                    "%s did not answer, and may hold a later epoch; start it, or declare it lost",
                    round->awaited);
        }
        return peer_is_live(peer) ? WAIT : REFUSE;
    }
    /* Recovering a second store would leave the other coordinators with one that is behind. If it
     * is the same store, they notice the damage while the request waits. */
    const char *user =
        coordinator->session.health != HENGE_STORE_OK ? find_store_user(change, round) : NULL;
    if (user != NULL) {
        explain(change,
                "%s reports a current store, so check this member's topology.store; to move to a "
                "new store, first delete the record from the old one",
                user);
        return WAIT;
    }
    if (round->record->epoch < coordinator->session.floor) {
        explain(change, "epoch %" PRIu64 " has not reached this member; try again",
                coordinator->session.floor);
        return WAIT;
    }
    return coordinator->census.stage == CENSUS_CONFIRMED ? PROCEED : WAIT;
}

static enum decision check(struct coordinator *coordinator, const struct round *round) {
    struct change *change = &coordinator->change;
    const struct store_session *session = &coordinator->session;
    if (session->health == HENGE_STORE_UNKNOWN) {
        return WAIT;
    }
    const bool is_repairable =
        session->health == HENGE_STORE_OK || session->health == HENGE_STORE_BEHIND ||
        (session->health == HENGE_STORE_CORRUPT && session->content == CONTENT_DAMAGED);
    if (change->is_recovery && is_repairable && round->record != NULL) {
        return check_recovery(coordinator, round);
    }
    if (session->health != HENGE_STORE_OK) {
        explain(change, "the store is unusable (%s)", session->reason);
        return session->health == HENGE_STORE_UNREACHABLE || round->outcome == OUTCOME_NONE
                   ? WAIT
                   : REFUSE;
    }
    if (round->awaited != NULL || !round->is_in_majority) {
        explain(change, "this member reaches too few of the others to change the topology; use "
                        "another member, or follow the next step in `henge status`");
        return WAIT;
    }
    return round->is_current ? PROCEED : WAIT;
}

static enum henge_status compose(struct coordinator *coordinator, struct draft *draft) {
    struct change *change = &coordinator->change;
    enum henge_status status = requests_check_base(draft, change->copy.batch, change->if_epoch);
    if (status != HENGE_OK) {
        return status;
    }
    if (draft->base == NULL) {
        return init_compose(draft,
                            store_session_cluster_id(&coordinator->session, change->proposal),
                            coordinator->replicas);
    }
    if (change->is_recovery) {
        draft->record.epoch += RECOVERY_JUMP + change->proposal % RECOVERY_JUMP;
    }
    checkpoints_carry(draft, false);
    status = requests_apply(draft, change->copy.batch, NULL);
    if (status == HENGE_OK && batch_has(change->copy.batch, HENGE_CHANGE_ABORT, NULL) &&
        !withdrawal_begin(&change->withdrawal, coordinator->memory, draft->base, &draft->record)) {
        return HENGE_NO_MEMORY;
    }
    return status;
}

void change_advance(struct coordinator *coordinator, struct round *round) {
    struct change *change = &coordinator->change;
    const enum decision decision = change->recorded_epoch != 0 ? WAIT : check(coordinator, round);
    if (decision == REFUSE) {
        end(coordinator, round, HENGE_REFUSED, 0);
    }
    if (decision != PROCEED) {
        return;
    }
    if (!proposal_prepare(coordinator, round)) {
        if (round->awaits_confirmation) {
            explain(change, "this member reaches too few of the others to confirm the current "
                            "epoch; use another member");
        }
        return;
    }
    struct draft draft;
    enum henge_status status = HENGE_NO_MEMORY;
    if (draft_begin(&draft, &round->situation, round->record, change->copy.batch.count)) {
        status = compose(coordinator, &draft);
        if (status == HENGE_OK) {
            status = proposal_submit(coordinator, round, &draft, change->proposal);
        }
        draft_release(&draft);
    }
    if (status == HENGE_OK) {
        change->is_swapping = true;
        change->doubt_epoch = round->record == NULL ? 0 : round->record->epoch;
        explain(change, "other changes kept reaching the store first; try again");
    } else if (status == HENGE_NO_MEMORY) {
        explain(change, "out of memory");
    } else {
        explain(change, "%s", round->situation.reason);
        end(coordinator, round, status, 0);
    }
}
