/* replication/bench/servers/load.c - schedules, routes, times out and retries requests. See
 * load.h. */
#include "replication/bench/servers/load.h"

#include "base/min_max.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>

enum { READY_MAX = 256, SILENCE_MS = 60000, SLAB_CLIENTS = 4096 };
/* An open loop begins the requests of one tick together, which saves system calls. */
enum { TICK_MS_MIN = 1, TICK_MS_MAX = 10 };
enum { BACKOFF_MS = 100 };          /* before the retry of an attempt that did not time out */
enum { ENCODED_BYTES = 256 << 10 }; /* an open loop's backlog is not encoded beyond this */

static struct {
    struct workload workload;
    struct values values;
    struct connection *connections, *due, *idle[SERVERS_MAX];
    struct client *unused;
    struct timer timeouts[TIMEOUTS_MAX], backoff;
    int epoll, ticker;
    uint64_t random, now_ns, start_ns, end_ns, tick_ns, reported_ns;
    uint64_t begun, finished;
} load;

static size_t random_below(size_t limit) {
    load.random = load.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (size_t)((load.random >> 32) * limit >> 32);
}

/* --- Timers --- */

static void timer_start(struct timer *list, struct timer *timer, size_t ms) {
    *timer = (struct timer){list->previous, list, load.now_ns + (uint64_t)ms * NS_PER_MS};
    list->previous->next = timer;
    list->previous = timer;
}

static void timer_stop(struct timer *timer) {
    if (timer->next != NULL) {
        timer->previous->next = timer->next;
        timer->next->previous = timer->previous;
        timer->next = NULL;
    }
}

static struct client *timer_take_expired(struct timer *list) {
    struct timer *first = list->next;
    if (first == list || first->due_ns > load.now_ns) {
        return NULL;
    }
    timer_stop(first);
    return (struct client *)first;
}

/* --- Clients --- */

static void client_free(struct client *client) {
    client->next = load.unused;
    load.unused = client;
}

static struct client *client_allocate(void) {
    if (load.unused == NULL) {
        struct client *slab = malloc(SLAB_CLIENTS * sizeof(*slab));
        if (slab == NULL) {
            load_fail("cannot allocate a client", "out of memory", SIZE_MAX);
        }
        for (size_t i = SLAB_CLIENTS; i > 0; i--) {
            client_free(&slab[i - 1]);
        }
    }
    struct client *client = load.unused;
    load.unused = client->next;
    return client;
}

void client_append_key(const struct client *client, struct bytes *out) {
    char key[KEY_BYTES];
    key_of_number((uint64_t)load.workload.first_key + client->key, key);
    bytes_append(out, key, KEY_BYTES);
}

const char *client_value(const struct client *client) {
    return value_of_number(&load.values, (uint64_t)load.workload.first_key + client->key);
}

static void mark_due(struct connection *connection) {
    if (!connection->is_due) {
        connection->is_due = true;
        connection->next_due = load.due;
        load.due = connection;
    }
}

static void mark_idle(struct connection *connection) {
    connection->next_idle = load.idle[connection->server];
    load.idle[connection->server] = connection;
}

/* Returns NULL if all of the server's dedicated connections are in use. */
static struct connection *choose_connection(const struct client *client) {
    const struct workload *workload = &load.workload;
    if (workload->routes == NULL) {
        return &load.connections[(client->index + client->attempts) % workload->pool];
    }
    size_t server = workload->routes[client->key];
    server = client->attempts == 0 ? server : (server + client->attempts) % workload->servers_count;
    if (!workload->is_dedicated) {
        return &load.connections[server * workload->pool + client->index % workload->pool];
    }
    struct connection *connection = load.idle[server];
    load.idle[server] = connection != NULL ? connection->next_idle : NULL;
    return connection;
}

static void begin_attempt(struct client *client) {
    struct connection *connection = client->connection = choose_connection(client);
    if (connection == NULL) {
        tally_count(UNSENT);
        timer_start(&load.backoff, &client->timer, BACKOFF_MS);
        return;
    }
    if (load.workload.timeouts_count > 0) {
        timer_start(&load.timeouts[client->timeout], &client->timer,
                    load.workload.timeouts_ms[client->timeout]);
    }
    clients_push(&connection->unsent, client);
    mark_due(connection);
}

static uint32_t choose_key(void) {
    const struct workload *workload = &load.workload;
    if (workload->hot_percent > 0 && random_below(100) < workload->hot_percent) {
        return 0;
    }
    size_t key = workload->fills ? load.begun : random_below(workload->keys);
    while (workload->routes != NULL && workload->routes[key] == ROUTE_UNUSED) {
        key = random_below(workload->keys);
    }
    return (uint32_t)key;
}

static void begin_request(uint32_t index, uint64_t intended_ns) {
    const struct workload *workload = &load.workload;
    if (workload->fills ? load.begun == workload->keys : intended_ns >= load.end_ns) {
        return;
    }
    struct client *client = client_allocate();
    *client = (struct client){.began_ns = intended_ns, .index = index, .key = choose_key()};
    if (workload->timeouts_count > 1) {
        client->timeout = (uint8_t)random_below(workload->timeouts_count);
    }
    load.begun++;
    tally_count(OFFERED);
    begin_attempt(client);
}

static void finish_request(struct client *client) {
    const uint32_t index = client->index;
    client_free(client);
    load.finished++;
    if (load.workload.rate == 0) {
        begin_request(index, load.now_ns);
    }
}

static void retry_or_finish(struct client *client) {
    if (client->attempts < load.workload.retries) {
        client->attempts++;
        client->stream = 0;
        tally_count(RETRIED);
        begin_attempt(client);
    } else {
        finish_request(client);
    }
}

void client_complete(struct client *client, enum event outcome) {
    if (client->is_abandoned) {
        if (outcome == SUCCEEDED) {
            tally_count(LATE);
        }
        client_free(client);
        return;
    }
    tally_count(outcome);
    timer_stop(&client->timer);
    if (load.workload.is_dedicated) {
        mark_idle(client->connection);
    }
    if (outcome == SUCCEEDED) {
        /* The load tapers off after the end, so those requests count only towards the maximum. */
        tally_latency(load.now_ns - client->began_ns, load.now_ns <= load.end_ns);
        finish_request(client);
    } else if (client->attempts < load.workload.retries || load.workload.rate == 0) {
        timer_start(&load.backoff, &client->timer, BACKOFF_MS);
    } else {
        finish_request(client);
    }
}

static void drop_abandoned(struct clients *unsent) {
    while (unsent->first != NULL && unsent->first->is_abandoned) {
        client_free(clients_take(unsent, NULL));
    }
}

struct client *client_to_send(struct connection *connection) {
    drop_abandoned(&connection->unsent);
    if (connection->unsent.first == NULL ||
        (load.workload.rate > 0 && connection->out.size >= ENCODED_BYTES)) {
        return NULL;
    }
    struct client *client = clients_take(&connection->unsent, NULL);
    clients_push(&connection->sent, client);
    return client;
}

static void time_out(struct client *client) {
    struct connection *connection = client->connection;
    tally_count(TIMED_OUT);
    if (load.workload.is_dedicated) {
        connection_close(connection);
        connection->unsent = connection->sent = (struct clients){0};
        mark_idle(connection);
        retry_or_finish(client);
        return;
    }
    struct client *successor = client_allocate();
    *successor = *client;
    client->is_abandoned = true;
    if (load.workload.protocol->cancel != NULL) {
        load.workload.protocol->cancel(connection, client);
        mark_due(connection);
    }
    drop_abandoned(&connection->unsent);
    retry_or_finish(successor);
}

/* --- The event loop --- */

static void fail_connection(struct connection *connection) {
    load_check(load.workload.interval_ms > 0, "lost a connection");
    const enum event outcome = connection->session.has_sent ? IN_DOUBT : UNSENT;
    connection_close(connection);
    while (connection->sent.first != NULL) {
        client_complete(clients_take(&connection->sent, NULL), outcome);
    }
    while (connection->unsent.first != NULL) {
        client_complete(clients_take(&connection->unsent, NULL), UNSENT);
    }
}

static void send_due(void) {
    while (load.due != NULL) {
        struct connection *connection = load.due;
        load.due = connection->next_due;
        connection->is_due = false;
        if (connection->fd < 0 && connection->unsent.first == NULL) {
            continue;
        }
        if ((connection->fd < 0 &&
             !connection_open(connection, &load.workload, load.epoll, false)) ||
            !connection_send(connection, &load.workload)) {
            fail_connection(connection);
        }
    }
}

static void handle(struct connection *connection, uint32_t events) {
    if ((events != EPOLLOUT && !connection_receive(connection, &load.workload, &load.now_ns)) ||
        (events & (EPOLLRDHUP | EPOLLERR)) != 0) {
        fail_connection(connection);
        return;
    }
    connection->is_blocked &= (events & EPOLLOUT) == 0;
    mark_due(connection);
}

/* Begins an open loop's requests that are due. Returns when the next one is. */
static uint64_t follow_schedule(void) {
    const double period_ns = 1e9 / (double)load.workload.rate;
    for (;;) {
        const uint64_t begun = load.begun;
        const uint64_t intended_ns = load.start_ns + (uint64_t)((double)begun * period_ns);
        if (intended_ns > load.now_ns) {
            return intended_ns;
        }
        tally_lag(load.now_ns - intended_ns);
        begin_request((uint32_t)begun, intended_ns);
        if (load.begun == begun) {
            return UINT64_MAX;
        }
    }
}

static void tick(void) {
    const struct workload *workload = &load.workload;
    if (load.now_ns - load.reported_ns >= (uint64_t)workload->interval_ms * NS_PER_MS) {
        tally_print_interval(load.reported_ns, load.now_ns);
        load.reported_ns = load.now_ns;
    }
    for (size_t i = 0; i < workload->timeouts_count; i++) {
        for (struct client *client; (client = timer_take_expired(&load.timeouts[i])) != NULL;) {
            time_out(client);
        }
    }
    for (struct client *client; (client = timer_take_expired(&load.backoff)) != NULL;) {
        retry_or_finish(client);
    }
    const uint64_t next_ns = workload->rate > 0 ? follow_schedule() : UINT64_MAX;
    load.tick_ns = min_of(max_of(next_ns, load.now_ns + (uint64_t)TICK_MS_MIN * NS_PER_MS),
                          load.now_ns + (uint64_t)TICK_MS_MAX * NS_PER_MS);
    const struct itimerspec when = {
        .it_value = {(time_t)(load.tick_ns / 1000000000), (long)(load.tick_ns % 1000000000)}};
    load_check(timerfd_settime(load.ticker, TFD_TIMER_ABSTIME, &when, NULL) == 0, "cannot wait");
}

static bool has_work(void) {
    const struct workload *workload = &load.workload;
    return load.finished < load.begun ||
           (workload->rate > 0 &&
            (workload->fills ? load.begun < workload->keys : load.now_ns < load.end_ns));
}

static void run(void) {
    struct epoll_event ready[READY_MAX];
    while (has_work()) {
        if (load.workload.interval_ms > 0 && (load.now_ns = load_clock_ns()) >= load.tick_ns) {
            tick();
        }
        send_due();
        const int count = epoll_wait(load.epoll, ready, READY_MAX, SILENCE_MS);
        errno = count == 0 ? ETIMEDOUT : errno;
        load_check(count > 0 || errno == EINTR, "no reply");
        for (int i = 0; i < count; i++) {
            if (ready[i].data.ptr != NULL) {
                handle(ready[i].data.ptr, ready[i].events);
            }
        }
    }
}

/* --- Starting --- */

/* Dedicated connections are opened when they are first needed. */
static void create_connections(const struct workload *workload) {
    const size_t pools = workload->routes != NULL ? workload->servers_count : 1;
    load.connections = calloc(pools * workload->pool, sizeof(*load.connections));
    load_check(load.connections != NULL, "cannot allocate the connections");
    for (size_t i = 0; i < pools * workload->pool; i++) {
        struct connection *connection = &load.connections[i % pools * workload->pool + i / pools];
        connection->fd = -1;
        connection->server = i % workload->servers_count;
        if (workload->is_dedicated) {
            mark_idle(connection);
        } else {
            load_check(connection_open(connection, workload, load.epoll, true), "cannot connect");
        }
    }
}

void load_run(const struct workload *workload) {
    load.workload = *workload;
    load.random = workload->seed;
    values_fill(&load.values, workload->value_bytes);
    for (size_t i = 0; i <= TIMEOUTS_MAX; i++) {
        struct timer *list = i < TIMEOUTS_MAX ? &load.timeouts[i] : &load.backoff;
        list->previous = list->next = list;
    }
    load.epoll = epoll_create1(0);
    load.ticker = timerfd_create(CLOCK_MONOTONIC, 0);
    load_check(epoll_ctl(load.epoll, EPOLL_CTL_ADD, load.ticker,
                         &(struct epoll_event){.events = EPOLLIN}) == 0,
               "cannot start");
    create_connections(workload);
    load.start_ns = load.reported_ns = load.now_ns = load_clock_ns();
    load.end_ns =
        workload->fills ? UINT64_MAX : load.start_ns + (uint64_t)workload->duration_ms * NS_PER_MS;
    for (uint32_t i = 0; workload->rate == 0 && i < workload->clients; i++) {
        begin_request(i, load.now_ns);
    }
    run();
    if (workload->interval_ms > 0) {
        tally_print_interval(load.reported_ns, load.now_ns);
    } else {
        tally_print_summary((workload->fills ? load.now_ns : load.end_ns) - load.start_ns);
    }
}
