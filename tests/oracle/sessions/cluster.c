/* tests/oracle/sessions/cluster.c - the members of one seed, and random changes to them. Members
 * are forgotten within seconds, so their slots are reused. */
#include "henge/installed_ring.h"
#include "tests/oracle/sessions/oracle.h"
#include <stdio.h>
#include <stdlib.h>

static const char *const names[NAMES] = {"n0", "n1", "n2", "n3", "n4", "n5", "n6"};

int cluster_index_of(const char *name) {
    return name[1] - '0';
}

static void require(enum henge_status status) {
    if (status != HENGE_OK) {
        fprintf(stderr, "cannot set up the cluster: %s\n", henge_status_text(status));
        abort();
    }
}

uint64_t cluster_run(struct cluster *cluster) {
    return fleet_poll(&cluster->fleet, now_ns);
}

static void start(struct cluster *cluster, int index) {
    struct machine *machine = &cluster->machines[index];
    struct henge_config *config = &cluster->fleet.config;
    snprintf(machine->name, sizeof(machine->name), "%s", names[index]);
    machine_connect(&cluster->fleet, machine, (uint32_t)index);
    machine_configure(machine, config);
    config->random_seed++;
    machine_start(machine, config);
    cluster->has_left[index] = false;
    if (index > 0) {
        machine_join_through(machine, 0);
    }
}

void cluster_create(struct cluster *cluster, uint64_t seed) {
    struct henge_config config;
    *cluster = (struct cluster){.weight = 1, .installs_rings = draw(3) == 0};
    henge_config_init(&config, HENGE_PRESET_LAN);
    config.insecure = true;
    config.random_seed = seed << 16;
    config.members_max = SLOTS;
    config.receive_buffers = 128;
    config.vnodes = 8;
    config.suspicion_max_factor = 1;
    config.dead_shown_s = draw(2) == 0 ? 1 + draw(4) : 120;
    config.ring_removal_delay_ms = draw(3) == 0 ? draw(6000) : 0;
    fleet_init(&cluster->fleet, &(struct fleet_options){
                                    .kind = FLEET_ONE_RUNTIME, .hosts = NAMES, .config = &config});
    for (int i = 0, count = 1 + (int)draw(4); i < count; i++) {
        start(cluster, i);
    }
    cluster->reader = cluster->machines[0].reader;
    for (const uint64_t until_ns = now_ns + NS_PER_S; now_ns < until_ns;) {
        const uint64_t next_ns = cluster_run(cluster);
        now_ns = next_ns > now_ns ? next_ns : now_ns;
    }
    trace("dead_shown_s %u, ring.removal_delay_ms %u", config.dead_shown_s,
          config.ring_removal_delay_ms);
}

/* The ring may name members that are down or have never run. An empty one uninstalls it. */
static void install_ring(struct cluster *cluster) {
    struct henge_ring_member members[NAMES];
    size_t count = 0;
    const bool is_empty = draw(4) == 0;
    for (int i = 0; i < NAMES && !is_empty; i++) {
        if (draw(2) == 0) {
            members[count++] = (struct henge_ring_member){
                .size_bytes = sizeof(members[0]),
                .name = names[i],
                .vnodes = 8,
                .weight = 1,
                .ring_state = draw(2) == 0 ? HENGE_RING_ACTIVE : (enum henge_ring_state)draw(3)};
        }
    }
    trace("a ring of %zu members is installed", count);
    require(henge_node_install_ring(cluster->machines[0].node, ++cluster->installed_version,
                                    members, count, NULL, 0));
}

/* A member that is leaving is not evicted, because either could then reach the observer first. */
static void evict(struct cluster *cluster, int index) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(cluster->reader, &view);
    const bool is_listed = henge_members_find(view, names[index], &member) == HENGE_OK;
    henge_reader_end(cluster->reader);
    if (is_listed && member.status == HENGE_ALIVE && !cluster->has_left[index] &&
        henge_node_evict(cluster->machines[0].node, names[index]) == HENGE_OK) {
        trace("%s is evicted", names[index]);
        henge_reader_begin(cluster->reader, &view);
        require(henge_members_find(view, names[index], &member));
        henge_reader_end(cluster->reader);
        cluster->evicted[index] = member.generation;
    }
}

static void change_ring_settings(struct cluster *cluster, int index) {
    const uint32_t value = draw(3);
    if (draw(2) == 0) {
        trace("%s gets weight %u", names[index], value);
        cluster->weight = index == 0 ? value : cluster->weight;
        (void)!henge_node_set_weight(cluster->machines[index].node, value);
    } else {
        trace("%s is %s", names[index], henge_ring_state_text((enum henge_ring_state)value));
        (void)!henge_node_set_ring_state(cluster->machines[index].node,
                                         (enum henge_ring_state)value);
    }
}

void cluster_raise_weight(struct cluster *cluster, bool is_raised) {
    const uint32_t weight = cluster->weight + (is_raised ? 2 : 0);
    trace("%s gets weight %u", names[0], weight);
    require(henge_node_set_weight(cluster->machines[0].node, weight));
}

void cluster_change(struct cluster *cluster) {
    const int index = (int)draw(NAMES);
    const uint32_t choice = draw(10);
    if (cluster->installs_rings && draw(5) == 0) {
        install_ring(cluster);
    } else if (cluster->machines[index].node == NULL) {
        trace("%s starts", names[index]);
        start(cluster, index);
    } else if (index == 0 || choice < 3) {
        change_ring_settings(cluster, index);
    } else if (choice < 5) {
        trace("%s crashes", names[index]);
        machine_stop(&cluster->machines[index], MACHINE_OFF);
    } else if (choice < 7) {
        trace("%s restarts", names[index]);
        machine_stop(&cluster->machines[index], MACHINE_OFF);
        start(cluster, index);
    } else if (choice < 9) {
        trace("%s leaves", names[index]);
        cluster->has_left[index] = true;
        (void)!henge_node_leave(cluster->machines[index].node, 0);
    } else {
        evict(cluster, index);
    }
}
