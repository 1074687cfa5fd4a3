/* tools/sim/checkers/majority/i24_absences.c - I24: an owner that was absent finds out.
 *
 * It was absent if an incident (incident.h) hit it, and either an owner in the majority or more
 * than half of all owners considered it dead. A newcomer counts only if it still claims a majority
 * once it has seen the death. The owner must have counted an absence once the healed cluster has
 * had time to settle, provided that the death is remembered: a witness still runs, or the death had
 * time to spread through a majority that has existed ever since. This holds for cuts of any kind,
 * and keeps I21 and I23 from being met by ignoring reports. */
#include "membership/rules/majority.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

/* The latest version of a member that any node has considered dead. */
struct death {
    uint64_t generation;
    uint32_t version;
    uint32_t owners; /* that have */
    bool is_counted;
};

/* An absence that a member has yet to count. */
struct debt {
    uint64_t since_ns; /* 0: there is none */
    uint32_t boots;    /* identifies the process that owes it */
    uint32_t witness, witness_boots;
    bool has_spread;
};

/* A host has considered this version of the subject dead. */
struct ballot {
    uint32_t host, subject, version;
};

struct absences {
    struct absentee {
        struct death death;
        struct debt debt;
    } * hosts;
    struct ballot *ballots; /* of newcomers, until their next step */
    uint32_t ballots_count;
};

static bool init(struct watch *watch, void *state) {
    struct absences *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    own->ballots = calloc(watch->hosts_count, sizeof(*own->ballots));
    return own->hosts != NULL && own->ballots != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct absences *own = state;
    (void)watch;
    free(own->hosts);
    free(own->ballots);
}

/* A node that has just returned may still act on what it saw in a minority. */
static bool speaks_for_majority(const struct watch *watch, uint32_t host, uint32_t subject) {
    const struct true_sides *sides = &watch->incidents.sides;
    return incident_spares(watch, host) ||
           (sides->hosts[host].place == PLACE_MAJORITY &&
            sides->hosts[subject].place != PLACE_MAJORITY &&
            sides->hosts[host].place_ns + sides->notice_ns <= watch->now_ns);
}

static void count(struct watch *watch, struct absences *own, struct ballot ballot, bool has_vote) {
    struct absentee *absentee = &own->hosts[ballot.subject];
    struct death *death = &absentee->death;
    /* A member may learn of its death before the last observer does. */
    if (death->is_counted) {
        return;
    }
    death->owners += has_vote && ballot.version == death->version;
    if (speaks_for_majority(watch, ballot.host, ballot.subject) ||
        is_majority(death->owners, watch->incidents.sides.owners)) {
        absentee->debt = (struct debt){.since_ns = watch->now_ns,
                                       .boots = watch->hosts[ballot.subject].boots,
                                       .witness = ballot.host,
                                       .witness_boots = watch->hosts[ballot.host].boots};
    }
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct absences *own = state;
    const struct true_sides *sides = &watch->incidents.sides;
    if (!sight_enters(sight, HENGE_DEAD) || sight->is_outdated ||
        !sides->hosts[sight->subject].is_owner || !sides->hosts[sight->subject].is_running) {
        return;
    }
    struct death *death = &own->hosts[sight->subject].death;
    if (sight->generation != death->generation || sight->version > death->version) {
        *death = (struct death){.generation = sight->generation, .version = sight->version};
    }
    if (sides->hosts[sight->host].listing == UNLISTED || incident_spares(watch, sight->subject)) {
        return;
    }
    const struct ballot ballot = {sight->host, sight->subject, sight->version};
    const bool is_newcomer = sides->hosts[sight->host].is_newcomer;
    count(watch, own, ballot, !is_newcomer);
    if (is_newcomer && own->ballots_count < watch->hosts_count) {
        own->ballots[own->ballots_count++] = ballot;
    }
}

/* A minority cannot outvote the others by growing, unless it acts as a majority. */
static void on_step(struct watch *watch, void *state, uint32_t host) {
    struct absences *own = state;
    for (uint32_t i = own->ballots_count; i > 0; i--) {
        const struct ballot ballot = own->ballots[i - 1];
        if (ballot.host != host) {
            continue;
        }
        own->ballots[i - 1] = own->ballots[--own->ballots_count];
        if (watch->hosts[host].claims_majority) {
            count(watch, own, ballot, true);
        }
    }
}

static void on_absence(struct watch *watch, void *state, uint32_t host) {
    struct absences *own = state;
    (void)watch;
    own->hosts[host].death.is_counted = true;
    own->hosts[host].debt = (struct debt){0};
}

static void age_debt(const struct watch *watch, uint32_t host, struct debt *debt) {
    const struct true_sides *sides = &watch->incidents.sides;
    const struct side_host *debtor = &sides->hosts[host];
    if (debtor->place != PLACE_MINORITY || watch->incidents.current.links_ns > debt->since_ns) {
        return;
    }
    debt->has_spread |=
        debt->since_ns + INCIDENT_SPREAD_PERIODS * watch->period_ns <= watch->now_ns;
    /* A new process knows that it was down, but not that the partition went on after its start. */
    if (debtor->has_list && debtor->list_ns + sides->notice_ns <= watch->now_ns) {
        debt->boots = watch->hosts[host].boots;
    }
}

static bool is_owed(const struct watch *watch, uint32_t host, const struct debt *debt) {
    const struct true_sides *sides = &watch->incidents.sides;
    const bool has_witness = sides->hosts[debt->witness].is_running &&
                             watch->hosts[debt->witness].boots == debt->witness_boots;
    return sides->hosts[host].is_running && !sides->hosts[host].is_evicted &&
           watch->hosts[host].boots == debt->boots &&
           (has_witness || (debt->has_spread && sides->lost_ns < debt->since_ns));
}

static void on_sample(struct watch *watch, void *state) {
    struct absences *own = state;
    const bool is_due =
        watch->incidents.current.begin_ns == 0 || incident_healed_for_ns(watch) >= watch->settle_ns;
    if (watch->incidents.judging != JUDGING_ON) {
        return;
    }
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        struct debt *debt = &own->hosts[host].debt;
        if (debt->since_ns == 0) {
            continue;
        }
        if (!is_due) {
            age_debt(watch, host, debt);
            continue;
        }
        if (is_owed(watch, host, debt)) {
            watch_report(watch, 24, host, SIM_NOBODY,
                         "was dead to the majority (n%u at %llu ms), but has counted no absence",
                         debt->witness, (unsigned long long)(debt->since_ns / NS_PER_MS));
        }
        *debt = (struct debt){0};
    }
}

const struct checker checker_absences = {.number = 24,
                                         .state_bytes = sizeof(struct absences),
                                         .init = init,
                                         .deinit = deinit,
                                         .on_change = on_change,
                                         .on_step = on_step,
                                         .on_absence = on_absence,
                                         .on_sample = on_sample};
