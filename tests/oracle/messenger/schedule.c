/* tests/oracle/messenger/schedule.c - draws a scenario from a seed and plays it.
 *
 * Each seed enables a random subset of the features (swarm testing, Groce et al. 2012). Seeds with
 * few faults are the ones that can demand delivery of every message. */
#include "tests/oracle/messenger/oracle.h"
#include <inttypes.h>
#include <string.h>

enum { STEPS = 120, SETTLE_MS = 4000, IDLE_MS = 40000, KIB = 1024 };

#define PICK(array) ((array)[draw(sizeof(array) / sizeof((array)[0]))])

static struct features {
    bool has_stalls, has_crashes, has_large_messages, has_tiny_queues, has_cancellations;
    bool has_long_pauses, has_id_churn, is_burst;
} features;

static struct member *any_member(void) {
    return &oracle.members[draw((uint32_t)oracle.members_count)];
}

static void scenario_draw(void) {
    static const uint64_t sizes[] = {8, 100, 5000, 70000, 1 << 20, 1 << 20};
    static const uint64_t queues[] = {1, 100, 5000, 100000};
    features = (struct features){0};
    features.has_stalls = !one_in(3);
    features.has_crashes = one_in(2);
    features.has_large_messages = one_in(3);
    features.has_tiny_queues = one_in(2);
    features.has_cancellations = one_in(2);
    features.has_long_pauses = one_in(6);
    features.has_id_churn = one_in(10);
    features.is_burst = one_in(16);
    oracle.has_ring_changes = features.has_crashes || one_in(2);
    oracle.has_few_connections = one_in(8);
    oracle.has_unequal_sizes = one_in(8);
    oracle.members_count = features.is_burst ? MEMBERS_MAX - (int)draw(5) : 2 + (int)draw(4);
    const uint64_t common_size = one_in(4) ? PICK(sizes) : 1 << 20;
    for (int i = 0; i < oracle.members_count; i++) {
        struct henge_messenger_options *options = &oracle.members[i].options;
        options->size_bytes = sizeof(*options);
        options->connections_max = oracle.has_few_connections ? 1 + draw(4) : 1024;
        options->requests_max = features.has_tiny_queues && one_in(2) ? 1 + draw(4) : 256;
        options->requests_max = features.has_id_churn && i % 2 == 0 ? 1 : options->requests_max;
        options->message_bytes_max = oracle.has_unequal_sizes ? PICK(sizes) : common_size;
        options->queue_bytes_max = features.has_tiny_queues ? PICK(queues) : UINT64_C(512) * KIB;
        options->broadcasts_max = one_in(2) ? draw(6) : 1024;
    }
}

static uint32_t size_draw(const struct member *member) {
    const uint64_t limit = member->options.message_bytes_max;
    if (limit < PAYLOAD_BYTES_MAX && one_in(4)) {
        return (uint32_t)limit + draw(2);
    }
    if (features.has_large_messages && one_in(4)) { /* often around the size of a record */
        return one_in(2) ? 66 * KIB - 100 + draw(150) : 8 + draw(PAYLOAD_BYTES_MAX - 8);
    }
    return PAYLOAD_BYTES_MIN + draw(one_in(4) ? 6000 : 100);
}

static void send_some(struct member *member) {
    static const uint32_t timeouts_ms[] = {1, 30, 100, 1000, 3000, PATIENT_MS, PATIENT_MS};
    for (uint32_t count = 1 + draw(one_in(8) ? 40 : 4); count > 0; count--) {
        struct entry plan = {.kind = one_in(3) ? ENTRY_MESSAGE : ENTRY_REQUEST};
        plan.target = number_of(any_member());
        plan.bytes = size_draw(member);
        plan.is_routed = one_in(2);
        plan.may_redirect = plan.is_routed && !one_in(4);
        plan.hash = random_u64(&oracle.random);
        plan.owners = 1 + draw(2);
        const uint32_t owner = draw(plan.owners);
        (void)application_send(member, plan, owner, PICK(timeouts_ms));
    }
}

/* Nothing leaves the queue without a runtime poll, so only the last message may exceed it. */
static void fill_queue(struct member *member) {
    struct entry plan = {.kind = ENTRY_MESSAGE, .target = number_of(any_member())};
    const uint64_t limit = member->options.queue_bytes_max;
    uint64_t accepted = 0;
    plan.bytes = PAYLOAD_BYTES_MIN + (uint32_t)limit / 20 + draw(3000);
    while (accepted <= limit + plan.bytes && application_send(member, plan, 0, 0) == HENGE_OK) {
        accepted += plan.bytes;
    }
    expect(accepted < limit + plan.bytes, LIMITS, "%" PRIu64 " bytes exceed queue_bytes_max",
           accepted);
}

/* Uses up more than 2^12 request ids while an old request may still be awaiting its reply. */
static void churn_ids(struct member *member) {
    const struct entry plan = {
        .kind = ENTRY_REQUEST, .target = number_of(any_member()), .bytes = PAYLOAD_BYTES_MIN};
    features.has_id_churn = false;
    for (int i = 0; i < 4200 && application_send(member, plan, 0, 1000) == HENGE_OK; i++) {
        application_cancel(member, oracle.entries_count - 1);
    }
}

/* All members connect to one whose application is busy. */
static void connection_burst(void) {
    const struct entry plan = {.kind = ENTRY_REQUEST, .bytes = PAYLOAD_BYTES_MIN};
    oracle.members[0].stalled_until_ms = oracle.now_ms + 1 + draw(3000);
    for (int i = 1; i < oracle.members_count; i++) {
        (void)application_send(&oracle.members[i], plan, 0, PATIENT_MS);
    }
}

static void stall(struct member *member) {
    static const uint32_t durations_ms[] = {20, 200, 2500, 2500, 7000};
    const uint64_t duration_ms =
        features.has_long_pauses && one_in(4) ? IDLE_MS : PICK(durations_ms);
    *(one_in(2) ? &member->stalled_until_ms : &member->deaf_until_ms) = oracle.now_ms + duration_ms;
}

static void leave(struct member *member) {
    const enum henge_status status = henge_node_leave(member->machine.node, 0);
    require(status == HENGE_TIMEOUT ? HENGE_OK : status, "leave");
    member->is_disturbed = true;
    cluster_run(1 + draw(100));
    member_stop(member);
}

/* Member 0 is the seed, and stays. */
static void disturb(struct member *member) {
    if (number_of(member) == 0 || one_in(3)) {
        member_replace_messenger(member);
    } else if (one_in(2)) {
        leave(member);
    } else {
        member_stop(member);
    }
}

/* A request is returned by a member that has lost its keys. That member is gone by the time the
 * sender takes its events, and the new owner is too busy to reply. */
static void redirect_from_departing(struct member *sender) {
    struct entry plan = {.kind = ENTRY_REQUEST, .is_routed = true, .may_redirect = true};
    plan.hash = random_u64(&oracle.random);
    plan.owners = 1;
    plan.bytes = PAYLOAD_BYTES_MIN;
    const int target = member_owner(sender, HENGE_RING_CURRENT, plan.hash, 0);
    struct member *owner = &oracle.members[target != NO_MEMBER ? target : 0];
    if (target <= 0 || owner == sender || owner->machine.node == NULL) {
        return;
    }
    (void)application_send(sender, plan, 0, 1300);
    owner->stalled_until_ms = oracle.now_ms + 600;
    sender->deaf_until_ms = oracle.now_ms + 700;
    require(henge_node_set_weight(owner->machine.node, 0), "weight change");
    cluster_run(650);
    for (int i = 0; i < oracle.members_count; i++) {
        oracle.members[i].stalled_until_ms = oracle.now_ms + 1500;
    }
    sender->stalled_until_ms = oracle.now_ms + 500;
    leave(owner);
}

static void act(struct member *member) {
    const uint32_t action = draw(32);
    if (action < 2 && features.has_stalls) {
        stall(member);
    } else if (action < 4 && oracle.has_ring_changes) {
        require(henge_node_set_weight(member->machine.node, draw(4)), "weight change");
    } else if (action == 4 && features.has_crashes) {
        disturb(member);
    } else if (member->stalled_until_ms > oracle.now_ms) {
        return;
    } else if (action < 7 && features.has_cancellations && member->open_count > 0) {
        application_cancel(member, member->open[draw(member->open_count)]);
    } else if (action < 9) {
        application_release(member);
    } else if (action == 9) {
        for (uint32_t count = 1 + draw(4); count > 0; count--) {
            application_broadcast(member);
        }
    } else if (action == 10 && (features.has_tiny_queues || features.has_large_messages)) {
        fill_queue(member);
    } else if (action == 11 && features.has_id_churn) {
        churn_ids(member);
    } else if (action == 12 && features.has_crashes && one_in(3)) {
        redirect_from_departing(member);
    } else {
        send_some(member);
    }
}

static void step(void) {
    struct member *member = any_member();
    if (member->machine.node != NULL) {
        act(member);
    } else if (one_in(4)) {
        member_start(member);
    }
    if (features.has_long_pauses && one_in(60)) { /* about when idle connections close */
        cluster_run(29000 + draw(4000));
    } else if (one_in(2)) {
        cluster_run(1 + draw(one_in(12) ? 1500 : 20));
    }
}

static uint64_t network_memory(void) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    require(henge_stats_get(oracle.members[0].machine.node, &stats), "statistics");
    return stats.memory_bytes[HENGE_MEMORY_NET];
}

/* All applications resume and reply to everything. */
static void settle(void) {
    oracle.is_settling = true;
    for (int i = 0; i < oracle.members_count; i++) {
        oracle.members[i].stalled_until_ms = oracle.members[i].deaf_until_ms = 0;
    }
    for (int round = 0; round < HELD_MAX + 1; round++) { /* a tiny queue takes one at a time */
        for (int i = 0; i < oracle.members_count; i++) {
            if (oracle.members[i].machine.node != NULL) {
                application_release(&oracle.members[i]);
            }
        }
        cluster_run(1);
    }
    cluster_run(SETTLE_MS);
}

/* Once the connections have closed, a messenger keeps at most a cache of send buffers. */
static void check_idle_memory(uint64_t initial_bytes) {
    uint64_t allowed = initial_bytes;
    cluster_run(IDLE_MS);
    for (int i = 0; i < oracle.members_count; i++) {
        allowed += oracle.members[i].options.queue_bytes_max + UINT64_C(200) * KIB;
    }
    expect(network_memory() <= allowed, IDLE_MEMORY, "idle messengers hold %" PRIu64 " KiB",
           (network_memory() - initial_bytes) / KIB);
}

void schedule_play(uint64_t seed) {
    memset(&oracle, 0, sizeof(oracle));
    oracle.random = random_of_seed(seed);
    scenario_draw();
    cluster_create(seed);
    for (int i = 0; i < oracle.members_count; i++) {
        member_start(&oracle.members[i]);
    }
    cluster_run(SETTLE_MS);
    const uint64_t initial_bytes = network_memory();
    if (features.is_burst) {
        connection_burst();
    }
    for (int i = 0; i < STEPS; i++) {
        step();
    }
    settle();
    ledger_check_final();
    if (features.has_long_pauses) {
        check_idle_memory(initial_bytes);
    }
    fleet_deinit(&oracle.fleet);
}
