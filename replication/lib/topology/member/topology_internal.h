/* topology_internal.h - the state behind henge/topology.h. One application thread
 * at a time uses it. A replica's topology leaves its disk writes and the coordinator's steps to
 * other threads (core/background/offload.h).
 *
 * Invariant: the node answers requests in an epoch only after it has synced that epoch, no thread
 * holds an older view, and the epoch names this member's disk.
 *
 * Each file calls only those listed before it:
 *
 *   member/       member_file.c   NAME.topology in data_dir
 *                 holdings.c      owned ranges, and DELETE
 *                 identity.c      the IDs of the disk and the run, and rollbacks
 *                 existing.c      records from before the member was given ranges
 *                 placement.c     the ring salt, and the data of gossip mode
 *                 readiness.c     syncing, the grace period, and when the node admits requests
 *                 fetches.c       FETCH and CANCELLED, and arrivals
 *                 primaries.c     GAINED and LOST
 *                 roll_call.c     asks which members are running, for stop_check.c
 *                 steering.c      drives the coordinator, the store and the census
 *   health/       availability.c  compares the record with gossip
 *                 status.c        status, roster and history
 *                 assessment.c    the facts behind the next step, which advice.c chooses
 *                 journal.c       logs epochs, and what blocks progress
 *                 conditions.c    the rules of the topology's health conditions
 *                 health.c        samples their inputs, and publishes them and the metrics
 *   maintenance/  backup.c        export and import of the record
 *                 stop_check.c    henge/maintenance.h, with stop_set.c and stop_batch.c
 *   Public        calls.c         runs the functions of other threads
 *                 poll.c          henge_topology_poll and the report
 *                 topology.c      the other public functions
 *
 * Functions that return bool return false when out of memory, unless they say otherwise. */
#ifndef REPLICATION_LIB_TOPOLOGY_MEMBER_TOPOLOGY_INTERNAL_H
#define REPLICATION_LIB_TOPOLOGY_MEMBER_TOPOLOGY_INTERNAL_H

#include "base/log.h"
#include "base/log_pace.h"
#include "base/map.h"
#include "base/random.h"
#include "core/managed/record/change_phase.h"
#include "core/roles/topology_link.h"
#include "core/service/node_topology.h"
#include "core/background/offload.h"
#include "core/events/subscriptions.h"
#include "core/service/service.h"
#include "henge/health.h"
#include "core/managed/record/fault_report.h"
#include "core/managed/record/range_walk.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/advice/advice.h"
#include "replication/lib/topology/coordinator/interface.h"
#include "replication/lib/topology/member/extensions.h"
#include "replication/lib/topology/member/health_state.h"
#include "replication/lib/topology/member/readiness_state.h"
#include "services/transfers/ranges.h"
#include <string.h>

/* Whether the record places keys in the same way as this member's data. */
enum placement_state {
    PLACEMENT_UNCHECKED = 0,
    PLACEMENT_MATCHES,
    PLACEMENT_OTHER_HASH,
    PLACEMENT_OTHER_SALT,
    PLACEMENT_OTHER_REPLICAS
};

struct pin_job {
    struct offload offload;
    const struct henge_config *config;
    uint64_t cluster_id, assumed_epoch;
    bool is_written;
    int error;
};

struct placement {
    /* partition_health.c: the rings_epoch that it has checked, and what it has logged. */
    uint64_t layout_epoch, layout_digest;
    bool has_logged_setting;
    uint32_t marker_digest, saved_digest; /* of the data of gossip mode; 0: unknown */
    /* A rings_epoch for which nothing proves that the keys were stored under this salt, or 0. */
    uint64_t assumed_epoch;
    struct pin_job pin_job;
    bool is_pin_failing;
    uint64_t pin_ns;
    bool is_pinned;
    enum placement_state state;
    struct key_hash hash;    /* this member's */
    uint32_t record_hash_id; /* with PLACEMENT_OTHER_HASH */
    uint32_t other_replicas; /* with PLACEMENT_OTHER_REPLICAS: the number that the data has */
    struct log_pace log;
};

struct existing {
    enum { EXISTING_ACCEPTED = 0, EXISTING_UNKNOWN, EXISTING_KNOWN, EXISTING_REJECTED } state;
    struct existing_records records;
    uint64_t ring;       /* the fingerprint of the ring of gossip mode */
    uint32_t replicas;   /* with which the records are compared; 0: the default */
    bool was_replicated; /* transfers have shared the records with other members */
};

struct holdings {
    uint64_t rings_epoch;
    uint64_t since_epoch;   /* the first epoch seen with these rings; 0: the sets are incomplete */
    struct ranges current;  /* owned in the current ring */
    struct ranges pending;  /* owned only in the next ring */
    struct ranges owned;    /* either */
    struct ranges stored;   /* may have keys, and is in neither of the sets below */
    struct ranges expiring; /* deletable at expiry_ns */
    struct ranges deletable;
    uint64_t quiesced_ns; /* since when no thread has used other rings */
    uint64_t expiry_ns;
};

/* In order of priority. */
enum job_kind {
    JOB_REFILL = 0, /* the current ranges of a member that has lost its disk */
    JOB_CATCH_UP,   /* the writes that it missed in its current ranges */
    JOB_GAIN,       /* its pending ranges */
    JOB_COUNT
};

/* Whether enough sources of a range can be expected to answer. Fetches start in this order. */
enum outlook {
    OUTLOOK_GOOD = 0,
    OUTLOOK_DOUBTFUL, /* it depends on a source that is running, but marked down */
    OUTLOOK_BLOCKED,
    OUTLOOK_COUNT
};

struct job {
    uint64_t epoch; /* that created it; 0: there is no such job */
    struct ranges done;
    /* Ranges with a better outlook than `pass`, and those with that outlook below `plan_from`, are
     * done, being fetched, or without enough sources. */
    enum outlook pass;
    uint64_t plan_from;
    uint64_t arrivals, bytes; /* of the fetches that have arrived */
    bool has_displaced;       /* one of its fetches was displaced, and must be replanned */
    bool lacks_sources;
    bool is_reported;
};

enum fetch_state {
    FETCH_UNUSED = 0,
    FETCH_PLANNED, /* the application has not taken the event */
    FETCH_RUNNING,
    FETCH_CANCELLED /* the application has not been notified yet */
};

struct fetch {
    enum fetch_state state;
    enum job_kind kind;
    struct range range;
    uint64_t digest; /* of its sources */
    uint64_t bytes;  /* see topology_count_bytes */
    struct henge_topology_event event;
};

struct terms {
    struct term {
        struct range range;
        uint64_t token;
    } * all; /* ascending */
    uint32_t count, capacity;
};

struct primaries {
    uint64_t epoch, ready_epoch; /* for which `held` was computed */
    struct terms held, lost, gained;
    uint32_t taken;   /* events: first of `lost`, then of `gained` */
    bool is_deferred; /* there is a newer epoch, which waits until those have been taken */
};

/* One step of the coordinator. While it is pending, nothing else may use the coordinator. */
struct step_job {
    struct offload offload;
    struct henge_node *node;
    struct coordinator *coordinator;
    const struct henge_view *view; /* behind `input`; the job unpins it */
    struct coordinator_input input;
    struct coordinator_output output;
    enum henge_status adoption; /* of output.record */
};

struct steering {
    struct coordinator *coordinator; /* NULL: the member has no store */
    struct henge_topology_store store;
    struct step_job step;
    bool is_store_busy;
    bool has_store_result; /* that no step has been given yet */
    struct henge_store_result store_result;
    uint64_t probed_version; /* the peers_version whose suspects were probed */
    struct node_census *census;
    uint64_t census_id;
    uint64_t census_epoch; /* the rings_epoch of the roster that it asks */
    char (*census_names)[HENGE_NAME_BYTES];
    uint32_t census_count;
    int census_fd;
    enum henge_store_health health;
    bool may_propose;
    char store_reason[HENGE_REASON_BYTES];
    uint64_t change_id; /* of the last henge_topology_change; 0: its end has been delivered */
    bool has_change_ended;
    struct henge_topology_event change_ended;
    char change_reason[HENGE_REASON_BYTES];
    struct log_pace adoption_log;
};

struct roll_call_result {
    uint64_t number;    /* 0: there is none */
    struct map present; /* the name hashes of the members that have answered with a current epoch */
    uint64_t latest_epoch; /* among the answers */
    bool has_fork;
};

struct roll_call {
    struct roll_call_result running, finished;
    struct node_census *census; /* NULL: none is running */
    uint64_t *hashes;           /* of the names of the members that it asks */
    size_t capacity;
    uint32_t missing;
    struct topology_id held; /* by this node, when it began */
    uint64_t last_number, wanted_number;
    uint64_t requested_ns, deadline_ns, finished_ns;
    bool is_requested; /* since the last poll */
};

/* A copy of one epoch, and what the members report about it. Made only on demand. */
struct survey {
    bool is_fresh; /* there has been no poll since the last refresh */
    uint64_t peers_version;
    uint8_t *bytes;
    size_t size;
    struct topology_record record; /* epoch 0: there is none */
    struct survey_member {
        struct copy_lag lag;
        double gain; /* its pending ranges, as a fraction of all hashes */
        double progress;
        uint64_t gained_bytes, recovered_bytes; /* as in its report, if that is current */
        enum henge_presence presence;
        bool is_in_other_zone;
        bool is_fetching, has_fault, is_empty;
        bool is_blocking;   /* it is waited for, and fetching will not change that */
        bool is_waited_for; /* by the change in progress */
    } * members;            /* by roster index */
    double least_progress;  /* among those that are waited for; 0 if one of them is blocking */
    struct henge_topology_status status;
    char coordinator[HENGE_NAME_BYTES];
};

struct journal {
    uint64_t epoch, rings_epoch, status_epoch;   /* as last logged */
    uint64_t change_epoch, change_ns, survey_ns; /* change_ns: when it last made progress */
    double change_progress;
    uint64_t fetch_mark, fetch_ns; /* the same for this member's fetches */
    struct log_pace change_log, fetch_log, reader_log, report_log;
};

struct advice_state {
    char text[ADVICE_BYTES];
    uint64_t epoch;                         /* on which it is based */
    bool is_change_stalled, is_udp_blocked; /* likewise */
    bool is_forked;                         /* likewise */
    enum contact contact;                   /* likewise */
    uint64_t established_ns; /* when that becomes CONTACT_ESTABLISHED; 0: there was none */
    uint64_t logged_hash;
};

struct calls {
    _Atomic(struct topology_call *) pending; /* the only field that other threads use */
    bool is_running;
    uint64_t change_id; /* of the last change that a call has requested */
    bool has_change_ended;
    struct henge_topology_event change_ended;
    char change_reason[HENGE_REASON_BYTES];
};

struct henge_topology {
    struct memory memory;
    struct henge_node *node;
    struct service_env *env;
    struct henge_reader *reader;
    struct henge_events *events;
    struct henge_topology_options options; /* with defaults except `replicas`; no `store` */
    struct random random;
    struct offload_owner offloading;
    int fd;             /* of a member with a store; otherwise -1, and that of `events` is used */
    bool is_claimed;    /* this is the node's one topology */
    bool has_withdrawn; /* see topology_withdraw */

    /* Set between view_enter and view_leave. */
    const struct henge_view *view;
    const struct topology_record *record; /* NULL: gossip mode */
    const struct topology_member *self;   /* NULL: this member is not in the roster */

    /* poll.c */
    uint64_t now_ns, next_ns;
    uint64_t view_number, peers_version;
    uint64_t followed_epoch;        /* that the jobs reflect */
    struct topology_trace seen;     /* of the record of the last poll */
    struct topology_link_call link; /* the results of the last call */
    struct topology_report report;
    char report_text[TOPOLOGY_REPORT_BYTES]; /* as advertised; empty: there is no pair */
    uint64_t progress_ns;                    /* when the reported progress may change next */
    enum { DRAINED_NOT = 0, DRAINED_DUE, DRAINED_REPORTED } drained;

    struct existing existing;
    struct placement placement;
    struct readiness readiness;
    struct holdings holdings;
    struct job jobs[JOB_COUNT];
    struct fetch *fetches;    /* options.fetches_max */
    uint64_t planned_members; /* the henge_view_fingerprint behind the jobs' outlooks */
    uint64_t last_id;
    struct primaries primaries;
    struct steering steering;
    struct roll_call roll_call;
    struct survey survey;
    struct advice_state advice;
    struct journal journal;
    struct calls calls;
    struct topology_health health;
};

/* Returns whether the node still exists in this process. */
static inline bool has_node(const struct henge_topology *topology) {
    /* Relaxed: the application orders henge_node_destroy and this call. */
    return topology->events != NULL && topology->events->forks == registry_forks() &&
           !atomic_load_explicit(&topology->events->has_ended, memory_order_relaxed);
}

static inline void view_use(struct henge_topology *topology, const struct henge_view *view) {
    const struct view_topology *managed = view->topology;
    const uint32_t index =
        managed == NULL ? HENGE_NO_SLOT : view_topology_index(managed, henge_view_self(view));
    topology->view = view;
    topology->record = managed == NULL ? NULL : &managed->record;
    topology->self = index == HENGE_NO_SLOT ? NULL : &managed->record.members[index];
}

/* Pins the latest view. Unlike a read-side critical section, a pin does not block other nodes
 * during a sync. */
static inline void view_enter(struct henge_topology *topology) {
    const struct henge_view *view;
    henge_reader_begin(topology->reader, &view);
    henge_view_pin(view);
    henge_reader_end(topology->reader);
    view_use(topology, view);
}

static inline void view_leave(struct henge_topology *topology) {
    henge_view_unpin(topology->view);
    topology->view = NULL;
    topology->record = NULL;
    topology->self = NULL;
}

/* The view must have a managed topology. */
static inline struct record_rings rings_of(const struct henge_view *view) {
    const struct view_topology *managed = view->topology;
    const bool has_change = change_has_next_ring(&managed->record);
    return (struct record_rings){.record = &managed->record,
                                 .current = henge_view_ring(view, HENGE_RING_CURRENT),
                                 .next = has_change ? henge_view_ring(view, HENGE_RING_NEXT) : NULL,
                                 .index_by_slot = managed->primaries.index_by_slot};
}

static inline bool has_recorded_disk(const struct henge_topology *topology) {
    return topology->self != NULL &&
           topology->self->disk_id == topology->readiness.identity.disk_id;
}

static inline const struct henge_log *log_of(const struct henge_topology *topology) {
    return topology->env->log;
}

/* Call this only during a poll. */
static inline void wake_at(struct henge_topology *topology, uint64_t ns) {
    topology->next_ns = time_earlier(topology->next_ns, ns);
}

/* Makes the descriptor readable, and the next poll a full one. */
static inline void wake_now(struct henge_topology *topology) {
    topology->next_ns = 0;
    if (has_node(topology)) {
        subscription_signal(topology->events);
    }
}

/* Returns a random number that is not 0. */
static inline uint64_t random_id(struct henge_topology *topology) {
    const uint64_t id = random_u64(&topology->random);
    return id != 0 ? id : 1;
}

static inline struct henge_topology_event event_of_range(enum henge_topology_event_type type,
                                                         struct range range) {
    return (struct henge_topology_event){
        .type = type, .reason = "", .after = range.first - 1, .until = range.last};
}

/* Logs a lasting problem at decreasing intervals. */
static inline void log_problem(struct henge_topology *topology, struct log_pace *pace,
                               enum henge_log_level level, const char *text) {
    uint32_t withheld;
    if (log_pace_is_due(pace, text, topology->now_ns, &withheld)) {
        log_write(log_of(topology), level, "%s: %s", topology->env->config->name, text);
    }
}

/* calls.c */
void calls_step(struct henge_topology *topology);
enum henge_status calls_next(struct calls *calls, struct henge_topology_event *event_out);

/* identity.c */
void identity_begin_run(struct henge_topology *topology);
void identity_renew_disk(struct henge_topology *topology);
/* Resumes a disk that this member's roster entry, which may be NULL, still names. Returns false if
 * it does not. */
bool identity_reclaim_disk(const struct topology_member *self, uint64_t disk_id,
                           struct disk_identity *identity_out);
/* Returns whether the disk has any record of this run. */
bool identity_knows_run(const struct disk_identity *identity, uint64_t run);
/* Checks the record against the disk's identity, before it is synced. */
void identity_vet(struct henge_topology *topology);
/* Returns whether this member stores keys without a data_dir, although some owner has had one. */
bool identity_lacks_data_dir(const struct henge_topology *topology);
/* Puts the synced epoch in the report. Needs a record, and holdings that follow it. */
void identity_vouch(struct henge_topology *topology);

/* existing.c */
/* In gossip mode: describes the records in the report. */
void existing_describe(struct henge_topology *topology);
/* Returns false if this member must not use the record, or not yet. */
bool existing_step(struct henge_topology *topology);

/* placement.c */
/* `saved` is the record in data_dir, or NULL. Fails as henge_topology_create does. */
enum henge_status placement_open(struct henge_topology *topology,
                                 const struct topology_record *saved,
                                 char reason[HENGE_REASON_BYTES]);
/* Finds the digest of a member's transfers. Returns false if it has none. */
bool placement_marker_digest(const struct henge_member *member, uint32_t *digest_out);
/* Call it before the first report, so that no coordinator sees one without the other. */
enum henge_status placement_advertise_hash(struct henge_topology *topology);
/* In gossip mode: describes this member's data in the report. */
void placement_describe(struct henge_topology *topology);
/* Returns false if this member must not use the record. */
bool placement_step(struct henge_topology *topology);

static inline bool placement_is_wrong(const struct placement *placement) {
    return placement->state > PLACEMENT_MATCHES;
}

/* readiness.c */
/* Loads the file, adopts its record and saves the new run. Fails as henge_topology_create does. */
enum henge_status readiness_open(struct henge_topology *topology, char reason[HENGE_REASON_BYTES]);
/* Asks the gossip thread, and updates topology->link. */
enum henge_status readiness_ask_node(struct henge_topology *topology);
/* Requires a record. */
void readiness_step(struct henge_topology *topology);
void readiness_close(struct henge_topology *topology);

/* holdings.c */
bool holdings_follow(struct henge_topology *topology);
/* Returns whether no thread can still admit a write under other rings. */
bool holdings_are_quiesced(const struct henge_topology *topology);
bool holdings_step(struct henge_topology *topology);
/* Returns false if there is no event. */
bool holdings_next_delete(struct henge_topology *topology, struct henge_topology_event *event_out);
void holdings_destroy(struct henge_topology *topology);
/* Shortens the range to the end of the ring's range that contains range->first. */
void ring_cut(const struct henge_ring *ring, struct range *range);

/* fetches.c */
/* Also returns true if there is no such job. */
bool job_is_done(const struct henge_topology *topology, enum job_kind kind);
/* Returns the fraction of the hash space that the job covers. */
double job_share(const struct henge_topology *topology, enum job_kind kind);
double job_progress(const struct henge_topology *topology, enum job_kind kind);
/* Returns the bytes that the job's fetches have received, including those that are still
 * running. */
uint64_t job_bytes(const struct henge_topology *topology, enum job_kind kind);
/* Brings the jobs and open fetches in line with a new epoch. */
bool fetches_follow(struct henge_topology *topology);
bool fetches_plan(struct henge_topology *topology);
/* Takes the event of a PLANNED or CANCELLED fetch. Returns false if there is none. */
bool fetches_next_in(struct henge_topology *topology, enum fetch_state state,
                     struct henge_topology_event *event_out);

/* primaries.c */
bool primaries_step(struct henge_topology *topology);
/* Returns false if there is no event. */
bool primaries_next(struct henge_topology *topology, struct henge_topology_event *event_out);
void primaries_clear(struct primaries *primaries, struct memory *memory);

/* roll_call.c; `node` is as for steering_close. */
/* Returns a roll call that began after the first call with this ticket, or NULL until one ends. */
const struct roll_call_result *roll_call_request(struct henge_topology *topology, uint64_t *ticket);
/* Requires a record. */
void roll_call_step(struct henge_topology *topology);
/* Frees the node's census. The roll call starts over when that is free again. */
void roll_call_cancel(struct henge_topology *topology, struct henge_node *node);
void roll_call_close(struct henge_topology *topology, struct henge_node *node);

/* steering.c */
/* Describes the entered view for the coordinator. */
struct coordinator_cluster steering_cluster(const struct henge_topology *topology);
/* Takes ownership of steering.store. Fails as henge_topology_create does. */
enum henge_status steering_open(struct henge_topology *topology, char reason[HENGE_REASON_BYTES]);
/* May move on to a newer view. */
void steering_step(struct henge_topology *topology);
/* `node` has been entered, or is NULL if that is impossible. */
void steering_close(struct henge_topology *topology, struct henge_node *node);

/* availability.c; these need a record. */
struct presence {
    enum henge_presence kind;
    bool is_failing, is_in_other_zone;
    bool has_fault;                /* it reports a gray failure, in itself or in a link */
    struct topology_report report; /* all zero if it has none */
    struct fault_report faults;
};

struct presence presence_of(const struct henge_topology *topology, uint32_t index);
/* Returns whether the member is an owner that runs on another disk than the recorded one. */
bool presence_lacks_disk(const struct henge_topology *topology, uint32_t index);
/* Unless most electors are witnesses, coordinators may record nothing
 * (coordinator/store/census.h). */
struct attendance {
    uint32_t electors, running, witnesses;
};
struct attendance availability_attendance(const struct henge_topology *topology);
/* Returns a live member that is in neither ring and reports a failing link, or NULL. Such a member
 * still forwards requests. */
const char *availability_unanswered_client(const struct henge_topology *topology);
/* Writes each member's enum owner_state according to gossip. A failing member may still serve, so
 * it gets the benefit of the doubt. */
void availability_states(const struct henge_topology *topology, uint8_t *states_out);
/* O(members) while all are healthy, otherwise O(virtual nodes). */
bool availability_measure(struct henge_topology *topology, struct availability *result_out);

/* A suspect counts as gone once a coordinator has marked it down. */
static inline bool presence_is_gone(enum henge_presence presence,
                                    const struct topology_member *member) {
    return presence == HENGE_PRESENCE_GONE ||
           (presence == HENGE_PRESENCE_SUSPECT && member->status == TOPOLOGY_DOWN);
}

/* Returns true if the member has failed or restarted, and the epoch does not reflect that. */
static inline bool presence_is_unrecorded(enum henge_presence presence,
                                          const struct topology_member *member) {
    return presence > HENGE_PRESENCE_SUSPECT && member->status != TOPOLOGY_DOWN;
}

/* status.c */
/* Surveys the entered view. If memory runs out, the previous survey remains. */
void survey_refresh(struct henge_topology *topology);
void survey_clear(struct survey *survey, struct memory *memory);

/* assessment.c; these need a record. */
/* Updates topology->advice.contact, and returns whether it has changed. */
bool assessment_track_contact(struct henge_topology *topology);
/* `marks` needs an entry for each member of the roster. The facts point to it. */
bool assessment_gather(struct henge_topology *topology, enum henge_store_health store,
                       uint32_t *marks, struct advice_facts *facts_out);
/* Updates topology->advice.text. `remedy_out` is the same, or "" if the step is optional. */
bool assessment_advise(struct henge_topology *topology, enum henge_store_health store,
                       char remedy_out[HENGE_CONDITION_TEXT_BYTES]);
/* Computes what the changes put at risk. */
bool assessment_loss(struct henge_topology *topology, const struct henge_change *changes,
                     size_t count, struct henge_topology_plan *plan);

/* journal.c */
/* Requires a record. */
void journal_step(struct henge_topology *topology);

/* health.c */
/* Requires an entered view. */
void health_publish(struct henge_topology *topology);
void health_withdraw(struct henge_topology *topology);
/* partition_health.c. The topology has a record. */
void partition_health_sample(struct henge_topology *topology);

/* poll.c */
/* Advertises topology->report if it has changed. */
enum henge_status report_publish(struct henge_topology *topology);

#endif
