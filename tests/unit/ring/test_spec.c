/* Rings with explicit tokens or a table (henge/ring_spec.h), without a cluster. */
#include "ring/member_list.h"
#include "ring/spec.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MEMBERS_MAX = 101, CELLS_MAX = 3 * 16384 };

static struct memory memory;
static struct henge_ring_member members[MEMBERS_MAX];
static struct henge_ring_spec spec;
static char reason[256];

static const uint16_t table[] = {0, 1, 1, 2, 2, 0, 0, 2}, next_table[] = {0, 1, 1, 3, 3, 0, 0, 3};
static const struct henge_ring_token tokens[] = {
    {UINT64_C(9) << 60, 0}, {UINT64_C(1) << 60, 1}, {UINT64_C(5) << 60, 2}, {UINT64_C(3) << 60, 0}};

/* The names descend, so that no member's index is its rank. */
static void begin(void) {
    static char names[MEMBERS_MAX][8];
    static const char *const zones[] = {"a", "b", "c"};
    memory_init(&memory, NULL);
    for (int i = 0; i < MEMBERS_MAX; i++) {
        snprintf(names[i], sizeof(names[i]), "m%d", 999 - i);
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(*members),
                                                .name = names[i],
                                                .zone = zones[i % 3],
                                                .vnodes = 4,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    spec = (struct henge_ring_spec){
        .size_bytes = sizeof(spec), .members = members, .members_count = 4};
}

TestSuite(spec, .init = begin, .timeout = 60);

static void use_table(const uint16_t *rows, uint32_t partitions, uint32_t replicas) {
    spec.table = rows;
    spec.partitions = partitions;
    spec.replicas = replicas;
}

static void use_tokens(void) {
    spec.tokens = tokens;
    spec.tokens_count = sizeof(tokens) / sizeof(*tokens);
}

static struct henge_ring *build(enum henge_ring_which which) {
    const struct henge_ring_parameters parameters = {.size_bytes = sizeof(parameters),
                                                     .which = which};
    struct henge_ring *ring;
    cr_assert_eq(henge_ring_spec_build(&parameters, &spec, &ring, reason, sizeof(reason)), HENGE_OK,
                 "%s", reason);
    return ring;
}

static uint64_t fingerprint(enum henge_ring_which which) {
    struct henge_ring *ring = build(which);
    const uint64_t result = henge_ring_fingerprint(ring);
    henge_ring_destroy(ring);
    return result;
}

static struct henge_ring *saved_and_loaded(struct henge_ring *ring) {
    uint8_t bytes[512];
    struct henge_ring *loaded;
    cr_assert_eq(henge_ring_save(ring, NULL, bytes, sizeof(bytes)), HENGE_OK);
    cr_assert_gt(bytes[4] | bytes[5] << 8, 3, "0.8.0 would accept it");
    cr_assert_eq(henge_ring_load(NULL, bytes, henge_ring_saved_bytes(ring), &loaded), HENGE_OK);
    henge_ring_destroy(ring);
    return loaded;
}

Test(spec, nothing_but_members_is_the_ring_that_it_always_was) {
    uint8_t *list, *bytes;
    size_t list_size, size;
    struct henge_ring *plain;
    cr_assert_eq(member_list_write(&memory, members, 4, &list, &list_size, NULL, 0), HENGE_OK);
    cr_assert_eq(ring_spec_write(&memory, &spec, &bytes, &size, NULL, 0), HENGE_OK);
    cr_expect(size == list_size && memcmp(bytes, list, size) == 0);
    cr_assert_eq(henge_ring_build(NULL, members, 4, &plain), HENGE_OK);
    cr_expect_eq(fingerprint(HENGE_RING_CURRENT), henge_ring_fingerprint(plain));
    spec.has_own_hash = true;
    cr_expect_neq(fingerprint(HENGE_RING_CURRENT), henge_ring_fingerprint(plain));
    henge_ring_destroy(plain);
    memory_release(&memory, list, list_size, HENGE_MEMORY_RING);
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
}

Test(spec, a_token_owns_the_hashes_up_to_its_own) {
    use_tokens();
    members[2].ring_state = HENGE_RING_JOINING;
    struct henge_ring *current = build(HENGE_RING_CURRENT), *next = build(HENGE_RING_NEXT);
    cr_expect_eq(henge_ring_members_count(next), 3);
    for (size_t i = 0; i < spec.tokens_count; i++) {
        cr_expect_eq(henge_ring_owner_hash(next, tokens[i].hash + 0xffff), tokens[i].member);
    }
    cr_expect_eq(henge_ring_owner_hash(next, tokens[0].hash + 0x10000), 1);
    cr_expect_eq(henge_ring_owner_hash(current, tokens[2].hash), 0);
    cr_expect_neq(henge_ring_owner(current, "key", 3), HENGE_NO_SLOT);
    henge_ring_destroy(saved_and_loaded(current));
    henge_ring_destroy(next);
}

Test(spec, a_table_has_only_its_listed_owners_even_after_a_save) {
    static const uint32_t loads[4] = {9, 9, 0, 0};
    use_table(table, 4, 2);
    spec.has_own_hash = true;
    struct henge_ring *ring = build(HENGE_RING_CURRENT);
    cr_expect_eq(henge_ring_pick(ring, 0, SIZE_MAX, loads, 1), 0);
    ring = saved_and_loaded(ring);
    cr_expect(henge_ring_has_own_hash(ring));
    cr_expect_eq(henge_ring_owner(ring, "key", 3), HENGE_NO_SLOT);
    for (uint64_t row = 0; row < 4; row++) {
        struct henge_route route;
        uint16_t slots[4];
        cr_assert_eq(henge_ring_owners(ring, row << 62, 3, &route), HENGE_OK);
        cr_assert(route.owners_count == 2 && henge_ring_walk(ring, row << 62, 4, slots) == 2);
        for (size_t rank = 0; rank < 2; rank++) {
            cr_expect_str_eq(henge_ring_name(ring, route.owners[rank].slot),
                             members[table[2 * row + rank]].name);
        }
    }
    henge_ring_destroy(ring);
}

Test(spec, a_next_table_keeps_its_fingerprint_when_it_becomes_current) {
    static const uint16_t renumbered[] = {0, 1, 1, 2, 2, 0, 0, 2};
    use_table(table, 4, 2);
    spec.next_table = next_table;
    const uint64_t next = fingerprint(HENGE_RING_NEXT);
    cr_expect_neq(fingerprint(HENGE_RING_CURRENT), next);
    members[2] = members[3];
    members[2].weight = 7;
    spec.members_count = 3;
    spec.next_table = NULL;
    use_table(renumbered, 4, 2);
    cr_expect_eq(fingerprint(HENGE_RING_CURRENT), next);
}

static void expect_invalid(const char *complaint) {
    struct henge_ring *ring;
    cr_expect_eq(henge_ring_spec_build(NULL, &spec, &ring, reason, sizeof(reason)), HENGE_INVALID);
    cr_expect_not_null(strstr(reason, complaint), "%s", reason);
    cr_expect_eq(henge_ring_spec_build(NULL, &spec, &ring, NULL, 0), HENGE_INVALID);
    begin();
}

Test(spec, an_invalid_one_is_refused_with_the_cause) {
    spec.tokens = (const struct henge_ring_token[]){{0x10000, 0}, {0x1ffff, 1}};
    spec.tokens_count = 2;
    expect_invalid("the same upper 48 bits");
    use_tokens();
    spec.members_count = 2;
    expect_invalid("token 2: member 2");
    use_tokens();
    use_table(table, 4, 2);
    expect_invalid("not both");
    use_table((const uint16_t[]){0, 1, 2, HENGE_NO_SLOT}, 2, 2);
    expect_invalid("every partition needs 2 owners");
    use_table(table, 4, 2);
    spec.next_table = (const uint16_t[]){0, 1, 1, 2, 2, 2, 0, 2};
    expect_invalid("partition 2 of the next table lists 'm997' twice");
    use_table(table, 4, 2);
    spec.next_table = next_table;
    members[0].role = members[1].role = members[2].role = "store";
    expect_invalid("'m999' has \"store\" and 'm996' has \"\"");
    use_table(table, 1, 9);
    expect_invalid("1 to 8 replicas");
    use_table(NULL, 4, 2);
    expect_invalid("the table is NULL");
    use_table(table, 4, 2);
    members[1].name = members[0].name;
    expect_invalid("two members are named");
    spec.members_count = 0;
    spec.has_own_hash = true;
    expect_invalid("without members");
    spec.size_bytes = 0;
    expect_invalid("size_bytes");
}

/* Whatever a peer or a file supplies must be safe to build. */
static bool builds_if_accepted(const uint8_t *bytes, size_t size) {
    struct ring_spec read;
    struct ring_partitions partitions[2];
    struct henge_ring *ring;
    if (ring_spec_read(&memory, bytes, size, &read) != HENGE_OK) {
        return false;
    }
    for (uint32_t i = 0; i < read.count; i++) {
        read.members[i].slot = (uint16_t)i;
    }
    cr_assert(ring_spec_place(&memory, &read, partitions));
    const struct ring_parameters parameters = {.partitions =
                                                   read.kind == SPEC_TABLE ? partitions : NULL};
    cr_assert_eq(ring_build(&memory, &parameters, read.members, read.count, &ring), HENGE_OK);
    ring_destroy(&memory, ring);
    ring_partitions_release(&memory, &partitions[0]);
    ring_partitions_release(&memory, &partitions[1]);
    ring_spec_release(&memory, &read);
    return true;
}

static void check_encoding(void) {
    uint8_t *bytes, *again;
    size_t size, size_again;
    struct henge_ring_spec *copy;
    cr_assert_eq(ring_spec_write(&memory, &spec, &bytes, &size, NULL, 0), HENGE_OK);
    cr_assert_eq(ring_spec_copy(bytes, size, &copy), HENGE_OK);
    cr_assert_eq(ring_spec_write(&memory, copy, &again, &size_again, NULL, 0), HENGE_OK);
    cr_expect(size == size_again && memcmp(bytes, again, size) == 0);
    henge_ring_spec_destroy(copy);
    cr_expect(builds_if_accepted(bytes, size) && !builds_if_accepted(bytes, size - 1));
    for (size_t bit = 0; bit < 8 * size; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        (void)builds_if_accepted(bytes, size);
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
    memory_release(&memory, again, size, HENGE_MEMORY_RING);
}

Test(spec, the_encoding_is_canonical_and_safe_when_damaged) {
    use_tokens();
    check_encoding();
    begin();
    use_table(table, 3, 2);
    spec.next_table = next_table;
    spec.has_own_hash = true;
    check_encoding();
}

/* Returns the copies that a join moves, relative to the new member's fair share. */
static double join_ratio(size_t count, uint32_t partitions, uint32_t replicas, bool has_zones) {
    static uint16_t before[CELLS_MAX], after[CELLS_MAX];
    struct henge_ring_diff_sum sum;
    begin();
    for (size_t i = 0; i < MEMBERS_MAX && !has_zones; i++) {
        members[i].zone = NULL;
    }
    /* As in Redis Cluster: one run of partitions for each member. */
    for (size_t i = 0; i < (size_t)partitions * replicas; i++) {
        before[i] = (uint16_t)((i / replicas * count / partitions + i % replicas) % count);
    }
    use_table(before, partitions, replicas);
    spec.members_count = count + 1;
    cr_assert_eq(henge_ring_spec_assign(&spec, after, NULL, 0), HENGE_OK);
    spec.next_table = after;
    struct henge_ring *current = build(HENGE_RING_CURRENT), *next = build(HENGE_RING_NEXT);
    cr_assert_eq(henge_ring_diff(current, next, replicas, NULL, 0, &sum), HENGE_OK);
    cr_assert_eq(henge_ring_partitions(next), partitions);
    henge_ring_destroy(current);
    henge_ring_destroy(next);
    size_t received = 0;
    for (size_t i = 0; i < (size_t)partitions * replicas; i++) {
        received += after[i] == count;
    }
    /* With as many zones as replicas, it shares one copy of each key with its zone. */
    const double share =
        has_zones && replicas == 3 ? 3.0 / (double)(count + 3) : replicas / (double)(count + 1);
    cr_expect_gt((double)received / partitions, 0.95 * share, "%zu members", count);
    return sum.copies / share;
}

Test(spec, a_balanced_table_grows_by_little_more_than_the_minimum) {
    static const size_t counts[] = {3, 6, 12, 30, 99};
    for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
        for (uint32_t kind = 0; kind < 6; kind++) {
            const double ratio = join_ratio(counts[i], 16384, 1 + kind / 2, kind % 2 == 0);
            cr_expect_leq(ratio, 1.25, "%zu members, kind %u: %f", counts[i], kind, ratio);
        }
    }
}

/* Assigns the table in place. Returns the part of the rows that get another first owner, and counts
 * each member's part. */
static double first_owners_moved(uint16_t *rows, double shares_out[MEMBERS_MAX]) {
    static uint16_t after[CELLS_MAX];
    const size_t width = spec.replicas, cells = spec.partitions * width;
    double moved = 0;
    cr_assert_eq(henge_ring_spec_assign(&spec, after, NULL, 0), HENGE_OK);
    memset(shares_out, 0, MEMBERS_MAX * sizeof(*shares_out));
    for (size_t i = 0; i < cells; i += width) {
        moved += after[i] != rows[i];
        shares_out[after[i]] += 1.0 / spec.partitions;
    }
    memcpy(rows, after, cells * sizeof(*rows));
    return moved / spec.partitions;
}

static void expect_no_change(void) {
    static uint16_t after[CELLS_MAX];
    cr_assert_eq(henge_ring_spec_assign(&spec, after, NULL, 0), HENGE_OK);
    cr_expect_arr_eq(after, spec.table, (size_t)spec.partitions * spec.replicas * sizeof(*after));
}

/* A join and then a removal, each of which must move the first owners of one share. */
static void check_first_owners(size_t count, uint32_t replicas, bool has_zones, bool is_scattered) {
    static uint16_t rows[CELLS_MAX];
    double shares[MEMBERS_MAX];
    begin();
    for (size_t i = 0; i < MEMBERS_MAX && !has_zones; i++) {
        members[i].zone = NULL;
    }
    for (size_t i = 0; i < (size_t)16384 * replicas; i++) {
        const size_t first = is_scattered ? i / replicas : i / replicas * count / 16384;
        rows[i] = (uint16_t)((first + i % replicas) % count);
    }
    use_table(rows, 16384, replicas);
    spec.members_count = count;
    expect_no_change();
    spec.members_count++;
    const double joined = first_owners_moved(rows, shares) * (double)(count + 1);
    cr_expect_leq(joined, 1.25, "%zu members, %u replicas: %f", count, replicas, joined);
    cr_expect_gt(shares[count] * (double)(count + 1), 0.7, "%zu members: %f", count,
                 shares[count] * (double)(count + 1));
    for (size_t i = 0; i <= count; i++) {
        cr_expect_lt(shares[i] * (double)(count + 1), 1.06, "%zu members: %f", count,
                     shares[i] * (double)(count + 1));
    }
    const double share = shares[0];
    members[0].weight = 0;
    const double removed = first_owners_moved(rows, shares) / share;
    cr_expect_leq(removed, count < 30 ? 1.5 : 2, "%zu members, %u replicas: %f", count, replicas,
                  removed);
}

Test(spec, few_more_first_owners_change_than_must) {
    static const size_t counts[] = {3, 6, 15, 99};
    for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
        for (uint32_t kind = 0; kind < 8; kind++) {
            check_first_owners(counts[i], 2 + kind / 4, kind % 2 == 0, kind / 2 % 2 == 0);
        }
    }
}

Test(spec, first_owners_follow_a_change_of_weight) {
    static uint16_t rows[3 * 4096];
    double shares[MEMBERS_MAX];
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        rows[i] = (uint16_t)((i / 3 + i % 3) % 8);
        members[i % 8].zone = NULL;
    }
    use_table(rows, 4096, 3);
    spec.members_count = 8;
    for (members[0].weight = 2; members[0].weight > 0; members[0].weight--) {
        cr_expect_leq(first_owners_moved(rows, shares), 1.25 * (2.0 / 9 - 1.0 / 8));
        const double load = shares[0] * (7 + members[0].weight) / members[0].weight;
        cr_expect(load > 0.9 && load < 1.1, "%f", load);
    }
}

Test(spec, the_replicas_of_a_redis_cluster_do_not_become_primaries) {
    static uint16_t rows[2 * 4096];
    double shares[MEMBERS_MAX];
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        rows[i] = (uint16_t)(i / 2048 * 2 + i % 2);
        members[i % 9].zone = NULL;
    }
    use_table(rows, 4096, 2);
    spec.members_count = 8;
    expect_no_change();
    spec.members_count = 9;
    cr_expect_leq(first_owners_moved(rows, shares), 1.05 / 9);
    cr_expect_eq(shares[1] + shares[3] + shares[5] + shares[7], 0);
}

Test(spec, growth_needs_a_power_of_two_and_enough_members) {
    uint16_t result[8] = {};
    use_table(table, 3, 2);
    cr_expect_eq(henge_ring_spec_assign(&spec, result, reason, sizeof(reason)), HENGE_INVALID);
    cr_expect_not_null(strstr(reason, "power of two"));
    use_table(table, 4, 2);
    members[0].weight = members[1].weight = members[2].weight = 0;
    cr_expect_eq(henge_ring_spec_assign(&spec, result, reason, sizeof(reason)), HENGE_INVALID);
    cr_expect_not_null(strstr(reason, "only 1 members"));
}
