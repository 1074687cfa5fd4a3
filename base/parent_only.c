/* base/parent_only.c - see parent_only.h. */
#include "base/parent_only.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

enum { WORD_BITS = 64, INITIAL_WORDS = 64, OPEN_ATTEMPTS = 100 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int cancel_state; /* of the lock's holder */
static uint64_t initial_words[INITIAL_WORDS];
static uint64_t *words = initial_words; /* one bit per descriptor */
static size_t words_count = INITIAL_WORDS;
static _Atomic uint32_t forks;
static uint32_t generation; /* changes only in a new child, which has one thread */

/* close and accept are cancellation points, and a canceled thread would keep the lock. */
void parent_only_lock(void) {
    const int error = errno;
    pthread_mutex_lock(&lock);
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    errno = error;
}

void parent_only_unlock(void) {
    const int error = errno;
    (void)pthread_setcancelstate(cancel_state, NULL);
    pthread_mutex_unlock(&lock);
    errno = error;
}

static void after_fork(void) {
    atomic_fetch_add_explicit(&forks, 1, memory_order_relaxed);
    parent_only_unlock();
}

static void after_fork_in_child(void) {
    for (size_t i = 0; i < words_count; i++) {
        for (; words[i] != 0; words[i] &= words[i] - 1) {
            (void)close((int)(i * WORD_BITS) + __builtin_ctzll(words[i]));
        }
    }
    generation++;
    after_fork();
}

__attribute__((constructor(FORK_HANDLERS_PRIORITY))) static void install_fork_handlers(void) {
    (void)pthread_atfork(parent_only_lock, after_fork, after_fork_in_child);
}

uint32_t parent_only_forks(void) {
    return atomic_load_explicit(&forks, memory_order_relaxed);
}

/* Not malloc, whose locks a forking thread may already hold. */
static bool grow(size_t count) {
    uint64_t *grown = mmap(NULL, count * sizeof(*words), PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (grown == MAP_FAILED) {
        return false;
    }
    memcpy(grown, words, words_count * sizeof(*words));
    if (words != initial_words) {
        (void)munmap(words, words_count * sizeof(*words));
    }
    words = grown;
    words_count = count;
    return true;
}

bool parent_only_add(int fd) {
    const size_t index = (size_t)fd / WORD_BITS;
    if (index >= words_count && !grow(2 * index)) {
        return false;
    }
    words[index] |= UINT64_C(1) << ((size_t)fd % WORD_BITS);
    return true;
}

void parent_only_remove(int fd) {
    const size_t index = (size_t)fd / WORD_BITS;
    if (index < words_count) {
        words[index] &= ~(UINT64_C(1) << ((size_t)fd % WORD_BITS));
    }
}

int parent_only_take(int fd) {
    if (fd >= 0 && !parent_only_add(fd)) {
        (void)close(fd);
        errno = ENOMEM;
        return -1;
    }
    return fd;
}

int parent_only_socket(int family, int type, int protocol) {
    parent_only_lock();
    const int fd = parent_only_take(socket(family, type | SOCK_CLOEXEC, protocol));
    parent_only_unlock();
    return fd;
}

int parent_only_accept(int listener, struct sockaddr *name_out, socklen_t *name_bytes, int flags) {
    parent_only_lock();
    const int fd = parent_only_take(accept4(listener, name_out, name_bytes, flags | SOCK_CLOEXEC));
    parent_only_unlock();
    return fd;
}

void parent_only_close(int fd) {
    const int error = errno;
    parent_only_lock();
    parent_only_remove(fd);
    (void)close(fd);
    parent_only_unlock();
    errno = error;
}

/* open may block, so it runs without the mutex. If a child may have inherited the result, the file
 * is opened again: locks belong to the open file description, so the child's never has one. A
 * process that forks incessantly gets the last attempt, which lock_file_close still unlocks. */
struct lock_file lock_file_open(const char *path, int flags, mode_t mode) {
    for (int attempt = 1;; attempt++) {
        const uint32_t forks_before = parent_only_forks();
        const int fd = open(path, flags | O_CLOEXEC, mode);
        parent_only_lock();
        struct lock_file file = {parent_only_take(fd), generation};
        const bool is_private = parent_only_forks() == forks_before;
        parent_only_unlock();
        if (file.fd < 0 || is_private || attempt == OPEN_ATTEMPTS) {
            return file;
        }
        lock_file_close(&file);
        flags &= ~O_EXCL; /* the first attempt has created it */
    }
}

/* Unlocks first, so that close, which may block too, can run without the mutex. */
void lock_file_close(struct lock_file *file) {
    const int error = errno;
    if (file->fd >= 0 && file->generation == generation) {
        (void)flock(file->fd, LOCK_UN);
        (void)fcntl(file->fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
        parent_only_lock();
        parent_only_remove(file->fd);
        parent_only_unlock();
        (void)close(file->fd);
    }
    file->fd = -1;
    errno = error;
}
