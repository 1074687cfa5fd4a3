/* core/runtime/versions.h - what the nodes of this library tell other members about it. */
#ifndef CORE_RUNTIME_VERSIONS_H
#define CORE_RUNTIME_VERSIONS_H

#include "henge/versions.h"

extern const struct henge_version own_version;

#endif
