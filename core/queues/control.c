/* core/queues/control.c - see control.h. */
#include "core/queues/control.h"
#include "core/threads/app_loop.h"

/* The first element of a closed list. */
static struct control closed;

/* Sequentially consistent: a thread checks the list after announcing that it will sleep (waker.h).
 * With weaker ordering, the check could come first, and a call would wait until the next
 * deadline. */
static struct control *first_of(const struct control_list *list) {
    return atomic_load_explicit((_Atomic(struct control *) *)(uintptr_t)&list->first,
                                memory_order_seq_cst);
}

/* Release: pairs with the acquire in first_of, in a thread that makes a call during startup. */
void control_open(struct control_list *list) {
    atomic_store_explicit(&list->first, NULL, memory_order_release);
}

bool control_is_open(const struct control_list *list) {
    return first_of(list) != &closed;
}

/* Returns false if the list is closed. Release: pairs with the acquire in control_take, so that the
 * gossip thread sees the whole call. Acquire: pairs with the release in control_close, so that a
 * caller that gets HENGE_STOPPED sees the gossip thread's last writes. */
static bool push(struct control_list *list, struct control *control) {
    struct control *first = atomic_load_explicit(&list->first, memory_order_acquire);
    do {
        if (first == &closed) {
            return false;
        }
        control->next = first;
    } while (!atomic_compare_exchange_weak_explicit(&list->first, &first, control,
                                                    memory_order_release, memory_order_acquire));
    return true;
}

enum henge_status control_begin(struct control_list *list, struct control *control) {
    if (!push(list, control)) {
        return HENGE_STOPPED;
    }
    waker_wake(list->gossip);
    return HENGE_OK;
}

/* Acquire: pairs with control_finish, which follows the write of the result. */
void control_await(const struct control_list *list, struct control *control) {
    while (atomic_load_explicit(&control->is_done, memory_order_acquire) == 0) {
        app_loop_wait_word(list->loop, &control->is_done);
    }
}

enum henge_status control_run(struct control_list *list, struct control *control) {
    const enum henge_status status = control_begin(list, control);
    if (status != HENGE_OK) {
        return status;
    }
    control_await(list, control);
    return control->result;
}

/* The list is stored newest first. */
static struct control *reversed(struct control *first) {
    struct control *oldest = NULL;
    while (first != NULL && first != &closed) {
        struct control *next = first->next;
        first->next = oldest;
        oldest = first;
        first = next;
    }
    return oldest;
}

struct control *control_take(struct control_list *list) {
    if (!control_is_waiting(list)) {
        return NULL;
    }
    return reversed(atomic_exchange_explicit(&list->first, NULL, memory_order_acquire));
}

bool control_is_waiting(const struct control_list *list) {
    return first_of(list) != NULL;
}

/* The caller may return as soon as it sees the store. The wake-up is still safe, because the kernel
 * only uses the address as a key. */
void control_finish(struct control *control) {
    atomic_store_explicit(&control->is_done, 1, memory_order_release);
    futex_wake_all(&control->is_done);
}

static void stop_all(struct control *first) {
    while (first != NULL) {
        struct control *next = first->next;
        first->result = HENGE_STOPPED;
        control_finish(first);
        first = next;
    }
}

/* Acquire: pairs with the release in push, as in control_take. Release: pairs with the acquire in
 * push. */
void control_close(struct control_list *list, struct control *begun) {
    stop_all(begun);
    stop_all(reversed(atomic_exchange_explicit(&list->first, &closed, memory_order_acq_rel)));
}
