/* core/api/node_calls.c - the remaining functions of henge/node.h: leaving, and operator changes.
 * Most are control calls, which gossip_control.c executes. */
#include "base/clock.h"
#include "core/background/maintenance.h"
#include "core/service/node_hints.h"
#include "core/runtime/registry.h"
#include "core/background/seed_names.h"
#include "henge/node.h"
#include <string.h>

enum henge_status henge_node_leave(struct henge_node *node, unsigned timeout_ms) {
    struct control control = {.kind = CONTROL_LEAVE, .leave = {.only_begins = timeout_ms == 0}};
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    control.deadline_ns = runtime_now_ns(node->runtime) + timeout_ms * NS_PER_MS;
    const enum henge_status status = node_control(node, &control);
    node_exit(node);
    return status;
}

enum henge_status henge_node_prepare_restart(struct henge_node *node, unsigned timeout_ms) {
    struct control control = {.kind = CONTROL_PREPARE_RESTART};
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    atomic_store_explicit(&node->is_restarting, true, memory_order_relaxed);
    control.deadline_ns = runtime_now_ns(node->runtime) + timeout_ms * NS_PER_MS;
    const enum henge_status status = node_control(node, &control);
    node_exit(node);
    return status;
}

enum henge_status henge_node_set_metadata(struct henge_node *node, const char *key,
                                          const char *value) {
    struct control control = {.kind = CONTROL_SET_PAIR, .set_pair = {.key = key, .value = value}};
    return key == NULL ? HENGE_INVALID : node_call(node, &control);
}

enum henge_status henge_node_check_metadata(struct henge_node *node, const char *key,
                                            const char *value, char *reason, size_t reason_bytes) {
    struct control control = {.kind = CONTROL_SET_PAIR,
                              .set_pair = {.key = key,
                                           .value = value,
                                           .is_check = true,
                                           .reason = reason,
                                           .reason_bytes = reason != NULL ? reason_bytes : 0}};
    if (reason != NULL && reason_bytes > 0) {
        reason[0] = '\0';
    }
    return key == NULL ? HENGE_INVALID : node_call(node, &control);
}

enum henge_status henge_node_set_weight(struct henge_node *node, unsigned weight) {
    if (weight > 100) {
        return HENGE_INVALID;
    }
    struct control control = {.kind = CONTROL_SET_WEIGHT, .weight = (uint16_t)weight};
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    const enum henge_status status = node_control(node, &control);
    const uint32_t choices = node->config.ring_token_choices;
    const bool may_choose = choices > 1 || (choices == 0 && node->config.ring_await_data != 0);
    if (status == HENGE_OK && may_choose) {
        (void)maintenance_write(node); /* the new tokens; a failure is logged and retried */
    }
    node_exit(node);
    return status;
}

enum henge_status henge_node_set_ring_state(struct henge_node *node, enum henge_ring_state state) {
    if ((uint32_t)state > HENGE_RING_DRAINING) {
        return HENGE_INVALID;
    }
    struct control control = {.kind = CONTROL_SET_RING_STATE, .ring_state = state};
    return node_call(node, &control);
}

enum henge_status henge_node_await_readers(struct henge_node *node, uint64_t view_number,
                                           unsigned timeout_ms) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    struct control control = {.kind = CONTROL_AWAIT_READERS,
                              .view_number = view_number,
                              .deadline_ns =
                                  runtime_now_ns(node->runtime) + timeout_ms * NS_PER_MS};
    const enum henge_status status = node_control(node, &control);
    node_exit(node);
    return status;
}

enum henge_status henge_node_join_report(struct henge_node *node, char *text_out,
                                         size_t text_bytes) {
    if (text_out == NULL || text_bytes == 0) {
        return HENGE_INVALID;
    }
    text_out[0] = '\0';
    if (atomic_load_explicit(&node->is_unresolved, memory_order_relaxed)) {
        /* The gossip thread's report would describe an earlier join. */
        if (!node_enter(node)) {
            return HENGE_STOPPED;
        }
        if (control_is_open(&node->runtime->controls)) { /* after a fork the lock may be held */
            seed_names_report(node, text_out, text_bytes);
        }
        node_exit(node);
        return HENGE_OK;
    }
    struct control control = {.kind = CONTROL_JOIN_REPORT,
                              .join_report = {.text_out = text_out, .text_bytes = text_bytes}};
    return node_call(node, &control);
}

/* The gossip thread rejects this node's own name. */
enum henge_status henge_node_evict(struct henge_node *node, const char *name) {
    if (name == NULL || strlen(name) >= HENGE_NAME_BYTES) {
        return HENGE_INVALID;
    }
    struct control control = {.kind = CONTROL_EVICT, .member_name = name};
    return node_call(node, &control);
}

void henge_node_hint_failure(struct henge_node *node, const char *name) {
    if (name != NULL) {
        node_hint_from_application(node, name);
    }
}

const char *henge_node_name(const struct henge_node *node) {
    return node->config.name;
}

struct henge_address henge_node_address(const struct henge_node *node) {
    return node->address;
}

struct henge_runtime *henge_node_runtime(const struct henge_node *node) {
    return node->runtime;
}
