/* core/api/node_join.c - see node_join.h. */
#include "core/api/node_join.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "core/config/config.h"
#include "core/background/maintenance.h"
#include "core/runtime/registry.h"
#include "core/background/seed_names.h"
#include "henge/node.h"
#include <stdio.h>

/* A seed that does not answer is resolved and contacted again after this long. */
#define JOIN_TRY_NS (3 * NS_PER_S)
/* Seeds that cannot be resolved are looked up again after this long. */
#define JOIN_PAUSE_NS (1 * NS_PER_S)
/* The resolver gets at least this long, even if the caller does not want to wait. */
#define JOIN_RESOLVE_NS (250 * NS_PER_MS)
/* A waiting join checks for cancellation this often. */
#define JOIN_CANCEL_CHECK_NS (20 * NS_PER_MS)

/* Sleeps between attempts, unless the join is cancelled. */
static void pause_until(const struct henge_node *node, uint32_t leaves, uint64_t until_ns) {
    while (runtime_now_ns(node->runtime) < until_ns && !node_join_is_cancelled(node, leaves)) {
        app_loop_pause(JOIN_CANCEL_CHECK_NS);
    }
}

static uint64_t time_left(const struct henge_node *node, uint64_t until_ns) {
    const uint64_t now_ns = runtime_now_ns(node->runtime);
    return until_ns > now_ns ? until_ns - now_ns : 0;
}

/* One call of henge_node_join. The configured seeds are reread for each attempt, because they may
 * change. */
struct join_call {
    const char *seeds[HENGE_SEEDS_MAX];
    size_t count;
    bool only_begins;
    bool has_other_seeds;   /* the caller has passed its own seeds */
    bool has_begun;         /* at least one seed was resolved */
    uint32_t leaves, joins; /* the node's counters at the time of the call */
    uint64_t until_ns;
};

/* Asks the gossip thread to join through these addresses. */
static enum henge_status ask(struct henge_node *node, const struct join_call *call,
                             const struct henge_address *addresses, size_t count) {
    const uint64_t left_ns = time_left(node, call->until_ns);
    struct control control = {
        .kind = CONTROL_JOIN,
        .deadline_ns = runtime_now_ns(node->runtime) + min_of(left_ns, JOIN_TRY_NS),
        .join = {.seeds = addresses,
                 .seeds_count = count,
                 .only_begins = call->only_begins,
                 .has_other_seeds = call->has_other_seeds,
                 .leaves = call->leaves},
    };
    return node_control(node, &control);
}

static enum henge_status join_once(struct henge_node *node, struct join_call *call) {
    struct henge_address addresses[HENGE_SEEDS_MAX];
    struct configured_seeds configured;
    const uint64_t begun_ns = runtime_now_ns(node->runtime);
    const uint64_t resolve_ns = max_of(time_left(node, call->until_ns), JOIN_RESOLVE_NS);
    const char *const *seeds = call->seeds;
    size_t seeds_count = call->count;
    if (!call->has_other_seeds) {
        seed_names_configured(node, &configured);
        seeds = configured.seeds;
        seeds_count = configured.count;
    }
    const size_t count = seed_names_resolve(node, seeds, seeds_count, call->leaves,
                                            clock_monotonic_ns() + resolve_ns, addresses);
    atomic_store_explicit(&node->is_unresolved, count == 0, memory_order_relaxed);
    if (count == 0) {
        pause_until(node, call->leaves, time_earlier(call->until_ns, begun_ns + JOIN_PAUSE_NS));
        return HENGE_TIMEOUT;
    }
    call->has_begun = true;
    return ask(node, call, addresses, count);
}

static enum henge_status join_seeds(struct henge_node *node, struct join_call *call) {
    enum henge_status status;
    do {
        status = node_join_is_cancelled(node, call->leaves) ? HENGE_STOPPED : join_once(node, call);
    } while (status == HENGE_TIMEOUT && time_left(node, call->until_ns) > 0);
    return status;
}

/* A pending join, which is kept for as long as no seed can be resolved. */
struct unresolved_join {
    struct join_call call;
    char seeds[HENGE_SEEDS_MAX][HENGE_ENDPOINT_BYTES]; /* call.seeds points here */
};

/* Release and acquire, also below: another thread may have written the struct, or will read it. */
static struct unresolved_join *exchange(struct henge_node *node, struct unresolved_join *join) {
    return atomic_exchange_explicit(&node->unresolved_join, join, memory_order_acq_rel);
}

static void release(struct henge_node *node, struct unresolved_join *join) {
    memory_release(&node->runtime->maintainer.memory, join, sizeof(*join), HENGE_MEMORY_CORE);
}

void node_join_forget(struct henge_node *node) {
    release(node, exchange(node, NULL));
}

/* Starts the join without an address, so that an event will report its result. */
static enum henge_status begin_unresolved(struct henge_node *node, struct join_call *call) {
    const struct henge_address none = {0};
    struct unresolved_join *join =
        memory_alloc_zeroed(&node->runtime->maintainer.memory, sizeof(*join), HENGE_MEMORY_CORE);
    if (join == NULL) {
        return HENGE_NO_MEMORY;
    }
    call->only_begins = true;
    join->call = *call;
    for (size_t index = 0; index < call->count; index++) {
        snprintf(join->seeds[index], HENGE_ENDPOINT_BYTES, "%s", call->seeds[index]);
        join->call.seeds[index] = join->seeds[index];
    }
    /* This must precede the exchange, or it could undo a retry that has found an address. */
    const enum henge_status status = ask(node, call, &none, 0);
    release(node, exchange(node, join));
    maintenance_request(node->runtime);
    return status;
}

void node_join_retry(struct henge_node *node) {
    struct unresolved_join *join = exchange(node, NULL);
    struct unresolved_join *none = NULL;
    if (join == NULL) {
        return;
    }
    /* A later call has superseded it while the previous retry was waiting for the resolver. */
    if (join->call.joins != atomic_load_explicit(&node->joins, memory_order_relaxed)) {
        release(node, join);
        return;
    }
    join->call.until_ns = runtime_now_ns(node->runtime); /* a single attempt */
    const bool is_unresolved =
        join_seeds(node, &join->call) == HENGE_TIMEOUT && !join->call.has_begun;
    /* Another thread may have started a join in the meantime. */
    if (!is_unresolved ||
        !atomic_compare_exchange_strong_explicit(&node->unresolved_join, &none, join,
                                                 memory_order_acq_rel, memory_order_relaxed)) {
        release(node, join);
    }
}

static bool has_configured(struct henge_node *node) {
    struct configured_seeds configured;
    seed_names_configured(node, &configured);
    return configured.count > 0;
}

enum henge_status henge_node_join(struct henge_node *node, const char *const *seeds, size_t count,
                                  unsigned timeout_ms) {
    struct join_call call = {
        .count = count, .only_begins = timeout_ms == 0, .has_other_seeds = count > 0};
    if (count > HENGE_SEEDS_MAX) {
        return HENGE_INVALID;
    }
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    call.until_ns = runtime_now_ns(node->runtime) + timeout_ms * NS_PER_MS;
    call.leaves = atomic_load_explicit(&node->leaves, memory_order_relaxed);
    /* In a forked child, the seeds' lock may be held forever. Skip it: join_seeds returns
     * immediately. */
    bool is_valid = count > 0 || node_join_is_cancelled(node, call.leaves) || has_configured(node);
    for (size_t index = 0; index < count; index++) {
        call.seeds[index] = seeds[index];
        is_valid = is_valid && config_is_seed(seeds[index]);
    }
    enum henge_status status = HENGE_INVALID;
    if (is_valid) {
        call.joins = atomic_fetch_add_explicit(&node->joins, 1, memory_order_relaxed) + 1;
        node_join_forget(node);
        status = join_seeds(node, &call);
    }
    if (status == HENGE_TIMEOUT && !call.has_begun) {
        status = begin_unresolved(node, &call);
    }
    node_exit(node);
    return status;
}
