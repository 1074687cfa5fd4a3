/* henge/keys.h - online rotation of the cluster key.
 *
 * A node accepts packets encrypted with any of up to four installed keys, and encrypts with one of
 * them. To rotate the key, make three calls on any one member, from any application thread:
 *
 *   henge_keys_install  All members accept the new key as well.
 *   henge_keys_use      All members encrypt with the new key.
 *   henge_keys_remove   No member accepts the old key any longer.
 *
 * Each call waits until all live members have the same keyring as this node, applies its change,
 * and returns once they all have the change too. Rotation therefore loses no packets. The calls are
 * idempotent: if the change has already been applied, they only wait. A member that was offline
 * catches up as long as one of its keys is still installed; otherwise it needs the current key in
 * its key_file.
 *
 * A node with a data_dir persists its keyring there and acknowledges a change only after writing
 * it. With `threads = 0`, call henge_node_maintain after a HENGE_KEYS_CHANGED event. A node
 * that has no data_dir, or loses it, reverts to its configured key when it restarts, so configure
 * the new key on every node before removing the old one. All nodes of a runtime share one keyring.
 *
 * With exchange_keys = no, keys are never sent over the network, and a call affects only the local
 * runtime. Complete each step on every node before starting the next.
 *
 * SECURITY.md describes which attackers a rotation locks out. */
#ifndef HENGE_KEYS_H
#define HENGE_KEYS_H

#include <henge/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { HENGE_KEYS_MAX = 4 };

struct henge_keys {
    uint64_t version; /* incremented by each change; 0 for the configured key */
    uint64_t count;
    uint64_t fingerprints[HENGE_KEYS_MAX]; /* the first entry is the key in use */
};

/* Returns an identifier for the key that does not reveal it. Any thread. [may block] */
HENGE_PUBLIC uint64_t henge_key_fingerprint(const uint8_t key[32]);

/* Returns the one-byte ID that names the key in packet headers. Keys that are installed together
 * must have different IDs. Any thread. [may block] */
HENGE_PUBLIC uint8_t henge_key_id(const uint8_t key[32]);

/* Returns this node's keyring, or HENGE_UNSUPPORTED if it is `insecure`. [may block, briefly] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_keys_get(struct henge_node *node,
                                                               struct henge_keys *keys_out);

/* Installs a key on all members.
 *
 *   HENGE_FULL     HENGE_KEYS_MAX keys are already installed.
 *   HENGE_INVALID  The key's henge_key_id equals that of an installed key (a 1 in 255 chance for
 *                  each). Generate another key.
 *
 * The following results also apply to henge_keys_use and henge_keys_remove. For all three
 * functions, reason_out explains a failure and may be NULL.
 *
 *   HENGE_TIMEOUT      Some members have not acknowledged, and reason_out names one of them.
 *                      henge_keys_get shows whether the change has started. Members without key
 *                      rotation never acknowledge, so nothing changes while one is in the cluster.
 *   HENGE_REFUSED      This node is not in contact with its cluster, or has an accept_label.
 *   HENGE_SYSTEM       This node cannot write to its data_dir.
 *   HENGE_UNSUPPORTED  This node is `insecure`.
 *
 * [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_keys_install(struct henge_node *node, const uint8_t key[32], unsigned timeout_ms,
                   char *reason_out, size_t reason_bytes);

/* Makes all members encrypt with this key. Returns HENGE_NOT_FOUND if it is not installed.
 * [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_keys_use(struct henge_node *node, uint64_t fingerprint, unsigned timeout_ms, char *reason_out,
               size_t reason_bytes);

/* Removes a key from all members, no sooner than one second after the previous change. A messenger
 * that still has unread data encrypted with this key by then loses that connection. Returns
 * HENGE_INVALID if the key is in use. [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_keys_remove(struct henge_node *node, uint64_t fingerprint, unsigned timeout_ms,
                  char *reason_out, size_t reason_bytes);

#ifdef __cplusplus
}
#endif
#endif
