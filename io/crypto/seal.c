/* io/crypto/seal.c - see seal.h. */
#include "io/crypto/seal.h"
#include "base/clock.h"
#include "base/hash.h"
#include <endian.h>
#include <sodium.h>
#include <string.h>

enum {
    FORMAT_VERSION = 1,
    FORMAT_VERSION_MAX = 15, /* the range reserved for later releases; higher is another protocol */
    KEY_ID_INSECURE = 0,
    KEY_ID_COUNT = 255, /* 1..255 */
    OFFSET_VERSION = 0,
    OFFSET_KEY_ID = 1,
    OFFSET_CHANNEL = 2,
    OFFSET_RESERVED = 3,
    OFFSET_GENERATION = 4,
    OFFSET_NONCE = 12,
    OFFSET_RUN = 16,
    OFFSET_RECEIVER = 24,
    OFFSET_COUNTER = 28,
    ASSOCIATED_BYTES = OFFSET_NONCE, /* of the header; the remainder is the nonce */
    ASSOCIATED_BYTES_MAX = ASSOCIATED_BYTES + HENGE_LABEL_BYTES,
    KEY_BYTES = 32
};

static_assert(OFFSET_COUNTER + 8 == SEAL_HEADER_BYTES, "the header has no padding");
static_assert(SEAL_HEADER_BYTES - OFFSET_NONCE == crypto_aead_xchacha20poly1305_ietf_NPUBBYTES,
              "the rest of the header fills the nonce");
static_assert(SEAL_TAG_BYTES == crypto_aead_xchacha20poly1305_ietf_ABYTES, "tag bytes");
static_assert(KEY_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES, "key bytes");
static_assert(SEAL_TAG_BYTES == sizeof(struct hash128), "the insecure tag has the same size");

/* Domain separation: each key derivation includes its purpose, so a value derived for one use is
 * useless for another. */
static const char PURPOSE_PACKET[] = "henge packet key 1";
static const char PURPOSE_KEY_ID[] = "henge key id 1";

#define SENDER_NS (1 * NS_PER_MS)        /* the lifetime of the random bytes */
#define HAS_RUN (UINT64_C(1) << 63)      /* a flag in the counter */
#define WALL_STEP_NS ((int64_t)NS_PER_S) /* smaller steps are clock granularity or drift */
#define RUN_MASK ((UINT64_C(1) << 63) - 1)
/* The year 2189, which leaves the counter 73 years. */
#define WALL_MS_MAX (HAS_RUN / 4 * 3 / NS_PER_MS)

static void store_u64(uint8_t *to, uint64_t value) {
    uint64_t word = htole64(value);
    memcpy(to, &word, sizeof(word));
}

static uint64_t load_u64(const uint8_t *from) {
    uint64_t word;
    memcpy(&word, from, sizeof(word));
    return le64toh(word);
}

/* The tag is in the middle of the field, and is rotated into the low half. */
static uint64_t run_of(const uint8_t *packet) {
    const uint64_t word = load_u64(packet + OFFSET_RUN);
    return (word >> 16 | word << 48) & RUN_MASK;
}

/* Keyed BLAKE2b of the purpose and label. */
static bool derive(const uint8_t key[KEY_BYTES], const char *purpose, const char *label,
                   uint8_t derived_out[KEY_BYTES]) {
    crypto_generichash_state state;
    bool is_ok =
        crypto_generichash_init(&state, key, KEY_BYTES, KEY_BYTES) == 0 &&
        /* Include the NUL, so that the boundary with the label is unambiguous. */
        crypto_generichash_update(&state, (const uint8_t *)purpose, strlen(purpose) + 1) == 0 &&
        crypto_generichash_update(&state, (const uint8_t *)label, strlen(label)) == 0 &&
        crypto_generichash_final(&state, derived_out, KEY_BYTES) == 0;
    sodium_memzero(&state, sizeof(state));
    return is_ok;
}

uint8_t seal_key_id(uint64_t fingerprint) {
    return (uint8_t)(1 + fingerprint % KEY_ID_COUNT);
}

/* The ID depends only on the cluster key. It identifies the key, while the label distinguishes
 * clusters. */
bool seal_key_derive(const uint8_t key[32], const char *label, struct seal_key *key_out) {
    uint8_t id_bytes[KEY_BYTES];
    if (!derive(key, PURPOSE_KEY_ID, "", id_bytes)) {
        return false;
    }
    key_out->fingerprint = load_u64(id_bytes);
    key_out->id = seal_key_id(key_out->fingerprint);
    return derive(key, PURPOSE_PACKET, label, key_out->secret);
}

const struct seal_key *seal_key_find(const struct seal_keyring *keyring, uint8_t id) {
    for (uint32_t i = 0; i < keyring->count; i++) {
        if (keyring->keys[i].id == id) {
            return &keyring->keys[i];
        }
    }
    return NULL;
}

bool seal_keyring_has(const struct seal_keyring *keyring, const struct seal_key *key) {
    const struct seal_key *found = seal_key_find(keyring, key->id);
    return found != NULL && sodium_memcmp(found->secret, key->secret, KEY_BYTES) == 0;
}

static enum henge_status label_init(const uint8_t key[32], const char *text,
                                    struct seal_label *label_out, struct seal_key *key_out) {
    const size_t bytes = strnlen(text, HENGE_LABEL_BYTES);
    if (bytes >= HENGE_LABEL_BYTES) {
        return HENGE_INVALID;
    }
    *label_out = (struct seal_label){.hash = hash64(text, bytes), .bytes = (uint8_t)bytes};
    memcpy(label_out->text, text, bytes);
    if (sodium_init() < 0) {
        return HENGE_SYSTEM;
    }
    return key == NULL || seal_key_derive(key, text, key_out) ? HENGE_OK : HENGE_SYSTEM;
}

enum henge_status seal_keyring_init(struct seal_keyring *keyring, const uint8_t key[32],
                                    const char *label) {
    *keyring = (struct seal_keyring){.count = 1};
    return label_init(key, label, &keyring->label, &keyring->keys[0]);
}

enum henge_status seal_keyring_accept(struct seal_keyring *keyring, const uint8_t key[32],
                                      const char *label) {
    const enum henge_status status =
        label_init(key, label, &keyring->second_label, &keyring->second_key);
    keyring->has_second_label = status == HENGE_OK;
    return status;
}

/* Every forward step counts, even one that merely undoes a backward step, because it may follow a
 * restore. */
static void track_wall_clock(struct seal_sender *sender, int64_t wall_ahead_ns) {
    const int64_t step_ns = wall_ahead_ns - sender->wall_ahead_ns;
    if (step_ns > WALL_STEP_NS) {
        const uint64_t ahead_ns = sender->ahead_ns + (uint64_t)step_ns;
        sender->ahead_ns = time_earlier(ahead_ns, WALL_MS_MAX * NS_PER_MS);
    }
    if (step_ns > WALL_STEP_NS || step_ns < -WALL_STEP_NS) {
        sender->wall_ahead_ns = wall_ahead_ns;
    }
}

void seal_sender_renew(struct seal_sender *sender, uint64_t now_ns, uint64_t wall_ms) {
    const uint64_t wall_ns = (wall_ms < WALL_MS_MAX ? wall_ms : WALL_MS_MAX) * NS_PER_MS;
    randombytes_buf(sender->random, sizeof(sender->random));
    sender->renew_ns = now_ns + SENDER_NS;
    track_wall_clock(sender, (int64_t)wall_ns - (int64_t)now_ns);
    if (now_ns + sender->ahead_ns > sender->counter) {
        sender->counter = now_ns + sender->ahead_ns;
    }
}

struct seal_run seal_run_draw(bool is_private) {
    struct seal_run run;
    randombytes_buf(&run, sizeof(run));
    run.tag |= run.tag == 0;
    run.is_private = is_private;
    return run;
}

uint64_t seal_run_towards(const struct seal_run *run, const struct henge_address *address) {
    static_assert(sizeof(run->secret) == crypto_shorthash_KEYBYTES, "SipHash key size");
    uint8_t hash[crypto_shorthash_BYTES];
    if (run->is_private) {
        (void)crypto_shorthash(hash, (const uint8_t *)address, sizeof(*address), run->secret);
    } else {
        memcpy(hash, run->secret, sizeof(hash));
    }
    return (load_u64(hash) << 32 | run->tag) & RUN_MASK;
}

uint32_t seal_address_tag(const struct henge_address *address) {
    const uint64_t host = hash64_pair(load_u64(address->bytes), load_u64(address->bytes + 8));
    const uint32_t tag =
        (uint32_t)hash64_pair(host, (uint64_t)address->family << 16 | address->port);
    return tag != 0 ? tag : 1;
}

void seal_keyring_wipe(struct seal_keyring *keyring) {
    sodium_memzero(keyring, sizeof(*keyring));
}

enum henge_status seal_random(void *bytes_out, size_t size) {
    if (sodium_init() < 0) {
        return HENGE_SYSTEM;
    }
    randombytes_buf(bytes_out, size);
    return HENGE_OK;
}

static size_t associated_data(const struct seal_label *label, const uint8_t *packet,
                              uint8_t data_out[ASSOCIATED_BYTES_MAX]) {
    memcpy(data_out, packet, ASSOCIATED_BYTES);
    memcpy(data_out + ASSOCIATED_BYTES, label->text, label->bytes);
    return (size_t)ASSOCIATED_BYTES + label->bytes;
}

static void insecure_tag(const struct seal_label *label, const uint8_t *packet,
                         size_t payload_bytes, uint8_t tag_out[SEAL_TAG_BYTES]) {
    const void *pieces[] = {label->text, packet, packet + SEAL_HEADER_BYTES};
    const size_t sizes[] = {label->bytes, SEAL_HEADER_BYTES, payload_bytes};
    struct hash128 hash = hash128_pieces(label->hash, pieces, sizes, 3);
    store_u64(tag_out, hash.low);
    store_u64(tag_out + 8, hash.high);
}

static void nonce_write(struct seal_sender *sender, const struct seal_envelope *envelope,
                        uint8_t *packet) {
    memcpy(packet + OFFSET_NONCE, sender->random, sizeof(sender->random));
    /* Increment before use, so that no later failure can cause nonce reuse. */
    const uint64_t counter = ++sender->counter | HAS_RUN;
    store_u64(packet + OFFSET_RUN, envelope->run << 16 | envelope->run >> 48);
    store_u64(packet + OFFSET_RECEIVER, envelope->receiver);
    store_u64(packet + OFFSET_COUNTER, counter); /* over the upper half of the receiver's store */
}

size_t seal_close(const struct seal_keyring *keyring, struct seal_sender *sender,
                  const struct seal_envelope *envelope, uint8_t *packet, size_t payload_bytes) {
    const struct seal_key *found = seal_key_find(keyring, envelope->key_id);
    const struct seal_key *key = found != NULL ? found : &keyring->keys[0];
    uint8_t *payload = packet + SEAL_HEADER_BYTES;
    packet[OFFSET_VERSION] = FORMAT_VERSION;
    packet[OFFSET_KEY_ID] = key->id;
    packet[OFFSET_CHANNEL] = envelope->channel;
    packet[OFFSET_RESERVED] = 0;
    store_u64(packet + OFFSET_GENERATION, envelope->generation);
    nonce_write(sender, envelope, packet);
    if (key->id == KEY_ID_INSECURE) {
        insecure_tag(&keyring->label, packet, payload_bytes, payload + payload_bytes);
    } else {
        uint8_t associated[ASSOCIATED_BYTES_MAX];
        size_t associated_bytes = associated_data(&keyring->label, packet, associated);
        (void)crypto_aead_xchacha20poly1305_ietf_encrypt(payload, NULL, payload, payload_bytes,
                                                         associated, associated_bytes, NULL,
                                                         packet + OFFSET_NONCE, key->secret);
    }
    return SEAL_OVERHEAD_BYTES + payload_bytes;
}

static bool is_authentic(const struct seal_label *label, const struct seal_key *key,
                         uint8_t *packet, size_t payload_bytes, bool decrypts) {
    uint8_t *payload = packet + SEAL_HEADER_BYTES;
    if (key->id == KEY_ID_INSECURE) {
        uint8_t tag[SEAL_TAG_BYTES];
        insecure_tag(label, packet, payload_bytes, tag);
        return memcmp(tag, payload + payload_bytes, SEAL_TAG_BYTES) == 0;
    }
    uint8_t associated[ASSOCIATED_BYTES_MAX];
    size_t associated_bytes = associated_data(label, packet, associated);
    return crypto_aead_xchacha20poly1305_ietf_decrypt(
               decrypts ? payload : NULL, NULL, NULL, payload, payload_bytes + SEAL_TAG_BYTES,
               associated, associated_bytes, packet + OFFSET_NONCE, key->secret) == 0;
}

static bool decrypt(const struct seal_keyring *keyring, const struct seal_key *key, uint8_t *packet,
                    size_t payload_bytes) {
    /* A failed decryption wipes the payload, so the label has to be determined first. */
    if (keyring->has_second_label &&
        !is_authentic(&keyring->label, key, packet, payload_bytes, false)) {
        return is_authentic(&keyring->second_label, &keyring->second_key, packet, payload_bytes,
                            true);
    }
    return is_authentic(&keyring->label, key, packet, payload_bytes, true);
}

bool seal_open(const struct seal_keyring *keyring, uint8_t *packet, size_t packet_bytes,
               struct seal_opened *opened_out) {
    /* Reject what can be rejected without cryptography. Other key IDs are never tried. */
    if (packet_bytes < SEAL_OVERHEAD_BYTES || packet[OFFSET_VERSION] != FORMAT_VERSION ||
        packet[OFFSET_RESERVED] != 0) {
        return false;
    }
    size_t payload_bytes = packet_bytes - SEAL_OVERHEAD_BYTES;
    const struct seal_key *key = seal_key_find(keyring, packet[OFFSET_KEY_ID]);
    if (key == NULL || !decrypt(keyring, key, packet, payload_bytes)) {
        return false;
    }
    const uint64_t counter = load_u64(packet + OFFSET_COUNTER);
    *opened_out =
        (struct seal_opened){.envelope = {.key_id = key->id,
                                          .channel = packet[OFFSET_CHANNEL],
                                          .generation = load_u64(packet + OFFSET_GENERATION)},
                             .counter = counter & ~HAS_RUN,
                             .payload_bytes = payload_bytes};
    if ((counter & HAS_RUN) != 0) {
        opened_out->envelope.run = run_of(packet);
        opened_out->envelope.receiver = (uint32_t)load_u64(packet + OFFSET_RECEIVER);
    }
    return true;
}

uint64_t seal_claimed_run(const uint8_t *packet, size_t packet_bytes) {
    return packet_bytes >= SEAL_OVERHEAD_BYTES ? run_of(packet) : 0;
}

enum seal_refusal seal_refusal_of(const struct seal_keyring *keyring, const uint8_t *packet,
                                  size_t packet_bytes) {
    if (packet_bytes < SEAL_OVERHEAD_BYTES || packet[OFFSET_RESERVED] != 0 ||
        packet[OFFSET_VERSION] == 0 || packet[OFFSET_VERSION] > FORMAT_VERSION_MAX) {
        return SEAL_REFUSED_FOREIGN;
    }
    if (packet[OFFSET_VERSION] != FORMAT_VERSION) {
        return SEAL_REFUSED_FORMAT;
    }
    if (seal_key_find(keyring, packet[OFFSET_KEY_ID]) != NULL) {
        return SEAL_REFUSED_TAG;
    }
    if (packet[OFFSET_KEY_ID] == KEY_ID_INSECURE) {
        return SEAL_REFUSED_PLAINTEXT;
    }
    return keyring->keys[0].id == KEY_ID_INSECURE ? SEAL_REFUSED_ENCRYPTED : SEAL_REFUSED_KEY;
}

const char *seal_refusal_text(enum seal_refusal refusal) {
    static const char *const texts[SEAL_REFUSAL_COUNT] = {
        [SEAL_REFUSED_FOREIGN] = "they are not henge packets; another program is sending to this "
                                 "port",
        [SEAL_REFUSED_FORMAT] = "they use the packet format of an incompatible henge version; run "
                                "the same version on both nodes",
        [SEAL_REFUSED_PLAINTEXT] = "they are not encrypted and this node has a key; give the "
                                   "sender the same key_file",
        [SEAL_REFUSED_ENCRYPTED] = "they are encrypted and this node has no key; give it the "
                                   "sender's key_file",
        [SEAL_REFUSED_KEY] = "they are encrypted with a different key; give both nodes the same "
                             "key_file",
        /* A key ID is one byte, so two unrelated keys can have the same one. */
        [SEAL_REFUSED_TAG] = "the sender has a different cluster label or key, or they were "
                             "corrupted in transit; give both nodes the same label and key_file",
        [SEAL_REFUSED_REPLAY] =
            "they are duplicates or too old; the network is duplicating them, they are being "
            "replayed, or the sender was restored from a snapshot and its clock needs correcting",
        [SEAL_REFUSED_OLD_VERSION] =
            "the sender's version of henge has no replay protection; upgrade it",
        [SEAL_REFUSED_NETWORK] =
            "the address is outside the `networks` setting; add it if it belongs to a member",
    };
    return texts[refusal];
}

void seal_one_way(const uint8_t secret[16], uint8_t out[16]) {
    (void)crypto_generichash(out, 16, secret, 16, NULL, 0);
}
