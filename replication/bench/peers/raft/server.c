/* replication/bench/peers/raft/server.c - a replicated store on libraft, for
 * replication/bench/servers/run.
 *
 * Like kv, it syncs a log, keeps the values in memory, and periodically writes them all out. It
 * does less than kv in every other respect: it knows only the fixed-size SETs of bench_store_load,
 * and its table is an array. The commands of one read share an entry of the log.
 *
 *     bench_raft DIRECTORY KEYS VALUE_BYTES CLIENT_PORT ID PORT PORT PORT
 *
 * ID is its position among the ports, from 1. Any error ends the process. */
#include "replication/bench/servers/records.h"

#include <raft.h>
#include <raft/uv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MEMBERS = 3, FIXED_ARGUMENTS = 6, ADDRESS_BYTES = 32, READ_BYTES = 64 << 10 };
enum { SNAPSHOT_BYTES = 256 << 20 }; /* of log between two snapshots, as in kv */
enum { LEADER_CHECK_MS = 50, BACKLOG = 4096 };

static const char command_start[] = "*3\r\n$3\r\nSET\r\n$16\r\nkey:", acknowledgment[] = "+OK\r\n";
enum { START_BYTES = sizeof(command_start) - 1, REPLY_BYTES = sizeof(acknowledgment) - 1 };

static struct raft raft;
static char *table;
static size_t keys, value_bytes, command_bytes, logged_bytes;

struct client {
    uv_tcp_t socket; /* must be first */
    size_t holders;  /* the socket, and each batch */
    size_t size;
    char input[];
};

struct batch {
    struct raft_apply apply; /* must be first */
    uv_write_t write;
    struct client *client;
    size_t count;
    char replies[];
};

static void check(bool is_ok, const char *problem) {
    if (!is_ok) {
        fprintf(stderr, "bench_raft: %s %s\n", problem, raft_errmsg(&raft));
        _Exit(1);
    }
}

static void *allocate(size_t bytes) {
    void *memory = raft_malloc(bytes);
    check(memory != NULL, "out of memory");
    return memory;
}

/* --- The state machine --- */

static int apply(struct raft_fsm *fsm, const struct raft_buffer *entry, void **result_out) {
    (void)fsm;
    for (size_t at = 0; at + command_bytes <= entry->len; at += command_bytes) {
        const char *command = (const char *)entry->base + at;
        const size_t number = strtoull(command + START_BYTES, NULL, 10);
        check(memcmp(command, command_start, START_BYTES) == 0 && number < keys, "invalid command");
        memcpy(table + number * value_bytes, command + command_bytes - 2 - value_bytes,
               value_bytes);
    }
    /* libraft counts entries, but these differ in size. */
    logged_bytes += entry->len;
    raft_set_snapshot_threshold(&raft, logged_bytes >= SNAPSHOT_BYTES ? 1 : UINT32_MAX);
    *result_out = NULL;
    return 0;
}

static int snapshot(struct raft_fsm *fsm, struct raft_buffer *buffers_out[], unsigned *count_out) {
    const size_t bytes = keys * value_bytes;
    (void)fsm;
    *buffers_out = allocate(sizeof(**buffers_out));
    **buffers_out = (struct raft_buffer){memcpy(allocate(bytes), table, bytes), bytes};
    *count_out = 1;
    logged_bytes = 0;
    raft_set_snapshot_threshold(&raft, UINT32_MAX);
    return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *buffer) {
    (void)fsm;
    raft_free(table);
    table = buffer->base;
    return 0;
}

/* --- Clients --- */

static void release(uv_handle_t *socket) {
    struct client *client = (struct client *)socket;
    if (--client->holders == 0) {
        raft_free(client);
    }
}

static void end_batch(uv_write_t *write, int status) {
    struct batch *batch = write->data;
    (void)status;
    release((uv_handle_t *)batch->client);
    raft_free(batch);
}

static void committed(struct raft_apply *request, int status, void *result) {
    struct batch *batch = (struct batch *)request;
    const uv_buf_t replies = {batch->replies, batch->count * REPLY_BYTES};
    (void)result;
    check(status == 0, "a write has failed");
    for (size_t i = 0; i < batch->count; i++) {
        memcpy(batch->replies + i * REPLY_BYTES, acknowledgment, REPLY_BYTES);
    }
    batch->write.data = batch;
    if (uv_write(&batch->write, (uv_stream_t *)batch->client, &replies, 1, end_batch) != 0) {
        end_batch(&batch->write, 0);
    }
}

static void propose(struct client *client, size_t count) {
    const size_t bytes = count * command_bytes, padded = (bytes + 7) / 8 * 8;
    struct batch *batch = allocate(sizeof(*batch) + count * REPLY_BYTES);
    const struct raft_buffer entry = {memcpy(allocate(padded), client->input, bytes), padded};
    memset((char *)entry.base + bytes, 0, padded - bytes);
    *batch = (struct batch){.client = client, .count = count};
    client->holders++;
    client->size -= bytes;
    memmove(client->input, client->input + bytes, client->size);
    check(raft_apply(&raft, &batch->apply, &entry, 1, committed) == 0, "a write was rejected");
}

static void lend_buffer(uv_handle_t *socket, size_t suggested, uv_buf_t *buffer_out) {
    struct client *client = (struct client *)socket;
    (void)suggested;
    *buffer_out = (uv_buf_t){client->input + client->size, READ_BYTES};
}

static void received(uv_stream_t *socket, ssize_t bytes, const uv_buf_t *buffer) {
    struct client *client = (struct client *)socket;
    (void)buffer;
    if (bytes < 0) {
        uv_close((uv_handle_t *)socket, release);
    } else if ((client->size += (size_t)bytes) >= command_bytes) {
        propose(client, client->size / command_bytes);
    }
}

static void accept_client(uv_stream_t *listener, int status) {
    struct client *client = allocate(sizeof(*client) + command_bytes + READ_BYTES);
    *client = (struct client){.holders = 1};
    check(status == 0 && uv_tcp_init(listener->loop, &client->socket) == 0 &&
              uv_accept(listener, (uv_stream_t *)client) == 0 &&
              uv_tcp_nodelay(&client->socket, true) == 0 &&
              uv_read_start((uv_stream_t *)client, lend_buffer, received) == 0,
          "cannot accept a client");
}

/* --- Starting --- */

static void announce_leader(uv_timer_t *timer) {
    if (raft_state(&raft) == RAFT_LEADER) {
        fprintf(stderr, "this member is the leader\n");
        uv_timer_stop(timer);
    }
}

/* libraft leaves Nagle's algorithm on, which would delay its messages. */
static struct raft_uv_transport original;
static raft_uv_connect_cb original_connected;

static void connected(struct raft_uv_connect *request, uv_stream_t *stream, int status) {
    check(status != 0 || uv_tcp_nodelay((uv_tcp_t *)stream, true) == 0, "cannot set TCP_NODELAY");
    original_connected(request, stream, status);
}

static int connect_without_delay(struct raft_uv_transport *transport,
                                 struct raft_uv_connect *request, raft_id id, const char *address,
                                 raft_uv_connect_cb callback) {
    original_connected = callback;
    return original.connect(transport, request, id, address, connected);
}

static void start_raft(uv_loop_t *loop, const char *directory, raft_id id, char **ports) {
    static struct raft_uv_transport transport;
    static struct raft_io io;
    static struct raft_fsm fsm = {
        .version = 1, .apply = apply, .snapshot = snapshot, .restore = restore};
    struct raft_configuration members;
    raft_configuration_init(&members);
    for (raft_id other = 1; other <= MEMBERS; other++) {
        char address[ADDRESS_BYTES];
        snprintf(address, sizeof(address), "127.0.0.1:%s", ports[other - 1]);
        check(raft_configuration_add(&members, other, address, RAFT_VOTER) == 0, "invalid port");
    }
    check(id >= 1 && id <= MEMBERS && raft_uv_tcp_init(&transport, loop) == 0, "cannot start");
    original = transport;
    transport.connect = connect_without_delay;
    check(raft_uv_init(&io, loop, directory, &transport) == 0 &&
              raft_uv_set_snapshot_compression(&io, false) == 0 &&
              raft_init(&raft, &io, &fsm, id, members.servers[id - 1].address) == 0 &&
              raft_bootstrap(&raft, &members) == 0 && raft_start(&raft) == 0,
          "cannot start");
    raft_configuration_close(&members);
}

int main(int argc, char **argv) {
    uv_loop_t *loop = uv_default_loop();
    uv_tcp_t listener;
    uv_timer_t timer;
    struct sockaddr_in address;
    if (argc != FIXED_ARGUMENTS + MEMBERS) {
        fputs("usage: bench_raft DIRECTORY KEYS VALUE_BYTES CLIENT_PORT ID PORT PORT PORT\n",
              stderr);
        return 2;
    }
    keys = strtoull(argv[2], NULL, 10);
    value_bytes = strtoull(argv[3], NULL, 10);
    command_bytes =
        (size_t)snprintf(NULL, 0, "*3\r\n$3\r\nSET\r\n$16\r\n\r\n$%zu\r\n\r\n", value_bytes) +
        KEY_BYTES + value_bytes;
    table = memset(allocate(keys * value_bytes), 0, keys * value_bytes);
    (void)signal(SIGPIPE, SIG_IGN);
    start_raft(loop, argv[1], strtoull(argv[5], NULL, 10), argv + FIXED_ARGUMENTS);
    check(uv_ip4_addr("127.0.0.1", (int)strtol(argv[4], NULL, 10), &address) == 0 &&
              uv_tcp_init(loop, &listener) == 0 &&
              uv_tcp_bind(&listener, (const struct sockaddr *)&address, 0) == 0 &&
              uv_listen((uv_stream_t *)&listener, BACKLOG, accept_client) == 0 &&
              uv_timer_init(loop, &timer) == 0 &&
              uv_timer_start(&timer, announce_leader, LEADER_CHECK_MS, LEADER_CHECK_MS) == 0,
          "cannot listen");
    return uv_run(loop, UV_RUN_DEFAULT);
}
