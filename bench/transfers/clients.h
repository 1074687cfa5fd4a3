/* bench/transfers/clients.h - the clients know every acknowledged write, and a read that could miss
 * one ends the program. One thread. */
#ifndef BENCH_TRANSFERS_CLIENTS_H
#define BENCH_TRANSFERS_CLIENTS_H

#include "base/random.h"
#include "bench/transfers/cluster.h"

struct clients {
    uint32_t hosts, keys;
    struct random random;
    struct key {
        uint32_t writes;
        uint64_t acknowledged; /* its records */
    } * all;
    uint64_t reads; /* that reached a quorum */
};

struct clients clients_of(const struct cluster_shape *shape);
void clients_deinit(struct clients *clients);

/* Reads and writes some random keys through random members. These requests may fail. */
void clients_tick(struct clients *clients);
/* Reads and then writes every key. None of these requests may fail. */
void clients_check_all(struct clients *clients);
/* Whether the tombstone of any key could be dropped, which is when all data has stopped moving. */
bool clients_find_all_settled(const struct clients *clients);

#endif
