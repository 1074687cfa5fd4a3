/* replication/bench/store/churn.c - the scenario in which something is always down or moving. */
#include "base/min_max.h"
#include "replication/bench/store/process.h"
#include "replication/bench/store/run.h"
#include <stdlib.h>
#include <string.h>

#define WATCH_NS (250 * NS_PER_MS)
enum { DELETED_SHARE = 16 };

/* A member that has failed for good. */
struct loss {
    const struct member *member;
    uint64_t failed_ns;
    uint64_t out_ns;             /* out_after_s after its down mark; TIME_NEVER before that */
    uint64_t began_ns, ended_ns; /* of its re-replication; 0: not yet */
};

struct churn {
    struct run *run;
    struct loss *losses;
    uint32_t losses_count, most_dead_owners;
    uint64_t rings[2]; /* the fingerprints at the previous check */
    uint64_t step_began_ns, longest_step_ns, longest_mark_ns;
};

/* A step lasts for as long as the current ring and a different next one stay the same. Returns
 * whether either has changed. */
static bool watch_steps(struct churn *churn) {
    struct cluster *cluster = &churn->run->cluster;
    const uint64_t current = henge_ring_fingerprint(observer_ring(cluster, HENGE_RING_CURRENT));
    const uint64_t next = henge_ring_fingerprint(observer_ring(cluster, HENGE_RING_NEXT));
    const bool has_changed = current != churn->rings[0] || next != churn->rings[1];
    if (churn->rings[0] != churn->rings[1]) {
        churn->longest_step_ns =
            max_of(churn->longest_step_ns, cluster->now_ns - churn->step_began_ns);
    }
    churn->step_began_ns = has_changed ? cluster->now_ns : churn->step_began_ns;
    churn->rings[0] = current;
    churn->rings[1] = next;
    return has_changed;
}

/* A member that the roster no longer lists is down, and has no weight. */
static struct henge_roster_member entry_of(struct cluster *cluster, const struct member *member) {
    struct henge_roster_member entry = {.size_bytes = sizeof(entry)};
    for (size_t i = 0; henge_topology_member_at(observer_topology(cluster), i, &entry) == HENGE_OK;
         i++) {
        if (strcmp(entry.name, member->name) == 0) {
            return entry;
        }
    }
    return (struct henge_roster_member){.status = HENGE_ROSTER_DOWN};
}

/* Re-replication has begun once the next ring gives one of its keys to another member. A join can
 * do that by chance, so the member must also have been taken out. */
static void watch_loss(struct run *run, struct loss *loss) {
    const struct henge_ring *current = observer_ring(&run->cluster, HENGE_RING_CURRENT);
    const struct henge_ring *next = observer_ring(&run->cluster, HENGE_RING_NEXT);
    const uint32_t slot = henge_ring_slot_of(current, loss->member->name);
    const uint32_t next_slot = henge_ring_slot_of(next, loss->member->name);
    uint32_t owned = 0, moving = 0;
    for (uint32_t i = run->clients.large_count; i < run->clients.keys_count; i++) {
        if (observer_is_owner(current, slot, run->clients.keys[i].hash)) {
            owned++;
            moving += !observer_is_owner(next, next_slot, run->clients.keys[i].hash);
        }
    }
    if (loss->began_ns == 0 && (moving > 0 || owned == 0) &&
        entry_of(&run->cluster, loss->member).next_weight == 0) {
        loss->began_ns = run->cluster.now_ns;
        cluster_log(&run->cluster, "the re-replication of %s has begun", loss->member->name);
    }
    loss->ended_ns = owned == 0 ? run->cluster.now_ns : 0;
}

static void watch(struct churn *churn) {
    const uint64_t now_ns = churn->run->cluster.now_ns;
    const bool has_changed = watch_steps(churn);
    uint32_t dead_owners = 0;
    for (struct loss *loss = churn->losses; loss < churn->losses + churn->losses_count; loss++) {
        if (loss->out_ns == TIME_NEVER &&
            entry_of(&churn->run->cluster, loss->member).status == HENGE_ROSTER_DOWN) {
            loss->out_ns = now_ns + churn->run->options->out_after_s * NS_PER_S;
            churn->longest_mark_ns = max_of(churn->longest_mark_ns, now_ns - loss->failed_ns);
        }
        if (loss->ended_ns == 0 && now_ns >= loss->out_ns &&
            (has_changed || now_ns <= loss->out_ns + 2 * WATCH_NS)) {
            watch_loss(churn->run, loss);
        }
        dead_owners += loss->ended_ns == 0;
    }
    churn->most_dead_owners =
        dead_owners > churn->most_dead_owners ? dead_owners : churn->most_dead_owners;
}

/* No cluster survives the permanent loss of two owners of a key, so such members are spared. */
static bool shares_keys_with_a_loss(struct run *run, const struct member *member) {
    for (enum henge_ring_which which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        const struct henge_ring *ring = observer_ring(&run->cluster, which);
        const uint32_t slot = henge_ring_slot_of(ring, member->name);
        for (uint32_t i = run->clients.large_count; i < run->clients.keys_count; i++) {
            const uint64_t hash = run->clients.keys[i].hash;
            if (observer_is_owner(ring, slot, hash) &&
                observer_owners_retired(&run->cluster, ring, hash) > 0) {
                return true;
            }
        }
    }
    return false;
}

static void replace_one(struct churn *churn) {
    enum { TRIES = 32 };
    struct run *run = churn->run;
    struct cluster *cluster = &run->cluster;
    for (uint32_t i = 0; i < TRIES; i++) {
        struct member *member = cluster_pick(cluster, ZONES);
        if (!shares_keys_with_a_loss(run, member)) {
            cluster_log(cluster, "%s fails for good", member->name);
            member->is_retired = true;
            member_kill(member, MEMBER_POWERLESS, TIME_NEVER);
            run_probe_member(run, member);
            churn->losses[churn->losses_count++] =
                (struct loss){.member = member, .failed_ns = cluster->now_ns, .out_ns = TIME_NEVER};
            (void)cluster_add(cluster, member->zone);
            return;
        }
    }
}

static uint64_t count_tombstones(struct run *run) {
    uint64_t count = 0;
    FOR_EACH_MEMBER(member, &run->cluster) {
        for (uint32_t i = 0; i < run->options->shards && !member->is_retired; i++) {
            count += disk_count_tombstones(&member->disks[i]);
        }
    }
    return count;
}

static bool has_no_tombstones(struct run *run) {
    return count_tombstones(run) == 0;
}

static void pass(struct churn *churn, uint64_t until_ns) {
    while (churn->run->cluster.now_ns < until_ns) {
        run_for(churn->run, WATCH_NS);
        watch(churn);
    }
}

static void add_loss_rows(const struct churn *churn) {
    struct results *results = &churn->run->results;
    const uint64_t now_ns = churn->run->cluster.now_ns;
    uint64_t delay_ns = 0, duration_ns = 0;
    for (uint32_t i = 0; i < churn->losses_count; i++) {
        const struct loss *loss = &churn->losses[i];
        const uint64_t out_ns = time_earlier(loss->out_ns, now_ns);
        delay_ns = max_of(delay_ns, (loss->began_ns != 0 ? loss->began_ns : now_ns) - out_ns);
        duration_ns = max_of(duration_ns, (loss->ended_ns != 0 ? loss->ended_ns : now_ns) - out_ns);
    }
    results_add(results, "permanent failures", churn->losses_count, "");
    results_add(results, "most dead owners at a time", churn->most_dead_owners, "");
    results_add_seconds(results, "failure to down mark, maximum", churn->longest_mark_ns);
    results_add_seconds(results, "out_after_s to start of re-replication, maximum", delay_ns);
    results_add_seconds(results, "out_after_s to end of re-replication, maximum", duration_ns);
    results_add_seconds(results, "longest step", churn->longest_step_ns);
}

/* The keys are deleted once the first failure has caused a change, so a tombstone can only be
 * collected amid the faults. */
static void run_faults(struct churn *churn) {
    struct run *run = churn->run;
    const uint64_t began_ns = run->cluster.now_ns, reboots = run->reboots;
    const uint32_t deleted = run->clients.large_count / DELETED_SHARE;
    run_set_reboots(run, true);
    for (uint32_t i = 0; i < 2 * run->options->churn_length; i++) {
        replace_one(churn);
        for (uint32_t j = 0; i == 1 && j < deleted; j++) {
            clients_probe(&run->clients, &run->clients.keys[j], HENGE_OP_DELETE);
        }
        pass(churn, began_ns + (i + 1) * run_copy_ns(run) / 2);
    }
    run_set_reboots(run, false);
    results_add(&run->results, "reboots", (double)(run->reboots - reboots), "");
    results_add(&run->results, "tombstones written", (double)deleted * REPLICAS, "");
    results_add(&run->results, "tombstones left when the faults stop",
                (double)count_tombstones(run), "");
}

static bool has_ended(struct run *run) {
    watch(run->churn);
    return run_is_settled(run);
}

void scenario_churn(struct run *run) {
    struct churn churn = {
        .run = run,
        .losses = process_allocate(2 * (size_t)run->options->churn_length, sizeof(struct loss))};
    run->churn = &churn;
    run_faults(&churn);
    const uint64_t stopped_ns = run->cluster.now_ns;
    if (run_until(run, has_ended, "time from then until every change has ended", stopped_ns)) {
        (void)run_until(run, has_no_tombstones, "time from then until no tombstone is left",
                        stopped_ns);
    }
    results_add(&run->results, "members whose change has not ended",
                observer_count_unsettled(&run->cluster), "");
    add_loss_rows(&churn);
    results_add(&run->results, "keys unavailable for 10 s with two owners up",
                (double)run->clients.counts.unavailable, "");
    run->churn = NULL;
    free(churn.losses);
}
