/* tools/sim/report/impact_measures.c - see impact_measures.h. */
#include "tools/sim/report/impact_measures.h"
#include "base/clock.h"
#include "base/hash.h"
#include "membership/state/table.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>
#include <string.h>

struct observed_host {
    uint64_t ring_version;
    uint32_t absences;
    bool is_evicted; /* its current process, which may not know yet */
    bool is_exiting;
};

struct impact_measures {
    struct sim *sim;
    uint32_t count;
    struct impact *impact; /* NULL until measuring starts */
    struct copy_measures *copies;
    struct observed_host *hosts;
    uint64_t changed_ns; /* when the faults changed; TIME_NEVER if `impact` knows them */
    bool have_links_changed;
    struct ring_member *gathered;
    uint64_t *owners; /* of the ring that was read last */
    uint64_t owners_fingerprint;
};

/* The truth. */

static enum reach_state state_of(const void *context, uint32_t host) {
    const struct impact_measures *measures = context;
    const struct sim *sim = measures->sim;
    const struct observed_host *observed = &measures->hosts[host];
    if (!sim_is_up(sim, host) || observed->is_exiting ||
        sim_look(sim, host, host)->status >= HENGE_DEAD) {
        return REACH_DOWN;
    }
    if (sim_is_silent(sim, host)) {
        return REACH_SILENT;
    }
    return observed->is_evicted || sim_is_impaired(sim, host) ? REACH_IMPAIRED : REACH_WORKING;
}

static bool is_owner(const void *context, uint32_t host) {
    const struct impact_measures *measures = context;
    return sim_is_owner(measures->sim, host);
}

static bool delivers(const void *context, uint32_t from, uint32_t to) {
    const struct impact_measures *measures = context;
    return sim_delivers(measures->sim, from, to);
}

static void report_truth(struct impact_measures *measures) {
    const struct reach_truth truth = {measures, state_of, is_owner, delivers};
    impact_truth(measures->impact, &truth);
    if (measures->have_links_changed) {
        impact_links(measures->impact, &truth);
        measures->have_links_changed = false;
    }
    measures->changed_ns = TIME_NEVER;
}

/* One event may consist of many actions, so the faults are read once their instant is over. */
static void advance(struct impact_measures *measures) {
    const uint64_t now_ns = sim_now_ns(measures->sim);
    if (measures->changed_ns < now_ns) {
        report_truth(measures);
    }
    impact_advance(measures->impact, now_ns);
}

static void faults_changed(struct impact_measures *measures) {
    advance(measures);
    measures->changed_ns = sim_now_ns(measures->sim);
}

/* Observations. */

/* Large simulations build no rings, so this selects the members as the node has just done. */
static const uint64_t *owners_at(struct impact_measures *measures, uint32_t host) {
    const struct gossip_node *node = sim_gossip(measures->sim, host);
    measures->hosts[host].ring_version = node->rings.version;
    if (node->rings.fingerprint == measures->owners_fingerprint) {
        return measures->owners;
    }
    const struct ring_source source = gossip_node_ring_source(node, node->now_ns);
    const struct ring_content content = ring_content_of(&source, HENGE_RING_CURRENT, NULL, NULL);
    const size_t count = ring_content_gather(&source, &content, measures->gathered);
    memset(measures->owners, 0, member_set_words(measures->count) * sizeof(uint64_t));
    for (size_t i = 0; i < count; i++) {
        const struct ring_member *member = &measures->gathered[i];
        const uint32_t owner = sim_host_of_name_hash(measures->sim, hash64_text(member->name));
        member_set_put(measures->owners, owner, member->weight > 0);
    }
    measures->owners_fingerprint = content.fingerprint;
    return measures->owners;
}

/* Returns the host in the slot. */
static uint32_t report_route(struct impact_measures *measures, uint32_t host, uint32_t slot) {
    const struct gossip_node *node = sim_gossip(measures->sim, host);
    const uint32_t subject = sim_host_of_name_hash(
        measures->sim, membership_member(node->membership, slot)->record->name_hash);
    impact_route(measures->impact, host, subject, gossip_node_slot_state(node, slot));
    return subject;
}

static void start_host(struct impact_measures *measures, uint32_t host) {
    const struct gossip_node *node = sim_gossip(measures->sim, host);
    const struct table *table = membership_table(node->membership);
    measures->hosts[host] = (struct observed_host){.absences = node->views.absences};
    impact_start(measures->impact, host, owners_at(measures, host));
    copy_measures_boot(measures->copies, host);
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && gossip_node_slot_state(node, slot) != SLOT_SERVING) {
            report_route(measures, host, slot);
        }
    }
}

static void start(struct impact_measures *measures) {
    const uint64_t zones = sim_settings(measures->sim)->zones;
    if (measures->impact != NULL || sim_now_ns(measures->sim) == 0) {
        return;
    }
    measures->impact = impact_create(measures->count, zones > 0 ? (uint32_t)zones : 1);
    if (measures->impact == NULL) {
        sim_no_memory();
    }
    impact_advance(measures->impact, sim_now_ns(measures->sim));
    impact_mark(measures->impact);
    report_truth(measures);
    for (uint32_t host = 0; host < measures->count; host++) {
        if (sim_is_up(measures->sim, host)) {
            start_host(measures, host);
        }
    }
}

static void on_gossip_step(void *context, struct sim *sim, uint32_t host) {
    struct impact_measures *measures = context;
    if (measures->impact == NULL) {
        return;
    }
    const struct gossip_node *node = sim_gossip(sim, host);
    struct observed_host *observed = &measures->hosts[host];
    advance(measures);
    if (node->rings.version != observed->ring_version) {
        impact_ring(measures->impact, host, owners_at(measures, host));
    }
    copy_measures_step(measures->copies, host);
    if (node->views.absences != observed->absences) {
        observed->absences = node->views.absences;
        impact_absence(measures->impact, host);
    }
}

static void on_change(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change) {
    struct impact_measures *measures = context;
    const bool is_same =
        !change->is_new && !change->generation_changed && change->status == change->before_status;
    if (measures->impact == NULL || change->is_forgotten) {
        return;
    }
    copy_measures_change(measures->copies, host, change);
    if (is_same) {
        return;
    }
    if (change->slot == 0) { /* it has left, or joined again */
        faults_changed(measures);
        measures->hosts[host].is_evicted = false;
        return;
    }
    const struct member *member =
        membership_member(sim_gossip(sim, host)->membership, change->slot);
    advance(measures);
    const uint32_t subject = report_route(measures, host, change->slot);
    if (change->status == HENGE_DEAD && sim_is_up(sim, subject) &&
        member_generation(member) == member_generation(sim_look(sim, subject, subject))) {
        impact_death(measures->impact, host, subject);
    }
}

static void on_path(void *context, struct sim *sim, uint32_t host, uint32_t slot) {
    struct impact_measures *measures = context;
    (void)sim;
    if (measures->impact != NULL) {
        advance(measures);
        report_route(measures, host, slot);
    }
}

static void on_action(void *context, struct sim *sim, const struct sim_action *action,
                      bool is_end) {
    struct impact_measures *measures = context;
    (void)sim;
    (void)is_end;
    if (action->kind != SIM_START) {
        start(measures);
    }
    if (measures->impact != NULL) {
        advance(measures);
    }
    measures->have_links_changed |= sim_changes_links(action->kind);
    if (measures->impact == NULL) {
        return;
    }
    /* These take effect within their instant, so the truth cannot wait for its end. */
    if (action->kind == SIM_EVICT) {
        measures->hosts[action->amount].is_evicted = true;
        report_truth(measures);
    } else if (action->kind == SIM_LEAVE || action->kind == SIM_RESTART) {
        for (uint32_t i = 0; i < action->who.count; i++) {
            measures->hosts[action->who.first + i * action->who.step].is_exiting = true;
        }
        report_truth(measures);
    }
    if (action->kind != SIM_HINT) {
        faults_changed(measures);
    }
}

static void on_boot(void *context, struct sim *sim, uint32_t host, bool is_end) {
    struct impact_measures *measures = context;
    (void)sim;
    if (measures->impact == NULL) {
        return;
    }
    faults_changed(measures);
    if (!is_end) {
        start_host(measures, host);
    }
}

/* Detectors step regularly, so a change of the faults is read before the next one. */
static void on_step(void *context, struct sim *sim, uint32_t host) {
    struct impact_measures *measures = context;
    (void)sim;
    (void)host;
    if (measures->changed_ns != TIME_NEVER) {
        advance(measures);
    }
}

struct impact_measures *impact_measures_create(struct sim *sim) {
    struct impact_measures *measures = sim_zeroed(1, sizeof(*measures));
    const uint32_t count = sim_settings(sim)->hosts;
    *measures = (struct impact_measures){
        .sim = sim,
        .count = count,
        .copies = copy_measures_create(sim),
        .hosts = sim_zeroed(count, sizeof(*measures->hosts)),
        .changed_ns = TIME_NEVER,
        .gathered = sim_zeroed(count + 1, sizeof(*measures->gathered)),
        .owners = sim_zeroed(member_set_words(count), sizeof(*measures->owners)),
    };
    const struct sim_observer observer = {.context = measures,
                                          .on_change = on_change,
                                          .on_path = on_path,
                                          .on_gossip_step = on_gossip_step,
                                          .on_step = on_step,
                                          .on_action = on_action,
                                          .on_boot = on_boot};
    sim_observe(sim, &observer);
    return measures;
}

void impact_measures_destroy(struct impact_measures *measures) {
    impact_destroy(measures->impact);
    copy_measures_destroy(measures->copies);
    free(measures->hosts);
    free(measures->gathered);
    free(measures->owners);
    free(measures);
}

void impact_measures_mark(struct impact_measures *measures) {
    start(measures);
    if (measures->impact != NULL) {
        advance(measures);
        impact_mark(measures->impact);
        copy_measures_mark(measures->copies);
    }
}

struct request_shares impact_measures_take_worst(struct impact_measures *measures) {
    if (measures->impact == NULL) {
        return (struct request_shares){0};
    }
    advance(measures);
    return impact_take_worst_requests(measures->impact);
}

bool impact_measures_get(struct impact_measures *measures, struct impact_result *result_out,
                         struct copy_counts *copies_out) {
    if (measures->impact == NULL) {
        return false;
    }
    advance(measures);
    impact_finish(measures->impact, result_out);
    *copies_out = copy_measures_get(measures->copies);
    return true;
}
