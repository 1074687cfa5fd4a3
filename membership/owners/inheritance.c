/* inheritance.c - see inheritance.h. */
#include "membership/owners/inheritance.h"
#include "base/min_max.h"
#include "membership/state/owner_list.h"
#include "membership/state/record_marks.h"
#include "membership/state/suspicion.h"
#include <string.h>

enum {
    FETCHES_MIN = 2, /* the first peer may have only just started itself */
    FETCH_PERIODS = 2,
    PAGE_TRIES = 3,
    CANDIDATES_MAX = 256
};

/* A cursor is a section and an index within it. */
enum { SECTION_NEWCOMERS, SECTION_MISSING, SECTION_EVICTIONS, SECTIONS };
enum { CURSOR_INDEX_BITS = 24, CURSOR_INDEX_MASK = (1 << CURSOR_INDEX_BITS) - 1 };

void inheritance_init(struct inheritance *inheritance) {
    *inheritance = (struct inheritance){.met_ns = TIME_NEVER, .due_ns = TIME_NEVER};
}

void inheritance_begin(struct inheritance *inheritance, const struct node_state *state,
                       uint64_t delay_ns) {
    *inheritance = (struct inheritance){.met_ns = state->now_ns,
                                        .due_ns = state->now_ns + delay_ns,
                                        .heard = inheritance->heard,
                                        .voters = inheritance->voters,
                                        .has_seen_majority = inheritance->has_seen_majority};
}

bool inheritance_is_open(const struct inheritance *inheritance, const struct node_state *state) {
    return inheritance->met_ns == TIME_NEVER ||
           (state->owners->uncorroborated > 0 && !inheritance->has_seen_majority) ||
           state->now_ns - inheritance->met_ns < SETTLING_PERIODS * state->settings.probe_period_ns;
}

bool inheritance_is_uninformed(const struct inheritance *inheritance,
                               const struct node_state *state) {
    return inheritance_is_open(inheritance, state) &&
           2 * (uint64_t)inheritance->voters <
               head_count_total(state->owners->groups[GROUP_VOTERS]);
}

/* True if a process of this generation did not start together with this node. */
static bool is_senior(const struct node_state *state, uint64_t generation) {
    const uint64_t lead_ms = FETCH_PERIODS * state->settings.probe_period_ns / NS_PER_MS;
    return generation + lead_ms < member_generation(member_own(state));
}

bool inheritance_is_still_asking(const struct inheritance *inheritance,
                                 const struct node_state *state) {
    const bool may_have_missed_fault = state->owners->groups[GROUP_OWNERS].suspect > 0 ||
                                       is_senior(state, state->table.lowest_generation);
    return inheritance->fetched == 0 ||
           (may_have_missed_fault && inheritance_is_uninformed(inheritance, state));
}

bool inheritance_lacks_voters(const struct inheritance *inheritance,
                              const struct node_state *state) {
    return state->owners->is_forming && inheritance_is_open(inheritance, state) &&
           !inheritance->has_found_voters &&
           head_count_total(state->owners->groups[GROUP_VOTERS]) < inheritance->voters;
}

/* Asking. */

static bool is_wanted(const struct inheritance *inheritance, const struct node_state *state,
                      enum side side) {
    /* Others may have confirmed the newcomers while this node was away. */
    if (side != SIDE_MAJORITY && owner_list_newcomers(state->owners) > 0) {
        return true;
    }
    /* While owners are failing, a peer may yet find that it has admitted this node in a
     * minority. */
    const struct head_count owners = state->owners->groups[GROUP_OWNERS];
    return inheritance_is_open(inheritance, state) &&
           (inheritance->fetched < FETCHES_MIN || inheritance_is_uninformed(inheritance, state) ||
            owners.suspect + owners.missing > 0);
}

uint64_t inheritance_deadline(const struct inheritance *inheritance, const struct node_state *state,
                              enum side side) {
    if (inheritance->source != 0) {
        return inheritance->due_ns;
    }
    /* A node may find most of its cluster only after its first peer has answered. */
    const bool is_urgent =
        inheritance->fetched > 0 && inheritance_is_uninformed(inheritance, state);
    return is_wanted(inheritance, state, side)
               ? (is_urgent ? inheritance->urgent_ns : inheritance->due_ns)
               : TIME_NEVER;
}

static bool can_answer(const struct member *member) {
    return member->status == HENGE_ALIVE &&
           (record_features(member->record) & HENGE_FEATURE_OWNER_LIST) != 0;
}

/* A random peer that can answer, preferably one that did not start together with this node. Returns
 * 0 if there is none. */
static uint64_t choose_source(struct node_state *state) {
    const struct table *table = &state->table;
    const uint64_t first = random_below(&state->random, table->live_count + 1);
    uint64_t source = 0;
    for (uint32_t i = 0; i < table->live_count && i < CANDIDATES_MAX; i++) {
        const struct member *member =
            member_at(state, table->live[(first + i) % table->live_count]);
        const bool is_preferred = is_senior(state, member_generation(member));
        if ((is_preferred || source == 0) && can_answer(member)) {
            source = member->record->name_hash;
            if (is_preferred) {
                break;
            }
        }
    }
    return source;
}

/* A death takes a while to reach every node, so the peer may date it after this node's arrival. */
static uint32_t age_min_ms(const struct inheritance *inheritance, const struct node_state *state) {
    const uint64_t present_ns = state->now_ns - inheritance->met_ns;
    return inheritance_is_open(inheritance, state)
               ? update_age_ms(present_ns - min_of(present_ns, suspicion_min_ns(state)))
               : UINT32_MAX;
}

static void end_fetch(struct inheritance *inheritance, const struct node_state *state) {
    inheritance->source = 0;
    inheritance->urgent_ns =
        state->now_ns + node_state_scaled_ns(state, suspicion_answer_ns(state));
    inheritance->due_ns = state->now_ns + FETCH_PERIODS * state->settings.probe_period_ns;
}

void inheritance_step(struct inheritance *inheritance, struct node_state *state, enum side side) {
    inheritance->has_found_voters |=
        head_count_total(state->owners->groups[GROUP_VOTERS]) == inheritance->voters;
    if (inheritance_deadline(inheritance, state, side) > state->now_ns) {
        return;
    }
    if (inheritance->source == 0 || inheritance->tries == PAGE_TRIES) {
        inheritance->source = is_wanted(inheritance, state, side) ? choose_source(state) : 0;
        inheritance->cursor = inheritance->tries = 0;
    } else if (inheritance->cursor == 0) {
        /* In a minority, most members that seem ALIVE may be out of reach. */
        const uint32_t heard = table_find(&state->table, inheritance->heard);
        if (heard != NO_SLOT && heard != 0 && can_answer(member_at(state, heard))) {
            inheritance->source = inheritance->heard;
        }
    }
    const uint32_t slot = table_find(&state->table, inheritance->source);
    if (slot == NO_SLOT) {
        end_fetch(inheritance, state);
        return;
    }
    inheritance->tries++;
    inheritance->due_ns = state->now_ns + node_state_scaled_ns(state, suspicion_answer_ns(state));
    struct bytes_writer writer = message_begin(state, MESSAGE_OWNERS);
    if (writer.start != NULL) {
        const struct record *record = member_at(state, slot)->record;
        wire_owners_put(&writer,
                        &(struct wire_owners){.kind = OWNERS_REQUEST,
                                              .cursor = inheritance->cursor,
                                              .age_min_ms = age_min_ms(inheritance, state)});
        (void)message_commit(state, &writer, &record->address, record->held_generation);
    }
}

bool inheritance_take_page(struct inheritance *inheritance, const struct node_state *state,
                           uint64_t sender, const struct wire_owners *page) {
    /* Several peers may have been asked for the first page. */
    if (inheritance->source == 0 || page->cursor != inheritance->cursor ||
        (page->cursor != 0 && sender != inheritance->source)) {
        return false;
    }
    inheritance->source = sender;
    inheritance->has_found_voters &= page->voters <= inheritance->voters;
    inheritance->voters = max_of(inheritance->voters, page->voters);
    if (page->next_cursor > page->cursor && inheritance_is_open(inheritance, state)) {
        inheritance->cursor = page->next_cursor;
        inheritance->tries = 0;
        inheritance->due_ns = state->now_ns;
    } else {
        inheritance->has_seen_majority |= page->is_settled;
        inheritance->fetched = (uint8_t)min_of(inheritance->fetched + 1, FETCHES_MIN);
        end_fetch(inheritance, state);
    }
    return true;
}

struct missing_member inheritance_entry_of(const struct node_state *state,
                                           const struct wire_owner *item) {
    const uint64_t now_ms = node_state_wall_ms(state);
    return (struct missing_member){.id = {item->name_hash, item->generation},
                                   .name = item->name,
                                   .zone = item->zone,
                                   .role_hash = item->role_hash,
                                   .since_ns = state->now_ns - item->age_ms * NS_PER_MS,
                                   .since_ms = now_ms - min_of(now_ms, (uint64_t)item->age_ms),
                                   .address = item->address,
                                   .kind = item->kind == OWNER_LEFT ? MISSING_LEFT : MISSING_DEAD,
                                   .cause = HENGE_CAUSE_REPORTED,
                                   .is_inherited = true,
                                   .has_weight = item->has_weight,
                                   .is_replaced = item->is_replaced,
                                   .is_confirmed = item->is_confirmed};
}

/* Answering. Each of these writes its section from *index on, and returns false if the page is
 * full. */

static bool put_newcomer(struct bytes_writer *writer, uint64_t name_hash) {
    return wire_owner_put(writer,
                          &(struct wire_owner){.kind = OWNER_NEWCOMER, .name_hash = name_hash});
}

/* The vote of a dead owner is in its entry. */
static bool is_newcomer(const struct node_state *state, uint32_t slot) {
    const struct slot *flags = &state->table.slots[slot];
    if (!flags->owns_keys || flags->is_confirmed) {
        return false;
    }
    const struct missing_member *entry =
        missing_find(&state->owners->missing, member_at(state, slot)->record->name_hash);
    return entry == NULL || !entry->is_confirmed || entry->is_replaced;
}

static bool put_newcomers(const struct node_state *state, uint64_t requester, uint32_t *index,
                          struct bytes_writer *writer) {
    /* The request may have overtaken the gossip about its sender. */
    if (*index == 0 && table_find(&state->table, requester) == NO_SLOT &&
        missing_find(&state->owners->missing, requester) == NULL) {
        (void)put_newcomer(writer, requester);
    }
    for (; *index < state->table.count; ++*index) {
        if (is_newcomer(state, *index) &&
            !put_newcomer(writer, member_at(state, *index)->record->name_hash)) {
            return false;
        }
    }
    return true;
}

static bool is_passed_on(const struct inheritance *inheritance,
                         const struct missing_member *entry) {
    if (entry->is_uncorroborated && inheritance->has_seen_majority) {
        return false;
    }
    /* An application can restore entries that no peer would accept. */
    return entry->owns_keys && entry->kind != MISSING_AWAITED &&
           record_identity_is_valid(entry->name, entry->zone, &entry->address);
}

static bool put_missing(const struct inheritance *inheritance, const struct node_state *state,
                        uint32_t age_min_ms, uint32_t *index, struct bytes_writer *writer) {
    const struct missing_member *entry;
    for (uint32_t next = *index; (entry = missing_next(&state->owners->missing, &next)) != NULL;
         *index = next) {
        const uint32_t age_ms = update_age_ms(state->now_ns - entry->since_ns);
        if (age_ms < age_min_ms || !is_passed_on(inheritance, entry)) {
            continue;
        }
        struct wire_owner item = {.kind = entry->kind == MISSING_LEFT ? OWNER_LEFT : OWNER_DEAD,
                                  .has_weight = entry->has_weight,
                                  .is_confirmed = entry->is_confirmed,
                                  .is_replaced = entry->is_replaced,
                                  .age_ms = age_ms,
                                  .name_hash = entry->id.name_hash,
                                  .generation = entry->id.generation,
                                  .role_hash = entry->role_hash,
                                  .address = entry->address};
        memcpy(item.name, entry->name, strlen(entry->name) + 1);
        memcpy(item.zone, entry->zone, strlen(entry->zone) + 1);
        if (!wire_owner_put(writer, &item)) {
            return false;
        }
    }
    return true;
}

/* An eviction is passed on with its age, so that it does not circulate forever. */
static bool put_evictions(const struct node_state *state, uint32_t *index,
                          struct bytes_writer *writer) {
    const struct tombstones *tombstones = &state->tombstones;
    for (; *index < tombstones->reached; ++*index) {
        const struct tombstone *tombstone = &tombstones->entries[*index];
        if (tombstone->proof.kind != PROOF_EVICTED) {
            continue;
        }
        const uint64_t age_ns = tombstone_age_ns(tombstones, tombstone, state->now_ns);
        const struct wire_owner item = {.kind = OWNER_EVICTED,
                                        .age_ms = update_age_ms(age_ns),
                                        .name_hash = tombstone->name_hash,
                                        .generation = tombstone->liveness.generation,
                                        .evictor = tombstone->proof.evictor};
        if (age_ns < tombstones->retention_ns && !wire_owner_put(writer, &item)) {
            return false;
        }
    }
    return true;
}

/* Returns the cursor of the next page, or 0. */
static uint32_t put_items(const struct inheritance *inheritance, const struct node_state *state,
                          enum side side, uint64_t requester, const struct wire_owners *request,
                          struct bytes_writer *writer) {
    uint32_t index = request->cursor & CURSOR_INDEX_MASK;
    for (uint32_t section = request->cursor >> CURSOR_INDEX_BITS; section < SECTIONS; section++) {
        bool is_complete;
        if (section == SECTION_NEWCOMERS) {
            /* A majority is about to confirm its newcomers, of which there may be thousands. */
            is_complete = side == SIDE_MAJORITY || put_newcomers(state, requester, &index, writer);
        } else if (section == SECTION_MISSING) {
            is_complete = put_missing(inheritance, state, request->age_min_ms, &index, writer);
        } else {
            is_complete = put_evictions(state, &index, writer);
        }
        if (!is_complete) {
            return section << CURSOR_INDEX_BITS | index;
        }
        index = 0;
    }
    return 0;
}

static uint32_t stated_voters(const struct inheritance *inheritance,
                              const struct node_state *state) {
    const bool is_still_asking =
        inheritance_is_still_asking(inheritance, state) && state->owners->is_forming;
    return is_still_asking || inheritance_lacks_voters(inheritance, state)
               ? inheritance->voters
               : head_count_total(state->owners->groups[GROUP_VOTERS]);
}

void inheritance_answer(const struct inheritance *inheritance, struct node_state *state,
                        enum side side, const struct incoming_message *incoming,
                        const struct wire_owners *request) {
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_OWNERS);
    if (writer.start == NULL) {
        return;
    }
    struct wire_owners page = {.kind = OWNERS_PAGE,
                               .cursor = request->cursor,
                               .voters = stated_voters(inheritance, state),
                               .is_minority = side == SIDE_MINORITY,
                               .is_settled = side == SIDE_MAJORITY &&
                                             state->suspicions.count == 0 &&
                                             owner_list_newcomers(state->owners) == 0 &&
                                             !inheritance_is_open(inheritance, state)};
    const struct bytes_writer header = writer;
    wire_owners_put(&writer, &page);
    page.next_cursor =
        put_items(inheritance, state, side, incoming->header.source_name_hash, request, &writer);
    wire_owners_finish(header, &writer, &page);
    message_answer(state, incoming, &writer);
}
