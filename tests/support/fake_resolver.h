/* tests/support/fake_resolver.h - getaddrinfo and freeaddrinfo in place of the C library's: it
 * knows what a test tells it, and can hang. For programs of their own, as it serves all of them. */
#ifndef TESTS_SUPPORT_FAKE_RESOLVER_H
#define TESTS_SUPPORT_FAKE_RESOLVER_H

/* `host` has the addresses 127.0.0.first to 127.0.0.last. One host at a time. */
void fake_resolver_set(const char *host, unsigned first, unsigned last);
/* No call returns until it is taken back. */
void fake_resolver_hang(bool does_hang);
/* Calls that have returned. */
unsigned fake_resolver_answers(void);
/* Was the last call one of the calling thread? */
bool fake_resolver_was_called_here(void);

#endif
