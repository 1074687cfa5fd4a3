/* callback.h - runs application code on a dedicated thread, so that code which hangs costs its
 * caller one timeout and nothing more. One thread at a time may use a struct callback. */
#ifndef ADMIN_SUPPORT_CALLBACK_H
#define ADMIN_SUPPORT_CALLBACK_H

#include <henge/config.h>
#include <pthread.h>

struct callback {
    const char *name; /* for messages */
    enum henge_status (*function)(void *context, char *reason_out, size_t reason_bytes);
    void *context;

    pthread_t thread;
    bool is_running; /* the thread has not been joined, and owns the fields below */
    enum henge_status status;
    char reason[HENGE_REASON_BYTES];
};

/* Returns HENGE_BUSY with a reason while a run that has timed out continues. Until it returns
 * HENGE_OK, neither the struct nor what the function uses may be modified. */
enum henge_status callback_check_idle(struct callback *callback,
                                      char reason_out[HENGE_REASON_BYTES]);

/* Returns the function's status, HENGE_TIMEOUT, HENGE_BUSY or HENGE_SYSTEM. Every failure has a
 * reason, which is one printable line. */
enum henge_status callback_run(struct callback *callback, unsigned timeout_ms,
                               char reason_out[HENGE_REASON_BYTES]);

/* Waits for a run that has timed out. */
void callback_finish(struct callback *callback);

#endif
