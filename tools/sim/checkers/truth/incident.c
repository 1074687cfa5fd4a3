/* tools/sim/checkers/truth/incident.c - see incident.h. */
#include "tools/sim/checkers/truth/incident.h"
#include "base/clock.h"

enum { SHORT_PERIODS = 2 };

static bool is_agreed(const struct watch *watch, uint64_t now_ns) {
    const uint64_t since_ns = watch->counts.agreed_since_ns;
    return watch->up_count > 0 && since_ns != WATCH_NEVER && since_ns + watch->period_ns <= now_ns;
}

/* Updates. */

static void start_judging(struct watch *watch, uint64_t now_ns) {
    struct true_sides *sides = &watch->incidents.sides;
    watch->incidents.judging = JUDGING_ON;
    for (uint32_t i = 0; i < sides->count; i++) {
        struct side_host *host = &sides->hosts[i];
        const uint64_t booted_ns = watch->hosts[i].booted_ns;
        const bool is_founder = booted_ns == 0;
        host->is_running = host->has_list = watch->hosts[i].is_up;
        if (host->is_running && host->is_owner) {
            host->listing =
                is_founder || booted_ns + sides->notice_ns <= now_ns ? SURELY_LISTED : MAYBE_LISTED;
            sides->has_grown |= !is_founder;
        }
    }
    sides_update(sides, now_ns);
}

/* With the storage policy, a removal may be postponed for any length of time. */
static bool may_be_removed(const struct watch *watch, const struct host_facts *facts) {
    return watch->is_storage && facts->boots > 0 && !facts->is_up;
}

static void note_event(struct watch *watch, uint64_t now_ns) {
    struct incident *incident = &watch->incidents.current;
    if (incident->begin_ns == 0) {
        *incident = (struct incident){.begin_ns = now_ns, .shortest_ns = TIME_NEVER};
        for (uint32_t i = 0; i < watch->hosts_count; i++) {
            const struct host_facts *facts = &watch->hosts[i];
            const uint64_t changed_ns = time_later(facts->ring_state_ns, facts->down_ns);
            incident->inherits_rings |=
                facts->is_joining || may_be_removed(watch, facts) ||
                (changed_ns > 0 && changed_ns + watch->settle_ns + watch->publish_ns > now_ns);
        }
    }
    incident->changed_ns = now_ns;
    watch->incidents.due_ns = now_ns;
}

static void change_links(struct watch *watch, uint64_t now_ns) {
    struct incidents *incidents = &watch->incidents;
    struct incident *incident = &incidents->current;
    struct cuts *cuts = &incidents->sides.cuts;
    const bool had_reunited = cuts->groups == 1 && is_agreed(watch, now_ns);
    note_event(watch, now_ns);
    if (incident->link_changes++ == 0) {
        incident->cut_ns = now_ns;
    } else if (!had_reunited) {
        incident->shortest_ns = time_earlier(incident->shortest_ns, now_ns - incident->links_ns);
    }
    incident->links_ns = now_ns;
    for (uint32_t i = 0; i < watch->hosts_count; i++) {
        struct side_host *host = &incidents->sides.hosts[i];
        if (host->place != PLACE_MAJORITY) {
            host->contact_ns =
                now_ns + INCIDENT_SPREAD_PERIODS * time_later(watch->period_ns, NS_PER_S);
        }
    }
    incidents->have_links_changed = false;
    if (!cuts_regroup(cuts, watch->hosts_count, now_ns)) {
        incidents->judging = JUDGING_OVER;
    } else if (!cuts->are_complete) {
        incident->shortest_ns = 0;
    }
}

static void settle(struct incidents *incidents) {
    incidents->current = (struct incident){0};
    for (uint32_t i = 0; i < incidents->sides.count; i++) {
        struct side_host *host = &incidents->sides.hosts[i];
        incidents->is_hit[i] = false;
        if (host->has_departed && !host->is_running) {
            host->listing = UNLISTED;
        }
    }
}

static void update(struct watch *watch, uint64_t now_ns) {
    struct incidents *incidents = &watch->incidents;
    struct incident *incident = &incidents->current;
    struct true_sides *sides = &incidents->sides;
    if (incidents->have_links_changed || cuts_next_end_ns(&sides->cuts) <= now_ns) {
        change_links(watch, now_ns);
    }
    if (sides->cuts.count == 0 && incident->changed_ns + sides->notice_ns <= now_ns &&
        is_agreed(watch, now_ns)) {
        settle(incidents);
    }
    sides_update(sides, now_ns);
    incident->was_leaky |= sides->is_leaky;
    incidents->steady_owners = 0;
    for (uint32_t i = 0; i < sides->count; i++) {
        const struct side_host *host = &sides->hosts[i];
        const bool is_outside = host->place != PLACE_MAJORITY && watch->hosts[i].boots > 0;
        incident->has_hit_owners |=
            is_outside && host->is_owner && (host->is_running || !incidents->is_hit[i]);
        incidents->is_hit[i] |= is_outside;
        incidents->steady_owners +=
            host->listing == SURELY_LISTED && incident_spares(watch, i) &&
            host->list_ns + INCIDENT_SPREAD_PERIODS * watch->period_ns <= now_ns;
    }
}

void incident_catch_up(struct watch *watch) {
    struct incidents *incidents = &watch->incidents;
    while (incidents->due_ns < watch->now_ns) {
        const uint64_t now_ns = incidents->due_ns;
        if (incidents->judging == JUDGING_AWAITED && is_agreed(watch, now_ns) &&
            watch->last_boot_ns + incidents->sides.notice_ns <= now_ns) {
            start_judging(watch, now_ns);
        }
        if (incidents->judging == JUDGING_ON) {
            update(watch, now_ns);
        }
        incidents->due_ns =
            incidents->judging == JUDGING_OVER
                ? TIME_NEVER
                : time_earlier(now_ns + watch->period_ns, cuts_next_end_ns(&incidents->sides.cuts));
    }
}

/* Inputs. */

static bool is_harmless(const struct watch *watch, const struct sim_action *action) {
    return action->kind == SIM_START || action->kind == SIM_JOIN || action->kind == SIM_HINT ||
           action->kind == SIM_METADATA || action->kind == SIM_BROADCAST ||
           (action->kind == SIM_LINK_DELAY && (uint64_t)action->amount <= WATCH_DELAY_LIGHT_NS &&
            4 * (uint64_t)action->amount <= watch->period_ns) ||
           (action->kind == SIM_LOSS && action->amount <= WATCH_LOSS_LIGHT_PPM);
}

static void doubt_listing(struct side_host *host) {
    host->listing = host->listing == SURELY_LISTED ? MAYBE_LISTED : host->listing;
}

static bool admit_on_host(struct watch *watch, const struct sim_action *action, uint32_t number) {
    struct incident *incident = &watch->incidents.current;
    struct side_host *hosts = watch->incidents.sides.hosts;
    note_event(watch, watch->now_ns);
    incident->crashes += action->kind == SIM_CRASH;
    incident->has_churn |= action->kind != SIM_CRASH;
    switch (action->kind) {
    case SIM_RESTART:
        if (hosts[number].has_list && action->duration_ns <= watch->period_ns) {
            hosts[number].grace_ns = watch->now_ns + INCIDENT_RESTART_PERIODS * watch->period_ns;
        }
        return (action->flag & SIM_RESTART_AWAITS_DATA) == 0;
    case SIM_EVICT:
        hosts[action->amount].is_evicted = true;
        doubt_listing(&hosts[action->amount]);
        return hosts[number].place == PLACE_MAJORITY;
    case SIM_LEAVE:
        doubt_listing(&hosts[number]);
        return true;
    default:
        return action->kind == SIM_CRASH;
    }
}

/* Returns whether the run can still be judged after this action. */
static bool admit(struct watch *watch, const struct sim_action *action) {
    struct incidents *incidents = &watch->incidents;
    struct cuts *cuts = &incidents->sides.cuts;
    if (action->kind == SIM_CUT) {
        incidents->have_links_changed = true;
        incidents->due_ns = watch->now_ns;
        return cuts_add(cuts, action, watch->now_ns);
    }
    if (action->kind == SIM_HEAL) {
        incidents->have_links_changed |= cuts->count > 0;
        incidents->due_ns = watch->now_ns;
        cuts->count = 0;
        return action->who.count == watch->hosts_count;
    }
    bool is_admitted = !sim_is_of_network(action->kind);
    for (uint32_t i = 0; i < action->who.count && is_admitted; i++) {
        is_admitted = admit_on_host(watch, action, action->who.first + i * action->who.step);
    }
    return is_admitted;
}

void incident_action(struct watch *watch, const struct sim_action *action) {
    struct incidents *incidents = &watch->incidents;
    if (is_harmless(watch, action)) {
        return;
    }
    if (incidents->judging == JUDGING_AWAITED && is_agreed(watch, watch->now_ns)) {
        start_judging(watch, watch->now_ns);
    }
    if (incidents->judging != JUDGING_ON || !admit(watch, action)) {
        incidents->judging = JUDGING_OVER;
    }
}

void incident_running(struct watch *watch, uint32_t host, bool is_running) {
    struct incidents *incidents = &watch->incidents;
    struct side_host *own = &incidents->sides.hosts[host];
    if (incidents->judging != JUDGING_ON) {
        return;
    }
    note_event(watch, watch->now_ns);
    own->is_running = is_running;
    own->has_list = false;
    if (!is_running) {
        return;
    }
    incidents->current.has_churn = true;
    incidents->sides.has_grown |= own->is_owner && own->listing != SURELY_LISTED;
    own->is_evicted = own->has_departed = false;
    if (own->listing == UNLISTED) {
        own->grace_ns = watch->now_ns + INCIDENT_RESTART_PERIODS * watch->period_ns;
    }
}

void incident_sight(struct watch *watch, uint32_t host, uint32_t subject, uint8_t status) {
    struct true_sides *sides = &watch->incidents.sides;
    struct side_host *own = &sides->hosts[host];
    if (status == HENGE_LEFT) {
        sides->hosts[subject].has_departed |= own->place == PLACE_MAJORITY;
    } else if (!own->has_list && own->is_running && sides->hosts[subject].has_list &&
               cuts_are_linked(&sides->cuts, host, subject)) {
        own->has_list = true;
        own->list_ns = watch->now_ns;
        /* Until the sides have found each other, a process is on the side that it has joined. */
        own->contact_ns = time_later(own->contact_ns, sides->hosts[subject].contact_ns);
        /* A process that was slow to find its cluster has been on a side of its own, and one that
         * has joined a returning side is away with it. */
        if (watch->now_ns - watch->hosts[host].booted_ns > watch->dissemination_ns ||
            sides->hosts[subject].contact_ns > watch->now_ns) {
            watch->incidents.is_hit[host] = true;
            watch->incidents.current.has_hit_owners |= own->is_owner;
        }
        note_event(watch, watch->now_ns);
    }
}

/* Questions. */

bool incident_is_member(const struct watch *watch, uint32_t host) {
    const struct side_host *own = &watch->incidents.sides.hosts[host];
    return own->has_list && !own->is_evicted;
}

bool incident_spares(const struct watch *watch, uint32_t host) {
    const struct incidents *incidents = &watch->incidents;
    return incidents->judging == JUDGING_ON && host != SIM_NOBODY && !incidents->is_hit[host] &&
           incidents->sides.hosts[host].has_list;
}

uint64_t incident_healed_for_ns(const struct watch *watch) {
    const struct incidents *incidents = &watch->incidents;
    const bool is_healed = incidents->current.link_changes > 0 &&
                           incidents->sides.cuts.count == 0 && !incidents->have_links_changed;
    return is_healed ? watch->now_ns - incidents->current.links_ns : 0;
}

bool incident_is_short(const struct watch *watch) {
    const struct incident *incident = &watch->incidents.current;
    const uint64_t longest_ns =
        time_earlier(SHORT_PERIODS * watch->period_ns, watch->suspicion_min_ns - watch->period_ns);
    return watch->incidents.judging == JUDGING_ON && incident->link_changes > 0 &&
           watch->now_ns - incident_healed_for_ns(watch) - incident->cut_ns <= longest_ns;
}

bool incident_is_clear(const struct watch *watch, uint64_t length_ns) {
    const struct incident *incident = &watch->incidents.current;
    return incident->link_changes == 0 || incident->shortest_ns > length_ns;
}
