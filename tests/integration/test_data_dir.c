/* tests/integration/test_data_dir.c - what a daemon keeps in its data_dir, and how it copes with a
 * full or read-only disk, a wrong clock, and a system without /proc. */
#include "bench/common/daemons.h"
#include <criterion/criterion.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

enum { TWO_YEARS_S = 2 * 365 * 24 * 3600, LOOKS_MAX = 3000 };

static char directory[128];
static char data[160]; /* the data_dir */
static struct daemon daemons[2];

static void begin(void) {
    char line[256];
    daemons_begin(directory);
    snprintf(data, sizeof(data), "%s/data", directory);
    snprintf(line, sizeof(line), "mkdir %s", data);
    cr_assert_eq(daemon_run(line, NULL, 0), 0);
}

static void end(void) {
    for (size_t i = 0; i < 2; i++) {
        daemon_stop(&daemons[i], SIGKILL);
    }
    daemons_end(directory);
}

TestSuite(data_dir, .init = begin, .timeout = 300);

static bool log_has(const char *name, const char *pattern) {
    char line[512];
    snprintf(line, sizeof(line), "grep -q '%s' %s/%s.log", pattern, directory, name);
    return daemon_run(line, NULL, 0) == 0;
}

static bool log_wait(const char *name, const char *pattern) {
    for (int looks = 0; looks < LOOKS_MAX && !log_has(name, pattern); looks++) {
        daemon_sleep_ms(20);
    }
    return log_has(name, pattern);
}

static char output[1024];

static bool act(const struct daemon *daemon, const char *words) {
    char line[512];
    snprintf(line, sizeof(line), "timeout 60 %s/henge -s %s/%s.sock %s 2>&1", daemon_bin(),
             directory, daemon->name, words);
    const bool is_done = daemon_run(line, output, sizeof(output)) == 0;
    if (!is_done) {
        fprintf(stderr, "henge %s: %s\n", words, output);
    }
    return is_done;
}

/* ---- an operator's settings ---- */

static void restart(int signal, const char *weight) {
    const char *flags[] = {"--data-dir", data, "--weight", weight, NULL};
    daemon_stop(&daemons[0], signal);
    cr_assert(daemon_start(&daemons[0], directory, "n", flags));
}

Test(data_dir, keeps_a_drain_and_a_weight_over_a_restart) {
    struct daemon *n = &daemons[0];
    restart(0, "1");
    cr_assert(act(n, "drain") && act(n, "set-weight 3"));
    restart(SIGTERM, "1");
    cr_expect_str_eq(daemon_text_of(n, "n", "ring_state"), "draining");
    cr_expect_eq(daemon_number_of(n, "n", "weight"), 3);
    cr_assert(act(n, "activate"));
    restart(SIGKILL, "1");
    cr_expect_str_eq(daemon_text_of(n, "n", "ring_state"), "active");
    cr_expect_eq(daemon_number_of(n, "n", "weight"), 3);
    restart(SIGKILL, "2");
    cr_expect_eq(daemon_number_of(n, "n", "weight"), 2, "the configuration has changed since");
    end();
}

/* ---- a ring that is saved ---- */

/* Not /dev/stdout: a henge that renames a file over its target would replace the device. */
Test(data_dir, ring_can_be_saved_to_a_pipe) {
    char line[1024];
    cr_assert(daemon_start(&daemons[0], directory, "n", NULL));
    snprintf(line, sizeof(line),
             "cd %s && ring='%s/henge -s n.sock ring --save' && $ring one >table && "
             "$ring /dev/fd/1 | cmp - one && $ring /dev/fd/1 >two && cmp one two && "
             "ln -s two link && $ring link >table && test -L link && cmp one two",
             directory, daemon_bin());
    cr_expect_eq(daemon_run(line, NULL, 0), 0);
    end();
}

/* ---- a clock that was years ahead ---- */

static void with_wrong_clock(void) {
    char path[160], options[512];
    const char *asan = getenv("ASAN_OPTIONS");
    snprintf(path, sizeof(path), "%s/clock", directory);
    snprintf(options, sizeof(options), "%s:verify_asan_link_order=0", asan == NULL ? "" : asan);
    setenv("HENGE_TEST_CLOCK", path, 1);
    setenv("ASAN_OPTIONS", options, 1);
    setenv("LD_PRELOAD", WALL_CLOCK_LIBRARY, 1);
}

static void clock_set(long wrong_by_s) {
    char line[256];
    snprintf(line, sizeof(line), "echo %ld > %s/clock", wrong_by_s, directory);
    cr_assert_eq(daemon_run(line, NULL, 0), 0);
}

static void start_with_clock(long wrong_by_s) {
    const char *flags[] = {"--data-dir", data, "--join", daemons[0].address, NULL};
    daemon_stop(&daemons[1], SIGKILL);
    clock_set(wrong_by_s);
    daemon_spawn(&daemons[1], directory, "b", flags, with_wrong_clock);
    cr_assert(daemon_wait_up(&daemons[1]));
}

/* Years ahead, so no member accepts this generation. */
static void start_locked_out(void) {
    cr_assert(daemon_start(&daemons[0], directory, "a", NULL));
    start_with_clock(TWO_YEARS_S);
    for (int looks = 0; looks < LOOKS_MAX && daemon_info(&daemons[0], "updates_refused") == 0;
         looks++) {
        daemon_sleep_ms(20);
    }
    cr_assert_gt(daemon_info(&daemons[0], "updates_refused"), 0);
    cr_assert_str_eq(daemon_status_of(&daemons[0], "b"), "");
}

Test(data_dir, with_a_generation_years_ahead_does_not_lock_a_node_out) {
    start_locked_out();
    start_with_clock(0);
    cr_assert(daemon_wait_status(&daemons[0], "b", "ALIVE"));
    /* Once a generation was accepted, later ones are higher, whatever the clock says. */
    const uint64_t accepted = daemon_number_of(&daemons[0], "b", "generation");
    char line[256];
    snprintf(line, sizeof(line), "grep -q 'accepted %llu' %s/b.generation",
             (unsigned long long)accepted, data);
    for (int looks = 0; looks < LOOKS_MAX && daemon_run(line, NULL, 0) != 0; looks++) {
        daemon_sleep_ms(20);
    }
    start_with_clock(-TWO_YEARS_S);
    cr_expect_gt(daemon_number_of(&daemons[1], "b", "generation"), accepted);
    end();
}

Test(data_dir, does_not_lock_a_node_out_when_the_clock_is_set_back_while_it_runs) {
    start_locked_out();
    clock_set(0);
    cr_assert(daemon_wait_status(&daemons[0], "b", "ALIVE"));
    end();
}

/* ---- a disk that is full or read-only, in a mount namespace of the daemon ---- */

static bool mounts_unshare(void) {
    return unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
}

static void need_mounts(void) {
    int status = 1;
    const pid_t child = fork();
    if (child == 0) {
        _exit(!mounts_unshare());
    }
    waitpid(child, &status, 0);
    if (status != 0) {
        end();
        cr_skip_test("needs root and namespaces");
    }
}

static void with_full_disk(void) {
    char path[192], bytes[4096] = "";
    snprintf(path, sizeof(path), "%s/rest", data);
    if (!mounts_unshare() || mount("henge-test", data, "tmpfs", 0, "size=64k") != 0) {
        _exit(1);
    }
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    while (write(fd, bytes, sizeof(bytes)) > 0) {
    }
    close(fd);
}

static void with_read_only_disk(void) {
    if (!mounts_unshare() || mount("henge-test", data, "tmpfs", MS_RDONLY, "size=64k") != 0) {
        _exit(1);
    }
}

static void without_proc(void) {
    if (!mounts_unshare() || mount("henge-test", "/proc", "tmpfs", 0, "size=64k") != 0) {
        _exit(1);
    }
}

Test(data_dir, on_a_full_disk_does_not_stop_a_daemon_from_starting) {
    const char *flags[] = {"--data-dir", data, NULL};
    char path[256];
    need_mounts();
    daemon_spawn(&daemons[0], directory, "n", flags, with_full_disk);
    cr_assert(daemon_wait_up(&daemons[0]));
    cr_expect(log_has("n", "cannot write .*/n.generation.: No space left on device (free"));
    cr_expect(log_wait("n", "data_dir_unwritable"));
    snprintf(path, sizeof(path), "/proc/%d/root%s/rest", (int)daemons[0].pid, data);
    cr_assert_eq(unlink(path), 0);
    cr_expect(log_wait("n", "is writable again"));
    snprintf(path, sizeof(path), "/proc/%d/root%s/n.generation", (int)daemons[0].pid, data);
    cr_expect_eq(access(path, F_OK), 0);
    end();
}

Test(data_dir, on_a_read_only_disk_does_not_stop_a_daemon_from_starting) {
    const char *flags[] = {"--data-dir", data, NULL};
    need_mounts();
    daemon_spawn(&daemons[0], directory, "n", flags, with_read_only_disk);
    cr_assert(daemon_wait_up(&daemons[0]));
    cr_expect(log_has("n", "cannot write .*/n.generation.: Read-only file system (remount"));
    cr_expect(act(&daemons[0], "drain"));
    cr_expect(strstr(output, "may not survive a restart"), "%s", output);
    end();
}

Test(data_dir, that_does_not_exist_is_reported_with_a_remedy) {
    const char *flags[] = {"--data-dir", "/tmp/henge-test-none", NULL};
    cr_assert_not(daemon_start(&daemons[0], directory, "n", flags));
    cr_expect(log_has("n", "/tmp/henge-test-none. does not exist: create it"));
    end();
}

/* ---- a system without /proc ---- */

Test(data_dir, is_not_needed_to_start_a_daemon_without_proc) {
    char line[256];
    need_mounts();
    snprintf(line, sizeof(line), "echo 'zone = far' > %s/file", directory);
    cr_assert_eq(daemon_run(line, NULL, 0), 0);
    snprintf(line, sizeof(line), "%s/file", directory);
    const char *flags[] = {"--config", line, "--threads", "3", NULL};
    daemon_spawn(&daemons[0], directory, "n", flags, without_proc);
    cr_assert(daemon_wait_up(&daemons[0]));
    cr_expect_str_eq(daemon_text_of(&daemons[0], "n", "zone"), "far");
    snprintf(line, sizeof(line), "cat /proc/%d/task/*/comm", (int)daemons[0].pid);
    daemon_run(line, output, sizeof(output));
    cr_expect(strstr(output, "henge-io") && strstr(output, "henge-gossip") &&
                  strstr(output, "henge-detect"),
              "%s", output);
    end();
}
