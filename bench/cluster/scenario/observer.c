/* bench/cluster/scenario/observer.c - see observer.h. */
#include "bench/cluster/scenario/observer.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/scenario/plan.h"
#include "core/node/node_halves.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/table.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/impact/member_set.h"
#include "tools/sim/report/detection.h"
#include <stdlib.h>
#include <string.h>

enum { SET_WORDS_MAX = NODES_MAX / 64 + 1 };

/* Each belongs to its node's gossip thread. */
static struct observed_node {
    struct gossip_node_hooks hooks; /* the runtime's */
    uint64_t ring_version, absences;
    uint64_t *owners; /* as last reported */
} nodes[NODES_MAX];

static _Atomic bool is_observing;

static struct {
    pthread_mutex_t lock; /* of all that follows */
    struct observation *items;
    size_t first, count, capacity;
} queue = {.lock = PTHREAD_MUTEX_INITIALIZER};

void observer_start(void) {
    const size_t words = member_set_words(cluster.options.nodes);
    uint64_t owners[SET_WORDS_MAX] = {0};
    plan_owners(owners);
    for (uint32_t host = 0; host < cluster.options.nodes; host++) {
        nodes[host].owners = sim_zeroed(words, sizeof(*owners));
        memcpy(nodes[host].owners, owners, words * sizeof(*owners));
    }
    is_observing = true;
}

void observer_record(struct observation observation) {
    pthread_mutex_lock(&queue.lock);
    observation.at_ns = plan_now_ns(); /* under the lock, which keeps the queue sorted */
    queue.items = sim_reserve_one(queue.items, queue.count, &queue.capacity, sizeof(observation));
    queue.items[queue.count++] = observation;
    pthread_mutex_unlock(&queue.lock);
}

size_t observer_drain(struct observation *observations_out, size_t capacity) {
    size_t count = 0;
    pthread_mutex_lock(&queue.lock);
    while (count < capacity && queue.first < queue.count) {
        observations_out[count++] = queue.items[queue.first++];
    }
    if (queue.first == queue.count) {
        queue.first = queue.count = 0;
    }
    pthread_mutex_unlock(&queue.lock);
    return count;
}

/* With a scenario, every node of this process is one of its hosts. */
static uint16_t host_of(const struct henge_node *node) {
    return (uint16_t)plan_host_named(node->config.name);
}

/* Most nodes publish the same ring, so each thread remembers the last one. */
static const uint64_t *owners_of(const struct gossip_node *node) {
    static thread_local uint64_t owners[SET_WORDS_MAX], fingerprint;
    if (node->rings.fingerprint == fingerprint) {
        return owners;
    }
    const struct ring_source source = gossip_node_ring_source(node, node->now_ns);
    const struct ring_content content = ring_content_of(&source, HENGE_RING_CURRENT, NULL, NULL);
    const size_t capacity = membership_table(node->membership)->count +
                            (node->installed != NULL ? node->installed->count : 0);
    struct ring_member *members = sim_zeroed(capacity + 1, sizeof(*members));
    const size_t count = ring_content_gather(&source, &content, members);
    memset(owners, 0, sizeof(owners));
    for (size_t i = 0; i < count; i++) {
        const uint32_t host = plan_host_named(members[i].name);
        if (host != SIM_NOBODY) {
            member_set_put(owners, host, members[i].weight > 0);
        }
    }
    free(members);
    fingerprint = content.fingerprint;
    return owners;
}

static void record_ring(uint16_t host, const struct gossip_node *node, uint8_t kind) {
    const uint64_t *owners = owners_of(node);
    uint64_t *reported = nodes[host].owners;
    for (size_t word = 0; word < member_set_words(cluster.options.nodes); word++) {
        for (uint64_t changed = owners[word] ^ reported[word]; changed != 0;) {
            const uint16_t subject = (uint16_t)member_set_pop(&changed, word);
            const uint8_t change =
                member_set_has(owners, subject) ? OBSERVED_OWNER_ADDED : OBSERVED_OWNER_REMOVED;
            observer_record((struct observation){.kind = change, .host = host, .subject = subject});
        }
        reported[word] = owners[word];
    }
    const uint64_t generation = member_generation(membership_member(node->membership, 0));
    observer_record((struct observation){.kind = kind, .host = host, .generation = generation});
}

static void on_change(void *context, const struct member_change *change) {
    const struct henge_node *node = context;
    const uint16_t host = host_of(node);
    nodes[host].hooks.on_change(context, change);
    const bool is_same = !change->is_new && !change->generation_changed &&
                         !change->payload_changed && change->status == change->before_status;
    if (!is_observing || node->gossip == NULL || is_same || change->is_forgotten) {
        return;
    }
    const struct member *member = membership_member(node->gossip->membership, change->slot);
    const uint32_t subject = plan_host_named(member->record->name);
    const uint8_t changes = detection_changes_of(change, member->record, ANNOTATION_KEY);
    if (subject != SIM_NOBODY) {
        observer_record((struct observation){
            .kind = OBSERVED_MEMBER,
            .host = host,
            .subject = (uint16_t)subject,
            .generation = member_generation(member),
            .status = change->status,
            .state = (uint8_t)gossip_node_slot_state(node->gossip, change->slot),
            .changes = changes,
            .is_verdict = (changes & DETECTION_DEAD) && change->origin == CHANGE_DETECTED});
    }
}

static void on_path_change(void *context, uint32_t slot) {
    const struct henge_node *node = context;
    const uint16_t host = host_of(node);
    nodes[host].hooks.on_path_change(context, slot);
    const uint32_t subject =
        plan_host_named(membership_member(node->gossip->membership, slot)->record->name);
    if (is_observing && subject != SIM_NOBODY) {
        const uint8_t state = (uint8_t)gossip_node_slot_state(node->gossip, slot);
        observer_record((struct observation){
            .kind = OBSERVED_PATH, .host = host, .subject = (uint16_t)subject, .state = state});
    }
}

static void after_step(const struct gossip_node *node) {
    const uint16_t host = host_of(node->hooks.context);
    struct observed_node *observed = &nodes[host];
    if (is_observing && node->rings.version != observed->ring_version) {
        record_ring(host, node, OBSERVED_RING);
    }
    if (is_observing && node->views.absences != observed->absences) {
        observer_record((struct observation){.kind = OBSERVED_ABSENCE, .host = host});
    }
    observed->ring_version = node->rings.version;
    observed->absences = node->views.absences;
}

static void on_event(void *context, const struct henge_event *event) {
    const uint16_t host = host_of(context);
    nodes[host].hooks.on_event(context, event);
    if (event->type == HENGE_LEAVE_ENDED) {
        observer_record((struct observation){.kind = OBSERVED_LEAVE_ENDED, .host = host});
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): the names that ld --wrap requires */
typeof(node_halves_create) __real_node_halves_create, __wrap_node_halves_create;
typeof(gossip_node_step) __real_gossip_node_step, __wrap_gossip_node_step;

bool __wrap_node_halves_create(const struct node_start *start, uint64_t now_ns,
                               struct gossip_node **gossip_out,
                               struct detector_node **detector_out) {
    if (plan_scenario() == NULL) {
        return __real_node_halves_create(start, now_ns, gossip_out, detector_out);
    }
    const uint16_t host = host_of(start->gossip_hooks.context);
    struct node_start hooked = *start;
    nodes[host].hooks = start->gossip_hooks;
    hooked.gossip_hooks.on_change = on_change;
    hooked.gossip_hooks.on_event = on_event;
    hooked.gossip_hooks.on_path_change = on_path_change;
    if (!__real_node_halves_create(&hooked, now_ns, gossip_out, detector_out)) {
        return false;
    }
    nodes[host].ring_version = (*gossip_out)->rings.version;
    nodes[host].absences = (*gossip_out)->views.absences;
    if (is_observing) {
        record_ring(host, *gossip_out, OBSERVED_START);
    }
    return true;
}

void __wrap_gossip_node_step(struct gossip_node *node, uint64_t now_ns, uint64_t watermark_ns,
                             struct outbox *outbox) {
    __real_gossip_node_step(node, now_ns, watermark_ns, outbox);
    if (plan_scenario() != NULL) {
        after_step(node);
    }
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
