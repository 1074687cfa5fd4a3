/* tests/integration/test_operator.c - what an operator needs to find a problem: who died, when and
 * why, warnings of the daemon about itself, and a control socket that always answers. */
#include "bench/common/daemons.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

enum { THREE = 3, SILENT_CLIENTS = 80 };

static char directory[128];
static struct daemon daemons[THREE];

static void begin(void) {
    daemons_begin(directory);
}

static void end(void) {
    for (size_t i = 0; i < THREE; i++) {
        daemon_stop(&daemons[i], SIGKILL);
    }
    daemons_end(directory);
}

TestSuite(operator, .init = begin, .timeout = 300);

/* For tests in which some members die: with the LOCAL preset, one that stands still for a second
 * because the machine is busy dies, too. */
static const char *const lan[] = {"--preset", "lan", NULL};

/* Waits until a line of the daemon's log matches the grep pattern. */
static void expect_log(const struct daemon *daemon, const char *pattern) {
    char command[512];
    snprintf(command, sizeof(command), "grep -qs '%s' %s/%s.log", pattern, daemon->directory,
             daemon->name);
    uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;
    while (daemon_run(command, NULL, 0) != 0) {
        cr_assert_lt(daemon_now_ms(), until_ms, "no \"%s\" in the log of %s", pattern,
                     daemon->name);
        daemon_sleep_ms(50);
    }
}

/* Returns a text field of the first former member, or "" if there is none. */
static const char *former_text(const struct daemon *daemon, const char *key) {
    static char text[256];
    json_t *reply = daemon_ask(daemon, "members");
    const json_t *first = json_array_get(json_object_get(reply, "former"), 0);
    const char *found = json_string_value(json_object_get(first, key));
    snprintf(text, sizeof(text), "%s", found != NULL ? found : "");
    json_decref(reply);
    return text;
}

static void expect_hint(const struct daemon *daemon, const char *verb, const char *wanted) {
    json_t *reply = daemon_ask(daemon, verb);
    const char *hint = json_string_value(json_object_get(reply, "hint"));
    cr_expect(wanted == NULL ? hint == NULL : hint != NULL && strstr(hint, wanted) != NULL,
              "%s: %s", verb, hint != NULL ? hint : "no hint");
    json_decref(reply);
}

Test(operator, finds_in_the_log_who_died_left_was_evicted_or_returned) {
    cr_assert(daemons_cluster(daemons, THREE, directory, lan));
    expect_log(&daemons[0], "info  member n2 joined (127.0.0.1:[0-9]*, zone b)");
    daemon_stop(&daemons[1], SIGKILL);
    expect_log(&daemons[0], "warn  member n2 is dead: .*(127.0.0.1:[0-9]*, zone b)");
    cr_expect_str_eq(former_text(&daemons[0], "name"), "n2");
    cr_expect_str_eq(former_text(&daemons[0], "status"), "DEAD");
    cr_expect_str_eq(former_text(&daemons[0], "zone"), "b");
    cr_expect_neq(former_text(&daemons[0], "reason")[0], '\0');

    const char *flags[] = {"--preset", "lan", "--join", daemons[0].address, NULL};
    cr_assert(daemon_start(&daemons[1], directory, "n2", flags));
    expect_log(&daemons[0], "member n2 is back after [0-9.]* ");
    cr_expect_str_eq(former_text(&daemons[0], "name"), "");

    cr_assert_eq(daemon_stop(&daemons[1], SIGTERM), 0);
    expect_log(&daemons[0], "member n2 left");
    json_decref(daemon_ask(&daemons[0], "evict n3"));
    expect_log(&daemons[0], "member n3 was evicted");
    expect_log(&daemons[2], "n3: evicted by an operator on n1: .*henge join HOST:PORT");
    expect_hint(&daemons[2], "lookup key", "henge join HOST:PORT");
    expect_hint(&daemons[2], "drain", "n3 was evicted from the cluster");
    end();
}

/* The library has forgotten the member; the daemon must still list it. */
Test(operator, sees_dead_members_longer_than_the_library_keeps_them) {
    const char *flags[] = {"--preset", "lan", "--dead-shown-s", "1", NULL};
    cr_assert(daemons_cluster(daemons, THREE, directory, flags));
    daemon_stop(&daemons[1], SIGKILL);
    expect_log(&daemons[0], "member n2 is dead");
    uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;
    while (daemon_status_of(&daemons[0], "n2")[0] != '\0') {
        cr_assert_lt(daemon_now_ms(), until_ms, "the library still shows it");
        daemon_sleep_ms(50);
    }
    cr_expect_str_eq(former_text(&daemons[0], "name"), "n2");
    const char *since = former_text(&daemons[0], "since"); /* 2026-12-19T18:32:18.870Z */
    cr_expect(strlen(since) == 24 && since[10] == 'T' && since[23] == 'Z', "%s", since);
    json_decref(daemon_ask(&daemons[0], "evict n2"));
    cr_expect_str_eq(former_text(&daemons[0], "status"), "EVICTED");
    end();
}

Test(operator, sees_dead_members_after_a_restart_of_the_daemon) {
    const char *flags[] = {"--preset", "lan", "--data-dir", directory, NULL};
    cr_assert(daemons_cluster(daemons, THREE, directory, flags));
    daemon_stop(&daemons[1], SIGKILL);
    expect_log(&daemons[0], "member n2 is dead");
    cr_assert_eq(daemon_stop(&daemons[0], SIGTERM), 0);
    cr_assert(daemon_start(&daemons[0], directory, "n1", flags));
    cr_expect_str_eq(former_text(&daemons[0], "name"), "n2");
    cr_expect_str_eq(former_text(&daemons[0], "status"), "DEAD");
    end();
}

Test(operator, is_warned_if_a_node_is_alone) {
    const char *flags[] = {"--join", "127.0.0.1:1", NULL}; /* nobody listens there */
    cr_assert(daemon_start(&daemons[0], directory, "lone", flags));
    expect_hint(&daemons[0], "lookup key", "no seed (127.0.0.1:1) has answered");
    expect_hint(&daemons[0], "info", "has not joined");
    expect_hint(&daemons[0], "ring", "has not joined");
    expect_log(&daemons[0], "lone will keep retrying its seeds");
    /* The first node of a cluster has no seeds, or only itself, so there is no reason to warn. */
    cr_assert(daemon_start(&daemons[1], directory, "first", NULL));
    expect_hint(&daemons[1], "lookup key", NULL);
    const char *own[] = {"--bind", "127.26.9.1:26900", "--join", "127.26.9.1:26900", NULL};
    cr_assert(daemon_start(&daemons[2], directory, "own", own));
    expect_hint(&daemons[2], "lookup key", NULL);
    expect_log(&daemons[2], "no seed other than itself");
    end();
}

/* This node cannot know whether the others have died or whether it is cut off. */
Test(operator, is_warned_if_a_node_has_lost_most_members) {
    cr_assert(daemons_cluster(daemons, THREE, directory, lan));
    expect_hint(&daemons[0], "lookup key", NULL);
    daemon_stop(&daemons[1], SIGKILL);
    expect_log(&daemons[0], "member n2 is dead");
    expect_hint(&daemons[0], "lookup key", NULL);
    daemon_stop(&daemons[2], SIGKILL);
    expect_log(&daemons[0], "member n3 is dead");
    expect_hint(&daemons[0], "lookup key", "2 of 3 members are unreachable from n1");
    json_decref(daemon_ask(&daemons[0], "evict --yes n2"));
    json_decref(daemon_ask(&daemons[0], "evict --yes n3"));
    expect_hint(&daemons[0], "lookup key", NULL);
    end();
}

/* Runs a `henge join` that must fail with this message. On a busy machine the time may be up before
 * the resolver has answered. */
static void expect_join_failure(const struct daemon *daemon, const char *seed, const char *wanted) {
    const uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;
    char command[512], output[1024];
    snprintf(command, sizeof(command), "%s/henge -s %s/%s.sock join --timeout 1 %s 2>&1",
             daemon_bin(), daemon->directory, daemon->name, seed);
    do {
        cr_assert_eq(daemon_run(command, output, sizeof(output)), 1, "%s", output);
    } while (strstr(output, wanted) == NULL && daemon_now_ms() < until_ms);
    cr_expect_not_null(strstr(output, wanted), "%s", output);
}

Test(operator, is_told_why_a_join_fails) {
    const char *flags[] = {"--join", "127.0.0.1:1", NULL};
    cr_assert(daemon_start(&daemons[0], directory, "lone", flags));
    expect_log(&daemons[0], "lone will keep retrying its seeds");
    expect_join_failure(&daemons[0], "no.such.host.invalid:7946",
                        "no.such.host.invalid:7946 cannot be resolved");
    expect_join_failure(&daemons[0], daemons[0].address, "is this node itself");
    expect_join_failure(&daemons[0], "127.0.0.1:99999", "a port from 1 to 65535");
    end();
}

Test(operator, gets_the_new_owners_after_members_wait) {
    /* The ring follows this much later. */
    const char *slow[] = {DAEMON_PATIENT, "--publish-window-ms", "1500", NULL};
    cr_assert(daemon_start(&daemons[0], directory, "n1", slow));
    const char *joins[] = {DAEMON_PATIENT, "--join", daemons[0].address, NULL};
    cr_assert(daemon_start(&daemons[1], directory, "n2", joins));
    json_decref(daemon_ask(&daemons[0], "members --wait 2"));
    json_t *reply = daemon_ask(&daemons[0], "lookup key -n 2");
    cr_expect_eq(json_array_size(json_object_get(reply, "owners")), 2);
    json_decref(reply);
    end();
}

Test(operator, can_use_the_control_socket_again_after_it_was_deleted) {
    char path[256];
    cr_assert(daemon_start(&daemons[0], directory, "a", NULL));
    snprintf(path, sizeof(path), "%s/a.sock", directory);
    cr_assert_eq(unlink(path), 0);
    expect_log(&daemons[0], "control socket .* was deleted and has been recreated");
    cr_expect_neq(daemon_info(&daemons[0], "pid"), 0);
    end();
}

Test(operator, gets_an_answer_despite_many_idle_connections) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    cr_assert(daemon_start(&daemons[0], directory, "a", NULL));
    snprintf(address.sun_path, sizeof(address.sun_path), "%.90s/a.sock", directory);
    for (int i = 0; i < SILENT_CLIENTS; i++) { /* kept open until the test ends */
        int fd = socket(AF_UNIX, SOCK_STREAM, 0);
        cr_assert(fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0);
    }
    cr_expect_eq(daemon_info(&daemons[0], "pid"), (uint64_t)daemons[0].pid);
    end();
}

Test(operator, does_not_end_a_daemon_by_a_hangup_signal_alone) {
    cr_assert(daemon_start(&daemons[0], directory, "a", NULL));
    cr_assert_eq(kill(daemons[0].pid, SIGHUP), 0);
    expect_log(&daemons[0], "SIGHUP: reloading the settings");
    cr_expect_eq(daemon_info(&daemons[0], "pid"), (uint64_t)daemons[0].pid);
    cr_expect_eq(daemon_stop(&daemons[0], SIGTERM), 0);
    end();
}

static int screen; /* the other end of the daemon's terminal */

/* Started as by a shell, with its output in a file. */
static void take_terminal(void) {
    (void)setsid();
    int terminal = open(ptsname(screen), O_RDWR);
    if (terminal < 0 || ioctl(terminal, TIOCSCTTY, 0) != 0) {
        _exit(126);
    }
    close(terminal);
    close(screen);
}

Test(operator, ends_a_daemon_by_closing_its_terminal) {
    int status = 0;
    screen = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC);
    cr_assert(screen >= 0 && grantpt(screen) == 0 && unlockpt(screen) == 0);
    daemon_spawn(&daemons[0], directory, "a", NULL, take_terminal);
    cr_assert(daemon_wait_up(&daemons[0]));
    cr_assert_eq(kill(daemons[0].pid, SIGHUP), 0);
    expect_log(&daemons[0], "SIGHUP: reloading the settings");
    close(screen);
    expect_log(&daemons[0], "the terminal was closed: stopping");
    cr_assert_eq(waitpid(daemons[0].pid, &status, 0), daemons[0].pid);
    cr_expect(WIFEXITED(status) && WEXITSTATUS(status) == 0, "%d", status);
    daemons[0].pid = 0;
    end();
}

/* Runs a daemon as process 1 of a namespace, which gets SIGTERM twice. Returns its exit code. */
static int code_after_two_signals(const struct daemon *seed) {
    char command[1024];
    struct daemon b = {.name = "b"};
    snprintf(b.directory, sizeof(b.directory), "%s", directory);
    snprintf(
        command, sizeof(command),
        "unshare --pid --fork sh -c 'exec %s/henged --preset local --name b --key-file "
        "%s/key --bind 127.0.0.1:0 --control %s/b.sock --join %s 2>%s/b.log'; echo $? >%s/code",
        daemon_bin(), directory, directory, seed->address, directory, directory);
    pid_t shell = fork();
    if (shell == 0) {
        execl("/bin/sh", "sh", "-c", command, (char *)NULL);
        _exit(127);
    }
    expect_log(&b, "joined the cluster");
    kill(seed->pid, SIGSTOP); /* nobody acknowledges the leave, so it takes 5 s */
    cr_assert_eq(waitpid(seed->pid, NULL, WUNTRACED), seed->pid);
    /* The shell's child is unshare, and its child is henged. */
    snprintf(command, sizeof(command), "kill -TERM $(pgrep -P $(pgrep -P %d))", (int)shell);
    cr_assert_eq(daemon_run(command, NULL, 0), 0);
    expect_log(&b, "SIGTERM: stopping");
    daemon_sleep_ms(1200); /* an earlier signal would count as the same request */
    daemon_run(command, NULL, 0);
    cr_assert_eq(waitpid(shell, NULL, 0), shell);
    kill(seed->pid, SIGCONT);
    snprintf(command, sizeof(command), "exit $(cat %s/code; rm %s/b.log)", directory, directory);
    return daemon_run(command, NULL, 0);
}

/* In a container the daemon may be process 1. The kernel does not end it by a signal without a
 * handler. On a busy machine it may have left before the second signal. */
Test(operator, ends_process_1_with_a_second_signal) {
    int code = 0;
    if (daemon_run("unshare --pid --fork true 2>/dev/null", NULL, 0) != 0) {
        cr_skip_test("needs root and namespaces");
    }
    cr_assert(daemon_start(&daemons[0], directory, "a", NULL));
    for (int tries = 0; tries < 5 && code == 0; tries++) {
        code = code_after_two_signals(&daemons[0]);
    }
    cr_expect_eq(code, 143, "%d", code);
    end();
}
