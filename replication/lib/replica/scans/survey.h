/* survey.h - asks a quorum of owners which keys they have in a part of a page.
 *
 * A primary that is not ready, or whose range is damaged, may lack keys without knowing which. A
 * key that exists throughout is stored on some owner of every quorum. So the page reads all keys
 * that the survey finds with gets, and any other is absent. Its requests are fenced like those of a
 * READ:
 *
 *     request  as in part_wire.h
 *     answer   `next` is the last hash that it covers; a key, as in listing.rest; a listing
 *
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_SCANS_SURVEY_H
#define REPLICATION_LIB_REPLICA_SCANS_SURVEY_H

#include "replication/lib/replica/network/answers.h"
#include "replication/lib/replica/scans/part_wire.h"
#include "replication/lib/replica/state/fence.h"
#include "replication/lib/replica/storage/engine.h"
#include "replication/lib/replica/tasks/tasks.h"

struct survey;

struct survey_options {
    struct part_request request;
    const struct henge_quorum *quorum;
    bool has_own_vote; /* the caller has listed its own keys */
    /* The answers add to the keys, and narrow what the listing covers. Both must outlive it. */
    struct listing *listing;
    struct byte_buffer *keys;
    void (*ended)(struct henge_shard *shard, void *owner, bool is_complete);
    void *owner;
};

/* Returns NULL if no quorum can be asked. Otherwise a later poll calls `ended` once. */
struct survey *survey_begin(struct henge_shard *shard, const struct survey_options *options);
/* NULL is ignored. */
void survey_free(struct henge_shard *shard, struct survey *survey);

/* An owner's side. */
void survey_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id);
void surveyed_init(struct henge_shard *shard);
void surveyed_free(struct henge_shard *shard);

#endif
