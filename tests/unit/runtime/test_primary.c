/* henge/primary.h on real views, compared with naive models over seeded histories. */
#include "tests/support/tier.h"
#include "tests/unit/runtime/topology_world.h"
#include <criterion/criterion.h>

TestSuite(primary, .init = topology_world_begin, .fini = topology_world_end, .timeout = 240);

enum { KEYS = 300, STEPS = 40 };

/* Roster indexes, by a walk over the ring's points. */
struct owner_indexes {
    size_t count;
    uint16_t indexes[HENGE_ROUTE_OWNERS_MAX];
};

static struct owner_indexes owners_of(const struct topology_record *record, uint64_t hash,
                                      enum henge_ring_which which) {
    const struct henge_ring *ring = henge_view_ring(view(), which);
    struct owner_indexes owners;
    owners.count = henge_ring_walk(ring, hash, record->replicas, owners.indexes);
    for (size_t i = 0; i < owners.count; i++) {
        const char *name = henge_ring_name(ring, owners.indexes[i]);
        owners.indexes[i] = (uint16_t)(topology_record_find(record, name) - record->members);
    }
    return owners;
}

static bool is_among(const struct owner_indexes *owners, uint32_t index) {
    bool is_found = false;
    for (size_t i = 0; i < owners->count; i++) {
        is_found |= owners->indexes[i] == index;
    }
    return is_found;
}

/* The model watches every epoch, which a node does not. */
struct key {
    uint64_t hash;
    struct owner_indexes owners;
    uint32_t primary; /* a roster index */
    uint64_t token;
};

static uint32_t naive_primary(const struct topology_record *record,
                              const struct owner_indexes *owners) {
    for (int status = TOPOLOGY_UP; status <= TOPOLOGY_CATCHING_UP; status++) {
        for (size_t i = 0; i < owners->count; i++) {
            const struct topology_member *member = &record->members[owners->indexes[i]];
            if (member->status == status && !member_is_empty(member)) {
                return owners->indexes[i];
            }
        }
    }
    return HENGE_NO_SLOT;
}

static struct key key_of(const struct topology_record *record, uint64_t hash) {
    const struct topology_fence *fence = record->fences;
    while (fence->until < hash) {
        fence++;
    }
    struct key key = {hash, owners_of(record, hash, HENGE_RING_CURRENT), 0, fence->epoch};
    key.primary = naive_primary(record, &key.owners);
    return key;
}

static bool is_up(const struct topology_record *record, uint32_t index) {
    return index != HENGE_NO_SLOT && record->members[index].status == TOPOLOGY_UP;
}

/* The token changes if and only if the primary does, or an owner changes while none is up. */
static void key_follow(struct key *key, const struct topology_record *record, uint32_t changed,
                       bool was_up) {
    const uint32_t primary = naive_primary(record, &key->owners);
    if (primary != key->primary || (changed == primary && !was_up) ||
        (is_among(&key->owners, changed) && !is_up(record, primary))) {
        key->token = record->epoch;
    }
    key->primary = primary;
}

static bool key_matches(const struct key *key, const struct topology_record *record,
                        const struct henge_ring *ring) {
    const uint32_t slot =
        key->primary != HENGE_NO_SLOT ? slot_of_member(key->primary) : key->primary;
    const enum henge_status fresh = slot != HENGE_NO_SLOT ? HENGE_OK : HENGE_STALE;
    uint64_t token, record_token;
    return henge_view_primary(view(), key->hash, &token) == slot && token == key->token &&
           topology_record_primary(record, ring, key->hash, &record_token) == key->primary &&
           record_token == token && henge_view_admit(view(), key->hash, slot, token) == fresh &&
           henge_view_admit(view(), key->hash, slot, record->epoch) == fresh &&
           henge_view_admit(view(), key->hash, slot, token - 1) == HENGE_STALE &&
           henge_view_admit(view(), key->hash, slot ^ 1, token) == HENGE_STALE &&
           henge_view_admit(view(), key->hash, slot, record->epoch + 1) == HENGE_BUSY;
}

static void run_history(struct topology_record *record, struct random *random) {
    static struct key keys[KEYS];
    struct henge_ring *ring = topology_record_ring(
        &world.memory, record, world.node->settings.ring_salt, HENGE_RING_CURRENT);
    for (size_t i = 0; i < KEYS; i++) {
        const uint64_t edge = record->fences[random_below(random, record->fences_count)].until;
        keys[i] = key_of(record, i % 2 == 0 ? random_u64(random) : edge + i % 3 - 1);
    }
    for (int round = 0; round < STEPS; round++) {
        const struct owner_indexes *owners = &keys[random_below(random, 4)].owners;
        const uint32_t index = owners->indexes[random_below(random, (uint32_t)owners->count)];
        const bool was_up = is_up(record, index);
        const enum topology_status status = (enum topology_status)random_below(random, 3);
        sample_record_set_status(record, index, status,
                                 status != TOPOLOGY_UP && random_below(random, 3) == 0);
        const bool is_seen = random_below(random, 3) != 0; /* the node skips some epochs */
        if (is_seen) {
            follow_record(record);
        }
        size_t wrong = 0;
        for (size_t i = 0; i < KEYS; i++) {
            key_follow(&keys[i], record, index, was_up);
            wrong += is_seen && !key_matches(&keys[i], record, ring);
        }
        cr_assert(wrong == 0, "%u members, %u replicas, round %d", record->members_count,
                  record->replicas, round);
    }
    ring_destroy(&world.memory, ring);
}

Test(primary, primaries_and_tokens_follow_the_model, TIER_CI_SANITIZED_LONG) {
    static const uint32_t sizes[] = {1, 2, 3, 7, 40, 300}; /* the last has a wide ring */
    static const uint32_t fences[] = {1, 2, 50, 1000, TOPOLOGY_FENCES_MAX};
    for (uint32_t seed = 0; seed < 30; seed++) {
        struct random random = random_of_seed(seed);
        struct topology_record record = sample_record(sizes[seed % 6], 30);
        record.epoch = record.rings_epoch = UINT64_C(100) * (seed + 1);
        record.replicas = (uint8_t)(1 + random_below(&random, HENGE_ROUTE_OWNERS_MAX));
        sample_record_fences(&record, fences[seed % 5], &random);
        follow_record(&record);
        run_history(&record, &random);
    }
}

Test(primary, nothing_is_admitted_without_a_topology_or_without_owners) {
    struct henge_quorum quorum;
    uint64_t token = 1;
    cr_expect(henge_view_epoch(view()) == 0);
    cr_expect(henge_view_primary(view(), 5, &token) == HENGE_NO_SLOT && token == 0);
    cr_expect_eq(henge_view_admit(view(), 5, henge_view_self(view()), 0), HENGE_BUSY);
    cr_expect_eq(henge_view_admit_fetch(view(), 5, 6, 0), HENGE_BUSY);
    cr_expect_eq(henge_quorum_begin(view(), 5, &quorum), HENGE_STALE);
    struct topology_record record = sample_record(1, 10);
    record.change_epoch = 1;
    record.members[0].weight = 0;
    follow_record(&record);
    cr_expect(henge_view_primary(view(), 5, NULL) == HENGE_NO_SLOT);
    cr_expect_eq(henge_view_admit(view(), 5, HENGE_NO_SLOT, 1), HENGE_STALE);
    cr_expect_eq(henge_view_admit_fetch(view(), 5, 6, 1), HENGE_STALE);
}

Test(primary, a_node_answers_only_once_it_is_ready) {
    struct topology_record record = sample_record(1, 10);
    struct henge_quorum quorum;
    const uint32_t self = henge_view_self(view());
    record.epoch = 9;
    record.fences[0].epoch = 5;
    follow_record(&record);
    for (uint64_t ready = 0; ready <= 9; ready++) {
        world.live_status.ready_epoch = ready;
        cr_expect(henge_view_admit(view(), 1, self, 5) == (ready < 5 ? HENGE_BUSY : HENGE_OK));
        cr_expect(henge_view_admit_fetch(view(), 1, 2, 7) == (ready < 7 ? HENGE_BUSY : HENGE_OK));
        for (uint64_t run = 0; run <= 10; run++) {
            world.live_status.run_epoch = run;
            cr_expect(henge_quorum_begin(view(), 1, &quorum) ==
                      (ready < 5 || run == 0 || run > 9 ? HENGE_BUSY : HENGE_OK));
        }
    }
    cr_expect(quorum.epoch == 9 && quorum.since_epoch == 5);
    world.live_status.ready_epoch = 10;
    cr_expect_eq(henge_view_admit_fetch(view(), 1, 2, 10), HENGE_BUSY, "this view is older");
    sample_record_set_status(&record, 0, TOPOLOGY_CATCHING_UP, true);
    follow_record(&record);
    cr_expect_eq(henge_view_admit_fetch(view(), 1, 2, 7), HENGE_STALE, "its disk is empty");
}

Test(primary, a_source_must_own_the_whole_range) {
    const struct topology_record record = sample_record(5, 6);
    follow_record(&record);
    const struct henge_ring *ring = henge_view_ring(view(), HENGE_RING_CURRENT);
    const size_t count = henge_ring_points_count(ring);
    struct henge_ring_range first, last;
    for (size_t i = 0; henge_ring_range_at(ring, i, &first) == HENGE_OK; i++) {
        bool is_owner = true;
        for (size_t k = 0; k < count; k++) {
            cr_assert_eq(henge_ring_range_at(ring, (i + k) % count, &last), HENGE_OK);
            const struct owner_indexes owners = owners_of(&record, last.until, HENGE_RING_CURRENT);
            is_owner &= is_among(&owners, 0);
            const enum henge_status expected = is_owner ? HENGE_OK : HENGE_STALE;
            cr_assert(henge_view_admit_fetch(view(), first.after, last.until, 1) == expected);
            cr_assert(henge_view_admit_fetch(view(), first.after, last.after + 1, 1) == expected);
        }
    }
    struct topology_record small = sample_record(3, 6);
    small.epoch = 2;
    follow_record(&small);
    cr_expect_eq(henge_view_admit_fetch(view(), 7, 7, 2), HENGE_OK, "the whole ring");
}

enum reply { SILENT, SUCCEEDED, FAILED };

static bool has_majorities(const struct topology_record *record,
                           const struct owner_indexes rings[2], const uint8_t *replies,
                           bool counts_silent) {
    bool has_both = true;
    for (int ring = 0; ring < 2; ring++) {
        size_t votes = 0;
        for (size_t i = 0; i < rings[ring].count; i++) {
            const uint16_t index = rings[ring].indexes[i];
            votes += !member_is_empty(&record->members[index]) &&
                     (replies[index] == SUCCEEDED || (counts_silent && replies[index] == SILENT));
        }
        has_both &= 2 * votes > rings[ring].count;
    }
    return has_both;
}

/* Replies come from any member, and some more than once. */
static bool round_matches(const struct topology_record *record, uint64_t hash,
                          struct henge_quorum *quorum, struct random *random) {
    const struct owner_indexes rings[2] = {owners_of(record, hash, HENGE_RING_CURRENT),
                                           owners_of(record, hash, HENGE_RING_NEXT)};
    uint8_t replies[32] = {SILENT};
    bool matches = true;
    uint32_t count = 0;
    for (int ring = 0; ring < 2; ring++) {
        for (size_t i = 0; i < rings[ring].count; i++) {
            if (ring == 0 || !is_among(&rings[0], rings[1].indexes[i])) {
                matches &= quorum->slots[count++] == slot_of_member(rings[ring].indexes[i]);
            }
        }
    }
    for (uint32_t i = 0; i < 3 * record->members_count; i++) {
        const uint32_t index = (uint32_t)random_below(random, record->members_count);
        if (random_below(random, 2) == 0) {
            replies[index] = SUCCEEDED;
            matches &= henge_quorum_add(quorum, slot_of_member(index)) ==
                       has_majorities(record, rings, replies, false);
        } else {
            replies[index] = replies[index] == SUCCEEDED ? SUCCEEDED : FAILED;
            matches &= henge_quorum_fail(quorum, slot_of_member(index)) !=
                       has_majorities(record, rings, replies, true);
        }
    }
    return matches && quorum->count == count;
}

Test(primary, a_quorum_is_a_majority_of_both_rings) {
    size_t rounds = 0;
    for (uint32_t seed = 0; seed < 100; seed++) {
        struct random random = random_of_seed(seed);
        struct topology_record record = sample_record(1 + (uint32_t)random_below(&random, 24), 8);
        record.epoch = record.change_epoch = UINT64_C(100) * (seed + 1);
        record.replicas = (uint8_t)(1 + seed % HENGE_ROUTE_OWNERS_MAX);
        for (uint32_t i = 1; i < record.members_count; i++) {
            record.members[i].weight = (uint16_t)random_below(&random, 3);
            record.members[i].next_weight = (uint16_t)random_below(&random, 3);
            if (random_below(&random, 3) == 0) {
                sample_record_set_status(&record, i, TOPOLOGY_DOWN, random_below(&random, 2) == 0);
            }
        }
        follow_record(&record);
        for (int i = 0; i < 100; i++) {
            const struct key key = key_of(&record, random_u64(&random));
            struct henge_quorum quorum;
            const enum henge_status status = henge_quorum_begin(view(), key.hash, &quorum);
            cr_assert(status == (key.primary == 0 ? HENGE_OK : HENGE_STALE), "seed %u", seed);
            cr_assert(status != HENGE_OK || round_matches(&record, key.hash, &quorum, &random),
                      "seed %u", seed);
            rounds += status == HENGE_OK;
        }
    }
    cr_expect(rounds > 500);
}

Test(primary, a_required_member_is_needed_in_addition_to_the_majority) {
    struct random random = random_of_seed(1);
    struct topology_record record = sample_record(3, 8);
    struct henge_quorum fresh;
    record.epoch = record.change_epoch = 100;
    record.replicas = 3;
    follow_record(&record);
    enum henge_status status = HENGE_STALE;
    for (int i = 0; i < 1000 && status != HENGE_OK; i++) {
        status = henge_quorum_begin(view(), random_u64(&random), &fresh);
    }
    cr_assert(status == HENGE_OK && fresh.count == 3);
    const uint16_t *slots = fresh.slots;
    cr_expect(!henge_quorum_require(&fresh, HENGE_NO_SLOT));
    cr_expect(henge_quorum_require(&fresh, slots[0]));

    struct henge_quorum quorum = fresh;
    cr_expect(!henge_quorum_add(&quorum, slots[1]) && !henge_quorum_add(&quorum, slots[2]));
    cr_expect(henge_quorum_fail(&quorum, slots[0]));
    cr_expect(henge_quorum_add(&quorum, slots[0]), "a retry that succeeds still counts");

    quorum = fresh;
    cr_expect(!henge_quorum_add(&quorum, slots[0]), "it does not replace the majority");
    cr_expect(!henge_quorum_fail(&quorum, slots[1]) && henge_quorum_add(&quorum, slots[2]));

    quorum = fresh;
    cr_expect(henge_quorum_require(&quorum, slots[1]) && henge_quorum_require(&quorum, slots[2]));
    cr_expect(!henge_quorum_add(&quorum, slots[0]) && !henge_quorum_add(&quorum, slots[1]));
    cr_expect(henge_quorum_add(&quorum, slots[2]));
}
