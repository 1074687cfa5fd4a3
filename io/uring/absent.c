/* io/uring/absent.c - replaces the rest of io/uring/ in a build without liburing.
 *
 * It behaves like a kernel that refuses io_uring, so the default transport falls back to epoll and
 * reports why, and an explicit request for io_uring fails. */
#include "io/transport/proactor.h"
#include "io/transport/reason.h"
#include "io/uring/kernel_probe.h"

static const char reason[] = "henge was built without io_uring, which needs liburing 2.3 or later";

bool kernel_probe_io_uring(struct kernel_features *features_out, char *reason_out,
                           size_t reason_bytes) {
    (void)features_out;
    reason_write(reason_out, reason_bytes, "%s", reason);
    return false;
}

static enum henge_status create(struct transport *transport, char *reason_out,
                                size_t reason_bytes) {
    (void)transport;
    reason_write(reason_out, reason_bytes, "%s", reason);
    return HENGE_UNSUPPORTED;
}

const struct proactor_driver uring_driver = {
    .name = "io_uring",
    .bytes = sizeof(struct transport),
    .create = create,
    .destroy = proactor_close_all,
};
