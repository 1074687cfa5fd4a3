/* bench/cluster/ranks/parcel.c - see parcel.h. */
#include "bench/cluster/ranks/parcel.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *or_exit(void *memory) {
    if (memory == NULL) {
        fputs("henge bench cluster: out of memory for a message between ranks\n", stderr);
        _Exit(1);
    }
    return memory;
}

struct parcel *parcel_create(uint32_t rank, int tag) {
    enum { CAPACITY = 256 };
    struct parcel *parcel = or_exit(malloc(sizeof(*parcel)));
    *parcel = (struct parcel){
        .rank = rank, .tag = tag, .data = or_exit(malloc(CAPACITY)), .capacity = CAPACITY};
    return parcel;
}

void parcel_destroy(struct parcel *parcel) {
    if (parcel != NULL) {
        free(parcel->data);
        free(parcel);
    }
}

void *parcel_extend(struct parcel *parcel, size_t bytes) {
    const size_t offset = parcel->bytes;
    parcel->bytes += bytes;
    if (parcel->bytes > parcel->capacity) {
        parcel->capacity += parcel->bytes;
        parcel->data = or_exit(realloc(parcel->data, parcel->capacity));
    }
    return memset((char *)parcel->data + offset, 0, bytes);
}

void parcel_append(struct parcel *parcel, const void *data, size_t bytes) {
    if (bytes > 0) {
        memcpy(parcel_extend(parcel, bytes), data, bytes);
    }
}
