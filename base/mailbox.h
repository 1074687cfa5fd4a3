/* base/mailbox.h - an intrusive queue from any number of threads to one consumer.
 *
 * Posting is lock-free and never fails, and taking is wait-free. Mail from one thread is taken in
 * the order in which it was posted. Everything that a thread did before posting is visible to the
 * consumer that takes the mail. A mailbox neither limits its length nor wakes its consumer. */
#ifndef BASE_MAILBOX_H
#define BASE_MAILBOX_H

#include <stddef.h>

/* Embedded in whatever is posted. */
struct mail {
    struct mail *next;
};

/* A zeroed struct is an empty mailbox. */
struct mailbox {
    struct mail *newest;
};

/* Any thread. The mail belongs to the consumer from then on. */
void mailbox_post(struct mailbox *mailbox, struct mail *mail);
/* Consumer only. Empties the mailbox, and returns its oldest mail, or NULL. */
struct mail *mailbox_take_all(struct mailbox *mailbox);

/* Returns the mail that was taken after this one, or NULL. */
static inline struct mail *mail_next(const struct mail *mail) {
    return mail->next;
}

static inline bool mailbox_is_empty(const struct mailbox *mailbox) {
    return __atomic_load_n(&mailbox->newest, __ATOMIC_RELAXED) == NULL;
}

#endif
