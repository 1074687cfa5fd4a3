/* tests/inject/life.c - see inject.h. Only one call fails, so a step that fails must work when it
 * is tried again, and the life must reach its end. Then all memory, descriptors and mappings of
 * io_uring are given back. Under AddressSanitizer that includes what libc has allocated for
 * henge. */
#include "henge/henge.h"
#include "tests/inject/inject.h"
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    TRIES = 50,
    PAUSE_US = 100000, /* files are written every two seconds at most */
    WAIT_MS = 20000,
    DESCRIPTORS_MAX = 256
};

struct side {
    struct henge_config config;
    struct henge_runtime *runtime;
    struct henge_node *node;
};

static struct side own, peer; /* no call of the peer fails */
static struct henge_reader *reader;
static struct henge_events *events;
static struct henge_messenger *messenger;
static enum outcome outcome = ABSORBED;
static atomic_size_t heap_bytes;

/* Memory. */

static void *allocate(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    void *block = NULL;
    (void)context;
    (void)tag;
    if (posix_memalign(&block, alignment > 8 ? alignment : 8, bytes) != 0) {
        return NULL;
    }
    heap_bytes += bytes;
    return block;
}

static void release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context;
    (void)tag;
    heap_bytes -= bytes;
    free(block);
}

static void *resize(void *context, void *block, size_t old_bytes, size_t bytes, size_t alignment,
                    enum henge_memory_tag tag) {
    void *moved = allocate(context, bytes, alignment, tag);
    if (moved != NULL && block != NULL) {
        memcpy(moved, block, old_bytes < bytes ? old_bytes : bytes);
        release(context, block, old_bytes, tag);
    }
    return moved;
}

/* Steps. */

static enum henge_status side_create(struct side *side) {
    static const struct henge_allocator allocator = {
        .size_bytes = sizeof(allocator), .alloc = allocate, .resize = resize, .release = release};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    enum henge_status status =
        henge_runtime_create(&side->config, &options, &side->runtime, NULL, 0);
    if (status != HENGE_OK) {
        return status;
    }
    status = henge_runtime_start(side->runtime);
    if (status == HENGE_OK) {
        status = henge_node_create(side->runtime, &side->config, &side->node, NULL, 0);
    }
    if (status != HENGE_OK) {
        henge_runtime_destroy(side->runtime);
    }
    return status;
}

static void side_destroy(struct side *side) {
    henge_node_destroy(side->node);
    henge_runtime_destroy(side->runtime);
}

static enum henge_status join(void) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(peer.node);
    const char *seed = henge_address_format(&address, text);
    return henge_node_join(own.node, &seed, 1, WAIT_MS);
}

static enum henge_status key_install(void) {
    const uint8_t key[32] = {2};
    return henge_keys_install(own.node, key, WAIT_MS, NULL, 0);
}

/* To its own node, so that it has both ends of a connection. */
static enum henge_status request(void) {
    const struct henge_view *view;
    struct henge_message_event event = {0};
    struct henge_message message = {
        .size_bytes = sizeof(message), .target = HENGE_TO_MEMBER, .timeout_ms = WAIT_MS};
    henge_reader_begin(reader, &view);
    message.slot = henge_view_self(view);
    henge_reader_end(reader);
    const enum henge_status status = henge_request(messenger, &message, NULL);
    while (status == HENGE_OK && event.type != HENGE_REQUEST_ENDED) {
        if (henge_messenger_next(messenger, &event) != HENGE_OK) {
            (void)henge_messenger_wait(messenger, 100);
        } else if (event.type == HENGE_REQUEST_RECEIVED) {
            (void)!henge_reply(messenger, event.id, "ok", 2);
        }
    }
    return status == HENGE_OK ? event.status : status;
}

/* HENGE_TIMEOUT: the peer does not come to hold so many members ALIVE. */
static enum henge_status peer_counts(uint64_t alive) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    for (int ms = 0; ms < WAIT_MS; ms++) {
        if (henge_stats_get(peer.node, &stats) == HENGE_OK && stats.members_alive == alive &&
            stats.members_suspect + stats.members_dead == 0) {
            return HENGE_OK;
        }
        usleep(1000);
    }
    return HENGE_TIMEOUT;
}

static bool is_over(enum henge_status status, int try, const char *step) {
    if (status != HENGE_OK && try == TRIES) {
        fprintf(stderr, "%s: %s\n", step, henge_status_text(status));
        _exit(STUCK);
    }
    if (status != HENGE_OK) {
        outcome = REPORTED;
        usleep(try > 1 ? PAUSE_US : 0);
    }
    return status == HENGE_OK;
}

#define STEP(call)                                                                                 \
    for (int try = 1; !is_over(call, try, #call); try++) {                                         \
    }

static void live(void) {
    STEP(side_create(&own))
    STEP(henge_reader_create(own.node, "life", &reader))
    STEP(henge_events_subscribe(own.node, HENGE_EVENTS_ALL, 16, &events))
    STEP(henge_messenger_create(own.node, NULL, &messenger))
    STEP(join())
    STEP(peer_counts(2))
    STEP(henge_node_set_metadata(own.node, "rack", "7"))
    STEP(henge_node_set_weight(own.node, 2))
    STEP(henge_node_keep_ring_settings(own.node))
    STEP(request())
    STEP(key_install())
    STEP(henge_node_maintain(own.node))
    STEP(henge_node_leave(own.node, WAIT_MS))
    STEP(peer_counts(1))
    henge_messenger_destroy(messenger);
    henge_events_unsubscribe(events);
    henge_reader_destroy(reader);
    side_destroy(&own);
    STEP(side_create(&own)) /* from the files that it has left */
    side_destroy(&own);
}

/* Before and after. */

static void configure(struct side *side, const char *name, const char *transport) {
    const char *const settings[][2] = {{"name", name},           {"bind", "127.0.0.1:0"},
                                       {"transport", transport}, {"members_max", "16"},
                                       {"nodes_max", "1"},       {"vnodes", "8"},
                                       {"affinity", "none"},     {"gossip_tick_ms", "10"}};
    henge_config_init(&side->config, HENGE_PRESET_LAN);
    side->config.has_key = side->config.key[0] = 1;
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (henge_config_set(&side->config, settings[i][0], settings[i][1], NULL, 0) != HENGE_OK) {
            abort();
        }
    }
}

static int descriptors_count(void) {
    int count = 0;
    for (int fd = 0; fd < DESCRIPTORS_MAX; fd++) {
        count += fcntl(fd, F_GETFD) >= 0;
    }
    return count;
}

static int ring_mappings_count(void) {
    FILE *maps = fopen("/proc/self/maps", "re");
    char line[512];
    int count = 0;
    while (maps != NULL && fgets(line, sizeof(line), maps) != NULL) {
        count += strstr(line, "[io_uring]") != NULL;
    }
    return maps != NULL && fclose(maps) == 0 ? count : -1;
}

enum outcome life(const char *transport, const struct fault *fault, uint32_t counts[CALLS_MAX]) {
    const int before = descriptors_count();
    configure(&peer, "peer", transport);
    configure(&own, "own", transport);
    peer.config.threads = 1;
    own.config.threads = 3;
    own.config.data_dir[0] = '.';
    STEP(side_create(&peer))
    run_with_fault(live, fault, counts);
    side_destroy(&peer);
    const int descriptors = descriptors_count() - before, mappings = ring_mappings_count();
    if (heap_bytes != 0 || descriptors != 0 || mappings != 0) {
        fprintf(stderr, "left: %zu bytes, %d descriptors, %d mappings\n", (size_t)heap_bytes,
                descriptors, mappings);
        return LEAKED;
    }
    return fault->call == EVERY_CALL || counts[fault->call] >= fault->nth ? outcome : UNREACHED;
}
