/* services/topology/advice_writer.c - see advice_writer.h. */
#include "services/topology/advice_writer.h"
#include <stdarg.h>
#include <stdio.h>

static bool is_in(const struct writer *writer, struct group group, uint32_t index) {
    return (writer->facts->marks[index] & (group.all | group.none)) == group.all;
}

uint32_t count_of(const struct writer *writer, struct group group) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < writer->facts->record->members_count; i++) {
        count += is_in(writer, group, i);
    }
    return count;
}

const struct topology_member *first_of(const struct writer *writer, struct group group) {
    for (uint32_t i = 0; i < writer->facts->record->members_count; i++) {
        if (is_in(writer, group, i)) {
            return &writer->facts->record->members[i];
        }
    }
    return NULL;
}

void say(struct writer *writer, const char *format, ...) {
    const size_t available = writer->capacity - writer->used;
    va_list arguments;
    va_start(arguments, format);
    const int bytes = vsnprintf(writer->text + writer->used, available, format, arguments);
    va_end(arguments);
    writer->is_full |= bytes < 0 || (size_t)bytes >= available;
    writer->used = writer->is_full ? writer->capacity - 1 : writer->used + (size_t)bytes;
}

static void say_each(struct writer *writer, struct group group, const char *separator) {
    for (uint32_t i = 0, count = 0; i < writer->facts->record->members_count; i++) {
        if (is_in(writer, group, i)) {
            say(writer, "%s%s", count++ > 0 ? separator : "",
                writer->facts->record->members[i].name);
        }
    }
}

void say_names(struct writer *writer, const char *verb, struct group group) {
    const uint32_t count = count_of(writer, group);
    say(writer, "%s ", verb);
    if (writer->omits_names) {
        say(writer, "%u member%s", count, count == 1 ? "" : "s");
    } else {
        say_each(writer, group, ", ");
    }
}

void say_command(struct writer *writer, const char *command, const char *prefix,
                 struct group group) {
    say(writer, "run 'henge topology %s%s", command, prefix);
    if (writer->omits_names) {
        say(writer, "NAME...");
    } else {
        say_each(writer, group, prefix);
    }
    say(writer, "'");
}

const char *by_number(const struct writer *writer, struct group group, const char *singular,
                      const char *plural) {
    return count_of(writer, group) == 1 ? singular : plural;
}
