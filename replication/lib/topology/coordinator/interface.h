/* replication/lib/topology/coordinator/interface.h - decides each next epoch of a managed topology.
 *
 * A sans-I/O state machine that one thread at a time drives on every member that has a store:
 *
 *     coordinator_step(coordinator, &input, &output);
 *     ... adopt output.record, begin output.store_request, send the census, update the report ...
 *
 * Step again at output.next_ns, and after any input has changed. A step does almost nothing unless
 * this member is one of the few coordinators or has a change request.
 *
 * Invariant: a record is handed out only if it was read from the store or its swap succeeded. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_INTERFACE_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_INTERFACE_H

#include "core/managed/record/topology_record.h"
#include "replication/lib/topology/coordinator/expiry_stance.h"
#include "replication/lib/topology/coordinator/report.h"

struct coordinator; /* opaque */

/* A member's gossip state. */
struct coordinator_peer {
    const char *name, *zone, *region, *role;
    const char *report; /* the value of TOPOLOGY_REPORT_KEY, or NULL */
    const char *faults; /* the value of FAULT_REPORT_KEY, or NULL */
    const char *space;  /* the value of SPACE_REPORT_KEY, or NULL */
    const char *hash;   /* the value of KEY_HASH_METADATA_KEY, or NULL */
    const uint8_t *choices;
    uint8_t choices_bytes;
    uint16_t vnodes;
    uint16_t weight; /* as advertised; 0 if its role owns no keys */
    enum henge_member_status status;
    enum henge_ring_state ring_state;
    bool is_confirmed;  /* it is SUSPECT, and there is enough evidence to mark it down */
    bool is_failing;    /* HENGE_FAILING */
    bool is_reduced;    /* its health has lowered `weight` or `vnodes` */
    bool has_transfers; /* in gossip mode only; `digest` is then that of their marker */
    uint32_t digest;
    bool has_replica; /* it runs henge/replica.h */
    enum expiry_stance expiry;
};

/* Gossip does not carry whether a suspect's port is closed. So whenever the peers change, a member
 * that may propose probes those for which this returns true. */
static inline bool peer_needs_probe(enum henge_member_status status, bool is_confirmed) {
    return status == HENGE_SUSPECT && !is_confirmed;
}

/* Returns true if the peer's storage engine cannot follow the record, which may be NULL. The peer
 * may still hold an earlier record. */
static inline bool peer_lacks_expiry(const struct coordinator_peer *peer,
                                     const struct topology_record *record) {
    return record != NULL && record->has_expiry && peer->expiry == EXPIRY_UNSUPPORTED;
}

/* The cluster as this node sees it. Pointers need only be valid during the call. */
struct coordinator_cluster {
    const struct topology_record *record; /* the newest that this node holds, or NULL */
    uint8_t salt[16];

    /* All listed members in name order, including this one and those that are DEAD or LEFT. */
    size_t peers_count;
    void (*peer_at)(const void *context, size_t index, struct coordinator_peer *peer_out);
    const void *context;
    uint64_t peers_version; /* changes whenever a peer or one of the fields below does */

    /* For HENGE_CHANGE_INIT; ignored if there is a record. */
    const struct henge_ring *ring; /* the current ring */
    uint64_t installed_version;    /* of the last ring that the application installed, or 0 */
    const void *installed;         /* its member list (ring/member_list.h), or NULL */
    size_t installed_bytes;

    /* As in this member's struct henge_topology_options. */
    enum henge_placement placement;
    uint32_t partitions_max;
};

struct coordinator_input {
    uint64_t now_ns;  /* monotonic */
    uint64_t wall_ms; /* for the history and missed_since; safety does not depend on it */
    struct coordinator_cluster cluster;
    /* The completed request's result, passed once; or NULL. */
    const struct henge_store_result *store_result;
};

/* Pointers are valid until the next step, unless stated otherwise. */
struct coordinator_output {
    uint64_t next_ns; /* UINT64_MAX: no deadline */
    /* If not NULL, start this request. It stays valid until its result has been passed to a
     * step. */
    const struct henge_store_request *store_request;
    const uint8_t *record; /* if not NULL, a committed record that is newer: adopt and spread it */
    size_t record_bytes;
    /* Set by every step. While it is not 0, ask the roster of the record that this node holds which
     * epoch they have, and keep asking those that are silent. A new ID starts a new census. */
    uint64_t census_id;

    bool has_change_ended; /* with the fields of HENGE_TOPOLOGY_CHANGE_ENDED: */
    enum henge_status change_status;
    uint64_t change_epoch;
    const char *change_reason;

    /* Set by every step. UNKNOWN, false and "" unless this member is a coordinator. */
    enum henge_store_health store;
    bool may_propose;
    const char *store_reason;
    /* Set by every step, for the report. */
    uint64_t fork_epoch;
    enum topology_limit exceeded; /* the limit that keeps blocking an automatic change */
    bool lacks_space;             /* a member's disk space keeps blocking one */
};

struct coordinator_options {
    struct memory *memory;
    const struct henge_log *log; /* may be NULL; must outlive the coordinator */
    const char *name;            /* of this member; copied */
    const char *label;           /* the cluster's label, or NULL */
    uint64_t seed;               /* must differ between members and between runs */
    uint32_t init_members, replicas, out_after_ms; /* as in struct henge_topology_options */
    bool reuses_names;                             /* topology.reuse_names */
};

/* Returns NULL if out of memory. */
struct coordinator *coordinator_create(const struct coordinator_options *options);
/* Close the store first if a request is in flight. NULL is ignored. */
void coordinator_destroy(struct coordinator *coordinator);

/* If memory runs out, the step sets a deadline at which it tries again. */
void coordinator_step(struct coordinator *coordinator, const struct coordinator_input *input,
                      struct coordinator_output *output);
/* Returns false if that step would take almost no time. Otherwise it may plan a change. */
bool coordinator_has_work(const struct coordinator *coordinator,
                          const struct coordinator_input *input);

/* Passes on a member's census answer: the cluster ID, epoch and hash64 of the record that it held
 * after the census started, or zeros. Step afterwards. */
void coordinator_census_answer(struct coordinator *coordinator, uint64_t census_id,
                               const char *name, uint64_t cluster_id, uint64_t epoch,
                               uint64_t hash);

struct coordinator_changes {
    const struct henge_change *all; /* full-size structs */
    size_t count;
    uint64_t if_epoch;   /* 0: any */
    uint32_t timeout_ms; /* from the next step; 0: 10000 */
    bool may_propose;    /* for a plan: the member that would record them may propose */
};

/* Like henge_topology_change. The changes are copied. Step afterwards. May return HENGE_BUSY,
 * HENGE_INVALID or HENGE_NO_MEMORY. */
enum henge_status coordinator_change(struct coordinator *coordinator,
                                     const struct coordinator_changes *changes,
                                     char reason_out[HENGE_REASON_BYTES]);
/* The same in two parts, of which the first may be called while another thread is in a step. No
 * earlier request may be pending. The second does nothing if there is no deferred request. */
enum henge_status coordinator_defer_change(struct coordinator *coordinator,
                                           const struct coordinator_changes *changes,
                                           char reason_out[HENGE_REASON_BYTES]);
void coordinator_start_deferred_change(struct coordinator *coordinator);

/* The rest needs no coordinator, so members without a store can use it. */

/* Like henge_topology_plan. Sets all of the plan's fields except size_bytes. */
enum henge_status coordinator_plan(struct memory *memory, const struct coordinator_cluster *cluster,
                                   const struct coordinator_changes *changes,
                                   struct henge_topology_plan *plan_out,
                                   char reason_out[HENGE_REASON_BYTES]);

/* Finds the coordinator that acts or, if none can, the one whose report best explains why. Returns
 * its name, or NULL if no live member has a store. Stops at the first one that can act. */
const char *coordinator_find(const struct coordinator_cluster *cluster,
                             struct topology_report *report_out);

/* The first COORDINATORS live members with a store are coordinators. If none of them can act, the
 * following ones try in turn, up to COORDINATORS_MAX. */
enum { COORDINATORS = 3, COORDINATORS_MAX = 8 };

/* Which coordinators can use the store. Other members do not read it, so their access is unknown.
 * The names are borrowed from the cluster. */
struct store_access {
    uint32_t usable_count, failing_count;
    const char *first_usable;
    struct {
        const char *name;
        enum henge_store_health store;
    } failing[COORDINATORS_MAX];
};

struct store_access coordinator_store_access(const struct coordinator_cluster *cluster);

/* Returns true if only one coordinator is known to work, and others have failed. */
static inline bool store_access_is_fragile(const struct store_access *access) {
    return access->failing_count > 0 && access->usable_count == 1;
}

/* The electors are the owners in the current ring, except those that are permanently gone. */
static inline bool member_is_elector(const struct topology_member *member) {
    return member->weight != 0 && !(member_is_lost(member) && member->status == TOPOLOGY_DOWN);
}

/* Returns whether the reporting member is a witness: one that would remember an epoch that the
 * store has lost, because it runs on a disk that the record knows. A member that has no durable
 * data to lose counts as well. */
static inline bool report_is_of_witness(const struct topology_report *report,
                                        const struct topology_member *member) {
    return report->run != 0 &&
           (report->disk_id == member->disk_id || report->disk_id == member->former_disk_id ||
            disk_is_volatile(member->disk_id) || report->has_no_data);
}

#endif
