/* core/evidence/link_table.h - the state of this node's link to each member.
 *
 *     HEALTHY --> PROBING --> FAILING          HEALTHY --> LAGGING          HEALTHY --> PARTITIONED
 *
 * The table is indexed by the slots of views, which can exceed those of the member table.
 * Threads record symptoms, and link_read derives the state from them
 * (docs/replication/managed-failover.md). Recording and reading are wait-free, and any thread may
 * do both. Atomics are relaxed unless noted, because each value stands alone and a lost update only
 * delays a detection. */
#ifndef CORE_EVIDENCE_LINK_TABLE_H
#define CORE_EVIDENCE_LINK_TABLE_H

#include "base/memory.h"
#include "base/runtime_clock.h"
#include "core/node/counters.h"

/* Each is tracked separately, because a success of one kind does not disprove the others. */
enum link_symptom {
    SYMPTOM_UNANSWERED = 0,
    SYMPTOM_BLACK_HOLE, /* large packets are lost, even if small ones are answered */
    SYMPTOM_NO_CONNECT, /* even if established connections work */
    SYMPTOM_NO_REPLIES, /* TCP acknowledges pings, but no input arrives */
    /* With these, requests still get answers. */
    SYMPTOM_LAG, /* they come much later than from others (replication/lib/replica/requests/lag.c) */
    SYMPTOM_LOSSY, /* connections stall and recover; this does not affect the state */
    /* It is presumed to fail, because its zones have lost each other
     * (core/managed/record/zone_links.h). */
    SYMPTOM_PARTITIONED,
    SYMPTOMS
};

/* In order of precedence. */
enum link_state {
    LINK_HEALTHY = 0,
    LINK_PROBING, /* requests have failed, but not for long */
    LINK_LAGGING,
    LINK_PARTITIONED,
    LINK_FAILING
};

/* The occurrences of a symptom since the last success of its kind. */
struct symptom_series {
    bool is_open; /* otherwise the rest is zero */
    uint64_t first_ns;
    uint64_t span_ns; /* from the first occurrence to the last */
};

struct link_status {
    enum link_state state;
    struct symptom_series symptoms[SYMPTOMS];
    struct symptom_series failures; /* the longest of those that leave requests unanswered */
};

enum { LINK_PART_SLOTS = 64 };

struct link_part {
    /* The times of a series' first and last occurrence, in 32 bits of milliseconds; 0: none. */
    counter series[LINK_PART_SLOTS][SYMPTOMS];
    /* When each link's claim ends, in milliseconds, above the 16 bits of its holder's ID. */
    counter claims[LINK_PART_SLOTS];
};

struct link_table {
    const struct runtime_clock *clock;
    uint64_t failing_ns; /* how long failures must last before a link is FAILING */
    struct link_part **parts;
    _Atomic uint32_t slots;   /* that `parts` covers so far */
    _Atomic bool has_contact; /* some member has answered; the fault detector clears it */
    counter connected_ns;     /* when a new connection to any member last succeeded */
};

/* Extends the table to cover this many slots. Symptoms of other slots are ignored, so nodes without
 * a managed topology need no memory. If out of memory, call it again later. Gossip thread. */
void link_table_grow(struct link_table *table, struct memory *memory, uint32_t slots);
void link_table_deinit(struct link_table *table, struct memory *memory);

static inline uint32_t link_table_slots(const struct link_table *table) {
    /* Acquire: pairs with the release in link_table_grow. */
    return atomic_load_explicit(&table->slots, memory_order_acquire);
}

/* Begins or extends a series. It expires after 10 s without a further occurrence. */
void link_symptom_seen(struct link_table *table, uint32_t slot, enum link_symptom symptom);
void link_symptom_gone(struct link_table *table, uint32_t slot, enum link_symptom symptom);
/* Ends SYMPTOM_UNANSWERED, and shows that this node has contact. */
void link_got_answer(struct link_table *table, uint32_t slot);
/* Ends SYMPTOM_NO_CONNECT, and shows that this node can connect. */
void link_got_connection(struct link_table *table, uint32_t slot);

/* Tests of a link use its bandwidth, and all of the node's messengers see their results, so only
 * one runs them. Returns true if that is `holder` for the next `lease_ns`. */
bool link_claim(struct link_table *table, uint32_t slot, uint16_t holder, uint64_t lease_ns);

/* A cheap test. If it returns false, link_read would return all zeros. */
bool link_has_symptoms(const struct link_table *table, uint32_t slot);
struct link_status link_read(struct link_table *table, uint32_t slot);

static inline enum link_state link_state_of(struct link_table *table, uint32_t slot) {
    return link_has_symptoms(table, slot) ? link_read(table, slot).state : LINK_HEALTHY;
}

/* Returns true if connects on this link have failed for `span_ns`, and none to any member has
 * succeeded meanwhile. */
static inline bool link_blocks_all_connects(const struct link_table *table,
                                            const struct link_status *link, uint64_t span_ns) {
    const struct symptom_series *connects = &link->symptoms[SYMPTOM_NO_CONNECT];
    return connects->span_ns >= span_ns && counter_get(&table->connected_ns) < connects->first_ns;
}

#endif
