/* When a holder may give up a range, by a DELETE or by finishing its drain:
 * services/transfers/successors.c and debts.c.
 *
 * Members join, drain, cancel their drains, and lose their disks. Each learns of that separately,
 * after any delay. A holder gives up the range when every owner has fetched it, and every next
 * owner has then answered that it has the range and is to keep it. The model checks that, unless a
 * disk is lost after the holder has asked:
 *
 *   - A write that only one owner has accepted is still on another disk.
 *   - The older writes are still on REPLICAS other disks.
 *   - That many other copies are complete, unless one has lost the range since the question.
 *
 * A receipt or an answer takes effect immediately. A delay would be the same as a holder that acts
 * later, since it discards both when it owes the range again or begins another round.
 * check_handoff passes the parameters in the environment. */

/* Mutants, each of which breaks one rule. */
#define NO_RECEIPTS 1
#define NO_ANSWERS 2
#define INCOMPLETE_OWNER_ANSWERS 3
#define LEAVING_OWNER_ANSWERS 4
#define OLD_ANSWERS_COUNT 5
#define ONE_ANSWER_SUFFICES 6

#define MEMBERS 4
#include "rings.pml"

#define OWNERS(ring) (FIRST(ring) | (replicas == 1 -> 0 : FIRST((ring) ^ FIRST(ring))))
#define ARE_PAIRED(one, two) (!HAS(old_disks[one], two) && !HAS(old_disks[two], one))

byte mutant, replicas;
byte changes, losses; /* how many more the operator may cause */

byte old_disks[MEMBERS]; /* it does not know that these members have new disks */

byte stored, complete;
byte debts[MEMBERS], answers[MEMBERS], asking;

/* What only the judge knows. */
byte has_old, has_lone; /* disks with these writes */
bool is_lone_written;
byte saw_loss, saw_move; /* holders whose round has overlapped one of those */

hidden byte before, after, other;

inline end_round(holder) {
    asking = asking & ~BIT(holder);
    saw_loss = saw_loss & ~BIT(holder);
    saw_move = saw_move & ~BIT(holder);
    answers[holder] = (mutant == OLD_ANSWERS_COUNT -> answers[holder] : 0)
}

/* The view of `self` gets these bits for `member`. */
inline set_state(member, in_current, in_next) {
    before = OWNERS_AT(self);
    set_bits(member, in_current, in_next);
    after = OWNERS_AT(self);
    debts[self] = (HAS(stored, self) -> (debts[self] | after & ~before) & after : 0);
    if
    :: HAS(before, self) && !HAS(after, self) ->
        debts[self] = after;
        saw_move = (HAS(complete, self) -> asking : saw_move);
        complete = complete & ~BIT(self)
    :: else -> stored = stored | after & BIT(self)
    fi;
    debts[self] = debts[self] & ~BIT(self);
    end_round(self)
}

/* No member relies on what a leaving owner fetches, so the judge ignores that copy. */
inline copy_from(source) {
    has_old = has_old | (HAS(has_old, source) -> BIT(self) : 0);
    has_lone = has_lone | (HAS(has_lone, source) -> OWNERS(next[self]) & BIT(self) : 0)
}

inline erase() {
    has_old = has_old & ~BIT(self);
    has_lone = has_lone & ~BIT(self);
    complete = complete & ~BIT(self);
    debts[self] = 0;
    end_round(self)
}

#define MAY_GIVE_UP                                                                                \
    (HAS(stored, self) && COUNT(OWNERS(next[self])) == replicas &&                                 \
     (IS_DRAINING(self) ||                                                                         \
      !HAS(OWNERS_AT(self), self) && OWNERS(current[self]) == OWNERS(next[self])) &&               \
     ((debts[self] & next[self]) == 0 || mutant == NO_RECEIPTS))
#define HAS_ANSWERS                                                                                \
    ((OWNERS(next[self]) & ~answers[self]) == 0 || mutant == NO_ANSWERS ||                         \
     mutant == ONE_ANSWER_SUFFICES && answers[self] != 0)

inline give_up() {
    assert(HAS(saw_loss, self) || has_lone != BIT(self));
    assert(HAS(saw_loss, self) || !HAS(has_old, self) || COUNT(has_old & ~BIT(self)) >= replicas);
    assert(HAS(saw_loss | saw_move, self) || COUNT(complete & ~BIT(self)) >= replicas);
    saw_move = (HAS(complete, self) -> asking : saw_move);
    erase();
    stored = stored & ~BIT(self);
    if
    :: IS_DRAINING(self) ->
        gone = gone | BIT(self);
        current[self] = 0;
        next[self] = 0;
        old_disks[self] = 0
    :: else
    fi
}

inline lose_disk() {
    for (other : 0 .. MEMBERS - 1) {
        old_disks[other] = old_disks[other] | (HAS(gone | BIT(self), other) -> 0 : BIT(self))
    };
    losses--;
    saw_loss = asking;
    erase();
    stored = stored & ~BIT(self) | OWNERS_AT(self) & BIT(self)
}

/* What a member does by itself. */
proctype member(byte self) {
end:
    do
    :: d_step { changes > 0 && HAS(absent, self) ->
        changes--; absent = absent & ~BIT(self); set_state(self, 0, 1) }
    :: d_step { IS_JOINING(self) && HAS(complete | ~OWNERS(next[self]), self) ->
        set_state(self, 1, 1) }
    :: d_step { changes > 0 && HAS(current[self] & next[self], self) ->
        changes--; set_state(self, 1, 0);
        debts[self] = (HAS(stored, self) -> after & ~BIT(self) : 0) }
    :: d_step { changes > 0 && IS_DRAINING(self) -> changes--; set_state(self, 1, 1) }
    :: d_step { losses > 0 && HAS(stored, self) -> lose_disk() }
    :: d_step { !is_lone_written && HAS(OWNERS(next[self]), self) ->
        is_lone_written = true; has_lone = BIT(self) }
    :: d_step { MAY_GIVE_UP && !HAS(asking, self) -> asking = asking | BIT(self) }
    :: d_step { MAY_GIVE_UP && HAS(asking, self) && HAS_ANSWERS -> give_up() }
    od
}

#define WILL_KEEP                                                                                  \
    (HAS(complete, self) || mutant == INCOMPLETE_OWNER_ANSWERS) &&                                 \
    (HAS(OWNERS(next[self]), self) || mutant == LEAVING_OWNER_ANSWERS)

/* What it does on hearing from a peer. */
proctype link(byte self; byte peer) {
end:
    do
    :: d_step { IS_OUTDATED -> set_state(peer, HAS(current[peer], peer), HAS(next[peer], peer)) }
    :: d_step { HAS(old_disks[self], peer) ->
        old_disks[self] = old_disks[self] & ~BIT(peer);
        debts[self] = debts[self] | (HAS(stored, self) -> OWNERS_AT(self) & BIT(peer) : 0);
        end_round(self) }
    :: d_step { HAS(debts[peer] & OWNERS_AT(self), self) && ARE_PAIRED(self, peer) ->
        copy_from(peer); debts[peer] = debts[peer] & ~BIT(self) }
    :: d_step { HAS(OWNERS_AT(self) & ~complete, self) && HAS(complete, peer) ->
        copy_from(peer); complete = complete | BIT(self) }
    :: d_step { HAS(asking, peer) && HAS(OWNERS(next[peer]) & ~answers[peer], self) &&
                ARE_PAIRED(self, peer) && WILL_KEEP ->
        answers[peer] = answers[peer] | BIT(self) }
    od
}

init {
    byte one, two;
    atomic {
        c_code {
            now.mutant = atoi(getenv("MUTANT"));
            now.replicas = atoi(getenv("REPLICAS"));
            now.absent = atoi(getenv("ABSENT"));
            now.changes = atoi(getenv("CHANGES"));
            now.losses = atoi(getenv("LOSSES"));
        };
        stored = OWNERS(ALL & ~absent);
        complete = stored;
        has_old = stored;
        start_members(one, two)
    }
}
