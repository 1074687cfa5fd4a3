/* tests/oracle/data/application.h - the store's use of henge/transfers.h.
 *
 * It follows rule 3 of docs/storage-engines.md, no more: it reads one source at a time, in order,
 * and stops after two that have the range. Otherwise it reads all of them and waits until none is
 * down. The naive variant reads all of them and ignores sources_down. */
#ifndef TESTS_ORACLE_DATA_APPLICATION_H
#define TESTS_ORACLE_DATA_APPLICATION_H

#include "tests/oracle/data/member.h"

extern const struct mode gossip_mode;
extern enum stop application_drained_stop; /* how a member exits after DRAINED */

uint32_t application_fetches(const struct member *member);

#endif
