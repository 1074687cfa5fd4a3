/* core/diagnostics/condition_text.h - lets a rule write the texts of a struct
 * henge_condition_state. Any thread. */
#ifndef CORE_DIAGNOSTICS_CONDITION_TEXT_H
#define CORE_DIAGNOSTICS_CONDITION_TEXT_H

#include "henge/conditions.h"
#include <stdio.h>
#include <string.h>

#define CONDITION_CAUSE(out, ...) ((void)snprintf((out)->cause, sizeof((out)->cause), __VA_ARGS__))
#define CONDITION_REMEDY(out, ...)                                                                 \
    ((void)snprintf((out)->remedy, sizeof((out)->remedy), __VA_ARGS__))

#define SPACE_REMEDY "enlarge the disks, delete keys or other files, or add members"

enum { NAME_LIST_SHOWN = 3 };

/* Start with all zero. */
struct name_list {
    uint32_t count;
    char text[NAME_LIST_SHOWN * (HENGE_NAME_BYTES + 2) + 24];
};

static inline void name_list_add(struct name_list *list, const char *name) {
    const size_t used = strlen(list->text);
    if (list->count++ < NAME_LIST_SHOWN) {
        snprintf(list->text + used, sizeof(list->text) - used, "%s%s", used > 0 ? ", " : "", name);
    }
}

/* "n1, n2, n3 and 4 more" */
static inline const char *name_list_finish(struct name_list *list) {
    const size_t used = strlen(list->text);
    if (list->count > NAME_LIST_SHOWN) {
        snprintf(list->text + used, sizeof(list->text) - used, " and %u more",
                 list->count - NAME_LIST_SHOWN);
    }
    return list->text;
}

#endif
