henge_unit_test(test_record TIER quick
    SOURCES
        test_copy_report.c
        test_partitioned.c test_quorum.c test_topology_member.c test_topology_record.c
        ${PROJECT_SOURCE_DIR}/tests/support/sample_record.c
    LINK record m)
