/* unreachable_metric.c - see unreachable_metric.h. */
#include "admin/requests/unreachable_metric.h"
#include "admin/common/json_tools.h"
#include "admin/requests/metrics_text.h"

#include <henge/members.h>
#include <henge/routing.h>

#define NAME "henge_members_unreachable"

/* A label must be valid UTF-8, whereas a zone may be any bytes. The JSON helpers convert it. */
static void count_in(json_t *counts, const char *zone) {
    json_t *converted = json_object();
    json_put_text(converted, "zone", zone);
    const char *label = json_text(converted, "zone", "");
    json_put_u64(counts, label, (uint64_t)json_number(counts, label, 0) + 1);
    json_decref(converted);
}

void unreachable_metric_print(const char *node, const struct henge_view *view, FILE *out) {
    json_t *counts = json_object();
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (henge_view_is_unreachable(view, member.slot)) {
            count_in(counts, member.zone);
        }
    }
    fputs("# HELP " NAME " Live members that do not answer this node directly, by the label zone. "
          "Zones without any are omitted.\n"
          "# TYPE " NAME " gauge\n",
          out);
    const char *zone;
    const json_t *count;
    json_object_foreach(counts, zone, count) {
        fprintf(out, NAME "{node=\"%s\",zone=\"", node);
        metrics_escaped_print(out, zone, true);
        fprintf(out, "\"} %" JSON_INTEGER_FORMAT "\n", json_integer_value(count));
    }
    json_decref(counts);
}
