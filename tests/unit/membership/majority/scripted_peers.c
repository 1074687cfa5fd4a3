/* scripted_peers.c - see scripted_peers.h. */
#include "tests/unit/membership/majority/scripted_peers.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include <stdio.h>
#include <stdlib.h>

enum { FIRST_PORT = 7000, STEPS_MAX = 5000, LEAVE_SECRET = 7 };

struct membership *node;
struct node_state *self;
struct scripted_peer peers[PEERS_MAX];
struct sent_messages sent[MESSAGE_OWNERS + 1];
struct environment environment;

static struct memory memory;
static struct record_pool *pool;
static uint8_t outgoing[MESSAGE_BYTES_MAX];
static struct wire_identity_query unanswered[2 * QUORUM_CHECK_SAMPLE];
static uint32_t unanswered_count;

static const char *name_of(uint32_t number) {
    (void)snprintf(peers[number].name, sizeof(peers[number].name), "n%u", number);
    return peers[number].name;
}

uint64_t hash_of(uint32_t number) {
    return hash64_text(name_of(number));
}

uint32_t slot_of(uint32_t number) {
    return membership_find(node, hash_of(number));
}

struct henge_address address_of(uint32_t number) {
    return (struct henge_address){
        .family = 4, .bytes = {127, 0, 0, 1}, .port = (uint16_t)(FIRST_PORT + number)};
}

struct missing_member *entry_of(uint32_t number) {
    return missing_find(&self->owners->missing, hash_of(number));
}

bool is_voter(uint32_t number) {
    return owner_list_includes(self->owners, GROUP_VOTERS, slot_of(number));
}

/* The node's surroundings. */

static uint8_t *outbox_begin(void *context, size_t *capacity_out) {
    (void)context;
    *capacity_out = sizeof(outgoing);
    return environment.is_outbox_full ? NULL : outgoing;
}

static void outbox_commit(void *context, const struct packet_target *target, size_t bytes) {
    (void)context;
    ASSERT(!environment.is_outbox_full && bytes >= MESSAGE_HEADER_BYTES);
    struct sent_messages *messages = &sent[outgoing[0]];
    messages->count++;
    messages->to = (uint32_t)target->address.port - FIRST_PORT;
    memcpy(messages->bytes, outgoing, bytes);
    messages->body =
        bytes_reader_of(messages->bytes + MESSAGE_HEADER_BYTES, bytes - MESSAGE_HEADER_BYTES);
    if (outgoing[0] == MESSAGE_IDENTITY_QUERY) {
        ASSERT(unanswered_count < ROWS(unanswered));
        (void)wire_identity_query_get(&messages->body, &unanswered[unanswered_count]);
        unanswered_count += !peers[messages->to].is_silent;
        peers[messages->to].queries++;
    }
}

static struct outbox outbox = {.begin = outbox_begin, .commit = outbox_commit};

static bool is_placed_owner(void *context, const char *name) {
    (void)context;
    return peers[strtoul(name + 1, NULL, 10)].is_placed;
}

static bool on_suspected(void *context, uint64_t generation, uint32_t version) {
    (void)context;
    (void)generation;
    (void)version;
    return true;
}

/* A secret is its own commitment. */
static void one_way(const uint8_t secret[RECORD_PROOF_BYTES], uint8_t out[RECORD_PROOF_BYTES]) {
    memmove(out, secret, RECORD_PROOF_BYTES);
}

static struct record_fields fields_of(uint32_t number) {
    const struct scripted_peer *peer = &peers[number];
    const char *name = name_of(number);
    struct record_fields fields = {.name = name,
                                   .name_bytes = (uint8_t)strlen(name),
                                   .role = peer->role,
                                   .role_bytes = (uint8_t)strlen(peer->role),
                                   .region = "",
                                   .zone = "",
                                   .generation = peer->generation,
                                   .payload_version = peer->version * (MARKS_ALL + 1) + peer->marks,
                                   .address = address_of(number),
                                   .weight = peer->weight,
                                   .vnodes = 100,
                                   .ring_state = peer->ring_state,
                                   .leave_commitment = {LEAVE_SECRET}};
    boot_id_mark(fields.boot_id, &(struct henge_version){.minor = peer->minor});
    return fields;
}

void clear_sent(void) {
    for (size_t type = 0; type < ROWS(sent); type++) {
        sent[type].count = 0;
        sent[type].body = bytes_reader_of(sent[type].bytes, 0);
    }
}

void start(uint32_t members) {
    stop();
    clear_sent();
    environment = (struct environment){0};
    unanswered_count = 0;
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        peers[i] = (struct scripted_peer){.role = "store",
                                          .generation = START_MS,
                                          .weight = 1,
                                          .ring_state = HENGE_RING_ACTIVE,
                                          .minor = OLDEST_SUPPORTED_MINOR};
    }
    const struct record_fields fields = fields_of(0);
    const struct membership_settings settings = {.self = &fields,
                                                 .replicas = 3,
                                                 .wall_ms = START_MS,
                                                 .random_seed = 1,
                                                 .one_way = one_way,
                                                 .probe_period_ns = NS_PER_S,
                                                 .suspicion_max_factor = 6,
                                                 .fanout = 4,
                                                 .gossip_tick_ns = 200 * NS_PER_MS,
                                                 .packets_per_s = 100,
                                                 .packets_burst = 32,
                                                 .payload_bytes_max = 1348,
                                                 .members_max = PEERS_MAX,
                                                 .tombstone_ns = 24 * NS_PER_MS * HOUR,
                                                 .dead_shown_ns = 120 * NS_PER_S};
    const struct membership_observer observer = {.is_placed_owner = is_placed_owner,
                                                 .on_suspected = on_suspected};
    memory_init(&memory, NULL);
    pool = record_pool_create(&memory);
    node = membership_create(&settings, &observer, pool, &memory, 1000 * NS_PER_S);
    ASSERT(node != NULL);
    self = &node->state;
    self->outbox = &outbox;
    for_each(1, members - 1, announce);
}

void form(uint32_t members) {
    start(members);
    run(0);
    run(101 * SECOND);
    clear_sent();
}

void stop(void) {
    if (node != NULL) {
        membership_destroy(node);
        record_pool_destroy(pool);
        node = NULL;
        ASSERT(atomic_load(&memory.held_bytes[HENGE_MEMORY_MEMBER]) == 0);
    }
}

/* Returns the time of the next step. */
static uint64_t step(void) {
    ownership_step(node, self->now_ns - environment.watermark_lag_ns);
    return_notices_step(&node->return_notices, self);
    const uint64_t answered_ns = unanswered_count > 0 ? self->now_ns : TIME_NEVER;
    while (unanswered_count > 0) {
        const struct wire_identity_query *query = &unanswered[--unanswered_count];
        const struct identity_answer answer = {.reply.nonce = query->nonce,
                                               .update.name_hash = query->name_hash};
        own_side_answered(&node->owners->side, self, &answer);
    }
    return time_earlier(time_earlier(answered_ns, owners_deadline(node->owners)),
                        return_notices_deadline(&node->return_notices));
}

void run(uint64_t duration_ms) {
    const uint64_t end_ns = self->now_ns + duration_ms * NS_PER_MS;
    uint32_t steps = 0;
    for (uint64_t next_ns = step(); next_ns <= end_ns; next_ns = step()) {
        steps++;
        ASSERT(steps < STEPS_MAX);
        self->now_ns = max_of(self->now_ns, next_ns);
    }
    self->now_ns = end_ns;
}

void skip(uint64_t duration_ms) {
    self->now_ns += duration_ms * NS_PER_MS;
}

/* Changes of members. */

void announce(uint32_t number) {
    peers[number].version++;
    struct record_fields fields = fields_of(number);
    if (number == 0) {
        cr_assert_eq(membership_set_payload(node, &fields, self->now_ns), HENGE_OK);
        return;
    }
    uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(encoded, sizeof(encoded));
    record_encode(&writer, &fields);
    const struct update update = {
        .name_hash = hash_of(number),
        .liveness = {fields.generation, peers[number].version, .status = HENGE_ALIVE},
        .encoded = encoded,
        .encoded_bytes = (uint16_t)bytes_written(&writer)};
    deliver_update(number, &update);
    ASSERT(member_at(self, slot_of(number))->status == HENGE_ALIVE);
}

void boot(uint32_t number) {
    peers[number].generation = max_of(peers[number].generation + 1, node_state_wall_ms(self));
    announce(number);
}

void set_weight(uint32_t number, uint16_t weight) {
    peers[number].weight = weight;
    announce(number);
}

static void merge_status(uint32_t number, uint8_t status, struct proof proof) {
    const uint32_t version = proof.kind == PROOF_EVICTED ? VERSION_MAX : peers[number].version;
    const struct update update = {.name_hash = hash_of(number),
                                  .liveness = {peers[number].generation, version, .status = status},
                                  .proof = proof};
    if (number == 0) {
        deliver_update(1, &update);
        return;
    }
    const struct merge_result result = membership_merge(node, &update, MERGE_GOSSIP);
    ASSERT(result.outcome == MERGE_CHANGED);
}

void suspect(uint32_t number) {
    merge_status(number, HENGE_SUSPECT, (struct proof){0});
}

void declare_dead(uint32_t number) {
    merge_status(number, HENGE_DEAD, (struct proof){0});
}

void discover_dead(uint32_t number) {
    const struct record_fields fields = fields_of(number);
    const struct update death = {
        .name_hash = hash_of(number),
        .liveness = {fields.generation, peers[number].version, .status = HENGE_DEAD},
        .has_age = true,
        .age_ms = 9 * SECOND,
        .known = record_pool_get(pool, &fields)};
    (void)merge_update(self, &death, &fields, MERGE_SYNC, hash_of(1));
    record_release(pool, death.known);
}

void leave(uint32_t number) {
    merge_status(number, HENGE_LEFT, (struct proof){.kind = PROOF_OWNER, .bytes = {LEAVE_SECRET}});
}

void evict(uint32_t number) {
    merge_status(number, HENGE_LEFT, (struct proof){.kind = PROOF_EVICTED, .evictor = hash_of(1)});
}

void forget(uint32_t number) {
    membership_forget(node, slot_of(number));
    membership_slots_free(node);
}

void silence(uint32_t number) {
    peers[number].is_silent = true;
}

void for_each(uint32_t first, uint32_t last, void (*action)(uint32_t number)) {
    for (uint32_t number = first; number <= last; number++) {
        action(number);
    }
}

struct missing_member missing_member_of(const struct wire_owner *item) {
    return (struct missing_member){.id = {item->name_hash, item->generation},
                                   .name = item->name,
                                   .zone = item->zone,
                                   .role_hash = item->role_hash,
                                   .since_ns = self->now_ns - item->age_ms * NS_PER_MS,
                                   .since_ms = node_state_wall_ms(self) - item->age_ms,
                                   .address = item->address,
                                   .is_inherited = true,
                                   .has_weight = item->has_weight,
                                   .is_confirmed = item->is_confirmed};
}

void restore(uint32_t number, enum missing_kind kind) {
    const struct wire_owner item = item_of(number, OWNER_DEAD);
    struct missing_member member = missing_member_of(&item);
    member.kind = (uint8_t)kind;
    member.role_hash = 0;
    member.is_uncorroborated = true;
    cr_assert(membership_restore_missing(node, &member, self->now_ns));
}

/* Messages. */

struct bytes_writer message_from(uint32_t sender, enum message_type type) {
    static uint8_t buffer[MESSAGE_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(buffer, sizeof(buffer));
    message_header_put(&writer, &(struct message_header){(uint8_t)type, hash_of(sender),
                                                         peers[sender].generation});
    return writer;
}

void deliver(uint32_t source, const struct bytes_writer *message) {
    const struct packet_source from = {
        .address = address_of(source), .received_ns = self->now_ns, .stream = environment.stream};
    membership_receive(node, message->start, bytes_written(message), &from, self->now_ns, &outbox);
}

void deliver_update(uint32_t sender, const struct update *update) {
    struct bytes_writer writer = message_from(sender, MESSAGE_GOSSIP_REPLY);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, update);
    deliver(sender, &writer);
}

static struct list_summary default_summary(const struct wire_owners *message) {
    if (message->kind == OWNERS_REQUEST) {
        return (struct list_summary){.is_fetching = true};
    }
    return (struct list_summary){.version = {.lineage = START_MS, .kind = LIST_UNCONFIRMED},
                                 .has_majority = !message->is_minority,
                                 .live = self->owners->live_digest};
}

void deliver_owners(uint32_t sender, struct wire_owners message, const struct wire_owner *items,
                    size_t count) {
    struct bytes_writer writer = message_from(sender, MESSAGE_OWNERS);
    message.has_list = true;
    if (message.voters == 0) {
        message.voters = head_count_total(self->owners->groups[GROUP_VOTERS]);
    }
    const struct bytes_writer header = writer;
    wire_owners_put(&writer, &message);
    for (size_t i = 0; i < count; i++) {
        cr_assert(wire_owner_put(&writer, &items[i]));
    }
    wire_owners_finish(header, &writer, &message);
    if (message.summary.live == 0) {
        message.summary = default_summary(&message);
    }
    wire_summary_put(&writer, &message.summary);
    deliver(sender, &writer);
}

struct wire_owner item_of(uint32_t number, enum owner_item_kind kind) {
    struct wire_owner item = {.kind = (uint8_t)kind,
                              .has_weight = peers[number].weight > 0,
                              .is_confirmed = true,
                              .age_ms = 60 * SECOND,
                              .name_hash = hash_of(number),
                              .generation = peers[number].generation,
                              .evictor = hash_of(1),
                              .role_hash = hash64_text(peers[number].role),
                              .address = address_of(number),
                              .zone = "a"};
    memcpy(item.name, name_of(number), sizeof(peers[number].name));
    return item;
}
