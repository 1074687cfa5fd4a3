/* tests/oracle/data/member.h - a member's process: its runtime, its node and its event loop. */
#ifndef TESTS_ORACLE_DATA_MEMBER_H
#define TESTS_ORACLE_DATA_MEMBER_H

#include "tests/oracle/data/trace.h"
#include "tests/oracle/data/world.h"

enum stop {
    STOP_CRASH,      /* data_dir stays as it is, and connections are refused */
    STOP_POWER_LOSS, /* likewise, but the host is silent */
    STOP_CLOSE,      /* an orderly shutdown without a leave */
    STOP_LEAVE,
    STOP_COUNT
};

/* Adds a member with an empty disk, which starts after delay_ms. */
void member_add(uint32_t index, uint64_t delay_ms);
/* Stops a member that is starting or serving. It restarts at start_ms. */
void member_stop(struct member *member, enum stop stop, uint64_t start_ms);
/* Shuts down every process for good. */
void member_stop_all(void);
/* Runs whatever is due in this tick. */
void member_tick(struct member *member);
/* Makes the member's process the executing one. Call it before any blocking call on its node. */
void member_enter(struct member *member);
/* Traces a line of its log. */
void member_log(const struct machine *machine, const char *line);

/* Whether it is serving and not paused. */
bool member_is_responsive(const struct member *member);
struct text member_zone(const struct member *member);
struct text member_data_dir(const char *directory, uint32_t index);

#endif
