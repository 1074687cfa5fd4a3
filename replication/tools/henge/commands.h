/* commands.h - the layer's commands of `henge` that have a file of their own. */
#ifndef REPLICATION_TOOLS_HENGE_COMMANDS_H
#define REPLICATION_TOOLS_HENGE_COMMANDS_H

#include "tools/henge/cli/verbs.h"

#include <jansson.h>

verb_function verb_load, verb_topology_export, verb_topology_import;

/* load.c: the reply to "load" as text. A missing key never crashes it. */
void show_load(const json_t *document, FILE *out);

#endif
