/* key_requests.c - `henge keys`: lists and changes the keys of the cluster. See state.h. */
#include "admin/common/json_tools.h"
#include "admin/requests/state.h"
#include "admin/requests/node_changes.h"

#include <stdlib.h>
#include <string.h>

enum {
    KEY_BYTES = 32,
    TIMEOUT_MAX_MS = 60000,
    PART_MS = 5000 /* a daemon that stops waits so long */
};

static json_t *keys_reply(struct henge_node *node) {
    struct henge_keys keys;
    const enum henge_status status = henge_keys_get(node, &keys);
    if (status != HENGE_OK) {
        return control_error(henge_status_text(status),
                             "this node runs in insecure mode and has no encryption keys");
    }
    json_t *reply = change_done(node);
    json_t *list = json_array();
    for (size_t i = 0; i < keys.count; i++) {
        json_t *key = json_object();
        json_put_hex(key, "fingerprint", keys.fingerprints[i]);
        json_put_bool(key, "in_use", i == 0);
        (void)json_array_append_new(list, key);
    }
    json_put_u64(reply, "keys_version", keys.version);
    json_put(reply, "keys", list);
    return reply;
}

json_t *keys_request(struct henge_admin *admin, const struct henge_view *view,
                     const json_t *request) {
    (void)view;
    (void)request;
    return keys_reply(admin->node);
}

static enum henge_status step(struct henge_node *node, const json_t *request, unsigned timeout_ms,
                              char reason[HENGE_REASON_BYTES]) {
    const char *verb = json_text(request, "verb", "");
    const uint64_t fingerprint = strtoull(json_text(request, "fingerprint", ""), NULL, 16);
    if (strcmp(verb, "keys use") == 0) {
        return henge_keys_use(node, fingerprint, timeout_ms, reason, HENGE_REASON_BYTES);
    }
    if (strcmp(verb, "keys remove") == 0) {
        return henge_keys_remove(node, fingerprint, timeout_ms, reason, HENGE_REASON_BYTES);
    }
    size_t bytes = 0;
    uint8_t *key = json_bytes(json_object_get(request, "secret"), "key", &bytes);
    enum henge_status status = HENGE_INVALID;
    snprintf(reason, HENGE_REASON_BYTES, "a key must be %d hexadecimal digits", 2 * KEY_BYTES);
    if (key != NULL && bytes == KEY_BYTES) {
        status = henge_keys_install(node, key, timeout_ms, reason, HENGE_REASON_BYTES);
        explicit_bzero(key, bytes);
    }
    free(key);
    return status;
}

/* What would go wrong at the next start; NULL: nothing. */
static const char *restart_hint(const struct henge_config *config, const json_t *request) {
    size_t bytes = 0;
    uint8_t *salt = json_bytes(json_object_get(request, "secret"), "ring_salt", &bytes);
    const bool is_other = salt != NULL && (bytes != sizeof(config->ring_salt) ||
                                           memcmp(salt, config->ring_salt, bytes) != 0);
    free(salt);
    if (is_other) {
        return "the file's ring_salt differs from the cluster's; before using it as a key_file, "
               "copy the ring_salt line from the old file, as 'henge keygen --like OLD' does";
    }
    return strcmp(json_text(request, "verb", ""), "keys install") != 0
               ? "make the key that is in use the key_file of every member, if it is not yet: one "
                 "that has no data_dir, or loses it, cannot rejoin with a key that has been removed"
               : NULL;
}

json_t *change_keys(struct worker_context *context, const json_t *request) {
    char reason[HENGE_REASON_BYTES];
    struct henge_keys before = {0};
    const int64_t asked_ms = json_number(request, "timeout_ms", TIMEOUT_MAX_MS);
    unsigned left_ms =
        asked_ms > 0 && asked_ms < TIMEOUT_MAX_MS ? (unsigned)asked_ms : TIMEOUT_MAX_MS;
    enum henge_status status;
    (void)!henge_keys_get(context->node, &before); /* the step fails, too */
    do {
        const unsigned part_ms = left_ms < PART_MS ? left_ms : PART_MS;
        status = step(context->node, request, part_ms, reason);
        left_ms -= part_ms;
    } while (status == HENGE_TIMEOUT && left_ms > 0 && !atomic_load(&context->is_stopping));
    if (status != HENGE_OK) {
        return control_error(henge_status_text(status), "%s", reason);
    }
    json_t *reply = keys_reply(context->node);
    const char *hint = restart_hint(context->join.config, request);
    if (hint != NULL) {
        json_put_text(reply, "hint", hint);
    }
    if ((uint64_t)json_number(reply, "keys_version", 0) == before.version) {
        json_put_text(reply, "warning", "nothing has changed: the keys were already in this state");
    }
    return reply;
}
