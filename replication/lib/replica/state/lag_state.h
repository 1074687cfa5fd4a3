/* lag_state.h - the state of requests/lag.c, and what the request path records for it.
 *
 * The request path only updates a few fields, which lag.c reads twice a second. Only the shard's
 * thread uses them, except that the member's other shards read the counters. */
#ifndef REPLICATION_LIB_REPLICA_STATE_LAG_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_LAG_STATE_H

#include "base/clock.h"
#include "base/min_max.h"
#include "core/node/counters.h"
#include "replication/lib/replica/rules/lag_judge.h"
#include "replication/lib/replica/wire/wire.h"

enum { LAG_GAUGES = 12, LAG_PROBES = 8 };
/* A member's load is measured in bytes, of which a small operation counts as only a few. */
enum { LAG_SMALL_BYTES = 1024, LAG_SMALL_LOAD = 16 };

/* The longest requests on one link since the last tick. TIME_NEVER is one that got no answer. */
struct link_times {
    uint64_t forward_ns;
    uint64_t round_ns; /* including leases */
    uint64_t write_ns; /* only those that succeeded */
    uint64_t used_ns;  /* when a request of a round last ended */
};

struct probe {
    struct gauge *gauge;
    struct call *call; /* NULL: this entry is free */
    uint64_t sent_ns;
};

/* The measurement of one member. It is free if `link` is NULL. */
struct gauge {
    struct peer_link *link;
    struct lag_judge judge;
    bool asks_back; /* the next probe asks it to measure this member too */
    struct probe probes[LAG_PROBES];
};

struct lag {
    uint64_t load;         /* since the last tick */
    counter load_per_s;    /* a moving average */
    uint64_t stream_bytes; /* the shard's total at the last tick */
    uint64_t reads;        /* that the storage engine has completed since the last tick */
    counter reads_per_min; /* a moving average; per second would be too coarse */
    counter reads_running;
    uint64_t ticked_ns;
    uint64_t complaint_ns; /* when another shard last said that a forwarded operation was slow */
    counter commit_ns, committed_ns; /* the duration of the last group commit, and its end */
    uint32_t gauges_count;           /* in use */
    struct gauge gauges[LAG_GAUGES];
};

static inline bool request_is_probe(const struct request *request) {
    return request->kind == REQUEST_BARRIER && (request->flags & REQUEST_PROBES) != 0;
}

/* Returns whether the time that a request takes says something about the link and its member.
 * A barrier with flags serves no client. */
static inline bool lag_times_request(const struct request *request) {
    return request->envelope == NULL &&
           !(request->kind == REQUEST_BARRIER && request->flags != 0) &&
           (request_serves_clients(request->kind) || request->kind == REQUEST_LEASE);
}

static inline void lag_note_answer(struct link_times *times, enum request_kind kind,
                                   const struct answer *answer, uint64_t sent_ns, uint64_t now_ns) {
    const bool is_lost = answer->status == ANSWER_NONE && answer->is_in_doubt;
    const uint64_t took_ns = is_lost ? TIME_NEVER : now_ns - sent_ns;
    if (kind == REQUEST_FORWARD) {
        times->forward_ns = max_of(times->forward_ns, took_ns);
        return;
    }
    times->used_ns = now_ns;
    times->round_ns = max_of(times->round_ns, took_ns);
    if (kind == REQUEST_WRITE && answer->status == ANSWER_DONE) {
        times->write_ns = max_of(times->write_ns, took_ns);
    }
}

/* `bytes` is the size of a completed operation's argument and result. */
static inline void lag_note_operation(struct lag *lag, size_t bytes) {
    lag->load += bytes < LAG_SMALL_BYTES ? LAG_SMALL_LOAD : bytes;
}

static inline void lag_note_read(struct lag *lag) {
    lag->reads++;
}

static inline void lag_note_commit(struct lag *lag, uint64_t now_ns, uint64_t took_ns) {
    counter_set(&lag->commit_ns, took_ns);
    counter_set(&lag->committed_ns, now_ns);
}

#endif
