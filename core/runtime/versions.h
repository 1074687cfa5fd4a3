/* core/runtime/versions.h - the version and features that this library's nodes advertise. */
#ifndef CORE_RUNTIME_VERSIONS_H
#define CORE_RUNTIME_VERSIONS_H

#include "henge/versions.h"

extern const struct henge_version own_version;

#endif
