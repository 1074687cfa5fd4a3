/* henge/conditions.h - the health of a node, as a list of named conditions.
 *
 *     struct henge_condition_state active[HENGE_CONDITIONS_MAX] = {
 *         {.size_bytes = sizeof(active[0])}};
 *     size_t count;
 *     if (henge_conditions_get(node, active, HENGE_CONDITIONS_MAX, &count) == HENGE_OK) {
 *         for (size_t i = 0; i < count; i++) {
 *             printf("%s: %s; %s\n", active[i].name, active[i].cause, active[i].remedy);
 *         }
 *     }
 *
 * A node without active conditions is healthy. The log, the metrics and henged's status reports are
 * all derived from this list. The event HENGE_CONDITIONS_CHANGED (henge/events.h) fires whenever a
 * condition is raised or cleared. Names are stable and later versions may add more; causes and
 * remedies are meant for people and may be reworded. An application can add conditions of its own:
 * see henge_condition_define.
 *
 * Any thread may call these functions. Those that fill an array take the element size from
 * size_bytes of its first element, and set it in the others. Only a node's first query waits
 * for the runtime; later ones are answered even while its threads are stalled. */
#ifndef HENGE_CONDITIONS_H
#define HENGE_CONDITIONS_H

#include <henge/events.h>
#include <henge/node.h>
#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    HENGE_MISSING_GRACE_MS = 10000,       /* see henge_down_members_restore */
    HENGE_CONDITIONS_MAX = 32,            /* no version reports more active conditions */
    HENGE_CONDITION_TEXT_BYTES = 384,     /* a cause or a remedy, and its NUL */
    HENGE_CONDITION_NAME_BYTES = 48,      /* a name, and its NUL */
    HENGE_APPLICATION_CONDITIONS_MAX = 16 /* see henge_condition_define */
};

enum henge_severity { HENGE_SEVERITY_WARNING = 1, HENGE_SEVERITY_CRITICAL };

struct henge_condition_state {
    size_t size_bytes; /* set by the caller */
    const char *name;  /* "no_majority"; static, or for an application's, as durable as the node */
    enum henge_severity severity;
    bool blocks_readiness; /* while it is active, the node should not receive requests */
    bool
        blocks_stability; /* while it is active, nodes may disagree on owners, or owners lack data */
    uint64_t since_ms;    /* when it was raised: wall clock, since 1970 */
    char cause[HENGE_CONDITION_TEXT_BYTES];
    char remedy[HENGE_CONDITION_TEXT_BYTES];
};

/* Returns "warning" or "critical". [wait-free] */
HENGE_PUBLIC const char *henge_severity_text(enum henge_severity severity);

/* Copies up to `capacity` active conditions, the most severe first. *count_out is the number of
 * active conditions, even if not all of them fit, but never more than HENGE_CONDITIONS_MAX: beyond
 * that, the least severe are left out. With capacity 0 the array may be NULL.
 * [may block, briefly] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_conditions_get(struct henge_node *node, struct henge_condition_state *conditions_out,
                     size_t capacity, size_t *count_out);

/* Enumerates every condition that this library can raise. There is no upper bound on their number.
 * since_ms is 0 and the texts are empty. HENGE_NOT_FOUND: the index is past the end. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_condition_catalog_at(size_t index, struct henge_condition_state *condition_out);

/* Returns whether the named condition is active; false for an unknown name. [wait-free] */
HENGE_PUBLIC bool henge_condition_is_active(const struct henge_node *node, const char *name);

/* Defines a condition of the application, which the node then reports like its own: in the log,
 * the metric henge_condition, henge_conditions_get and the operator interface (henge/admin.h). It
 * starts inactive, is not gossiped, and moves no keys (for that, see henge/health.h). Define it at
 * startup, so that monitoring knows it before it is first raised.
 *
 * A name has the form "shop.database_down": lowercase letters, digits and underscores on both sides
 * of one dot. The library's names never contain a dot. With `blocks_readiness`, /readyz fails while
 * the condition is active, so do not set it for one that an unauthenticated peer can cause.
 *
 *   HENGE_INVALID   The name or the severity is malformed.
 *   HENGE_CONFLICT  The name is already defined differently. The same definition may be repeated.
 *   HENGE_FULL      The node already has HENGE_APPLICATION_CONDITIONS_MAX.
 *
 * See henge/node.h for threading and for other status codes. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_condition_define(struct henge_node *node,
                                                                       const char *name,
                                                                       enum henge_severity severity,
                                                                       bool blocks_readiness);

/* Raises a condition of the application, which stays active until it is cleared. `cause` says what
 * is wrong, and `remedy` what an operator should do. Both are copied as single lines, and truncated
 * to HENGE_CONDITION_TEXT_BYTES. If the condition is already active, only the texts are updated,
 * and nothing is logged. There is no debouncing, so clear it only once the problem has stayed away.
 *
 *   HENGE_NOT_FOUND  The application has not defined the name.
 *   HENGE_INVALID    A text is NULL or empty.
 *
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_condition_raise(struct henge_node *node,
                                                                      const char *name,
                                                                      const char *cause,
                                                                      const char *remedy);

/* Clears a condition of the application, if it is active. HENGE_NOT_FOUND: the application has not
 * defined the name. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_condition_clear(struct henge_node *node,
                                                                      const char *name);

/* Like henge_condition_catalog_at, for the conditions that the application has defined.
 * [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_condition_defined_at(const struct henge_node *node, size_t index,
                           struct henge_condition_state *condition_out);

/* Returns whether this node reaches more than half of its cluster's owners. A node on the minority
 * side of a partition finds out within 15 probe periods, and neither restarts nor new members give
 * that side a majority. It is also false until the node has joined, and after it has left. This is
 * not a fence: the majority may change its ring first. The condition no_majority, and with it
 * HENGE_PARTITIONED, follows a few seconds later. [wait-free] */
HENGE_PUBLIC bool henge_node_has_majority(const struct henge_node *node);

/* Counts how often this process has learned that it was absent: other members declared it dead, so
 * it may have missed writes. Whenever the number has changed, refetch or invalidate the local data.
 * henge/transfers.h does so automatically. One outage can count more than once. [wait-free] */
HENGE_PUBLIC uint64_t henge_node_absences(const struct henge_node *node);

/* A member is down from the moment it is declared dead until it returns or is evicted, long after
 * views have stopped listing it. A node remembers up to members_max of them and forgets the oldest
 * first, starting with those that own nothing. It also forgets those once health.dead_warning_s and
 * tombstone.hours have passed. A node learns from its peers of the down owners that it has missed,
 * with the cause HENGE_CAUSE_REPORTED and without an event, and drops those that the majority has
 * dropped. */
struct henge_down_member {
    size_t size_bytes; /* set by the caller */
    char name[HENGE_NAME_BYTES];
    char zone[HENGE_LABEL_BYTES];
    struct henge_address address;
    uint64_t generation;          /* the one that died; 0: unknown */
    uint64_t since_ms;            /* when it was declared dead: wall clock, since 1970 */
    enum henge_event_cause cause; /* as in its HENGE_MEMBER_FAILED event */
    /* 1 if it had weight 0, or has been replaced or forgotten. It then counts toward the majority
     * only if an installed ring or a managed topology gives it keys. */
    uint64_t owns_nothing;
};

/* Copies up to `capacity` down members, in the order in which they were restored or died.
 * *count_out is the number of down members, even if not all of them fit. With capacity 0 the array
 * may be NULL. [may block, briefly] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_down_members_get(struct henge_node *node, struct henge_down_member *members_out,
                       size_t capacity, size_t *count_out);

/* Restores a list that the application saved before a restart, so that the restart does not hide
 * failed members. Call it before joining. Members that the node already knows are skipped, and the
 * node finds out from its peers which of the others have returned or been evicted since.
 *
 * Also pass the members that were alive, with cause HENGE_CAUSE_MISSING and since_ms 0, so that
 * a restart hides no partition. They count as down unless seen within HENGE_MISSING_GRACE_MS.
 * Until then they are in no list, so do not overwrite the saved one during that time. Set
 * owns_nothing for those that had weight 0, unless henge_member_is_reduced was true.
 *
 * HENGE_INVALID: a name is empty, or a name or zone is not terminated; nothing was restored.
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_down_members_restore(struct henge_node *node, const struct henge_down_member *members,
                           size_t count);

#ifdef __cplusplus
}
#endif
#endif
