/* transfers_give_up.h - `henge give-up`, which gives up the lost disks of members of a store
 * (henge/transfers.h). Worker thread. */
#ifndef ADMIN_REQUESTS_TRANSFERS_GIVE_UP_H
#define ADMIN_REQUESTS_TRANSFERS_GIVE_UP_H

#include "admin/support/worker.h"

worker_function transfers_give_up_command;

#endif
