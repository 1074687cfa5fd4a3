/* tests/oracle/data/no_optional_modes.c - optional_modes.h without the replication layer. */
#include "tests/oracle/data/optional_modes.h"

/* Weak, so that the linker prefers the layer's table. */
__attribute__((weak)) const struct optional_modes optional_modes = {.usage = ""};
