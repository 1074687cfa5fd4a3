/* core/storage/node_files.h - decides when a node reads and writes the files in its data_dir
 * (data_file.h).
 *
 * A full, read-only or damaged disk does not prevent a node from starting. Only a missing data_dir
 * does, because that is a configuration error. An unusable file is logged and set aside. A failed
 * write is logged along with what is at risk, and the next node_files_write retries it.
 *
 * A first start with this release may end in a withdrawal (release_check.h). Until that is decided,
 * the files of an earlier process stay readable by the release that wrote them.
 *
 * These functions block, and run on one application thread at a time. A writer takes `lock` before
 * it asks the node for its state, so that the latest state is written last. */
#ifndef CORE_STORAGE_NODE_FILES_H
#define CORE_STORAGE_NODE_FILES_H

#include "base/log_pace.h"
#include "base/runtime_clock.h"
#include "core/diagnostics/unsaved_files.h"
#include "core/storage/data_file.h"
#include "core/storage/key_set.h"
#include "core/storage/placement_file.h"
#include "membership/state/installed_ring.h"
#include "membership/state/saved_owners.h"
#include "membership/state/store_ids.h"
#include "henge/runtime.h"
#include <pthread.h>

struct node_files {
    /* Set before node_files_open. */
    const struct henge_config *config;
    const struct runtime_clock *clock;
    const struct henge_log *log;
    struct memory *memory;
    struct unsaved_files *unsaved;
    struct shared_keys *keys; /* NULL if there are no keys to save */

    _Atomic uint64_t keys_digest; /* digest of the saved set; relaxed, read by the gossip thread */

    pthread_mutex_t lock;           /* protects the fields below; taken by the caller */
    struct generations generations; /* of this process */
    struct ring_settings ring;      /* for the next start */
    /* The current contents of the files. */
    struct generations generations_written;
    /* The generation of the previous process, or 0. Constant after startup. */
    uint64_t previous_generation;
    bool is_unused;      /* no earlier process has left any file. Constant after startup. */
    bool is_first_start; /* with this release. Constant after startup. */
    struct ring_settings ring_written;
    struct tokens tokens;
    struct saved_placement placement;
    struct store_ids stores;
    /* The saved ring.even_zones has replaced the configured one. Constant after startup. */
    bool has_kept_even_zones;
    struct installed_ring *installed; /* NULL: none */
    struct saved_owners *owners;      /* from node_files_open until the node has restored them */
    uint64_t owners_digest;           /* membership_owners_digest; 0: the file has none */
    bool has_unusable_keys;           /* see key_set_relabel; the node must not start */
    uint64_t peers_hash;              /* independent of their order */
    uint64_t write_after_ns;
    struct log_pace failures;
    bool is_failing;
};

/* A snapshot of the node's state. */
struct node_facts {
    uint64_t generation;
    bool is_accepted;    /* it has joined, or others have joined it */
    bool is_first_start; /* membership_is_first_start */
    struct tokens tokens;
    struct saved_placement placement; /* written only if it exists */
    struct store_ids stores;
    uint32_t weight;
    bool is_draining;
    bool has_withdrawn; /* it has cancelled a drain or restored its weight by itself */
    struct former_peer peers[PEERS_FILE_MAX];
    uint32_t peers_count;
    /* Set by the caller to the installed ring in the file, or to NULL if it does not want a newer
     * one. */
    const struct ring_id *installed_written;
    /* A copy of the installed ring if it differs, or else NULL. The caller releases it. */
    struct installed_ring *installed;
    /* Likewise for the owners. The caller sets the digest of those in the file, if it wants any. */
    const uint64_t *owners_written;
    struct saved_owners *owners;
    uint64_t owners_digest;
};

/* Called when a node starts. Reads all files except the peers, and writes the new generation, which
 * it stores in generations.latest. */
void node_files_open(struct node_files *files, uint64_t wall_ms);
uint32_t node_files_peers(struct node_files *files, struct former_peer peers_out[PEERS_FILE_MAX]);
/* Writes what has changed: keys, tokens, placement, owners and the installed ring immediately, and
 * the rest at most every two seconds unless `is_last`. Returns HENGE_SYSTEM, and logs the cause, if
 * a write fails. */
enum henge_status node_files_write(struct node_files *files, struct node_facts *facts,
                                   bool is_last);
/* Writes the keys immediately if they have changed. */
enum henge_status node_files_keep_keys(struct node_files *files);
/* Returns whether this set has yet to be written. Any thread, without the lock. */
bool node_files_lack_keys(const struct node_files *files, struct key_set_id id);
void node_files_close(struct node_files *files);
/* Immediately saves the current weight and drain state for the next start. */
enum henge_status node_files_keep_ring(struct node_files *files, const struct node_facts *facts);

#endif
