/* tools/sim/fleet/library.h - the public functions of this build or of any libhenge.so, so that a
 * fleet can run several releases side by side. One thread. */
#ifndef TOOLS_SIM_FLEET_LIBRARY_H
#define TOOLS_SIM_FLEET_LIBRARY_H

#include "henge/henge.h"

/* A `library` is a handle of library_load, or null for this build. This yields its function
 * henge_NAME. */
#define LIBRARY_FUNCTION(library, name)                                                            \
    ((library) != nullptr ? (typeof(henge_##name) *)library_find(library, "henge_" #name)          \
                          : &henge_##name)

/* These exit if the file is not a library, or lacks the function. `name` must be a literal. */
void *library_load(const char *path);
void (*library_find(void *library, const char *name))();

#endif
