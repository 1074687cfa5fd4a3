/* replacements.h - takes the dead owners of a gossip ring off the list of owners once other members
 * have taken their place.
 *
 * Time cannot tell a crash from a partition, so it takes a *substitute*: an owner of the same role
 * that joins under a new name while another is dead, or shortly before it dies. Each substitute
 * replaces one owner, when the list is next confirmed. Replacing therefore keeps a majority, but
 * never creates one. The dead member loses its vote then, and stops being an owner once it has left
 * the ring. It is not evicted, and is a newcomer if it returns. */
#ifndef MEMBERSHIP_OWNERS_REPLACEMENTS_H
#define MEMBERSHIP_OWNERS_REPLACEMENTS_H

#include "membership/owners/list_changes.h"

/* For this long, the last survivor of a minority may only be restarting. */
enum { REBOOT_PERIODS = 60 };

/* The state of one role. */
struct role_succession {
    uint64_t role_hash;
    uint32_t substitutes; /* new owners that have not replaced a dead one yet */
    /* The last owner that joined while none was missing. Its generation is 0 once it has become a
     * substitute, and its slot is 0 once that is confirmed. */
    uint32_t spare_slot;
    uint64_t spare_generation, spare_ns;
};

struct replacements {
    struct role_succession *roles;
    uint32_t count, capacity;
};

/* Forgets all substitutes and spares, and releases the memory. */
void replacements_reset(struct replacements *replacements, const struct node_state *state);
/* The substitutes of all roles. */
uint32_t replacements_pending(const struct replacements *replacements);

/* Call this after owner_list_follow. `is_candidate` is set if the member may be a substitute. */
void replacements_follow(struct replacements *replacements, struct owner_list *list,
                         struct node_state *state, const struct member_change *change,
                         bool is_candidate);
/* Call this with owner_list_confirm, and periodically after that while any substitute is
 * pending. */
void replacements_confirm(struct replacements *replacements, struct owner_list *list,
                          struct node_state *state, uint64_t before_ns);
/* A peer knows that this member has been replaced. */
void replacements_adopt(struct replacements *replacements, struct owner_list *list,
                        struct node_state *state, const struct dead_member_id *id);
/* Ends the ownership of replaced members that have left the ring. O(missing members). */
void replacements_expire(struct owner_list *list, struct node_state *state);

/* Returns true if this node has joined a cluster that had lost its majority, and newcomers have
 * since taken the place of all survivors. No voter is left then that could confirm them.
 *
 * The other voters may still be running behind a partition, so this can create a second majority.
 * It is therefore never true on a node that may hold data. */
bool replacements_are_complete(const struct node_state *state);
/* Replaces all missing voters. */
void replacements_start_over(struct replacements *replacements, struct owner_list *list,
                             struct node_state *state);

#endif
