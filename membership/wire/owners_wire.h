/* membership/wire/owners_wire.h - the OWNERS message, which passes on the part of the list of
 * owners that the member table lacks (owners/list_fetch.h). The conventions of wire.h apply.
 *
 *     u8   kind
 *     u8   in a page: bit 1: the sender is in a minority; bit 2: the list is not wanted, and is
 *          omitted; bit 3: its newcomers are
 *          in a request: bit 4: it follows a request of the receiver, which starts no other
 *     u32  only in a page: the number of voters, live or not; 0 until the sender has a list
 *     u32  cursor: where this page starts; 0 for the first
 *     u32  only in a page: the cursor of the next page, or 0 if there is none
 *     u16  bytes of all items
 *     ...  items, each:
 *          u8   kind
 *          u8   bytes that follow
 *          u64  name hash
 *          u64  generation
 *          EVICTED, DEAD and LEFT:  u32 ms since that happened
 *          EVICTED:        u64 name hash of the member on which the eviction was issued
 *          DEAD and LEFT:  u8 bit 0: it has a weight; bit 1: it is confirmed; bit 2: it is replaced
 *                          bit 3: it is awaited after a restart
 *                          u64 role hash, 19 address, u8 n and n bytes name, likewise the zone
 *     ...  in a request or a page, the summary of the sender's list (rules/list_rank.h):
 *          u8   bits 0 and 1: enum list_kind; bit 2: the lineage is approximate; bit 3: fetching;
 *               bit 4: forming; bit 5: it has a majority; bit 6: it keeps the records of the dead
 *          u64  lineage, u64 ms since the confirmation, u64 when it last forgot an owner
 *          u32  1 + seconds since its last break began, u32 likewise since it ended; 0 for none
 *          u32  digest of the voters at its last confirmation, u32 likewise before that break
 *          u32  ring.forget_dead_ms
 *          u64  digest of the live owners, u64 of the votes
 *          u32  digest of the evictions, u32 of the records
 *
 * Unknown kinds, and trailing bytes of an item or the message, belong to a later version and are
 * skipped. */
#ifndef MEMBERSHIP_WIRE_OWNERS_WIRE_H
#define MEMBERSHIP_WIRE_OWNERS_WIRE_H

#include "membership/rules/list_rank.h"
#include "membership/wire/wire.h"

enum owners_kind {
    OWNERS_REQUEST,
    OWNERS_PAGE,
    OWNERS_REPLACEMENTS /* with OWNER_REPLACED items: owners/corrections.h */
};

struct wire_owners {
    uint8_t kind; /* enum owners_kind */
    bool is_minority, has_list, omits_newcomers, is_reply;
    uint32_t voters;
    uint32_t cursor, next_cursor;
    struct list_summary summary;
};

enum owner_item_kind { OWNER_NEWCOMER, OWNER_REPLACED, OWNER_EVICTED, OWNER_DEAD, OWNER_LEFT };

struct wire_owner {
    uint8_t kind; /* enum owner_item_kind */
    bool has_weight, is_confirmed, is_replaced, is_awaited;
    uint32_t age_ms;
    uint64_t name_hash, generation, evictor, role_hash;
    struct henge_address address;
    char name[HENGE_NAME_BYTES], zone[HENGE_LABEL_BYTES];
};

void wire_owners_put(struct bytes_writer *writer, const struct wire_owners *message);
/* Call this after the last item. `header` is a copy of the writer from before wire_owners_put. */
void wire_owners_finish(struct bytes_writer header, const struct bytes_writer *writer,
                        const struct wire_owners *message);
enum { WIRE_SUMMARY_BYTES = 69 };
/* Call this last. */
void wire_summary_put(struct bytes_writer *writer, const struct list_summary *summary);
/* Also validates the items, and narrows the reader to them. */
bool wire_owners_get(struct bytes_reader *reader, struct wire_owners *message_out);
/* Returns false, and leaves the writer as it was, if the item does not fit. */
bool wire_owner_put(struct bytes_writer *writer, const struct wire_owner *item);
/* Returns false after the last item, or if the item is malformed. */
bool wire_owner_get(struct bytes_reader *reader, struct wire_owner *item_out);

#endif
