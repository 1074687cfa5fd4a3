/* replication/tests/oracle/data/managed/primary.c - see primary.h. */
#include "replication/tests/oracle/data/managed/primary.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/history.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"
#include <string.h>

struct operation {
    bool is_running, is_write;
    uint64_t began_ms, timeout_ms;
    struct client_operation *client;
    uint32_t replaced; /* the value that a write has extended */
    enum message_type round;
    uint64_t id;
    uint64_t read_token; /* of a recovery whose second round has not succeeded, or 0 */
    struct henge_quorum quorum;
    uint16_t slots[STORES_MAX]; /* of the replicas, in the view in which the round began */
    member_set replied;
    struct copy copy, cached;
};

static struct process {
    uint32_t counter;
    struct operation operations[MANAGED_KEYS];
} processes[STORES_MAX];

static uint64_t succeeded_ms[MANAGED_KEYS][2];

uint64_t primary_succeeded_ms(uint32_t key, bool is_write) {
    return succeeded_ms[key][is_write];
}

void primary_close(const struct member *member) {
    memset(&processes[member->index], 0, sizeof(processes[0]));
}

static void give_up(struct operation *operation) {
    tally("operations", operation->round == MESSAGE_WRITE ? "in doubt" : "failed");
    operation->is_running = false;
}

static void respond(const struct member *member, uint32_t key, struct operation *operation) {
    if (key == tracing.key) {
        trace(member, "%s value %u", operation->is_write ? "has written" : "has read",
              operation->copy.value);
    }
    tally("operations", operation->is_write ? "writes" : "reads");
    world.acknowledged += operation->is_write;
    succeeded_ms[key][operation->is_write] = operation->began_ms;
    operation->is_running = false;
    operation->cached = operation->copy;
    operation->read_token = 0;
    history_respond(operation->client,
                    operation->is_write ? operation->replaced : operation->copy.value,
                    operation->copy.value);
    epochs_audit(key);
}

/* operation->quorum must have been begun in this view. */
static void send_round(struct member *member, const struct henge_view *view, uint32_t key,
                       enum message_type round) {
    struct process *process = &processes[member->index];
    struct operation *operation = &process->operations[key];
    if (round == MESSAGE_WRITE) {
        operation->cached = (struct copy){0}; /* the key is in doubt until the round succeeds */
        operation->copy.epoch = operation->quorum.epoch;
        operation->copy.counter = ++process->counter;
        if (operation->is_write) {
            operation->replaced = operation->copy.value;
            operation->copy.value = values_make(operation->client, operation->replaced);
        }
    }
    operation->round = round;
    operation->replied = 0;
    operation->id = messages_new_id();
    operation->timeout_ms = world.now_ms + (model.slow_percent > 0 ? model_delay_ms() : 0) + 500;
    struct message request = {.type = round,
                              .from = member,
                              .id = operation->id,
                              .epoch = operation->quorum.since_epoch,
                              .key = key,
                              .copies = {operation->copy}};
    for (uint32_t i = 0; i < operation->quorum.count; i++) {
        request.to = &world.members[model_owner_at(view, operation->quorum.slots[i])];
        operation->slots[request.to->index] = operation->quorum.slots[i];
        messages_send(&request);
    }
}

static void start(struct member *member, const struct henge_view *view, uint32_t key,
                  bool is_write) {
    struct operation *operation = &processes[member->index].operations[key];
    const bool is_cached = operation->cached.epoch >= operation->quorum.since_epoch;
    history_begin_term(member, key, operation->quorum.since_epoch);
    if (operation->quorum.since_epoch < epochs_token(epochs_latest(), key)) {
        tally("operations", "begun under an outdated token");
    }
    operation->is_running = true;
    operation->is_write = is_write;
    operation->began_ms = world.now_ms;
    operation->client = operations_begin(key, is_write ? ACTION_APPEND : ACTION_GET);
    operation->client->member = member->index;
    if (model.mutant == APPLICATION_RECOVERY_SPANS_TOKENS && operation->read_token != 0 &&
        operation->read_token != operation->quorum.since_epoch) {
        send_round(member, view, key, MESSAGE_WRITE);
        return;
    }
    operation->copy = is_cached ? operation->cached : (struct copy){0};
    if (is_cached && !is_write && model.mutant == APPLICATION_READ_NOT_CONFIRMED) {
        respond(member, key, operation);
    } else {
        send_round(member, view, key,
                   !is_cached ? MESSAGE_READ
                   : is_write ? MESSAGE_WRITE
                              : MESSAGE_CONFIRM);
    }
}

void primary_submit(uint32_t key, bool is_write) {
    const uint32_t first = draw(DICE_WRITES, world.stores_used);
    bool is_started = false;
    for (uint32_t i = 0; i < world.stores_used && !is_started; i++) {
        struct member *member = &world.members[(first + i) % world.stores_used];
        struct operation *operation = &processes[member->index].operations[key];
        const struct henge_view *view;
        if (operation->is_running && operation->timeout_ms <= world.now_ms) {
            give_up(operation);
        }
        if (member_is_responsive(member) && !gray_is_hung(member) && !operation->is_running) {
            henge_reader_begin(member->machine.reader, &view);
            is_started =
                henge_quorum_begin(view, world.keys[key].hash, &operation->quorum) == HENGE_OK;
            if (is_started) {
                start(member, view, key, is_write);
            }
            henge_reader_end(member->machine.reader);
        }
    }
}

/* What a quorum has returned is only valid under the same token. */
static void write_back(struct member *member, uint32_t key, struct operation *operation) {
    const uint64_t token = operation->read_token = operation->quorum.since_epoch;
    const struct henge_view *view;
    henge_reader_begin(member->machine.reader, &view);
    if (henge_quorum_begin(view, world.keys[key].hash, &operation->quorum) == HENGE_OK &&
        operation->quorum.since_epoch == token) {
        tally("operations", "takeovers");
        send_round(member, view, key, MESSAGE_WRITE);
    } else {
        give_up(operation);
    }
    henge_reader_end(member->machine.reader);
}

void primary_on_reply(const struct message *reply) {
    struct operation *operation = &processes[reply->to->index].operations[reply->key];
    const uint32_t slot = operation->slots[reply->from->index];
    if (!operation->is_running || operation->id != reply->id) {
        return;
    }
    if (!reply->is_admitted) {
        if (henge_quorum_fail(&operation->quorum, slot)) {
            give_up(operation);
        }
        return;
    }
    if (operation->round == MESSAGE_READ) {
        copy_merge(&operation->copy, reply->copies[0]);
    }
    operation->replied |=
        operation->quorum.epoch < reply->stale_epoch ? set_of(reply->from->index) : 0;
    if (!henge_quorum_add(&operation->quorum, slot)) {
        return;
    }
    epochs_check_quorum(operation->quorum.epoch, reply->key, operation->replied);
    if (operation->round != MESSAGE_READ ||
        (model.mutant == APPLICATION_NO_REWRITE && !operation->is_write)) {
        respond(reply->to, reply->key, operation);
    } else {
        write_back(reply->to, reply->key, operation);
    }
}
