/* topology_show.c - a managed topology as text, from the documents of json_topology.h. */
#include "admin/common/json_tools.h"
#include "admin/common/topology_words.h"
#include "tools/henge/cli/labeled.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"

#include <inttypes.h>
#include <string.h>

enum { NAMES_SHOWN = 3 };

static const char *plural(int64_t count) {
    return count == 1 ? "" : "s";
}

static void down_print(const json_t *topology, FILE *out) {
    const json_t *names = json_object_get(topology, "down_members");
    const int64_t down = json_number(topology, "down", 0);
    fprintf(out, ", %" PRId64 " down (", down);
    for (size_t i = 0; i < json_array_size(names) && i < NAMES_SHOWN; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        fprintf(out, "%s%s", i > 0 ? ", " : "", name != NULL ? name : "?");
    }
    fputs(down > NAMES_SHOWN ? ", ...)" : ")", out);
}

static void epoch_print(const json_t *topology, FILE *out) {
    const int64_t members = json_number(topology, "members_count", 0);
    const int64_t catching_up = json_number(topology, "catching_up", 0);
    fprintf(out, "topology   epoch %" PRId64 "; %" PRId64 " member%s",
            json_number(topology, "epoch", 0), members, plural(members));
    if (json_number(topology, "partitions", 0) > 0) {
        fprintf(out, ", %" PRId64 " partitions", json_number(topology, "partitions", 0));
    }
    if (json_number(topology, "down", 0) > 0) {
        down_print(topology, out);
    }
    if (catching_up > 0) {
        fprintf(out, ", %" PRId64 " catching up", catching_up);
    }
    if (json_number(topology, "unrecorded", 0) > 0) {
        fprintf(out, ", %" PRId64 " failed or restarted but not recorded",
                json_number(topology, "unrecorded", 0));
    }
    fprintf(out, "%s%s\n", json_flag(topology, "is_settled") ? "; settled" : "",
            json_flag(topology, "is_held") ? "; held" : "");
}

/* Returns the number of lines. */
static size_t change_print(const json_t *topology, FILE *out) {
    const json_t *change = json_object_get(topology, "change");
    const int64_t waiting_for = json_number(change, "waiting_for", 0);
    const int64_t queued = json_number(topology, "queued", 0);
    if (!json_is_object(change) && queued == 0) {
        return 0;
    }
    fputs("change     ", out);
    if (json_is_object(change)) {
        fprintf(out, "since epoch %" PRId64 ": %d%% done, waiting for %" PRId64 " member%s%s",
                json_number(change, "epoch", 0), topology_percent(change), waiting_for,
                plural(waiting_for), queued > 0 ? "; " : "");
    }
    if (queued > 0) {
        fprintf(out, "%" PRId64 " queued", queued);
    }
    fputc('\n', out);
    const char *description = json_text(change, "description", "");
    const char *transfer = json_text(change, "transfer", "");
    if (description[0] == '\0') {
        return 1;
    }
    fprintf(out, "           %s%s%s\n", description, transfer[0] != '\0' ? ": " : "", transfer);
    return 2;
}

size_t show_topology_summary(const json_t *topology, FILE *out) {
    const char *coordinator = json_text(topology, "coordinator", "");
    if (topology == NULL) {
        return 0;
    }
    if (json_flag(topology, "is_managed")) {
        epoch_print(topology, out);
    } else {
        fputs("topology   not initialized: it waits for topology.init_members or 'henge topology "
              "init'\n",
              out);
    }
    const size_t lines = 2 + change_print(topology, out);
    fprintf(out, "store      %s; %s%s\n", json_text(topology, "store", "?"),
            coordinator[0] != '\0' ? "coordinator " : "no coordinator", coordinator);
    const char *reason = json_text(topology, "store_reason", "");
    if (reason[0] == '\0') {
        return lines;
    }
    fprintf(out, "           %s\n", reason);
    return lines + 1;
}

static void member_add(struct table *table, const json_t *member) {
    const int64_t weight = json_number(member, "weight", 0);
    const int64_t next = json_number(member, "next_weight", 0);
    char notes[NOTES_BYTES];
    table_cell(table, "%s", json_text(member, "name", "?"));
    table_cell(table, "%s", json_text(member, "zone", ""));
    table_cell(table, "%s", json_text(member, "status", "?"));
    table_cell(table, "%" PRId64, json_number(member, "status_epoch", 0));
    if (weight == next) {
        table_cell(table, "%" PRId64, weight);
    } else {
        table_cell(table, "%" PRId64 " -> %" PRId64, weight, next);
    }
    table_cell(table, "%s", topology_member_notes(member, notes));
}

static bool is_quiet(const json_t *member) {
    return strcmp(json_text(member, "status", ""), "UP") == 0 &&
           topology_member_movement(member) == NULL && !json_flag(member, "is_fetching") &&
           topology_member_discrepancy(member) == NULL && !json_flag(member, "is_in_other_zone");
}

/* If not all members fit, those that are down or moving data come first. */
static void roster_print(const json_t *members, size_t rows_max, FILE *out) {
    static const char *const headings[] = {"NAME",    "ZONE",  "STATUS", ">SINCE EPOCH",
                                           ">WEIGHT", "NOTES", NULL};
    const size_t count = json_array_size(members);
    struct table *table = table_create(headings);
    size_t rows = 0;
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < count && rows < rows_max; i++) {
            const json_t *member = json_array_get(members, i);
            if ((count > rows_max && is_quiet(member)) == (pass == 1)) {
                member_add(table, member);
                rows++;
            }
        }
    }
    fputc('\n', out);
    (void)table_finish(table, out);
    if (rows < count) {
        fprintf(out, "and %zu more\n", count - rows);
    }
}

size_t show_topology_advice(const json_t *topology, FILE *out) {
    const char *advice = json_text(topology, "advice", "");
    if (advice[0] == '\0') {
        return 0;
    }
    label_print("next step", out);
    return wrapped_print(advice, out);
}

void show_topology_screen(const json_t *document, size_t lines, FILE *out) {
    /* Also the cluster, a blank line, the headings, "and more", the cursor and a spare line. */
    size_t used = show_topology_summary(document, out) + 6;
    used += show_topology_advice(document, out);
    if (json_flag(document, "is_managed")) {
        const int64_t replicas = json_number(document, "replicas", 0);
        fprintf(out, "cluster    %s, %" PRId64 " replica%s per key\n",
                json_text(document, "cluster_id", "?"), replicas, plural(replicas));
        roster_print(json_object_get(document, "members"), lines > used ? lines - used : 1, out);
    }
}

void show_topology(const json_t *document, FILE *out) {
    show_topology_screen(document, SIZE_MAX, out);
}

void show_topology_history(const json_t *document, FILE *out) {
    static const char *const headings[] = {">EPOCH", "TIME",        "PROPOSER",
                                           "CHANGE", "DESCRIPTION", NULL};
    const json_t *history = json_object_get(document, "history");
    size_t index;
    const json_t *entry;
    if (json_array_size(history) == 0) {
        fputs("no epochs: the topology is not initialized\n", out);
        return;
    }
    struct table *table = table_create(headings);
    json_array_foreach(history, index, entry) {
        table_cell(table, "%" PRId64, json_number(entry, "epoch", 0));
        table_cell(table, "%.19sZ", json_text(entry, "time", "?"));
        table_cell(table, "%s", json_text(entry, "proposer", "?"));
        table_cell(table, "%s", json_text(entry, "summary", ""));
        table_cell(table, "%s", json_text(entry, "description", ""));
    }
    (void)table_finish(table, out);
}

void show_topology_loss(const json_t *plan, FILE *out) {
    const double latest_writes = json_fraction(plan, "may_lose_writes", -1);
    const double all_data = json_fraction(plan, "loses_all_data", 0);
    if (latest_writes < 0) {
        return; /* there is no plan, or the daemon is older */
    }
    if (json_flag(plan, "may_be_rolled_back")) {
        fputs(
            "trusts the members' disks, which henge cannot verify because all have restarted.\n"
            "If they are backups, it discards all later writes (see docs/replication/backup.md).\n"
            "Otherwise it ",
            out);
    }
    if (latest_writes <= 0) {
        fputs("discards no acknowledged write: no range loses a majority of its owners\n", out);
        return;
    }
    fprintf(out, "may discard the latest writes to %.3g%% of the keys", 100 * latest_writes);
    if (all_data > 0) {
        fprintf(out, ", and all data of %.3g%%", 100 * all_data);
    }
    fputc('\n', out);
}

void show_topology_change(const json_t *document, FILE *out) {
    const json_t *plan = json_object_get(document, "plan");
    const int64_t ranges = json_number(plan, "ranges", 0);
    const int64_t receivers = json_number(plan, "receivers", 0);
    const bool is_dry_run = json_flag(document, "dry_run");
    const char *note = json_text(document, "note", NULL);
    fprintf(out, "%s %" PRId64 ": %s\n", is_dry_run ? "dry run at epoch" : "recorded in epoch",
            json_number(document, "epoch", 0), json_text(document, "request", "?"));
    if (json_flag(document, "declares_lost") || json_fraction(plan, "may_lose_writes", 0) > 0 ||
        json_flag(plan, "may_be_rolled_back")) {
        show_topology_loss(plan, out); /* the coordinator moves their ranges in a later epoch */
    } else if (ranges > 0) {
        fprintf(out, "%s %" PRId64 " range%s to %" PRId64 " member%s: %.1f%% of the data set\n",
                is_dry_run ? "would move" : "moves", ranges, plural(ranges), receivers,
                plural(receivers), json_fraction(plan, "copies", 0) * 100);
    } else if (plan != NULL && note == NULL) {
        fputs(is_dry_run ? "would move no data\n" : "moves no data\n", out);
    }
    if (note != NULL) {
        fprintf(out, "%s\n", note);
    } else if (ranges > 0 && !is_dry_run) {
        fputs("follow it with 'henge topology show --watch' or 'henge wait --settled'\n", out);
    }
}

void show_primary(const json_t *lookup, FILE *out) {
    const int64_t epoch = json_number(lookup, "epoch", 0);
    const char *primary = json_text(lookup, "primary", NULL);
    if (epoch != 0 && primary != NULL) {
        fprintf(out, "The primary in epoch %" PRId64 " is %s, with fencing token %" PRId64 ".\n",
                epoch, primary, json_number(lookup, "fencing_token", 0));
    } else if (epoch != 0) {
        fprintf(out, "There is no primary in epoch %" PRId64 ": every owner is down or empty.\n",
                epoch);
    }
}
