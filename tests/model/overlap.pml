/* Quorum reads while joins and drains overlap: services/transfers/inquiries.c, ownership.c and
 * activation.c.
 *
 * There is one range with three replicas, and one write. Members join, drain and cancel their
 * drains, and each learns of that separately, after any delay and in any order. None fails. A
 * request needs two current owners that are complete and two next owners, all with the same rings.
 * The model checks that no such read misses the write once it has been acknowledged.
 *
 * One case is excluded, and OUTRUN_DRAIN_CANCELLED shows that it fails: a drain begins just as a
 * joiner gets consent, the displaced owner fetches the range again before the two have heard of
 * each other's change, and the drain is cancelled.
 *
 * It leaves out the handoffs of displaced owners, and a joiner's wait for the other joiners, so
 * safety rests on neither. check_overlap passes the parameters in the environment. */

/* Mutants, each of which breaks one rule. */
#define SOURCE_RINGS_IGNORED 1
#define PENDING_RANGE_KEPT 2
#define PROVISIONAL_RANGE_KEPT 3
#define SUCCESSOR_RINGS_IGNORED 4
#define JOINS_WITHOUT_CONSENT 5
#define DISPLACED_RANGE_KEPT 6
#define CONSENT_DESPITE_DEBT 7
#define OUTRUN_DRAIN_CANCELLED 8

#define MEMBERS 5
#include "rings.pml"

#define SECOND(set) FIRST((set) ^ FIRST(set))
#define OWNERS(ring) (FIRST(ring) | SECOND(ring) | SECOND((ring) ^ FIRST(ring)))
#define HAS_TWO(set) (((set) & (set) - 1) != 0)
#define IS_QUORUM(set)                                                                             \
    (HAS_TWO((set) & OWNERS(current[self]) & complete) && HAS_TWO((set) & OWNERS(next[self])))
#define EACH(test) (test(0) | test(1) << 1 | test(2) << 2 | test(3) << 3 | test(4) << 4)
#define HAS_SAME_NEXT(member) (next[member] == next[self])
#define HAS_SAME_RINGS(member) (current[member] == current[self] && HAS_SAME_NEXT(member))

byte mutant;
byte drains, cancellations; /* how many more the operator may begin */
byte leavers;               /* the members that may drain */

byte complete, provisional;
byte answers[MEMBERS];  /* the owners that have answered its inquiry under these rings */
byte consents[MEMBERS]; /* those that have consented to its becoming ACTIVE, under this next ring */
byte admitted[MEMBERS]; /* the joiners that have its consent */

bool is_outrun, is_cancelled; /* both: the excluded case, with the first member as the joiner */
bool is_written;
byte has_write;
byte offers_write; /* they had it when the next owners last changed, so their handoffs include it */

hidden byte old_current, old_next, is_outdated;

/* The view of `self` gets these bits for `member`. */
inline set_state(member, in_current, in_next) {
    old_current = OWNERS(current[self]);
    old_next = OWNERS(next[self]);
    consents[self] = (HAS(next[self], member) == (in_next) -> consents[self] : 0);
    answers[self] = 0;
    set_bits(member, in_current, in_next);
    is_outdated = !HAS(OWNERS_AT(self), self) ||
        old_next != OWNERS(next[self]) &&
        (!HAS(old_current, self) && mutant != PENDING_RANGE_KEPT || HAS(provisional, self) ||
         !HAS(old_next, self) && admitted[self] != 0 && mutant != DISPLACED_RANGE_KEPT);
    complete = complete & ~(is_outdated << self);
    if
    :: HAS((old_next & ~old_current | provisional) & OWNERS(current[self]), self) && !is_outdated &&
       OWNERS(current[self]) != OWNERS(next[self]) && mutant != PROVISIONAL_RANGE_KEPT ->
        provisional = provisional | BIT(self)
    :: else -> provisional = provisional & ~BIT(self)
    fi;
    admitted[self] = admitted[self] & next[self] & ~current[self];
    offers_write = offers_write | (old_next != OWNERS(next[self]) -> has_write & BIT(self) : 0)
}

#define KEEPS(member)                                                                              \
    (HAS(complete & OWNERS(next[member]), member) &&                                               \
     (HAS_SAME_NEXT(member) || mutant == SUCCESSOR_RINGS_IGNORED))
#define DISPLACED (OWNERS(current[self]) & ~OWNERS(next[self]))
#define IS_READY (IS_JOINING(self) && HAS(complete | ~OWNERS(next[self]), self))

inline leave() {
    has_write = (has_write | (HAS(offers_write, self) -> OWNERS(next[self]) : 0)) & ~BIT(self);
    set_state(self, 0, 0);
    gone = gone | BIT(self);
    offers_write = offers_write & ~BIT(self);
    current[self] = 0;
    next[self] = 0;
    admitted[self] = 0
}

#define MISS(member)                                                                               \
    HAS(has_write, member) && IS_QUORUM(has_write & ~BIT(member)) ->                               \
    has_write = has_write & ~BIT(member)

/* What a member does by itself, or as the coordinator of a request. */
proctype member(byte self) {
end:
    do
    :: d_step { HAS(absent, self) -> absent = absent & ~BIT(self); set_state(self, 0, 1) }
    :: d_step { IS_READY &&
                ((DISPLACED & ~consents[self]) == 0 || mutant == JOINS_WITHOUT_CONSENT) ->
        set_state(self, 1, 1); consents[self] = 0 }
    :: d_step { drains > 0 && HAS(leavers & current[self] & next[self], self) ->
        drains--; set_state(self, 1, 0) }
    :: d_step { cancellations > 0 && IS_DRAINING(self) ->
        cancellations--; is_cancelled = true; set_state(self, 1, 1) }
    :: d_step { IS_DRAINING(self) && (OWNERS(next[self]) & ~EACH(KEEPS)) == 0 -> leave() }
    :: d_step { is_written && IS_QUORUM(EACH(HAS_SAME_RINGS) & ~has_write) ->
        assert(is_outrun && is_cancelled && mutant != OUTRUN_DRAIN_CANCELLED) }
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

#define OTHER_OWNERS (OWNERS(current[self]) & ~BIT(self))
#define IS_FILLING HAS(OWNERS_AT(self) & ~complete, self)
/* The fill reads all sources except `peer`. */
#define SOURCES (OTHER_OWNERS & complete & ~BIT(peer))

/* What it does on hearing from a peer. */
proctype link(byte self; byte peer) {
end:
    do
    :: d_step { IS_OUTDATED -> set_state(peer, HAS(current[peer], peer), HAS(next[peer], peer)) }
    :: d_step { IS_FILLING && HAS(OTHER_OWNERS & ~answers[self], peer) &&
                HAS(OWNERS_AT(peer), self) &&
                (HAS_SAME_NEXT(peer) || mutant == SOURCE_RINGS_IGNORED) ->
        answers[self] = answers[self] | BIT(peer) }
    :: d_step { IS_FILLING && (OTHER_OWNERS & ~(answers[self] | gone)) == 0 && HAS_TWO(SOURCES) ->
        has_write = has_write | ((has_write & SOURCES) != 0) << self;
        complete = complete | BIT(self);
        is_outrun = is_outrun ||
            HAS(admitted[self], 0) && (HAS(consents[0], self) || HAS(current[0], 0));
        answers[self] = 0 }
    :: d_step { IS_READY && HAS(DISPLACED & ~consents[self], peer) && HAS_SAME_NEXT(peer) ->
        has_write = has_write | (HAS(offers_write, peer) && mutant != CONSENT_DESPITE_DEBT) << self;
        consents[self] = consents[self] | BIT(peer);
        admitted[peer] = admitted[peer] | BIT(self) }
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
        complete = OWNERS(ALL & ~absent);
        start_members(one, two)
    }
}
