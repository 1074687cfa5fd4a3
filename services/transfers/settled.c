/* services/transfers/settled.c - finds the ranges to which no old data can come back, for
 * henge_transfers_view_is_settled.
 *
 * A store *objects* to one of its ranges if that is incomplete, if it fetches there or is about to,
 * or if another member may have keys there (keepers.c). A range is *calm* if it has the same owners
 * in both rings, this store does not object, and each other owner has promised it (promises.c).
 * Silence is no promise. A range is *settled* once it has been calm for keep_ms. */
#include "services/transfers/promises.h"

constexpr uint64_t STAGE_MIN_NS = 250 * NS_PER_MS;

/* Returns whether this store knows where it has keys, and has seen the majority's rings. */
static bool is_trusted(const struct henge_transfers *transfers) {
    const struct own_disk *disk = &transfers->disk;
    return disk->standing == STANDING_TRUSTED && disk->is_covered && !disk->is_restored &&
           transfers->holdings.content != CONTENT_UNKNOWN && sees_majority(transfers);
}

static bool find_objections(struct henge_transfers *transfers, struct ranges *objections) {
    struct memory *memory = &transfers->memory;
    const struct keepers *keepers = &transfers->keepers;
    bool has_memory =
        ranges_unite(objections, memory, &keepers->kept) &&
        ranges_add_difference(objections, memory, &keepers->steady, &keepers->known) &&
        ranges_add_difference(objections, memory, &keepers->steady, &transfers->holdings.complete);
    for (uint32_t i = 0; has_memory && i < transfers->fetches_max; i++) {
        const struct fetch *fetch = &transfers->fetches.all[i];
        has_memory = fetch->id == 0 || ranges_add(objections, memory, fetch->plan.range);
    }
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        for (uint32_t i = 0; has_memory && i < peer->source.wanted.count; i++) {
            has_memory = ranges_add(objections, memory, peer->source.wanted.all[i]);
        }
    }
    return has_memory;
}

void settled_withdraw(struct henge_transfers *transfers) {
    if (settled_ranges(transfers)->count > 0) {
        schedule_add(&transfers->schedule, CHORE_PUBLISH);
    }
    for (uint32_t i = 0; i < SETTLING_STAGES; i++) {
        ranges_clear(&transfers->settling.stages[i], &transfers->memory);
    }
}

/* Takes the ranges that are not calm out of all stages. */
static bool disturb(struct henge_transfers *transfers, const struct ranges *disturbed) {
    struct settling *settling = &transfers->settling;
    const struct ranges *steady = &transfers->keepers.steady;
    const bool has_new_rings = settling->rings != transfers->keepers.rings;
    /* Each stage includes the later ones. */
    if (!has_new_rings && !ranges_meet(disturbed, &settling->stages[0])) {
        return true;
    }
    schedule_add(&transfers->schedule, CHORE_PUBLISH);
    settling->rings = transfers->keepers.rings;
    bool has_memory = true;
    for (uint32_t i = 0; has_memory && i < SETTLING_STAGES; i++) {
        has_memory = ranges_subtract(&settling->stages[i], &transfers->memory, disturbed) &&
                     ranges_intersect(&settling->stages[i], &transfers->memory, steady);
    }
    return has_memory;
}

static bool advance(struct henge_transfers *transfers, const struct ranges *disturbed) {
    struct settling *settling = &transfers->settling;
    struct ranges *stages = settling->stages;
    if (transfers->now_ns < settling->advance_ns) {
        return true;
    }
    settling->advance_ns =
        transfers->now_ns +
        time_later(transfers->release.keep_ns / (SETTLING_STAGES - 1), STAGE_MIN_NS);
    if (!ranges_equal(&stages[SETTLING_STAGES - 1], &stages[SETTLING_STAGES - 2])) {
        schedule_add(&transfers->schedule, CHORE_PUBLISH);
    }
    ranges_clear(&stages[SETTLING_STAGES - 1], &transfers->memory);
    memmove(&stages[1], &stages[0], (SETTLING_STAGES - 1) * sizeof(*stages));
    stages[0] = (struct ranges){};
    return ranges_add_difference(&stages[0], &transfers->memory, &transfers->keepers.steady,
                                 disturbed);
}

static bool settle(struct henge_transfers *transfers, struct ranges *disturbed) {
    const struct ranges *unpromised = &transfers->promises.unpromised;
    return (!transfers->keepers.needs_census || keepers_inherit(transfers, unpromised)) &&
           (MUTANT(SETTLED_IGNORES_OWNERS) ||
            ranges_unite(disturbed, &transfers->memory, unpromised)) &&
           disturb(transfers, disturbed) && advance(transfers, disturbed);
}

void settled_step(struct henge_transfers *transfers) {
    const bool may_settle = is_trusted(transfers);
    struct ranges objections = {};
    if (!may_settle) {
        keepers_forget_past(transfers);
    }
    const bool has_memory = keepers_step(transfers) && find_objections(transfers, &objections) &&
                            promises_step(transfers, &objections, may_settle);
    if (!has_memory || !may_settle || !settle(transfers, &objections)) {
        settled_withdraw(transfers);
    }
    ranges_clear(&objections, &transfers->memory);
}

bool settled_waits_for(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return keepers_wait_for(transfers, peer) ||
           !ranges_include(&peer->taken.ranges, &peer->keeper.shared);
}
