/* commands.c - see commands.h. */
#include "replication/admin/replica_server/commands.h"

#include "replication/admin/replica_server/ring_state.h"

static enum henge_status metrics(void *context, struct henge_admin_metrics *out, char *reason_out,
                                 size_t reason_bytes) {
    const struct henge_admin_options *given = &((struct commands *)context)->given;
    return given->metrics(given->context, out, reason_out, reason_bytes);
}

static enum henge_status ready(void *context, char *reason_out, size_t reason_bytes) {
    const struct henge_admin_options *given = &((struct commands *)context)->given;
    return given->ready(given->context, reason_out, reason_bytes);
}

static enum henge_status reload(void *context, struct henge_config *config, char *reason_out,
                                size_t reason_bytes) {
    const struct commands *commands = context;
    config->readers_max -= commands->added_readers;
    const enum henge_status status =
        commands->given.reload(commands->given.context, config, reason_out, reason_bytes);
    config->readers_max += commands->added_readers;
    return status;
}

static enum henge_status leave(void *context, char *reason_out, size_t reason_bytes) {
    const struct commands *commands = context;
    if (commands->given.leave != NULL) {
        return commands->given.leave(commands->given.context, reason_out, reason_bytes);
    }
    henge_replica_stop(commands->replica, commands->stop_timeout_ms);
    return HENGE_OK;
}

static enum henge_status change_state(const struct commands *commands, enum henge_ring_state state,
                                      char *reason_out, size_t reason_bytes) {
    return ring_state_change(commands->node, state, commands->replicas, reason_out, reason_bytes);
}

static enum henge_status drain(void *context, char *reason_out, size_t reason_bytes) {
    const struct henge_admin_options *given = &((struct commands *)context)->given;
    return given->drain != NULL
               ? given->drain(given->context, reason_out, reason_bytes)
               : change_state(context, HENGE_RING_DRAINING, reason_out, reason_bytes);
}

static enum henge_status activate(void *context, char *reason_out, size_t reason_bytes) {
    const struct henge_admin_options *given = &((struct commands *)context)->given;
    return given->activate != NULL
               ? given->activate(given->context, reason_out, reason_bytes)
               : change_state(context, HENGE_RING_ACTIVE, reason_out, reason_bytes);
}

struct henge_admin_options commands_options(struct commands *commands) {
    struct henge_admin_options options = commands->given;
    options.size_bytes = sizeof(options);
    options.topology = henge_replica_topology(commands->replica);
    options.context = commands;
    options.metrics = options.metrics != NULL ? metrics : NULL;
    options.ready = options.ready != NULL ? ready : NULL;
    options.reload = options.reload != NULL ? reload : NULL;
    options.leave = leave;
    options.drain = drain;
    options.activate = activate;
    return options;
}
