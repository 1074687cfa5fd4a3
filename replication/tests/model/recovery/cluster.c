/* cluster.c - epochs, fencing, leases and the network. The design changes none of them.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

enum { HANDOVER_STEPS = 16, DELIVERIES_MAX = 10000 };

uint64_t mix(uint64_t bits) {
    bits = (bits ^ bits >> 31) * UINT64_C(0x9e3779b97f4a7c15);
    bits = (bits ^ bits >> 29) * UINT64_C(0xbf58476d1ce4e5b9);
    return bits ^ bits >> 32;
}

int pick(int limit) {
    return (int)((mix(++world.random) >> 32) * (uint64_t)limit >> 32);
}

int pick_member(unsigned set) {
    for (int skipped = pick(__builtin_popcount(set)); skipped > 0; skipped--) {
        set &= set - 1;
    }
    return __builtin_ctz(set);
}

void for_each_shard(unsigned members, void (*visit)(struct shard *shard)) {
    for (int m = 0; m < members_count(); m++) {
        for (int i = 0; has(members, m) && i < world.members[m].shards_count; i++) {
            visit(&world.members[m].shards[i]);
        }
    }
}

/* --- Epochs --- */

bool is_quorum(const struct epoch *epoch, int primary, unsigned votes) {
    const unsigned voters = votes & ~epoch->empty;
    return has(votes, primary) &&
           2 * __builtin_popcount(voters & epoch->owners) > settings.owners &&
           (epoch->next == 0 || 2 * __builtin_popcount(voters & epoch->next) > settings.owners);
}

/* The rest are reserved for check_progress. */
bool has_spare_epochs(void) {
    return world.last_epoch < EPOCHS_MAX - 4 * MEMBERS_MAX;
}

struct epoch *new_epoch(void) {
    world.epochs[world.last_epoch + 1] = *latest();
    return &world.epochs[++world.last_epoch];
}

void elect(struct epoch *epoch, int key, unsigned candidates) {
    epoch->primary[key] = pick_member(candidates & epoch->owners & ~epoch->empty);
    epoch->token[key] = world.last_epoch;
    TRACE("epoch %d: %c is the primary of k%d (owners %x, next %x)\n", world.last_epoch,
          'A' + epoch->primary[key], key, epoch->owners, epoch->next);
}

static void adopt_key(struct shard *shard, int key) {
    struct key_state *state = &shard->keys[key];
    const bool is_gained = latest()->gained[shard->member] > shard->epoch;
    if (latest()->token[key] != view_of(shard)->token[key]) {
        state->page.phase = state->check.phase = IDLE;
        /* A former primary may finish its write. */
        if (state->queue.phase != IN_ROUND || state->queue.request != WRITE) {
            state->queue.phase = IDLE;
        }
    }
    if (is_gained || !has(all_owners(latest()), shard->member)) {
        state->entry = (struct entry){0};
        state->pull = 0;
    }
    if (is_gained) {
        storage_erase(&shard->storage, key);
        state->fetched = state->unverified = 0;
    }
}

void adopt(struct shard *shard) {
    if (shard->epoch == world.last_epoch) {
        return;
    }
    TRACE("%c%d sees epoch %d\n", NAME(shard), world.last_epoch);
    for (int key = 0; key < KEYS; key++) {
        adopt_key(shard, key);
    }
    for (int i = 0; i < SHARDS_MAX; i++) {
        shard->links[i].transfer = shard->links[i].lease_end = 0;
    }
    /* Leftovers are dropped only after the writes of older epochs have ended. */
    if (latest()->gained[shard->member] > shard->epoch) {
        shard->handover_end = 0;
    }
    shard->epoch = world.last_epoch;
}

void adopt_with_handover(struct shard *shard) {
    if (shard->epoch != world.last_epoch && world.step >= shard->handover_end) {
        shard->previous_epoch = shard->epoch;
        shard->handover_end = world.step + 1 + pick(HANDOVER_STEPS);
    }
    adopt(shard);
}

/* --- Fencing --- */

int ready_epoch(int member) {
    int epoch = INFINITE;
    for (int i = 0; i < world.members[member].shards_count; i++) {
        const struct shard *shard = &world.members[member].shards[i];
        epoch = min_of(epoch, shard->epoch);
        if (world.step < shard->handover_end) {
            epoch = min_of(epoch, shard->previous_epoch);
        }
        if (world.step < shard->promise_end && !WEAKENED(LEASE_NOT_AWAITED)) {
            epoch = min_of(epoch, shard->promised_epoch);
        }
        for (int j = 0; j < shard->storage.queue_count; j++) {
            const int hold = shard->storage.queue[j].hold;
            epoch = hold != 0 ? min_of(epoch, hold) : epoch;
        }
    }
    return epoch;
}

bool is_primary(const struct shard *shard, int key) {
    return shard_has(shard, key) && view_of(shard)->primary[key] == shard->member &&
           shard->epoch >= member_of(shard)->born;
}

int admit(const struct message *request) {
    const struct shard *shard = request->to;
    if (ready_epoch(shard->member) < request->token) {
        return 0;
    }
    if (view_of(shard)->token[request->key] == request->token) {
        return shard->epoch;
    }
    const bool is_handed_over =
        request->type == WRITE && world.step < shard->handover_end &&
        world.epochs[shard->previous_epoch].token[request->key] == request->token;
    return is_handed_over ? shard->previous_epoch : 0;
}

/* --- Leases, on a perfect clock that counts steps --- */

void request_leases(struct shard *shard) {
    for (int key = 0; key < KEYS; key++) {
        if (is_primary(shard, key)) {
            broadcast((struct message){.type = LEASE,
                                       .from = shard,
                                       .key = key,
                                       .token = shard->epoch,
                                       .number = world.step},
                      all_owners(view_of(shard)) & ~bit(shard->member));
        }
    }
}

void receive_lease(const struct message *message) {
    struct shard *shard = message->to;
    if (message->token != shard->epoch) {
        return;
    }
    if (message->type == PROMISE) {
        link_to(shard, message->from)->lease_end = message->number + LEASE_STEPS;
    } else if (ready_epoch(shard->member) == shard->epoch) {
        shard->promised_epoch = shard->epoch;
        shard->promise_end = world.step + LEASE_STEPS;
        post(reply_to(message, PROMISE));
    }
}

bool leases_cover(struct shard *shard, int key) {
    unsigned promised = bit(shard->member);
    for (int m = 0; m < members_count(); m++) {
        promised |= world.step < link_to(shard, shard_for(m, key))->lease_end ? bit(m) : 0;
    }
    return world.has_leases && is_quorum(view_of(shard), shard->member, promised);
}

/* --- The network --- */

void post(struct message message) {
    const struct network *network = &world.network;
    const int from = message.from->member, to = message.to->member;
    const bool is_remote = from != to;
    const bool is_round = message.type == BARRIER || message.type == READ || message.type == WRITE;
    message.is_relayed = is_remote && is_round && pick(100) < network->relay_percent;
    const bool is_partitioned = (network->partitioned & (bit(from) | bit(to))) != 0;
    if ((message.type == WRITE && !has(network->reached, to)) ||
        (is_remote && is_partitioned && !message.is_relayed) ||
        (is_remote && pick(100) < network->loss_percent) || world.messages_count == MESSAGES_MAX) {
        return;
    }
    const bool is_slow = ((int)message.type == network->slow_type || message.is_relayed)
                             ? pick(2) == 0
                             : pick(100) < network->delay_percent;
    message.due = world.step + (is_slow ? 1 + pick(4 << pick(6)) : 0);
    if (message.type == network->held_type && has(network->held_for, to)) {
        message.due = INFINITE;
    }
    /* A primary serves its own request by a function call. */
    if (!is_remote && (is_round || message.type == CHECK || message.type == FORGET)) {
        receive(&message);
    } else {
        world.messages[world.messages_count++] = message;
    }
}

struct message reply_to(const struct message *request, enum message_type type) {
    struct message reply = *request;
    reply.type = type;
    reply.is_unverified = request->to->is_unverified;
    reply.from = request->to;
    reply.to = request->from;
    return reply;
}

void broadcast(struct message message, unsigned members) {
    for (int m = 0; m < members_count(); m++) {
        if (has(members, m)) {
            message.to = shard_for(m, message.key);
            post(message);
        }
    }
}

void drop_message(int index) {
    world.messages[index] = world.messages[--world.messages_count];
}

void release_messages(void) {
    world.network.held_for = 0;
    for (int i = 0; i < world.messages_count; i++) {
        world.messages[i].due = world.step;
    }
}

/* Returns the index of a random message that is due, or -1. */
static int next_due(void) {
    const int count = world.messages_count, first = pick(count);
    for (int i = first; i < first + count; i++) {
        const int index = i < count ? i : i - count;
        if (world.messages[index].due <= world.step) {
            return index;
        }
    }
    return -1;
}

void deliver(void) {
    for_each_shard(~0U, storage_run);
    for (int i = 0; i < DELIVERIES_MAX; i++) {
        const int index = next_due();
        if (index < 0) {
            check_invariants();
            return;
        }
        const struct message message = world.messages[index];
        drop_message(index);
        /* A member with a new disk may have other shards. */
        if (shard_has(message.to, message.key)) {
            receive(&message);
            storage_run(message.to);
        }
    }
    violate("messages cause each other without end");
}
