/* The time that each class of background work gets. */
#include "replication/lib/replica/rules/shares.h"
#include <criterion/criterion.h>

static struct shares shares;
static uint64_t now_ns;
static double measured[TASK_CLASSES];

static void begin(void) {
    shares_init(&shares);
}

TestSuite(shares, .init = begin);

/* Each poll spends this long on requests. Then each class in the mask runs for as long as it may,
 * in order of priority. Sets `measured` to their shares of the time. */
static void run(uint64_t seconds, uint32_t classes, uint64_t foreground_ns, double tolerated) {
    uint64_t used_ns[TASK_CLASSES] = {0};
    const uint64_t began_ns = now_ns;
    while (now_ns < began_ns + seconds * NS_PER_S) {
        now_ns += foreground_ns;
        shares_fill(&shares, now_ns, tolerated, foreground_ns);
        for (enum task_class class = TASK_RECOVERY; class < TASK_CLASSES; class ++) {
            if ((classes >> class & 1) != 0) {
                const uint64_t left_ns = shares_left_ns(&shares, class);
                shares_charge(&shares, class, left_ns);
                shares_note_waiting(&shares, class);
                used_ns[class] += left_ns;
                now_ns += left_ns;
            }
        }
    }
    for (uint32_t i = 0; i < TASK_CLASSES; i++) {
        measured[i] = (double)used_ns[i] / (double)(now_ns - began_ns);
    }
}

Test(shares, each_class_has_its_share_however_long_the_polls_are) {
    for (uint64_t foreground_ns = 50000; foreground_ns <= 50 * NS_PER_MS; foreground_ns *= 10) {
        run(2, UINT32_MAX, foreground_ns, 1.0 / 16);
        cr_expect_geq(measured[TASK_RECOVERY], 1.0 / 8);
        cr_expect_geq(measured[TASK_MOVES], 1.0 / 16);
        cr_expect_geq(measured[TASK_SCANS], 1.0 / 32);
        cr_expect_geq(measured[TASK_GARBAGE], 1.0 / 32);
        cr_expect_geq(measured[TASK_SCRUB], 1.0 / 64);
    }
}

Test(shares, a_share_doubles_with_the_backlog_and_falls_again) {
    run(10, 1 << TASK_MOVES, NS_PER_MS, 1.0 / 16);
    run(5, 1 << TASK_MOVES, NS_PER_MS, 1.0 / 16);
    cr_expect_float_eq(measured[TASK_MOVES], 1.0 / 8, 0.005);
    run(11, 0, NS_PER_MS, 1.0 / 16);
    run(1, 1 << TASK_MOVES, NS_PER_MS, 1.0 / 16);
    cr_expect_float_eq(measured[TASK_MOVES], 1.0 / 16, 0.005);
}

Test(shares, the_most_urgent_class_gets_the_time_that_requests_tolerate) {
    run(1, 1 << TASK_MOVES | 1 << TASK_SCRUB, NS_PER_MS / 10, 0.5);
    cr_expect_gt(measured[TASK_MOVES], 0.45);
    cr_expect_lt(measured[TASK_SCRUB], 0.02);
}

Test(shares, a_paused_thread_leaves_a_debt_of_about_a_second) {
    now_ns = NS_PER_S;
    shares_fill(&shares, now_ns, 1.0 / 16, 0);
    shares_charge(&shares, TASK_SCRUB, 60 * NS_PER_S);
    const uint64_t due_ns = shares_due_ns(&shares, TASK_SCRUB);
    cr_expect_eq(shares_left_ns(&shares, TASK_SCRUB), 0);
    cr_expect_lt(due_ns, now_ns + 2 * NS_PER_S);
    shares_fill(&shares, due_ns, 1.0 / 16, 0);
    cr_expect_gt(shares_left_ns(&shares, TASK_SCRUB), 0);
}
