/* services/topology/advice.h - chooses the operator's next step for a managed topology.
 *
 * The conditions, the log, the CLI and the web page all show this one text. It is the safest step
 * that works in the current state, so a step that can discard writes is only ever a last resort,
 * offered where nothing else would restore the keys. Commands are in single quotes, and can be
 * typed as shown on any henged that has the store. A pure function; any thread. */
#ifndef SERVICES_TOPOLOGY_ADVICE_H
#define SERVICES_TOPOLOGY_ADVICE_H

#include "henge/conditions.h"
#include "services/topology/advice_facts.h"

enum { ADVICE_BYTES = 2048 };

/* Writes the next step, or "" if there is none. If the names of the members do not fit, the text
 * counts them instead. Returns false if the step is optional, because nothing is wrong. */
bool advice_write(const struct advice_facts *facts, char *text_out, size_t text_bytes);

#endif
