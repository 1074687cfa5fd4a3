/* core/service/node_census.c - see node_census.h. */
#include "core/service/node_census.h"
#include "core/runtime/registry.h"
#include <sys/eventfd.h>

struct node_census {
    struct henge_allocator allocator; /* the census may outlive the runtime */
    const uint64_t *name_hashes;      /* only during node_census_begin */
    uint32_t count;
    enum census_kind kind;
    int wake_fd;
    uint32_t taken;
    /* Sequentially consistent: each side writes one of these and then reads the other, so a wake-up
     * cannot be lost. */
    _Atomic uint32_t answered;
    _Atomic bool wants_wake;
    struct census_answer answers[];
};

static void on_answer(void *context, uint32_t index, const struct topology_id *id) {
    struct node_census *census = context;
    const uint32_t answered = atomic_load_explicit(&census->answered, memory_order_relaxed);
    census->answers[answered] = (struct census_answer){index, *id};
    atomic_store_explicit(&census->answered, answered + 1, memory_order_seq_cst);
    if (atomic_exchange_explicit(&census->wants_wake, false, memory_order_seq_cst) &&
        census->wake_fd >= 0) {
        (void)eventfd_write(census->wake_fd, 1);
    }
}

enum henge_status node_census_control(const struct control *control, uint64_t now_ns) {
    struct membership *membership = control->node->gossip->membership;
    struct node_census *census = control->census;
    if (census == NULL) {
        membership_census_end(membership);
        return HENGE_OK;
    }
    return membership_census_begin(membership, census->kind, census->name_hashes, census->count,
                                   on_answer, census, now_ns);
}

static size_t census_bytes(uint32_t count) {
    return sizeof(struct node_census) + count * sizeof(struct census_answer);
}

static void census_free(struct node_census *census) {
    struct memory memory;
    memory_init(&memory, &census->allocator);
    memory_release(&memory, census, census_bytes(census->count), HENGE_MEMORY_CORE);
}

enum henge_status node_census_begin(struct henge_node *node, enum census_kind kind,
                                    const uint64_t *name_hashes, uint32_t count, int wake_fd,
                                    struct node_census **census_out) {
    struct memory memory;
    memory_init(&memory, &node->runtime->memory.allocator);
    struct node_census *census =
        memory_alloc_zeroed(&memory, census_bytes(count), HENGE_MEMORY_CORE);
    *census_out = NULL;
    if (census == NULL) {
        return HENGE_NO_MEMORY;
    }
    census->allocator = memory.allocator;
    census->name_hashes = name_hashes;
    census->count = count;
    census->kind = kind;
    census->wake_fd = wake_fd;
    atomic_init(&census->wants_wake, true);
    struct control control = {.kind = CONTROL_CENSUS, .census = census};
    const enum henge_status status = node_control(node, &control);
    if (status != HENGE_OK) {
        census_free(census);
        return status;
    }
    *census_out = census;
    return HENGE_OK;
}

bool node_census_next(struct node_census *census, struct census_answer *answer_out) {
    if (census->taken == atomic_load_explicit(&census->answered, memory_order_seq_cst)) {
        atomic_store_explicit(&census->wants_wake, true, memory_order_seq_cst);
    }
    if (census->taken == atomic_load_explicit(&census->answered, memory_order_seq_cst)) {
        return false;
    }
    *answer_out = census->answers[census->taken++];
    return true;
}

void node_census_end(struct henge_node *node, struct node_census *census) {
    if (census != NULL && node != NULL) {
        struct control control = {.kind = CONTROL_CENSUS, .census = NULL};
        /* This fails only if the gossip thread no longer runs the node. */
        (void)node_control(node, &control);
    }
    if (census != NULL) {
        census_free(census);
    }
}
