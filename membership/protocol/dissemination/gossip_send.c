/* gossip_send.c - builds gossip packets, and decides when and to whom to send
 * them (see gossip.h). */
#include "base/assert.h"
#include "membership/protocol/dissemination/gossip.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"
#include "membership/state/targets.h"
#include "membership/wire/wire.h"

enum {
    UPDATE_BYTES_MIN = 24,
    TOO_LARGE_MAX = 4, /* updates per list that may fail to fit before the next list is tried */
    DEFERRALS_MAX = 3,
    STATUS_SHARE = 3,
    STATUS_OF = 4
};

/* The entries with `first` to `last` transmissions, which are handled together. */
struct stage {
    uint32_t first, last;
};

/* A packet and the entries that it contains. */
struct packet {
    uint8_t message[MESSAGE_BYTES_MAX];
    size_t bytes;
    uint32_t ids[MESSAGE_UPDATES_MAX];
    uint32_t count;
    /* The updates of GOSSIP_OWN, such as a refutation, with which it starts, and where they end. */
    uint32_t own_count;
    size_t own_bytes;
    bool has_only_statuses;
    enum crossing crossing; /* CROSSING_FULL if that applies to any of its updates */
};

/* The transmission limit at the current cluster size (dissemination_bound.h). */
static double transmission_limit(const struct node_state *state) {
    uint32_t size = table_size(&state->table);
    return state->settings.profile->is_limit_stepped ? gossip_limit_stepped(size)
                                                     : gossip_limit(size, state->settings.fanout);
}

/* The number of copies in a first wave. */
uint32_t gossip_first_width(const struct node_state *state) {
    uint32_t live = state->table.live_count, fanout = state->settings.fanout;
    return live < fanout ? live : fanout;
}

static bool has_class(const struct gossip *gossip, struct stage stage, size_t class) {
    for (uint32_t sent = stage.first; sent <= stage.last; sent++) {
        if (gossip->first[class][sent] != GOSSIP_NONE) {
            return true;
        }
    }
    return false;
}

/* True if the stage has updates that do not wait for the tick. */
static bool has_urgent(const struct gossip *gossip, struct stage stage) {
    return has_class(gossip, stage, GOSSIP_OWN) || has_class(gossip, stage, GOSSIP_STATUS) ||
           has_class(gossip, stage, GOSSIP_PAYLOAD);
}

/* The largest update that fits in an empty packet. */
static size_t largest_update(const struct node_state *state) {
    size_t capacity = state->settings.payload_bytes_max;
    capacity = capacity > MESSAGE_BYTES_MAX ? MESSAGE_BYTES_MAX : capacity;
    return capacity - MESSAGE_HEADER_BYTES - 2;
}

/* Adds the updates of one list to the packet, leaving `reserved` bytes free. Skips entries that
 * have already been sent in this round. */
static void collect(struct gossip *gossip, struct node_state *state, struct packet *packet,
                    struct bytes_writer *writer, uint32_t first, size_t reserved) {
    uint32_t too_large = 0;
    for (uint32_t id = first;
         id != GOSSIP_NONE && packet->count < MESSAGE_UPDATES_MAX && too_large < TOO_LARGE_MAX;
         id = gossip->entries[id].next) {
        if (gossip->entries[id].round == gossip->round) {
            continue;
        }
        if (bytes_available(writer) < UPDATE_BYTES_MIN + reserved) {
            return;
        }
        struct update update = gossip_entry_update(gossip, state, id);
        /* The record comes from a member with larger datagrams. A SYNC will fetch it. */
        if (wire_update_bytes(&update) > largest_update(state)) {
            update.encoded = NULL;
        }
        if (wire_update_bytes(&update) + reserved > bytes_available(writer)) {
            too_large++; /* a smaller update may fit */
            continue;
        }
        wire_update_put(writer, &update);
        gossip->entries[id].round = gossip->round;
        packet->ids[packet->count++] = id;
        packet->has_only_statuses &=
            gossip->entries[id].class == GOSSIP_STATUS || gossip->entries[id].class == GOSSIP_LATER;
        if (gossip->entries[id].crossing == CROSSING_FULL) {
            packet->crossing = CROSSING_FULL;
        }
        if (gossip->entries[id].class == GOSSIP_OWN) {
            packet->own_count = packet->count;
            packet->own_bytes = bytes_written(writer);
        }
    }
}

static void put_count(uint8_t *message, uint32_t count) {
    struct bytes_writer writer = bytes_writer_of(message + MESSAGE_HEADER_BYTES, 2);
    bytes_put_u16(&writer, (uint16_t)count);
}

/* Fills a packet. This node's own updates and leaves may use all of it. While payloads are waiting,
 * status updates are limited to three quarters in the first pass. The second pass gives the
 * remaining space to any class. */
static void fill(struct gossip *gossip, struct node_state *state, struct packet *packet,
                 struct stage stage) {
    size_t capacity = state->settings.payload_bytes_max;
    capacity = capacity > sizeof(packet->message) ? sizeof(packet->message) : capacity;
    struct bytes_writer writer = bytes_writer_of(packet->message, capacity);
    struct message_header header = message_own_header(state, MESSAGE_GOSSIP);
    message_header_put(&writer, &header);
    bytes_put_u16(&writer, 0); /* the count, written below */
    packet->count = packet->own_count = 0;
    packet->has_only_statuses = true;
    packet->crossing = CROSSING_THINNED;
    size_t quota = has_class(gossip, stage, GOSSIP_PAYLOAD)
                       ? capacity - capacity * STATUS_SHARE / STATUS_OF
                       : 0;
    for (size_t pass = 0; pass < 2; pass++) {
        for (size_t class = 0; class < GOSSIP_CLASSES; class ++) {
            for (uint32_t sent = stage.first; sent <= stage.last; sent++) {
                collect(gossip, state, packet, &writer, gossip->first[class][sent],
                        pass == 0 && class == GOSSIP_STATUS ? quota : 0);
            }
        }
    }
    packet->bytes = bytes_written(&writer);
    ASSERT(!writer.failed);
}

/* One copy in another zone is enough, so most can be left out while its link is congested. Within
 * this node's zone, only changes of status can: congestion itself causes suspicions and their
 * refutations, in proportion to the size of the cluster. A node that misses a refutation asks for
 * it before it declares the member dead (challenge.h). This node's own updates are never left out,
 * nor any while they may decide which side has the majority. */
static bool send_to(const struct gossip *gossip, struct node_state *state, struct packet *packet,
                    uint32_t slot) {
    const struct member *member = member_at(state, slot);
    const bool is_whole =
        (!packet->has_only_statuses && !node_state_is_in_other_zone(state, slot)) ||
        packet->own_count == packet->count || gossip->is_majority_in_doubt ||
        node_state_may_repeat(state, slot, 1 + (uint32_t)packet->bytes / BUDGET_QUESTION_BYTES);
    if (!is_whole && packet->own_count == 0) {
        return true;
    }
    put_count(packet->message, is_whole ? packet->count : packet->own_count);
    return message_copy(state, packet->message, is_whole ? packet->bytes : packet->own_bytes,
                        &member->record->address, member_generation(member));
}

/* Returns true with this probability. */
static bool draw(struct node_state *state, double chance) {
    return (double)random_below(&state->random, 1u << 20) < chance * (1u << 20);
}

/* True if the entry has been sent often enough. The fractional part of the limit is the probability
 * of one more copy. */
static bool is_done(struct node_state *state, const struct gossip_entry *entry,
                    uint32_t transmissions, double limit) {
    double left = limit - transmissions;
    if (entry->class == GOSSIP_LATER) {
        return true; /* a single wave */
    }
    if (entry->waves > 0 && (entry->feedback >= FEEDBACK_ENOUGH ||
                             transmissions >= entry->waves * gossip_first_width(state))) {
        return true;
    }
    if (transmissions >= TRANSMISSIONS_MAX || left <= 0) {
        return true;
    }
    return left < 1 && !draw(state, left);
}

/* Adds `copies` transmissions to each entry in the packet, and removes those that have reached
 * their limit. */
static void count_copies(struct gossip *gossip, struct node_state *state,
                         const struct packet *packet, uint32_t copies) {
    const double limit = transmission_limit(state);
    /* In reverse, so that entries keep their order in the next list. */
    for (uint32_t i = packet->count; i > 0; i--) {
        uint32_t id = packet->ids[i - 1];
        struct gossip_entry *entry = &gossip->entries[id];
        uint32_t transmissions = entry->transmissions + copies;
        if (is_done(state, entry, transmissions, limit)) {
            gossip_entry_end(gossip, id);
            continue;
        }
        gossip_entry_unlink(gossip, id);
        entry->transmissions = transmissions & 0x7fu;
        gossip_entry_link(gossip, id);
    }
}

static bool is_event_driven(const struct node_state *state) {
    return state->settings.profile->is_event_driven;
}

static struct stage fresh_stage(void) {
    return (struct stage){0, 0};
}

/* Entries whose first wave has been sent, to some or all of its targets. */
static struct stage repeat_stage(const struct node_state *state) {
    return (struct stage){1, gossip_first_width(state)};
}

/* Entries that have been retransmitted at least once. */
static struct stage tick_stage(const struct node_state *state) {
    return (struct stage){gossip_first_width(state) + 1, TRANSMISSIONS_MAX - 1};
}

/* The number of copies in a later wave: the fanout, or the remainder of the limit. is_done has
 * already decided about a fractional copy. */
static uint32_t wave_width(const struct node_state *state, uint32_t sent) {
    double left = transmission_limit(state) - sent;
    uint32_t fanout = state->settings.fanout;
    if (left >= fanout) {
        return fanout;
    }
    return left < 1 ? 1 : (uint32_t)left;
}

/* The number of copies that the first wave counts but skips. During a receive backlog, every
 * redundant copy delays all the others. The successor still gets its copy, and that chain reaches
 * every member. A suspect could break the chain, so nothing is skipped while there is one. */
static uint32_t skipped_copies(const struct gossip *gossip, const struct node_state *state,
                               struct stage stage) {
    uint32_t width = gossip_first_width(state);
    bool is_reduced = stage.first == 0 && width > 2 && gossip->has_backlog &&
                      state->table.statuses[HENGE_SUSPECT] == 0;
    return is_reduced ? width / 2 : 0;
}

static uint32_t wave_targets(struct gossip *gossip, struct node_state *state, struct stage stage,
                             enum crossing crossing, uint32_t *slots_out) {
    uint32_t first = gossip_first_width(state);
    if (stage.first == 0) {
        return targets_first(state, first - skipped_copies(gossip, state, stage), crossing,
                             slots_out);
    }
    uint32_t sent = stage.first > first ? stage.first : first;
    /* A wave that contains only shared deaths is their first, so targets_first has not been
     * used. */
    bool has_first = has_urgent(gossip, stage) || !has_class(gossip, stage, GOSSIP_LATER);
    return targets_successors(state, sent - first, has_first, wave_width(state, sent), slots_out);
}

/* Also sends the first wave to a DEAD member. This copy does not count toward the limit. */
static void send_to_dead(struct gossip *gossip, struct node_state *state, struct packet *packet) {
    uint32_t dead = targets_dead(state);
    if (dead != NO_SLOT && token_bucket_take(&gossip->bucket, state->now_ns)) {
        (void)send_to(gossip, state, packet, dead);
    }
}

/* Likewise sends it to reporters (targets.h). `targets` has space for twice its `count` entries. */
static void send_to_reporters(struct gossip *gossip, struct node_state *state,
                              struct packet *packet, uint32_t *targets, uint32_t count) {
    const uint32_t total = targets_add_reporters(state, targets, count);
    for (uint32_t i = count; i < total && token_bucket_take(&gossip->bucket, state->now_ns); i++) {
        (void)send_to(gossip, state, packet, targets[i]);
    }
}

/* Sends one packet to the targets of a wave. Returns false if nothing could be sent. */
static bool send_wave(struct gossip *gossip, struct node_state *state, struct stage stage) {
    if (!token_bucket_has(&gossip->bucket, state->now_ns)) {
        return false;
    }
    struct packet packet;
    fill(gossip, state, &packet, stage);
    if (packet.count == 0) {
        return false;
    }
    uint32_t targets[2 * FANOUT_MAX];
    const uint32_t count = wave_targets(gossip, state, stage, packet.crossing, targets);
    uint32_t copies = 0;
    while (copies < count && token_bucket_take(&gossip->bucket, state->now_ns) &&
           send_to(gossip, state, &packet, targets[copies])) {
        copies++;
    }
    if (copies == 0) {
        return false;
    }
    if (stage.first == 0) {
        send_to_dead(gossip, state, &packet);
        send_to_reporters(gossip, state, &packet, targets, count);
    }
    state->counters.updates_sent += (uint64_t)packet.count * copies;
    count_copies(gossip, state, &packet, copies + skipped_copies(gossip, state, stage));
    return true;
}

static void drop(struct gossip *gossip, struct stage stage, size_t class) {
    for (uint32_t sent = stage.first; sent <= stage.last; sent++) {
        while (gossip->first[class][sent] != GOSSIP_NONE) {
            gossip_entry_end(gossip, gossip->first[class][sent]);
        }
    }
}

/* There is too much to retransmit, so the next successor gets a SYNC instead. Status updates stay
 * queued, because a SYNC does not reveal suspicions. */
static void ask_for_sync(struct gossip *gossip, struct node_state *state, struct stage stage) {
    uint32_t successor;
    if (targets_successors(state, 0, false, 1, &successor) == 0) {
        return;
    }
    drop(gossip, stage, GOSSIP_PAYLOAD);
    gossip->sync_slot = successor;
}

/* True if the stage fills more than REPEAT_PACKETS_MAX packets. */
static bool is_backlog(const struct gossip *gossip, const struct node_state *state,
                       struct stage stage) {
    size_t left = (size_t)REPEAT_PACKETS_MAX * state->settings.payload_bytes_max;
    for (size_t class = 0; class < GOSSIP_CLASSES; class ++) {
        for (uint32_t sent = stage.first; sent <= stage.last; sent++) {
            for (uint32_t id = gossip->first[class][sent]; id != GOSSIP_NONE;
                 id = gossip->entries[id].next) {
                struct update update = gossip_entry_update(gossip, state, id);
                size_t bytes = wire_update_bytes(&update);
                if (bytes > left) {
                    return true;
                }
                left -= bytes;
            }
        }
    }
    return false;
}

/* Retransmits the updates of one stage, all to the same targets. Returns false if sending is
 * blocked, or if more status updates remain than one step may send. */
static bool send_repeats(struct gossip *gossip, struct node_state *state, struct stage stage) {
    if (has_class(gossip, stage, GOSSIP_PAYLOAD) && is_backlog(gossip, state, stage)) {
        ask_for_sync(gossip, state, stage);
    }
    for (uint32_t packets = 0; has_urgent(gossip, stage); packets++) {
        if (packets == REPEAT_PACKETS_MAX || !send_wave(gossip, state, stage)) {
            return false;
        }
    }
    return true;
}

static uint64_t retry_time(const struct gossip *gossip, const struct node_state *state) {
    uint64_t ready_ns = token_bucket_ready(&gossip->bucket);
    uint64_t retry_ns = state->now_ns + RETRY_NS;
    return ready_ns > retry_ns ? ready_ns : retry_ns;
}

static void step_fresh(struct gossip *gossip, struct node_state *state) {
    bool sends = true;
    while (sends && has_urgent(gossip, fresh_stage())) {
        sends = send_wave(gossip, state, fresh_stage());
        gossip->fresh_sent_ns = state->now_ns;
    }
    gossip->fresh_due_ns = sends ? TIME_NEVER : retry_time(gossip, state);
}

static void step_repeat(struct gossip *gossip, struct node_state *state) {
    bool sends = send_repeats(gossip, state, repeat_stage(state));
    gossip->repeat_due_ns = sends ? TIME_NEVER : retry_time(gossip, state);
}

/* Sends the waves of a tick. Entries sent in this round move to a later stage, but are not sent
 * twice. */
static void step_tick(struct gossip *gossip, struct node_state *state) {
    const struct stage later[] = {fresh_stage(), repeat_stage(state)};
    const uint32_t later_packets = gossip->is_tick_hastened ? REPEAT_PACKETS_MAX : 1;
    gossip->is_tick_hastened = false;
    for (size_t i = 0; i < 2; i++) {
        bool sends = true;
        for (uint32_t packets = 0; sends && packets < later_packets; packets++) {
            sends = has_class(gossip, later[i], GOSSIP_LATER) && send_wave(gossip, state, later[i]);
        }
    }
    struct stage all = tick_stage(state);
    for (uint32_t sent = all.first; sent <= all.last; sent++) {
        struct stage one = {sent, sent};
        /* The cluster may have shrunk, which narrows its waves and moves entries to this stage. */
        if (has_class(gossip, one, GOSSIP_LATER)) {
            (void)send_wave(gossip, state, one);
        }
        (void)send_repeats(gossip, state, one);
    }
}

/* As in memberlist, each target gets a separate packet with the least-sent updates. */
static void step_periodic(struct gossip *gossip, struct node_state *state) {
    uint32_t targets[FANOUT_MAX];
    uint32_t count = table_pick(&state->table, &state->random, targets, state->settings.fanout);
    for (uint32_t i = 0; i < count && gossip->queued > 0; i++) {
        struct packet packet;
        gossip->round++;
        fill(gossip, state, &packet, (struct stage){0, TRANSMISSIONS_MAX - 1});
        if (!token_bucket_take(&gossip->bucket, state->now_ns) ||
            !send_to(gossip, state, &packet, targets[i])) {
            return;
        }
        state->counters.updates_sent += packet.count;
        count_copies(gossip, state, &packet, 1);
    }
}

/* The next time of the form phase + n * tick. */
static uint64_t next_periodic_tick(const struct gossip *gossip, const struct node_state *state) {
    uint64_t tick_ns = state->settings.gossip_tick_ns;
    uint64_t phase_ns = gossip->tick_phase_ns, now_ns = state->now_ns;
    if (now_ns < phase_ns || tick_ns == 0) {
        return now_ns < phase_ns ? phase_ns : now_ns;
    }
    return phase_ns + ((now_ns - phase_ns) / tick_ns + 1) * tick_ns;
}

/* During a receive backlog, first waves are spaced out so that each packet carries more updates.
 * This node's own updates are not delayed. */
static uint64_t fresh_time(const struct gossip *gossip, const struct node_state *state) {
    const uint64_t due_ns = state->now_ns + state->settings.gossip_window_ns;
    const uint64_t paced_ns = gossip->fresh_sent_ns + state->settings.gossip_tick_ns / 2;
    const bool is_paced =
        gossip->has_backlog && gossip->first[GOSSIP_OWN][0] == GOSSIP_NONE && paced_ns > due_ns;
    return is_paced ? paced_ns : due_ns;
}

void gossip_wake(struct gossip *gossip, struct node_state *state) {
    uint64_t due_ns = fresh_time(gossip, state);
    if (is_event_driven(state)) {
        gossip->fresh_due_ns = time_earlier(gossip->fresh_due_ns, due_ns);
    } else if (gossip->tick_due_ns == TIME_NEVER) {
        gossip->tick_due_ns = next_periodic_tick(gossip, state);
    }
}

void gossip_hasten_tick(struct gossip *gossip, const struct node_state *state) {
    const uint64_t due_ns = state->now_ns + REPEAT_WINDOWS * state->settings.gossip_window_ns;
    if (is_event_driven(state)) {
        gossip->tick_due_ns = time_earlier(gossip->tick_due_ns, due_ns);
        gossip->is_tick_hastened = true;
    }
}

/* Defers a retransmission by `by_ns` during a receive backlog, up to DEFERRALS_MAX times. Only
 * nodes that missed the first copy need it, and it would delay the first copies in the backlog. A
 * deferred retransmission also shares packets with newer updates. */
static void defer(const struct gossip *gossip, uint64_t *due_ns, uint8_t *times, uint64_t now_ns,
                  uint64_t by_ns) {
    if (*due_ns > now_ns) {
        return;
    }
    *times = gossip->has_backlog && *times < DEFERRALS_MAX ? *times + 1 : 0;
    *due_ns += *times > 0 ? by_ns : 0;
}

static void step_event_driven(struct gossip *gossip, struct node_state *state) {
    uint64_t now_ns = state->now_ns, tick_ns = state->settings.gossip_tick_ns;
    defer(gossip, &gossip->repeat_due_ns, &gossip->repeat_deferrals, now_ns, tick_ns / 2);
    defer(gossip, &gossip->tick_due_ns, &gossip->tick_deferrals, now_ns, tick_ns / 2);
    if (gossip->fresh_due_ns <= now_ns) {
        step_fresh(gossip, state);
    }
    if (gossip->repeat_due_ns <= now_ns) {
        step_repeat(gossip, state);
    }
    if (gossip->tick_due_ns <= now_ns) {
        step_tick(gossip, state);
        gossip->tick_due_ns = TIME_NEVER;
    }
    if (gossip->repeat_due_ns == TIME_NEVER && has_urgent(gossip, repeat_stage(state))) {
        gossip->repeat_due_ns = now_ns + REPEAT_WINDOWS * state->settings.gossip_window_ns;
    }
    if (gossip->tick_due_ns == TIME_NEVER &&
        (has_urgent(gossip, tick_stage(state)) ||
         has_class(gossip, (struct stage){0, TRANSMISSIONS_MAX - 1}, GOSSIP_LATER))) {
        gossip->tick_due_ns = now_ns + tick_ns;
    }
}

uint32_t gossip_step(struct gossip *gossip, struct node_state *state) {
    gossip->round++;
    gossip->sync_slot = NO_SLOT;
    if (gossip->queued > 0 && state->table.live_count == 0) {
        for (size_t class = 0; class < GOSSIP_CLASSES; class ++) {
            /* There is no member to send to. */
            drop(gossip, (struct stage){0, TRANSMISSIONS_MAX - 1}, class);
        }
    }
    if (is_event_driven(state)) {
        step_event_driven(gossip, state);
    } else if (gossip->tick_due_ns <= state->now_ns) {
        step_periodic(gossip, state);
        gossip->tick_due_ns = next_periodic_tick(gossip, state);
    }
    if (gossip->queued == 0) {
        gossip_entries_trim(gossip);
        gossip->fresh_due_ns = gossip->repeat_due_ns = gossip->tick_due_ns = TIME_NEVER;
    }
    return gossip->sync_slot;
}

uint64_t gossip_deadline(const struct gossip *gossip) {
    return time_earlier(gossip->fresh_due_ns,
                        time_earlier(gossip->repeat_due_ns, gossip->tick_due_ns));
}
