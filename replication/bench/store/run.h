/* replication/bench/store/run.h - what the scenarios of `henge bench store` share.
 *
 *     store.c        main, and the order of the scenarios
 *     run.c          forming and verifying a cluster, passing time, and the rows of every scenario
 *     load.c         scenarios without faults
 *     failures.c     one failure and the recovery from it
 *     maintenance.c  restarts, joins and drains
 *     churn.c        continuous failures and replacements */
#ifndef REPLICATION_BENCH_STORE_RUN_H
#define REPLICATION_BENCH_STORE_RUN_H

#include "replication/bench/store/clients.h"
#include "replication/bench/store/observer.h"
#include "replication/bench/store/results.h"

/* The counters at the start of a section of the results. */
struct baseline {
    uint64_t now_ns, cpu_ns, epochs;
};

struct run {
    const struct options *options;
    uint32_t capacity;
    struct cluster cluster;
    struct clients clients;
    struct results results;
    struct baseline baseline;
    bool has_cluster, has_failed;
    uint64_t reboot_ns; /* of the next random member, or TIME_NEVER */
    uint64_t reboots;
    struct member *candidate; /* for a rolling restart, and the ticket of its check */
    uint64_t stop_ticket;
    struct churn *churn; /* while that scenario runs */
    uint64_t logged_epoch, progress_ns;
};

/* Starts the members, and writes every key. */
void run_form(struct run *run);
/* Reads every key, and destroys the cluster. */
void run_verify(struct run *run);

/* A section ends with the rows that all have. */
void run_begin_section(struct run *run, const char *name);
void run_end_section(struct run *run);

void run_for(struct run *run, uint64_t ns);
/* Passes time until the goal is reached, and adds a row with the time since `since_ns`, unless
 * that is TIME_NEVER. After
 * limit_s, it fails the run and returns false. */
bool run_until(struct run *run, bool (*is_reached)(struct run *run), const char *goal,
               uint64_t since_ns);
/* Goals. */
bool run_is_settled(struct run *run);
bool run_has_probed(struct run *run);

/* From now on, a random member crashes every T/10, and restarts three seconds later. */
void run_set_reboots(struct run *run, bool is_on);
/* Writes a key in each partition that the member owns. */
void run_probe_member(struct run *run, const struct member *member);
uint32_t run_count_running(const struct run *run);

static inline uint64_t run_copy_ns(const struct run *run) {
    return run->options->copy_s * NS_PER_S;
}

void scenario_steady(struct run *run);
void scenario_connections(struct run *run);
void scenario_crash(struct run *run);
void scenario_power(struct run *run);
void scenario_zone(struct run *run);
void scenario_partition(struct run *run);
void scenario_disk(struct run *run);
void scenario_restart(struct run *run);
void scenario_join(struct run *run);
void scenario_drain(struct run *run);
void scenario_grow(struct run *run);
/* It forms its own clusters, and has two sections. */
void scenario_double(struct run *run);
void scenario_churn(struct run *run);

#endif
