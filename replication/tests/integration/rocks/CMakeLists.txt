# replication/servers/rocks. replication/tests/nemesis runs it under faults, in one cluster with kv.
set(rocks ${PROJECT_SOURCE_DIR}/replication/servers/rocks)
add_dependencies(integration_tests example_rocks)
set(storage batch.c block.c damage.c database.c helper.c logs.c reads.c scan.c space.c storage.c
    compression.c names.c tables.c ../frontend/support/file_image.c ../frontend/support/remedy.c
    totals.c walk.c ../frontend/support/allocator.c ../frontend/support/buffer.c
    ../frontend/support/log.c ../frontend/support/clock.c ../frontend/support/sizes.c)
list(TRANSFORM storage PREPEND ${rocks}/)
add_library(rocks_storage OBJECT ${storage} ${PROJECT_SOURCE_DIR}/replication/admin/replica_server/directory.c)
target_include_directories(rocks_storage PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(rocks_storage PRIVATE daemon_parts henge_stores_shared PkgConfig::ROCKSDB)
set(libraries rocks_storage daemon_parts henge_stores_shared PkgConfig::ROCKSDB Threads::Threads)
foreach(test storage_check layouts reclaim worker)
    henge_integration_test(rocks_${test} TIER ci SANITIZED ci SOURCES ${test}.c LINK ${libraries})
endforeach()
henge_integration_test(rocks_damage TIER ci
    SOURCES damage.c bad_sectors.c LINK ${libraries})
henge_integration_test(rocks_failures TIER ci
    SCRIPT run.py ARGUMENTS $<TARGET_FILE:example_rocks>)
henge_waits(20 rocks_failures rocks_damage)
foreach(scenario shutdown descriptors many_descriptors permissions)
    henge_integration_test(rocks_${scenario} TIER ci SCRIPT ../kv/process.py
        ARGUMENTS $<TARGET_FILE:example_rocks> ${scenario})
endforeach()
henge_waits(20 rocks_shutdown rocks_descriptors)
henge_integration_test(rocks_settings TIER ci SCRIPT ../kv/settings.py
    ARGUMENTS $<TARGET_FILE:example_rocks>)
henge_integration_test(rocks_access TIER ci SCRIPT ../kv/access.py
    ARGUMENTS $<TARGET_FILE:example_rocks> protected)
henge_integration_test(rocks_last_replies TIER ci SCRIPT ../kv/last_replies.py
    ARGUMENTS $<TARGET_FILE:example_rocks>)
henge_integration_test(rocks_salvage TIER ci SCRIPT ../kv/salvage.py
    ARGUMENTS $<TARGET_FILE:example_rocks>)
henge_integration_test(rocks_scripts TIER ci SCRIPT ../kv/scripts.py
    ARGUMENTS $<TARGET_FILE:example_rocks> commands)
set_property(TEST rocks_scripts APPEND PROPERTY ENVIRONMENT KV_SHARDS=2)
henge_waits(5 rocks_access)
henge_integration_test(rocks_planned_stops TIER ci SCRIPT ../kv/planned_stops.py
    ARGUMENTS $<TARGET_FILE:example_rocks>)
henge_waits(10 rocks_last_replies rocks_planned_stops)
henge_integration_test(rocks_shards TIER ci
    SCRIPT shards.py ARGUMENTS $<TARGET_FILE:example_rocks>)
henge_waits(10 rocks_shards)
if(HENGE_SANITIZE STREQUAL "")
    henge_integration_test(rocks_bench_bare TIER long
        SCRIPT bench_bare.py ARGUMENTS ${PROJECT_BINARY_DIR})
    add_dependencies(integration_tests bench_rocks bench_store_load)
    henge_waits(10 rocks_bench_bare)
endif()
if(TARGET example_kv)
    henge_integration_test(rolling_restart TIER ci
        SCRIPT ${PROJECT_SOURCE_DIR}/replication/bench/growth/run
        ARGUMENTS $<TARGET_FILE:example_kv> $<TARGET_FILE:example_rocks>:2
            $<TARGET_FILE:example_rocks>:4 --restart --rate 100)
    henge_waits(20 rolling_restart)
    # No command may fail, so a pause on a busy machine must not cause a failover.
    set_property(TEST rolling_restart APPEND PROPERTY ENVIRONMENT HENGE_TOPOLOGY_STALL_MS=60000)
endif()
