/* seeds.h - the addresses that a joining node contacts, and the reply from
 * each.
 *
 *     seeds    supplied by the owner; kept for partition healing
 *     hints    suggested by a busy seed; contacted immediately, forgotten after the join
 *     failed   seeds and hints whose table could not be fetched; retried last, round-robin
 *
 * The failed list persists until the join completes, even if the owner restarts the join. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_SEEDS_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_SEEDS_H

#include "base/memory.h"
#include "henge/address.h"
#include "membership/rules/limits.h"
#include <stddef.h>

enum { HINTS_MAX = 16, BUSY_NAMES = 5 };

enum seed_outcome {
    SEED_SILENT = 0, /* no reply */
    SEED_BUSY,       /* it redirected this node to other members */
    SEED_REFUSED_RING,
    SEED_REFUSED_FULL,
    SEED_REFUSED_CLOCK, /* this node's clock is too far ahead of the seed's */
    SEED_REFUSED,       /* for a reason that this version does not know */
    SEED_STREAM_FAILED, /* it admitted this node, but its table could not be fetched */
    /* It admitted this node, but its clock is too far ahead for its records to be accepted. */
    SEED_CLOCK_AHEAD,
    SEED_OTHER_STORE, /* store_check.h */
    SEED_NO_STORE,
    SEED_ANSWERED
};

struct seed {
    struct henge_address address;
    uint8_t outcome; /* enum seed_outcome, of the current or last join */
};

enum { FAILED_MAX = SEEDS_MAX + HINTS_MAX };

struct seeds {
    struct seed list[SEEDS_MAX]; /* also used for partition healing */
    uint32_t count;
    /* A seed address differs from the advertised address of the node that it reaches. */
    bool has_alias;
    bool has_loop; /* that node was this one */
    bool has_own;  /* the list omits this node's address */
    struct seed *hints;
    uint32_t hints_capacity, hints_count; /* up to HINTS_MAX */
    uint32_t hints_asked;                 /* the number of hints already contacted */
    uint32_t members_full; /* the member count of the last seed whose table was full */
    /* Ordered by their last failure or retry. */
    struct henge_address *failed;
    uint32_t failed_count, failed_capacity; /* up to FAILED_MAX */
    struct memory *memory;
    uint64_t clock_gap_ms; /* the offset of the last seed whose clock is too far off */
};

void seeds_deinit(struct seeds *seeds);
/* The seeds, followed by the hints. */
static inline const struct seed *seeds_at(const struct seeds *seeds, uint32_t index) {
    return index < seeds->count ? &seeds->list[index] : &seeds->hints[index - seeds->count];
}
/* Replaces the seeds and clears the hints. This node's address, `own`, is omitted. */
void seeds_set(struct seeds *seeds, const struct henge_address *addresses, size_t count,
               const struct henge_address *own);
/* Adds a hint, unless the address is already known or the list is full. */
void seeds_hint(struct seeds *seeds, const struct henge_address *address);
/* Records the reply of a seed or hint. Other addresses are ignored. */
void seeds_note(struct seeds *seeds, const struct henge_address *address,
                enum seed_outcome outcome);
bool seeds_contain(struct seeds *seeds, const struct henge_address *address);
bool seeds_have_all_refused(const struct seeds *seeds);
/* The table of this seed or hint could not be fetched. */
void seeds_failed(struct seeds *seeds, const struct henge_address *address);
bool seeds_has_failed(const struct seeds *seeds, const struct henge_address *address);
/* Returns the next failed seed or hint to retry, or false if there is none. */
bool seeds_next_failed(struct seeds *seeds, struct henge_address *address_out);
/* The replies of all seeds and hints, as a bit mask of 1 << enum seed_outcome. */
uint32_t seeds_outcomes(const struct seeds *seeds);
/* Describes the reply from the address at `index`, and what to do about it: "10.0.0.5:7946 does not
 * answer: check that ...". `fetching` is the address from which the table is being fetched, or
 * NULL. Returns false if the index is out of range. */
bool seeds_report(const struct seeds *seeds, uint32_t index, const struct henge_address *fetching,
                  char *text, size_t capacity);

#endif
