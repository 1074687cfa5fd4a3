/* services/transfers/source.h - a peer as a source of data: whether it answers, what it has
 * offered, and how much of that has been fetched. It belongs to the thread of the store.
 *
 *     offered --> wanted --> taken --> fetched --> unreported, until a receipt has been sent
 *
 * The peer repeats its offers, so all of this may be forgotten at any time. Functions that return
 * bool return false when out of memory. */
#ifndef SERVICES_TRANSFERS_SOURCE_H
#define SERVICES_TRANSFERS_SOURCE_H

#include "services/transfers/ranges.h"

struct source {
    uint64_t asked_ns;    /* when the unanswered question was sent, or 0 */
    uint64_t serial;      /* of its offers, to which the next four sets belong */
    struct ranges wanted; /* to be fetched from it alone */
    struct ranges taken;  /* being fetched, or fetched */
    struct ranges fetched;
    struct ranges unreported; /* fetched, and a receipt is due */
    uint64_t offered_ns;
};

void source_asked(struct source *source, uint64_t now_ns);
void source_answered(struct source *source);
/* It has sent an offer or an answer. A higher serial invalidates what has been fetched. */
void source_offered(struct source *source, struct memory *memory, uint64_t serial, uint64_t now_ns);
/* It has restarted or is down, so its serials start again. */
void source_interrupt(struct source *source, struct memory *memory);
/* Drops its offers, and the progress made on them. */
void source_forget_offers(struct source *source, struct memory *memory);
/* Drops what is outside the ranges that this member owns. */
bool source_keep_only(struct source *source, struct memory *memory, const struct ranges *owned);

/* Plans to fetch the offered range from it alone, unless that has been done. */
void source_want(struct source *source, struct memory *memory, struct range range);
bool source_take(struct source *source, struct memory *memory, struct range range);
/* The fetch has come to nothing, so the next offer of the range counts again. */
void source_give_back(struct source *source, struct memory *memory, struct range range);
bool source_arrived(struct source *source, struct memory *memory, struct range range);
/* It has offered the range again, so the receipt for any fetched part may have been lost. */
void source_repeat_receipt(struct source *source, struct memory *memory, struct range range);
void source_receipts_sent(struct source *source, struct memory *memory);

#endif
