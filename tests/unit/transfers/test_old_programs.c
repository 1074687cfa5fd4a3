/* tests/unit/transfers/test_old_programs.c - applications written for the transfers of 0.1.0: their
 * sources may serve only complete ranges. */
#include "core/runtime/runtime_internal.h"
#include "tests/unit/condition_lookup.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(old_programs, .timeout = STORES_LIMIT_S, .fini = stores_end);

/* Returns the cause of handoff_stalled, or NULL. */
static const char *stall_of(int host) {
    const struct henge_condition_state *condition =
        condition_of(hosts[host].node, "handoff_stalled");
    return condition != NULL ? condition->cause : NULL;
}

static struct henge_allocator real_allocator;
static uint32_t posts_attempted;

static void *fail_first_post(void *context, size_t bytes, size_t alignment,
                             enum henge_memory_tag tag) {
    const bool fails = bytes == sizeof(struct condition_post) && posts_attempted++ == 0;
    return fails ? NULL : real_allocator.alloc(context, bytes, alignment, tag);
}

Test(old_programs, a_source_that_serves_only_complete_ranges_is_reported) {
    stores_begin(2);
    for (int i = 0; i < 4; i++) {
        stores_start(i, i == 0 ? -1 : 0);
        stores[i][0].serves_only_complete = i == 1;
    }
    real_allocator = hosts[1].node->runtime->memory.allocator;
    hosts[1].node->runtime->memory.allocator.alloc = fail_first_post;
    stores_run(90000);
    cr_assert_not_null(stall_of(1));
    cr_expect_geq(posts_attempted, 2);
    cr_expect(strstr(stall_of(1), "henge_transfers_has") != NULL, "%s", stall_of(1));
    cr_expect_eq(stores[1][0].deletes, 0);
    stores_stop(1); /* and fix the application */
    stores_start(1, 0);
    stores_settle();
    stores_run(90000);
    for (int i = 0; i < 4; i++) {
        cr_expect_null(stall_of(i), "h%d", i);
    }
    cr_expect_gt(stores[1][0].deletes, 0);
}
