# The part of a node that has no thread: the simulator runs it too.
henge_room(node
    SOURCES
        detector_node.c detector_updates.c node_halves.c own_record.c
        gossip_detector.c gossip_events.c gossip_node.c gossip_placement.c gossip_slots.c gossip_tokens.c
        gossip_paths.c gossip_verify.c gossip_view.c
        rings/installed_members.c rings/ring_cache.c rings/ring_content.c rings/ring_policy.c rings/ring_set.c
        rings/shared_ring.c rings/slot_map.c
        ../managed/views/view_topology.c
        stores/stop_decision.c stores/stop_survey.c
        views/live_status.c views/publication.c views/slot_quarantine.c views/view_build.c
        views/view_parts.c views/view_set.c
        views/view_endpoints.c views/view_locate.c views/view_nearby.c)
