/* tests/inject/system_errors.c - see inject.h.
 *
 * The errors of each call's manual page, less those that show a wrong program (EBADF, EFAULT,
 * ENOTSOCK), and with what a firewall, a seccomp filter or a network file system adds. */
#include "tests/inject/inject.h"
#include <errno.h>
#include <sys/syscall.h>

#define CALL(call, ...)                                                                            \
    {                                                                                              \
        .number = SYS_##call, .name = #call, .errors = { __VA_ARGS__ }                             \
    }
#define NO_DESCRIPTOR EMFILE, ENFILE, ENOMEM
#define NO_ROOM ENOSPC, EDQUOT
#define BAD_PATH EACCES, ENOENT, ENOTDIR, ELOOP, ENAMETOOLONG, ENOMEM, EIO, ESTALE
#define NO_ROUTE ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, ENETDOWN, ETIMEDOUT
#define SENDING EAGAIN, EINTR, ENOBUFS, ENOMEM, EPERM, EACCES, EPIPE, ECONNRESET, EMSGSIZE, NO_ROUTE
#define RECEIVING EAGAIN, EINTR, ENOMEM, ECONNRESET, ENOTCONN, NO_ROUTE
#define FILTERED EPERM, ENOSYS

/* AddressSanitizer makes these calls too, and ends the process when one fails. */
#ifdef __SANITIZE_ADDRESS__
#define UNLESS_SANITIZED(...) 0
#else
#define UNLESS_SANITIZED(...) __VA_ARGS__
#endif

static const struct system_call calls[] = {
    /* Sockets. */
    CALL(socket, NO_DESCRIPTOR, ENOBUFS, EACCES, EAFNOSUPPORT, EPROTONOSUPPORT),
    CALL(socketpair, NO_DESCRIPTOR, EAFNOSUPPORT),
    CALL(bind, EADDRINUSE, EADDRNOTAVAIL, EACCES, EINVAL, ENOMEM),
    CALL(listen, EADDRINUSE, EOPNOTSUPP),
    CALL(accept4, NO_DESCRIPTOR, ENOBUFS, EAGAIN, EINTR, ECONNABORTED, EPERM, EPROTO, ENETDOWN),
    CALL(connect, NO_ROUTE, EADDRINUSE, EADDRNOTAVAIL, EAGAIN, EACCES, EPERM, ENOBUFS),
    CALL(shutdown, ENOTCONN),
    CALL(setsockopt, ENOMEM, ENOBUFS, ENOPROTOOPT, EINVAL, EPERM),
    CALL(getsockopt, ENOPROTOOPT, EINVAL),
    CALL(getsockname, ENOBUFS),
    CALL(getpeername, ENOBUFS, ENOTCONN),
    CALL(sendto, SENDING),
    CALL(sendmsg, SENDING),
    CALL(sendmmsg, SENDING),
    CALL(recvfrom, RECEIVING),
    CALL(recvmsg, RECEIVING),
    CALL(recvmmsg, RECEIVING),
    /* Waiting. */
    CALL(io_uring_setup, NO_DESCRIPTOR, EINVAL, FILTERED),
    CALL(io_uring_register, NO_DESCRIPTOR, EINVAL, EBUSY, EINTR, EOPNOTSUPP),
    CALL(io_uring_enter, EINTR, EAGAIN, EBUSY, ENOMEM),
    CALL(epoll_create1, NO_DESCRIPTOR),
    CALL(epoll_ctl, ENOMEM, ENOSPC),
    CALL(epoll_pwait, EINTR),
    CALL(epoll_pwait2, EINTR, FILTERED),
    CALL(ppoll, EINTR, ENOMEM),
    CALL(eventfd2, NO_DESCRIPTOR, ENODEV),
    CALL(timerfd_create, NO_DESCRIPTOR, ENODEV),
    CALL(clock_nanosleep, EINTR),
    CALL(futex, EINTR, EAGAIN), /* only where it waits */
    /* Files. */
    CALL(openat, BAD_PATH, NO_ROOM, EMFILE, ENFILE, EINTR, EISDIR, EROFS, EPERM),
    CALL(newfstatat, BAD_PATH, EOVERFLOW),
    CALL(read, EINTR, EIO), /* these two only on files */
    CALL(write, EINTR, EIO, NO_ROOM, EFBIG),
    CALL(pread64, EINTR, ENOMEM),
    CALL(fsync, EINTR, EIO, NO_ROOM, EINVAL, EROFS),
    CALL(fchmod, EIO, EPERM, EROFS),
    CALL(getcwd, EACCES, ENOENT, ENOMEM, ERANGE),
    CALL(flock, EINTR, ENOLCK, EWOULDBLOCK),
    CALL(close, EINTR, EIO, NO_ROOM),
#ifdef SYS_rename /* newer processors lack the old calls */
    CALL(rename, BAD_PATH, NO_ROOM, EBUSY, EROFS, EPERM),
    CALL(unlink, BAD_PATH, EBUSY, EROFS, EPERM),
    CALL(mkdir, BAD_PATH, NO_ROOM, EROFS, EPERM),
    CALL(readlink, BAD_PATH),
    CALL(access, BAD_PATH, EROFS),
    CALL(poll, EINTR, ENOMEM),
    CALL(epoll_wait, EINTR),
#endif
    /* Threads and memory. */
    CALL(clone3, EAGAIN, ENOMEM, FILTERED),
    CALL(mmap, UNLESS_SANITIZED(ENOMEM, EAGAIN, ENFILE, EPERM)),
    CALL(mprotect, UNLESS_SANITIZED(ENOMEM, EACCES)),
    CALL(madvise, UNLESS_SANITIZED(EAGAIN, EINVAL, ENOMEM)),
    CALL(sched_getaffinity, UNLESS_SANITIZED(EINVAL, EPERM)),
    CALL(sched_setaffinity, EINVAL, EPERM),
    CALL(sched_getattr, EINVAL, FILTERED),
    CALL(sched_setattr, EINVAL, EBUSY, FILTERED),
    CALL(prctl, EINVAL, EPERM),
    CALL(membarrier, ENOMEM, EINVAL, FILTERED),
    CALL(getrandom, EINTR, EAGAIN),
    /* These cannot fail as they are called. */
    CALL(brk, 0),
    CALL(clock_gettime, 0),
    CALL(exit, 0),
    CALL(fcntl, 0),
    CALL(getcpu, 0),
    CALL(getpid, 0),
    CALL(gettid, 0),
    CALL(munmap, 0),
    CALL(prlimit64, 0),
    CALL(rseq, 0),
    CALL(rt_sigprocmask, 0),
    CALL(sched_yield, 0),
    CALL(set_robust_list, 0),
    CALL(sigaltstack, 0),
    CALL(timerfd_settime, 0),
    CALL(uname, 0),
};

const struct system_call *system_call_find(int number) {
    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
        if (calls[i].number == number) {
            return &calls[i];
        }
    }
    return NULL;
}
