/* io/uring/kernel_probe.h - detects the io_uring features of the running kernel. No other module
 * does. */
#ifndef IO_URING_KERNEL_PROBE_H
#define IO_URING_KERNEL_PROBE_H

#include <stddef.h>
#include <stdint.h>

/* IORING_FEAT_NO_IOWAIT, which older headers lack. It came in Linux 6.15, and was backported. */
enum { KERNEL_FEATURE_NO_IOWAIT = 1 << 17 };

struct kernel_features {
    uint32_t setup_flags;  /* the best set of IORING_SETUP_* flags that this kernel accepts */
    bool has_no_iowait;    /* IORING_ENTER_NO_IOWAIT */
    bool has_send_address; /* IORING_OP_SEND takes a destination */
};

/* True if every feature that io/uring/ needs is available. Otherwise reason_out (possibly
 * truncated) names the missing one. It tests them on a small private ring and socket pair, because
 * seccomp, a container or a sysctl may disable what the kernel version promises. Any thread, but
 * the kernel later interrupts it (see uring_transport.c). [may block: a few system calls, at most
 * one second] */
bool kernel_probe_io_uring(struct kernel_features *features_out, char *reason_out,
                           size_t reason_bytes);

#endif
