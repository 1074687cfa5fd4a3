/* absence.h - counts the times that this node was absent, and so may have missed writes.
 *
 * Each report that the node was considered dead gets a verdict (verdict.h). Many members report the
 * same absence, and it counts once. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PARTITIONS_ABSENCE_H
#define MEMBERSHIP_PROTOCOL_PARTITIONS_ABSENCE_H

#include "membership/protocol/partitions/stale_reports.h"
#include "membership/rules/verdict.h"

/* The latest report that had an effect. Repeated reports of the same death have none. */
struct absence_mark {
    uint64_t at_ns;         /* 0 if there is none */
    uint32_t versions_seen; /* one more than the highest version reported dead */
};

struct absence {
    uint32_t count; /* membership_absences */
    struct absence_mark counted, removed;
};

/* Another member has considered this node dead. */
struct death_report {
    uint64_t reporter;    /* its name hash, or 0 if unknown */
    bool had_majority;    /* as far as the report says */
    bool is_removal;      /* it has also removed this node from its ring */
    bool is_of_majority;  /* and says that a majority decided that (owner_removals.h) */
    uint32_t versions;    /* one more than the version declared dead; 0 for an earlier generation */
    uint64_t dead_ns;     /* for at least this long */
    uint64_t returned_ns; /* when it saw this node return, or 0 if it has not */
};

/* What a report means for this node. */
struct absence_result {
    bool is_new_absence;
    bool was_removed;  /* the majority has removed this node from its rings */
    bool is_new_death; /* with was_removed: no earlier removal was for this version */
};

/* From when on a node's side matters for a death that lasted `dead_ns` and ended at `end_ns`. */
uint64_t absence_relevant_since(const struct node_state *state, uint64_t dead_ns, uint64_t end_ns);
/* Interprets a return notice from a sender that had a majority or not. Returns false if it is about
 * an ordinary restart. */
bool absence_read_notice(const struct node_state *state, const struct update *update,
                         uint64_t sender, bool had_majority, struct death_report *report_out);
struct absence_result absence_reported(struct absence *absence, const struct node_state *state,
                                       const struct side_history *history,
                                       const struct recent_returns *returns,
                                       const struct death_report *report);
void absence_new_generation(struct absence *absence);

#endif
