/* core/storage/node_files.h - when a node reads and writes the files of its data_dir (data_file.h).
 *
 * A disk that is full, read-only or damaged does not keep a node from starting; only a data_dir
 * that does not exist does, as that is a mistake in the configuration. A file that cannot be used
 * is logged and set aside. One that cannot be written is logged with what is at risk, and tried
 * again by the next node_files_write.
 *
 * Blocks; application threads, one at a time. Who writes holds `lock` from before it asks the node
 * for the facts, so that the last facts are written last. */
#ifndef CORE_STORAGE_NODE_FILES_H
#define CORE_STORAGE_NODE_FILES_H

#include "base/log_pace.h"
#include "base/runtime_clock.h"
#include "core/storage/data_file.h"
#include "core/storage/key_set.h"
#include "membership/state/installed_ring.h"
#include "henge/runtime.h"
#include <pthread.h>

struct node_files {
    /* Set before node_files_open. */
    const struct henge_config *config;
    const struct runtime_clock *clock;
    const struct henge_log *log;
    struct memory *memory;
    struct shared_keys *keys; /* NULL: there are none to keep */

    _Atomic uint64_t keys_digest; /* of the set in the file; relaxed, read by the gossip thread */

    pthread_mutex_t lock;           /* of all below; taken by the callers */
    struct generations generations; /* of this process */
    struct ring_settings ring;      /* for the next start */
    /* As in the files. */
    struct generations generations_written;
    uint64_t previous_generation; /* of the run before this one, or 0; constant after the start */
    struct ring_settings ring_written;
    struct tokens tokens;
    struct installed_ring *installed; /* NULL: none */
    uint64_t peers_hash;              /* in order of address */
    uint64_t write_after_ns;
    struct log_pace failures;
    bool is_failing;
};

/* What the node is at the moment. */
struct node_facts {
    uint64_t generation;
    bool is_accepted; /* it has joined, or others have joined it */
    struct tokens tokens;
    uint32_t weight;
    bool is_draining;
    struct henge_address peers[PEERS_FILE_MAX];
    uint32_t peers_count;
    /* Set by the caller: the installed ring that the file has. NULL: it does not want the next. */
    const struct ring_id *installed_written;
    /* A copy of the installed ring if it is another one, else NULL. The caller releases it. */
    struct installed_ring *installed;
};

/* At the start of a node. Reads all files but the peers, and writes the new generation, which is
 * generations.latest then. */
void node_files_open(struct node_files *files, uint64_t wall_ms);
uint32_t node_files_peers(struct node_files *files, struct henge_address peers_out[PEERS_FILE_MAX]);
/* Writes what has changed: keys, tokens and the installed ring immediately, the rest at most every
 * two seconds unless `is_last`. HENGE_SYSTEM: not all could be written; the log says what. */
enum henge_status node_files_write(struct node_files *files, struct node_facts *facts,
                                   bool is_last);
/* Writes the keys at once if they have changed. */
enum henge_status node_files_keep_keys(struct node_files *files);
/* Is this set still to be written? Any thread, without the lock. */
bool node_files_lack_keys(const struct node_files *files, struct key_set_id id);
void node_files_close(struct node_files *files);
/* The next process is to start with the present weight and drain; written at once. */
enum henge_status node_files_keep_ring(struct node_files *files, const struct node_facts *facts);

#endif
