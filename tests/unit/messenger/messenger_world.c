#include "tests/unit/messenger/messenger_world.h"
#include "base/clock.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

enum { LOG_LINES_MAX = 256, LOG_LINE_BYTES = 512 };

static pthread_mutex_t log_lock = PTHREAD_MUTEX_INITIALIZER;
static char log_lines[LOG_LINES_MAX][LOG_LINE_BYTES];
static uint32_t log_count;

static void log_keep(void *context, enum henge_log_level level, const char *line) {
    (void)context, (void)level;
    pthread_mutex_lock(&log_lock);
    if (log_count < LOG_LINES_MAX) {
        (void)snprintf(log_lines[log_count++], LOG_LINE_BYTES, "%s", line);
    }
    pthread_mutex_unlock(&log_lock);
}

uint32_t world_logged(const char *text) {
    uint32_t count = 0;
    pthread_mutex_lock(&log_lock);
    for (uint32_t i = 0; i < log_count; i++) {
        count += strstr(log_lines[i], text) != NULL;
    }
    pthread_mutex_unlock(&log_lock);
    return count;
}

static struct henge_runtime *runtime_start(const struct henge_config *config) {
    static const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_INFO, .write = log_keep};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    struct henge_runtime *runtime;
    char reason[HENGE_REASON_BYTES] = "";
    cr_assert_eq(henge_runtime_create(config, &options, &runtime, reason, sizeof(reason)), HENGE_OK,
                 "%s", reason);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    return runtime;
}

static size_t ring_members(struct henge_reader *reader) {
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    const size_t count = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(reader);
    return count;
}

static void work(const struct world *world) {
    uint64_t next_ns;
    if (world->has_loop) {
        cr_assert_eq(henge_runtime_poll(world->runtime, clock_monotonic_ns(), &next_ns), HENGE_OK);
    }
}

void world_await_ring(const struct world *world, uint32_t viewer, uint32_t members) {
    const uint64_t end_ns = clock_monotonic_ns() + 30 * NS_PER_S;
    while (ring_members(world->readers[viewer]) != members) {
        cr_assert_lt(clock_monotonic_ns(), end_ns, "the ring has another number of members");
        work(world);
        nodes_sleep_ms(1);
    }
}

void world_begin(struct world *world, uint32_t nodes, const struct world_options *options) {
    struct henge_config config = nodes_config("n0", options->has_loop ? 0 : 1);
    struct henge_messenger_options messenger = options->messenger;
    char name[16];
    *world = (struct world){.count = nodes, .has_loop = options->has_loop};
    messenger.size_bytes = sizeof(messenger);
    config.transport = options->transport;
    config.insecure = !options->is_encrypted;
    if (options->is_encrypted) {
        config.has_key = 1;
        memset(config.key, 7, sizeof(config.key));
    }
    if (options->is_storage) {
        cr_assert_eq(henge_config_set(&config, "ring.policy", "storage", NULL, 0), HENGE_OK);
    }
    world->runtime = runtime_start(&config);
    for (uint32_t i = 0; i < nodes; i++) {
        (void)snprintf(name, sizeof(name), "n%u", i);
        world->nodes[i] =
            nodes_start(world->runtime, &config, name, i > 0 ? world->nodes[0] : NULL);
        cr_assert_eq(henge_reader_create(world->nodes[i], "test", &world->readers[i]), HENGE_OK);
    }
    for (uint32_t i = 0; i < nodes; i++) {
        world_await_ring(world, i, nodes);
        cr_assert_eq(henge_messenger_create(world->nodes[i], &messenger, &world->messengers[i]),
                     HENGE_OK);
    }
}

void world_end(struct world *world) {
    for (uint32_t i = 0; i < world->count; i++) {
        if (world->messengers[i] != NULL) {
            henge_messenger_destroy(world->messengers[i]);
        }
        if (world->nodes[i] != NULL) {
            henge_reader_destroy(world->readers[i]);
            henge_node_destroy(world->nodes[i]);
        }
    }
    henge_runtime_destroy(world->runtime);
}

uint32_t world_slot(struct world *world, uint32_t viewer, uint32_t node) {
    const struct henge_view *view;
    struct henge_member member = {.slot = HENGE_NO_SLOT};
    char name[16];
    (void)snprintf(name, sizeof(name), "n%u", node);
    henge_reader_begin(world->readers[viewer], &view);
    cr_assert_eq(henge_members_find(view, name, &member), HENGE_OK);
    henge_reader_end(world->readers[viewer]);
    return member.slot;
}

void world_serve(struct world *world, uint32_t node, const struct henge_message_event *event) {
    if (event->type == HENGE_REQUEST_RECEIVED) {
        cr_assert_eq(
            henge_reply(world->messengers[node], event->id, event->payload, event->payload_bytes),
            HENGE_OK);
        world->served[node]++;
    }
}

struct henge_message_event world_await(struct world *world, uint32_t node, uint32_t polled) {
    struct henge_message_event event;
    uint64_t next_ns;
    const uint64_t end_ns = clock_monotonic_ns() + 30 * NS_PER_S;
    while (clock_monotonic_ns() < end_ns) {
        work(world);
        for (uint32_t i = 0; i < world->count; i++) {
            struct henge_messenger *messenger = world->messengers[i];
            if (messenger == NULL || (polled & 1u << i) == 0) {
                continue;
            }
            while (henge_messenger_next(messenger, &event) == HENGE_OK) {
                if (i == node) {
                    return event;
                }
                world_serve(world, i, &event);
            }
            cr_assert_eq(henge_messenger_poll(messenger, clock_monotonic_ns(), &next_ns), HENGE_OK);
        }
    }
    cr_assert_fail("n%u has no event", node);
    return event;
}

uint64_t world_hash_of(struct world *world, uint32_t first, uint32_t second) {
    const uint32_t slots[] = {world_slot(world, 0, first), world_slot(world, 0, second)};
    const struct henge_view *view;
    struct henge_route route;
    uint64_t hash = 0;
    henge_reader_begin(world->readers[0], &view);
    do {
        hash += UINT64_MAX / 1000;
        cr_assert_eq(henge_ring_owners(henge_view_ring(view, HENGE_RING_CURRENT), hash, 2, &route),
                     HENGE_OK);
    } while (route.owners[0].slot != slots[0] || route.owners[1].slot != slots[1]);
    henge_reader_end(world->readers[0]);
    return hash;
}

void world_crash(struct world *world, uint32_t node) {
    henge_messenger_destroy(world->messengers[node]);
    henge_reader_destroy(world->readers[node]);
    henge_node_destroy(world->nodes[node]);
    world->messengers[node] = NULL;
    world->nodes[node] = NULL;
}
