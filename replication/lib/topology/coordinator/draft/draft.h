/* replication/lib/topology/coordinator/draft/draft.h - the next epoch, while it is being composed.
 *
 * Transitions edit a draft's record and note what they did. Sealing derives the rest (fences,
 * rings_epoch, history) from the difference to the base, so that no transition can forget it. A
 * draft borrows strings from its base, the survey and the request, so it lasts for one step. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_DRAFT_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_DRAFT_H

#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/rings/planned_tables.h"
#include "replication/lib/topology/coordinator/watches/watches.h"

enum { DRAFT_SUMMARY_BYTES = 200 };

/* The inputs of transitions, other than the record. */
struct situation {
    const struct survey *survey;
    struct watches *watches;        /* up to date with the base */
    struct planned_table **planned; /* cached results of assignment.c, newest first */
    const char *self;
    bool reuses_names; /* topology.reuse_names */
    uint64_t now_ns, wall_ms;
    uint64_t next_ns;                /* transitions lower it to when they will be due */
    char reason[HENGE_REASON_BYTES]; /* why a change was refused, or has to wait */
    bool needs_operator;             /* waiting will not resolve that reason */
    enum topology_limit exceeded;    /* the limit, if any, that has refused a change */
    bool lacks_space;                /* a member's disk space has refused one */
};

struct draft {
    struct situation *situation;
    const struct topology_record *base; /* NULL: this is the first epoch */
    struct topology_record record;      /* shares the base's fences and history until sealed */
    uint32_t members_capacity, queue_capacity;
    enum topology_epoch_kind kind;
    bool has_moved;    /* the next ring has changed and has not been published */
    bool is_recovery;  /* every fence is raised */
    bool is_forecast;  /* queued changes are being tried, and the tables lag behind the weights */
    const char *topic; /* of the last note */
    uint32_t omitted;  /* notes that did not fit */
    char summary[DRAFT_SUMMARY_BYTES];
};

/* Copies the base, which may be NULL, into the following epoch. There is capacity for every peer,
 * every queued change, a suspended conversion and `changes_count` more. Returns false, with nothing
 * to release, if out of memory. */
bool draft_begin(struct draft *draft, struct situation *situation,
                 const struct topology_record *base, size_t changes_count);
/* Makes a copy on which to try changes. Returns false if out of memory. */
bool draft_fork(const struct draft *draft, struct draft *fork_out);
/* Releases a fork, after making it the draft if it `is_accepted`. */
void draft_conclude(struct draft *draft, struct draft *fork, bool is_accepted);
void draft_release(struct draft *draft);

/* Adds a member that is not in the roster and has no weight. Invalidates pointers to other
 * members. */
struct topology_member *draft_add(struct draft *draft, const char *name);
void draft_remove(struct draft *draft, struct topology_member *member);

/* Returns true if the next ring differs from the current one, whether or not it has been
 * published. */
bool draft_has_change(const struct draft *draft);
/* Returns true if the next ring is still the one that the base has published. */
static inline bool draft_keeps_change(const struct draft *draft) {
    return draft->base != NULL && change_has_next_ring(draft->base) && !draft->has_moved &&
           draft->record.change_epoch == draft->base->change_epoch;
}

/* Returns true if the draft's next table needs no planning, because it or a step was published. */
static inline bool draft_has_next_table(const struct draft *draft) {
    return draft_keeps_change(draft) || (change_runs_in_steps(&draft->record) && !draft->has_moved);
}

/* Adds "TOPIC: NAME" to the summary, or just the topic if `name` is NULL. */
void draft_note(struct draft *draft, const char *topic, const char *name);
static inline bool draft_has_notes(const struct draft *draft) {
    return draft->topic != NULL;
}

/* Sets the situation's reason, and returns `status`. */
enum henge_status draft_refuse(const struct draft *draft, enum henge_status status,
                               const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Returns whether the time has come. If not, lowers the situation's deadline. */
bool draft_is_due(const struct draft *draft, uint64_t at_ns);

/* Encodes the epoch into a block that the caller owns (HENGE_MEMORY_RING). Returns HENGE_REFUSED,
 * with a reason, if the record would be too large or invalid. May also return HENGE_NO_MEMORY. */
enum henge_status draft_seal(const struct draft *draft, uint64_t proposal, uint8_t **bytes_out,
                             size_t *size_out);

#endif
