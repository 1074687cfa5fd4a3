/* tools/sim/history/judge/judge.c - see judge.h. */
#include "tools/sim/history/judge/judge.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "tools/sim/history/cluster/inspection.h"
#include "tools/sim/history/judge/checks.h"
#include "tools/sim/history/cluster/actions.h"
#include <string.h>

/* In periods. */
enum {
    POLL_PERIODS = 5,
    /* A node knows its side within 15 periods, and a new owner gets its vote within a few more. */
    SETTLE_PERIODS = 25,
    LISTS_PATIENCE = 200,
    /* Covers several removal delays in a row, and the warning about the dead after them. */
    PATIENCE = 600,
    EVICTION_PERIODS = 10
};

void judge_report(struct cluster *cluster, enum finding kind, const struct detail *detail) {
    struct findings *findings = &cluster->findings;
    cluster_note(cluster, "WRONG %s: %s", finding_kinds[kind].name, detail->text);
    if (findings->mask == 0) {
        findings->first = kind;
    }
    if ((findings->mask & 1U << kind) == 0) {
        findings->mask |= 1U << kind;
        memcpy(findings->details[kind], detail->text, sizeof(detail->text));
    }
}

static bool await(struct cluster *cluster, check_function *check, uint32_t patience,
                  struct detail *detail_out) {
    for (uint32_t waited = 0; !check(cluster, detail_out); waited += POLL_PERIODS) {
        if (waited >= patience) {
            return false;
        }
        cluster_wait(cluster, POLL_PERIODS);
    }
    return true;
}

/* A kind of finding that the history already has is not worth another long wait. */
bool judge_require(struct cluster *cluster, check_function *check, uint32_t patience,
                   enum finding kind) {
    struct detail detail;
    const bool is_known = (cluster->findings.mask & 1U << kind) != 0;
    const bool holds = await(cluster, check, is_known ? SETTLE_PERIODS : patience, &detail);
    if (!holds && !is_known) {
        judge_report(cluster, kind, &detail);
    }
    return holds;
}

static void change_fates(struct cluster *cluster, enum fate from, enum fate to) {
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        if (cluster->servers[i]->fate == from) {
            cluster->servers[i]->fate = to;
        }
    }
}

/* Each dead owner that has stopped counting uses up one new owner of its role. */
static void judge_exchanges(struct cluster *cluster) {
    for (uint32_t i = 0; i < cluster->servers_count && !cluster->shape.forgets_dead; i++) {
        struct server *server = cluster->servers[i];
        if (!server_is_dead(server) || !server_is_owner(server) || server->may_be_dropped ||
            is_awaited(cluster, server)) {
            continue;
        }
        server->may_be_dropped = true;
        if (cluster->substitutes[server->role] > 0) {
            cluster->substitutes[server->role]--;
            continue;
        }
        struct detail detail;
        snprintf(detail.text, sizeof(detail.text),
                 "no node waits for %s any more, although no owner of its role took its place",
                 server->machine.name);
        judge_report(cluster, FINDING_OWNER_DROPPED, &detail);
    }
    /* Once a majority has confirmed them, only the last to join can replace a later death. */
    for (enum role role = 0; role < ROLES && cluster_keeps_majority(cluster, 0, 0); role++) {
        cluster->substitutes[role] = min_of(cluster->substitutes[role], 1U);
    }
}

static bool is_removal_too_costly(const struct cluster *cluster) {
    const struct servers nodes = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < nodes.count; i++) {
        if (inspect_is_removal_too_costly(nodes.all[i]->machine.node)) {
            return true;
        }
    }
    return false;
}

static bool check_removals(struct cluster *cluster, struct detail *detail_out) {
    return check_no_replaced(cluster, detail_out) || is_removal_too_costly(cluster);
}

static void judge_removals(struct cluster *cluster) {
    struct detail detail;
    (void)judge_require(cluster, check_removals, PATIENCE, FINDING_REPLACED_KEPT);
    if (!check_no_replaced(cluster, &detail)) {
        change_fates(cluster, FATE_REPLACED, FATE_LOST);
    }
}

/* Call this when the nodes have had time to confirm their newcomers. */
static void note_votes(struct cluster *cluster) {
    const struct servers nodes = cluster_side(cluster, 0);
    bool has_majority = true;
    for (uint32_t i = 0; i < nodes.count; i++) {
        has_majority &= henge_node_has_majority(nodes.all[i]->machine.node);
    }
    for (uint32_t i = 0; i < nodes.count && has_majority; i++) {
        nodes.all[i]->may_lack_vote = false;
    }
}

static void note_recovery(struct cluster *cluster) {
    cluster_note(cluster, "all %u members read OK", cluster_count(cluster, FATE_MEMBER));
    change_fates(cluster, FATE_LOST, FATE_DEPARTED);
    change_fates(cluster, FATE_REPLACED, FATE_DEPARTED);
}

static void judge_agreement(struct cluster *cluster) {
    /* Two sides that have forgotten each other may each have dead owners left to forget. */
    const uint32_t patience = LISTS_PATIENCE + (cluster->shape.forgets_dead ? FORGET_PERIODS : 0);
    (void)judge_require(cluster, check_lists, patience, FINDING_LISTS_DIFFER);
    (void)judge_require(cluster, check_rings, PATIENCE, FINDING_RINGS_DIFFER);
    (void)judge_require(cluster, check_no_foreign, patience, FINDING_FOREIGN_MEMBER);
    (void)judge_require(cluster, check_no_departed, patience, FINDING_DEPARTED_COUNTS);
    note_votes(cluster);
}

void judge_review(struct cluster *cluster) {
    if (!judge_require(cluster, check_tables, PATIENCE, FINDING_TABLES_DIFFER)) {
        return;
    }
    cluster_wait(cluster, SETTLE_PERIODS);
    judge_agreement(cluster);
    judge_exchanges(cluster);
    /* A member that is down raises a warning, and can hold back the removal of others. */
    if (cluster_count(cluster, FATE_AWAY) > 0) {
        return;
    }
    if (cluster_count(cluster, FATE_LOST) == 0) {
        judge_removals(cluster);
    }
    const bool has_lost = cluster_count(cluster, FATE_LOST) > 0;
    if ((!has_lost || cluster->shape.forgets_dead) &&
        judge_require(cluster, check_health, PATIENCE,
                      has_lost ? FINDING_CACHE_STUCK : FINDING_NEEDS_REMEDY)) {
        note_recovery(cluster);
    }
}

void judge_partition(struct cluster *cluster, uint64_t begun_ns) {
    struct detail detail;
    if (!judge_require(cluster, check_tables, PATIENCE, FINDING_TABLES_DIFFER)) {
        return;
    }
    cluster_wait(cluster, SETTLE_PERIODS);
    const uint64_t periods =
        (cluster->fleet.now_ns - begun_ns) / NS_PER_MS / cluster->shape.period_ms;
    /* A cache that forgets its dead gives up this guarantee. */
    const bool may_have_forgotten = cluster->shape.forgets_dead && periods >= FORGET_PERIODS;
    if (!may_have_forgotten && !check_one_majority(cluster, &detail)) {
        judge_report(cluster, FINDING_TWO_MAJORITIES, &detail);
    }
}

/* Health first expects a member that has stopped to restart, and advises an eviction only later. */
static bool check_advice(struct cluster *cluster, struct detail *detail_out) {
    const struct servers nodes = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < nodes.count; i++) {
        if (advises_eviction(nodes.all[i])) {
            return true;
        }
    }
    return check_health(cluster, detail_out);
}

void judge_repair(struct cluster *cluster) {
    struct detail detail;
    const struct servers nodes = cluster_side(cluster, 0);
    /* No competent operator evicts while a running member is listed as dead. */
    if (!check_tables(cluster, &detail)) {
        return;
    }
    (void)await(cluster, check_advice, PATIENCE, &detail);
    const uint64_t first = random_below(&cluster->random, nodes.count);
    for (uint32_t i = 0; i < nodes.count; i++) {
        struct server *server = nodes.all[(first + i) % nodes.count];
        if (advises_eviction(server)) {
            act_evict_dead(cluster, server);
            cluster_wait(cluster, EVICTION_PERIODS);
        }
    }
    if (judge_require(cluster, check_health, PATIENCE, FINDING_REMEDY_FAILS)) {
        note_recovery(cluster);
        cluster_wait(cluster, SETTLE_PERIODS);
        judge_agreement(cluster);
    }
}

void judge_growth(struct cluster *cluster) {
    cluster_wait(cluster, DEAD_SHOWN_PERIODS);
    (void)judge_require(cluster, check_sizes, LISTS_PATIENCE, FINDING_GROWTH);
}
