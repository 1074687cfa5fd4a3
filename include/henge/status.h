/* henge/status.h - status codes.
 *
 * Functions that can fail return an enum henge_status, and deliver their results through parameters
 * whose names end in `_out`. Unless documented otherwise, these are written only on HENGE_OK. The
 * exception is reason_out, which receives a human-readable explanation of a failure.
 *
 * This module has no state and may be used from any thread. */
#ifndef HENGE_STATUS_H
#define HENGE_STATUS_H

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define HENGE_MUST_CHECK __attribute__((warn_unused_result))
#define HENGE_PUBLIC __attribute__((visibility("default")))
#else
#define HENGE_MUST_CHECK
#define HENGE_PUBLIC
#endif

enum henge_status {
    HENGE_OK = 0,
    HENGE_INVALID,     /* invalid argument, key or value; nothing was changed */
    HENGE_NO_MEMORY,   /* the allocator returned NULL */
    HENGE_BUSY,        /* another thread is running this operation; retry later */
    HENGE_FULL,        /* a documented limit was reached; nothing was queued */
    HENGE_EMPTY,       /* nothing is available at the moment */
    HENGE_TIMEOUT,     /* the deadline expired */
    HENGE_NOT_FOUND,   /* no such member, key, file or range */
    HENGE_UNSUPPORTED, /* not supported by the kernel, the build or the configuration */
    HENGE_SYSTEM,      /* a system call failed; see the log for details */
    HENGE_REFUSED,     /* the peer or the cluster rejected the request */
    HENGE_STOPPED,     /* the runtime or the node is not running */
    HENGE_CORRUPT,     /* the data is corrupt or in a different format */
    HENGE_CONFLICT,    /* another process has this node's name, or stored data does not fit */
    HENGE_STALE,       /* the ring or version in the request is out of date */
    HENGE_GONE,        /* the member has died, left or restarted, or is unreachable */
    HENGE_STATUS_COUNT
};

/* Returns a static English description of the status, such as "timed out", or "unknown status" if
 * the value is out of range. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_status_text(enum henge_status status);

#ifdef __cplusplus
}
#endif
#endif
