/* services/messenger/blocks.c - the buffers of outgoing records.
 *
 * A busy sender reuses the same few full-size blocks, which stay in its cache. A messenger with
 * FULL_BLOCKS_SHARED of them in use switches to smaller ones, so that sending to thousands of
 * members does not take a full block for each. */
#include "base/assert.h"
#include "services/messenger/messenger_internal.h"

enum { SMALL_TEXT_BYTES_MIN = 256 };

static size_t block_bytes(uint32_t text_capacity) {
    return sizeof(struct block) + RECORD_HEADER_BYTES + text_capacity + SEAL_RECORD_TAG_BYTES;
}

static struct block *block_make(struct henge_messenger *messenger, uint32_t text_capacity) {
    struct block *block =
        memory_alloc(messenger->memory, block_bytes(text_capacity), HENGE_MEMORY_NET);
    if (block != NULL) {
        block->text_capacity = text_capacity;
    }
    return block;
}

static void block_release(struct henge_messenger *messenger, struct block *block) {
    memory_release(messenger->memory, block, block_bytes(block->text_capacity), HENGE_MEMORY_NET);
}

static void block_keep(struct henge_messenger *messenger, struct block *block) {
    block->next = messenger->free_blocks;
    messenger->free_blocks = block;
    messenger->free_blocks_count++;
}

static bool blocks_reserve(struct henge_messenger *messenger, uint64_t count) {
    while (messenger->free_blocks_count < count) {
        struct block *block = block_make(messenger, RECORD_TEXT_MAX);
        if (block == NULL) {
            return false;
        }
        block_keep(messenger, block);
    }
    return true;
}

struct block *block_take(struct henge_messenger *messenger) {
    struct block *block = messenger->free_blocks;
    ASSERT(block != NULL); /* reserved */
    messenger->free_blocks = block->next;
    messenger->free_blocks_count--;
    messenger->used_blocks_count++;
    return block;
}

void block_give(struct henge_messenger *messenger, struct block *block) {
    const bool is_full_size = block->text_capacity == RECORD_TEXT_MAX;
    messenger->used_blocks_count -= is_full_size;
    if (is_full_size &&
        messenger->free_blocks_count * BLOCK_BYTES <= messenger->settings.queue_bytes_max) {
        block_keep(messenger, block);
    } else {
        block_release(messenger, block);
    }
}

void blocks_free(struct henge_messenger *messenger) {
    while (messenger->free_blocks != NULL) {
        block_release(messenger, block_take(messenger));
    }
}

/* Small blocks double in size with the queue. */
struct block *block_for(struct henge_messenger *messenger, uint64_t queued_bytes, uint64_t bytes) {
    uint64_t capacity = bytes > queued_bytes ? bytes : queued_bytes;
    capacity = capacity > SMALL_TEXT_BYTES_MIN ? capacity : SMALL_TEXT_BYTES_MIN;
    if (messenger->used_blocks_count >= FULL_BLOCKS_SHARED && capacity < RECORD_FULL_BYTES) {
        return block_make(messenger, (uint32_t)capacity);
    }
    return blocks_reserve(messenger, blocks_of(bytes)) ? block_take(messenger) : NULL;
}
