/* replication/tests/unit/simulation/test_linearizability.c - the checker agrees with an exhaustive
 * search, and copes with hot keys. */
#include "base/random.h"
#include "replication/lib/simulation/linearizability.h"
#include <criterion/criterion.h>

enum { SMALL = 8, LARGE = 5000, CLIENTS_MAX = 64 };

static struct register_operation operations[LARGE];
static struct random dice;

static uint32_t roll(uint32_t limit) {
    return (uint32_t)random_below(&dice, limit);
}

static bool execute(void *context, uint32_t index, uint32_t *value) {
    const uint32_t finds = operations[index].finds, leaves = operations[index].leaves;
    const uint32_t found = *value;
    (void)context;
    *value = leaves != VALUE_UNCHANGED ? leaves : found;
    return finds == VALUE_ANY || finds == found ||
           (finds == VALUE_PRESENT && found != VALUE_ABSENT);
}

static struct linearizability check(uint32_t count) {
    return linearizability_check(&(struct register_history){operations, count, NULL, NULL});
}

/* Tries every order of the operations in the set. */
static bool has_order(uint32_t set, uint32_t value) {
    uint64_t horizon = ENDED_IN_DOUBT;
    for (uint32_t i = 0; i < SMALL; i++) {
        horizon =
            (set >> i & 1) != 0 && operations[i].ended < horizon ? operations[i].ended : horizon;
    }
    for (uint32_t i = 0; i < SMALL && horizon != ENDED_IN_DOUBT; i++) {
        uint32_t next = value;
        if ((set >> i & 1) != 0 && operations[i].begun < horizon &&
            (set << 1 >> operations[i].after & 1) == 0 && execute(NULL, i, &next) &&
            has_order(set & ~(1U << i), next)) {
            return true;
        }
    }
    return horizon == ENDED_IN_DOUBT;
}

Test(linearizability, agrees_with_an_exhaustive_search) {
    static const uint32_t finds[] = {VALUE_ANY, VALUE_ANY, VALUE_ANY, VALUE_PRESENT, 0, 0, 1, 2};
    static const uint32_t leaves[] = {VALUE_UNCHANGED, VALUE_UNCHANGED, 0, 0, 1, 2, 3, 4};
    uint32_t valid = 0;
    dice = random_of_seed(1);
    for (uint32_t round = 0; round < 20000; round++) {
        const uint32_t overlap = 1 + roll(SMALL);
        for (uint32_t i = 0; i < SMALL; i++) {
            const uint32_t after = roll(4) == 0 ? roll(i + 1) : 0;
            operations[i] = (struct register_operation){
                .begun = UINT64_C(100) * i,
                .ended =
                    roll(4) == 0 ? ENDED_IN_DOUBT : UINT64_C(100) * (i + roll(overlap)) + 1 + i};
            operations[i].finds = finds[roll(8)];
            operations[i].leaves = leaves[roll(8)];
            operations[i].after =
                after > 0 && operations[after - 1].ended != ENDED_IN_DOUBT ? after : 0;
        }
        const struct register_history computed = {operations, SMALL, execute, NULL};
        const bool is_valid = has_order((1U << SMALL) - 1, VALUE_ABSENT);
        const unsigned expected = is_valid ? LINEARIZABLE : NOT_LINEARIZABLE;
        if (check(SMALL).result != expected ||
            linearizability_check(&computed).result != expected) {
            cr_assert_fail("round %u is %s", round, is_valid ? "valid" : "invalid");
        }
        valid += is_valid;
    }
    cr_assert(valid > 2000 && valid < 18000, "%u are valid", valid);
}

/* Executes an operation on a correct register, and records what its result reveals. */
static void take_effect(uint32_t index, uint32_t *value) {
    const uint32_t presence = *value != VALUE_ABSENT ? VALUE_PRESENT : VALUE_ABSENT;
    const uint32_t effects[][2] = {{*value, VALUE_UNCHANGED},   {*value, VALUE_UNCHANGED},
                                   {presence, VALUE_UNCHANGED}, {VALUE_ANY, index + 1},
                                   {VALUE_ANY, index + 1},      {*value, index + 1},
                                   {presence, VALUE_ABSENT},    {*value, VALUE_ABSENT}};
    const uint32_t *effect = effects[roll(8)];
    operations[index].finds = effect[0];
    operations[index].leaves = effect[1];
    (void)execute(NULL, index, value);
}

/* Each client repeatedly begins an operation, lets it take effect, and ends it. */
static void run_clients(uint32_t count, uint32_t in_doubt_percent) {
    struct {
        uint32_t step, index;
    } clients[CLIENTS_MAX] = {0};
    uint32_t begun = 0, ended = 0, value = VALUE_ABSENT;
    for (uint64_t event = 1; ended < LARGE; event++) {
        const uint32_t i = roll(count);
        struct register_operation *operation = &operations[clients[i].index];
        if (clients[i].step == 0 && begun < LARGE) {
            operations[begun] = (struct register_operation){.begun = event};
            clients[i].index = begun++;
            clients[i].step = 1;
        } else if (clients[i].step == 1) {
            take_effect(clients[i].index, &value);
            clients[i].step = 2;
        } else if (clients[i].step == 2) {
            const bool is_in_doubt =
                operation->leaves == VALUE_ABSENT && roll(100) < in_doubt_percent;
            operation->ended = is_in_doubt ? ENDED_IN_DOUBT : event;
            operation->finds = is_in_doubt ? VALUE_ANY : operation->finds;
            clients[i].step = 0;
            ended++;
        }
    }
}

Test(linearizability, accepts_a_hot_key) {
    for (uint32_t clients = 1; clients <= CLIENTS_MAX; clients *= 2) {
        dice = random_of_seed(clients);
        run_clients(clients, 0);
        cr_assert_eq(check(LARGE).result, LINEARIZABLE, "%u clients", clients);
        run_clients(clients, 20);
        cr_assert_eq(check(LARGE).result, LINEARIZABLE, "%u clients", clients);
    }
}

Test(linearizability, finds_one_stale_read_of_a_hot_key) {
    uint32_t read = LARGE / 2, write = read - 500;
    dice = random_of_seed(1);
    run_clients(12, 20);
    while (operations[read].leaves != VALUE_UNCHANGED) {
        read++;
    }
    while (operations[write].leaves != write + 1) {
        write--;
    }
    operations[read].finds = write + 1;
    cr_assert_eq(check(LARGE).result, NOT_LINEARIZABLE);
}

Test(linearizability, names_the_operation_that_no_order_explains) {
    operations[0] = (struct register_operation){1, 2, VALUE_ANY, 7, 0};
    operations[1] = (struct register_operation){3, 4, 7, VALUE_UNCHANGED, 0};
    operations[2] = (struct register_operation){5, 6, VALUE_ABSENT, VALUE_UNCHANGED, 0};
    const struct linearizability outcome = check(3);
    cr_assert(outcome.result == NOT_LINEARIZABLE && outcome.operation == 2 && outcome.value == 7);
    cr_assert_eq(check(0).result, LINEARIZABLE);
}
