# Real processes that need the servers or a managed topology. The programs are built next to those of
# tests/integration, whose functions and scripts are used here too.
set(runtime_sources ${PROJECT_SOURCE_DIR}/tests/integration)
set(programs ${PROJECT_BINARY_DIR}/tests/integration)

add_subdirectory(durability)
add_subdirectory(runbook ${programs}/runbook)
add_subdirectory(kv ${programs}/kv)
if(TARGET example_rocks)
    add_subdirectory(rocks ${programs}/rocks)
endif()

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${programs})
henge_daemon_test(test_kv TIER ci)
henge_kv_variant(kv_hurried kv_hurried.c clock_gettime henge_replica_create henge_transfers_create)
target_compile_definitions(test_kv PRIVATE KV_RUN="${PROJECT_SOURCE_DIR}/replication/examples/kv/run"
    KV_PROGRAM="$<TARGET_FILE:example_kv>" KV_HURRIED_PROGRAM="$<TARGET_FILE:kv_hurried>")
add_dependencies(test_kv example_kv kv_hurried)
henge_kv_variant(kv_losing kv_losing.c store_put)
henge_daemon_test(test_kv_chaos TIER ci)
target_compile_definitions(test_kv_chaos PRIVATE KV_PROGRAM="$<TARGET_FILE:example_kv>"
    KV_LOSING_PROGRAM="$<TARGET_FILE:kv_losing>")
add_dependencies(test_kv_chaos example_kv kv_losing)
henge_waits(40 test_kv test_kv_chaos)
henge_integration_test(kv_load TIER ci
    SCRIPT kv/load.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_waits(5 kv_load)

if(TARGET henge_http)
    add_executable(admin_application admin_application.c)
    target_link_libraries(admin_application PRIVATE henge_admin_shared henge_stores_shared)
    add_dependencies(integration_tests admin_application example_kv)
    henge_integration_test(admin TIER ci SCRIPT admin.py
        ARGUMENTS $<TARGET_FILE:admin_application> $<TARGET_FILE:example_kv>)
    henge_waits(30 admin)
endif()
henge_integration_test(topology_commands TIER ci SCRIPT topology_commands.py)
henge_waits(30 topology_commands)
henge_integration_test(web_page_storage TIER long
    SCRIPT ${runtime_sources}/web_page.py ARGUMENTS --failures --kv $<TARGET_FILE:example_kv>)
henge_waits(5 web_page_storage)
henge_integration_test(bench_store_scenarios TIER long SCRIPT bench_store.sh)
add_dependencies(integration_tests bench_topology bench_failover bench_store) # henge bench runs them

# henge_page_test(name page TIER ...) registers page_NAME, which types the commands of a page.
function(henge_page_test name page)
    henge_integration_test(page_${name} ${ARGN} SCRIPT ${runtime_sources}/page.py ARGUMENTS ${page})
    henge_needs_installed_tree(page_${name})
endfunction()

if(HENGE_SANITIZE STREQUAL "") # their programs are built as users build them
    foreach(name scans backup operating)
        henge_page_test(${name} docs/replication/${name}.md TIER ci)
    endforeach()
    henge_page_test(tutorial_replication docs/replication/tutorial.md TIER ci)
    henge_page_test(replication_performance docs/replication/performance.md TIER long)
    henge_page_test(migration replication/servers/kv/migration.md TIER ci)
    henge_waits(20 page_tutorial_replication page_operating page_backup)
endif()

henge_integration_test(test_server TIER quick
    SOURCES test_server.c LINK henge_admin_shared henge_stores_shared)
henge_waits(5 test_server)
henge_unit_test(test_later_fields TIER quick
    SOURCES test_later_fields.c LINK henge_admin_shared henge_stores_shared)
if(HENGE_SANITIZE STREQUAL "")
    henge_integration_test(server_cpp TIER ci SCRIPT server_cpp.sh)
    henge_waits(5 server_cpp)
    henge_integration_test(host_server TIER ci
        SOURCES test_server.c LINK henge_admin_shared henge_stores_shared ARGUMENTS host)
endif()

if(TARGET example_replica)
    henge_integration_test(replica_example TIER ci SCRIPT replica_example.py
        ARGUMENTS $<TARGET_FILE:example_replica>)
    add_dependencies(integration_tests example_replica)
    henge_waits(5 replica_example)
endif()

foreach(engine kv rocks)
    if(TARGET example_${engine})
        henge_integration_test(${engine}_power_cut TIER ci SCRIPT power_cut.py
            ARGUMENTS $<TARGET_FILE:example_${engine}>:2)
        henge_waits(10 ${engine}_power_cut)
        henge_integration_test(${engine}_full_disks TIER ci SCRIPT kv/full_disks.py
            ARGUMENTS $<TARGET_FILE:example_${engine}>)
        henge_waits(30 ${engine}_full_disks)
    endif()
endforeach()
