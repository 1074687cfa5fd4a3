/* newcomers.h - one thread's connections that have yet to complete their TLS handshake or AUTH.
 *
 * Anyone can open such a connection, so when there is no free place, a new connection replaces one
 * of them. The victim is the oldest from the source address that has the most, so a flood from one
 * host mostly displaces its own connections. */
#ifndef EXAMPLES_FRONTEND_NEWCOMERS_H
#define EXAMPLES_FRONTEND_NEWCOMERS_H

#include <stddef.h>
#include <sys/queue.h>

/* The caller embeds it in its own struct. */
struct newcomer {
    TAILQ_ENTRY(newcomer) link;
    struct newcomer_group *group; /* NULL unless it is listed */
};

enum { NEWCOMER_GROUPS = 256 };

/* A zeroed struct is empty. */
struct newcomers {
    size_t count;
    struct newcomer_group { /* by the hash of the source address */
        TAILQ_HEAD(, newcomer) list;
        size_t count;
    } groups[NEWCOMER_GROUPS];
};

void newcomers_add(struct newcomers *newcomers, struct newcomer *newcomer, int fd);
void newcomers_remove(struct newcomers *newcomers, struct newcomer *newcomer); /* if it is listed */
struct newcomer *newcomers_victim(const struct newcomers *newcomers); /* there must be one */
/* How many each of `threads` threads may have, if the process accepts clients_max clients and
 * has `clients`, including the newcomers. Any thread. */
size_t newcomers_limit(size_t clients, size_t clients_max, size_t threads);
#endif
