/* newcomers.c - see newcomers.h. */
#include "replication/servers/frontend/connections/newcomers.h"

#include <henge/henge.h>
#include <stdatomic.h>
#include <sys/socket.h>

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

size_t newcomers_total(void) {
    return total;
}

struct newcomer *newcomers_victim(const struct newcomers *newcomers) {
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

bool newcomers_are_crowded(const struct newcomers *newcomers, size_t clients, size_t clients_max) {
    const size_t count = newcomers->count;
    return count > 0 && (clients >= clients_max || count >= limit_of(clients, clients_max));
}
