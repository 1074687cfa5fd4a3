/* core/roles/store_link.h - connects a struct henge_transfers (a "store") to the gossip thread.
 *
 * A store polls when its application does, but it must not miss anything: a ring that was in effect
 * between two polls determines where writes may have gone. So the gossip thread records every
 * published ring and every death for it, next to the datagrams that other stores send. The store
 * collects them, and sends its own datagrams, through control calls.
 *
 * The node owns the link. The store uses only the atomic fields and those that STORE_ATTACH
 * has set; everything else belongs to the gossip thread. */
#ifndef CORE_ROLES_STORE_LINK_H
#define CORE_ROLES_STORE_LINK_H

#include "core/roles/store_notes.h"

struct member_change;
struct packet_source;
struct role_loop;

/* Any thread. The largest body of a datagram. */
size_t store_datagram_bytes_max(const struct henge_node *node);

/* The remaining functions are for the gossip thread. */
enum henge_status store_link_call(struct role_loop *loop, struct henge_node *node,
                                  struct store_call *call, uint64_t now_ns);
/* Returns false if the message is not for a store. */
bool store_links_receive(struct henge_node *node, const uint8_t *message, size_t size,
                         const struct packet_source *source);
void store_links_published(struct henge_node *node);
/* A gossip_node hook. `context` is the node. */
void store_links_member_changed(void *context, const struct member_change *change);
/* Evicts a member that the table no longer lists. Returns whether any store was waiting for it. */
bool store_links_evict(struct henge_node *node, const char *name);
/* Call this before the gossip half of the node is destroyed. */
void store_links_destroy(struct henge_node *node);

#endif
