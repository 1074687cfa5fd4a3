/* replication/lib/topology/maintenance/stop_set.h - the members and their ranges, as seen by a
 * check of henge/maintenance.h. It borrows from the entered view, so it is valid for only one
 * call. */
#ifndef REPLICATION_LIB_TOPOLOGY_MAINTENANCE_STOP_SET_H
#define REPLICATION_LIB_TOPOLOGY_MAINTENANCE_STOP_SET_H

#include "henge/maintenance.h"
#include "replication/lib/topology/member/topology_internal.h"

struct stop_member {
    const char *name; /* NULL: the slot is not in use */
    const char *zone, *advertised_zone;
    const char *problem; /* why an owner does not count toward a quorum, or NULL */
    bool is_owner;       /* in either ring */
    bool is_elector;     /* see member_is_elector */
    bool is_present;     /* alive, and it has answered the roll call */
    bool is_coordinator; /* present, and able to record an epoch */
    bool has_gray_failure;
    bool is_stopping;
    bool is_affected; /* it shares a range with a member that is stopping */
};

struct stop_set {
    struct memory *memory;
    const struct henge_view *view;
    const struct roll_call_result *roll_call;
    struct record_rings rings;
    struct stop_member *members; /* by slot */
    uint32_t slots;
    bool is_local; /* as in the query */
    /* By roster index: enum owner_state now, and once the chosen members have stopped. */
    uint8_t *before, *after;
};

/* Returns false if out of memory. Call stop_set_release in either case. */
bool stop_set_survey(struct stop_set *set, struct henge_topology *topology,
                     const struct roll_call_result *roll_call);
void stop_set_release(struct stop_set *set);

/* Marks the members in the query as stopping. Returns HENGE_NOT_FOUND, and names the member in
 * `reason`, if one is unknown. */
enum henge_status stop_set_select(struct stop_set *set, const struct henge_stop_query *query,
                                  char reason[HENGE_REASON_BYTES]);

/* Starts a walk over the ranges of the members that are stopping or have a problem, and brings
 * `before` and `after` up to date. */
void stop_set_walk(const struct stop_set *set, struct range_walk *walk_out);

static inline struct stop_member *stop_set_member(const struct stop_set *set, uint32_t index) {
    return &set->members[view_topology_slot(set->view->topology, index)];
}

/* The margin that remains for a failover once the members have stopped. */
struct failover_margin {
    uint32_t coordinators;
    uint32_t electors, needed_electors;
};

struct failover_margin stop_set_margin(const struct stop_set *set);

/* stop_batch.c: reduces the stopping members to at most `batch_max` that can stop together or, if
 * none can, to the first one. Returns false if out of memory. */
bool stop_batch_choose(struct stop_set *set, uint32_t batch_max);

/* stop_check.c: henge_topology_check_stop, once the roll call has ended. The view has been entered,
 * and the report is zeroed. */
enum henge_status stop_check_run(struct henge_topology *topology,
                                 const struct roll_call_result *roll_call,
                                 const struct henge_stop_query *query,
                                 struct henge_stop_report *report, char reason[HENGE_REASON_BYTES]);

#endif
