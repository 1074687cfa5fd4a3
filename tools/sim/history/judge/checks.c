/* tools/sim/history/judge/checks.c - see checks.h. */
#include "tools/sim/history/judge/checks.h"
#include "base/assert.h"
#include "tools/sim/history/cluster/daemon.h"
#include "tools/sim/history/cluster/inspection.h"
#include <stdarg.h>
#include <string.h>

/* The longest entry is one of NAME.former. */
enum { FILE_BYTES_PER_MEMBER = 320 };

__attribute__((format(printf, 2, 3))) static bool fail(struct detail *detail, const char *format,
                                                       ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(detail->text, sizeof(detail->text), format, arguments);
    va_end(arguments);
    return false;
}

/* Tables and lists. */

static bool check_table(const struct machine *machine, const struct servers *side,
                        struct detail *detail) {
    for (uint32_t i = 0; i < side->count; i++) {
        const char *name = side->all[i]->machine.name;
        if (!inspect_is_alive(machine->node, name)) {
            return fail(detail, "%s does not consider %s alive", machine->name, name);
        }
    }
    const uint32_t live = inspect_sizes(machine->node).live;
    return live == side->count ||
           fail(detail, "%s has %u live members instead of %u", machine->name, live, side->count);
}

bool check_tables(struct cluster *cluster, struct detail *detail_out) {
    for (uint32_t number = 0; number < 2; number++) {
        const struct servers side = cluster_side(cluster, number);
        for (uint32_t i = 0; i < side.count; i++) {
            if (!check_table(&side.all[i]->machine, &side, detail_out)) {
                return false;
            }
        }
    }
    return true;
}

bool check_lists(struct cluster *cluster, struct detail *detail_out) {
    static const char *const texts[] = {[LISTING_NONE] = "no owner",
                                        [LISTING_NEWCOMER] = "a newcomer",
                                        [LISTING_VOTER] = "a voter",
                                        [LISTING_REPLACED] = "replaced"};
    const struct servers nodes = cluster_side(cluster, 0);
    const struct machine *first = &nodes.all[0]->machine;
    for (uint32_t subject = 0; subject < cluster->servers_count; subject++) {
        const char *name = cluster->servers[subject]->machine.name;
        const enum listing expected = inspect_listing(first->node, name);
        for (uint32_t i = 1; i < nodes.count; i++) {
            const struct machine *other = &nodes.all[i]->machine;
            const enum listing listing = inspect_listing(other->node, name);
            if (listing != expected) {
                return fail(detail_out, "%s is %s on %s, but %s on %s", name, texts[expected],
                            first->name, texts[listing], other->name);
            }
        }
    }
    return true;
}

bool is_awaited(const struct cluster *cluster, const struct server *server) {
    const struct servers nodes = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < nodes.count; i++) {
        const enum listing listing =
            inspect_listing(nodes.all[i]->machine.node, server->machine.name);
        if (listing == LISTING_VOTER || listing == LISTING_NEWCOMER) {
            return true;
        }
    }
    return false;
}

static const struct machine *find_majority(const struct cluster *cluster, uint32_t number) {
    const struct servers side = cluster_side(cluster, number);
    for (uint32_t i = 0; i < side.count; i++) {
        if (henge_node_has_majority(side.all[i]->machine.node)) {
            return &side.all[i]->machine;
        }
    }
    return NULL;
}

bool check_one_majority(struct cluster *cluster, struct detail *detail_out) {
    const struct machine *near = find_majority(cluster, 0), *far = find_majority(cluster, 1);
    return near == NULL || far == NULL ||
           fail(detail_out, "%s has a majority, and so has %s on the far side", near->name,
                far->name);
}

/* Rings. */

static uint64_t ring_fingerprint(const struct machine *machine) {
    const struct henge_view *view;
    henge_reader_begin(machine->reader, &view);
    const uint64_t fingerprint = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(machine->reader);
    return fingerprint;
}

static bool is_in_ring(const struct machine *machine, const char *name) {
    const struct henge_view *view;
    henge_reader_begin(machine->reader, &view);
    const uint32_t slot = henge_ring_slot_of(henge_view_ring(view, HENGE_RING_CURRENT), name);
    henge_reader_end(machine->reader);
    return slot != HENGE_NO_SLOT;
}

bool check_rings(struct cluster *cluster, struct detail *detail_out) {
    const struct servers nodes = cluster_side(cluster, 0);
    const struct machine *first = &nodes.all[0]->machine;
    for (uint32_t i = 1; i < nodes.count; i++) {
        const struct machine *other = &nodes.all[i]->machine;
        if (ring_fingerprint(other) != ring_fingerprint(first)) {
            return fail(detail_out, "%s and %s have different rings", first->name, other->name);
        }
    }
    return true;
}

static bool check_none_owns(const struct cluster *cluster, enum fate fate, struct detail *detail) {
    const struct servers nodes = cluster_side(cluster, 0);
    for (uint32_t subject = 0; subject < cluster->servers_count; subject++) {
        const char *name = cluster->servers[subject]->machine.name;
        for (uint32_t i = 0; i < nodes.count && cluster->servers[subject]->fate == fate; i++) {
            const struct machine *machine = &nodes.all[i]->machine;
            if (is_in_ring(machine, name)) {
                return fail(detail, "%s is in the ring of %s", name, machine->name);
            }
            if (inspect_listing(machine->node, name) != LISTING_NONE) {
                return fail(detail, "%s counts toward the majority on %s", name, machine->name);
            }
        }
    }
    return true;
}

bool check_no_departed(struct cluster *cluster, struct detail *detail_out) {
    return check_none_owns(cluster, FATE_DEPARTED, detail_out);
}

bool check_no_foreign(struct cluster *cluster, struct detail *detail_out) {
    return check_none_owns(cluster, FATE_FOREIGN, detail_out);
}

bool check_no_replaced(struct cluster *cluster, struct detail *detail_out) {
    return check_none_owns(cluster, FATE_REPLACED, detail_out);
}

/* Health. */

struct conditions {
    size_t count;
    struct henge_condition_state all[HENGE_CONDITIONS_MAX];
};

static void conditions_of(struct machine *machine, struct conditions *out) {
    out->all[0].size_bytes = sizeof(out->all[0]);
    const enum henge_status status =
        henge_conditions_get(machine_node(machine), out->all, HENGE_CONDITIONS_MAX, &out->count);
    ASSERT(status == HENGE_OK);
}

static bool is_judged(const char *condition) {
    return strcmp(condition, "ring_unbalanced") != 0 && strcmp(condition, "descriptors_low") != 0 &&
           strcmp(condition, "disk_space_low") != 0 && strcmp(condition, "await_data_missing") != 0;
}

bool check_health(struct cluster *cluster, struct detail *detail_out) {
    const struct servers nodes = cluster_side(cluster, 0);
    struct conditions conditions;
    for (uint32_t i = 0; i < nodes.count; i++) {
        conditions_of(&nodes.all[i]->machine, &conditions);
        for (size_t k = 0; k < conditions.count; k++) {
            if (is_judged(conditions.all[k].name)) {
                return fail(detail_out, "%s has %s: %s", nodes.all[i]->machine.name,
                            conditions.all[k].name, conditions.all[k].cause);
            }
        }
    }
    return true;
}

bool advises_eviction(struct server *server) {
    struct conditions conditions;
    conditions_of(&server->machine, &conditions);
    for (size_t i = 0; i < conditions.count; i++) {
        if (strstr(conditions.all[i].remedy, "henge evict") != NULL) {
            return true;
        }
    }
    return false;
}

/* Sizes. */

static bool check_size(struct machine *machine, struct detail *detail) {
    size_t down = 0;
    const enum henge_status status = henge_down_members_get(machine_node(machine), NULL, 0, &down);
    ASSERT(status == HENGE_OK);
    const struct node_sizes sizes = inspect_sizes(machine->node);
    if (sizes.records > sizes.live + down || sizes.missing > down) {
        return fail(detail, "%s has %u records and %u missing owners, for %u live and %zu down",
                    machine->name, sizes.records, sizes.missing, sizes.live, down);
    }
    if (machine->data_dir[0] == '\0') {
        return true;
    }
    char name[HENGE_NAME_BYTES + 16];
    daemon_save(server_on(machine));
    /* The files of peers have a fixed limit instead. */
    const size_t bytes = directory_largest_file(machine->data_dir, ".peer", name, sizeof(name));
    return bytes <= FILE_BYTES_PER_MEMBER * (sizes.live + down) ||
           fail(detail, "%s has %zu bytes, for %u live members and %zu down", name, bytes,
                sizes.live, down);
}

bool check_sizes(struct cluster *cluster, struct detail *detail_out) {
    const struct servers nodes = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < nodes.count; i++) {
        if (!check_size(&nodes.all[i]->machine, detail_out)) {
            return false;
        }
    }
    return true;
}
