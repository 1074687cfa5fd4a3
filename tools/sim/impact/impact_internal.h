/* tools/sim/impact/impact_internal.h - the state behind impact.h.
 *
 *     impact.c           time, changes of the faults, and the result
 *     impact_rings.c     rings, disagreement and moved keys
 *     impact_flags.c     flags, and lookups without an owner
 *     impact_requests.c  failed and diverted requests
 *     impact_snapshot.c  the current state, for timelines
 *     impact_absences.c  deaths and absences */
#ifndef TOOLS_SIM_IMPACT_IMPACT_INTERNAL_H
#define TOOLS_SIM_IMPACT_IMPACT_INTERNAL_H

#include "base/map.h"
#include "tools/sim/impact/distinct.h"
#include "tools/sim/impact/impact_result.h"
#include "tools/sim/impact/request_shares.h"
#include <stddef.h>

enum observer_set {
    SET_RING,
    SET_NECESSARY_RING, /* the ring after only the necessary changes */
    SET_FLAGGED,
    SET_FALLBACK, /* the last choice among owners: unreachable, or flagged but only suspected */
    SET_CUT,      /* the direct link to them fails in some direction */
    OBSERVER_SETS
};

/* An observer counts the owners of its ring by zone. Row s < SCOPES has those that are flagged and
 * outside scope s. */
enum { ROW_FLAGGED = SCOPES, ROW_OWNERS, ZONE_ROWS };

struct impact_member {
    uint64_t ring_hash;
    uint32_t ring_size;
    uint32_t flags[SCOPES];         /* that it has on other members */
    uint64_t ownerless_ppb[SCOPES]; /* of its lookups */

    struct request_shares requests;
    bool are_requests_stale;
    bool is_partitioned; /* from some owner */

    bool may_count_absence; /* it has been absent or down */
    bool has_counted;       /* since it last lost the majority */
    bool owes_absence;
    uint32_t deaths; /* seen by owners, since it last lost the majority */

    struct impact_tally { /* since the mark */
        bool was_flagged[SCOPES], was_dead[SCOPES], has_left_ring[SCOPES];
        bool was_absent, has_absence, has_false_absence, has_healthy_absence;
        uint32_t rings;
        double keys_moved, keys_necessary;
    } tally;
};

/* The counters behind impact_snapshot. They cover the working observers, and are maintained from a
 * snapshot until the faults next change. */
struct impact_census {
    bool is_valid;
    struct impact_snapshot snapshot;
    struct memory memory;
    struct map holders; /* the number of observers, by ring hash */
    struct census_entry {
        uint32_t flags, reachable_flags; /* on member i */
        uint32_t rings;                  /* that have more than i holders */
    } * entries;
};

enum {
    SHARED_WORKING,
    SHARED_IMPAIRED,
    SHARED_ZONES,
    SHARED_SETS = SHARED_ZONES + REQUEST_ZONES_MAX
};

struct request_meter {
    uint64_t *sets; /* SHARED_SETS of them */
    bool is_stale;
    uint64_t mark_ns;
    struct request_sums { /* in units of what one observer sends between two samples */
        double sent, failed, diverted;
        double partitioned_sent, partitioned_failed;
    } latest, total;
    struct request_shares worst; /* since it was last taken */
};

struct impact {
    uint32_t count, zones;
    uint32_t observers;                 /* the first members, and normally all of them */
    size_t words;                       /* of a set */
    uint64_t now_ns, truth_ns, ring_ns; /* the last two: when each last changed */
    struct reach reach, spare_reach;
    struct impact_member *members;
    uint64_t *sets; /* by observer, and then by enum observer_set */
    uint64_t *scratch_set;
    uint32_t *zone_rows; /* by observer, row and zone */
    bool is_agreement_stale;
    struct impact_totals { /* over the observers in a scope */
        uint32_t observers;
        uint64_t flags, ownerless_ppb;
        bool disagrees;
        struct distinct rings;
    } totals[SCOPES];
    struct impact_census census;
    struct request_meter requests;
    struct impact_result result; /* its durations and peaks so far */
};

static inline uint64_t *impact_set(const struct impact *impact, uint32_t observer,
                                   enum observer_set which) {
    return impact->sets + ((size_t)observer * OBSERVER_SETS + which) * impact->words;
}

static inline uint32_t *impact_row(const struct impact *impact, uint32_t observer, uint32_t row) {
    return impact->zone_rows + ((size_t)observer * ZONE_ROWS + row) * impact->zones;
}

/* Sets the element of each scope that has this pair. */
static inline void impact_note(const struct impact *impact, uint32_t observer, uint32_t subject,
                               bool by_scope[SCOPES]) {
    for (uint32_t s = reach_scope_of(&impact->reach, observer, subject); s < SCOPES; s++) {
        by_scope[s] = true;
    }
}

/* impact_rings.c */
/* Replaces the observer's ring without counting a change. */
void impact_rings_replace(struct impact *impact, uint32_t observer, const uint64_t *owners);
/* Credits each observer with the keys that had to move under the current faults. */
void impact_rings_credit(struct impact *impact);
void impact_rings_compare(struct impact *impact);
bool impact_rings_is_wrong(const struct impact *impact, uint32_t observer);

/* impact_flags.c: call this after the observer's ring or the faults have changed. */
void impact_flags_recount(struct impact *impact, uint32_t observer);

/* impact_snapshot.c: these add (step 1) or remove (step -1) one flag of an observer, all of its
 * flags, or its ring. */
void impact_census_flag(struct impact *impact, uint32_t observer, uint32_t subject, int step);
void impact_census_flags(struct impact *impact, uint32_t observer, int step);
void impact_census_ring(struct impact *impact, uint32_t observer, int step);

/* impact_requests.c */
void impact_requests_touch(struct impact *impact, uint32_t observer);
void impact_requests_truth(struct impact *impact);
/* Takes the samples that are due after impact->now_ns, up to this time. */
void impact_requests_advance(struct impact *impact, uint64_t now_ns);

/* impact_absences.c */
void impact_absences_truth(struct impact *impact, const struct reach *next);
struct impact_absences impact_absences_count(const struct impact *impact);

#endif
