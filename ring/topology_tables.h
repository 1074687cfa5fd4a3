/* ring/topology_tables.h - the partitions section of a topology record, for topology_record.c. */
#ifndef RING_TOPOLOGY_TABLES_H
#define RING_TOPOLOGY_TABLES_H

#include "base/bytes.h"
#include "ring/topology_record.h"

/* True if the record has partitions or has queued a conversion, and so needs the section. */
bool topology_tables_are_needed(const struct topology_record *record);
/* Returns why the tables are invalid, or NULL. The rest of the record is valid. */
const char *topology_tables_problem(const struct topology_record *record);
/* Writes the section of a valid record, and returns its size even if the writer has failed. */
size_t topology_tables_put(const struct topology_record *record, struct bytes_writer *writer);
/* Reads the section into a record that has its header and roster. Fails the reader if the section
 * is malformed. Returns false if out of memory. */
bool topology_tables_get(struct memory *memory, struct bytes_reader *reader,
                         struct topology_record *record);
void topology_tables_release(struct memory *memory, struct topology_record *record);

#endif
