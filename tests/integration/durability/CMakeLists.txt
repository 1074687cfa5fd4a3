# No acknowledged write is lost: real processes in network namespaces, driven by run.py.
add_executable(file_store file_store.c)
target_link_libraries(file_store PRIVATE henge_shared)
add_dependencies(integration_tests file_store)

function(henge_durability_test name tier script)
    henge_integration_test(durability_${name} TIER ${tier} SANITIZED long
        SCRIPT ${script} ARGUMENTS ${ARGN} TIMEOUT 900)
    henge_waits(30 durability_${name})
endfunction()

henge_durability_test(partition_4_3 long run.py partition $<TARGET_FILE:file_store> 4 3)
henge_durability_test(partition_3_2 ci run.py partition $<TARGET_FILE:file_store> 3 2)
henge_durability_test(cold_start ci run.py cold-start $<TARGET_FILE:file_store>)
# Like tests/compat, this needs a build of the release, which has no sanitizers.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_durability_test(upgrade long upgrade.sh ${PROJECT_BINARY_DIR} $<TARGET_FILE:file_store>)
endif()
