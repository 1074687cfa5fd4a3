# replication/servers/kv with a data directory, and under a managed topology.

# Gives a variant of kv a private libhenge, whose calls of each function in ARGN are redirected to
# __wrap_FUNCTION in `source`. It is linked first, so its symbols take precedence.
function(henge_kv_wrap_library name source)
    add_library(${name}_henge SHARED ${source} ${HENGE_OBJECTS})
    target_include_directories(${name}_henge PRIVATE ${PROJECT_SOURCE_DIR}/include)
    target_link_libraries(${name}_henge PRIVATE ${HENGE_FOREIGN} Threads::Threads)
    list(TRANSFORM ARGN PREPEND LINKER:--wrap=)
    target_link_options(${name}_henge PRIVATE ${ARGN}
        LINKER:--version-script=${PROJECT_SOURCE_DIR}/cmake/henge.map)
    get_target_property(links ${name} LINK_LIBRARIES)
    set_property(TARGET ${name} PROPERTY LINK_LIBRARIES ${name}_henge ${links})
endfunction()

henge_kv_variant(example_kv_unfenced "")
henge_kv_wrap_library(example_kv_unfenced kv_unfenced.c henge_view_admit)
set_target_properties(example_kv_unfenced PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/examples)
henge_kv_variant(kv_adverse "kv_adverse.c;kv_slow_disk.c"
    henge_ring_hash henge_topology_next mdb_txn_commit pwrite)
henge_kv_wrap_library(kv_adverse kv_adverse.c henge_ring_hash henge_topology_next)
add_dependencies(integration_tests example_kv example_kv_unfenced kv_adverse kv_hurried)

if(HENGE_SANITIZE STREQUAL "") # the benchmark needs the preloaded library of replication/tests/nemesis
    henge_integration_test(bench_store TIER long SCRIPT bench_store.py ARGUMENTS ${PROJECT_BINARY_DIR})
    add_dependencies(integration_tests bench_store_load)
    henge_waits(30 bench_store)
endif()

function(henge_kv_test scenario program)
    henge_integration_test(kv_${scenario} ${ARGN} SCRIPT run.py
        ARGUMENTS $<TARGET_FILE:${program}> ${scenario})
    henge_waits(10 kv_${scenario})
endfunction()

henge_kv_test(commands example_kv TIER quick)
henge_kv_test(failover example_kv TIER quick)
henge_kv_test(administration example_kv TIER ci)
henge_kv_test(backpressure example_kv TIER ci)
henge_kv_test(damage example_kv TIER ci)
henge_kv_test(full example_kv TIER ci)
henge_kv_test(reboot example_kv TIER ci)
henge_kv_test(refills example_kv TIER ci)
henge_kv_test(replacement example_kv TIER ci)
henge_kv_test(outage example_kv TIER ci)
henge_kv_test(conversion example_kv TIER ci)
henge_kv_test(foreign example_kv TIER ci)
henge_kv_test(old_disk example_kv TIER ci)
henge_kv_test(late_loss example_kv TIER ci)
henge_kv_test(stop example_kv TIER ci)
henge_kv_test(durability kv_adverse TIER ci)
henge_kv_test(gossip_durability kv_adverse TIER ci)
henge_kv_test(leftovers kv_adverse TIER ci)
henge_kv_test(full_log kv_adverse TIER ci)
henge_kv_test(tombstones kv_hurried TIER ci)
foreach(scenario failures ring_changes mistakes snapshots)
    henge_integration_test(kv_backup_${scenario} TIER ci SCRIPT backup.py
        ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
    henge_waits(15 kv_backup_${scenario})
endforeach()
henge_integration_test(kv_shutdown TIER ci
    SCRIPT process.py ARGUMENTS $<TARGET_FILE:example_kv> shutdown)
henge_waits(20 kv_shutdown)
foreach(scenario many_descriptors permissions)
    henge_integration_test(kv_${scenario} TIER ci
        SCRIPT process.py ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
endforeach()
henge_integration_test(kv_settings TIER ci
    SCRIPT settings.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_integration_test(kv_volumes TIER ci
    SCRIPT volumes.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_waits(25 kv_volumes)
henge_integration_test(kv_gossip_replacement TIER ci
    SCRIPT gossip_replacement.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_integration_test(kv_gossip_storage TIER ci
    SCRIPT gossip_storage.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_integration_test(kv_gossip_copies TIER ci
    SCRIPT gossip_copies.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_integration_test(kv_gossip_tombstones TIER ci
    SCRIPT gossip_tombstones.py ARGUMENTS $<TARGET_FILE:kv_hurried>)
henge_waits(10 kv_gossip_replacement kv_gossip_storage kv_gossip_copies kv_gossip_tombstones)
henge_integration_test(kv_deployment TIER ci
    SCRIPT deployment.py ARGUMENTS $<TARGET_FILE:example_kv> restart)
henge_waits(30 kv_deployment)
# A random flip can make LMDB fault, which a sanitizer reports before kv can handle it.
if(HENGE_SANITIZE STREQUAL "")
    henge_integration_test(kv_bit_flips TIER ci
        SCRIPT bit_flips.py ARGUMENTS $<TARGET_FILE:example_kv> 4)
    henge_waits(15 kv_bit_flips)
    set(kv_store_damage_arguments 60)
else()
    set(kv_store_damage_arguments 0)
endif()
henge_integration_test(kv_frontend TIER quick SOURCES test_frontend.c test_passwords.c frontend_rig.c
    ARGUMENTS --jobs=1
    LINK server_frontend PkgConfig::CRITERION)
target_link_options(kv_frontend PRIVATE LINKER:--wrap=clock_gettime)
henge_integration_test(kv_moves TIER quick
    SOURCES test_moves.c ${PROJECT_SOURCE_DIR}/replication/servers/frontend/routing/moves.c
    ARGUMENTS --jobs=1 LINK PkgConfig::CRITERION)
target_include_directories(kv_moves PRIVATE ${PROJECT_SOURCE_DIR}/include)
foreach(scenario managed gossip)
    henge_integration_test(kv_memory_${scenario} TIER ci SCRIPT memory.py
        ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
endforeach()
# A sanitizer needs far more address space than the limit that this test sets.
if(HENGE_SANITIZE STREQUAL "")
    henge_integration_test(kv_memory_exhausted TIER ci SCRIPT memory.py
        ARGUMENTS $<TARGET_FILE:example_kv> exhausted)
endif()
henge_integration_test(kv_ordering TIER ci SCRIPT ordering.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_integration_test(kv_clients TIER ci SCRIPT clients.py ARGUMENTS $<TARGET_FILE:example_kv>)
foreach(scenario managed gossip moving_slots)
    henge_integration_test(kv_keys_${scenario} TIER ci SCRIPT commands.py
        ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
    henge_waits(10 kv_keys_${scenario})
endforeach()
foreach(scenario commands sandbox modules)
    henge_integration_test(kv_scripts_${scenario} TIER ci SCRIPT scripts.py
        ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
endforeach()
# The object takes precedence over the static library that has Lua's interpreter.
henge_kv_variant(kv_without_lua ${PROJECT_SOURCE_DIR}/replication/servers/frontend/scripting/no_interpreter.c)
henge_integration_test(kv_scripts_without_lua TIER ci SCRIPT scripts.py
    ARGUMENTS $<TARGET_FILE:example_kv> without_lua $<TARGET_FILE:kv_without_lua>)
henge_integration_test(kv_slow_patterns TIER ci SCRIPT slow_patterns.py
    ARGUMENTS $<TARGET_FILE:example_kv>)
henge_integration_test(kv_practice TIER ci SCRIPT practice.sh
    ARGUMENTS ${PROJECT_BINARY_DIR})
henge_integration_test(kv_libraries TIER ci SCRIPT libraries.py
    ARGUMENTS $<TARGET_FILE:example_kv> redis_py_lock redis_py_pipeline limits django_redis)
foreach(scenario protected certificates intermediate_ca addresses)
    henge_integration_test(kv_access_${scenario} TIER ci SCRIPT access.py
        ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
endforeach()
henge_waits(5 kv_access_protected kv_access_addresses)
foreach(scenario credentials exposure clients)
    henge_integration_test(kv_conditions_${scenario} TIER ci SCRIPT conditions.py
        ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
    henge_waits(15 kv_conditions_${scenario})
endforeach()
henge_integration_test(kv_last_replies TIER ci
    SCRIPT last_replies.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_kv_variant(kv_held kv_held.c departure_may_stop henge_replica_stop)
add_dependencies(integration_tests kv_held)
henge_integration_test(kv_departure TIER ci
    SCRIPT departure.py ARGUMENTS $<TARGET_FILE:kv_held>)
henge_integration_test(kv_planned_stops TIER ci
    SCRIPT planned_stops.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_waits(10 kv_last_replies kv_departure kv_planned_stops)
henge_integration_test(kv_migration TIER ci
    SCRIPT migration.py ARGUMENTS $<TARGET_FILE:example_kv>)
henge_waits(20 kv_migration)
foreach(scenario protocol ring clients)
    henge_integration_test(kv_routing_${scenario} TIER ci SCRIPT routing.py
        ARGUMENTS $<TARGET_FILE:example_kv> ${scenario})
    henge_waits(10 kv_routing_${scenario})
endforeach()

set(sources ../frontend/support/allocator.c ../frontend/support/buffer.c ../frontend/support/log.c
    ../frontend/support/remedy.c
    ../frontend/support/sizes.c totals.c chain.c disk.c files.c log.c pages.c record.c salvage.c
    space.c storage.c store.c table.c tree.c worker.c)
list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/replication/servers/kv/)
add_library(kv_store_objects OBJECT ${sources})
target_include_directories(kv_store_objects PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(kv_store_objects PUBLIC daemon_parts henge_shared PkgConfig::LMDB Threads::Threads)
henge_integration_test(kv_store_model TIER ci
    SOURCES store_model.c LINK kv_store_objects TIMEOUT 600)
henge_integration_test(kv_store_damage TIER ci SOURCES store_damage.c LINK kv_store_objects
    ARGUMENTS ${kv_store_damage_arguments} TIMEOUT 600)
henge_integration_test(kv_store_groups TIER ci SOURCES store_groups.c LINK kv_store_objects TIMEOUT 600)
target_link_options(kv_store_damage PRIVATE LINKER:--wrap=mdb_txn_commit,--wrap=chain_estimate)
target_link_options(kv_store_model PRIVATE
    LINKER:--wrap=mdb_txn_commit,--wrap=henge_ring_hash,--wrap=pread,--wrap=pwrite)
henge_integration_test(kv_salvage TIER ci SCRIPT salvage.py ARGUMENTS $<TARGET_FILE:example_kv>)
if(HENGE_SANITIZE STREQUAL "") # it preloads a library
    henge_integration_test(kv_wrong_clock TIER ci SCRIPT wrong_clock.py
        ARGUMENTS $<TARGET_FILE:example_kv> $<TARGET_FILE:wall_clock>)
    add_dependencies(integration_tests wall_clock)
endif()
