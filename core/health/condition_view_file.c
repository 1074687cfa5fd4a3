/* core/health/condition_view_file.c - see condition_view_file.h. */
#include "core/health/condition_view_file.h"
#include "core/background/view_publisher.h"
#include "core/diagnostics/condition_text.h"
#include "core/runtime/runtime_internal.h"

/* A failure is reported immediately, whereas catching up is part of every restart. */
bool view_file_stale_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct view_publisher_report report = view_publisher_report(node, now_ns);
    return report.is_stale ||
           (report.result != VIEW_WRITE_OK && report.result != VIEW_WRITE_CATCHING_UP);
}

struct problem {
    const char *cause, *remedy;
};

static struct problem diagnose(struct view_publisher_report report, char *text, size_t capacity) {
    if (report.is_waiting) {
        return (struct problem){"this node does not have its cluster's member list yet",
                                "see the log for the progress of the join"};
    }
    switch (report.result) {
    case VIEW_WRITE_OK:
        return (struct problem){"the disk or this process has stalled",
                                "if this persists, put view_file on a tmpfs such as /run"};
    case VIEW_WRITE_CATCHING_UP:
        return (struct problem){"it has members or a ring that this node does not know yet",
                                "join this node to their cluster, or delete the file if they "
                                "are gone for good"};
    case VIEW_WRITE_CONTESTED:
        return (struct problem){"another node is publishing to it",
                                "give each node its own view_file"};
    case VIEW_WRITE_UNRELATED:
        return (struct problem){"it exists, but is not a readable view file",
                                "correct view_file, or move that file away"};
    case VIEW_WRITE_TOO_LARGE:
        return (struct problem){"it would exceed 256 MiB",
                                "lower vnodes, or list fewer roles in ring.roles"};
    default:
        return (struct problem){strerror_r(report.result, text, capacity),
                                "check that its directory exists, is writable, and has space "
                                "for two copies of the file"};
    }
}

void view_file_stale_describe(const struct henge_node *node, struct henge_condition_state *out) {
    char text[128];
    const struct problem problem =
        diagnose(view_publisher_report(node, runtime_now_ns(node->runtime)), text, sizeof(text));
    CONDITION_CAUSE(out, "followers of %.140s get no updates: %s", node->config.view_file,
                    problem.cause);
    CONDITION_REMEDY(out, "%s", problem.remedy);
}
