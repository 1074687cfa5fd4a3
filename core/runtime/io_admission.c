/* core/runtime/io_admission.c - see io_admission.h. */
#include "core/runtime/io_admission.h"
#include "membership/wire/message.h"
#include "membership/wire/outbox.h"

/* A member counts twice, for its datagrams and its streams, and each of its messengers once. */
enum { SENDERS_PER_MEMBER = 2, SENDERS_MIN = 1024 };

#define SENDER_OF_STREAMS (UINT64_C(1) << 63) /* they are slower than datagrams */
#define CHALLENGE_NS (2 * NS_PER_S)
#define HEARD_NS (2 * NS_PER_S)

static uint32_t senders_max(uint32_t members_max) {
    return SENDERS_MIN + SENDERS_PER_MEMBER * members_max;
}

void admission_init(struct admission *admission, const struct henge_config *config,
                    const struct henge_address *address, struct memory *memory) {
    admission->run = seal_run_draw(config->verify_members != 0);
    admission->address_tag = seal_address_tag(address);
    admission->is_strict = config->require_replay_protection != 0;
    const struct seal_run other = seal_run_draw(false);
    replay_window_init(&admission->window, memory, senders_max(config->members_max),
                       seal_run_towards(&other, address));
}

void admission_deinit(struct admission *admission) {
    replay_window_deinit(&admission->window);
}

uint64_t admission_bytes_max(uint32_t members_max) {
    return replay_window_bytes_max(senders_max(members_max));
}

/* Receiving. */

/* With the address goes a generation. The role that gets the packet checks that. */
static bool is_named(const struct admission *admission, const struct seal_envelope *envelope) {
    return envelope->receiver == admission->run.tag ||
           (envelope->receiver == admission->address_tag && envelope->generation != 0);
}

enum admission_verdict admission_judge(struct admission *admission,
                                       const struct seal_opened *opened, bool is_frame,
                                       uint64_t own_counter) {
    const struct seal_envelope *envelope = &opened->envelope;
    /* Without a key anybody can make new packets. */
    if (envelope->key_id == 0) {
        return ADMISSION_ACCEPTED;
    }
    if (envelope->run == 0) {
        return admission->is_strict ? ADMISSION_OLD_VERSION : ADMISSION_UNPROTECTED;
    }
    const bool is_for_anybody =
        envelope->receiver == 0 && envelope->channel == CHANNEL_GOSSIP && !is_frame;
    if (!is_for_anybody && !is_named(admission, envelope)) {
        return ADMISSION_MISDIRECTED;
    }
    /* A node hears itself only when it is among its own seeds, and then at once. */
    if (seal_run_tag(envelope->run) == admission->run.tag &&
        opened->counter + CHALLENGE_NS < own_counter) {
        return ADMISSION_REPLAYED;
    }
    /* Also of a packet for anybody, so that it gets one challenge and no more. */
    const enum replay_result verdict = replay_window_take(
        &admission->window, envelope->run | (is_frame ? SENDER_OF_STREAMS : 0), opened->counter);
    if (verdict != REPLAY_NEW) {
        return verdict == REPLAY_SEEN ? ADMISSION_REPLAYED : ADMISSION_NO_MEMORY;
    }
    if (envelope->channel != CHANNEL_CHALLENGE || is_frame) {
        return is_for_anybody ? ADMISSION_CHALLENGE : ADMISSION_ACCEPTED;
    }
    /* An old packet may have been replayed to the challenger. */
    return envelope->generation + CHALLENGE_NS >= own_counter ? ADMISSION_REPEAT : ADMISSION_LATE;
}

struct seal_opened admission_readdress(const struct admission *admission,
                                       const struct buffer *buffer,
                                       const struct seal_opened *opened) {
    struct seal_opened result = *opened;
    if (buffer->channel == CHANNEL_GOSSIP && buffer->payload_bytes > 0 &&
        buffer->packet[SEAL_HEADER_BYTES] == MESSAGE_LOCATE) {
        result.envelope.receiver = admission->run.tag;
    }
    return result;
}

void heard_runs_note(struct heard_runs *heard, const struct buffer *buffer, uint64_t now_ns) {
    struct bytes_reader reader =
        bytes_reader_of(buffer->packet + SEAL_HEADER_BYTES, buffer->payload_bytes);
    struct message_header head;
    /* The head in a challenge is that of its receiver. */
    const bool has_head =
        buffer->channel != CHANNEL_CHALLENGE && message_header_get(&reader, &head);
    const uint32_t address_tag = seal_address_tag(&buffer->peer);
    struct heard_run *run = &heard->cells[address_tag % HEARD_RUNS];
    if (run->address_tag != address_tag || run->run_tag != buffer->run_tag) {
        *run = (struct heard_run){.address_tag = address_tag, .run_tag = buffer->run_tag};
    }
    run->generation = has_head ? head.source_generation : run->generation;
    run->until_ns = now_ns + HEARD_NS;
}

/* Sending. */

/* The run comes first: a node does not know its name in an address that it does not advertise. */
uint32_t admission_receiver(const struct heard_runs *heard, const struct henge_address *address,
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

uint32_t admission_receiver_of(const struct admission *admission, const struct heard_runs *heard,
                               const struct buffer *buffer, uint64_t now_ns) {
    /* A NOT_ME ends a member at once. So only the process at the address may be able to answer a
     * PING, whatever was heard from there: source addresses can be forged. */
    if (buffer->channel == CHANNEL_DETECTOR && buffer->packet[SEAL_HEADER_BYTES] == MESSAGE_PING) {
        return seal_address_tag(&buffer->peer);
    }
    if (buffer->run_tag != 0) {
        return buffer->run_tag;
    }
    /* With verify_members silence ends a member. The challenge shows who is at the address now. */
    if (admission->run.is_private && buffer->channel == CHANNEL_GOSSIP &&
        buffer->packet[SEAL_HEADER_BYTES] == MESSAGE_IDENTITY_QUERY) {
        return 0;
    }
    return admission_receiver(heard, &buffer->peer, buffer->destination_generation, now_ns);
}
