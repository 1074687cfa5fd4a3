/* tests/chaos/mutant.c - makes a henged with the bug of base/mutant.h whose number is in
 * $PLANTED_MUTANT. */
#include "base/mutant.h"
#include <stdlib.h>

int mutant_active;

__attribute__((constructor)) static void mutant_choose(void) {
    const char *number = getenv("PLANTED_MUTANT");
    mutant_active = number != NULL ? (int)strtol(number, NULL, 10) : MUTANT_NONE;
}
