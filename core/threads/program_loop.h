/* core/threads/program_loop.h - the event loop of the program, which does the work of a runtime
 * without threads (`threads = 0`).
 *
 * The thread that starts such a runtime owns it: it polls, stops and destroys it. Other threads
 * make control calls, which wake it through a descriptor.
 *
 * Nobody else does the work while the owner waits in a call of henge. So whatever waits on a thread
 * of the program waits by the functions at the end of this header. They do the work of all runtimes
 * that the calling thread owns. */
#ifndef CORE_THREADS_PROGRAM_LOOP_H
#define CORE_THREADS_PROGRAM_LOOP_H

#include "base/runtime_clock.h"
#include "core/threads/thread.h"

struct program_loop {
    /* Set before the start. NULL: the runtime has threads of its own. */
    struct runtime_thread *thread;
    struct transport *transport;
    struct runtime_clock clock; /* set by the owner */

    /* Owner. */
    struct program_loop *next; /* of the same thread */
    _Atomic int descriptor;    /* read by any thread; -1: not started */
    uint64_t latest_ns;        /* time of the last round */
    uint64_t next_ns;          /* when the next one is due */
    /* A round has left work for a messenger. The next program_loop_poll reports it, once. */
    bool has_messenger_work;
};

void program_loop_init(struct program_loop *loop);
/* The calling thread becomes the owner. */
enum henge_status program_loop_start(struct program_loop *loop);
/* Owner, when the runtime has stopped and is to be freed. */
void program_loop_end(struct program_loop *loop);
/* Is the calling thread the owner? Looks at the address only: the runtime may have been freed. */
bool program_loop_is_mine(const struct program_loop *loop);
/* Has another thread started it? That one may still be running. */
bool program_loop_is_foreign(const struct program_loop *loop);
/* Readable when there is work; -1: not started, or the runtime has threads. Any thread. */
int program_loop_descriptor(const struct program_loop *loop);
/* Owner. The program's clock says now_ns. Returns when the program's loop is due again. */
uint64_t program_loop_poll(struct program_loop *loop, uint64_t now_ns);

/* Waits while *word == 0; may return earlier. Whoever changes the word calls futex_wake_all, or has
 * `loop` do it. */
void program_wait_word(const struct program_loop *loop, _Atomic uint32_t *word);
/* Waits at most so long. */
void program_pause(uint64_t timeout_ns);
void program_lock(pthread_mutex_t *mutex);
/* Does the calling thread own a runtime? */
bool program_has_loops(void);

#endif
