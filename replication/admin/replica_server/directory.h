/* directory.h - creates the directories of a store. kv and rocks compile it too. Any thread. */
#ifndef REPLICATION_ADMIN_REPLICA_SERVER_DIRECTORY_H
#define REPLICATION_ADMIN_REPLICA_SERVER_DIRECTORY_H

/* Opens a directory. If it is missing, creates it durably, and accessible only to its owner. An
 * existing one keeps its permissions. Returns the descriptor, or -1 and sets errno. */
int directory_open(const char *path);

#endif
