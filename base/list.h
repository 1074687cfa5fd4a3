/* base/list.h - an intrusive doubly linked list.
 *
 *     struct timer { struct list_link link; ... };
 *     struct timer *first = LIST_ITEM(head.next, struct timer, link);
 *
 * The list is circular. Its head is a sentinel link, which points to itself when the list is empty.
 * All operations are O(1). A list belongs to one thread. */
#ifndef BASE_LIST_H
#define BASE_LIST_H

#include <stddef.h>

struct list_link {
    struct list_link *next;
    struct list_link *previous;
};

#define LIST_ITEM(link, type, member) ((type *)(void *)((char *)(link)-offsetof(type, member)))

static inline void list_init(struct list_link *head) {
    head->next = head;
    head->previous = head;
}

static inline bool list_is_empty(const struct list_link *head) {
    return head->next == head;
}

static inline void list_insert_after(struct list_link *place, struct list_link *link) {
    link->next = place->next;
    link->previous = place;
    place->next->previous = link;
    place->next = link;
}

static inline void list_insert_last(struct list_link *head, struct list_link *link) {
    list_insert_after(head->previous, link);
}

/* The link then points to itself, so removing it again is a no-op. */
static inline void list_remove(struct list_link *link) {
    link->previous->next = link->next;
    link->next->previous = link->previous;
    list_init(link);
}

/* Moves all links to another list head, so that links added meanwhile are not visited. */
static inline void list_take_all(struct list_link *from, struct list_link *to) {
    list_init(to);
    if (!list_is_empty(from)) {
        *to = *from;
        to->next->previous = to;
        to->previous->next = to;
        list_init(from);
    }
}

#endif
