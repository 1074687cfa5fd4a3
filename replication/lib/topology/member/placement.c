/* placement.c - prevents a member from using a record whose placement does not
 * match the data that it has stored. Quorum reads would not find those keys, and DELETE would
 * remove them.
 *
 * The record contains every input of ownership except the ring salt, and the coordinator checks the
 * first epoch against the members' data (coordinator/checks/gossip_conversion.c). That leaves three
 * cases:
 *
 * - The application hashes its keys with a different function from the one that the record names.
 * - The salt has changed. The cluster's ID reveals that (coordinator/salt_tag.h). If 0.2.0 chose
 *   the ID, NAME.salt has a hash of the first salt with which this release was recorded as a
 *   member.
 * - A 0.2.0 coordinator has converted the cluster with the wrong number of replicas.
 *
 * The record also has the number of replicas and each member's vnodes, token choices, zone, region
 * and role, so those settings are ignored once it does. Another zone raises zone_mismatch. An
 * installed ring is adopted by a conversion, and has no effect afterwards. The rings of ring.roles
 * keep using tokens when the topology has partitions.
 *
 * 0.2.0 did not record the salt, so it must not change in the restart that upgrades a whole
 * cluster. If the record does not reveal that mistake, keys read as absent until the salt is
 * restored, although none is deleted. */
#include "ring/owned_digest.h"
#include "replication/lib/topology/coordinator/salt_tag.h"
#include "replication/lib/topology/member/topology_internal.h"
#include "services/transfers/marker.h"
#include "services/transfers/state_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PIN_BYTES = 64, PIN_FIELD_BYTES = 17, FENCES_MIN = 8 };
#define PIN_RETRY_NS (10 * NS_PER_S)

static const uint8_t NO_SALT[16];

/* --- NAME.salt: the cluster's ID, a hash of the salt, and assumed_epoch, in hexadecimal --- */

struct pin {
    uint64_t cluster_id, salt_hash, assumed_epoch;
};

static struct data_file pin_file(const struct henge_config *config) {
    struct data_file file = member_file_of(config);
    file.suffix = "salt";
    return file;
}

static uint64_t salt_hash(uint64_t cluster_id, const uint8_t salt[16]) {
    return hash64_pair(cluster_id, ring_rules_hash(salt, RING_ALGORITHM));
}

/* A file that is missing or malformed yields zeros. */
static struct pin pin_read(const struct henge_topology *topology) {
    const struct data_file file = pin_file(topology->env->config);
    char text[PIN_BYTES];
    char *end = text;
    struct pin pin = {0};
    if (data_file_read(&file, text, sizeof(text)) == HENGE_OK) {
        pin.cluster_id = strtoull(end, &end, 16);
        pin.salt_hash = strtoull(end, &end, 16);
        pin.assumed_epoch = strtoull(end, &end, 16);
    }
    return end == text + (size_t)3 * PIN_FIELD_BYTES - 1 ? pin : (struct pin){0};
}

static void pin_run(struct offload *offload) {
    struct pin_job *job = (struct pin_job *)offload;
    const struct data_file file = pin_file(job->config);
    char text[PIN_BYTES];
    const int size = snprintf(text, sizeof(text), "%016" PRIx64 " %016" PRIx64 " %016" PRIx64 "\n",
                              job->cluster_id, salt_hash(job->cluster_id, job->config->ring_salt),
                              job->assumed_epoch);
    job->is_written = data_file_write(&file, text, (size_t)size) == HENGE_OK;
    job->error = job->is_written ? 0 : errno;
}

/* An epoch that names this run shows that a majority has the same salt. */
static void pin_write(struct henge_topology *topology) {
    struct placement *placement = &topology->placement;
    struct pin_job *job = &placement->pin_job;
    if (offload_take(&job->offload)) {
        unsaved_files_note(&topology->env->counters->unsaved, &placement->is_pin_failing,
                           job->error);
    }
    if (job->offload.is_pending || job->is_written || placement->is_pinned ||
        topology->readiness.run_epoch == 0 || topology->env->config->data_dir[0] == '\0' ||
        salt_tag_exists(topology->record->cluster_id) || topology->now_ns < placement->pin_ns) {
        return;
    }
    job->config = topology->env->config;
    job->cluster_id = topology->record->cluster_id;
    job->assumed_epoch = placement->assumed_epoch;
    offload_begin(&job->offload, topology->offloading, pin_run);
    placement->pin_ns = topology->now_ns + PIN_RETRY_NS;
}

/* --- The key hash --- */

static bool hash_contradicts(struct henge_topology *topology,
                             const struct topology_record *record) {
    struct placement *placement = &topology->placement;
    placement->record_hash_id = record->hash_id;
    return record->hash_id != placement->hash.id && !topology->options.has_no_data;
}

static void hash_explain(const struct placement *placement, char reason[HENGE_REASON_BYTES]) {
    (void)snprintf(reason, HENGE_REASON_BYTES,
                   "the cluster places keys by key hash %u, but this member uses key hash %u "
                   "(0 is the default), under which it would not find them. Configure it like "
                   "the other members",
                   placement->record_hash_id, placement->hash.id);
}

bool topology_has_other_hash(const struct henge_topology *topology,
                             char reason_out[HENGE_REASON_BYTES]) {
    if (topology->placement.state != PLACEMENT_OTHER_HASH) {
        return false;
    }
    hash_explain(&topology->placement, reason_out);
    return true;
}

/* Also removes the pair that an earlier topology of this node may have left. */
enum henge_status placement_advertise_hash(struct henge_topology *topology) {
    const struct key_hash hash = topology->placement.hash;
    struct henge_member self;
    char text[24];
    view_enter(topology);
    const bool has_pair =
        henge_members_by_slot(topology->view, henge_view_self(topology->view), &self) == HENGE_OK &&
        henge_member_metadata_get(&self, KEY_HASH_METADATA_KEY) != NULL;
    view_leave(topology);
    (void)snprintf(text, sizeof(text), "%u %u", hash.id, hash.partitions_max);
    return hash.id == 0 && !has_pair
               ? HENGE_OK
               : henge_node_set_metadata(topology->node, KEY_HASH_METADATA_KEY,
                                         hash.id != 0 ? text : NULL);
}

/* --- The salt --- */

/* The fences of the latest ring change end at tokens of the rings, and tokens are salted. */
static enum henge_status fences_check(struct henge_topology *topology,
                                      const struct topology_record *record) {
    bool is_recent = false;
    for (uint32_t i = 0; i < record->fences_count; i++) {
        is_recent |= record->fences[i].epoch >= record->rings_epoch;
    }
    if (!is_recent || record->fences_count < FENCES_MIN || record->is_partitioned) {
        return HENGE_OK;
    }
    struct henge_ring *ring = topology_record_ring(
        &topology->memory, record, topology->env->config->ring_salt, HENGE_RING_CURRENT);
    if (ring == NULL) {
        return HENGE_NO_MEMORY;
    }
    bool has_token = false;
    for (uint32_t i = 0; i + 1 < record->fences_count && !has_token; i++) {
        const uint64_t until = record->fences[i].until;
        struct henge_ring_range range;
        has_token =
            henge_ring_range_at(ring, henge_ring_range_of(ring, until), &range) == HENGE_OK &&
            range.until == until;
    }
    ring_destroy(&topology->memory, ring);
    return has_token ? HENGE_OK : HENGE_CONFLICT;
}

static void salt_explain(bool was_unsalted, char reason[HENGE_REASON_BYTES]) {
    (void)snprintf(reason, HENGE_REASON_BYTES,
                   "ring_salt differs from the topology's, which would give all keys other owners. "
                   "%s",
                   was_unsalted
                       ? "The cluster has none: set ring_salt in the key file to 32 zeros"
                       : "Use the old key file, or a new one from 'henge keygen --like OLD'");
}

static enum henge_status pin_check(struct henge_topology *topology,
                                   const struct topology_record *saved, char *reason) {
    struct placement *placement = &topology->placement;
    const struct pin pin = pin_read(topology);
    placement->is_pinned = pin.cluster_id == saved->cluster_id;
    placement->assumed_epoch = placement->is_pinned ? pin.assumed_epoch : saved->rings_epoch;
    if (!placement->is_pinned) {
        const enum henge_status status = fences_check(topology, saved);
        if (status == HENGE_CONFLICT) {
            salt_explain(false, reason);
        }
        return status;
    }
    if (pin.salt_hash == salt_hash(pin.cluster_id, topology->env->config->ring_salt)) {
        return HENGE_OK;
    }
    salt_explain(pin.salt_hash == salt_hash(pin.cluster_id, NO_SALT), reason);
    if (pin.assumed_epoch == saved->rings_epoch) {
        const size_t used = strlen(reason);
        (void)snprintf(reason + used, HENGE_REASON_BYTES - used,
                       ". If this is the salt from before the upgrade, remove %s.salt",
                       topology->env->config->name);
    }
    return HENGE_CONFLICT;
}

static enum henge_status saved_digest_read(struct henge_topology *topology) {
    const struct henge_config *config = topology->env->config;
    struct henge_ring *ring;
    uint32_t replicas = 0;
    const enum henge_status status = state_file_ring(&topology->memory, config, &ring, &replicas);
    const uint32_t slot = ring != NULL ? henge_ring_slot_of(ring, config->name) : HENGE_NO_SLOT;
    if (slot != HENGE_NO_SLOT) {
        owned_digests_compute(ring, replicas, slot, 1, &topology->placement.saved_digest);
        topology->existing.was_replicated = henge_ring_members_count(ring) > 1;
    }
    henge_ring_destroy(ring);
    return status;
}

static void even_zones_explain(const struct topology_record *record,
                               char reason[HENGE_REASON_BYTES]) {
    if (record->has_even_zones) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "the topology was initialized with ring.even_zones = yes, which cannot be "
                       "changed. Restore that setting");
    } else {
        (void)snprintf(
            reason, HENGE_REASON_BYTES,
            "ring.even_zones cannot be enabled in an existing topology. Remove the "
            "setting, and run 'henge topology %s' to spread the replicas with their data",
            record->is_partitioned ? "rebalance" : "partition");
    }
}

enum henge_status placement_open(struct henge_topology *topology,
                                 const struct topology_record *saved,
                                 char reason[HENGE_REASON_BYTES]) {
    const struct henge_config *config = topology->env->config;
    if (saved == NULL) {
        return saved_digest_read(topology);
    }
    if (hash_contradicts(topology, saved)) {
        hash_explain(&topology->placement, reason);
        return HENGE_CONFLICT;
    }
    /* The record would prevail, but the other members would reject this one's join. */
    if (saved->has_even_zones != (config->ring_even_zones != 0)) {
        even_zones_explain(saved, reason);
        return HENGE_CONFLICT;
    }
    if (MUTANT(SALT_UNCHECKED)) {
        return HENGE_OK;
    }
    if (salt_tag_contradicts(saved->cluster_id, config->ring_salt)) {
        salt_explain(!salt_tag_contradicts(saved->cluster_id, NO_SALT), reason);
        return HENGE_CONFLICT;
    }
    return salt_tag_exists(saved->cluster_id) ? HENGE_OK : pin_check(topology, saved, reason);
}

/* --- Conversion --- */

bool placement_marker_digest(const struct henge_member *member, uint32_t *digest_out) {
    const char *role = member->role != NULL ? member->role : "";
    struct markers markers;
    markers_read(member, 0, &markers);
    if (markers.count == 0) {
        markers_read(member, (uint32_t)(hash64_text(role) ^ hash64_text("")), &markers);
    }
    const struct marker *unnamed = markers_find(&markers, 0);
    *digest_out = markers.count == 0 ? 0 : (unnamed != NULL ? unnamed : markers.all)->digest;
    return markers.count > 0;
}

void placement_describe(struct henge_topology *topology) {
    struct placement *placement = &topology->placement;
    struct henge_member self;
    if (henge_members_by_slot(topology->view, henge_view_self(topology->view), &self) != HENGE_OK ||
        !placement_marker_digest(&self, &placement->marker_digest)) {
        placement->marker_digest = 0;
    }
    if (!topology->options.has_no_data) {
        topology->report.digest = topology->link.has_transfers ? 0 : placement->saved_digest;
        topology->report.replicas = (uint8_t)topology->options.replicas;
    }
    existing_describe(topology);
}

/* Returns how many replicas this member's data had in gossip mode, if the record specifies a
 * different number for the same ring. Otherwise returns 0. */
static uint32_t other_replicas(const struct henge_topology *topology) {
    const struct placement *placement = &topology->placement;
    const struct topology_record *record = topology->record;
    const uint32_t digest =
        placement->marker_digest != 0 ? placement->marker_digest : placement->saved_digest;
    if (digest == 0 || topology->readiness.synced_epoch != 0 || !has_recorded_disk(topology) ||
        member_is_empty(topology->self) || topology->self->weight == 0 ||
        topology->options.has_no_data) {
        return 0;
    }
    const uint32_t replicas =
        owned_digest_replicas(henge_view_ring(topology->view, HENGE_RING_CURRENT),
                              henge_view_self(topology->view), digest, record->replicas);
    return replicas != record->replicas ? replicas : 0;
}

static enum placement_state check(struct henge_topology *topology) {
    if (hash_contradicts(topology, topology->record)) {
        return PLACEMENT_OTHER_HASH;
    }
    if (salt_tag_contradicts(topology->record->cluster_id, topology->env->config->ring_salt) &&
        !MUTANT(SALT_UNCHECKED)) {
        return PLACEMENT_OTHER_SALT;
    }
    topology->placement.other_replicas = other_replicas(topology);
    return topology->placement.other_replicas != 0 ? PLACEMENT_OTHER_REPLICAS : PLACEMENT_MATCHES;
}

bool placement_step(struct henge_topology *topology) {
    struct placement *placement = &topology->placement;
    const struct topology_record *record = topology->record;
    char text[HENGE_REASON_BYTES];
    topology->report.digest = topology->report.replicas = 0;
    topology->report.is_blank = false;
    if (placement->state == PLACEMENT_UNCHECKED) {
        placement->state = check(topology);
    }
    if (placement->state == PLACEMENT_MATCHES) {
        pin_write(topology);
        return existing_step(topology);
    }
    if (placement->state == PLACEMENT_OTHER_HASH) {
        hash_explain(placement, text);
    } else if (placement->state == PLACEMENT_OTHER_SALT) {
        salt_explain(!salt_tag_contradicts(record->cluster_id, NO_SALT), text);
    } else {
        (void)snprintf(text, sizeof(text),
                       "the cluster was converted with %u replicas, but the data has %u, so this "
                       "member serves and deletes nothing. Stop all members, delete the record "
                       "from the topology store, and convert again with topology.replicas = %u",
                       record->replicas, placement->other_replicas, placement->other_replicas);
    }
    log_problem(topology, &placement->log, HENGE_LOG_ERROR, text);
    return false;
}
