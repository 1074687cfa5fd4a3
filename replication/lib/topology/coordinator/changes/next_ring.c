/* replication/lib/topology/coordinator/changes/next_ring.c - edits the next ring. The current ring
 * never changes here: a member's tokens and zone are rewritten only while it owns nothing. */
#include "replication/lib/topology/coordinator/changes/next_ring.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include <string.h>

bool change_moves_data(unsigned kind) {
    switch ((enum henge_change_kind)kind) {
    case HENGE_CHANGE_JOIN:
    case HENGE_CHANGE_DRAIN:
    case HENGE_CHANGE_WEIGHT:
    case HENGE_CHANGE_OUT:
    case HENGE_CHANGE_REPLACE:
    case HENGE_CHANGE_PARTITION:
        return true;
    case HENGE_CHANGE_INIT:
    case HENGE_CHANGE_ABORT:
    case HENGE_CHANGE_HOLD:
    case HENGE_CHANGE_PAUSE:
    case HENGE_CHANGE_REBALANCE:
    case HENGE_CHANGE_RELEASE:
    case HENGE_CHANGE_RECOVER:
    case HENGE_CHANGE_LOST:
        break;
    }
    return false;
}

void member_describe(struct topology_member *member, const struct peer *peer) {
    member->zone = peer->gossip.zone != NULL ? peer->gossip.zone : "";
    member->region = peer->gossip.region;
    member->role = peer->gossip.role;
    member->vnodes = peer->gossip.vnodes;
    member->choices = peer->gossip.choices;
    member->choices_bytes = peer->gossip.choices_bytes;
    if (member->run == 0 && member->status == TOPOLOGY_UP) {
        member->run = peer->report.run;
        member->disk_id = peer->report.disk_id;
    }
}

void moves_change_role(struct draft *draft, struct topology_member *member, enum role_event event,
                       uint16_t weight) {
    const uint16_t before = member->next_weight;
    member_change_role(member, event, weight);
    draft->has_moved |= member->next_weight != before;
}

int64_t moves_spare_owners(const struct topology_record *record) {
    int64_t owners = 0, next_owners = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        owners += record->members[i].weight != 0;
        next_owners += record->members[i].next_weight != 0;
    }
    return next_owners - (owners < record->replicas ? owners : record->replicas);
}

bool moves_need_a_joiner(const struct topology_record *record) {
    int64_t lost = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        lost +=
            member_is_lost(member) && member->status == TOPOLOGY_DOWN && member->next_weight != 0;
    }
    return moves_spare_owners(record) < (lost > 1 ? lost : 1);
}

/* Returns another member of the next ring that has taken over these tokens, or NULL. */
static struct topology_member *token_holder(const struct topology_record *record,
                                            const struct topology_member *except,
                                            const char *token_name) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        struct topology_member *member = &record->members[i];
        if (member != except && member->next_weight != 0 && member->token_name != member->name &&
            strcmp(member->token_name, token_name) == 0) {
            return member;
        }
    }
    return NULL;
}

void moves_join(struct draft *draft, const struct peer *peer) {
    struct topology_member *member = topology_record_find(&draft->record, peer->gossip.name);
    member = member != NULL ? member : draft_add(draft, peer->gossip.name);
    member_describe(member, peer);
    /* If a replacement has this member's tokens, take those that the replacement left unused. The
     * chain ends because no two members of a ring have the same tokens. */
    const struct topology_member *holder = member;
    for (uint32_t i = 0; holder != NULL && i <= draft->record.members_count; i++) {
        member->token_name = holder->name;
        holder = token_holder(&draft->record, member, member->token_name);
    }
    member->asked_weight = peer_request(peer);
    moves_change_role(draft, member, ROLE_ADMIT, peer_request(peer));
    draft_note(draft, "join", member->name);
}

static enum henge_status join(struct draft *draft, const char *name) {
    struct topology_member *member = topology_record_find(&draft->record, name);
    const struct peer *peer = survey_find(draft->situation->survey, name);
    if (member != NULL && member->next_weight != 0) {
        draft_note(draft, "already a member", name);
        return HENGE_OK;
    }
    if (peer_is_live(peer) && peer_lacks_expiry(&peer->gossip, &draft->record)) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s cannot join because its storage engine lacks expiry; upgrade it",
                            name);
    }
    if (!peer_follows(peer, draft->base)) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s cannot join because it is not alive or does not follow this "
                            "topology; start it with topology.store set",
                            name);
    }
    if (peer_request(peer) == 0 && peer->gossip.is_failing) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s cannot join because it reports that it is failing; see its log",
                            name);
    }
    if (peer_request(peer) == 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s cannot join because it is draining or has weight 0; activate it "
                            "or give it a weight",
                            name);
    }
    if (member == NULL || member->weight == 0) {
        moves_join(draft, peer);
        return HENGE_OK;
    }
    if (token_holder(&draft->record, member, member->token_name) != NULL &&
        change_is_in_progress(&draft->record)) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s is being replaced; abort that change, or wait until it has ended",
                            name);
    }
    moves_change_role(draft, member, ROLE_ADMIT, member->weight);
    draft_note(draft, "join", name);
    return HENGE_OK;
}

static enum henge_status check_replacement(const struct draft *draft,
                                           const struct topology_member *old,
                                           const char *new_name) {
    const struct topology_member *member = topology_record_find(&draft->record, new_name);
    const struct topology_member *holder = token_holder(&draft->record, old, old->token_name);
    const struct peer *peer = survey_find(draft->situation->survey, new_name);
    if (!member_is_in_a_ring(old) || (holder != NULL && !member_is_joining(holder))) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s owns no ranges any more, so there is nothing to take over",
                            old->name);
    }
    if (member != NULL && member->weight != 0 && !member_is_joining(member)) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s already owns ranges; drain it first, or request the replacement "
                            "before starting it",
                            new_name);
    }
    const char *zone = peer != NULL && peer->gossip.zone != NULL ? peer->gossip.zone : "";
    if (peer_is_live(peer) && strcmp(zone, old->zone) != 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s is in zone \"%s\" and %s in zone \"%s\"; a replacement must be in "
                            "the same zone",
                            new_name, zone, old->name, old->zone);
    }
    return HENGE_OK;
}

static void take_place(const struct draft *draft, struct topology_member *member,
                       const struct topology_member *old) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    member->region = old->region;
    member->role = old->role;
    if (peer_follows(peer, draft->base)) {
        member_describe(member, peer);
        member->asked_weight = peer_request(peer);
    }
    member->zone = old->zone;
    member->token_name = old->token_name;
    member->vnodes = old->vnodes;
    member->choices = old->choices;
    member->choices_bytes = old->choices_bytes;
}

static enum henge_status replace(struct draft *draft, struct topology_member *leaving,
                                 const char *new_name) {
    const enum henge_status status = check_replacement(draft, leaving, new_name);
    if (status != HENGE_OK) {
        return status;
    }
    const struct topology_member old = *leaving;
    struct topology_member *earlier = token_holder(&draft->record, leaving, old.token_name);
    struct topology_member *member = topology_record_find(&draft->record, new_name);
    if (earlier != NULL && earlier != member) {
        moves_change_role(draft, earlier, ROLE_EVICT, 0); /* a replacement that has not arrived */
    }
    moves_change_role(draft, leaving, ROLE_EVICT, 0);
    if (member == NULL) {
        const struct peer *peer = survey_find(draft->situation->survey, new_name);
        member = draft_add(draft, new_name);
        member_change_status(member, peer_follows(peer, draft->base) ? TOPOLOGY_UP : TOPOLOGY_DOWN,
                             draft->record.epoch, 0);
    }
    /* A joiner to which steps have already given partitions continues its join as it is. */
    if (member->weight == 0) {
        take_place(draft, member, &old);
    }
    member_change_role(member, ROLE_ADMIT, old.next_weight != 0 ? old.next_weight : old.weight);
    draft->has_moved = true;
    draft_note(draft, "replace", old.name);
    draft_note(draft, "with", new_name);
    return HENGE_OK;
}

static enum henge_status remove_member(struct draft *draft, struct topology_member *member,
                                       const char *topic) {
    moves_change_role(draft, member, ROLE_EVICT, 0);
    draft_note(draft, topic, member->name);
    return HENGE_OK;
}

static enum henge_status reweight(struct draft *draft, struct topology_member *member,
                                  const struct topology_queued *change) {
    if (change->weight == 0) {
        return remove_member(draft, member, "drain");
    }
    if (member->next_weight == 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "%s has left the ring or is leaving it; join it before setting its "
                            "weight",
                            change->name);
    }
    const struct peer *peer = survey_find(draft->situation->survey, change->name);
    if (peer_is_recorded(peer, member) && peer_request(peer) != 0) {
        member->asked_weight = peer_request(peer);
    }
    moves_change_role(draft, member, ROLE_REWEIGHT, change->weight);
    draft_note(draft, "weight", change->name);
    return HENGE_OK;
}

static enum henge_status apply_one(struct draft *draft, const struct topology_queued *change) {
    struct topology_member *member = topology_record_find(&draft->record, change->name);
    if (member == NULL && change->kind != HENGE_CHANGE_JOIN &&
        change->kind != HENGE_CHANGE_PARTITION) {
        return draft_refuse(draft, HENGE_INVALID, "%s is not a member of the topology",
                            change->name);
    }
    switch ((enum henge_change_kind)change->kind) {
    case HENGE_CHANGE_JOIN:
        return join(draft, change->name);
    case HENGE_CHANGE_DRAIN:
        return remove_member(draft, member, "drain");
    case HENGE_CHANGE_OUT:
        return remove_member(draft, member, "out");
    case HENGE_CHANGE_WEIGHT:
        return reweight(draft, member, change);
    case HENGE_CHANGE_REPLACE:
        return replace(draft, member, change->new_name);
    case HENGE_CHANGE_PARTITION:
        return assignment_convert(draft);
    case HENGE_CHANGE_INIT: /* these do not edit the next ring */
    case HENGE_CHANGE_ABORT:
    case HENGE_CHANGE_HOLD:
    case HENGE_CHANGE_PAUSE:
    case HENGE_CHANGE_REBALANCE:
    case HENGE_CHANGE_RELEASE:
    case HENGE_CHANGE_RECOVER:
    case HENGE_CHANGE_LOST:
        break;
    }
    return draft_refuse(draft, HENGE_INVALID, "a change of kind %u moves no data",
                        (unsigned)change->kind);
}

enum henge_status moves_apply(struct draft *draft, struct batch batch) {
    for (uint32_t i = 0; i < batch.count; i++) {
        const enum henge_status status =
            change_moves_data(batch.all[i].kind) ? apply_one(draft, &batch.all[i]) : HENGE_OK;
        if (status != HENGE_OK) {
            return status;
        }
    }
    if (moves_spare_owners(&draft->record) < 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "the change would leave too few members for %u replicas; add a member "
                            "first, or use a replacement",
                            draft->record.replicas);
    }
    uint64_t points = 0;
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        points += (uint64_t)draft->record.members[i].vnodes * draft->record.members[i].next_weight;
    }
    return points <= RING_POINTS_MAX
               ? HENGE_OK
               : draft_refuse(draft, HENGE_REFUSED,
                              "the ring would have too many virtual nodes; use lower weights");
}
