/* tests/unit/membership/test_detector_peers.c - the list of peers, and the reports that wait. */
#include "base/clock.h"
#include "base/memory.h"
#include "henge/members.h"
#include "membership/detector/detector_internal.h"
#include "membership/detector/peers.h"
#include <criterion/criterion.h>
#include <stdio.h>

static struct memory memory;
static struct peer_interning *peer_interning;
static struct peers peers;

static void begin(uint32_t members_max) {
    memory_init(&memory, NULL);
    peer_interning = peer_interning_create(&memory);
    peers_init(&peers, peer_interning, &memory, members_max);
}

static void end(void) {
    peers_deinit(&peers);
    peer_interning_destroy(peer_interning);
    cr_assert_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_MEMBER]), 0);
}

static struct detector_peer known_peer(uint32_t number, uint8_t status) {
    return (struct detector_peer){
        .address = {.bytes = {10, 0, (uint8_t)(number >> 8), (uint8_t)number},
                    .port = 1,
                    .family = 4},
        .name_hash = 1000 + number,
        .generation = 5,
        .version = 2,
        .status = status};
}

Test(peers, found_by_slot_and_name_through_growth_and_removal) {
    struct random random = random_of_seed(1);
    begin(200);
    for (uint32_t slot = 0; slot <= 200; slot++) {
        struct detector_peer known = known_peer(slot, (uint8_t)(slot % 4));
        cr_assert(peers_set(&peers, &random, slot, &known));
    }
    struct detector_peer beyond = known_peer(201, HENGE_ALIVE);
    cr_assert_not(peers_set(&peers, &random, 201, &beyond));
    cr_assert_not(peers_set(&peers, &random, UINT32_MAX, &beyond));
    for (uint32_t slot = 0; slot <= 200; slot++) {
        struct peer *peer = peers_find(&peers, 1000 + slot);
        cr_assert_not_null(peer);
        cr_assert_eq(peers_slot(&peers, peer), slot);
        cr_assert_eq(peers_at(&peers, slot), peer);
    }
    cr_assert_eq(peers.probed.count, 101, "ALIVE and SUSPECT");
    cr_assert_eq(peers.dead.count, 50);
    for (uint32_t slot = 0; slot <= 200; slot += 2) {
        peers_remove(&peers, slot);
        peers_remove(&peers, slot);
        cr_assert_null(peers_find(&peers, 1000 + slot));
        cr_assert_null(peers_at(&peers, slot));
    }
    cr_assert_eq(peers.probed.count, 50);
    cr_assert_eq(peers.dead.count, 0);
    end();
}

/* Gossip reports changed slots in any order. So a name may be in its new slot before it has left
 * the old one. */
Test(peers, a_name_that_moved_is_found_in_its_new_slot) {
    struct random random = random_of_seed(1);
    begin(20);
    struct detector_peer known = known_peer(7, HENGE_ALIVE);
    struct detector_peer other = known_peer(8, HENGE_ALIVE);
    cr_assert(peers_set(&peers, &random, 3, &known));
    cr_assert(peers_set(&peers, &random, 9, &known));
    peers_remove(&peers, 3);
    cr_assert_eq(peers_slot(&peers, peers_find(&peers, known.name_hash)), 9);
    cr_assert(peers_set(&peers, &random, 9, &other));
    cr_assert_null(peers_find(&peers, known.name_hash));
    cr_assert_eq(peers_slot(&peers, peers_find(&peers, other.name_hash)), 9);
    cr_assert_eq(peers.probed.count, 1);
    end();
}

Test(peers, round_trip_belongs_to_the_address) {
    struct random random = random_of_seed(1);
    begin(20);
    struct detector_peer known = known_peer(7, HENGE_ALIVE);
    cr_assert(peers_set(&peers, &random, 3, &known));
    peers_rtt_set(&peers, peers_at(&peers, 3), (struct rtt){.smoothed = 1000});
    known.generation++;
    cr_assert(peers_set(&peers, &random, 3, &known));
    cr_assert_eq(peers_rtt(&peers, peers_at(&peers, 3)).smoothed, 1000);
    known.address.port++;
    cr_assert(peers_set(&peers, &random, 3, &known));
    cr_assert_eq(peers_rtt(&peers, peers_at(&peers, 3)).smoothed, 0);
    end();
}

Test(peers, round_trips_stay_through_growth_and_end_with_their_peer) {
    enum { PEERS = 200 };
    struct random random = random_of_seed(1);
    begin(PEERS);
    for (uint16_t slot = 0; slot <= PEERS; slot++) {
        const struct detector_peer known = known_peer(slot, HENGE_ALIVE);
        cr_assert(peers_set(&peers, &random, slot, &known));
        memory_fail_after(&memory, slot == 0 ? 0 : -1);
        if (slot % 11 == 0) {
            peers_rtt_set(&peers, peers_at(&peers, slot), (struct rtt){1, slot});
        }
    }
    const struct detector_peer other = known_peer(999, HENGE_ALIVE);
    cr_assert(peers_set(&peers, &random, 22, &other));
    for (uint32_t slot = 0; slot <= PEERS; slot++) {
        const bool is_measured = slot % 11 == 0 && slot != 0 && slot != 22;
        const struct rtt rtt = peers_rtt(&peers, peers_at(&peers, slot));
        cr_assert_eq(rtt.smoothed, is_measured, "slot %u", slot);
        cr_assert_eq(rtt.deviation, is_measured ? slot : 0, "slot %u", slot);
    }
    end();
}

Test(peers, without_memory_nothing_changes) {
    for (int64_t allowed = 0; allowed < 2; allowed++) {
        struct random random = random_of_seed(1);
        begin(100);
        struct detector_peer known = known_peer(1, HENGE_ALIVE);
        struct detector_peer far = known_peer(90, HENGE_ALIVE);
        cr_assert(peers_set(&peers, &random, 1, &known));
        memory_fail_after(&memory, allowed);
        cr_assert_not(peers_set(&peers, &random, 90, &far));
        cr_assert_not_null(peers_at(&peers, 1));
        cr_assert_eq(peers.probed.count, 1);
        cr_assert(peers_set(&peers, &random, 90, &far));
        end();
    }
}

Test(peers, helpers_are_distinct_alive_and_never_the_target) {
    struct random random = random_of_seed(1);
    begin(40);
    for (uint32_t slot = 0; slot < 40; slot++) {
        struct detector_peer known = known_peer(slot, (uint8_t)(slot % 4));
        cr_assert(peers_set(&peers, &random, slot, &known));
    }
    uint32_t hits[40] = {0};
    for (int round = 0; round < 3000; round++) {
        uint32_t slots[INDIRECT_PROBERS_MAX];
        cr_assert_eq(peers_sample_alive(&peers, &random, 8, slots, 3), 3);
        cr_assert(slots[0] != slots[1] && slots[1] != slots[2] && slots[0] != slots[2]);
        for (int i = 0; i < 3; i++) {
            hits[slots[i]]++;
        }
    }
    for (uint32_t slot = 0; slot < 40; slot++) {
        bool may = slot % 4 == HENGE_ALIVE && slot != 8;
        /* 9 candidates: 1000 expected each, deviation 26. */
        cr_assert(may ? hits[slot] > 740 && hits[slot] < 1260 : hits[slot] == 0);
    }
    uint32_t none[1];
    cr_assert_eq(peers_sample_alive(&peers, &random, 8, none, 0), 0);
    end();
}

/* A third of the members are candidates. Random draws find them, or else a search of the list. */
Test(peers, helpers_of_a_long_list_are_as_likely_each) {
    struct random random = random_of_seed(1);
    begin(300);
    for (uint32_t slot = 0; slot < 300; slot++) {
        struct detector_peer known = known_peer(slot, slot % 3 == 0 ? HENGE_ALIVE : HENGE_SUSPECT);
        cr_assert(peers_set(&peers, &random, slot, &known));
    }
    uint32_t hits[300] = {0};
    for (int round = 0; round < 33000; round++) {
        uint32_t slots[INDIRECT_PROBERS_MAX];
        cr_assert_eq(peers_sample_alive(&peers, &random, 9, slots, 3), 3);
        cr_assert(slots[0] != slots[1] && slots[1] != slots[2] && slots[0] != slots[2]);
        for (int i = 0; i < 3; i++) {
            hits[slots[i]]++;
        }
    }
    for (uint32_t slot = 0; slot < 300; slot++) {
        /* 99 candidates: 1000 expected each, deviation 31. */
        bool may = slot % 3 == 0 && slot != 9;
        cr_assert(may ? hits[slot] > 800 && hits[slot] < 1200 : hits[slot] == 0, "%u: %u", slot,
                  hits[slot]);
    }
    for (uint32_t slot = 3; slot < 300; slot++) {
        struct detector_peer known = known_peer(slot, HENGE_SUSPECT);
        cr_assert(peers_set(&peers, &random, slot, &known));
    }
    uint32_t slots[3];
    for (int round = 0; round < 1000; round++) {
        cr_assert_eq(peers_sample_alive(&peers, &random, 1, slots, 3), 1);
        cr_assert_eq(slots[0], 0, "the only candidate is never missed");
    }
    end();
}

/* Names come, go and move between slots. The result always equals that of a plain list. */
Test(peers, found_by_name_through_any_history) {
    enum { NAMES = 60, SLOTS = 90 };
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct random random = random_of_seed(seed);
        uint32_t name_of[SLOTS], slot_of[NAMES];
        begin(SLOTS - 1);
        for (uint32_t slot = 0; slot < SLOTS; slot++) {
            name_of[slot] = NAMES;
        }
        for (uint32_t name = 0; name < NAMES; name++) {
            slot_of[name] = SLOTS;
        }
        for (int step = 0; step < 2000; step++) {
            uint32_t slot = (uint32_t)random_below(&random, SLOTS);
            uint32_t name = (uint32_t)random_below(&random, NAMES);
            if (name_of[slot] < NAMES && slot_of[name_of[slot]] == slot) {
                slot_of[name_of[slot]] = SLOTS;
            }
            name_of[slot] = NAMES;
            if (random_below(&random, 3) == 0) {
                peers_remove(&peers, slot);
            } else {
                struct detector_peer known = known_peer(name, (uint8_t)(random_below(&random, 4)));
                cr_assert(peers_set(&peers, &random, slot, &known));
                name_of[slot] = name;
                slot_of[name] = slot;
            }
            name = (uint32_t)random_below(&random, NAMES);
            const struct peer *found = peers_find(&peers, 1000 + name);
            cr_assert_eq(found != NULL, slot_of[name] < SLOTS);
            cr_assert(found == NULL || peers_slot(&peers, found) == slot_of[name]);
        }
        end();
    }
}

/* A simulation of ten thousand nodes holds 10^8 of these. */
Test(peers, memory_per_peer) {
    const uint32_t counts[] = {100, 1000, 10000};
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        struct random random = random_of_seed(i);
        begin(65534);
        for (uint32_t slot = 0; slot < counts[i]; slot++) {
            struct detector_peer known = known_peer(slot, HENGE_ALIVE);
            cr_assert(peers_set(&peers, &random, slot, &known));
        }
        uint64_t bytes = atomic_load(&memory.held_bytes[HENGE_MEMORY_MEMBER]);
        uint64_t own = peers.capacity * (sizeof(struct peer) + 4) + peers.by_name.capacity * 2;
        uint64_t shared = bytes - own;
        printf("%u peers: %.1f bytes each, and %.1f shared\n", counts[i], (double)own / counts[i],
               (double)shared / counts[i]);
        cr_assert_leq(own, (uint64_t)counts[i] * 20);
        cr_assert_leq(shared, (uint64_t)counts[i] * 200);
        end();
    }
}

/* Sixty-four reports can wait. One more is dropped. Later the table is empty again. */
Test(pending, is_bounded_and_closes_its_gaps) {
    struct pending_reports pending_reports = {.memory = &memory};
    memory_init(&memory, NULL);
    for (uint32_t slot = 0; slot < PENDING_REPORTS_MAX; slot++) {
        cr_assert_not_null(pending_add(&pending_reports, slot, PENDING_ALIVE));
    }
    cr_assert_null(pending_add(&pending_reports, 900, PENDING_FAILED));
    cr_assert_not_null(pending_add(&pending_reports, 5, PENDING_FAILED), "it stands there already");
    pending_drop(&pending_reports, 7, PENDING_ALIVE);
    cr_assert_null(pending_find(&pending_reports, 7));
    struct pending *pending = pending_add(&pending_reports, 900, PENDING_FAILED);
    cr_assert_not_null(pending);
    cr_assert_eq(pending->reports, PENDING_FAILED);
    pending_drop_all(&pending_reports, PENDING_ALIVE);
    cr_assert_eq(pending_compact(&pending_reports), 2);
    cr_assert_eq(pending_find(&pending_reports, 5)->reports, PENDING_FAILED);
    pending_reports_deinit(&pending_reports);
}

/* An identity is stored once for all detectors and disappears with the last one. */

static uint32_t take(struct peer_interning *interning, uint64_t name_hash, uint64_t generation,
                     uint32_t host) {
    struct detector_peer known = known_peer(host, HENGE_ALIVE);
    known.name_hash = name_hash;
    known.generation = generation;
    return peer_interning_acquire(interning, &known);
}

Test(peer_interning, equal_identities_are_stored_once) {
    memory_init(&memory, NULL);
    peer_interning = peer_interning_create(&memory);
    uint32_t first = take(peer_interning, 5, 1, 1);
    cr_assert_eq(take(peer_interning, 5, 1, 1), first);
    uint32_t life = take(peer_interning, 5, 2, 1);
    uint32_t moved = take(peer_interning, 5, 1, 2);
    cr_assert(life != first && moved != first && moved != life);
    peer_interning_release(peer_interning, first);
    cr_assert_eq(peer_interning->all[first].known.generation, 1, "one still knows it");
    peer_interning_release(peer_interning, first);
    cr_assert_eq(take(peer_interning, 9, 4, 2), first, "its place is free");
    cr_assert_eq(take(peer_interning, 5, 2, 1), life);
    cr_assert_eq(take(peer_interning, 5, 1, 2), moved);
    peer_interning_destroy(peer_interning);
    cr_assert_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_MEMBER]), 0);
}

/* Compared with a plain array: thousands of identities with a hundred names come and go. */
Test(peer_interning, agree_with_an_array_through_growth_and_return) {
    enum { NAMES = 100, LIVES = 20, STEPS = 20000 };
    memory_init(&memory, NULL);
    peer_interning = peer_interning_create(&memory);
    struct random random = random_of_seed(3);
    static uint32_t held[NAMES][LIVES], index_of[NAMES][LIVES];
    for (uint32_t step = 0; step < STEPS; step++) {
        uint32_t name = (uint32_t)random_below(&random, NAMES);
        uint32_t life = (uint32_t)random_below(&random, LIVES);
        if (held[name][life] > 0 && random_below(&random, 2) == 0) {
            peer_interning_release(peer_interning, index_of[name][life]);
            held[name][life]--;
            continue;
        }
        uint32_t index = take(peer_interning, name, life, life);
        cr_assert_neq(index, IDENTITY_NONE);
        cr_assert(held[name][life]++ == 0 || index == index_of[name][life]);
        index_of[name][life] = index;
    }
    for (uint32_t name = 0; name < NAMES; name++) {
        for (uint32_t life = 0; life < LIVES; life++) {
            const struct identity *identity = &peer_interning->all[index_of[name][life]];
            cr_assert(held[name][life] == 0 ||
                      (identity->references == held[name][life] &&
                       identity->known.name_hash == name && identity->known.generation == life));
        }
    }
    peer_interning_destroy(peer_interning);
}

Test(peer_interning, without_memory_nothing_is_interned_and_nothing_changes) {
    memory_init(&memory, NULL);
    memory_fail_after(&memory, 0);
    cr_assert_null(peer_interning_create(&memory));
    peer_interning = peer_interning_create(&memory);
    for (int64_t allowed = 0; allowed < 2; allowed++) {
        memory_fail_after(&memory, allowed);
        cr_assert_eq(take(peer_interning, 5, 1, 1), IDENTITY_NONE);
        memory_fail_after(&memory, -1);
    }
    uint32_t first = take(peer_interning, 0, 1, 1);
    for (uint64_t name = 1; peer_interning->count < peer_interning->capacity; name++) {
        cr_assert_neq(take(peer_interning, name, 1, 1), IDENTITY_NONE);
    }
    memory_fail_after(&memory, 0);
    cr_assert_eq(take(peer_interning, 500, 1, 1), IDENTITY_NONE, "full");
    cr_assert_eq(take(peer_interning, 0, 1, 1), first);
    peer_interning_destroy(peer_interning);
}

Test(peer_interning, nodes_that_know_the_same_peers_share_their_identities) {
    memory_init(&memory, NULL);
    peer_interning = peer_interning_create(&memory);
    struct random random = random_of_seed(1);
    struct peers one, other;
    peers_init(&one, peer_interning, &memory, 10);
    peers_init(&other, peer_interning, &memory, 10);
    struct detector_peer known = known_peer(7, HENGE_ALIVE);
    cr_assert(peers_set(&one, &random, 3, &known));
    cr_assert(peers_set(&other, &random, 4, &known));
    cr_assert_eq(peers_known(&one, peers_at(&one, 3)), peers_known(&other, peers_at(&other, 4)));
    known.version++;
    cr_assert(peers_set(&one, &random, 3, &known));
    known.status = HENGE_SUSPECT;
    cr_assert(peers_set(&other, &random, 4, &known));
    cr_assert_eq(peers_known(&one, peers_at(&one, 3))->version, known.version);
    cr_assert_eq(peers_known(&one, peers_at(&one, 3))->status, HENGE_ALIVE);
    cr_assert_eq(peers_known(&other, peers_at(&other, 4))->status, HENGE_SUSPECT);
    known.address.port++;
    cr_assert(peers_set(&one, &random, 3, &known));
    cr_assert(peers_is_at(&one, peers_at(&one, 3), &known.address));
    cr_assert_not(peers_is_at(&other, peers_at(&other, 4), &known.address));
    peers_clear(&one);
    cr_assert_null(peers_at(&one, 3));
    cr_assert_eq(one.probed.count, 0);
    cr_assert_not_null(peers_find(&other, known.name_hash));
    peers_deinit(&one);
    peers_deinit(&other);
    peer_interning_destroy(peer_interning);
    cr_assert_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_MEMBER]), 0);
}
