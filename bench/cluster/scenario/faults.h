/* bench/cluster/scenario/faults.h - the faults that are in effect, and which hosts are up.
 *
 * Every site has this table, and the same commands keep them all equal. Faults combine as in the
 * simulator. The main thread writes the table, and may read it without the lock.
 *
 * SIM_NOBODY stands for any outside member, or with --engine, for any server. It has the links of
 * host 0 or of the first server, and no faults of its own. */
#ifndef BENCH_CLUSTER_SCENARIO_FAULTS_H
#define BENCH_CLUSTER_SCENARIO_FAULTS_H

#include "bench/cluster/scenario/site.h"

/* What happens to a packet between two hosts. */
struct path {
    bool is_cut; /* by a partition, or because the receiving machine is down */
    uint64_t loss_ppm;
    uint64_t delay_ns;
};

/* Applies the commands atomically, and ignores those that do not concern the table. */
void faults_apply(const struct site_command *commands, size_t count);

/* Increases with every change. Needs no lock. */
uint64_t faults_version(void);
/* The host's node must not run, because it is paused or has crashed. Needs no lock. */
bool faults_is_frozen(uint32_t host);

/* A read lock for the functions below. It is not recursive. */
void faults_lock(void);
void faults_unlock(void);

uint32_t faults_host_at(const struct henge_address *address);
/* One of the benchmark's own nodes has this IP address, with any port. */
bool faults_knows_machine(const struct henge_address *address);
bool faults_is_up(uint32_t host);
bool faults_has(uint32_t host, enum sim_action_kind kind);
/* The host is neither paused nor deaf. */
bool faults_is_receiving(uint32_t host);
uint64_t faults_network_loss_ppm(void);
struct path faults_path(uint32_t from, uint32_t to);
/* As sim_delivers. */
bool faults_delivers(uint32_t from, uint32_t to);

#endif
