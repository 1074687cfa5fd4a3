/* io/uring/kernel_probe.c - checks the setup flags, the opcodes, the provided-buffer ring, and
 * multishot recvmsg, which has no probe bit and is tested by running it. That is the most recent
 * requirement, so every message names its kernel version, whichever check has failed. */
#include "io/uring/kernel_probe.h"
#include "io/transport/reason.h"
#include <errno.h>
#include <liburing.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#define VERSION_NEEDED "Linux 6.0 or newer is needed"

enum {
    PROBE_ENTRIES = 4,
    PROBE_BUFFER_BYTES = 256,
    PROBE_GROUP = 0,
    PROBE_WAIT_S = 1 /* a loopback datagram arrives immediately */
};

/* In order of preference, with each entry needing fewer kernel features. R_DISABLED accompanies
 * SINGLE_ISSUER, so that the ring's owner is the thread that enables it rather than the one that
 * creates it. */
static const uint32_t flag_sets[] = {
    /* Linux 6.1: completions are processed only when the owner asks, and a flag in shared memory
     * shows whether any are pending. */
    IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_R_DISABLED | IORING_SETUP_SUBMIT_ALL |
        IORING_SETUP_DEFER_TASKRUN | IORING_SETUP_TASKRUN_FLAG,
    IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_R_DISABLED | IORING_SETUP_SUBMIT_ALL |
        IORING_SETUP_DEFER_TASKRUN,
    /* Linux 6.0. */
    IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_R_DISABLED | IORING_SETUP_SUBMIT_ALL |
        IORING_SETUP_COOP_TASKRUN,
    /* Any kernel. The other checks then report what is missing. */
    IORING_SETUP_R_DISABLED,
};

static const struct {
    int opcode;
    const char *name;
} needed_opcodes[] = {
    {IORING_OP_SENDMSG, "sendmsg"}, {IORING_OP_RECVMSG, "recvmsg"},
    {IORING_OP_POLL_ADD, "poll"},   {IORING_OP_CONNECT, "connect"},
    {IORING_OP_SEND, "send"},       {IORING_OP_RECV, "recv"},
    {IORING_OP_READ, "read"},       {IORING_OP_ASYNC_CANCEL, "cancel"},
};

struct prober {
    struct io_uring ring;
    struct io_uring_buf_ring *buffers;
    struct msghdr message;
    int sockets[2];
    uint8_t bytes[PROBE_BUFFER_BYTES];
    char *reason;
    size_t reason_bytes;
};

static void explain_setup(struct prober *prober, int error) {
    const char *hint = "";
    if (error == EPERM || error == EACCES) {
        hint = " (seccomp, container or sysctl kernel.io_uring_disabled)";
    } else if (error == ENOSYS) {
        hint = " (kernel without io_uring, or seccomp)";
    } else if (error == ENOMEM) {
        hint = " (RLIMIT_MEMLOCK too small?)";
    } else if (error == EINVAL) {
        hint = " (" VERSION_NEEDED ")";
    }
    reason_write(prober->reason, prober->reason_bytes, "io_uring_setup: %s%s", error_text(error),
                 hint);
}

static bool set_up_ring(struct prober *prober, struct kernel_features *features_out) {
    int result = -EINVAL;
    for (size_t i = 0; i < sizeof(flag_sets) / sizeof(flag_sets[0]) && result == -EINVAL; i++) {
        struct io_uring_params params = {.flags = flag_sets[i]};
        result = io_uring_queue_init_params(PROBE_ENTRIES, &prober->ring, &params);
        features_out->setup_flags = flag_sets[i];
    }
    if (result < 0) {
        explain_setup(prober, -result);
        return false;
    }
    features_out->has_no_iowait = (prober->ring.features & KERNEL_FEATURE_NO_IOWAIT) != 0;
    /* It has no feature bit, but came in Linux 6.1 together with this setup flag. */
    features_out->has_send_address = (features_out->setup_flags & IORING_SETUP_DEFER_TASKRUN) != 0;
    return true;
}

static bool has_features(struct prober *prober) {
    static const struct {
        uint32_t bit;
        const char *text;
    } needed[] = {
        {IORING_FEAT_NODROP, "IORING_FEAT_NODROP"},
        {IORING_FEAT_FAST_POLL, "IORING_FEAT_FAST_POLL"},
        {IORING_FEAT_EXT_ARG, "IORING_FEAT_EXT_ARG"},
    };
    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
        if ((prober->ring.features & needed[i].bit) == 0) {
            reason_write(prober->reason, prober->reason_bytes, "%s missing: " VERSION_NEEDED,
                         needed[i].text);
            return false;
        }
    }
    return true;
}

static bool has_opcodes(struct prober *prober) {
    struct io_uring_probe *probe = io_uring_get_probe_ring(&prober->ring);
    if (probe == NULL) {
        reason_write(prober->reason, prober->reason_bytes,
                     "io_uring_register(PROBE) failed: " VERSION_NEEDED);
        return false;
    }
    const char *missing = NULL;
    for (size_t i = 0; i < sizeof(needed_opcodes) / sizeof(needed_opcodes[0]); i++) {
        if (!io_uring_opcode_supported(probe, needed_opcodes[i].opcode)) {
            missing = needed_opcodes[i].name;
        }
    }
    io_uring_free_probe(probe);
    if (missing != NULL) {
        reason_write(prober->reason, prober->reason_bytes,
                     "io_uring operation %s missing: " VERSION_NEEDED, missing);
    }
    return missing == NULL;
}

static bool registers(struct prober *prober) {
    const size_t ring_bytes = PROBE_ENTRIES * sizeof(struct io_uring_buf);
    void *memory =
        mmap(NULL, ring_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        reason_write(prober->reason, prober->reason_bytes, "out of memory while probing io_uring");
        return false;
    }
    prober->buffers = memory;
    struct io_uring_buf_reg registration = {.ring_addr = (uint64_t)(uintptr_t)memory,
                                            .ring_entries = PROBE_ENTRIES,
                                            .bgid = PROBE_GROUP};
    int result = io_uring_register_buf_ring(&prober->ring, &registration, 0);
    if (result < 0) {
        reason_write(prober->reason, prober->reason_bytes,
                     "cannot register a provided-buffer ring (%s): " VERSION_NEEDED,
                     error_text(-result));
        return false;
    }
    io_uring_buf_ring_init(prober->buffers);
    io_uring_buf_ring_add(prober->buffers, prober->bytes, sizeof(prober->bytes), 0,
                          io_uring_buf_ring_mask(PROBE_ENTRIES), 0);
    io_uring_buf_ring_advance(prober->buffers, 1);
    result =
        io_uring_register((unsigned)prober->ring.ring_fd, IORING_REGISTER_ENABLE_RINGS, NULL, 0);
    if (result < 0) {
        reason_write(prober->reason, prober->reason_bytes, "io_uring cannot be enabled: %s",
                     error_text(-result));
    }
    return result >= 0;
}

/* Sends one datagram through a socket pair. The completion must have IORING_CQE_F_MORE. */
static bool receives_multishot(struct prober *prober) {
    struct io_uring_sqe *sqe = io_uring_get_sqe(&prober->ring);
    io_uring_prep_recvmsg_multishot(sqe, prober->sockets[0], &prober->message, 0);
    sqe->flags |= IOSQE_BUFFER_SELECT;
    sqe->buf_group = PROBE_GROUP;
    int error = 0;
    bool is_multishot = false;
    if (send(prober->sockets[1], "?", 1, MSG_DONTWAIT) != 1) {
        error = errno;
    } else {
        struct io_uring_cqe *cqe = NULL;
        struct __kernel_timespec limit = {.tv_sec = PROBE_WAIT_S};
        int result = io_uring_submit_and_wait_timeout(&prober->ring, &cqe, 1, &limit, NULL);
        if (result < 0 || cqe == NULL) {
            error = result < 0 ? -result : ETIME;
        } else if (cqe->res < 0) {
            error = -cqe->res;
        } else {
            is_multishot = (cqe->flags & IORING_CQE_F_MORE) != 0;
        }
    }
    if (!is_multishot) {
        reason_write(prober->reason, prober->reason_bytes,
                     "multishot recvmsg missing: " VERSION_NEEDED " (%s)",
                     error != 0 ? error_text(error) : "it stopped after one datagram");
    }
    return is_multishot;
}

bool kernel_probe_io_uring(struct kernel_features *features_out, char *reason_out,
                           size_t reason_bytes) {
    struct prober prober = {.reason = reason_out, .reason_bytes = reason_bytes};
    if (socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, prober.sockets) != 0) {
        reason_write(reason_out, reason_bytes, "socketpair: %s", error_text(errno));
        return false;
    }
    bool is_usable = false;
    if (set_up_ring(&prober, features_out)) {
        is_usable = has_features(&prober) && has_opcodes(&prober) && registers(&prober) &&
                    receives_multishot(&prober);
        io_uring_queue_exit(&prober.ring);
    }
    /* Close the sockets only after the ring, whose requests reference them and the buffer
     * memory. */
    (void)close(prober.sockets[0]);
    (void)close(prober.sockets[1]);
    if (prober.buffers != NULL) {
        (void)munmap(prober.buffers, PROBE_ENTRIES * sizeof(struct io_uring_buf));
    }
    return is_usable;
}
