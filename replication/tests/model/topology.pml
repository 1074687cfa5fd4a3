/* replication/tests/model/topology.pml - a Spin model of one key under a managed topology.
 *
 * Members A, B and C own the key, and a handover replaces C with D. The store is a list of epochs.
 * Each of two primaries acts under any committed epoch, however old, so failure detection,
 * partitions and pauses need no model: a lost request is a step that is not taken. A replica adopts
 * an epoch only when a request requires it, because an earlier adoption only rejects more.
 *
 * A value is the set of writes that it contains. The model asserts that the values that clients see
 * form a chain in real-time order, and that any quorum of the latest epoch would recover them.
 *
 * Only read leases involve time. It may pass between any two steps, which models pauses, and clocks
 * drift in the worst direction: the holder's is 20% slower than those of the members that promised.
 *
 * replication/tests/model/check sets the bounds and the mutant through the environment. */

#define MEMBERS 4
#define EPOCHS 10
#define ABC 7
#define ABD 11
#define D 3
/* How long a member keeps a promise and its holder trusts it, and a tick on each one's clock. */
#define LEASE 10
#define TRUSTED (mutant == LEASE_WITHOUT_MARGIN -> LEASE : 8)
#define FAST_TICK 5
#define SLOW_TICK 4

/* Each mutant removes one rule. */
#define NO_FENCING 1
#define EPOCH_NOT_SYNCED 2
#define RESTART_KEEPS_EPOCH 3
#define NO_REWRITE 4
#define READ_NOT_CONFIRMED 5
#define NO_GRACE_PERIOD 6
#define SOURCE_NOT_FENCED 7
#define ABORT_KEEPS_PROGRESS 8
#define NO_JOINT_QUORUM 9
#define EMPTY_DISK_VOTES 10
#define NEW_DISK_NOT_FENCED 11
#define TOKEN_FROM_SEEN_EPOCHS 12
#define LEASE_NOT_AWAITED 13
#define LEASE_RESTART_NOT_AWAITED 14
#define LEASE_WITHOUT_MARGIN 15
#define LEASE_COUNTED_FROM_ANSWER 16
#define LEASE_USED_AFTER_RELEASE 17

#define one(n) (1 << (n))
#define has(set, n) (((set) >> (n)) & 1)
#define count(set) (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3))
#define contains(set, subset) (((subset) & ~(set)) == 0)
#define max(a, b) ((a) > (b) -> (a) : (b))

byte mutant;
/* How many more of each event may occur. */
byte failovers, restarts, wipes, handovers, slow_writes, reads, leases, primaries;

/* The store. A failover stands for anything that gives the key another primary. */
typedef record {
    byte token, primary, current, next, refilling
};
record epochs[EPOCHS];
byte latest = 1, disk_epoch;
byte handover_epoch; /* that D's sources must have adopted; 0: there is no next ring */

/* The members. `synced` is the epoch in data_dir. */
byte view[MEMBERS], synced[MEMBERS], version[MEMBERS], value[MEMBERS];
byte wiped;          /* the member with a new disk, as a set */
byte refill_sources; /* that the wiped member has read */
byte handover_sources;
byte used_tokens; /* the process that held such a token has started its only term */

/* A write that a replica has admitted and has yet to apply, under a pinned view. */
byte pinned, pinned_by;

/* The time left on each member's promise to adopt no later epoch, and on the holder's lease. */
byte promise[MEMBERS], trust;

byte seen; /* the writes that have been acknowledged or read */

#define owners(e) (epochs[e].current | epochs[e].next)
#define voters(e, set) ((set) & (mutant == EMPTY_DISK_VOTES -> 15 : ~epochs[e].refilling))
#define is_quorum(e, set) \
    (count(voters(e, set) & epochs[e].current) >= 2 && \
     (count(voters(e, set) & epochs[e].next) >= 2 || mutant == NO_JOINT_QUORUM))

/* A new disk answers nothing until an epoch has recorded it, and then starts at that epoch. */
#define is_recorded(n) (!has(wiped, n) || disk_epoch > 0)
#define can_adopt(n, e) \
    (is_recorded(n) && \
     (view[n] >= (e) || ((!has(pinned, n) || mutant == NO_GRACE_PERIOD) && \
                         (promise[n] == 0 || mutant == LEASE_NOT_AWAITED))))
#define admits(n, e) \
    (has(owners(e), n) && can_adopt(n, epochs[e].token) && \
     (epochs[e].token >= epochs[view[n]].token || mutant == NO_FENCING))

inline adopt(n, e) {
    view[n] = max(view[n], e);
    synced[n] = (mutant == EPOCH_NOT_SYNCED -> synced[n] : view[n])
}

inline merge(n, new_version, new_value) {
    if
    :: new_version > version[n] -> version[n] = new_version; value[n] = new_value
    :: else
    fi
}

/* Appends a copy of the latest record, which the caller then changes in the same step. */
inline commit(is_fence) {
    latest++;
    epochs[latest].token = (is_fence -> latest : epochs[latest - 1].token);
    epochs[latest].primary = epochs[latest - 1].primary;
    epochs[latest].current = epochs[latest - 1].current;
    epochs[latest].next = epochs[latest - 1].next;
    epochs[latest].refilling = epochs[latest - 1].refilling
}

/* Checks what a new primary would recover from each quorum of the latest epoch. */
hidden byte quorum, other, newest, found;
inline audit() {
    for (quorum : 3 .. 15) {
        if
        :: is_quorum(latest, quorum) && (disk_epoch > 0 || (quorum & wiped) == 0) ->
            newest = 0;
            found = 0;
            for (other : 0 .. MEMBERS - 1) {
                if
                :: has(quorum & owners(latest), other) && version[other] > newest ->
                    newest = version[other];
                    found = value[other]
                :: else
                fi
            };
            assert(contains(found, seen))
        :: else
        fi
    };
    skip
}

inline respond() {
    assert(contains(held, seen_before) && (contains(held, seen) || contains(seen, held)));
    seen = seen | held;
    seen_before = 0;
    replies = 0;
    audit()
}

/* --- A primary: takes the key over, writes or reads it, and later reads it from its cache --- */

#define IDLE 0
#define RECOVERING 1
#define WRITING 2
#define SERVING 3
#define CONFIRMING 4
#define LEASING 5
#define LEASED 6
#define DONE 7

#define awaits(n) (!has(replies, n) && !is_quorum(epoch, replies) && admits(n, epoch))

#define REPLICA_STEPS(n) \
    :: d_step { phase == RECOVERING && awaits(n) -> \
        adopt(n, epochs[epoch].token); \
        replies = replies | one(n); \
        held = (version[n] > held_version -> value[n] : held); \
        held_version = max(version[n], held_version) } \
    :: d_step { phase == WRITING && awaits(n) -> \
        adopt(n, epochs[epoch].token); \
        merge(n, epoch, held); \
        replies = replies | one(n) } \
    :: d_step { phase == WRITING && awaits(n) && slow_writes > 0 && pinned == 0 -> \
        slow_writes--; \
        adopt(n, epochs[epoch].token); \
        pinned = one(n); \
        pinned_by = write } \
    :: d_step { pinned == one(n) && pinned_by == write -> \
        merge(n, epoch, held); \
        replies = (phase == WRITING -> replies | one(n) : replies); \
        pinned = 0; \
        pinned_by = 0 } \
    :: d_step { phase == CONFIRMING && awaits(n) -> \
        adopt(n, epochs[epoch].token); \
        replies = replies | one(n) } \
    :: d_step { phase == LEASING && awaits(n) && view[n] <= epoch && can_adopt(n, epoch) -> \
        adopt(n, epoch); \
        promise[n] = LEASE; \
        replies = replies | one(n) }

/* A restarted process has lost its counter, so it needs a token that no process has used. */
#define TERM(e) \
    :: d_step { phase == IDLE && e <= latest && primaries == 3 - write && \
                (!has(used_tokens, epochs[e].token - 1) || mutant == RESTART_KEEPS_EPOCH) -> \
        primaries--; \
        used_tokens = used_tokens | one(epochs[e].token - 1); \
        epoch = e; \
        seen_before = seen; \
        phase = RECOVERING }

proctype term(byte write) {
    byte phase, epoch, replies, held, held_version, seen_before;
end:
    do
    TERM(1) TERM(2) TERM(3) TERM(4) TERM(5) TERM(6) TERM(7) TERM(8)
    REPLICA_STEPS(0) REPLICA_STEPS(1) REPLICA_STEPS(2) REPLICA_STEPS(3)
    :: d_step { phase == RECOVERING && is_quorum(epoch, replies) ->
        held = held | write; held_version = 0; replies = 0; phase = WRITING }
    :: d_step { phase == RECOVERING && is_quorum(epoch, replies) && reads > 0 ->
        reads--; held_version = 0; replies = 0; phase = WRITING }
    :: d_step { phase == WRITING &&
                (is_quorum(epoch, replies) || (mutant == NO_REWRITE && (held & write) == 0)) ->
        respond(); phase = SERVING }
    /* A primary that has skipped another one's term cannot tell from the epochs that it saw. */
    :: d_step { phase == SERVING && mutant == TOKEN_FROM_SEEN_EPOCHS && epoch < latest &&
                epochs[epoch].primary == epochs[latest].primary ->
        epoch = latest }
    :: d_step { phase == SERVING && reads > 0 -> reads--; seen_before = seen; phase = CONFIRMING }
    :: d_step { phase == CONFIRMING &&
                (is_quorum(epoch, replies) || mutant == READ_NOT_CONFIRMED) ->
        respond(); phase = DONE }
    :: d_step { phase == SERVING && leases > 0 && write == 1 -> /* the other case is symmetric */
        leases--; trust = TRUSTED; phase = LEASING }
    :: d_step { phase == LEASING && is_quorum(epoch, replies) ->
        trust = (mutant == LEASE_COUNTED_FROM_ANSWER -> TRUSTED : trust);
        replies = 0; phase = LEASED }
    :: d_step { phase == LEASED && trust > 0 ->
        seen_before = seen; respond(); trust = 0; phase = DONE }
    /* A holder that learns of a later epoch releases the promises. */
    :: d_step { phase == LEASED && epoch < latest ->
        promise[0] = 0; promise[1] = 0; promise[2] = 0; promise[3] = 0;
        trust = (mutant == LEASE_USED_AFTER_RELEASE -> trust : 0) }
    od
}

/* --- Coordinators, faults and fetches --- */

#define wiped_member (has(wiped, 1) -> 1 : (has(wiped, 2) -> 2 : D))
#define is_changing (handover_epoch > 0)
#define is_source(n) (has(epochs[latest].current & ~epochs[latest].refilling, n))

inline fetch(receiver, source, fetch_epoch) {
    if
    :: mutant != SOURCE_NOT_FENCED -> adopt(source, fetch_epoch)
    :: else
    fi;
    merge(receiver, version[source], value[source])
}

#define elapse(left, tick) left = (left > tick -> left - tick : 0)

/* A restarted member waits for a whole lease. A new disk does not know that it should. */
#define MEMBER_STEPS(n) \
    :: d_step { restarts > 0 -> \
        restarts--; \
        view[n] = synced[n]; \
        promise[n] = (promise[n] > 0 && mutant != LEASE_RESTART_NOT_AWAITED -> LEASE : 0); \
        pinned = pinned & ~one(n) } \
    :: d_step { wipes > 0 && n > 0 && has(owners(latest), n) -> \
        wipes--; \
        wiped = one(n); \
        version[n] = 0; value[n] = 0; view[n] = 1; synced[n] = 1; promise[n] = 0; \
        pinned = pinned & ~one(n) } \
    :: d_step { has(wiped, n) && disk_epoch == 0 -> \
        commit(mutant != NEW_DISK_NOT_FENCED); \
        disk_epoch = latest; \
        epochs[latest].refilling = wiped; \
        handover_sources = (n == D -> 0 : handover_sources); \
        handover_epoch = (n == D && is_changing -> latest : handover_epoch); \
        adopt(n, latest); \
        audit() } \
    :: d_step { is_changing && is_source(n) && is_recorded(D) && can_adopt(n, handover_epoch) && \
                !has(handover_sources, n) && count(handover_sources) < 2 -> \
        fetch(D, n, handover_epoch); \
        handover_sources = handover_sources | one(n) } \
    :: d_step { (epochs[latest].refilling & epochs[latest].current) != 0 && is_source(n) && \
                can_adopt(n, disk_epoch) && !has(refill_sources, n) && \
                count(refill_sources) < 2 -> \
        fetch(wiped_member, n, disk_epoch); \
        refill_sources = refill_sources | one(n) } \
    :: d_step { !has(owners(latest), n) && version[n] > 0 && can_adopt(n, latest) -> \
        adopt(n, latest); \
        version[n] = 0; value[n] = 0 }

/* A change of a fetch's sources cancels it, unless it is complete. */
#define cancel(sources) sources = (count(sources) < 2 -> 0 : sources)

proctype cluster() {
end:
    do
    MEMBER_STEPS(0) MEMBER_STEPS(1) MEMBER_STEPS(2) MEMBER_STEPS(3)
    :: d_step { trust + promise[0] + promise[1] + promise[2] + promise[3] > 0 ->
        elapse(trust, SLOW_TICK);
        elapse(promise[0], FAST_TICK); elapse(promise[1], FAST_TICK);
        elapse(promise[2], FAST_TICK); elapse(promise[3], FAST_TICK) }
    :: d_step { failovers > 0 ->
        failovers--; commit(true); epochs[latest].primary = 1 - epochs[latest].primary }
    :: d_step { epochs[latest].refilling != 0 &&
                (count(refill_sources) == 2 || (epochs[latest].current & wiped) == 0) ->
        commit(false); epochs[latest].refilling = 0; refill_sources = 0; audit() }
    /* Publish the next ring. */
    :: d_step { handovers > 0 && !is_changing && epochs[latest].current == ABC ->
        handovers--; commit(true); epochs[latest].next = ABD; handover_epoch = latest }
    /* Abort. */
    :: d_step { is_changing && handovers > 0 ->
        commit(true); epochs[latest].next = ABC; handover_epoch = 0;
        handover_sources = (mutant == ABORT_KEEPS_PROGRESS -> handover_sources : 0);
        audit() }
    /* Switch. */
    :: d_step { is_changing && count(handover_sources) == 2 ->
        commit(true); epochs[latest].current = ABD; handover_epoch = 0; handover_sources = 0;
        cancel(refill_sources);
        audit() }
    od
}

c_decl {
\#include <stdlib.h>
\#define SETTING(name) (getenv(name) != NULL ? atoi(getenv(name)) : 0)
}

init {
    atomic {
        c_code {
            now.mutant = SETTING("MUTANT");
            now.failovers = SETTING("FAILOVERS");
            now.restarts = SETTING("RESTARTS");
            now.wipes = SETTING("WIPES");
            now.handovers = SETTING("HANDOVERS");
            now.slow_writes = SETTING("SLOW_WRITES");
            now.reads = SETTING("READS");
            now.leases = SETTING("LEASES");
            now.primaries = SETTING("PRIMARIES");
        };
        epochs[1].token = 1;
        epochs[1].current = ABC;
        epochs[1].next = ABC;
        for (other : 0 .. MEMBERS - 1) {
            view[other] = 1;
            synced[other] = 1
        };
        run term(1);
        run term(2);
        run cluster()
    }
}
