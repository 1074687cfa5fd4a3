/* replication/lib/topology/coordinator/checks/gossip_conversion.c - checks that the first epoch
 * places every key where gossip mode has stored it.
 *
 * The proposer's settings and ring prove nothing, because it may be a henged that stores no data.
 * So each owner's digest (ring/owned_digest.h) must be the one that the new record gives it. An
 * application that moves data by other means has no digest, and states only its replica count. */
#include "replication/lib/topology/coordinator/checks/gossip_conversion.h"
#include "replication/lib/mutant.h"
#include "ring/owned_digest.h"

static enum henge_status refuse_replicas(const struct draft *draft, const char *name,
                                         uint32_t replicas) {
    draft->situation->needs_operator = true;
    return draft_refuse(draft, HENGE_REFUSED,
                        "%s uses a replica count of %u, but topology.replicas is %u on %s; set it "
                        "to the application's on every member",
                        name, replicas, draft->record.replicas, draft->situation->self);
}

static uint32_t at_most(uint32_t value, size_t limit) {
    return value < limit ? value : (uint32_t)limit;
}

static enum henge_status check_owner(const struct draft *draft, const struct henge_ring *ring,
                                     uint32_t index, uint32_t expected) {
    const char *name = draft->record.members[index].name;
    const struct peer *peer = survey_find(draft->situation->survey, name);
    const uint32_t digest = peer->gossip.has_transfers ? peer->gossip.digest : peer->report.digest;
    if (digest == 0 && !peer->gossip.has_transfers) {
        const size_t owners = henge_ring_members_count(ring);
        const uint32_t stated = peer->report.replicas;
        return stated == 0 || at_most(stated, owners) == at_most(draft->record.replicas, owners)
                   ? HENGE_OK
                   : refuse_replicas(draft, name, stated);
    }
    if (digest == expected) {
        return HENGE_OK;
    }
    const uint32_t replicas = owned_digest_replicas(ring, index, digest, draft->record.replicas);
    if (replicas != 0) {
        return refuse_replicas(draft, name, replicas);
    }
    draft->situation->needs_operator = !peer->gossip.has_transfers;
    return draft_refuse(draft, HENGE_REFUSED, "%s has its data for another ring; %s", name,
                        peer->gossip.has_transfers
                            ? "try again when its transfers have finished"
                            : "run all members in gossip mode, without topology.init_members, "
                              "until their transfers have finished");
}

enum henge_status conversion_check(const struct draft *draft, const struct henge_ring *ring) {
    const struct topology_record *record = &draft->record;
    struct memory *memory = draft->situation->survey->memory;
    uint32_t *digests =
        memory_alloc_array(memory, record->members_count, sizeof(*digests), HENGE_MEMORY_RING);
    if (digests == NULL) {
        return HENGE_NO_MEMORY;
    }
    owned_digests_compute(ring, record->replicas, 0, record->members_count, digests);
    enum henge_status status = HENGE_OK;
    for (uint32_t i = 0; i < record->members_count && status == HENGE_OK; i++) {
        if (record->members[i].weight != 0 && !MUTANT(CONVERSION_UNCHECKED)) {
            status = check_owner(draft, ring, i, digests[i]);
        }
    }
    memory_release(memory, digests, record->members_count * sizeof(*digests), HENGE_MEMORY_RING);
    return status;
}
