/* tests/unit/io/transport_world.h - the world of the conformance suite (io/check/world.h) in
 * Criterion's tests, and what is beside it: foreign sockets, and an address of this test's own. */
#ifndef TESTS_UNIT_IO_TRANSPORT_WORLD_H
#define TESTS_UNIT_IO_TRANSPORT_WORLD_H

#include "io/check/world.h"
#include <criterion/criterion.h>

/* What is wrong in it fails the test. */
struct world *world_create(const struct transport_settings *settings);
/* "127.x.y.z:0", an address of this process's own: test programs and clusters run beside each
 * other, and what one sends to a port that it has closed must not arrive at another. Static text.
 */
const char *world_loopback(void);
/* A UDP socket of somebody else's, connected to the (IPv4) endpoint. */
int foreign_socket(const struct henge_address *to);
/* Skips the test where io_uring is missing, too old or forbidden. */
void needs_io_uring(void);

#endif
