/* The rules of core/managed/record/quorum.h, and the walk that feeds them. */
#include "core/managed/record/range_walk.h"
#include "tests/support/sample_record.h"
#include <criterion/criterion.h>
#include <string.h>

/* Members are named "a", "b" and so on, by roster index. */
struct example {
    /* A letter for each member. u: up; c: catching up; d: down; m: its disk is missing; w: wiped;
     * l: lost and down. */
    const char *recorded;
    const char *states;         /* s: serving; v: voting; -: absent */
    const char *current, *next; /* the owners; no next owners: the range is not moving */

    int spare_votes[2];
    const char *primary, *candidates;
    bool is_served;
    const char *sources;
    uint32_t sources_needed;
    enum range_loss loss;
};

/* clang-format off */
static const struct example examples[] = {
    /* A majority of the owners is a quorum. */
    {"u",     "s",     "a",     "", { 0,  0}, "a", "a",    true,  "a",     1, LOSS_NONE},
    {"uu",    "s-",    "ab",    "", {-1, -1}, "a", "a",    false, "ab",    1, LOSS_NONE},
    {"uuu",   "sss",   "bca",   "", { 1,  1}, "b", "bca",  true,  "bca",   2, LOSS_NONE},
    {"uuu",   "ss-",   "abc",   "", { 0,  0}, "a", "ab",   true,  "abc",   2, LOSS_NONE},
    {"uuu",   "s--",   "abc",   "", {-1, -1}, "a", "a",    false, "abc",   2, LOSS_LATEST_WRITES},
    {"uuu",   "---",   "abc",   "", {-2, -2}, "a", "",     false, "abc",   2, LOSS_ALL_DATA},
    {"uuuu",  "ss--",  "abcd",  "", {-1, -1}, "a", "ab",   false, "abcd",  2, LOSS_NONE},
    {"uuuuu", "s-s-s", "abcde", "", { 0,  0}, "a", "ace",  true,  "abcde", 3, LOSS_NONE},
    /* Only the record moves a primary. */
    {"uuu",   "-ss",   "abc",   "", { 0,  0}, "a", "bc",   false, "abc",   2, LOSS_NONE},
    {"uuu",   "vss",   "abc",   "", { 1,  1}, "a", "bc",   false, "abc",   2, LOSS_NONE},
    {"duu",   "-ss",   "abc",   "", { 0,  0}, "b", "bc",   true,  "abc",   2, LOSS_NONE},
    {"ccu",   "sss",   "abc",   "", { 1,  1}, "c", "abc",  true,  "abc",   2, LOSS_NONE},
    {"dmc",   "sss",   "abc",   "", { 0,  0}, "c", "c",    true,  "ac",    2, LOSS_NONE},
    /* A member that is marked down still votes, even if it has been declared lost. */
    {"udd",   "ss-",   "abc",   "", { 0,  0}, "a", "a",    true,  "abc",   2, LOSS_NONE},
    {"ddd",   "sss",   "abc",   "", { 1,  1}, "",  "",     false, "abc",   2, LOSS_NONE},
    {"uld",   "ss-",   "abc",   "", { 0,  0}, "a", "a",    true,  "ac",    2, LOSS_LATEST_WRITES},
    /* An empty member does not. Too few sources suffice only once an operator accepts the loss. */
    {"umw",   "sss",   "abc",   "", {-1, -1}, "a", "a",    false, "a",     2, LOSS_LATEST_WRITES},
    {"ulw",   "s-s",   "abc",   "", {-1, -1}, "a", "a",    false, "a",     1, LOSS_NONE},
    {"ull",   "---",   "abc",   "", {-2, -2}, "a", "",     false, "a",     1, LOSS_ALL_DATA},
    {"lll",   "---",   "abc",   "", {-2, -2}, "",  "",     false, "",      0, LOSS_NONE},
    {"llm",   "--s",   "abc",   "", {-2, -2}, "",  "",     false, "",      2, LOSS_ALL_DATA},
    /* During a change, both rings need a quorum, but only the current one has the data. */
    {"uuuuu", "sss--", "abc", "ade", { 1, -1}, "a", "abc", false, "abc",   2, LOSS_NONE},
    {"uuuuu", "s--ss", "abc", "ade", {-1,  1}, "a", "a",   false, "abc",   2, LOSS_LATEST_WRITES},
    {"uuuuu", "s-s-s", "abc", "dea", { 0,  0}, "a", "ac",  true,  "abc",   2, LOSS_NONE},
    {"uuw",   "sss",   "ab",  "abc", { 0,  0}, "a", "ab",  true,  "ab",    1, LOSS_NONE}};
/* clang-format on */

static struct owner_list list_of(const char *names) {
    struct owner_list list = {.count = (uint32_t)strlen(names)};
    for (uint32_t i = 0; i < list.count; i++) {
        list.indexes[i] = (uint16_t)(names[i] - 'a');
    }
    return list;
}

static uint32_t mask_of(const char *names, const char *owners) {
    uint32_t mask = 0;
    for (uint32_t i = 0; owners[i] != '\0'; i++) {
        mask |= strchr(names, owners[i]) != NULL ? 1u << i : 0;
    }
    return mask;
}

static void member_set(struct topology_member *member, char letter) {
    member->status = letter == 'u'                    ? TOPOLOGY_UP
                     : letter == 'd' || letter == 'l' ? TOPOLOGY_DOWN
                                                      : TOPOLOGY_CATCHING_UP;
    member->disk = letter == 'm'   ? TOPOLOGY_DISK_MISSING
                   : letter == 'w' ? TOPOLOGY_DISK_WIPED
                   : letter == 'l' ? TOPOLOGY_DISK_LOST
                                   : TOPOLOGY_DISK_INTACT;
    member->former_disk_id = letter == 'm';
}

Test(quorum, examples) {
    for (size_t row = 0; row < sizeof(examples) / sizeof(examples[0]); row++) {
        const struct example *example = &examples[row];
        const struct topology_record record = sample_record((uint32_t)strlen(example->states), 1);
        uint8_t states[HENGE_ROUTE_OWNERS_MAX];
        for (uint32_t i = 0; i < record.members_count; i++) {
            member_set(&record.members[i], example->recorded[i]);
            states[i] = example->states[i] == 's'   ? OWNER_SERVING
                        : example->states[i] == 'v' ? OWNER_VOTING
                                                    : OWNER_ABSENT;
        }
        const struct owner_list owners[2] = {
            list_of(example->current),
            list_of(example->next[0] != '\0' ? example->next : example->current)};
        const struct range_service service = quorum_evaluate(&record, states, owners);
        const uint32_t primary =
            example->primary[0] != '\0' ? (uint32_t)(example->primary[0] - 'a') : HENGE_NO_SLOT;
        cr_expect_arr_eq(service.spare_votes, example->spare_votes, sizeof(service.spare_votes),
                         "row %zu", row);
        cr_expect_eq(service.has_quorum,
                     example->spare_votes[0] >= 0 && example->spare_votes[1] >= 0, "row %zu", row);
        cr_expect_eq(service.is_served, example->is_served, "row %zu", row);
        cr_expect_eq(service.primary, primary, "row %zu", row);
        cr_expect_eq(service.candidates, mask_of(example->candidates, example->current), "row %zu",
                     row);
        cr_expect_eq(service.sources, mask_of(example->sources, example->current), "row %zu", row);
        cr_expect_eq(service.sources_needed, example->sources_needed, "row %zu", row);
        cr_expect_eq(service.loss, example->loss, "row %zu", row);
    }
}

Test(quorum, the_sources_of_a_copy_overlap_every_majority) {
    for (uint32_t owners = 1; owners <= HENGE_ROUTE_OWNERS_MAX; owners++) {
        cr_expect_gt(2 * quorum_majority(owners), owners);
        cr_expect_eq(quorum_majority(owners) + quorum_overlap(owners), owners + 1);
    }
}

/* --- The walk --- */

enum { MEMBERS_MAX = 40 };

/* Zones are uneven, so that some owners lie far along the ring. */
static struct topology_record random_record(struct random *random, uint8_t *states) {
    static const char *const zones[] = {"a", "a", "a", "a", "b", "b", "b", "c"};
    struct topology_record record =
        sample_record(2 + (uint32_t)random_below(random, MEMBERS_MAX - 1),
                      (uint16_t)(1 + random_below(random, 8)));
    const uint64_t zones_count = 1 + random_below(random, 8);
    record.replicas = (uint8_t)(1 + random_below(random, 5));
    record.change_epoch = random_below(random, 2);
    for (uint32_t i = 0; i < record.members_count; i++) {
        struct topology_member *member = &record.members[i];
        member->zone = zones[random_below(random, zones_count)];
        member->status = random_below(random, 40) == 0 ? TOPOLOGY_DOWN : TOPOLOGY_UP;
        states[i] = random_below(random, 20) == 0 ? OWNER_ABSENT : OWNER_SERVING;
        if (i > 0 && record.change_epoch != 0 && random_below(random, 4) == 0) {
            *(random_below(random, 2) == 0 ? &member->weight : &member->next_weight) = 0;
        }
    }
    return record;
}

/* Checks the owners at both ends of the range. Returns whether one of them is impaired. */
static bool check_owners(const struct record_rings *rings, const uint8_t *states,
                         const struct owned_range *range) {
    bool is_impaired = false;
    for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        const struct henge_ring *ring =
            which == HENGE_RING_NEXT && rings->next != NULL ? rings->next : rings->current;
        const struct owner_list *owners = &range->owners[which];
        const uint64_t ends[] = {range->after + 1, range->until};
        for (size_t end = 0; end < 2; end++) {
            uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
            if (henge_ring_walk(ring, ends[end], rings->record->replicas, slots) != owners->count ||
                memcmp(slots, owners->indexes, owners->count * sizeof(*slots)) != 0) {
                cr_assert_fail("a range has the wrong owners");
            }
        }
        for (uint32_t i = 0; i < owners->count; i++) {
            is_impaired |= states[owners->indexes[i]] != OWNER_SERVING ||
                           rings->record->members[owners->indexes[i]].status != TOPOLOGY_UP;
        }
    }
    return is_impaired;
}

static void compare_walks(const struct record_rings *rings, const uint8_t *states) {
    struct range_walk all, impaired;
    struct owned_range range, found;
    double share = 0;
    range_walk_begin(&all, rings, NULL);
    range_walk_begin(&impaired, rings, states);
    while (range_walk_next(&all, &range)) {
        share += range.share;
        if (check_owners(rings, states, &range) &&
            (!range_walk_next(&impaired, &found) || found.after != range.after ||
             found.until != range.until || !check_owners(rings, states, &found))) {
            cr_assert_fail("an impaired range was skipped, or a healthy one was not");
        }
    }
    cr_assert(!range_walk_next(&impaired, &found));
    cr_assert_float_eq(share, 1, 1e-9);
}

Test(quorum, a_walk_skips_exactly_the_healthy_ranges) {
    struct memory memory;
    memory_init(&memory, NULL);
    for (uint32_t seed = 1; seed <= 500; seed++) {
        struct random random = random_of_seed(seed);
        const uint8_t salt[16] = {(uint8_t)seed};
        uint8_t states[MEMBERS_MAX];
        const struct topology_record record = random_record(&random, states);
        struct henge_ring *current =
            topology_record_ring(&memory, &record, salt, HENGE_RING_CURRENT);
        struct henge_ring *next = topology_record_ring(&memory, &record, salt, HENGE_RING_NEXT);
        compare_walks(&(struct record_rings){.record = &record,
                                             .current = current,
                                             .next = record.change_epoch != 0 ? next : NULL},
                      states);
        ring_destroy(&memory, current);
        ring_destroy(&memory, next);
    }
}
