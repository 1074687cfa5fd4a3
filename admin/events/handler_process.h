/* handler_process.h - runs one event handler to completion. Blocks, so only the handler thread
 * calls it.
 *
 * The command runs without a shell, in a new session, with default signal dispositions, exactly
 * the given environment, and no descriptors other than its three standard streams. When it exits or
 * times out, the rest of its process group is killed and reaped. If this process dies, the kernel
 * kills the command, but not its children. */
#ifndef ADMIN_EVENTS_HANDLER_PROCESS_H
#define ADMIN_EVENTS_HANDLER_PROCESS_H

#include <stdatomic.h>
#include <stdint.h>

enum { HANDLER_OUTPUT_BYTES = 400 };

struct handler_process {
    const char *command; /* an absolute path and its arguments, separated by spaces */
    char *const *environment;
    const char *input; /* for standard input; must fit into a pipe */
    uint32_t timeout_ms;
    /* The clock_ms at which another thread wants it terminated; 0 also skips the grace period. */
    const _Atomic uint64_t *cancel_ms;
};

enum handler_outcome {
    HANDLER_EXITED,      /* `code` is the exit status */
    HANDLER_SIGNALED,    /* `code` is the signal */
    HANDLER_NOT_STARTED, /* `code` is an errno */
    HANDLER_TIMED_OUT,
    HANDLER_CANCELED,
    HANDLER_ABORTED /* canceled without a grace period */
};

struct handler_result {
    enum handler_outcome outcome;
    int code;
    char output[HANDLER_OUTPUT_BYTES]; /* the end of standard output and standard error */
};

void handler_process_run(const struct handler_process *process, struct handler_result *result_out);

#endif
