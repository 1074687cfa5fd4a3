henge_unit_test(test_config TIER quick
    SOURCES config_fixture.c test_config.c test_config_files.c test_config_load.c test_config_texts.c
        test_config_policy.c test_config_validate.c
    LINK config base)

henge_unit_test(test_runtime TIER quick
    SOURCES
        gossip_world.c
        test_data_file.c
        test_event_causes.c
        test_node_churn.c
        test_destroy_races.c
        test_fork.c
        test_gossip_installed.c
        test_gossip_node.c
        test_gossip_ring.c
        test_gossip_scale.c
        test_inline_reader.c
        test_installed_ring.c
        test_interruptions.c
        test_key_file.c
        test_secrets.c
        test_reconfigure.c
        test_role_queues.c
        test_metrics.c
        test_misuse.c
        test_next_ring.c
        test_node.c
        test_node_files.c
        test_pinned_caller.c
        test_placement_files.c
        test_calculations.c
        test_out_of_cluster.c
        test_pending_ring.c
        test_view_parts.c
        test_view_pins.c
        test_token_selection.c
        test_zone_balance.c
        test_first_reader.c
        test_node_log.c
        test_ring_cache.c
        test_subscriptions.c
        test_priority.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK runtime)

henge_unit_test(test_primary TIER quick
    SOURCES gossip_world.c test_gossip_topology.c test_node_topology.c test_primary.c test_routing.c
        test_locate.c followed_view.c topology_world.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c ${PROJECT_SOURCE_DIR}/tests/support/sample_record.c
    LINK runtime)

henge_unit_test(test_view_file TIER ci
    SOURCES followed_view.c gossip_world.c test_follower.c test_unreachable.c test_view_publisher.c topology_world.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c ${PROJECT_SOURCE_DIR}/tests/support/sample_record.c
    LINK runtime)
set_property(SOURCE test_follower.c PROPERTY COMPILE_DEFINITIONS
    VIEW_FILE_VECTORS="${PROJECT_SOURCE_DIR}/tests/vectors/view_file")
henge_waits(20 test_view_file)

henge_unit_test(test_program_loop TIER quick
    SOURCES test_begun_calls.c test_program_loop.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK runtime)

henge_unit_test(test_program_versions TIER quick
    SOURCES test_later_fields.c test_program_versions.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK connections messenger sessions transfers runtime)

henge_unit_test(test_seed_source TIER quick SOURCES test_seed_source.c LINK runtime)

# With a resolver of its own.
henge_unit_test(test_calls TIER quick
    SOURCES
        ${PROJECT_SOURCE_DIR}/tests/support/fake_resolver.c
        test_calls.c
        test_seeds.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK runtime)
henge_waits(30 test_runtime)

# Its pollers take a whole CPU, and other tests would keep its low-priority thread from finishing.
henge_unit_test(test_starvation TIER ci SANITIZED long SERIAL SOURCES test_starvation.c LINK runtime)
