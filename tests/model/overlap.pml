/* Quorum reads while joins and drains overlap: services/transfers/ownership.c, with the waits in
 * exchange.c, own_marker.c and successors.c.
 *
 * There is one range with three replicas, and one write. Members join, drain and cancel their
 * drains, and each learns of that separately, after any delay and in any order. A request needs two
 * current owners that are complete and two next owners, all with the same rings. The model checks
 * that no such read misses the write once it has been acknowledged.
 *
 * A fill reads any two complete owners, so the third may be dead, hung or unreachable. No member
 * restarts or is removed, and no joiner is taken for dead. Handoffs are left out, so reads do not
 * depend on them.
 *
 * A step is *spreading* until all members have heard of it. The starts of joins and drains may
 * race each other. docs/quorums.md makes these assumptions about the other steps, which nothing
 * enforces, and the last three mutants are the counterexamples without them:
 *
 *   1. A joiner's activation does not spread at the same time as the start of a join or a drain.
 *   2. If a drain is cancelled, only steps of one kind spread at a time: starts, activations, exits
 *      of drained members, or cancellations.
 *   3. A member that has heard of a cancellation does not fill from one that has not. In the code,
 *      it waits for settle_ms.
 *
 * check_overlap passes the parameters in the environment. */

/* Mutants, each of which breaks one rule or assumption. */
#define EARLY_SOURCE_ANSWERS 1
#define PENDING_RANGE_KEPT 2
#define PROVISIONAL_RANGE_KEPT 3
#define DRAIN_IGNORES_JOINERS 4
#define JOINS_ALONE 5
#define START_RACES_ACTIVATION 6
#define CANCELLED_DRAIN_RACES 7
#define CANCELLATION_IS_SLOW 8

#define MEMBERS 5
#include "rings.pml"

#define SECOND(set) FIRST((set) ^ FIRST(set))
#define OWNERS(ring) first_three[ring]
#define HAS_TWO(set) (((set) & (set) - 1) != 0)
#define IS_QUORUM(set)                                                                             \
    (HAS_TWO((set) & OWNERS(current[self]) & complete) && HAS_TWO((set) & OWNERS(next[self])))
#define EACH(test) (test(0) | test(1) << 1 | test(2) << 2 | test(3) << 3 | test(4) << 4)
#define HAS_SAME_RINGS(member) (current[member] == current[self] && next[member] == next[self])

byte mutant;
byte drains, cancellations; /* how many more the operator may begin */
byte leavers;               /* the members that may drain */

byte complete, provisional;
byte sources[MEMBERS]; /* the complete owners that have answered its inquiry under these rings */

/* What only the judge knows. */
bool is_written, takes_turns;
byte has_write;
byte starts, reversals, activations, exits; /* the members whose step of that kind is spreading */

hidden byte first_three[32]; /* of each set */
hidden byte old_current, old_next, is_outdated, truth;

#define TRUTH(ring) (ring[0] & 1 | ring[1] & 2 | ring[2] & 4 | ring[3] & 8 | ring[4] & 16)
#define ERRORS(ring, member) (HAS(absent | gone, member) -> 0 : ring[member] ^ truth)
/* The members whose place in the ring some view has wrong, given `truth`. */
#define UNHEARD(ring)                                                                              \
    (ERRORS(ring, 0) | ERRORS(ring, 1) | ERRORS(ring, 2) | ERRORS(ring, 3) | ERRORS(ring, 4))
#define MAY_FOLLOW(others) (!takes_turns || (others) == 0)
#define AVOIDS(steps) ((steps) == 0 || mutant == START_RACES_ACTIVATION)

/* The view of `self` gets these bits for `member`. */
inline set_state(member, in_current, in_next) {
    old_current = OWNERS(current[self]);
    old_next = OWNERS(next[self]);
    sources[self] = 0;
    set_bits(member, in_current, in_next);
    is_outdated = !HAS(OWNERS_AT(self), self) ||
        old_next != OWNERS(next[self]) &&
        (!HAS(old_current, self) && mutant != PENDING_RANGE_KEPT || HAS(provisional, self));
    complete = complete & ~(is_outdated << self);
    if
    :: HAS((old_next & ~old_current | provisional) & OWNERS(current[self]), self) && !is_outdated &&
       OWNERS(current[self]) != OWNERS(next[self]) && mutant != PROVISIONAL_RANGE_KEPT ->
        provisional = provisional | BIT(self)
    :: else -> provisional = provisional & ~BIT(self)
    fi;
    truth = TRUTH(next);
    starts = starts & UNHEARD(next);
    reversals = reversals & UNHEARD(next);
    truth = TRUTH(current);
    activations = activations & UNHEARD(current);
    exits = exits & UNHEARD(current)
}

/* A step of its own. `kind` is one of the sets of spreading steps. */
inline announce(kind, in_current, in_next) {
    kind = kind | BIT(self);
    set_state(self, in_current, in_next)
}

#define HAS_JOINED(member) HAS(current[member], member)
#define AWAITED (mutant == JOINS_ALONE -> BIT(self) : next[self] & ~current[self])
#define IS_READY(member) (HAS(complete, member) && next[member] == next[self])
#define HAVE_SUCCESSORS_JOINED ((OWNERS(next[self]) & ~EACH(HAS_JOINED)) == 0)
#define IS_FILLING HAS(OWNERS_AT(self) & ~complete, self)
#define MISS(member)                                                                               \
    HAS(has_write, member) && IS_QUORUM(has_write & ~BIT(member)) ->                               \
    has_write = has_write & ~BIT(member)

/* What a member does by itself, or as the coordinator of a request. */
proctype member(byte self) {
end:
    do
    :: d_step { IS_JOINING(self) && AVOIDS(starts) && MAY_FOLLOW(reversals | exits) &&
                (AWAITED & OWNERS(next[self]) & ~EACH(IS_READY)) == 0 ->
        announce(activations, 1, 1) }
    :: d_step { drains > 0 && HAS(leavers & current[self] & next[self], self) &&
                AVOIDS(activations) && MAY_FOLLOW(reversals | exits) ->
        drains--; announce(starts, 1, 0) }
    :: d_step { cancellations > 0 && IS_DRAINING(self) &&
                MAY_FOLLOW(starts | activations | exits) ->
        cancellations--; announce(reversals, 1, 1) }
    :: d_step { IS_DRAINING(self) && MAY_FOLLOW(starts | reversals | activations) &&
                (HAVE_SUCCESSORS_JOINED || mutant == DRAIN_IGNORES_JOINERS) ->
        gone = gone | BIT(self);
        announce(exits, 0, 0);
        has_write = has_write & ~BIT(self);
        current[self] = 0;
        next[self] = 0 }
    :: d_step { IS_FILLING && HAS_TWO(sources[self] & complete) ->
        has_write = has_write | ((has_write & sources[self]) != 0) << self;
        complete = complete | BIT(self);
        sources[self] = 0 }
    :: d_step { is_written && IS_QUORUM(EACH(HAS_SAME_RINGS) & ~has_write) -> assert(false) }
    :: atomic { !is_written && IS_QUORUM(EACH(HAS_SAME_RINGS)) ->
        has_write = EACH(HAS_SAME_RINGS) & OWNERS_AT(self);
        is_written = true;
        do
        :: MISS(0)
        :: MISS(1)
        :: MISS(2)
        :: MISS(3)
        :: MISS(4)
        :: else -> break
        od }
    od
}

#define MISSES_CANCELLATION                                                                        \
    ((reversals & next[self] & ~next[peer]) != 0 && mutant != CANCELLATION_IS_SLOW)
#define IS_SOURCE(member) HAS(OWNERS(current[self]) & OWNERS(current[member]) & complete, member)

/* What it does on hearing from a peer. */
proctype link(byte self; byte peer) {
end:
    do
    :: d_step { HAS(absent, self) && !HAS(absent | gone, peer) && AVOIDS(activations) &&
                MAY_FOLLOW(reversals | exits) ->
        absent = absent & ~BIT(self);
        current[self] = current[peer];
        next[self] = next[peer];
        announce(starts, 0, 1) }
    :: d_step { !HAS(absent, self) && IS_OUTDATED ->
        set_state(peer, HAS(current[peer], peer), HAS(next[peer], peer)) }
    :: d_step { IS_FILLING && !HAS_TWO(sources[self]) && !MISSES_CANCELLATION &&
                IS_SOURCE(peer) && !HAS(sources[self], peer) &&
                (HAS(OWNERS_AT(peer), self) || mutant == EARLY_SOURCE_ANSWERS) ->
        sources[self] = sources[self] | BIT(peer) }
    od
}

init {
    byte one, two;
    atomic {
        c_code {
            now.mutant = atoi(getenv("MUTANT"));
            now.absent = atoi(getenv("ABSENT"));
            now.leavers = atoi(getenv("LEAVERS"));
            now.drains = atoi(getenv("DRAINS"));
            now.cancellations = atoi(getenv("CANCELLATIONS"));
        };
        for (one : 0 .. ALL) {
            first_three[one] = FIRST(one) | SECOND(one) | SECOND(one ^ FIRST(one))
        };
        takes_turns = cancellations > 0 && mutant != CANCELLED_DRAIN_RACES;
        complete = OWNERS(ALL & ~absent);
        start_members(one, two);
        for (one : 0 .. MEMBERS - 1) {
            current[one] = (HAS(absent, one) -> 0 : current[one]);
            next[one] = current[one]
        }
    }
}
