/* An application for Valgrind and ThreadSanitizer. Its threads read views, events and messages
 * while members change. With an argument, its log callback has a race. */
#include <henge/henge.h>
#include <henge/inline.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REQUIRE(condition) ((condition) ? (void)0 : (fprintf(stderr, "%s\n", #condition), abort()))
#define MUST(call) REQUIRE((call) == HENGE_OK)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static volatile size_t logged_bytes;
static atomic_bool is_done;
static atomic_uint messages;
static bool has_race;

static void on_log(void *context, enum henge_log_level level, const char *line) {
    (void)context, (void)level;
    REQUIRE(has_race || pthread_mutex_lock(&lock) == 0);
    logged_bytes += strlen(line);
    REQUIRE(has_race || pthread_mutex_unlock(&lock) == 0);
}

static void read_view(struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_member member;
    henge_inline_begin(reader, &view);
    const uint32_t slot = henge_inline_owner_hash(henge_view_ring(view, HENGE_RING_CURRENT), 42);
    REQUIRE(slot != HENGE_NO_SLOT);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        const char *value = henge_member_metadata_get(&member, "round");
        REQUIRE(strlen(member.name) == 1 && (value == NULL || strlen(value) == 1));
    }
    henge_inline_end(reader);
}

static void *work(void *node) {
    struct henge_reader *reader;
    struct henge_events *events;
    struct henge_messenger *messenger;
    struct henge_event event;
    struct henge_message_event received;
    const struct henge_message message = {
        .size_bytes = sizeof(message), .hash = 42, .payload = "x", .payload_bytes = 1};
    MUST(henge_reader_create(node, "worker", &reader));
    MUST(henge_events_subscribe(node, HENGE_EVENTS_ALL, 64, &events));
    MUST(henge_messenger_create(node, NULL, &messenger));
    while (!is_done) {
        read_view(reader);
        while (henge_events_next(events, &event) == HENGE_OK) {
            on_log(NULL, HENGE_LOG_INFO, event.name);
        }
        REQUIRE(henge_send(messenger, &message) != HENGE_INVALID);
        REQUIRE(henge_messenger_wait(messenger, 1) != HENGE_STOPPED && usleep(1000) == 0);
        while (henge_messenger_next(messenger, &received) == HENGE_OK) {
            messages++;
        }
    }
    henge_messenger_destroy(messenger);
    henge_events_unsubscribe(events);
    henge_reader_destroy(reader);
    return NULL;
}

int main(int argc, char **argv) {
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_INFO, .write = on_log};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    struct henge_config config;
    struct henge_node *nodes[2];
    pthread_t threads[2];
    char seed[HENGE_ADDRESS_TEXT_BYTES];
    (void)argv;
    has_race = argc > 1;
    henge_config_init(&config, HENGE_PRESET_LAN);
    MUST(henge_config_set(&config, "bind", "127.0.0.1:0", NULL, 0));
    MUST(henge_config_set(&config, "key_file", "cluster.key", NULL, 0));
    for (int i = 0; i < 2; i++) {
        MUST(henge_config_set(&config, "name", i == 0 ? "a" : "b", NULL, 0));
        MUST(henge_open(&config, &options, 0, &nodes[i], NULL, 0));
        REQUIRE(pthread_create(&threads[i], NULL, work, nodes[i]) == 0);
    }
    const struct henge_address address = henge_node_address(nodes[0]);
    MUST(henge_node_join(nodes[1], (const char *[]){henge_address_format(&address, seed)}, 1,
                         120000));
    for (unsigned round = 0; round < 20 || messages < 100; round++) {
        MUST(henge_node_set_metadata(nodes[0], "round", round % 2 == 0 ? "0" : "1"));
        MUST(henge_node_set_weight(nodes[1], 1 + round % 2));
        REQUIRE(round < 10000 && usleep(10000) == 0);
    }
    is_done = true;
    for (int i = 0; i < 2; i++) {
        REQUIRE(pthread_join(threads[i], NULL) == 0);
        henge_close(nodes[i], 0);
    }
    return 0;
}
