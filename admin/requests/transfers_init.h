/* transfers_init.h - `henge init`, which begins a new store on a node that has transfers
 * (henge/transfers.h). Worker thread. */
#ifndef ADMIN_REQUESTS_TRANSFERS_INIT_H
#define ADMIN_REQUESTS_TRANSFERS_INIT_H

#include "admin/support/worker.h"

worker_function transfers_init_command;

#endif
