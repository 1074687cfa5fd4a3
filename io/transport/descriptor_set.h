/* io/transport/descriptor_set.h - combines several descriptors into one that an application can
 * poll. Any thread. */
#ifndef IO_TRANSPORT_DESCRIPTOR_SET_H
#define IO_TRANSPORT_DESCRIPTOR_SET_H

#include <stddef.h>

/* Returns a descriptor that is readable while any of these is, or -1 with errno set. The caller
 * closes it. Negative descriptors are skipped. */
int descriptor_set_open(const int *descriptors, size_t count);

#endif
