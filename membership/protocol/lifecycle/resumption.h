/* resumption.h - lets a member that restarts within the removal delay resume
 * its place in the ring without any other ring changing.
 *
 * A new process does not know whether its predecessor still owns ranges. Its first records may be
 * JOINING, lack its tokens or have another zone, and would move those ranges. So it marks them as
 * provisional. A node whose ring still has the predecessor does not merge a provisional record that
 * differs from it:
 *
 *     restarted member                       any other node
 *       |-- provisional record, by any path -->|   not merged
 *       |<- RESUME: the predecessor's record --|
 *       |-- final record: ACTIVE, same tokens >|   merged and gossiped
 *
 * The exchange is stateless. If a packet is lost, anti-entropy delivers the provisional record
 * again. The mark is a range of payload versions. Gossip
 * thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_RESUMPTION_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_RESUMPTION_H

#include "membership/protocol/exchange/message_io.h"

#define PAYLOAD_VERSION_PROVISIONAL (UINT32_C(1) << 29)
#define PAYLOAD_VERSION_FINAL (UINT32_C(1) << 30)

static inline bool resumption_is_provisional(uint32_t payload_version) {
    return payload_version >= PAYLOAD_VERSION_PROVISIONAL &&
           payload_version < PAYLOAD_VERSION_FINAL;
}

/* True if the update must not be merged. Its member has then been sent a RESUME. `fields` is the
 * update's record, or NULL. */
bool resumption_holds_back(struct node_state *state, const struct update *update,
                           const struct record_fields *fields);

#endif
