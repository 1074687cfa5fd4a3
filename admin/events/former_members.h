/* former_members.h - the members that are gone: who, since when, and why.
 *
 * This is a history for operators; which members count as down is decided by the library
 * (henge/conditions.h). The list holds up to FORMER_MEMBERS_MAX names. Members that left or were
 * evicted expire after FORMER_MEMBERS_DAYS and are dropped first when the list is full. It is saved
 * in data_dir/NAME.former, from which the library's down members are restored after a restart.
 * Owned by the main thread. */
#ifndef ADMIN_EVENTS_FORMER_MEMBERS_H
#define ADMIN_EVENTS_FORMER_MEMBERS_H

#include <henge/henge.h>
#include <jansson.h>

enum {
    FORMER_MEMBERS_MAX = 1024,
    FORMER_MEMBERS_DAYS = 7,
    FORMER_REASON_BYTES = 256,
    FORMER_PATH_BYTES = HENGE_PATH_BYTES + HENGE_NAME_BYTES + 16
};

struct former_member {
    char name[HENGE_NAME_BYTES];
    char zone[HENGE_LABEL_BYTES];
    struct henge_address address;
    const char *status;  /* "DEAD", "LEFT" or "EVICTED" */
    uint64_t since_ms;   /* wall clock */
    uint64_t generation; /* 0: unknown */
    char reason[FORMER_REASON_BYTES];
    uint8_t cause;     /* enum henge_event_cause */
    bool owns_nothing; /* as in struct henge_down_member */
    bool is_loaded;    /* not from an event: it may have returned while this daemon was down */
    bool is_unlisted;  /* no longer down, so it is hidden until an event says what became of it */
};

struct former_members {
    struct former_member members[FORMER_MEMBERS_MAX]; /* the oldest first */
    size_t count;
    size_t down_count;            /* the library's, at the last sync */
    bool is_changed;              /* since it was saved */
    char path[FORMER_PATH_BYTES]; /* "": it is not saved */
};

/* A member that has shed its keys because of its health is still an owner. */
static inline bool member_owns_nothing(const struct henge_member *member) {
    return member->weight == 0 && !henge_member_is_reduced(member);
}

/* Reads the saved list, without this node itself. If the file cannot be read, this is logged, and
 * the next change replaces it. Without a data_dir nothing is saved. [may block] */
void former_members_open(struct former_members *former, const struct henge_config *config);

/* Replaces an older entry of the same name. */
void former_members_add(struct former_members *former, const struct former_member *member);

/* For a member that is back. False if it was not in the list. `member_out` may be NULL. */
bool former_members_remove(struct former_members *former, const char *name,
                           struct former_member *member_out);

/* Changes the status of a dead member to EVICTED or LEFT. Other names are ignored. */
void former_members_depart(struct former_members *former, const char *name, bool is_evicted,
                           uint64_t now_ms);

/* Hands the dead members to a node that has just been created. This also counts as the node's
 * first health query, so later ones do not wait for its gossip thread. */
void former_members_restore(const struct former_members *former, struct henge_node *node);

/* Copies the library's down members. The caller frees the array. NULL on failure. */
struct henge_down_member *down_members_copy(struct henge_node *node, size_t *count_out);

/* Makes the DEAD entries match the library's down members, which can change without an event, as
 * when the node inherits them from a peer. Does nothing if they cannot be read. */
void former_members_sync(struct former_members *former, struct henge_node *node,
                         const struct henge_view *view, uint64_t now_ms);

/* Syncs, and returns former_members_json followed by the down members that do not fit the list. */
json_t *former_members_report(struct former_members *former, struct henge_node *node,
                              const struct henge_view *view, uint64_t now_ms);

void former_members_clear(struct former_members *former);
bool former_members_has(const struct former_members *former, const char *name);

/* [{"name","address","zone","status","since","since_ms","reason"}], newest first, with "generation"
 * and "cause" where they are known, and "owns_nothing" where it is true. */
json_t *former_members_json(const struct former_members *former, uint64_t now_ms);

/* Adds the members of such a list, except incomplete ones. False if it is not a list. */
bool former_members_load(struct former_members *former, const json_t *list);

#endif
