/* membership/topology.c - connects a membership to topology record dissemination and to the census.
 * Their state is allocated on first use, so gossip mode pays only for a pointer. */
#include "membership/membership.h"
#include "membership/membership_internal.h"

/* Members that use a managed topology advertise this metadata key. */
static const char REPORT_KEY[] = "henge.topology";

/* Returns NULL if out of memory. */
static struct topology_spread *spread_of(struct membership *membership) {
    if (membership->topology == NULL) {
        membership->topology =
            topology_spread_create(&membership->state, &membership->anti_entropy.pulls.payloads);
    }
    return membership->topology;
}

static struct topology_id held_id(const struct membership *membership) {
    const struct topology_blob *record = membership_topology(membership);
    return record != NULL ? record->id : (struct topology_id){0};
}

const struct topology_blob *membership_topology(const struct membership *membership) {
    return membership->topology != NULL ? membership->topology->log.record : NULL;
}

const struct topology_diagnosis *
membership_topology_diagnosis(const struct membership *membership) {
    static const struct topology_diagnosis none;
    return membership->topology != NULL ? &membership->topology->diagnosis : &none;
}

enum henge_status membership_install_topology(struct membership *membership, uint64_t cluster_id,
                                              uint64_t epoch, const void *bytes, size_t size,
                                              uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    if (cluster_id == 0 || epoch == 0 || size == 0) {
        return HENGE_INVALID;
    }
    if (size > topology_record_bytes_max(&membership->state)) {
        return HENGE_FULL;
    }
    struct topology_spread *spread = spread_of(membership);
    return spread != NULL
               ? topology_spread_install(spread, &membership->state, cluster_id, epoch, bytes, size)
               : HENGE_NO_MEMORY;
}

void membership_topology_restored(struct membership *membership) {
    struct topology_spread *spread = spread_of(membership);
    if (spread != NULL) {
        spread->is_restored = true;
    }
}

enum henge_status membership_census_begin(struct membership *membership, enum census_kind kind,
                                          const uint64_t *name_hashes, uint32_t count,
                                          census_answer_function *on_answer, void *context,
                                          uint64_t now_ns) {
    struct topology_spread *spread = spread_of(membership);
    membership->state.now_ns = now_ns;
    if (spread == NULL) {
        return HENGE_NO_MEMORY;
    }
    if (spread->census != NULL) {
        return HENGE_BUSY;
    }
    spread->census =
        census_create(&membership->state, kind, name_hashes, count, on_answer, context);
    return spread->census != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

void membership_census_end(struct membership *membership) {
    if (membership->topology != NULL) {
        census_destroy(membership->topology->census, &membership->state);
        membership->topology->census = NULL;
    }
}

void topology_receive(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    struct wire_ring body;
    if (!incoming_validate(state, incoming, wire_topology_get(&incoming->reader, &body)) ||
        !node_state_is_active(state)) {
        return;
    }
    if ((body.flags & TOPOLOGY_CENSUS) != 0) {
        const struct topology_id held = held_id(membership);
        census_receive(membership->topology != NULL ? membership->topology->census : NULL, state,
                       &membership->anti_entropy.pulls.payloads, &held, incoming, &body);
    } else if (spread_of(membership) != NULL) {
        topology_spread_receive(membership->topology, state, incoming, &body);
    }
}

/* Checks one live member, a different one in each probe period. */
static bool finds_report(const struct node_state *state) {
    const struct table *table = &state->table;
    if (table->live_count == 0) {
        return false;
    }
    const uint64_t period = state->now_ns / state->settings.probe_period_ns;
    const struct record *record = member_at(state, table->live[period % table->live_count])->record;
    return record_metadata_get(record, REPORT_KEY) != NULL;
}

void topology_step(struct membership *membership) {
    struct node_state *state = &membership->state;
    /* No advertisement reaches a node whose datagrams are blocked, so it has to start polling. */
    if (state->is_udp_blocked &&
        (membership->topology == NULL || membership->topology->advertise_ns == TIME_NEVER) &&
        finds_report(state) && spread_of(membership) != NULL) {
        topology_spread_refresh(membership->topology, state);
    }
    if (membership->topology == NULL) {
        return;
    }
    topology_spread_step(membership->topology, state, membership->join.state == JOIN_IN_PROGRESS);
    if (membership_topology(membership) != NULL) {
        ring_spread_stop(&membership->ring_spread);
    }
}
