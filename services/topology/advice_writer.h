/* services/topology/advice_writer.h - selects groups of members and names them in the text of
 * advice.c. A text that does not fit is truncated, and sets `is_full`. Any thread. */
#ifndef SERVICES_TOPOLOGY_ADVICE_WRITER_H
#define SERVICES_TOPOLOGY_ADVICE_WRITER_H

#include "services/topology/advice_facts.h"

struct writer {
    const struct advice_facts *facts;
    char *text;
    size_t used, capacity;
    bool is_full;
    bool omits_names;
};

/* The members that have every mark of `all` and no mark of `none`. */
struct group {
    uint32_t all, none;
};

uint32_t count_of(const struct writer *writer, struct group group);
/* NULL if the group is empty. */
const struct topology_member *first_of(const struct writer *writer, struct group group);
const char *by_number(const struct writer *writer, struct group group, const char *singular,
                      const char *plural);

__attribute__((format(printf, 2, 3))) void say(struct writer *writer, const char *format, ...);
/* Writes, for example, "restart n1, n2". */
void say_names(struct writer *writer, const char *verb, struct group group);
/* Writes, for example, "run 'henge topology recover --lost n1 --lost n2'", where `prefix` is
 * " --lost ". */
void say_command(struct writer *writer, const char *command, const char *prefix,
                 struct group group);

#endif
