/* tests/integration/test_reach.c - a member that advertises an address that nobody can reach, and a
 * member that answers from another address than its own. */
#include "bench/common/daemons.h"
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { THREE = 3, LOST = 3, FOUR = 4, KEYS = 40, TRIES_MAX = 3000 };

static char directory[128];
static struct daemon daemons[FOUR];

static void begin(void) {
    daemons_begin(directory);
    setenv("D", directory, 1);
}

static void end(void) {
    for (int index = 0; index < FOUR; index++) {
        cr_assert_eq(daemon_stop(&daemons[index], SIGTERM), 0);
    }
    daemons_end(directory);
}

TestSuite(reach, .init = begin, .timeout = 300);

/* Opens a socket at which the test receives packets and does not answer. */
static int silent_socket(char text_out[64]) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t bytes = sizeof(address);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    cr_assert_eq(getsockname(fd, (struct sockaddr *)&address, &bytes), 0);
    snprintf(text_out, 64, "127.0.0.1:%u", ntohs(address.sin_port));
    return fd;
}

static bool names_lost(const json_t *owners) {
    size_t index;
    json_t *owner;
    json_array_foreach(owners, index, owner) {
        const char *name = json_string_value(json_object_get(owner, "name"));
        if (name != NULL && strcmp(name, "lost") == 0) {
            return true;
        }
    }
    return false;
}

/* Returns for how many keys this daemon lists the member. `list` is "owners" or "pending". */
static int keys_of_lost(const struct daemon *daemon, const char *list) {
    int count = 0;
    for (int key = 0; key < KEYS; key++) {
        char name[16];
        snprintf(name, sizeof(name), "k%d", key);
        json_t *document = daemon_lookup(daemon, name, 1);
        cr_assert_not_null(document);
        count += names_lost(json_object_get(document, list));
        json_decref(document);
    }
    return count;
}

static bool wait_log(const char *name, const char *words) {
    char command[512];
    snprintf(command, sizeof(command), "grep -qF -- '%s' \"$D/%s.log\"", words, name);
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        if (daemon_run(command, NULL, 0) == 0) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    return false;
}

Test(reach, a_member_with_a_wrong_address_owns_no_keys_and_all_log_why) {
    char wrong[64];
    char words[256];
    int fd = silent_socket(wrong);
    cr_assert(daemons_cluster(daemons, THREE, directory, NULL));
    const char *flags[] = {"--preset",    "local", "--join", daemons[0].address,
                           "--advertise", wrong,   NULL};
    cr_assert(daemon_start(&daemons[LOST], directory, "lost", flags));
    snprintf(words, sizeof(words),
             "no member can reach this node at %s, so it owns no keys; check `advertise` and that "
             "UDP port %s is open",
             wrong, strrchr(wrong, ':') + 1);
    cr_assert(wait_log("lost", words));
    for (int index = 0; index < THREE; index++) {
        cr_assert(daemon_wait_status(&daemons[index], "lost", "DEAD"));
        cr_assert(wait_log(daemons[index].name, "member lost is dead: did not answer probes"));
    }
    for (int round = 0; round < 5; round++) {
        for (int index = 0; index < FOUR; index++) {
            cr_assert_eq(keys_of_lost(&daemons[index], "owners"), 0, "%s", daemons[index].name);
        }
        /* A member that stood still may look for it once more: it joins until the next verdict. */
        const uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;
        while (keys_of_lost(&daemons[round % THREE], "pending") > 0) {
            cr_assert_lt(daemon_now_ms(), until_ms, "%s", daemons[round % THREE].name);
        }
    }
    cr_assert(daemons_wait_agreement(daemons, FOUR), "its own ring is that of the others");
    close(fd);
    end();
}

/* The member is bound to all addresses, so the test has a network of its own. It is probed at
 * 127.0.0.2 and answers from 127.0.0.1. */
Test(reach, a_member_that_answers_from_another_address_has_a_round_trip_time) {
    if (unshare(CLONE_NEWNET) != 0) {
        daemons_end(directory);
        cr_skip_test("needs root and namespaces");
    }
    cr_assert_eq(daemon_run("PATH=$PATH:/usr/sbin ip link set lo up", NULL, 0), 0);
    cr_assert(daemons_cluster(daemons, THREE, directory, NULL));
    const char *flags[] = {"--preset",         "local",          "--join",
                           daemons[0].address, "--bind",         "0.0.0.0:7946",
                           "--advertise",      "127.0.0.2:7946", NULL};
    cr_assert(daemon_start(&daemons[LOST], directory, "other", flags));
    for (int index = 0; index < THREE; index++) {
        int tries = 0;
        while (daemon_number_of(&daemons[index], "other", "rtt_us") == 0) {
            cr_assert_lt(tries++, TRIES_MAX, "%s has no round trip", daemons[index].name);
            daemon_sleep_ms(20);
        }
    }
    end();
}
