/* replication/lib/topology/coordinator/gossip/survey.h - a snapshot of every member's gossip state,
 * with the reports decoded. It borrows the caller's strings, so it is valid for only one step. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_GOSSIP_SURVEY_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_GOSSIP_SURVEY_H

#include "core/managed/record/fault_report.h"
#include "replication/lib/topology/coordinator/interface.h"

/* The fault attributed to a live member, in order of severity. See blame.h. */
enum blame {
    BLAME_NONE = 0,
    BLAME_FAILING,  /* see peer_asks_to_be_aside */
    BLAME_PINNED,   /* it rejects requests for some keys */
    BLAME_LAGGING,  /* it answers, but several members find it much slower than the others */
    BLAME_ONE_LINK, /* it does not answer one member */
    BLAME_LINKS,
    BLAME_ISOLATED, /* it gets no answer from any member */
    BLAME_FULL,
    BLAME_STORAGE, /* its storage reports errors */
    BLAME_HUNG
};

struct peer {
    struct coordinator_peer gossip;
    struct topology_report report; /* all zero if it has none */
    struct fault_report faults;
    uint32_t links_out, links_in; /* failing links reported by it, and reported against it */
    uint32_t silence_reports;     /* live members that report it as silent */
    uint32_t lag_reports;         /* that name it, with FAULT_LAGGING */
    bool has_backlog;             /* one of those is credible */
    enum blame blame;
};

struct survey {
    struct memory *memory;
    const struct coordinator_cluster *cluster;
    struct peer *peers; /* in name order */
    size_t count;
};

/* Returns false if out of memory. */
bool survey_take(struct memory *memory, const struct coordinator_cluster *cluster,
                 struct survey *survey_out);
void survey_release(struct survey *survey);
/* NULL: gossip does not list the member. */
const struct peer *survey_find(const struct survey *survey, const char *name);

/* Returns true if gossip lists the peer and has no firm evidence that it has failed. `peer` may be
 * NULL. */
static inline bool peer_is_live(const struct peer *peer) {
    return peer != NULL && (peer->gossip.status == HENGE_ALIVE ||
                            (peer->gossip.status == HENGE_SUSPECT && !peer->gossip.is_confirmed));
}

static inline bool peer_is_alive(const struct peer *peer) {
    return peer != NULL && peer->gossip.status == HENGE_ALIVE;
}

/* Gossip still lists it as live, but it has stopped sending and fails probes. One reporter is not
 * enough, because that member may be the faulty one. */
static inline bool peer_is_silent(const struct peer *peer) {
    return peer != NULL && peer->silence_reports >= 2;
}

/* A member that asks to be drained must not be down, or its request would be ignored. */
static inline bool peer_asks_to_be_aside(const struct peer *peer) {
    return peer->gossip.is_failing && peer->gossip.ring_state != HENGE_RING_DRAINING;
}

static inline bool peer_has_report(const struct peer *peer) {
    return peer->report.run != 0;
}

static inline bool peer_is_foreign(const struct peer *peer, const struct topology_record *record) {
    return record != NULL && peer->report.cluster_id != 0 &&
           peer->report.cluster_id != record->cluster_id;
}

/* Returns true if the peer is alive and holds a record of this cluster. */
static inline bool peer_follows(const struct peer *peer, const struct topology_record *record) {
    return peer_is_alive(peer) && peer->report.cluster_id == record->cluster_id;
}

/* Returns true if the peer's run and disk match the record. Only then can its report be used as
 * evidence. */
static inline bool peer_is_recorded(const struct peer *peer, const struct topology_member *member) {
    return peer != NULL && peer_has_report(peer) && peer->report.run == member->run &&
           peer->report.disk_id == member->disk_id;
}

/* The weight that the member asks for. JOINING is not a request, because gossip also uses it to
 * damp a member that has just returned. */
static inline uint16_t peer_request(const struct peer *peer) {
    return peer->gossip.ring_state == HENGE_RING_DRAINING ? 0 : peer->gossip.weight;
}

#endif
