# examples/kv with a data directory, and under a managed topology.
henge_kv_variant(example_kv_unfenced kv_unfenced.c henge_view_admit)
set_target_properties(example_kv_unfenced PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/examples)
henge_kv_variant(kv_adverse kv_adverse.c henge_ring_hash henge_topology_next pwrite)
add_dependencies(integration_tests example_kv example_kv_unfenced kv_adverse kv_hurried)

function(henge_kv_test scenario program)
    henge_integration_test(kv_${scenario} SCRIPT run.py
        ARGUMENTS $<TARGET_FILE:${program}> ${scenario})
    henge_waits(10 kv_${scenario})
endfunction()

foreach(scenario commands full failover reboot in_memory replacement outage conversion
        damage foreign old_disk)
    henge_kv_test(${scenario} example_kv)
endforeach()
henge_kv_test(durability kv_adverse)
henge_kv_test(gossip_durability kv_adverse)
henge_kv_test(leftovers kv_adverse)
henge_kv_test(tombstones kv_hurried)
henge_integration_test(kv_clients SCRIPT clients.py ARGUMENTS $<TARGET_FILE:example_kv>)
