/* member_stores.h - what the members advertise about their stores (henge/transfers.h). Any thread
 * that holds the view. */
#ifndef ADMIN_REQUESTS_MEMBER_STORES_H
#define ADMIN_REQUESTS_MEMBER_STORES_H

#include <henge/members.h>

enum { MEMBER_STORES_MAX = 32 };

struct member_store {
    bool has_role;     /* it uses the ring of the member's role */
    uint32_t replicas; /* 0: not known */
    uint32_t percent;  /* of its ranges that it has, in steps of ten */
};

bool member_has_transfers(const struct henge_member *member);

/* Returns how many stores it has listed. */
size_t member_stores(const struct henge_member *member,
                     struct member_store stores_out[MEMBER_STORES_MAX]);

/* Returns the percentage of its least complete store, or 100 if it has none. */
uint32_t member_data_percent(const struct henge_member *member);

/* Returns how many copies of a key the cluster's stores keep, or 0 if there are none. If a member
 * has several stores, that is the highest number. O(members). */
uint32_t stores_replicas(const struct henge_view *view);

#endif
