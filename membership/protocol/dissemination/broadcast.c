/* broadcast.c - see broadcast.h. */
#include "membership/protocol/dissemination/broadcast.h"
#include "base/mutant.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"
#include "membership/state/targets.h"
#include "membership/wire/wire.h"

enum { DUPLICATE_NUMERATOR = 3, DUPLICATE_DENOMINATOR = 4 };

/* A broadcast that is being forwarded. */
struct broadcast {
    struct list_link link;
    struct wire_broadcast wire; /* wire.payload points to `payload` */
    uint64_t due_ns;
    uint32_t copies;   /* sent */
    uint32_t received; /* copies received from other members */
    enum crossing crossing;
    uint8_t payload[];
};

static struct broadcast *broadcast_of(const struct list_link *link) {
    return LIST_ITEM(link, struct broadcast, link);
}

void broadcasts_init(struct broadcasts *broadcasts, const struct node_state *state) {
    const struct membership_settings *settings = &state->settings;
    *broadcasts = (struct broadcasts){
        .memory = state->memory,
        .packets = token_bucket_of(settings->packets_per_s, settings->packets_burst)};
    list_init(&broadcasts->active);
}

static void end(struct broadcasts *broadcasts, struct broadcast *broadcast) {
    list_remove(&broadcast->link);
    broadcasts->count--;
    memory_release(broadcasts->memory, broadcast,
                   sizeof(*broadcast) + broadcast->wire.payload_bytes, HENGE_MEMORY_MEMBER);
}

static void end_all(struct broadcasts *broadcasts) {
    while (!list_is_empty(&broadcasts->active)) {
        end(broadcasts, broadcast_of(broadcasts->active.next));
    }
}

void broadcasts_deinit(struct broadcasts *broadcasts) {
    end_all(broadcasts);
    memory_release(broadcasts->memory, broadcasts->origins,
                   broadcasts->origins_capacity * sizeof(*broadcasts->origins),
                   HENGE_MEMORY_MEMBER);
}

/* Duplicate detection. */

/* The index of the first origin whose name hash is not below this one. */
static uint32_t origin_lower_bound(const struct broadcasts *broadcasts, uint64_t name_hash) {
    uint32_t first = 0, end = broadcasts->origins_count;
    while (first < end) {
        const uint32_t middle = first + (end - first) / 2;
        if (broadcasts->origins[middle].name_hash < name_hash) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    return first;
}

static void origin_remove(struct broadcasts *broadcasts, uint32_t index) {
    struct broadcast_origin *origin = &broadcasts->origins[index];
    memmove(origin, origin + 1, (--broadcasts->origins_count - index) * sizeof(*origin));
}

/* Removes origins that are no longer in the table, whose broadcasts are not accepted anyway. */
static void origins_prune(struct broadcasts *broadcasts, const struct node_state *state) {
    for (uint32_t i = broadcasts->origins_count; i > 0; i--) {
        if (table_find(&state->table, broadcasts->origins[i - 1].name_hash) == NO_SLOT) {
            origin_remove(broadcasts, i - 1);
        }
    }
}

/* Returns NULL if out of memory. */
static struct broadcast_origin *origin_take(struct broadcasts *broadcasts,
                                            const struct node_state *state, uint64_t name_hash) {
    uint32_t index = origin_lower_bound(broadcasts, name_hash);
    if (index < broadcasts->origins_count && broadcasts->origins[index].name_hash == name_hash) {
        return &broadcasts->origins[index];
    }
    if (broadcasts->origins_count == state->settings.members_max) {
        origins_prune(broadcasts, state);
        index = origin_lower_bound(broadcasts, name_hash);
    }
    if (!memory_grow_array(broadcasts->memory, &broadcasts->origins, &broadcasts->origins_capacity,
                           broadcasts->origins_count, state->settings.members_max,
                           sizeof(*broadcasts->origins), HENGE_MEMORY_MEMBER)) {
        return NULL;
    }
    struct broadcast_origin *origin = &broadcasts->origins[index];
    memmove(origin + 1, origin, (broadcasts->origins_count++ - index) * sizeof(*origin));
    *origin = (struct broadcast_origin){.name_hash = name_hash};
    return origin;
}

/* Marks a sequence number as received. Returns false if it is a duplicate or outside the window. */
static bool origin_note(struct broadcast_origin *origin, uint64_t sequence) {
    if (sequence > origin->highest) {
        const uint64_t ahead = sequence - origin->highest;
        origin->received = ahead < BROADCAST_WINDOW ? origin->received << ahead : 0;
        origin->received |= 1;
        origin->highest = sequence;
        return true;
    }
    const uint64_t behind = origin->highest - sequence;
    const uint64_t bit = behind < BROADCAST_WINDOW ? UINT64_C(1) << behind : 0;
    const bool is_new = (bit != 0 && (origin->received & bit) == 0) || MUTANT(BROADCAST_FORGOTTEN);
    origin->received |= bit;
    return is_new;
}

/* True if this node has not received the broadcast before. */
static bool is_first_receipt(struct broadcasts *broadcasts, const struct node_state *state,
                             const struct wire_broadcast *wire) {
    struct broadcast_origin *origin = origin_take(broadcasts, state, wire->origin);
    if (origin == NULL || wire->generation < origin->generation) {
        return false;
    }
    if (wire->generation > origin->generation) {
        *origin =
            (struct broadcast_origin){.name_hash = wire->origin, .generation = wire->generation};
    }
    return origin_note(origin, wire->sequence);
}

/* Forwarding. */

static struct broadcast *find(const struct broadcasts *broadcasts,
                              const struct wire_broadcast *wire) {
    for (const struct list_link *link = broadcasts->active.next; link != &broadcasts->active;
         link = link->next) {
        struct broadcast *broadcast = broadcast_of(link);
        if (broadcast->wire.sequence == wire->sequence && broadcast->wire.origin == wire->origin &&
            broadcast->wire.generation == wire->generation) {
            return broadcast;
        }
    }
    return NULL;
}

/* If another broadcast from this origin would exceed a limit, drops the one with the most
 * transmissions. */
static void evict_if_full(struct broadcasts *broadcasts, uint64_t origin) {
    struct broadcast *most = NULL, *most_of_origin = NULL;
    uint32_t of_origin = 0;
    for (const struct list_link *link = broadcasts->active.next; link != &broadcasts->active;
         link = link->next) {
        struct broadcast *broadcast = broadcast_of(link);
        most = most == NULL || broadcast->copies > most->copies ? broadcast : most;
        if (broadcast->wire.origin == origin) {
            of_origin++;
            most_of_origin = most_of_origin == NULL || broadcast->copies > most_of_origin->copies
                                 ? broadcast
                                 : most_of_origin;
        }
    }
    if (of_origin >= BROADCASTS_MAX / 2) {
        end(broadcasts, most_of_origin);
    } else if (most != NULL && broadcasts->count >= BROADCASTS_MAX) {
        end(broadcasts, most);
    }
}

/* Returns false if out of memory. */
static bool forward(struct broadcasts *broadcasts, const struct node_state *state,
                    const struct wire_broadcast *wire, enum crossing crossing) {
    struct broadcast *broadcast = memory_alloc(
        broadcasts->memory, sizeof(*broadcast) + wire->payload_bytes, HENGE_MEMORY_MEMBER);
    if (broadcast == NULL) {
        return false;
    }
    evict_if_full(broadcasts, wire->origin);
    *broadcast = (struct broadcast){.wire = *wire,
                                    .due_ns = state->now_ns,
                                    .received = wire->origin != state->name_hash,
                                    .crossing = crossing};
    broadcast->wire.payload = broadcast->payload;
    if (wire->payload_bytes > 0) {
        memcpy(broadcast->payload, wire->payload, wire->payload_bytes);
    }
    list_insert_last(&broadcasts->active, &broadcast->link);
    broadcasts->count++;
    return true;
}

static void deliver(const struct node_state *state, const struct wire_broadcast *wire,
                    uint32_t slot) {
    const struct broadcast_message message = {.slot = slot,
                                              .origin = wire->origin,
                                              .generation = wire->generation,
                                              .sequence = wire->sequence,
                                              .payload = wire->payload,
                                              .payload_bytes = wire->payload_bytes};
    if (state->observer.on_broadcast != NULL) {
        state->observer.on_broadcast(state->observer.context, &message);
    }
}

bool broadcast_send(struct broadcasts *broadcasts, struct node_state *state, const void *payload,
                    size_t payload_bytes) {
    const struct wire_broadcast wire = {.origin = state->name_hash,
                                        .generation = member_generation(member_own(state)),
                                        .sequence = broadcasts->sequence + 1,
                                        .payload = payload,
                                        .payload_bytes = (uint16_t)payload_bytes};
    if (node_state_is_active(state) && !forward(broadcasts, state, &wire, CROSSING_FULL)) {
        return false;
    }
    broadcasts->sequence++;
    deliver(state, &wire, 0);
    return true;
}

static void apply(struct broadcasts *broadcasts, struct node_state *state,
                  const struct wire_broadcast *wire, uint64_t sender) {
    struct broadcast *known = find(broadcasts, wire);
    if (known != NULL) {
        known->received++;
        return;
    }
    /* The origin must be a member, in the generation that this node knows. If a new member's
     * broadcast overtakes its join, a later copy is accepted instead. */
    const uint32_t slot = table_find(&state->table, wire->origin);
    if (slot == NO_SLOT || slot == 0 ||
        member_generation(member_at(state, slot)) != wire->generation ||
        !is_first_receipt(broadcasts, state, wire)) {
        return;
    }
    deliver(state, wire, slot);
    /* On failure, other members forward it. */
    (void)forward(broadcasts, state, wire, targets_crossing_from(state, sender));
}

void broadcast_receive(struct broadcasts *broadcasts, struct node_state *state,
                       struct incoming_message *incoming) {
    struct wire_broadcast wire;
    const uint16_t count = bytes_get_u16(&incoming->reader);
    struct bytes_reader walk = incoming->reader;
    bool is_valid = !walk.failed;
    for (uint32_t i = 0; i < count && is_valid; i++) {
        is_valid = wire_broadcast_get(&walk, &wire);
    }
    if (!is_valid) {
        state->counters.malformed++;
        return;
    }
    for (uint32_t i = 0; i < count && wire_broadcast_get(&incoming->reader, &wire); i++) {
        if (node_state_is_active(state)) {
            apply(broadcasts, state, &wire, incoming->header.source_name_hash);
        }
    }
    incoming_trailing(state, incoming);
}

/* A packet and the broadcasts that it contains. */
struct packet {
    uint8_t message[MESSAGE_BYTES_MAX];
    size_t bytes;
    struct broadcast *broadcasts[BROADCASTS_MAX];
    uint32_t count;
};

/* Fills a packet with the due broadcasts that have the same transmission count as `first`. */
static void fill(const struct broadcasts *broadcasts, const struct node_state *state,
                 const struct broadcast *first, struct packet *packet) {
    size_t capacity = state->settings.payload_bytes_max;
    capacity = capacity < sizeof(packet->message) ? capacity : sizeof(packet->message);
    struct bytes_writer writer = bytes_writer_of(packet->message, capacity);
    const struct message_header header = message_own_header(state, MESSAGE_BROADCAST);
    message_header_put(&writer, &header);
    struct bytes_writer count_at = writer;
    bytes_put_u16(&writer, 0);
    packet->count = 0;
    for (const struct list_link *link = &first->link; link != &broadcasts->active;
         link = link->next) {
        struct broadcast *broadcast = broadcast_of(link);
        if (broadcast->due_ns <= state->now_ns && broadcast->copies == first->copies &&
            WIRE_BROADCAST_BYTES + (size_t)broadcast->wire.payload_bytes <=
                bytes_available(&writer)) {
            wire_broadcast_put(&writer, &broadcast->wire);
            packet->broadcasts[packet->count++] = broadcast;
        }
    }
    bytes_put_u16(&count_at, (uint16_t)packet->count);
    packet->bytes = bytes_written(&writer);
}

static uint32_t copies_limit(const struct node_state *state) {
    return gossip_copies(table_size(&state->table), state->settings.fanout);
}

static uint32_t choose_targets(struct node_state *state, const struct broadcast *broadcast,
                               uint32_t *slots_out) {
    const uint32_t copies = broadcast->copies;
    const uint32_t live = state->table.live_count, fanout = state->settings.fanout;
    const uint32_t first = live < fanout ? live : fanout;
    const uint32_t limit = copies_limit(state);
    if (copies == 0) {
        return targets_first(state, first, broadcast->crossing, slots_out);
    }
    const uint32_t left = copies < limit ? limit - copies : fanout;
    return targets_successors(state, copies > first ? copies - first : 0, true,
                              left < fanout ? left : fanout, slots_out);
}

static bool is_done(const struct broadcast *broadcast, uint32_t limit) {
    return broadcast->copies >= 2 * limit ||
           (broadcast->copies >= limit &&
            broadcast->received * DUPLICATE_DENOMINATOR >= limit * DUPLICATE_NUMERATOR);
}

/* Counts the copies of a packet. If none could be sent, schedules an early retry. */
static void count_copies(struct broadcasts *broadcasts, const struct node_state *state,
                         const struct packet *packet, uint32_t copies) {
    const struct membership_settings *settings = &state->settings;
    const uint32_t limit = copies_limit(state);
    for (uint32_t i = 0; i < packet->count; i++) {
        struct broadcast *broadcast = packet->broadcasts[i];
        const uint64_t pause_ns = copies == 0 ? RETRY_NS
                                  : broadcast->copies == 0
                                      ? REPEAT_WINDOWS * settings->gossip_window_ns
                                      : settings->gossip_tick_ns;
        broadcast->copies += copies;
        broadcast->due_ns = state->now_ns + pause_ns;
        if (is_done(broadcast, limit)) {
            end(broadcasts, broadcast);
        }
    }
}

static void send_wave(struct broadcasts *broadcasts, struct node_state *state,
                      struct broadcast *first) {
    struct packet packet;
    uint32_t slots[FANOUT_MAX], copies = 0;
    fill(broadcasts, state, first, &packet);
    if (packet.count == 0) { /* from a member with larger datagrams */
        end(broadcasts, first);
        return;
    }
    const uint32_t count = choose_targets(state, first, slots);
    while (copies < count && token_bucket_take(&broadcasts->packets, state->now_ns)) {
        const struct member *member = member_at(state, slots[copies]);
        if (!message_copy(state, packet.message, packet.bytes, &member->record->address,
                          member_generation(member))) {
            break;
        }
        copies++;
    }
    count_copies(broadcasts, state, &packet, copies);
}

static struct broadcast *first_due(const struct broadcasts *broadcasts, uint64_t now_ns) {
    for (const struct list_link *link = broadcasts->active.next; link != &broadcasts->active;
         link = link->next) {
        if (broadcast_of(link)->due_ns <= now_ns) {
            return broadcast_of(link);
        }
    }
    return NULL;
}

void broadcast_step(struct broadcasts *broadcasts, struct node_state *state) {
    if (state->table.live_count == 0) {
        end_all(broadcasts);
    }
    struct broadcast *first;
    while ((first = first_due(broadcasts, state->now_ns)) != NULL) {
        send_wave(broadcasts, state, first);
    }
}

uint64_t broadcast_deadline(const struct broadcasts *broadcasts) {
    uint64_t deadline_ns = TIME_NEVER;
    for (const struct list_link *link = broadcasts->active.next; link != &broadcasts->active;
         link = link->next) {
        deadline_ns = time_earlier(deadline_ns, broadcast_of(link)->due_ns);
    }
    return deadline_ns;
}
