/* ring_report.c - see ring_report.h. */
#include "admin/json/ring_report.h"
#include "admin/common/json_tools.h"
#include "admin/json/json_view.h"
#include "admin/json/ring_load.h"

#include <henge/primary.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* An installed ring may name members that this node has never seen. */
static uint32_t slot_find(const struct henge_view *view, const struct henge_ring *ring,
                          const char *name) {
    struct henge_member member;
    const char *listed = henge_members_find(view, name, &member) == HENGE_OK
                             ? henge_ring_name(ring, member.slot)
                             : NULL;
    return listed != NULL && strcmp(listed, name) == 0 ? member.slot
                                                       : henge_ring_slot_of(ring, name);
}

/* Gives each of the "members" the share of the keys for which it is the primary in this epoch. */
static enum henge_status primaries_put(json_t *document, const struct henge_view *view) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    struct henge_ring_range range;
    size_t index;
    json_t *entry;
    double *shares = calloc((size_t)HENGE_NO_SLOT + 1, sizeof(*shares));
    if (shares == NULL) {
        return HENGE_NO_MEMORY;
    }
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        const uint64_t width = range.until - range.after;
        shares[henge_view_primary(view, range.until, NULL)] +=
            width == 0 && i == 0 ? 1.0 : (double)width * 0x1p-64;
    }
    json_array_foreach(json_object_get(document, "members"), index, entry) {
        const uint32_t slot = slot_find(view, ring, json_text(entry, "name", ""));
        json_put(entry, "primary_share", json_real(slot != HENGE_NO_SLOT ? shares[slot] : 0));
    }
    free(shares);
    return HENGE_OK;
}

/* A joiner is not among the "members", so these are listed separately. */
static enum henge_status next_replicas_put(json_t *document, const struct henge_view *view,
                                           uint32_t replicas) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_NEXT);
    struct ring_load load;
    const enum henge_status status = ring_load_measure(ring, replicas, NULL, &load);
    json_t *shares = json_object();
    for (uint32_t slot = 0; status == HENGE_OK && slot < load.slots; slot++) {
        const struct slot_load own = ring_load_of(&load, slot);
        if (own.replica_share > 0) {
            json_put(shares, henge_ring_name(ring, slot), json_real(own.replica_share));
        }
    }
    json_put(document, "next_replica_shares", shares);
    ring_load_release(&load);
    return status;
}

static enum henge_status managed_put(json_t *document, const struct henge_view *view,
                                     uint32_t replicas) {
    const bool is_changing = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)) !=
                             henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT));
    const enum henge_status status = primaries_put(document, view);
    return status == HENGE_OK && is_changing ? next_replicas_put(document, view, replicas) : status;
}

/* With partitions, a member may hold replicas without being the first owner of any range. Its zone
 * and weight come from json_put_roster or listed_put. */
static void replica_only_members_add(json_t *document, const struct ring_load *load) {
    for (uint32_t slot = 0; slot < load->slots; slot++) {
        const struct slot_load own = ring_load_of(load, slot);
        if (own.points == 0 && own.replica_share > 0) {
            json_t *entry =
                json_pack("{ss si si sf}", "zone", "", "weight", 0, "points", 0, "share", 0.0);
            json_put_text(entry, "name", henge_ring_name(load->ring, slot));
            (void)json_array_append_new(json_object_get(document, "members"), entry);
        }
    }
}

static void members_put(json_t *document, const struct henge_view *view,
                        const struct ring_load *load) {
    json_t *members = json_object_get(document, "members");
    const char *fullest = "";
    double balance = 0, peers_sum = 0;
    uint32_t peers_max = 0;
    size_t index;
    json_t *entry;
    json_array_foreach(members, index, entry) {
        const uint32_t slot = slot_find(view, load->ring, json_text(entry, "name", ""));
        const struct slot_load own = ring_load_of(load, slot);
        const double primary_load =
            ring_load_relative(load, slot, json_fraction(entry, "primary_share", own.share));
        json_put(entry, "replica_share", json_real(own.replica_share));
        json_put(entry, "replica_load", json_real(ring_load_ratio(load, slot)));
        json_put(entry, "primary_load", json_real(primary_load));
        json_put_u64(entry, "peers", own.peers);
        if (primary_load > balance) {
            balance = primary_load;
            fullest = json_text(entry, "name", "");
        }
        peers_max = own.peers > peers_max ? own.peers : peers_max;
        peers_sum += own.peers;
    }
    json_put(document, "primary_balance", json_real(balance));
    json_put_text(document, "primary_fullest", fullest);
    json_put_u64(document, "peers_max", peers_max);
    json_put(document, "peers_mean",
             json_real(peers_max > 0 ? peers_sum / (double)json_array_size(members) : 0));
}

static enum henge_status loads_put(json_t *document, const struct henge_view *view,
                                   uint32_t replicas, const json_t *weights, const char *absent) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    const uint64_t installed = henge_view_installed_version(view);
    const uint32_t partitions = henge_ring_partitions(ring);
    struct ring_load load;
    enum henge_status status =
        ring_load_measure(ring, replicas, partitions != 0 ? weights : NULL, &load);
    if (status == HENGE_OK && partitions != 0) {
        replica_only_members_add(document, &load);
    }
    if (status == HENGE_OK && henge_view_epoch(view) != 0) {
        status = managed_put(document, view, replicas);
    }
    if (status == HENGE_OK) {
        members_put(document, view, &load);
        /* An installed ring has its own zones, which may differ from the advertised ones. */
        struct henge_member fullest;
        const bool has_zone =
            installed == 0 && henge_members_by_slot(view, load.fullest, &fullest) == HENGE_OK;
        json_put_u64(document, "installed_version", installed);
        json_put_u64(document, "replicas", load.replicas);
        json_put_text(document, "placement_kind", partitions != 0 ? "partitions" : "ring");
        json_put_u64(document, "partitions", partitions);
        json_put_bool(document, "has_own_hash", henge_ring_has_own_hash(ring));
        ring_load_put_balance(document, &load, has_zone ? fullest.zone : NULL, absent);
    }
    ring_load_release(&load);
    return status;
}

static int compare_name(const void *name, const void *member) {
    return strcmp(name, ((const struct henge_ring_member *)member)->name);
}

/* Gives the "members" the zones and weights that the ring lists. */
static void listed_put(json_t *document, const struct henge_ring_spec *spec) {
    size_t index;
    json_t *entry;
    json_array_foreach(json_object_get(document, "members"), index, entry) {
        const struct henge_ring_member *member =
            bsearch(json_text(entry, "name", ""), spec->members, spec->members_count,
                    sizeof(*member), compare_name);
        if (member != NULL) {
            json_put_text(entry, "zone", member->zone);
            json_put_u64(entry, "weight", member->weight);
        }
    }
}

enum henge_status ring_report_load(json_t *document, const struct henge_view *view,
                                   uint32_t replicas, const json_t *weights, const char *absent) {
    struct henge_ring_spec *spec = NULL;
    enum henge_status status = henge_ring_partitions(henge_view_ring(view, HENGE_RING_CURRENT)) != 0
                                   ? henge_view_ring_spec(view, &spec)
                                   : HENGE_NOT_FOUND;
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? loads_put(document, view, replicas, weights, absent)
                                         : status;
    }
    json_t *listed = ring_load_weights(spec->members, spec->members_count);
    status = loads_put(document, view, spec->replicas, listed, absent);
    listed_put(document, spec);
    json_decref(listed);
    henge_ring_spec_destroy(spec);
    return status;
}

/* [{"role"}] for each role that has a dedicated ring. */
static json_t *roles_list(const struct henge_view *view, const struct henge_config *config) {
    char roles[HENGE_RING_ROLES_BYTES];
    json_t *list = json_array();
    snprintf(roles, sizeof(roles), "%s", config->ring_roles);
    for (char *rest = roles, *role; (role = strsep(&rest, ",")) != NULL;) {
        if (henge_view_ring_of_role(view, role, HENGE_RING_CURRENT) != NULL) {
            json_t *entry = json_object();
            json_put_text(entry, "role", role);
            (void)json_array_append_new(list, entry);
        }
    }
    return list;
}

static json_t *share_json(const struct henge_ring *ring, const char *name) {
    const uint32_t slot = ring != NULL ? henge_ring_slot_of(ring, name) : HENGE_NO_SLOT;
    return json_real(slot != HENGE_NO_SLOT ? henge_ring_ownership(ring, slot) : 0);
}

json_t *ring_report_member(const struct henge_view *view, const struct henge_config *config,
                           const char *name) {
    json_t *report = json_object();
    json_t *roles = roles_list(view, config);
    struct henge_member member;
    size_t index;
    json_t *entry;
    if (henge_members_find(view, name, &member) == HENGE_OK) {
        json_put(report, "record", json_member(&member));
    }
    json_put(report, "next_share", share_json(henge_view_ring(view, HENGE_RING_NEXT), name));
    json_put_u64(report, "removal_delay_ms", config->ring_removal_delay_ms);
    json_array_foreach(roles, index, entry) {
        const char *role = json_text(entry, "role", "");
        json_put(entry, "share",
                 share_json(henge_view_ring_of_role(view, role, HENGE_RING_CURRENT), name));
        json_put(entry, "next_share",
                 share_json(henge_view_ring_of_role(view, role, HENGE_RING_NEXT), name));
    }
    json_put(report, "roles", roles);
    return report;
}

void ring_report_key(json_t *document, const struct henge_view *view,
                     const struct henge_config *config, uint64_t hash, size_t count) {
    json_t *roles = roles_list(view, config);
    size_t index;
    json_t *entry;
    json_array_foreach(roles, index, entry) {
        const struct henge_ring *ring =
            henge_view_ring_of_role(view, json_text(entry, "role", ""), HENGE_RING_CURRENT);
        json_t *owners = json_array();
        struct henge_route route;
        if (ring != NULL && henge_ring_owners(ring, hash, count, &route) == HENGE_OK) {
            for (uint32_t i = 0; i < route.owners_count; i++) {
                json_append_text(owners, henge_ring_name(ring, route.owners[i].slot));
            }
        }
        json_put(entry, "owners", owners);
    }
    json_put_u64(document, "installed_version", henge_view_installed_version(view));
    json_put(document, "roles", roles);
}

void ring_report_kept_keys(json_t *former, const struct henge_view *view, uint32_t delay_ms) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    size_t index;
    json_t *member;
    if (henge_view_epoch(view) != 0 || delay_ms == 0) {
        return;
    }
    json_array_foreach(former, index, member) {
        if (strcmp(json_text(member, "status", ""), "DEAD") == 0 &&
            henge_ring_slot_of(ring, json_text(member, "name", "")) != HENGE_NO_SLOT) {
            json_put_u64(member, "keeps_keys_until_ms",
                         (uint64_t)json_number(member, "since_ms", 0) + delay_ms);
        }
    }
}
