/* When the answers of unverified owners count. */
#include "replication/lib/replica/rules/votes.h"
#include <criterion/criterion.h>

enum { A = 1 << 0, B = 1 << 1, C = 1 << 2, D = 1 << 3, E = 1 << 4 };

static bool suffice(uint32_t needed, uint32_t cast, uint32_t unverified, uint32_t available) {
    return votes_suffice((struct votes){needed, cast, unverified, available});
}

Test(votes, a_verified_majority_needs_no_other_owner) {
    cr_expect(suffice(2, A | B, 0, A | B | C));
    cr_expect(suffice(3, A | B | C | D, A, A | B | C | D | E));
}

Test(votes, an_unverified_vote_waits_for_the_available_owners) {
    cr_expect_not(suffice(2, A | B, B, A | B | C));
    cr_expect_not(suffice(3, A | B | C, A, A | B | C | E));
    cr_expect(suffice(2, A | B, B, A | B));
}

Test(votes, all_owners_suffice_even_if_none_is_verified) {
    cr_expect(suffice(2, A | B | C, A | B | C, A | B | C));
    cr_expect_not(votes_are_verified((struct votes){2, A | B | C, A | B, A | B | C}));
}

Test(votes, a_minority_never_suffices) {
    cr_expect_not(suffice(2, A, 0, A));
}
