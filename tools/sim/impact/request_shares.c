/* tools/sim/impact/request_shares.c - see request_shares.h.
 *
 * It enumerates the classes of a key's owners in the order of the ring walk: each owner is a random
 * one from a zone that has no replica yet, or from any zone once there is no such zone left. */
#include "tools/sim/impact/request_shares.h"
#include "ring/owner_choice.h"

enum { REPLICAS = 3 };

struct enumeration {
    const struct owner_class *classes;
    uint32_t count;
    const struct owner_class *route[REPLICAS];
    struct request_shares shares;
};

/* The members of a class that can follow the first `length` owners of the route. */
static uint32_t candidates(const struct enumeration *all, uint32_t length,
                           const struct owner_class *class, bool needs_new_zone) {
    uint32_t count = class->count;
    for (uint32_t i = 0; i < length; i++) {
        if (needs_new_zone && all->route[i]->zone == class->zone) {
            return 0;
        }
        count -= all->route[i] == class;
    }
    return count;
}

static uint32_t all_candidates(const struct enumeration *all, uint32_t length,
                               bool needs_new_zone) {
    uint32_t total = 0;
    for (uint32_t i = 0; i < all->count && length < REPLICAS; i++) {
        total += candidates(all, length, &all->classes[i], needs_new_zone);
    }
    return total;
}

static void judge_route(struct enumeration *all, uint32_t length, double share) {
    enum slot_state states[REPLICAS] = {SLOT_DOWN};
    bool is_possible = false;
    for (uint32_t i = 0; i < length; i++) {
        states[i] = all->route[i]->state;
        is_possible |= all->route[i]->answer == ANSWER_SURELY;
    }
    const uint32_t chosen = owner_choose(states, length);
    if (chosen >= length || all->route[chosen]->answer == ANSWER_NEVER) {
        all->shares.failed += is_possible ? share : 0;
    } else if (chosen > 0 && all->route[0]->answer == ANSWER_SURELY) {
        all->shares.diverted += share;
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): one level for each replica */
static void extend_route(struct enumeration *all, uint32_t length, double share) {
    const uint32_t in_new_zones = all_candidates(all, length, true);
    const uint32_t total = in_new_zones > 0 ? in_new_zones : all_candidates(all, length, false);
    if (total == 0) {
        judge_route(all, length, share);
        return;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        const uint32_t count = candidates(all, length, &all->classes[i], in_new_zones > 0);
        if (count > 0) {
            all->route[length] = &all->classes[i];
            extend_route(all, length + 1, share * count / total);
        }
    }
}

struct request_shares request_shares_of(const struct owner_class *classes, uint32_t count) {
    struct enumeration all = {.classes = classes, .count = count};
    extend_route(&all, 0, 1);
    return all.shares;
}
