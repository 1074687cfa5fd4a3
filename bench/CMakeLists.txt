# One program per question: henge_bench(FOLDER/NAME LINK ...) builds bench_NAME from FOLDER/NAME.c.

set(HENGE_COMMIT_DIR ${CMAKE_CURRENT_BINARY_DIR}/generated)
add_custom_target(bench_commit
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR}
        -DOUTPUT=${HENGE_COMMIT_DIR}/report_commit.h -P ${CMAKE_CURRENT_SOURCE_DIR}/common/commit.cmake
    BYPRODUCTS ${HENGE_COMMIT_DIR}/report_commit.h)

add_library(bench_report STATIC common/columns.c common/labels.c common/quantity.c common/report.c
    common/report_text.c)
target_include_directories(bench_report PRIVATE ${HENGE_COMMIT_DIR})
target_link_libraries(bench_report PUBLIC base PkgConfig::JANSSON)
add_dependencies(bench_report bench_commit)

# Real daemons, for the integration tests and the benchmarks.
add_library(daemons STATIC common/daemons.c common/daemons_ask.c common/daemons_start.c)
target_include_directories(daemons PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(daemons PRIVATE control_client tools_common PUBLIC PkgConfig::JANSSON)

add_library(crowd OBJECT common/crowd.c)
target_link_libraries(crowd PUBLIC daemons henge_static)

function(henge_bench source)
    cmake_path(GET source FILENAME name)
    cmake_parse_arguments(BENCH "" "" "LINK" ${ARGN})
    add_executable(bench_${name} ${source}.c)
    target_link_libraries(bench_${name} PRIVATE bench_report ${BENCH_LINK})
    henge_rarely_runs(bench_${name})
endfunction()

henge_bench(ring/lookup LINK runtime)
target_sources(bench_lookup PRIVATE ring/ketama.c ring/lookup_cold.c ring/lookup_peers.c
    ring/lookup_view.c ring/lookup_ways.c)
henge_bench(ring/follower LINK runtime)
target_sources(bench_follower PRIVATE ring/follower_delay.c ring/route_node.c)
henge_bench(ring/route LINK runtime)
target_sources(bench_route PRIVATE ring/ketama.c ring/lookup_peers.c ring/route_bare.c ring/route_henge.c
    ring/route_library.c ring/route_maglev.c ring/route_node.c ring/route_placement.c)
# Two of its files are compiled a second time: to call a library that is loaded at run time, and to give
# Maglev the fastest flags. bench_route checks that the processor can run that code.
add_library(bench_route_loaded OBJECT ring/route_henge.c)
target_compile_definitions(bench_route_loaded PRIVATE ROUTE_LOADED)
add_library(bench_route_native OBJECT ring/route_inline.c ring/route_maglev.c ring/route_tuned.c)
target_compile_definitions(bench_route_native PRIVATE ROUTE_NATIVE)
target_compile_options(bench_route_native PRIVATE -fno-stack-protector -fomit-frame-pointer)
# clang cannot unroll a loop that a sanitizer has instrumented.
target_compile_options(bench_route_native PRIVATE $<$<C_COMPILER_ID:Clang>:-Wno-pass-failed>)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|amd64|AMD64")
    target_compile_options(bench_route_native PRIVATE -march=haswell -fcf-protection=none)
endif()
foreach(target bench_route_loaded bench_route_native)
    target_link_libraries(${target} PRIVATE bench_report)
    target_link_libraries(bench_route PRIVATE ${target})
endforeach()
target_link_libraries(bench_route PRIVATE ${CMAKE_DL_LIBS})
pkg_check_modules(MEMCACHED IMPORTED_TARGET libmemcached)
if(MEMCACHED_FOUND) # tools/setup --bench
    foreach(target bench_lookup bench_route)
        target_compile_definitions(${target} PRIVATE HENGE_BENCH_KETAMA)
        target_link_libraries(${target} PRIVATE PkgConfig::MEMCACHED)
    endforeach()
endif()
henge_bench(ring/instructions LINK runtime)
target_sources(bench_instructions PRIVATE ring/route_node.c)
henge_bench(ring/states LINK runtime ${CMAKE_DL_LIBS})
target_sources(bench_states PRIVATE ring/route_library.c ring/route_node.c)
henge_bench(ring/publish LINK runtime)
target_sources(bench_publish PRIVATE ring/route_node.c)
henge_bench(ring/rcu LINK runtime Threads::Threads)
target_sources(bench_rcu PRIVATE ring/rcu_schemes.c ring/route_node.c)
pkg_check_modules(BENCH_URCU QUIET IMPORTED_TARGET liburcu-memb)
if(BENCH_URCU_FOUND) # tools/setup --bench; _LGPL_SOURCE inlines its read side
    target_compile_definitions(bench_rcu PRIVATE HENGE_BENCH_URCU _LGPL_SOURCE)
    target_link_libraries(bench_rcu PRIVATE PkgConfig::BENCH_URCU)
endif()
henge_bench(ring/balance LINK ring)
target_sources(bench_balance PRIVATE ring/ring_churn.c)
henge_bench(ring/formation LINK sim)
henge_bench(ring/placement LINK runtime m)
target_sources(bench_placement PRIVATE ring/lookup_view.c ring/placement_fleet.c ring/placement_lookup.c)
henge_bench(ring/ring_change LINK ring)
henge_bench(ring/swap LINK ring Threads::Threads)
henge_bench(packet/queue LINK runtime Threads::Threads)
henge_bench(ring/sessions LINK sessions)
henge_bench(transfers/transfers LINK fleet)
target_sources(bench_transfers PRIVATE transfers/clients.c transfers/cluster.c transfers/disks.c
    transfers/steps.c)
target_link_options(bench_transfers PRIVATE LINKER:--wrap=write)
henge_bench(cache/join LINK copier Threads::Threads)
target_sources(bench_join PRIVATE ../examples/cache/record.c ../examples/cache/table.c)
henge_bench(gossip/updates LINK sim)
target_sources(bench_updates PRIVATE gossip/cases.c gossip/meter.c)
henge_bench(packet/seal LINK io PkgConfig::SODIUM)
henge_bench(packet/flood LINK runtime Threads::Threads)
henge_bench(packet/wire LINK membership)
target_sources(bench_wire PRIVATE packet/wire_world.c)
if(URING_FOUND) # these compare henge with plain liburing
    henge_bench(packet/net LINK io PkgConfig::URING)
    target_sources(bench_net PRIVATE packet/net_bare.c)
    henge_bench(packet/idle_floor LINK io PkgConfig::URING)
    target_sources(bench_idle_floor PRIVATE packet/net_bare.c)
    henge_bench(messenger/messages LINK henge_static PkgConfig::URING PkgConfig::SODIUM)
    target_sources(bench_messages PRIVATE
        messenger/messages_bare.c messenger/messages_beside.c messenger/messages_beside_server.c messenger/messages_henge.c
        messenger/messages_subjects.c)
    pkg_check_modules(BENCH_TLS IMPORTED_TARGET openssl>=3)
    if(BENCH_TLS_FOUND)
        target_sources(bench_messages PRIVATE messenger/messages_tls.c)
        target_compile_definitions(bench_messages PRIVATE HENGE_BENCH_TLS)
        target_link_libraries(bench_messages PRIVATE PkgConfig::BENCH_TLS)
    endif()
    set(uring_benchmarks net messages)
endif()
henge_bench(messenger/fanout LINK henge_static)
henge_bench(messenger/forwarding LINK henge_static Threads::Threads)
target_sources(bench_forwarding PRIVATE messenger/forwarding_calls.c messenger/forwarding_henge.c
    messenger/forwarding_member.c messenger/forwarding_sockets.c)
set(system_calls send recv epoll_ctl epoll_wait epoll_pwait2 sched_yield clock_gettime)
list(TRANSFORM system_calls PREPEND LINKER:--wrap=)
target_link_options(bench_forwarding PRIVATE ${system_calls})
# Its phases use only the public API, and it talks to daemons as the henge command does.
add_executable(bench_cluster
    cluster/busy.c cluster/command/cluster.c cluster/in_process.c cluster/loss.c cluster/machine.c
    cluster/agreement.c cluster/crew.c cluster/descriptors.c cluster/nodes.c cluster/state.c
    cluster/command/help.c cluster/command/node_settings.c
    cluster/command/options.c cluster/phases.c cluster/processes.c cluster/single.c cluster/spread.c
    cluster/routers.c cluster/rows.c cluster/saturation.c cluster/suspension.c cluster/watch.c
    cluster/results/drawn.c cluster/results/printable.c cluster/results/selection.c
    cluster/results/child.c cluster/results/compare.c cluster/results/csv.c
    cluster/results/curves.c cluster/results/output.c cluster/results/page.c
    cluster/results/record.c cluster/results/request.c cluster/results/results.c
    cluster/results/input.c cluster/results/json_file.c cluster/results/sweep.c cluster/results/table.c
    cluster/results/figure.c cluster/results/phrases.c cluster/results/tradeoff.c
    cluster/results/resume.c cluster/results/sweep_plan.c
    cluster/results/run_report.c cluster/results/timeline.c cluster/results/wording.c)
target_link_libraries(bench_cluster PRIVATE
    bench_report control_client tools_common daemons runtime Threads::Threads)
# Scenarios hook into the library at link time, so that the library itself has no fault injection.
target_sources(bench_cluster PRIVATE
    cluster/scenario/calls.c cluster/scenario/faults.c cluster/scenario/injector.c
    cluster/scenario/injector_datagrams.c cluster/scenario/injector_streams.c
    cluster/scenario/observer.c cluster/scenario/outside.c cluster/scenario/plan.c
    cluster/scenario/recorder.c cluster/scenario/report.c cluster/scenario/runner.c
    cluster/scenario/simulate.c cluster/scenario/local_site.c)
target_sources(bench_cluster PRIVATE
    cluster/engine/engine.c cluster/engine/environment.c cluster/engine/keeper.c
    cluster/engine/servers.c cluster/engine/workspace.c cluster/scenario/engine_rules.c)
target_link_libraries(bench_cluster PRIVATE sim_runs)
set(hooked transport_create proactor_stream_socket role_loop_begin node_halves_create gossip_node_step)
list(TRANSFORM hooked PREPEND LINKER:--wrap=)
target_link_options(bench_cluster PRIVATE ${hooked})
add_library(bench_slowed_clock OBJECT cluster/slowed_clock.c)
target_link_libraries(bench_slowed_clock PUBLIC base Threads::Threads)
target_link_options(bench_slowed_clock INTERFACE LINKER:--wrap=clock_gettime)
target_sources(bench_cluster PRIVATE cluster/bootstrap.c cluster/clock_mode.c)
target_link_libraries(bench_cluster PRIVATE bench_slowed_clock)
# MPICH is loaded at run time, and only under mpirun, so the build needs just its header.
target_sources(bench_cluster PRIVATE cluster/bind.c cluster/ranks/launcher.c
    cluster/ranks/clocks.c cluster/ranks/identity.c cluster/ranks/parcel.c cluster/ranks/ranks.c
    cluster/ranks/remote_nodes.c cluster/ranks/remote_sites.c cluster/ranks/rpc.c
    cluster/ranks/worker.c cluster/ranks/worker_nodes.c cluster/ranks/world.c)
pkg_check_modules(BENCH_MPICH QUIET mpich)
if(BENCH_MPICH_FOUND)
    list(TRANSFORM BENCH_MPICH_INCLUDE_DIRS PREPEND -isystem OUTPUT_VARIABLE mpich_includes)
    set_property(SOURCE cluster/ranks/world.c
        PROPERTY COMPILE_OPTIONS -DHENGE_BENCH_MPI ${mpich_includes})
endif()
# Like henged, it uses jemalloc unless a sanitizer replaces malloc.
if(TARGET henge_jemalloc)
    target_compile_definitions(bench_cluster PRIVATE HENGE_BENCH_JEMALLOC)
    target_link_libraries(bench_cluster PRIVATE henge_jemalloc)
endif()
# An application with one node, whose memory bench_cluster measures.
add_executable(bench_single cluster/single_node.c)
target_link_libraries(bench_single PRIVATE henge_static Threads::Threads)
add_dependencies(bench_cluster bench_single henged)
henge_bench(cluster/serving LINK henge_static)

# Installs programs that `henge bench` runs.
function(henge_install_bench)
    foreach(name ${ARGN})
        install(PROGRAMS $<TARGET_FILE:bench_${name}> DESTINATION ${CMAKE_INSTALL_BINDIR}
            RENAME henge-bench-${name} COMPONENT benchmarks)
        if(HENGE_SANITIZE STREQUAL "") # the documented commands are tested on an installed tree
            add_dependencies(integration_tests bench_${name})
        endif()
    endforeach()
endfunction()

henge_install_bench(lookup balance formation ring_change sessions swap queue seal wire cluster single
    daemon placement route follower forwarding ${uring_benchmarks})
henge_bench(daemon/daemon LINK control_client tools_common crowd henge_static Threads::Threads)
target_sources(bench_daemon PRIVATE daemon/daemon_henged.c daemon/daemon_serf.c)
add_dependencies(bench_daemon henged)
