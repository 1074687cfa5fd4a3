/* bench/cluster/scenario/local_site.c - carries out commands in this process. See site.h. */
#include "bench/cluster/scenario/site.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/scenario/faults.h"
#include "bench/cluster/scenario/observer.h"
#include "bench/cluster/scenario/plan.h"
#include "core/roles/role_loop.h"

#define FROZEN_CHECK_NS (10 * NS_PER_MS)

/* The argument of give_hints, since descriptors_call passes only a number. */
static struct {
    const struct site_command *commands;
    size_t count;
} batch;

static bool give_hints(uint32_t runtime) {
    char name[HENGE_NAME_BYTES];
    for (size_t i = 0; i < batch.count; i++) {
        const struct site_command *command = &batch.commands[i];
        struct node *self = &cluster.nodes[command->host];
        if (command->kind != SITE_HINT || runtime_of(command->host) != runtime ||
            faults_is_frozen(command->host)) {
            continue;
        }
        node_name(command->subject, name);
        pthread_mutex_lock(&self->lock);
        if (self->node != NULL) {
            henge_node_hint_failure(self->node, name);
        }
        pthread_mutex_unlock(&self->lock);
    }
    return true;
}

static void apply(const struct site_command *commands, size_t count) {
    size_t hints = 0;
    for (size_t i = 0; i < count; i++) {
        hints += commands[i].kind == SITE_HINT;
        if (commands[i].kind == SITE_OBSERVE) {
            observer_start();
        }
    }
    if (hints < count) {
        faults_apply(commands, count);
    }
    batch.commands = commands;
    batch.count = count;
    for (uint32_t runtime = 0; hints > 0 && runtime < cluster.options.runtimes; runtime++) {
        (void)descriptors_call(give_hints, runtime);
    }
}

const struct sites local_site = {.apply = apply, .drain = observer_drain};

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): the names that ld --wrap requires */
typeof(role_loop_begin) __real_role_loop_begin, __wrap_role_loop_begin;

/* Nodes share their threads, so a signal cannot pause just one. Instead, the gossip and detector
 * threads skip its steps, while the injector holds its packets. */
struct henge_node *__wrap_role_loop_begin(struct role_loop *loop, uint32_t index) {
    struct henge_node *node = __real_role_loop_begin(loop, index);
    if (node == NULL || plan_scenario() == NULL ||
        !faults_is_frozen(plan_host_named(node->config.name))) {
        return node;
    }
    const uint64_t now_ns = runtime_now_ns(loop->runtime);
    role_loop_timer(loop, node->id, (struct node_timer){.deadline_ns = now_ns + FROZEN_CHECK_NS},
                    now_ns);
    return NULL;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
