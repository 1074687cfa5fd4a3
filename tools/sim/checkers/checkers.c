/* tools/sim/checkers/checkers.c - passes what the simulator tells to the checkers that want it.
 *
 * Each checker is a file named after its invariant, in the folder of what it judges:
 *
 *     tables/     member tables and events     I1 to I4, I7, I11, I13, I14, I16
 *     detection/  suspicions and deaths        I8, I9, I12, I20
 *     rings/      rings and lookups            I5, I6, I18, I19, I22, I30, I32, I33
 *     majority/   the sides of a partition     I21, I23 to I26, I31
 *     routes/     the choice among owners      I27 to I29
 *     traffic/    packets, queues and memory   I10, I15, I17, I34
 *
 * truth/ tracks what really happened, which they all judge against. */
#include "tools/sim/checkers/checkers.h"
#include "base/hash.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>
#include <string.h>

const struct invariant checkers_invariants[CHECKERS_INVARIANTS] = {
    {1, false, "I1 monotone", "a node's view of one member never moves backwards"},
    {2, false, "I2 dead-stays-dead", "a dead incarnation never returns while its tombstone exists"},
    {3, false, "I3 semilattice", "the resulting state does not depend on the order of messages"},
    {4, false, "I4 own-word", "only a member itself increments its generation and versions"},
    {5, false, "I5 pure-ring", "identical records produce identical rings"},
    {6, false, "I6 true-owners", "a lookup returns members of the ring version it names"},
    {7, false, "I7 events", "events follow their grammar; none is lost, duplicated or reordered"},
    {8, false, "I8 no-false-death",
     "no healthy node declares a healthy member dead (loss <= 10 %)"},
    {9, false, "I9 quiet-waking", "a paused observer suspects no member when it resumes"},
    {10, false, "I10 bounded", "memory, queues and packet rates stay within their bounds"},
    {11, false, "I11 no-strangers", "packets from another cluster never add a member"},
    {12, true, "I12 every-crash", "every node detects a crash in time; a refutation wins"},
    {13, true, "I13 agreement",
     "after the last fault, views converge in O(log N) periods by small repairs"},
    {14, true, "I14 halves-meet", "partitioned halves reconnect without intervention"},
    {15, true, "I15 quiescence", "an idle node sends only probes and one contact per second"},
    {16, true, "I16 restarts",
     "a restarted node is ALIVE everywhere, and its old incarnation is "
     "gone"},
    {17, false, "I17 at-most-once", "no process receives the same broadcast twice"},
    {18, false, "I18 installed", "installed ring versions increase, and each identifies one ring"},
    {19, false, "I19 committed", "nodes hold only committed topology epochs, in increasing order"},
    {20, false, "I20 fresh-evidence", "a cut that was short or has ended causes no death"},
    {21, false, "I21 spared-majority",
     "a minority's conclusions do not count against the majority"},
    {22, false, "I22 one-ring", "simultaneous crashes are batched, and no ring waits forever"},
    {23, false, "I23 only-owners", "a fault that hits only routers costs the owners nothing"},
    {24, true, "I24 absences", "an owner that was dead to the majority finds out"},
    {25, false, "I25 one-majority",
     "a minority soon knows that it is one, and the majority never thinks so"},
    {26, false, "I26 evictions", "an evicted process stays out, even if the others restart"},
    {27, true, "I27 requests", "routes soon avoid the owners that a node cannot reach"},
    {28, true, "I28 no-diversion", "routes are normal while the network works"},
    {29, true, "I29 warnings", "nodes warn of broken links, and only of those"},
    {30, false, "I30 kept-owners", "an owner stays in every ring until it leaves or is removed"},
    {31, false, "I31 removals", "only a majority starts a removal, and only after the delay"},
    {32, false, "I32 bounded-load", "removals leave enough owners, and overload none of them"},
    {33, true, "I33 same-owners",
     "connected nodes agree on the owners without waiting for a timer"},
    {34, true, "I34 recovery", "traffic returns to its idle level, even on a thin link"},
};

enum { LISTED = 33 };
static const struct checker *const listed[LISTED] = {
    &checker_monotone,    &checker_tombstone,  &checker_semilattice, &checker_issued,
    &checker_ring,        &checker_lookup,     &checker_events,      &checker_verdicts,
    &checker_waking,      &checker_bounds,     &checker_strangers,   &checker_crashes,
    &checker_agreement,   &checker_quiescence, &checker_restarts,    &checker_broadcasts,
    &checker_installed,   &checker_committed,  &checker_evidence,    &checker_majority,
    &checker_batching,    &checker_routers,    &checker_absences,    &checker_claims,
    &checker_evictions,   &checker_requests,   &checker_diversions,  &checker_warnings,
    &checker_kept_owners, &checker_removals,   &checker_loads,       &checker_one_ring,
    &checker_recovery,
};

/* What only profile henge promises. */
static const uint64_t strict_only =
    CHECKERS_BIT(8) | CHECKERS_BIT(9) | CHECKERS_BIT(12) | CHECKERS_BIT(13) | CHECKERS_BIT(14) |
    CHECKERS_BIT(15) | CHECKERS_BIT(16) | CHECKERS_BIT(20) | CHECKERS_BIT(21) | CHECKERS_BIT(22) |
    CHECKERS_BIT(23) | CHECKERS_BIT(24) | CHECKERS_BIT(25) | CHECKERS_BIT(26) | CHECKERS_BIT(27) |
    CHECKERS_BIT(28) | CHECKERS_BIT(29) | CHECKERS_BIT(31) | CHECKERS_BIT(33) | CHECKERS_BIT(34);

struct checkers {
    struct watch watch;
    uint64_t sample_ns; /* the next */
    void *states[LISTED];
};

/* on_sample's time. */
static void sample(struct checkers *checkers) {
    struct watch *watch = &checkers->watch;
    if (watch->now_ns < checkers->sample_ns) {
        return;
    }
    checkers->sample_ns = watch->now_ns + watch->period_ns;
    watch_bounds(watch);
    watch_calm(watch);
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_sample != NULL) {
            listed[i]->on_sample(watch, checkers->states[i]);
        }
    }
}

/* A host's own word: what others may hold of it. */
static void note_own(struct watch *watch, const struct sight *sight) {
    struct host_facts *facts = &watch->hosts[sight->host];
    bool is_raised = facts->issued_count > 0 && sight->generation > facts->issued[0].generation;
    watch_issued(watch, sight->host, sight->generation, sight->version, sight->payload_version);
    if (is_raised) {
        facts->raised_ns = watch->now_ns;
        facts->raises++;
    }
    if (facts->is_joining != sight->is_joining) {
        facts->is_joining = sight->is_joining;
        facts->ring_state_ns = watch->now_ns;
    }
    bool is_leaving = sight->status >= HENGE_DEAD;
    if (facts->is_leaving != is_leaving) {
        incident_running(watch, sight->host, !is_leaving);
        facts->is_leaving = is_leaving;
        facts->was_faulty = true;
        watch->up_count += is_leaving ? UINT32_MAX : 1;
        if (!is_leaving) {
            facts->returned_ns = watch->now_ns;
        }
    }
}

/* A departed member is not looked for any more; nor can one be found where it does not live. */
static void note_acquaintance(struct watch *watch, const struct sight *sight,
                              const struct member *member) {
    if (sight->status >= HENGE_LEFT) {
        watch_acquaint(watch, sight->host, sight->subject, false);
    } else if (sight->status < HENGE_DEAD &&
               sim_is_at(watch->sim, sight->subject, &member->record->address)) {
        watch_acquaint(watch, sight->host, sight->subject, true);
    }
}

static void on_change(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change) {
    struct checkers *checkers = context;
    struct watch *watch = &checkers->watch;
    if (change->slot != 0 && !watch->hosts[host].is_up) {
        return; /* a restored owner: see report_restored */
    }
    watch_advance(watch, sim_now_ns(sim));
    const struct member *member =
        membership_member(sim_gossip(sim, host)->membership, change->slot);
    struct sight sight = {
        .change = change,
        .host = host,
        .subject = change->slot == 0 ? host : watch_subject(watch, member->record->name_hash),
        .generation = member_generation(member),
        .version = member->version,
        .status = member->status,
        .payload_generation = member->record->generation,
        .payload_version = member->record->payload_version,
        .is_joining = member->record->ring_state == HENGE_RING_JOINING,
        .is_newly_removed = change->is_removed && !change->was_removed && !change->is_new};
    sight.starts_removal = sight.is_newly_removed && change->origin == CHANGE_DETECTED;
    if (change->slot == 0) {
        note_own(watch, &sight);
    } else if (sight.subject != SIM_NOBODY) {
        note_acquaintance(watch, &sight, member);
        sight.is_outdated = sight.generation != watch->hosts[sight.subject].issued[0].generation;
        if (watch->incidents.judging == JUDGING_ON && !sight.is_outdated) {
            incident_sight(watch, host, sight.subject, sight.status);
        }
    }
#pragma GCC unroll 64
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_change != NULL) {
            listed[i]->on_change(watch, checkers->states[i], &sight);
        }
    }
}

static void on_event(void *context, struct sim *sim, uint32_t host,
                     const struct henge_event *event) {
    struct checkers *checkers = context;
    struct watch *watch = &checkers->watch;
    watch_advance(watch, sim_now_ns(sim));
    uint32_t subject =
        event->name[0] == '\0' ? SIM_NOBODY : watch_subject(watch, hash64_text(event->name));
#pragma GCC unroll 64
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_event != NULL) {
            listed[i]->on_event(watch, checkers->states[i], host, subject, event);
        }
    }
}

static void on_broadcast(void *context, struct sim *sim, uint32_t host,
                         const struct broadcast_message *message) {
    struct checkers *checkers = context;
    struct watch *watch = &checkers->watch;
    watch_advance(watch, sim_now_ns(sim));
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_broadcast != NULL) {
            listed[i]->on_broadcast(watch, checkers->states[i], host, message);
        }
    }
}

static void note_joined(struct watch *watch, uint32_t host) {
    struct host_facts *facts = &watch->hosts[host];
    if (facts->joined_ns == WATCH_NEVER &&
        atomic_load_explicit(&sim_gossip(watch->sim, host)->counters.is_joined,
                             memory_order_relaxed) != 0) {
        facts->joined_ns = watch->now_ns;
    }
}

static void note_views(struct checkers *checkers, uint32_t host) {
    struct watch *watch = &checkers->watch;
    struct host_facts *facts = &watch->hosts[host];
    const struct gossip_node *node = sim_gossip(watch->sim, host);
    const struct publication *publication = &node->publication;
    facts->ring_held_ns =
        publication_has_ring(publication) ? node->now_ns - publication->ring.first_ns : 0;
    for (size_t i = 0; node->views.absences > facts->absences && i < LISTED; i++) {
        if (listed[i]->on_absence != NULL) {
            listed[i]->on_absence(watch, checkers->states[i], host);
        }
    }
    facts->absences = node->views.absences;
    facts->claims_majority = counter_get(&node->counters.has_majority) != 0;
}

static void on_step(void *context, struct sim *sim, uint32_t host) {
    struct checkers *checkers = context;
    struct watch *watch = &checkers->watch;
    watch_advance(watch, sim_now_ns(sim));
    if (!watch->hosts[host].is_up) {
        return;
    }
    note_joined(watch, host);
    note_views(checkers, host);
#pragma GCC unroll 64
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_step != NULL) {
            listed[i]->on_step(watch, checkers->states[i], host);
        }
    }
    sample(checkers);
}

static void on_gossip_step(void *context, struct sim *sim, uint32_t host) {
    struct checkers *checkers = context;
    struct watch *watch = &checkers->watch;
    const uint64_t version = sim_gossip(sim, host)->rings.version;
    if (!watch->is_storage || version == watch->hosts[host].ring_version) {
        return;
    }
    watch_advance(watch, sim_now_ns(sim));
    watch->hosts[host].ring_version = version;
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_ring != NULL) {
            listed[i]->on_ring(watch, checkers->states[i], host);
        }
    }
}

static void on_send(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t channel,
                    const uint8_t *message, size_t bytes) {
    struct checkers *checkers = context;
    struct watch *watch = &checkers->watch;
    struct packet_sight packet = {from, to, channel, message, bytes};
    watch_advance(watch, sim_now_ns(sim));
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_send != NULL) {
            listed[i]->on_send(watch, checkers->states[i], &packet);
        }
    }
}

static void on_action(void *context, struct sim *sim, const struct sim_action *action,
                      bool is_end) {
    struct checkers *checkers = context;
    watch_advance(&checkers->watch, sim_now_ns(sim));
    if (is_end) {
        return; /* known from its beginning: how long it lasts */
    }
    watch_action(&checkers->watch, action);
}

/* A node restores its saved owners before its start is announced. */
static void report_restored(struct checkers *checkers, struct sim *sim, uint32_t host) {
    const struct membership *membership = sim_gossip(sim, host)->membership;
    for (uint32_t slot = 1; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        const struct member_change change = {.slot = slot,
                                             .is_new = true,
                                             .is_removed = member->is_removed,
                                             .status = member->status,
                                             .origin = CHANGE_REPORTED};
        if (member->record != NULL) {
            on_change(checkers, sim, host, &change);
        }
    }
}

static void on_boot(void *context, struct sim *sim, uint32_t host, bool is_end) {
    struct checkers *checkers = context;
    struct watch *watch = &checkers->watch;
    watch_advance(watch, sim_now_ns(sim));
    if (is_end) { /* while the host's table can still be looked at */
        for (size_t i = 0; i < LISTED; i++) {
            if (listed[i]->on_boot != NULL) {
                listed[i]->on_boot(watch, checkers->states[i], host, true);
            }
        }
    }
    watch_boot(watch, host, is_end);
    if (is_end) {
        return;
    }
    const struct member *own = sim_look(sim, host, host);
    watch_issued(watch, host, member_generation(own), own->version, own->record->payload_version);
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_boot != NULL) {
            listed[i]->on_boot(watch, checkers->states[i], host, false);
        }
    }
    report_restored(checkers, sim, host);
    watch->hosts[host].ring_version = 0;
    on_gossip_step(checkers, sim, host);
}

static void take_settings(struct watch *watch, struct sim *sim) {
    const struct sim_settings *settings = sim_settings(sim);
    const struct henge_config *config = &settings->config;
    const struct sim_network *network = &settings->network;
    watch->period_ns = config->probe_period_ms * UINT64_C(1000000);
    watch->skipped_periods = config->probe_skipped_periods;
    watch->tombstone_ns = config->tombstone_hours * UINT64_C(3600000000000);
    watch->is_storage = config->ring_policy == HENGE_RING_POLICY_STORAGE;
    watch->is_strict = settings->profile == NULL || settings->profile == &profile_henge;
    watch->is_heavy_always = network->loss_ppm > WATCH_LOSS_LIGHT_PPM ||
                             network->delay_ns + network->delay_random_ns > WATCH_DELAY_LIGHT_NS;
    watch->is_quiet = network->loss_ppm == 0 &&
                      network->delay_ns + network->delay_random_ns <= WATCH_DELAY_QUIET_NS;
    for (uint32_t host = 0; host < settings->hosts; host++) {
        watch->incidents.sides.hosts[host].is_owner = sim_is_owner(sim, host);
    }
    watch->incidents.sides.notice_ns =
        INCIDENT_NOTICE_PERIODS *
            time_later(watch->period_ns * (1 + watch->skipped_periods), NS_PER_S) +
        config->suspicion_tolerance_ms * NS_PER_MS;
    if (watch->is_heavy_always || settings->topology_stores > 0) {
        watch->incidents.judging = JUDGING_OVER;
    }
    /* Until there is a table to ask. */
    watch->suspicion_min_ns = 3 * watch->period_ns;
    watch->suspicion_max_ns = watch->suspicion_min_ns * config->suspicion_max_factor;
    watch->dissemination_ns = watch->period_ns;
    watch->settle_ns = watch->suspicion_max_ns + 5 * watch->period_ns;
}

struct checkers *checkers_create(struct sim *sim, uint64_t mask) {
    struct checkers *checkers = calloc(1, sizeof(*checkers));
    if (checkers == NULL) {
        return NULL;
    }
    struct watch *watch = &checkers->watch;
    bool ok = watch_init(watch, sim, sim_settings(sim)->hosts);
    if (ok) {
        take_settings(watch, sim);
    }
    watch->mask = watch->is_strict ? mask : mask & ~strict_only;
    for (size_t i = 0; i < LISTED && ok; i++) {
        checkers->states[i] = calloc(1, listed[i]->state_bytes + 1);
        ok = checkers->states[i] != NULL &&
             (listed[i]->init == NULL || listed[i]->init(watch, checkers->states[i]));
    }
    if (!ok) {
        checkers_destroy(checkers);
        return NULL;
    }
    struct sim_observer observer = {.context = checkers,
                                    .on_change = on_change,
                                    .on_event = on_event,
                                    .on_broadcast = on_broadcast,
                                    .on_gossip_step = on_gossip_step,
                                    .on_step = on_step,
                                    .on_send = on_send,
                                    .on_action = on_action,
                                    .on_boot = on_boot};
    sim_observe(sim, &observer);
    return checkers;
}

void checkers_destroy(struct checkers *checkers) {
    if (checkers == NULL) {
        return;
    }
    for (size_t i = 0; i < LISTED; i++) {
        if (checkers->states[i] != NULL && listed[i]->deinit != NULL) {
            listed[i]->deinit(&checkers->watch, checkers->states[i]);
        }
        free(checkers->states[i]);
    }
    watch_deinit(&checkers->watch);
    free(checkers);
}

void checkers_healed(struct checkers *checkers) {
    struct watch *watch = &checkers->watch;
    watch_advance(watch, sim_now_ns(watch->sim));
    watch->is_healed = true;
    watch->healed_ns = watch->now_ns;
    watch->counts.converged_after_ns =
        watch->counts.agreed_since_ns == WATCH_NEVER ? WATCH_NEVER : 0;
}

uint64_t checkers_deadline_ns(const struct checkers *checkers) {
    const struct watch *watch = &checkers->watch;
    uint64_t from_ns = watch->is_healed ? watch->healed_ns : sim_now_ns(watch->sim);
    if (watch->calm_ns != WATCH_NEVER && watch->calm_ns > from_ns) {
        from_ns = watch->calm_ns;
    }
    uint64_t crashes_ns = crashes_bound_ns(watch);
    uint64_t agreement_ns = agreement_bound_ns(watch);
    /* Samples come once a period; then a quiet while for I15. */
    return from_ns + (crashes_ns > agreement_ns ? crashes_ns : agreement_ns) +
           (2 + QUIESCENCE_PERIODS) * watch->period_ns;
}

void checkers_finish(struct checkers *checkers) {
    struct watch *watch = &checkers->watch;
    watch_advance(watch, sim_now_ns(watch->sim));
    checkers->sample_ns = 0;
    sample(checkers);
    for (size_t i = 0; i < LISTED; i++) {
        if (listed[i]->on_finish != NULL) {
            listed[i]->on_finish(watch, checkers->states[i]);
        }
    }
}

const char *checkers_liveness_unjudged(const struct checkers *checkers) {
    const struct watch *watch = &checkers->watch;
    if ((watch->mask & CHECKERS_BIT(13)) == 0) {
        return watch->is_strict ? "it is not checked" : "this profile does not promise it";
    }
    if (watch->is_heavy_always) {
        return "the network itself loses or delays too much";
    }
    if (watch->up_count == 0) {
        return "nobody is up at the end";
    }
    if (watch->calm_ns == WATCH_NEVER) {
        return "a fault goes on at the end";
    }
    if (!watch->is_agreement_judged || watch->missed > 0) {
        return "the run ended before it was due";
    }
    return NULL;
}

size_t checkers_violations(const struct checkers *checkers, const struct violation **kept_out) {
    *kept_out = checkers->watch.kept;
    uint64_t count = checkers->watch.violations_count;
    return count < CHECKERS_KEPT ? (size_t)count : CHECKERS_KEPT;
}

uint64_t checkers_violations_count(const struct checkers *checkers) {
    return checkers->watch.violations_count;
}

uint64_t checkers_violations_of(const struct checkers *checkers, uint8_t invariant) {
    return invariant <= CHECKERS_INVARIANTS ? checkers->watch.violations_by[invariant] : 0;
}

bool checkers_was_faulty(const struct checkers *checkers, uint32_t host) {
    return checkers->watch.hosts[host].was_faulty;
}

void checkers_counts_get(const struct checkers *checkers, struct checkers_counts *out) {
    *out = checkers->watch.counts;
}
