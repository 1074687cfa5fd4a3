/* replication/lib/topology/coordinator/decisions/enable_expiry.c - enables expiry when a replica
 * first needs it.
 *
 * A member that does not know expiry times would serve them as part of the values. It cannot follow
 * a record that has expiry, so from that epoch on it is never ready, and never becomes a primary or
 * gains a range. That cannot be undone, so it waits for the first key that expires.
 *
 * If a member is down and the others do not know its engine, because they have all restarted
 * since, the operation times out and the coordinator logs that member's name. */
#include "replication/lib/topology/coordinator/decisions/enable_expiry.h"
#include "replication/lib/mutant.h"

static bool is_wanted(const struct survey *survey) {
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->peers[i].gossip.expiry == EXPIRY_WANTED && peer_is_live(&survey->peers[i])) {
            return true;
        }
    }
    return false;
}

/* Returns the name of a member that might not support expiry, or NULL. */
static const char *find_obstacle(const struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    for (const struct peer *peer = survey->peers; peer < survey->peers + survey->count; peer++) {
        if (peer->gossip.expiry == EXPIRY_UNSUPPORTED && peer_is_live(peer)) {
            return peer->gossip.name;
        }
    }
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        const struct topology_member *member = &draft->record.members[i];
        const struct peer *peer = survey_find(survey, member->name);
        /* Gossip may describe an earlier process than the one that the record has admitted. */
        if (member_may_return(member) &&
            (peer == NULL || peer->gossip.expiry < EXPIRY_SUPPORTED ||
             (member->status != TOPOLOGY_DOWN && !peer_is_recorded(peer, member)))) {
            return member->name;
        }
    }
    return NULL;
}

void expiry_enable_if_wanted(struct draft *draft) {
    if (draft->record.has_expiry || !is_wanted(draft->situation->survey)) {
        return;
    }
    const char *obstacle = MUTANT(EXPIRY_IGNORES_OLDER) ? NULL : find_obstacle(draft);
    if (obstacle != NULL) {
        (void)draft_refuse(
            draft, HENGE_REFUSED,
            "expiry cannot be enabled, because %s is not known to support it; start, "
            "upgrade or remove that member",
            obstacle);
        return;
    }
    draft->record.has_expiry = true;
    draft_note(draft, "expiry enabled", NULL);
}
