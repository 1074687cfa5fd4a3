/* tests/fuzz/meddling.h - a member's powers on the network of tests/support/hosts.h. A script says
 * what becomes of each packet: it is lost, doubled, sent elsewhere, or changed once it has been
 * decrypted. Changing real traffic reaches what random bytes do not: the names, generations and
 * request numbers are right. Datagrams, frames of streams and greetings are all packets. */
#ifndef TESTS_FUZZ_MEDDLING_H
#define TESTS_FUZZ_MEDDLING_H

#include "tests/support/hosts.h"

enum { EVERY_MESSAGE = 0 };

/* Calls hosts_begin, and configures small nodes. Only messages of this type are changed. */
void meddling_begin(const uint8_t *script, size_t size, int hosts_count, uint8_t type);
/* The next byte of the script; 0 at its end. */
uint8_t script_next(void);
/* As the script says. The message has room for HENGE_DATAGRAM_BYTES less those of the sealing.
 * Returns its length. */
size_t message_change(uint8_t *message, size_t bytes);

#endif
