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
    [FINDING_WRITE_LOST] = {"write_lost", "no owner has an acknowledged write"},
    [FINDING_STALE_READ] = {"stale_read", "a quorum read misses an acknowledged write"},
    [FINDING_QUORUM_LOST] = {"quorum_lost", "a key has no quorum"},
    [FINDING_ROLLOUT_STUCK] = {"rollout_stuck", "ok-to-stop keeps refusing in a healthy cluster"},
    [FINDING_TRANSFERS_STUCK] = {"transfers_stuck", "a fetch, a join or a drain does not finish"},
    [FINDING_KEYS_MOVED] = {"keys_moved", "a restart has changed the owners of a key"},
    [FINDING_EMPTY_OWNER] = {"empty_owner", "a member has gained a place without its data"},
    [FINDING_WRONG_SURVIVOR] = {"wrong_survivor", "a replacement has not kept its name"},
};
