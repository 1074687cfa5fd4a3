/* newcomers.h - one thread's connections that have yet to complete their TLS handshake or AUTH.
 *
 * Anyone can open such a connection, so when there is no free place, a new connection replaces one
 * of them. The victim is the oldest from the source address that has the most, so a flood from one
 * host mostly displaces its own connections. */
#ifndef REPLICATION_SERVERS_FRONTEND_CONNECTIONS_NEWCOMERS_H
#define REPLICATION_SERVERS_FRONTEND_CONNECTIONS_NEWCOMERS_H

#include <stddef.h>
#include <sys/queue.h>

/* The caller embeds it in its own struct. */
struct newcomer {
    TAILQ_ENTRY(newcomer) link;
    struct newcomer_group *group; /* NULL unless it is listed */
};

enum { NEWCOMER_GROUPS = 256 };

struct newcomers {
    size_t count;
    struct newcomer_group { /* by the hash of the source address */
        TAILQ_HEAD(newcomer_list, newcomer) list;
        size_t count;
    } groups[NEWCOMER_GROUPS];
};

void newcomers_open(struct newcomers *newcomers); /* once for each thread, before any accepts */
void newcomers_add(struct newcomers *newcomers, struct newcomer *newcomer, int fd);
void newcomers_remove(struct newcomers *newcomers, struct newcomer *newcomer); /* if it is listed */
size_t newcomers_total(void); /* in the whole process; any thread */

struct newcomer *newcomers_victim(const struct newcomers *newcomers); /* NULL if there is none */
/* Returns whether a new connection has to replace a newcomer of this thread. `clients` counts the
 * connections of the whole process. */
bool newcomers_are_crowded(const struct newcomers *newcomers, size_t clients, size_t clients_max);
#endif
