/* tools/sim/impact/request_shares.c - see request_shares.h.
 *
 * It enumerates the classes of a key's owners in the order of the ring walk: each owner is a random
 * one from a zone that has no replica yet, or from any zone once there is no such zone left. */
#include "tools/sim/impact/request_shares.h"
#include "base/assert.h"
#include "ring/owner_choice.h"

enum { REPLICAS = 3, KINDS_MAX = 2 * SLOT_ONLY_SUSPECTED * ANSWERS };

/* The classes that differ only in their zone, which does not matter for a route's last owner. */
struct owner_kind {
    struct owner_class total;
    uint32_t in_zone[REQUEST_ZONES_MAX];
};

struct enumeration {
    const struct owner_class *classes;
    uint32_t count, kinds_count;
    struct owner_kind kinds[KINDS_MAX];
    const struct owner_class *route[REPLICAS];
    struct request_shares shares;
};

static bool is_of_kind(const struct owner_class *class, const struct owner_kind *kind) {
    return class->state == kind->total.state && class->answer == kind->total.answer;
}

static void add_to_kind(struct enumeration *all, const struct owner_class *class) {
    uint32_t at = 0;
    while (at < all->kinds_count && !is_of_kind(class, &all->kinds[at])) {
        at++;
    }
    ASSERT(at < KINDS_MAX && class->zone < REQUEST_ZONES_MAX);
    struct owner_kind *kind = &all->kinds[at];
    if (at == all->kinds_count) {
        kind->total = (struct owner_class){.state = class->state, .answer = class->answer};
        all->kinds_count++;
    }
    kind->total.count += class->count;
    kind->in_zone[class->zone] += class->count;
}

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

/* The same for a kind. With `needs_new_zone`, those owners must be in different zones. */
static uint32_t kind_candidates(const struct enumeration *all, uint32_t length,
                                const struct owner_kind *kind, bool needs_new_zone) {
    uint32_t count = kind->total.count;
    for (uint32_t i = 0; i < length; i++) {
        count -=
            needs_new_zone ? kind->in_zone[all->route[i]->zone] : is_of_kind(all->route[i], kind);
    }
    return count;
}

static uint32_t all_candidates(const struct enumeration *all, uint32_t length,
                               bool needs_new_zone) {
    uint32_t total = 0;
    for (uint32_t i = 0; i < all->kinds_count; i++) {
        total += kind_candidates(all, length, &all->kinds[i], needs_new_zone);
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

static void complete_route(struct enumeration *all, double share_each, bool needs_new_zone) {
    for (uint32_t i = 0; i < all->kinds_count; i++) {
        const uint32_t count = kind_candidates(all, REPLICAS - 1, &all->kinds[i], needs_new_zone);
        if (count > 0) {
            all->route[REPLICAS - 1] = &all->kinds[i].total;
            judge_route(all, REPLICAS, share_each * count);
        }
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): one level for each replica */
static void extend_route(struct enumeration *all, uint32_t length, double share,
                         bool had_new_zones) {
    const uint32_t in_new_zones = had_new_zones ? all_candidates(all, length, true) : 0;
    const uint32_t total = in_new_zones > 0 ? in_new_zones : all_candidates(all, length, false);
    if (total == 0) {
        judge_route(all, length, share);
        return;
    }
    if (length == REPLICAS - 1) {
        complete_route(all, share / total, in_new_zones > 0);
        return;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        const uint32_t count = candidates(all, length, &all->classes[i], in_new_zones > 0);
        if (count > 0) {
            all->route[length] = &all->classes[i];
            extend_route(all, length + 1, share * count / total, in_new_zones > 0);
        }
    }
}

struct request_shares request_shares_of(const struct owner_class *classes, uint32_t count) {
    struct enumeration all = {.classes = classes, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        add_to_kind(&all, &classes[i]);
    }
    extend_route(&all, 0, 1, true);
    return all.shares;
}
