/* batch.h - the writes that share one call to the engine. It is private to batch.c and commit.c. */
#ifndef SERVICES_REPLICA_STORAGE_BATCH_H
#define SERVICES_REPLICA_STORAGE_BATCH_H

#include "services/replica/storage/commit.h"

struct batch {
    struct list_link link;
    enum batch_kind kind;
    uint64_t hold;
    uint64_t opened_ns;   /* by the runtime's clock */
    uint64_t deadline_ns; /* the latest of its respondents' */
    uint64_t floor;       /* of its oldest listed record */
    bool is_lazy;         /* a save that leaves its sync to later writes */
    size_t large_bytes;   /* not 0: it has a single large write */
    bool may_overtake;    /* it has only small writes, and nobody waits in it for earlier batches */
    enum task_class class;      /* of the records that are copied or purged, if it has any */
    uint32_t writes;            /* the records from commit_write */
    enum henge_status status;   /* a sync has failed while the batch was being applied */
    struct byte_buffer records; /* struct henge_record, without pointers until it is applied */
    struct byte_buffer bytes;   /* their keys and values, or the state */
    struct byte_buffer lender;  /* or the buffer to which its large record points */
    struct byte_buffer respondents;
};

/* Appends an empty batch to one of the lists in struct commit. Returns NULL if out of memory. */
struct batch *batch_create(struct henge_shard *shard, struct list_link *list);
void batch_free(struct henge_shard *shard, struct batch *batch);

#endif
