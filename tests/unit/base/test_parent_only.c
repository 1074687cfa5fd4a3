/* What a forked child inherits, and what it may do with the numbers of the rest. */
#include "base/parent_only.h"
#include "tests/support/held.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

TestSuite(parent_only, .timeout = 120);

static void expect_success(pid_t child) {
    int status;
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
}

Test(parent_only, a_child_loses_exactly_the_listed_descriptors) {
    struct rlimit limit;
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = limit.rlim_max < 10000 ? limit.rlim_max : 10000; /* the table has to grow */
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    const int low = parent_only_socket(AF_INET, SOCK_DGRAM, 0);
    const int reused = parent_only_socket(AF_INET, SOCK_DGRAM, 0);
    parent_only_close(reused);
    cr_assert_eq(dup2(STDERR_FILENO, reused), reused);
    parent_only_lock();
    const int high = parent_only_take(dup2(low, (int)limit.rlim_cur - 1));
    parent_only_unlock();
    const pid_t child = fork();
    if (child == 0) {
        _exit(fcntl(low, F_GETFD) >= 0 || fcntl(high, F_GETFD) >= 0 || fcntl(reused, F_GETFD) < 0);
    }
    expect_success(child);
    cr_assert(fcntl(low, F_GETFD) >= 0 && fcntl(high, F_GETFD) >= 0);
}

Test(parent_only, closing_an_inherited_lock_affects_neither_process) {
    char path[] = "/tmp/henge-lock.XXXXXX";
    const int rival = mkstemp(path);
    struct lock_file file = lock_file_open(path, O_RDWR, 0);
    cr_assert(unlink(path) == 0 && flock(file.fd, LOCK_EX) == 0);
    const pid_t child = fork();
    if (child == 0) {
        const int own = dup2(STDERR_FILENO, file.fd);
        lock_file_close(&file);
        _exit(fcntl(own, F_GETFD) < 0);
    }
    expect_success(child);
    cr_assert_neq(flock(rival, LOCK_EX | LOCK_NB), 0);
    lock_file_close(&file);
    cr_assert_eq(flock(rival, LOCK_EX | LOCK_NB), 0);
}

static atomic_bool is_done;

static void *churn(void *directory) {
    while (!is_done) {
        struct lock_file file = lock_file_open(directory, O_RDONLY, 0);
        (void)flock(file.fd, LOCK_SH);
        parent_only_close(parent_only_socket(AF_INET, SOCK_DGRAM, 0));
        lock_file_close(&file);
    }
    return NULL;
}

Test(parent_only, forks_may_race_with_opening_and_closing, TIER_CI) {
    char directory[] = "/tmp/henge-lock.XXXXXX";
    const int before = held_count();
    pthread_t thread;
    cr_assert_not_null(mkdtemp(directory));
    cr_assert_eq(pthread_create(&thread, NULL, churn, directory), 0);
    for (int i = 0; i < 200; i++) {
        const pid_t child = fork();
        if (child == 0) {
            _exit(held_count() != before);
        }
        expect_success(child);
    }
    is_done = true;
    cr_assert(pthread_join(thread, NULL) == 0 && rmdir(directory) == 0);
}
