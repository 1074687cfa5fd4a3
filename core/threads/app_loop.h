/* core/threads/app_loop.h - lets the application's event loop drive a runtime without threads
 * (`threads = 0`).
 *
 * The thread that starts such a runtime owns it, and polls, stops and destroys it. Other threads
 * make control calls, which wake the owner through a descriptor.
 *
 * No other thread drives the runtime while its owner is blocked in a henge call. Any code that
 * waits on an application thread must therefore use the functions at the end of this header, which
 * keep polling all runtimes that the calling thread owns. */
#ifndef CORE_THREADS_APP_LOOP_H
#define CORE_THREADS_APP_LOOP_H

#include "base/runtime_clock.h"
#include "core/threads/thread.h"

struct app_loop {
    /* Set before the start. NULL if the runtime has dedicated threads. */
    struct runtime_thread *thread;
    struct transport *transport;
    struct runtime_clock clock; /* set by the owner */

    /* Owner only. */
    struct app_loop *next;  /* owned by the same thread */
    _Atomic int descriptor; /* read by any thread; -1: not started */
    uint64_t latest_ns;     /* time of the last round */
    uint64_t next_ns;       /* when the next round is due */
    /* A round has left work for a messenger. The next app_loop_poll reports it, once. */
    bool has_messenger_work;
};

void app_loop_init(struct app_loop *loop);
/* The calling thread becomes the owner. */
enum henge_status app_loop_start(struct app_loop *loop);
/* The owner calls this when the runtime has stopped and is about to be freed. */
void app_loop_end(struct app_loop *loop);
/* Returns whether the calling thread is the owner. It compares only the address, because the
 * runtime may have been freed. */
bool app_loop_is_mine(const struct app_loop *loop);
/* Returns whether another thread has started it. That thread may still be running. */
bool app_loop_is_foreign(const struct app_loop *loop);
/* Returns a descriptor that is readable when there is work, or -1 before the start or if the
 * runtime has threads. Any thread. */
int app_loop_descriptor(const struct app_loop *loop);
/* Owner only. now_ns is the application's clock. Returns when to poll again. */
uint64_t app_loop_poll(struct app_loop *loop, uint64_t now_ns);

/* Waits while *word == 0, and may return spuriously. The thread that changes the word calls
 * futex_wake_all, unless `loop` itself changes it. */
void app_loop_wait_word(const struct app_loop *loop, _Atomic uint32_t *word);
/* Waits for at most timeout_ns. */
void app_loop_pause(uint64_t timeout_ns);
void app_loop_lock(pthread_mutex_t *mutex);
/* Returns whether the calling thread owns a runtime. */
bool app_loop_owns_any(void);

/* Lets one thread simulate many processes. It replaces the runtimes that the calling thread owns,
 * and returns the previous ones, so that a blocking call polls only those of its own process. A new
 * process starts with NULL. */
struct app_loop *app_loop_switch(struct app_loop *loops);
/* Returns the first runtime that the calling thread owns, or NULL. */
struct app_loop *app_loop_first(void);

/* For benchmarks. A call on the owner's thread may do work that a runtime with threads would do in
 * the background. Such work is bracketed by app_loop_note_background, which passes it on to the
 * calling thread's observer, if there is one. The brackets may nest. */
void app_loop_observe_background(void (*observer)(bool begins));
void app_loop_note_background(bool begins);

#endif
