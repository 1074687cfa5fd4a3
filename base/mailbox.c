/* base/mailbox.c - see mailbox.h.
 *
 * Producers push onto a Treiber stack, and the consumer takes it whole and reverses it. No entry is
 * ever popped alone, so there is no ABA problem. ck's own fences order only stores in a push and
 * only loads in a pop, which is too weak for memory that changes its owner. */
#include "base/mailbox.h"
#include "base/sanitizer.h"

void mailbox_post(struct mailbox *mailbox, struct mail *mail) {
    SANITIZER_RELEASE(mailbox);
    SANITIZER_QUIET_BEGIN();
    ck_pr_fence_release();
    ck_stack_push_upmc(&mailbox->stack, &mail->entry);
    SANITIZER_QUIET_END();
}

struct mail *mailbox_take_all(struct mailbox *mailbox) {
    SANITIZER_QUIET_BEGIN();
    struct ck_stack_entry *newest = ck_stack_batch_pop_upmc(&mailbox->stack);
    ck_pr_fence_acquire();
    SANITIZER_QUIET_END();
    SANITIZER_ACQUIRE(mailbox);
    struct ck_stack_entry *oldest = NULL;
    while (newest != NULL) {
        struct ck_stack_entry *entry = newest;
        newest = entry->next;
        entry->next = oldest;
        oldest = entry;
    }
    return (struct mail *)oldest;
}
