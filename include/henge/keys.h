/* henge/keys.h - changes the key of a cluster while it runs.
 *
 * A node accepts packets under up to four keys, and sends under one of them. Three calls on any one
 * member replace a key:
 *
 *     henge_keys_install   all accept the new key, too
 *     henge_keys_use       all send under it
 *     henge_keys_remove    nobody accepts the old one any more
 *
 * Each call first waits until all live members have the same keys as this node, then makes its
 * change, and returns when all have that too. So no packet is lost. A call can be repeated: one
 * whose change is made already only waits. A member that was away catches up as long as it has a
 * key that is still installed; otherwise it needs the present key as its key_file.
 *
 * A node with a data_dir keeps the keys there, and confirms them only when they are written. So its
 * program calls henge_node_maintain after the event HENGE_KEYS_CHANGED. A node without one starts
 * with its configured key again. All nodes of a runtime have the same keys.
 *
 * With exchange_keys = no, keys never travel, and a call changes the keys of this runtime only.
 * Make each of the three calls on every node before the next one.
 *
 * SECURITY.md says whom a change locks out. */
#ifndef HENGE_KEYS_H
#define HENGE_KEYS_H

#include <henge/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { HENGE_KEYS_MAX = 4 };

struct henge_keys {
    uint64_t version; /* counts the changes; 0: the configured key */
    uint64_t count;
    uint64_t fingerprints[HENGE_KEYS_MAX]; /* the first is of the key in use */
};

/* Names a key, and tells nothing about it. Any thread. [may block] */
HENGE_PUBLIC uint64_t henge_key_fingerprint(const uint8_t key[32]);

/* The keys of this node. HENGE_UNSUPPORTED: it is `insecure`. [may block, a moment] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_keys_get(struct henge_node *node,
                                                               struct henge_keys *keys_out);

/* Adds a key. If this or one of the next two calls fails, reason_out says why; it may be NULL.
 *
 * HENGE_TIMEOUT: members have not confirmed, and the reason names one; henge_keys_get tells whether
 * the change has begun. Members without key rotation never confirm, so nothing changes beside them.
 * HENGE_REFUSED: this node is not in contact with its cluster. HENGE_SYSTEM: it cannot write its
 * data_dir. HENGE_UNSUPPORTED: it is `insecure`. HENGE_FULL: there are HENGE_KEYS_MAX.
 * HENGE_INVALID: packets could not tell the key from an installed one, as happens to 1 of 255; take
 * another. [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_keys_install(struct henge_node *node, const uint8_t key[32], unsigned timeout_ms,
                   char *reason_out, size_t reason_bytes);

/* Makes all members send under this key. HENGE_NOT_FOUND: it is not installed.
 * [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_keys_use(struct henge_node *node, uint64_t fingerprint, unsigned timeout_ms, char *reason_out,
               size_t reason_bytes);

/* Removes a key, a second after the last change at the earliest. A messenger that has not read by
 * then what was sent to it under this key loses that connection. HENGE_INVALID: the key is in use.
 * [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_keys_remove(struct henge_node *node, uint64_t fingerprint, unsigned timeout_ms,
                  char *reason_out, size_t reason_bytes);

#ifdef __cplusplus
}
#endif
#endif
