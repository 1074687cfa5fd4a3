/* core/roles/store_notes.h - the queues of datagrams and membership changes that pass between a
 * store and the gossip thread (store_link.h). A queue belongs to one thread at a time. */
#ifndef CORE_ROLES_STORE_NOTES_H
#define CORE_ROLES_STORE_NOTES_H

#include "core/roles/store_link_types.h"

/* Returns NULL if out of memory. */
struct store_note *store_note_create(struct memory *memory, enum store_note_kind kind,
                                     const void *bytes, size_t size);
void store_notes_append(struct store_notes *notes, struct store_note *note);
void store_notes_drop_first(struct store_notes *notes, struct memory *memory);
void store_notes_clear(struct store_notes *notes, struct memory *memory);

/* Gossip thread only. Queues the change for the store's next poll, or records that it was lost. */
void store_link_record_change(struct henge_node *node, struct store_link *link,
                              enum store_note_kind kind, uint64_t member, uint64_t generation);

#endif
