/* tools/sim/history/store/departures.c - see departures.h. */
#include "tools/sim/history/store/departures.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "henge/health.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/gate.h"
#include "tools/sim/history/store/procedures.h"
#include "tools/sim/history/store/repairs.h"

enum { WITHDRAWAL_PERIODS = 15, OVERLAP_PERIODS = 60, HANG_MS = 10000 };
enum { CHANGES_MAX = 3 /* of each kind */, STAGGER_PERIODS = 8 };

static void depart(struct cluster *cluster, struct server *server) {
    struct henge_node *node = machine_node(&server->machine);
    const uint32_t way = between(&cluster->random, 0, 2);
    if (way == 0) {
        procedure_begin_drain(cluster, server);
        return;
    }
    cluster_note(cluster, "  %s %s", server->machine.name,
                 way == 1 ? "gets the weight 0" : "reports that it is failing");
    const enum henge_status status =
        way == 1 ? henge_node_set_weight(node, 0) : henge_node_set_health(node, HENGE_FAILING);
    ASSERT(status == HENGE_OK);
}

static void come_back(struct cluster *cluster, struct server *server) {
    struct henge_node *node = machine_node(&server->machine);
    cluster_note(cluster, "  %s is made an owner again", server->machine.name);
    const bool is_back = henge_node_set_weight(node, 1) == HENGE_OK &&
                         henge_node_set_health(node, HENGE_HEALTHY) == HENGE_OK &&
                         henge_node_set_ring_state(node, HENGE_RING_ACTIVE) == HENGE_OK &&
                         henge_node_keep_ring_settings(node) == HENGE_OK;
    ASSERT(is_back);
    engine_of(server)->is_drained = false;
}

static size_t next_owners(struct server *server) {
    const struct henge_view *view;
    henge_reader_begin(server->machine.reader, &view);
    const size_t count = henge_ring_members_count(henge_view_ring(view, HENGE_RING_NEXT));
    henge_reader_end(server->machine.reader);
    return count;
}

void outage_depart_together(struct cluster *cluster) {
    const uint32_t members = cluster_side(cluster, 0).count;
    const uint32_t count = between(&cluster->random, members - STORE_REPLICAS + 1, members);
    const struct servers leavers = some_members(cluster, count, NULL);
    step_begin_outage(cluster, "too many members depart together");
    for (uint32_t i = 0; i < leavers.count; i++) {
        depart(cluster, leavers.all[i]);
    }
    cluster_wait(cluster, WITHDRAWAL_PERIODS + between(&cluster->random, 0, WRITE_PERIODS));
    if (next_owners(leavers.all[0]) < STORE_REPLICAS) {
        store_report(store_of(cluster), FINDING_QUORUM_LOST, "only %zu next owners remain",
                     next_owners(leavers.all[0]));
    }
    for (uint32_t i = 0; i < leavers.count; i++) {
        come_back(cluster, leavers.all[i]);
        cluster_wait(cluster, WITHDRAWAL_PERIODS);
    }
}

void outage_cancel_one_drain(struct cluster *cluster) {
    const struct servers leavers = some_members(cluster, 2, NULL);
    step_begin_outage(cluster, "one of two drains is cancelled");
    procedure_begin_drain(cluster, leavers.all[0]);
    procedure_begin_drain(cluster, leavers.all[1]);
    cluster_wait(cluster, OVERLAP_PERIODS);
    procedure_finish_drain(cluster, leavers.all[0]);
    cluster_wait(cluster, 1);
    come_back(cluster, leavers.all[1]);
    cluster_wait(cluster, WITHDRAWAL_PERIODS);
}

static void pause_briefly(struct cluster *cluster) {
    step_wait_up_to(cluster, chance(&cluster->random, 50) ? 0 : STAGGER_PERIODS);
}

void outage_overlap_changes(struct cluster *cluster) {
    struct random *random = &cluster->random;
    const uint32_t members = cluster_side(cluster, 0).count;
    const uint32_t drains =
        between(random, 0, min_of(members - STORE_REPLICAS, (uint32_t)CHANGES_MAX));
    struct servers leavers = some_members(cluster, drains, NULL);
    uint32_t joins = between(random, drains < 2 ? 2 - drains : 0, CHANGES_MAX);
    step_begin_outage(cluster, "joins and drains overlap");
    for (uint32_t begun = 0; begun < leavers.count || joins > 0; pause_briefly(cluster)) {
        if (between(random, 1, leavers.count - begun + joins) <= joins) {
            (void)act_add(cluster, ROLE_PLAIN, emptiest_zone(cluster, ROLE_PLAIN), 0);
            joins--;
        } else {
            procedure_begin_drain(cluster, leavers.all[begun++]);
        }
    }
    shuffle(random, &leavers);
    for (uint32_t i = 0; i < leavers.count; i++) {
        (chance(random, 25) ? come_back : procedure_finish_drain)(cluster, leavers.all[i]);
        pause_briefly(cluster);
    }
}

void outage_hang_disk(struct cluster *cluster) {
    struct server *hung = any_member(cluster);
    const struct servers next = some_members(cluster, 1, hung);
    struct gate_answer answer;
    cluster_note(cluster, "a disk hangs before a restart");
    step_hang(cluster, hung);
    cluster_wait_ms(cluster, HANG_MS);
    gate_await(store_of(cluster), &next, 0, 0, &answer);
    if (answer.allowed.count > 0) {
        act_stop(cluster, next.all[0], STOP_TERM);
        cluster_wait(cluster, 2);
        act_start(cluster, next.all[0], DISK_KEPT);
    }
    step_begin_outage(cluster, "the hung member is restarted");
    step_bring_back(cluster);
}
