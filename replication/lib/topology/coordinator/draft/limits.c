/* replication/lib/topology/coordinator/draft/limits.c - see limits.h.
 *
 * In numbers:
 *
 * - The topology does not grow beyond the lowest members_max, ring.points_max or
 *   ring.installed_bytes_max of its owners and coordinators; topology_full reports that. The record
 *   needs 2 KB plus about 100 bytes per member. With less than 200 KB to spare, tokens may change
 *   more often, and old history entries lose their text.
 * - Partitions add up to 6 bytes each to the record with three replicas, and a change about 6 bytes
 *   for each one that it moves. With thousands of members, a change that moves most partitions can
 *   be refused as too large, and so can a conversion. */
#include "replication/lib/topology/coordinator/draft/limits.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include <inttypes.h>
#include <string.h>

/* The space that later epochs can add without a check. An epoch number is assumed to grow by two
 * bytes, which is enough for a hundred thousand recoveries. */
enum {
    MEMBER_RESERVE = 16 + 4 * 2, /* a former disk, and four epochs */
    QUEUED_RESERVE = 2,
    BLANK_ENTRY_BYTES = 18, /* of the history, without its epoch */
    TEXTS_RESERVE =
        HENGE_NAME_BYTES + DRAFT_SUMMARY_BYTES + 64 /* the newest entry, and the header */
};
/* In the store, the full history and all fences must remain possible. */
enum { FENCE_BYTES = 11, HISTORY_RESERVE = 32768 };
enum { STORE_RESERVE = TOPOLOGY_FENCES_MAX * FENCE_BYTES + HISTORY_RESERVE };

struct bound {
    uint64_t value;
    const char *member; /* the member with this limit, or NULL if none has set it */
};

/* The lowest limit among the members that need the record: the owners and the coordinators. */
static struct bound bound_of(const struct draft *draft, enum topology_limit limit) {
    const struct survey *survey = draft->situation->survey;
    struct bound bound = {.value = UINT64_MAX};
    for (size_t i = 0; i < survey->count; i++) {
        const struct peer *peer = &survey->peers[i];
        const uint32_t value = peer->report.limits[limit];
        if (value == 0 || value >= bound.value || peer_is_foreign(peer, draft->base)) {
            continue;
        }
        const struct topology_member *member =
            topology_record_find(&draft->record, peer->gossip.name);
        if ((member != NULL && member_is_in_a_ring(member)) ||
            (peer->report.has_store && peer_is_live(peer) && peer->report.may_propose) ||
            strcmp(peer->gossip.name, draft->situation->self) == 0) {
            bound = (struct bound){.value = value, .member = peer->gossip.name};
        }
    }
    return bound;
}

static enum henge_status require(const struct draft *draft, enum topology_limit limit,
                                 struct bound bound, uint64_t needed) {
    if (needed <= bound.value) {
        return HENGE_OK;
    }
    draft->situation->exceeded = limit;
    return draft_refuse(draft, HENGE_REFUSED,
                        "the topology cannot grow, because %s has %s = %" PRIu64
                        "; raise that to at least %" PRIu64 " on every node",
                        bound.member, topology_limit_name(limit), bound.value, needed);
}

struct extent {
    uint64_t members, owners, points, queued;
};

static struct extent extent_of(const struct topology_record *record) {
    struct extent extent = {0};
    if (record == NULL) {
        return extent;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        extent.owners += member_is_in_a_ring(&record->members[i]);
    }
    extent.points = topology_record_points(record);
    extent.members = record->members_count;
    extent.queued = record->queue_count;
    return extent;
}

static enum henge_status refuse_for_store(const struct draft *draft) {
    draft->situation->exceeded = LIMIT_STORE;
    return draft_refuse(draft, HENGE_REFUSED,
                        "a record with %u members would be too large for the store; use fewer "
                        "members, shorter names or %s",
                        draft->record.members_count,
                        draft->record.tables[HENGE_RING_CURRENT].partitions != 0
                            ? "smaller changes"
                            : "fewer token choices");
}

static void keep_one_fence(struct topology_record *record, struct topology_fence *fence) {
    *fence = (struct topology_fence){.until = UINT64_MAX, .epoch = record->epoch};
    record->fences = fence;
    record->fences_count = 1;
}

/* A change of partitions that adds no member may use the space of the fences, so that a topology
 * which has reached its limit can still be repaired. */
static enum henge_status check_bytes(const struct draft *draft, bool grows) {
    struct memory *memory = draft->situation->survey->memory;
    struct topology_record bare;
    enum henge_status status = assignment_resolve(draft, &bare);
    if (status != HENGE_OK) {
        return status;
    }
    struct topology_fence fence;
    uint8_t *bytes;
    size_t size;
    keep_one_fence(&bare, &fence);
    bare.history_count = 0;
    bare.change_epoch = bare.epoch; /* the next ring may not have been published yet */
    status = topology_record_encode(memory, &bare, &bytes, &size);
    if (status != HENGE_OK) {
        /* Sealing explains what is wrong with an invalid record. */
        return status == HENGE_FULL      ? refuse_for_store(draft)
               : status == HENGE_INVALID ? HENGE_OK
                                         : status;
    }
    memory_release(memory, bytes, size, HENGE_MEMORY_RING);
    const size_t store_reserve =
        grows ? STORE_RESERVE : HISTORY_RESERVE + (size_t)bare.members_count * MEMBER_RESERVE;
    if (size + store_reserve > HENGE_TOPOLOGY_RECORD_BYTES_MAX) {
        return refuse_for_store(draft);
    }
    const size_t epoch_bytes = bare.epoch >> 32 == 0 ? 5 : 8;
    const size_t reserve = (size_t)bare.members_count * MEMBER_RESERVE +
                           (size_t)bare.queue_count * QUEUED_RESERVE + TEXTS_RESERVE +
                           TOPOLOGY_HISTORY_MAX * (BLANK_ENTRY_BYTES + epoch_bytes);
    return require(draft, LIMIT_BYTES, bound_of(draft, LIMIT_BYTES), size + reserve);
}

bool limits_allow_steps(const struct topology_record *record) {
    uint32_t entries = 1 + record->queue_count;
    for (uint32_t i = 0; i < record->members_count; i++) {
        entries += member_is_changing(&record->members[i]);
    }
    return entries <= TOPOLOGY_QUEUE_MAX;
}

enum henge_status limits_check(const struct draft *draft) {
    const struct extent before = extent_of(draft->base);
    const struct extent after = extent_of(&draft->record);
    enum henge_status status = HENGE_OK;
    /* An epoch that adds nothing is never refused, so that failover and repairs remain possible. */
    if (after.points > before.points || after.owners > before.owners) {
        status = require(draft, LIMIT_POINTS, bound_of(draft, LIMIT_POINTS), after.points);
    }
    if (status == HENGE_OK && after.owners > before.owners) {
        status = require(draft, LIMIT_MEMBERS, bound_of(draft, LIMIT_MEMBERS), after.owners);
    }
    if (status == HENGE_OK && change_runs_in_steps(&draft->record) &&
        !limits_allow_steps(&draft->record)) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "at most %d members can be changing or have queued changes; wait for "
                            "the earlier ones",
                            TOPOLOGY_QUEUE_MAX - 1);
    }
    const bool grows = after.members > before.members || after.owners > before.owners ||
                       after.queued > before.queued;
    const bool has_new_table = draft->record.is_partitioned && !draft->is_recovery &&
                               !draft_has_next_table(draft) && draft_has_change(draft);
    if (status == HENGE_OK && (grows || has_new_table)) {
        status = check_bytes(draft, grows);
    }
    return status;
}

/* Blanks the oldest texts, but not the newest entry's. The entries themselves remain, because they
 * show forks, the outcome of swaps, and which writes a member has missed. */
static void blank_history(struct topology_record *record, size_t excess) {
    for (uint32_t i = 0; i + 1 < record->history_count && excess > 0; i++) {
        struct topology_history *entry = &record->history[i];
        const size_t size = strlen(entry->proposer) + strlen(entry->summary);
        excess -= size < excess ? size : excess;
        entry->proposer = entry->summary = "";
        entry->kind = TOPOLOGY_EPOCH_CHANGE;
    }
}

/* A member whose limit cannot be met is left behind, but a coordinator must not exclude itself. */
static enum henge_status check_own_limit(const struct draft *draft, size_t size) {
    const struct peer *self = survey_find(draft->situation->survey, draft->situation->self);
    if (self == NULL || self->report.limits[LIMIT_BYTES] == 0) {
        return HENGE_OK;
    }
    const struct bound own = {.value = self->report.limits[LIMIT_BYTES],
                              .member = self->gossip.name};
    return require(draft, LIMIT_BYTES, own, size);
}

enum henge_status limits_encode(const struct draft *draft, struct topology_record *record,
                                uint8_t **bytes_out, size_t *size_out) {
    struct memory *memory = draft->situation->survey->memory;
    const uint64_t bytes_max = bound_of(draft, LIMIT_BYTES).value;
    struct topology_record shrunk = *record;
    struct topology_fence fence;
    enum henge_status status = topology_record_encode(memory, record, bytes_out, size_out);
    if (record->fences_count > 1 &&
        (status == HENGE_FULL || (status == HENGE_OK && *size_out > bytes_max))) {
        if (status == HENGE_OK) {
            memory_release(memory, *bytes_out, *size_out, HENGE_MEMORY_RING);
        }
        keep_one_fence(&shrunk, &fence);
        status = topology_record_encode(memory, &shrunk, bytes_out, size_out);
    }
    if (status == HENGE_OK && *size_out > bytes_max) {
        memory_release(memory, *bytes_out, *size_out, HENGE_MEMORY_RING);
        blank_history(&shrunk, *size_out - bytes_max);
        status = topology_record_encode(memory, &shrunk, bytes_out, size_out);
    }
    if (status == HENGE_OK && check_own_limit(draft, *size_out) != HENGE_OK) {
        memory_release(memory, *bytes_out, *size_out, HENGE_MEMORY_RING);
        return HENGE_REFUSED;
    }
    return status == HENGE_FULL ? refuse_for_store(draft) : status;
}
