/* core/storage/key_set.c - see key_set.h. */
#include "core/storage/key_set.h"
#include "base/bytes.h"
#include "base/hash.h"
#include <string.h>

struct key_set_id key_set_id_of(const struct key_set *set) {
    struct key_set_id id = {.version = set->version, .digest = set->version};
    for (uint32_t i = 0; i < set->keyring.count; i++) {
        id.digest = hash64_pair(id.digest, set->keyring.keys[i].fingerprint);
    }
    return id;
}

int key_set_compare(struct key_set_id one, struct key_set_id other) {
    if (one.version != other.version) {
        return one.version > other.version ? 1 : -1;
    }
    return (one.digest > other.digest) - (one.digest < other.digest);
}

void key_set_write(const struct key_set *set, uint8_t bytes_out[KEY_SET_BYTES]) {
    struct bytes_writer writer = bytes_writer_of(bytes_out, KEY_SET_BYTES);
    memset(bytes_out, 0, KEY_SET_BYTES);
    bytes_put_u64(&writer, set->version);
    bytes_put_u8(&writer, set->keyring.count);
    for (uint32_t i = 0; i < set->keyring.count; i++) {
        const struct seal_key *key = &set->keyring.keys[i];
        bytes_put_u64(&writer, key->fingerprint);
        bytes_put(&writer, key->secret, sizeof(key->secret));
    }
}

static enum henge_status add(struct seal_keyring *keyring, const struct seal_key *key) {
    if (keyring->count == SEAL_KEYS_MAX) {
        return HENGE_FULL;
    }
    if (seal_key_find(keyring, key->id) != NULL) {
        return HENGE_INVALID;
    }
    keyring->keys[keyring->count++] = *key;
    return HENGE_OK;
}

bool key_set_read(struct key_set *set, const uint8_t bytes[KEY_SET_BYTES]) {
    struct bytes_reader reader = bytes_reader_of(bytes, KEY_SET_BYTES);
    struct seal_key key;
    set->version = bytes_get_u64(&reader);
    const uint8_t count = bytes_get_u8(&reader);
    bool is_good = count > 0 && set->version <= INT64_MAX; /* it must not be able to wrap around */
    explicit_bzero(set->keyring.keys, sizeof(set->keyring.keys));
    set->keyring.count = 0;
    for (uint32_t i = 0; is_good && i < count; i++) {
        key.fingerprint = bytes_get_u64(&reader);
        key.id = seal_key_id(key.fingerprint);
        const uint8_t *secret = bytes_get(&reader, sizeof(key.secret));
        if (secret != NULL) {
            memcpy(key.secret, secret, sizeof(key.secret));
        }
        is_good = secret != NULL && add(&set->keyring, &key) == HENGE_OK;
    }
    explicit_bzero(&key, sizeof(key));
    return is_good;
}

bool key_set_relabel(struct key_set *set, const struct seal_key *configured) {
    struct seal_keyring *keyring = &set->keyring;
    if (!keyring->has_second_label) {
        return true;
    }
    if (keyring->count != 1 || keyring->keys[0].fingerprint != configured->fingerprint) {
        return false;
    }
    keyring->keys[0] = *configured;
    return true;
}

enum henge_status key_set_change(struct key_set *set, enum key_change change,
                                 const struct seal_key *key) {
    struct seal_keyring *keyring = &set->keyring;
    struct seal_key *keys = keyring->keys;
    uint32_t at = 0;
    while (at < keyring->count && keys[at].fingerprint != key->fingerprint) {
        at++;
    }
    const bool is_there = at < keyring->count;
    if (change == KEY_INSTALL) {
        const enum henge_status status = is_there ? HENGE_OK : add(keyring, key);
        set->version += !is_there && status == HENGE_OK;
        return status;
    }
    if (!is_there) {
        return change == KEY_USE ? HENGE_NOT_FOUND : HENGE_OK;
    }
    if (at == 0) {
        return change == KEY_USE ? HENGE_OK : HENGE_INVALID;
    }
    if (change == KEY_USE) {
        struct seal_key used = keys[0];
        keys[0] = keys[at];
        keys[at] = used;
        explicit_bzero(&used, sizeof(used));
    } else {
        keyring->count--;
        memmove(&keys[at], &keys[at + 1], (keyring->count - at) * sizeof(*keys));
        explicit_bzero(&keys[keyring->count], sizeof(*keys));
    }
    set->version++;
    return HENGE_OK;
}

/* Sharing between threads. */

enum henge_status shared_keys_init(struct shared_keys *shared, const uint8_t key[32],
                                   const struct henge_config *config) {
    const char *second = config->accept_label;
    enum henge_status status = seal_keyring_init(&shared->set.keyring, key, config->label);
    if (status == HENGE_OK && second[0] != '\0') {
        status = seal_keyring_accept(&shared->set.keyring, key,
                                     strcmp(second, "none") == 0 ? "" : second);
    }
    shared->set.version = 0;
    shared->configured = shared->set.keyring.keys[0];
    pthread_mutex_init(&shared->lock, NULL);
    atomic_init(&shared->changes, 1);
    return status;
}

bool shared_keys_offer(struct shared_keys *shared, const struct key_set *set) {
    pthread_mutex_lock(&shared->lock);
    const bool is_taken = key_set_compare(key_set_id_of(set), key_set_id_of(&shared->set)) > 0;
    if (is_taken) {
        shared->set = *set;
        atomic_fetch_add_explicit(&shared->changes, 1, memory_order_relaxed);
    }
    pthread_mutex_unlock(&shared->lock);
    return is_taken;
}

const struct key_set *shared_keys_get(struct shared_keys *shared, struct keys_copy *copy) {
    if (copy->changes != atomic_load_explicit(&shared->changes, memory_order_relaxed)) {
        pthread_mutex_lock(&shared->lock);
        copy->set = shared->set;
        copy->changes = atomic_load_explicit(&shared->changes, memory_order_relaxed);
        pthread_mutex_unlock(&shared->lock);
    }
    return &copy->set;
}
