/* known_members.h - remembers the cluster's members across a restart, so that the node reports
 * those that it does not see again. data_dir/NAME.members lists the live and the down members:
 *
 *     {"label": LABEL, "members": [[name, address, zone, generation, owns_nothing], ...]}
 *
 * An older file lacks the last element, which defaults to false.
 * The list is held in memory only while it is loaded or saved. Owned by the main thread. */
#ifndef ADMIN_EVENTS_KNOWN_MEMBERS_H
#define ADMIN_EVENTS_KNOWN_MEMBERS_H

#include "admin/events/former_members.h"

struct known_members {
    struct henge_node *node;
    struct former_members *former;
    char label[HENGE_LABEL_BYTES];
    char path[FORMER_PATH_BYTES]; /* "": nothing is saved */
    bool is_changed;              /* since it was saved; set for every event about a member */
    uint64_t save_due_ms;
    uint64_t missing_due_ms; /* the end of the grace period; UINT64_MAX: it is over */
};

/* Passes the dead members in `former`, and then the other saved members, to a node that has just
 * been created. An invalid file is logged and ignored. One with another cluster label is ignored,
 * and empties `former`. [may block] */
void known_members_open(struct known_members *known, const struct henge_config *config,
                        struct henge_node *node, struct former_members *former);

/* At missing_due_ms, ends the grace period of the members that have not been seen again. */
void known_members_check(struct known_members *known, uint64_t now_ms);

/* Returns the new contents of the file, or NULL if it need not be written now. */
json_t *known_members_update(struct known_members *known, struct henge_reader *reader,
                             uint64_t now_ms, bool is_stopping);

#endif
