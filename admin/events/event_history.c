/* event_history.c - see event_history.h. */
#include "admin/events/event_history.h"

#include <string.h>

static_assert(sizeof(struct henge_event) <= UINT8_MAX, "the length of a run has one byte");

static void oldest_drop(struct event_history *history) {
    size_t second = 0;
    (void)event_history_read(history, &second);
    history->count--;
    history->used_bytes -= second;
    memmove(history->bytes, history->bytes + second, history->used_bytes);
}

void event_history_add(struct event_history *history, const struct henge_event *event) {
    const uint8_t *plain = (const uint8_t *)event;
    if (history->count == HISTORY_EVENTS) {
        oldest_drop(history);
    }
    uint8_t *out = history->bytes + history->used_bytes;
    for (size_t i = 0; i < sizeof(*event); i++) {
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
    history->last_ms = event->time_ms;
}

struct henge_event event_history_read(const struct event_history *history, size_t *offset) {
    struct henge_event event;
    uint8_t *plain = memset(&event, 0, sizeof(event));
    for (size_t i = 0; i < sizeof(event);) {
        plain[i] = history->bytes[(*offset)++];
        i += plain[i] != 0 ? 1 : history->bytes[(*offset)++];
    }
    return event;
}
