henge_unit_test(test_connections TIER quick
    SOURCES
        test_connection_table.c
        test_connections.c
        test_selection.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
        ${PROJECT_SOURCE_DIR}/tests/unit/runtime/gossip_world.c
    LINK connections)
