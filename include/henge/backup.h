/* henge/backup.h - restores a whole cluster from backups of its members' data directories.
 *
 * Backups that were taken at different moments disagree about the epoch, and a member that learns
 * of a later one treats its own disk as rolled back. So export the topology record before the
 * backups begin, and import it into every restored data_dir before any member starts. The members
 * then form a new cluster, with a new ID and a later epoch, and HENGE_CHANGE_RECOVER writes its
 * record to an empty topology store. docs/replication/backup.md has the procedure and its
 * guarantees. */
#ifndef HENGE_BACKUP_H
#define HENGE_BACKUP_H

#include <henge/config.h>
#include <henge/reader.h>
#include <henge/status.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Yields the view's topology record, which is valid as long as the view. It has a checksum and no
 * secret, and at most HENGE_TOPOLOGY_RECORD_BYTES_MAX bytes. Export it while the topology is
 * settled, so that it is current. HENGE_NOT_FOUND: the cluster is in gossip mode. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_export(const struct henge_view *view, const void **record_out, size_t *bytes_out);

enum henge_import_flag {
    HENGE_IMPORT_DRY_RUN = 1, /* only check the backup */
    /* Accept a backup for which the import would return HENGE_STALE. Keys may then be missing. */
    HENGE_IMPORT_FORCE = 2
};

/* Prepares the restored data_dir of a member that is not running. Of `config`, it uses `name`,
 * `data_dir` and `ring_salt`. `flags` combines values of enum henge_import_flag. Import the same
 * record for all members; doing so twice is harmless.
 *
 * The new cluster's ID is derived from `restore_id`, which can be any text, such as a UUID. Use the
 * same one for all members, and a new one for every restore. A dry run accepts NULL.
 *
 * It replaces NAME.topology, keeps the old one as NAME.topology.before-import, and removes the
 * addresses of former members. It touches neither the application's data nor any topology store.
 *
 *   HENGE_CORRUPT      The record or NAME.topology is damaged.
 *   HENGE_UNSUPPORTED  One of them was written by a later release.
 *   HENGE_NOT_FOUND    data_dir has no topology of this member.
 *   HENGE_BUSY         A process is using data_dir.
 *   HENGE_CONFLICT     The ring salt, the cluster, the member or its disk is not the record's.
 *   HENGE_STALE        The backup may be older than the record, or lacks ranges that it assigns to
 *                      the member.
 *
 * May also return HENGE_INVALID, HENGE_FULL, HENGE_SYSTEM or HENGE_NO_MEMORY. After any failure,
 * NAME.topology is unchanged. reason_out may be NULL. Any thread. [may block, for the disk] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_import(const struct henge_config *config, const void *record, size_t record_bytes,
                      const char *restore_id, unsigned flags, char *reason_out,
                      size_t reason_bytes);

#ifdef __cplusplus
}
#endif
#endif
