/* henge/transport_check.h - conformance tests for the contract in henge/transport.h.
 *
 *     static void report(void *context, const char *rule, const char *problem) {
 *         printf("%s: %s\n", rule, problem != NULL ? problem : "ok");
 *     }
 *
 *     struct henge_transport_check check = {
 *         .size_bytes = sizeof(check), .adapter = &my_adapter, .report = report};
 *     return henge_transport_check(&check) == 0 ? 0 : 1;
 *
 * The checks are part of libhenge and are meant for an application's test suite. henge's built-in
 * transports pass the same checks. A run takes a few seconds, plus a timeout of up to 20 seconds
 * for each violated rule. Any thread may run them, with exclusive use of the adapter. */
#ifndef HENGE_TRANSPORT_CHECK_H
#define HENGE_TRANSPORT_CHECK_H

#include <henge/config.h>
#include <henge/transport.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_transport_check {
    size_t size_bytes;
    const struct henge_transport_adapter *adapter; /* NULL checks the built-in `transport` */
    enum henge_transport transport;
    /* Address at which to open endpoints, as "ADDR:0"; default 127.0.0.1:0. Up to 100 are open at a
     * time, and they must not lose datagrams during the check. */
    const char *address;
    void *context; /* passed to `report` */
    /* Called for each rule; `problem` is NULL if the rule holds. May be NULL. */
    void (*report)(void *context, const char *rule, const char *problem);
};
typedef struct henge_transport_check henge_transport_check_t;

/* Runs all checks and returns the number of violated rules. The adapter must have no open
 * endpoints. Any thread. [may block] */
HENGE_PUBLIC unsigned henge_transport_check(const struct henge_transport_check *check);

#ifdef __cplusplus
}
#endif
#endif
