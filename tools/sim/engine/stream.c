/* tools/sim/engine/stream.c - streams: the payload of a request one way, that of the answer the
 * other.
 *
 *   CONNECTING -> OPEN -> ENDING -> free
 *
 * A payload is lent memory. Each record is copied or unpacked from it when it arrives, and the next
 * one follows when the receiver has read that: a stream waits, and drops nothing. Lost packets only
 * cost time. A cut or a deaf host stops the stream, and the idle deadline ends it. When a host goes
 * down, the other side hears of the end one delay later. The rules of io/stream/stream.h hold. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "membership/protocol/exchange/packed_snapshot.h"
#include "tools/sim/engine/engine.h"
#include "tools/sim/engine/sim_memory.h"
#include <string.h>

#define CONNECT_NS (2 * NS_PER_S)
#define IDLE_NS (5 * NS_PER_S)
#define RETRANSMIT_FIRST_NS (10 * NS_PER_MS)
#define RETRANSMIT_LAST_NS (1 * NS_PER_S)
#define BLOCKED_RETRY_NS (200 * NS_PER_MS)

enum {
    NS_PER_BYTE = 8, /* 1 Gbit/s */
    RECORD_HEAD_BYTES = 2,
    /* For uplinks: what the segments without data of a short connection add up to, each way. */
    HANDSHAKE_BYTES = 250,
    SLOT_BITS = 20,
    SLOTS_MAX = (1 << SLOT_BITS) - 1
};

enum stream_state { STREAM_FREE = 0, STREAM_CONNECTING, STREAM_OPEN, STREAM_ENDING };

/* The part of a stream that an event is about. */
enum stream_part { TO_SERVER = 0, TO_CLIENT, CONNECTION, PARTS };
enum { FLOWS = 2 };

struct flow {
    bool has_begun;
    bool is_lent; /* the sender's payload */
    bool is_packed;
    bool is_delivered; /* the last record that was read waits to be handed over */
    bool is_dropped;   /* by an uplink, so the next record has to set out again */
    uint32_t losses;   /* of the next record */
    uint64_t token;
    struct packed_reader reader; /* of a payload that is not packed: only its bytes */
};

struct stream {
    struct stream *next; /* unused ones */
    uint32_t id;         /* its slot + 1, and above SLOT_BITS how often that was used */
    enum stream_state state;
    uint32_t sides[FLOWS]; /* receiving hosts by flow: server, client; SIM_NOBODY = gone */
    uint32_t server_address;
    uint64_t generation;
    uint64_t request_token; /* 0: the end is not reported */
    uint8_t channel;
    struct flow flows[FLOWS];
    uint64_t armed[PARTS]; /* numbers of the events that are meant */
    uint64_t opened_ns, moved_ns;
    bool has_failed;
};

static struct flow flow_of(const uint8_t *payload, size_t bytes, uint64_t token, bool is_packed) {
    const struct packed_reader plain = {.bytes = bytes_reader_of(payload, bytes)};
    return (struct flow){.has_begun = true,
                         .is_lent = true,
                         .is_packed = is_packed,
                         .token = token,
                         .reader = is_packed ? packed_reader_of(payload, bytes) : plain};
}

static void arm(struct sim *sim, struct stream *stream, enum stream_part part, uint64_t time_ns) {
    stream->armed[part] = sim_push(sim, time_ns, EVENT_STREAM, (uint32_t)part, stream);
}

static struct stream *take(struct sim *sim) {
    struct stream *stream = sim->streams_unused;
    if (stream) {
        sim->streams_unused = stream->next;
        return stream;
    }
    if (sim->streams_count == SLOTS_MAX) {
        return NULL;
    }
    sim->streams = sim_reserve_one(sim->streams, sim->streams_count, &sim->streams_capacity,
                                   sizeof(*sim->streams));
    stream = sim_zeroed(1, sizeof(*stream));
    sim->streams[sim->streams_count++] = stream;
    stream->id = (uint32_t)sim->streams_count;
    return stream;
}

static struct stream *find(const struct sim *sim, uint32_t id) {
    uint32_t slot = (id & SLOTS_MAX) - 1;
    struct stream *stream = slot < sim->streams_count ? sim->streams[slot] : NULL;
    return stream && stream->state != STREAM_FREE && stream->id == id ? stream : NULL;
}

static struct host *side(struct sim *sim, const struct stream *stream, enum stream_part flow) {
    uint32_t number = stream->sides[flow];
    return number == SIM_NOBODY ? NULL : &sim->hosts[number];
}

static struct host *sender(struct sim *sim, const struct stream *stream, enum stream_part flow) {
    return side(sim, stream, flow == TO_SERVER ? TO_CLIENT : TO_SERVER);
}

static void notify(struct host *host, uint8_t kind, uint64_t token, bool failed) {
    struct role_message message = {.kind = kind, .flag = failed, .node = host->number};
    message.as.token = token;
    scheduler_io_message(host, token & TOKEN_DETECTOR ? HOST_DETECTOR : HOST_GOSSIP, &message);
}

/* The sender's payload is not needed any more. */
static void give_back(struct sim *sim, struct stream *stream, enum stream_part part) {
    struct flow *flow = &stream->flows[part];
    struct host *lender = sender(sim, stream, part);
    if (flow->is_lent && lender) {
        notify(lender, ROLE_STREAM_PAYLOAD_DONE, flow->token, false);
    }
    flow->is_lent = false;
}

static void finish(struct sim *sim, struct stream *stream) {
    struct host *client = side(sim, stream, TO_CLIENT);
    struct host *server = side(sim, stream, TO_SERVER);
    give_back(sim, stream, TO_SERVER);
    give_back(sim, stream, TO_CLIENT);
    if (client) {
        client->streams--;
        if (stream->request_token != 0) {
            notify(client, ROLE_STREAM_ENDED, stream->request_token, stream->has_failed);
        }
    }
    if (server) {
        server->streams--;
    }
    sim->counts.streams_failed += stream->has_failed;
    stream->state = STREAM_FREE;
    memset(stream->armed, 0, sizeof(stream->armed));
    stream->next = sim->streams_unused;
    sim->streams_unused = stream;
}

static void end_at(struct sim *sim, struct stream *stream, uint64_t time_ns, bool has_failed) {
    if (stream->state != STREAM_ENDING) {
        stream->state = STREAM_ENDING;
        stream->has_failed = has_failed;
        arm(sim, stream, CONNECTION, time_ns);
    }
}

/* Neither data nor its acknowledgement gets through. */
static bool is_blocked(const struct sim *sim, const struct host *one, const struct host *other) {
    return sim_is_cut(sim, one->number, other->number) ||
           sim_is_cut(sim, other->number, one->number) || host_has(one, SIM_DEAF) ||
           host_has(other, SIM_DEAF);
}

static bool is_lost(struct sim *sim, const struct host *from, const struct host *to) {
    return sample_chance(&sim->random, sim->network.loss_ppm) ||
           sample_chance(&sim->random, (uint64_t)from->faults[SIM_LOSS_OUT].amount) ||
           sample_chance(&sim->random, (uint64_t)to->faults[SIM_LOSS_IN].amount);
}

static uint64_t retransmit_ns(uint32_t losses) {
    uint64_t wait_ns = RETRANSMIT_FIRST_NS << (losses < 7 ? losses : 7);
    return wait_ns < RETRANSMIT_LAST_NS ? wait_ns : RETRANSMIT_LAST_NS;
}

/* In both forms a record begins with its size. */
static size_t record_bytes(const struct flow *flow) {
    return packed_next_bytes(&flow->reader);
}

/* Reads the next record into sim->message. */
static size_t record_read(struct sim *sim, struct flow *flow) {
    struct bytes_writer writer = bytes_writer_of(sim->message, sizeof(sim->message));
    if (flow->is_packed) {
        packed_unpack(&flow->reader, sim->record_pool, &writer);
    } else {
        const size_t bytes = bytes_get_u16(&flow->reader.bytes);
        const uint8_t *message = bytes_get(&flow->reader.bytes, bytes);
        ASSERT(message != NULL);
        bytes_put(&writer, message, bytes);
    }
    ASSERT(!writer.failed);
    return bytes_written(&writer);
}

/* Sends the next record; it arrives after delay_ns and its own length. */
static void record_sets_out(struct sim *sim, struct stream *stream, enum stream_part part,
                            uint64_t delay_ns) {
    struct flow *flow = &stream->flows[part];
    struct host *from = sender(sim, stream, part);
    if (!flow->is_lent || !from) {
        return;
    }
    size_t bytes = RECORD_HEAD_BYTES + record_bytes(flow) + SIM_PACKET_OVERHEAD;
    uint64_t left_ns;
    network_link_ns(from, bytes, false, &left_ns);
    from->traffic.stream_bytes += bytes;
    flow->losses = flow->is_dropped ? flow->losses : 0;
    flow->is_dropped = !uplinks_pass(from, stream->sides[part], bytes, &left_ns);
    if (flow->is_dropped) {
        arm(sim, stream, part, sim->now_ns + (BLOCKED_RETRY_NS << min_of(flow->losses++, 5U)));
        return;
    }
    arm(sim, stream, part, left_ns + delay_ns + bytes * NS_PER_BYTE);
}

static void connect_event(struct sim *sim, struct stream *stream) {
    struct host *client = side(sim, stream, TO_CLIENT);
    uint32_t number = host_reached_at(sim, stream->server_address);
    struct host *server = number == SIM_NOBODY ? NULL : &sim->hosts[number];
    if (sim->now_ns - stream->opened_ns >= CONNECT_NS) {
        stream->has_failed = true;
        finish(sim, stream);
        return;
    }
    uint64_t timeout_ns = stream->opened_ns + CONNECT_NS;
    uint64_t passed_ns = sim->now_ns;
    if (!server || server->is_machine_down || is_blocked(sim, client, server) ||
        is_lost(sim, client, server) || is_lost(sim, server, client) ||
        !uplinks_pass(client, number, HANDSHAKE_BYTES, &passed_ns) ||
        !uplinks_pass(server, client->number, HANDSHAKE_BYTES, &passed_ns)) {
        uint64_t retry_ns = sim->now_ns + NS_PER_S;
        arm(sim, stream, CONNECTION, retry_ns < timeout_ns ? retry_ns : timeout_ns);
        return;
    }
    uint64_t back_ns = passed_ns + network_delay_ns(server, client->number);
    if (!server->is_up || server->streams >= SIM_STREAMS_PER_HOST) {
        end_at(sim, stream, back_ns, true); /* refused */
        return;
    }
    stream->sides[TO_SERVER] = server->number;
    server->streams++;
    stream->state = STREAM_OPEN;
    stream->moved_ns = back_ns;
    record_sets_out(sim, stream, TO_SERVER,
                    back_ns - sim->now_ns + network_delay_ns(client, number));
    arm(sim, stream, CONNECTION, back_ns + IDLE_NS);
}

static void connection_event(struct sim *sim, struct stream *stream) {
    if (stream->state == STREAM_CONNECTING) {
        connect_event(sim, stream);
    } else if (stream->state == STREAM_ENDING) {
        finish(sim, stream);
    } else if (sim->now_ns >= stream->moved_ns + IDLE_NS) {
        stream->has_failed = true;
        finish(sim, stream);
    } else {
        arm(sim, stream, CONNECTION, stream->moved_ns + IDLE_NS);
    }
}

static void deliver(struct sim *sim, struct stream *stream, enum stream_part part) {
    struct flow *flow = &stream->flows[part];
    struct host *from = sender(sim, stream, part);
    struct host *to = side(sim, stream, part);
    host_prefetch(to, 2);
    size_t bytes = record_read(sim, flow);
    if (host_has(from, SIM_LATER_VERSION) && bytes < network_payload_max(sim)) {
        bytes = network_later_append(from, sim->message, bytes, network_payload_max(sim));
    }
    struct packet *packet = packet_create(sim->message, bytes);
    packet->from_host = from->number;
    packet->from_address = host_source_address(from);
    packet->to_address = to->address;
    packet->destination_generation = part == TO_SERVER ? stream->generation : 0;
    packet->stream = stream->id;
    packet->channel = stream->channel;
    packet->is_from_client = part == TO_SERVER;
    trace_note(sim, TRACE_FRAME, to->number, hash64(packet->body, packet->bytes));
    flow->is_delivered = true;
    inbox_arrive(to, packet);
}

void stream_prefetch(struct sim *sim, const struct event *event, uint32_t stage) {
    const struct stream *stream = event->item;
    const enum stream_part part = (enum stream_part)event->host;
    if (stage == 0) {
        prefetch_bytes(stream, sizeof(*stream));
        return;
    }
    if (part == CONNECTION || side(sim, stream, part) == NULL ||
        sender(sim, stream, part) == NULL) {
        return;
    }
    host_prefetch(side(sim, stream, part), stage - 1);
    if (stage == 1) {
        const struct host *from = sender(sim, stream, part);
        PREFETCH_FIELDS(from, sim, is_up);
        PREFETCH_FIELDS(from, link_free_ns, traffic);
        prefetch_bytes(stream->flows[part].reader.bytes.at, PREFETCH_LINE_BYTES);
    }
}

void stream_event(struct sim *sim, const struct event *event) {
    struct stream *stream = event->item;
    enum stream_part part = (enum stream_part)event->host;
    if (stream->armed[part] != event->number) {
        return;
    }
    stream->armed[part] = 0;
    if (part == CONNECTION) {
        connection_event(sim, stream);
        return;
    }
    struct flow *flow = &stream->flows[part];
    struct host *from = sender(sim, stream, part);
    struct host *to = side(sim, stream, part);
    if (!from || !to || !flow->is_lent) {
        return;
    }
    if (is_blocked(sim, from, to)) {
        arm(sim, stream, part, sim->now_ns + BLOCKED_RETRY_NS);
    } else if (flow->is_dropped) {
        record_sets_out(sim, stream, part, 0);
    } else if (is_lost(sim, from, to)) {
        arm(sim, stream, part, sim->now_ns + retransmit_ns(flow->losses++));
    } else {
        deliver(sim, stream, part);
    }
}

void stream_consumed(struct sim *sim, uint32_t id, bool is_from_client) {
    struct stream *stream = find(sim, id);
    if (!stream) {
        return;
    }
    enum stream_part part = is_from_client ? TO_SERVER : TO_CLIENT;
    struct flow *flow = &stream->flows[part];
    if (!flow->is_delivered || !flow->is_lent) {
        return;
    }
    flow->is_delivered = false;
    stream->moved_ns = sim->now_ns;
    if (bytes_left(&flow->reader.bytes) > 0) {
        record_sets_out(sim, stream, part, 0);
        return;
    }
    give_back(sim, stream, part);
    if (part == TO_CLIENT) {
        end_at(sim, stream, sim->now_ns + SIM_DELAY_MIN_NS, false);
    }
}

bool stream_open(void *context, const struct packet_target *target, const uint8_t *stream_payload,
                 size_t stream_payload_bytes, uint64_t stream_payload_token,
                 uint64_t request_token) {
    struct host *client = context;
    struct sim *sim = client->sim;
    uint32_t address;
    if (client->streams >= SIM_STREAMS_PER_HOST || stream_payload_bytes <= RECORD_HEAD_BYTES) {
        return false;
    }
    struct stream *stream = take(sim);
    if (!stream) {
        return false;
    }
    (void)host_at(sim, &target->address, &address);
    *stream = (struct stream){.id = stream->id + (1 << SLOT_BITS),
                              .state = STREAM_CONNECTING,
                              .sides = {SIM_NOBODY, client->number},
                              .server_address = address,
                              .generation = target->generation,
                              .request_token = request_token,
                              .channel = target->channel,
                              .flows[TO_SERVER] = flow_of(stream_payload, stream_payload_bytes,
                                                          stream_payload_token, false),
                              .opened_ns = sim->now_ns,
                              .moved_ns = sim->now_ns};
    client->streams++;
    sim->counts.streams++;
    if (address == UINT32_MAX) {
        end_at(sim, stream, sim->now_ns + CONNECT_NS, true);
    } else {
        arm(sim, stream, CONNECTION,
            sim->now_ns + network_delay_ns(client, host_reached_at(sim, address)));
    }
    return true;
}

static bool reply(struct host *server, uint32_t id, struct flow flow) {
    struct sim *sim = server->sim;
    struct stream *stream = find(sim, id);
    if (!stream || stream->state != STREAM_OPEN || stream->sides[TO_SERVER] != server->number ||
        stream->sides[TO_CLIENT] == SIM_NOBODY || stream->flows[TO_CLIENT].has_begun ||
        bytes_left(&flow.reader.bytes) <= RECORD_HEAD_BYTES) {
        return false;
    }
    stream->flows[TO_CLIENT] = flow;
    stream->moved_ns = sim->now_ns;
    record_sets_out(sim, stream, TO_CLIENT, network_delay_ns(server, stream->sides[TO_CLIENT]));
    return true;
}

bool stream_reply(void *context, uint32_t id, const uint8_t *stream_payload,
                  size_t stream_payload_bytes, uint64_t stream_payload_token) {
    return reply(context, id,
                 flow_of(stream_payload, stream_payload_bytes, stream_payload_token, false));
}

bool stream_reply_packed(void *context, uint32_t id, const uint8_t *stream_payload,
                         size_t stream_payload_bytes, uint64_t stream_payload_token) {
    return reply(context, id,
                 flow_of(stream_payload, stream_payload_bytes, stream_payload_token, true));
}

/* Its lent payload is gone with it. The other side hears of the end after a delay. */
static void side_gone(struct sim *sim, struct stream *stream, enum stream_part flow) {
    struct host *gone = side(sim, stream, flow);
    enum stream_part lent = flow == TO_SERVER ? TO_CLIENT : TO_SERVER;
    gone->streams--;
    stream->flows[lent].is_lent = false;
    stream->sides[flow] = SIM_NOBODY;
    if (stream->sides[lent] == SIM_NOBODY) {
        stream->has_failed = true;
        finish(sim, stream);
        return;
    }
    bool was_ending_well = stream->state == STREAM_ENDING && !stream->has_failed;
    if (!was_ending_well) {
        end_at(sim, stream, sim->now_ns + network_delay_ns(gone, stream->sides[lent]), true);
    }
}

void stream_host_gone(struct host *host) {
    struct sim *sim = host->sim;
    for (uint32_t slot = 0; slot < sim->streams_count && host->streams > 0; slot++) {
        struct stream *stream = sim->streams[slot];
        for (int flow = TO_SERVER; flow <= TO_CLIENT; flow++) {
            if (stream->state != STREAM_FREE && stream->sides[flow] == host->number) {
                side_gone(sim, stream, (enum stream_part)flow);
            }
        }
    }
}
