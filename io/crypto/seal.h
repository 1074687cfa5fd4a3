/* io/crypto/seal.h - authenticated encryption of packets. This directory wraps libsodium.
 *
 * A packet is a UDP datagram or a stream frame. Integers are little-endian.
 *
 *      0  u8   format version (1)
 *      1  u8   key ID in the keyring; 0 = plaintext (insecure)
 *      2  u8   channel: the receiver's component; opaque to io
 *      3  u8   0
 *      4  u64  generation of the destination; 0 = unknown to the sender
 *     12  4    random, refreshed periodically
 *     16  8    run ID, chosen at random when the sender starts. Bytes 18..21 are its tag. In a
 *              private run, the other bytes depend on the destination
 *     24  u32  receiver: the tag of its run or of its address; 0 = unknown to the sender
 *     28  u64  bits 0..62: counter, which increases with each packet of the run
 *              bit 63: always set; without it, the packet has neither run nor receiver
 *     36  ...  payload, encrypted
 *      n  16   tag
 *
 * The cipher is XChaCha20-Poly1305 (IETF draft-irtf-cfrg-xchacha). The nonce is bytes 12..35, and
 * the associated data is bytes 0..11 and the cluster label. The label is also mixed into the
 * encryption key (BLAKE2b). With key ID 0, the tag is a 128-bit XXH3 of the label, header and
 * payload, which detects corruption and foreign labels but not attacks.
 *
 * A running virtual machine may be cloned or restored from a snapshot. Two copies of a sender must
 * not use the same nonce for different packets, so the random bytes are refreshed from the kernel's
 * generator in every millisecond in which a packet is sent. The kernel reseeds immediately if the
 * machine has a VM generation ID device (VMGENID), and otherwise within a minute. Until then, the
 * copies probably differ in the counter, which follows the clock in nanoseconds, but that is not
 * guaranteed. */
#ifndef IO_CRYPTO_SEAL_H
#define IO_CRYPTO_SEAL_H

#include "henge/address.h"
#include "henge/config.h"
#include <stddef.h>
#include <stdint.h>

enum {
    SEAL_HEADER_BYTES = 36,
    SEAL_TAG_BYTES = 16,
    SEAL_OVERHEAD_BYTES = SEAL_HEADER_BYTES + SEAL_TAG_BYTES,
    SEAL_BOOT_BYTES = 16
};

enum { SEAL_KEYS_MAX = 4 };

/* The values derived from a cluster key. */
struct seal_key {
    uint8_t secret[32];   /* the packet encryption key, which depends on the label */
    uint64_t fingerprint; /* of the cluster key alone */
    uint8_t id;           /* sent in packets (seal_key_id); 0 = insecure */
};

struct seal_label {
    uint64_t hash;
    uint8_t bytes;
    char text[HENGE_LABEL_BYTES];
};

/* The first key encrypts, and all of them decrypt. Their IDs are distinct. */
struct seal_keyring {
    struct seal_key keys[SEAL_KEYS_MAX];
    uint8_t count;
    bool has_second_label; /* which is accepted but never sent; there is then only one key */
    struct seal_label label, second_label;
    struct seal_key second_key; /* keys[0], as derived for the second label */
};

/* The nonce source for all nodes of an I/O thread, which owns it. Must be zero-initialized. */
struct seal_sender {
    uint8_t random[SEAL_BOOT_BYTES];
    uint64_t counter;
    uint64_t renew_ns;
    uint64_t ahead_ns;     /* relative to now_ns: the sum of the wall clock's forward steps */
    int64_t wall_ahead_ns; /* the wall clock's offset from now_ns at its last step */
};

/* A NULL key selects insecure mode. Returns HENGE_SYSTEM if libsodium cannot be initialized. */
enum henge_status seal_keyring_init(struct seal_keyring *keyring, const uint8_t key[32],
                                    const char *label);
/* Adds the second label to a new keyring. `key` and the results are as for seal_keyring_init. */
enum henge_status seal_keyring_accept(struct seal_keyring *keyring, const uint8_t key[32],
                                      const char *label);
bool seal_key_derive(const uint8_t key[32], const char *label, struct seal_key *key_out);
uint8_t seal_key_id(uint64_t fingerprint);
/* Returns NULL if no key has this ID. */
const struct seal_key *seal_key_find(const struct seal_keyring *keyring, uint8_t id);
bool seal_keyring_has(const struct seal_keyring *keyring, const struct seal_key *key);
static inline bool seal_sender_is_due(const struct seal_sender *sender, uint64_t now_ns) {
    return now_ns >= sender->renew_ns;
}
/* Call before sealing packets if seal_sender_is_due. The counter follows forward steps of the wall
 * clock, so that packets from a machine restored from a snapshot are soon accepted again. */
void seal_sender_renew(struct seal_sender *sender, uint64_t now_ns, uint64_t wall_ms);
void seal_keyring_wipe(struct seal_keyring *keyring);

/* Identifies one start of a sender. An attacker with the cluster key who knows a run ID can exhaust
 * its counters, so a private run has a different ID for each destination. */
struct seal_run {
    uint32_t tag; /* never 0 */
    bool is_private;
    uint8_t secret[16];
};

/* libsodium must be initialized. */
struct seal_run seal_run_draw(bool is_private);
/* The run ID to use in packets to this address. */
uint64_t seal_run_towards(const struct seal_run *run, const struct henge_address *address);
static inline uint32_t seal_run_tag(uint64_t run) {
    return (uint32_t)run;
}
/* Never 0. */
uint32_t seal_address_tag(const struct henge_address *address);

/* The cleartext fields of a packet. */
struct seal_envelope {
    uint8_t key_id; /* when sealing, the first key is used if none has this ID */
    uint8_t channel;
    uint32_t receiver;
    uint64_t generation; /* of the destination */
    uint64_t run;        /* 0: the packet has no replay protection, and must be rejected */
};

/* Seals a packet in place, and returns its size. The payload must be at packet + SEAL_HEADER_BYTES,
 * followed by space for the tag. */
size_t seal_close(const struct seal_keyring *keyring, struct seal_sender *sender,
                  const struct seal_envelope *envelope, uint8_t *packet, size_t payload_bytes);

struct seal_opened {
    struct seal_envelope envelope;
    uint64_t counter;
    size_t payload_bytes; /* at packet + SEAL_HEADER_BYTES, decrypted in place */
};
/* Returns false unless the packet is authentic. Accepts input of any length. */
bool seal_open(const struct seal_keyring *keyring, uint8_t *packet, size_t packet_bytes,
               struct seal_opened *opened_out);

/* The run ID in a packet that has not been authenticated yet. Use it only for prefetching. */
uint64_t seal_claimed_run(const uint8_t *packet, size_t packet_bytes);

/* Why a packet was rejected. */
enum seal_refusal {
    SEAL_REFUSED_FOREIGN = 0, /* not a henge packet */
    SEAL_REFUSED_FORMAT,      /* a different format version */
    SEAL_REFUSED_PLAINTEXT,   /* the sender has no key, but this node has one */
    SEAL_REFUSED_ENCRYPTED,   /* the reverse */
    SEAL_REFUSED_KEY,         /* the sender has a different key */
    SEAL_REFUSED_TAG,         /* a different label, or corruption */
    SEAL_REFUSED_REPLAY,      /* authentic, but a duplicate or too old */
    SEAL_REFUSED_OLD_VERSION, /* authentic, but without replay protection */
    SEAL_REFUSED_NETWORK,     /* not examined: the source is outside the configured networks */
    SEAL_REFUSAL_COUNT
};
/* Classifies a packet that seal_open has rejected, from its header alone. */
enum seal_refusal seal_refusal_of(const struct seal_keyring *keyring, const uint8_t *packet,
                                  size_t packet_bytes);
/* A static string with the cause and the remedy, for the log. */
const char *seal_refusal_text(enum seal_refusal refusal);

/* BLAKE2b-128. Derives a record's commitment from the secret that a leave reveals. */
void seal_one_way(const uint8_t secret[16], uint8_t out[16]);

/* Random bytes from libsodium, for the keys and salts of `henge keygen`. */
enum henge_status seal_random(void *bytes_out, size_t size);

#endif
