/* status.c - `henge status`: the cluster on one screen, and what is wrong with it. */
#include "admin/common/clock.h"
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "admin/common/quantities.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/labeled.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/cli/verbs.h"

#include <inttypes.h>
#include <string.h>

enum { ZONES_SHOWN = 6, NAMES_SHOWN = 3 };
enum { MOVES_POLL_MS = 50, MOVES_POLLS = 50 };

static void self_print(const json_t *self, FILE *out) {
    const char *zone = json_text(self, "zone", "");
    label_print("this node", out);
    fprintf(out, "%s at %s, %s, %s", json_text(self, "name", "?"), json_text(self, "address", "?"),
            json_text(self, "status", "?"), json_text(self, "ring_state", "?"));
    if (zone[0] != '\0') {
        fprintf(out, ", zone %s", zone);
    }
    const char *application = json_text(self, "application", NULL);
    fprintf(out, "; %s%s %s%s\n", application != NULL ? application : "",
            application != NULL ? " with henge" : "henged", json_text(self, "henge_version", "?"),
            json_flag(self, "insecure") ? ", insecure" : "");
}

static void members_print(const json_t *document, FILE *out) {
    static const char *const others[] = {"suspect", "dead", "left"};
    label_print("members", out);
    fprintf(out, "%" PRId64 " alive", json_number(document, "alive", 0));
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        const int64_t count = json_number(document, others[i], 0);
        if (count > 0) {
            fprintf(out, ", %" PRId64 " %s", count, others[i]);
        }
    }
    fprintf(out, "; views in sync: %.0f%%\n", json_fraction(document, "agreement", 0) * 100);
}

static void ring_print(const json_t *ring, FILE *out) {
    label_print("ring", out);
    if (json_number(ring, "owners", 0) == 0) {
        fputs("empty: no member owns any keys\n", out);
        return;
    }
    const int64_t owners = json_number(ring, "owners", 0);
    fprintf(out, "%" PRId64 " owner%s; max load %.2fx (%s); fingerprint %.8s%s\n", owners,
            owners == 1 ? "" : "s", json_fraction(ring, "load_max", 0),
            json_text(ring, "fullest", "?"), json_text(ring, "fingerprint", "?"),
            json_flag(ring, "is_pending") ? ", changing" : "");
}

static void majority_print(const json_t *self, FILE *out) {
    const int64_t absences = json_number(self, "absences", 0);
    label_print("majority", out);
    fprintf(out, "%s; %" PRId64 " absence%s since this node started\n",
            json_flag(self, "has_majority") ? "yes" : "no", absences, absences == 1 ? "" : "s");
}

/* A draining member is unready, and stays so across restarts. */
static void draining_print(const json_t *names, FILE *out) {
    const size_t count = json_array_size(names);
    if (count == 0) {
        return;
    }
    label_print("draining", out);
    for (size_t i = 0; i < count && i < NAMES_SHOWN; i++) {
        fprintf(out, "%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(names, i)));
    }
    if (count > NAMES_SHOWN) {
        fprintf(out, " and %zu more", count - NAMES_SHOWN);
    }
    fputs("; unready while draining ('henge activate' there would cancel it)\n", out);
}

static void transfers_print(const json_t *transfers, FILE *out) {
    size_t index;
    const json_t *move;
    if (!json_is_object(transfers)) {
        return;
    }
    label_print("transfers", out);
    (void)wrapped_print(json_text(transfers, "text", "?"), out);
    json_array_foreach(json_object_get(transfers, "moves"), index, move) {
        label_print("", out);
        (void)wrapped_print(json_text(move, "text", "?"), out);
    }
    const int64_t omitted = json_number(transfers, "moves_omitted", 0);
    if (omitted > 0) {
        label_print("", out);
        fprintf(out, "and %" PRId64 " more\n", omitted);
    }
}

static void copying_print(const json_t *document, FILE *out) {
    const json_t *transfers = json_object_get(document, "transfers");
    const int64_t received = json_number(transfers, "received_bytes", 0);
    const int64_t sent = json_number(transfers, "sent_bytes", 0);
    const int64_t rate = json_number(transfers, "bytes_per_s", 0);
    const bool is_paused = json_flag(transfers, "is_paused");
    char text[QUANTITY_BYTES];
    if (received == 0 && sent == 0 && !is_paused) {
        return;
    }
    label_print("copying", out);
    if (is_paused) {
        fputs("paused", out);
    } else {
        fprintf(out, "%s/s", quantity_bytes((double)rate, text));
    }
    fprintf(out, "; this member has received %s", quantity_bytes((double)received, text));
    fprintf(out, " and sent %s\n", quantity_bytes((double)sent, text));
}

/* Primaries can be balanced while replicas are not. */
static void replicas_print(const json_t *ring, FILE *out) {
    const char *note = json_text(ring, "replica_note", "");
    char text[512];
    if (json_number(ring, "replicas", 0) < 2) {
        return;
    }
    snprintf(text, sizeof(text), "max load %.2fx (%s) with %" PRId64 " replicas per key%s%s",
             json_fraction(ring, "replica_balance", 0), json_text(ring, "replica_fullest", "?"),
             json_number(ring, "replicas", 0), note[0] != '\0' ? ": " : "", note);
    label_print("replicas", out);
    (void)wrapped_print(text, out);
}

/* "health, key-rotation unavailable until you upgrade n1, n2, n3 and 4 more": names the members
 * that lack the least supported feature. */
static void waiting_text(const json_t *waiting, char *text, size_t bytes) {
    const json_t *most = NULL;
    const char *feature;
    json_t *names;
    text[0] = '\0';
    FILE *out = fmemopen(text, bytes, "w");
    if (out == NULL) {
        return;
    }
    json_object_foreach((json_t *)(uintptr_t)waiting, feature, names) {
        fprintf(out, "%s%s", most != NULL ? ", " : "", feature);
        most = json_array_size(names) >= json_array_size(most) ? names : most;
    }
    fputs(" unavailable until you upgrade", out);
    for (size_t i = 0; i < json_array_size(most) && i < NAMES_SHOWN; i++) {
        fprintf(out, "%s %s", i > 0 ? "," : "", json_string_value(json_array_get(most, i)));
    }
    if (json_array_size(most) > NAMES_SHOWN) {
        fprintf(out, " and %zu more", json_array_size(most) - NAMES_SHOWN);
    }
    fclose(out);
}

/* Only while the members differ. */
static void versions_print(const json_t *document, FILE *out) {
    json_t *versions = json_object_get(document, "versions");
    const json_t *waiting = json_object_get(document, "features_waiting");
    const char *version, *separator = "mixed: ";
    json_t *count;
    char text[512];
    if (json_object_size(versions) < 2 && json_object_size(waiting) == 0) {
        return;
    }
    label_print("versions", out);
    json_object_foreach(versions, version, count) {
        fprintf(out, "%s%lld %s%s", separator, (long long)json_integer_value(count),
                strcmp(version, "older") != 0 ? "on " : "", version);
        separator = ", ";
    }
    fputc('\n', out);
    if (json_object_size(waiting) == 0) {
        return;
    }
    waiting_text(waiting, text, sizeof(text));
    label_print("", out);
    (void)wrapped_print(text, out);
}

/* If not all zones fit, those with problems come first. */
static bool is_troubled(const json_t *zone) {
    return json_number(zone, "dead", 0) + json_number(zone, "suspect", 0) > 0;
}

static void zones_print(const json_t *zones, FILE *out) {
    static const char *const headings[] = {"ZONE",  ">ALIVE",   ">SUSPECT", ">DEAD",
                                           ">LEFT", ">SHARE %", NULL};
    const size_t count = json_array_size(zones);
    size_t remaining = ZONES_SHOWN;
    if (count < 2) {
        return;
    }
    struct table *table = table_create(headings);
    for (int turn = 0; turn < 2; turn++) {
        for (size_t i = 0; i < count && remaining > 0; i++) {
            const json_t *zone = json_array_get(zones, i);
            if (count > ZONES_SHOWN ? is_troubled(zone) != (turn == 0) : turn == 1) {
                continue;
            }
            remaining--;
            table_cell(table, "%s", json_text(zone, "zone", ""));
            table_cell(table, "%" PRId64, json_number(zone, "alive", 0));
            table_cell(table, "%" PRId64, json_number(zone, "suspect", 0));
            table_cell(table, "%" PRId64, json_number(zone, "dead", 0));
            table_cell(table, "%" PRId64, json_number(zone, "left", 0));
            table_cell(table, "%.1f", json_fraction(zone, "share", 0) * 100);
        }
    }
    fputc('\n', out);
    (void)table_finish(table, out);
    if (count > ZONES_SHOWN) {
        fprintf(out, "and %zu more zones: henge status --json\n", count - ZONES_SHOWN);
    }
}

/* Prints all of them, even if the screen scrolls, since any one may be what blocks the others. A
 * remedy that is the topology's next step is printed once, at the end. */
static void findings_print(const json_t *document, FILE *out) {
    const json_t *findings = json_object_get(document, "findings");
    const json_t *topology = json_object_get(document, "topology");
    const char *advice = json_text(topology, "advice", "");
    fputs(json_array_size(findings) > 0 || advice[0] != '\0' ? "\n" : "", out);
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        const char *name = json_text(finding, "condition", "");
        const char *remedy = json_text(finding, "remedy", "");
        char text[1024];
        snprintf(text, sizeof(text), "%s%s%s%s", json_text(finding, "text", "?"),
                 name[0] != '\0' ? " [" : "", name, name[0] != '\0' ? "]" : "");
        word_print(json_text(finding, "level", "?"), LABEL_WIDTH, out);
        (void)wrapped_print(text, out);
        if (remedy[0] != '\0' && strcmp(remedy, advice) != 0) {
            label_print("", out);
            (void)wrapped_print(remedy, out);
        }
    }
    (void)show_topology_advice(topology, out);
}

void show_summary(const json_t *document, FILE *out) {
    label_print("cluster", out);
    word_print(json_text(document, "level", "?"), 0, out);
    fputc('\n', out);
    self_print(json_object_get(document, "self"), out);
    members_print(document, out);
    ring_print(json_object_get(document, "ring"), out);
}

void show_status(const json_t *document, FILE *out) {
    show_summary(document, out);
    replicas_print(json_object_get(document, "ring"), out);
    majority_print(json_object_get(document, "self"), out);
    draining_print(json_object_get(document, "draining"), out);
    transfers_print(json_object_get(document, "transfers"), out);
    copying_print(document, out);
    (void)show_topology_summary(json_object_get(document, "topology"), out);
    versions_print(document, out);
    zones_print(json_object_get(document, "zones"), out);
    findings_print(document, out);
}

/* See admin/requests/move_survey.h. */
static json_t *info_ask(bool with_moves, unsigned timeout_ms) {
    for (int polls = 1;; polls++) {
        json_t *request = command_request("info");
        json_put_bool(request, "with_moves", with_moves);
        json_t *info = command_ask(request, timeout_ms);
        if (!json_flag(info, "transfers_is_pending") || polls == MOVES_POLLS) {
            return info;
        }
        json_decref(info);
        sleep_ms(MOVES_POLL_MS);
    }
}

json_t *health_ask(bool with_details, unsigned timeout_ms) {
    json_t *info = info_ask(with_details, timeout_ms);
    json_t *members = info != NULL ? command_ask(command_request("members"), timeout_ms) : NULL;
    json_t *ring =
        members != NULL && with_details ? command_ask(command_request("ring"), timeout_ms) : NULL;
    json_t *document =
        (with_details ? ring : members) != NULL ? health_document(info, members, ring) : NULL;
    json_decref(info);
    json_decref(members);
    json_decref(ring);
    return document;
}

int verb_status(int argc, char **argv) {
    static const struct argp argp = {
        .doc =
            "Summarizes the cluster as this daemon sees it: members by state and zone, agreement, "
            "ring balance, the managed topology if there is one, mixed versions, and each active condition with its cause and remedy.",
        .children = common_options_child};
    command_parse(&argp, argc, argv, NULL);
    json_t *document = health_ask(true, COMMAND_ASK_MS);
    const int code = document != NULL ? command_show(document, show_status) : COMMAND_FAILURE;
    json_decref(document);
    return code;
}
