/* census.c - see census.h. */
#include "membership/protocol/placement/census.h"
#include "base/min_max.h"
#include "membership/state/merge.h"
#include "membership/state/suspicion.h"
#include "membership/wire/wire.h"

enum {
    NONCE_BYTES = 8,
    VERSION_BYTES = 4,
    BATCH_QUERIES = 32, /* the replies fit in the receive buffer; 5,000 members take 160 ms */
    DATAGRAM_ROUNDS = 2,
    STREAMS_MAX = 4,
    MANY_SUSPICIONS = 8
};
#define BATCH_NS NS_PER_MS
#define TOKEN_CENSUS (UINT64_C(1) << 34)

struct census_entry {
    uint64_t name_hash;
    struct topology_id id;    /* from its first answer, like the next */
    uint32_t payload_version; /* 0 unless it was asked for */
    bool has_answered, is_delivered;
};

struct census {
    census_answer_function *on_answer;
    void *context;
    enum census_kind kind;
    uint8_t nonce[NONCE_BYTES];
    uint64_t token;  /* of its stream requests */
    uint64_t due_ns; /* of the next batch */
    uint64_t backoff_ns;
    uint32_t count, missing;
    uint32_t rounds;      /* completed passes over the entries */
    uint32_t first, done; /* where this round began, and how many entries it has covered */
    uint32_t streams;     /* in flight */
    struct census_entry entries[];
};

static size_t census_bytes(uint32_t count) {
    return sizeof(struct census) + count * sizeof(struct census_entry);
}

struct census *census_create(struct node_state *state, enum census_kind kind,
                             const uint64_t *name_hashes, uint32_t count,
                             census_answer_function *on_answer, void *context) {
    struct census *census =
        memory_alloc_zeroed(state->memory, census_bytes(count), HENGE_MEMORY_MEMBER);
    if (census == NULL) {
        return NULL;
    }
    const uint64_t nonce = random_u64(&state->random);
    struct bytes_writer writer = bytes_writer_of(census->nonce, NONCE_BYTES);
    bytes_put_u64(&writer, nonce);
    census->token = TOKEN_CENSUS | (uint32_t)nonce;
    census->on_answer = on_answer;
    census->context = context;
    census->kind = kind;
    census->due_ns = state->now_ns;
    census->backoff_ns = state->settings.probe_period_ns / HOPS_PER_PERIOD;
    census->count = census->missing = count;
    for (uint32_t i = 0; i < count; i++) {
        census->entries[i].name_hash = name_hashes[i];
    }
    return census;
}

void census_destroy(struct census *census, const struct node_state *state) {
    if (census != NULL) {
        memory_release(state->memory, census, census_bytes(census->count), HENGE_MEMORY_MEMBER);
    }
}

/* Passes on an answer, unless this node still lacks the record that it has named. */
static void deliver(struct census *census, const struct node_state *state, uint32_t index) {
    struct census_entry *entry = &census->entries[index];
    const uint32_t slot = table_find(&state->table, entry->name_hash);
    const struct record *record = slot != NO_SLOT ? member_at(state, slot)->record : NULL;
    if (!entry->is_delivered &&
        (record != NULL ? record->payload_version : 0) >= entry->payload_version) {
        entry->is_delivered = true;
        census->missing--;
        census->on_answer(census->context, index, &entry->id);
    }
}

static void note_answer(struct census *census, const struct node_state *state, uint32_t index,
                        struct topology_id id, uint32_t payload_version) {
    struct census_entry *entry = &census->entries[index];
    if (!entry->has_answered) {
        entry->has_answered = true;
        entry->id = id;
        entry->payload_version = payload_version;
    }
    deliver(census, state, index);
}

/* Gossip carries fewer than 200 suspicions per second, and some never reach a given member. The
 * asker is about to mark members down, so it gets those that this node has reported directly. */
static void send_own_suspicions(struct node_state *state, const struct incoming_message *incoming) {
    const struct suspicions *suspicions = &state->suspicions;
    if (suspicions->count < MANY_SUSPICIONS || suspicions_by(suspicions, state->name_hash) == 0) {
        return;
    }
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_GOSSIP_REPLY);
    if (writer.start == NULL) {
        return;
    }
    struct bytes_writer count_at = writer;
    uint16_t count = 0;
    bytes_put_u16(&writer, 0);
    for (uint32_t id = 0; id < suspicions->reached && count < MESSAGE_UPDATES_MAX; id++) {
        const uint32_t slot = suspicions->entries[id].slot;
        if (slot != NO_SLOT && suspicion_has(suspicions, id, state->name_hash)) {
            const struct update update = merge_update_of(state, slot, false);
            if (wire_update_bytes(&update) <= bytes_available(&writer)) {
                wire_update_put(&writer, &update);
                count++;
            }
        }
    }
    bytes_put_u16(&count_at, count);
    message_answer(state, incoming, &writer);
}

static void answer(struct node_state *state, struct stream_payloads *payloads,
                   const struct topology_id *held, const struct incoming_message *incoming,
                   const struct wire_ring *query) {
    struct wire_ring body = wire_topology_of(held, TOPOLOGY_CENSUS | TOPOLOGY_ANSWER);
    uint8_t part[NONCE_BYTES + VERSION_BYTES];
    struct bytes_writer part_writer = bytes_writer_of(part, sizeof(part));
    bytes_put(&part_writer, query->part, NONCE_BYTES);
    if ((query->flags & TOPOLOGY_VERSION) != 0) {
        bytes_put_u32(&part_writer, member_own(state)->record->payload_version);
    }
    body.offset = query->offset;
    body.part = part;
    body.part_bytes = (uint16_t)bytes_written(&part_writer);
    if (incoming->source->stream != 0) {
        bulk_answer(
            payloads, state, incoming->source->stream,
            bulk_payload_create(payloads, state, MESSAGE_TOPOLOGY, &body, part, body.part_bytes),
            NULL);
        return;
    }
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_TOPOLOGY);
    if (writer.start != NULL) {
        wire_topology_put(&writer, &body);
        message_answer(state, incoming, &writer);
    }
    send_own_suspicions(state, incoming);
}

void census_receive(struct census *census, struct node_state *state,
                    struct stream_payloads *payloads, const struct topology_id *held,
                    const struct incoming_message *incoming, const struct wire_ring *body) {
    const bool is_answer = (body->flags & TOPOLOGY_ANSWER) != 0;
    const bool has_version = is_answer && body->part_bytes == NONCE_BYTES + VERSION_BYTES;
    if (body->part_bytes != NONCE_BYTES && !has_version) {
        state->counters.malformed++;
    } else if (!is_answer) {
        answer(state, payloads, held, incoming, body);
    } else if (census != NULL && memcmp(body->part, census->nonce, NONCE_BYTES) == 0 &&
               body->offset < census->count &&
               census->entries[body->offset].name_hash == incoming->header.source_name_hash) {
        struct bytes_reader version = bytes_reader_of(body->part + NONCE_BYTES, VERSION_BYTES);
        note_answer(census, state, body->offset, wire_topology_id(body),
                    has_version ? bytes_get_u32(&version) : 0);
    }
}

void census_stream_ended(struct census *census, uint64_t request_token) {
    if (census != NULL && request_token == census->token && census->streams > 0) {
        census->streams--;
    }
}

/* Returns false if the outbox is full. */
static bool ask(struct census *census, const struct node_state *state,
                struct stream_payloads *payloads, uint32_t index, const struct member *member) {
    const bool wants_version = census->kind == CENSUS_WITH_RECORDS;
    const struct wire_ring query = {.flags =
                                        TOPOLOGY_CENSUS | (wants_version ? TOPOLOGY_VERSION : 0),
                                    .offset = index,
                                    .part_bytes = NONCE_BYTES,
                                    .part = census->nonce};
    const bool is_alive = member->status == HENGE_ALIVE;
    /* A member that has failed may have restarted since, with a generation that is unknown here. */
    const struct packet_target target = {.address = member->record->address,
                                         .generation = is_alive ? member_generation(member) : 0,
                                         .channel = CHANNEL_GOSSIP};
    struct bytes_writer writer = message_begin(state, MESSAGE_TOPOLOGY);
    if (writer.start == NULL) {
        return false;
    }
    wire_topology_put(&writer, &query);
    (void)message_commit(state, &writer, &target.address, target.generation);
    if (is_alive && census->streams < STREAMS_MAX &&
        (census->rounds >= DATAGRAM_ROUNDS || state->is_udp_blocked)) {
        census->streams +=
            bulk_request(payloads, state, &target, MESSAGE_TOPOLOGY, &query, census->token);
    }
    return true;
}

static void end_round(struct census *census, struct node_state *state) {
    census->rounds++;
    census->done = 0;
    /* A random start keeps the same silent members from getting all the streams in every round. */
    census->first = (uint32_t)random_below(&state->random, census->count);
    census->due_ns = state->now_ns + census->backoff_ns;
    census->backoff_ns = min_of(2 * census->backoff_ns, state->settings.probe_period_ns / 2);
}

void census_step(struct census *census, struct node_state *state, struct stream_payloads *payloads,
                 const struct topology_id *held) {
    if (state->now_ns < census_deadline(census)) {
        return;
    }
    census->due_ns = state->now_ns + BATCH_NS;
    for (uint32_t asked = 0; census->done < census->count; census->done++) {
        const uint32_t index = (census->first + census->done) % census->count;
        const struct census_entry *entry = &census->entries[index];
        const uint32_t slot =
            entry->has_answered ? NO_SLOT : table_find(&state->table, entry->name_hash);
        if (entry->has_answered) {
            deliver(census, state, index);
        } else if (entry->name_hash == state->name_hash) {
            note_answer(census, state, index, *held, 0);
        } else if (slot != NO_SLOT &&
                   (asked++ == BATCH_QUERIES ||
                    !ask(census, state, payloads, index, member_at(state, slot)))) {
            return;
        }
    }
    end_round(census, state);
}

uint64_t census_deadline(const struct census *census) {
    return census != NULL && census->missing > 0 ? census->due_ns : TIME_NEVER;
}
