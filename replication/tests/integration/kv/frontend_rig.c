/* replication/tests/integration/kv/frontend_rig.c - see frontend_rig.h. */
#include "replication/tests/integration/kv/frontend_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { PEERS_MAX = 64, OPERATIONS_MAX = 16384, READ_BYTES = 256 * 1024 };

struct henge_ticket {
    struct submission *submission;
    unsigned key;
    struct value value;
    bool is_cancelled;
};

struct mock mock;
struct clients clients;
static struct henge_ticket *operations[OPERATIONS_MAX];
static struct peer peers[PEERS_MAX];
static size_t peers_count;
static struct listeners listeners = {.cluster = -1};
static int epoll;
static uint64_t clock_ms = 1000;

/* The linker defines this name. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
__attribute__((visibility("default"))) int __wrap_clock_gettime(clockid_t clock,
                                                                struct timespec *now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now) {
    (void)clock;
    *now = (struct timespec){(time_t)(clock_ms / 1000), (long)(clock_ms % 1000) * 1000000};
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */

void rig_advance_clock(uint64_t ms) {
    clock_ms += ms;
}

uint32_t rig_random(uint32_t below) {
    static uint32_t state = 1;
    state = state * 1664525 + 1013904223;
    return (state >> 8) % below;
}

/* --- The engine --- */
static enum admission execute(void *self, struct submission *submission, struct slice key,
                              struct slice value, struct time_limits limits) {
    char text[32], *colon;
    snprintf(text, sizeof(text), "%.*s", (int)key.size, key.bytes);
    struct henge_ticket ticket = {submission, (unsigned)strtoul(text, NULL, 10), {0}, false};
    (void)self;
    mock.attempts++;
    mock.limits = limits;
    if (mock.admissions[ticket.key] != STARTED || mock.pending >= mock.capacity) {
        return mock.admissions[ticket.key] == OVERLOADED && limits.delay_ms_max > 0 ? OVERLOADED
                                                                                    : MUST_WAIT;
    }
    if (submission->kind == SET) {
        snprintf(text, sizeof(text), "%.*s", (int)value.size, value.bytes);
        ticket.value.size = strtoul(text, &colon, 10);
        ticket.value.tag = (unsigned)strtoul(colon + 1, NULL, 10);
    }
    submission->ticket = operations[mock.pending++] = allocate(sizeof(ticket));
    *submission->ticket = ticket;
    return STARTED;
}

static void cancel(void *self, struct henge_ticket *ticket) {
    (void)self;
    ticket->is_cancelled = true;
    mock.cancelled++;
}

static void complete(struct henge_ticket *ticket) {
    static char bytes[RESP_VALUE_MAX];
    struct submission *submission = ticket->submission;
    struct value *value = &mock.values[ticket->key];
    struct result result = {.outcome = UNAVAILABLE};
    if (!ticket->is_cancelled) {
        result = (struct result){.existed = value->size > 0,
                                 .value = {bytes, submission->kind == GET ? value->size : 0}};
        snprintf(bytes, TAG_BYTES, "%07u", value->tag % 10000000);
        *value = is_read(submission->kind) ? *value : ticket->value;
        mock.executed++;
    }
    free(ticket);
    submission->ticket = NULL;
    submission->done(submission, &result);
    mock.peak_bytes = buffers_total() > mock.peak_bytes ? buffers_total() : mock.peak_bytes;
}

static void poll_engine(void) {
    bool is_blocked[KEYS];
    size_t kept = 0;
    memcpy(is_blocked, mock.hangs, sizeof(is_blocked));
    for (size_t i = 0; i < mock.pending; i++) {
        struct henge_ticket *ticket = operations[i];
        is_blocked[ticket->key] |= rig_random(4) == 0;
        if (is_blocked[ticket->key] && !ticket->is_cancelled) {
            operations[kept++] = ticket;
        } else {
            complete(ticket);
        }
    }
    mock.pending = kept;
}

void rig_complete_all(void) {
    while (mock.pending > 0) {
        poll_engine();
    }
}

/* --- The clients --- */
struct peer *peer_open(void) {
    struct peer *peer = &peers[peers_count++];
    struct sockaddr_in address;
    socklen_t size = sizeof(address);
    peer->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    peer->in = (struct buffer){.memory = allocate(READ_BYTES), .room = READ_BYTES};
    cr_assert_eq(getsockname(listeners.plain, (struct sockaddr *)&address, &size), 0);
    cr_assert_eq(connect(peer->fd, (struct sockaddr *)&address, size), 0);
    const size_t id = clients.last_id;
    RIG_UNTIL(clients.last_id > id);
    return peer;
}

void peer_close(struct peer *peer) {
    close(peer->fd);
    peer->is_closed = true;
}

void peer_send(struct peer *peer, const char *reply, const char *format, ...) {
    char line[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    resp_write_text(&peer->out, line);
    if (peer->sent == EXPECTED_MAX) {
        cr_assert_fail("too many commands");
    }
    snprintf(peer->expected[peer->sent++].line, sizeof(peer->expected[0].line), "%s", reply);
}

void peer_expect(struct peer *peer, size_t index, struct value value) {
    snprintf(peer->expected[index].line, sizeof(peer->expected[0].line), "$%ld\r",
             value.size > 0 ? (long)value.size : -1);
    peer->expected[index].value = value;
}

void peer_get(struct peer *peer, unsigned key, struct value expected) {
    peer_send(peer, "", "get %u", key);
    peer_expect(peer, peer->sent - 1, expected);
}

static void peer_flush(struct peer *peer) {
    struct buffer *out = &peer->out;
    if (buffer_size(out) > 0) {
        const ssize_t sent =
            send(peer->fd, buffer_bytes(out), buffer_size(out), MSG_DONTWAIT | MSG_NOSIGNAL);
        buffer_take(out, sent > 0 ? (size_t)sent : 0);
    }
}

/* Returns the number of bytes that it has consumed. */
static size_t check_reply(struct peer *peer, const char *bytes, size_t size) {
    if (peer->skipped > 0) {
        size = size < peer->skipped ? size : peer->skipped;
        peer->skipped -= size;
        return size;
    }
    const char *end = memchr(bytes, '\n', size);
    if (end == NULL) {
        return 0;
    }
    const char *line = peer->expected[peer->received].line;
    const struct value value = peer->expected[peer->received].value;
    const size_t length = (size_t)(end + 1 - bytes);
    if (peer->received == peer->sent || strncmp(bytes, line, strlen(line)) != 0) {
        cr_assert_fail("reply %zu is %.*s, not %s", peer->received, (int)length, bytes, line);
    }
    if (value.size > 0 && size < length + TAG_BYTES) {
        return 0;
    }
    if (value.size > 0 && strtoul(end + 1, NULL, 10) != value.tag) {
        cr_assert_fail("reply %zu has the value %s, not %u", peer->received, end + 1, value.tag);
    }
    peer->skipped = value.size > 0 ? value.size + 2 : 0;
    peer->received++;
    return length;
}

static void peer_read(struct peer *peer) {
    struct buffer *in = &peer->in;
    const ssize_t got = recv(peer->fd, in->memory + in->end, in->room - in->end, MSG_DONTWAIT);
    size_t used = 0;
    peer->is_closed = got == 0 || (got < 0 && errno != EAGAIN);
    in->end += got > 0 ? (size_t)got : 0;
    for (size_t step = 1; step > 0 && used < in->end; used += step) {
        step = check_reply(peer, in->memory + used, in->end - used);
    }
    in->end -= used;
    memmove(in->memory, in->memory + used, in->end);
}

/* --- The event loop --- */
void rig_step(void) {
    for (size_t i = 0; i < peers_count; i++) {
        if (!peers[i].is_closed) {
            peer_flush(&peers[i]);
        }
        if (!peers[i].is_closed && !peers[i].is_paused) {
            peer_read(&peers[i]);
        }
    }
    const bool is_idle = clients_due_ns(&clients) > 0 && mock.pending == 0;
    watch_wait(epoll, is_idle ? 1 : 0);
    listeners_accept(&listeners, &clients, (struct client_limits){CLIENTS_MAX, INT32_MAX});
    /* A missing wakeup makes the test hang. */
    if (clients_due_ns(&clients) <= clock_ms * 1000000) {
        clients_turn(&clients);
    }
    mock.peak_bytes = buffers_total() > mock.peak_bytes ? buffers_total() : mock.peak_bytes;
    poll_engine();
}

void rig_open(uint32_t delay_ms_max) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    mock.capacity = OPERATIONS_MAX;
    epoll = epoll_create1(EPOLL_CLOEXEC);
    listeners.plain = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    cr_assert_eq(bind(listeners.plain, (const struct sockaddr *)&address, sizeof(address)), 0);
    cr_assert_eq(listen(listeners.plain, PEERS_MAX), 0);
    cr_assert(listeners_watch(&listeners, epoll));
    listeners_start(&listeners, epoll);
    clients_open(&clients, epoll, (struct engine){.execute = execute, .cancel = cancel},
                 (struct time_limits){TIMEOUT_MS, delay_ms_max});
}
