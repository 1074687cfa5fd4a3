/* core/roles/key_spread.c - see key_spread.h. docs/internals/protocol.md has the rules. The body of
 * KEYS is:
 *
 *     u8   bit 0: reply even if equal; bit 1: not yet saved to data_dir; bit 2: the set follows
 *     u64  version of the sender's key set; 0 for the configured key
 *     u64  digest: the version, then pair(digest, key fingerprint) for each key
 *     32   X25519 public key of the sender's process
 *     217  only with bit 2: a libsodium sealed box for the receiver, containing
 *          u64 version (below 2^63), u8 keys (1..4, with distinct ids; the first encrypts),
 *          4 times: u64 key fingerprint, 32-byte packet key; zeros if unused */
#include "core/roles/key_spread.h"
#include "base/hash.h"
#include "base/log.h"
#include "core/roles/placement_writer.h"
#include "core/events/node_event.h"
#include "membership/wire/message.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { KEYS_ASKS = 1, KEYS_UNSAVED = 2, KEYS_HAS_SET = 4 }; /* flags */
enum {
    BOX_BYTES = KEY_SET_BYTES + SEAL_BOX_OVERHEAD_BYTES,
    ANSWERS_PER_S = 2000, /* an answer with the set costs two X25519 operations */
    QUERY_BATCH = 64
};

#define ASK_NEXT_NS (10 * NS_PER_MS)
#define RETRY_NS (50 * NS_PER_MS)
/* Packets sent under a key have this long to arrive before the key is removed. */
#define REMOVE_AFTER_NS NS_PER_S

struct keys_message {
    struct message_header header;
    uint8_t flags;
    struct key_set_id id;
    const uint8_t *public_key;
    const uint8_t *box; /* NULL: none */
};

void key_spread_init(struct key_spread *spread, struct role_loop *loop) {
    spread->loop = loop;
    spread->answers = token_bucket_of(ANSWERS_PER_S, 2 * QUERY_BATCH);
    seal_offer_make(&spread->offer);
}

static const struct key_set *held(struct key_spread *spread) {
    return shared_keys_get(&spread->loop->runtime->keys, &spread->keys);
}

static bool is_out(const struct henge_node *node) {
    return membership_member(node->gossip->membership, 0)->status == HENGE_LEFT ||
           node->gossip->is_silent;
}

static bool is_exchanging(const struct key_spread *spread) {
    return spread->loop->runtime->config.exchange_keys != 0;
}

/* Sending. */

/* `box` may be NULL. Returns false if there is no buffer. */
static bool send_keys(struct key_spread *spread, const struct henge_address *address, uint8_t flags,
                      const uint8_t *box) {
    const struct outbox *outbox = &spread->loop->outbox;
    const struct henge_node *node = spread->loop->current;
    const struct key_set_id id = key_set_id_of(held(spread));
    const struct packet_target target = {.address = *address, .channel = CHANNEL_GOSSIP};
    const struct message_header header = {
        .type = MESSAGE_KEYS,
        .source_name_hash = hash64_text(node->config.name),
        .source_generation = member_generation(membership_member(node->gossip->membership, 0))};
    size_t capacity;
    uint8_t *bytes = outbox->begin(outbox->context, &capacity);
    if (bytes == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, capacity);
    message_header_put(&writer, &header);
    bytes_put_u8(&writer, node_files_lack_keys(&node->files, id) ? flags | KEYS_UNSAVED : flags);
    bytes_put_u64(&writer, id.version);
    bytes_put_u64(&writer, id.digest);
    bytes_put(&writer, spread->offer.public_key, SEAL_PUBLIC_KEY_BYTES);
    if (box != NULL) {
        bytes_put(&writer, box, BOX_BYTES);
    }
    outbox->commit(outbox->context, &target, bytes_written(&writer));
    return true;
}

/* Sends the set only to a member that has not left, and only to its listed address. Anyone who
 * wants to trade an old key for the new ones must therefore appear in the cluster. */
static void give(struct key_spread *spread, const struct keys_message *asking, uint8_t key_id) {
    const struct membership *membership = spread->loop->current->gossip->membership;
    const uint32_t slot = membership_find(membership, asking->header.source_name_hash);
    uint8_t text[KEY_SET_BYTES], box[BOX_BYTES];
    if (slot == UINT32_MAX || membership_member(membership, slot)->status == HENGE_LEFT) {
        return;
    }
    key_set_write(held(spread), text);
    if (seal_box_close(asking->public_key, text, sizeof(text), box)) {
        spread->loop->key_id = key_id; /* it may have asked from another of its addresses */
        (void)send_keys(spread, &membership_member(membership, slot)->record->address, KEYS_HAS_SET,
                        box);
        spread->loop->key_id = 0;
    }
    explicit_bzero(text, sizeof(text));
}

/* A node that knows no live member may have missed a rotation, so it tries all its keys. */
uint8_t key_spread_key_id(struct key_spread *spread, uint64_t now_ns) {
    const struct seal_keyring *keyring = &held(spread)->keyring;
    if (keyring->count == 1 || !is_exchanging(spread) ||
        gossip_node_membership(spread->loop->current->gossip).alive > 1) {
        return 0;
    }
    return keyring->keys[hash64_pair(now_ns, 0) % keyring->count].id;
}

/* Receiving. */

static void adopt(struct key_spread *spread, const struct key_set *set, uint64_t now_ns) {
    struct role_loop *loop = spread->loop;
    if (!shared_keys_offer(&loop->runtime->keys, set)) {
        return;
    }
    spread->changed_ns = now_ns;
    log_write(&loop->runtime->log, HENGE_LOG_INFO,
              "%s: keys, version %" PRIu64 ": %u installed, %016" PRIx64 " in use",
              loop->current->config.name, set->version, set->keyring.count,
              set->keyring.keys[0].fingerprint);
    for (uint32_t id = 0; id < loop->runtime->sizes.nodes; id++) {
        if (loop->nodes[id].node != NULL && !loop->nodes[id].node->is_detaching) {
            node_event_emit(loop->nodes[id].node, HENGE_KEYS_CHANGED, HENGE_OK, now_ns);
            placement_writer_request(loop->nodes[id].node);
        }
    }
}

static bool relabel(struct key_spread *spread, struct key_set *set) {
    struct role_loop *loop = spread->loop;
    if (key_set_relabel(set, &loop->runtime->keys.configured)) {
        return true;
    }
    if (spread->unusable_digest != key_set_id_of(set).digest) {
        spread->unusable_digest = key_set_id_of(set).digest;
        log_write(&loop->runtime->log, HENGE_LOG_ERROR, "%s: " KEY_SET_RELABEL_PROBLEM,
                  loop->current->config.name);
    }
    return false;
}

static bool take(struct key_spread *spread, const struct keys_message *message, uint64_t now_ns) {
    struct key_set set = *held(spread);
    uint8_t text[KEY_SET_BYTES];
    const bool is_good = seal_box_open(&spread->offer, message->box, text, sizeof(text)) &&
                         key_set_read(&set, text) &&
                         key_set_compare(key_set_id_of(&set), message->id) == 0 &&
                         relabel(spread, &set);
    if (is_good) {
        adopt(spread, &set, now_ns);
    }
    explicit_bzero(text, sizeof(text));
    explicit_bzero(&set, sizeof(set));
    return is_good;
}

static void confirm(const struct henge_node *node, const struct keys_message *message,
                    const struct control *controls) {
    const struct membership *membership = node->gossip->membership;
    const uint32_t slot = membership_find(membership, message->header.source_name_hash);
    if (slot == UINT32_MAX || (message->flags & KEYS_UNSAVED) != 0 ||
        member_generation(membership_member(membership, slot)) !=
            message->header.source_generation) {
        return;
    }
    for (const struct control *control = controls; control != NULL; control = control->next) {
        if (control->kind == CONTROL_KEYS && control->node == node &&
            key_set_compare(control->round->id, message->id) == 0) {
            control->round->confirmed[slot / 8] |= (uint8_t)(1u << slot % 8);
        }
    }
}

static bool decode(const struct buffer *buffer, struct keys_message *message) {
    struct bytes_reader reader =
        bytes_reader_of(buffer->packet + SEAL_HEADER_BYTES, buffer->payload_bytes);
    (void)message_header_get(&reader, &message->header);
    message->flags = bytes_get_u8(&reader);
    message->id.version = bytes_get_u64(&reader);
    message->id.digest = bytes_get_u64(&reader);
    message->public_key = bytes_get(&reader, SEAL_PUBLIC_KEY_BYTES);
    message->box = (message->flags & KEYS_HAS_SET) != 0 ? bytes_get(&reader, BOX_BYTES) : NULL;
    return !reader.failed;
}

static uint8_t type_of(const struct buffer *buffer) {
    return buffer->stream == 0 && buffer->payload_bytes > 0 ? buffer->packet[SEAL_HEADER_BYTES] : 0;
}

bool key_spread_takes(const struct key_spread *spread, const struct buffer *buffer) {
    return type_of(buffer) == MESSAGE_KEYS && spread->loop->runtime->keys.configured.id != 0;
}

void key_spread_receive(struct key_spread *spread, const struct buffer *buffer,
                        const struct control *controls, uint64_t now_ns) {
    struct keys_message message;
    if (!decode(buffer, &message)) {
        counter_add(&spread->loop->current->keys_malformed, 1);
        return;
    }
    if (is_out(spread->loop->current) || !is_exchanging(spread)) {
        return;
    }
    confirm(spread->loop->current, &message, controls);
    const int order = key_set_compare(message.id, key_set_id_of(held(spread)));
    if ((order == 0 && (message.flags & KEYS_ASKS) == 0) ||
        !token_bucket_take(&spread->answers, now_ns)) {
        return;
    }
    if (order < 0) {
        give(spread, &message, buffer->key_id);
    } else if (message.box == NULL || take(spread, &message, now_ns)) {
        (void)send_keys(spread, &buffer->peer, 0, NULL);
    }
}

static bool is_for(const struct henge_node *node, const struct buffer *buffer) {
    const uint64_t own = member_generation(membership_member(node->gossip->membership, 0));
    return buffer->destination_generation == 0 || buffer->destination_generation == own;
}

void key_spread_notice(struct key_spread *spread, const struct buffer *buffer, uint64_t now_ns) {
    const struct key_set *set = held(spread);
    const uint8_t type = type_of(buffer);
    if (set->version > 0 && type != 0 && is_exchanging(spread) &&
        (type == MESSAGE_JOIN || type == MESSAGE_SYNC ||
         buffer->key_id != set->keyring.keys[0].id) &&
        is_for(spread->loop->current, buffer) && !is_out(spread->loop->current) &&
        token_bucket_take(&spread->answers, now_ns)) {
        (void)send_keys(spread, &buffer->peer, 0, NULL);
    }
}

/* Rounds. */

/* Returns NULL if the slot has no live member, or if that member has confirmed. */
static const struct record *missing_at(const struct membership *membership,
                                       const struct key_round *round, uint32_t slot) {
    const struct member *member = membership_member(membership, slot);
    const bool has_confirmed = slot == 0 || (round->confirmed[slot / 8] & 1u << slot % 8) != 0;
    return has_confirmed || member->status > HENGE_SUSPECT ? NULL : member->record;
}

static void ask_some(struct key_spread *spread, struct key_round *round, uint64_t now_ns) {
    const struct membership *membership = spread->loop->current->gossip->membership;
    for (uint32_t asked = 0; round->next_slot < membership_slots(membership); round->next_slot++) {
        const struct record *record = missing_at(membership, round, round->next_slot);
        if (record != NULL &&
            (asked++ == QUERY_BATCH || !send_keys(spread, &record->address, KEYS_ASKS, NULL))) {
            round->ask_ns = now_ns + ASK_NEXT_NS;
            return;
        }
    }
    round->next_slot = 0;
    round->ask_ns = now_ns + RETRY_NS;
}

static void missing_count(const struct membership *membership, struct key_round *round) {
    round->missing = 0;
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct record *record = missing_at(membership, round, slot);
        if (record != NULL && round->missing++ == 0) {
            snprintf(round->first_missing, sizeof(round->first_missing), "%s", record->name);
        }
    }
}

/* Returns HENGE_TIMEOUT if it is too early. */
static enum henge_status change(struct key_spread *spread, struct key_round *round,
                                uint64_t now_ns) {
    struct key_set set = *held(spread);
    enum henge_status status = key_set_change(&set, round->change, &round->key);
    if (set.version != round->id.version) {
        round->must_repeat =
            round->change != KEY_REMOVE || now_ns >= spread->changed_ns + REMOVE_AFTER_NS;
        status = round->must_repeat ? HENGE_OK : HENGE_TIMEOUT;
    }
    if (round->must_repeat) {
        adopt(spread, &set, now_ns);
    }
    explicit_bzero(&set, sizeof(set));
    return status;
}

bool key_spread_round(struct key_spread *spread, struct control *control, uint64_t now_ns) {
    struct gossip_node *gossip = control->node->gossip;
    struct key_round *round = control->round;
    if (now_ns < round->ask_ns && now_ns < control->deadline_ns) {
        return false;
    }
    /* This works even while the node is isolated, so that the operator can undo a premature
     * step. */
    if (!is_exchanging(spread)) {
        round->id = key_set_id_of(held(spread));
        round->ask_ns = now_ns + RETRY_NS;
        control->result = change(spread, round, now_ns);
        return control->result != HENGE_TIMEOUT || now_ns >= control->deadline_ns;
    }
    /* A node that changed its keys while isolated could never rejoin its cluster. */
    if (is_out(control->node) || membership_join_state(gossip->membership) == JOIN_IN_PROGRESS ||
        gossip_node_is_isolated(gossip)) {
        control->result = HENGE_REFUSED;
        return true;
    }
    if (key_set_compare(round->id, key_set_id_of(held(spread))) != 0) {
        round->must_repeat = true;
        control->result = HENGE_OK;
        return true;
    }
    missing_count(gossip->membership, round);
    control->result = round->missing == 0 ? change(spread, round, now_ns) : HENGE_TIMEOUT;
    ask_some(spread, round, now_ns);
    return control->result != HENGE_TIMEOUT || now_ns >= control->deadline_ns;
}
