/* signals.c - see signals.h. */
#include "replication/admin/replica_server/signals.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>

static atomic_flag is_reserved = ATOMIC_FLAG_INIT;
static atomic_bool is_installed; /* publishes `target` */
static atomic_uint handlers_running;
static struct {
    void (*stop)(void *context);
    void *context;
    struct sigaction earlier_interrupt, earlier_terminate;
} target;

static void handle(int number) {
    const int error = errno;
    (void)number;
    handlers_running++;
    if (is_installed) {
        (void)signal(SIGINT, SIG_DFL);
        (void)signal(SIGTERM, SIG_DFL);
        target.stop(target.context);
    }
    handlers_running--;
    errno = error;
}

bool signals_reserve(void) {
    return !atomic_flag_test_and_set(&is_reserved);
}

void signals_install(void (*stop)(void *context), void *context) {
    const struct sigaction action = {.sa_handler = handle, .sa_flags = SA_RESTART};
    target.stop = stop;
    target.context = context;
    is_installed = true;
    sigaction(SIGINT, &action, &target.earlier_interrupt);
    sigaction(SIGTERM, &action, &target.earlier_terminate);
}

void signals_release(void) {
    if (atomic_exchange(&is_installed, false)) {
        while (handlers_running > 0) {
            sched_yield();
        }
        sigaction(SIGINT, &target.earlier_interrupt, NULL);
        sigaction(SIGTERM, &target.earlier_terminate, NULL);
    }
    atomic_flag_clear(&is_reserved);
}
