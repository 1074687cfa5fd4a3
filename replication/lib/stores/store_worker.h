/* replication/lib/stores/store_worker.h - turns a blocking backend into a struct
 * henge_topology_store.
 *
 * The backend runs on a dedicated thread, which starts with the first operation. A result is
 * delivered by the deadline even if that thread is stuck in a system call. Both libhenge and
 * libhenge-stores contain this module, so it does not use the runtime. */
#ifndef REPLICATION_LIB_STORES_STORE_WORKER_H
#define REPLICATION_LIB_STORES_STORE_WORKER_H

#include <henge/topology_store.h>
#include <stdatomic.h>

/* One operation. It owns copies of its input, because the caller may abandon it. */
struct backend_call {
    bool is_swap;
    char revision[HENGE_REVISION_BYTES];
    char *envelope; /* a swap's new record, as it is to be stored (envelope.h) */
    size_t envelope_bytes;
    uint64_t deadline_ms; /* by store_now_ms */
    atomic_bool is_abandoned;
    struct henge_store_result result;
    char *buffer; /* the envelope that the backend has read; freed with the call */
};

struct store_backend {
    void *state;
    void (*run)(void *state, struct backend_call *call); /* sets call->result */
    void (*destroy)(void *state);
};

/* Takes ownership of the backend, even on failure. Copies `name`. */
enum henge_status store_worker_open(const struct store_backend *backend, const char *name,
                                    struct henge_topology_store *store_out, char *reason_out,
                                    size_t reason_bytes);

uint64_t store_now_ms(void);

/* Returns the time that the backend has left, or 0 if it must give up. */
uint64_t backend_call_remaining_ms(const struct backend_call *call);

__attribute__((format(printf, 3, 4))) void
backend_call_fail(struct backend_call *call, enum henge_status status, const char *format, ...);

/* The failures that all backends report in the same words. */
void backend_call_fail_stale(struct backend_call *call);
void backend_call_fail_not_found(struct backend_call *call);
void backend_call_fail_corrupt(struct backend_call *call, const char *place, const char *problem);

/* Puts the record in call->buffer into the result, or fails the call if it is not intact. */
bool backend_call_unwrap(struct backend_call *call, const char *place, size_t bytes);

/* Formats a reason, unless reason_out is NULL, and returns `status`. */
__attribute__((format(printf, 4, 5))) enum henge_status store_explain(enum henge_status status,
                                                                      char *reason_out,
                                                                      size_t reason_bytes,
                                                                      const char *format, ...);

#endif
