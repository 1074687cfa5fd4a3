/* health.c - see health.h. */
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "admin/common/transfers_words.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const level_texts[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};

const char *health_level_text(enum health_level level) {
    return level_texts[level];
}

enum health_level health_level_of(const json_t *document) {
    const char *text = json_text(document, "level", "");
    for (int level = HEALTH_OK; level < HEALTH_UNKNOWN; level++) {
        if (strcmp(text, level_texts[level]) == 0) {
            return (enum health_level)level;
        }
    }
    return HEALTH_UNKNOWN;
}

/* ---- members by state and zone ---- */

static const char *const counted[] = {"alive", "suspect", "dead", "left"};

static void count_add(json_t *object, const char *key) {
    json_put(object, key, json_integer(json_number(object, key, 0) + 1));
}

static json_t *counts_create(void) {
    json_t *object = json_object();
    for (size_t i = 0; i < sizeof(counted) / sizeof(counted[0]); i++) {
        json_put(object, counted[i], json_integer(0));
    }
    return object;
}

static json_t *zone_of(json_t *zones, const char *name) {
    json_t *zone = json_object_get(zones, name);
    if (zone == NULL) {
        zone = counts_create();
        json_put(zones, name, zone);
    }
    return zone;
}

static void member_count(json_t *document, json_t *zones, const json_t *member) {
    static const char *const statuses[] = {"ALIVE", "SUSPECT", "DEAD", "LEFT"};
    const char *status = json_text(member, "status", "");
    const char *key = "left"; /* an evicted member is not expected back either */
    for (size_t i = 0; i < sizeof(statuses) / sizeof(statuses[0]); i++) {
        key = strcmp(status, statuses[i]) == 0 ? counted[i] : key;
    }
    count_add(document, key);
    count_add(zone_of(zones, json_text(member, "zone", "")), key);
}

static bool is_present(const json_t *member) {
    const char *status = json_text(member, "status", "");
    return strcmp(status, "ALIVE") == 0 || strcmp(status, "SUSPECT") == 0;
}

/* The list of former members keeps the dead and the left for longer than that of members does. */
static void members_count(json_t *document, json_t *zones, const json_t *reply) {
    size_t index;
    const json_t *member;
    json_array_foreach(json_object_get(reply, "members"), index, member) {
        if (is_present(member)) {
            member_count(document, zones, member);
        }
    }
    json_array_foreach(json_object_get(reply, "former"), index, member) {
        member_count(document, zones, member);
    }
}

static json_t *draining_names(const json_t *reply) {
    json_t *names = json_array();
    size_t index;
    const json_t *member;
    json_array_foreach(json_object_get(reply, "members"), index, member) {
        if (is_present(member) && strcmp(json_text(member, "ring_state", ""), "draining") == 0) {
            json_append_text(names, json_text(member, "name", "?"));
        }
    }
    return names;
}

/* ---- the ring ---- */

static const char *const replica_keys[] = {"replicas", "replica_balance", "replica_fullest",
                                           "replica_cause", "replica_note"};

static json_t *ring_summary(const json_t *reply, json_t *zones) {
    const json_t *members = json_object_get(reply, "members");
    json_t *ring = json_object();
    double weights = 0;
    double load_max = 0;
    const char *fullest = "";
    size_t index;
    const json_t *member;
    json_array_foreach(members, index, member) {
        weights += (double)json_number(member, "weight", 0);
    }
    json_array_foreach(members, index, member) {
        const double share = json_fraction(member, "share", 0);
        const int64_t weight = json_number(member, "weight", 0);
        const double load = weight > 0 ? share * weights / (double)weight : 0;
        json_t *zone = zone_of(zones, json_text(member, "zone", ""));
        json_put(zone, "share", json_real(json_fraction(zone, "share", 0) + share));
        if (load > load_max) {
            load_max = load;
            fullest = json_text(member, "name", "");
        }
    }
    json_put(ring, "version", json_integer(json_number(reply, "ring_version", 0)));
    json_put_text(ring, "fingerprint", json_text(reply, "ring_fingerprint", ""));
    json_put_bool(ring, "is_pending", json_flag(reply, "ring_pending"));
    json_put(ring, "owners", json_integer((json_int_t)json_array_size(members)));
    json_put(ring, "points", json_integer(json_number(reply, "points", 0)));
    json_put(ring, "load_max", json_real(load_max));
    json_put_text(ring, "fullest", fullest);
    for (size_t i = 0; i < sizeof(replica_keys) / sizeof(replica_keys[0]); i++) {
        json_t *value = json_object_get(reply, replica_keys[i]);
        if (value != NULL) {
            json_put(ring, replica_keys[i], json_incref(value));
        }
    }
    return ring;
}

static int by_zone(const void *a, const void *b) {
    const json_t *const *first = a;
    const json_t *const *second = b;
    return strverscmp(json_text(*first, "zone", ""), json_text(*second, "zone", ""));
}

static json_t *zones_list(json_t *zones) {
    json_t *list = json_array();
    const json_t **sorted = calloc(json_object_size(zones) + 1, sizeof(*sorted));
    size_t count = 0;
    const char *name;
    json_t *zone;
    if (sorted == NULL) {
        return list;
    }
    json_object_foreach(zones, name, zone) {
        json_put_text(zone, "zone", name);
        sorted[count++] = zone;
    }
    qsort(sorted, count, sizeof(*sorted), by_zone);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append(list, (json_t *)(uintptr_t)sorted[i]);
    }
    free(sorted);
    return list;
}

/* ---- conditions ---- */

json_t *health_conditions(const json_t *info) {
    json_t *reported = json_object_get(info, "conditions");
    if (json_is_array(reported)) {
        return json_copy(reported);
    }
    /* Silence must not pass for health. */
    return json_pack("[{ss ss ss ss sb sb}]", "name", "health_unknown", "severity", "critical",
                     "cause", "the daemon reports no conditions; it may be too old", "remedy",
                     "upgrade it, or use the henge command of its release", "blocks_readiness",
                     true, "blocks_stability", true);
}

enum health_level health_condition_level(const json_t *condition) {
    return strcmp(json_text(condition, "severity", ""), "warning") == 0 ? HEALTH_WARNING
                                                                        : HEALTH_CRITICAL;
}

static json_t *finding_of(enum health_level level, const char *text, const char *remedy) {
    json_t *finding = json_object();
    json_put_text(finding, "level", health_level_text(level));
    json_put_text(finding, "text", text);
    json_put_text(finding, "remedy", remedy);
    return finding;
}

static json_t *findings_of(const json_t *conditions) {
    json_t *findings = json_array();
    size_t index;
    const json_t *condition;
    json_array_foreach(conditions, index, condition) {
        json_t *finding =
            finding_of(health_condition_level(condition), json_text(condition, "cause", "?"),
                       json_text(condition, "remedy", ""));
        json_put_text(finding, "condition", json_text(condition, "name", "?"));
        (void)json_array_append_new(findings, finding);
    }
    return findings;
}

/* ---- versions ---- */

static bool has_feature(const json_t *owner, const char *feature) {
    size_t index;
    const json_t *element;
    json_array_foreach(json_object_get(owner, "features"), index, element) {
        if (json_is_string(element) && strcmp(json_string_value(element), feature) == 0) {
            return true;
        }
    }
    return false;
}

/* For each feature of this node that some members lack: their names. */
static json_t *features_waiting(const json_t *info, const json_t *members) {
    json_t *waiting = json_object();
    const json_t *features = json_object_get(info, "features");
    for (size_t i = 0; i < json_array_size(features); i++) {
        const char *feature = json_string_value(json_array_get(features, i));
        json_t *names = json_array();
        size_t index;
        const json_t *member;
        json_array_foreach(members, index, member) {
            if (feature != NULL && is_present(member) && !has_feature(member, feature)) {
                json_append_text(names, json_text(member, "name", "?"));
            }
        }
        if (json_array_size(names) > 0) {
            json_put(waiting, feature, json_incref(names));
        }
        json_decref(names);
    }
    return waiting;
}

static void versions_put(json_t *document, const json_t *info, const json_t *reply) {
    const json_t *members = json_object_get(reply, "members");
    size_t index;
    const json_t *member;
    json_t *versions = json_object();
    json_array_foreach(members, index, member) {
        const char *version = json_text(member, "henge_version", "");
        if (is_present(member)) {
            count_add(versions, version[0] != '\0' ? version : "older");
        }
    }
    json_put(document, "versions", versions);
    json_put(document, "features", json_incref(json_object_get(reply, "features")));
    json_put(document, "features_waiting", features_waiting(info, members));
}

/* ---- the document ---- */

static json_t *self_summary(const json_t *info) {
    static const char *const keys[] = {"name",         "address",       "zone",     "status",
                                       "ring_state",   "henge_version", "insecure", "application",
                                       "has_majority", "absences"};
    json_t *self = json_object();
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        json_put(self, keys[i], json_incref(json_object_get(info, keys[i])));
    }
    return self;
}

/* Makes the finding the worst one after the critical conditions, which may explain it. */
static void finding_insert(json_t *document, enum health_level level, const char *text) {
    json_t *findings = json_object_get(document, "findings");
    size_t place = 0;
    while (health_level_of(json_array_get(findings, place)) == HEALTH_CRITICAL) {
        place++;
    }
    (void)json_array_insert_new(findings, place, finding_of(level, text, ""));
    if (place == 0) {
        json_put_text(document, "level", health_level_text(level));
    }
}

json_t *health_document(const json_t *info, const json_t *members, const json_t *ring) {
    json_t *document = json_object();
    json_t *counts = counts_create();
    json_t *by_name = json_object();
    json_t *conditions = health_conditions(info);
    json_t *findings = findings_of(conditions);
    members_count(counts, by_name, members);
    json_put(counts, "dead", json_integer(json_number(info, "members_down", 0)));
    json_t *summary = ring != NULL ? ring_summary(ring, by_name) : NULL;
    json_t *zones = zones_list(by_name);
    json_decref(by_name);
    const json_t *worst = json_array_get(findings, 0);
    json_put_text(document, "level", json_text(worst, "level", health_level_text(HEALTH_OK)));
    json_put(document, "self", self_summary(info));
    (void)json_object_update(document, counts);
    json_decref(counts);
    json_put(document, "agreement", json_real(json_fraction(info, "agreement", 1)));
    json_put(document, "ring", summary);
    json_put(document, "topology", json_incref(json_object_get(info, "topology")));
    json_put(document, "transfers", transfers_summary(info));
    json_put(document, "draining", draining_names(members));
    json_put(document, "zones", zones);
    versions_put(document, info, members);
    json_put(document, "conditions", conditions);
    json_put(document, "findings", findings);
    /* A daemon that cannot read the topology does not know whether keys are unavailable. */
    const char *error = json_text(info, "topology_error", NULL);
    if (error != NULL) {
        finding_insert(document, HEALTH_UNKNOWN, error);
    }
    return document;
}

void health_require_alive(json_t *document, int64_t least) {
    const int64_t alive = json_number(document, "alive", 0);
    if (alive < least) {
        char text[96];
        snprintf(text, sizeof(text),
                 "only %" PRId64 " of the required %" PRId64 " members are alive", alive, least);
        finding_insert(document, HEALTH_CRITICAL, text);
    }
}
