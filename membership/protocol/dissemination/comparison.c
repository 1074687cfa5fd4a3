/* comparison.c - see comparison.h. */
#include "membership/protocol/dissemination/comparison.h"
#include "membership/state/dead_owners.h"
#include "membership/wire/wire.h"
#include <string.h>

enum { COMPARE_IS_ANSWER = 1, COMPARE_HAS_DEAD_OWNERS = 2 };

void comparison_deinit(struct comparison *comparison, const struct node_state *state) {
    memory_release(state->memory, comparison->differences,
                   DIFFERENCES_MAX * sizeof(*comparison->differences), HENGE_MEMORY_MEMBER);
}

static uint64_t periods_ns(const struct node_state *state, uint32_t periods) {
    return periods * state->settings.probe_period_ns;
}

/* The slot of this incarnation if it is another live member, else NO_SLOT. */
static uint32_t live_slot(const struct node_state *state, uint64_t name_hash, uint64_t generation) {
    const uint32_t slot = table_find(&state->table, name_hash);
    if (slot == NO_SLOT || slot == 0) {
        return NO_SLOT;
    }
    const struct member *member = member_at(state, slot);
    return member->status < HENGE_DEAD && member_generation(member) == generation ? slot : NO_SLOT;
}

static struct difference *find(struct comparison *comparison, uint64_t name_hash) {
    for (uint32_t i = 0; i < comparison->count; i++) {
        if (comparison->differences[i].name_hash == name_hash) {
            return &comparison->differences[i];
        }
    }
    return NULL;
}

/* Returns an entry for a new member, or NULL. A ring mismatch displaces a settings mismatch. */
static struct difference *find_free_entry(struct comparison *comparison,
                                          const struct node_state *state, bool is_ring_mismatch) {
    if (comparison->differences == NULL) {
        comparison->differences = memory_alloc_array(
            state->memory, DIFFERENCES_MAX, sizeof(*comparison->differences), HENGE_MEMORY_MEMBER);
        return comparison->differences;
    }
    if (comparison->count < DIFFERENCES_MAX) {
        return &comparison->differences[comparison->count];
    }
    for (uint32_t i = 0; i < comparison->count && is_ring_mismatch; i++) {
        if (comparison->differences[i].ring == comparison->ring) {
            return &comparison->differences[i];
        }
    }
    return NULL;
}

static void drop(struct comparison *comparison, struct difference *difference) {
    *difference = comparison->differences[--comparison->count];
}

static bool has_other_settings(const struct node_state *state, const struct difference *other) {
    return memcmp(other->settings, state->settings.shared, sizeof(other->settings)) != 0;
}

bool comparison_is_ring_settled(const struct comparison *comparison,
                                const struct node_state *state) {
    return state->now_ns >= comparison->ring_ns + periods_ns(state, RING_SETTLE_PERIODS);
}

void comparison_mismatch(struct comparison *comparison, const struct node_state *state,
                         uint32_t slot, bool is_ring_mismatch) {
    comparison->mismatch_ns = state->now_ns;
    /* An overloaded process is behind anyway, and more requests would not help it. */
    if (!state->is_overloaded && find_free_entry(comparison, state, is_ring_mismatch) != NULL &&
        find(comparison, member_at(state, slot)->record->name_hash) == NULL) {
        comparison->wanted_slot = slot;
    }
}

uint8_t comparison_settings_count(const struct node_state *state) {
    uint8_t count = SHARED_SETTINGS;
    while (count > SETTINGS_ALWAYS_SENT && state->settings.shared[count - 1] == 0) {
        count--;
    }
    return count;
}

static void put(struct bytes_writer *writer, const struct comparison *comparison,
                const struct node_state *state, uint8_t flags) {
    if (node_state_keeps_dead_owners(state)) {
        flags |= COMPARE_HAS_DEAD_OWNERS;
    }
    bytes_put_u8(writer, flags);
    bytes_put_u64(writer, comparison->ring);
    const uint8_t count = comparison_settings_count(state);
    bytes_put_u8(writer, count);
    for (uint32_t i = 0; i < count; i++) {
        bytes_put_u32(writer, state->settings.shared[i]);
    }
    if ((flags & COMPARE_HAS_DEAD_OWNERS) != 0) {
        bytes_put_u64(writer, dead_owners_digest(state));
    }
}

/* Decodes a comparison and returns its flags. An optional setting that is absent is 0, and
 * any other that only one side knows counts as equal. */
static uint8_t get(struct bytes_reader *reader, const struct node_state *state,
                   struct difference *other) {
    const uint8_t flags = bytes_get_u8(reader);
    other->ring = bytes_get_u64(reader);
    const uint32_t count = bytes_get_u8(reader);
    memset(other->settings, 0, sizeof(other->settings));
    memcpy(other->settings, state->settings.shared,
           SETTINGS_ALWAYS_SENT * sizeof(*other->settings));
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t value = bytes_get_u32(reader);
        if (i < SHARED_SETTINGS) {
            other->settings[i] = value;
        }
    }
    return flags;
}

/* Both rings must stay unchanged for the whole time, since rings also differ while each of a series
 * of changes spreads. Once reported, the difference lasts until the rings are equal. */
static bool is_persistent(const struct comparison *comparison, const struct node_state *state,
                          const struct difference *other) {
    const uint64_t since_ns = time_later(other->ring_ns, comparison->ring_ns);
    const uint64_t hold_ns =
        periods_ns(state, RING_DIFFERENCE_PERIODS) + state->settings.publish_delay_ms * NS_PER_MS;
    return other->ring != comparison->ring &&
           (other->is_ring_persistent || state->now_ns >= since_ns + hold_ns);
}

static void track(struct comparison *comparison, const struct node_state *state,
                  struct difference *other) {
    const bool is_ring_mismatch = other->ring != comparison->ring;
    struct difference *entry = find(comparison, other->name_hash);
    if (!is_ring_mismatch && !has_other_settings(state, other)) {
        if (entry != NULL) {
            drop(comparison, entry);
        }
        return;
    }
    if (entry != NULL) {
        other->ring_ns = entry->ring == other->ring ? entry->ring_ns : other->ring_ns;
        other->is_ring_persistent = entry->is_ring_persistent;
        other->is_ring_persistent = is_persistent(comparison, state, other);
        *entry = *other;
        return;
    }
    entry = find_free_entry(comparison, state, is_ring_mismatch);
    if (entry != NULL) {
        comparison->mismatch_ns = state->now_ns;
        if (entry == &comparison->differences[comparison->count]) {
            comparison->count++;
        }
        *entry = *other;
    }
}

uint32_t comparison_receive(struct comparison *comparison, struct node_state *state,
                            struct incoming_message *incoming, struct compared *compared_out) {
    struct difference other = {.name_hash = incoming->header.source_name_hash,
                               .generation = incoming->header.source_generation,
                               .ring_ns = state->now_ns,
                               .heard_ns = state->now_ns};
    const uint8_t flags = get(&incoming->reader, state, &other);
    *compared_out = (struct compared){.has_other_ring = other.ring != comparison->ring,
                                      .lists_dead_owners = (flags & COMPARE_HAS_DEAD_OWNERS) != 0};
    if (compared_out->lists_dead_owners) {
        compared_out->dead_owners = bytes_get_u64(&incoming->reader);
    }
    /* Streams carry no COMPARE, and a node that has left has no ring worth comparing. */
    if (!incoming_validate(state, incoming, !incoming->reader.failed) ||
        incoming->source->stream != 0 || !node_state_is_active(state)) {
        return NO_SLOT;
    }
    if ((flags & COMPARE_IS_ANSWER) == 0) {
        struct bytes_writer writer = message_begin_answer(state, MESSAGE_COMPARE);
        if (writer.start != NULL) {
            put(&writer, comparison, state, COMPARE_IS_ANSWER);
            message_answer(state, incoming, &writer);
        }
    }
    const uint32_t slot = live_slot(state, other.name_hash, other.generation);
    if (slot != NO_SLOT) {
        track(comparison, state, &other);
    }
    return slot;
}

static bool is_outdated(const struct comparison *comparison, const struct node_state *state,
                        const struct difference *other) {
    return !node_state_is_active(state) ||
           live_slot(state, other->name_hash, other->generation) == NO_SLOT ||
           state->now_ns > other->heard_ns + periods_ns(state, DIFFERENCE_SILENT_PERIODS) ||
           state->now_ns > comparison->mismatch_ns + periods_ns(state, DIFFERENCE_TRACKED_PERIODS);
}

/* Alternates between new and tracked members, so that neither kind can starve the other. */
static uint32_t next_slot(struct comparison *comparison, const struct node_state *state) {
    const uint32_t wanted = comparison->wanted_slot;
    if (comparison->cursor >= comparison->count && wanted == 0) {
        comparison->cursor = 0;
    }
    if (comparison->cursor < comparison->count) {
        return table_find(&state->table, comparison->differences[comparison->cursor++].name_hash);
    }
    comparison->cursor = 0;
    comparison->wanted_slot = 0;
    return wanted;
}

static void ask(const struct comparison *comparison, struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    if (member->record == NULL || member->status >= HENGE_DEAD || !node_state_is_active(state)) {
        return;
    }
    struct bytes_writer writer = message_begin(state, MESSAGE_COMPARE);
    if (writer.start != NULL) {
        put(&writer, comparison, state, 0);
        (void)message_commit(state, &writer, &member->record->address, member_generation(member));
    }
}

void comparison_step(struct comparison *comparison, struct node_state *state) {
    for (uint32_t i = comparison->count; i-- > 0;) {
        if (is_outdated(comparison, state, &comparison->differences[i])) {
            drop(comparison, &comparison->differences[i]);
        }
    }
    if (comparison_deadline(comparison) > state->now_ns) {
        return;
    }
    comparison->next_ns = state->now_ns + node_state_scaled_ns(state, periods_ns(state, 1));
    ask(comparison, state, next_slot(comparison, state));
}

uint64_t comparison_deadline(const struct comparison *comparison) {
    return comparison->count > 0 || comparison->wanted_slot != 0 ? comparison->next_ns : TIME_NEVER;
}

uint32_t comparison_other_rings(const struct comparison *comparison) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < comparison->count; i++) {
        count += comparison->differences[i].ring != comparison->ring;
    }
    return count;
}

void comparison_diagnose(const struct comparison *comparison, const struct node_state *state,
                         struct diagnosis *diagnosis) {
    for (uint32_t i = comparison->count; i-- > 0 && node_state_is_active(state);) {
        const struct difference *other = &comparison->differences[i];
        const uint32_t slot = live_slot(state, other->name_hash, other->generation);
        if (slot == NO_SLOT) {
            continue;
        }
        const char *name = member_at(state, slot)->record->name;
        if (other->is_ring_persistent && other->ring != comparison->ring) {
            diagnosis->other_rings++;
            diagnosis->other_ring_member = name;
            diagnosis->other_ring = other->ring;
        }
        for (uint32_t id = 0; id < SHARED_SETTINGS; id++) {
            if (other->settings[id] != state->settings.shared[id]) {
                diagnosis->settings[id] =
                    (struct setting_difference){.member = name,
                                                .own = state->settings.shared[id],
                                                .other = other->settings[id]};
            }
        }
    }
}
