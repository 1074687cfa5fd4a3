/* tests/unit/membership/test_detector_streams.c - the last attempt of a probe, a ping over a
 * stream, in virtual time. Streams are a list here, and each test delivers their messages
 * itself. */
#include "henge/members.h"
#include "tests/unit/membership/detector_world.h"
#include <criterion/criterion.h>
#include <string.h>

enum { CALLS_MAX = 64 };

/* One stream_request or stream_answer. */
static struct call {
    uint32_t node; /* the caller */
    uint32_t stream;
    struct packet_target target;
    struct probe_message message;
    const uint8_t *stream_payload;
    uint8_t bytes[256];
    uint64_t stream_payload_token, request_token;
} calls[CALLS_MAX];
static uint32_t calls_count;
static bool is_refusing;

static bool call(struct world_node *node, const uint8_t *stream_payload, size_t bytes,
                 uint64_t token) {
    if (is_refusing) {
        return false;
    }
    cr_assert_lt(calls_count, CALLS_MAX);
    struct call *made = &calls[calls_count++];
    *made = (struct call){.node = (uint32_t)(node - world.nodes),
                          .stream_payload = stream_payload,
                          .stream_payload_token = token};
    struct bytes_reader reader = bytes_reader_of(stream_payload, bytes);
    cr_assert_eq(bytes_get_u16(&reader), bytes - 2);
    cr_assert_eq(probe_wire_get(&reader, &made->message), PROBE_WIRE_OK);
    cr_assert_eq(bytes_left(&reader), 0);
    cr_assert(token & TOKEN_DETECTOR);
    memcpy(made->bytes, stream_payload, bytes);
    return true;
}

static bool stream_request(void *context, const struct packet_target *target,
                           const uint8_t *stream_payload, size_t stream_payload_bytes,
                           uint64_t stream_payload_token, uint64_t request_token) {
    bool is_taken = call(context, stream_payload, stream_payload_bytes, stream_payload_token);
    if (is_taken) {
        cr_assert_eq(target->channel, CHANNEL_DETECTOR);
        calls[calls_count - 1].target = *target;
        calls[calls_count - 1].request_token = request_token;
    }
    return is_taken;
}

static bool stream_answer(void *context, uint32_t stream, const uint8_t *stream_payload,
                          size_t stream_payload_bytes, uint64_t stream_payload_token) {
    bool is_taken = call(context, stream_payload, stream_payload_bytes, stream_payload_token);
    if (is_taken) {
        calls[calls_count - 1].stream = stream;
    }
    return is_taken;
}

static void streams_create(const struct profile *profile, uint32_t count, uint32_t ghosts_from) {
    world_create_as(profile, count, ghosts_from);
    world.stream_request = stream_request;
    world.stream_answer = stream_answer;
    calls_count = 0;
    is_refusing = false;
}

/* Delivers a message of a stream. A client uses a port that no node knows. */
static void carry(const struct probe_message *message, uint32_t to,
                  const struct henge_address *from, uint32_t stream) {
    uint8_t bytes[PROBE_WIRE_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(bytes, sizeof(bytes));
    struct outbox outbox = world_outbox(to);
    struct packet_source source = {.address = *from, .received_ns = world.now_ns, .stream = stream};
    probe_wire_put(&writer, message);
    detector_receive(world.nodes[to].detector, bytes, bytes_written(&writer), &source, world.now_ns,
                     &outbox);
}

static struct henge_address client_of(uint32_t node) {
    struct henge_address address = world_address(node);
    address.port = 50123;
    return address;
}

/* No datagram reaches node 1, but the stream does, so the node counts as alive. */
Test(streams, member_that_only_a_stream_reaches_is_alive) {
    streams_create(NULL, 3, 1);
    uint64_t begun_ns = world_run_to_ping(0, 1)->time_ns;
    world_run(PERIOD * 6 / 10);
    cr_assert_eq(calls_count, 1, "when the helpers are asked");
    const struct call *request = &calls[0];
    cr_assert_eq(request->node, 0);
    cr_assert_eq(
        memcmp(&request->target.address, &world.nodes[1].address, sizeof(request->target.address)),
        0);
    cr_assert_eq(request->target.generation, FIRST_GENERATION + 1);
    cr_assert_eq(request->request_token, 0, "nobody waits for its end");
    cr_assert_eq(request->message.header.type, MESSAGE_PING);
    cr_assert_eq(request->message.name_hash, world_name(1));
    uint32_t health = detector_health(world.nodes[0].detector);
    struct probe_message ack = {.header = world_head(1, MESSAGE_ACK),
                                .sequence = request->message.sequence,
                                .name_hash = world_name(1),
                                .generation = FIRST_GENERATION + 1,
                                .vitals = {.version = 3}};
    carry(&ack, 0, &world.nodes[1].address, 7);
    world_run(begun_ns + PERIOD + NS_PER_MS - world.now_ns);
    cr_assert_eq(world.nodes[0].failed[2], 0);
    cr_assert_eq(world.nodes[0].alive_version, 3);
    cr_assert_eq(world_counters(0).probes_streamed, 1);
    cr_assert_eq(detector_health(world.nodes[0].detector), health, "and costs nothing");
    cr_assert_eq(world.nodes[0].probes_failed_of_8, 0);
    cr_assert_eq(world.nodes[0].contacts[2], 1, "direct contact");
    cr_assert_eq(world.nodes[0].rtt_us[2], 0, "but no round trip of a datagram");
    world_destroy();
}

Test(streams, ping_over_a_stream_is_answered_over_it) {
    streams_create(NULL, 2, 2);
    struct henge_address client = client_of(1);
    struct probe_message ping = world_ping(1, 0);
    ping.held = (struct held){HELD_SUSPECT, 0};
    carry(&ping, 0, &client, 9);
    cr_assert_eq(calls_count, 1);
    cr_assert_eq(calls[0].stream, 9);
    cr_assert_eq(calls[0].message.header.type, MESSAGE_ACK);
    cr_assert_eq(calls[0].message.sequence, 4711);
    cr_assert_eq(calls[0].message.vitals.version, 1, "refuted at once");
    ping.generation++;
    carry(&ping, 0, &client, 10);
    cr_assert_eq(calls[1].stream, 10);
    cr_assert_eq(calls[1].message.header.type, MESSAGE_NOT_ME);
    cr_assert_eq(world.log_count, 0, "no datagram to a port that nobody knows");
    cr_assert_eq(world.nodes[0].contacts[2], 0, "whose address that is cannot be told");
    world_destroy();
}

/* Node 2 answers the relay's ping, and node 3 does not. */
Test(streams, indirect_probe_over_a_stream_gets_one_reply_on_it) {
    for (uint32_t target = 2; target <= 3; target++) {
        streams_create(NULL, 4, 3);
        struct henge_address client = client_of(1);
        struct probe_message request = world_request(1, target, 5, 500000);
        carry(&request, 0, &client, 9);
        world_run(PERIOD);
        uint32_t replies = 0;
        for (uint32_t i = 0; i < calls_count; i++) {
            if (calls[i].stream == 9) {
                replies++;
                cr_assert_eq(calls[i].message.header.type,
                             target == 2 ? MESSAGE_ACK : MESSAGE_NACK);
                cr_assert_eq(calls[i].message.sequence, 5);
            }
        }
        cr_assert_eq(replies, 1);
        world_destroy();
    }
}

/* Lets node 0 probe node 1, which answers only over the stream. */
static void answer_over_stream(void) {
    (void)world_run_to_ping(0, 1);
    calls_count = 0;
    world_run(PERIOD * 6 / 10);
    cr_assert_eq(calls_count, 1);
    const struct probe_message ack = {.header = world_head(1, MESSAGE_ACK),
                                      .sequence = calls[0].message.sequence,
                                      .name_hash = world_name(1),
                                      .generation = FIRST_GENERATION + 1};
    carry(&ack, 0, &world.nodes[1].address, 7);
    calls_count = 0;
}

Test(streams, a_relay_pings_over_a_stream_only_a_peer_that_needs_it) {
    streams_create(NULL, 3, 1);
    struct probe_message request = world_request(2, 1, 5, 500000);
    world_forge(0, &world.nodes[2].address, FIRST_GENERATION, &request);
    cr_assert_eq(calls_count, 0);
    answer_over_stream();
    request.sequence++;
    world_forge(0, &world.nodes[2].address, FIRST_GENERATION, &request);
    cr_assert_eq(calls_count, 1);
    struct probe_message ack = calls[0].message;
    ack.header = world_head(1, MESSAGE_ACK);
    carry(&ack, 0, &world.nodes[1].address, 8);
    cr_assert_eq(world_sent_last(0, MESSAGE_ACK, 0)->message.sequence, request.sequence);

    world_forge(0, &world.nodes[1].address, FIRST_GENERATION, &ack); /* datagrams work again */
    request.sequence++;
    world_forge(0, &world.nodes[2].address, FIRST_GENERATION, &request);
    cr_assert_eq(calls_count, 1);
    world_destroy();
}

Test(streams, a_relay_that_needs_a_stream_is_asked_over_one) {
    streams_create(NULL, 3, 1);
    answer_over_stream();
    (void)world_run_to_ping(0, 2);
    calls_count = 0;
    world_run(PERIOD * 6 / 10);
    cr_assert_geq(calls_count, 1);
    cr_assert_eq(calls[0].message.header.type, MESSAGE_PING_REQ);
    cr_assert_eq(calls[0].target.generation, FIRST_GENERATION + 1);
    world_destroy();
}

/* A lent payload is not written to. At most sixteen are lent. */
Test(streams, payloads_are_lent_until_the_stream_has_sent_them) {
    streams_create(NULL, 2, 2);
    struct henge_address client = client_of(1);
    for (uint32_t i = 0; i < DETECTOR_STREAM_PAYLOADS_MAX + 3; i++) {
        struct probe_message ping = world_ping(1, 0);
        ping.sequence = i + 1;
        carry(&ping, 0, &client, i + 1);
    }
    cr_assert_eq(calls_count, DETECTOR_STREAM_PAYLOADS_MAX);
    cr_assert_eq(world_counters(0).acks_sent, DETECTOR_STREAM_PAYLOADS_MAX);
    for (uint32_t i = 0; i < DETECTOR_STREAM_PAYLOADS_MAX; i++) {
        cr_assert_eq(memcmp(calls[i].stream_payload, calls[i].bytes, 2 + PROBE_WIRE_BYTES_MAX), 0);
    }
    detector_stream_payload_done(world.nodes[0].detector, calls[5].stream_payload_token);
    struct probe_message ping = world_ping(1, 0);
    carry(&ping, 0, &client, 99);
    carry(&ping, 0, &client, 100);
    cr_assert_eq(calls_count, DETECTOR_STREAM_PAYLOADS_MAX + 1);
    cr_assert_eq(calls[DETECTOR_STREAM_PAYLOADS_MAX].stream_payload, calls[5].stream_payload);
    world_destroy();
}

/* If no stream is available, the probe continues without it. */
Test(streams, refused_stream_lends_nothing_and_changes_nothing) {
    streams_create(NULL, 3, 1);
    is_refusing = true;
    world_run(100 * PERIOD);
    cr_assert_gt(world_failures(0), 5);
    is_refusing = false;
    world_run(60 * PERIOD);
    cr_assert_geq(calls_count, 3);
    cr_assert_eq(calls[0].stream_payload_token, TOKEN_DETECTOR | 1, "the first one is free");
    world_destroy();
}

Test(streams, classic_knows_no_streams) {
    streams_create(&profile_classic, 3, 1);
    world_run(20 * PERIOD);
    cr_assert_gt(world_failures(0), 5);
    cr_assert_eq(calls_count, 0);
    world_destroy();
}

Test(streams, members_with_hints_take_turns_at_the_connection_check, .fini = world_destroy) {
    world_tracks_paths = true;
    streams_create(&profile_henge, 3, 3);
    world_run(5 * PERIOD);
    uint32_t seen = 0;
    for (uint32_t tick = 0; tick < 150 && world.nodes[0].paths[3] == 0; tick++) {
        if (tick % 10 < 2) {
            detector_hint(world.nodes[0].detector, world_name(1 + tick % 10), HINT_FROM_APPLICATION,
                          world.now_ns);
        }
        world_run(PERIOD / 10);
        /* Only node 1 accepts connections. */
        for (; seen < calls_count; seen++) {
            const struct call *made = &calls[seen];
            if (made->message.name_hash == world_name(1)) {
                carry(&made->message, 1 - made->node, &world.nodes[made->node].address, 7);
            }
        }
    }
    cr_expect_eq(world.nodes[0].paths[2], 0);
    cr_expect_eq(world.nodes[0].paths[3], PATH_UNREACHABLE | PATH_BROKEN);
}
