/* export.h - the command `salvage DATA_DIR FILE`, which exports a stopped member's intact keys as
 * Redis commands. It changes no file of the member, and needs none but those with the records.
 *
 * The storage engine offers every record whose checksum holds, in any order, and the newest one of
 * each key is written. Only the main thread may call these functions. */
#ifndef REPLICATION_SERVERS_FRONTEND_SALVAGE_EXPORT_H
#define REPLICATION_SERVERS_FRONTEND_SALVAGE_EXPORT_H

#include "replication/servers/frontend/support/file_image.h"

#include <henge/storage.h>

struct exporter;

/* Returns the exit code. `engine` calls export_records for each independent part of the data. */
int export_run(void (*engine)(struct exporter *exporter, const char *data_dir), int argc,
               char **argv);

/* Calls `offer_all` twice, which must call the next two functions in the same way each time. */
void export_records(struct exporter *exporter, void (*offer_all)(void *context), void *context);
/* The highest rank of a key wins. Among equal ones, a value wins over a deletion. */
void export_offer(struct exporter *exporter, const struct henge_record *record,
                  struct henge_record_version rank);
void export_note_damage(struct exporter *exporter, const char *directory, const char *name);

/* A missing file is empty. Any other error ends the command. */
struct file_image export_load(struct exporter *exporter, const char *directory, const char *name);
/* Removes the output, and exits. */
[[noreturn]] void export_fail(struct exporter *exporter, const char *path, const char *problem);

#define EXPORT_IN_USE "a server is using it; stop that first"

#endif
