/* core/replay/replay_guard.c - see replay_guard.h. */
#include "core/replay/replay_guard.h"
#include "membership/wire/message.h"
#include "membership/wire/outbox.h"

/* A member counts twice, for its datagrams and its streams, and each of its messengers once. */
enum { SENDERS_PER_MEMBER = 2, SENDERS_MIN = 1024 };

#define SENDER_OF_STREAMS (UINT64_C(1) << 63) /* streams are slower than datagrams */
#define CHALLENGE_NS (2 * NS_PER_S)
#define HEARD_NS (2 * NS_PER_S)

static uint32_t senders_max(uint32_t members_max) {
    return SENDERS_MIN + SENDERS_PER_MEMBER * members_max;
}

void replay_guard_init(struct replay_guard *guard, const struct henge_config *config,
                       const struct henge_address *address, struct memory *memory) {
    guard->run = seal_run_draw(config->verify_members != 0);
    guard->address_tag = seal_address_tag(address);
    const struct seal_run other = seal_run_draw(false);
    replay_window_init(&guard->window, memory, senders_max(config->members_max),
                       seal_run_towards(&other, address));
}

void replay_guard_deinit(struct replay_guard *guard) {
    replay_window_deinit(&guard->window);
}

uint64_t replay_guard_bytes_max(uint32_t members_max) {
    return replay_window_bytes_max(senders_max(members_max));
}

/* Receiving. */

/* An address needs a generation, which the role that receives the packet checks. */
static bool is_named(const struct replay_guard *guard, const struct seal_envelope *envelope) {
    return envelope->receiver == guard->run.tag ||
           (envelope->receiver == guard->address_tag && envelope->generation != 0);
}

enum replay_guard_result replay_guard_check(struct replay_guard *guard,
                                            const struct seal_opened *opened, bool is_frame,
                                            uint64_t own_counter) {
    const struct seal_envelope *envelope = &opened->envelope;
    /* Without encryption, anyone can forge new packets, so there is nothing to protect. */
    if (envelope->key_id == 0) {
        return REPLAY_GUARD_ACCEPTED;
    }
    if (envelope->run == 0) {
        return REPLAY_GUARD_OLD_VERSION;
    }
    const bool is_unaddressed =
        envelope->receiver == 0 && envelope->channel == CHANNEL_GOSSIP && !is_frame;
    if (!is_unaddressed && !is_named(guard, envelope)) {
        return REPLAY_GUARD_MISDIRECTED;
    }
    /* A node receives its own packets only if it is among its seeds, and then without delay. */
    if (seal_run_tag(envelope->run) == guard->run.tag &&
        opened->counter + CHALLENGE_NS < own_counter) {
        return REPLAY_GUARD_REPLAYED;
    }
    /* This includes unaddressed packets, so that each gets only one challenge. */
    const enum replay_result replay = replay_window_take(
        &guard->window, envelope->run | (is_frame ? SENDER_OF_STREAMS : 0), opened->counter);
    if (replay != REPLAY_NEW) {
        return replay == REPLAY_SEEN ? REPLAY_GUARD_REPLAYED : REPLAY_GUARD_NO_MEMORY;
    }
    if (envelope->channel != CHANNEL_CHALLENGE || is_frame) {
        return is_unaddressed ? REPLAY_GUARD_CHALLENGE : REPLAY_GUARD_ACCEPTED;
    }
    /* An old packet may have been replayed to the challenger. */
    return envelope->generation + CHALLENGE_NS >= own_counter ? REPLAY_GUARD_REPEAT
                                                              : REPLAY_GUARD_LATE;
}

struct seal_opened replay_guard_readdress(const struct replay_guard *guard,
                                          const struct buffer *buffer,
                                          const struct seal_opened *opened) {
    struct seal_opened result = *opened;
    if (buffer->channel == CHANNEL_GOSSIP && buffer->payload_bytes > 0 &&
        buffer->packet[SEAL_HEADER_BYTES] == MESSAGE_LOCATE) {
        result.envelope.receiver = guard->run.tag;
    }
    return result;
}

void heard_runs_note(struct heard_runs *heard, const struct buffer *buffer, uint64_t now_ns) {
    struct bytes_reader reader =
        bytes_reader_of(buffer->packet + SEAL_HEADER_BYTES, buffer->payload_bytes);
    struct message_header header = {0};
    /* The message header in a challenge is the receiver's own. */
    const bool has_header =
        buffer->channel != CHANNEL_CHALLENGE && message_header_get(&reader, &header);
    const uint32_t address_tag = seal_address_tag(&buffer->peer);
    struct heard_run *run = &heard->cells[address_tag % HEARD_RUNS];
    if (run->address_tag != address_tag || run->run_tag != buffer->run_tag) {
        *run = (struct heard_run){.address_tag = address_tag, .run_tag = buffer->run_tag};
    }
    run->generation = has_header ? header.source_generation : run->generation;
    run->until_ns = now_ns + HEARD_NS;
}

/* Sending. */

/* Prefer the run ID, because a node does not recognize an address tag that it does not
 * advertise. */
uint32_t replay_guard_receiver(const struct heard_runs *heard, const struct henge_address *address,
                               uint64_t generation, uint64_t now_ns) {
    const uint32_t address_tag = seal_address_tag(address);
    const struct heard_run *run = &heard->cells[address_tag % HEARD_RUNS];
    const bool is_known =
        run->address_tag == address_tag &&
        (generation != 0 ? run->generation == generation : now_ns < run->until_ns);
    if (is_known && run->run_tag != 0) {
        return run->run_tag;
    }
    return generation != 0 ? address_tag : 0;
}

uint32_t replay_guard_receiver_of(const struct replay_guard *guard, const struct heard_runs *heard,
                                  const struct buffer *buffer, uint64_t now_ns) {
    /* A NOT_ME reply gets a member declared dead immediately, so only the process that really has
     * the address must be able to answer a PING. The run last heard from there is no guide, since
     * source addresses can be forged. */
    if (buffer->channel == CHANNEL_DETECTOR && buffer->packet[SEAL_HEADER_BYTES] == MESSAGE_PING) {
        return seal_address_tag(&buffer->peer);
    }
    if (buffer->run_tag != 0) {
        return buffer->run_tag;
    }
    /* With verify_members, a silent member is declared dead. The challenge reveals which process is
     * at the address now. */
    if (guard->run.is_private && buffer->channel == CHANNEL_GOSSIP &&
        buffer->packet[SEAL_HEADER_BYTES] == MESSAGE_IDENTITY_QUERY) {
        return 0;
    }
    return replay_guard_receiver(heard, &buffer->peer, buffer->destination_generation, now_ns);
}
