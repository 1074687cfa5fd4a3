/* bench/cluster/ranks/world.c - see world.h. */
#include "bench/cluster/ranks/world.h"
#include <stdlib.h>

#ifdef HENGE_BENCH_MPI
#include <dlfcn.h>
#include <mpi.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { FORWARD_PAUSE_US = 500000, FINALIZE_PAUSE_US = 300000, FINALIZE_TIMEOUT_S = 10 };

/* In MPICH's ABI, handles such as MPI_COMM_WORLD are constants, so only functions are needed. */
static struct {
    typeof(MPI_Init_thread) *init_thread;
    typeof(MPI_Comm_rank) *comm_rank;
    typeof(MPI_Comm_size) *comm_size;
    typeof(MPI_Comm_set_errhandler) *comm_set_errhandler;
    typeof(MPI_Error_string) *error_string;
    typeof(MPI_Isend) *isend;
    typeof(MPI_Iprobe) *iprobe;
    typeof(MPI_Get_count) *get_count;
    typeof(MPI_Irecv) *irecv;
    typeof(MPI_Test) *test;
    typeof(MPI_Abort) *abort;
    typeof(MPI_Finalize) *finalize;
} mpi;

static struct parcel *transfers;
static sem_t finalized;

static bool load(const char *file) {
    static const struct {
        const char *name;
        void *pointer;
    } functions[] = {{"MPI_Init_thread", &mpi.init_thread},
                     {"MPI_Comm_rank", &mpi.comm_rank},
                     {"MPI_Comm_size", &mpi.comm_size},
                     {"MPI_Comm_set_errhandler", &mpi.comm_set_errhandler},
                     {"MPI_Error_string", &mpi.error_string},
                     {"MPI_Isend", &mpi.isend},
                     {"MPI_Iprobe", &mpi.iprobe},
                     {"MPI_Get_count", &mpi.get_count},
                     {"MPI_Irecv", &mpi.irecv},
                     {"MPI_Test", &mpi.test},
                     {"MPI_Abort", &mpi.abort},
                     {"MPI_Finalize", &mpi.finalize}};
    void *library = dlopen(file, RTLD_NOW | RTLD_GLOBAL);
    for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++) {
        void *function = library != NULL ? dlsym(library, functions[i].name) : NULL;
        if (function == NULL) {
            return false;
        }
        memcpy(functions[i].pointer, &function, sizeof(function));
    }
    return true;
}

const char *world_open(uint32_t *rank_out, uint32_t *ranks_out) {
    int threading, rank, ranks;
    /* Debian renames the library. */
    if (!load("libmpich.so.12") && !load("libmpi.so.12")) {
        return "neither libmpich.so.12 nor libmpi.so.12 can be loaded; install MPICH on every host";
    }
    if (mpi.init_thread(NULL, NULL, MPI_THREAD_SERIALIZED, &threading) != MPI_SUCCESS ||
        threading < MPI_THREAD_SERIALIZED) {
        return "MPICH cannot be initialized with support for threads";
    }
    mpi.comm_rank(MPI_COMM_WORLD, &rank);
    mpi.comm_size(MPI_COMM_WORLD, &ranks);
    /* The default handler would abort without saying which rank is lost. */
    mpi.comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    *rank_out = (uint32_t)rank;
    *ranks_out = (uint32_t)ranks;
    return NULL;
}

static void *exit_unless_finalized(void *exit_code) {
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += FINALIZE_TIMEOUT_S;
    if (sem_clockwait(&finalized, CLOCK_MONOTONIC, &until) != 0) {
        fputs("henge bench cluster: the run is over, but MPI_Finalize hangs; exiting without it\n",
              stderr);
        _Exit(*(const int *)exit_code);
    }
    return NULL;
}

/* Over TCP, MPI_Finalize in MPICH 4.0 can wait forever for a peer that got there first and no
 * longer answers. That needs one rank to poll while another finalizes. No message can announce that
 * a rank has stopped polling, so all of them pause. A timeout covers a longer stall. */
static void finalize(int exit_code, void *unused) {
    pthread_t watchdog;
    (void)unused;
    fflush(stdout);
    usleep(FINALIZE_PAUSE_US);
    sem_init(&finalized, 0, 0);
    const bool has_watchdog =
        pthread_create(&watchdog, NULL, exit_unless_finalized, &exit_code) == 0;
    mpi.finalize();
    if (has_watchdog) {
        sem_post(&finalized);
        pthread_join(watchdog, NULL);
    }
}

void world_close(void) {
    (void)on_exit(finalize, NULL);
}

void world_abort(void) {
    usleep(FORWARD_PAUSE_US);
    mpi.abort(MPI_COMM_WORLD, 1);
    _Exit(1);
}

/* Aborts the job if an MPI call has failed. `parcel` is NULL for a call that has no single peer. */
static void check_result(int result, const struct parcel *parcel) {
    if (result == MPI_SUCCESS) {
        return;
    }
    char peer[32] = "another rank", reason[MPI_MAX_ERROR_STRING] = "";
    int rank, length;
    if (parcel != NULL) {
        snprintf(peer, sizeof(peer), "rank %u", parcel->rank);
    }
    mpi.comm_rank(MPI_COMM_WORLD, &rank);
    mpi.error_string(result, reason, &length);
    fprintf(stderr,
            "henge bench cluster: rank %d has lost contact with %s; aborting the run\n"
            "MPICH reports: %s\n",
            rank, peer, reason);
    world_abort();
}

void world_send(struct parcel *parcel) {
    const int result = mpi.isend(parcel->data, (int)parcel->bytes, MPI_BYTE, (int)parcel->rank,
                                 parcel->tag, MPI_COMM_WORLD, &parcel->transfer);
    check_result(result, parcel);
    parcel->next = transfers;
    transfers = parcel;
}

static void start_receiving(void) {
    MPI_Status status;
    int has_arrived = 0, bytes;
    /* A probe may read a message from the network and leave it to the next probe to report. */
    for (int probe = 0; probe < 2 && !has_arrived; probe++) {
        check_result(mpi.iprobe(MPI_ANY_SOURCE, MPI_ANY_TAG, MPI_COMM_WORLD, &has_arrived, &status),
                     NULL);
    }
    if (!has_arrived) {
        return;
    }
    struct parcel *parcel = parcel_create((uint32_t)status.MPI_SOURCE, status.MPI_TAG);
    check_result(mpi.get_count(&status, MPI_BYTE, &bytes), parcel);
    void *buffer = parcel_extend(parcel, (size_t)bytes);
    const int result = mpi.irecv(buffer, bytes, MPI_BYTE, status.MPI_SOURCE, status.MPI_TAG,
                                 MPI_COMM_WORLD, &parcel->transfer);
    check_result(result, parcel);
    parcel->is_incoming = true;
    parcel->next = transfers;
    transfers = parcel;
}

struct parcel *world_poll(void) {
    start_receiving();
    for (struct parcel **link = &transfers; *link != NULL;) {
        struct parcel *parcel = *link;
        MPI_Status status;
        int is_complete;
        check_result(mpi.test(&parcel->transfer, &is_complete, &status), parcel);
        if (!is_complete) {
            link = &parcel->next;
            continue;
        }
        *link = parcel->next;
        if (parcel->is_incoming) {
            return parcel;
        }
        parcel_destroy(parcel);
    }
    return NULL;
}

bool world_is_busy(void) {
    return transfers != NULL;
}

#else /* world_open fails, so the other functions are never called. */

const char *world_open(uint32_t *rank_out, uint32_t *ranks_out) {
    *rank_out = 0;
    *ranks_out = 1;
    return "it was built without MPI; install MPICH (Debian: libmpich-dev) and build henge again";
}

void world_close(void) {
}

void world_abort(void) {
    abort();
}

void world_send(struct parcel *parcel) {
    parcel_destroy(parcel);
}

struct parcel *world_poll(void) {
    return NULL;
}

bool world_is_busy(void) {
    return false;
}
#endif
