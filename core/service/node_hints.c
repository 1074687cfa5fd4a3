/* core/service/node_hints.c - see node_hints.h. */
#include "core/service/node_hints.h"
#include "base/hash.h"
#include "core/runtime/runtime_internal.h"

/* Returns false if the mailbox already has this member, or is full. */
static bool insert(_Atomic uint64_t *mailbox, uint32_t capacity, const char *member_name) {
    const uint64_t name_hash = hash64_text(member_name);
    for (uint32_t i = 0; i < capacity; i++) {
        uint64_t found = atomic_load_explicit(&mailbox[i], memory_order_relaxed);
        if (found == 0 &&
            atomic_compare_exchange_strong_explicit(&mailbox[i], &found, name_hash,
                                                    memory_order_relaxed, memory_order_relaxed)) {
            return true;
        }
        if (found == name_hash) {
            break;
        }
    }
    return false;
}

static void wake_detector(struct henge_runtime *runtime, enum hint_source source) {
    /* Release: pairs with runtime_hints_take, which then finds the entry. */
    if (!atomic_exchange_explicit(&runtime->has_hints[source], true, memory_order_release)) {
        waker_wake(runtime->wakers[ROLE_DETECTOR]);
    }
}

void node_hint(struct henge_node *node, const char *member_name) {
    if (insert(node->hints, NODE_HINTS_MAX, member_name)) {
        wake_detector(node->runtime, HINT_FROM_SERVICE);
    }
}

void node_hint_silence(struct henge_node *node, const char *member_name) {
    if (insert(node->silence_hints, NODE_HINTS_MAX, member_name)) {
        wake_detector(node->runtime, HINT_FROM_SERVICE);
    }
}

void node_hint_from_application(struct henge_node *node, const char *member_name) {
    if (insert(node->application_hints, APPLICATION_HINTS_MAX, member_name)) {
        wake_detector(node->runtime, HINT_FROM_APPLICATION);
    }
}

/* Relaxed: the fences of waker.h order this with the thread's sleep. */
bool runtime_has_hints(const struct henge_runtime *runtime, enum hint_source source) {
    return atomic_load_explicit(&runtime->has_hints[source], memory_order_relaxed);
}

/* Acquire: pairs with wake_detector. */
bool runtime_hints_take(struct henge_runtime *runtime, enum hint_source source) {
    return runtime_has_hints(runtime, source) &&
           atomic_exchange_explicit(&runtime->has_hints[source], false, memory_order_acquire);
}

/* Empties a mailbox, and returns the number of name hashes that it had. */
static uint32_t drain(_Atomic uint64_t *mailbox, uint32_t capacity, uint64_t *name_hashes_out) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < capacity; i++) {
        if (atomic_load_explicit(&mailbox[i], memory_order_relaxed) != 0) {
            name_hashes_out[count++] =
                atomic_exchange_explicit(&mailbox[i], 0, memory_order_relaxed);
        }
    }
    return count;
}

bool node_hints_deliver(struct henge_node *node, enum hint_source source, uint64_t now_ns) {
    static_assert((int)NODE_HINTS_MAX <= (int)APPLICATION_HINTS_MAX,
                  "any mailbox fits in name_hashes");
    uint64_t name_hashes[APPLICATION_HINTS_MAX];
    struct detector *detector = node->detector->detector;
    const bool is_service = source == HINT_FROM_SERVICE;
    const uint32_t hints = is_service
                               ? drain(node->hints, NODE_HINTS_MAX, name_hashes)
                               : drain(node->application_hints, APPLICATION_HINTS_MAX, name_hashes);
    for (uint32_t i = 0; i < hints; i++) {
        detector_hint(detector, name_hashes[i], source, now_ns);
    }
    const uint32_t checks =
        is_service ? drain(node->silence_hints, NODE_HINTS_MAX, name_hashes) : 0;
    for (uint32_t i = 0; i < checks; i++) {
        detector_check_silence(detector, name_hashes[i], now_ns);
    }
    return hints + checks > 0;
}
