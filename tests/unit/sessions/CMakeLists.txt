henge_unit_test(test_sessions TIER quick
    SOURCES test_crash_loop.c test_session_table.c test_sessions.c world.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK sessions)
