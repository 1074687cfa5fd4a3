/* tests/oracle/data/replica/directed.c - see directed.h. */
#include "tests/oracle/data/replica/directed.h"
#include <stddef.h>

const struct directed directed_scenarios[] = {{NULL, 0, NULL}};
