/* services/topology/coordinator/loop/withdrawal.c - see withdrawal.h. */
#include "services/topology/coordinator/loop/withdrawal.h"
#include "core/record/quorum.h"
#include <stdio.h>

bool withdrawal_begin(struct withdrawal *withdrawal, struct memory *memory,
                      const struct topology_record *before, const struct topology_record *after) {
    struct withdrawal result = {.has_joined = before->steps.has_joined};
    for (uint32_t i = 0; i < after->members_count; i++) {
        result.count += after->members[i].is_withdrawn;
    }
    if (result.count > 0) {
        result.joiners =
            memory_alloc_array(memory, result.count, HENGE_NAME_BYTES, HENGE_MEMORY_RING);
        if (result.joiners == NULL) {
            return false;
        }
    }
    for (uint32_t i = 0, count = 0; count < result.count; i++) {
        if (after->members[i].is_withdrawn) {
            (void)snprintf(result.joiners[count++], HENGE_NAME_BYTES, "%s", after->members[i].name);
        }
    }
    withdrawal_release(withdrawal, memory);
    *withdrawal = result;
    return true;
}

void withdrawal_release(struct withdrawal *withdrawal, struct memory *memory) {
    memory_release(memory, withdrawal->joiners, (size_t)withdrawal->count * HENGE_NAME_BYTES,
                   HENGE_MEMORY_RING);
    *withdrawal = (struct withdrawal){0};
}

/* A set of table IDs. */
struct id_set {
    uint64_t words[(UINT16_MAX + 1) / 64];
};

static void id_set_add(struct id_set *set, uint16_t id) {
    set->words[id / 64] |= UINT64_C(1) << id % 64;
}

static bool id_set_has(const struct id_set *set, uint16_t id) {
    return (set->words[id / 64] >> id % 64 & 1) != 0;
}

/* Returns true if some partition of the joiners has no quorum without them. */
static bool are_joiners_needed(const struct withdrawal *withdrawal,
                               const struct topology_record *record) {
    const struct topology_table *table = &record->tables[HENGE_RING_CURRENT];
    struct id_set joiners = {{0}}, voters = {{0}};
    for (uint32_t i = 0; i < withdrawal->count; i++) {
        const struct topology_member *member = topology_record_find(record, withdrawal->joiners[i]);
        if (member != NULL) {
            id_set_add(&joiners, member->table_id);
        }
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->status != TOPOLOGY_DOWN && !member_is_empty(member) &&
            !id_set_has(&joiners, member->table_id)) {
            id_set_add(&voters, member->table_id);
        }
    }
    for (size_t partition = 0; partition < table->partitions; partition++) {
        const uint16_t *row = table->ids + partition * table->width;
        uint32_t votes = 0;
        bool has_joiner = false;
        for (uint32_t i = 0; i < table->width; i++) {
            votes += id_set_has(&voters, row[i]);
            has_joiner |= id_set_has(&joiners, row[i]);
        }
        if (has_joiner && votes < quorum_majority(table->width)) {
            return true;
        }
    }
    return false;
}

enum henge_status withdrawal_check(const struct withdrawal *withdrawal,
                                   const struct topology_record *record,
                                   char reason_out[HENGE_REASON_BYTES]) {
    if (withdrawal->has_joined) {
        (void)snprintf(reason_out, HENGE_REASON_BYTES,
                       "the abort is recorded, but some members had already finished joining, and "
                       "keep their keys; drain those that you do not want, and stop a joiner only "
                       "after `henge wait --drained` succeeds for it");
        return HENGE_TIMEOUT;
    }
    if (withdrawal->count == 0 || !are_joiners_needed(withdrawal, record)) {
        return HENGE_OK;
    }
    (void)snprintf(
        reason_out, HENGE_REASON_BYTES,
        "the abort is recorded, but some keys depend on the joiners until they have moved "
        "back; keep each joiner running until `henge wait --drained` succeeds for it");
    return HENGE_BUSY;
}
