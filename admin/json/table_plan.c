/* table_plan.c - see table_plan.h. */
#include "admin/json/table_plan.h"
#include "admin/common/json_tools.h"
#include "admin/json/ring_load.h"
#include "admin/ring_file/ring_file.h"

#include <stdlib.h>

/* Builds the ring of the spec's members with this table. */
static bool build(const struct table_plan *plan, struct henge_ring_spec spec, const uint16_t *table,
                  struct henge_ring **ring_out, struct reason *reason) {
    spec.table = table;
    return henge_ring_spec_build(plan->parameters, &spec, ring_out, reason->text,
                                 sizeof(reason->text)) == HENGE_OK;
}

/* Balances the table for the spec's members, and builds that ring. */
static bool assign(const struct table_plan *plan, struct henge_ring_spec spec, const uint16_t *from,
                   uint16_t *table_out, struct henge_ring **ring_out, struct reason *reason) {
    spec.table = from;
    return henge_ring_spec_assign(&spec, table_out, reason->text, sizeof(reason->text)) ==
               HENGE_OK &&
           build(plan, spec, table_out, ring_out, reason);
}

static void put_file(json_t *document, struct henge_ring_spec spec, const uint16_t *next_table,
                     uint64_t version) {
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    if (out != NULL) {
        spec.next_table = next_table;
        ring_file_write(&spec, version, HENGE_RING_CURRENT, out);
        if (fclose(out) == 0) {
            json_put_text(document, "file", text);
        }
    }
    free(text);
}

static bool copies_data(const struct henge_ring *from, const struct henge_ring *to, size_t owners) {
    struct henge_ring_diff_sum sum;
    return henge_ring_diff(from, to, owners, NULL, 0, &sum) == HENGE_OK && sum.copies > 0;
}

static json_t *repair_json(const struct henge_ring *before, const struct henge_ring *repaired,
                           const struct henge_ring *after, size_t owners) {
    json_t *repair = json_object(), *change = json_object();
    ring_load_put_moves(repair, before, repaired, owners);
    ring_load_put_moves(change, repaired, after, owners);
    return json_pack("{so so}", "repair", repair, "change", change);
}

json_t *table_plan_json(const struct table_plan *plan, const struct henge_ring_spec *changed,
                        bool with_file, struct henge_ring **before_out,
                        struct henge_ring **after_out, struct reason *reason_out) {
    const struct henge_ring_spec *spec = plan->installed;
    if (spec->next_table != NULL) {
        reason_set(reason_out, "the installed ring has a next table; complete that change first, "
                               "with the file from 'henge ring --export FILE --next'");
        return NULL;
    }
    uint64_t version = 0;
    if (with_file && !ring_file_next_version(plan->version, &version, reason_out)) {
        return NULL;
    }
    uint16_t *table = calloc((size_t)spec->partitions * spec->replicas, sizeof(*table));
    struct henge_ring *repaired = NULL;
    json_t *document = NULL;
    if (table == NULL) {
        reason_set(reason_out, "out of memory");
    } else if (build(plan, *spec, spec->table, before_out, reason_out) &&
               assign(plan, *spec, spec->table, table, &repaired, reason_out)) {
        const bool needs_repair = copies_data(*before_out, repaired, spec->replicas);
        if (assign(plan, *changed, needs_repair ? table : spec->table, table, after_out,
                   reason_out)) {
            document = needs_repair ? repair_json(*before_out, repaired, *after_out, plan->owners)
                                    : json_object();
        }
    }
    if (document != NULL && with_file) {
        put_file(document, *changed, table, version);
    }
    henge_ring_destroy(repaired);
    free(table);
    return document;
}
