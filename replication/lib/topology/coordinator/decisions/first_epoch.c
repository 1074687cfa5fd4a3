/* replication/lib/topology/coordinator/decisions/first_epoch.c - composes the first epoch. It has
 * the owners of the ring that the cluster is using, so that every key stays where gossip mode has
 * stored it. Records that were stored by other means can narrow that down to the owners that have
 * them.
 *
 * If those members' records differ, the topology is not initialized, and the log names two members
 * that differ. A loaded member cannot join later, except with an identical copy of the store from
 * which the cluster was formed, and only while one of the first owners has not restarted. In an
 * application that converts from gossip mode, a joiner's old records count as outdated copies, and
 * are dropped. */
#include "replication/lib/topology/coordinator/decisions/first_epoch.h"
#include "ring/member_list.h"
#include "ring/ring_internal.h"
#include "replication/lib/topology/coordinator/changes/next_ring.h"
#include "replication/lib/topology/coordinator/changes/stages.h"
#include "replication/lib/topology/coordinator/checks/gossip_conversion.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "replication/lib/topology/coordinator/salt_tag.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static enum henge_status check_peers(const struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    for (size_t i = 0; i < survey->count; i++) {
        const struct peer *peer = &survey->peers[i];
        const char *problem = NULL;
        if (peer->report.cluster_id != 0) {
            /* Usually another coordinator has just initialized the cluster. */
            problem = "already holds a topology; if this member does not receive it, `henge "
                      "status` there has the next step";
        } else if (peer->report.is_moving) {
            problem =
                "is still moving data or scanning its storage; try again when that has finished";
        }
        if (problem != NULL && peer_is_live(peer)) {
            return draft_refuse(draft, HENGE_REFUSED, "%s %s", peer->gossip.name, problem);
        }
    }
    return HENGE_OK;
}

static void set_first_weight(struct topology_member *member, uint16_t weight) {
    member_change_role(member, ROLE_ADMIT, weight);
    member_change_role(member, ROLE_SWITCH, 0);
}

static enum henge_status add_owner(struct draft *draft, const char *name) {
    const struct peer *peer = survey_find(draft->situation->survey, name);
    const char *problem = NULL;
    if (!peer_is_alive(peer)) {
        problem = "is not alive; wait until it has returned or left the ring";
    } else if (!peer_has_report(peer)) {
        problem = "does not take part in a topology; set topology.store on it (\"none\" will do)";
    } else if (peer->gossip.ring_state != HENGE_RING_ACTIVE) {
        problem = "is joining or draining; wait until that has finished";
    }
    if (problem != NULL) {
        return draft_refuse(draft, HENGE_REFUSED, "%s owns keys but %s", name, problem);
    }
    struct topology_member *member = draft_add(draft, peer->gossip.name);
    member_describe(member, peer);
    member->asked_weight = peer->gossip.weight;
    set_first_weight(member, peer->gossip.weight);
    return HENGE_OK;
}

static enum henge_status add_owners(struct draft *draft, const struct henge_ring *ring) {
    enum henge_status status = HENGE_OK;
    const size_t count = henge_ring_members_count(ring);
    for (uint32_t slot = 0;
         status == HENGE_OK && draft->record.members_count < count && slot < HENGE_NO_SLOT;
         slot++) {
        const char *name = henge_ring_name(ring, slot);
        status = name == NULL ? HENGE_OK : add_owner(draft, name);
    }
    return status;
}

/* An installed ring overrules what the members advertise, and those that it omits stay out. */
static enum henge_status follow_installed(struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    struct ring_member *listed = NULL;
    uint32_t count = 0;
    enum henge_status status = member_list_read(survey->memory, survey->cluster->installed,
                                                survey->cluster->installed_bytes, &listed, &count);
    if (status != HENGE_OK) {
        return draft_refuse(
            draft, status,
            status == HENGE_UNSUPPORTED
                ? "the installed ring has explicit tokens, a table or its own hash, which a managed topology cannot keep"
                : "the installed ring cannot be read");
    }
    for (uint32_t i = 0; i < count && status == HENGE_OK; i++) {
        const struct ring_member *from = &listed[i];
        struct topology_member *member = topology_record_find(&draft->record, from->name);
        if (from->weight != 0 && from->ring_state != HENGE_RING_ACTIVE) {
            status = draft_refuse(draft, HENGE_REFUSED,
                                  "%s is joining or draining in the installed ring; finish that "
                                  "change first",
                                  from->name);
        } else if (member != NULL) {
            member->zone = from->zone;
            member->vnodes = from->vnodes;
            member->choices = from->choices;
            member->choices_bytes = from->choices_bytes;
            set_first_weight(member, from->weight);
        }
    }
    for (size_t i = 0; i < survey->count && count > 0; i++) {
        const struct peer *peer = &survey->peers[i];
        if (peer_is_live(peer) && peer_has_report(peer) &&
            topology_record_find(&draft->record, peer->gossip.name) == NULL) {
            struct topology_member *member = draft_add(draft, peer->gossip.name);
            member_describe(member, peer);
            member_change_role(member, ROLE_EVICT, 0);
        }
    }
    memory_release(survey->memory, listed, count * sizeof(*listed), HENGE_MEMORY_RING);
    return status;
}

static enum henge_status check_nothing_moves(const struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    struct henge_ring *ring = topology_record_ring(survey->memory, &draft->record,
                                                   survey->cluster->salt, HENGE_RING_CURRENT);
    if (ring == NULL) {
        return HENGE_NO_MEMORY;
    }
    struct henge_ring_diff_sum sum = {0};
    const bool is_same = henge_ring_diff(survey->cluster->ring, ring, draft->record.replicas, NULL,
                                         0, &sum) == HENGE_OK &&
                         sum.moves == 0;
    const enum henge_status status =
        is_same ? conversion_check(draft, ring)
                : draft_refuse(draft, HENGE_REFUSED,
                               "the ring does not match the members' settings yet; try again");
    ring_destroy(survey->memory, ring);
    return status;
}

static const struct peer *peer_of(const struct draft *draft, uint32_t index) {
    return survey_find(draft->situation->survey, draft->record.members[index].name);
}

/* The record names the key hash of the owners that store data, which must all use the same one. */
static enum henge_status record_hash(struct draft *draft) {
    struct topology_record *record = &draft->record;
    const char *first = NULL, *agreed = "";
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct peer *peer = peer_of(draft, i);
        const char *hash = peer->gossip.hash != NULL ? peer->gossip.hash : "";
        if (record->members[i].weight == 0 || peer->report.has_no_data) {
            continue;
        }
        if (first != NULL && strcmp(hash, agreed) != 0) {
            draft->situation->needs_operator = true;
            return draft_refuse(
                draft, HENGE_REFUSED,
                "%s and %s use different key hashes; give them the same hash_id and partitions_max",
                first, peer->gossip.name);
        }
        first = peer->gossip.name;
        agreed = hash;
    }
    char *end;
    record->hash_id = (uint32_t)strtoul(agreed, &end, 10);
    record->partitions_max = (uint32_t)strtoul(end, NULL, 10);
    return HENGE_OK;
}

static enum henge_status refuse_existing(const struct draft *draft, const struct peer *loaded,
                                         const struct peer *other) {
    draft->situation->needs_operator = true;
    return draft_refuse(draft, HENGE_REFUSED,
                        "%s and %s have different records, and some would be lost; load them "
                        "all into one member, and start the others with empty storages",
                        loaded->gossip.name, other->gossip.name);
}

/* Existing records must be on all of their owners. If they are not, but the members that have any
 * have the same ones, those become the only owners. The others then join and fetch their ranges. */
static enum henge_status adopt_existing(struct draft *draft) {
    const struct coordinator_cluster *cluster = draft->situation->survey->cluster;
    const struct peer *loaded = NULL;
    uint64_t balance = 0;
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        const struct peer *peer = peer_of(draft, i);
        /* The conversion has checked the data of gossip mode. */
        if (peer->report.contents != 0 && peer->report.digest == 0 &&
            draft->record.members[i].weight != 0) {
            loaded = peer;
            balance += peer->report.balance - henge_ring_fingerprint(cluster->ring);
        }
    }
    if (loaded == NULL || balance == 0) {
        return HENGE_OK;
    }
    for (uint32_t i = draft->record.members_count; i-- > 0;) {
        const struct peer *peer = peer_of(draft, i);
        if (peer->report.contents == loaded->report.contents ||
            draft->record.members[i].weight == 0) {
            continue;
        }
        /* An installed ring is an order to use exactly these owners. */
        if (peer->report.contents != 0 || peer->report.digest != 0 || peer->gossip.has_transfers ||
            cluster->installed != NULL) {
            return refuse_existing(draft, loaded, peer);
        }
        draft_remove(draft, &draft->record.members[i]);
    }
    return HENGE_OK;
}

/* An owner may have stored keys in gossip mode. So the first epoch keeps the ring and starts a
 * conversion, unless every owner is known to have none. That matters in a large cluster, because a
 * conversion connects each shard to nearly every member. */
static enum henge_status start_partitions(struct draft *draft) {
    const struct topology_record *record = &draft->record;
    bool may_have_data = false;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct peer *peer = peer_of(draft, i);
        may_have_data |= record->members[i].weight != 0 &&
                         (!(peer->report.has_no_data || peer->report.is_blank) ||
                          peer->gossip.has_transfers || peer->report.digest != 0);
    }
    enum henge_status status = assignment_convert(draft);
    if (status == HENGE_OK && !may_have_data) {
        status = assignment_settle(draft);
    }
    stages_publish(draft);
    return status;
}

enum henge_status init_compose(struct draft *draft, uint64_t cluster_id, uint32_t replicas) {
    const struct coordinator_cluster *cluster = draft->situation->survey->cluster;
    if (cluster->ring == NULL || henge_ring_members_count(cluster->ring) == 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "no member owns keys; start the members that store data first");
    }
    if (cluster->installed_version > UINT64_MAX / 2) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "the installed ring's version %" PRIu64 " leaves no room for epochs",
                            cluster->installed_version);
    }
    draft->record.cluster_id = salt_tag_apply(cluster_id, cluster->salt);
    draft->record.epoch = cluster->installed_version + 1;
    draft->record.replicas = (uint8_t)replicas;
    draft->record.has_even_zones = cluster->ring->has_even_zones;
    enum henge_status status = check_peers(draft);
    status = status == HENGE_OK ? add_owners(draft, cluster->ring) : status;
    if (status == HENGE_OK && cluster->installed != NULL) {
        status = follow_installed(draft);
    }
    status = status == HENGE_OK ? check_nothing_moves(draft) : status;
    status = status == HENGE_OK ? record_hash(draft) : status;
    status = status == HENGE_OK ? adopt_existing(draft) : status;
    /* Only a record with partitions has a key hash. */
    if (status == HENGE_OK &&
        (cluster->placement == HENGE_PLACEMENT_PARTITIONS || draft->record.hash_id != 0)) {
        status = start_partitions(draft);
    }
    for (uint32_t i = 0; status == HENGE_OK && i < draft->record.members_count; i++) {
        if (draft->record.members[i].weight != 0) {
            draft_note(draft, "init", draft->record.members[i].name);
        }
    }
    return status;
}
