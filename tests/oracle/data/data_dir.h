/* tests/oracle/data/data_dir.h - snapshots of a data directory, which undo the writes of an orderly
 * shutdown and so turn it into a crash. A data directory has no subdirectories. */
#ifndef TESTS_ORACLE_DATA_DATA_DIR_H
#define TESTS_ORACLE_DATA_DATA_DIR_H

struct saved_file;

/* Returns the files of the directory, or NULL if it has none. */
struct saved_file *data_dir_save(const char *path);
/* Replaces the contents of the directory, and frees the files. NULL empties it. */
void data_dir_restore(const char *path, struct saved_file *files);
void data_dir_discard(struct saved_file *files);
/* Removes the directory if it exists. */
void data_dir_remove(const char *path);
/* Creates the directory, or empties it. */
void data_dir_reset(const char *path);

#endif
