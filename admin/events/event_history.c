/* event_history.c - see event_history.h. */
#include "admin/events/event_history.h"
#include "admin/json/json_view.h"

#include <string.h>

static_assert(sizeof(struct history_entry) <= UINT8_MAX, "the length of a run has one byte");

static void oldest_drop(struct event_history *history) {
    size_t second = 0;
    (void)event_history_read(history, &second);
    history->count--;
    history->used_bytes -= second;
    memmove(history->bytes, history->bytes + second, history->used_bytes);
}

void event_history_add(struct event_history *history, const struct history_entry *entry) {
    const uint8_t *plain = (const uint8_t *)entry;
    history->last_ms = entry->event.time_ms;
    if (entry->update.flags == UPDATE_INTERNAL) {
        return;
    }
    if (history->count == HISTORY_EVENTS) {
        oldest_drop(history);
    }
    uint8_t *out = history->bytes + history->used_bytes;
    for (size_t i = 0; i < sizeof(*entry); i++) {
        if (plain[i] != 0) {
            *out++ = plain[i];
        } else if (i > 0 && plain[i - 1] == 0) {
            out[-1]++;
        } else {
            *out++ = 0;
            *out++ = 1;
        }
    }
    history->used_bytes = (size_t)(out - history->bytes);
    history->count++;
}

struct history_entry event_history_read(const struct event_history *history, size_t *offset) {
    struct history_entry entry;
    uint8_t *plain = memset(&entry, 0, sizeof(entry));
    for (size_t i = 0; i < sizeof(entry);) {
        plain[i] = history->bytes[(*offset)++];
        i += plain[i] != 0 ? 1 : history->bytes[(*offset)++];
    }
    return entry;
}

json_t *history_entry_json(const struct history_entry *entry) {
    json_t *object = json_event(&entry->event);
    member_update_put(object, entry->update);
    return object;
}
