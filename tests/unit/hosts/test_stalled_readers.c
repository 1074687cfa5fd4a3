/* Readers that stall in a read-side critical section, in simulated time. */
#include "base/random.h"
#include "core/runtime/runtime_internal.h"
#include "henge/inline.h"
#include "tests/support/hosts.h"
#include "tests/support/tier.h"
#include "tests/support/view_budget.h"
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

static struct henge_node *node;
static struct henge_reader *worker;
static unsigned warnings;

static void log_line(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    warnings += level == HENGE_LOG_WARN && strstr(line, "reader_stalled raised") != NULL &&
                strstr(line, ": worker;") != NULL;
}

static void begin(void) {
    static const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_WARN, .write = log_line};
    hosts_begin(1);
    hosts[0].log = &log;
    cr_assert_eq(host_start(0), HENGE_OK);
    node = hosts[0].node;
    cr_assert_eq(henge_reader_create(node, "worker", &worker), HENGE_OK);
}

static void end(void) {
    henge_reader_destroy(worker);
    hosts_end();
}

/* Publishes views with a new ring each, and returns the number of outdated views that remain. */
static uint32_t publish(unsigned views) {
    static unsigned changes;
    const uint64_t before = node->gossip->views.number;
    for (unsigned i = 0; i < views; i++) {
        cr_assert_eq(henge_node_set_weight(node, 2 + changes++ % 2), HENGE_OK);
    }
    cr_assert_eq(node->gossip->views.number, before + views);
    return epoch_poll(node->runtime->epochs);
}

static size_t held_bytes(void) {
    size_t bytes = 0;
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        bytes += node->runtime->memory.held_bytes[tag];
    }
    return bytes;
}

TestSuite(stalled_readers, .init = begin, .fini = end, .timeout = 120);

Test(stalled_readers, ten_thousand_views_pass_one_in_constant_memory) {
    const struct henge_view *view;
    henge_reader_begin(worker, &view);
    const uint64_t number = henge_view_number(view);
    cr_assert_eq(publish(100), 1);
    const size_t before = held_bytes();
    cr_assert_eq(publish(10000), 1);
    cr_log_info("%zu bytes before, %zu after", before, held_bytes());
    cr_assert_leq(held_bytes(), before);
    cr_assert_eq(henge_view_number(view), number);
    cr_assert_eq(henge_ring_points_count(henge_view_ring(view, HENGE_RING_CURRENT)),
                 hosts[0].config.vnodes);
    cr_assert_eq(henge_node_await_readers(node, number + 1, 1000), HENGE_TIMEOUT);
    henge_reader_end(worker);
    cr_assert_eq(henge_node_await_readers(node, number + 10100, 1000), HENGE_OK);
}

Test(stalled_readers, hundreds_retain_one_view_each) {
    enum { READERS = 300 };
    struct henge_reader *readers[READERS];
    const struct henge_view *views[READERS];
    for (uint32_t i = 0; i < READERS; i++) {
        cr_assert_eq(henge_reader_create(node, NULL, &readers[i]), HENGE_OK);
        henge_inline_begin(readers[i], &views[i]);
        cr_assert_eq(publish(2), i + 1);
    }
    for (uint32_t i = READERS; i-- > 0;) {
        cr_assert_eq(henge_view_number(views[i]), henge_view_number(views[0]) + UINT64_C(2) * i);
        henge_inline_end(readers[i]);
        henge_reader_destroy(readers[i]);
        cr_assert_eq(publish(1), i);
    }
}

Test(stalled_readers, are_named_in_a_warning_unless_they_pin_the_view) {
    struct henge_condition_state state = {.size_bytes = sizeof(state)};
    const struct henge_view *view;
    size_t count;
    henge_reader_begin(worker, &view);
    hosts_run(60000);
    cr_assert_eq(publish(1), 1);
    hosts_run(4000);
    cr_assert_eq(warnings, 0, "only the time since the view was replaced counts");
    hosts_run(3000);
    cr_assert_eq(warnings, 1);
    cr_assert_eq(henge_conditions_get(node, &state, 1, &count), HENGE_OK);
    cr_assert_eq(count, 1);
    cr_assert_str_eq(state.cause, "1 reader has held an outdated view for more than 3 s: worker");
    cr_assert_not(state.blocks_readiness || state.blocks_stability);

    henge_view_pin(view);
    henge_reader_end(worker);
    hosts_run(2000);
    cr_assert_not(henge_condition_is_active(node, "reader_stalled"));
    henge_view_unpin(view);
}

static const struct henge_view *pin(void) {
    const struct henge_view *view;
    henge_reader_begin(worker, &view);
    henge_view_pin(view);
    henge_reader_end(worker);
    return view;
}

static void expect_blocked(const char *cause) {
    struct henge_condition_state state = {.size_bytes = sizeof(state)};
    size_t count;
    hosts_run(5000);
    cr_assert(henge_condition_is_active(node, "views_blocked"));
    cr_assert_eq(henge_conditions_get(node, &state, 1, &count), HENGE_OK);
    cr_assert_not_null(strstr(state.cause, cause), "%s", state.cause);
}

Test(stalled_readers, pins_stop_publication_only_at_the_memory_limit_and_with_a_warning) {
    enum { PINS = 100 };
    const struct henge_view *views[PINS];
    for (uint32_t i = 0; i < PINS; i++) {
        views[i] = pin();
        cr_assert_eq(publish(1), i + 1);
    }
    view_budget_exhaust(node->gossip);
    hosts_run(5000);
    cr_assert_not(henge_condition_is_active(node, "views_blocked"), "no view is due");
    const uint64_t number = node->gossip->views.number;
    cr_assert_eq(henge_node_set_weight(node, 5), HENGE_OK);
    expect_blocked("holds 100 older ones");
    cr_assert_eq(node->gossip->views.number, number);
    for (uint32_t i = 0; i < PINS; i++) {
        henge_view_unpin(views[i]);
    }
    hosts_run(3000);
    cr_assert_gt(node->gossip->views.number, number);
    cr_assert_not(henge_condition_is_active(node, "views_blocked"));
}

static struct henge_allocator allocator;

static void *alloc_no_rings(void *context, size_t bytes, size_t alignment,
                            enum henge_memory_tag tag) {
    return tag == HENGE_MEMORY_RING ? NULL : allocator.alloc(context, bytes, alignment, tag);
}

Test(stalled_readers, a_ring_that_cannot_be_allocated_raises_the_same_warning) {
    allocator = node->runtime->memory.allocator;
    node->runtime->memory.allocator.alloc = alloc_no_rings;
    cr_assert_eq(henge_node_set_weight(node, 5), HENGE_OK);
    expect_blocked("no memory");
    node->runtime->memory.allocator = allocator;
    hosts_run(3000);
    cr_assert_not(henge_condition_is_active(node, "views_blocked"));
}

/* The trap flag raises SIGTRAP after every instruction, and the handler runs the writer. A debug
 * build has too many instructions, and a sanitizer's runtime is not reentrant. */
#if defined(__x86_64__) && defined(NDEBUG) && !defined(SANITIZER_THREAD) && !SANITIZER_ADDRESS

enum { TRAP_FLAG = 0x100 };
static volatile sig_atomic_t instructions, preempted_from, preempted_until, retained_max;
static struct random generator;

static void on_trap(int number) {
    (void)number;
    if (instructions >= preempted_from && instructions <= preempted_until) {
        /* With a fixed count, the current view could always reuse the address of the last. */
        const int retained = (int)publish(1 + (unsigned)random_below(&generator, 2));
        retained_max = retained > retained_max ? retained : retained_max;
    }
    instructions++;
}

__attribute__((noinline)) static void toggle_single_stepping(void) {
    __asm__ volatile("pushfq; xorq %0, (%%rsp); popfq" : : "i"(TRAP_FLAG) : "memory", "cc");
}

static void run_preempted_section(void) {
    const struct henge_view *view;
    const uint64_t latest = node->gossip->views.number;
    instructions = 0;
    toggle_single_stepping();
    henge_inline_begin(worker, &view);
    toggle_single_stepping();
    const uint64_t number = henge_view_number(view);
    cr_assert_geq(number, latest);
    cr_assert_eq(publish(1), 1);
    cr_assert(node->gossip->views.retired[0] == view && henge_view_number(view) == number);
    henge_inline_end(worker);
}

/* Views are published after each instruction up to some point, and then from some point on. That
 * leads through the inline code, the library's fast path and its slow path. */
static void preempt_at_every_instruction(void) {
    enum { INSTRUCTIONS_MAX = 300 };
    generator = random_of_seed(1);
    cr_assert_eq(sigaction(SIGTRAP, &(struct sigaction){.sa_handler = on_trap}, NULL), 0);
    for (int start = -INSTRUCTIONS_MAX; start < INSTRUCTIONS_MAX; start++) {
        preempted_from = start;
        preempted_until = start + INSTRUCTIONS_MAX;
        run_preempted_section();
        cr_assert_lt(instructions, INSTRUCTIONS_MAX, "a reader must not retry indefinitely");
    }
    cr_assert_eq(retained_max, 2, "%d instead of its own view and the answer", retained_max);
}

Test(stalled_readers, can_be_preempted_at_every_instruction, TIER_CI) {
    preempt_at_every_instruction();
}

Test(stalled_readers, can_be_preempted_at_every_instruction_without_membarrier, TIER_CI) {
    henge_reader_destroy(worker);
    epoch_domain_fence(node->runtime->epochs);
    cr_assert_eq(henge_reader_create(node, "worker", &worker), HENGE_OK);
    preempt_at_every_instruction();
}

#endif
