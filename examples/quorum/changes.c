/* changes.c - see changes.h. */
#include "changes.h"

#include <err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct change *change_create(enum change_kind kind, struct slice records,
                             const struct henge_view *view, struct mailbox *sender) {
    struct change *change = allocate(sizeof(*change) + records.size);
    *change = (struct change){.kind = kind, .view = view, .sender = sender, .size = records.size};
    memcpy(change->records, records.bytes, records.size);
    henge_view_pin(view);
    return change;
}

/* --- Lists --- */

static void move_all(struct changes *to, struct changes *from) {
    if (from->first == NULL) {
        return;
    }
    if (to->first == NULL) {
        to->first = from->first;
    } else {
        to->last->next = from->first;
    }
    to->last = from->last;
    *from = (struct changes){0};
}

void changes_add(struct changes *changes, struct change *change) {
    change->next = NULL;
    move_all(changes, &(struct changes){change, change});
}

struct change *changes_take(struct changes *changes) {
    struct change *change = changes->first;
    if (change != NULL) {
        changes->first = change->next;
    }
    return change;
}

/* --- Mailboxes --- */

void mailbox_open(struct mailbox *mailbox) {
    *mailbox = (struct mailbox){.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
    if (mailbox->fd < 0) {
        err(EXIT_FAILURE, "cannot create an eventfd");
    }
    pthread_mutex_init(&mailbox->lock, NULL);
}

void mailbox_close(struct mailbox *mailbox) {
    pthread_mutex_destroy(&mailbox->lock);
    close(mailbox->fd);
}

void mailbox_post(struct mailbox *mailbox, struct changes *changes) {
    if (changes->first == NULL) {
        return;
    }
    pthread_mutex_lock(&mailbox->lock);
    const bool was_empty = mailbox->changes.first == NULL;
    move_all(&mailbox->changes, changes);
    pthread_mutex_unlock(&mailbox->lock);
    if (was_empty) { /* otherwise, an earlier signal covers these too */
        eventfd_write(mailbox->fd, 1);
    }
}

void mailbox_collect(struct mailbox *mailbox, struct changes *changes) {
    pthread_mutex_lock(&mailbox->lock);
    move_all(changes, &mailbox->changes);
    pthread_mutex_unlock(&mailbox->lock);
}

void mailbox_clear_signal(struct mailbox *mailbox) {
    eventfd_t signals;
    eventfd_read(mailbox->fd, &signals);
}
