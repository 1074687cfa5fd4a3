/* tools/sim/history/store/growth.h - requires that the transfers of a strict store let go of the
 * past: no former member remains a holder, or keeps its ranges in their files. One thread. */
#ifndef TOOLS_SIM_HISTORY_STORE_GROWTH_H
#define TOOLS_SIM_HISTORY_STORE_GROWTH_H

#include "tools/sim/history/store/store.h"

/* Call the first after store_found, and the second in a settled cluster. */
void growth_measure(struct store *store);
void growth_judge(struct store *store);

#endif
