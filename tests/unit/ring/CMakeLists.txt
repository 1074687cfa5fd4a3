henge_unit_test(test_ring
    SOURCES test_build.c test_change.c test_diff.c test_fingerprint.c test_inline.c test_kernels.c
        test_member_list.c test_movement.c test_owner.c test_partitioned.c test_partitions.c test_pending.c test_token_choice.c
        test_standalone.c test_quorum.c test_replicas.c test_save.c
        test_topology_member.c test_topology_record.c test_walk.c world.c
        ${PROJECT_SOURCE_DIR}/tests/support/sample_record.c
    LINK ring m)
