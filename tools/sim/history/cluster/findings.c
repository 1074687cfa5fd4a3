/* tools/sim/history/cluster/findings.c - see findings.h. */
#include "tools/sim/history/cluster/findings.h"

const struct finding_kind finding_kinds[FINDING_KINDS] = {
    [FINDING_TABLES_DIFFER] = {"tables_differ", "connected nodes disagree on who is alive"},
    [FINDING_LISTS_DIFFER] = {"lists_differ", "the tables agree, but the lists of owners do not"},
    [FINDING_RINGS_DIFFER] = {"rings_differ", "the tables agree, but the rings do not"},
    [FINDING_TWO_MAJORITIES] = {"two_majorities", "both sides of a partition have a majority"},
    [FINDING_DEPARTED_COUNTS] = {"departed_counts", "a member that has departed is an owner"},
    [FINDING_FOREIGN_MEMBER] = {"foreign_member", "a member of another cluster is an owner"},
    [FINDING_OWNER_DROPPED] = {"owner_dropped",
                               "a dead owner went without a substitute of its role"},
    [FINDING_REPLACED_KEPT] = {"replaced_kept", "a dead owner stays in spite of its substitute"},
    [FINDING_NEEDS_REMEDY] = {"needs_remedy", "a node is unhealthy, although no member was lost"},
    [FINDING_CACHE_STUCK] = {"cache_stuck", "a cache that forgets its dead needs an operator"},
    [FINDING_REMEDY_FAILS] = {"remedy_fails", "a node is unhealthy after the printed remedies"},
    [FINDING_GROWTH] = {"growth", "a table, list or file holds members that health does not name"},
};
