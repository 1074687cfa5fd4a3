/* core/node/views/publication.c - see publication.h. */
#include "core/node/views/publication.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "core/node/rings/ring_content.h"
#include "core/node/rings/ring_policy.h"
#include "membership/state/owner_list.h"

/* How many minimum suspicion timeouts a ring waits for further deaths. One is too few: of ten
 * members that crashed together, the last is probed a few periods after the first. */
enum { CUT_SUSPICIONS = 2 };

/* Views take at most 1 / VIEWS_SHARE of the thread's time. */
enum { VIEWS_SHARE = 10 };

void publication_init(struct publication *publication,
                      const struct publication_settings *settings) {
    *publication = (struct publication){
        .settings = *settings,
        .members = {.interval_ns = PUBLICATION_MEMBERS_NS, .interval_max_ns = PUBLICATION_STORM_NS},
        .ring = {.death_ns = TIME_NEVER, .update_ns = TIME_NEVER, .removal_ns = TIME_NEVER},
    };
}

void publication_reconfigure(struct publication *publication,
                             const struct publication_settings *settings, uint64_t now_ns) {
    if (publication->settings.removal_delay_ns != settings->removal_delay_ns) {
        publication_removals_changed(publication, now_ns);
    }
    publication->settings = *settings;
}

/* Changes. */

static void escalate_members(struct publication *publication, enum members_urgency state,
                             uint64_t now_ns) {
    if (publication->members.state == MEMBERS_PUBLISHED) {
        publication->members.first_ns = now_ns;
    }
    if (publication->members.state < state) {
        publication->members.state = state;
    }
}

static void escalate_ring(struct publication *publication, enum ring_urgency state,
                          uint64_t now_ns) {
    if (publication->ring.state == RING_PUBLISHED) {
        publication->ring.first_ns = now_ns;
    }
    publication->ring.last_ns = now_ns;
    publication->ring.changes++;
    if (publication->ring.state < state) {
        publication->ring.state = state;
    }
}

/* A suspicion or its refutation needs no view, because readers find it in the live status. */
void publication_member_changed(struct publication *publication, const struct member_change *change,
                                uint64_t now_ns) {
    if (change->generation_changed) {
        escalate_members(publication, MEMBERS_URGENT, now_ns);
    } else if (change->is_new || change->is_forgotten || change->payload_changed ||
               ring_policy_was_in(change, publication->settings.removal_delay_ns) !=
                   ring_policy_is_in(change)) {
        escalate_members(publication, MEMBERS_BATCHING, now_ns);
    }
}

/* When a member that has just died or been removed leaves the ring. Removals that were decided
 * together arrive in several packets, so the first waits for the others. */
static uint64_t removal_due_ns(const struct publication_settings *settings,
                               const struct member_change *change, const struct record *record,
                               uint64_t now_ns) {
    if (settings->removal_delay_ns != UNTIL_REMOVED) {
        return now_ns + settings->removal_delay_ns;
    }
    return change->is_removed || !record_has_weight(record) ? now_ns + settings->probe_period_ns
                                                            : TIME_NEVER;
}

void publication_ring_member_changed(struct publication *publication,
                                     const struct member_change *change, struct record *record,
                                     uint64_t now_ns) {
    const bool is_dead = change->status == HENGE_DEAD;
    /* The member died earlier, so its removal delay may already have passed. */
    if (change->is_redated || (change->is_new && is_dead)) {
        publication_removals_changed(publication, now_ns);
        return;
    }
    const uint64_t delay_ns = publication->settings.removal_delay_ns;
    const bool was_in = ring_policy_was_in(change, delay_ns);
    const bool is_in = ring_policy_is_in(change);
    const bool has_new_fields = ring_fields_changed(change, record);
    /* A dead member stays in the ring during the delay, so its updates must show there. A later
     * generation stays for the whole delay again, counted from its own death. */
    if (is_dead && delay_ns > 0) {
        const bool is_updated = has_new_fields || change->generation_changed || change->was_removed;
        if (is_updated) {
            escalate_ring(publication, RING_BATCHING, now_ns);
        }
        if (is_updated || was_in || change->is_removed) {
            const uint64_t due_ns = removal_due_ns(&publication->settings, change, record, now_ns);
            publication->ring.removal_ns = min_of(publication->ring.removal_ns, due_ns);
        }
        return;
    }
    if (was_in != is_in || (is_in && has_new_fields)) {
        escalate_ring(publication, change->origin == CHANGE_SELF ? RING_ORDERED : RING_BATCHING,
                      now_ns);
        if (is_dead) {
            publication->ring.death_ns = now_ns;
        } else if (is_in) {
            publication->ring.update_ns = now_ns;
        }
    }
}

void publication_founder_activated(struct publication *publication, uint64_t now_ns) {
    escalate_ring(publication, RING_BATCHING, now_ns);
    publication->ring.activations++;
}

void publication_absence_found(struct publication *publication, uint64_t now_ns) {
    escalate_members(publication, MEMBERS_URGENT, now_ns);
}

void publication_ring_outdated(struct publication *publication, uint64_t now_ns) {
    escalate_ring(publication, RING_BATCHING, now_ns);
}

void publication_ring_installed(struct publication *publication, uint64_t now_ns) {
    escalate_ring(publication, RING_DECIDED, now_ns);
}

void publication_removals_changed(struct publication *publication, uint64_t now_ns) {
    publication->ring.removal_ns = now_ns;
}

void publication_epoch_adopted(struct publication *publication) {
    publication->is_epoch_pending = true;
}

/* Decisions. */

static uint64_t members_due_ns(const struct publication *publication) {
    if (publication->members.state == MEMBERS_PUBLISHED) {
        return TIME_NEVER;
    }
    const bool is_urgent = publication->members.state == MEMBERS_URGENT;
    return publication->members.published_ns +
           (is_urgent ? PUBLICATION_GENERATION_NS : publication->members.interval_ns);
}

/* Until when more changes with the same cause are expected, or 0. */
static uint64_t undecided_until_ns(const struct publication *publication,
                                   const struct publication_facts *facts) {
    const uint64_t death_ns = publication->ring.death_ns, update_ns = publication->ring.update_ns;
    const uint64_t removal_ns = publication->ring.removal_ns;
    uint64_t until_ns = 0;
    if (death_ns != TIME_NEVER && !MUTANT(DEATHS_NOT_BATCHED)) {
        if (facts->is_suspecting) {
            until_ns = death_ns + CUT_SUSPICIONS * facts->suspicion_min_ns;
        } else if (removal_ns <= death_ns + facts->suspicion_min_ns) {
            until_ns = removal_ns;
        }
    }
    if (update_ns < facts->healing_until_ns && !MUTANT(RETURNS_NOT_BATCHED)) {
        const uint64_t quiet_ns = facts->awaits_members ? publication->settings.probe_period_ns
                                                        : publication->settings.window_ns;
        until_ns = max_of(until_ns, update_ns + quiet_ns);
    }
    /* This is no different from late gossip, and any other change ends it. A founder that does not
     * follow within a suspicion's time may be partitioned, or waiting for a newcomer. */
    if (publication->ring.activations == publication->ring.changes && facts->joining > 0) {
        until_ns = max_of(until_ns, publication->ring.last_ns + facts->suspicion_min_ns);
    }
    return until_ns;
}

/* Finding the last of k failed members takes time in proportion to log k, and to their number per
 * survivor. Neither term keeps up with a steady trickle. */
static uint64_t batch_limit_ns(const struct publication *publication,
                               const struct publication_facts *facts) {
    const uint32_t changes = publication->ring.changes;
    const uint32_t doublings = 31 - (uint32_t)__builtin_clz(changes | 1);
    const uint32_t per_survivor = min_of(changes, facts->dead) / max_of(facts->alive, 1U);
    return CUT_SUSPICIONS * facts->suspicion_min_ns +
           (doublings + per_survivor) * publication->settings.probe_period_ns;
}

static uint64_t batch_end_ns(const struct publication *publication,
                             const struct publication_facts *facts) {
    const struct publication_settings *settings = &publication->settings;
    uint64_t end_ns = publication->ring.first_ns;
    /* Only a change that closely follows the last ring waits for further changes. */
    if (publication->ring.first_ns < publication->ring.published_ns + settings->window_ns) {
        end_ns = min_of(publication->ring.last_ns + settings->window_ns,
                        publication->ring.first_ns + settings->window_max_ns);
    }
    const uint64_t limit_ns = MUTANT(BATCH_ENDLESS)
                                  ? TIME_NEVER
                                  : publication->ring.first_ns + batch_limit_ns(publication, facts);
    return max_of(end_ns, min_of(undecided_until_ns(publication, facts), limit_ns));
}

static uint64_t ring_due_ns(const struct publication *publication,
                            const struct publication_facts *facts) {
    if (publication->ring.state == RING_PUBLISHED) {
        return TIME_NEVER;
    }
    const bool is_batched =
        publication->settings.is_batched && publication->ring.state != RING_DECIDED;
    const uint64_t due_ns =
        is_batched ? batch_end_ns(publication, facts) : publication->ring.first_ns;
    return max_of(due_ns, publication->ring.not_before_ns);
}

struct publication_due publication_poll(struct publication *publication,
                                        const struct publication_facts *facts,
                                        const struct table *table, uint64_t now_ns) {
    /* While catching up, a view with only some of the new members would soon be replaced. */
    if (now_ns < publication->not_before_ns || facts->is_catching_up) {
        return (struct publication_due){0};
    }
    if (publication->ring.removal_ns <= now_ns) {
        escalate_ring(publication, RING_BATCHING, now_ns);
        publication->ring.death_ns = now_ns;
        publication->ring.removal_ns =
            ring_policy_next_removal_ns(table, publication->settings.removal_delay_ns, now_ns);
    }
    return (struct publication_due){.members = members_due_ns(publication) <= now_ns,
                                    .ring = ring_due_ns(publication, facts) <= now_ns};
}

uint64_t publication_deadline(const struct publication *publication,
                              const struct publication_facts *facts) {
    if (publication->is_epoch_pending) {
        return publication->not_before_ns;
    }
    if (facts->is_catching_up) {
        return TIME_NEVER; /* the membership sets its own deadline for the pull */
    }
    const uint64_t ring_ns = min_of(ring_due_ns(publication, facts), publication->ring.removal_ns);
    const uint64_t due_ns = min_of(members_due_ns(publication), ring_ns);
    return max_of(due_ns, publication->not_before_ns);
}

/* Outcomes. */

static uint64_t next_interval_ns(const struct publication *publication, uint64_t now_ns) {
    const uint64_t doubled_ns = 2 * publication->members.interval_ns;
    const uint64_t max_ns = publication->members.interval_max_ns;
    /* Among thousands of nodes, even one change a second is more than the thread can afford. */
    const uint64_t storm_ns = max_of(doubled_ns, max_ns - PUBLICATION_STORM_NS);
    const bool is_storm = now_ns - publication->members.published_ns < storm_ns;
    return is_storm ? min_of(doubled_ns, max_ns) : PUBLICATION_MEMBERS_NS;
}

void publication_done(struct publication *publication, uint64_t now_ns, bool with_ring) {
    publication->is_epoch_pending = false;
    publication->members.state = MEMBERS_PUBLISHED;
    publication->members.interval_ns = next_interval_ns(publication, now_ns);
    publication->members.published_ns = now_ns;
    if (with_ring) {
        publication->ring.state = RING_PUBLISHED;
        publication->ring.published_ns = now_ns;
        publication->ring.death_ns = publication->ring.update_ns = TIME_NEVER;
        publication->ring.changes = publication->ring.activations = 0;
    }
}

void publication_failed(struct publication *publication, uint64_t now_ns) {
    publication->not_before_ns = now_ns + PUBLICATION_RETRY_NS;
}

void publication_ring_postponed(struct publication *publication, uint64_t now_ns,
                                bool is_overloaded) {
    publication->ring.not_before_ns =
        now_ns + (is_overloaded ? PUBLICATION_AFFORD_OVERLOADED_NS : PUBLICATION_AFFORD_NS);
}

void publication_shown(struct publication *publication, uint64_t members) {
    const uint64_t affordable_ns = VIEWS_SHARE * members * PUBLICATION_VIEW_NS;
    publication->members.interval_max_ns = max_of(affordable_ns, PUBLICATION_STORM_NS);
}

void publication_slow_down(struct publication *publication) {
    publication->members.interval_ns = publication->members.interval_max_ns;
}

void publication_verify(const struct publication *publication) {
    ASSERT(publication->members.interval_ns >= PUBLICATION_MEMBERS_NS);
    ASSERT(publication->members.interval_max_ns >= PUBLICATION_STORM_NS);
    ASSERT(publication->ring.first_ns <= publication->ring.last_ns);
    ASSERT(publication->ring.activations <= publication->ring.changes);
    /* A death delays only the batch that it belongs to. */
    const uint64_t death_ns = publication->ring.death_ns;
    if (death_ns != TIME_NEVER) {
        ASSERT(publication_has_ring(publication));
        ASSERT(publication->ring.first_ns <= death_ns && death_ns <= publication->ring.last_ns);
    }
}
