/* base/mailbox.c - see mailbox.h.
 *
 * Producers push onto a Treiber stack, and the consumer takes it whole and reverses it. No entry is
 * ever popped alone, so there is no ABA problem. Concurrency Kit stays out of the header,
 * because parsing it doubles the compile time of a small file. */
#include "base/mailbox.h"
#include "base/sanitizer.h"

#include <ck_pr.h>

void mailbox_post(struct mailbox *mailbox, struct mail *mail) {
    SANITIZER_RELEASE(mailbox);
    SANITIZER_QUIET_BEGIN();
    struct mail *newest = ck_pr_load_ptr(&mailbox->newest);
    do {
        mail->next = newest;
        ck_pr_fence_release(); /* pairs with the fence in mailbox_take_all */
    } while (!ck_pr_cas_ptr_value(&mailbox->newest, newest, mail, &newest));
    SANITIZER_QUIET_END();
}

struct mail *mailbox_take_all(struct mailbox *mailbox) {
    SANITIZER_QUIET_BEGIN();
    struct mail *newest = ck_pr_fas_ptr(&mailbox->newest, NULL);
    ck_pr_fence_acquire();
    SANITIZER_QUIET_END();
    SANITIZER_ACQUIRE(mailbox);
    struct mail *oldest = NULL;
    while (newest != NULL) {
        struct mail *mail = newest;
        newest = mail->next;
        mail->next = oldest;
        oldest = mail;
    }
    return oldest;
}
