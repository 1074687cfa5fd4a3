/* base/detached.h - threads that may outlive the object that started them. Any thread.
 *
 * A name lookup or a disk write cannot be interrupted, so closing does not wait for one. But the
 * host may then unload the plugin that contains henge, and the thread would return into unmapped
 * code. The invariant is that after detached_settle, every thread that was started here has exited,
 * or the code can no longer be unloaded. */
#ifndef BASE_DETACHED_H
#define BASE_DETACHED_H

#include <pthread.h>

/* The thread blocks all signals, because they belong to the application. `attributes` may be NULL,
 * and must leave it joinable. Returns false if it cannot be started. */
bool detached_start(const pthread_attr_t *attributes, void *(*run)(void *), void *argument);

/* These take the dynamic loader's lock, so call them only on the application's threads. */

/* The last step of closing. Waits briefly for threads that are still running. */
void detached_settle(void);
/* Gives up on joining a thread that was started with pthread_create. */
void detached_abandon(pthread_t thread);

#endif
