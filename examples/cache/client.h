/* client.h - an event loop, which serves the clients that it has accepted. */
#ifndef EXAMPLES_CACHE_CLIENT_H
#define EXAMPLES_CACHE_CLIENT_H

/* A thread's function. Its argument points to the listening socket, which all loops share. It
 * returns once is_stopping is set, and the commands that it has begun have been answered. */
void *serve_clients(void *listener);

#endif
