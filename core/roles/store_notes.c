/* core/roles/store_notes.c - see store_notes.h. */
#include "core/roles/store_notes.h"
#include "core/roles/store_record.h"
#include "core/runtime/runtime_internal.h"
#include <string.h>

struct store_note *store_note_create(struct memory *memory, enum store_note_kind kind,
                                     const void *bytes, size_t size) {
    struct store_note *note = memory_alloc(memory, sizeof(*note) + size, HENGE_MEMORY_NET);
    if (note != NULL) {
        *note = (struct store_note){.kind = kind, .size = (uint32_t)size};
        if (size > 0) {
            memcpy(note->bytes, bytes, size);
        }
    }
    return note;
}

void store_notes_append(struct store_notes *notes, struct store_note *note) {
    *(notes->first == NULL ? &notes->first : &notes->last->next) = note;
    notes->last = note;
    notes->count++;
}

void store_notes_drop_first(struct store_notes *notes, struct memory *memory) {
    struct store_note *note = notes->first;
    notes->first = note->next;
    notes->count--;
    memory_release(memory, note, sizeof(*note) + note->size, HENGE_MEMORY_NET);
}

void store_notes_clear(struct store_notes *notes, struct memory *memory) {
    while (notes->first != NULL) {
        store_notes_drop_first(notes, memory);
    }
}

void store_link_record_change(struct henge_node *node, struct store_link *link,
                              enum store_note_kind kind, uint64_t member, uint64_t generation) {
    struct store_note *note = link->changes.count < STORE_NOTES_MAX
                                  ? store_note_create(&node->runtime->memory, kind, NULL, 0)
                                  : NULL;
    if (note == NULL) {
        link->has_lost_changes = true;
    } else {
        note->member = member;
        note->generation = generation;
        store_notes_append(&link->changes, note);
    }
    store_link_wake(link);
}
