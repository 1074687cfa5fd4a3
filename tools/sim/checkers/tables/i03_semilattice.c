/* tools/sim/checkers/tables/i03_semilattice.c - I3: merging is commutative, associative and
 * idempotent. Nodes that received the same updates, in any order and any number of times, believe
 * the same.
 *
 * tests/unit/membership/test_merge.c tests the laws of the pure merge. This checker takes the
 * messages of the run: an even sample of its GOSSIP, and the records of one table at the end, which
 * is what repair would send. Fresh nodes get them, each in another order, again and again until
 * nothing is news any more: an update about an unknown member counts only once its record has
 * arrived. Then all must believe the same about live members. */
#include "base/hash.h"
#include "base/random.h"
#include "membership/wire/tree_wire.h"
#include "membership/wire/wire.h"
#include "tools/sim/checkers/checker.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>
#include <string.h>

enum {
    MESSAGES_MAX = 2048,
    MESSAGE_BYTES = 1500,
    ORDERS = 3,
    ROUNDS = 4 /* the second brings what waited for a record, the others must bring nothing */
};

struct kept_message {
    uint16_t bytes;
    uint8_t data[MESSAGE_BYTES];
};

struct semilattice {
    struct kept_message *messages; /* of the run; from `count` on those of the table */
    uint32_t *order;
    struct random random;
    uint64_t seen;
    uint32_t count;
};

static bool init(struct watch *watch, void *state) {
    struct semilattice *own = state;
    own->random = random_of_seed(watch->hosts_count);
    own->messages = calloc(MESSAGES_MAX + watch->hosts_count, sizeof(*own->messages));
    own->order = calloc(MESSAGES_MAX + watch->hosts_count, sizeof(*own->order));
    return own->messages != NULL && own->order != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct semilattice *own = state;
    (void)watch;
    free(own->messages);
    free(own->order);
}

/* Finds the count and the updates, with which both a GOSSIP and a request of the tree end. Returns
 * NULL for any other message. */
static const uint8_t *updates_of(const struct packet_sight *packet) {
    struct bytes_reader reader = bytes_reader_of(packet->message, packet->bytes);
    struct message_header header;
    struct wire_tree tree;
    if (packet->channel != CHANNEL_GOSSIP || packet->bytes > MESSAGE_BYTES ||
        !message_header_get(&reader, &header)) {
        return NULL;
    }
    if (header.type == MESSAGE_TREE && wire_tree_get(&reader, &tree) &&
        wire_tree_is_request(&tree)) {
        return tree.updates - sizeof(tree.count);
    }
    return header.type == MESSAGE_GOSSIP ? reader.at : NULL;
}

/* Reservoir sampling: each message of the run is equally likely to be kept. */
static void on_send(struct watch *watch, void *state, const struct packet_sight *packet) {
    struct semilattice *own = state;
    (void)watch;
    const uint8_t *updates = packet->bytes > 0 ? updates_of(packet) : NULL;
    if (updates == NULL) {
        return;
    }
    uint64_t index = own->seen++;
    if (index >= MESSAGES_MAX) {
        index = random_below(&own->random, own->seen);
    }
    if (index >= MESSAGES_MAX) {
        return;
    }
    struct kept_message *kept = &own->messages[index];
    /* A DEAD counts for less if its sender is DEAD too, which is no law of merging. So all messages
     * get a sender that is not a member. */
    struct bytes_writer writer = bytes_writer_of(kept->data, sizeof(kept->data));
    message_header_put(&writer, &(struct message_header){MESSAGE_GOSSIP, hash64_text("relay"), 1});
    bytes_put(&writer, updates, (size_t)(packet->message + packet->bytes - updates));
    kept->bytes = (uint16_t)bytes_written(&writer);
    if (own->count < MESSAGES_MAX) {
        own->count++;
    }
}

static uint8_t *no_room(void *context, size_t *capacity_out) {
    (void)context;
    *capacity_out = 0;
    return NULL;
}

static void no_commit(void *context, const struct packet_target *target, size_t bytes) {
    (void)context;
    (void)target;
    (void)bytes;
}

static bool no_request(void *context, const struct packet_target *target,
                       const uint8_t *stream_payload, size_t stream_payload_bytes,
                       uint64_t stream_payload_token, uint64_t request_token) {
    (void)context;
    (void)target;
    (void)stream_payload;
    (void)stream_payload_bytes;
    (void)stream_payload_token;
    (void)request_token;
    return false;
}

static bool no_answer(void *context, uint32_t stream, const uint8_t *stream_payload,
                      size_t stream_payload_bytes, uint64_t stream_payload_token) {
    (void)context;
    (void)stream;
    (void)stream_payload;
    (void)stream_payload_bytes;
    (void)stream_payload_token;
    return false;
}

static struct membership *listener(const struct watch *watch, uint32_t host,
                                   struct record_pool *store, struct memory *memory) {
    struct membership_settings settings = sim_gossip(watch->sim, host)->settings.membership;
    static const char name[] = "listener";
    struct record_fields self = {.name = name,
                                 .name_bytes = sizeof(name) - 1,
                                 .role = "",
                                 .region = "",
                                 .zone = "",
                                 .generation = 1,
                                 .weight = 1,
                                 .vnodes = 1,
                                 .ring_state = HENGE_RING_ACTIVE,
                                 .address = sim_address(watch->sim, host)};
    settings.self = &self;
    /* These take time, and none passes for these nodes. */
    settings.verifies_deaths = settings.verifies_members = false;
    static struct profile profile;
    profile = settings.profile != NULL ? *settings.profile : profile_henge;
    profile.is_suspicion_verified = false;
    settings.profile = &profile;
    settings.removal_delay_ns = 0; /* a restarted member could not answer an offer to resume */
    settings.keeps_dead_owners = false;
    /* Room for all: whom a full table takes depends on the order. */
    settings.members_max = 2 * (watch->hosts_count + 1);
    struct membership_observer observer = {.on_change = NULL};
    return membership_create(&settings, &observer, store, memory, 0);
}

static void write_record(struct kept_message *kept, const struct member *member) {
    struct bytes_writer writer = bytes_writer_of(kept->data, sizeof(kept->data));
    const struct record *record = member->record;
    struct message_header head = {MESSAGE_GOSSIP, record->name_hash, record->generation};
    struct update update = {
        .name_hash = record->name_hash,
        .liveness = {member_generation(member), member->version, .status = member->status},
        .encoded = record->encoded,
        .encoded_bytes = record->encoded_bytes};
    message_header_put(&writer, &head);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, &update);
    kept->bytes = (uint16_t)(writer.failed ? 0 : bytes_written(&writer));
}

/* A node may miss the gossip that only raises a version (quiet_healing.h). Its record would not
 * lift a later death, so repair then has the member send its own. */
static const struct member *newest_of(const struct watch *watch, const struct member *member,
                                      uint32_t subject) {
    const struct member *own =
        watch->hosts[subject].is_up ? sim_look(watch->sim, subject, subject) : NULL;
    const bool is_newer = own != NULL && own->status == HENGE_ALIVE &&
                          member_generation(own) == member_generation(member) &&
                          own->version > member->version;
    return is_newer ? own : member;
}

/* Of the living, as the first host that is up holds them. Returns how many messages there are now.
 */
static uint32_t add_table(const struct watch *watch, struct semilattice *own, uint32_t host) {
    uint32_t count = own->count;
    for (uint32_t subject = 0; subject < watch->hosts_count; subject++) {
        const struct member *member = sim_look(watch->sim, host, subject);
        if (member != NULL && member->record != NULL && member->status < HENGE_DEAD) {
            write_record(&own->messages[count++], newest_of(watch, member, subject));
        }
    }
    return count;
}

static void listen(struct semilattice *own, struct membership *membership, uint32_t count,
                   uint64_t seed) {
    struct outbox outbox = {.begin = no_room,
                            .commit = no_commit,
                            .stream_request = no_request,
                            .stream_answer = no_answer};
    struct packet_source source = {.destination_generation = 0};
    struct random random = random_of_seed(seed);
    for (uint32_t i = 0; i < count; i++) {
        own->order[i] = i;
    }
    for (uint32_t round = 0; round < ROUNDS; round++) {
        random_shuffle_u32(&random, own->order, count);
        for (uint32_t i = 0; i < count; i++) {
            const struct kept_message *kept = &own->messages[own->order[i]];
            membership_receive(membership, kept->data, kept->bytes, &source, 0, &outbox);
        }
    }
}

/* A leave is verified against the record of its generation, which the sample may lack. A node that
 * holds an earlier record then keeps waiting for that one. */
static bool awaits_record(const struct watch *watch, const struct member *member) {
    const uint32_t host = sim_host_of_name_hash(watch->sim, member->record->name_hash);
    return host != SIM_NOBODY && watch->hosts[host].fault_ns[SIM_LEAVE] != 0 &&
           member->record->generation < watch->hosts[host].issued[0].generation;
}

/* A refutation without a record cannot lift a tombstone, so a listener that met the death first
 * needs repair. That sends nothing about a member which is no longer live. */
static bool awaits_repair(const struct watch *watch, struct membership *const listeners[ORDERS],
                          uint32_t host, uint64_t name_hash) {
    const uint32_t subject = sim_host_of_name_hash(watch->sim, name_hash);
    const struct member *member =
        subject != SIM_NOBODY ? sim_look(watch->sim, host, subject) : NULL;
    bool is_lacked = false;
    for (uint32_t i = 0; i < ORDERS; i++) {
        is_lacked |= membership_find(listeners[i], name_hash) == NO_SLOT;
    }
    return is_lacked && (member == NULL || member->record == NULL || member->status >= HENGE_DEAD);
}

/* Order-free, over all that merging decides about those who live. Slots differ; accusers beyond k
 * depend on the order; of the dead, a table's entry and a tombstone say the same. */
static uint64_t belief_of(const struct watch *watch, struct membership *const listeners[ORDERS],
                          uint32_t order, uint32_t host) {
    const struct membership *membership = listeners[order];
    uint64_t sum = 0;
    for (uint32_t slot = 1; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record == NULL || member->status >= HENGE_DEAD ||
            awaits_record(watch, member) ||
            awaits_repair(watch, listeners, host, member->record->name_hash)) {
            continue;
        }
        uint64_t liveness = hash64_pair(member_generation(member),
                                        (uint64_t)member->version << 8 | (uint64_t)member->status);
        sum += hash64_pair(member->record->digest, liveness);
    }
    return sum;
}

static uint32_t first_up(const struct watch *watch) {
    uint32_t host = 0;
    while (host < watch->hosts_count &&
           (!watch->hosts[host].is_up || watch->hosts[host].is_leaving)) {
        host++;
    }
    return host;
}

static void compare(struct watch *watch, struct membership *const listeners[ORDERS], uint32_t host,
                    uint32_t count) {
    const uint64_t first = belief_of(watch, listeners, 0, host);
    for (uint32_t i = 1; i < ORDERS; i++) {
        const uint64_t belief = belief_of(watch, listeners, i, host);
        if (belief != first) {
            watch_report(watch, 3, SIM_NOBODY, SIM_NOBODY,
                         "applying %u messages in two orders gives different states: %016llx and "
                         "%016llx",
                         count, (unsigned long long)first, (unsigned long long)belief);
        }
    }
}

static void on_finish(struct watch *watch, void *state) {
    struct semilattice *own = state;
    struct memory memory;
    memory_init(&memory, &sim_allocator);
    uint32_t host = first_up(watch);
    if (own->count == 0 || host == watch->hosts_count) {
        return;
    }
    uint32_t count = add_table(watch, own, host);
    struct record_pool *stores[ORDERS];
    struct membership *listeners[ORDERS];
    bool has_memory = true;
    for (uint32_t i = 0; i < ORDERS; i++) {
        stores[i] = record_pool_create(&memory);
        listeners[i] = stores[i] == NULL ? NULL : listener(watch, host, stores[i], &memory);
        has_memory &= listeners[i] != NULL;
        if (has_memory) {
            listen(own, listeners[i], count, i + 1);
        }
    }
    if (has_memory) {
        compare(watch, listeners, host, count);
    }
    for (uint32_t i = 0; i < ORDERS; i++) {
        membership_destroy(listeners[i]);
        if (stores[i] != NULL) {
            record_pool_destroy(stores[i]);
        }
    }
}

const struct checker checker_semilattice = {.number = 3,
                                            .state_bytes = sizeof(struct semilattice),
                                            .init = init,
                                            .deinit = deinit,
                                            .on_send = on_send,
                                            .on_finish = on_finish};
