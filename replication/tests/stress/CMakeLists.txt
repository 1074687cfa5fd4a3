set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/stress)

henge_stress_test(stress_shard_pool TIER quick
    SOURCES stress_shard_pool.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK replica)

henge_stress_test(stress_offload TIER quick
    SOURCES stress_offload.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK replica)
target_link_options(stress_offload PRIVATE LINKER:--wrap=fsync,--wrap=coordinator_step)
