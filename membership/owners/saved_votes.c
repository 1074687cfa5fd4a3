/* saved_votes.c - see saved_votes.h. */
#include "membership/owners/saved_votes.h"
#include "base/hash.h"

enum { HEADER_BYTES = 73, MEMBER_BYTES = 17 };
enum { KIND_IS_APPROXIMATE = 128 };
enum { HAS_WEIGHT = 1, IS_CONFIRMED = 2, IS_REPLACED = 4, IS_RESTORED = 128 /* never saved */ };

/* An installed or managed ring names its owners itself. */
static bool has_anything(const struct node_state *state) {
    const struct owner_list *list = state->owners;
    const bool is_owner = member_own(state)->status < HENGE_DEAD && state->table.slots[0].owns_keys;
    return !list->is_placed &&
           head_count_total(list->groups[GROUP_OWNERS]) + missing_count(&list->missing) > is_owner;
}

uint64_t saved_votes_digest(const struct node_state *state) {
    const struct owner_list *list = state->owners;
    if (!has_anything(state)) {
        return 0;
    }
    /* The time of confirmation is saved too, whenever it starts or stops advancing. */
    const uint64_t version = hash64_pair(
        list->version.lineage, 2U * list->version.kind + node_state_has_current_list(state));
    const uint64_t owners =
        hash64_pair(list->live_digest, list->newcomers_digest + list->missing_digest);
    return hash64_pair(hash64_pair(version, owners), state->settings.label_hash) | 1;
}

/* This node keeps its vote when it leaves, since that may be a restart. */
static bool is_saved(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    return member->record != NULL && (slot == 0 || member->status < HENGE_DEAD) &&
           state->table.slots[slot].owns_keys;
}

size_t saved_votes_size(const struct node_state *state) {
    const struct owner_list *list = state->owners;
    if (!has_anything(state)) {
        return 0;
    }
    size_t count = missing_count(&list->missing) - list->kinds[MISSING_LEFT];
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        count += is_saved(state, slot);
    }
    return HEADER_BYTES + count * MEMBER_BYTES;
}

static void put_member(struct bytes_writer *writer, const struct missing_member *member) {
    bytes_put_u64(writer, member->id.name_hash);
    bytes_put_u64(writer, member->role_hash);
    bytes_put_u8(writer, (uint8_t)((member->has_weight ? HAS_WEIGHT : 0) |
                                   (member->is_confirmed ? IS_CONFIRMED : 0) |
                                   (member->is_replaced ? IS_REPLACED : 0)));
}

void saved_votes_put(struct bytes_writer *writer, const struct node_state *state) {
    const struct owner_list *list = state->owners;
    const struct list_version *version = &list->version;
    bytes_put_u64(writer, state->settings.ring_parameters);
    bytes_put_u64(writer, state->settings.label_hash);
    bytes_put_u8(writer, version->kind | (version->is_approximate ? KIND_IS_APPROXIMATE : 0));
    bytes_put_u64(writer, version->lineage);
    bytes_put_u64(writer, node_state_has_current_list(state) ? node_state_wall_ms(state)
                                                             : version->confirmed_ms);
    bytes_put_u64(writer, version->forgotten_ms);
    bytes_put_u64(writer, version->break_from_ms);
    bytes_put_u64(writer, version->break_until_ms);
    bytes_put_u32(writer, version->voters);
    bytes_put_u32(writer, version->break_voters);
    bytes_put_u64(writer, node_state_wall_ms(state));
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        if (is_saved(state, slot)) {
            const struct record *record = member_at(state, slot)->record;
            put_member(writer, &(struct missing_member){
                                   .id.name_hash = record->name_hash,
                                   .role_hash = hash64_text(record_role(record)),
                                   .has_weight = true,
                                   .is_confirmed = state->table.slots[slot].is_confirmed});
        }
    }
    const struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&list->missing, &index)) != NULL;) {
        if (entry->kind != MISSING_LEFT) {
            put_member(writer, entry);
        }
    }
}

static size_t bytes_of(uint32_t count) {
    return sizeof(struct saved_votes) + count * sizeof(struct saved_vote);
}

void saved_votes_release(struct saved_votes **saved, const struct node_state *state) {
    if (*saved != NULL) {
        map_deinit(&(*saved)->by_name);
        memory_release(state->memory, *saved, bytes_of((*saved)->count), HENGE_MEMORY_MEMBER);
        *saved = NULL;
    }
}

/* Returns false if the kind is unknown. */
static bool get_header(struct bytes_reader *reader, const struct node_state *state,
                       struct saved_votes *saved) {
    const struct membership_settings *settings = &state->settings;
    const uint64_t ring_parameters = bytes_get_u64(reader);
    const uint64_t label_hash = bytes_get_u64(reader);
    saved->is_foreign =
        ring_parameters != settings->ring_parameters ||
        (label_hash != settings->label_hash && label_hash != settings->accepted_label_hash);
    const uint8_t kind = bytes_get_u8(reader);
    saved->version.kind = kind & (KIND_IS_APPROXIMATE - 1);
    saved->version.is_approximate = (kind & KIND_IS_APPROXIMATE) != 0;
    saved->version.lineage = bytes_get_u64(reader);
    saved->version.confirmed_ms = bytes_get_u64(reader);
    saved->version.forgotten_ms = bytes_get_u64(reader);
    saved->version.break_from_ms = bytes_get_u64(reader);
    saved->version.break_until_ms = bytes_get_u64(reader);
    saved->version.voters = bytes_get_u32(reader);
    saved->version.break_voters = bytes_get_u32(reader);
    saved->saved_ms = bytes_get_u64(reader);
    return !reader->failed && saved->version.kind <= LIST_CONFIRMED;
}

enum henge_status saved_votes_parse(struct bytes_reader reader, const struct node_state *state,
                                    struct saved_votes **saved_out) {
    struct saved_votes header = {.by_name = map_of(state->memory, HENGE_MEMORY_MEMBER)};
    if (!get_header(&reader, state, &header) || bytes_left(&reader) % MEMBER_BYTES != 0) {
        return HENGE_CORRUPT;
    }
    header.count = header.is_foreign ? 0 : (uint32_t)(bytes_left(&reader) / MEMBER_BYTES);
    struct saved_votes *saved =
        memory_alloc(state->memory, bytes_of(header.count), HENGE_MEMORY_MEMBER);
    if (saved == NULL) {
        return HENGE_NO_MEMORY;
    }
    *saved = header;
    for (uint32_t index = 0; index < saved->count; index++) {
        struct saved_vote *member = &saved->members[index];
        const uint64_t name_hash = bytes_get_u64(&reader);
        member->role_hash = bytes_get_u64(&reader);
        member->flags = bytes_get_u8(&reader) & (IS_RESTORED - 1);
        saved->unrestored += name_hash != state->name_hash && (member->flags & HAS_WEIGHT) != 0;
        if (!map_set(&saved->by_name, name_hash, index)) {
            saved_votes_release(&saved, state);
            return HENGE_NO_MEMORY;
        }
    }
    *saved_out = saved;
    return HENGE_OK;
}

bool saved_votes_complete(struct saved_votes *saved, struct missing_member *member) {
    const uint32_t *index = map_find(&saved->by_name, member->id.name_hash);
    if (index == NULL) {
        return false;
    }
    struct saved_vote *vote = &saved->members[*index];
    member->role_hash = vote->role_hash;
    member->has_weight = (vote->flags & HAS_WEIGHT) != 0;
    member->is_confirmed = (vote->flags & IS_CONFIRMED) != 0;
    member->is_replaced = (vote->flags & IS_REPLACED) != 0;
    saved->unrestored -= (vote->flags & (HAS_WEIGHT | IS_RESTORED)) == HAS_WEIGHT;
    vote->flags |= IS_RESTORED;
    return true;
}

bool saved_votes_had_vote(const struct saved_votes *saved, uint64_t name_hash) {
    const uint32_t *index = map_find(&saved->by_name, name_hash);
    return index != NULL && (saved->members[*index].flags & IS_CONFIRMED) != 0;
}
