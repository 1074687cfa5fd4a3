/* lists.h - walks over the lists of base/list.h. */
#ifndef REPLICATION_LIB_REPLICA_MEMORY_LISTS_H
#define REPLICATION_LIB_REPLICA_MEMORY_LISTS_H

#include "base/list.h"

/* The body may remove `link`, but no other. */
#define LIST_FOR_EACH(link, head)                                                                  \
    for (struct list_link *link = (head)->next, *link##_next = link->next; link != (head);         \
         link = link##_next, link##_next = link->next)

#endif
