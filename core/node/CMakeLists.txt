# The part of a node that has no thread: the simulator runs it too.
henge_room(node
    SOURCES
        detector_node.c detector_updates.c gossip_events.c gossip_installed.c gossip_node.c gossip_ring.c
        gossip_slots.c gossip_topology.c gossip_view.c live_status.c node_halves.c own_record.c publication.c ring_cache.c
        ring_policy.c token_selection.c view_build.c view_limits.c
    LINK config membership record ring base)
