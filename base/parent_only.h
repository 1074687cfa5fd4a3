/* base/parent_only.h - descriptors that a forked child must not keep. Any thread.
 *
 * O_CLOEXEC does not help with a child that never calls exec, such as one that writes a snapshot.
 * It would keep its parent's ports bound, its connections open and its files locked. So every
 * socket and every locked file is opened and closed here, and a fork handler closes the child's
 * copies. Their numbers are then free for reuse: an inherited object must not touch them again.
 *
 * Descriptors that only signal (eventfd, timerfd, epoll) do not belong here. They hold nothing, and
 * the child may still be polling them.
 *
 * One mutex excludes forks while a descriptor is open but unlisted. Nothing waits or takes another
 * lock while holding it. Each of henge's libraries has a private copy of this module, so close a
 * descriptor in the library that opened it. */
#ifndef BASE_PARENT_ONLY_H
#define BASE_PARENT_ONLY_H

#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>

/* Fork handlers are installed at load time, and even in a static link before the application's
 * constructors run. The first ones installed run closest to the fork, so henge's locks are taken
 * after those of the application, whose threads may call henge while they hold them. */
#define FORK_HANDLERS_PRIORITY 101

/* Like the system calls, and always close-on-exec. The listener must be nonblocking. */
int parent_only_socket(int family, int type, int protocol);
int parent_only_accept(int listener, struct sockaddr *name_out, socklen_t *name_bytes, int flags);
/* Also accepts a descriptor that is not listed. Preserves errno. */
void parent_only_close(int fd);

/* A file or directory to be locked with flock or F_OFD_SETLK. */
struct lock_file {
    int fd;              /* -1: not open */
    uint32_t generation; /* of the process that opened it */
};

/* Like open, and always close-on-exec. A slow disk delays neither forks nor other threads. */
struct lock_file lock_file_open(const char *path, int flags, mode_t mode);
/* Releases its locks. Does nothing if it is not open, or was inherited. Preserves errno. */
void lock_file_close(struct lock_file *file);

/* For other kinds of descriptors. No fork happens between these two calls, which preserve errno. */
void parent_only_lock(void);
void parent_only_unlock(void);
/* These require the lock. Adding fails only if out of memory. */
bool parent_only_add(int fd);
void parent_only_remove(int fd);
/* Adds `fd` and returns it, or else closes it and returns -1 with errno set. Passes -1 through. */
int parent_only_take(int fd);

/* Changes with every fork, in both the parent and the child. */
uint32_t parent_only_forks(void);

#endif
