/* core/runtime/node_hints.c - see node_hints.h. */
#include "core/runtime/node_hints.h"
#include "base/hash.h"

static void post(struct henge_node *node, _Atomic uint64_t *hints, const char *member_name) {
    const uint64_t name_hash = hash64_text(member_name);
    for (uint32_t i = 0; i < NODE_HINTS_MAX; i++) {
        uint64_t found = 0;
        if (atomic_compare_exchange_strong_explicit(&hints[i], &found, name_hash,
                                                    memory_order_relaxed, memory_order_relaxed) ||
            found == name_hash) {
            break;
        }
    }
    /* Release: pairs with runtime_hints_take, which then finds the entry. */
    (void)atomic_exchange_explicit(&node->runtime->has_hints, true, memory_order_release);
    waker_wake(node->runtime->wakers[ROLE_DETECTOR]);
}

void node_hint(struct henge_node *node, const char *member_name) {
    post(node, node->hints, member_name);
}

void node_hint_silence(struct henge_node *node, const char *member_name) {
    post(node, node->silence_hints, member_name);
}

/* Relaxed: the fences of waker.h order this with the thread's sleep. */
bool runtime_has_hints(const struct henge_runtime *runtime) {
    return atomic_load_explicit(&runtime->has_hints, memory_order_relaxed);
}

bool runtime_hints_take(struct henge_runtime *runtime) {
    return runtime_has_hints(runtime) &&
           atomic_exchange_explicit(&runtime->has_hints, false, memory_order_acquire);
}

static bool deliver(struct henge_node *node, _Atomic uint64_t *hints,
                    void (*take)(struct detector *, uint64_t, uint64_t), uint64_t now_ns) {
    bool had_any = false;
    for (uint32_t i = 0; i < NODE_HINTS_MAX; i++) {
        if (atomic_load_explicit(&hints[i], memory_order_relaxed) != 0) {
            take(node->detector->detector,
                 atomic_exchange_explicit(&hints[i], 0, memory_order_relaxed), now_ns);
            had_any = true;
        }
    }
    return had_any;
}

bool node_hints_deliver(struct henge_node *node, uint64_t now_ns) {
    const bool had_any = deliver(node, node->hints, detector_hint, now_ns);
    return deliver(node, node->silence_hints, detector_check_silence, now_ns) || had_any;
}
