/* bench/transfers/clients.c - see clients.h. */
#include "bench/transfers/clients.h"
#include "bench/transfers/require.h"
#include "tools/sim/fleet/requests.h"

/* A fiftieth of the keys is then requested in each second. */
enum { KEYS_PER_REQUEST = 1000 };

static uint32_t draw(struct clients *clients, uint32_t limit) {
    return (uint32_t)random_below(&clients->random, limit);
}

/* A write misses one replica, so that a bad fetch shows in a later read. */
static bool write_key(struct clients *clients, const struct engine *via, uint32_t key) {
    struct key *state = &clients->all[key];
    if (state->writes == ROW_RECORDS_MAX) {
        return true;
    }
    const struct row change = {.records = UINT64_C(1) << state->writes++};
    const bool is_done = request_write(via, key, change, 1U << draw(clients, CLUSTER_REPLICAS));
    state->acknowledged |= is_done ? change.records : 0;
    return is_done;
}

static bool read_key(struct clients *clients, const struct engine *via, uint32_t key) {
    struct answer answer;
    const bool has_quorum = request_read(via, key, &answer);
    if (has_quorum && (clients->all[key].acknowledged & ~answer.always) != 0) {
        fail("a read of key %u misses an acknowledged write", key);
    }
    clients->reads += has_quorum;
    return has_quorum;
}

/* Returns whether both requests have reached a quorum. */
static bool read_and_write(struct clients *clients, uint32_t key) {
    const struct member *via;
    do {
        via = cluster_member(draw(clients, clients->hosts));
    } while (via->machine.node == NULL);
    const bool is_read = read_key(clients, &via->engine, key);
    return write_key(clients, &via->engine, key) && is_read;
}

void clients_tick(struct clients *clients) {
    for (uint32_t i = 0; i < clients->keys; i += KEYS_PER_REQUEST) {
        (void)read_and_write(clients, draw(clients, clients->keys));
    }
}

void clients_check_all(struct clients *clients) {
    for (uint32_t key = 0; key < clients->keys; key++) {
        if (!read_and_write(clients, key)) {
            fail("key %u has no quorum, although the cluster is stable", key);
        }
    }
}

bool clients_find_all_settled(const struct clients *clients) {
    for (uint32_t key = 0; key < clients->keys; key++) {
        const struct engine *owner =
            request_replica(&cluster_member(0)->engine, key, key % CLUSTER_REPLICAS);
        if (owner == NULL || !request_is_settled(owner, key)) {
            return false;
        }
    }
    return true;
}

struct clients clients_of(const struct cluster_shape *shape) {
    const struct clients clients = {.hosts = cluster_hosts(shape),
                                    .keys = shape->keys,
                                    .random = random_of_seed(shape->seed),
                                    .all = calloc(shape->keys + 1, sizeof(struct key))};
    require(clients.all != NULL, "out of memory");
    return clients;
}

void clients_deinit(struct clients *clients) {
    free(clients->all);
}
