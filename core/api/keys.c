/* core/api/keys.c - the public functions of henge/keys.h. The gossip thread runs the rounds
 * (key_spread.h), and the calling thread saves the keys between them. */
#include "henge/keys.h"
#include "core/roles/key_spread.h"
#include "core/background/maintenance.h"
#include "core/runtime/registry.h"
#include <stdio.h>
#include <string.h>

static_assert((int)HENGE_KEYS_MAX == (int)SEAL_KEYS_MAX, "all keys can be listed");

uint64_t henge_key_fingerprint(const uint8_t key[32]) {
    struct seal_keyring keyring;
    const uint64_t fingerprint =
        seal_keyring_init(&keyring, key, "") == HENGE_OK ? keyring.keys[0].fingerprint : 0;
    seal_keyring_wipe(&keyring);
    return fingerprint;
}

uint8_t henge_key_id(const uint8_t key[32]) {
    return seal_key_id(henge_key_fingerprint(key));
}

/* After HENGE_OK, the caller must call node_exit. This fails in a forked child, where the keys'
 * lock may be held forever. */
static enum henge_status enter(struct henge_node *node) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    const bool is_running = control_is_open(&node->runtime->controls);
    if (is_running && node->runtime->keys.configured.id != 0) {
        return HENGE_OK;
    }
    node_exit(node);
    return is_running ? HENGE_UNSUPPORTED : HENGE_STOPPED;
}

enum henge_status henge_keys_get(struct henge_node *node, struct henge_keys *keys_out) {
    struct keys_copy copy = {0};
    const enum henge_status status = enter(node);
    if (status != HENGE_OK) {
        return status;
    }
    const struct key_set *set = shared_keys_get(&node->runtime->keys, &copy);
    *keys_out = (struct henge_keys){.version = set->version, .count = set->keyring.count};
    for (uint32_t i = 0; i < set->keyring.count; i++) {
        keys_out->fingerprints[i] = set->keyring.keys[i].fingerprint;
    }
    explicit_bzero(&copy, sizeof(copy));
    node_exit(node);
    return HENGE_OK;
}

static enum henge_status rounds_run(struct henge_node *node, struct key_round *round,
                                    unsigned timeout_ms) {
    const uint64_t deadline_ns = runtime_now_ns(node->runtime) + timeout_ms * NS_PER_MS;
    struct keys_copy copy = {0};
    enum henge_status status;
    do {
        struct control control = {.kind = CONTROL_KEYS, .round = round, .deadline_ns = deadline_ns};
        const struct key_set_id id = key_set_id_of(shared_keys_get(&node->runtime->keys, &copy));
        *round = (struct key_round){.change = round->change, .key = round->key, .id = id};
        status = maintenance_keep_keys(node);
        status = status == HENGE_OK ? node_control(node, &control) : status;
    } while (status == HENGE_OK && round->must_repeat);
    explicit_bzero(&copy, sizeof(copy));
    return status;
}

static const char *reason_of(enum henge_status status, enum key_change change) {
    switch (status) {
    case HENGE_OK:
        return "";
    case HENGE_UNSUPPORTED:
        return "this node runs in insecure mode and has no encryption keys";
    case HENGE_REFUSED:
        return "this node is not in contact with its cluster; change the keys on another member";
    case HENGE_SYSTEM:
        return "this node cannot write the keys to its data_dir; see its log for the cause";
    case HENGE_FULL:
        return "four keys are installed: remove one first";
    case HENGE_NOT_FOUND:
        return "this key is not installed: install it first";
    case HENGE_INVALID:
        return change == KEY_REMOVE
                   ? "this key is in use: switch to another key first"
                   : "this key has the same identifier as an installed key; generate another key";
    default:
        return henge_status_text(status);
    }
}

/* `secret` is NULL unless a key is being installed. */
static enum henge_status run(struct henge_node *node, struct key_round *round,
                             const uint8_t *secret, unsigned timeout_ms, char *reason_out,
                             size_t reason_bytes) {
    const size_t capacity = reason_out != NULL ? reason_bytes : 0;
    enum henge_status status = enter(node);
    if (status == HENGE_OK && node->runtime->config.accept_label[0] != '\0') {
        node_exit(node);
        snprintf(reason_out, capacity,
                 "keys cannot change while accept_label is set; finish changing the label first");
        return HENGE_REFUSED;
    }
    if (status == HENGE_OK) {
        const bool has_key =
            secret == NULL || seal_key_derive(secret, node->runtime->config.label, &round->key);
        status = has_key ? rounds_run(node, round, timeout_ms) : HENGE_SYSTEM;
        node_exit(node);
    }
    explicit_bzero(&round->key, sizeof(round->key));
    if (status == HENGE_TIMEOUT && round->missing > 0) {
        snprintf(
            reason_out, capacity,
            "%s has not confirmed the keys (%u unconfirmed in total): it is down, cannot write "
            "its data_dir, has exchange_keys = no or an accept_label, or runs a release without "
            "key rotation; fix or evict it, then repeat this step",
            round->first_missing, round->missing);
    } else {
        snprintf(reason_out, capacity, "%s", reason_of(status, round->change));
    }
    return status;
}

enum henge_status henge_keys_install(struct henge_node *node, const uint8_t key[32],
                                     unsigned timeout_ms, char *reason_out, size_t reason_bytes) {
    struct key_round round = {.change = KEY_INSTALL};
    return key != NULL ? run(node, &round, key, timeout_ms, reason_out, reason_bytes)
                       : HENGE_INVALID;
}

enum henge_status henge_keys_use(struct henge_node *node, uint64_t fingerprint, unsigned timeout_ms,
                                 char *reason_out, size_t reason_bytes) {
    struct key_round round = {.change = KEY_USE, .key.fingerprint = fingerprint};
    return run(node, &round, NULL, timeout_ms, reason_out, reason_bytes);
}

enum henge_status henge_keys_remove(struct henge_node *node, uint64_t fingerprint,
                                    unsigned timeout_ms, char *reason_out, size_t reason_bytes) {
    struct key_round round = {.change = KEY_REMOVE, .key.fingerprint = fingerprint};
    return run(node, &round, NULL, timeout_ms, reason_out, reason_bytes);
}
