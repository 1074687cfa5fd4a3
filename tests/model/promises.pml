/* tests/model/promises.pml - when a range is settled: services/transfers/promises.c and settled.c.
 *
 * One range has two owners. A third member, the joiner, becomes a pending owner, and then stops
 * being one. Each member sees these rings at any time, or skips the one with the joiner, so gossip
 * may take forever. Any member may pause between any two steps, and any message may be delayed,
 * repeated or lost. Owners restart at will, and LOSSES times one loses its disk.
 *
 * The engine confirms a tombstone on the owners just before it asks. So while an owner calls the
 * range settled, no fetch may be in flight, and the joiner must have no keys.
 *
 * Clocks appear only as an order: an asker counts from its question, so a promise expires there
 * before it lapses at its sender. The joiner reads once SOURCES owners have answered it. Wire
 * formats, the splitting of ranges and keep_ms are left out. */
#define NONE 0
#define FETCH_IGNORES_PROMISE 1
#define SOURCE_IGNORES_PROMISE 2
#define PROMISED_DURING_FETCH 3
#define PROMISED_DESPITE_KEEPER 4
#define SILENCE_SETTLES 5
#define PROMISE_NEVER_EXPIRES 6
#define RESTART_FORGETS_PROMISE 7
#define RESTART_FORGETS_KEEPER 8
#define ANSWER_OVERTAKES_RECALL 9
#define OLD_RELEASE_COUNTS 10
#define OLD_REPORT_COUNTS 11
#define FORMER_OWNER_IGNORED 12
#define READER_IGNORED 13
#define NEW_DISK_KNOWS_PAST 14
#define REPORT_IGNORES_RINGS 15

/* The rings. The first and the last are equal. */
#define BEFORE 0
#define PENDING 1
#define AFTER 2
/* A promise, at its sender. */
#define GRANTED 1
#define RECALLED 2
/* A reply in flight. Questions and recalls need no state, because they may arrive at any time. */
#define FRESH 1
#define OUTDATED 2 /* its stamp or round is from before a later event */
/* A fetch. */
#define WANTED 1
#define RUNNING 2

byte mutant, sources, losses;

typedef Owner {
    byte ring;
    byte fetch;
    bit has_keeper, is_unknown; /* the joiner may have keys; it has not watched the range */
    bit holds;                  /* the other owner's promise */
    byte promise;               /* its own */
    byte answer, release;       /* from the other owner */
    byte report;                /* from the joiner, which has nothing */
    bit has_served              /* the joiner's inquiry has its answer */
};
Owner owner[2];
byte joiner_ring;
bit joiner_has_keys;

#define me owner[i]
#define peer owner[1 - i]
#define IS(which) (mutant == which)
#define OBJECTS (me.fetch == WANTED || me.is_unknown || me.ring == PENDING)
#define IS_SETTLED (!OBJECTS && me.fetch == NONE && !me.has_keeper && \
                    (me.holds || IS(SILENCE_SETTLES)))
#define MAY_PROMISE (!OBJECTS && (me.fetch == NONE || IS(PROMISED_DURING_FETCH)) && \
                     (!me.has_keeper || IS(PROMISED_DESPITE_KEEPER)))
/* Only that mutant would accept it, so for the others it is as good as lost. */
#define OUTDATE(message, which) message = (message != NONE && IS(which) -> OUTDATED : NONE)

inline note_keeper() {
    me.has_keeper = 1;
    OUTDATE(me.report, OLD_REPORT_COUNTS)
}

/* Messages to the previous process are dropped. Those from it may still arrive. */
inline restart() {
    me.fetch = NONE; me.holds = 0; me.is_unknown = 1;
    me.answer = NONE; me.release = NONE; me.report = NONE;
    me.promise = (IS(RESTART_FORGETS_PROMISE) -> NONE : RECALLED);
    me.has_keeper = me.has_keeper && !IS(RESTART_FORGETS_KEEPER)
}

proctype run_owner(byte i) {
end:
    do
    :: assert(!IS_SETTLED || (peer.fetch != RUNNING && !joiner_has_keys))

    /* Gossip. */
    :: d_step { me.ring == BEFORE -> me.ring = PENDING; me.holds = 0 }
    :: d_step { me.ring == PENDING ->
                me.ring = AFTER; if :: !IS(FORMER_OWNER_IGNORED) -> note_keeper() :: else fi }

    /* As an asker. */
    :: d_step { me.ring != PENDING && me.answer != NONE -> me.holds = 1 }
    :: d_step { me.holds = 0; OUTDATE(me.answer, ANSWER_OVERTAKES_RECALL); peer.release = FRESH }
    :: d_step { me.holds -> me.is_unknown = 0 }
    :: d_step { me.ring != PENDING && me.report != NONE -> me.has_keeper = 0; me.is_unknown = 0 }

    /* As the sender of a promise. */
    :: d_step { MAY_PROMISE -> me.promise = GRANTED; peer.answer = FRESH }
    :: d_step { me.promise == GRANTED && !MAY_PROMISE ->
                me.promise = RECALLED; OUTDATE(me.release, OLD_RELEASE_COUNTS) }
    :: d_step { me.promise == RECALLED && me.release != NONE -> me.promise = NONE }
    :: d_step { me.promise != NONE -> me.promise = NONE; peer.answer = NONE;
                peer.holds = peer.holds && IS(PROMISE_NEVER_EXPIRES) }

    /* Fetches. */
    :: d_step { me.fetch == NONE -> me.fetch = WANTED }
    :: d_step { me.fetch == WANTED && (me.promise == NONE || IS(FETCH_IGNORES_PROMISE)) ->
                me.fetch = RUNNING }
    :: me.fetch = NONE
    :: d_step { joiner_ring == PENDING ->
                if :: me.ring != PENDING && !IS(READER_IGNORED) -> note_keeper() :: else fi;
                me.has_served = me.has_served || me.promise == NONE || IS(SOURCE_IGNORES_PROMISE) }

    /* The joiner. It may store what it owns, and reports only what it stores besides that. */
    :: d_step { (joiner_ring == PENDING -> IS(REPORT_IGNORES_RINGS) : !joiner_has_keys) ->
                me.report = FRESH }
    :: d_step { joiner_ring < AFTER -> joiner_ring++; me.has_served = 0; peer.has_served = 0 }
    :: d_step { me.has_served + peer.has_served >= sources -> joiner_has_keys = 1 }
    :: d_step { joiner_ring == AFTER -> joiner_has_keys = 0 }

    /* Faults. A new disk may start with an older ring, and the joiner has to ask it again. */
    :: d_step { restart() }
    :: d_step { losses > 0 ->
                losses--; restart(); me.has_keeper = 0; me.ring = BEFORE; me.has_served = 0;
                me.is_unknown = !IS(NEW_DISK_KNOWS_PAST) }
    od
}

init {
    atomic {
        c_code {
            now.mutant = atoi(getenv("MUTANT"));
            now.sources = atoi(getenv("SOURCES"));
            now.losses = atoi(getenv("LOSSES"));
        };
        run run_owner(0);
        run run_owner(1)
    }
}
