/* tests/integration/test_status.c - what people and monitors ask first: status, check, wait,
 * explain, members --watch, and the completion of bash. */
#include "bench/common/daemons.h"
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { THREE = 3 };

static char directory[128];
static char output[1 << 16];
static struct daemon daemons[THREE];

static void begin(void) {
    daemons_begin(directory);
}

static void end(void) {
    for (int index = 0; index < THREE; index++) {
        daemon_stop(&daemons[index], SIGKILL);
    }
    daemons_end(directory);
}

TestSuite(status, .init = begin, .timeout = 300);

/* Runs `henge -s SOCKET words` and returns its exit code. Its output is in `output`. */
static int act(const char *words) {
    char line[512];
    snprintf(line, sizeof(line), "timeout 100 $HENGE_BIN/henge -s %s/n1.sock %s 2>&1", directory,
             words);
    return daemon_run(line, output, sizeof(output));
}

/* Until the exit code is as expected: members may be suspected for a moment. */
static bool wait_check(int code) {
    int got = -1;
    for (int tries = 0; tries < 3000 && got != code; tries++) {
        got = act("check");
        daemon_sleep_ms(20);
    }
    return got == code;
}

Test(status, a_dead_member_is_reported_explained_and_evicted) {
    static const char *const lan[] = {"--preset", "lan", NULL};
    cr_assert(daemons_cluster(daemons, THREE, directory, lan));
    cr_assert_eq(act("wait --alive 3 --ring-ready --stable"), 0, "%s", output);
    cr_expect(strstr(output, "3 members are alive after "), "%s", output);
    cr_assert(wait_check(0), "%s", output);
    cr_expect(strstr(output, "HENGE OK - all 3 members are alive and agree | alive=3 "), "%s",
              output);
    cr_expect_eq(act("check --alive 4"), 2, "%s", output);
    cr_expect_eq(act("check --json"), 0, "%s", output);
    cr_expect(strstr(output, "\"level\": \"OK\""), "%s", output);
    cr_expect_eq(act("status"), 0, "%s", output);
    cr_expect(strstr(output, "cluster    OK\nthis node  n1 at 127.0.0.1:"), "%s", output);
    cr_expect(strstr(output, "3 owners; max load 1."), "%s", output);
    cr_expect_eq(act("explain n3"), 0, "%s", output);
    cr_expect(strstr(output, "n3 is ALIVE at 127.0.0.1:") && strstr(output, "It owns "), "%s",
              output);

    cr_assert_eq(daemon_stop(&daemons[2], SIGKILL), -SIGKILL);
    cr_assert(daemon_wait_status(&daemons[0], "n3", "DEAD"));
    cr_assert(wait_check(1), "%s", output);
    cr_expect(strstr(output, "HENGE WARNING - n3 is dead: "), "%s", output);
    cr_expect_eq(act("status"), 0, "%s", output);
    cr_expect(strstr(output, "'henge evict n3' if it will not return"), "%s", output);
    cr_expect_eq(act("explain n3"), 0, "%s", output);
    cr_expect(strstr(output, "n3 has been DEAD since 2") && strstr(output, "member-failed"), "%s",
              output);
    cr_assert_eq(act("evict n3"), 0, "%s", output);
    cr_assert(wait_check(0), "%s", output);
    end();
}

Test(status, commands_say_what_is_missing) {
    cr_assert(daemon_start(&daemons[0], directory, "n1", NULL));
    cr_expect_eq(act("wait --alive 2 --timeout 1"), 1, "%s", output);
    cr_expect(strstr(output, "after 1 s: 1 of 2 members are alive"), "%s", output);
    cr_expect_eq(act("wait"), 2, "%s", output);
    cr_expect_eq(act("explain n9"), 1, "%s", output);
    cr_expect(strstr(output, "n1 does not know n9"), "%s", output);
    cr_expect_eq(act("explain"), 2, "%s", output);
    cr_expect_eq(act("explain --key 'user:17'"), 0, "%s", output);
    cr_expect(strstr(output, "Key user:17 hashes to ") && strstr(output, "n1 is owner 1"), "%s",
              output);
    cr_expect_eq(act("check --alive none"), 3, "wrong usage is unknown: %s", output);
    cr_expect_eq(act("members --watch | head -n 3"), 0, "%s", output);
    cr_expect(strstr(output, "\nn1 ") && strstr(output, "1 alive in view "), "%s", output);
    cr_assert_eq(daemon_stop(&daemons[0], SIGKILL), -SIGKILL);
    /* The command waits for up to 10 s while any daemon is starting, such as another test's. */
    cr_expect_eq(act("check --timeout 60"), 2, "%s", output);
    cr_expect(strstr(output, "HENGE CRITICAL - no daemon answers at "), "%s", output);
    end();
}

/* bash completes `henge $words`, as if Tab was pressed behind the last one. */
static void expect_completed(const char *words, const char *expected) {
    char line[512];
    snprintf(line, sizeof(line),
             "PATH=$HENGE_BIN:$PATH bash -c 'source <(henge completion bash); "
             "COMP_WORDS=(henge %s); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _henge; "
             "echo \"${COMPREPLY[*]}\"' 2>&1",
             words);
    cr_expect_eq(daemon_run(line, output, sizeof(output)), 0, "%s", output);
    cr_expect_str_eq(output, expected, "%s", words);
}

Test(status, bash_completes_commands_and_options) {
    expect_completed("stat", "status\n");
    expect_completed("cluster st", "status stop start\n");
    expect_completed("lookup --ex", "--explain\n");
    expect_completed("cluster up --cou", "--count\n");
    end();
}
