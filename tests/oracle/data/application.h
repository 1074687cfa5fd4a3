/* tests/oracle/data/application.h - runs the fleet's model engine on each member in gossip mode,
 * and shows its events to the judges. */
#ifndef TESTS_ORACLE_DATA_APPLICATION_H
#define TESTS_ORACLE_DATA_APPLICATION_H

#include "tests/oracle/data/member.h"

extern const struct mode gossip_mode;
extern enum stop application_drained_stop; /* how a member exits after DRAINED */

#endif
