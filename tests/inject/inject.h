/* tests/inject/inject.h - one system call in the life of a node fails.
 *
 *     inject.c          a process for each call, number and error, and the sums
 *     life.c            create, join, run, leave, destroy; what must hold afterwards
 *     failing_call.c    makes the call fail, by seccomp: also inside libc and liburing
 *     system_errors.c   the errors that each call can give */
#ifndef TESTS_INJECT_INJECT_H
#define TESTS_INJECT_INJECT_H

#include <stddef.h>
#include <stdint.h>

enum { CALLS_MAX = 1024, EVERY_CALL = -1, ERRORS_MAX = 24, CANNOT_HERE = 77 };

struct fault {
    int call;     /* its number. EVERY_CALL: none fails, all are counted */
    uint32_t nth; /* from 1, over all threads */
    int error;
};

/* Runs the function in a thread, and returns when that has ended, and all threads that it began.
 * Adds their calls to counts[call]. Exits with CANNOT_HERE where seccomp cannot do this. */
void run_with_fault(void (*function)(void), const struct fault *fault, uint32_t counts[CALLS_MAX]);

/* The exit codes of a life. Sanitizers use others. */
enum outcome {
    UNREACHED = 100, /* this life made fewer calls */
    ABSORBED,        /* no function of henge failed */
    REPORTED,        /* one did, and worked when it was called again */
    STUCK,           /* it failed again and again */
    LEAKED
};

/* Once in a process. The node has its data_dir in the empty working directory. */
enum outcome life(const char *transport, const struct fault *fault, uint32_t counts[CALLS_MAX]);

struct system_call {
    int number;
    const char *name;
    int errors[ERRORS_MAX]; /* up to the first 0; none: it cannot fail */
};

/* NULL: the table lacks it. */
const struct system_call *system_call_find(int number);

#endif
