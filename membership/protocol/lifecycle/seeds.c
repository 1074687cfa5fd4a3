/* seeds.c - see seeds.h. */
#include "membership/protocol/lifecycle/seeds.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define DAY_MS UINT64_C(86400000)

static bool is_same(const struct henge_address *left, const struct henge_address *right) {
    return memcmp(left, right, sizeof(*left)) == 0;
}

/* The seed or hint with this address, or NULL. */
static struct seed *find(struct seeds *seeds, const struct henge_address *address) {
    for (uint32_t i = 0; i < seeds->count + seeds->hints_count; i++) {
        if (is_same(&seeds_at(seeds, i)->address, address)) {
            return i < seeds->count ? &seeds->list[i] : &seeds->hints[i - seeds->count];
        }
    }
    return NULL;
}

void seeds_deinit(struct seeds *seeds) {
    memory_release(seeds->memory, seeds->hints, seeds->hints_capacity * sizeof(*seeds->hints),
                   HENGE_MEMORY_MEMBER);
    memory_release(seeds->memory, seeds->failed, seeds->failed_capacity * sizeof(*seeds->failed),
                   HENGE_MEMORY_MEMBER);
}

void seeds_set(struct seeds *seeds, const struct henge_address *addresses, size_t count,
               const struct henge_address *own) {
    seeds->count = seeds->hints_count = seeds->hints_asked = 0;
    for (size_t i = 0; i < count && seeds->count < SEEDS_MAX; i++) {
        seeds->has_own |= is_same(&addresses[i], own);
        if (addresses[i].family != 0 && !is_same(&addresses[i], own) &&
            find(seeds, &addresses[i]) == NULL) {
            seeds->list[seeds->count++] = (struct seed){.address = addresses[i]};
        }
    }
}

void seeds_hint(struct seeds *seeds, const struct henge_address *address) {
    if (find(seeds, address) == NULL &&
        memory_grow_array(seeds->memory, &seeds->hints, &seeds->hints_capacity, seeds->hints_count,
                          HINTS_MAX, sizeof(*seeds->hints), HENGE_MEMORY_MEMBER)) {
        seeds->hints[seeds->hints_count++] = (struct seed){.address = *address};
    }
}

void seeds_note(struct seeds *seeds, const struct henge_address *address,
                enum seed_outcome outcome) {
    struct seed *seed = find(seeds, address);
    if (seed != NULL) {
        seed->outcome = (uint8_t)outcome;
    }
}

bool seeds_contain(struct seeds *seeds, const struct henge_address *address) {
    return find(seeds, address) != NULL;
}

bool seeds_have_all_refused(const struct seeds *seeds) {
    const uint32_t refusals = 1u << SEED_REFUSED_RING | 1u << SEED_REFUSED_FULL |
                              1u << SEED_REFUSED_CLOCK | 1u << SEED_REFUSED;
    for (uint32_t i = 0; i < seeds->count; i++) {
        if ((refusals >> seeds->list[i].outcome & 1) == 0) {
            return false;
        }
    }
    return true;
}

/* The index of the address in the failed list, or failed_count if it is not there. */
static uint32_t failed_index(const struct seeds *seeds, const struct henge_address *address) {
    uint32_t index = 0;
    while (index < seeds->failed_count && !is_same(&seeds->failed[index], address)) {
        index++;
    }
    return index;
}

/* Moves the failed address at this index to the end. */
static void move_to_end(struct seeds *seeds, uint32_t index) {
    struct henge_address address = seeds->failed[index];
    memmove(&seeds->failed[index], &seeds->failed[index + 1],
            (seeds->failed_count - index - 1) * sizeof(address));
    seeds->failed[seeds->failed_count - 1] = address;
}

void seeds_failed(struct seeds *seeds, const struct henge_address *address) {
    uint32_t index = failed_index(seeds, address);
    seeds_note(seeds, address, SEED_STREAM_FAILED);
    if (index == seeds->failed_count) {
        if (memory_grow_array(seeds->memory, &seeds->failed, &seeds->failed_capacity, index,
                              FAILED_MAX, sizeof(*address), HENGE_MEMORY_MEMBER)) {
            seeds->failed_count++;
        } else if (seeds->failed_count > 0) {
            index = 0; /* the list is full: replace the oldest */
        } else {
            return;
        }
    }
    seeds->failed[index] = *address;
    move_to_end(seeds, index);
}

bool seeds_has_failed(const struct seeds *seeds, const struct henge_address *address) {
    return failed_index(seeds, address) < seeds->failed_count;
}

bool seeds_next_failed(struct seeds *seeds, struct henge_address *address_out) {
    for (uint32_t index = 0; index < seeds->failed_count; index++) {
        if (find(seeds, &seeds->failed[index]) != NULL) { /* it is still a seed or hint */
            *address_out = seeds->failed[index];
            move_to_end(seeds, index);
            return true;
        }
    }
    return false;
}

uint32_t seeds_outcomes(const struct seeds *seeds) {
    uint32_t outcomes = 0;
    for (uint32_t i = 0; i < seeds->count + seeds->hints_asked; i++) {
        outcomes |= 1u << seeds_at(seeds, i)->outcome;
    }
    return outcomes;
}

static void answer_report(const struct seeds *seeds, enum seed_outcome outcome,
                          const char *seed_text, unsigned port, char *text, size_t capacity) {
    switch (outcome) {
    case SEED_BUSY:
        snprintf(text, capacity,
                 "%s is busy with other joins and redirected this node to other "
                 "members",
                 seed_text);
        break;
    case SEED_REFUSED_RING:
        snprintf(text, capacity,
                 "%s rejected this node: its ring layout is different; give every node the same "
                 "key_file (or ring_salt), ring.even_zones and version of henge",
                 seed_text);
        break;
    case SEED_REFUSED_FULL:
        snprintf(text, capacity,
                 "%s rejected this node: its member table is full (%u members); raise members_max "
                 "on every node",
                 seed_text, seeds->members_full);
        break;
    case SEED_REFUSED_CLOCK:
        snprintf(text, capacity,
                 "%s rejected this node: this node's clock is up to %" PRIu64 " days ahead of the "
                 "seed's; correct whichever clock is wrong",
                 seed_text, seeds->clock_gap_ms / DAY_MS);
        break;
    case SEED_CLOCK_AHEAD:
        snprintf(text, capacity,
                 "%s answers, but its clock is at least %" PRIu64 " days ahead of this node's; "
                 "correct whichever clock is wrong",
                 seed_text, seeds->clock_gap_ms / DAY_MS);
        break;
    case SEED_STREAM_FAILED:
        snprintf(text, capacity,
                 "%s answers over UDP, but the member list could not be fetched over TCP; check "
                 "that TCP port %u is open and that large packets get through (MTU)",
                 seed_text, port);
        break;
    case SEED_OTHER_STORE:
        snprintf(text, capacity,
                 "%s belongs to another store than this node or its other seeds; see the "
                 "condition stores_differ",
                 seed_text);
        break;
    case SEED_NO_STORE:
        snprintf(text, capacity,
                 "%s belongs to no store yet, and takes one only from its own seeds; give it a "
                 "member of this store as a seed",
                 seed_text);
        break;
    case SEED_ANSWERED:
        snprintf(text, capacity, "%s has answered, but the join has not completed", seed_text);
        break;
    case SEED_REFUSED:
        snprintf(text, capacity,
                 "%s rejected this node for a reason that this version of henge does "
                 "not recognize; see its log",
                 seed_text);
        break;
    default:
        snprintf(text, capacity,
                 "%s does not answer: check that it is running with the same key, label and kind "
                 "of transport, and that UDP port %u is open%s",
                 seed_text, port,
                 seeds->has_loop ? " (one seed address points to this node itself)" : "");
    }
}

bool seeds_report(const struct seeds *seeds, uint32_t index, const struct henge_address *fetching,
                  char *text, size_t capacity) {
    if (index >= seeds->count + seeds->hints_asked) {
        return false;
    }
    const struct henge_address *address = &seeds_at(seeds, index)->address;
    enum seed_outcome outcome = seeds_at(seeds, index)->outcome;
    char seed_text[HENGE_ADDRESS_TEXT_BYTES];
    (void)henge_address_format(address, seed_text);
    if (outcome == SEED_SILENT && seeds_has_failed(seeds, address)) {
        outcome = SEED_STREAM_FAILED; /* it failed earlier and awaits a retry */
    }
    if (fetching != NULL && is_same(address, fetching)) {
        outcome = SEED_STREAM_FAILED; /* so far */
    }
    answer_report(seeds, outcome, seed_text, address->port, text, capacity);
    return true;
}
