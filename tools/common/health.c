/* health.c - see health.h. */
#include "tools/common/health.h"
#include "tools/common/json_tools.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    NAMES_SHOWN = 3,
    NAMES_BYTES = 256,
    TEXT_BYTES = 512,
    HEALTH_SCORE_BAD = 4, /* of 8: half of this node's probes are answered late */
    AGREE_MS = 60000      /* after a change, members need some seconds to hear of each other */
};

static const char *const level_texts[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};

const char *health_level_text(enum health_level level) {
    return level_texts[level];
}

static enum health_level level_read(const json_t *object) {
    const char *text = json_text(object, "level", "");
    for (int level = HEALTH_OK; level < HEALTH_UNKNOWN; level++) {
        if (strcmp(text, level_texts[level]) == 0) {
            return (enum health_level)level;
        }
    }
    return HEALTH_UNKNOWN;
}

enum health_level health_level_of(const json_t *document) {
    return level_read(document);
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

/* A daemon that sends a list of former members has the dead and the left in it, for longer than in
 * the list of members. */
static bool is_present(const json_t *member) {
    const char *status = json_text(member, "status", "");
    return strcmp(status, "ALIVE") == 0 || strcmp(status, "SUSPECT") == 0;
}

static void members_count(json_t *document, json_t *zones, const json_t *reply) {
    const json_t *former = json_object_get(reply, "former");
    size_t index;
    const json_t *member;
    json_array_foreach(json_object_get(reply, "members"), index, member) {
        if (former == NULL || is_present(member)) {
            member_count(document, zones, member);
        }
    }
    json_array_foreach(former, index, member) {
        member_count(document, zones, member);
    }
}

/* ---- the ring ---- */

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

/* ---- findings ---- */

__attribute__((format(printf, 4, 5))) static void finding_add(json_t *findings,
                                                              enum health_level level,
                                                              const char *remedy,
                                                              const char *format, ...) {
    char text[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    json_t *finding = json_object();
    json_put_text(finding, "level", health_level_text(level));
    json_put_text(finding, "text", text);
    json_put_text(finding, "remedy", remedy);
    size_t place = 0; /* behind all that are as bad */
    while (place < json_array_size(findings) &&
           level_read(json_array_get(findings, place)) >= level) {
        place++;
    }
    (void)json_array_insert_new(findings, place, finding);
}

/* The members of a list that pass a test: "n1, n2, n3 and 4 more". */
struct named {
    int64_t count;
    const json_t *first;
    char names[NAMES_BYTES];
};

typedef bool member_test(const json_t *member, const char *text);

static bool has_status(const json_t *member, const char *status) {
    return strcmp(json_text(member, "status", ""), status) == 0;
}

static struct named names_of(const json_t *list, member_test *is_meant, const char *text) {
    struct named named = {0};
    size_t used = 0;
    size_t index;
    const json_t *member;
    json_array_foreach(list, index, member) {
        if (!is_meant(member, text)) {
            continue;
        }
        named.first = named.count == 0 ? member : named.first;
        if (named.count++ < NAMES_SHOWN) {
            used += (size_t)snprintf(named.names + used, sizeof(named.names) - used, "%s%.64s",
                                     named.count > 1 ? ", " : "", json_text(member, "name", "?"));
        }
    }
    if (named.count > NAMES_SHOWN) {
        snprintf(named.names + used, sizeof(named.names) - used, " and %" PRId64 " more",
                 named.count - NAMES_SHOWN);
    }
    return named;
}

static void members_judge(json_t *findings, const json_t *reply) {
    const json_t *present = json_object_get(reply, "members");
    const json_t *former = json_object_get(reply, "former");
    const struct named suspect = names_of(present, has_status, "SUSPECT");
    const struct named dead = names_of(former != NULL ? former : present, has_status, "DEAD");
    if (suspect.count > 0) {
        finding_add(findings, HEALTH_WARNING,
                    "within seconds each of them answers again, or is declared dead",
                    "%" PRId64 " suspected: %s", suspect.count, suspect.names);
    }
    if (dead.count == 1) {
        char remedy[TEXT_BYTES];
        const char *name = json_text(dead.first, "name", "?");
        const char *reason = json_text(dead.first, "reason", "");
        snprintf(remedy, sizeof(remedy),
                 "start it again, or 'henge evict %s' if it will not return", name);
        finding_add(findings, HEALTH_WARNING, remedy, "%s is dead%s%s", name,
                    reason[0] != '\0' ? ": " : "", reason);
    } else if (dead.count > 1) {
        finding_add(findings, HEALTH_WARNING,
                    "'henge explain NAME' tells why; start them again, or 'henge evict NAME' "
                    "those that will not return",
                    "%" PRId64 " members are dead: %s", dead.count, dead.names);
    }
}

static bool says(const json_t *member, const char *health) {
    return is_present(member) && strcmp(json_text(member, "health_state", ""), health) == 0;
}

static bool has_flag(const json_t *member, const char *key) {
    return is_present(member) && json_flag(member, key);
}

static bool says_and_is_reduced(const json_t *member, const char *health) {
    return says(member, health) && json_flag(member, "is_reduced");
}

static void illness_judge(json_t *findings, const json_t *members, const char *health) {
    const struct named ill = names_of(members, says, health);
    const int64_t kept = ill.count - names_of(members, says_and_is_reduced, health).count;
    char keys[64] = "";
    if (ill.count == 0) {
        return;
    }
    if (kept > 0) {
        snprintf(keys, sizeof(keys), "; %" PRId64 " with all keys still", kept);
    }
    finding_add(
        findings, HEALTH_WARNING,
        "'henge explain NAME' tells more; after the repair, 'henge set-health healthy' there",
        "%" PRId64 " %s %s: %s%s", ill.count,
        ill.count == 1 ? "says that it is" : "say that they are", health, ill.names, keys);
}

static void gray_failures_judge(json_t *findings, const json_t *members) {
    const struct named slow = names_of(members, has_flag, "is_found_slow");
    illness_judge(findings, members, "failing");
    illness_judge(findings, members, "slow");
    if (slow.count > 0) {
        finding_add(findings, HEALTH_WARNING,
                    "look at the CPU and the network there; if the distance is the cause, raise "
                    "health.slow_ms on all nodes",
                    "%" PRId64 " reachable, but slow for many members: %s", slow.count, slow.names);
    }
}

static void zones_judge(json_t *findings, const json_t *zones) {
    size_t index;
    const json_t *zone;
    json_array_foreach(zones, index, zone) {
        const int64_t dead = json_number(zone, "dead", 0);
        if (dead > 1 && json_number(zone, "alive", 0) == 0) {
            finding_add(findings, HEALTH_CRITICAL,
                        "look for what its members share: power, switch, configuration",
                        "all %" PRId64 " members of zone %s are dead", dead,
                        json_text(zone, "zone", "?"));
        }
    }
}

static void node_judge(json_t *findings, const json_t *info) {
    const char *name = json_text(info, "name", "this node");
    const char *hint = json_text(info, "hint", "");
    if (hint[0] != '\0') { /* alone, cut off, or not a member: the hint has the remedy */
        finding_add(findings, HEALTH_CRITICAL, "", "%s", hint);
    }
    if (json_number(info, "health", 0) >= HEALTH_SCORE_BAD) {
        finding_add(findings, HEALTH_WARNING, "look at the CPU and the network of its host",
                    "%s is slow: it answers or gets its answers late", name);
    }
    if (json_number(info, "members_refused", 0) > 0) {
        finding_add(findings, HEALTH_CRITICAL, "raise members_max on every node",
                    "the member table was full: members were refused");
    }
    if (json_number(info, "rings_refused", 0) > 0) {
        finding_add(findings, HEALTH_CRITICAL,
                    "lower vnodes or the weights, or raise ring.points_max",
                    "the ring does not follow its members: it would have too many points");
    }
}

static void agreement_judge(json_t *findings, const json_t *info) {
    const int64_t agreement = json_number(info, "agreement_permille", 1000);
    if (agreement < 1000 && json_number(info, "unchanged_ms", AGREE_MS) >= AGREE_MS &&
        json_object_get(info, "hint") == NULL) {
        finding_add(findings, HEALTH_WARNING,
                    "run 'henge status' on other members and compare: the network may be cut "
                    "between some of them",
                    "only %" PRId64 " %% of the members that %s has heard from lately see the same "
                    "cluster",
                    agreement / 10, json_text(info, "name", "this node"));
    }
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

/* An older daemon tells no versions. */
static void versions_put(json_t *document, const json_t *info, const json_t *reply) {
    const json_t *members = json_object_get(reply, "members");
    json_t *features = json_object_get(reply, "features");
    size_t index;
    const json_t *member;
    if (features == NULL) {
        return;
    }
    json_t *versions = json_object();
    json_array_foreach(members, index, member) {
        const char *version = json_text(member, "henge_version", "");
        if (is_present(member)) {
            count_add(versions, version[0] != '\0' ? version : "older");
        }
    }
    json_put(document, "versions", versions);
    json_put(document, "features", json_incref(features));
    json_put(document, "features_waiting", features_waiting(info, members));
}

/* ---- the document ---- */

static json_t *self_summary(const json_t *info) {
    static const char *const keys[] = {"name",       "address",       "zone",    "status",
                                       "ring_state", "henge_version", "insecure"};
    json_t *self = json_object();
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        json_put(self, keys[i], json_incref(json_object_get(info, keys[i])));
    }
    return self;
}

json_t *health_document(const json_t *info, const json_t *members, const json_t *ring) {
    json_t *document = json_object();
    json_t *counts = counts_create();
    json_t *by_name = json_object();
    json_t *findings = json_array();
    members_count(counts, by_name, members);
    json_t *summary = ring != NULL ? ring_summary(ring, by_name) : NULL;
    json_t *zones = zones_list(by_name);
    json_decref(by_name);
    node_judge(findings, info);
    zones_judge(findings, zones);
    members_judge(findings, members);
    gray_failures_judge(findings, json_object_get(members, "members"));
    agreement_judge(findings, info);
    const json_t *worst = json_array_get(findings, 0);
    json_put_text(document, "level", json_text(worst, "level", health_level_text(HEALTH_OK)));
    json_put(document, "self", self_summary(info));
    (void)json_object_update(document, counts);
    json_decref(counts);
    json_put(document, "agreement", json_real(json_fraction(info, "agreement", 1)));
    json_put(document, "ring", summary);
    json_put(document, "zones", zones);
    versions_put(document, info, members);
    json_put(document, "findings", findings);
    return document;
}

void health_require_alive(json_t *document, int64_t least) {
    const int64_t alive = json_number(document, "alive", 0);
    if (alive < least) {
        finding_add(json_object_get(document, "findings"), HEALTH_CRITICAL, "",
                    "%" PRId64 " of at least %" PRId64 " members are alive", alive, least);
        json_put_text(document, "level", health_level_text(HEALTH_CRITICAL));
    }
}
