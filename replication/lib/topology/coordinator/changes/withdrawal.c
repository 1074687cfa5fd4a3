/* replication/lib/topology/coordinator/changes/withdrawal.c - see withdrawal.h. */
#include "replication/lib/topology/coordinator/changes/withdrawal.h"
#include "core/managed/record/quorum.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NAMES_SHOWN = 5 };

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

static int compare_names(const void *name, const void *joiner) {
    return strcmp(name, joiner);
}

static bool is_joiner(const struct withdrawal *withdrawal, const struct topology_member *member) {
    return bsearch(member->name, withdrawal->joiners, withdrawal->count, HENGE_NAME_BYTES,
                   compare_names) != NULL;
}

/* Returns true if some partition of the joiners has no quorum. */
static bool lacks_quorum(const struct withdrawal *withdrawal, const struct topology_record *record,
                         const uint8_t *states, const struct ring_partitions *table) {
    for (size_t partition = 0; partition < table->count; partition++) {
        struct owner_list owners = {.count = table->width};
        bool has_joiner = false;
        for (uint32_t i = 0; i < table->width; i++) {
            const uint16_t index = table->slots[partition * table->width + i];
            owners.indexes[i] = index;
            has_joiner |=
                states[index] == OWNER_ABSENT && is_joiner(withdrawal, &record->members[index]);
        }
        const struct owner_list rings[2] = {owners, owners};
        if (has_joiner && !quorum_evaluate(record, states, rings).has_quorum) {
            return true;
        }
    }
    return false;
}

/* Evaluates the current ring as if the joiners had stopped. Also returns true if out of memory. */
static bool are_joiners_needed(const struct withdrawal *withdrawal, struct memory *memory,
                               const struct topology_record *record) {
    struct ring_partitions table;
    uint8_t *states = memory_alloc(memory, record->members_count, HENGE_MEMORY_RING);
    bool are_needed = true;
    if (states != NULL &&
        topology_record_partitions(memory, record, HENGE_RING_CURRENT, NULL, &table)) {
        for (uint32_t i = 0; i < record->members_count; i++) {
            const struct topology_member *member = &record->members[i];
            const bool is_absent = member->status == TOPOLOGY_DOWN || is_joiner(withdrawal, member);
            states[i] = is_absent ? OWNER_ABSENT : OWNER_SERVING;
        }
        are_needed = lacks_quorum(withdrawal, record, states, &table);
        ring_partitions_release(memory, &table);
    }
    memory_release(memory, states, record->members_count, HENGE_MEMORY_RING);
    return are_needed;
}

void withdrawal_describe(const struct topology_record *record, char text_out[HENGE_REASON_BYTES]) {
    char names[NAMES_SHOWN * (HENGE_NAME_BYTES + 2)] = "";
    uint32_t count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].is_withdrawn && count++ < NAMES_SHOWN) {
            const size_t used = strlen(names);
            (void)snprintf(names + used, sizeof(names) - used, "%s%s", used > 0 ? ", " : "",
                           record->members[i].name);
        }
    }
    text_out[0] = '\0';
    if (count == 1) {
        (void)snprintf(text_out, HENGE_REASON_BYTES,
                       "%s holds data, which has to move back; keep it running until `henge wait "
                       "--drained %s` succeeds",
                       names, names);
    } else if (count > 1) {
        (void)snprintf(text_out, HENGE_REASON_BYTES,
                       "%s%s hold data, which has to move back; keep each one running until `henge "
                       "wait --drained` succeeds for it",
                       names, count > NAMES_SHOWN ? " and others" : "");
    }
}

enum henge_status withdrawal_check(const struct withdrawal *withdrawal, struct memory *memory,
                                   const struct topology_record *record,
                                   char reason_out[HENGE_REASON_BYTES]) {
    if (withdrawal->has_joined) {
        (void)snprintf(reason_out, HENGE_REASON_BYTES,
                       "the abort is recorded, but some members had already finished joining, and "
                       "keep their keys; drain those that you do not want, and stop a joiner only "
                       "after `henge wait --drained` succeeds for it");
        return HENGE_TIMEOUT;
    }
    if (withdrawal->count == 0) {
        reason_out[0] = '\0';
        return HENGE_OK;
    }
    if (!are_joiners_needed(withdrawal, memory, record)) {
        withdrawal_describe(record, reason_out);
        return HENGE_OK;
    }
    (void)snprintf(
        reason_out, HENGE_REASON_BYTES,
        "the abort is recorded, but some keys depend on the joiners until they have moved "
        "back; keep each joiner running until `henge wait --drained` succeeds for it");
    return HENGE_BUSY;
}
