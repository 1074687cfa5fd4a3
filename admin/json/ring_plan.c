/* ring_plan.c - see ring_plan.h. */
#include "admin/json/ring_plan.h"
#include "admin/common/json_tools.h"
#include "admin/json/ring_load.h"
#include "admin/json/table_plan.h"

#include <henge/config.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WEIGHT_MAX = 100, VNODES_MAX = 1000, OWNERS_DEFAULT = 3 };
enum { CHOOSERS_MAX = 256 }; /* each one builds a ring, so any further ones keep their tokens */

/* One of the two rings, and the load of each slot. */
struct side {
    struct henge_ring_member *members;
    size_t count;
    bool has_table;                               /* which refers to the members by index */
    uint8_t (*choices)[HENGE_RING_CHOICES_BYTES]; /* of the members that choose in the preview */
    size_t choosers_count;
    struct henge_ring *ring;
    struct ring_load load;
    uint32_t owners_per_key;
    uint32_t zones_per_key;
};

static const char *kind_text(json_type kind) {
    static const char *const texts[] = {[JSON_OBJECT] = "an object",
                                        [JSON_ARRAY] = "a list",
                                        [JSON_STRING] = "a string",
                                        [JSON_INTEGER] = "an integer",
                                        [JSON_REAL] = "a floating-point number",
                                        [JSON_TRUE] = "true",
                                        [JSON_FALSE] = "false",
                                        [JSON_NULL] = "null"};
    return texts[kind];
}

static bool is_of_kind(const json_t *value, json_type kind, const char *where, const char *key,
                       struct reason *reason) {
    return json_typeof(value) == kind || reason_set(reason, "%s%s: must be %s, not %s", where, key,
                                                    kind_text(kind), kind_text(json_typeof(value)));
}

/* True also if the key is missing. */
static bool has_kind(const json_t *object, json_type kind, const char *where, const char *key,
                     struct reason *reason) {
    const json_t *value = json_object_get(object, key);
    return value == NULL || is_of_kind(value, kind, where, key, reason);
}

/* Refuses values of a wrong type, which would otherwise be read as missing. */
static bool check_list(const json_t *request, const char *key, json_type kind,
                       struct reason *reason) {
    const json_t *list = json_object_get(request, key);
    size_t index;
    json_t *entry;
    if (!has_kind(request, JSON_ARRAY, "", key, reason)) {
        return false;
    }
    json_array_foreach(list, index, entry) {
        char where[32];
        snprintf(where, sizeof(where), "%s[%zu]", key, index);
        if (!is_of_kind(entry, kind, where, "", reason)) {
            return false;
        }
        snprintf(where, sizeof(where), "%s[%zu].", key, index);
        if (!has_kind(entry, JSON_STRING, where, "name", reason) ||
            !has_kind(entry, JSON_STRING, where, "zone", reason) ||
            !has_kind(entry, JSON_STRING, where, "region", reason) ||
            !has_kind(entry, JSON_INTEGER, where, "vnodes", reason) ||
            !has_kind(entry, JSON_INTEGER, where, "weight", reason)) {
            return false;
        }
    }
    return true;
}

/* Replaces the entry's text with the value that a member with this setting would have. */
static bool parse_setting(json_t *entry, const char *key, struct henge_config *config,
                          const char *field, struct reason *reason) {
    const char *text = json_text(entry, key, NULL);
    char problem[HENGE_REASON_BYTES];
    if (text == NULL) {
        return true;
    }
    if (henge_config_set(config, key, text, problem, sizeof(problem)) != HENGE_OK) {
        return reason_set(reason, "no member can have this %s", problem);
    }
    json_put_text(entry, key, field);
    return true;
}

static bool parse_settings(const json_t *entries, struct reason *reason) {
    struct henge_config config;
    size_t index;
    json_t *entry;
    henge_config_init(&config, HENGE_PRESET_LAN);
    json_array_foreach(entries, index, entry) {
        if (!parse_setting(entry, "name", &config, config.name, reason) ||
            !parse_setting(entry, "zone", &config, config.zone, reason) ||
            !parse_setting(entry, "region", &config, config.region, reason)) {
            return false;
        }
    }
    return true;
}

static struct henge_ring_member *find(const struct side *side, const char *name) {
    for (size_t i = 0; i < side->count; i++) {
        if (strcmp(side->members[i].name, name) == 0) {
            return &side->members[i];
        }
    }
    return NULL;
}

/* -1: not a weight. */
static int64_t weight_of(const json_t *entry) {
    const int64_t weight = json_number(entry, "weight", 1);
    return weight < 0 || weight > WEIGHT_MAX ? -1 : weight;
}

static bool remove_all(struct side *side, const json_t *names, struct reason *reason) {
    size_t index;
    json_t *entry;
    json_array_foreach(names, index, entry) {
        const char *name = json_string_value(entry);
        struct henge_ring_member *member = find(side, name);
        if (member == NULL) {
            return reason_set(reason, "remove: no member \"%.64s\" is in the ring", name);
        }
        if (side->has_table) {
            member->weight = 0;
        } else {
            *member = side->members[--side->count];
        }
    }
    return true;
}

static bool weigh_all(struct side *side, const json_t *entries, struct reason *reason) {
    size_t index;
    json_t *entry;
    json_array_foreach(entries, index, entry) {
        const char *name = json_text(entry, "name", "");
        struct henge_ring_member *member = find(side, name);
        if (member == NULL) {
            return reason_set(reason, "weight: no member \"%.64s\" is in the ring", name);
        }
        if (weight_of(entry) < 0 || json_object_get(entry, "weight") == NULL) {
            return reason_set(reason, "weight: \"%.64s\" needs a weight from 0 to %d", name,
                              WEIGHT_MAX);
        }
        member->weight = (uint16_t)weight_of(entry);
    }
    return true;
}

static void place(struct henge_ring_member *member, const json_t *entry) {
    member->zone = json_text(entry, "zone", member->zone);
    member->region = json_text(entry, "region", member->region);
    member->vnodes = (uint16_t)json_number(entry, "vnodes", member->vnodes);
}

/* An entry without a name applies to all members. */
static bool place_all(struct side *side, const json_t *entries, struct reason *reason) {
    size_t index;
    json_t *entry;
    json_array_foreach(entries, index, entry) {
        const char *name = json_text(entry, "name", NULL);
        const int64_t vnodes = json_number(entry, "vnodes", 1);
        if (name != NULL && find(side, name) == NULL) {
            return reason_set(reason, "no member \"%.64s\" is in the ring", name);
        }
        if (vnodes < 1 || vnodes > VNODES_MAX) {
            return reason_set(reason, "vnodes must be 1 to %d", VNODES_MAX);
        }
        for (size_t i = 0; i < side->count; i++) {
            if (name == NULL || strcmp(side->members[i].name, name) == 0) {
                place(&side->members[i], entry);
            }
        }
    }
    return true;
}

static bool has_table(const struct ring_plan *plan) {
    return plan->installed != NULL && plan->installed->table != NULL;
}

/* A table has its own number of owners, of which the stores may use only the first ones. */
static size_t table_owners(const struct ring_plan *plan) {
    const uint32_t listed = plan->installed->replicas, stored = plan->stores_replicas;
    return stored != 0 && stored < listed ? stored : listed;
}

/* Returns what the cluster's member of that name advertises, or else the defaults. All owners in a
 * table have one role, and a table without a role stays so. */
static struct henge_ring_member member_to_add(const struct ring_plan *plan, const char *name) {
    const char *role = has_table(plan) ? plan->members[plan->installed->table[0]].role : NULL;
    struct henge_ring_member member = {.size_bytes = sizeof(member),
                                       .name = name,
                                       .zone = "",
                                       .role = role,
                                       .vnodes = plan->vnodes};
    for (size_t i = 0; plan->advertised != NULL && i < plan->advertised->members_count; i++) {
        if (strcmp(plan->advertised->members[i].name, name) == 0) {
            member = plan->advertised->members[i];
        }
    }
    member.role = role != NULL && role[0] == '\0' ? role : member.role;
    member.weight = member.weight > 0 ? member.weight : 1;
    member.ring_state = HENGE_RING_ACTIVE;
    return member;
}

static bool add_all(struct side *side, const struct ring_plan *plan, const json_t *entries,
                    struct reason *reason) {
    size_t index;
    json_t *entry;
    json_array_foreach(entries, index, entry) {
        const char *name = json_text(entry, "name", "");
        if (find(side, name) != NULL) {
            return reason_set(reason, "add: \"%.64s\" is already a member", name);
        }
        if (name[0] == '\0' || weight_of(entry) < 0) {
            return reason_set(reason, "add: \"%.64s\" needs a name, and a weight from 0 to %d",
                              name, WEIGHT_MAX);
        }
        struct henge_ring_member member = member_to_add(plan, name);
        member.zone = json_text(entry, "zone", member.zone);
        member.weight = (uint16_t)json_number(entry, "weight", member.weight);
        side->members[side->count++] = member;
    }
    return true;
}

static bool side_init(struct side *side, const struct ring_plan *plan, size_t added,
                      struct reason *reason) {
    const size_t capacity = plan->count + added + 1; /* calloc(0) may return NULL */
    side->members = calloc(capacity, sizeof(*side->members));
    if (side->members == NULL) {
        return reason_set(reason, "out of memory");
    }
    if (plan->count > 0) {
        memcpy(side->members, plan->members, plan->count * sizeof(*plan->members));
    }
    side->count = plan->count;
    side->has_table = has_table(plan);
    return true;
}

static void side_deinit(struct side *side) {
    henge_ring_destroy(side->ring);
    free(side->members);
    free(side->choices);
    ring_load_release(&side->load);
}

static bool side_measure(struct side *side, size_t owners, struct reason *reason) {
    struct henge_route route;
    json_t *weights = side->has_table ? ring_load_weights(side->members, side->count) : NULL;
    const enum henge_status status = ring_load_measure(side->ring, owners, weights, &side->load);
    json_decref(weights);
    if (status != HENGE_OK) {
        return reason_set(reason, "the ring cannot be built: %s", henge_status_text(status));
    }
    /* The numbers are the same for each key, except in a table that breaks the zone rule. */
    if (henge_ring_owners(side->ring, 0, owners, &route) == HENGE_OK) {
        side->owners_per_key = route.owners_count;
        side->zones_per_key = route.zones_count;
    }
    return true;
}

static bool side_build(struct side *side, const struct ring_plan *plan, struct reason *reason) {
    /* NOLINTNEXTLINE(*unix.Malloc): side_deinit frees the members */
    const enum henge_status status =
        henge_ring_build(plan->parameters, side->members, side->count, &side->ring);
    return status == HENGE_OK ||
           reason_set(reason, "the ring cannot be built: %s", henge_status_text(status));
}

/* The largest load divided by the member's part of all points, or of all weights. */
static double balance(const struct side *side) {
    double worst = 0;
    for (uint32_t slot = 0; slot < side->count; slot++) {
        const double load =
            ring_load_relative(&side->load, slot, ring_load_of(&side->load, slot).share);
        worst = load > worst ? load : worst;
    }
    return worst;
}

static json_t *side_json(const struct side *side) {
    json_t *object = json_object();
    json_put_hex(object, "ring_fingerprint", henge_ring_fingerprint(side->ring));
    json_put_u64(object, "members_count", henge_ring_members_count(side->ring));
    json_put_u64(object, "points", henge_ring_points_count(side->ring));
    json_put_u64(object, "owners_per_key", side->owners_per_key);
    json_put_u64(object, "zones_per_key", side->zones_per_key);
    json_put(object, "balance", json_real(balance(side)));
    const uint32_t fullest = side->load.fullest;
    ring_load_put_balance(object, &side->load,
                          fullest < side->count ? side->members[fullest].zone : NULL, NULL);
    return object;
}

static void put_load(json_t *object, const char *when, const struct side *side,
                     const struct henge_ring_member *member) {
    const struct slot_load load = ring_load_of(
        &side->load, member == NULL ? HENGE_NO_SLOT : (uint32_t)(member - side->members));
    char key[32];
    snprintf(key, sizeof(key), "weight_%s", when);
    json_put_u64(object, key, member == NULL ? 0 : member->weight);
    snprintf(key, sizeof(key), "share_%s", when);
    json_put(object, key, json_real(load.share));
    snprintf(key, sizeof(key), "replicas_%s", when);
    json_put(object, key,
             json_real(load.replica_share > 0 ? load.replica_share / side->load.replicas : 0));
}

static void append_member(json_t *list, const struct side *before, const struct side *after,
                          const char *name) {
    const struct henge_ring_member *old = find(before, name);
    const struct henge_ring_member *new = find(after, name);
    json_t *object = json_object();
    json_put_text(object, "name", name);
    json_put_text(object, "zone", new != NULL ? new->zone : old->zone);
    put_load(object, "before", before, old);
    put_load(object, "after", after, new);
    (void)json_array_append_new(list, object);
}

static json_t *members_json(const struct side *before, const struct side *after) {
    json_t *list = json_array();
    for (size_t i = 0; i < before->count; i++) {
        append_member(list, before, after, before->members[i].name);
    }
    for (size_t i = 0; i < after->count; i++) {
        if (find(before, after->members[i].name) == NULL) {
            append_member(list, before, after, after->members[i].name);
        }
    }
    return list;
}

static json_t *compare(const struct side *before, const struct side *after, size_t owners) {
    json_t *document = json_object();
    json_put_u64(document, "count", owners);
    ring_load_put_moves(document, before->ring, after->ring, owners);
    json_put(document, "before", side_json(before));
    json_put(document, "after", side_json(after));
    json_put(document, "members", members_json(before, after));
    return document;
}

static bool new_members_choose(const struct ring_plan *plan) {
    bool has_choices = plan->has_token_choices;
    for (size_t i = 0; i < plan->count; i++) {
        has_choices |= plan->members[i].choices_bytes > 0;
    }
    return has_choices;
}

/* Lets the member choose as a node does, among the first `count`. Returns false if that fails. */
static bool choose(struct side *side, const struct ring_plan *plan, size_t count, size_t index,
                   uint32_t kept, struct reason *reason) {
    struct henge_ring_parameters parameters = *plan->parameters;
    parameters.which = HENGE_RING_NEXT;
    uint8_t *choices = side->choices[side->choosers_count++];
    const enum henge_status status =
        henge_ring_choose_tokens(&parameters, side->members, count, index, kept, choices);
    if (status != HENGE_OK) {
        return reason_set(reason, "the ring cannot be built: %s", henge_status_text(status));
    }
    side->members[index].choices = choices;
    side->members[index].choices_bytes = HENGE_RING_CHOICES_BYTES;
    return true;
}

/* Members that have chosen before do so for a higher weight. Then the last `added` members join,
 * one at a time. */
static bool choose_all(const struct side *before, struct side *after, const struct ring_plan *plan,
                       size_t added, struct reason *reason) {
    const size_t staying = after->count - added;
    const bool do_joiners_choose = new_members_choose(plan);
    bool is_good = true;
    after->choices = calloc(CHOOSERS_MAX, sizeof(*after->choices));
    if (after->choices == NULL) {
        return reason_set(reason, "out of memory");
    }
    for (size_t i = 0; is_good && i < after->count && after->choosers_count < CHOOSERS_MAX; i++) {
        const struct henge_ring_member *member = &after->members[i];
        if (i >= staying && do_joiners_choose && member->weight > 0) {
            is_good = choose(after, plan, i + 1, i, 0, reason);
        } else if (i < staying && member->choices_bytes > 0) {
            const uint16_t old_weight = find(before, member->name)->weight;
            const uint32_t had = (uint32_t)member->vnodes * old_weight;
            const uint32_t chosen = 2 * (uint32_t)member->choices_bytes;
            const uint32_t kept = had > chosen ? had : chosen;
            is_good = member->weight <= old_weight || choose(after, plan, staying, i, kept, reason);
        }
    }
    return is_good;
}

/* Why the real change may move other keys than the preview, or NULL if it is exact. */
static const char *inexactness(const struct ring_plan *plan, const struct side *after) {
    if (plan->source == RING_PLAN_MANAGED) {
        return "it starts from what the listed members advertise, which may differ from the "
               "managed topology; 'henge topology drain', 'out', 'weight' and 'replace' with "
               "--dry-run are exact";
    }
    for (size_t i = 0; i < after->count; i++) {
        if (after->members[i].ring_state != HENGE_RING_ACTIVE && after->members[i].weight > 0) {
            return "it leaves out the joins and drains that are in progress; repeat it once they "
                   "have ended";
        }
    }
    return after->choosers_count > 0
               ? "it assumes that members choose their new tokens (ring.token_choices) one at a "
                 "time and after any removals; another order gives other tokens"
               : NULL;
}

static void put_exactness(json_t *document, const char *cause) {
    json_put_bool(document, "is_estimate", cause != NULL);
    if (cause != NULL) {
        json_put(document, "warning", json_sprintf("this preview is an estimate: %s", cause));
    }
}

static bool sides_make(struct side *before, struct side *after, const struct ring_plan *plan,
                       json_t *request, struct reason *reason) {
    const json_t *added = json_object_get(request, "add");
    return parse_settings(added, reason) &&
           parse_settings(json_object_get(request, "placements"), reason) &&
           side_init(before, plan, 0, reason) &&
           side_init(after, plan, json_array_size(added), reason) &&
           weigh_all(after, json_object_get(request, "weights"), reason) &&
           remove_all(after, json_object_get(request, "remove"), reason) &&
           add_all(after, plan, added, reason) &&
           place_all(after, json_object_get(request, "placements"), reason) &&
           (plan->source != RING_PLAN_GOSSIP ||
            choose_all(before, after, plan, json_array_size(added), reason));
}

/* Builds the rings of both sides. Returns the fields that only this kind of ring has, or NULL. */
static json_t *sides_build(struct side *before, struct side *after, const struct ring_plan *plan,
                           const json_t *request, struct reason *reason) {
    if (has_table(plan)) {
        struct henge_ring_spec changed = *plan->installed;
        changed.members = after->members;
        changed.members_count = after->count;
        const struct table_plan table = {plan->parameters, plan->installed, plan->version,
                                         table_owners(plan)};
        return table_plan_json(&table, &changed, json_flag(request, "with_file"), &before->ring,
                               &after->ring, reason);
    }
    if (plan->installed != NULL && plan->installed->tokens_count > 0) {
        reason_set(reason, "the installed ring has explicit tokens, which henge cannot choose; "
                           "edit the file from 'henge ring --export', and preview it with "
                           "'henge ring install --dry-run'");
        return NULL;
    }
    if (json_flag(request, "with_file")) {
        reason_set(reason, "--export needs an installed table of partitions; for any other ring, "
                           "edit the file from 'henge ring --export'");
        return NULL;
    }
    return side_build(before, plan, reason) && side_build(after, plan, reason) ? json_object()
                                                                               : NULL;
}

json_t *ring_plan_json(const struct ring_plan *plan, const json_t *request,
                       struct reason *reason_out) {
    if (!has_kind(request, JSON_INTEGER, "", "count", reason_out) ||
        !check_list(request, "add", JSON_OBJECT, reason_out) ||
        !check_list(request, "remove", JSON_STRING, reason_out) ||
        !check_list(request, "placements", JSON_OBJECT, reason_out) ||
        !check_list(request, "weights", JSON_OBJECT, reason_out)) {
        return NULL;
    }
    const int64_t owners = has_table(plan) ? (int64_t)table_owners(plan)
                                           : json_number(request, "count", OWNERS_DEFAULT);
    if (owners < 1 || owners > HENGE_ROUTE_OWNERS_MAX) {
        reason_set(reason_out, "the number of owners must be 1 to %d", HENGE_ROUTE_OWNERS_MAX);
        return NULL;
    }
    json_t *parsed = json_deep_copy(request); /* the sides point into it */
    if (parsed == NULL) {
        reason_set(reason_out, "out of memory");
        return NULL;
    }
    struct side before = {0};
    struct side after = {0};
    json_t *document = NULL;
    json_t *extra = sides_make(&before, &after, plan, parsed, reason_out)
                        ? sides_build(&before, &after, plan, request, reason_out)
                        : NULL;
    if (extra != NULL && side_measure(&before, (size_t)owners, reason_out) &&
        side_measure(&after, (size_t)owners, reason_out)) {
        document = compare(&before, &after, (size_t)owners);
        put_exactness(document, inexactness(plan, &after));
        (void)json_object_update(document, extra);
    }
    json_decref(extra);
    side_deinit(&before);
    side_deinit(&after);
    json_decref(parsed);
    return document;
}
