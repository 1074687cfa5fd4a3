henge_unit_test(test_messenger TIER quick
    SOURCES messenger_world.c test_broadcasts.c test_bulk.c test_large_records.c test_messenger.c test_returned.c
        test_ciphers.c test_deadlines.c test_hints.c test_senseless.c test_shared_transport.c
        test_closing.c test_flush.c test_memory.c test_retries.c test_targets.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK messenger)
henge_unit_test(test_messenger_connections TIER quick
    SOURCES messenger_world.c test_connections.c test_limits.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK messenger)
henge_waits(50 test_messenger_connections)
# Its 128 threads make 8,192 handshakes. Next to tests with many processes, they would get too little
# of the CPUs.
henge_unit_test(test_messenger_all_pairs TIER ci SANITIZED long SERIAL
    SOURCES test_all_pairs.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK messenger)
