/* tests/oracle/data/faults.h - the faults and operator actions that a schedule is made of. */
#ifndef TESTS_ORACLE_DATA_FAULTS_H
#define TESTS_ORACLE_DATA_FAULTS_H

#include "tests/oracle/data/world.h"

/* A table of at most 32 kinds, which ends with an empty entry. */
struct fault {
    const char *name;
    void (*inject)(struct member *member);
    uint32_t frequency;
    uint32_t members_max; /* it can hit so many members at the same moment */
    uint32_t runs_percent;
};

#define FAULT(inject, ...)                                                                         \
    { #inject, inject, __VA_ARGS__ }

extern const struct fault gossip_faults[];

/* Returns a random, non-empty subset of the kinds of fault. Omitting some kinds from a run makes
 * rare combinations of the others more likely (Groce et al., Swarm Testing, ISSTA 2012).
 * With --only, it returns the named ones, which may be none. */
uint32_t faults_choose_kinds(const struct fault *faults);
/* Starts one fault of these kinds. Most end by themselves, so that they overlap in any order. */
void faults_inject(const struct fault *faults, uint32_t kinds);
/* Ends all faults, brings every member back and makes sure that the ring has owners. */
void faults_end(void);
/* Returns a random storage member that is serving and not paused, or NULL. */
struct member *faults_pick_member(void);

/* The operator of a quorum store starts joins and drains at any time, but plans no other change
 * while `witness` knows of one. */
bool faults_may_change_ring(const struct member *witness);

/* The faults that both modes have. */
void faults_partition(struct member *member);
/* Partitions these members from all others, including those that start later. */
void faults_split(member_set side, uint64_t until_ms);
/* The member stays down until faults_end, unless the caller starts it. */
void faults_crash_until_end(struct member *member);
void faults_isolate(const struct member *member, uint64_t until_ms);
void faults_lose_packets(struct member *member);
void faults_crash(struct member *member);
void faults_restart(struct member *member);
void faults_pause(struct member *member);
void faults_stall(struct member *member);
void faults_cold_start(struct member *chosen);
void faults_outlast_tombstones(struct member *member);
void faults_join(struct member *member);
/* The members that are not being drained. */
member_set faults_staying(void);
/* Unlike should_drain, this is not repeated if the member withdraws it or restarts. */
void faults_drain_once(struct member *member);
void faults_set_health(struct member *member, enum henge_health health);
void faults_set_weight(struct member *member, uint32_t weight, bool is_configured);
/* Returns a random time at which a fault that starts now ends. */
uint64_t faults_end_ms(void);

#endif
