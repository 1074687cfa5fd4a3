/* owners_internal.h - the state behind owners.h, shared by the files that connect the modules of
 * this folder:
 *
 *     owners.c          creation, events and queries
 *     repair.c          compares and merges lists
 *     majority.c        the phases of a starting node, and confirmation
 *     storage_policy.c  which dead members stay in the ring
 *     vote_release.c    when a removed member stops counting
 *     saving.c          saves and restores the list
 *     stray.c           gives up a saved list that is another store's
 *     verify.c          the invariants */
#ifndef MEMBERSHIP_OWNERS_OWNERS_INTERNAL_H
#define MEMBERSHIP_OWNERS_OWNERS_INTERNAL_H

#include "membership/owners/dead_records.h"
#include "membership/owners/expiry.h"
#include "membership/owners/host.h"
#include "membership/owners/list_fetch.h"
#include "membership/owners/own_side.h"
#include "membership/owners/owner_removals.h"
#include "membership/owners/replacements.h"
#include "membership/owners/saved_votes.h"

enum phase {
    PHASE_ALONE,    /* this process has met no other member yet */
    PHASE_FETCHING, /* it has just started or seen a better list, and has not merged one */
    PHASE_INFORMED  /* it has merged a comparable list, or no peer had one */
};

struct repair {
    struct list_fetch fetch;
    struct dead_records records;
    struct random random;
    uint64_t due_ns;         /* of the next comparison */
    uint64_t missing_digest; /* as of the last step */
    uint32_t interval_periods;
    bool has_answer;
};

/* One attempt to release a vote, which asks the live owners in the order of their slots. */
struct vote_release {
    uint64_t list;     /* a digest of the list that they are asked about; 0: there is no attempt */
    uint64_t member;   /* the name hash of the owner whose vote is next */
    uint64_t asked;    /* that of the owner that was asked last */
    uint64_t due_ns;   /* of the next question */
    uint32_t agreed;   /* the owners in all slots below this one have that list */
    bool is_permitted; /* the member holds no data */
};

/* The store that the saved records name (state/store_marker.h). */
struct stray {
    uint64_t origin; /* 0: there is none, or the list has had a majority or been given up */
    uint32_t role_id, name_id;
    uint32_t lead; /* of the saved records with that origin over the others */
    bool has_new_rival;
};

struct owners {
    struct node_state *state;
    struct owners_host host;
    struct owner_list list;
    struct replacements replacements;
    struct own_side side;
    struct repair repair;
    struct expiry expiry;
    struct owner_removals removals;
    struct vote_release release;
    struct stray stray;
    struct saved_votes *saved;           /* NULL once this node is informed */
    uint64_t members_digest, changed_ns; /* of the owners; when that last changed */
    enum phase phase;
    bool has_saved_ring;  /* its version also covers the members that are restored with it */
    bool knows_side;      /* a peer that can tell has answered */
    uint64_t waiting_ns;  /* when one last did, or else when the fetching began */
    uint64_t met_ns;      /* when this node met its cluster or was last absent, or TIME_NEVER */
    uint64_t review_ns;   /* the earliest time for the next review of the list */
    uint64_t rejoined_ns; /* when this node last joined again after a leave or an eviction */
    uint64_t informed_ns; /* when the fetching last ended */
};

/* repair.c */

void repair_step(struct owners *owners);
uint64_t repair_deadline(const struct owners *owners);
/* With `hides_list` (stray.h), a request gets no answer. */
void repair_receive(struct owners *owners, struct incoming_message *incoming, bool hides_list);
void repair_compared(struct owners *owners, uint32_t slot, const struct compared *compared);
/* Returns to the shortest interval. */
void repair_hurry(struct owners *owners);
/* The same, with the next comparison after `delay_ns`. */
void repair_start(struct owners *owners, uint64_t delay_ns);

/* majority.c */

void majority_enter_fetching(struct owners *owners);
void majority_enter_informed(struct owners *owners);
/* A peer whose list is not obsolete has answered a request. */
void majority_answered(struct owners *owners, const struct wire_owners *page);
/* See owners_are_settling. */
bool majority_is_settling(const struct owners *owners);
/* Returns since when this node has had a majority, or TIME_NEVER. */
uint64_t majority_since(const struct owners *owners);
/* Brings the list's version up to date. */
void majority_update_version(struct owners *owners);
void majority_step(struct owners *owners, uint64_t watermark_ns, const struct wire_claim *claim);
uint64_t majority_deadline(const struct owners *owners);

/* saving.c */

void saving_step(struct owners *owners);

/* storage_policy.c */

void storage_policy_step(struct owners *owners);
void storage_policy_adopt(struct owners *owners);

#endif
