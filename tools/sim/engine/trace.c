/* tools/sim/engine/trace.c - the running hash over all that happens, and the observers. */
#include "tools/sim/engine/engine.h"
#include "base/hash.h"

/* Calls a hook of every observer that has it. */
#define NOTIFY(sim, hook, ...)                                                                     \
    for (uint32_t i = 0; i < (sim)->observers_count; i++) {                                        \
        if ((sim)->observers[i].hook != NULL) {                                                    \
            (sim)->observers[i].hook((sim)->observers[i].context, (sim), __VA_ARGS__);             \
        }                                                                                          \
    }

void trace_note(struct sim *sim, uint32_t kind, uint32_t host, uint64_t detail) {
    uint64_t what = (uint64_t)kind << 32 | host;
    sim->trace_hash = hash64_pair(sim->trace_hash ^ sim->now_ns, hash64_pair(what, detail));
}

void trace_send(struct host *from, uint32_t to, uint8_t channel, const uint8_t *message,
                size_t bytes) {
    struct sim *sim = from->sim;
    trace_note(sim, TRACE_SEND, from->number,
               hash64_seeded(message, bytes, to + (uint64_t)channel));
    NOTIFY(sim, on_send, from->number, to, channel, message, bytes);
}

void trace_change(void *context, const struct member_change *change) {
    struct host *host = context;
    struct sim *sim = host->sim;
    uint64_t flags = (uint64_t)change->is_new | (uint64_t)change->is_forgotten << 1 |
                     (uint64_t)change->payload_changed << 2 |
                     (uint64_t)change->generation_changed << 3;
    uint64_t what = (uint64_t)change->slot << 32 | (uint64_t)change->before_status << 24 |
                    (uint64_t)change->status << 16 | (uint64_t)change->origin << 8 | flags;
    trace_note(sim, TRACE_CHANGE, host->number, what);
    NOTIFY(sim, on_change, host->number, change);
}

void trace_path(void *context, uint32_t slot) {
    const struct host *host = context;
    struct sim *sim = host->sim;
    NOTIFY(sim, on_path, host->number, slot);
}

void trace_event(void *context, const struct henge_event *event) {
    const struct host *host = context;
    struct sim *sim = host->sim;
    uint64_t what = hash64_pair(event->number, event->ring_fingerprint);
    trace_note(sim, TRACE_EVENT, host->number, what ^ (uint64_t)event->type);
    struct henge_event stamped = *event;
    stamped.time_ms = host_wall_ms(host);
    NOTIFY(sim, on_event, host->number, &stamped);
}

void trace_broadcast(void *context, const struct broadcast_message *message) {
    const struct host *host = context;
    struct sim *sim = host->sim;
    trace_note(sim, TRACE_BROADCAST, host->number, hash64_pair(message->origin, message->sequence));
    NOTIFY(sim, on_broadcast, host->number, message);
}

void trace_commit(struct host *host) {
    struct sim *sim = host->sim;
    NOTIFY(sim, on_commit, host->number);
}

void trace_gossip_step(struct host *host) {
    struct sim *sim = host->sim;
    NOTIFY(sim, on_gossip_step, host->number);
}

void trace_step(struct host *host) {
    struct sim *sim = host->sim;
    trace_note(sim, TRACE_STEP, host->number, 0);
    NOTIFY(sim, on_step, host->number);
}

void trace_boot(struct host *host, bool is_end) {
    struct sim *sim = host->sim;
    trace_note(sim, is_end ? TRACE_END : TRACE_BOOT, host->number, host->boots);
    NOTIFY(sim, on_boot, host->number, is_end);
}

void trace_action(struct sim *sim, const struct sim_action *action, bool is_end) {
    trace_note(sim, is_end ? EVENT_ACTION_ENDS : EVENT_ACTION, action->kind,
               (uint64_t)action->amount ^ (uint64_t)action->who.first << 32);
    NOTIFY(sim, on_action, action, is_end);
}
