/* membership/rules/list_rank.c - see list_rank.h. */
#include "membership/rules/list_rank.h"
#include "base/mutant.h"

static bool have_one_lineage(const struct list_version *left, const struct list_version *right,
                             uint64_t margin_ms) {
    const uint64_t apart_ms = left->lineage > right->lineage ? left->lineage - right->lineage
                                                             : right->lineage - left->lineage;
    const bool is_approximate =
        (left->is_approximate || right->is_approximate) && !MUTANT(APPROXIMATE_LINEAGE_EXACT);
    return apart_ms <= (is_approximate ? margin_ms : 0) || MUTANT(LINEAGE_IGNORED);
}

/* A node never adopts forgetting that its own settings forbid. */
static bool may_have_forgotten_too_much(const struct list_summary *list,
                                        const struct list_summary *other) {
    return list->version.forgotten_ms > other->version.forgotten_ms &&
           (other->forget_dead_ms == 0 || other->forget_dead_ms > list->forget_dead_ms) &&
           !MUTANT(FORGETTING_ADOPTED);
}

/* True if the other list was still the majority's while no majority held this one, and has changed
 * its voters. A power failure leaves an early date, so the times alone do not show that. */
static bool has_branched(const struct list_summary *list, const struct list_summary *other,
                         uint64_t margin_ms) {
    const uint32_t voters = other->version.voters;
    const bool has_changed =
        (voters != 0 && voters != list->version.break_voters) || MUTANT(UNCHANGED_LIST_BRANCHES);
    return has_changed && other->version.kind == LIST_CONFIRMED && list->age_ms < other->age_ms &&
           other->age_ms + margin_ms < list->break_from_s * UINT64_C(1000) &&
           other->age_ms > list->break_until_s * UINT64_C(1000) && !MUTANT(BRANCH_SUPERSEDES);
}

static bool supersedes(const struct list_summary *list, const struct list_summary *other,
                       uint64_t margin_ms) {
    const struct list_version *version = &list->version, *other_version = &other->version;
    if (other_version->kind == LIST_BLANK) {
        return version->kind != LIST_BLANK && !MUTANT(BLANK_LIST_COUNTS);
    }
    if (version->kind != LIST_CONFIRMED || may_have_forgotten_too_much(list, other)) {
        return false;
    }
    /* A young cluster that is a minority of a saved list may be a few of its nodes, wiped. */
    if (other_version->kind == LIST_UNDATED) {
        return list->age_ms == 0 && !MUTANT(UNDATED_LIST_UNITED) &&
               (version->lineage <= other_version->lineage || other->has_majority ||
                MUTANT(UNDATED_LIST_YIELDS_TO_ANY));
    }
    const bool is_later =
        other_version->kind == LIST_UNCONFIRMED ||
        (other->age_ms > list->age_ms &&
         (other->age_ms - list->age_ms > margin_ms || MUTANT(AGES_WITHOUT_MARGIN)));
    return is_later && have_one_lineage(version, other_version, margin_ms) &&
           !has_branched(list, other, margin_ms) && !MUTANT(OUTDATED_LIST_UNITED);
}

enum list_rank list_rank_of(const struct list_summary *peer, const struct list_summary *own,
                            uint64_t margin_ms) {
    if (supersedes(peer, own, margin_ms)) {
        return RANK_NEWER;
    }
    if (supersedes(own, peer, margin_ms)) {
        return RANK_OBSOLETE;
    }
    if (have_one_lineage(&peer->version, &own->version, margin_ms)) {
        return has_branched(peer, own, margin_ms)   ? RANK_JUNIOR
               : has_branched(own, peer, margin_ms) ? RANK_SENIOR
                                                    : RANK_EQUAL;
    }
    const bool is_confirmed = peer->version.kind == LIST_CONFIRMED;
    const bool is_senior =
        is_confirmed != (own->version.kind == LIST_CONFIRMED) && !MUTANT(UNCONFIRMED_CLUSTER_SENIOR)
            ? is_confirmed
            : peer->version.lineage < own->version.lineage;
    return is_senior ? RANK_SENIOR : RANK_JUNIOR;
}

bool list_records_differ(const struct list_summary *left, const struct list_summary *right) {
    return left->keeps_records && right->keeps_records && left->records != right->records;
}

/* While the live owners differ, gossip is still delivering a change, which explains why the lists
 * differ too. Only a node whose own list is in doubt does not wait for that. */
bool list_is_wanted(const struct list_summary *peer, const struct list_summary *own,
                    uint64_t margin_ms) {
    const bool differs = !list_owners_match(peer, own) || peer->evictions != own->evictions ||
                         list_records_differ(peer, own);
    return differs && (peer->live == own->live || own->is_fetching ||
                       list_rank_of(peer, own, margin_ms) >= RANK_SENIOR);
}
