/* json_topology.c - see json_topology.h. */
#include "replication/admin/topology/json_topology.h"
#include "admin/common/json_tools.h"
#include "admin/common/topology_words.h"

#include <stdio.h>
#include <string.h>

enum { DOWN_NAMES_MAX = 10 };

static json_t *down_names(struct henge_topology *topology, uint32_t down) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    const size_t wanted = down < DOWN_NAMES_MAX ? down : DOWN_NAMES_MAX;
    json_t *names = json_array();
    for (size_t i = 0; json_array_size(names) < wanted &&
                       henge_topology_member_at(topology, i, &member) == HENGE_OK;
         i++) {
        if (member.status == HENGE_ROSTER_DOWN && member.weight + member.next_weight > 0) {
            json_append_text(names, member.name);
        }
    }
    return names;
}

/* The library reports 0 for a quantity that it does not know. */
static json_t *known_or_null(uint64_t quantity) {
    return quantity != 0 ? json_integer((json_int_t)quantity) : json_null();
}

static json_t *member_json(const struct henge_roster_member *member) {
    static const char *const statuses[] = {[HENGE_ROSTER_UP] = "UP",
                                           [HENGE_ROSTER_CATCHING_UP] = "CATCHING_UP",
                                           [HENGE_ROSTER_DOWN] = "DOWN"};
    static const char *const presences[] = {
        [HENGE_PRESENCE_RECORDED] = "recorded",   [HENGE_PRESENCE_SUSPECT] = "suspect",
        [HENGE_PRESENCE_GONE] = "gone",           [HENGE_PRESENCE_SILENT] = "silent",
        [HENGE_PRESENCE_RESTARTED] = "restarted", [HENGE_PRESENCE_OTHER_DISK] = "other_disk"};
    char notes[NOTES_BYTES];
    json_t *object = json_object();
    json_put_text(object, "name", member->name);
    json_put_text(object, "zone", member->zone);
    json_put_text(object, "tokens_of", member->tokens_of);
    json_put_u64(object, "weight", member->weight);
    json_put_u64(object, "next_weight", member->next_weight);
    json_put_bool(object, "owns_keys", member->owns_keys);
    json_put_text(object, "status", statuses[member->status]);
    json_put_u64(object, "status_epoch", member->status_epoch);
    json_put_bool(object, "is_empty", member->is_empty);
    json_put_bool(object, "is_lost", member->is_lost);
    json_put_bool(object, "is_fetching", member->is_fetching);
    json_put(object, "progress", json_real(member->progress));
    json_put_text(object, "presence", presences[member->presence]);
    json_put_bool(object, "is_in_other_zone", member->is_in_other_zone);
    json_put(object, "fetched_bytes", known_or_null(member->fetched_bytes));
    json_put_u64(object, "lag_seconds", member->lag_seconds);
    json_put_u64(object, "lag_keys", member->lag_keys);
    json_put_text(object, "notes", topology_member_notes(object, notes));
    topology_member_put_state(object);
    return object;
}

static json_t *change_json(struct henge_topology *topology,
                           const struct henge_topology_status *status) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    char text[DESCRIPTION_BYTES];
    if (status->change_epoch == 0) {
        return json_null();
    }
    json_t *moving = json_array();
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        if (member.weight != member.next_weight) {
            (void)json_array_append_new(moving, member_json(&member));
        }
    }
    topology_describe_change(moving, text);
    json_decref(moving);
    if (status->partitions == 0 && status->next_partitions != 0) {
        const size_t used = strlen(text);
        snprintf(text + used, sizeof(text) - used, "%sconverting to partitions",
                 used > 0 ? "; " : "");
    }
    json_t *change = json_pack("{sI sf sI}", "epoch", (json_int_t)status->change_epoch, "progress",
                               status->progress, "waiting_for", (json_int_t)status->waiting_for);
    json_put_text(change, "description", text);
    json_put(change, "moved_bytes", known_or_null(status->moved_bytes));
    json_put(change, "remaining_ms", known_or_null(status->remaining_ms));
    json_put_text(change, "transfer", topology_describe_transfer(change, text));
    return change;
}

json_t *json_topology_summary(struct henge_topology *topology) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    json_t *document = json_object();
    henge_topology_status(topology, &status);
    json_put_bool(document, "is_managed", status.epoch != 0);
    json_put_u64(document, "epoch", status.epoch);
    json_put_hex(document, "cluster_id", status.cluster_id);
    json_put_u64(document, "replicas", status.replicas);
    json_put_text(document, "placement", status.partitions != 0 ? "partitions" : "ring");
    json_put_u64(document, "partitions", status.partitions);
    json_put_u64(document, "next_partitions", status.next_partitions);
    json_put_u64(document, "members_count", status.members);
    json_put_u64(document, "down", status.down);
    json_put_u64(document, "catching_up", status.catching_up);
    json_put_u64(document, "empty", status.empty);
    json_put_u64(document, "unrecorded", status.unrecorded);
    json_put(document, "down_members", down_names(topology, status.down));
    json_put(document, "change", change_json(topology, &status));
    json_put_u64(document, "queued", status.queued);
    json_put_bool(document, "is_held", status.is_held);
    json_put_bool(document, "is_ready", status.is_ready);
    json_put_bool(document, "is_settled", status.is_settled);
    json_put_text(document, "store", henge_store_health_text(status.store));
    json_put_text(document, "store_reason", status.store_reason);
    json_put_text(document, "coordinator", status.coordinator);
    json_put_text(document, "advice", status.advice);
    return document;
}

json_t *json_topology(struct henge_topology *topology) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    json_t *document = json_topology_summary(topology);
    json_t *members = json_array();
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        (void)json_array_append_new(members, member_json(&member));
    }
    json_put(document, "store_members", json_topology_store_members(topology));
    json_put(document, "members", members);
    return document;
}

json_t *json_topology_member(struct henge_topology *topology, const char *name) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        if (strcmp(member.name, name) == 0) {
            return member_json(&member);
        }
    }
    return NULL;
}

json_t *json_topology_store_members(struct henge_topology *topology) {
    json_t *names = json_array();
    char name[HENGE_NAME_BYTES];
    for (size_t i = 0;
         i < STORE_MEMBERS_MAX && henge_topology_store_member_at(topology, i, name) == HENGE_OK;
         i++) {
        json_append_text(names, name);
    }
    return names;
}

void json_put_roster(json_t *ring, struct henge_topology *topology) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    json_t *by_name = json_object();
    size_t index;
    json_t *entry;
    json_array_foreach(json_object_get(ring, "members"), index, entry) {
        (void)json_object_set(by_name, json_text(entry, "name", ""), entry);
    }
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        entry = json_object_get(by_name, member.name);
        if (entry != NULL) {
            json_put_text(entry, "zone", member.zone);
            json_put_u64(entry, "weight", member.weight != 0 ? member.weight : member.next_weight);
        }
    }
    json_decref(by_name);
}

/* The current owners, as keys. NULL with a single replica, because nothing fails over then. */
static json_t *owners_of(struct henge_topology *topology) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    henge_topology_status(topology, &status);
    json_t *owners = status.replicas > 1 ? json_object() : NULL;
    for (size_t i = 0; owners != NULL && henge_topology_member_at(topology, i, &member) == HENGE_OK;
         i++) {
        if (member.weight > 0) {
            json_put_bool(owners, member.name, true);
        }
    }
    return owners;
}

json_t *json_topology_history(struct henge_topology *topology) {
    char description[DESCRIPTION_BYTES];
    json_t *owners = owners_of(topology);
    struct henge_history_entry entry = {.size_bytes = sizeof(entry)};
    json_t *document = json_object();
    json_t *history = json_array();
    for (size_t i = 0; henge_topology_history_at(topology, i, &entry) == HENGE_OK; i++) {
        json_t *object = json_object();
        json_put_u64(object, "epoch", entry.epoch);
        json_put_time(object, "time", entry.time_ms);
        json_put_u64(object, "time_ms", entry.time_ms);
        json_put_text(object, "proposer", entry.proposer);
        json_put_text(object, "summary", entry.summary);
        topology_describe_epoch(entry.summary, owners, description);
        json_put_text(object, "description", description);
        (void)json_array_insert_new(history, 0, object);
    }
    json_decref(owners);
    json_put(document, "history", history);
    return document;
}
