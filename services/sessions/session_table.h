/* services/sessions/session_table.h - the sessions of one thread, and which of them are to move. A
 * calculation: the time, the ring and the members are passed in.
 *
 * After a change of the ring or the members, a sweep looks up the owner of every session again. The
 * first pass moves the sessions whose owner is gone, the second one all others. A sweep that must
 * wait for the pace stops at the session that is next, and continues there. So nothing is queued.
 *
 * To look only at ranges that have changed would need an index of the sessions by hash. It would
 * save a millisecond per change of the ring with 100 000 sessions (bench/ring/sessions.c).
 *
 * Moves wait in a small array until the program takes them. The next turn is when it is empty. */
#ifndef SERVICES_SESSIONS_SESSION_TABLE_H
#define SERVICES_SESSIONS_SESSION_TABLE_H

#include "base/clock.h"
#include "services/sessions/owners.h"
#include "henge/sessions.h"

enum {
    SESSIONS_MAX = 1 << 24,
    SESSION_MOVES_MAX = 1024,    /* of a turn */
    SESSION_LOOKUPS_MAX = 16384, /* of a turn */
    SESSION_BATCH = 64           /* lookups that overlap: SESSION_LOOKUPS_MAX is a multiple */
};

/* Pace that was not used is kept for so long, and a sweep that waits for pace waits so long. */
#define SESSION_PACE_KEPT_NS (100 * NS_PER_MS)
#define SESSION_PACE_WAIT_NS (10 * NS_PER_MS)

struct session {
    uint64_t hash;
    void *context;
    struct process process; /* of the owner */
    uint32_t uses;          /* how often it was opened and closed: odd is open */
    uint16_t owner;         /* a slot */
    bool is_moving;         /* among the moves that the program has not taken yet */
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
    struct owners owners;
    /* Set during a turn in which sessions follow this view's primaries instead of the ring. */
    const struct henge_view *primaries;
    struct session *sessions;
    uint32_t sessions_max;
    uint32_t sessions_used; /* those above were never open */
    uint32_t *closed;       /* a stack of indexes */
    uint32_t closed_count;
    /* The sweep. */
    enum session_pass pass;
    uint32_t at;       /* the next session */
    uint32_t left;     /* sessions of this pass */
    uint64_t again_ns; /* when a member becomes calm that sessions wait for */
    /* The pace. */
    uint64_t move_ns; /* what a move costs */
    uint64_t pace_ns; /* what there is to spend */
    uint64_t now_ns;  /* of the last turn */
    /* The moves of the last turn. */
    struct session_move moves[SESSION_MOVES_MAX];
    uint32_t moves_count;
    uint32_t moves_taken;
};

/* All options are set. False: no memory. */
bool session_table_init(struct session_table *table, struct memory *memory,
                        const struct henge_sessions_options *options);
void session_table_deinit(struct session_table *table);

/* `owner` is that of the hash now. HENGE_FULL. */
enum henge_status session_table_open(struct session_table *table, uint64_t hash, void *context,
                                     const struct owner_sight *owner, uint64_t *id_out);
/* NULL: it is closed. */
struct session *session_table_find(const struct session_table *table, uint64_t id);
void session_table_close(struct session_table *table, struct session *session);

/* Starts a sweep and withdraws the moves that have not been taken. Call it when the ring or
 * table->owners has changed. */
void session_table_sweep(struct session_table *table);
/* Finds the next moves. Returns when to call it again; TIME_NEVER: after the next change. */
uint64_t session_table_turn(struct session_table *table, const struct henge_ring *ring,
                            uint64_t now_ns);
/* HENGE_EMPTY: no move is left of the last turn. */
enum henge_status session_table_next(struct session_table *table,
                                     struct henge_session_event *event_out);

#endif
