/* services/topology/stop_set.h - the members and their ranges, as seen by a check of
 * henge/maintenance.h. It borrows from the entered view, so it is valid for only one call. */
#ifndef SERVICES_TOPOLOGY_STOP_SET_H
#define SERVICES_TOPOLOGY_STOP_SET_H

#include "henge/maintenance.h"
#include "services/topology/topology_internal.h"

struct stop_member {
    const char *name; /* NULL: the slot is not in use */
    const char *zone, *advertised_zone;
    const char *problem; /* why an owner does not count toward a quorum, or NULL */
    bool is_owner;       /* in either ring */
    bool is_elector;     /* as in coordinator/election.h */
    bool is_present;     /* alive, and it has answered the roll call */
    bool is_coordinator; /* present, and able to record an epoch */
    bool has_gray_failure;
    bool is_stopping;
};

struct stop_set {
    struct memory *memory;
    const struct henge_view *view;
    struct henge_ring *empty_ring;
    struct stop_member *members; /* by slot */
    uint32_t slots;
};

/* Returns false if out of memory. Call stop_set_release in either case. */
bool stop_set_survey(struct stop_set *set, struct henge_topology *topology,
                     const struct roll_call_result *roll_call);
void stop_set_release(struct stop_set *set);

/* Marks the members in the query as stopping. Returns HENGE_NOT_FOUND, and names the member in
 * `reason`, if one is unknown. */
enum henge_status stop_set_select(struct stop_set *set, const struct henge_stop_query *query,
                                  char reason[HENGE_REASON_BYTES]);

/* Starts a walk whose moves have the owners in `new_slots`: for every range of the current ring, or
 * for those ranges of the next ring that differ from it. */
void stop_set_walk(const struct stop_set *set, enum henge_ring_which which,
                   struct henge_ring_diff_cursor *cursor_out);

/* Returns how many of these owners are healthy in excess of a quorum, which is negative if there is
 * no quorum. Owners that are stopping count only if `is_before_stop`. */
static inline int stop_set_spare_owners(const struct stop_set *set, const uint16_t *slots,
                                        uint32_t count, bool is_before_stop) {
    int spare = -(int)(count / 2 + 1);
    for (uint32_t i = 0; i < count; i++) {
        const struct stop_member *member = &set->members[slots[i]];
        spare += member->problem == NULL && (is_before_stop || !member->is_stopping);
    }
    return spare;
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

#endif
