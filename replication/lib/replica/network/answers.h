/* answers.h - answers a request, whether it came from this shard, another one or another member.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_NETWORK_ANSWERS_H
#define REPLICATION_LIB_REPLICA_NETWORK_ANSWERS_H

#include "replication/lib/replica/network/peers.h"

void answers_init(struct henge_shard *shard);
/* Returns false if the sender of this request has yet to read too many large answers. */
bool answers_admit(const struct henge_shard *shard, uint32_t sender, size_t bytes);
void respond(struct henge_shard *shard, struct respondent respondent, const struct answer *answer);
static inline void respond_with(struct henge_shard *shard, struct respondent respondent,
                                enum answer_status status) {
    respond(shard, respondent, &(struct answer){.status = status});
}
/* Sends the answers that were waiting. Call it after HENGE_MESSAGE_WRITABLE. */
void answers_resend(struct henge_shard *shard);
/* Drops the unsent answers whose deadline is before `until_ns`. */
void answers_expire(struct henge_shard *shard, uint64_t until_ns);

#endif
