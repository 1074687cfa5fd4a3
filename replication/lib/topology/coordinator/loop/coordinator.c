/* replication/lib/topology/coordinator/loop/coordinator.c - one step of the coordinator.
 *
 *     read --> census --> read --> ... --> full read --> confirmation --> swap --> ...
 *
 * Each evaluation starts from the stored record and the current state of gossip, and nothing about
 * a change in progress is kept outside the record. Any coordinator can therefore continue where
 * another has stopped, and an automatic swap with an unknown outcome needs no follow-up. */
#include "base/clock.h"
#include "base/log.h"
#include "base/min_max.h"
#include "replication/lib/topology/coordinator/decisions/operator_requests.h"
#include "replication/lib/topology/coordinator/gossip/blame.h"
#include "replication/lib/topology/coordinator/loop/coordinator_internal.h"
#include <stdio.h>

enum { REPLICAS = 3, OUT_AFTER_MS = 600000 };
#define NO_MEMORY_RETRY_NS (100 * NS_PER_MS)
#define EVALUATION_PERIOD_NS NS_PER_S

struct coordinator *coordinator_create(const struct coordinator_options *options) {
    struct coordinator *coordinator =
        memory_alloc_zeroed(options->memory, sizeof(*coordinator), HENGE_MEMORY_RING);
    if (coordinator == NULL) {
        return NULL;
    }
    coordinator->memory = options->memory;
    coordinator->log = options->log;
    (void)snprintf(coordinator->name, sizeof(coordinator->name), "%s", options->name);
    coordinator->init_members = options->init_members;
    coordinator->replicas = options->replicas != 0 ? options->replicas : REPLICAS;
    coordinator->reuses_names = options->reuses_names;
    coordinator->random = random_of_seed(options->seed);
    coordinator->policy.out_after_ms =
        options->out_after_ms != 0 ? options->out_after_ms : OUT_AFTER_MS;
    coordinator->policy.asked_ns = coordinator->policy.outage_ns = coordinator->work_ns =
        TIME_NEVER;
    store_session_init(&coordinator->session, options->memory, options->label);
    return coordinator;
}

static void deactivate(struct coordinator *coordinator) {
    store_session_close(&coordinator->session);
    watches_release(&coordinator->watches, coordinator->memory);
    planned_tables_trim(&coordinator->planned, coordinator->memory, 0);
    coordinator->census.stage = CENSUS_NONE;
    coordinator->policy.asked_ns = coordinator->policy.outage_ns = coordinator->work_ns =
        TIME_NEVER;
    coordinator->is_active = coordinator->may_propose = false;
}

void coordinator_destroy(struct coordinator *coordinator) {
    if (coordinator != NULL) {
        deactivate(coordinator);
        request_copy_release(coordinator->memory, &coordinator->change.copy);
        withdrawal_release(&coordinator->change.withdrawal, coordinator->memory);
        request_copy_release(coordinator->memory, &coordinator->deferred.copy);
        memory_release(coordinator->memory, coordinator, sizeof(*coordinator), HENGE_MEMORY_RING);
    }
}

static bool is_asking(const struct census *census) {
    return census->stage == CENSUS_ASKING ||
           (census->stage == CENSUS_CONFIRMED && census->is_for_swap);
}

void coordinator_census_answer(struct coordinator *coordinator, uint64_t census_id,
                               const char *name, uint64_t cluster_id, uint64_t epoch,
                               uint64_t hash) {
    struct census *census = &coordinator->census;
    struct store_session *session = &coordinator->session;
    if (!is_asking(census) || census_id != census->id ||
        (cluster_id != 0 && cluster_id != census->cluster_id)) {
        return;
    }
    struct watch *watch = watches_find(&coordinator->watches, name);
    if (watch != NULL) {
        watch->has_answered = true;
    }
    const struct topology_record *stored = store_session_record(session);
    const bool is_fork = stored != NULL && epoch == stored->epoch && hash != session->hash;
    census->wanted -= census->wanted > 0;
    /* An evaluation is O(members), so skip those that cannot change anything. */
    if (census->wanted == 0 || is_fork || epoch > session->floor) {
        coordinator->next_ns = 0;
    }
    session->floor = max_of(session->floor, epoch);
    session->fork_epoch = max_of(session->fork_epoch, is_fork ? epoch : 0);
}

/* Chooses the record to work from, and hands out a stored one that this node lacks. */
static void take_outcome(struct coordinator *coordinator, struct round *round) {
    struct store_session *session = &coordinator->session;
    const struct topology_record *held = round->situation.survey->cluster->record;
    if (round->outcome == OUTCOME_READ || round->outcome == OUTCOME_FULL_READ) {
        /* A recovery may have been applied although its swap timed out. */
        if (coordinator->change.is_recovery && session->content == CONTENT_RECORD) {
            const uint64_t epoch =
                record_epoch_of_proposal(&session->record, coordinator->change.proposal);
            session->floor = max_of(session->floor, epoch);
        }
        store_session_validate(session, round->situation.survey);
    }
    const struct topology_record *stored = store_session_record(session);
    const bool is_usable =
        stored != NULL &&
        (held == NULL || (held->epoch <= stored->epoch && held->cluster_id == stored->cluster_id));
    round->record = is_usable ? stored : held;
    if (is_usable && round->outcome != OUTCOME_NONE && coordinator->held_epoch < stored->epoch) {
        round->output->record = session->bytes;
        round->output->record_bytes = session->size;
    }
    /* Check for a fork only now, so that a recovery from it can start from the newest epoch. */
    store_session_check_fork(session, round->situation.survey);
    round->is_current = session->health == HENGE_STORE_OK && round->record == stored &&
                        session->floor <= (stored == NULL ? 0 : stored->epoch);
    if (session->health == HENGE_STORE_OK && !round->is_current) {
        session->read_ns = 0; /* another coordinator has written to the store */
    }
}

static void take_census(struct coordinator *coordinator, struct round *round) {
    struct census *census = &coordinator->census;
    const struct store_session *session = &coordinator->session;
    const struct change *change = &coordinator->change;
    /* A recovery expects the store to be behind, and needs only to reach it. */
    const bool is_void = change->is_recovery ? session->content == CONTENT_UNKNOWN
                                             : session->health != HENGE_STORE_OK ||
                                                   (census->session != session->number &&
                                                    census->stage != CENSUS_NONE);
    census->session = session->number;
    if (is_void) {
        census->stage = CENSUS_NONE;
    } else if (census->stage == CENSUS_CHECKING && !session->is_in_flight) {
        census->stage = CENSUS_CONFIRMED;
    }
    /* The census goes to the roster of the held record, so it waits for the adoption. */
    if (coordinator->held_epoch != 0 &&
        (change->is_recovery ? !is_void : session->health == HENGE_STORE_OK)) {
        round->awaited = census_advance(census, &round->situation, round->record,
                                        change->is_recovery ? &change->copy.batch : NULL);
    }
}

static void read_if_due(struct coordinator *coordinator, struct round *round) {
    struct store_session *session = &coordinator->session;
    struct situation *situation = &round->situation;
    const bool ends_census = coordinator->census.stage == CENSUS_ANSWERED;
    if (session->is_in_flight || round->awaits_confirmation ||
        !(coordinator->election.is_coordinator || change_is_pending(&coordinator->change))) {
        return;
    }
    if (!ends_census && !round->wants_full_read && situation->now_ns < session->read_ns) {
        situation->next_ns = time_earlier(situation->next_ns, session->read_ns);
        return;
    }
    if (ends_census) {
        coordinator->census.stage = CENSUS_CHECKING;
    }
    const bool is_full = ends_census || round->wants_full_read || session->read_ns == 0;
    store_session_read(session, is_full, situation->now_ns);
    round->output->store_request = &session->request;
}

static void evaluate(struct coordinator *coordinator, struct round *round) {
    const struct store_session *session = &coordinator->session;
    const struct survey *survey = round->situation.survey;
    struct change *change = &coordinator->change;
    take_outcome(coordinator, round);
    if (change_is_pending(change)) {
        change_settle(coordinator, round);
    }
    round->is_in_majority = true;
    if (round->record != NULL) {
        if (!watches_update(&coordinator->watches, survey, round->record,
                            round->situation.now_ns)) {
            round->situation.next_ns = round->situation.now_ns + NO_MEMORY_RETRY_NS;
            return;
        }
        take_census(coordinator, round);
        round->is_in_majority = election_may_propose(survey, round->record, coordinator->name);
    }
    if (!round->is_in_majority) {
        watches_restart_out_delay(&coordinator->watches);
    }
    const bool is_confirmed =
        round->record == NULL ||
        (coordinator->census.stage == CENSUS_CONFIRMED && !change->is_recovery);
    round->is_current = round->is_current && is_confirmed;
    coordinator->may_propose =
        session->health == HENGE_STORE_OK && is_confirmed && round->is_in_majority;
    if (change_is_pending(change) && !session->is_in_flight) {
        change_advance(coordinator, round);
    }
    if (coordinator->election.is_coordinator && coordinator->may_propose && round->is_current &&
        !session->is_in_flight) {
        proposals_advance(coordinator, round);
    }
    coordinator->census.is_for_swap &= round->awaits_confirmation;
    read_if_due(coordinator, round);
}

static void run_round(struct coordinator *coordinator, const struct coordinator_input *input,
                      struct coordinator_output *output) {
    struct survey survey;
    struct round round = {.output = output,
                          .situation = {.survey = &survey,
                                        .watches = &coordinator->watches,
                                        .planned = &coordinator->planned,
                                        .self = coordinator->name,
                                        .reuses_names = coordinator->reuses_names,
                                        .now_ns = input->now_ns,
                                        .wall_ms = input->wall_ms,
                                        .next_ns = input->now_ns + EVALUATION_PERIOD_NS}};
    struct store_session *session = &coordinator->session;
    session->floor = max_of(session->floor, coordinator->held_epoch);
    if (input->store_result != NULL && session->is_in_flight) {
        round.outcome = store_session_complete(session, input->store_result, input->now_ns);
    }
    if (blame_take_survey(coordinator->memory, &input->cluster, &survey)) {
        evaluate(coordinator, &round);
        survey_release(&survey);
    } else {
        /* The outcome has not been validated, so start over with a new session. */
        coordinator->change.is_in_doubt |= coordinator->change.is_swapping;
        if (!session->is_in_flight) {
            coordinator->change.is_swapping = false;
            deactivate(coordinator);
        }
        round.situation.next_ns = input->now_ns + NO_MEMORY_RETRY_NS;
    }
    coordinator->next_ns = round.situation.next_ns;
}

static void describe_store(struct coordinator *coordinator, struct coordinator_output *output) {
    const struct store_session *session = &coordinator->session;
    if (!coordinator->election.is_coordinator) {
        return;
    }
    const bool cannot_write =
        session->health == HENGE_STORE_OK && session->write_health != HENGE_STORE_UNKNOWN;
    output->store = cannot_write ? session->write_health : session->health;
    output->store_reason = cannot_write ? session->write_reason : session->reason;
    output->may_propose = coordinator->may_propose && !cannot_write;
    if (output->store == coordinator->logged_health || output->store == HENGE_STORE_UNKNOWN) {
        return;
    }
    if (output->store != HENGE_STORE_OK) {
        log_write(coordinator->log, HENGE_LOG_WARN, "topology: the store is unusable: %s",
                  output->store_reason);
    } else if (coordinator->logged_health != HENGE_STORE_UNKNOWN) {
        log_write(coordinator->log, HENGE_LOG_INFO, "topology: the store is usable again");
    }
    coordinator->logged_health = output->store;
}

static bool has_duties(const struct coordinator *coordinator, struct election election) {
    return election.is_coordinator || change_is_pending(&coordinator->change) ||
           coordinator->session.is_in_flight;
}

static uint64_t held_epoch_of(const struct coordinator_cluster *cluster) {
    return cluster->record == NULL ? 0 : cluster->record->epoch;
}

static bool is_due(const struct coordinator *coordinator, const struct coordinator_input *input) {
    return input->now_ns >= coordinator->next_ns || input->store_result != NULL ||
           input->cluster.peers_version != coordinator->peers_version ||
           held_epoch_of(&input->cluster) != coordinator->held_epoch;
}

bool coordinator_has_work(const struct coordinator *coordinator,
                          const struct coordinator_input *input) {
    return is_due(coordinator, input) &&
           has_duties(coordinator, election_hold(&input->cluster, coordinator->name));
}

void coordinator_step(struct coordinator *coordinator, const struct coordinator_input *input,
                      struct coordinator_output *output) {
    *output = (struct coordinator_output){.change_reason = "", .store_reason = ""};
    const struct coordinator_cluster *cluster = &input->cluster;
    if (is_due(coordinator, input)) {
        coordinator->peers_version = cluster->peers_version;
        coordinator->held_epoch = held_epoch_of(cluster);
        coordinator->election = election_hold(cluster, coordinator->name);
        if (has_duties(coordinator, coordinator->election)) {
            run_round(coordinator, input, output);
            coordinator->is_active = true;
        } else {
            if (coordinator->is_active) {
                deactivate(coordinator);
            }
            coordinator->next_ns = TIME_NEVER;
        }
    }
    output->next_ns = coordinator->next_ns;
    output->census_id = is_asking(&coordinator->census) ? coordinator->census.id : 0;
    output->fork_epoch = coordinator->session.fork_epoch;
    output->exceeded =
        input->now_ns < coordinator->exceeded_ns ? coordinator->exceeded : LIMIT_NONE;
    output->lacks_space = input->now_ns < coordinator->lacks_space_ns;
    describe_store(coordinator, output);
}
