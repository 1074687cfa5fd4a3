/* remedy.h - what an operator should do about data that the member cannot use. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_SUPPORT_REMEDY_H
#define REPLICATION_SERVERS_FRONTEND_SUPPORT_REMEDY_H

#include <henge/config.h>

enum { REMEDY_BYTES = HENGE_PATH_BYTES + 320 };

/* Call it before the first thread starts. */
void remedy_configure(const char *program, const char *data_dir, bool has_replicas);
const char *remedy_for_damage(void); /* sentences, without the last period */
/* Logs the remedy if this error of henge would have the operator move the only copy aside. */
void remedy_follow_up(const char *reason);

#endif
