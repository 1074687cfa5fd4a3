/* callback.c - see callback.h. */
#include "admin/support/callback.h"
#include "admin/common/clock.h"
#include "admin/common/utf8.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *thread_main(void *argument) {
    struct callback *callback = argument;
    memset(callback->reason, 0, sizeof(callback->reason));
    callback->status = HENGE_STOPPED; /* in case the function ends its thread */
    callback->status =
        callback->function(callback->context, callback->reason, sizeof(callback->reason) - 1);
    return NULL;
}

enum henge_status callback_check_idle(struct callback *callback,
                                      char reason_out[HENGE_REASON_BYTES]) {
    callback->is_running = callback->is_running && pthread_tryjoin_np(callback->thread, NULL) != 0;
    if (callback->is_running) {
        snprintf(reason_out, HENGE_REASON_BYTES,
                 "the application's %s callback has still not returned", callback->name);
        return HENGE_BUSY;
    }
    return HENGE_OK;
}

enum henge_status callback_run(struct callback *callback, unsigned timeout_ms,
                               char reason_out[HENGE_REASON_BYTES]) {
    if (callback_check_idle(callback, reason_out) != HENGE_OK) {
        return HENGE_BUSY;
    }
    const int error = pthread_create(&callback->thread, NULL, thread_main, callback);
    if (error != 0) {
        snprintf(reason_out, HENGE_REASON_BYTES, "cannot start a thread for the %s callback: %s",
                 callback->name, strerror(error));
        return HENGE_SYSTEM;
    }
    const uint64_t until_ms = time_now_ms() + timeout_ms;
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                   .tv_nsec = (long)(until_ms % 1000) * 1000000L};
    callback->is_running = pthread_timedjoin_np(callback->thread, NULL, &until) != 0;
    if (callback->is_running) {
        snprintf(reason_out, HENGE_REASON_BYTES,
                 "the application's %s callback has not returned within %u ms", callback->name,
                 timeout_ms);
        return HENGE_TIMEOUT;
    }
    char *line = utf8_printable(callback->reason);
    if (line != NULL && line[0] != '\0') {
        snprintf(reason_out, HENGE_REASON_BYTES, "%s", line);
    } else {
        snprintf(reason_out, HENGE_REASON_BYTES, "the application's %s callback returned \"%s\"",
                 callback->name, henge_status_text(callback->status));
    }
    free(line);
    return callback->status;
}

void callback_finish(struct callback *callback) {
    if (callback->is_running) {
        pthread_join(callback->thread, NULL);
        callback->is_running = false;
    }
}
