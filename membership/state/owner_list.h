/* membership/state/owner_list.h - the cluster's owners, as every module may read them. Only
 * membership/owners/ changes the list, and owners.h there has its rules.
 *
 * A live owner is a slot of the table, and any other is an entry of missing.h; no member is both.
 * Dead routers and replaced members also have entries, but only to be shown to the operator. They
 * are not passed on, and are the first to go when there are members_max entries. */
#ifndef MEMBERSHIP_STATE_OWNER_LIST_H
#define MEMBERSHIP_STATE_OWNER_LIST_H

#include "membership/rules/list_rank.h"
#include "membership/rules/majority.h"
#include "membership/state/missing.h"
#include "membership/state/table.h"

/* The list counts these groups. Each contains the next. */
enum group {
    GROUP_MEMBERS,
    GROUP_OWNERS,
    GROUP_VOTERS, /* the owners that are neither newcomers nor replaced */
    GROUP_ROLE,   /* the voters with this node's role */
    GROUPS
};

struct owner_list {
    const struct table *table;
    struct head_count groups[GROUPS];
    struct missing missing;
    uint32_t kinds[MISSING_KINDS]; /* the number of entries of each kind */
    uint32_t vacancies, replaced;  /* the entries that have a weight, by is_replaced */
    uint32_t changes;              /* of the entries; wraps around */
    bool is_placed;                /* an installed ring or a managed topology names the owners */
    bool is_forming;               /* this node cannot tell who is new, so every owner votes */
    /* The changes that await confirmation. The first is TIME_NEVER if there are none. */
    uint64_t first_proposal_ns, last_proposal_ns;
    struct list_version version;
    uint64_t
        current_ns; /* from when it is the majority's list (owners/versions.h), or TIME_NEVER */
    uint64_t majority_ns; /* the start of the majority that this time is based on */
    /* Sums of hashes, which are equal on two nodes that agree on those members. */
    uint64_t live_digest, newcomers_digest, missing_digest;
    uint32_t voters_digest; /* of their names only, whether they are live or not */
    bool backs_transfers;   /* the node holds data, so ring.forget_dead_ms does not apply */
};

/* Includes a member that has temporarily shed its keys because it is unhealthy. */
bool record_has_weight(const struct record *record);
bool records_have_same_role(const struct record *left, const struct record *right);

/* The groups are nested, so a member is described by the innermost one that it is in. */
enum group owner_list_group_of_slot(const struct owner_list *list, uint32_t slot);
enum group owner_list_group_of_entry(const struct owner_list *list,
                                     const struct missing_member *entry);

/* Whether the member in a slot belongs to the group, or would if it were live. */
static inline bool owner_list_includes(const struct owner_list *list, enum group group,
                                       uint32_t slot) {
    return group <= owner_list_group_of_slot(list, slot);
}

/* Whether peers get to see the entry. An application can restore some that they would reject. */
bool missing_is_shared(const struct missing_member *entry);
/* The entry's part of missing_digest. */
uint64_t owner_list_hash_of_entry(const struct owner_list *list,
                                  const struct missing_member *entry);

/* The group whose majority decides: the voters, or all members of a cluster without owners. */
enum group owner_list_electorate(const struct owner_list *list);

static inline uint32_t owner_list_electorate_size(const struct owner_list *list) {
    return head_count_total(list->groups[owner_list_electorate(list)]);
}

static inline uint32_t owner_list_newcomers(const struct owner_list *list) {
    return list->groups[GROUP_OWNERS].alive - list->groups[GROUP_VOTERS].alive;
}

#endif
