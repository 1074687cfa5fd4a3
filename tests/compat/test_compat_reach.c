/* tests/compat/test_compat_reach.c - a member advertises a wrong address in a cluster of both
 * versions. Tier: long. */
#include "bench/common/daemons.h"
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { THREE = 3, LOST = 3, FOUR = 4, WAIT_MS = 100000, CALM_TRIES = 100 };
enum { LOG_WAIT_MS = 10000, ATTEMPTS = 8 };

static char present[512];

static void use(bool is_released) {
    const char *released = getenv("HENGE_RELEASED_BIN");
    cr_assert_not_null(released, "run this by tests/compat/daemons.sh");
    setenv("HENGE_BIN", is_released ? released : present, 1);
}

/* Returns whether the member is in the ring of this daemon. */
static bool is_owner(const struct daemon *daemon) {
    const char *status = daemon_status_of(daemon, "lost");
    const bool is_held = strcmp(status, "ALIVE") == 0 || strcmp(status, "SUSPECT") == 0;
    return is_held && strcmp(daemon_text_of(daemon, "lost", "ring_state"), "active") == 0;
}

/* Waits until the member owns nothing in CALM_TRIES checks in a row. */
static bool wait_out(const struct daemon *daemons) {
    const uint64_t until_ms = daemon_now_ms() + WAIT_MS;
    int calm = 0;
    while (calm < CALM_TRIES && daemon_now_ms() < until_ms) {
        bool owns = false;
        for (int index = 0; index < THREE; index++) {
            owns |= is_owner(&daemons[index]);
        }
        calm = owns ? 0 : calm + 1;
        daemon_sleep_ms(20);
    }
    return calm == CALM_TRIES;
}

/* Waits until at least one daemon has logged it. The others may hear the verdict from that one. */
static bool wait_log(const char *directory, const char *words) {
    const uint64_t until_ms = daemon_now_ms() + LOG_WAIT_MS;
    char command[512];
    snprintf(command, sizeof(command), "cat '%s'/n?.log | grep -qF -- '%s'", directory, words);
    while (daemon_run(command, NULL, 0) != 0) {
        if (daemon_now_ms() >= until_ms) {
            return false;
        }
        daemon_sleep_ms(20);
    }
    return true;
}

/* Bit i is set if daemon i has the released version. Returns false if no daemon has logged
 * `words`, which may be NULL. */
static bool play(unsigned released, const char *words) {
    struct daemon daemons[FOUR] = {0};
    char directory[128];
    daemons_begin(directory);
    for (int index = 0; index < FOUR; index++) {
        static const char *const names[FOUR] = {"n1", "n2", "n3", "lost"};
        const char *flags[] = {"--preset",    "local",        "--join", daemons[0].address,
                               "--advertise", "127.0.0.77:9", NULL};
        flags[index == 0 ? 2 : index < LOST ? 4 : 6] = NULL;
        use((released >> index & 1) != 0);
        cr_assert(daemon_start(&daemons[index], directory, names[index], flags));
    }
    use(false);
    cr_assert(wait_out(daemons), "released: %x", released);
    const bool is_logged = words == NULL || wait_log(directory, words);
    for (int index = 0; index < FOUR; index++) {
        cr_assert_eq(daemon_stop(&daemons[index], SIGTERM), 0);
    }
    daemons_end(directory);
    return is_logged;
}

static void begin(void) {
    snprintf(present, sizeof(present), "%s", daemon_bin());
}

Test(compat_reach, an_unreachable_released_member_leaves_the_ring, .init = begin, .timeout = 300) {
    /* The member must leave the ring every time. Its peers can diagnose the cause only during its
     * first few deaths (reachability.h), and a stall of the machine can make them miss those. */
    int attempts = 1;
    while (!play(1 << LOST, "is unreachable at 127.0.0.77:9; check its `advertise`")) {
        cr_assert_lt(attempts++, ATTEMPTS, "no daemon has logged the cause");
    }
}

Test(compat_reach, an_unreachable_member_is_found_by_a_cluster_of_both_versions, .init = begin,
     .timeout = 300) {
    (void)play(1 << 0, NULL);
    (void)play(1 << 0 | 1 << LOST, NULL);
}
