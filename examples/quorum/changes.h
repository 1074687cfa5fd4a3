/* changes.h - changes to the disk, on their way to the writer and back.
 *
 * A thread posts changes to the writer's mailbox. Once they are durable, the writer posts them back
 * to the sender's. A change belongs to the thread that has it, so only the mailboxes need locks. */
#ifndef EXAMPLES_QUORUM_CHANGES_H
#define EXAMPLES_QUORUM_CHANGES_H

#include "record.h"

#include <henge/reader.h>
#include <pthread.h>

enum change_kind { MERGE, ERASE }; /* see disk_merge and disk_erase */

struct change {
    struct change *next;
    enum change_kind kind;
    const struct henge_view *view; /* that has allowed it */
    struct mailbox *sender;
    uint64_t request_id; /* for the sender, to acknowledge it */
    bool is_complete;    /* likewise */
    size_t stored;       /* MERGE: how many of the records were new */
    size_t size;
    char records[];
};

/* A first-in, first-out list. A zeroed one is empty. */
struct changes {
    struct change *first, *last;
};

struct mailbox {
    pthread_mutex_t lock;
    struct changes changes;
    int fd; /* becomes readable when changes arrive */
};

/* Copies the records, and pins the view, which the writer unpins after the commit. The pin shows
 * henge that a write which this view allowed is still in progress. Until it is released, a range
 * that has moved away is neither handed off nor deleted. The sender frees the change. */
struct change *change_create(enum change_kind kind, struct slice records,
                             const struct henge_view *view, struct mailbox *sender);

void changes_add(struct changes *changes, struct change *change);

/* Removes the first change. Returns NULL if there is none. */
struct change *changes_take(struct changes *changes);

void mailbox_open(struct mailbox *mailbox);
void mailbox_close(struct mailbox *mailbox);

/* Moves all of the changes into the mailbox. Any thread. */
void mailbox_post(struct mailbox *mailbox, struct changes *changes);

/* Moves all that has been posted to the end of the list. */
void mailbox_collect(struct mailbox *mailbox, struct changes *changes);

/* Makes the descriptor unreadable again. Collect the changes afterwards. */
void mailbox_clear_signal(struct mailbox *mailbox);

#endif
