# The tests of tests/integration/durability that run kv as the storage engine.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/integration/durability)
henge_kv_variant(kv_short_keep kv_short_keep.c henge_transfers_create)
target_compile_definitions(kv_short_keep PRIVATE KEEP_MS=1000)
add_dependencies(integration_tests kv_short_keep)

set(run ${PROJECT_SOURCE_DIR}/tests/integration/durability/run.py)
henge_durability_test(kv_partition_6_2 long ${run} kv-partition $<TARGET_FILE:kv_short_keep> 6 2)
henge_durability_test(kv_partition_4_1 ci ${run} kv-partition $<TARGET_FILE:kv_short_keep> 4 1)
henge_durability_test(black_hole ci black_hole.py $<TARGET_FILE:example_kv>)
henge_durability_test(kv_minority ci storage_policy.py minority $<TARGET_FILE:example_kv>)
henge_durability_test(kv_storage_policy long storage_policy.py faults $<TARGET_FILE:example_kv>)
