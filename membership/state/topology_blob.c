/* membership/state/topology_blob.c - see topology_blob.h. */
#include "membership/state/topology_blob.h"
#include "base/assert.h"
#include "base/hash.h"
#include <string.h>

struct topology_blob *topology_blob_find(struct record_pool *pool, const struct topology_id *id) {
    const struct list_link *list = &pool->topology_blobs;
    for (struct list_link *link = list->next; link != list; link = link->next) {
        struct topology_blob *blob = LIST_ITEM(link, struct topology_blob, link);
        if (topology_id_is_equal(&blob->id, id)) {
            return topology_blob_retain(blob);
        }
    }
    return NULL;
}

struct topology_blob *topology_blob_create(struct record_pool *pool, const struct topology_id *id,
                                           size_t size) {
    struct topology_blob *blob =
        memory_alloc(pool->memory, sizeof(*blob) + size, HENGE_MEMORY_RING);
    if (blob != NULL) {
        blob->id = *id;
        blob->size = size;
        blob->memory = pool->memory;
        blob->references = 1;
        list_insert_after(&pool->topology_blobs, &blob->link);
    }
    return blob;
}

struct topology_blob *topology_blob_get(struct record_pool *pool, uint64_t cluster_id,
                                        uint64_t epoch, const void *bytes, size_t size) {
    const struct topology_id id = {cluster_id, epoch, hash64(bytes, size)};
    struct topology_blob *blob = topology_blob_find(pool, &id);
    if (blob == NULL && (blob = topology_blob_create(pool, &id, size)) != NULL) {
        memcpy(blob->bytes, bytes, size);
    }
    return blob;
}

struct topology_blob *topology_blob_retain(struct topology_blob *blob) {
    blob->references++;
    return blob;
}

void topology_blob_release(struct topology_blob *blob) {
    if (blob == NULL) {
        return;
    }
    ASSERT(blob->references > 0);
    if (--blob->references == 0) {
        list_remove(&blob->link);
        memory_release(blob->memory, blob, sizeof(*blob) + blob->size, HENGE_MEMORY_RING);
    }
}
