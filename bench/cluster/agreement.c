/* bench/cluster/agreement.c - whether the nodes agree, and if not, why. See cluster.h. */
#include "bench/cluster/cluster.h"
#include <stdio.h>
#include <string.h>

enum { EXPLANATION_BYTES = 512 };

struct node_view {
    uint64_t members, ring; /* fingerprints */
};

static bool is_same(const struct node_view *one, const struct node_view *other, enum agreement on) {
    return one->members == other->members && (on == MEMBERS || one->ring == other->ring);
}

/* Returns false if the node is wrong about which members are up. */
static bool node_view_of(const struct henge_stats *stats, struct node_view *view_out) {
    *view_out = (struct node_view){stats->view_fingerprint, stats->ring_fingerprint};
    return stats->members_alive == cluster.up && stats->members_suspect == 0;
}

static bool node_view_get(uint32_t slot, struct node_view *view_out) {
    struct henge_stats stats;
    return node_stats(slot, &stats) && node_view_of(&stats, view_out);
}

/* Returns whether a running server has replaced this process. A generation is at least the time of
 * its start. */
static bool has_restarted_since(const struct henge_member *member) {
    char name[HENGE_NAME_BYTES];
    for (uint32_t host = own_nodes(); host < cluster.options.nodes; host++) {
        node_name(host, name);
        if (strcmp(name, member->name) == 0) {
            return member->generation < cluster.nodes[host].server_started_ms;
        }
    }
    return false;
}

static bool is_joining(const struct henge_member *member) {
    return member->status == HENGE_ALIVE &&
           ((member->weight > 0 && member->ring_state == HENGE_RING_JOINING) ||
            has_restarted_since(member));
}

/* Returns how many live servers have yet to join the node's ring, and the name of the first. A node
 * that has no reader in this process sees none. */
static uint32_t count_joining(uint32_t slot, char name_out[HENGE_NAME_BYTES]) {
    struct henge_reader *reader = cluster.nodes[slot].reader;
    const struct henge_view *view;
    struct henge_member member;
    uint32_t count = 0;
    if (reader == NULL) {
        return 0;
    }
    henge_reader_begin(reader, &view);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (is_joining(&member) && count++ == 0) {
            snprintf(name_out, HENGE_NAME_BYTES, "%s", member.name);
        }
    }
    henge_reader_end(reader);
    return count;
}

/* While all servers of a new store are JOINING, they stand in for the ring that has yet to form. */
static bool has_final_ring(uint32_t slot) {
    char name[HENGE_NAME_BYTES];
    return cluster.kind->ring_members(slot) == cluster.up &&
           (cluster.options.servers == 0 || count_joining(slot, name) == 0);
}

/* Called every few milliseconds, so the common answer, no, must be cheap: the node that differed
 * last is checked first. The thread pool is idle, so no node starts during the call. */
bool nodes_agree(enum agreement on) {
    static uint32_t cursor; /* the last node that differed */
    struct node_view first = {0, 0}, own;
    uint32_t asked = 0, slot = cursor;
    for (uint32_t i = 0; i < cluster.slots; i++, slot = (slot + 1) % cluster.slots) {
        if (!cluster.nodes[slot].is_up) {
            continue;
        }
        if (!node_view_get(slot, &own) || (asked > 0 && !is_same(&own, &first, on))) {
            cursor = slot;
            return false;
        }
        first = own;
        /* Equal rings may all be the one before the change. */
        if (asked++ == 0 && on == RINGS && cluster.options.has_readers && !has_final_ring(slot)) {
            return false;
        }
    }
    return true;
}

struct census {
    uint32_t queried;    /* members that cannot be queried, such as the routers, do not count */
    uint32_t agreeing;   /* those that have the majority's view */
    uint32_t first_slot; /* that was queried */
};

/* Finds the majority's view with the Boyer-Moore majority vote. */
static struct census take_census(void) {
    static struct node_view beliefs[NODES_MAX + SPARE];
    struct node_view most = {0, 0};
    struct henge_stats stats;
    struct census census = {0};
    uint32_t count = 0, lead = 0;
    for (uint32_t slot = 0; slot < cluster.slots; slot++) {
        const struct node_view *own = &beliefs[count];
        if (!node_stats(slot, &stats)) {
            continue;
        }
        census.first_slot = census.queried++ == 0 ? slot : census.first_slot;
        if (node_view_of(&stats, &beliefs[count])) {
            most = lead == 0 ? *own : most;
            lead = is_same(own, &most, RINGS) ? lead + 1 : lead - 1;
            count++;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        census.agreeing += is_same(&beliefs[i], &most, RINGS);
    }
    return census;
}

double agreed_share(void) {
    const struct census census = take_census();
    return census.queried > 0 ? (double)census.agreeing / census.queried : 1;
}

/* The nodes agree with each other, but their ring does not consist of the running members. */
static void explain_ring(uint32_t slot, char text[EXPLANATION_BYTES]) {
    char name[HENGE_NAME_BYTES];
    pthread_mutex_lock(&cluster.nodes[slot].lock);
    const uint32_t joining = count_joining(slot, name);
    pthread_mutex_unlock(&cluster.nodes[slot].lock);
    if (joining == 0) {
        snprintf(text, EXPLANATION_BYTES,
                 "all nodes have the same ring, but its members are not the running ones; a dead "
                 "member stays in it under a removal delay or the storage policy");
        return;
    }
    snprintf(text, EXPLANATION_BYTES, "%u member%s still joining the ring, such as %s%s", joining,
             joining == 1 ? " is" : "s are", name,
             cluster.options.outside > 0
                 ? "; a storage engine waits for data that the benchmark's nodes do not have, so "
                   "start it with --engine instead"
                 : "");
}

void agreement_fail(const char *what) {
    const struct census census = take_census();
    char text[EXPLANATION_BYTES];
    struct henge_stats stats;
    if (census.agreeing == census.queried) {
        explain_ring(census.first_slot, text);
    } else if (census.agreeing == 0 && node_stats(census.first_slot, &stats)) {
        snprintf(text, sizeof(text), "%u members should be alive, but n%u sees %u, and %u suspect",
                 cluster.up, census.first_slot, stats.members_alive, stats.members_suspect);
    } else {
        snprintf(text, sizeof(text), "only %u of %u nodes agree", census.agreeing, census.queried);
    }
    fprintf(stderr, "henge bench cluster: %s: not converged after %u s (--limit): %s\n", what,
            cluster.options.limit_s, text);
    cluster.has_failed = true;
}
