/* bench/cluster/ranks/parcel.h - a growable message to or from another rank. It has one owner at a
 * time. The process exits if it runs out of memory, which ends the job. */
#ifndef BENCH_CLUSTER_RANKS_PARCEL_H
#define BENCH_CLUSTER_RANKS_PARCEL_H

#include <stddef.h>
#include <stdint.h>

struct parcel {
    struct parcel *next; /* in its owner's list */
    uint32_t rank;       /* the sender or the recipient */
    int tag;
    int transfer; /* an MPI_Request */
    bool is_incoming;
    void *data;
    size_t bytes, capacity;
};

struct parcel *parcel_create(uint32_t rank, int tag);
void parcel_destroy(struct parcel *parcel);
/* Appends `bytes` of zeros and returns them. Earlier data may move. */
void *parcel_extend(struct parcel *parcel, size_t bytes);
void parcel_append(struct parcel *parcel, const void *data, size_t bytes);

#endif
