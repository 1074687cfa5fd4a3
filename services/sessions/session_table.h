/* services/sessions/session_table.h - one thread's sessions, and which of them must move. A
 * sans-I/O state machine: the time, the ring and the members are passed in.
 *
 * After the ring or the members change, a sweep looks up the owner of every session again. The
 * first pass moves the sessions whose owner is gone, and the second moves the rest. A sweep that
 * hits the rate limit pauses at the next session and resumes there, so nothing is queued.
 *
 * Visiting only the ranges that have changed would require an index of the sessions by hash. With
 * 100,000 sessions, it would save one millisecond per ring change (bench/ring/sessions.c).
 *
 * Moves wait in a small array until the application dequeues them. The sweep continues once the
 * array is empty. */
#ifndef SERVICES_SESSIONS_SESSION_TABLE_H
#define SERVICES_SESSIONS_SESSION_TABLE_H

#include "base/clock.h"
#include "services/sessions/owner_table.h"
#include "henge/sessions.h"

enum {
    SESSIONS_MAX = 1 << 24,
    SESSION_MOVES_MAX = 1024,    /* per poll */
    SESSION_LOOKUPS_MAX = 16384, /* per poll */
    SESSION_BATCH = 64           /* lookups in one batch; divides SESSION_LOOKUPS_MAX */
};

/* The rate limit is a token bucket, measured in time. These are its size, and the minimum pause of
 * a sweep that has emptied it. */
#define SESSION_PACE_KEPT_NS (100 * NS_PER_MS)
#define SESSION_PACE_WAIT_NS (10 * NS_PER_MS)

struct session {
    uint64_t hash;
    void *context;
    struct process process; /* of the owner */
    uint32_t uses;          /* incremented on open and on close, so odd means open */
    uint16_t owner;         /* a slot */
    bool is_moving;         /* it has a move that the application has not dequeued yet */
};

struct session_move {
    uint32_t index;
    uint32_t uses;
    uint16_t from, to;
    struct process process; /* of the new owner */
    enum henge_session_cause cause;
};

enum session_pass { PASS_GONE = 0, PASS_ALL, PASS_DONE };

struct session_table {
    struct memory *memory;
    struct owner_table owners;
    /* Set during a poll in which sessions follow this view's primaries instead of the ring. */
    const struct henge_view *primaries;
    struct session *sessions;
    uint32_t sessions_max;
    uint32_t sessions_used; /* entries from this index on have never been opened */
    uint32_t *closed;       /* a stack of indexes */
    uint32_t closed_count;
    /* The sweep. */
    enum session_pass pass;
    uint32_t at;        /* the next session */
    uint32_t left;      /* sessions remaining in this pass */
    uint64_t rescan_ns; /* when the next member with waiting sessions becomes calm */
    /* The rate limit. */
    uint64_t move_ns; /* the cost of one move */
    uint64_t pace_ns; /* the available budget */
    uint64_t now_ns;  /* of the last poll */
    /* The moves found by the last poll. */
    struct session_move moves[SESSION_MOVES_MAX];
    uint32_t moves_count;
    uint32_t moves_taken;
};

/* Every option must be set. Returns false if out of memory. */
bool session_table_init(struct session_table *table, struct memory *memory,
                        const struct henge_sessions_options *options);
void session_table_deinit(struct session_table *table);

/* `owner` is the hash's current owner. Returns HENGE_FULL if sessions_max are open. */
enum henge_status session_table_open(struct session_table *table, uint64_t hash, void *context,
                                     const struct owner_observation *owner, uint64_t *id_out);
/* Returns NULL if the session is closed. */
struct session *session_table_find(const struct session_table *table, uint64_t id);
void session_table_close(struct session_table *table, struct session *session);

/* Starts a sweep and withdraws the moves that have not been taken. Call it when the ring or
 * table->owners has changed. */
void session_table_sweep(struct session_table *table);
/* Finds the next moves. Returns when to call it again, or TIME_NEVER if there is nothing to do
 * until the next change. */
uint64_t session_table_poll(struct session_table *table, const struct henge_ring *ring,
                            uint64_t now_ns);
/* Returns HENGE_EMPTY once all moves of the last poll have been dequeued. */
enum henge_status session_table_next(struct session_table *table,
                                     struct henge_session_event *event_out);

#endif
