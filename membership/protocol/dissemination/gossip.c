/* gossip.c - the queue of updates to be gossiped (see gossip.h). gossip_send.c
 * sends them. */
#include "membership/protocol/dissemination/gossip.h"
#include "base/assert.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"
#include <string.h>

void gossip_init(struct gossip *gossip, struct node_state *state) {
    const struct membership_settings *settings = &state->settings;
    *gossip = (struct gossip){
        .memory = state->memory,
        .by_slot = map_of(state->memory, HENGE_MEMORY_MEMBER),
        .reached = TOMBSTONE_UPDATES_MAX,
        .free_first = GOSSIP_NONE,
        .fresh_due_ns = TIME_NEVER,
        .repeat_due_ns = TIME_NEVER,
        .tick_due_ns = TIME_NEVER,
        .tick_phase_ns = state->now_ns + random_below(&state->random, settings->gossip_tick_ns + 1),
        .bucket = token_bucket_of(settings->packets_per_s, settings->packets_burst)};
    for (size_t i = 0; i < GOSSIP_CLASSES; i++) {
        for (size_t j = 0; j < TRANSMISSIONS_MAX; j++) {
            gossip->first[i][j] = GOSSIP_NONE;
        }
    }
}

void gossip_deinit(struct gossip *gossip) {
    map_deinit(&gossip->by_slot);
    memory_release(gossip->memory, gossip->tombstone_updates,
                   gossip->tombstone_capacity * sizeof(*gossip->tombstone_updates),
                   HENGE_MEMORY_MEMBER);
    memory_release(gossip->memory, gossip->entries, gossip->capacity * sizeof(*gossip->entries),
                   HENGE_MEMORY_MEMBER);
}

static uint32_t id_of(const struct gossip *gossip, uint32_t slot) {
    const uint32_t *id = map_find(&gossip->by_slot, slot);
    return id != NULL ? *id : GOSSIP_NONE;
}

void gossip_entry_unlink(struct gossip *gossip, uint32_t id) {
    struct gossip_entry *entry = &gossip->entries[id];
    if (entry->previous != GOSSIP_NONE) {
        gossip->entries[entry->previous].next = entry->next;
    } else {
        gossip->first[entry->class][entry->transmissions] = entry->next;
    }
    if (entry->next != GOSSIP_NONE) {
        gossip->entries[entry->next].previous = entry->previous;
    }
    gossip->queued--;
    entry->is_queued = 0;
}

void gossip_entry_link(struct gossip *gossip, uint32_t id) {
    struct gossip_entry *entry = &gossip->entries[id];
    uint16_t *first = &gossip->first[entry->class][entry->transmissions];
    entry->previous = GOSSIP_NONE;
    entry->next = *first;
    if (*first != GOSSIP_NONE) {
        gossip->entries[*first].previous = (uint16_t)id;
    }
    *first = (uint16_t)id;
    gossip->queued++;
    entry->is_queued = 1;
}

void gossip_entry_end(struct gossip *gossip, uint32_t id) {
    gossip_entry_unlink(gossip, id);
    if (id < TOMBSTONE_UPDATES_MAX) {
        return;
    }
    (void)map_remove(&gossip->by_slot, gossip->entries[id].slot);
    gossip->entries[id].next = gossip->free_first;
    gossip->free_first = (uint16_t)id;
}

/* Grows the array to hold this entry. If that fails, the update is not gossiped, and anti-entropy
 * repairs the gap. */
static bool reserve(struct gossip *gossip, uint32_t id) {
    if (id < gossip->capacity) {
        return true;
    }
    const uint32_t before = gossip->capacity;
    const uint32_t capacity = slots_capacity(before, id, GOSSIP_NONE, 0);
    struct gossip_entry *entries =
        memory_resize(gossip->memory, gossip->entries, before * sizeof(*entries),
                      capacity * sizeof(*entries), HENGE_MEMORY_MEMBER);
    if (entries == NULL) {
        return false;
    }
    memset(&entries[before], 0, (capacity - before) * sizeof(*entries));
    gossip->entries = entries;
    gossip->capacity = capacity;
    return true;
}

void gossip_entries_trim(struct gossip *gossip) {
    ASSERT(gossip->queued == 0);
    if (gossip->capacity <= GOSSIP_ENTRIES_KEPT) {
        return;
    }
    memory_release(gossip->memory, gossip->entries, gossip->capacity * sizeof(*gossip->entries),
                   HENGE_MEMORY_MEMBER);
    map_deinit(&gossip->by_slot);
    gossip->entries = NULL;
    gossip->capacity = 0;
    gossip->reached = TOMBSTONE_UPDATES_MAX;
    gossip->free_first = GOSSIP_NONE;
}

/* Finds or creates the entry for this slot. Returns GOSSIP_NONE if none can be allocated. */
static uint32_t entry_for(struct gossip *gossip, uint32_t slot) {
    uint32_t id = id_of(gossip, slot);
    if (id != GOSSIP_NONE) {
        return id;
    }
    const bool is_reused = gossip->free_first != GOSSIP_NONE;
    id = is_reused ? gossip->free_first : gossip->reached;
    if (id == GOSSIP_NONE || !reserve(gossip, id) || !map_set(&gossip->by_slot, slot, id)) {
        return GOSSIP_NONE;
    }
    if (is_reused) {
        gossip->free_first = gossip->entries[id].next;
    } else {
        gossip->reached++;
    }
    gossip->entries[id].slot = (uint16_t)slot;
    return id;
}

static void enqueue(struct gossip *gossip, struct node_state *state, uint32_t id,
                    struct gossip_entry wanted) {
    struct gossip_entry *entry = &gossip->entries[id];
    if (entry->is_queued) {
        wanted.is_full |= entry->is_full;
        wanted.crossing |= entry->crossing && entry->transmissions == 0;
        /* If the replaced update had to reach every member, so does this one. */
        if (entry->waves == 0) {
            wanted.waves = 0;
            wanted.transmissions = 0;
        }
        if (wanted.class == GOSSIP_LATER && (entry->waves == 0 || entry->transmissions == 0)) {
            wanted.class = entry->class;
        }
        gossip_entry_unlink(gossip, id);
    }
    wanted.round = gossip->round;
    wanted.slot = entry->slot;
    *entry = wanted;
    gossip_entry_link(gossip, id);
    gossip_wake(gossip, state);
}

static void enqueue_slot(struct gossip *gossip, struct node_state *state, uint32_t slot,
                         struct gossip_entry wanted) {
    uint32_t id = entry_for(gossip, slot);
    if (id != GOSSIP_NONE) {
        enqueue(gossip, state, id, wanted);
    }
}

void gossip_tombstone(struct gossip *gossip, struct node_state *state, const struct update *update,
                      enum crossing crossing) {
    uint32_t id = gossip->tombstone_next;
    if (!memory_grow_array(gossip->memory, &gossip->tombstone_updates, &gossip->tombstone_capacity,
                           id, TOMBSTONE_UPDATES_MAX, sizeof(*update), HENGE_MEMORY_MEMBER) ||
        !reserve(gossip, id)) {
        return;
    }
    gossip->tombstone_next = (id + 1) % TOMBSTONE_UPDATES_MAX;
    gossip->tombstone_updates[id] = *update;
    gossip->tombstone_updates[id].encoded = NULL;
    enqueue(gossip, state, id,
            (struct gossip_entry){.class = GOSSIP_STATUS, .crossing = crossing & 1u});
}

/* Sets the class and the number of waves (see gossip.h). */
static void set_waves(const struct node_state *state, uint8_t status,
                      const struct member_transition *transition, enum gossip_reduction reduction,
                      struct gossip_entry *entry) {
    if (!state->settings.profile->is_event_driven || transition->has_new_payload) {
        return;
    }
    if (transition_confirms_suspicion(transition) || reduction == GOSSIP_HEALING) {
        entry->waves = 1;
        entry->class = GOSSIP_LATER;
    } else if (status == HENGE_SUSPECT) {
        entry->waves = 2;
    } else if (reduction == GOSSIP_SHARED_DEATH) {
        entry->waves = 2;
        /* Skips the first wave, whose targets are random. */
        entry->transmissions = gossip_first_width(state) & 0x7fu;
        entry->class = GOSSIP_LATER;
    }
}

void gossip_enqueue(struct gossip *gossip, struct node_state *state, uint32_t slot,
                    const struct member_transition *transition, enum gossip_reduction reduction,
                    enum crossing crossing) {
    const uint8_t status = member_at(state, slot)->status;
    const bool is_revived = transition_revives_slot(transition);
    struct gossip_entry entry = {.class = GOSSIP_STATUS,
                                 .crossing = crossing & 1u,
                                 .is_full = transition->has_new_payload || is_revived};
    if (status == HENGE_LEFT) {
        entry.class = GOSSIP_OWN;
    } else if (transition->has_new_payload && !is_revived) {
        entry.class = GOSSIP_PAYLOAD;
    }
    set_waves(state, status, transition, reduction, &entry);
    enqueue_slot(gossip, state, slot, entry);
    if (reduction == GOSSIP_HEALING) {
        gossip_hasten_tick(gossip, state);
    }
}

void gossip_repeat(struct gossip *gossip, struct node_state *state, uint32_t slot) {
    static const struct member_transition unchanged;
    gossip_enqueue(gossip, state, slot, &unchanged, GOSSIP_UNREDUCED, CROSSING_FULL);
}

void gossip_enqueue_own(struct gossip *gossip, struct node_state *state) {
    struct gossip_entry entry = {.class = GOSSIP_OWN, .crossing = CROSSING_FULL, .is_full = true};
    enqueue_slot(gossip, state, 0, entry);
}

void gossip_feedback(struct gossip *gossip, struct node_state *state, uint32_t slot,
                     const struct update *update) {
    uint32_t id = id_of(gossip, slot);
    if (id == GOSSIP_NONE) {
        return;
    }
    struct gossip_entry *entry = &gossip->entries[id];
    uint32_t suspicion = suspicion_of(&state->suspicions, slot);
    uint8_t reporters =
        suspicion == NO_SLOT ? 0 : state->suspicions.entries[suspicion].reporters_count;
    /* Feedback does not apply to updates that must reach every member, or if the sender knows fewer
     * reporters and so has not sent the same update. */
    if (entry->waves == 0 || update->reporters_count < reporters) {
        return;
    }
    if (entry->feedback < FEEDBACK_ENOUGH) {
        entry->feedback = (entry->feedback + 1u) & 3u;
    }
    if (entry->feedback >= FEEDBACK_ENOUGH &&
        (entry->transmissions > 0 || entry->class == GOSSIP_LATER)) {
        gossip_entry_end(gossip, id);
    }
}

void gossip_drop(struct gossip *gossip, uint32_t slot) {
    uint32_t id = id_of(gossip, slot);
    if (id != GOSSIP_NONE) {
        gossip_entry_end(gossip, id);
    }
}

const struct gossip_entry *gossip_entry_of(const struct gossip *gossip, uint32_t slot) {
    uint32_t id = id_of(gossip, slot);
    return id == GOSSIP_NONE ? NULL : &gossip->entries[id];
}

struct update gossip_entry_update(const struct gossip *gossip, const struct node_state *state,
                                  uint32_t id) {
    if (id < TOMBSTONE_UPDATES_MAX) {
        return gossip->tombstone_updates[id];
    }
    return merge_update_of(state, gossip->entries[id].slot, gossip->entries[id].is_full);
}
