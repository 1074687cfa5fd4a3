/* replication/lib/topology/coordinator/store/store_session.c - the coordinator's side of the store
 * protocol. */
#include "replication/lib/topology/coordinator/store/store_session.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/coordinator/recovery_epochs.h"
#include "replication/lib/topology/coordinator/salt_tag.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 3000, FULL_READ_EVERY = 8, BACKOFF_SHIFT_MAX = 3, LABEL_SHIFT = 48 };
#define READ_PERIOD_NS NS_PER_S
#define PAUSE_NS (2 * NS_PER_S) /* how late an operation may be without ending the session */
#define WRITE_PROBLEM_NS (30 * NS_PER_S)

void store_session_init(struct store_session *session, struct memory *memory, const char *label) {
    const bool has_label = label != NULL && label[0] != '\0';
    *session = (struct store_session){
        .memory = memory, .label_tag = has_label ? hash64_text(label) >> LABEL_SHIFT | 1 : 0};
}

uint64_t store_session_cluster_id(const struct store_session *session, uint64_t random) {
    return session->label_tag << LABEL_SHIFT | random >> (64 - LABEL_SHIFT) | 1;
}

static void forget_content(struct store_session *session) {
    if (session->content == CONTENT_RECORD) {
        topology_record_release(session->memory, &session->record);
    }
    memory_release(session->memory, session->bytes, session->size, HENGE_MEMORY_RING);
    session->bytes = NULL;
    session->size = 0;
    session->content = CONTENT_UNKNOWN;
    session->revision[0] = '\0';
}

void store_session_close(struct store_session *session) {
    forget_content(session);
    memory_release(session->memory, session->proposal, session->request.record_bytes,
                   HENGE_MEMORY_RING);
    *session = (struct store_session){.memory = session->memory,
                                      .label_tag = session->label_tag,
                                      .number = session->number + 1,
                                      .floor = session->floor,
                                      .fork_epoch = session->fork_epoch};
}

static void begin(struct store_session *session, uint64_t now_ns) {
    if (now_ns - session->ended_ns > READ_PERIOD_NS + PAUSE_NS) {
        session->number++;
    }
    session->is_in_flight = true;
    session->request.timeout_ms = TIMEOUT_MS;
    session->request_floor = session->floor;
    session->began_ns = now_ns;
}

void store_session_read(struct store_session *session, bool is_full, uint64_t now_ns) {
    /* A store that was wiped may reuse a revision, so do not rely on revisions for long. */
    is_full = is_full || ++session->reads % FULL_READ_EVERY == 0;
    session->request = (struct henge_store_request){.revision = is_full ? "" : session->revision};
    begin(session, now_ns);
}

void store_session_swap(struct store_session *session, uint8_t *bytes, size_t size,
                        uint64_t now_ns) {
    session->proposal = bytes;
    session->request = (struct henge_store_request){
        .is_swap = true, .revision = session->revision, .record = bytes, .record_bytes = size};
    begin(session, now_ns);
}

__attribute__((format(printf, 3, 4))) static void
distrust(struct store_session *session, enum henge_store_health health, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(session->reason, sizeof(session->reason), format, arguments);
    va_end(arguments);
    session->health = health;
    session->number++;
}

static enum henge_store_health health_of(enum henge_status status) {
    switch (status) {
    case HENGE_CORRUPT:
        return HENGE_STORE_CORRUPT;
    case HENGE_REFUSED:
        return HENGE_STORE_DENIED;
    case HENGE_FULL:
        return HENGE_STORE_FULL;
    case HENGE_NOT_FOUND:
        return HENGE_STORE_MISSING;
    case HENGE_UNSUPPORTED:
        return HENGE_STORE_UNSUPPORTED;
    case HENGE_INVALID:
        return HENGE_STORE_MISCONFIGURED;
    default:
        return HENGE_STORE_UNREACHABLE;
    }
}

static bool has_changed_nothing(enum henge_status status) {
    return status == HENGE_STALE || status == HENGE_REFUSED || status == HENGE_FULL ||
           status == HENGE_CORRUPT || status == HENGE_NOT_FOUND;
}

static void fail(struct store_session *session, enum henge_status status, const char *reason,
                 uint64_t now_ns) {
    forget_content(session);
    distrust(session, health_of(status), "%.*s", HENGE_REASON_BYTES - 1,
             reason[0] != '\0' ? reason : henge_status_text(status));
    const uint32_t failures = session->read_failures + session->write_failures;
    session->read_ns = now_ns + (READ_PERIOD_NS >>
                                 (failures < BACKOFF_SHIFT_MAX ? BACKOFF_SHIFT_MAX - failures : 0));
}

/* Takes ownership of the bytes. Returns false if out of memory. */
static bool set_content(struct store_session *session, uint8_t *bytes, size_t size) {
    forget_content(session);
    if (bytes == NULL) {
        return false;
    }
    session->bytes = bytes;
    session->size = size;
    session->hash = hash64(bytes, size);
    const enum henge_status status =
        topology_record_decode(session->memory, bytes, size, &session->record);
    session->content = status == HENGE_OK            ? CONTENT_RECORD
                       : status == HENGE_UNSUPPORTED ? CONTENT_LATER_FORMAT
                                                     : CONTENT_DAMAGED;
    return status != HENGE_NO_MEMORY;
}

static enum henge_status take_read(struct store_session *session,
                                   const struct henge_store_result *result) {
    const size_t size = result->record_bytes;
    if (result->status == HENGE_NOT_FOUND) {
        forget_content(session);
        session->content = CONTENT_NONE;
        (void)snprintf(session->absence, sizeof(session->absence), "%.*s",
                       (int)sizeof(session->absence) - 1,
                       result->reason[0] != '\0' ? result->reason : "the store has no record");
        return HENGE_OK;
    }
    if (result->status != HENGE_OK) {
        return result->status;
    }
    if (result->record == NULL && session->request.revision[0] != '\0' &&
        strncmp(result->revision, session->revision, HENGE_REVISION_BYTES) == 0) {
        return HENGE_OK;
    }
    if (result->record == NULL || size == 0 || size > HENGE_TOPOLOGY_RECORD_BYTES_MAX) {
        forget_content(session);
        session->content = CONTENT_DAMAGED;
    } else if (size != session->size || memcmp(result->record, session->bytes, size) != 0) {
        uint8_t *bytes = memory_alloc(session->memory, size, HENGE_MEMORY_RING);
        if (bytes != NULL) {
            memcpy(bytes, result->record, size);
        }
        if (!set_content(session, bytes, size)) {
            return HENGE_NO_MEMORY;
        }
    }
    (void)snprintf(session->revision, HENGE_REVISION_BYTES, "%.63s", result->revision);
    return HENGE_OK;
}

static enum store_outcome complete_swap(struct store_session *session,
                                        const struct henge_store_result *result, uint64_t now_ns) {
    uint8_t *bytes = session->proposal;
    const size_t size = session->request.record_bytes;
    session->proposal = NULL;
    if (result->status == HENGE_OK) {
        session->write_failures = 0;
        session->write_health = HENGE_STORE_UNKNOWN;
        if (!set_content(session, bytes, size)) {
            fail(session, HENGE_NO_MEMORY, "", now_ns);
            return OUTCOME_AMBIGUOUS;
        }
        (void)snprintf(session->revision, HENGE_REVISION_BYTES, "%.63s", result->revision);
        session->floor = max_of(session->floor, session->record.epoch);
        session->health = HENGE_STORE_OK;
        session->reason[0] = '\0';
        return OUTCOME_SWAPPED;
    }
    memory_release(session->memory, bytes, size, HENGE_MEMORY_RING);
    const bool is_conflict = result->status == HENGE_STALE;
    if (is_conflict) {
        /* Each conflict means a new revision, unless the store is faulty. Do not spin on that. */
        const uint64_t revision = hash64_text(session->revision);
        if (revision != session->conflict_revision) {
            session->conflict_revision = revision;
            session->read_ns = now_ns;
            return OUTCOME_CONFLICT;
        }
    }
    const bool is_rejected = has_changed_nothing(result->status);
    fail(session, result->status,
         is_conflict ? "the store rejects a swap at the revision that it has just returned; check "
                       "that its reads are linearizable"
                     : result->reason,
         now_ns);
    if (++session->write_failures > 1 || is_rejected) {
        session->write_health = session->health;
        session->write_failed_ns = now_ns;
    }
    memcpy(session->write_reason, session->reason, sizeof(session->reason));
    return is_rejected ? OUTCOME_REJECTED : OUTCOME_AMBIGUOUS;
}

enum store_outcome store_session_complete(struct store_session *session,
                                          const struct henge_store_result *result,
                                          uint64_t now_ns) {
    session->is_in_flight = false;
    session->ended_ns = now_ns;
    session->read_ns = now_ns + READ_PERIOD_NS;
    if (now_ns - session->began_ns > TIMEOUT_MS * NS_PER_MS + PAUSE_NS) {
        session->number++;
    }
    if (session->request.is_swap) {
        return complete_swap(session, result, now_ns);
    }
    if (session->write_health != HENGE_STORE_UNKNOWN &&
        now_ns - session->write_failed_ns > WRITE_PROBLEM_NS) {
        session->write_health = HENGE_STORE_UNKNOWN;
        session->write_failures = 0;
    }
    const bool is_full = session->request.revision[0] == '\0' || result->record != NULL ||
                         result->status == HENGE_NOT_FOUND;
    const enum henge_status status = take_read(session, result);
    if (status != HENGE_OK) {
        fail(session, status, status == result->status ? result->reason : "", now_ns);
        session->read_failures += session->read_failures < BACKOFF_SHIFT_MAX;
        return OUTCOME_READ_FAILED;
    }
    session->read_failures = 0;
    return is_full ? OUTCOME_FULL_READ : OUTCOME_READ;
}

uint64_t record_epoch_of_proposal(const struct topology_record *record, uint64_t proposal) {
    for (uint32_t i = 0; i < record->history_count; i++) {
        if (record->history[i].proposal == proposal) {
            return record->history[i].epoch;
        }
    }
    return 0;
}

/* Without a record, this node relies on its peers. If none of them has one either, all disks may
 * have been lost, and the stored record is ours if it has our label and names one of our
 * members. */
static bool is_ours(const struct store_session *session, const struct survey *survey) {
    const struct topology_record *stored = &session->record;
    if (survey->cluster->record != NULL) {
        return survey->cluster->record->cluster_id == stored->cluster_id;
    }
    bool has_other = false, is_named = false;
    for (size_t i = 0; i < survey->count; i++) {
        const struct peer *peer = &survey->peers[i];
        if (!peer_is_live(peer)) {
            continue;
        }
        if (peer->report.cluster_id == stored->cluster_id) {
            return true;
        }
        has_other |= peer_is_foreign(peer, stored);
        is_named |= topology_record_find(stored, peer->gossip.name) != NULL;
    }
    return !has_other && is_named &&
           (session->label_tag == 0 || stored->cluster_id >> LABEL_SHIFT == session->label_tag);
}

/* Two restores share a cluster ID if they were given the same restore ID. The first epoch after an
 * import therefore counts only if this coordinator has written it, or a member has received it. */
static bool is_of_another_restore(const struct store_session *session,
                                  const struct survey *survey) {
    const struct topology_record *held = survey->cluster->record;
    return held != NULL && record_is_import(held) && session->record.epoch > held->epoch &&
           session->floor <= held->epoch;
}

static const char *find_holder(const struct survey *survey) {
    for (size_t i = 0; i < survey->count; i++) {
        if (peer_is_live(&survey->peers[i]) && survey->peers[i].report.cluster_id != 0) {
            return survey->peers[i].gossip.name;
        }
    }
    return NULL;
}

void store_session_validate(struct store_session *session, const struct survey *survey) {
    const struct topology_record *stored = &session->record;
    /* A first read may have overlapped with another coordinator's initialization. */
    const char *holder = session->content == CONTENT_NONE ? find_holder(survey) : NULL;
    const bool lacks_held_record = holder != NULL && session->has_seen_holder;
    session->has_seen_holder = holder != NULL;
    if (session->content == CONTENT_LATER_FORMAT) {
        distrust(session, HENGE_STORE_CORRUPT,
                 "the stored record has a newer format; upgrade this member");
    } else if (session->content == CONTENT_DAMAGED) {
        distrust(session, HENGE_STORE_CORRUPT,
                 "the stored record is damaged, oversized or not a topology; check topology.store, "
                 "or overwrite the record with `henge topology recover`");
    } else if (session->content == CONTENT_NONE && session->request_floor != 0) {
        distrust(session, HENGE_STORE_BEHIND,
                 "%s, but the cluster is at epoch %" PRIu64
                 "; check topology.store, or run `henge topology recover` if the store was wiped",
                 session->absence, session->request_floor);
    } else if (lacks_held_record) {
        distrust(
            session, HENGE_STORE_BEHIND,
            "%s already holds a topology, which the store lacks; `henge status` there has the next step",
            holder);
    } else if (session->content == CONTENT_RECORD && !is_ours(session, survey)) {
        distrust(
            session, HENGE_STORE_FOREIGN,
            "the stored record belongs to another cluster (ID %016" PRIx64
            "); %sgive each cluster its own key in topology.store, and check data_dir",
            stored->cluster_id,
            survey->cluster->record == NULL
                ? "if this member cannot join it, check key_file, label and the seeds; otherwise "
                : "");
    } else if (session->content == CONTENT_RECORD && is_of_another_restore(session, survey)) {
        distrust(session, HENGE_STORE_FOREIGN,
                 "the stored record belongs to another cluster that was restored with the same "
                 "restore ID; give each cluster its own key in topology.store");
    } else if (session->content == CONTENT_RECORD &&
               salt_tag_contradicts(stored->cluster_id, survey->cluster->salt) &&
               !MUTANT(SALT_UNCHECKED)) {
        distrust(session, HENGE_STORE_FOREIGN,
                 "the stored record was made with another ring_salt; use the cluster's key file, "
                 "or a new one from `henge keygen --like OLD`");
    } else if (session->content == CONTENT_RECORD && stored->epoch < session->request_floor) {
        distrust(session, HENGE_STORE_BEHIND,
                 "the store is at epoch %" PRIu64 ", but the cluster is at epoch %" PRIu64
                 "; if the store was restored from a backup, run `henge topology recover`",
                 stored->epoch, session->request_floor);
    } else {
        session->health = HENGE_STORE_OK;
        session->reason[0] = '\0';
        if (session->content == CONTENT_RECORD) {
            session->floor = max_of(session->floor, stored->epoch);
        }
    }
}

/* What a former or lost member has seen no longer matters. */
static bool can_confirm_fork(const struct peer *peer, const struct topology_record *record) {
    const struct topology_member *member = topology_record_find(record, peer->gossip.name);
    return peer_is_live(peer) && peer->report.cluster_id == record->cluster_id &&
           (member == NULL || (member_is_in_a_ring(member) && !member_is_lost(member)));
}

void store_session_check_fork(struct store_session *session, const struct survey *survey) {
    const struct topology_record *stored = store_session_record(session);
    const struct topology_record *held = survey->cluster->record;
    if (stored == NULL) {
        return;
    }
    const struct topology_trace trace =
        held != NULL ? topology_record_trace(held, "") : (struct topology_trace){0};
    if (topology_record_contradicts(stored, &trace)) {
        session->fork_epoch = max_of(session->fork_epoch, trace.epoch);
    }
    for (size_t i = 0; i < survey->count; i++) {
        const struct peer *peer = &survey->peers[i];
        if (peer->report.fork_epoch > session->fork_epoch && can_confirm_fork(peer, stored)) {
            session->fork_epoch = peer->report.fork_epoch;
        }
    }
    if (fork_is_unresolved(session->fork_epoch, stored)) {
        distrust(session, HENGE_STORE_BEHIND,
                 "members have received different records for epoch %" PRIu64
                 ", so writes may have been lost; give all coordinators the same topology.store, "
                 "back up every member, then run `henge topology recover`",
                 session->fork_epoch);
    }
}
