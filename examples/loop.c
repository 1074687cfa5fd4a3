/* loop.c - drives a node from the application's own event loop, with no henge threads.
 * Build: cc loop.c $(pkg-config --cflags --libs henge)
 *
 * Usage: loop [HOST:PORT]
 *
 * Joins the given seed and prints events until interrupted. Without a seed, a second node in the
 * same loop joins the first, and the example exits once the first node has seen it. */
#include <henge/henge.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <time.h>

/* The application's monotonic clock, which the loop passes to henge in every iteration. */
static uint64_t now_ns(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

/* Converts the runtime's next deadline into an epoll_wait timeout, rounding up. */
static int timeout_ms(uint64_t next_ns) {
    const uint64_t now = now_ns();
    const uint64_t left_ms = next_ns > now ? (next_ns - now + 999999) / 1000000 : 0;
    return left_ms < 60000 ? (int)left_ms : 60000;
}

/* Prints the pending events and returns the number of members that joined. */
static int print_events(struct henge_events *events) {
    struct henge_event event;
    int joined = 0;
    while (henge_events_next(events, &event) == HENGE_OK) {
        printf("%s %s\n", henge_event_type_text(event.type), event.name);
        joined += event.type == HENGE_MEMBER_JOINED;
    }
    fflush(stdout);
    return joined;
}

/* The event loop. A real application would add its own sockets to the same epoll set. */
static int loop(struct henge_runtime *runtime, struct henge_events *events, bool is_endless) {
    struct epoll_event ready[8];
    struct epoll_event watch = {.events = EPOLLIN};
    const int epoll = epoll_create1(EPOLL_CLOEXEC);
    uint64_t next_ns = 0;
    int joined = 0;
    if (epoll < 0 || epoll_ctl(epoll, EPOLL_CTL_ADD, henge_runtime_fd(runtime), &watch) != 0) {
        return 1;
    }
    while ((is_endless || joined == 0) &&
           henge_runtime_poll(runtime, now_ns(), &next_ns) == HENGE_OK) {
        joined += print_events(events);
        (void)epoll_wait(epoll, ready, 8, timeout_ms(next_ns));
    }
    return joined > 0 ? 0 : 1;
}

/* Starts an asynchronous join. The join-ended event reports the result. */
static bool join(struct henge_node *node, const char *seed) {
    const enum henge_status status = henge_node_join(node, &seed, 1, 0);
    return status == HENGE_OK || status == HENGE_TIMEOUT;
}

static int run(struct henge_runtime *runtime, struct henge_config *config, const char *seed) {
    char reason[HENGE_REASON_BYTES] = "";
    char first[HENGE_ADDRESS_TEXT_BYTES];
    struct henge_node *node;
    struct henge_events *events;
    if (henge_node_create(runtime, config, &node, reason, sizeof(reason)) != HENGE_OK ||
        henge_events_subscribe(node, HENGE_EVENTS_ALL, 64, &events) != HENGE_OK) {
        fprintf(stderr, "loop: cannot create the node: %s\n", reason);
        return 1;
    }
    const bool is_endless = seed != NULL;
    if (seed == NULL) {
        const struct henge_address address = henge_node_address(node);
        seed = henge_address_format(&address, first);
        snprintf(config->name, sizeof(config->name), "second");
        if (henge_node_create(runtime, config, &node, reason, sizeof(reason)) != HENGE_OK) {
            fprintf(stderr, "loop: cannot create the second node: %s\n", reason);
            return 1;
        }
    }
    const int code = join(node, seed) ? loop(runtime, events, is_endless) : 1;
    henge_events_unsubscribe(events);
    return code;
}

int main(int argc, char **argv) {
    static const char *const settings[][2] = {
        {"name", "first"}, {"bind", "127.0.0.1:0"}, {"threads", "0"}, {"insecure", "yes"}};
    struct henge_config config;
    struct henge_runtime *runtime;
    char reason[HENGE_REASON_BYTES] = "";
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]) && status == HENGE_OK; i++) {
        status = henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason));
    }
    if (status == HENGE_OK) {
        status = henge_runtime_create(&config, NULL, &runtime, reason, sizeof(reason));
    }
    if (status != HENGE_OK) {
        fprintf(stderr, "loop: cannot create the runtime (%s): %s\n", henge_status_text(status),
                reason);
        return 1;
    }
    int code = 1;
    if (henge_runtime_start(runtime) == HENGE_OK) {
        code = run(runtime, &config, argc > 1 ? argv[1] : NULL);
    }
    henge_runtime_destroy(runtime);
    return code;
}
