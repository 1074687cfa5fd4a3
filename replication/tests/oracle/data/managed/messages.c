/* replication/tests/oracle/data/managed/messages.c - see messages.h. */
#include "replication/tests/oracle/data/managed/messages.h"
#include "replication/tests/oracle/data/managed/gray.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"

enum { IN_FLIGHT_MAX = 1024 };

static struct message messages[IN_FLIGHT_MAX];
static uint64_t due_ms[IN_FLIGHT_MAX];
static uint32_t count, cursor;

uint64_t messages_new_id(void) {
    static uint64_t last;
    return ++last;
}

void messages_send(const struct message *message) {
    const bool is_local = message->from == message->to;
    const uint32_t loss_percent = world.fleet.links.loss_percent + model.slow_percent / 4;
    bool is_delivered = is_local || (network_connects(message->from, message->to) &&
                                     !draw_chance(DICE_WRITES, loss_percent));
    if (message->type != MESSAGE_REPLY && message->type != MESSAGE_PART) {
        is_delivered =
            gray_request(message->from, message->to, message->type == MESSAGE_WRITE, is_delivered);
    }
    if (count < IN_FLIGHT_MAX && is_delivered) {
        messages[count] = *message;
        due_ms[count++] = world.now_ms + (is_local ? 0 : model_delay_ms());
    }
}

void messages_reply(struct message *message, enum message_type type, bool is_admitted) {
    struct member *sender = message->from;
    message->from = message->to;
    message->to = sender;
    message->type = type;
    message->stale_epoch = host_of(message->from)->stale_epoch;
    message->is_admitted = is_admitted;
    messages_send(message);
}

bool messages_take(struct message *message_out) {
    while (cursor < count) {
        if (due_ms[cursor] > world.now_ms || messages[cursor].to->paused_until_ms > world.now_ms) {
            cursor++;
            continue;
        }
        *message_out = messages[cursor];
        messages[cursor] = messages[--count];
        due_ms[cursor] = due_ms[count];
        if (member_is_responsive(message_out->to) && !gray_is_hung(message_out->to)) {
            return true;
        }
    }
    cursor = 0;
    return false;
}
