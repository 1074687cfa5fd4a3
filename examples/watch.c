/* watch.c - subscribes to cluster events and prints them from a poll loop.
 * Build: cc watch.c $(pkg-config --cflags --libs henge)
 *
 * Usage: watch [HOST:PORT]
 *
 * Joins the given seed and prints events until interrupted. Without a seed, the node changes its
 * own weight, prints the resulting event and exits. */
#include <henge/henge.h>
#include <poll.h>
#include <stdio.h>

enum { ANSWER_MS = 5000 };

static const char *const settings[][2] = {
    {"name", "watcher"}, {"bind", "127.0.0.1:0"}, {"weight", "0"}, {"insecure", "yes"}};

/* Prints the pending events and returns their number, or -1 if the node has stopped. */
static int print_events(struct henge_events *events) {
    struct henge_event event;
    enum henge_status status;
    int count = 0;
    while ((status = henge_events_next(events, &event)) == HENGE_OK) {
        printf("%s %s %s\n", henge_event_type_text(event.type), event.name,
               henge_event_cause_text((enum henge_event_cause)event.cause));
        count++;
    }
    fflush(stdout);
    return status == HENGE_STOPPED ? -1 : count;
}

static int watch(struct henge_node *node, bool is_alone) {
    struct henge_events *events;
    if (henge_events_subscribe(node, HENGE_EVENTS_ALL, 1024, &events) != HENGE_OK) {
        return 1;
    }
    struct pollfd wait = {.fd = henge_events_fd(events), .events = POLLIN};
    int count = 0;
    if (!is_alone || henge_node_set_weight(node, 1) == HENGE_OK) {
        while (poll(&wait, 1, is_alone ? ANSWER_MS : -1) > 0) {
            count = print_events(events);
            if (count < 0 || (is_alone && count > 0)) {
                break;
            }
        }
    }
    henge_events_unsubscribe(events);
    return count > 0 ? 0 : 1;
}

int main(int argc, char **argv) {
    struct henge_config config;
    struct henge_node *node = NULL;
    char reason[HENGE_REASON_BYTES] = "";
    henge_config_init(&config, HENGE_PRESET_LAN);
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]) && status == HENGE_OK; i++) {
        status = henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason));
    }
    if (status == HENGE_OK && argc > 1) {
        status = henge_config_set(&config, "join", argv[1], reason, sizeof(reason));
    }
    if (status == HENGE_OK) {
        status = henge_open(&config, NULL, ANSWER_MS, &node, reason, sizeof(reason));
    }
    if (status != HENGE_OK && node == NULL) {
        fprintf(stderr, "watch: cannot start (%s): %s\n", henge_status_text(status), reason);
        return 1;
    }
    const int code = watch(node, argc == 1);
    henge_close(node, 1000);
    return code;
}
