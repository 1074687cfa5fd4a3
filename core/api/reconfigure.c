/* core/api/reconfigure.c - henge_node_reconfigure: settings that change while a node runs.
 *
 * The gossip thread applies them. node->config keeps them for the next call, and for joins, which
 * read the seeds from it. Only this file writes node->config, under the seeds' lock, and it writes
 * only the reloadable settings. The others can therefore be read without the lock. */
#include "core/config/config.h"
#include "core/background/maintenance.h"
#include "core/runtime/registry.h"
#include "core/background/seed_names.h"
#include "henge/node.h"
#include <string.h>

/* The node has wiped its configured key and keeps only the derived one. If the requested key is the
 * same, or has been installed since, wipe it too, so that it compares equal and needs no
 * restart. */
static void key_compare(const struct henge_node *node, struct henge_config *wanted) {
    struct shared_keys *own = &node->runtime->keys;
    const bool is_keyed = wanted->has_key && !wanted->insecure;
    struct seal_keyring keyring;
    struct keys_copy copy = {0};
    if (seal_keyring_init(&keyring, is_keyed ? wanted->key : NULL, node->runtime->config.label) ==
            HENGE_OK &&
        (seal_keyring_has(&keyring, &own->configured) ||
         seal_keyring_has(&shared_keys_get(own, &copy)->keyring, &keyring.keys[0]))) {
        explicit_bzero(wanted->key, sizeof(wanted->key));
    }
    seal_keyring_wipe(&keyring);
    explicit_bzero(&copy, sizeof(copy));
}

static bool are_seeds_equal(const struct henge_config *one, const struct henge_config *other) {
    bool are_equal = one->seeds_count == other->seeds_count;
    for (size_t i = 0; are_equal && i < one->seeds_count; i++) {
        are_equal = strcmp(one->seeds[i], other->seeds[i]) == 0;
    }
    return are_equal;
}

/* The caller holds the seeds' lock. */
static enum henge_status change(struct henge_node *node, const struct henge_config *wanted) {
    struct henge_config changed = node->config;
    config_change(&changed, wanted);
    struct control control = {.kind = CONTROL_RECONFIGURE, .config = &changed};
    const enum henge_status status = node_control(node, &control);
    if (status == HENGE_OK) {
        node->seeds->version += !are_seeds_equal(&node->config, wanted);
        config_change(&node->config, wanted);
        counter_set(&node->services.copying.mb_per_s, wanted->transfers_mb_per_s);
        maintenance_request(node->runtime);
    }
    return status;
}

enum henge_status henge_node_reconfigure(struct henge_node *node, const struct henge_config *config,
                                         char *reason_out, size_t reason_bytes) {
    struct henge_config wanted;
    enum henge_status status = henge_config_validate(config, reason_out, reason_bytes);
    if (status != HENGE_OK) {
        return status;
    }
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    config_copy(&wanted, config);
    status = HENGE_STOPPED;
    if (control_is_open(&node->runtime->controls)) { /* after a fork the lock may be held */
        key_compare(node, &wanted);
        app_loop_lock(&node->seeds->lock);
        status = change(node, &wanted);
        if (status == HENGE_OK) {
            config_restart_report(&node->config, &wanted, reason_out, reason_bytes);
        }
        pthread_mutex_unlock(&node->seeds->lock);
    }
    explicit_bzero(&wanted, sizeof(wanted));
    node_exit(node);
    return status;
}
