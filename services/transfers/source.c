/* services/transfers/source.c - see source.h. */
#include "services/transfers/source.h"

void source_asked(struct source *source, uint64_t now_ns) {
    if (source->asked_ns == 0) {
        source->asked_ns = now_ns;
    }
}

void source_answered(struct source *source) {
    source->asked_ns = 0;
}

void source_offered(struct source *source, struct memory *memory, uint64_t serial,
                    uint64_t now_ns) {
    source->offered_ns = now_ns;
    if (serial > source->serial) {
        source_forget_offers(source, memory);
        source->serial = serial;
    }
}

void source_interrupt(struct source *source, struct memory *memory) {
    source->serial = source->asked_ns = 0;
    source_forget_offers(source, memory);
}

void source_forget_offers(struct source *source, struct memory *memory) {
    ranges_clear(&source->wanted, memory);
    ranges_clear(&source->taken, memory);
    ranges_clear(&source->fetched, memory);
    ranges_clear(&source->unreported, memory);
}

bool source_keep_only(struct source *source, struct memory *memory, const struct ranges *owned) {
    return ranges_intersect(&source->wanted, memory, owned) &&
           ranges_intersect(&source->taken, memory, owned) &&
           ranges_intersect(&source->fetched, memory, owned);
}

void source_want(struct source *source, struct memory *memory, struct range range) {
    const struct ranges offered = {.all = &range, .count = 1};
    struct range part = {0, 0};
    for (uint64_t from = 0;
         part.last != UINT64_MAX && ranges_find_difference(&offered, &source->taken, from, &part);
         from = part.last + 1) {
        (void)ranges_add(&source->wanted, memory, part);
    }
}

bool source_take(struct source *source, struct memory *memory, struct range range) {
    return ranges_remove(&source->wanted, memory, range) &&
           ranges_add(&source->taken, memory, range);
}

void source_give_back(struct source *source, struct memory *memory, struct range range) {
    if (!ranges_remove(&source->taken, memory, range)) {
        ranges_clear(&source->taken, memory);
    }
}

bool source_arrived(struct source *source, struct memory *memory, struct range range) {
    return ranges_add(&source->taken, memory, range) &&
           ranges_add(&source->fetched, memory, range) &&
           ranges_add(&source->unreported, memory, range) &&
           ranges_remove(&source->wanted, memory, range);
}

void source_repeat_receipt(struct source *source, struct memory *memory, struct range range) {
    (void)ranges_add_part(&source->unreported, memory, range, &source->fetched);
}

void source_receipts_sent(struct source *source, struct memory *memory) {
    ranges_clear(&source->unreported, memory);
}
