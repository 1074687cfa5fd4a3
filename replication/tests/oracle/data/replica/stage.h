/* replication/tests/oracle/data/replica/stage.h - the vocabulary of directed.c: one key in a
 * healthy, quiet cluster with three replicas, and precise faults. They last until they are undone,
 * or until the scenario ends. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_STAGE_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_STAGE_H

#include "tests/oracle/data/directed.h"
#include "replication/tests/oracle/data/replica/storage.h"

enum { AUDIT_MS = MANAGED_KEYS * TICK_MS }; /* in which every key's durability is checked */

enum { STAGE_KEY = 4, SHORT_TIMEOUT_MS = 300 };

/* The key's owners at the start, in order, and a member that does not own it, if there is one. */
struct stage {
    struct member *first, *second, *third, *outsider;
    struct copy original; /* the key's copy at the start */
};

extern struct stage stage;

extern const struct directed directed_scenarios[]; /* directed.c */
extern const struct directed lease_scenarios[];    /* leases.c */
extern const struct directed list_scenarios[];     /* lists.c */
extern const struct directed page_scenarios[];     /* pages.c */
extern const struct directed rebuild_scenarios[];  /* rebuilds.c */

/* Deletes all other keys, runs the scenario, ends its faults and reads the key on every member. */
void stage_play(void (*scenario)(void));

/* Submits an operation on the key. Returns NULL if the member is not serving. */
const struct client_operation *stage_submit(struct member *member, enum action action,
                                            uint32_t timeout_ms);
/* The same, and lets it get going. */
void stage_begin(struct member *member, enum action action, uint32_t timeout_ms);
/* The same, but waits for its result. */
void stage_execute(struct member *member, enum action action, uint32_t timeout_ms);
/* Submits a put, unless several operations are in flight. */
void stage_keep_writing(struct member *member);
/* Deletes the key, and waits until the members that are running have no tombstone. */
void stage_erase(void);
bool stage_is_stored(const struct member *member);
/* Commits a put that the member never gets. The first owner's streams to it remain held up. */
void stage_miss(const struct member *member);
/* The same for both other owners, so that the put fails. */
void stage_orphan(void);
/* Replaces the member's copy behind henge's back, so no list has the difference. */
void stage_plant(const struct member *member, struct copy copy);

/* The key's primary in the member's view, or NULL. */
struct member *stage_primary(const struct member *observer);
/* Makes the others replace the first owner as the primary, of which it does not learn. */
void stage_depose_secretly(void);
/* Gives that a head start. Call it before faults for which another owner could be blamed first,
 * which happens if the first owner is also the first coordinator, so that the second has to act. */
void stage_announce_failure(void);
void stage_await_successor(void);
/* The first half of stage_depose_secretly. */
void stage_deafen(void);
/* Undoes it. */
void stage_restore(void);
/* Takes an owner out of the ring but leaves it running, so that the outsider gains the key. */
void stage_drain(struct member *member);
bool stage_is_owner(const struct member *member, const struct member *observer);
bool stage_is_fetching(const struct member *member);
void stage_reboot(struct member *member);
void stage_repair(struct member *member);

void stage_hold_streams(const struct member *from, const struct member *to);
void stage_release_streams(void);
/* Each of these replaces the member's earlier pauses. */
void stage_pause_effects(const struct member *member, enum call_kind kind);
void stage_pause_completions(const struct member *member, enum call_kind kind);
void stage_resume(const struct member *member);

#endif
