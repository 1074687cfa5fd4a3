/* core/roles/messenger_io.c - see messenger_io.h. */
#include "core/roles/messenger_io.h"
#include "core/roles/io_role.h"

struct messenger_io messenger_io_of(const struct henge_node *node) {
    struct henge_runtime *runtime = node->runtime;
    return (struct messenger_io){.keys = &runtime->keys,
                                 .networks = &node->networks,
                                 .bound = &node->bound,
                                 .link = node->link,
                                 .endpoint = node->endpoint,
                                 .transport = runtime->transport,
                                 .loop = runtime_has_loop(runtime) ? &runtime->loop : NULL,
                                 .random_seed = node->random_seed};
}

struct inboxes *messenger_io_inboxes(struct henge_node *node) {
    struct memory *memory = &node->runtime->memory;
    /* Acquire, also below: pairs with the exchange by the thread that created the table. */
    struct inboxes *inboxes = atomic_load_explicit(&node->inboxes, memory_order_acquire);
    if (inboxes != NULL) {
        return inboxes;
    }
    struct inboxes *made = inboxes_create(
        memory, runtime_has_loop(node->runtime) ? &node->runtime->loop.has_messenger_work : NULL);
    if (made != NULL &&
        !atomic_compare_exchange_strong_explicit(&node->inboxes, &inboxes, made,
                                                 memory_order_acq_rel, memory_order_acquire)) {
        inboxes_destroy(made, node->runtime->transport, memory);
        return inboxes;
    }
    return made;
}

bool messenger_io_is_idle(const struct henge_node *node) {
    struct waker *const *wakers = node->runtime->wakers;
    return waker_is_asleep(wakers[ROLE_IO]) && waker_is_asleep(wakers[ROLE_DETECTOR]) &&
           waker_is_asleep(wakers[ROLE_GOSSIP]) && transport_is_quiet(node->runtime->transport);
}

bool messenger_io_should_yield(const struct henge_node *node) {
    struct waker *const *wakers = node->runtime->wakers;
    return waker_is_woken(wakers[ROLE_IO]) || waker_is_woken(wakers[ROLE_DETECTOR]);
}

bool messenger_io_has_stream(const struct henge_node *node) {
    return io_role_has_messenger_stream(node->runtime->io);
}

void messenger_io_claim_stream(const struct henge_node *node, uint32_t stream,
                               const struct transport_sink *sink) {
    io_role_stream_claim(node->runtime->io, stream, sink);
}
