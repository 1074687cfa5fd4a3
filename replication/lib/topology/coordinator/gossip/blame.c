/* replication/lib/topology/coordinator/gossip/blame.c - see blame.h.
 *
 * The first of these rules that applies to a report from A about B decides:
 *
 * 1. The end with more failing links is blamed. If a firewall blocks n4, it reports several members
 *    but each of them reports only n4.
 * 2. If only A's established connections work, and B can open new ones, A is blamed.
 * 3. If A has no contact, neither is blamed. The same goes if several of its links have had
 *    failures within 15 s, unless B is already down.
 * 4. Otherwise B is blamed. So is A, if the link drops large packets or A is already down.
 *
 * So if two members report each other, both are blamed, and if only A reports B, normally only B
 * is. */
#include "replication/lib/topology/coordinator/gossip/blame.h"
#include "base/hash.h"
#include "base/map.h"
#include "core/managed/record/zone_links.h"

/* A member that hangs fails on all links, which says nothing about the other ends. */
static bool has_links(const struct peer *peer) {
    return peer_is_live(peer) && (peer->faults.flags & FAULTS_HUNG) == 0;
}

static uint32_t degree_of(const struct peer *peer) {
    return peer->links_out > peer->links_in ? peer->links_out : peer->links_in;
}

static void raise_blame(struct peer *peer, enum blame blame) {
    peer->blame = blame > peer->blame ? blame : peer->blame;
}

/* Returns NULL if the peer is not in the roster. */
static const struct topology_member *member_of(const struct survey *survey,
                                               const struct peer *peer) {
    const struct topology_record *record = survey->cluster->record;
    return record != NULL ? topology_record_find(record, peer->gossip.name) : NULL;
}

static bool is_marked_down(const struct survey *survey, const struct peer *peer) {
    const struct topology_member *member = member_of(survey, peer);
    return member != NULL && member->status == TOPOLOGY_DOWN;
}

/* Also true after its join has been suspended. */
static bool is_joiner(const struct survey *survey, const struct peer *peer) {
    const struct topology_member *member = member_of(survey, peer);
    return peer_request(peer) != 0 &&
           (member == NULL || (member->weight == 0 && !member_is_excluded(member)));
}

/* New members often share a wrong firewall rule, and may outnumber the owners. Their links
 * therefore do not count against an owner, unless the report points to that owner. */
static void count_link(const struct survey *survey, struct peer *from, struct peer *to) {
    const bool is_from_joiner = is_joiner(survey, from), is_to_joiner = is_joiner(survey, to);
    const bool has_contact = (from->faults.flags & FAULT_NO_CONTACT) == 0;
    from->links_out += is_from_joiner || !is_to_joiner || !has_contact;
    to->links_in +=
        is_to_joiner || !is_from_joiner || (from->faults.peers_count == 1 && has_contact);
}

/* Only its established connections work. */
static bool cannot_connect(const struct peer *peer) {
    return (peer->faults.flags & (FAULT_NO_CONNECTS | FAULT_NO_CONTACT)) == FAULT_NO_CONNECTS;
}

/* The other end's probes are small, so they can succeed although the reporter's replies are lost.
 * A member without keys is not worth a second failover. */
static bool may_lose_replies(const struct survey *survey, const struct peer *from,
                             const struct peer *to) {
    const struct topology_member *member = member_of(survey, to);
    return member != NULL && member->weight != 0 && !cannot_connect(to) &&
           ((from->faults.flags & FAULT_BLACK_HOLE) != 0 || is_marked_down(survey, from));
}

static void blame_link(const struct survey *survey, struct peer *from, struct peer *to) {
    /* Trouble on the reporter's other links is a reason not to act, but it does not show that this
     * link has recovered. */
    const uint32_t doubts = FAULT_NO_CONTACT | (is_marked_down(survey, to) ? 0 : FAULT_MANY_LINKS);
    const bool is_credible = (from->faults.flags & doubts) == 0;
    if (degree_of(from) > degree_of(to)) {
        raise_blame(from, fault_report_is_isolated(&from->faults) ? BLAME_ISOLATED : BLAME_LINKS);
    } else if (degree_of(from) < degree_of(to)) {
        raise_blame(to, BLAME_LINKS);
    } else if (cannot_connect(from) && !cannot_connect(to)) {
        raise_blame(from, BLAME_ONE_LINK);
    } else if (is_credible) {
        raise_blame(to, BLAME_ONE_LINK);
        if (may_lose_replies(survey, from, to)) {
            raise_blame(from, BLAME_ONE_LINK);
        }
    }
}

static void count_lag(const struct survey *survey, struct peer *from, struct peer *to) {
    (void)survey;
    (void)from;
    to->lag_reports++;
}

/* With a single reporter, either end may be slow, and a relay avoids that link. */
static bool is_lagging(const struct peer *peer) {
    return peer->lag_reports > 0 && peer->lag_reports + peer->links_in >= 2;
}

/* A member without primaries is left to finish its join or to catch up. */
static void blame_lag(const struct survey *survey, struct peer *from, struct peer *to) {
    const struct topology_member *member = member_of(survey, to);
    /* A slow member's own reports say nothing about the others. */
    if (is_lagging(from) && !is_lagging(to)) {
        return;
    }
    to->has_backlog = true;
    if (member != NULL && member->weight != 0 &&
        (member->status == TOPOLOGY_DOWN || (member->status == TOPOLOGY_UP && is_lagging(to)))) {
        raise_blame(to, BLAME_LAGGING);
    }
}

/* The reported links between live members. */
struct links {
    struct map by_id; /* indexes into the survey */
    struct zone_links zones;
};

/* Returns NULL unless the other end of the reporter's link is a live member. */
static struct peer *other_end(const struct survey *survey, const struct links *links,
                              const struct peer *from, uint32_t link) {
    const uint32_t *index = map_find(&links->by_id, from->faults.peers[link]);
    return index != NULL && &survey->peers[*index] != from ? &survey->peers[*index] : NULL;
}

static struct link_end end_of(const struct peer *peer) {
    return (struct link_end){fault_peer_id(hash64_text(peer->gossip.name)),
                             zone_id(peer->gossip.zone)};
}

/* Only replicas use relays. For other members, a failover is the only remedy. */
static void find_partitions(const struct survey *survey, struct links *links) {
    for (const struct peer *from = survey->peers; from < survey->peers + survey->count; from++) {
        const bool is_counted = has_links(from) && from->gossip.has_replica &&
                                (from->faults.flags & FAULT_LAGGING) == 0;
        for (uint32_t i = 0; i < from->faults.peers_count && is_counted; i++) {
            const struct peer *to = other_end(survey, links, from, i);
            if (to != NULL) {
                zone_links_add_failing(&links->zones, end_of(from), end_of(to));
            }
        }
    }
}

/* Visits the reports whose FAULT_LAGGING is as in `lagging`. A link that crosses a bridged
 * partition is the fault of neither end. */
static void visit_links(const struct survey *survey, const struct links *links, uint32_t lagging,
                        void (*visit)(const struct survey *, struct peer *from, struct peer *to)) {
    for (struct peer *from = survey->peers; from < survey->peers + survey->count; from++) {
        const bool is_visited = has_links(from) && (from->faults.flags & FAULT_LAGGING) == lagging;
        for (uint32_t i = 0; i < from->faults.peers_count && is_visited; i++) {
            struct peer *to = other_end(survey, links, from, i);
            if (to != NULL && !zone_links_are_bridged(&links->zones, zone_id(from->gossip.zone),
                                                      zone_id(to->gossip.zone))) {
                visit(survey, from, to);
            }
        }
    }
}

static void count_silence_reports(const struct survey *survey, const struct map *by_id) {
    for (const struct peer *from = survey->peers; from < survey->peers + survey->count; from++) {
        const uint32_t id = from->faults.silent_peer;
        const uint32_t *index = id != 0 && peer_is_alive(from) ? map_find(by_id, id) : NULL;
        if (index != NULL && &survey->peers[*index] != from) {
            survey->peers[*index].silence_reports++;
        }
    }
}

static bool blame_links(const struct survey *survey) {
    struct links links = {.by_id = map_of(survey->memory, HENGE_MEMORY_RING)};
    bool has_memory = true;
    for (uint32_t i = 0; i < survey->count && has_memory; i++) {
        const struct peer *peer = &survey->peers[i];
        if (!has_links(peer)) {
            continue;
        }
        const struct link_end end = end_of(peer);
        has_memory = map_set(&links.by_id, end.id, i);
        if (peer->gossip.weight != 0) {
            zone_links_add_owner(&links.zones, end.zone);
        }
    }
    if (has_memory) {
        find_partitions(survey, &links);
        visit_links(survey, &links, 0, count_link);
        visit_links(survey, &links, 0, blame_link);
        visit_links(survey, &links, FAULT_LAGGING, count_lag);
        visit_links(survey, &links, FAULT_LAGGING, blame_lag);
        count_silence_reports(survey, &links.by_id);
    }
    map_deinit(&links.by_id);
    return has_memory;
}

static enum blame own_blame(const struct peer *peer) {
    const uint32_t flags = peer->faults.flags;
    return (flags & FAULTS_HUNG) != 0                          ? BLAME_HUNG
           : (flags & FAULT_STORAGE_ERROR) != 0                ? BLAME_STORAGE
           : (flags & FAULT_STORAGE_FULL) != 0                 ? BLAME_FULL
           : (flags & FAULT_VIEW_PINNED) != 0                  ? BLAME_PINNED
           : peer_is_live(peer) && peer_asks_to_be_aside(peer) ? BLAME_FAILING
                                                               : BLAME_NONE;
}

static bool blame_assign(struct survey *survey) {
    bool has_failing_links = false;
    for (struct peer *peer = survey->peers; peer < survey->peers + survey->count; peer++) {
        peer->faults = fault_report_read(peer_is_live(peer) ? peer->gossip.faults : NULL);
        peer->blame = own_blame(peer);
        has_failing_links |= peer->faults.peers_count > 0 || peer->faults.silent_peer != 0;
    }
    return !has_failing_links || blame_links(survey);
}

bool blame_take_survey(struct memory *memory, const struct coordinator_cluster *cluster,
                       struct survey *survey_out) {
    if (!survey_take(memory, cluster, survey_out)) {
        return false;
    }
    if (!blame_assign(survey_out)) {
        survey_release(survey_out);
        return false;
    }
    return true;
}
