/* core/storage/key_set.h - a versioned set of cluster keys, and how the threads of a runtime share
 * it.
 *
 * Sets are ordered by (version, digest), and every node keeps the highest that it has seen. All
 * nodes therefore converge, even if two operators change the keys concurrently.
 *
 * Each thread that encrypts or decrypts packets has a private copy, and takes the lock only after a
 * change. */
#ifndef CORE_STORAGE_KEY_SET_H
#define CORE_STORAGE_KEY_SET_H

#include "io/crypto/seal.h"
#include <pthread.h>
#include <stdatomic.h>

struct key_set {
    uint64_t version; /* 0: the configured key */
    struct seal_keyring keyring;
};

/* Identifies a set without revealing anything about its keys. */
struct key_set_id {
    uint64_t version, digest;
};

struct key_set_id key_set_id_of(const struct key_set *set);
/* Returns a positive value if `one` takes precedence, and 0 if the two are the same. */
int key_set_compare(struct key_set_id one, struct key_set_id other);

/* u64 version, u8 count, and four times u64 fingerprint, 32 bytes packet key. */
enum { KEY_SET_BYTES = 9 + SEAL_KEYS_MAX * 40 };
void key_set_write(const struct key_set *set, uint8_t bytes_out[KEY_SET_BYTES]);
/* Keeps the label of `set`. Returns false, and leaves `set` unusable, if the bytes are
 * malformed. */
bool key_set_read(struct key_set *set, const uint8_t bytes[KEY_SET_BYTES]);

/* Call it after key_set_read. While the cluster changes its label, a set's packet keys may have
 * been derived for either label, and only the configured key can be derived again. Does that, or
 * returns false if the set has any other key. Does nothing without a second label. */
bool key_set_relabel(struct key_set *set, const struct seal_key *configured);

#define KEY_SET_RELABEL_PROBLEM                                                                    \
    "accept_label: a key rotation is unfinished; restart without this setting, put the key that "  \
    "is in use in key_file, and remove all others with 'henge keys remove'"

enum key_change { KEY_INSTALL = 0, KEY_USE, KEY_REMOVE };
/* Increments the version, unless the change has no effect. See henge/keys.h for the errors. Only
 * KEY_INSTALL needs more than the key's fingerprint. */
enum henge_status key_set_change(struct key_set *set, enum key_change change,
                                 const struct seal_key *key);

struct shared_keys {
    struct seal_key configured; /* never changes */
    pthread_mutex_t lock;
    struct key_set set;
    _Atomic uint32_t changes; /* from 1; relaxed: the lock orders the set */
};

/* Per thread. Starts zeroed. */
struct keys_copy {
    struct key_set set;
    uint32_t changes;
};

/* As seal_keyring_init. The labels are those of the config. */
enum henge_status shared_keys_init(struct shared_keys *shared, const uint8_t key[32],
                                   const struct henge_config *config);
/* Adopts the set if it is higher than the current one. */
bool shared_keys_offer(struct shared_keys *shared, const struct key_set *set);
/* Brings the copy up to date, and returns its set. */
const struct key_set *shared_keys_get(struct shared_keys *shared, struct keys_copy *copy);

#endif
