/* ping.c - sends a request to the owner of a key and prints the reply.
 * Build: cc ping.c $(pkg-config --cflags --libs henge)
 *
 * For simplicity, two members run in this process and one thread polls both messengers. In a
 * real cluster, each process has one node, and one messenger per thread that sends or serves
 * requests. */
#include <henge/henge.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void require(enum henge_status status, const char *what) {
    if (status != HENGE_OK) {
        fprintf(stderr, "ping: %s failed: %s\n", what, henge_status_text(status));
        exit(1);
    }
}

static struct henge_node *node_start(struct henge_runtime *runtime, struct henge_config *config,
                                     const char *name, const struct henge_node *seed) {
    struct henge_node *node;
    char reason[HENGE_REASON_BYTES];
    char text[HENGE_ADDRESS_TEXT_BYTES];
    (void)snprintf(config->name, sizeof(config->name), "%s", name);
    require(henge_node_create(runtime, config, &node, reason, sizeof(reason)), name);
    if (seed != NULL) {
        const struct henge_address address = henge_node_address(seed);
        const char *const seeds[] = {henge_address_format(&address, text)};
        require(henge_node_join(node, seeds, 1, 10000), "join");
    }
    return node;
}

/* Serves incoming requests. Prints the reply to this node's own request, and returns true once it
 * has arrived. */
static bool events_take(struct henge_messenger *messenger, const char *name) {
    struct henge_message_event event;
    char answer[64];
    bool has_reply = false;
    henge_messenger_wait(messenger, 1);
    while (henge_messenger_next(messenger, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_RECEIVED) {
            const int bytes = snprintf(answer, sizeof(answer), "%s owns %.*s", name,
                                       (int)event.payload_bytes, (const char *)event.payload);
            require(henge_reply(messenger, event.id, answer, (size_t)bytes), "reply");
        } else if (event.type == HENGE_REQUEST_ENDED) {
            require(event.status, "request");
            printf("%.*s\n", (int)event.payload_bytes, (const char *)event.payload);
            has_reply = true;
        }
    }
    return has_reply;
}

int main(void) {
    static const char *const settings[][2] = {
        {"name", "left"}, {"bind", "127.0.0.1:0"}, {"insecure", "yes"}};
    static const char key[] = "cart:9";
    struct henge_config config;
    struct henge_runtime *runtime;
    struct henge_messenger *messengers[2];
    char reason[HENGE_REASON_BYTES];
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        require(henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason)),
                settings[i][0]);
    }
    require(henge_runtime_create(&config, NULL, &runtime, reason, sizeof(reason)), "runtime");
    require(henge_runtime_start(runtime), "start");
    struct henge_node *left = node_start(runtime, &config, "left", NULL);
    struct henge_node *right = node_start(runtime, &config, "right", left);
    require(henge_messenger_create(left, NULL, &messengers[0]), "messenger");
    require(henge_messenger_create(right, NULL, &messengers[1]), "messenger");

    const struct henge_message question = {.size_bytes = sizeof(question),
                                           .hash = henge_ring_hash(key, strlen(key)),
                                           .payload = key,
                                           .payload_bytes = strlen(key),
                                           .timeout_ms = 10000};
    require(henge_request(messengers[0], &question, NULL), "request");
    while (!events_take(messengers[0], "left")) {
        (void)events_take(messengers[1], "right");
    }

    henge_messenger_destroy(messengers[0]);
    henge_messenger_destroy(messengers[1]);
    henge_runtime_destroy(runtime);
    return 0;
}
