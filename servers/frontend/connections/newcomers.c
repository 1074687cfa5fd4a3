/* newcomers.c - see newcomers.h. */
#include "servers/frontend/connections/newcomers.h"

#include "servers/frontend/connections/client.h"

#include <fcntl.h>
#include <henge/henge.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

enum { GRACE_MS = 100, GRACE_MS_MAX = 1000 }; /* see may_replace */

static atomic_size_t total; /* of all threads */
static size_t threads;

void newcomers_open(struct newcomers *newcomers) {
    for (size_t i = 0; i < NEWCOMER_GROUPS; i++) {
        TAILQ_INIT(&newcomers->groups[i].list);
    }
    threads++;
}

static size_t group_of(int fd) {
    struct sockaddr_storage name;
    socklen_t size = sizeof(name);
    struct henge_address address;
    if (getpeername(fd, (struct sockaddr *)&name, &size) != 0 ||
        henge_address_from_sockaddr((struct sockaddr *)&name, &address) != HENGE_OK) {
        return 0;
    }
    /* An IPv6 host usually controls a whole /64. */
    return henge_ring_hash(address.bytes, address.family == 4 ? 4 : 8) % NEWCOMER_GROUPS;
}

void newcomers_add(struct newcomers *newcomers, struct newcomer *newcomer, int fd) {
    struct newcomer_group *group = newcomer->group = &newcomers->groups[group_of(fd)];
    group->count++;
    TAILQ_INSERT_TAIL(&group->list, newcomer, link);
    newcomers->count++;
    total++;
}

void newcomers_remove(struct newcomers *newcomers, struct newcomer *newcomer) {
    if (newcomer->group != NULL) {
        TAILQ_REMOVE(&newcomer->group->list, newcomer, link);
        newcomer->group->count--;
        newcomer->group = NULL;
        newcomers->count--;
        total--;
    }
}

static struct newcomer *oldest_of_largest_group(const struct newcomers *newcomers) {
    const struct newcomer_group *largest = &newcomers->groups[0];
    for (size_t i = 1; i < NEWCOMER_GROUPS; i++) {
        largest = newcomers->groups[i].count > largest->count ? &newcomers->groups[i] : largest;
    }
    return TAILQ_FIRST(&largest->list);
}

/* A thread can replace only its own connections, so each gets an equal share of the places that
 * authenticated clients have left free. */
static size_t limit_of(size_t clients, size_t clients_max) {
    const size_t newcomers = total, authenticated = clients > newcomers ? clients - newcomers : 0;
    const size_t unused = clients_max > authenticated ? clients_max - authenticated : 0;
    return unused > threads ? unused / threads : 1;
}

static bool is_crowded(const struct clients *clients, size_t clients_max) {
    const size_t count = clients->newcomers.count, all = clients_total();
    return count > 0 && (all >= clients_max || count >= limit_of(all, clients_max));
}

static struct client *victim_of(const struct clients *clients) {
    return (struct client *)(void *)((char *)oldest_of_largest_group(&clients->newcomers) -
                                     offsetof(struct client, newcomer));
}

/* In a burst of genuine clients, the oldest is usually about to finish, or waits for its turn. */
static bool may_replace(const struct client *client) {
    return client->first_turn_ms != 0 &&
           monotonic_ms() - client->first_turn_ms >= (client->is_ready ? GRACE_MS_MAX : GRACE_MS);
}

bool newcomers_may_accept(const struct clients *clients, size_t clients_max) {
    return !is_crowded(clients, clients_max) || may_replace(victim_of(clients));
}

int newcomers_make_way(struct clients *clients, size_t clients_max, int fd) {
    while (is_crowded(clients, clients_max) && may_replace(victim_of(clients))) {
        client_evict_newcomer(victim_of(clients));
    }
    if (fd < DESCRIPTORS_MAX || clients->newcomers.count == 0) {
        return fd;
    }
    client_evict_newcomer(victim_of(clients));
    const int lower = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return lower >= 0 && close(fd) == 0 ? lower : fd;
}
