/* slots.h - the key hash. It decides where keys are stored, so it must never change. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_ROUTING_SLOTS_H
#define REPLICATION_SERVERS_FRONTEND_ROUTING_SLOTS_H

#include "replication/servers/frontend/frontend.h"

enum { SLOT_BITS = 14, SLOTS = 1 << SLOT_BITS, SLOT_HASH_ID = 1 };

uint32_t slot_of(struct slice key);
/* The key's slot in the top bits, followed by the low bits of henge_ring_hash. */
uint64_t slot_hash(const void *key, size_t key_bytes);

#endif
