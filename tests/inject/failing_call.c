/* tests/inject/failing_call.c - see inject.h. The filter holds a call back until the main thread
 * has said whether it runs or fails (seccomp_unotify(2)). Threads that were there before have no
 * filter. */
#include "tests/inject/inject.h"
#include <errno.h>
#include <linux/filter.h>
#include <linux/futex.h>
#include <linux/membarrier.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

struct victim {
    void (*function)(void);
    int call;
    atomic_int listener; /* -1 until the filter is there */
};

static void *victim_run(void *context) {
    struct victim *victim = context;
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)victim->call, 0, victim->call != EVERY_CALL),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    const struct sock_fprog filter = {.len = sizeof(rules) / sizeof(rules[0]), .filter = rules};
    /* KILLABLE: a completion of io_uring does not restart a call that is being answered. */
    const long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    const long listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
    if (listener < 0) {
        perror("inject: needs the notifications of seccomp, as of Linux 5.19");
        _exit(CANNOT_HERE);
    }
    victim->listener = (int)listener;
    victim->function();
    return NULL;
}

/* A wake-up cannot fail, nor can an eventfd or a timerfd in the ways of a file. A process that has
 * registered for membarrier is not refused later. */
static bool can_fail(const struct seccomp_data *call, int error) {
    struct stat status;
    if (call->nr == SYS_membarrier && call->args[0] == MEMBARRIER_CMD_PRIVATE_EXPEDITED) {
        return error == 0 || error == ENOMEM;
    }
    if (call->nr == SYS_read || call->nr == SYS_write) {
        return fstat((int)call->args[0], &status) == 0 && S_ISREG(status.st_mode) &&
               call->args[0] != STDERR_FILENO;
    }
    const int operation = (int)call->args[1] & FUTEX_CMD_MASK;
    return call->nr != SYS_futex || operation == FUTEX_WAIT || operation == FUTEX_WAIT_BITSET;
}

static void answer(int listener, const struct fault *fault, uint32_t counts[CALLS_MAX]) {
    struct seccomp_notif call = {0};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
        return; /* it was interrupted, and comes again */
    }
    struct seccomp_notif_resp reply = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    if (can_fail(&call.data, fault->error) && ++counts[call.data.nr % CALLS_MAX] == fault->nth) {
        reply = (struct seccomp_notif_resp){.id = call.id, .error = -fault->error};
        if (call.data.nr == SYS_close) { /* on Linux it closes, whatever it returns */
            close((int)call.data.args[0]);
        }
    }
    (void)ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
}

void run_with_fault(void (*function)(void), const struct fault *fault, uint32_t counts[CALLS_MAX]) {
    struct victim victim = {.function = function, .call = fault->call, .listener = -1};
    pthread_t thread;
    if (pthread_create(&thread, NULL, victim_run, &victim) != 0) {
        abort();
    }
    while (victim.listener < 0) { /* the victim could wake us only by a call that we must answer */
        sched_yield();
    }
    struct pollfd calls = {.fd = victim.listener, .events = POLLIN};
    while ((calls.revents & POLLHUP) == 0) { /* until no thread has the filter */
        if (poll(&calls, 1, -1) > 0 && (calls.revents & POLLIN) != 0) {
            answer(calls.fd, fault, counts);
        }
    }
    pthread_join(thread, NULL);
    close(calls.fd);
}
