# Real processes. HENGE_TEST_THREADS, _AFFINITY, _TRANSPORT make variants of one program.

# Runs a Criterion program with the same leak checks as the unit tests, because test_stall embeds the
# library in Criterion's worker processes.
function(henge_daemon_run name program)
    henge_integration_test(${name} ${ARGN} CASES PROGRAM ${program} TIMEOUT 600)
    henge_waits(20 ${name})
endfunction()

# henge_daemon_test(name TIER ...)
function(henge_daemon_test name)
    add_executable(${name} ${name}.c)
    henge_cases_unoptimised(${name} ${name}.c)
    target_link_libraries(${name} PRIVATE daemons PkgConfig::CRITERION)
    henge_daemon_run(${name} ${name} ${ARGN})
endfunction()

# henge_daemon_variant(program suffix VARIABLE=value TIER ...)
function(henge_daemon_variant program suffix setting)
    henge_daemon_run(${program}_${suffix} ${program} ${ARGN})
    set_property(TEST ${program}_${suffix} APPEND PROPERTY ENVIRONMENT ${setting})
endfunction()

henge_daemon_test(test_cluster TIER quick)
henge_daemon_test(test_pause TIER ci SANITIZED long)
henge_daemon_test(test_fifty TIER ci SANITIZED long)
henge_daemon_test(test_threads TIER ci)
henge_daemon_test(test_stall TIER ci SANITIZED long)
target_link_libraries(test_stall PRIVATE henge_static)
henge_daemon_test(test_transport TIER ci)
target_compile_definitions(test_transport PRIVATE BUILT_WITH_IO_URING=$<BOOL:${URING_FOUND}>)
henge_daemon_test(test_isolation TIER ci SANITIZED long)
henge_daemon_test(test_commands TIER ci SANITIZED long)
target_compile_definitions(test_commands PRIVATE BUILT_WITH_REPLICATION=$<BOOL:${HENGE_REPLICATION}>)
# henge bench runs them.
add_dependencies(integration_tests bench_cluster bench_lookup bench_ring_change bench_swap)
henge_daemon_test(test_verbs TIER ci SANITIZED long)
henge_daemon_test(test_status TIER ci SANITIZED long)
henge_daemon_test(test_lives TIER ci SANITIZED long)
henge_daemon_test(test_operator TIER ci SANITIZED long)
henge_daemon_test(test_reach TIER ci SANITIZED long)
henge_daemon_test(test_reload TIER ci SANITIZED long)
henge_daemon_test(test_data_dir TIER ci)
target_compile_definitions(test_data_dir PRIVATE WALL_CLOCK_LIBRARY="$<TARGET_FILE:wall_clock>")
add_dependencies(test_data_dir wall_clock)
henge_daemon_test(test_simulate TIER ci SANITIZED long)
target_compile_definitions(test_simulate PRIVATE SIMULATE="$<TARGET_FILE:example_simulate>")
add_dependencies(test_simulate example_simulate)
add_subdirectory(durability)
add_subdirectory(failures)
# Python cannot load a sanitized library.
if(HENGE_SANITIZE STREQUAL "")
    henge_integration_test(broken_links TIER ci SCRIPT broken_links.py)
    henge_waits(20 broken_links)
    henge_integration_test(sidecar_restarts TIER ci SCRIPT sidecar_restarts.py)
    henge_waits(20 sidecar_restarts)
endif()

# Other combinations run no additional code. Set the variables by hand to try them: docs/internals/testing.md.
henge_daemon_variant(test_cluster threads3 HENGE_TEST_THREADS=3 TIER ci)
henge_daemon_variant(test_pause threads3 HENGE_TEST_THREADS=3 TIER long)
henge_daemon_variant(test_isolation threads3 HENGE_TEST_THREADS=3 TIER long)
henge_daemon_variant(test_cluster threads2 HENGE_TEST_THREADS=2 TIER ci SANITIZED long)
henge_daemon_variant(test_cluster unpinned HENGE_TEST_AFFINITY=none TIER ci SANITIZED long)
henge_daemon_variant(test_cluster epoll HENGE_TEST_TRANSPORT=epoll TIER ci)
henge_daemon_variant(test_pause epoll HENGE_TEST_TRANSPORT=epoll TIER long)
henge_daemon_variant(test_isolation epoll HENGE_TEST_TRANSPORT=epoll TIER long)
henge_daemon_variant(test_stall epoll HENGE_TEST_TRANSPORT=epoll TIER long)

henge_integration_test(readme TIER ci SCRIPT readme.sh)
add_dependencies(integration_tests henge_sim)
henge_integration_test(find_daemon TIER ci SANITIZED long SCRIPT find_daemon.sh)
if(TARGET henge_http)
    add_dependencies(integration_tests henge_http)
endif()
henge_integration_test(bench_scenario TIER ci SANITIZED long SCRIPT bench_scenario.py)
add_dependencies(integration_tests henge_sim)
henge_integration_test(evict TIER ci SANITIZED long SCRIPT evict.py)
henge_integration_test(restart_members TIER ci SANITIZED long SCRIPT restart_members.py)
henge_integration_test(ok_to_stop TIER ci SANITIZED long SCRIPT ok_to_stop.py)
henge_waits(10 evict ok_to_stop)
henge_waits(25 restart_members)
henge_integration_test(evict_inherited TIER ci SANITIZED long SCRIPT evict_inherited.py)
henge_integration_test(partition_restarts TIER ci SANITIZED long SCRIPT partition_restarts.py)
henge_waits(30 evict_inherited)
henge_waits(60 partition_restarts)
henge_integration_test(keys TIER ci SANITIZED long SCRIPT keys.sh)
henge_integration_test(remote TIER ci SANITIZED long SCRIPT remote.sh)
henge_integration_test(http TIER ci SCRIPT http.sh)
henge_integration_test(http_clients TIER ci SCRIPT http_clients.py)
henge_integration_test(handlers TIER ci SANITIZED long SCRIPT handlers.py)
add_executable(ring_installer ring_installer.c)
target_link_libraries(ring_installer PRIVATE henge_static)
add_dependencies(integration_tests ring_installer)
henge_integration_test(chosen_tokens TIER ci SCRIPT chosen_tokens.py)
henge_integration_test(lookup_stream TIER ci SCRIPT lookup_stream.py)
henge_integration_test(ring_files TIER ci SANITIZED long SCRIPT ring_files.py)
henge_integration_test(imported_peers TIER ci SANITIZED long SCRIPT imported_peers.py)
henge_integration_test(explain TIER ci SANITIZED long
    SCRIPT explain.py ARGUMENTS $<TARGET_FILE:ring_installer>)
henge_waits(5 http_clients handlers explain)
set(page_stores "")
if(TARGET example_quorum)
    list(APPEND page_stores --store $<TARGET_FILE:example_quorum>)
endif()
if(TARGET example_kv)
    list(APPEND page_stores --kv $<TARGET_FILE:example_kv>)
endif()
henge_integration_test(web_page TIER ci SANITIZED long TIMEOUT 900
    SCRIPT web_page.py ARGUMENTS ${page_stores})
henge_waits(40 web_page)
henge_integration_test(top TIER ci SANITIZED long SCRIPT top.py)
if(HENGE_SANITIZE STREQUAL "") # their programs are built as users build them
    foreach(page ring performance operating/daemon operating/configuration)
        get_filename_component(name ${page} NAME)
        henge_integration_test(page_${name} TIER ci SCRIPT page.py ARGUMENTS docs/${page}.md)
        henge_needs_installed_tree(page_${name})
    endforeach()
    # The last step runs 1,000 nodes.
    henge_integration_test(page_tutorial TIER ci
        SCRIPT page.py ARGUMENTS docs/tutorial.md --stop-at=partial-cut)
    henge_integration_test(page_tutorial_whole TIER long TIMEOUT 900
        SCRIPT page.py ARGUMENTS docs/tutorial.md
        SERIAL)
    henge_needs_installed_tree(page_tutorial page_tutorial_whole)
    henge_integration_test(page_tutorial_storage TIER ci TIMEOUT 900
        SCRIPT page.py ARGUMENTS docs/tutorial-storage.md)
    henge_integration_test(page_procedures TIER ci TIMEOUT 900
        SCRIPT page.py ARGUMENTS docs/operating/procedures.md)
    henge_integration_test(page_caches TIER ci SCRIPT page.py ARGUMENTS docs/caches.md)
    henge_needs_installed_tree(page_tutorial_storage page_procedures page_caches)
    henge_waits(40 page_tutorial_storage page_procedures)
    henge_integration_test(page_simulator TIER long
        SCRIPT page.py ARGUMENTS docs/benchmarking/simulator.md)
    henge_integration_test(page_histories TIER long
        SCRIPT page.py ARGUMENTS docs/internals/histories.md)
    henge_needs_installed_tree(page_histories)
    henge_integration_test(page_benchmark_scenarios TIER long
        SCRIPT page.py ARGUMENTS docs/benchmarking/scenarios.md)
    henge_integration_test(page_benchmark_engines TIER long
        SCRIPT page.py ARGUMENTS docs/benchmarking/engines.md)
    henge_needs_installed_tree(page_benchmark_scenarios page_benchmark_engines)
    henge_integration_test(page_benchmarking TIER long TIMEOUT 900
        SCRIPT page.py ARGUMENTS docs/benchmarking/README.md)
    henge_needs_installed_tree(page_benchmarking)
    henge_integration_test(man_pages TIER ci SCRIPT man_pages.sh)
    henge_needs_installed_tree(readme page_simulator man_pages)
    add_executable(open_only_program open_only.c)
    target_link_libraries(open_only_program PRIVATE henge_static)
    add_dependencies(integration_tests open_only_program)
    henge_integration_test(open_only TIER ci
        SCRIPT open_only.py ARGUMENTS $<TARGET_FILE:open_only_program>)
    henge_waits(10 open_only)
    if(NOT HENGE_COVERAGE) # its counters reference every function
        target_link_options(open_only_program PRIVATE LINKER:--gc-sections)
        henge_integration_test(footprint TIER ci
            SCRIPT footprint.sh ARGUMENTS $<TARGET_FILE:open_only_program>)
    endif()
    henge_integration_test(service TIER ci SCRIPT service.py)
    henge_waits(5 service)
    add_executable(crowd_program crowd.c)
    target_link_libraries(crowd_program PRIVATE crowd)
    add_dependencies(integration_tests crowd_program)
    henge_integration_test(web_page_large TIER long
        SCRIPT web_page.py ARGUMENTS --crowd $<TARGET_FILE:crowd_program>
        SERIAL)
    henge_integration_test(bindings TIER ci SCRIPT bindings.sh)
    henge_integration_test(chaos TIER ci
        SCRIPT ${PROJECT_SOURCE_DIR}/tools/dev/chaos ARGUMENTS --nodes 6 --seconds 20)
    henge_waits(20 chaos page_tutorial page_daemon page_ring)
endif()
henge_integration_test(bench_limits TIER ci SANITIZED long SCRIPT bench_limits.sh)
henge_integration_test(bench_clock TIER ci SANITIZED long SCRIPT bench_clock.sh)
henge_integration_test(bench_results TIER ci SANITIZED long SCRIPT bench_results.py
    ARGUMENTS Quick Report Files Draws Escapes Suspension Slurm)
henge_integration_test(bench_sweeps TIER ci SANITIZED long SCRIPT bench_sweeps.py)
henge_integration_test(bench_results_phases TIER long TIMEOUT 900
    SCRIPT bench_results.py ARGUMENTS Slow)
if(BENCH_MPICH_FOUND AND HENGE_SANITIZE STREQUAL "") # MPICH is not instrumented
    henge_integration_test(bench_ranks TIER ci SCRIPT bench_ranks.py)
    henge_integration_test(bench_ranks_slow TIER long SCRIPT bench_ranks.py
        ARGUMENTS all_phases suspended_rank stalled_rank stalled_launcher TIMEOUT 900)
    henge_waits(30 bench_ranks bench_ranks_slow)
endif()
if(TARGET bench_messages)
    henge_integration_test(bench_messages_lose_none TIER long SCRIPT bench_messages.sh)
    add_dependencies(integration_tests bench_messages)
endif()
henge_integration_test(bench_forwarding TIER ci SANITIZED long PROGRAM bench_forwarding ARGUMENTS --rounds 1 --threads 4)
henge_integration_test(bench_fanout TIER ci SANITIZED long PROGRAM bench_fanout ARGUMENTS --members 200)
henge_integration_test(bench_updates TIER ci SANITIZED long PROGRAM bench_updates ARGUMENTS --members 30 --trials 1)
henge_integration_test(bench_transfers TIER ci SANITIZED long PROGRAM bench_transfers ARGUMENTS --members 12 --vnodes 16)
henge_integration_test(bench_transfers_outage TIER long TIMEOUT 900
    PROGRAM bench_transfers ARGUMENTS --members 300 --vnodes 8 --dead 1)
henge_integration_test(bench_transfers_growth TIER long TIMEOUT 1200
    PROGRAM bench_transfers ARGUMENTS --members 300 --joiners 30)
henge_integration_test(flood TIER ci SCRIPT flood.sh)
add_dependencies(integration_tests bench_flood)
henge_integration_test(link_local TIER ci SANITIZED long SCRIPT link_local.sh)
henge_integration_test(configuration TIER ci SANITIZED long SCRIPT configuration.py)
henge_integration_test(secret_files TIER ci SANITIZED long SCRIPT secret_files.py)
henge_integration_test(demo TIER ci SANITIZED long SCRIPT demo.sh TIMEOUT 300)
add_dependencies(integration_tests example_cluster example_workers)
set_property(TEST demo APPEND PROPERTY ENVIRONMENT "HENGE_DEMO_BIN=${PROJECT_BINARY_DIR}/tools"
    "HENGE_DEMO_WORKERS=$<TARGET_FILE:example_workers>"
    "HENGE_DEMO_CLUSTER=$<TARGET_FILE:example_cluster>"
    "HENGE_DEMO_NODES=200" "HENGE_DEMO_READING_SECONDS=0")
if(TARGET example_kv)
    set_property(TEST demo APPEND PROPERTY ENVIRONMENT "HENGE_DEMO_KV=$<TARGET_FILE:example_kv>")
endif()
henge_waits(5 readme find_daemon link_local demo http keys remote top)
henge_waits(40 test_stall test_stall_epoll)

# Fifty daemons need the whole machine, so no other test runs beside them.
set_tests_properties(test_fifty PROPERTIES RUN_SERIAL TRUE)

if(HENGE_SANITIZE STREQUAL "")
    foreach(kind static shared)
        add_library(plugin_${kind} MODULE host/plugin.c)
        target_link_libraries(plugin_${kind} PRIVATE henge_${kind})
        add_dependencies(integration_tests plugin_${kind})
    endforeach()
    henge_integration_test(host_unload TIER ci SCRIPT host/unload.py
        ARGUMENTS $<TARGET_FILE:plugin_static> $<TARGET_FILE:plugin_shared>)
    henge_integration_test(host_checkers TIER ci SCRIPT host/checkers.sh
        ARGUMENTS $<TARGET_FILE:henge_shared>)
endif()

henge_integration_test(view_file_vectors TIER ci SCRIPT ../vectors/view_file/route.py)
henge_integration_test(publisher_kills TIER ci PROGRAM bench_follower
    ARGUMENTS --members 10 --rounds 1 --followers 4 --changes 10)
if(TARGET example_prefork)
    henge_integration_test(prefork_example TIER ci SCRIPT prefork_example.py
        ARGUMENTS $<TARGET_FILE:example_prefork>)
    add_dependencies(integration_tests example_prefork)
    henge_waits(10 prefork_example)
endif()

if(HENGE_SANITIZE STREQUAL "") # a sanitizer's runtime must be the first library
    add_library(hangs MODULE hangs.c)
    set_target_properties(hangs PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/nemesis)
    add_dependencies(integration_tests hangs)
endif()

if(TARGET example_cache)
    add_dependencies(integration_tests example_cache)
    foreach(copies 1 2)
        henge_integration_test(cache_copies_${copies} TIER ci SANITIZED long SCRIPT cache/maintenance.py
            ARGUMENTS $<TARGET_FILE:example_cache> ${copies})
        henge_waits(30 cache_copies_${copies})
    endforeach()
    henge_integration_test(cache_protocol TIER ci SCRIPT cache/protocol.py
        ARGUMENTS $<TARGET_FILE:example_cache>)
endif()

if(TARGET example_quorum)
    add_dependencies(integration_tests example_quorum)
    henge_integration_test(quorum_example TIER ci SANITIZED long TIMEOUT 900 SCRIPT quorum/maintenance.py
        ARGUMENTS $<TARGET_FILE:example_quorum>)
    henge_integration_test(quorum_example_long TIER long TIMEOUT 1800 SCRIPT quorum/maintenance.py
        ARGUMENTS $<TARGET_FILE:example_quorum> --long)
    foreach(loops 1 4) # quorum_example has members of both kinds
        henge_integration_test(quorum_example_loops_${loops} TIER long TIMEOUT 900 SCRIPT quorum/maintenance.py
            ARGUMENTS $<TARGET_FILE:example_quorum>)
        set_property(TEST quorum_example_loops_${loops} APPEND PROPERTY ENVIRONMENT STORE_LOOPS=${loops})
    endforeach()
    if(TARGET hangs)
        set(hangs $<TARGET_FILE:hangs>)
    endif()
    henge_integration_test(quorum_concurrency TIER ci SANITIZED long SCRIPT quorum/concurrency.py
        ARGUMENTS $<TARGET_FILE:example_quorum> ${hangs})
    henge_integration_test(quorum_front_end TIER ci SCRIPT quorum/front_end.py
        ARGUMENTS $<TARGET_FILE:example_quorum>)
    henge_integration_test(quorum_imported_table TIER ci SANITIZED long SCRIPT quorum/imported_table.py
        ARGUMENTS $<TARGET_FILE:example_quorum>)
    henge_waits(15 quorum_imported_table)
    henge_waits(40 quorum_example)
    henge_waits(15 quorum_concurrency quorum_front_end)

    # The download is a fixture, because integration tests have no network.
    set(newest ${CMAKE_CURRENT_SOURCE_DIR}/quorum/newest-libmicrohttpd)
    set(newest_prefix ${PROJECT_BINARY_DIR}/newest-libmicrohttpd)
    add_test(NAME download_libmicrohttpd COMMAND ${newest} ${newest_prefix})
    set_tests_properties(download_libmicrohttpd PROPERTIES FIXTURES_SETUP libmicrohttpd COST 1000)
    foreach(script concurrency front_end)
        henge_integration_test(quorum_${script}_newest TIER ci SANITIZED long SCRIPT ${newest}
            ARGUMENTS ${newest_prefix} ${CMAKE_CURRENT_SOURCE_DIR}/quorum/${script}.py
            $<TARGET_FILE:example_quorum>)
        set_tests_properties(quorum_${script}_newest PROPERTIES FIXTURES_REQUIRED libmicrohttpd)
        henge_waits(15 quorum_${script}_newest)
    endforeach()

    henge_integration_test(bench_engine TIER ci SANITIZED long SCRIPT bench_engine.py
        ARGUMENTS $<TARGET_FILE:example_quorum>)
endif()
