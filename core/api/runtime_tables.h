/* core/api/runtime_tables.h - the immutable member records, epochs and rings that the nodes of a
 * runtime share. Called while the runtime has no node and no thread. */
#ifndef CORE_API_RUNTIME_TABLES_H
#define CORE_API_RUNTIME_TABLES_H

#include "henge/runtime.h"

/* Returns false if out of memory. Call runtime_tables_destroy either way. */
bool runtime_tables_create(struct henge_runtime *runtime);
void runtime_tables_destroy(struct henge_runtime *runtime);

/* For simulations in which one thread polls many runtimes. The runtime's nodes then use the
 * lender's tables, as its own nodes would. Their memory is charged to the lender, which must
 * outlive the runtime. */
void runtime_tables_borrow(struct henge_runtime *runtime, const struct henge_runtime *lender);

#endif
