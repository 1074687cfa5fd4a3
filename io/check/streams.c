/* io/check/streams.c - conformance tests for streams, and for closing with operations in flight. */
#include "io/check/check.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct pair {
    struct check *check;
    uint32_t client_endpoint;
    uint32_t server_endpoint;
    struct henge_address client_bound;
    struct henge_address server_bound;
};

static struct pair pair_create(struct check *check, const struct transport_settings *settings) {
    struct pair pair = {.check = check};
    struct world *world = check_begin(check, settings);
    pair.client_endpoint = world_endpoint(world, check->address, &pair.client_bound);
    pair.server_endpoint = world_endpoint(world, check->address, &pair.server_bound);
    return pair;
}

static struct world_stream *connect_one(const struct pair *pair) {
    struct check *check = pair->check;
    struct world *world = check->world;
    const uint32_t before = world->accepted_count;
    const uint32_t id = world_connect(world, pair->client_endpoint, &pair->server_bound);
    EXPECT(check, id != TRANSPORT_NO_STREAM);
    struct world_stream *stream = world_stream(world, id);
    EXPECT(check, !stream->is_connect_over);
    UNTIL(check, stream->is_connect_over && world->accepted_count == before + 1);
    EXPECT(check, stream->connect_error == 0);
    return stream;
}

/* Callbacks must never run from inside another call. */
static void close_and_wait(struct check *check, const struct world_stream *stream) {
    stream_close(check->world->transport, stream->id);
    EXPECT(check, stream->closed == 0);
    UNTIL(check, stream->closed == 1);
}

CASE(a_megabyte_passes_both_ways) {
    enum { MEGABYTE = 1 << 20 };
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    world->reads_streams = true;
    world->writes_bytes = MEGABYTE;
    struct world_stream *client = connect_one(&pair);
    struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
    EXPECT(check, server != NULL);
    /* The host may have chosen a different source address. */
    EXPECT(check, server->peer.family == pair.client_bound.family && server->peer.port != 0);
    UNTIL(check, client->read == MEGABYTE && server->read == MEGABYTE);
    EXPECT(check, client->written == MEGABYTE && server->written == MEGABYTE);
    close_and_wait(check, client);
    UNTIL(check, server->has_ended);
    EXPECT(check, server->read_error == 0);
    close_and_wait(check, server);
    check_end(check);
}

CASE(several_streams_pass_data_at_once) {
    enum { STREAMS = 8, BYTES = 200 * 1000 };
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    world->reads_streams = true;
    world->writes_bytes = BYTES;
    struct world_stream *clients[STREAMS];
    for (uint32_t i = 0; i < STREAMS; i++) {
        const uint32_t id = world_connect(world, pair.client_endpoint, &pair.server_bound);
        EXPECT(check, id != TRANSPORT_NO_STREAM);
        clients[i] = world_stream(world, id);
    }
    for (uint32_t i = 0; i < STREAMS; i++) {
        UNTIL(check, clients[i]->read == BYTES && clients[i]->written == BYTES);
    }
    for (uint32_t i = 0; i < STREAMS; i++) {
        struct world_stream *server = world_accepted(world, pair.server_endpoint, i);
        EXPECT(check, server != NULL);
        UNTIL(check, server->read == BYTES && server->written == BYTES);
    }
    check_end(check);
}

CASE(a_refused_connect_is_reported) {
    struct transport_settings settings = check->settings;
    settings.streams_max = 2;
    struct pair pair = pair_create(check, &settings);
    struct world *world = check->world;
    endpoint_close(world->transport, pair.server_endpoint);
    UNTIL(check, world->endpoints_closed[pair.server_endpoint] == 1);
    for (int i = 0; i < 10; i++) { /* more attempts than streams, to detect a leak */
        const uint32_t id = world_connect(world, pair.client_endpoint, &pair.server_bound);
        EXPECT(check, id != TRANSPORT_NO_STREAM);
        struct world_stream *stream = world_stream(world, id);
        UNTIL(check, stream->is_connect_over);
        EXPECT(check, stream->connect_error > 0);
        /* Operations on a stale ID are ignored. */
        stream_close(world->transport, id);
        world_read(world, stream);
    }
    const struct henge_address none = {0};
    const uint32_t id = world_connect(world, pair.client_endpoint, &none);
    EXPECT(check, id != TRANSPORT_NO_STREAM && !world_stream(world, id)->is_connect_over);
    UNTIL(check, world_stream(world, id)->is_connect_over);
    EXPECT(check, world_stream(world, id)->connect_error > 0);
    EXPECT(check, world->closed_count == 0);
    check_end(check);
}

/* The writer closes as soon as its last byte is accepted. All data must arrive, followed by EOF. */
static void close_after_writing(struct check *check, bool is_client, bool leaves_unread) {
    enum { BYTES = 300 * 1000 };
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    struct world_stream *client = connect_one(&pair);
    struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
    struct world_stream *writer = is_client ? client : server;
    struct world_stream *reader = is_client ? server : client;
    if (leaves_unread) {
        world_write(world, reader, 1000);
        UNTIL(check, reader->written == 1000);
    }
    world_write(world, writer, BYTES);
    while (writer->written < BYTES) {
        world_read(world, reader);
        const uint64_t before = reader->read;
        UNTIL(check, reader->read > before);
    }
    close_and_wait(check, writer);
    world->reads_streams = true;
    world_read(world, reader);
    UNTIL(check, reader->has_ended);
    EXPECT(check, reader->read == BYTES && reader->read_error == 0);
    close_and_wait(check, reader);
    check_end(check);
}

CASE(data_arrives_though_the_client_has_closed) {
    close_after_writing(check, true, false);
}

CASE(data_arrives_though_the_server_has_closed) {
    close_after_writing(check, false, false);
}

CASE(closing_over_unread_data_does_not_reset_the_connection) {
    close_after_writing(check, true, true);
    close_after_writing(check, false, true);
}

/* Closes a stream with a read and a blocked write in flight. Neither may produce a callback. */
CASE(closing_cancels_reads_and_writes_without_a_callback) {
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    for (int i = 0; i < 3; i++) {
        struct world_stream *client = connect_one(&pair);
        world_read(world, client);
        world_write(world, client, UINT64_C(1) << 40);
        world_settle(world);
        EXPECT(check, client->is_write_in_flight && !client->has_ended);
        const uint64_t written = client->written;
        close_and_wait(check, client);
        world_settle(world);
        EXPECT(check, client->closed == 1 && client->written == written && !client->has_ended);
        for (uint32_t place = 0; place < sizeof(client->in); place++) {
            EXPECT(check, client->in[place] == 0xee);
        }
        struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
        while (server != NULL && server->closed != 0) {
            server = NULL;
        }
        if (server != NULL) {
            close_and_wait(check, server);
        }
    }
    check_end(check);
}

CASE(a_stream_closed_while_it_connects_ends_once) {
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    for (int i = 0; i < 20; i++) {
        const uint32_t id = world_connect(world, pair.client_endpoint, &pair.server_bound);
        struct world_stream *stream = world_stream(world, id);
        close_and_wait(check, stream);
        EXPECT(check, !stream->is_connect_over);
        world_settle(world);
        for (uint32_t slot = 0; slot < WORLD_STREAMS_MAX; slot++) {
            if (world->streams[slot].is_open) {
                close_and_wait(check, &world->streams[slot]);
            }
        }
    }
    check_end(check);
}

CASE(writing_to_a_closed_peer_fails) {
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    struct world_stream *client = connect_one(&pair);
    struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
    close_and_wait(check, server);
    world_write(world, client, UINT64_C(1) << 40);
    UNTIL(check, client->write_error != 0);
    EXPECT(check, client->write_error < 0 && client->closed == 0);
    close_and_wait(check, client);
    check_end(check);
}

CASE(streams_beyond_streams_max_are_refused) {
    enum { STREAMS = 3 };
    struct transport_settings settings = check->settings;
    settings.streams_max = STREAMS;
    struct pair pair = pair_create(check, &settings);
    struct world *world = check->world;
    struct world_stream *first = connect_one(&pair);
    /* Two streams are open. The third is the client side of a connection for which the server has
     * no stream left. */
    world->reads_streams = true;
    struct transport_counters before, after;
    transport_counters_get(world->transport, &before);
    const uint32_t id = world_connect(world, pair.client_endpoint, &pair.server_bound);
    EXPECT(check, id != TRANSPORT_NO_STREAM);
    EXPECT(check,
           world_connect(world, pair.client_endpoint, &pair.server_bound) == TRANSPORT_NO_STREAM);
    struct world_stream *third = world_stream(world, id);
    UNTIL(check, third->is_connect_over);
    UNTIL(check, third->connect_error != 0 || third->has_ended);
    EXPECT(check, world->accepted_count == 1);
    transport_counters_get(world->transport, &after);
    /* One connect could not be started, and one connection was not accepted. */
    EXPECT(check, after.streams_refused == before.streams_refused + 2);
    if (third->connect_error == 0) {
        close_and_wait(check, third);
    }
    close_and_wait(check, first);
    close_and_wait(check, world_accepted(world, pair.server_endpoint, 0));
    (void)connect_one(&pair); /* streams are available again */
    check_end(check);
}

/* Reuses a few slots many times. Operations on an ID from an earlier use must have no effect. */
CASE(ids_of_closed_streams_are_ignored) {
    struct transport_settings settings = check->settings;
    settings.streams_max = 2;
    struct pair pair = pair_create(check, &settings);
    struct world *world = check->world;
    uint32_t old[2] = {0, 0};
    for (int i = 0; i < 20; i++) {
        struct world_stream *client = connect_one(&pair);
        struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
        EXPECT(check, server != NULL && server->closed == 0);
        for (size_t j = 0; j < 2 && old[j] != 0; j++) {
            EXPECT(check, old[j] != client->id && old[j] != server->id);
            stream_close(world->transport, old[j]);
            stream_read(world->transport, old[j], client->out, 1);
            stream_write(world->transport, old[j], client->out, 1);
            EXPECT(check, stream_write_now(world->transport, old[j], client->out, 1) == 0);
        }
        world_read(world, server);
        world_write(world, client, 100);
        UNTIL(check, server->read == 100);
        old[0] = client->id;
        old[1] = server->id;
        close_and_wait(check, client);
        close_and_wait(check, server);
        /* The slots may be assigned in the opposite order next time. */
        client->is_accepted = server->is_accepted = false;
    }
    check_end(check);
}

/* Closing completes everything exactly once: reads, writes, connects and queued sends. */
CASE(closing_an_endpoint_ends_each_stream_once) {
    enum { STREAMS = 6, SENDS = 20 };
    for (int settled = 0; settled < 2; settled++) {
        struct pair pair = pair_create(check, &check->settings);
        struct world *world = check->world;
        uint32_t ids[STREAMS];
        for (uint32_t i = 0; i < STREAMS / 2; i++) {
            struct world_stream *client = connect_one(&pair);
            ids[i] = client->id;
            world_read(world, client);
            world_write(world, client, UINT64_C(1) << 40);
        }
        if (settled == 1) {
            world_settle(world);
        }
        for (uint32_t i = STREAMS / 2; i < STREAMS; i++) {
            ids[i] = world_connect(world, pair.client_endpoint, &pair.server_bound);
            EXPECT(check, ids[i] != TRANSPORT_NO_STREAM);
        }
        for (uint32_t i = 0; i < SENDS; i++) {
            EXPECT(check, world_send(world, pair.client_endpoint, &pair.server_bound, 100, i));
        }
        endpoint_close(world->transport, pair.client_endpoint);
        EXPECT(check, world_connect(world, pair.client_endpoint, &pair.server_bound) ==
                          TRANSPORT_NO_STREAM);
        UNTIL(check, world->endpoints_closed[pair.client_endpoint] == 1);
        EXPECT(check, world->sends_done == SENDS);
        for (uint32_t i = 0; i < STREAMS; i++) {
            EXPECT(check, world_stream(world, ids[i])->closed == 1);
        }
        endpoint_close(world->transport, pair.server_endpoint);
        UNTIL(check, world->endpoints_closed[pair.server_endpoint] == 1);
        world_settle(world);
        EXPECT(check, world->sends_done == SENDS);
        EXPECT(check, world->endpoints_closed[pair.client_endpoint] == 1);
        EXPECT(check, world->endpoints_closed[pair.server_endpoint] == 1);
        EXPECT(check, world->closed_count == STREAMS + world->accepted_count);
        check_end(check);
    }
}

/* Destroys without closing first, as a runtime does after its threads have stopped. */
CASE(destroying_a_busy_transport_leaks_nothing) {
    enum { ROUNDS = 5 };
    struct transport_settings settings = check->settings;
    settings.receive_buffers = 4;
    uint32_t before = 0;
    for (int i = 0; i < ROUNDS; i++) {
        struct pair pair = pair_create(check, &settings);
        struct world *world = check->world;
        const struct henge_address any = world_address(check->address);
        uint32_t opened = 0;
        struct henge_address bound;
        EXPECT(check,
               endpoint_open(world->transport, &any, 0, &opened, &bound, NULL, 0) == HENGE_OK);
        struct world_stream *client = connect_one(&pair);
        world_read(world, client);
        world_write(world, client, UINT64_C(1) << 40);
        world->holds = true;
        for (uint32_t j = 0; j < 10; j++) {
            EXPECT(check, world_send(world, pair.client_endpoint, &pair.server_bound, 100, j));
        }
        (void)world_poll(world, 0);
        (void)world_connect(world, pair.client_endpoint, &pair.server_bound);
        EXPECT(check, world_send(world, pair.client_endpoint, &pair.server_bound, 100, 0));
        check_end(check);
        if (i == 0) {
            before = open_descriptors(); /* after libraries' one-time initialization */
        }
    }
    EXPECT(check, open_descriptors() == before);
}

static uint32_t open_for_streams(struct check *check) {
    const struct henge_address local = world_address(check->address);
    struct transport *transport = check->world->transport;
    uint32_t endpoint = 0;
    EXPECT(check, endpoint_open_streams(transport, &local, 0, &endpoint) == HENGE_OK);
    endpoint_attach(transport, endpoint);
    return endpoint;
}

CASE(an_endpoint_without_sockets_has_streams_only) {
    enum { BYTES = 100000 };
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    pair.client_endpoint = open_for_streams(check);
    world->reads_streams = true;
    struct world_stream *client = connect_one(&pair);
    struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
    EXPECT(check, server != NULL && server->peer.family == pair.server_bound.family);
    world_write(world, client, BYTES);
    UNTIL(check, server->read == BYTES);
    EXPECT(check, world_send(world, pair.client_endpoint, &pair.server_bound, 10, 1));
    UNTIL(check, world->sends_done == 1);
    EXPECT(check, world->last_send_error == EOPNOTSUPP);
    endpoint_close(world->transport, pair.client_endpoint);
    UNTIL(check, world->endpoints_closed[pair.client_endpoint] == 1);
    EXPECT(check, client->closed == 1);
    UNTIL(check, server->has_ended);
    /* Its ID is reusable, including for an endpoint with sockets. */
    EXPECT(check,
           world_endpoint(world, check->address, &pair.client_bound) == pair.client_endpoint);
    EXPECT(check, world_send(world, pair.client_endpoint, &pair.server_bound, 10, 2));
    UNTIL(check, world->arrivals_count == 1);
    check_end(check);
}

/* Writes more than any network can buffer. The writer learns how much was accepted, and continues
 * from there. */
CASE(a_write_that_does_not_fit_reports_its_bytes) {
    enum { BYTES = 8 << 20 };
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    struct world_stream *client = connect_one(&pair);
    struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
    uint8_t *large = malloc(BYTES);
    EXPECT(check, large != NULL);
    for (uint32_t i = 0; i < BYTES; i++) {
        large[i] = world_pattern(i);
    }
    client->to_write = BYTES;
    client->is_write_in_flight = true;
    stream_write(world->transport, client->id, large, BYTES);
    UNTIL(check, client->written > 0);
    EXPECT(check, client->written < BYTES);
    free(large);
    world->reads_streams = true;
    world_read(world, server);
    UNTIL(check, server->read == BYTES);
    check_end(check);
}

/* On some transports, stream_write_now accepts nothing. */
CASE(what_was_written_at_once_comes_first) {
    enum { IMMEDIATE = 1000, LATER = 500 };
    struct pair pair = pair_create(check, &check->settings);
    struct world *world = check->world;
    world->reads_streams = true;
    struct world_stream *client = connect_one(&pair);
    struct world_stream *server = world_accepted(world, pair.server_endpoint, 0);
    uint8_t bytes[IMMEDIATE];
    for (uint32_t i = 0; i < IMMEDIATE; i++) {
        bytes[i] = world_pattern(i);
    }
    client->written = stream_write_now(world->transport, client->id, bytes, IMMEDIATE);
    client->to_write = client->written;
    EXPECT(check, client->written <= IMMEDIATE);
    world_write(world, client, IMMEDIATE + LATER - client->written);
    UNTIL(check, server->read == IMMEDIATE + LATER);
    check_end(check);
}

const struct check_case check_streams[] = {
    CASE_ROW(a_megabyte_passes_both_ways),
    CASE_ROW(several_streams_pass_data_at_once),
    CASE_ROW(a_refused_connect_is_reported),
    CASE_ROW(data_arrives_though_the_client_has_closed),
    CASE_ROW(data_arrives_though_the_server_has_closed),
    CASE_ROW(closing_over_unread_data_does_not_reset_the_connection),
    CASE_ROW(closing_cancels_reads_and_writes_without_a_callback),
    CASE_ROW(a_stream_closed_while_it_connects_ends_once),
    CASE_ROW(writing_to_a_closed_peer_fails),
    CASE_ROW(streams_beyond_streams_max_are_refused),
    CASE_ROW(ids_of_closed_streams_are_ignored),
    CASE_ROW(closing_an_endpoint_ends_each_stream_once),
    CASE_ROW(destroying_a_busy_transport_leaks_nothing),
    CASE_ROW(an_endpoint_without_sockets_has_streams_only),
    CASE_ROW(a_write_that_does_not_fit_reports_its_bytes),
    CASE_ROW(what_was_written_at_once_comes_first),
    {0}};
