# The command with the library's own rings; the daemon with the library replaced by fake_library.c.
henge_unit_test(test_henge TIER quick
    SOURCES
        test_atomic_file.c
        test_cluster_files.c
        test_control_client.c
        test_health.c
        test_hostile_replies.c
        test_keygen.c
        test_ring_diff.c
        test_show.c
        test_table.c
        test_topology_words.c
        test_utf8.c
    LINK henge_command control_client tools_common runtime Threads::Threads)
henge_unit_test(test_henged TIER quick
    SOURCES
        ${PROJECT_SOURCE_DIR}/core/metrics/metric_table.c
        fake_library.c
        test_control_server.c
        test_event_feed.c
        test_event_history.c
        test_event_log.c
        test_former_members.c
        test_henged_log.c
        test_json.c
        test_loopback_check.c
        test_worker.c
    LINK admin_core admin_log tools_common Threads::Threads)
henge_unit_test(test_henged_options TIER quick
    SOURCES test_henged_options.c
    LINK henged_settings daemon_loader admin_settings admin_log tools_common config base)
henge_unit_test(test_down_sample TIER quick
    SOURCES test_down_sample.c ${PROJECT_SOURCE_DIR}/admin/requests/down_sample.c
    LINK ring base)
henge_unit_test(test_move_survey TIER quick
    SOURCES test_move_survey.c ${PROJECT_SOURCE_DIR}/admin/requests/move_survey.c
    LINK tools_common)
henge_unit_test(test_ring_plan TIER quick
    SOURCES test_ring_plan.c
    LINK ring_plan tools_common config ring base)
henge_waits(20 test_henged)
