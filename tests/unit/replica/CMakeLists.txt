henge_unit_test(test_replica
    SOURCES test_conditions.c test_create.c test_damage.c test_tombstones.c
        test_hash.c test_large_values.c test_leases.c test_name_conflict.c test_operations.c
        test_requests.c test_space.c test_streaming.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c ${PROJECT_SOURCE_DIR}/tests/support/replicas.c
        test_existing.c test_flow.c test_isolation.c test_large_bursts.c test_submit.c traffic.c
    LINK replica)
# test_streaming.c makes some keys collide.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_ring_hash)
# test_operations.c imitates other releases.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_member_version,--wrap=messenger_request_to_service)
