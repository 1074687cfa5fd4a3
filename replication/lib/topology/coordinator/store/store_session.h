/* replication/lib/topology/coordinator/store/store_session.h - reads and swaps the store's record,
 * and decides whether the store can be trusted.
 *
 * A session is an unbroken series of successful operations. An error or a pause ends it, because
 * the store may have been restored meanwhile, and the next session needs a new census.
 *
 * Invariant: a read is compared only with epochs that were known to be committed when it began.
 * The store is linearizable, so a lower epoch then proves that it has lost writes. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_STORE_STORE_SESSION_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_STORE_STORE_SESSION_H

#include "replication/lib/topology/coordinator/gossip/survey.h"

enum store_content {
    CONTENT_UNKNOWN = 0,
    CONTENT_NONE,
    CONTENT_RECORD,
    CONTENT_DAMAGED,
    CONTENT_LATER_FORMAT
};

struct store_session {
    struct memory *memory;
    uint64_t label_tag;  /* see store_session_cluster_id */
    uint64_t number;     /* changes when a session ends */
    uint64_t floor;      /* the highest epoch known to be committed */
    uint64_t fork_epoch; /* the highest one known to have two versions, or 0 */

    enum store_content content;
    char revision[HENGE_REVISION_BYTES];
    uint8_t *bytes;
    size_t size;
    uint64_t hash;                 /* of the bytes */
    struct topology_record record; /* CONTENT_RECORD */
    enum henge_store_health health;
    char reason[HENGE_REASON_BYTES];
    char absence[HENGE_REASON_BYTES / 2]; /* CONTENT_NONE: the store's explanation */

    /* A store that can be read but not written. */
    enum henge_store_health write_health; /* UNKNOWN: no such problem */
    char write_reason[HENGE_REASON_BYTES];
    uint64_t write_failed_ns;
    uint64_t conflict_revision; /* a hash of the revision at which a swap last conflicted */
    uint32_t write_failures, read_failures; /* in a row */

    bool is_in_flight;
    struct henge_store_request request;
    uint8_t *proposal; /* the record of the swap in flight */
    uint64_t request_floor;
    bool has_seen_holder; /* the last read found no record, although a member held one */
    uint64_t began_ns, ended_ns;
    uint64_t read_ns; /* when the next read is due */
    uint32_t reads;
};

enum store_outcome {
    OUTCOME_NONE = 0,
    OUTCOME_READ,      /* the revision is unchanged, and the store omitted the record */
    OUTCOME_FULL_READ, /* a swap may follow */
    OUTCOME_READ_FAILED,
    OUTCOME_SWAPPED,
    OUTCOME_CONFLICT,
    OUTCOME_REJECTED,
    OUTCOME_AMBIGUOUS
};

void store_session_init(struct store_session *session, struct memory *memory, const char *label);
/* Forgets everything but the floor and the fork. */
void store_session_close(struct store_session *session);

/* Returns a new cluster ID. Its upper bits are a hash of the cluster's label, which lets members
 * without any record distinguish their own cluster's record from that of another cluster with the
 * same member names. */
uint64_t store_session_cluster_id(const struct store_session *session, uint64_t random);

/* These fill session->request. The swap takes ownership of the bytes. */
void store_session_read(struct store_session *session, bool is_full, uint64_t now_ns);
void store_session_swap(struct store_session *session, uint8_t *bytes, size_t size,
                        uint64_t now_ns);
enum store_outcome store_session_complete(struct store_session *session,
                                          const struct henge_store_result *result, uint64_t now_ns);
/* Sets the health after a read has succeeded. */
void store_session_validate(struct store_session *session, const struct survey *survey);

/* Sets the health to BEHIND if this member or a live peer has seen two versions of an epoch, and no
 * recovery has followed. */
void store_session_check_fork(struct store_session *session, const struct survey *survey);

/* The stored record, if it is this cluster's and is not behind; otherwise NULL. */
static inline const struct topology_record *
store_session_record(const struct store_session *session) {
    return session->health == HENGE_STORE_OK && session->content == CONTENT_RECORD
               ? &session->record
               : NULL;
}

/* Returns the epoch that the proposal became, or 0 if the record's history lacks it. */
uint64_t record_epoch_of_proposal(const struct topology_record *record, uint64_t proposal);

#endif
