/* legacy_conditions.c - see legacy_conditions.h. */
#include "admin/common/legacy_conditions.h"
#include "admin/common/json_tools.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum {
    NAMES_SHOWN = 3,
    TEXT_BYTES = 512,
    HEALTH_SCORE_SLOW = 4,
    CONVERGENCE_MS = 60000 /* views are expected to differ for a while after every change */
};

/* Returns the new condition, which `list` owns. */
__attribute__((format(printf, 5, 6))) static json_t *add(json_t *list, const char *name,
                                                         const char *severity, const char *remedy,
                                                         const char *format, ...) {
    char cause[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(cause, sizeof(cause), format, arguments);
    va_end(arguments);
    json_t *condition = json_object();
    json_put_text(condition, "name", name);
    json_put_text(condition, "severity", severity);
    json_put_text(condition, "cause", cause);
    json_put_text(condition, "remedy", remedy);
    return json_array_append_new(list, condition) == 0 ? condition : NULL;
}

static bool has_text(const json_t *object, const char *key, const char *text) {
    return strcmp(json_text(object, key, ""), text) == 0;
}

/* Why the node must not serve; NULL if it may. */
static const char *unready_name(const json_t *info) {
    return json_flag(info, "has_name_conflict") ? "name_conflict"
           : json_flag(info, "is_evicted")      ? "evicted"
           : has_text(info, "status", "LEFT")   ? "left"
           : json_flag(info, "is_alone")        ? "not_joined"
           : json_flag(info, "is_partitioned")  ? "isolated"
                                                : NULL;
}

static void add_own_state(json_t *list, const json_t *info) {
    const char *name = unready_name(info);
    const char *hint = json_text(info, "hint", NULL);
    json_t *condition = NULL;
    if (name != NULL) {
        condition = add(list, name, "critical", "", "%s",
                        hint != NULL ? hint : "this node is not a member of its cluster");
    } else if (hint != NULL) { /* its advice, after the semicolon, is to evict the majority */
        condition = add(list, "no_majority", "critical",
                        "check the network, and restart the members that are down", "%.*s",
                        (int)strcspn(hint, ";"), hint);
    }
    if (condition != NULL) {
        json_put_bool(condition, "blocks_readiness", name != NULL);
        json_put_bool(condition, "blocks_stability", !has_text(condition, "name", "left"));
    }
}

static void add_limits(json_t *list, const json_t *info) {
    if (json_number(info, "members_refused", 0) > 0) {
        (void)add(list, "member_table_full", "critical", "raise members_max on every node",
                  "members were rejected because the member table was full");
    }
    if (json_number(info, "rings_refused", 0) > 0) {
        (void)add(list, "ring_too_large", "critical",
                  "lower vnodes or the weights, or raise ring.points_max",
                  "a ring update was rejected because it had too many points");
    }
}

struct matches {
    size_t count;
    const json_t *first;
    char names[TEXT_BYTES / 2]; /* "n1, n2, n3 and 4 more" */
};

/* The members whose `key` is `text`, or is true if `text` is NULL. */
static struct matches matching(const json_t *members, const char *key, const char *text) {
    struct matches found = {0};
    const bool wants_live = strcmp(key, "status") != 0;
    size_t used = 0, index;
    const json_t *member;
    json_array_foreach(members, index, member) {
        const bool is_live =
            has_text(member, "status", "ALIVE") || has_text(member, "status", "SUSPECT");
        if ((wants_live && !is_live) ||
            !(text != NULL ? has_text(member, key, text) : json_flag(member, key))) {
            continue;
        }
        found.first = found.count == 0 ? member : found.first;
        if (found.count++ < NAMES_SHOWN) {
            used += (size_t)snprintf(found.names + used, sizeof(found.names) - used, "%s%.64s",
                                     used > 0 ? ", " : "", json_text(member, "name", "?"));
        }
    }
    if (found.count > NAMES_SHOWN) {
        snprintf(found.names + used, sizeof(found.names) - used, " and %zu more",
                 found.count - NAMES_SHOWN);
    }
    return found;
}

static void add_zones(json_t *list, const json_t *members, const json_t *gone) {
    json_t *dead = json_object();
    size_t index;
    const char *zone;
    json_t *value;
    json_array_foreach(gone, index, value) {
        zone = json_text(value, "zone", "");
        if (has_text(value, "status", "DEAD")) {
            json_put(dead, zone, json_integer(json_number(dead, zone, 0) + 1));
        }
    }
    json_array_foreach(members, index, value) {
        if (has_text(value, "status", "ALIVE")) {
            (void)json_object_del(dead, json_text(value, "zone", ""));
        }
    }
    json_object_foreach(dead, zone, value) {
        if (json_integer_value(value) > 1) {
            (void)add(list, "zone_down", "critical",
                      "look for a shared cause, such as power, a switch or configuration",
                      "all %lld members of zone %s are dead", (long long)json_integer_value(value),
                      zone);
        }
    }
    json_decref(dead);
}

static void add_dead(json_t *list, const json_t *gone, bool may_be_partitioned) {
    const struct matches dead = matching(gone, "status", "DEAD");
    const char *reason = json_text(dead.first, "reason", "");
    char remedy[TEXT_BYTES] = "check whether the network is partitioned";
    if (!may_be_partitioned) {
        snprintf(remedy, sizeof(remedy),
                 "restart %s, or run 'henge evict %s' if it will not return",
                 dead.count == 1 ? "it" : "each one", dead.count == 1 ? dead.names : "NAME");
    }
    if (dead.count == 1) {
        (void)add(list, "members_down", "warning", remedy, "%s is dead%s%s", dead.names,
                  reason[0] != '\0' ? ": " : "", reason);
    } else if (dead.count > 1) {
        (void)add(list, "members_down", "warning", remedy, "%zu members are dead: %s", dead.count,
                  dead.names);
    }
}

static void add_matching(json_t *list, const char *name, struct matches found, const char *state) {
    if (found.count > 0) {
        (void)add(list, name, "warning", "see 'henge explain NAME'", "%zu %s %s: %s", found.count,
                  found.count == 1 ? "member is" : "members are", state, found.names);
    }
}

json_t *legacy_conditions(const json_t *info, const json_t *members) {
    const json_t *listed = json_object_get(members, "members");
    const json_t *former = json_object_get(members, "former");
    const json_t *gone = former != NULL ? former : listed;
    const bool has_hint = json_object_get(info, "hint") != NULL;
    const int64_t agreement = json_number(info, "agreement_permille", 1000);
    json_t *list = json_array();
    add_own_state(list, info);
    add_limits(list, info);
    add_zones(list, listed, gone);
    if (json_number(info, "health", 0) >= HEALTH_SCORE_SLOW) {
        (void)add(list, "node_slow", "warning", "check this host's CPU and network",
                  "this node is slow: many of its probes are answered late");
    }
    add_matching(list, "members_suspect", matching(listed, "status", "SUSPECT"), "suspected");
    add_dead(list, gone, has_hint);
    add_matching(list, "members_failing", matching(listed, "health_state", "failing"), "failing");
    add_matching(list, "members_degraded", matching(listed, "health_state", "slow"), "degraded");
    add_matching(list, "members_slow", matching(listed, "is_found_slow", NULL),
                 "reachable, but slow for many peers");
    if (agreement < 1000 && json_number(info, "unchanged_ms", CONVERGENCE_MS) >= CONVERGENCE_MS &&
        !has_hint) {
        (void)add(list, "views_differ", "warning", "compare 'henge status' on several members",
                  "only %" PRId64 "%% of recently heard peers share this node's view",
                  agreement / 10);
    }
    return list;
}
