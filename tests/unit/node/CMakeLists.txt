# The objects of core/node, without a node, a thread or a cluster.
henge_unit_test(test_node_objects TIER quick
    SOURCES parts.c test_detector_updates.c test_publication.c test_ring_set.c test_slots.c test_views.c
    LINK node)
