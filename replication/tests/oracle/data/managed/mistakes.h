/* replication/tests/oracle/data/managed/mistakes.h - what operators do to disks and settings by
 * mistake. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_MISTAKES_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_MISTAKES_H

#include "replication/tests/oracle/data/managed/model.h"

/* Faults. The member restarts several times, alternately without and with its volume. */
void mistakes_swap_disks(struct member *member);
/* The member, or the whole cluster, restarts with other settings for a while. */
void mistakes_change_settings(struct member *member);

/* In gossip mode: a member with the wrong number of replicas tries to convert the cluster. */
void mistakes_convert_wrongly(void);
/* In a healthy cluster, where henge promises to get them right: a rollback to a snapshot, or a
 * crash loop. Returns false if a check has failed. */
bool mistakes_are_survived(void);

#endif
