/* tests/oracle/data/trace.c - see trace.h. */
#include "tests/oracle/data/trace.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct trace_options tracing = {.key = KEYS_MAX};
uint32_t failures;
const char *const failure_names[FAILURE_COUNT] = {
    "lost",       "incomplete", "sources",       "api",          "stale",
    "revived",    "majorities", "rereplication", "membership",   "stuck",
    "missing",    "surplus",    "fetches",       "history",      "fencing",
    "epochs",     "tokens",     "moved",         "outcome",      "unavailable",
    "throughput", "memory",     "unlisted",      "precondition", "aborted"};

#define APPEND_ARGUMENTS(text, format)                                                             \
    do {                                                                                           \
        const size_t used = strlen((text)->chars);                                                 \
        va_list arguments;                                                                         \
        va_start(arguments, format);                                                               \
        vsnprintf((text)->chars + used, TEXT_BYTES - used, format, arguments);                     \
        va_end(arguments);                                                                         \
    } while (0)

void text_append(struct text *text, const char *format, ...) {
    APPEND_ARGUMENTS(text, format);
}

struct text text_of_set(member_set set) {
    struct text text = {"{"};
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (set_has(set, i)) {
            text_append(&text, "%s%s", text.chars[1] != '\0' ? " " : "", world.members[i].name);
        }
    }
    text_append(&text, "}");
    return text;
}

void trace(const struct member *member, const char *format, ...) {
    if (tracing.is_verbose) {
        struct text text = {""};
        APPEND_ARGUMENTS(&text, format);
        printf("%7.2f %-3s %s\n", (double)world.now_ms / 1000, member != NULL ? member->name : "",
               text.chars);
    }
}

void trace_range(const struct member *member, uint64_t after, uint64_t until, const char *format,
                 ...) {
    if (tracing.is_verbose && (tracing.key == KEYS_MAX || key_is_in(tracing.key, after, until))) {
        struct text text = {""};
        APPEND_ARGUMENTS(&text, format);
        trace(member, "(%08" PRIx64 ", %08" PRIx64 "] %s", after >> 32, until >> 32, text.chars);
    }
}

static void append_member(struct text *text, const struct henge_member *member) {
    text_append(text, " %s", member->name);
    if (member->status != HENGE_ALIVE) {
        text_append(text, ":%s", henge_member_status_text(member->status));
    }
    if (member->ring_state != HENGE_RING_ACTIVE) {
        text_append(text, ":%s", henge_ring_state_text(member->ring_state));
    }
    if (member->weight != 1) {
        text_append(text, ":w%u", member->weight);
    }
}

void trace_view(struct member *member) {
    if (!tracing.is_verbose || member->index >= STORES_MAX) {
        return;
    }
    struct text text = {""};
    const struct henge_view *view;
    struct henge_member listed;
    henge_reader_begin(member->machine.reader, &view);
    text_append(&text, "ring %04" PRIx64 " next %04" PRIx64 " version %" PRIu64 ":",
                henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)) >> 48,
                henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT)) >> 48,
                henge_view_installed_version(view));
    for (size_t i = 0; henge_members_at(view, i, &listed) == HENGE_OK; i++) {
        append_member(&text, &listed);
    }
    henge_reader_end(member->machine.reader);
    if (tracing.key < KEYS_MAX) {
        const struct owner_sets owners = view_owners(member, tracing.key);
        text_append(&text, "; owners %s next %s", text_of_set(owners.current).chars,
                    text_of_set(owners.next).chars);
    }
    const uint64_t digest = henge_ring_hash(text.chars, strlen(text.chars));
    if (digest != member->traced_view) {
        member->traced_view = digest;
        trace(member, "view: %s", text.chars);
    }
}

static bool is_new(enum failure failure) {
    return (failures & 1u << failure) == 0;
}

void fail(enum failure failure, const char *format, ...) {
    if (is_new(failure)) {
        struct text text = {""};
        APPEND_ARGUMENTS(&text, format);
        failures |= 1u << failure;
        printf("seed %" PRIu64 " FAILED (%s) at %.2f s: %s\n", world.seed, failure_names[failure],
               (double)world.now_ms / 1000, text.chars);
        fflush(stdout);
    }
}

void fail_writes(enum failure failure, uint32_t key, write_set writes, const char *format, ...) {
    if (!is_new(failure)) {
        return;
    }
    const int write = __builtin_ctzll(writes);
    struct text text = {""}, copies = {""};
    APPEND_ARGUMENTS(&text, format);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if ((member->rows[key].records >> write & 1) != 0) {
            text_append(&copies, " %s%s", member->name,
                        member->state == MEMBER_SERVING ? "" : "(down)");
        }
    }
    fail(failure, "%s: write %d of key %u (hash %08" PRIx64 "), stored on%s", text.chars, write,
         key, world.keys[key].hash >> 32, copies.chars[0] != '\0' ? copies.chars : " no disk");
}

void require(enum henge_status status, const char *call) {
    if (status != HENGE_OK) {
        fail(FAILURE_ABORTED, "%s returned %s", call, henge_status_text(status));
        abort();
    }
}
