/* explain_member.c - the text of `henge explain MEMBER`.
 *
 * What a member owns is always read from the published ring. Its record is cited as the reason only
 * where the two agree; where they do not, the text says what keeps the ring from following it. */
#include "admin/common/json_tools.h"
#include "admin/common/topology_words.h"
#include "tools/henge/cli/show.h"

#include <inttypes.h>
#include <string.h>

struct subject {
    const json_t *document;
    const json_t *member;    /* its record; NULL if the daemon has none */
    const json_t *former;    /* NULL unless it is dead, has left or was evicted */
    const json_t *owner;     /* its entry in the current ring; NULL if it owns no keys */
    const json_t *placement; /* admin/json/ring_report.h; NULL if the daemon is older */
    bool is_live;
};

static bool is_text(const json_t *object, const char *key, const char *text) {
    return strcmp(json_text(object, key, ""), text) == 0;
}

/* ---- the member ---- */

static bool explain_has_condition(const json_t *document, const char *name) {
    return json_find_named(json_object_get(document, "conditions"), name) != NULL;
}

void show_explain_conditions(const json_t *document, FILE *out) {
    const json_t *conditions = json_object_get(document, "conditions");
    size_t index;
    const json_t *condition;
    if (conditions == NULL) { /* the daemon is older */
        return;
    }
    fprintf(out, "\nConditions on %s:%s\n", json_text(document, "self", "this node"),
            json_array_size(conditions) == 0 ? " none" : "");
    json_array_foreach(conditions, index, condition) {
        fprintf(out, "  %s (%s): %s\n    Remedy: %s\n", json_text(condition, "name", "?"),
                json_text(condition, "severity", "?"), json_text(condition, "cause", ""),
                json_text(condition, "remedy", ""));
    }
}

static void former_explain(const json_t *former, FILE *out) {
    const char *reason = json_text(former, "reason", "");
    fprintf(out, "%s has been %s since %.19sZ%s%s.\n", json_text(former, "name", "?"),
            json_text(former, "status", "?"), json_text(former, "since", "?"),
            reason[0] != '\0' ? ": " : "", reason);
    /* Eviction is safe only with a majority, so that advice is left to the conditions. */
    if (is_text(former, "status", "DEAD")) {
        fprintf(out,
                "It rejoins when it is restarted or becomes reachable again (last seen at %s).\n",
                json_text(former, "address", "?"));
    } else {
        fputs("If it should be a member again, restart it or run 'henge join HOST:PORT' on it.\n",
              out);
    }
}

static void present_explain(const json_t *member, FILE *out) {
    const int64_t seen_ms = json_number(member, "last_seen_ms", -1);
    fprintf(out, "%s is %s at %s", json_text(member, "name", "?"), json_text(member, "status", "?"),
            json_text(member, "address", "?"));
    if (seen_ms >= 0) {
        fprintf(out, ", last contact %.1f s ago", (double)seen_ms / 1000);
    }
    fputs(".\n", out);
    if (is_text(member, "status", "SUSPECT")) {
        fputs("It is not answering probes, and will be declared dead unless it responds within\n"
              "seconds. Until then, lookups mark it as down.\n",
              out);
    }
    if (!is_text(member, "health_state", "healthy") &&
        json_object_get(member, "health_state") != NULL) {
        fprintf(out, "It reports that it is %s; 'henge set-health healthy' on it clears that.\n",
                json_text(member, "health_state", "?"));
    }
    if (json_is_false(json_object_get(member, "is_serving"))) {
        fputs("It reports that it is not serving, so routes skip it. Unless its application has\n"
              "stalled, or its health check has failed or expired,\n"
              "'henge set-serving yes' on it clears that.\n",
              out);
    }
    if (json_flag(member, "is_found_slow")) {
        fputs("It is reachable, but answers many members later than health.slow_ms. Check its\n"
              "host's CPU and network, or run 'henge set-health slow' on it to shed load.\n",
              out);
    }
}

static void tags_explain(const json_t *member, FILE *out) {
    static const char *const labels[][2] = {
        {"zone", "Zone"}, {"region", "Region"}, {"role", "Role"}};
    json_t *metadata = json_object_get(member, "metadata");
    const char *key;
    json_t *value;
    for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++) {
        if (json_text(member, labels[i][0], "")[0] != '\0') {
            fprintf(out, "%s: %s\n", labels[i][1], json_text(member, labels[i][0], ""));
        }
    }
    if (json_object_size(metadata) > 0) {
        fputs("Metadata:\n", out);
    }
    json_object_foreach(metadata, key, value) {
        fprintf(out, "  %s=%s\n", key, json_is_string(value) ? json_string_value(value) : "");
    }
}

/* ---- what it owns ---- */

static void ownership_explain(const struct subject *subject, FILE *out) {
    const json_t *owner = subject->owner;
    if (owner == NULL) {
        fputs("It owns no keys in the current ring.\n", out);
        return;
    }
    /* In a managed topology, the first owner is the primary only while it is up. */
    const bool is_managed = json_object_get(subject->placement, "roster") != NULL;
    fprintf(out, "It %s %.2f%% of the keys as %s, with %" PRId64 " points on the ring.\n",
            subject->is_live ? "owns" : "is down but still owns",
            json_fraction(owner, "share", 0) * 100, is_managed ? "first owner" : "primary",
            json_number(owner, "points", 0));
}

static void replicas_explain(const struct subject *subject, FILE *out) {
    const json_t *owner = subject->owner;
    const json_t *ring = json_object_get(subject->document, "ring");
    if (owner == NULL) {
        return;
    }
    if (json_number(ring, "replicas", 0) > 1) {
        fprintf(out,
                "With %" PRId64 " replicas, it holds %.2f%% of the keys: %.2fx its fair share.\n",
                json_number(ring, "replicas", 0), json_fraction(owner, "replica_share", 0) * 100,
                json_fraction(owner, "replica_load", 0));
    }
    if (json_text(ring, "replica_cause", "")[0] != '\0') {
        show_replica_balance(ring, out);
    }
}

static void other_rings_explain(const struct subject *subject, FILE *out) {
    const double share = json_fraction(subject->owner, "share", 0);
    const double next = json_fraction(subject->placement, "next_share", share);
    const double rounding = 0.00005;
    size_t index;
    const json_t *role;
    if (next - share > rounding || share - next > rounding) {
        fprintf(out, "Once the joins and drains in progress complete, it will own %.2f%%.\n",
                next * 100);
    }
    json_array_foreach(json_object_get(subject->placement, "roles"), index, role) {
        const double now = json_fraction(role, "share", 0);
        const double then = json_fraction(role, "next_share", 0);
        if (now > 0 || then > 0) {
            fprintf(out, "In the ring of role %s (ring.roles), it owns %.2f%% of the keys",
                    json_text(role, "role", "?"), now * 100);
            if (then - now > rounding || now - then > rounding) {
                fprintf(out, ", and will own %.2f%%", then * 100);
            }
            fputs(".\n", out);
        } else {
            fprintf(out, "It is not in the ring of role %s (ring.roles).\n",
                    json_text(role, "role", "?"));
        }
    }
}

/* ---- why ---- */

static bool agrees_with_ring(const struct subject *subject) {
    const double points = (double)json_number(subject->owner, "points", 0);
    const double advertised = (double)json_number(subject->member, "vnodes", 0) *
                              (double)json_number(subject->member, "weight", 0);
    if (!subject->is_live) {
        return subject->owner == NULL;
    }
    if (!is_text(subject->member, "ring_state", "joining")) {
        return points == advertised;
    }
    /* A ring that is up to date includes joining members only if it has no others. */
    return subject->owner == NULL || (!json_flag(subject->document, "ring_pending") &&
                                      !explain_has_condition(subject->document, "ring_too_large"));
}

static void mismatch_explain(const struct subject *subject, FILE *out) {
    const int64_t delay_ms = json_number(subject->placement, "removal_delay_ms", 0);
    const bool is_dead =
        is_text(subject->former != NULL ? subject->former : subject->member, "status", "DEAD");
    if (explain_has_condition(subject->document, "ring_too_large")) {
        fputs(
            "The ring does not reflect its current state, because a new ring would exceed a size\n"
            "limit (see ring_too_large below).\n",
            out);
    } else if (is_dead && explain_has_condition(subject->document, "removals_withheld")) {
        fputs("It keeps its ranges although it is dead, because the storage policy is withholding\n"
              "removals (see removals_withheld below). Lookups mark it as down meanwhile.\n",
              out);
    } else if (is_dead && delay_ms > 0) {
        fprintf(out,
                "A dead member keeps its ranges for ring.removal_delay_ms (%.15g s), so a quick\n"
                "restart moves no data. Lookups mark it as down meanwhile.\n",
                (double)delay_ms / 1000);
    } else if (json_flag(subject->document, "ring_pending")) {
        fputs("The membership has changed, and the new ring has not been published yet.\n", out);
    } else {
        fputs("The ring does not reflect its current state; see this node's log.\n", out);
    }
}

static void health_effect_explain(const json_t *member, FILE *out) {
    const char *health = json_text(member, "health_state", "healthy");
    const bool is_healthy = strcmp(health, "healthy") == 0;
    if (json_flag(member, "is_reduced") && is_healthy) {
        fputs("It has recovered, and takes its ranges back after ring.rejoin_hold_ms.\n", out);
    } else if (json_flag(member, "is_reduced")) {
        fprintf(out, "It has shed ranges because of its health (health.%s_percent).\n", health);
    } else if (!is_healthy) {
        fprintf(out,
                "It has shed no ranges: the report is recent, its health.%s_percent is 100, or\n"
                "too many members are unhealthy (health.members_percent).\n",
                health);
    }
}

static void record_explain(const struct subject *subject, FILE *out) {
    const json_t *member = subject->member;
    const bool is_joining = is_text(member, "ring_state", "joining");
    if (subject->owner != NULL) {
        fprintf(out,
                "It has %" PRId64 " virtual nodes per unit of weight and weight %" PRId64 "%s.\n",
                json_number(member, "vnodes", 0), json_number(member, "weight", 0),
                json_text(member, "choices", "")[0] != '\0' ? ", with selected tokens" : "");
    } else if (json_number(member, "weight", 1) == 0 && !json_flag(member, "is_reduced")) {
        fputs("Its weight is 0; run 'henge set-weight 1' on it to give it keys.\n", out);
    }
    health_effect_explain(member, out);
    if (is_joining && subject->owner != NULL) {
        fputs("It is still joining, but owns keys because no active member does.\n", out);
    } else if (is_joining) {
        fputs(
            "It is joining. A member stays in that state while it selects tokens\n"
            "(ring.token_choices), fetches its data (ring.await_data), waits after being declared\n"
            "dead (ring.rejoin_hold_ms), or cannot be reached at its address. Its log says which.\n",
            out);
    } else if (is_text(member, "ring_state", "draining")) {
        fputs("It is draining, and gives up its ranges when it leaves; 'henge activate' on it\n"
              "cancels that.\n",
              out);
    }
}

static void roster_explain(const struct subject *subject, int64_t epoch, FILE *out) {
    const json_t *entry = json_object_get(subject->placement, "roster");
    const char *name = json_text(subject->document, "name", "?");
    char notes[NOTES_BYTES];
    if (json_number(entry, "weight", 0) + json_number(entry, "next_weight", 0) == 0) {
        fprintf(out, "It is not a member of the managed topology in epoch %" PRId64 ".\n", epoch);
        if (entry != NULL) {
            fprintf(out, "It was drained or taken out; 'henge topology in %s' brings it back.\n",
                    name);
        } else if (subject->is_live) {
            fputs("A member joins automatically if it is active, has a weight, and has\n"
                  "topology.store set (none is enough).\n",
                  out);
        }
        return;
    }
    (void)topology_member_notes(entry, notes);
    fprintf(out,
            "In epoch %" PRId64 " it is %s (since epoch %" PRId64 "), with weight %" PRId64
            "%s%s.\n",
            epoch, json_text(entry, "status", "?"), json_number(entry, "status_epoch", 0),
            json_number(entry, "weight", 0), notes[0] != '\0' ? "; " : "", notes);
    if (is_text(entry, "status", "DOWN")) {
        fputs(
            "It keeps its ranges, and other owners act as their primaries. 'henge topology show'\n"
            "has the next step.\n",
            out);
    }
    if (is_text(entry, "status", "DOWN") && is_text(subject->member, "status", "ALIVE")) {
        fputs(
            "It is running, so if it stays down, check the store, its topology.store and its log.\n",
            out);
    }
}

static void reason_explain(const struct subject *subject, FILE *out) {
    const json_t *ring = json_object_get(subject->document, "ring");
    if (json_number(ring, "epoch", 0) != 0) {
        roster_explain(subject, json_number(ring, "epoch", 0), out);
    } else if (json_number(ring, "installed_version", 0) != 0) {
        show_ring_installed(ring, out);
    } else if (!agrees_with_ring(subject)) {
        mismatch_explain(subject, out);
    } else if (subject->is_live) {
        record_explain(subject, out);
    } else if (subject->former != NULL || subject->member != NULL) {
        fputs("Any ranges that it had have moved to its successors.\n", out);
    }
}

void show_explain(const json_t *document, FILE *out) {
    const json_t *events = json_object_get(document, "events");
    struct subject subject = {.document = document,
                              .member = json_object_get(document, "member"),
                              .former = json_object_get(document, "former"),
                              .owner = json_object_get(document, "owner"),
                              .placement = json_object_get(document, "placement")};
    subject.is_live =
        is_text(subject.member, "status", "ALIVE") || is_text(subject.member, "status", "SUSPECT");
    if (subject.former != NULL && !subject.is_live) {
        former_explain(subject.former, out);
    } else if (subject.member != NULL) {
        present_explain(subject.member, out);
    } else {
        fprintf(out, "%s is named in the ring, but is not a member that this node knows.\n",
                json_text(document, "name", "?"));
    }
    tags_explain(subject.member != NULL ? subject.member : subject.former, out);
    fputc('\n', out);
    ownership_explain(&subject, out);
    reason_explain(&subject, out);
    other_rings_explain(&subject, out);
    replicas_explain(&subject, out);
    show_explain_conditions(document, out);
    if (json_array_size(events) > 0) {
        fputs("\nRecent events:\n", out);
    }
    for (size_t i = 0; i < json_array_size(events); i++) {
        show_event(json_array_get(events, i), out);
    }
}
