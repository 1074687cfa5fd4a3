/* The members and rings that handoff.pml and overlap.pml share. There is one range, and its owners
 * in a ring are the first members of that ring, by number. The model defines MEMBERS, which is at
 * most five, OWNERS(ring), and the processes `member` and `link`. */

/* A set of members is a mask. */
#define ALL ((1 << MEMBERS) - 1)
#define BIT(member) (1 << (member))
#define HAS(set, member) (((set) >> (member) & 1) != 0)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define FIRST(set) ((set) & -(set))

/* Each member's view. Its own bits are the truth. */
byte current[MEMBERS], next[MEMBERS];
byte absent, gone; /* have yet to join, and have left */

#define OWNERS_AT(member) (OWNERS(current[member]) | OWNERS(next[member]))
#define IS_DRAINING(member) (HAS(current[member], member) && !HAS(next[member], member))
#define IS_JOINING(member) (!HAS(current[member], member) && HAS(next[member], member))
/* Gossip has yet to bring the state of `peer` to `self`. */
#define IS_OUTDATED                                                                                \
    (!HAS(gone, self) && HAS(current[self] ^ current[peer] | next[self] ^ next[peer], peer))

inline set_bits(member, in_current, in_next) {
    current[self] = current[self] & ~BIT(member) | (in_current) << member;
    next[self] = next[self] & ~BIT(member) | (in_next) << member
}

inline start_members(one, two) {
    for (one : 0 .. MEMBERS - 1) {
        current[one] = ALL & ~absent;
        next[one] = current[one];
        run member(one);
        for (two : 0 .. MEMBERS - 1) {
            if
            :: one != two -> run link(one, two)
            :: else
            fi
        }
    }
}
