/* replication/tests/oracle/data/managed/model.c - see model.h. */
#include "replication/tests/oracle/data/managed/model.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/view.h"
#include <string.h>

struct model model;

bool model_enable_mutant(const char *name) {
    static const char *const names[APPLICATION_MUTANTS] = {"",
                                                           "NO_FENCING",
                                                           "NO_REWRITE",
                                                           "READ_NOT_CONFIRMED",
                                                           "WRITE_NOT_PINNED",
                                                           "SOURCE_NOT_FENCED",
                                                           "RECOVERY_SPANS_TOKENS"};
    for (int i = APPLICATION_CORRECT + 1; i < APPLICATION_MUTANTS; i++) {
        if (strcmp(names[i], name) == 0) {
            model.mutant = (enum application_mutant)i;
            return true;
        }
    }
    return false;
}

/* At least three members stay, so one of them has a store. */
bool model_has_store(const struct member *member) {
    return !model.has_members_without_store || (member->index != 1 && member->index != 4);
}

bool model_is_serving(const struct member *member) {
    return member_is_responsive(member) && !host_of(member)->is_foreign;
}

struct henge_topology_status model_status(const struct member *member) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    henge_topology_status(host_of(member)->topology, &status);
    return status;
}

struct henge_roster_member model_roster_entry(const struct member *observer,
                                              const struct member *member) {
    struct henge_roster_member entry = {.size_bytes = sizeof(entry)};
    for (size_t i = 0; henge_topology_member_at(host_of(observer)->topology, i, &entry) == HENGE_OK;
         i++) {
        if (strcmp(entry.name, member->name) == 0) {
            return entry;
        }
    }
    return (struct henge_roster_member){.name = NULL};
}

uint32_t model_owner_at(const struct henge_view *view, uint32_t slot) {
    const char *name = henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT), slot);
    name = name != NULL ? name : henge_ring_name(henge_view_ring(view, HENGE_RING_NEXT), slot);
    require(name != NULL ? HENGE_OK : HENGE_NOT_FOUND, "henge_ring_name of an owner");
    return view_index_of(name);
}

uint32_t model_slot_of(const struct henge_view *view, const struct member *member) {
    const uint32_t slot =
        henge_ring_slot_of(henge_view_ring(view, HENGE_RING_CURRENT), member->name);
    return slot != HENGE_NO_SLOT
               ? slot
               : henge_ring_slot_of(henge_view_ring(view, HENGE_RING_NEXT), member->name);
}

struct member *model_primary(const struct member *observer, uint32_t key) {
    const struct henge_view *view;
    henge_reader_begin(observer->machine.reader, &view);
    const uint32_t slot = henge_view_primary(view, world.keys[key].hash, NULL);
    struct member *primary =
        slot != HENGE_NO_SLOT ? &world.members[model_owner_at(view, slot)] : NULL;
    henge_reader_end(observer->machine.reader);
    return primary;
}

uint64_t model_delay_ms(void) {
    const uint64_t bits = draw_u64(DICE_WRITES);
    return 1 + (bits >> 32) % ((uint32_t)bits % 100 < model.slow_percent ? 6000 : 2 * TICK_MS);
}
