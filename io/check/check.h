/* io/check/check.h - the conformance suite, which every transport must pass.
 *
 *     world.*       a transport whose callbacks record what happens
 *     fixture.c     setup, teardown and failure of a test case
 *     datagrams.c, streams.c, endpoints.c    the test cases
 *     run.c         runs them all: henge_transport_check
 *
 * A test case stops at its first failure: the functions that detect one do not return. */
#ifndef IO_CHECK_CHECK_H
#define IO_CHECK_CHECK_H

#include "io/check/world.h"
#include <pthread.h>
#include <setjmp.h>

enum { CHECK_THREADS_MAX = 2 };

struct check {
    struct transport_settings settings; /* test cases modify a copy */
    const char *address;                /* for endpoints, with port 0 */
    struct world *world;                /* the current one, or NULL */
    pthread_t threads[CHECK_THREADS_MAX];
    uint32_t threads_count;
    jmp_buf failed;
    char problem[256];
};

struct check_case {
    const char *rule;
    void (*run)(struct check *check);
};

/* Each list is terminated by an entry whose rule is NULL. */
extern const struct check_case check_datagrams[];
extern const struct check_case check_streams[];
extern const struct check_case check_endpoints[];

#define CASE(name) static void name(struct check *check)
#define CASE_ROW(name)                                                                             \
    { #name, name }

[[noreturn]] void check_fail(void *check, const char *problem);
struct world *check_begin(struct check *check, const struct transport_settings *settings);
void check_end(struct check *check);
/* Starts a thread alongside the test case. `run` receives the check, and must return by itself. */
void check_thread(struct check *check, void *(*run)(void *check));
void check_join(struct check *check);

#define EXPECT(check, condition)                                                                   \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            check_fail((check), "assertion failed: " #condition);                                  \
        }                                                                                          \
    } while (0)
#define UNTIL(check, condition) WORLD_UNTIL((check)->world, condition)

#endif
