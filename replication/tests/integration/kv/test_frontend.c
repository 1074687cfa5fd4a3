/* replication/tests/integration/kv/test_frontend.c - flow control in the Redis front end, on a mock
 * engine. */
#include "replication/tests/integration/kv/frontend_rig.h"

#include "replication/servers/frontend/connections/client.h"

#include <criterion/criterion.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MIB = 1024 * 1024, IMPATIENCE_US = 200000 };
static const struct value small = {TAG_BYTES, 1}, largest = {RESP_VALUE_MAX, 2};

static void open_default(void) {
    rig_open(0);
}

static void open_shedding(void) {
    rig_open(50);
}

TestSuite(frontend, .init = open_default);
TestSuite(shedding, .init = open_shedding);

static void step(int count) {
    for (int i = 0; i < count; i++) {
        rig_step();
    }
}

/* Small results open the client's window. */
static struct peer *warm_peer(void) {
    struct peer *peer = peer_open();
    mock.values[0] = small;
    for (int i = 0; i < 100; i++) {
        peer_get(peer, 0, small);
    }
    RIG_UNTIL(peer_is_answered(peer));
    return peer;
}

Test(frontend, small_results_open_the_window) {
    struct peer *peer = warm_peer();
    mock.hangs[0] = true;
    for (int i = 0; i < 1000; i++) {
        peer_get(peer, 0, small);
    }
    RIG_UNTIL(mock.pending == 256);
    step(10);
    cr_assert_eq(mock.pending, 256);
    mock.hangs[0] = false;
    RIG_UNTIL(peer_is_answered(peer));
    cr_assert_eq(mock.executed, 1100);
}

/* Lets each peer's pipeline fill, and answers them after this long. Returns their total depth. */
static size_t round_trip(struct peer **peers, size_t count, uint64_t latency_ms) {
    enum { BACKLOG = 2000 };
    mock.hangs[1] = true;
    for (size_t i = 0; i < count; i++) {
        while (peers[i]->sent - peers[i]->received < BACKLOG) {
            peer_send(peers[i], "+OK", "set 1 8:1");
        }
    }
    RIG_UNTIL(clients.window.users == count);
    step(20);
    const size_t depth = mock.pending;
    rig_advance_clock(latency_ms);
    mock.hangs[1] = false;
    rig_complete_all();
    mock.hangs[1] = true;
    step(20);
    return depth;
}

Test(frontend, a_pipeline_deepens_only_while_its_latency_stays_the_same) {
    struct peer *peer = peer_open();
    cr_assert_eq(round_trip(&peer, 1, 1), 256);
    cr_assert_eq(round_trip(&peer, 1, 80), 256, "a fast network needs no more");
    cr_assert_eq(round_trip(&peer, 1, 80), 384);
    cr_assert_eq(round_trip(&peer, 1, 120), 576);
    cr_assert_eq(round_trip(&peer, 1, 400), 576);
    cr_assert_eq(round_trip(&peer, 1, 400), 256);
    cr_assert_eq(round_trip(&peer, 1, 400), 384, "the network itself has become slower");
}

Test(frontend, a_pipeline_between_nearby_members_keeps_its_depth) {
    struct peer *peer = peer_open();
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(round_trip(&peer, 1, 10), 256);
    }
}

Test(frontend, a_pipeline_is_as_slow_as_its_slowest_command) {
    struct peer *peer = peer_open();
    mock.hangs[1] = true;
    peer_send(peer, "+OK", "set 1 8:1");
    RIG_UNTIL(mock.pending == 1);
    rig_advance_clock(79);
    cr_assert_eq(round_trip(&peer, 1, 1), 256);
    cr_assert_eq(round_trip(&peer, 1, 80), 384);
}

Test(frontend, deep_pipelines_share_the_window_equally) {
    struct peer *peers[] = {peer_open(), peer_open()};
    for (int i = 0; i < 3; i++) {
        (void)round_trip(peers, 1, 80);
    }
    (void)round_trip(peers, 2, 120);
    cr_assert_eq(round_trip(peers, 2, 120), 864);
    cr_assert_eq(LIST_FIRST(&clients.all)->session.replies.count, 864 / 2);
}

/* Returns how many commands a new client starts, this long after a deep pipeline of small ones. */
static size_t depth_after_small_commands(const char *command, uint64_t pause_ms) {
    struct peer *earlier = peer_open(), *peer = warm_peer();
    for (int i = 0; i < 3; i++) {
        (void)round_trip(&earlier, 1, 80);
    }
    while (mock.pending > 0) {
        rig_advance_clock(80);
        mock.hangs[1] = false;
        rig_complete_all();
        mock.hangs[1] = true;
        step(20);
    }
    rig_advance_clock(pause_ms);
    for (int i = 0; i < 600; i++) {
        peer_send(peer, "", "%s", command);
    }
    RIG_UNTIL(mock.pending >= 256);
    step(200);
    return mock.pending;
}

Test(frontend, a_deep_window_admits_further_small_commands) {
    cr_assert_eq(depth_after_small_commands("set 1 8:1", 0), 600);
}

Test(frontend, a_deep_window_is_forgotten_when_idle) {
    cr_assert_eq(depth_after_small_commands("set 1 8:1", 5000), 256);
}

Test(frontend, a_deep_window_admits_no_more_large_commands) {
    char command[1024];
    snprintf(command, sizeof(command), "set 1 8:%0900d", 1);
    cr_assert_eq(depth_after_small_commands(command, 0), 256);
}

Test(frontend, a_deep_window_admits_no_more_results_of_unknown_size) {
    cr_assert_eq(depth_after_small_commands("getdel 1", 0), 256);
}

Test(frontend, a_deep_window_admits_no_more_rewrites_of_unknown_size) {
    cr_assert_eq(depth_after_small_commands("expire 1 100", 0), 256);
}

Test(frontend, a_pipeline_does_not_deepen_toward_the_timeout) {
    struct peer *peer = peer_open();
    clients.limits.timeout_ms = 2000;
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(round_trip(&peer, 1, 1000), 256);
    }
}

/* Starts GETs of key 1 while the results are still small, and lets them complete. */
static void surprise(struct peer *peer, size_t operations) {
    peer->is_paused = mock.hangs[1] = true;
    RIG_UNTIL(mock.pending == operations);
    mock.hangs[1] = false;
    RIG_UNTIL(mock.pending == 0);
    step(100);
    peer->is_paused = false;
}

/* The value changes while the client does not read. The GETs that were dropped see the new one,
 * but not that of the SET that follows them. */
Test(frontend, results_that_do_not_fit_are_read_again) {
    struct peer *peer = warm_peer();
    mock.values[1] = largest;
    for (int i = 0; i < 200; i++) {
        peer_get(peer, 1, largest);
    }
    surprise(peer, 200);
    mock.values[1] = small;
    for (size_t i = 100 + buffers_total() / largest.size; i < peer->sent; i++) {
        peer_expect(peer, i, small);
    }
    peer_send(peer, "+OK", "set 1 8:4");
    peer_get(peer, 1, (struct value){8, 4});
    RIG_UNTIL(peer_is_answered(peer));
    cr_assert_lt(mock.peak_bytes, (size_t)100 * MIB);
}

/* Their results cannot be dropped, so those that do not fit fail, and leave memory for others. */
Test(frontend, unread_arrays_stay_within_the_budget) {
    struct peer *peer = warm_peer();
    mock.values[1] = largest;
    for (int i = 0; i < 50; i++) {
        peer_send(peer, "", "mget 1 0");
    }
    surprise(peer, 50);
    peer->is_paused = true;
    cr_assert_lt(mock.peak_bytes, (size_t)SHARED_BYTES);
    struct peer *other = peer_open();
    peer_get(other, 0, small);
    RIG_UNTIL(peer_is_answered(other));
}

Test(frontend, a_scan_waits_for_earlier_commands) {
    struct peer *peer = warm_peer();
    mock.hangs[1] = true;
    peer_send(peer, "+OK", "set 1 8:4");
    peer_send(peer, "", "scan 0");
    RIG_UNTIL(mock.pending == 1);
    step(10);
    cr_assert_eq(mock.attempts, 101);
    mock.hangs[1] = false;
    RIG_UNTIL(mock.attempts == 102);
}

Test(frontend, a_result_is_kept_if_a_write_has_followed_its_get) {
    struct peer *peer = warm_peer();
    mock.values[1] = largest;
    for (int i = 0; i < 6; i++) {
        peer_get(peer, 1, largest);
    }
    peer_send(peer, ":1", "del 1");
    peer_get(peer, 1, (struct value){0});
    surprise(peer, 8);
    RIG_UNTIL(peer_is_answered(peer));
}

/* Together, the results exceed the buffers. */
Test(frontend, a_command_waits_instead_of_pinning_many_results) {
    struct peer *peer = warm_peer();
    mock.values[1] = (struct value){MIB, 2};
    buffers_count(SHARED_BYTES - 16 * MIB);
    for (int i = 0; i < 32; i++) {
        peer_get(peer, 1, mock.values[1]);
    }
    peer_send(peer, ":1", "exists 1");
    peer_send(peer, ":0", "del 2 3");
    peer_send(peer, ":1", "del 2 1");
    surprise(peer, 32 + 1);
    RIG_UNTIL(peer_is_answered(peer));
}

Test(frontend, a_pinned_result_does_not_exceed_the_limit_of_the_process) {
    struct peer *peer = warm_peer();
    mock.values[1] = largest;
    mock.hangs[1] = true;
    peer_send(peer, OUT_OF_MEMORY, "get 1");
    peer_send(peer, ":1", "del 1");
    RIG_UNTIL(mock.pending == 2);
    buffers_count(SHARED_BYTES - 2 * MIB);
    mock.hangs[1] = false;
    RIG_UNTIL(peer_is_answered(peer));
}

Test(frontend, small_reads_and_writes_of_one_key_fill_the_window) {
    struct peer *peer = warm_peer();
    mock.hangs[0] = true;
    for (int i = 0; i < 300; i++) {
        if (i % 20 == 0) {
            peer_send(peer, "+OK", "set 0 8:1");
        }
        peer_get(peer, 0, small);
    }
    RIG_UNTIL(mock.pending == 256);
}

/* With most of the memory taken, even moderate results are dropped. */
Test(frontend, repeated_reads_keep_the_order_of_random_pipelines) {
    static struct value values[KEYS];
    struct peer *peer = peer_open();
    buffers_count(SHARED_BYTES - 2 * MIB);
    for (unsigned round = 0; round < 20; round++) {
        for (unsigned i = 0; i < 100; i++) {
            const unsigned key = rig_random(64), choice = rig_random(8);
            if (choice == 0 || round < 4) {
                values[key] = (struct value){key < 8 ? 100000 : TAG_BYTES, rig_random(1000000)};
                peer_send(peer, "+OK", "set %u %zu:%u", key, values[key].size, values[key].tag);
            } else {
                const unsigned read = i < 70 ? 8 + key % 56 : key % 10;
                peer_get(peer, read, values[read]);
            }
        }
        RIG_UNTIL(peer_is_answered(peer));
    }
    cr_assert_gt(mock.executed, peer->sent, "no result was dropped");
}

static void send_random_command(struct peer *peer, struct value *values, unsigned first_key) {
    const unsigned key = first_key + rig_random(8), other = first_key + (key + 1) % 8;
    const unsigned choice = rig_random(16);
    const unsigned size = rig_random(8) == 0 ? 70000 : TAG_BYTES + rig_random(3000);
    if (choice < 10) {
        peer_get(peer, key, values[key]);
    } else if (choice < 13) {
        values[key] = (struct value){size, rig_random(1000000)};
        peer_send(peer, "+OK", "set %u \"%zu:%u\"", key, values[key].size, values[key].tag);
    } else if (choice < 15) {
        const char count[] = {':', (char)('0' + (values[key].size > 0) + (values[other].size > 0)),
                              0};
        peer_send(peer, count, "%s %u %u", choice == 13 ? "exists" : "del", key, other);
        if (choice == 14) {
            values[key] = values[other] = (struct value){0};
        }
    } else {
        peer_send(peer, "+PONG", "ping");
    }
}

/* Each client has its own keys, so its replies must be those of a sequential execution. */
Test(frontend, pipelines_keep_their_order_while_the_engine_is_full) {
    enum { PEERS = 4 };
    static struct value values[KEYS];
    struct peer *peers[PEERS];
    mock.capacity = 50;
    for (unsigned i = 0; i < PEERS; i++) {
        peers[i] = peer_open();
        for (int j = 0; j < 3000; j++) {
            send_random_command(peers[i], values, 8 * i);
        }
    }
    for (unsigned i = 0; i < PEERS; i++) {
        RIG_UNTIL(peer_is_answered(peers[i]));
    }
    cr_assert_gt(mock.attempts, mock.executed, "no command had to wait");
}

/* Sends the start of a SET of `size` bytes. */
static struct peer *start_upload(const char *reply, int size) {
    struct peer *peer = peer_open();
    peer_send(peer, reply, "*3\r\n$3\r\nset\r\n$1\r\n2\r\n$%d", size);
    step(10);
    send(peer->fd, "8:1", 3, 0);
    step(10);
    return peer;
}

static void append_zeros(struct buffer *out, size_t size) {
    memset(buffer_reserve(out, size), 0, size);
    out->end += size;
}

Test(frontend, stalled_clients_are_evicted_only_once_another_needs_their_memory) {
    enum { STALLED = 8 };
    struct peer *light = warm_peer(), *heavy = peer_open();
    mock.values[1] = largest;
    buffers_count(SHARED_BYTES - 120 * MIB); /* leaves space for four of them */
    start_upload("", RESP_VALUE_MAX);
    rig_advance_clock(60000);
    for (int i = 0; i < STALLED - 1; i++) {
        struct peer *peer = peer_open();
        peer->is_paused = true;
        peer_get(peer, 1, largest);
        RIG_UNTIL(mock.executed > 100 + (size_t)i);
        step(10);
    }
    peer_get(heavy, 1, largest);
    peer_get(light, 0, small);
    peer_send(light, "+OK", "set 2 8:8");
    RIG_UNTIL(peer_is_answered(light));
    step(100);
    cr_assert_eq(clients.evicted, 1, "only the first one has stalled for long");
    cr_assert_eq(heavy->received, 0);
    RIG_UNTIL((rig_advance_clock(heavy->received == 0 ? 100 : 0), peer_is_answered(heavy)));
    cr_assert_lt(clients.evicted, STALLED);
    cr_assert_lt(mock.peak_bytes, SHARED_BYTES);
}

Test(frontend, large_commands_wait_for_memory) {
    enum { UPLOADS = 8 };
    struct peer *peer = NULL;
    buffers_count(SHARED_BYTES - 120 * MIB);
    for (int i = 0; i < UPLOADS; i++) {
        peer = start_upload("-OOM", RESP_VALUE_MAX);
    }
    cr_assert(mock.peak_bytes > SHARED_BYTES - 100 * MIB && mock.peak_bytes < SHARED_BYTES);
    warm_peer();
    cr_assert_eq(peer->received, 0);
    rig_advance_clock(TIMEOUT_MS);
    RIG_UNTIL(peer_is_answered(peer) && peer->is_closed);
}

/* Its input buffer is still large from the first command when the second has to wait. */
Test(frontend, a_client_that_waits_for_memory_is_not_evicted) {
    struct peer *peer = start_upload("+OK", MIB);
    append_zeros(&peer->out, MIB - 3);
    resp_write_text(&peer->out, "");
    peer_send(peer, "+OK", "*3\r\n$3\r\nset\r\n$1\r\n2\r\n$%d\r\n8:1", 4 * MIB);
    append_zeros(&peer->out, 4 * MIB - 5);
    resp_write_text(&peer->out, "");
    buffers_count(SHARED_BYTES - 16 * MIB);
    RIG_UNTIL(!TAILQ_EMPTY(&clients.waiting));
    for (int i = 0; i < 5; i++) {
        rig_advance_clock(1000);
        step(10);
    }
    cr_assert_eq(clients.evicted, 0);
    buffers_count(16 * MIB - SHARED_BYTES);
    RIG_UNTIL(peer_is_answered(peer));
}

static int send_queue_bytes(void) {
    int total = 0;
    for (const struct client *client = LIST_FIRST(&clients.all); client != NULL;
         client = LIST_NEXT(client, link)) {
        int bytes = 0;
        total += ioctl(client->fd, SIOCOUTQ, &bytes) == 0 ? bytes : 0;
    }
    return total;
}

/* It reads too little to make the server's socket writable. */
Test(frontend, a_slow_reader_is_not_evicted) {
    static char bytes[4096];
    struct peer *reader = peer_open();
    mock.values[1] = largest;
    reader->is_paused = true;
    peer_get(reader, 1, largest);
    RIG_UNTIL(mock.executed == 1);
    step(100);
    buffers_count(SHARED_BYTES);
    start_upload("", RESP_VALUE_MAX);
    for (int i = 0; i < 3; i++) {
        const int before = send_queue_bytes();
        RIG_UNTIL(
            (recv(reader->fd, bytes, sizeof(bytes), MSG_DONTWAIT), send_queue_bytes() != before));
        rig_advance_clock(1500);
        step(10);
    }
    cr_assert_eq(clients.evicted, 0);
    RIG_UNTIL((rig_advance_clock(1000), clients.evicted == 1));
}

Test(frontend, a_command_waits_with_its_own_client_until_its_deadline) {
    struct peer *waiting = peer_open();
    mock.admissions[1] = MUST_WAIT;
    peer_send(waiting, "-NOREPLICAS", "set 1 8:1");
    peer_send(waiting, "+OK", "set 2 8:2");
    RIG_UNTIL(mock.attempts == 1);
    rig_advance_clock(1000);
    step(100);
    cr_assert_eq(mock.attempts, 1, "nothing has completed");
    struct peer *other = peer_open();
    peer_get(other, 2, (struct value){0});
    RIG_UNTIL(peer_is_answered(other) && mock.attempts == 3);
    cr_assert_eq(mock.limits.timeout_ms, TIMEOUT_MS - 1000);
    rig_advance_clock(TIMEOUT_MS - 1000);
    RIG_UNTIL(peer_is_answered(waiting));
}

Test(frontend, only_a_command_that_is_alone_is_rejected) {
    struct peer *peer = peer_open();
    mock.admissions[1] = OVERLOADED;
    peer_send(peer, "-OVERLOADED", "set 1 8:1");
    RIG_UNTIL(peer_is_answered(peer));
    cr_assert_eq(mock.limits.delay_ms_max, TIMEOUT_MS / 2);
    peer_send(peer, "+OK", "set 1 8:1");
    peer_send(peer, "+OK", "set 1 8:2");
    RIG_UNTIL(mock.attempts == 2);
    mock.admissions[1] = STARTED;
    mock.capacity = 1;
    warm_peer();
    RIG_UNTIL(peer_is_answered(peer));
    cr_assert_eq(clients.rejected, 1);
}

Test(frontend, a_client_that_waits_and_then_closes_has_its_commands_cancelled) {
    struct peer *peer = peer_open();
    mock.hangs[1] = true;
    for (int i = 0; i < 300; i++) {
        peer_send(peer, "", "set 1 8:1");
    }
    RIG_UNTIL(mock.pending == 256);
    usleep(IMPATIENCE_US);
    peer_close(peer);
    RIG_UNTIL(clients.count == 0);
    cr_assert(mock.cancelled == 256 && mock.attempts == 256 && mock.executed == 0);
}

/* The server sees the hangup late, and the first reply resets the connection. */
Test(frontend, a_client_that_closes_immediately_has_its_commands_executed) {
    struct peer *peer = peer_open();
    mock.capacity = 1;
    for (unsigned i = 1; i <= 50; i++) {
        peer_send(peer, "", "get 1");
        peer_send(peer, "", "set 1 8:%u", i);
    }
    /* Corked data leaves together with the FIN, however this process is scheduled. */
    send(peer->fd, buffer_bytes(&peer->out), buffer_size(&peer->out), MSG_MORE);
    peer_close(peer);
    usleep(IMPATIENCE_US);
    RIG_UNTIL(clients.count == 0 && mock.pending == 0);
    cr_assert(mock.cancelled == 0 && mock.values[1].tag == 50);
}

/* The input takes several reads, and sending fails before the last. */
Test(frontend, input_that_has_arrived_is_executed_after_a_reset) {
    enum { COMMANDS = 3500 };
    struct peer *peer = peer_open();
    for (unsigned i = 1; i <= COMMANDS; i++) {
        peer_send(peer, "", "set 1 8:%u", i);
    }
    cr_assert_eq(send(peer->fd, buffer_bytes(&peer->out), buffer_size(&peer->out), MSG_MORE),
                 (ssize_t)buffer_size(&peer->out));
    peer_close(peer);
    usleep(IMPATIENCE_US);
    RIG_UNTIL(clients.count == 0 && mock.pending == 0);
    cr_assert_eq(mock.executed, COMMANDS);
}

Test(shedding, the_time_to_read_a_large_command_is_no_delay) {
    struct peer *peer = start_upload("+OK", 4 * MIB);
    append_zeros(&peer->out, 4 * MIB - 3);
    resp_write_text(&peer->out, "");
    RIG_UNTIL((rig_advance_clock(mock.attempts == 0 ? 40 : 0), peer_is_answered(peer)));
}

Test(shedding, rejections_keep_their_place_and_take_no_memory) {
    struct peer *peer = warm_peer();
    mock.admissions[1] = OVERLOADED;
    mock.admissions[2] = MUST_WAIT;
    mock.hangs[0] = true;
    peer_get(peer, 0, small);
    for (int i = 0; i < 5000; i++) {
        peer_send(peer, "-OVERLOADED", "set %d 8:1", 1 + i % 2);
    }
    peer_send(peer, "+PONG", "ping");
    RIG_UNTIL(clients.rejected == 5000);
    cr_assert_eq(mock.limits.delay_ms_max, 50);
    cr_assert_lt(buffers_total(), MIB / 8);
    mock.hangs[0] = false;
    RIG_UNTIL(peer_is_answered(peer));
}

Test(shedding, commands_that_have_waited_in_the_socket_are_rejected) {
    struct peer *peer = peer_open();
    mock.hangs[1] = true;
    for (int i = 0; i < 8000; i++) {
        peer_send(peer, i < 4096 ? "+OK" : "-OVERLOADED", "set 1 8:1");
    }
    RIG_UNTIL(mock.pending == 4096 && buffer_size(&peer->out) == 0);
    rig_advance_clock(51);
    mock.hangs[1] = false;
    RIG_UNTIL(peer_is_answered(peer));
    step(10);
    peer_send(peer, "+OK", "set 1 8:2");
    RIG_UNTIL(peer_is_answered(peer));
}
