/* tests/unit/hosts/attacker.h - somebody who records a cluster of tests/support/hosts.h, sends to
 * it from an address of no member, and may have stolen its key. */
#ifndef TESTS_UNIT_HOSTS_ATTACKER_H
#define TESTS_UNIT_HOSTS_ATTACKER_H

#include "core/runtime/runtime_internal.h"
#include "membership/wire/wire.h"
#include "tests/support/hosts.h"
#include <stdio.h>

enum { ATTACKER = HOSTS_MAX - 1, RECORDED_MAX = 4096 };

extern struct attacker {
    struct host_datagram recorded[RECORDED_MAX]; /* the first that members have sent each other */
    size_t recorded_count;
    uint64_t answers; /* datagrams to its address */
    struct host_datagram last_answer;
    bool is_jamming; /* all datagrams between members are lost */
    /* Who its lies seem to come from. attack_begin makes that a stranger at its own address. */
    struct disguise {
        uint64_t name_hash, generation, run;
        int host;
    } as;
    struct seal_sender sender; /* of its lies */
} attacker;

/* Begins a cluster of so many hosts, which agree. */
void attack_begin(int count);
/* The same with the settings that SECURITY.md names against a stolen key. */
void attack_begin_guarded(int count);
void attack_add_host(int host);
/* Delivers a datagram as from this host, and lets the receiver handle it. */
void attack_send(struct host_datagram datagram, int from, int to);
/* Decrypts a copy with the cluster's key. */
struct host_datagram attack_open(const struct host_datagram *datagram, struct seal_opened *out);

/* With the stolen key: a new packet that names its receiver. Write the body, then send it. */
struct bytes_writer lie_begin(enum message_type type);
void lie_send(const struct bytes_writer *writer, int to);
/* `fields` may be NULL. */
void lie_put_update(struct bytes_writer *writer, struct update update,
                    const struct record_fields *fields);
/* A GOSSIP with one update. `fields` may be NULL. */
void lie_update(struct update update, const struct record_fields *fields, int to);

/* What host `at` holds of `subject`; NULL: nothing. */
const struct member *host_member(int at, int subject);
uint64_t host_memory(int host);

#endif
