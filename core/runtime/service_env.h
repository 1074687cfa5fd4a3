/* core/runtime/service_env.h - the environment in which a service runs: the settings, clocks, log
 * and allocator of its node, and the few values that the two exchange without a call.
 *
 * It is embedded in the node, and valid for as long as the node exists. Any thread may use it.
 * Except for `evidence`, its fields are set when the node starts, and never change.
 * core/service/service.h describes the rest of the interface. */
#ifndef CORE_RUNTIME_SERVICE_ENV_H
#define CORE_RUNTIME_SERVICE_ENV_H

#include "base/log.h"
#include "base/memory.h"
#include "base/runtime_clock.h"
#include "core/diagnostics/service_counters.h"
#include "core/evidence/evidence.h"
#include "core/queues/control.h"
#include "henge/runtime.h"

/* How many hints of one kind a node holds for its services (core/service/node_hints.h). */
enum { NODE_HINTS_MAX = 4 };

/* What a service can learn from the gossip thread without entering a view. Use counter_get. */
struct gossip_gauges {
    const counter *view_number;    /* of the newest view, and published before that view */
    const counter *views_delayed;  /* grows when pinned views hold up the next one */
    const counter *topology_epoch; /* of the newest view; 0 in gossip mode */
    const counter *conflict_epoch; /* see struct live_status */
    const counter *has_name_conflict;
    const counter *has_majority, *has_role_majority; /* see membership_has_majority */
};

struct service_env {
    /* What services report to the node. */
    struct evidence evidence;
    struct service_counters *counters;

    /* What the node provides. */
    const struct henge_config *config; /* henge_node_reconfigure changes some of the settings */
    const struct runtime_clock *clock;
    const struct henge_clock *wall_clock;
    const struct henge_log *log;
    struct memory *memory;
    struct control_list *controls;
    struct gossip_gauges gossip;
    uint64_t previous_generation; /* the last that data_dir recorded before this start; 0: none */
    bool has_sockets;             /* the transport uses the system's sockets */

    char padding[EVIDENCE_LINE_BYTES]; /* all threads read the fields above */
};

/* Reads the application's clock from the runtime options, or else the system's. Any thread. */
static inline uint64_t wall_ms_of(const struct henge_clock *clock) {
    return clock->wall_ms != NULL ? clock->wall_ms(clock->context) : clock_wall_ms();
}

/* Returns the clock that all deadlines use. */
static inline uint64_t env_now_ns(const struct service_env *env) {
    return runtime_clock_now(env->clock);
}

static inline uint64_t env_wall_ms(const struct service_env *env) {
    return wall_ms_of(env->wall_clock);
}

#endif
