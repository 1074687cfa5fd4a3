/* tests/compat/test_compat_broadcast.c - broadcasts and installed rings in a cluster of both
 * versions: the released daemons ignore them without harm, and all nodes of this version get them.
 * Tier: long. */
#include "bench/common/daemons.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <henge/installed_ring.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { OLD = 3, NEW = 3, SENT = 20, WAIT_MS = 60000 };

struct present {
    struct henge_runtime *runtime;
    struct henge_node *nodes[NEW];
    struct henge_messenger *messengers[NEW];
};

static void old_begin(struct daemon *daemons, char *directory) {
    const char *released = getenv("HENGE_RELEASED_BIN");
    cr_assert_not_null(released, "run this by tests/compat/daemons.sh");
    setenv("HENGE_BIN", released, 1);
    daemons_begin(directory);
    for (int i = 0; i < OLD; i++) {
        static const char *const names[OLD] = {"o1", "o2", "o3"};
        const char *flags[] = {"--insecure", "--join", daemons[0].address, NULL};
        flags[i == 0 ? 1 : 3] = NULL;
        cr_assert(daemon_start(&daemons[i], directory, names[i], flags));
    }
}

static void present_begin(struct present *present, const char *seed) {
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .broadcasts_max = SENT};
    struct henge_config config = nodes_config("n1", 1);
    config.transport = HENGE_TRANSPORT_AUTO;
    present->runtime = nodes_runtime(&config);
    for (int i = 0; i < NEW; i++) {
        static const char *const names[NEW] = {"n1", "n2", "n3"};
        present->nodes[i] = nodes_start(present->runtime, &config, names[i], NULL);
        cr_assert_eq(henge_node_join(present->nodes[i], &seed, 1, WAIT_MS), HENGE_OK);
        cr_assert_eq(henge_messenger_create(present->nodes[i], &options, &present->messengers[i]),
                     HENGE_OK);
    }
    for (int i = 0; i < NEW; i++) {
        cr_assert(nodes_wait_count(present->nodes[i], HENGE_ALIVE, OLD + NEW));
    }
}

static void present_end(struct present *present) {
    for (int i = 0; i < NEW; i++) {
        henge_messenger_destroy(present->messengers[i]);
        henge_node_destroy(present->nodes[i]);
    }
    henge_runtime_destroy(present->runtime);
}

/* The released daemons are sent what they do not know, and nothing comes of it. */
static void old_end(struct daemon *daemons, struct present *present, const char *directory) {
    for (int i = 0; i < OLD; i++) {
        const struct daemon *daemon = &daemons[i];
        for (uint32_t waited_ms = 0;
             waited_ms < WAIT_MS && (daemon_info(daemon, "packets_unknown") == 0 ||
                                     daemon_info(daemon, "members_alive") != OLD + NEW);
             waited_ms += 100) {
            nodes_sleep_ms(100);
        }
        cr_assert_gt(daemon_info(daemon, "packets_unknown"), 0, "it was sent some");
        cr_assert_eq(daemon_info(daemon, "packets_malformed"), 0);
        cr_assert_eq(daemon_info(daemon, "members_alive"), OLD + NEW);
    }
    cr_assert_eq(nodes_count(present->nodes[0], HENGE_ALIVE), OLD + NEW);
    present_end(present);
    for (int i = 0; i < OLD; i++) {
        cr_assert_eq(daemon_stop(&daemons[i], SIGTERM), 0);
    }
    daemons_end(directory);
}

static void send(struct henge_messenger *messenger, uint8_t number) {
    enum henge_status status;
    while ((status = henge_broadcast(messenger, &number, 1)) == HENGE_FULL) {
        nodes_sleep_ms(20);
    }
    cr_assert_eq(status, HENGE_OK);
}

/* All of them, each once, and nothing after that. */
static void expect_all(struct henge_messenger *messenger) {
    struct henge_message_event event;
    uint32_t counts[SENT] = {0}, received = 0;
    for (uint32_t waited_ms = 0; received < SENT && waited_ms < WAIT_MS; waited_ms += 100) {
        while (henge_messenger_next(messenger, &event) == HENGE_OK) {
            cr_assert_eq(event.type, HENGE_BROADCAST_RECEIVED);
            counts[*(const uint8_t *)event.payload]++;
            received++;
        }
        (void)henge_messenger_wait(messenger, 100);
    }
    cr_assert_eq(henge_messenger_next(messenger, &event), HENGE_EMPTY);
    for (uint32_t number = 0; number < SENT; number++) {
        cr_assert_eq(counts[number], 1, "broadcast %u came %u times", number, counts[number]);
    }
}

Test(compat_broadcast, released_members_ignore_broadcasts_and_the_others_get_them, .timeout = 300) {
    struct daemon daemons[OLD] = {0};
    struct present present;
    char directory[128];
    old_begin(daemons, directory);
    present_begin(&present, daemons[0].address);
    for (uint8_t number = 0; number < SENT; number++) {
        send(present.messengers[number % NEW], number);
    }
    for (int i = 0; i < NEW; i++) {
        expect_all(present.messengers[i]);
    }
    old_end(daemons, &present, directory);
}

static uint64_t installed_version(const struct henge_node *node) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(node, &stats), HENGE_OK);
    return stats.ring_installed_version;
}

static void expect_ring(const struct henge_node *node, uint64_t version) {
    for (uint32_t waited_ms = 0; installed_version(node) != version && waited_ms < WAIT_MS;
         waited_ms += 20) {
        nodes_sleep_ms(20);
    }
    cr_assert_eq(installed_version(node), version, "%s", henge_node_name(node));
}

/* Each node of this version has joined through a released daemon, which tells it of no ring. */
Test(compat_broadcast, released_members_ignore_installed_rings_and_the_others_have_them,
     .timeout = 300) {
    const struct henge_ring_member owner = {.size_bytes = sizeof(owner),
                                            .name = "n2",
                                            .vnodes = 10,
                                            .weight = 1,
                                            .ring_state = HENGE_RING_ACTIVE};
    struct daemon daemons[OLD] = {0};
    struct present present;
    char directory[128];
    old_begin(daemons, directory);
    present_begin(&present, daemons[0].address);
    for (uint64_t version = 1; version <= 3; version++) {
        struct henge_node *node = present.nodes[version % NEW];
        cr_assert_eq(henge_node_install_ring(node, version, &owner, 1, NULL, 0), HENGE_OK);
        for (int i = 0; i < NEW; i++) {
            expect_ring(present.nodes[i], version);
        }
    }
    old_end(daemons, &present, directory);
}
